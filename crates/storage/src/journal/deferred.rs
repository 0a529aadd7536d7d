//! The batches of a commit whose place is chosen when the commit is written, because only then is
//! it known how many bytes each log has in it.
//!
//! A log with enough large batches writes them to its own segment, and the commit gets references.
//! The commit gets the batches of all other logs, ordered by log. So the batches of one log are
//! neighbours, and can [stay there](crate::spill).
//!
//! Invariant: a commit with a reference is written only after the batch is flushed.

use std::rc::Rc;

use ailurus_record::BatchHeader;
use ailurus_rt as rt;
use bytes::Bytes;

use super::barrier::FlushBarrier;
use super::format::{ENTRY_HEAD_LEN, EntryHead, EntryKind};
use super::journaled_log::JournaledLog;
use super::open_commit::{DeferredBatch, OpenCommit, Payload};
use super::reference::BatchReference;
use crate::config::StorageConfig;

/// Adds the deferred batches to `commit`, as references or in full. Returns the bytes of the
/// referenced ones.
pub(super) async fn settle(commit: &mut OpenCommit, config: &StorageConfig) -> u64 {
    let mut deferred = commit.take_deferred();
    // The sort is stable, so the batches of each log stay in order.
    deferred.sort_by_key(|batch| (batch.head.replica, batch.member));
    let of_logs = || deferred.chunk_by(|one, next| one.member == next.member);
    let barrier = Rc::default();
    let writes: Vec<_> =
        of_logs().map(|batches| begin_write(commit.member(batches[0].member), batches, &barrier, config)).collect();
    let is_large = |deferred: &DeferredBatch| deferred.batch.len() >= config.aligned_bytes_min;
    let copied_len = |deferred| if is_large(deferred) { 0 } else { ENTRY_HEAD_LEN + deferred.batch.len() };
    let (mut referenced_bytes, mut follows) = (0, deferred.iter().map(copied_len).sum::<usize>());
    for (batches, write) in of_logs().zip(writes) {
        let is_written = match write {
            Some(write) => write.await,
            None => false,
        };
        for deferred in batches {
            follows -= copied_len(deferred);
            if is_written && may_be_referenced(deferred, config) {
                push_reference(commit, &deferred.head, &deferred.batch);
                referenced_bytes += deferred.batch.len() as u64;
            } else {
                commit.place(deferred, is_large(deferred), follows);
            }
        }
        rt::yield_if_needed().await;
    }
    referenced_bytes
}

fn may_be_referenced(deferred: &DeferredBatch, config: &StorageConfig) -> bool {
    deferred.batch.len() >= config.referenced_bytes_min
}

/// Lets `log` write its `batches` early, if they are worth a write and a flush of their own.
fn begin_write(
    log: &Rc<dyn JournaledLog>,
    batches: &[DeferredBatch],
    barrier: &Rc<FlushBarrier>,
    config: &StorageConfig,
) -> Option<rt::Task<bool>> {
    let large = || batches.iter().filter(|deferred| may_be_referenced(deferred, config));
    let bytes: u64 = large().map(|deferred| deferred.batch.len() as u64).sum();
    let sequences = || large().map(|deferred| deferred.head.sequence).collect();
    (bytes >= config.early_write_bytes_min.max(1) && log.prefers_early_write(bytes / large().count() as u64))
        .then(|| rt::spawn(rt::TaskClass::Raft, log.clone().write_early(sequences(), barrier.add_write())))
}

fn push_reference(commit: &mut OpenCommit, head: &EntryHead, batch: &Bytes) {
    let header = BatchHeader::parse(batch).expect("a log appends only valid batches");
    let payload = BatchReference::to(head.index, &header).encode();
    let head = EntryHead { kind: EntryKind::BatchReference, len: payload.len() as u32, ..*head };
    commit.push(&head, Payload::Copied(&[&payload]));
}
