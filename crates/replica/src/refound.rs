//! Lets a log continue with one replica after a majority of its voters is lost.

use std::rc::Rc;

use ailurus_model::{NodeId, Term, Voter};
use ailurus_storage::{Log, LogEntry, StorageError, StoredHardState};

use crate::format::control::ControlEntry;
use crate::membership::ReplicaSet;

/// Terms between two refoundings of a log. A refounded log begins in a term that the lost replicas
/// have not reached, because clients ignore a leader whose epoch is lower than one that they know.
const TERMS_PER_FOUNDING: i32 = 1 << 20;

/// Maximum number of times that one log can be refounded.
pub const REFOUNDINGS_MAX: u16 = (i32::MAX / TERMS_PER_FOUNDING - 1) as u16;

/// Returns how often `log` was refounded, according to its terms.
pub fn refoundings(log: &Log) -> u16 {
    (log.last_term().0 / TERMS_PER_FOUNDING) as u16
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
        let own = Voter { node, replica: log.id().replica };
        let term = Term(i32::from(count) * TERMS_PER_FOUNDING).max(log.hard_state().term);
        log.writer().append(
            term,
            LogEntry::Control { payload: ControlEntry::Members(ReplicaSet::of_voters(&[own])).encode() },
        )?;
        log.until_durable(log.writer().save_hard_state(StoredHardState { term, vote: Some(own) })).await
    })
}
