//! The keys that another registry has spelled differently, such as with spaces.
//!
//! Compaction compares the bytes of keys. So a tombstone needs a copy for each spelling; otherwise,
//! the older record would outlive it.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::stored::record::RegistryRecord;

/// The memory in bytes of a spelling, without its keys.
const SPELLING_BYTES: usize = 150;

/// The other spellings of keys that have a value in the log.
#[derive(Default, PartialEq, Debug)]
pub(crate) struct KeySpellings {
    /// Pairs of this registry's spelling and another.
    pairs: BTreeSet<(Bytes, Box<[u8]>)>,
    bytes: usize,
}

impl KeySpellings {
    /// Notes that the log has `record` under the key `spelling`.
    pub(super) fn note(&mut self, spelling: Box<[u8]>, record: &RegistryRecord) {
        let pair = (record.key(), spelling);
        let size = SPELLING_BYTES + pair.0.len() + pair.1.len();
        match record.is_tombstone() {
            true => self.bytes -= usize::from(self.pairs.remove(&pair)) * size,
            false => self.bytes += usize::from(self.pairs.insert(pair)) * size,
        }
    }

    /// Puts the copies of each tombstone before it.
    pub(crate) fn copy_tombstones(&self, records: &mut Vec<RegistryRecord>) {
        for record in std::mem::take(records) {
            match record.is_tombstone() {
                true => self.push_with_others(record, records),
                false => records.push(record),
            }
        }
    }

    /// Adds `record` to `records`, after a copy for each other spelling of its key.
    pub(super) fn push_with_others(&self, record: RegistryRecord, records: &mut Vec<RegistryRecord>) {
        if !self.pairs.is_empty() {
            let key = record.key();
            let others = self.pairs.range((key.clone(), Box::default())..).take_while(|(usual, _)| *usual == key);
            records.extend(others.map(|(_, other)| RegistryRecord::Spelled(other.clone(), record.clone().into())));
        }
        records.push(record);
    }

    /// Returns an estimate of the memory, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}
