//! The batches of a commit whose place is chosen when the commit is written, because only then is
//! it known how many bytes each log has in it.
//!
//! A log with enough large batches writes them to its own segment, and the commit gets references.
//! The commit gets the batches of all other logs, ordered by log. So the batches of one log are
//! neighbours, and can [stay there](crate::spill).
//!
//! All early writes of a commit complete before the first of their flushes begins. A write changes
//! the file system's metadata, whose blocks several files share. A flush that began between two
//! writes would write these blocks once more.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_record::BatchHeader;
use ailurus_rt as rt;
use bytes::Bytes;

use super::format::{ENTRY_HEAD_LEN, EntryHead, EntryKind};
use super::journaled_log::{EarlyFlush, JournaledLog};
use super::open_commit::{DeferredBatch, OpenCommit, Payload};
use super::reference::BatchReference;
use crate::config::StorageConfig;

/// The deferred batches of one commit. Logs are named by their [`DeferredBatch::member`].
pub(super) struct DeferredBatches<'a> {
    config: &'a StorageConfig,
    /// The batches, ordered by log.
    batches: Vec<DeferredBatch>,
    /// The logs that have written early, unless their flush is known to have failed.
    early_logs: BTreeSet<usize>,
    /// The flushes whose results are not known yet, each with its log.
    flushes: Vec<(usize, rt::Task<bool>)>,
}

impl<'a> DeferredBatches<'a> {
    /// Takes the deferred batches out of `commit`, waits for the early writes of their logs, and
    /// begins the flushes.
    pub(super) async fn write_early(commit: &mut OpenCommit, config: &'a StorageConfig) -> Self {
        let mut batches = commit.take_deferred();
        // The sort is stable, so the batches of each log stay in order.
        batches.sort_by_key(|batch| (batch.head.replica, batch.member));
        let begin = |of_log: &[DeferredBatch]| {
            let member = of_log[0].member;
            Some((member, begin_write(commit.member(member), of_log, config)?))
        };
        let writes: Vec<_> = batches.chunk_by(|one, next| one.member == next.member).filter_map(begin).collect();
        let mut written = Vec::with_capacity(writes.len());
        for (member, write) in writes {
            written.extend(write.await.map(|flush| (member, flush)));
        }
        let early_logs = written.iter().map(|(member, _)| *member).collect();
        let flushes = written.into_iter().map(|(member, flush)| (member, rt::spawn(rt::TaskClass::Raft, flush)));
        DeferredBatches { config, batches, early_logs, flushes: flushes.collect() }
    }

    /// Returns whether some of the batches are stored as references.
    pub(super) fn has_references(&self) -> bool {
        !self.early_logs.is_empty()
    }

    /// Returns the bytes of the batches that are stored as references.
    pub(super) fn referenced_bytes(&self) -> u64 {
        self.written_by(&self.early_logs).map(|deferred| deferred.batch.len() as u64).sum()
    }

    /// Returns whether some of the early writes may not be flushed yet.
    pub(super) fn is_flushing(&self) -> bool {
        !self.flushes.is_empty()
    }

    /// Waits for the flushes of the early writes, and returns the logs whose flush has failed.
    pub(super) async fn until_flushed(&mut self) -> BTreeSet<usize> {
        let mut failed = BTreeSet::new();
        for (member, flush) in std::mem::take(&mut self.flushes) {
            if rt::planted!("acknowledge a commit before its segments are flushed") {
                flush.detach();
            } else if !flush.await {
                self.early_logs.remove(&member);
                failed.insert(member);
            }
        }
        failed
    }

    /// Adds the batches to `commit`, as references or in full.
    pub(super) async fn add_to(&self, commit: &mut OpenCommit) {
        let is_large = |deferred: &DeferredBatch| deferred.batch.len() >= self.config.aligned_bytes_min;
        let copied_len = |deferred| if is_large(deferred) { 0 } else { ENTRY_HEAD_LEN + deferred.batch.len() };
        let mut follows = self.batches.iter().map(copied_len).sum::<usize>();
        for of_log in self.batches.chunk_by(|one, next| one.member == next.member) {
            let is_written = self.early_logs.contains(&of_log[0].member);
            for deferred in of_log {
                follows -= copied_len(deferred);
                if is_written && may_be_referenced(deferred, self.config) {
                    push_reference(commit, &deferred.head, &deferred.batch);
                } else {
                    commit.place(deferred, is_large(deferred), follows);
                }
            }
            rt::yield_if_needed().await;
        }
    }

    /// Adds the batches to `commit` that it has only as references to the segments of the `failed`
    /// logs. Recovery then ignores these references.
    pub(super) fn add_again(&self, failed: &BTreeSet<usize>, commit: &mut OpenCommit) {
        for deferred in self.written_by(failed) {
            commit.push(&deferred.head, Payload::Copied(&[&deferred.batch]));
        }
    }

    /// Returns the batches that early writes of `logs` let the commit refer to.
    fn written_by(&self, logs: &BTreeSet<usize>) -> impl Iterator<Item = &DeferredBatch> {
        let batches = if logs.is_empty() { &[] } else { &self.batches[..] };
        batches.iter().filter(|deferred| logs.contains(&deferred.member) && may_be_referenced(deferred, self.config))
    }
}

fn may_be_referenced(deferred: &DeferredBatch, config: &StorageConfig) -> bool {
    deferred.batch.len() >= config.referenced_bytes_min
}

/// Lets `log` write its `batches` early, if they are worth a write and a flush of their own.
fn begin_write(
    log: &Rc<dyn JournaledLog>,
    batches: &[DeferredBatch],
    config: &StorageConfig,
) -> Option<rt::Task<Option<EarlyFlush>>> {
    let large = || batches.iter().filter(|deferred| may_be_referenced(deferred, config));
    let bytes: u64 = large().map(|deferred| deferred.batch.len() as u64).sum();
    let sequences = || large().map(|deferred| deferred.head.sequence).collect();
    (bytes >= config.early_write_bytes_min.max(1) && log.prefers_early_write(bytes / large().count() as u64))
        .then(|| rt::spawn(rt::TaskClass::Raft, log.clone().write_early(sequences())))
}

fn push_reference(commit: &mut OpenCommit, head: &EntryHead, batch: &Bytes) {
    let header = BatchHeader::parse(batch).expect("a log appends only valid batches");
    let payload = BatchReference::to(head.index, &header).encode();
    let head = EntryHead { kind: EntryKind::BatchReference, len: payload.len() as u32, ..*head };
    commit.push(&head, Payload::Copied(&[&payload]));
}
