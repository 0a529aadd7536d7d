//! What clients and replicas have shown of one log during an attack, and the checks of it.

use std::collections::BTreeMap;

use ailurus_model::{Index, Offset, ReplicaId, Term};
use ailurus_replica::{Replica, ReplicaRole};
use ailurus_storage::LogConfig;

use super::records::{Batch, Content, Records, table};

/// The history of one log.
#[derive(Default)]
pub(crate) struct History {
    /// The records that were acknowledged. Producers repeat each batch until it is, so these are
    /// all records of the log in the end.
    pub(crate) acked: Records,
    /// The committed records that replicas have returned.
    pub(crate) reads: Vec<Content>,
    /// The highest log start that a client has requested.
    pub(crate) start_requested: i64,
    /// The highest log start whose request was acknowledged.
    pub(crate) start_acked: i64,
    /// The term and the end of committed entries.
    entries: BTreeMap<Index, (Term, Offset)>,
    /// The last index that each replica has ever had as committed.
    committed: BTreeMap<ReplicaId, Index>,
    /// The latest term in which a leader was seen, with its log start.
    led: (Term, Offset),
}

impl History {
    pub(crate) fn on_acked(&mut self, base: Offset, batch: &Batch) {
        for (offset, record) in (base.0..).zip(&batch.records) {
            assert_eq!(self.acked.insert(offset, *record), None, "offset {offset} was acknowledged twice");
        }
    }

    pub(crate) fn acked_end(&self) -> i64 {
        self.acked.last_key_value().map_or(0, |(offset, _)| offset + 1)
    }

    /// Checks that a replica still has its committed entries, and the same ones as all others.
    pub(crate) fn observe(&mut self, replica: &Replica) {
        let log = replica.log();
        let before = *self.committed.entry(log.id().replica).or_insert(Index(-1));
        assert!(log.frontiers().appended >= before, "replica {} has lost committed entries", log.id().replica);
        for index in [before, log.last_committed()].into_iter().filter(|index| *index >= log.log_start().index) {
            let entry = (log.term_at(index).unwrap(), log.offset_after(index));
            assert_eq!(*self.entries.entry(index).or_insert(entry), entry, "logs differ at index {index}");
        }
        self.committed.insert(log.id().replica, before.max(log.last_committed()));
        if replica.role() == ReplicaRole::Leader && replica.term() >= self.led.0 {
            assert!(replica.log_start() >= self.led.1, "the log start falls from {}", self.led.1);
            self.led = (replica.term(), replica.log_start());
        }
    }

    /// Checks the final content of a replica, and all earlier reads.
    pub(crate) fn check(&mut self, content: Content, config: &LogConfig) {
        if config.write_caching.is_some() {
            // Acknowledged records may be lost, so the first read of an offset takes their place.
            for (offset, record) in self.reads.iter().chain([&content]).flat_map(|read| &read.records) {
                self.acked.entry(*offset).or_insert(*record);
            }
        } else {
            let counts = (self.acked_end(), self.acked.len() as i64);
            assert_eq!(counts, (content.end, content.end), "records are lost, or stored twice");
        }
        assert!(content.start >= self.start_acked, "deleted records have returned");
        assert!(config.delete || content.start <= self.start_requested, "records were deleted without a request");
        let (found, expected) = (table(&content.records), table(self.acked.range(content.start..)));
        for key in found.keys().chain(expected.keys()) {
            assert_eq!(found.get(key), expected.get(key), "key {key} is lost, outdated, or was deleted");
        }
        for read in self.reads.drain(..).chain([content]) {
            assert!(config.compact || read.records.len() as i64 == read.end - read.start, "a log has a gap");
            for (offset, record) in &read.records {
                assert_eq!(Some(record), self.acked.get(offset), "another record was committed at offset {offset}");
            }
        }
    }
}
