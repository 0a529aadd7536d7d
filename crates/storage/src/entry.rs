//! Log entries, the identity of a log, and the Raft state that is stored with it.

use ailurus_model::{NodeId, OwnerEpoch, ReplicaId, Term, TopicIdPartition, Voter};
use ailurus_record::BatchHeader;
use bytes::Bytes;

/// The identity of a log: one incarnation of one replica of one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogId {
    /// The incarnation. Its id is never reused.
    pub replica: ReplicaId,
    /// The partition, and the incarnation of its topic, that this log replicates.
    pub topic: TopicIdPartition,
    /// Number of times that a shard of this broker has taken over the log. The storage increments
    /// it; a caller that creates a log passes 1.
    pub owner_epoch: OwnerEpoch,
}

/// An entry to append.
#[derive(Clone, Debug)]
pub enum LogEntry {
    /// A Kafka v2 batch. Its first index is the log's next index; its base offset must be the log's
    /// end offset.
    Batch {
        /// The header to store, with offset, epoch and time already set. The storage writes it over
        /// the first 61 bytes of its own copy of the batch, so changing the header needs no extra
        /// copy.
        header: BatchHeader,
        /// The whole batch as received. Its first 61 bytes are ignored.
        bytes: Bytes,
    },
    /// An entry of the consensus protocol. It takes one index and no offset, and is never fetched.
    Control {
        /// The content of the entry.
        payload: Bytes,
    },
}

/// The state that Raft must keep across restarts (S11): the current term and the vote in that term.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StoredHardState {
    /// The largest term seen.
    pub term: Term,
    /// The candidate this replica voted for in that term.
    pub vote: Option<Voter>,
}

/// Length of an encoded vote in bytes.
pub(crate) const VOTE_LEN: usize = 12;

/// Encodes a vote: the broker as i32, -1 for no vote, and the replica id as u64.
pub(crate) fn encode_vote(vote: Option<Voter>) -> [u8; VOTE_LEN] {
    let (node, replica) = vote.map_or((-1, 0), |voter| (voter.node.0, voter.replica.0));
    let mut out = [0; VOTE_LEN];
    out[..4].copy_from_slice(&node.to_le_bytes());
    out[4..].copy_from_slice(&replica.to_le_bytes());
    out
}

/// Decodes the result of [`encode_vote`], or a vote of format version 1. Version 1 stored only the
/// broker. At that time each partition had a single replica, which could vote only for itself, so
/// such a vote was for `own`. Returns `None` if `bytes` are not a vote.
pub(crate) fn decode_vote(bytes: &[u8], own: ReplicaId) -> Option<Option<Voter>> {
    let (node, replica) = bytes.split_first_chunk::<4>()?;
    let replica = match replica {
        [] => own,
        replica => ReplicaId(u64::from_le_bytes(replica.try_into().ok()?)),
    };
    let node = NodeId(i32::from_le_bytes(*node));
    Some((node.0 >= 0).then_some(Voter { node, replica }))
}

/// A position in the order of a log's journal entries; see [`crate::Log::until_durable`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct JournalTicket(pub(crate) u64);

impl JournalTicket {
    /// The ticket of an entry that the journal did not accept. It never becomes durable.
    pub(crate) const NEVER: JournalTicket = JournalTicket(u64::MAX);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vote_is_read_back_from_both_versions() {
        let own = ReplicaId(7);
        let voter = Voter { node: NodeId(3), replica: ReplicaId(1 << 40) };
        for vote in [Some(voter), None] {
            assert_eq!(decode_vote(&encode_vote(vote), own), Some(vote));
        }
        assert_eq!(decode_vote(&3i32.to_le_bytes(), own), Some(Some(Voter { replica: own, ..voter })));
        assert_eq!(decode_vote(&(-1i32).to_le_bytes(), own), Some(None));
        for len in [0, 3, 5, 11, 13] {
            assert_eq!(decode_vote(&[0; 16][..len], own), None, "{len} bytes");
        }
    }
}
