//! The large batches of a commit. Their place is chosen when the commit is written, because only
//! then is it known how many bytes each log has in it.
//!
//! A log with enough bytes writes them to its own segment, and the commit gets references. The
//! commit gets the batches of all other logs. So a busy log writes each byte once, and a thousand
//! slow logs still share one write and one flush.
//!
//! Invariant: a commit with a reference is written only after the batch is flushed.

use std::rc::Rc;

use ailurus_record::BatchHeader;
use ailurus_rt as rt;
use bytes::Bytes;

use super::barrier::FlushBarrier;
use super::format::{EntryHead, EntryKind};
use super::gather::{DeferredBatch, Gathering, Payload};
use super::journaled_log::JournaledLog;
use super::reference::BatchReference;
use crate::config::StorageConfig;

/// Adds the deferred batches to `commit`, as references or in full. Returns the bytes of the
/// referenced ones.
pub(super) async fn settle(commit: &mut Gathering, config: &StorageConfig) -> u64 {
    let mut deferred = commit.take_deferred();
    // The sort is stable, so the batches of each log stay in order.
    deferred.sort_by_key(|batch| batch.member);
    let of_logs = || deferred.chunk_by(|one, next| one.member == next.member);
    let barrier = Rc::default();
    let writes: Vec<_> =
        of_logs().map(|batches| begin_write(commit.member(batches[0].member), batches, &barrier, config)).collect();
    let mut referenced_bytes = 0;
    for (batches, write) in of_logs().zip(writes) {
        let is_written = match write {
            Some(write) => write.await,
            None => false,
        };
        for DeferredBatch { head, batch, .. } in batches {
            if is_written {
                push_reference(commit, head, batch);
                referenced_bytes += batch.len() as u64;
            } else if batch.len() >= config.aligned_bytes_min {
                commit.push(head, Payload::Shared(batch));
            } else {
                commit.push(head, Payload::Copied(&[batch]));
            }
        }
        rt::yield_if_needed().await;
    }
    referenced_bytes
}

/// Lets `log` write its `batches` early, if they are worth a write and a flush of their own.
fn begin_write(
    log: Rc<dyn JournaledLog>,
    batches: &[DeferredBatch],
    barrier: &Rc<FlushBarrier>,
    config: &StorageConfig,
) -> Option<rt::Task<bool>> {
    let bytes: u64 = batches.iter().map(|deferred| deferred.batch.len() as u64).sum();
    let sequences = || batches.iter().map(|deferred| deferred.head.sequence).collect();
    (bytes >= config.early_write_bytes_min)
        .then(|| rt::spawn(rt::TaskClass::Raft, log.write_early(sequences(), barrier.add_write())))
}

fn push_reference(commit: &mut Gathering, head: &EntryHead, batch: &Bytes) {
    let header = BatchHeader::parse(batch).expect("a log appends only valid batches");
    let payload = BatchReference::to(head.index, &header).encode();
    let head = EntryHead { kind: EntryKind::BatchReference, len: payload.len() as u32, ..*head };
    commit.push(&head, Payload::Copied(&[&payload]));
}
