//! Determines how much memory the broker may use, and how it is divided.
//!
//! `memory.bytes` limits the whole process. [`available`] returns the memory of the machine or the
//! container, [`default_limit`] subtracts the kernel's share, and [`plan`] divides the remainder
//! among all uses whose size depends on clients.

pub mod plan;
pub mod shortfall;

use ailurus_service::{MemoryGrant, MemoryPart, MemoryRule};
use ailurus_settings::{BrokerConfig, BrokerSettings, Layer};

use crate::services;
use plan::{Chosen, JOURNAL_COMMITS, TooLittle, partition_bytes, requests_part};
pub use plan::{MemoryPlan, Part};

/// The kernel's share is the available memory divided by this number. The kernel also charges
/// socket buffers, page tables, inodes and pages under write-back to a container.
const KERNEL_PART: u64 = 8;
/// The kernel's minimum share in bytes, however small the container is.
const KERNEL_MIN: u64 = 16 << 20;
/// The kernel's maximum share in bytes, however large the machine is. Its needs depend on the
/// number of connections, not on the size of the memory.
const KERNEL_MAX: u64 = 1 << 30;
/// By default, a broker can follow a CPU quota that grows by this factor.
const GROWTH_MAX: u64 = 4;
/// By default, there are spare shards only as far as each shard still has this much memory.
const SPARE_SHARD_BYTES: u64 = 256 << 20;
/// By default, the journals share `storage.max.bytes` divided by this number. Each journal gets at
/// least 4 MiB.
const JOURNALS_PART: u64 = 8;
/// By default, the kept journal files of all shards share `storage.max.bytes` divided by this
/// number. They count with their whole length, holes included.
const KEPT_FILES_PART: u64 = 4;
/// By default, `telemetry.memory.bytes` is at most the limit divided by this number. It is at least
/// 1 MiB.
const TELEMETRY_PART: u64 = 64;
/// The memory of telemetry as a multiple of `telemetry.memory.bytes`. A scrape copies the series
/// and writes them as text, which takes up to three times their size.
const TELEMETRY_COPIES: u64 = 4;
/// The HTTP listeners for applications get the limit divided by this number, or half as much
/// without the proxy.
const HTTP_PART: u64 = 8;
/// The largest size of that part in bytes.
const HTTP_BYTES_MAX: u64 = 1 << 30;
/// The limit in bytes if the available memory cannot be determined.
const UNKNOWN_LIMIT: u64 = 1 << 30;
/// The highest default of `max.partitions` in a cluster. `bench/cluster wide-failover` shows that a
/// cluster recovers from the loss of a broker with this many. A single broker holds no elections.
const CLUSTER_PARTITIONS_MAX: u64 = 100_000;

/// Returns the memory in bytes that the kernel allows for this process and its kernel buffers. This
/// is the memory of the machine, or the smallest limit of the cgroups that contain the process.
/// Returns `None` if it cannot be determined.
pub fn available() -> Option<u64> {
    ailurus_rt::process::cgroup::memory_bytes()
}

/// Returns the default of `memory.bytes`.
pub fn default_limit(available: Option<u64>) -> u64 {
    available.map_or(UNKNOWN_LIMIT, |available| available.saturating_sub(kernel_part(available)))
}

/// Returns the memory that the kernel needs beside a broker that uses all other memory.
pub fn kernel_part(available: u64) -> u64 {
    (available / KERNEL_PART).clamp(KERNEL_MIN, KERNEL_MAX)
}

/// Divides the memory that the settings allow. Sets `memory.bytes`, `shards` and the settings of
/// the parts to the values that apply, unless they are configured.
///
/// # Errors
/// [`TooLittle`] if the minimum sizes and the configured sizes together exceed the limit.
pub fn divide(
    settings: &mut BrokerSettings,
    available: Option<u64>,
    cpus: u64,
    cpus_without_quota: u64,
) -> Result<MemoryPlan, Box<TooLittle>> {
    let config = settings.config();
    let limit = config.memory_bytes.map_or_else(|| default_limit(available), |bytes| bytes as u64);
    let fitting = |most| MemoryPlan::shards_that_fit(limit, most, |shards| chosen(settings, limit, shards));
    let shards = match (config.shards, config.shards_max) {
        // Spare shards take memory from the active ones, so there are some only if memory is ample.
        (0, None) => {
            fitting(cpus).max(fitting(cpus_without_quota.min(GROWTH_MAX * cpus).min(limit / SPARE_SHARD_BYTES)))
        }
        (shards, most) => shards.max(most.unwrap_or(0)) as u64,
    };
    let plan = MemoryPlan::new(limit, shards, &chosen(settings, limit, shards))?;
    let default = |part: MemoryPart| {
        let grant = MemoryGrant { bytes: plan.size(Part::Service(part.name)), limit, shards };
        Some((part.setting, (part.default)(settings, grant)?))
    };
    let of_services: Vec<_> = services::memory_parts().into_iter().filter_map(default).collect();
    let mut derive = |name: &str, value: u64| {
        if settings.chosen(name).is_none() {
            settings
                .set(Layer::Profile, name, &value.to_string())
                .expect("parts are within the bounds of their settings");
        }
    };
    derive("memory.bytes", limit);
    derive("shards", shards.min(cpus));
    derive("shards.max", shards);
    derive("queued.max.request.bytes", plan.requests_in_progress());
    derive("storage.tail.max.bytes", plan.per_shard(Part::Tails));
    derive("storage.cache.bytes", plan.per_shard(Part::Cache));
    derive("storage.write.caching.max.bytes", plan.commit_bytes_max());
    derive("log.cleaner.dedupe.buffer.size", plan.size(Part::Compaction));
    let recoverable = if is_member(&config) { CLUSTER_PARTITIONS_MAX } else { u64::MAX };
    derive("max.partitions", plan.partitions_max(config.internal_partitions()).min(recoverable));
    if config.telemetry_enable {
        derive("telemetry.memory.bytes", plan.size(Part::Telemetry) / TELEMETRY_COPIES);
    }
    of_services.into_iter().for_each(|(name, value)| derive(name, value));
    if let Some(disk) = config.storage_max_bytes {
        let journal = (disk as u64 / JOURNALS_PART / shards).clamp(4 << 20, config.journal_max_bytes as u64);
        derive("journal.max.bytes", journal);
        derive("journal.file.bytes", (journal / 4).next_multiple_of(1 << 20).min(config.journal_file_bytes as u64));
        let kept = (disk as u64 / KEPT_FILES_PART / shards).min(config.storage_kept_max_bytes as u64);
        derive("storage.kept.max.bytes", kept);
    }
    Ok(plan)
}

/// Returns the parts whose sizes are configured.
fn chosen(settings: &BrokerSettings, limit: u64, shards: u64) -> Chosen {
    let value = |name: &str| settings.chosen(name)?.parse::<u64>().ok();
    let each = |name: &str| Some(value(name)?.saturating_mul(shards));
    let reserve = settings.config().internal_partitions();
    let parts = [
        (Part::Requests, value("queued.max.request.bytes").map(requests_part)),
        (Part::Replication, replication_part(settings, shards)),
        (Part::Telemetry, telemetry_part(settings, limit)),
        (Part::Audit, audit_part(settings, shards)),
        (Part::Acls, acls_part(settings, limit, shards)),
        (Part::Tails, each("storage.tail.max.bytes")),
        (Part::ExtraTails, each("storage.tail.extra.bytes")),
        (Part::Cache, each("storage.cache.bytes")),
        (Part::Journal, each("storage.write.caching.max.bytes").map(|bytes| bytes.saturating_mul(JOURNAL_COMMITS))),
        (Part::Compaction, value("log.cleaner.dedupe.buffer.size")),
        (
            Part::Partitions,
            value("max.partitions").map(|count| (count + reserve).saturating_mul(partition_bytes(shards))),
        ),
    ];
    let (mut parts, mut of_spare) = (Vec::from(parts), Vec::new());
    for MemoryPart { name, rule, .. } in services::memory_parts() {
        match rule {
            MemoryRule::Required(size) => parts.push((Part::Service(name), size(settings, limit, shards))),
            MemoryRule::OfSpare(size) => of_spare.push((Part::Service(name), size)),
        }
    }
    of_spare.push((Part::Http, http_part));
    let present = |(part, bytes): (Part, Option<u64>)| Some((part, bytes?));
    let spare = parts.iter().copied().filter_map(present).collect::<Chosen>().spare_bytes(limit, shards);
    parts.extend(of_spare.into_iter().map(|(part, size)| (part, size(settings, limit, spare))));
    parts.into_iter().filter_map(present).collect()
}

/// Returns the memory for the HTTP listeners for applications, if one is on. It is at most
/// half of the `spare` memory, so that it never keeps a small broker from starting.
fn http_part(settings: &BrokerSettings, limit: u64, spare: u64) -> Option<u64> {
    let config = settings.config();
    let without_records = config.registry_listener.or(config.iceberg_listener);
    let divisor = config.proxy_listener.map(|_| HTTP_PART).or(without_records.map(|_| 2 * HTTP_PART))?;
    Some((limit / divisor).min(HTTP_BYTES_MAX).min(spare / 2))
}

/// Returns the memory for replication if the settings prepare the broker for a cluster. The number
/// of other brokers is not known before the start, so it is taken from the seeds.
fn replication_part(settings: &BrokerSettings, shards: u64) -> Option<u64> {
    let config = settings.config();
    let peers = config.cluster_seeds.len().max(3) as u64 - 1;
    is_member(&config).then(|| shards * ailurus_cluster::replication_bytes(peers))
}

/// Returns whether the settings prepare the broker for a cluster.
fn is_member(config: &BrokerConfig) -> bool {
    config.cluster_listener.is_some() || !config.cluster_seeds.is_empty()
}

/// Returns the memory for audit events if auditing is enabled.
fn audit_part(settings: &BrokerSettings, shards: u64) -> Option<u64> {
    let config = settings.config();
    let outputs = 1 + u64::from(config.audit_file_dir.is_some());
    config.audit_enable.then(|| config.audit_memory_bytes as u64 * outputs * shards)
}

/// Returns the memory for ACLs and roles if the broker has an authorizer.
fn acls_part(settings: &BrokerSettings, limit: u64, shards: u64) -> Option<u64> {
    let config = settings.config();
    (!config.authorizer_class_name.is_empty()).then(|| ailurus_cluster::acl_bytes(&config, limit, shards))
}

/// Returns the memory for the metrics of clients if telemetry is enabled.
fn telemetry_part(settings: &BrokerSettings, limit: u64) -> Option<u64> {
    let config = settings.config();
    let kept = match settings.chosen("telemetry.memory.bytes") {
        Some(_) => config.telemetry_memory_bytes as u64,
        None => (limit / TELEMETRY_PART).clamp(1 << 20, config.telemetry_memory_bytes as u64),
    };
    config.telemetry_enable.then(|| kept.saturating_mul(TELEMETRY_COPIES))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_division_is_within_the_bounds_of_the_settings() {
        let limits = (32..160u64).map(|mib| mib << 20).chain((28..63).map(|bits| 1 << bits));
        let mut divided = 0;
        for (limit, shards) in limits.flat_map(|limit| [1, 2, 7, 64, 1024].map(|shards| (limit, shards))) {
            let mut settings = BrokerSettings::default();
            settings.set_pair(&format!("memory.bytes={limit}")).unwrap();
            settings.set_pair(&format!("shards={shards}")).unwrap();
            // This panics if a part does not fit its setting.
            if divide(&mut settings, None, 1, 1).is_ok() {
                settings.check().unwrap();
                divided += 1;
            }
        }
        assert!(divided > 100, "only {divided} limits were enough");
    }

    #[test]
    fn a_member_of_a_cluster_accepts_no_more_partitions_than_are_shown_to_recover() {
        let partitions_max = |pairs: &str| {
            let mut settings = BrokerSettings::default();
            pairs.split(' ').for_each(|pair| settings.set_pair(pair).unwrap());
            divide(&mut settings, None, 2, 2).unwrap();
            settings.config().max_partitions.unwrap()
        };
        assert!(partitions_max("memory.bytes=16GiB") > 500_000);
        assert!(partitions_max("memory.bytes=1GiB cluster.seeds=a:1") < 20_000);
        assert_eq!(partitions_max("memory.bytes=16GiB cluster.seeds=a:1"), 100_000);
        assert_eq!(partitions_max("memory.bytes=16GiB cluster.seeds=a:1 max.partitions=300000"), 300_000);
    }

    #[test]
    fn the_cache_grows_with_memory_that_no_other_part_needs() {
        for (pairs, mib) in [
            ("memory.bytes=224MiB", 4..=5),
            ("memory.bytes=2GiB", 32..=32),
            ("memory.bytes=23GiB", 1024..=1536),
            ("memory.bytes=256GiB", 2048..=2048),
            ("memory.bytes=23GiB storage.cache.bytes=8MiB", 8..=8),
        ] {
            let mut settings = BrokerSettings::default();
            pairs.split(' ').for_each(|pair| settings.set_pair(pair).unwrap());
            divide(&mut settings, None, 2, 2).unwrap();
            let found = settings.config().storage_cache_bytes >> 20;
            assert!(mib.contains(&found), "{pairs}: {found} MiB");
        }
    }

    #[test]
    fn extra_memory_for_tails_is_reserved_only_if_it_is_configured() {
        for (pairs, mib) in [("memory.bytes=16GiB", 0), ("memory.bytes=2GiB storage.tail.extra.bytes=200MiB", 200)] {
            let mut settings = BrokerSettings::default();
            pairs.split(' ').for_each(|pair| settings.set_pair(pair).unwrap());
            let plan = divide(&mut settings, None, 2, 2).unwrap();
            let found = (settings.config().storage_tail_extra_bytes >> 20, plan.size(Part::ExtraTails) >> 20);
            assert_eq!(found, (mib, 2 * mib as u64), "{pairs}");
        }
    }

    #[test]
    fn kept_files_take_a_quarter_of_a_limited_disk() {
        for (pairs, mib) in [
            ("memory.bytes=2GiB", 16 << 10),
            ("memory.bytes=2GiB storage.max.bytes=8GiB", 1 << 10),
            ("memory.bytes=2GiB storage.max.bytes=1024GiB", 16 << 10),
            ("memory.bytes=2GiB storage.max.bytes=8GiB storage.kept.max.bytes=3GiB", 3 << 10),
        ] {
            let mut settings = BrokerSettings::default();
            pairs.split(' ').for_each(|pair| settings.set_pair(pair).unwrap());
            divide(&mut settings, None, 2, 2).unwrap();
            assert_eq!(settings.config().storage_kept_max_bytes >> 20, mib, "{pairs}");
        }
    }

    #[test]
    fn telemetry_takes_its_memory_from_the_limit() {
        // The settings, then the part and the resulting `telemetry.memory.bytes` in MiB.
        for (pairs, part, kept) in [
            ("memory.bytes=128MiB", 0, 16),
            ("memory.bytes=60MiB telemetry.enable=true", 4, 1),
            ("memory.bytes=128MiB telemetry.enable=true", 8, 2),
            ("memory.bytes=8GiB telemetry.enable=true", 64, 16),
            ("memory.bytes=1GiB telemetry.enable=true telemetry.memory.bytes=100MiB", 400, 100),
        ] {
            let mut settings = BrokerSettings::default();
            pairs.split(' ').for_each(|pair| settings.set_pair(pair).unwrap());
            let plan = divide(&mut settings, None, 1, 1).unwrap();
            assert_eq!(plan.size(Part::Telemetry), part << 20, "{pairs}");
            assert_eq!(settings.config().telemetry_memory_bytes, kept << 20, "{pairs}");
        }
    }

    #[test]
    fn acls_take_their_memory_from_the_limit() {
        let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        for (limit, class, mib) in [("224MiB", "", 0), ("224MiB", authorizer, 28), ("64GiB", authorizer, 256)] {
            let mut settings = BrokerSettings::default();
            settings.set_pair(&format!("memory.bytes={limit}")).unwrap();
            settings.set_pair(&format!("authorizer.class.name={class}")).unwrap();
            assert_eq!(divide(&mut settings, None, 1, 1).unwrap().size(Part::Acls), mib << 20);
        }
    }

    #[test]
    fn a_part_is_reserved_for_the_kernel() {
        assert_eq!(default_limit(None), 1 << 30);
        assert_eq!(default_limit(Some(256 << 20)), 224 << 20);
        assert_eq!(default_limit(Some(64 << 20)), 48 << 20);
        assert_eq!(default_limit(Some(64 << 30)), 63 << 30);
        assert_eq!(default_limit(Some(1)), 0);
    }
}
