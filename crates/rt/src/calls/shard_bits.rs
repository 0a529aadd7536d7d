//! Sets of shards in one word, so that a turn visits only the peers that have messages.
//!
//! Shards whose ids differ by a multiple of 64 share a bit. A set may therefore contain more shards
//! than were added, but never fewer.

use crate::calls::ring::Padded;
use ailurus_model::ShardId;
use std::sync::atomic::{AtomicU64, Ordering};

const BITS: usize = u64::BITS as usize;

/// A set of shards.
#[derive(Clone, Copy, Default)]
pub(crate) struct ShardBits(u64);

impl ShardBits {
    /// Returns the set that contains `shard`.
    pub(crate) fn of(shard: ShardId) -> ShardBits {
        ShardBits(1 << (usize::from(shard.0) % BITS))
    }

    pub(crate) fn with(self, other: ShardBits) -> ShardBits {
        ShardBits(self.0 | other.0)
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Iterates over the members among `shards` shards, round-robin after the shard `last`. The
    /// later shards that share their bit with `last` come first, even if they are no members.
    #[inline]
    pub(crate) fn after(self, last: usize, shards: usize) -> impl Iterator<Item = usize> {
        let first = (last + 1) % BITS;
        let (mut bits, mut at) = (self.0.rotate_right(first as u32), last);
        std::iter::from_fn(move || {
            at += BITS;
            if at >= shards {
                if bits == 0 {
                    return None;
                }
                at = (first + bits.trailing_zeros() as usize) % BITS;
                bits &= bits - 1;
            }
            Some(at)
        })
    }
}

/// The shards that may have added messages to their queues to one shard.
///
/// A sender adds itself after each message, and the receiver takes the set before it reads the
/// queues. So either the receiver finds a message, or its sender is in the next set.
#[derive(Default)]
pub(crate) struct PendingSenders(Padded<AtomicU64>);

impl PendingSenders {
    #[inline]
    pub(crate) fn add(&self, senders: ShardBits) {
        self.0.0.fetch_or(senders.0, Ordering::Release);
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.0.load(Ordering::Relaxed) == 0
    }

    #[inline]
    pub(crate) fn take(&self) -> ShardBits {
        ShardBits(self.0.0.swap(0, Ordering::Acquire))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn visits(members: &[u16], last: usize, shards: usize) -> Vec<usize> {
        let senders = PendingSenders::default();
        members.iter().for_each(|member| senders.add(ShardBits::of(ShardId(*member))));
        let visited = senders.take().after(last, shards).collect();
        assert!(senders.is_empty());
        visited
    }

    #[test]
    fn only_members_are_visited_and_each_has_its_turn() {
        assert!(visits(&[], 0, 32).is_empty());
        assert_eq!(visits(&[0, 5, 31], 0, 32), [5, 31, 0]);
        assert_eq!(visits(&[0, 5, 31], 31, 32), [0, 5, 31]);
        assert_eq!(visits(&[0, 63], 63, 64), [0, 63]);
    }

    #[test]
    fn shards_that_share_a_bit_take_turns() {
        assert_eq!(visits(&[64, 3], 0, 100), [64, 3, 67, 0, 64]);
        assert_eq!(visits(&[64, 3], 64, 100), [3, 67, 0, 64]);
    }
}
