//! The pace of producers while logs are drained.
//!
//! If producers are faster than the drain, the tails grow to whatever limit they have, and stay
//! there. The throughput is that of the drain in any case, so this memory has no use. Therefore the
//! tails may grow during a round of the drain only by a fixed amount, by a share of the bytes that
//! the round has written, and by a minimum rate.

use std::time::Duration;

use ailurus_rt::Instant;

/// The tails may grow by the written bytes divided by this number. The next round is therefore
/// smaller than a large one, and producers do not wait for the whole of a large one.
const WRITTEN_SHARE: u64 = 2;
const _: () = assert!(WRITTEN_SHARE >= 2, "the rounds would never become smaller");

/// The tails may always grow by this many bytes per millisecond, about 32 MiB/s. A round may be
/// slow because it creates many files or because a flush is delayed. Producers below this rate then
/// wait only for the limit of the tails.
const BYTES_PER_MS_MIN: u64 = 32 << 10;

/// The memory that the tails may have during one round of the drain.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    begun: Instant,
    /// The allowed memory in bytes, without the part that depends on time.
    allowed: u64,
}

impl Pace {
    /// Creates the pace of a round that begins `now` and allows tails of `allowed` bytes at first.
    pub(crate) fn new(now: Instant, allowed: u64) -> Self {
        Pace { begun: now, allowed }
    }

    /// Returns the pace after the round has written `bytes` more to segments.
    pub(crate) fn after_writing(self, bytes: u64) -> Self {
        Pace { allowed: self.allowed + bytes / WRITTEN_SHARE, ..self }
    }

    /// Returns the longest time that producers wait while the tails have `tail_bytes`, or `None` if
    /// they need not wait.
    pub(crate) fn delay(&self, now: Instant, tail_bytes: u64) -> Option<Duration> {
        let due = Duration::from_millis(tail_bytes.saturating_sub(self.allowed).div_ceil(BYTES_PER_MS_MIN));
        due.checked_sub(now - self.begun).filter(|delay| !delay.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_bytes_and_time_allow_larger_tails() {
        // The MiB written, the ms passed and the MiB in the tails, then the delay in ms.
        for (written, passed, tails, delay) in [
            (0, 0, 8, None),
            (0, 0, 9, Some(32)),
            (0, 30, 9, Some(2)),
            (0, 32, 9, None),
            (2, 0, 9, None),
            (2, 0, 10, Some(32)),
            (0, 3000, 96, None),
        ] {
            let pace = Pace::new(Instant::ZERO, 8 << 20).after_writing(written << 20);
            let now = Instant::ZERO + Duration::from_millis(passed);
            assert_eq!(pace.delay(now, tails << 20), delay.map(Duration::from_millis), "{written} {passed} {tails}");
        }
    }
}
