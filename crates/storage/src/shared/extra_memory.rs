//! The extra memory with which thousands of tails grow until each is worth a write to its segment.
//! Pure.
//!
//! Without it, these tails are [spilled](crate::spill), which writes their records once more. That
//! matters only if records arrive quickly, so slow tails get no extra memory.
//!
//! Invariant: `planned <= allowed <= tail_extra_bytes_max`.

use std::time::Duration;

use crate::config::StorageConfig;

/// A tail is *fast* if it becomes worth a write within this many times
/// [`StorageConfig::drain_idle`].
const FILL_FACTOR: u32 = 12;
/// The plan uses at most the shard's share of the disk space divided by this number. A byte of
/// memory takes three bytes of the journal, and then one of a segment.
const DISK_SHARE: u64 = 12;
/// The plan falls only by more than its size divided by this number, because the journal follows
/// it, and each new file of the journal is written twice.
const STEADY_SHARE: u64 = 4;
/// Commits are delayed once the drain is behind by the headroom divided by this number.
const BEHIND_SHARE: u64 = 3;
/// Commits are then delayed so that the free memory would last for this time. The rate of producers
/// thereby settles at that of the drain. At the limit, they would stop for a whole round.
const FREE_MEMORY_LASTS: Duration = Duration::from_millis(200);

/// The size of one tail in bytes, and the time since it last lost entries or its log was opened.
#[derive(Clone, Copy)]
pub(crate) struct TailGrowth {
    pub(crate) bytes: u64,
    pub(crate) age: Duration,
}

/// The extra memory of one shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ExtraMemory {
    /// The bytes with which the tails need no spill; `None` if they get no extra memory.
    planned: Option<u64>,
    /// The bytes that the tails may use. After the plan has fallen, they fall with the tails, so
    /// that producers keep their headroom.
    allowed: u64,
    /// The limit that the disk space sets for the plan.
    disk_bytes_max: u64,
    /// Whether the shard stops.
    is_ending: bool,
}

impl ExtraMemory {
    /// Returns the state of a shard that starts. Its recovered tails may use all extra memory.
    pub(super) fn new(config: &StorageConfig) -> Self {
        ExtraMemory { planned: None, allowed: config.tail_extra_bytes_max, disk_bytes_max: u64::MAX, is_ending: false }
    }

    /// Returns by how many bytes the tails may grow further before they are drained for memory.
    pub(super) fn planned_bytes(self) -> u64 {
        self.planned.unwrap_or(0)
    }

    /// Returns by how many bytes the tails may grow further before producers wait.
    pub(super) fn allowed_bytes(self) -> u64 {
        self.allowed
    }

    /// Returns whether the tails may be larger than usual.
    pub(crate) fn is_in_use(self) -> bool {
        self.allowed > 0
    }

    /// Returns whether small tails are drained for memory, instead of spilled.
    pub(crate) fn replaces_spills(self) -> bool {
        self.planned.is_some()
    }

    /// Returns the delay of commits for an append of `bytes` bytes, or `None` if none is needed.
    /// `free` bytes of the tails' memory are left, and `headroom` bytes while the drain keeps up.
    pub(super) fn delay_for(self, headroom: u64, free: u64, bytes: u64) -> Option<Duration> {
        (self.is_in_use() && free < headroom - headroom / BEHIND_SHARE)
            .then(|| FREE_MEMORY_LASTS.mul_f64(bytes as f64 / free.max(bytes).max(1) as f64))
    }

    /// Returns the state after the shard's share of the disk space has become `bytes`.
    pub(super) fn with_disk_space(self, bytes: u64) -> Self {
        ExtraMemory { disk_bytes_max: bytes / DISK_SHARE, ..self }
    }

    /// Returns the state of a shard that stops. It plans no extra memory.
    pub(super) fn ending(self) -> Self {
        ExtraMemory { planned: None, is_ending: true, ..self }
    }

    /// Returns the state for these `tails`, whose memory is `tail_bytes` together.
    pub(super) fn with_tails(
        self,
        config: &StorageConfig,
        tail_bytes: u64,
        tails: impl Iterator<Item = TailGrowth>,
    ) -> Self {
        let (usual, most) = (config.tail_bytes_max / 2, config.tail_extra_bytes_max.min(self.disk_bytes_max));
        let may_plan = most > 0 && tail_bytes >= usual && !self.is_ending;
        let needed = may_plan.then(|| needed_bytes(config, usual.saturating_add(most), tails)).flatten();
        let before = self.planned_bytes().min(most);
        let steady = |extra| if (before - before / STEADY_SHARE..before).contains(&extra) { before } else { extra };
        let planned = needed.map(|bytes| steady(bytes.saturating_sub(usual)));
        let allowed = self.allowed.min(tail_bytes.saturating_sub(usual)).max(planned.unwrap_or(0));
        ExtraMemory { planned, allowed, ..self }
    }
}

/// Returns the memory with which the fast tails are drained only when they are worth a write.
/// Returns `None` if they are too few to be spilled, if the slow tails have more bytes, or if
/// `bytes_max` would not be enough once the recently emptied tails grow again.
fn needed_bytes(config: &StorageConfig, bytes_max: u64, tails: impl Iterator<Item = TailGrowth>) -> Option<u64> {
    let (worth, fill) = (config.spill_tail_bytes_max, FILL_FACTOR * config.drain_idle);
    let (mut fast_count, mut emptied_count, mut fast_bytes, mut slow_bytes) = (0, 0, 0, 0);
    for TailGrowth { bytes, age } in tails {
        if bytes == 0 {
            emptied_count += u64::from(age < fill);
        } else if u128::from(bytes) * fill.as_micros() >= u128::from(worth) * age.as_micros() {
            (fast_count, fast_bytes) = (fast_count + 1, fast_bytes + bytes);
        } else {
            slow_bytes += bytes;
        }
    }
    // The largest tails are drained first, so the average tail has half of their size.
    let needed_by = |count: u64| count * worth / 2 + slow_bytes;
    let are_many = fast_count >= config.spill_logs_min as u64 && fast_bytes > slow_bytes;
    (are_many && needed_by(fast_count + emptied_count) <= bytes_max).then(|| needed_by(fast_count))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const FAST: (usize, u64, u64) = (5120, 10, 1000);

    /// Returns the state for groups of tails, each with a count, a size in KiB and an age in ms.
    fn with(memory: ExtraMemory, groups: &[(usize, u64, u64)]) -> ExtraMemory {
        let tail = |kib: u64, ms| TailGrowth { bytes: kib << 10, age: Duration::from_millis(ms) };
        let tails: Vec<_> = groups.iter().flat_map(|(count, kib, ms)| vec![tail(*kib, *ms); *count]).collect();
        memory.with_tails(&StorageConfig::new(""), tails.iter().map(|tail| tail.bytes).sum(), tails.into_iter())
    }

    fn started() -> ExtraMemory {
        with(ExtraMemory::new(&StorageConfig::new("")), &[])
    }

    #[test]
    fn only_fast_tails_that_fit_get_extra_memory() {
        let mib = |memory, groups: &[_]| with(memory, groups).planned.map(|bytes| bytes / MIB);
        assert_eq!(mib(started(), &[FAST]), Some(112));
        assert_eq!(mib(started(), &[(1280, 40, 1000)]), Some(0));
        assert_eq!(mib(started(), &[FAST, (8192, 1, 600_000), (50_000, 0, 600_000)]), Some(120));
        assert_eq!(mib(started(), &[(5120, 9, 1000)]), None, "the usual memory is not used up");
        assert_eq!(mib(started(), &[(5120, 10, 10_000)]), None, "the tails are slow");
        assert_eq!(mib(started(), &[(100, 1024, 1000)]), None, "the tails are few");
        assert_eq!(mib(started(), &[(25_600, 2, 100)]), None, "the tails are too many");
        assert_eq!(mib(started(), &[FAST, (20_000, 0, 5000)]), None, "the tails take turns, and are too many");
        assert_eq!(mib(started().with_disk_space(800 * MIB), &[FAST]), None, "the disk is too small");
        assert_eq!(mib(started().ending(), &[FAST]), None, "the shard stops");
    }

    #[test]
    fn the_plan_ignores_small_changes() {
        let memory = with(started(), &[FAST]);
        let mib = |count| with(memory, &[(count, 32, 1000)]).planned_bytes() / MIB;
        assert_eq!([5152, 5000, 4224, 4192].map(mib), [113, 112, 112, 83]);
    }

    #[test]
    fn the_delay_grows_as_the_free_memory_shrinks() {
        let memory = with(started(), &[FAST]);
        let micros = |free_mib| memory.delay_for(48 * MIB, free_mib * MIB, MIB).map(|time| time.as_micros());
        assert_eq!([48, 32, 25, 8, 0].map(micros), [None, None, Some(8000), Some(25_000), Some(200_000)]);
        assert_eq!(memory.delay_for(24 * MIB, 24 * MIB, MIB), None, "stalled logs have taken the memory");
        assert_eq!(started().delay_for(48 * MIB, 0, MIB), None, "there is no extra memory");
    }

    #[test]
    fn the_limit_falls_only_with_the_tails() {
        let mut memory = with(started(), &[FAST]);
        let allowed = [32, 40, 20, 32, 1].map(|kib| {
            memory = with(memory, &[(5120, kib, 600_000)]);
            memory.allowed_bytes() / MIB
        });
        assert_eq!((allowed, memory.planned), ([112, 112, 52, 52, 0], None));
    }
}
