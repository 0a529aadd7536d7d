//! Decides how far each consumer of a shard reads ahead. This is a pure computation.
//!
//! Fetches do not identify their consumer. A block that begins where an earlier one ended is taken
//! for a part of the same *stream*. A stream wants a multiple of the bytes that it has read
//! recently, so a consumer that seeks or is slow loads few blocks in vain. If the streams together
//! want more than there is, each gets the same fraction of what it wants.

use std::ops::Range;
use std::time::Duration;

use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt::Instant;

/// A stream wants this multiple of its recent bytes. A fast one has the whole cache after two
/// round trips to the store.
const AHEAD_FACTOR: u64 = 4;
/// The recent bytes of a steady stream are those of this time, plus one block.
const RECENT_TIME: Duration = Duration::from_millis(500);
/// A stream has ended if it has not finished a block for this time.
const IDLE_TIME: Duration = Duration::from_secs(2);
/// Maximum number of streams. Beyond it, the least recently active ones are forgotten.
const STREAMS_MAX: usize = 256;

/// The sequential readers of a shard, the most recently active one last.
#[derive(Default)]
pub(crate) struct BlockStreams(Vec<BlockStream>);

struct BlockStream {
    partition: TopicIdPartition,
    /// The end of the last block that was read.
    next: Offset,
    recent_bytes: u64,
    read_at: Instant,
}

impl BlockStreams {
    /// Records that a consumer has finished a block with these `offsets` and `bytes`. Returns its
    /// part of the `budget` for reading ahead, in bytes.
    pub(crate) fn advance(
        &mut self,
        partition: TopicIdPartition,
        offsets: Range<Offset>,
        bytes: u64,
        budget: u64,
        now: Instant,
    ) -> u64 {
        self.0.retain(|stream| now - stream.read_at < IDLE_TIME);
        let continued = self.take(partition, offsets.start).map_or(0, |stream| stream.recent_at(now));
        // The block was read twice, and both readers can use the same blocks from here on.
        let joined = self.take(partition, offsets.end).map_or(0, |stream| stream.recent_at(now));
        if self.0.len() == STREAMS_MAX {
            self.0.remove(0);
        }
        let stream =
            BlockStream { partition, next: offsets.end, recent_bytes: joined.max(continued + bytes), read_at: now };
        let wanted = stream.wanted(budget);
        self.0.push(stream);
        let total: u64 = self.0.iter().map(|stream| stream.wanted(budget)).sum();
        if total <= budget { wanted } else { scaled(wanted, budget.into(), total.into()) }
    }

    /// Forgets the stream that has reached `offset`, because the store has nothing more for it.
    pub(crate) fn end(&mut self, partition: TopicIdPartition, offset: Offset) {
        self.take(partition, offset);
    }

    fn take(&mut self, partition: TopicIdPartition, next: Offset) -> Option<BlockStream> {
        let place = self.0.iter().position(|stream| stream.next == next && stream.partition == partition)?;
        Some(self.0.remove(place))
    }
}

impl BlockStream {
    fn recent_at(&self, now: Instant) -> u64 {
        scaled(self.recent_bytes, RECENT_TIME.as_nanos(), (RECENT_TIME + (now - self.read_at)).as_nanos())
    }

    fn wanted(&self, budget: u64) -> u64 {
        (AHEAD_FACTOR * self.recent_bytes).min(budget)
    }
}

/// Returns `bytes * part / whole`, where `part <= whole`.
fn scaled(bytes: u64, part: u128, whole: u128) -> u64 {
    (u128::from(bytes) * part / whole) as u64
}

#[cfg(test)]
mod tests {
    use ailurus_model::{PartitionId, TopicId};

    use super::*;

    /// Returns how far the last of the `reads` reads ahead. Each is the time in milliseconds and
    /// the offset of a block with one record and 100 bytes.
    fn ahead_after(reads: impl IntoIterator<Item = (u64, i64)>) -> u64 {
        let (mut streams, partition) =
            (BlockStreams::default(), TopicIdPartition { topic: TopicId(1), partition: PartitionId(0) });
        let mut ahead = 0;
        for (ms, base) in reads {
            let now = Instant::ZERO + Duration::from_millis(ms);
            ahead = streams.advance(partition, Offset(base)..Offset(base + 1), 100, 3000, now);
        }
        ahead
    }

    #[test]
    fn a_stream_reads_ahead_by_its_speed_and_within_its_share() {
        let fast = |first: i64| (first..first + 20).map(|base| (0, base));
        assert_eq!(ahead_after([(0, 0), (0, 10), (0, 20)]), 400, "a consumer seeks");
        assert_eq!(ahead_after([(0, 0), (0, 1)]), 800);
        assert_eq!(ahead_after(fast(0)), 3000);
        assert_eq!(ahead_after(fast(0).chain([(0, 19)])), 3000, "a fetch is repeated");
        assert_eq!(ahead_after((0..20).map(|base| (1000 * base as u64, base))), 596, "a consumer is slow");
        assert_eq!(ahead_after(fast(0).chain(fast(100)).chain(fast(200))), 1000, "three consumers share");
        assert_eq!(ahead_after(fast(0).chain(fast(100).map(|(_, base)| (2000, base)))), 3000, "one has left");
    }
}
