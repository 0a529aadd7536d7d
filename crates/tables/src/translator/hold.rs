//! Decides how long a replica keeps records for a table. This is a pure computation.

use std::collections::VecDeque;
use std::time::Duration;

use ailurus_model::Offset;

/// The ends of the log that are remembered per `iceberg.hold.max.ms`. A record is released late by
/// at most that time divided by this number.
const SAMPLES_MAX: u32 = 16;

/// The records of one replica that wait for the table.
#[derive(Default)]
pub(super) struct RetentionHold {
    /// The ends of the log at earlier times, as far as the table has not reached them.
    samples: VecDeque<(Duration, Offset)>,
    /// The records before this offset have waited for the longest time.
    overdue: Offset,
}

impl RetentionHold {
    /// Returns the offset before which records no longer wait for the table.
    pub(super) fn overdue(&self) -> Offset {
        self.overdue
    }

    /// Returns the offset before which records may be removed at the time `now`, if the table has
    /// those before `covered` and the log has those before `end`.
    pub(super) fn release(&mut self, covered: Offset, end: Offset, now: Duration, hold_max: Duration) -> Offset {
        if self.samples.back().is_none_or(|(at, known)| end > *known && now - *at >= hold_max / SAMPLES_MAX) {
            self.samples.push_back((now, end));
        }
        self.samples.retain(|&(at, known)| {
            if now - at >= hold_max {
                self.overdue = known;
            }
            known > covered.max(self.overdue)
        });
        covered.max(self.overdue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_waits_for_the_table_or_for_the_bound() {
        let (mut hold, hold_max) = (RetentionHold::default(), Duration::from_secs(160));
        for second in 5..1000 {
            let released = hold.release(Offset(5), Offset(second), Duration::from_secs(second as u64), hold_max).0;
            assert!(((second - 170).max(5)..=(second - 160).max(5)).contains(&released), "{second}: {released}");
            assert!(hold.samples.len() <= SAMPLES_MAX as usize);
        }
    }
}
