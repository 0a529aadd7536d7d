//! Offsets that were committed in transactions which have not ended yet.
//!
//! A pending offset takes effect with the commit marker of its producer, but has the position of
//! its own record in the order of commits. So the result is the same after compaction, which keeps
//! the last record of each key. For the same reason, a tombstone also removes pending offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use crate::group::format::CommittedOffset;

/// The key of an offset.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct OffsetKey {
    pub(crate) group: String,
    pub(crate) topic: String,
    pub(crate) partition: i32,
}

/// An offset that waits for the end of its transaction.
pub(crate) struct PendingOffset {
    pub(crate) offset: CommittedOffset,
    /// Sequence number of the offset within its state machine, in the order of commits.
    pub(crate) place: u64,
}

/// The pending offsets of a state machine.
#[derive(Default)]
pub(crate) struct Pending {
    /// The offsets by key and producer id. Has the same pairs as `keys`.
    offsets: BTreeMap<(Rc<OffsetKey>, i64), PendingOffset>,
    keys: BTreeSet<(i64, Rc<OffsetKey>)>,
    bytes: u64,
}

impl OffsetKey {
    pub(crate) fn new(group: &str, topic: &str, partition: i32) -> Rc<OffsetKey> {
        Rc::new(OffsetKey { group: group.to_owned(), topic: topic.to_owned(), partition })
    }
}

/// Returns the memory of a pending offset in bytes: its entries in two maps, and its texts.
pub(crate) fn pending_bytes(group: &str, topic: &str, metadata: &str) -> u64 {
    (352 + group.len() + topic.len() + metadata.len()) as u64
}

impl Pending {
    pub(crate) fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    /// Returns the memory that the offsets use, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns whether any transaction has an offset with this key.
    pub(crate) fn contains(&self, group: &str, topic: &str, partition: i32) -> bool {
        !self.is_empty() && self.producers_of(&OffsetKey::new(group, topic, partition)).next().is_some()
    }

    /// Returns the keys of a group's pending offsets.
    pub(crate) fn keys_of(&self, group: &str) -> BTreeSet<Rc<OffsetKey>> {
        let from = self.offsets.range((OffsetKey::new(group, "", i32::MIN), i64::MIN)..);
        from.map(|((key, _), _)| key.clone()).take_while(|key| key.group == group).collect()
    }

    /// Returns the ids of the producers that have offsets.
    pub(crate) fn producers(&self) -> BTreeSet<i64> {
        self.keys.iter().map(|(producer_id, _)| *producer_id).collect()
    }

    /// Adds an offset to a producer's transaction. It replaces an earlier one with the same key.
    pub(crate) fn insert(&mut self, producer_id: i64, key: Rc<OffsetKey>, pending: PendingOffset) {
        self.remove(producer_id, &key);
        self.bytes += pending_bytes(&key.group, &key.topic, &pending.offset.metadata);
        self.keys.insert((producer_id, key.clone()));
        self.offsets.insert((key, producer_id), pending);
    }

    /// Removes the offsets with this key from all transactions.
    pub(crate) fn forget(&mut self, group: &str, topic: &str, partition: i32) {
        if self.is_empty() {
            return;
        }
        let key = OffsetKey::new(group, topic, partition);
        for producer_id in self.producers_of(&key).collect::<Vec<_>>() {
            self.remove(producer_id, &key);
        }
    }

    /// Removes and returns the offsets of a producer's transaction, ordered by key.
    pub(crate) fn take(&mut self, producer_id: i64) -> Vec<(Rc<OffsetKey>, PendingOffset)> {
        let from = self.keys.range((producer_id, OffsetKey::new("", "", i32::MIN))..);
        let keys: Vec<_> = from.take_while(|(id, _)| *id == producer_id).map(|(_, key)| key.clone()).collect();
        keys.into_iter().filter_map(|key| self.remove(producer_id, &key).map(|pending| (key, pending))).collect()
    }

    fn producers_of(&self, key: &Rc<OffsetKey>) -> impl Iterator<Item = i64> + use<'_> {
        self.offsets.range((key.clone(), i64::MIN)..=(key.clone(), i64::MAX)).map(|((_, id), _)| *id)
    }

    fn remove(&mut self, producer_id: i64, key: &Rc<OffsetKey>) -> Option<PendingOffset> {
        let pending = self.offsets.remove(&(key.clone(), producer_id))?;
        self.keys.remove(&(producer_id, key.clone()));
        self.bytes -= pending_bytes(&key.group, &key.topic, &pending.offset.metadata);
        Some(pending)
    }
}
