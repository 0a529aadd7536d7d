//! Performs the actions of the consensus core on the log and the links.

use ailurus_model::{Index, Offset, ReplicaId, Term};
use ailurus_raft::{AppendEntries, MessageBody, ProtocolEntry, RaftAction, RaftEvent, RaftHardState};
use ailurus_rt as rt;
use ailurus_storage::segment::{FrameBody as Content, SegmentFrame};
use ailurus_storage::{LogEntry, StorageError};

use super::Consensus;
use crate::format::control::{ControlEntry, ProgressKind};
use crate::format::memos::{Memo, MemoBody};
use crate::membership::ReplicaSet;

/// The reason why an action was not performed. The core and the log differ from then on.
#[derive(Debug, thiserror::Error)]
enum ActionError {
    #[error(transparent)]
    Log(#[from] StorageError),
    /// Two logs that agree on terms and indexes have different entries (S19).
    #[error("the entry at index {index} has offset {found} on the leader, but this log ends at offset {expected}")]
    Diverged { index: Index, found: Offset, expected: Offset },
}

impl Consensus {
    /// Performs and removes all actions. Returns whether one of them did more than send a message.
    pub(super) fn perform_all(&self, now: u64, actions: &mut Vec<RaftAction>, frames: &[SegmentFrame]) -> bool {
        let has_changed = actions.iter().any(|action| !matches!(action, RaftAction::Send { .. }));
        match actions.drain(..).try_for_each(|action| self.perform(now, action, frames)) {
            Ok(()) => {}
            // The storage has reported why the log is offline.
            Err(ActionError::Log(StorageError::Offline)) => self.stop(),
            Err(error) => {
                tracing::error!(partition = %self.log.id().topic, %error, "the replica has stopped");
                self.stop();
            }
        }
        // Without other replicas, none learns of the vote, and the journal keeps it before the
        // entries of its term (S11). So an election costs no flush of its own.
        if has_changed
            && self.routes.borrow().is_empty()
            && let Some((_, state)) = self.saving.take()
        {
            self.step(now, RaftEvent::Saved(state), &[]);
        }
        has_changed
    }

    fn perform(&self, now: u64, action: RaftAction, frames: &[SegmentFrame]) -> Result<(), ActionError> {
        match action {
            RaftAction::Send { to, message } => {
                let frames = if let MessageBody::AppendEntries(append) = &message.body {
                    self.entries_of(append)
                } else {
                    Vec::new()
                };
                self.send(to, message.term, MemoBody::Core(message.body, frames));
            }
            RaftAction::Save(state) => self.save(state),
            RaftAction::AppendControl { index, control } => self.append_for_core(index, &control)?,
            RaftAction::Truncate { last } => self.truncate(last)?,
            RaftAction::Append { after } => {
                frames
                    .iter()
                    .filter(|frame| frame.index > after)
                    .try_for_each(|frame| self.append_replicated(frame))?;
            }
            RaftAction::Copy { to } => {
                self.note_lag(to, now, 0);
                self.send(to, self.core().term(), MemoBody::Behind);
            }
            RaftAction::ReadAt { token, index } => self.end_read(token, Some(index)),
            RaftAction::Refused(RaftEvent::Read { token }) => self.end_read(token, None),
            // The replica reads the role, the members and the positions from the core after each
            // event. A copy is installed before the core learns of it.
            RaftAction::Changed { .. }
            | RaftAction::Committed(_)
            | RaftAction::Visible(_)
            | RaftAction::Refused(_)
            | RaftAction::Replace => {}
        }
        Ok(())
    }

    /// Sends a memo to a replica that has a route.
    pub(super) fn send(&self, to: ReplicaId, term: Term, body: MemoBody) {
        if let Some(route) = self.routes.borrow().get(to) {
            route.link.push(&Memo { to, from: self.own.replica, term, body });
        }
    }

    /// Returns the entries that a message names. They share their memory with the tail.
    fn entries_of(&self, append: &AppendEntries) -> Vec<SegmentFrame> {
        let Some(last) = append.entries.last().map(|span| span.last) else { return Vec::new() };
        let mut frames = Vec::new();
        self.log.visit_tail(append.previous.index, |frame, end| {
            frames.push(frame.clone());
            end.index <= last
        });
        let first = frames.first().map(|frame| frame.index);
        assert_eq!(first, Some(append.previous.index.next()), "the core sends only entries of the tail");
        frames
    }

    fn save(&self, state: RaftHardState) {
        let vote = state.vote.map(|vote| self.locate(vote).expect("a candidate has sent a memo, so it has a route"));
        let ticket = self.log.writer().save_hard_state(ailurus_storage::StoredHardState { term: state.term, vote });
        self.saving.set(Some((ticket, state)));
    }

    fn append_for_core(&self, index: Index, control: &ProtocolEntry) -> Result<(), StorageError> {
        let entry = match control {
            ProtocolEntry::Members(_) => ControlEntry::Members(self.membership()),
            ProtocolEntry::TermStart => {
                self.term_start.set(index);
                if let Some(observer) = self.observer.get() {
                    observer.on_elected(self.log.caches() && index > Index::ZERO && !self.routes.borrow().is_empty());
                }
                ControlEntry::TermStart(self.own.node)
            }
        };
        assert_eq!(self.append_control(&entry)?, index, "the core and the log have the same entries");
        Ok(())
    }

    /// Appends a control entry in the current term, and returns its index.
    pub(super) fn append_control(&self, control: &ControlEntry) -> Result<Index, StorageError> {
        let index = self.log.writer().append(self.core().term(), LogEntry::Control { payload: control.encode() })?;
        self.note_control(index, control);
        Ok(index)
    }

    fn append_replicated(&self, frame: &SegmentFrame) -> Result<(), ActionError> {
        let (header, expected) = (frame.header(), self.log.end_offset());
        if header.offset != expected {
            return Err(ActionError::Diverged { index: frame.index, found: header.offset, expected });
        }
        self.log.writer().append_replicated(frame)?;
        if let Content::Control { payload, .. } = &frame.body {
            self.note_control(frame.index, &ControlEntry::decode(payload).expect("received entries are checked"));
        }
        if let (Some(header), Content::Batch(batch), Some(observer)) = (&header.batch, &frame.body, self.observer.get())
        {
            observer.on_replicated(header, batch, self.log.offset_after(self.log.last_committed()));
        }
        Ok(())
    }

    /// Remembers what a control entry of the log means beside the state of the core.
    pub(super) fn note_control(&self, index: Index, control: &ControlEntry) {
        match control {
            ControlEntry::TermStart(_) => {}
            ControlEntry::Members(members) => self.add_routes(members),
            ControlEntry::LogStart(offset) => self.starts.borrow_mut().on_entry(index, *offset),
            ControlEntry::Progress(entry) => {
                self.progress.borrow_mut()[entry.kind as usize].on_entry(index, entry.clone());
                if let (ProgressKind::Import, Some(offsets), Some(observer)) =
                    (entry.kind, &entry.offsets, self.observer.get())
                {
                    observer.on_import_ended(offsets.end);
                }
            }
        }
    }

    pub(super) fn add_routes(&self, members: &ReplicaSet) {
        let others = members.iter().filter(|member| member.replica != self.own.replica);
        others.for_each(|member| self.routes.borrow_mut().add(member, &self.links));
    }

    /// Forgets the routes to replicas that no truncation can make members again.
    pub(super) fn forget_former_members(&self) {
        let core = self.core();
        if core.members_are_committed() {
            self.routes.borrow_mut().retain(|replica| core.members().iter().any(|member| member == replica));
        }
    }

    fn truncate(&self, last: Index) -> Result<(), StorageError> {
        self.log.writer().begin_truncation(last.next())?;
        self.starts.borrow_mut().on_truncated(last);
        self.progress.borrow_mut().iter_mut().for_each(|entries| entries.on_truncated(last));
        if let Some(observer) = self.observer.get().filter(|_| !rt::planted!("keep the producers of truncated batches"))
        {
            observer.on_truncated(self.log.end_offset());
        }
        Ok(())
    }

    /// Answers a read with its position, or drops it.
    fn end_read(&self, token: u64, index: Option<Index>) {
        let read = self.reads.borrow_mut().extract_if(.., |(waiting, _)| *waiting == token).next();
        if let (Some((_, sender)), Some(index)) = (read, index) {
            // The reader may have given up.
            let _ = sender.send(index);
        }
    }
}
