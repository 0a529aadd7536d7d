//! Decides whether other processes use the CPUs of this process. Nothing here reads a file or a
//! clock.
//!
//! The measure is the *external load*: the share of the CPUs' time that was neither idle nor used
//! by this process. Unlike the time that shards wait for a CPU, it does not fall when the shards
//! are no longer pinned, so a decision does not remove its own cause.

/// The external load, in thousandths, from which the CPUs count as shared. A client that sends
/// 1,000 records per second is above it on two CPUs.
const SHARED_PER_MILLE: u64 = 50;
/// Number of consecutive samples that must reach that load, so that one short program does not.
const SHARED_SAMPLES: u64 = 2;
/// The mean external load, in thousandths, below which the CPUs no longer count as shared.
const OWN_PER_MILLE: u64 = SHARED_PER_MILLE / 2;
/// Number of samples in that mean. This also limits how often the decision changes.
const OWN_SAMPLES: u64 = 30;

/// The use of the process's CPUs since an arbitrary moment, in nanoseconds of all CPUs together.
#[derive(Clone, Copy, Debug)]
pub(super) struct CpuUsage {
    /// All time that has passed.
    pub(super) total_ns: u64,
    /// The time in which the CPUs ran this process, or no process.
    pub(super) not_external_ns: u64,
}

impl CpuUsage {
    /// Returns the external load since `earlier`, in thousandths.
    pub(super) fn external_since(self, earlier: CpuUsage) -> u64 {
        let total_ns = self.total_ns.saturating_sub(earlier.total_ns);
        let external_ns = total_ns.saturating_sub(self.not_external_ns.saturating_sub(earlier.not_external_ns));
        external_ns / (total_ns / 1000).max(1)
    }
}

/// Returns the clock ticks in which `cpus` ran no process, from the text of `/proc/stat`. These
/// are the columns idle, iowait, irq, softirq and steal. Returns `None` if a CPU is not listed.
///
/// The columns of the busy time are not used, because most kernels only sample them at each tick.
pub(super) fn ticks_without_process(stat: &str, cpus: &[usize]) -> Option<u64> {
    let of_cpu = |line: &str| {
        let (cpu, columns) = line.strip_prefix("cpu")?.split_once(' ')?;
        cpus.binary_search(&cpu.parse().ok()?).ok()?;
        columns.split(' ').skip(3).take(5).map(|ticks| ticks.parse::<u64>().ok()).sum::<Option<u64>>()
    };
    let ticks: Vec<u64> = stat.lines().filter_map(of_cpu).collect();
    (ticks.len() == cpus.len()).then(|| ticks.iter().sum())
}

/// The decision, and the evidence against it so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sharing {
    /// The CPUs are the process's own, although the last `high` samples had much external load.
    Own { high: u64 },
    /// The CPUs are shared. The next mean so far has `samples` with this `sum`.
    Shared { samples: u64, sum: u64 },
}

impl Sharing {
    pub(super) const OWN: Sharing = Sharing::Own { high: 0 };
    const SHARED: Sharing = Sharing::Shared { samples: 0, sum: 0 };

    pub(super) fn is_shared(self) -> bool {
        matches!(self, Sharing::Shared { .. })
    }

    /// Returns the decision after a further sample of the external load, in thousandths.
    pub(super) fn after(self, external: u64) -> Sharing {
        match self {
            Sharing::Own { .. } if external < SHARED_PER_MILLE => Sharing::OWN,
            Sharing::Own { high } if high + 1 < SHARED_SAMPLES => Sharing::Own { high: high + 1 },
            Sharing::Own { .. } => Sharing::SHARED,
            Sharing::Shared { sum, .. } if sum + external >= OWN_PER_MILLE * OWN_SAMPLES => Sharing::SHARED,
            Sharing::Shared { samples, .. } if samples + 1 == OWN_SAMPLES => Sharing::OWN,
            Sharing::Shared { samples, sum } => Sharing::Shared { samples: samples + 1, sum: sum + external },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of the samples, from 1, that change the decision. Each phase is a number
    /// of samples and their external load.
    fn changes(phases: &[(usize, u64)]) -> Vec<usize> {
        let samples = phases.iter().flat_map(|(count, external)| std::iter::repeat_n(*external, *count));
        let mut sharing = Sharing::OWN;
        let changed = |(_, external): &(usize, u64)| {
            let was_shared = sharing.is_shared();
            sharing = sharing.after(*external);
            sharing.is_shared() != was_shared
        };
        (1..).zip(samples).filter(changed).map(|(number, _)| number).collect()
    }

    #[test]
    fn a_small_or_short_load_changes_nothing() {
        assert_eq!(changes(&[(100, 49)]), []);
        assert_eq!(changes(&[(1, 1000), (1, 0)].repeat(50)), []);
    }

    #[test]
    fn the_cpus_are_shared_soon_and_own_again_late() {
        assert_eq!(changes(&[(5, 0), (10, 900), (100, 0)]), [7, 45]);
    }

    #[test]
    fn a_load_between_the_limits_keeps_either_decision() {
        assert_eq!(changes(&[(100, 30), (2, 50), (1000, 30)]), [102]);
    }

    #[test]
    fn a_short_program_does_not_keep_the_cpus_shared() {
        assert_eq!(changes(&[(2, 500), (10, 5), (1, 300), (100, 5)]), [2, 32]);
    }

    #[test]
    fn only_the_cpus_of_the_process_count() {
        let stat = "cpu  9 9 9 9000 9 9 9 9 0 0\ncpu0 7 7 7 1000 200 30 4 1 7 7\ncpu1 7 7 7 50 0 0 0 0 0 0\n\
                    cpu2 7 7 7 10000 0 0 0 0 0 0\nintr 1 2 3 4 5 6 7 8 9\n";
        assert_eq!(ticks_without_process(stat, &[0, 2]), Some(11_235));
        assert_eq!(ticks_without_process(stat, &[2, 3]), None);
    }

    #[test]
    fn the_external_load_is_the_time_that_nothing_else_explains() {
        let usage =
            |total_ms: u64, ms: u64| CpuUsage { total_ns: total_ms * 1_000_000, not_external_ns: ms * 1_000_000 };
        assert_eq!(usage(3000, 2400).external_since(usage(1000, 900)), 250);
        // Interrupts may be counted twice: by the kernel, and as CPU time of this process.
        assert_eq!(usage(3000, 3100).external_since(usage(1000, 900)), 0);
    }
}
