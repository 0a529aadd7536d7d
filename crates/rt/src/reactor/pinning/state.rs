//! Whether the shards are pinned to their CPUs, and why.

use std::fmt;
use std::sync::atomic::{AtomicU8, Ordering};

/// Whether the shards are pinned to their CPUs, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PinState {
    /// Not pinned, because of [`crate::Pinning::Never`].
    Never,
    /// Pinned, because of [`crate::Pinning::Always`].
    Always,
    /// Pinned until other processes use the CPUs.
    OwnCpus,
    /// Not pinned while other processes use the CPUs.
    SharedCpus,
    /// Not pinned, because the numbers of shards and CPUs differ.
    NotOnePerCpu,
    /// Not pinned, because a cgroup quota allows less than all CPUs.
    Quota,
    /// Not pinned, because the operating system has refused it.
    Refused,
}

impl PinState {
    /// All states, in the order of their declaration.
    const ALL: [PinState; 7] =
        [Self::Never, Self::Always, Self::OwnCpus, Self::SharedCpus, Self::NotOnePerCpu, Self::Quota, Self::Refused];

    /// Returns true if each shard runs only on its own CPU.
    pub fn is_pinned(self) -> bool {
        matches!(self, PinState::Always | PinState::OwnCpus)
    }
}

impl fmt::Display for PinState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PinState::Never => "not pinned to CPUs, as configured",
            PinState::Always => "pinned to CPUs, as configured",
            PinState::OwnCpus => "pinned to CPUs unless other processes use them",
            PinState::SharedCpus => "not pinned to CPUs while other processes use them",
            PinState::NotOnePerCpu => "not pinned to CPUs, because the number of CPUs differs",
            PinState::Quota => "not pinned to CPUs, because of a CPU quota",
            PinState::Refused => "not pinned to CPUs, because the system refuses it",
        })
    }
}

/// A [`PinState`] that all threads can read and write. It is [`PinState::Never`] at first.
#[derive(Default)]
pub(crate) struct AtomicPinState(AtomicU8);

impl AtomicPinState {
    pub(crate) fn get(&self) -> PinState {
        PinState::ALL[usize::from(self.0.load(Ordering::Acquire))]
    }

    pub(crate) fn set(&self, state: PinState) {
        self.0.store(state as u8, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_is_read_as_it_was_written() {
        let cell = AtomicPinState::default();
        assert_eq!(cell.get(), PinState::Never);
        for state in PinState::ALL {
            cell.set(state);
            assert_eq!(cell.get(), state);
        }
    }
}
