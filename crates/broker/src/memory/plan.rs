//! Divides `memory.bytes` among all uses of memory whose size depends on clients. This module
//! performs no I/O.
//!
//! Each part has four sizes: the minimum with which the broker works at all, a modest size that is
//! enough for ordinary clients, an ample size that no ordinary load exceeds, and the largest useful
//! size. All parts grow together from one size to the next, each by the same fraction of the
//! difference. A configured part has its configured size from the start, and the others share the
//! remaining memory. Memory beyond the largest sizes is for partitions, [`SHARES_OF_REST`] and the
//! cache.
//!
//! Invariant: the parts together never exceed the limit.

use std::fmt;

use ailurus_base::text::show_bytes;

use crate::services;

const MIB: u64 = 1 << 20;

/// Memory of the program, its threads for blocking work, and the admin server. An idle broker with
/// two shards has 12 MiB resident in total.
const PROGRAM_BYTES: u64 = 8 * MIB;
/// Memory that each shard needs beside its parts: queues to other shards, io_uring rings, buffers
/// of segment files, indexes of closed segments.
const PROGRAM_SHARD_BYTES: u64 = 5 * MIB;
/// The allocator's share is the limit divided by this number. It covers pages that the allocator
/// keeps after a peak, and gaps between its blocks.
const ALLOCATOR_PART: u64 = 12;
/// From this cache per shard on, free buffers may be kept in the parts of the tails and the cache.
const AMPLE_CACHE_BYTES: u64 = 64 << 20;
/// The allocator's maximum share in bytes, however large the limit is.
const ALLOCATOR_MAX: u64 = 1 << 30;

/// Memory of an open partition on the shard that owns it: log, replica, tasks, the end of its
/// segment. With 10,000 idle partitions, 6.3 KiB each were measured in total, and 7.2 KiB after a
/// restart.
const PARTITION_BYTES: u64 = 8 << 10;
/// Memory of each partition on every shard: its location, its leader, and its part of the cluster
/// state.
const PARTITION_SHARD_BYTES: u64 = 512;

/// Memory of an open connection without a request. With 10,000 connections, 4.7 KiB of the process
/// and 1.5 KiB of the kernel were measured for each. The remainder is for a larger read-ahead
/// buffer, and for data that is about to be read.
const CONNECTION_BYTES: u64 = 8 << 10;
/// Memory of such a connection with TLS, which adds its keys and the client's certificates.
const TLS_CONNECTION_BYTES: u64 = 16 << 10;

/// Number of journal commits in memory at the same time: one is being written while the next one
/// collects entries.
pub(super) const JOURNAL_COMMITS: u64 = 2;

/// Each shard keeps buffers of up to its request memory divided by this number, for reuse by its
/// next requests (the slab of `ailurus-rt`).
const KEPT_BUFFERS_PART: u64 = 4;

/// The parts that refuse or forget something when they are full, and that no setting of their own
/// sizes. Each gets the memory that is left after all parts have their largest size, divided by the
/// number. So a larger limit always raises them.
const SHARES_OF_REST: [(Part, u64); 4] =
    [(Part::Compression, 8), (Part::Groups, 16), (Part::Producers, 16), (Part::Transactions, 32)];

/// [`Part::Cache`] also gets the same memory divided by this number. An ordinary load may fill this
/// part, so it is small enough for several brokers without limits on one machine.
const CACHE_PART: u64 = 8;
/// The largest size of that part on each shard. It holds many seconds of a shard's highest rate.
const CACHE_MAX: u64 = 2048 * MIB;

/// One use of memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    /// The program itself, the basic needs of each shard, and the overhead of the allocator.
    Program,
    /// Requests and responses in progress, with the buffers kept for later ones:
    /// `queued.max.request.bytes`.
    Requests,
    /// Open connections, without their requests.
    Connections,
    /// Decoders and encoders of compressed records.
    Compression,
    /// Appended entries that are not in segments yet: `storage.tail.max.bytes`.
    Tails,
    /// Journal commits that are collecting entries or being written.
    Journal,
    /// Batches cached for consumers: `storage.cache.bytes`.
    Cache,
    /// The key map of compaction: `log.cleaner.dedupe.buffer.size`.
    Compaction,
    /// Members of consumer groups and committed offsets.
    Groups,
    /// The partitions of fetch sessions.
    Sessions,
    /// The state of idempotent producers.
    Producers,
    /// Transactional ids and the partitions of their transactions.
    Transactions,
    /// Open partitions and their metadata: `max.partitions`.
    Partitions,
    /// Entries on their way to and from other brokers. Only a broker with cluster settings has it.
    Replication,
    /// The metrics that clients have sent, and their copies in a scrape: `telemetry.memory.bytes`.
    /// Only a broker with `telemetry.enable` has it.
    Telemetry,
    /// Audit events: `audit.memory.bytes`. Only a broker with `audit.enable` has it.
    Audit,
    /// All copies of the ACLs and roles. Only a broker with an authorizer has it.
    Acls,
    /// An addition to [`Part::Tails`]. Only a broker with `storage.tail.extra.bytes` has it.
    ExtraTails,
    /// The part of the service with this name; see [`ailurus_service::MemoryPart`].
    Service(&'static str),
    /// The connections, requests and consumers of the HTTP listeners for applications. Only a
    /// broker with `registry.listener`, `proxy.listener` or `iceberg.listener` has it.
    Http,
}

impl Part {
    /// The parts before those of the services, in display order.
    const CORE: [Part; 18] = [
        Part::Program,
        Part::Partitions,
        Part::Connections,
        Part::Requests,
        Part::Compression,
        Part::Tails,
        Part::Journal,
        Part::Cache,
        Part::Compaction,
        Part::Groups,
        Part::Sessions,
        Part::Producers,
        Part::Transactions,
        Part::Replication,
        Part::Telemetry,
        Part::Audit,
        Part::Acls,
        Part::ExtraTails,
    ];

    /// Returns all parts of this build, in display order.
    pub fn all() -> Vec<Part> {
        let of_services = services::memory_parts().into_iter().map(|part| Part::Service(part.name));
        let all: Vec<Part> = Part::CORE.into_iter().chain(of_services).chain([Part::Http]).collect();
        assert!(all.len() <= PARTS_MAX, "the sum of all parts must fit a u64");
        all
    }

    /// Returns the name of the part in reports and in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Part::Program => "program",
            Part::Connections => "connections",
            Part::Requests => "requests",
            Part::Compression => "compression",
            Part::Tails => "tails",
            Part::ExtraTails => "extra_tails",
            Part::Journal => "journal",
            Part::Cache => "cache",
            Part::Compaction => "compaction",
            Part::Groups => "groups",
            Part::Sessions => "sessions",
            Part::Producers => "producers",
            Part::Transactions => "transactions",
            Part::Replication => "replication",
            Part::Telemetry => "telemetry",
            Part::Audit => "audit",
            Part::Acls => "acls",
            Part::Service(name) => name,
            Part::Http => "http",
            Part::Partitions => "partitions",
        }
    }

    /// Returns the four sizes of the part in bytes on a broker with this number of shards.
    fn sizes(self, limit: u64, shards: u64) -> [u64; 4] {
        let each = |sizes: [u64; 4]| sizes.map(|mib| mib * MIB * shards);
        // Sizes of the whole process. The larger ones are never below the modest size of all
        // shards.
        let whole = |least: u64, modest: u64, ample: u64, most: u64| {
            let modest = modest * shards;
            [least * shards, modest, modest.max(ample), modest.max(most)].map(|mib| mib * MIB)
        };
        match self {
            Part::Program => [PROGRAM_BYTES + PROGRAM_SHARD_BYTES * shards + allocator_slack(limit); 4],
            Part::Connections => [1, 12, 160, 512].map(|mib| mib * MIB),
            Part::Requests => whole(4, 15, 320, 1280),
            Part::Compression => whole(3, 16, 128, 512),
            Part::Tails => each([3, 16, 96, 96]),
            Part::Journal => each([2, 8, 32, 32]),
            Part::Cache => each([1, 4, 32, 32]),
            Part::Compaction => whole(1, 4, 128, 128),
            Part::Groups => whole(2, 4, 64, 256),
            Part::Sessions => each([1, 1, 8, 48]),
            Part::Producers => each([1, 2, 16, 64]),
            Part::Transactions => whole(1, 1, 32, 128),
            Part::Replication
            | Part::Telemetry
            | Part::Audit
            | Part::Acls
            | Part::ExtraTails
            | Part::Service(_)
            | Part::Http => [0; 4],
            // This part also receives memory that no other part can use.
            Part::Partitions => [3, 32, 256, 512].map(|mib| mib * MIB),
        }
    }
}

/// The maximum size of a part in bytes. It ensures that the sum of all parts fits a `u64`. No
/// machine has that much memory.
const PART_MAX: u64 = 1 << 56;
/// The maximum number of parts.
const PARTS_MAX: usize = 64;
const _: () = assert!(PART_MAX.checked_mul(PARTS_MAX as u64 * 2).is_some());

/// The configured sizes of parts, in bytes for the whole process. None is larger than [`PART_MAX`].
#[derive(Clone, Default, Debug)]
pub struct Chosen(Vec<(Part, u64)>);

impl FromIterator<(Part, u64)> for Chosen {
    fn from_iter<T: IntoIterator<Item = (Part, u64)>>(parts: T) -> Self {
        Chosen(parts.into_iter().map(|(part, bytes)| (part, bytes.min(PART_MAX))).collect())
    }
}

impl Chosen {
    /// Returns the bytes of `limit` that are left if all other parts have their minimum sizes.
    pub(super) fn spare_bytes(&self, limit: u64, shards: u64) -> u64 {
        let least = |part: Part| self.size(part).unwrap_or_else(|| part.sizes(limit, shards)[0]);
        limit.saturating_sub(Part::all().into_iter().map(least).sum())
    }

    fn size(&self, part: Part) -> Option<u64> {
        self.0.iter().find(|(fixed, _)| *fixed == part).map(|(_, bytes)| *bytes)
    }
}

/// The division of the memory limit among all parts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemoryPlan {
    limit: u64,
    shards: u64,
    /// The parts with their sizes in bytes, in the order of [`Part::all`].
    sizes: Vec<(Part, u64)>,
}

/// The error for a limit that is too small for the minimum sizes or the configured sizes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TooLittle {
    /// The smallest possible division.
    least: MemoryPlan,
    chosen: Vec<&'static str>,
}

impl MemoryPlan {
    /// Divides `limit` on a broker with `shards` shards.
    ///
    /// # Errors
    /// [`TooLittle`] if the minimum sizes and the configured sizes together exceed the limit.
    pub fn new(limit: u64, shards: u64, chosen: &Chosen) -> Result<MemoryPlan, Box<TooLittle>> {
        let size = |part: Part, step: usize| chosen.size(part).unwrap_or_else(|| part.sizes(limit, shards)[step]);
        let sizes = Part::all().into_iter().map(|part| (part, size(part, 0))).collect();
        let mut plan = MemoryPlan { limit, shards, sizes };
        if plan.total() > limit {
            let chosen = chosen.0.iter().filter(|(_, bytes)| *bytes > 0).map(|(part, _)| part.name()).collect();
            return Err(Box::new(TooLittle { least: plan, chosen }));
        }
        for next in 1..4 {
            plan.grow_towards(|part| size(part, next));
        }
        let rest = limit - plan.total();
        for (part, divisor) in SHARES_OF_REST {
            if chosen.size(part).is_none() {
                *plan.size_mut(part) += rest / divisor;
            }
        }
        if chosen.size(Part::Cache).is_none() {
            let cache = plan.size_mut(Part::Cache);
            *cache = (*cache + rest / CACHE_PART).min(CACHE_MAX * shards);
        }
        if chosen.size(Part::Partitions).is_none() {
            let rest = limit - plan.total();
            *plan.size_mut(Part::Partitions) += rest;
        }
        assert!(plan.total() <= limit, "the parts of a memory plan exceed its limit");
        Ok(plan)
    }

    /// Returns the largest number of shards, at most `shards`, with which every part has at least
    /// its modest size. Returns at least 1.
    pub fn shards_that_fit(limit: u64, shards: u64, chosen: impl Fn(u64) -> Chosen) -> u64 {
        let modest = |shards: u64| {
            let chosen = chosen(shards);
            let size = |part: Part| chosen.size(part).unwrap_or_else(|| part.sizes(limit, shards)[1]);
            Part::all().into_iter().map(size).sum::<u64>()
        };
        (1..=shards).rev().find(|shards| modest(*shards) <= limit).unwrap_or(1)
    }

    /// Grows every part towards its `size`, each by the same fraction of the difference, as far as
    /// the limit allows.
    fn grow_towards(&mut self, size: impl Fn(Part) -> u64) {
        let rest = u128::from(self.limit - self.total());
        let wanted: u128 = self.parts().map(|(part, now)| u128::from(size(part) - now)).sum();
        for (part, now) in &mut self.sizes {
            let way = u128::from(size(*part) - *now);
            *now += if wanted <= rest { way } else { way * rest / wanted } as u64;
        }
    }

    /// Returns the memory limit of the whole process in bytes.
    pub fn limit(&self) -> u64 {
        self.limit
    }

    /// Returns the number of shards that share the limit.
    pub fn shards(&self) -> u64 {
        self.shards
    }

    /// Returns the sum of all parts in bytes.
    pub fn total(&self) -> u64 {
        self.parts().map(|(_, bytes)| bytes).sum()
    }

    /// Returns the size of one part in bytes, for all shards together.
    pub fn size(&self, part: Part) -> u64 {
        self.parts().find(|(each, _)| *each == part).map_or(0, |(_, bytes)| bytes)
    }

    /// Returns the size of one part on each shard in bytes.
    pub fn per_shard(&self, part: Part) -> u64 {
        self.size(part) / self.shards
    }

    /// Returns the number of bytes that requests in progress may use: their part without the
    /// buffers that are kept for later requests.
    pub fn requests_in_progress(&self) -> u64 {
        self.size(Part::Requests) / (KEPT_BUFFERS_PART + 1) * KEPT_BUFFERS_PART
    }

    /// Returns the bytes of the storage's parts in which free buffers may be kept while they are
    /// not used. Half of the tails are left out, because small tails lie on the heap.
    ///
    /// In a small plan, small tails and their cached runs can fill both parts from the heap, and
    /// there is no slack for free buffers beside them. Only the journal's part counts then.
    pub(crate) fn storage_buffers(&self) -> u64 {
        let is_small = self.per_shard(Part::Cache) < AMPLE_CACHE_BYTES;
        self.size(Part::Journal) + if is_small { 0 } else { self.tails() / 2 + self.size(Part::Cache) }
    }

    /// Returns whether the limit is so large that the allocator may keep the pages of all tails
    /// after they were emptied.
    pub fn has_space_for_free_pages(&self) -> bool {
        self.limit / ALLOCATOR_PART >= self.tails()
    }

    fn tails(&self) -> u64 {
        self.size(Part::Tails) + self.size(Part::ExtraTails)
    }

    /// Returns the maximum number of connections, if any of them may have TLS or if none has.
    pub fn connections_max(&self, has_tls: bool) -> usize {
        (self.size(Part::Connections) / if has_tls { TLS_CONNECTION_BYTES } else { CONNECTION_BYTES }) as usize
    }

    /// Returns the maximum size in bytes of the entries in one commit of a shard's journal.
    pub fn commit_bytes_max(&self) -> u64 {
        self.per_shard(Part::Journal) / JOURNAL_COMMITS
    }

    /// Returns the maximum number of partitions of users' topics, beside `reserved` partitions of
    /// the broker's internal topics. Returns at least 1.
    pub fn partitions_max(&self, reserved: u64) -> u64 {
        let all = self.size(Part::Partitions) / partition_bytes(self.shards);
        all.saturating_sub(reserved).clamp(1, i32::MAX as u64)
    }

    /// Returns all parts with their sizes in bytes.
    pub fn parts(&self) -> impl Iterator<Item = (Part, u64)> {
        self.sizes.iter().copied()
    }

    fn size_mut(&mut self, part: Part) -> &mut u64 {
        &mut self.sizes.iter_mut().find(|(each, _)| *each == part).expect("every part is listed").1
    }
}

/// Returns the size of [`Part::Requests`] that allows requests in progress to use `in_progress`
/// bytes.
pub fn requests_part(in_progress: u64) -> u64 {
    in_progress.saturating_add(in_progress.div_ceil(KEPT_BUFFERS_PART))
}

/// Returns the memory of one partition in bytes on a broker with this number of shards.
pub(super) fn partition_bytes(shards: u64) -> u64 {
    PARTITION_BYTES + PARTITION_SHARD_BYTES * shards
}

/// The parts, separated by commas.
impl fmt::Display for MemoryPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (part, bytes)) in self.parts().enumerate() {
            let comma = if place == 0 { "" } else { ", " };
            write!(f, "{comma}{} {}", part.name(), show_bytes(bytes))?;
        }
        Ok(())
    }
}

impl TooLittle {
    /// Returns the smallest sufficient limit in bytes, rounded up to whole MiB.
    pub(super) fn needed(&self) -> u64 {
        let fixed = self.least.total() - allocator_slack(self.least.limit);
        let part = fixed.div_ceil(ALLOCATOR_PART - 1).min(ALLOCATOR_MAX);
        (fixed + part).next_multiple_of(MIB)
    }
}

impl fmt::Display for TooLittle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TooLittle { least, chosen } = self;
        let (limit, needed) = (show_bytes(least.limit), show_bytes(self.needed()));
        let shards = if least.shards == 1 { "1 shard".to_owned() } else { format!("{} shards", least.shards) };
        write!(f, "memory.bytes is {limit}, and a broker with {shards} needs at least {needed}: {least}")?;
        if !chosen.is_empty() {
            write!(f, "; configured: {}", chosen.join(", "))?;
        }
        Ok(())
    }
}

fn allocator_slack(limit: u64) -> u64 {
    (limit / ALLOCATOR_PART).min(ALLOCATOR_MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn plan(limit: u64, shards: u64) -> MemoryPlan {
        MemoryPlan::new(limit, shards, &Chosen::default()).expect("enough memory")
    }

    #[test]
    fn a_small_plan_keeps_no_free_buffers_in_the_parts_that_the_heap_may_fill() {
        let (small, large) = (plan(256 << 20, 1), plan(32 << 30, 2));
        assert_eq!(small.storage_buffers(), small.size(Part::Journal));
        assert!(large.storage_buffers() > large.size(Part::Journal) + large.size(Part::Cache));
    }

    proptest! {
        #[test]
        fn the_parts_never_exceed_the_limit(
            limit in 0..1u64 << 40,
            halvings in 0..14u32,
            shards in 1..1025u64,
            fixed in prop::collection::vec((0..Part::all().len(), prop_oneof![0..1u64 << 34, Just(u64::MAX)]), 0..4),
        ) {
            let limit = limit >> halvings;
            let chosen: Chosen = fixed.into_iter().map(|(part, bytes)| (Part::all()[part], bytes)).collect();
            match MemoryPlan::new(limit, shards, &chosen) {
                Ok(plan) => {
                    prop_assert!(plan.total() <= limit);
                    for (part, bytes) in plan.parts() {
                        let least = chosen.size(part).unwrap_or_else(|| part.sizes(limit, shards)[0]);
                        prop_assert!(bytes >= least, "{part:?} has {bytes} of {least}");
                    }
                }
                Err(refused) => {
                    prop_assert!(refused.least.total() > limit);
                    prop_assert!(MemoryPlan::new(refused.needed(), shards, &chosen).is_ok());
                }
            }
        }

        #[test]
        fn more_memory_makes_no_part_smaller(limit in 128 * MIB..64 << 30, more in 0..8u64 << 30, shards in 1..4u64) {
            let (small, large) = (plan(limit, shards), plan(limit + more, shards));
            for (part, bytes) in small.parts() {
                // Rounding down can make a part one byte smaller.
                prop_assert!(large.size(part) + 1 >= bytes, "{part:?}");
            }
        }
    }

    /// The expected sizes are those that the broker used before the parts were derived from one
    /// limit.
    #[test]
    fn with_plenty_of_memory_no_part_is_smaller_than_it_was() {
        for (limit, shards) in [(7 << 30, 2), (14 << 30, 8), (28 << 30, 32)] {
            let plan = plan(limit, shards);
            assert!(plan.requests_in_progress() >= 1 << 30, "{plan}");
            assert!(plan.per_shard(Part::Tails) >= 96 << 20, "{plan}");
            assert!(plan.per_shard(Part::Cache) >= 32 << 20, "{plan}");
            assert!(plan.size(Part::Compaction) >= 128 << 20, "{plan}");
            assert!(plan.size(Part::Groups) >= 256 << 20, "{plan}");
        }
    }

    #[test]
    fn more_memory_always_raises_the_parts_that_have_no_setting() {
        for shards in [1, 8, 64] {
            let (large, larger) = (plan(64 << 30, shards), plan(256 << 30, shards));
            for part in [Part::Compression, Part::Groups, Part::Producers, Part::Transactions] {
                assert!(larger.size(part) > 2 * large.size(part), "{part:?} with {shards} shards");
            }
            // Half of this part is for one decoder, and zstd's largest window has 128 MiB.
            assert!(larger.per_shard(Part::Compression) / 2 > 129 * MIB);
        }
    }

    #[test]
    fn a_configured_part_is_taken_from_the_others() {
        let chosen = Chosen::from_iter([(Part::Tails, 64 * MIB)]);
        let (usual, fixed) = (plan(224 * MIB, 2), MemoryPlan::new(224 * MIB, 2, &chosen).expect("enough memory"));
        assert_eq!(fixed.per_shard(Part::Tails), 32 * MIB);
        assert!(fixed.size(Part::Requests) < usual.size(Part::Requests));
    }

    #[test]
    fn a_small_container_has_fewer_shards_than_the_machine_has_cpus() {
        let fit = |limit, shards| MemoryPlan::shards_that_fit(limit, shards, |_| Chosen::default());
        assert_eq!([fit(224 * MIB, 2), fit(224 * MIB, 64), fit(64 * MIB, 4), fit(56 << 30, 64)], [2, 2, 1, 64]);
    }

    #[test]
    fn the_error_shows_the_split_and_the_minimum() {
        let chosen = Chosen::from_iter([(Part::Cache, 64 * MIB)]);
        let refused = MemoryPlan::new(100 * MIB, 2, &chosen).expect_err("too little");
        let text = refused.to_string();
        assert!(text.starts_with("memory.bytes is 100.0 MiB, and a broker with 2 shards needs at least 1"), "{text}");
        assert!(text.contains("cache 64.0 MiB") && text.ends_with("; configured: cache"), "{text}");
    }
}
