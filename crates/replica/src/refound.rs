//! Lets a log continue with one replica after a majority of its voters is lost.

use std::rc::Rc;

use ailurus_model::{NodeId, Term, Voter};
use ailurus_storage::{CopiedState, Log, LogEntry, LogPosition, StorageError, StoredHardState};

use crate::consensus::stored;
use crate::format::control::{ControlEntry, CopyExactness, MirrorEntry, TierEntry};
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

/// Lets an empty log begin at the end of a restored `tier`, whose last record has the epoch `term`.
/// Does nothing if this was done before. [`refound`] must follow.
///
/// # Errors
/// The log is offline.
pub async fn begin_after_tier(log: &Rc<Log>, tier: TierEntry, term: Term) -> Result<(), StorageError> {
    if log.end_offset() >= tier.end {
        return Ok(());
    }
    let entry = log.frontiers().appended.next();
    let start = LogPosition { index: entry.next().plus(tier.end.0), offset: tier.end, term };
    let controls = vec![(entry, ControlEntry::Tier(Some(tier)).encode())];
    log.copy_receiver().restart_at(start, CopiedState { controls, producers: None }).await
}

/// Returns the latest tier in `log`, whether it is committed or not.
pub fn last_tier(log: &Log) -> Option<TierEntry> {
    stored::controls(log).into_iter().rev().find_map(|(_, control)| match control {
        ControlEntry::Tier(tier) => Some(tier),
        _ => None,
    })?
}

/// Gives `log` a `tier` that lost replicas have listed, and whose last record has the epoch `term`.
/// The log keeps its records if it has that one. Otherwise it begins again at the end of the tier.
/// [`refound`] must follow, with the same `count`.
///
/// # Errors
/// The log is offline.
pub async fn adopt_tier(log: &Rc<Log>, tier: TierEntry, term: Term, count: u16) -> Result<(), StorageError> {
    let (offset, payload) = (tier.end, ControlEntry::Tier(Some(tier)).encode());
    // Only committed records are uploaded, so only uncommitted ones can differ from them.
    let is_committed = offset <= log.offset_after(log.last_committed());
    if is_committed || (offset <= log.end_offset() && log.term_of(offset.plus(-1)) == term) {
        // A lost replica may have another entry at this index in the log's last term. A term of the
        // refounding itself would make it seem complete.
        let unused = Term(i32::from(count) * TERMS_PER_FOUNDING - 1).max(log.last_term());
        return log.writer().append(unused, LogEntry::Control { payload }).map(drop);
    }
    let entry = log.frontiers().appended.next();
    let mut controls: Vec<_> =
        stored::controls(log).into_iter().map(|(index, control)| (index, after_jump(control).encode())).collect();
    controls.push((entry, payload));
    let index = entry.next().plus(offset.since(log.end_offset()).max(0));
    let start = LogPosition { index, offset, term: term.max(log.last_term()) };
    log.copy_receiver().restart_at(start, CopiedState { controls, producers: None }).await
}

/// Returns what is still true of `control` in a log that continues after records that it never had.
/// The lost leader of a copy may have found gaps among them.
fn after_jump(control: ControlEntry) -> ControlEntry {
    match control {
        ControlEntry::Mirror(entry) if entry.seal.is_none() => {
            let standing = entry.standing.filter(|standing| standing.exactness != CopyExactness::Exact);
            ControlEntry::Mirror(MirrorEntry { standing, ..entry })
        }
        other => other,
    }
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
        continue_after_tier(log).await?;
        let own = Voter { node, replica: log.id().replica };
        let term = Term(i32::from(count) * TERMS_PER_FOUNDING).max(log.hard_state().term);
        log.writer().append(
            term,
            LogEntry::Control { payload: ControlEntry::Members(ReplicaSet::of_voters(&[own])).encode() },
        )?;
        log.until_durable(log.writer().save_hard_state(StoredHardState { term, vote: Some(own) })).await
    })
}

/// Lets the log begin again at the end of its tier, if that is after its own end. A replica that
/// copies its leader has the leader's latest tier, and new records must not get those offsets.
async fn continue_after_tier(log: &Rc<Log>) -> Result<(), StorageError> {
    let Some(offset) = last_tier(log).map(|tier| tier.end).filter(|end| *end > log.end_offset()) else { return Ok(()) };
    let controls = stored::controls(log);
    let index = log.frontiers().appended.next().plus(offset.since(log.end_offset()));
    let controls = controls.iter().map(|(index, control)| (*index, control.encode())).collect();
    let start = LogPosition { index, offset, term: log.last_term() };
    log.copy_receiver().restart_at(start, CopiedState { controls, producers: None }).await
}

#[cfg(test)]
mod tests {
    use ailurus_model::Offset;

    use super::*;
    use crate::format::control::CopyStanding;

    #[test]
    fn a_copy_that_jumps_ahead_forgets_that_it_was_exact() {
        let entry = |exactness: Option<CopyExactness>| {
            let standing =
                exactness.map(|exactness| CopyStanding { exactness, source_end: Offset(7), copied_end: None });
            ControlEntry::Mirror(MirrorEntry { epoch: 1, missed: 2, seal: None, standing })
        };
        let differs = Some(CopyExactness::MissedMarker(Offset(3)));
        assert_eq!(after_jump(entry(Some(CopyExactness::Exact))).encode(), entry(None).encode());
        assert_eq!(after_jump(entry(differs)).encode(), entry(differs).encode());
    }
}
