//! The positions of the consumers of a log, which decide whether batches are worth caching.
//!
//! Fetches do not identify their consumer. A read that begins where an earlier one ended is taken
//! for the same consumer. A wrong guess costs memory of the cache or a read from the disk.

use std::ops::Range;

use ailurus_model::Offset;

/// Maximum number of positions per log. If a log has as many, further consumers may be unknown, so
/// all of its batches count as wanted.
const POSITIONS_MAX: usize = 8;

/// The last read of each consumer of a log. It continues at the end. Several may be equal.
#[derive(Default)]
pub(crate) struct Consumers(Vec<Range<Offset>>);

impl Consumers {
    /// Records that a consumer has read the offsets `from..to`, which may be none.
    pub(crate) fn on_read(&mut self, from: Offset, to: Offset) {
        if let Some(last) = self.0.iter_mut().find(|last| last.end == from) {
            *last = from..to;
        } else if self.0.len() < POSITIONS_MAX {
            self.0.push(from..to);
        }
    }

    /// Like [`Consumers::on_read`], but takes a read that begins where another one began for its
    /// repetition. The answers of a waiting fetch are often dropped, and each would leave a
    /// position from which nobody continues.
    pub(crate) fn on_repeatable_read(&mut self, from: Offset, to: Offset) {
        let is_new = self.0.iter().all(|last| last.end != from);
        match self.0.iter_mut().find(|last| is_new && last.start == from) {
            Some(last) => last.end = to,
            None => self.on_read(from, to),
        }
    }

    /// Returns the first offset that a consumer may still read, or `None` if there is no consumer.
    pub(crate) fn wanted_from(&self) -> Option<Offset> {
        if self.0.len() == POSITIONS_MAX { Some(Offset(0)) } else { self.0.iter().map(|last| last.end).min() }
    }

    /// Forgets the consumers whose position is not near the end. They have left, or they read from
    /// the disk and become known again with their next read.
    pub(crate) fn keep_near(&mut self, is_near: impl Fn(Offset) -> bool) {
        self.0.retain(|last| is_near(last.end));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted_after(reads: &[(i64, i64)]) -> Option<i64> {
        let mut consumers = Consumers::default();
        reads.iter().for_each(|(from, to)| consumers.on_read(Offset(*from), Offset(*to)));
        consumers.wanted_from().map(|offset| offset.0)
    }

    #[test]
    fn the_slowest_consumer_decides() {
        assert_eq!(wanted_after(&[]), None);
        assert_eq!(wanted_after(&[(5, 5); 20]), Some(5), "one consumer waits");
        assert_eq!(wanted_after(&[(5, 5), (5, 7), (7, 9)]), Some(9));
        assert_eq!(wanted_after(&[(5, 7), (5, 7), (7, 9)]), Some(7), "the second one has not gone on");
        assert_eq!(wanted_after(&[(5, 7), (5, 7), (7, 9), (7, 9)]), Some(9));
        assert_eq!(wanted_after(&[(5, 7); POSITIONS_MAX]), Some(0), "there may be more");
    }

    #[test]
    fn a_repeated_read_leaves_no_position_behind() {
        let mut consumers = Consumers::default();
        for (from, to) in [(5, 7), (5, 9), (9, 9), (9, 12), (9, 11), (11, 14)] {
            consumers.on_repeatable_read(Offset(from), Offset(to));
        }
        assert_eq!(consumers.wanted_from(), Some(Offset(14)));
        consumers.on_repeatable_read(Offset(2), Offset(4));
        assert_eq!(consumers.wanted_from(), Some(Offset(4)), "another consumer is behind");
    }
}
