//! The extra memory with which thousands of tails grow until each is worth a write to its segment.
//! Pure.
//!
//! Without it, these tails are [spilled](crate::spill), which writes their records once more. That
//! matters only if records arrive quickly, so slow tails get no extra memory.
//!
//! Invariant: `planned <= allowed <= bytes_max`.

use std::time::Duration;

use crate::config::StorageConfig;

/// A tail is *fast* if it becomes worth a write within this many times
/// [`StorageConfig::drain_idle`].
const FILL_FACTOR: u32 = 12;
/// The plan uses at most the shard's share of the free disk space divided by this number. A byte of
/// memory takes three bytes of the journal, and then one of a segment.
const DISK_SHARE: u64 = 12;
/// The plan falls only by more than its size divided by this number, because the journal follows
/// it, and each new file of the journal is written twice.
const STEADY_SHARE: u64 = 4;
/// Commits are delayed once less memory is free than [`StorageConfig::tail_bytes_max`] divided by
/// this number. At first, half of it is free.
const DELAYED_SHARE: u64 = 3;
/// Commits are then delayed so that the free memory would last for this time. The rate of producers
/// thereby settles at that of the drain. At the limit, they would stop for a whole round.
const FREE_MEMORY_LASTS: Duration = Duration::from_millis(200);

/// The size of one tail in bytes, and the time since its first record was appended.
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
    /// that no producer waits because of the change.
    allowed: u64,
    /// The limit that the free disk space sets for the plan.
    disk_bytes_max: u64,
}

impl ExtraMemory {
    /// Returns the state of a shard that starts. Its recovered tails may use all extra memory.
    pub(crate) fn new(config: &StorageConfig) -> Self {
        ExtraMemory { planned: None, allowed: config.tail_extra_bytes_max, disk_bytes_max: 0 }
    }

    /// Returns by how many bytes the tails may grow further before they are drained for memory.
    pub(crate) fn planned_bytes(self) -> u64 {
        self.planned.unwrap_or(0)
    }

    /// Returns by how many bytes the tails may grow further before producers wait.
    pub(crate) fn allowed_bytes(self) -> u64 {
        self.allowed
    }

    /// Returns whether small tails are drained for memory, instead of spilled.
    pub(crate) fn replaces_spills(self) -> bool {
        self.planned.is_some()
    }

    /// Returns the delay of commits for an append of `bytes` bytes, if the memory of the tails is
    /// `tail_bytes`. Returns `None` if no delay is needed.
    pub(crate) fn delay_for(self, config: &StorageConfig, tail_bytes: u64, bytes: u64) -> Option<Duration> {
        let free = config.tail_bytes_max.saturating_add(self.allowed).saturating_sub(tail_bytes);
        (self.planned_bytes() > 0 && free < config.tail_bytes_max / DELAYED_SHARE)
            .then(|| FREE_MEMORY_LASTS.mul_f64(bytes as f64 / free.max(bytes).max(1) as f64))
    }

    /// Returns the state after the shard's share of the free disk space has become `bytes`.
    pub(crate) fn with_free_space(self, bytes: u64) -> Self {
        ExtraMemory { disk_bytes_max: bytes / DISK_SHARE, ..self }
    }

    /// Returns the state for these `tails`, whose memory is `tail_bytes` together.
    pub(crate) fn with_tails(
        self,
        config: &StorageConfig,
        tail_bytes: u64,
        tails: impl Iterator<Item = TailGrowth>,
    ) -> Self {
        let (usual, most) = (config.tail_bytes_max / 2, config.tail_extra_bytes_max.min(self.disk_bytes_max));
        let needed = (most > 0 && tail_bytes >= usual).then(|| needed_bytes(config, tails)).flatten();
        let before = self.planned_bytes().min(most);
        let steady = |extra| if (before - before / STEADY_SHARE..before).contains(&extra) { before } else { extra };
        let planned = needed.map(|bytes| bytes.saturating_sub(usual)).filter(|extra| *extra <= most).map(steady);
        let allowed = self.allowed.min(tail_bytes.saturating_sub(usual)).max(planned.unwrap_or(0));
        ExtraMemory { planned, allowed, ..self }
    }
}

/// Returns the memory with which the fast tails are drained only when they are worth a write.
/// Returns `None` if the slow tails have more bytes than the fast ones.
fn needed_bytes(config: &StorageConfig, tails: impl Iterator<Item = TailGrowth>) -> Option<u64> {
    let (worth, fill) = (config.spill_tail_bytes_max, FILL_FACTOR * config.drain_idle);
    let (mut fast_count, mut fast_bytes, mut slow_bytes) = (0, 0, 0);
    for TailGrowth { bytes, age } in tails.filter(|tail| tail.bytes > 0) {
        if u128::from(bytes) * fill.as_micros() >= u128::from(worth) * age.as_micros() {
            (fast_count, fast_bytes) = (fast_count + 1, fast_bytes + bytes);
        } else {
            slow_bytes += bytes;
        }
    }
    // The largest tails are drained first, so the average tail has half of their size.
    (fast_bytes > slow_bytes).then_some(fast_count * worth / 2 + slow_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Returns the state for groups of tails, each with a count, a size in KiB and an age in ms.
    fn with(memory: ExtraMemory, groups: &[(usize, u64, u64)]) -> ExtraMemory {
        let tail = |kib: u64, ms| TailGrowth { bytes: kib << 10, age: Duration::from_millis(ms) };
        let tails: Vec<_> = groups.iter().flat_map(|(count, kib, ms)| vec![tail(*kib, *ms); *count]).collect();
        memory.with_tails(&StorageConfig::new(""), tails.iter().map(|tail| tail.bytes).sum(), tails.into_iter())
    }

    fn started(free_mib: u64) -> ExtraMemory {
        with(ExtraMemory::new(&StorageConfig::new("")).with_free_space(free_mib * MIB), &[])
    }

    #[test]
    fn only_fast_tails_that_fit_get_extra_memory() {
        let mib = |free_mib, groups: &[_]| with(started(free_mib), groups).planned.map(|bytes| bytes / MIB);
        assert_eq!(mib(1 << 20, &[(5120, 10, 1000)]), Some(112));
        assert_eq!(mib(1 << 20, &[(1280, 40, 1000)]), Some(0));
        assert_eq!(mib(1 << 20, &[(5120, 10, 1000), (8192, 1, 600_000), (50_000, 0, 0)]), Some(120));
        assert_eq!(mib(1 << 20, &[(5120, 9, 1000)]), None, "the usual memory is not used up");
        assert_eq!(mib(1 << 20, &[(5120, 10, 10_000)]), None, "the tails are slow");
        assert_eq!(mib(1 << 20, &[(25_600, 2, 100)]), None, "the tails are too many");
        assert_eq!(mib(800, &[(5120, 10, 1000)]), None, "the disk is too small");
    }

    #[test]
    fn the_plan_ignores_small_changes() {
        let memory = with(started(1 << 20), &[(5120, 10, 1000)]);
        let mib = |count| with(memory, &[(count, 32, 1000)]).planned_bytes() / MIB;
        assert_eq!([5152, 5000, 4224, 4192].map(mib), [113, 112, 112, 83]);
    }

    #[test]
    fn the_delay_grows_as_the_free_memory_shrinks() {
        let (config, memory) = (StorageConfig::new(""), with(started(1 << 20), &[(5120, 10, 1000)]));
        let micros =
            |free_mib: u64| memory.delay_for(&config, (208 - free_mib) * MIB, MIB).map(|time| time.as_micros());
        assert_eq!([48, 32, 25, 8, 0].map(micros), [None, None, Some(8000), Some(25_000), Some(200_000)]);
        assert_eq!(started(1 << 20).delay_for(&config, 96 * MIB, MIB), None, "there is no extra memory");
    }

    #[test]
    fn the_limit_falls_only_with_the_tails() {
        let mut memory = with(started(1 << 20), &[(5120, 10, 1000)]);
        let allowed = [32, 40, 20, 32, 1].map(|kib| {
            memory = with(memory, &[(5120, kib, 600_000)]);
            memory.allowed_bytes() / MIB
        });
        assert_eq!((allowed, memory.planned), ([112, 112, 52, 52, 0], None));
    }
}
