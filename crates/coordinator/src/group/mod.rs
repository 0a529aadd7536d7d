//! A group: its committed offsets and its members.
//!
//! Reading order: `effects` and `event` for the results of decisions; `offsets`; `classic`.

mod classic;
mod effects;
mod event;
mod offsets;

use std::rc::Rc;

use crate::clock::Tick;
use crate::error::GroupError;
use crate::format::{CommittedOffset, GroupMetadata};
use crate::group::classic::ClassicGroup;
pub(crate) use crate::group::classic::Joining;
pub(crate) use crate::group::effects::Cx;
pub use crate::group::effects::{Answer, Effects};
pub use crate::group::event::{Cause, EventKind, GroupEvent, Why};
use crate::group::offsets::Offsets;
use crate::lag::{GroupLag, Readable};
use crate::request::{
    CommitRequest, DescribedGroup, GroupState, HeartbeatRequest, JoinRequest, LeavingMember, OffsetDeleteRequest,
    PartitionErrors, SyncRequest, Token,
};

/// A group, as described in the [module documentation](self).
pub(crate) struct Group {
    id: Rc<str>,
    offsets: Offsets,
    classic: ClassicGroup,
}

/// Returns the memory that a group without members and offsets uses, in bytes: about twice the size
/// of its structure, plus its name here and in maps.
pub(crate) fn group_bytes(id: &str) -> u64 {
    1024 + 2 * id.len() as u64
}

impl Group {
    pub(crate) fn new(id: Rc<str>) -> Self {
        Group { offsets: Offsets::new(id.clone()), classic: ClassicGroup::new(id.clone()), id }
    }

    pub(crate) fn id(&self) -> &Rc<str> {
        &self.id
    }

    pub(crate) fn offsets(&self) -> &Offsets {
        &self.offsets
    }

    pub(crate) fn state(&self) -> GroupState {
        self.classic.state()
    }

    pub(crate) fn protocol_type(&self) -> &str {
        self.classic.protocol_type()
    }

    /// Returns true if the group can be removed from memory without loss, because it is empty and
    /// the log has no record of it.
    pub(crate) fn is_forgettable(&self) -> bool {
        self.classic.is_forgettable() && self.offsets.is_empty()
    }

    /// Returns the earliest of all deadlines of the group.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        self.classic.next_deadline()
    }

    /// Returns the memory that the group uses, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        group_bytes(&self.id) + self.classic.bytes() + self.offsets.bytes()
    }

    /// Returns the memory that this join adds, in bytes.
    pub(crate) fn bytes_added(&self, request: &JoinRequest) -> u64 {
        self.classic.bytes_added(request)
    }

    /// Returns the memory that these assignments add, in bytes.
    pub(crate) fn assignment_bytes_added(&self, request: &SyncRequest) -> u64 {
        self.classic.assignment_bytes_added(request)
    }

    pub(crate) fn join(&mut self, cx: &mut Cx<'_>, joining: Joining) {
        self.classic.join(cx, joining);
    }

    pub(crate) fn sync(&mut self, cx: &mut Cx<'_>, token: Token, request: SyncRequest) {
        self.classic.sync(cx, token, request);
    }

    pub(crate) fn heartbeat(&mut self, cx: &mut Cx<'_>, request: &HeartbeatRequest) -> Result<(), GroupError> {
        self.classic.heartbeat(cx, request)
    }

    pub(crate) fn leave(
        &mut self,
        cx: &mut Cx<'_>,
        leaving: Vec<LeavingMember>,
    ) -> Vec<(LeavingMember, Option<GroupError>)> {
        self.classic.leave(cx, leaving)
    }

    /// Checks whether this commit is allowed.
    ///
    /// Members commit with their id and generation. Clients without group membership (tools,
    /// consumers that assign partitions to themselves) commit without them, as long as the group
    /// has no members. Old producers cannot name a member, so a transaction may always do without.
    pub(crate) fn check_commit(&self, request: &CommitRequest) -> Result<(), GroupError> {
        let names_member = request.generation >= 0 || !request.member_id.is_empty() || request.instance_id.is_some();
        if request.generation < 0 && self.state() == GroupState::Empty {
            return Ok(());
        }
        if !names_member {
            return if request.transactional { Ok(()) } else { Err(GroupError::UnknownMemberId) };
        }
        self.classic.check_commit(request)
    }

    /// Creates the records of those offsets that can be stored. The request must have passed
    /// [`Group::check_commit`].
    pub(crate) fn commit(&mut self, cx: &mut Cx<'_>, request: CommitRequest) -> PartitionErrors {
        self.classic.heard_of(cx, &request.member_id);
        self.offsets.commit(cx, request)
    }

    /// Handles OffsetDelete. Offsets of topics that members consume are kept.
    pub(crate) fn delete_offsets(
        &self,
        cx: &mut Cx<'_>,
        request: OffsetDeleteRequest,
    ) -> Result<PartitionErrors, GroupError> {
        Ok(self.offsets.delete(cx, request, &self.classic.undeletable()?))
    }

    /// Handles DeleteGroups, by writing tombstones for all records of the group.
    pub(crate) fn delete(&mut self, cx: &mut Cx<'_>) -> Result<(), GroupError> {
        if self.state() != GroupState::Empty {
            return Err(GroupError::NonEmptyGroup);
        }
        self.offsets.delete_all(cx);
        self.classic.remove(cx);
        Ok(())
    }

    /// Writes tombstones for expired offsets, and for the group itself once it has neither members
    /// nor offsets.
    pub(crate) fn expire(&mut self, cx: &mut Cx<'_>) {
        if self.offsets.expire(cx, &self.classic.in_use()) == 0 && self.classic.is_deserted() {
            self.classic.remove(cx);
        }
    }

    /// Returns the description of the group for DescribeGroups.
    pub(crate) fn describe(&self) -> DescribedGroup {
        self.classic.describe()
    }

    /// Compares the committed offsets with the offsets that consumers can read.
    pub(crate) fn lag(&self, readable: &Readable) -> GroupLag {
        let members = self.classic.members_count();
        GroupLag { group: self.id.to_string(), members, topics: self.offsets.lag(readable) }
    }

    /// Processes all deadlines that have passed.
    pub(crate) fn on_time(&mut self, cx: &mut Cx<'_>) {
        self.classic.on_time(cx);
    }

    /// Applies the record of a classic group.
    pub(crate) fn replay_group(&mut self, cx: &mut Cx<'_>, stored: Option<&GroupMetadata>) {
        self.classic.replay_group(cx, stored);
    }

    /// See [`Offsets::replay`].
    pub(crate) fn replay_offset(&mut self, topic: &str, partition: i32, stored: Option<&CommittedOffset>, place: u64) {
        self.offsets.replay(topic, partition, stored, place);
    }

    /// Completes loading after all records have been applied.
    pub(crate) fn loaded(&mut self, cx: &mut Cx<'_>) {
        self.classic.loaded(cx);
    }

    /// Handles a failed append of a record that this group requested.
    pub(crate) fn append_failed(&mut self, cx: &mut Cx<'_>, error: GroupError) {
        self.classic.append_failed(cx, error);
    }

    /// Refuses all parked requests, because another broker now coordinates the group.
    pub(crate) fn abandon(&mut self, effects: &mut Effects, error: GroupError) {
        self.classic.abandon(effects, error);
    }
}
