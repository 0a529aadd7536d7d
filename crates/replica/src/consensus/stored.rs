//! Reads from a log what the consensus core needs to know of it.
//!
//! For the core, a log consists of its tail only. The entries in segments are committed, and a
//! follower that lacks some of them copies them.

use ailurus_model::Index;
use ailurus_raft::{MembersHistory, RaftHardState, Restored, TermSpan, TermTable};
use ailurus_storage::Log;
use ailurus_storage::segment::FrameBody;

use crate::format::control::{ControlEntry, ProgressEntry, ProgressKind};
use crate::format::fields::entry_before;
use crate::membership::ReplicaSet;

/// Returns the control entries that still matter: those that the checkpoint keeps, and those of the
/// tail.
pub(crate) fn controls(log: &Log) -> Vec<(Index, ControlEntry)> {
    let mut payloads = log.copy_source().kept_controls();
    log.visit_tail(Index(-1), |frame, _| {
        if let FrameBody::Control { payload, .. } = &frame.body {
            payloads.push((frame.index, payload.clone()));
        }
        true
    });
    let decode = |payload: &[u8]| ControlEntry::decode(payload).expect("only valid control entries are stored");
    payloads.iter().map(|(index, payload)| (*index, decode(payload))).collect()
}

/// Returns the progress entries of `kind` that `log` still has, whether they are committed or not.
/// The latest one comes first. The replica need not be open.
pub fn stored_progress(log: &Log, kind: ProgressKind) -> impl Iterator<Item = ProgressEntry> + use<> {
    controls(log).into_iter().rev().filter_map(move |(_, control)| match control {
        ControlEntry::Progress(entry) if entry.kind == kind => Some(entry),
        _ => None,
    })
}

/// Returns the state with which the core of a log starts. `founders` are the members until an entry
/// sets others.
pub(super) fn restored(log: &Log, founders: &ReplicaSet) -> Restored {
    let base = entry_before(log.drained());
    let mut terms = TermTable::new(base);
    log.visit_tail(base.index, |_, end| {
        terms.append(TermSpan { term: end.term, last: entry_before(end).index });
        true
    });
    let mut members = MembersHistory::new(Index(-1), founders.ids());
    for (index, control) in controls(log) {
        if let ControlEntry::Members(membership) = control {
            members.append(index, membership.ids());
        }
    }
    members.remove_prefix(base.index);
    let saved = log.hard_state();
    Restored {
        hard_state: RaftHardState { term: saved.term, vote: saved.vote.map(|vote| vote.replica) },
        log: terms,
        members,
        committed: log.last_committed_entry().max(base.index),
    }
}
