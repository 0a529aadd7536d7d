//! Lets a log continue with one replica after a majority of its voters is lost.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{NodeId, Offset, Term, Voter};
use ailurus_storage::{CopiedState, Log, LogEntry, LogPosition, StorageError, StoredHardState};
use bytes::Bytes;

use crate::consensus::stored;
use crate::format::control::{ControlEntry, ProgressEntry, ProgressKind};
use crate::membership::ReplicaSet;

/// Terms between two refoundings of a log. A refounded log begins in a term that the lost replicas
/// have not reached, because clients ignore a leader whose epoch is lower than one that they know.
const TERMS_PER_FOUNDING: i32 = 1 << 20;

/// Maximum number of times that one log can be refounded.
pub const REFOUNDINGS_MAX: u16 = (i32::MAX / TERMS_PER_FOUNDING - 1) as u16;

/// Returns how often `log` was refounded, according to its terms.
pub fn refoundings(log: &Log) -> u16 {
    refoundings_before(log.last_term())
}

/// Returns how often a log was refounded before `term`.
pub fn refoundings_before(term: Term) -> u16 {
    (term.0 / TERMS_PER_FOUNDING) as u16
}

/// Lets an empty log begin at the end of a restored offload, whose last record has the epoch
/// `term`. Does nothing if this was done before. [`refound`] must follow.
///
/// # Errors
/// The log is offline.
pub async fn begin_after_offload(
    log: &Rc<Log>,
    offsets: Range<Offset>,
    payload: Bytes,
    term: Term,
) -> Result<(), StorageError> {
    if log.end_offset() >= offsets.end {
        return Ok(());
    }
    let entry = log.frontiers().appended.next();
    let start = LogPosition { index: entry.next().plus(offsets.end.0), offset: offsets.end, term };
    let controls = vec![(entry, offload(offsets, payload).encode())];
    log.copy_receiver().restart_at(start, CopiedState { controls, producers: None }).await
}

/// Gives `log` an offload that lost replicas have listed, and whose last record has the epoch
/// `term`. The log keeps its records if it has that one. Otherwise it begins again at the end of
/// `offsets`, and keeps of each progress entry what `after_jump` returns for it. [`refound`] must
/// follow, with the same `count`.
///
/// # Errors
/// The log is offline.
pub async fn adopt_offload(
    log: &Rc<Log>,
    offsets: Range<Offset>,
    payload: Bytes,
    term: Term,
    count: u16,
    after_jump: fn(ProgressEntry) -> ProgressEntry,
) -> Result<(), StorageError> {
    let (offset, payload) = (offsets.end, offload(offsets, payload).encode());
    // Only committed records are offloaded, so only uncommitted ones can differ from them.
    let is_committed = offset <= log.offset_after(log.last_committed());
    if is_committed || (offset <= log.end_offset() && log.term_of(offset.plus(-1)) == term) {
        // A lost replica may have another entry at this index in the log's last term. With a term
        // of the refounding itself, `refound` would skip its work.
        let unused = Term(i32::from(count) * TERMS_PER_FOUNDING - 1).max(log.last_term());
        return log.writer().append(unused, LogEntry::Control { payload }).map(drop);
    }
    let entry = log.frontiers().appended.next();
    let kept = |control| match control {
        ControlEntry::Progress(entry) => ControlEntry::Progress(after_jump(entry)),
        other => other,
    };
    let mut controls: Vec<_> =
        stored::controls(log).into_iter().map(|(index, control)| (index, kept(control).encode())).collect();
    controls.push((entry, payload));
    let index = entry.next().plus(offset.since(log.end_offset()).max(0));
    let start = LogPosition { index, offset, term: term.max(log.last_term()) };
    log.copy_receiver().restart_at(start, CopiedState { controls, producers: None }).await
}

fn offload(offsets: Range<Offset>, payload: Bytes) -> ControlEntry {
    ControlEntry::Progress(ProgressEntry { kind: ProgressKind::Offload, offsets: Some(offsets), payload })
}

/// Makes the replica of `log` on the broker `node` the only member, as refounding number `count`.
/// Does nothing if this was done before. The replica must not be open.
///
/// This breaks the rules of Raft: entries that only other replicas have are lost, even if they were
/// committed. No other existing replica may ever be a member again.
///
/// # Errors
/// The log is offline.
pub fn refound(log: &Rc<Log>, node: NodeId, count: u16) -> ailurus_rt::BorrowingFuture<'_, Result<(), StorageError>> {
    Box::pin(async move {
        if refoundings(log) >= count {
            return Ok(());
        }
        assert!(count <= REFOUNDINGS_MAX, "no terms are left for refounding {count}");
        continue_after_offload(log).await?;
        let own = Voter { node, replica: log.id().replica };
        let term = Term(i32::from(count) * TERMS_PER_FOUNDING).max(log.hard_state().term);
        log.writer().append(
            term,
            LogEntry::Control { payload: ControlEntry::Members(ReplicaSet::of_voters(&[own])).encode() },
        )?;
        log.until_durable(log.writer().save_hard_state(StoredHardState { term, vote: Some(own) })).await
    })
}

/// Lets the log begin again at the end of its offload, if that is after its own end. A replica that
/// copies its leader has the leader's latest offload, and new records must not get those offsets.
async fn continue_after_offload(log: &Rc<Log>) -> Result<(), StorageError> {
    let offloaded = stored::stored_progress(log, ProgressKind::Offload).next().and_then(|entry| entry.offsets);
    let Some(offset) = offloaded.map(|offsets| offsets.end).filter(|end| *end > log.end_offset()) else {
        return Ok(());
    };
    let controls = stored::controls(log);
    let index = log.frontiers().appended.next().plus(offset.since(log.end_offset()));
    let controls = controls.iter().map(|(index, control)| (*index, control.encode())).collect();
    let start = LogPosition { index, offset, term: log.last_term() };
    log.copy_receiver().restart_at(start, CopiedState { controls, producers: None }).await
}
