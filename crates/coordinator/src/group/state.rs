//! A group: its committed offsets and its members.
//!
//! The members form either a classic group or a consumer group. A group without members becomes
//! what its next member needs. A group with members can change as well; see `consumer::migration`.
//! The offsets stay in both cases.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_stm::Tick;

use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::classic::{ClassicGroup, Joining};
use crate::group::config::GroupCoordinatorConfig;
use crate::group::consumer::ConsumerGroup;
use crate::group::effects::{Cx, GroupEffects};
use crate::group::format::consumer::ConsumerRecord;
use crate::group::format::{CommittedOffset, GroupMetadata};
use crate::group::offsets::CommittedOffsets;
use crate::group::offsets::lag::{GroupLag, Readable};
use crate::group::request::consumer::{
    ConsumerHeartbeat, ConsumerHeartbeatReply, DescribedConsumerGroup, GroupRefusal, JOIN_EPOCH,
};
use crate::group::request::{
    CommitRequest, FetchRequest, GroupState, GroupSummary, GroupType, HeartbeatRequest, JoinRequest, LeavingMember,
    OffsetDeleteRequest, PartitionErrors, ReplyToken, SyncReply, SyncRequest,
};
use crate::group::subscription;

/// A group, as described in the [module documentation](self).
pub(crate) struct Group {
    id: Rc<str>,
    offsets: CommittedOffsets,
    /// Has no members and no record while `consumer` is set.
    classic: ClassicGroup,
    /// Set while the log has records of a consumer group.
    consumer: Option<Box<ConsumerGroup>>,
}

/// Returns the memory that a group without members and offsets uses, in bytes: about twice the size
/// of its structure, plus its name here and in maps.
pub(crate) fn group_bytes(id: &str) -> u64 {
    1024 + 2 * id.len() as u64
}

impl Group {
    pub(crate) fn new(id: Rc<str>) -> Self {
        Group { offsets: CommittedOffsets::new(id.clone()), classic: ClassicGroup::new(id.clone()), consumer: None, id }
    }

    pub(crate) fn id(&self) -> &Rc<str> {
        &self.id
    }

    pub(crate) fn offsets(&self) -> &CommittedOffsets {
        &self.offsets
    }

    pub(crate) fn state(&self) -> GroupState {
        self.consumer.as_ref().map_or_else(|| self.classic.state(), |consumer| consumer.state())
    }

    pub(crate) fn group_type(&self) -> GroupType {
        if self.consumer.is_some() { GroupType::Consumer } else { GroupType::Classic }
    }

    fn members_count(&self) -> usize {
        self.consumer.as_ref().map_or(self.classic.members_count(), |consumer| consumer.members_count())
    }

    /// Returns true if the group is Empty. Unlike [`Group::state`], this looks at no member.
    fn is_empty(&self) -> bool {
        self.classic.state() == GroupState::Empty && self.members_count() == 0
    }

    pub(crate) fn protocol_type(&self) -> &str {
        if self.consumer.is_some() { subscription::CONSUMER } else { self.classic.protocol_type() }
    }

    /// Returns true if the group can be removed from memory without loss, because it is empty and
    /// the log has no record of it.
    pub(crate) fn is_forgettable(&self) -> bool {
        self.consumer.is_none() && self.classic.is_forgettable() && self.offsets.is_empty()
    }

    /// Returns the earliest of all deadlines of the group.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        self.consumer.as_ref().map_or_else(|| self.classic.next_deadline(), |consumer| consumer.next_deadline())
    }

    /// Returns the memory that the group uses, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let members = self.consumer.as_ref().map_or_else(|| self.classic.bytes(), |consumer| consumer.bytes());
        group_bytes(&self.id) + members + self.offsets.bytes()
    }

    /// Returns the memory that this join adds to a classic group, in bytes. A consumer group checks
    /// its memory itself.
    pub(crate) fn bytes_added(&self, request: &JoinRequest) -> u64 {
        if self.consumer.is_some() && !self.is_empty() { 0 } else { self.classic.bytes_added(request) }
    }

    /// Returns the memory that these assignments add, in bytes.
    pub(crate) fn assignment_bytes_added(&self, request: &SyncRequest) -> u64 {
        self.classic.assignment_bytes_added(request)
    }

    pub(crate) fn join(&mut self, cx: &mut Cx<'_>, joining: Joining) {
        match &mut self.consumer {
            None => self.classic.join(cx, joining),
            Some(consumer) if consumer.members_count() > 0 => consumer.classic_join(cx, joining),
            Some(consumer) => {
                self.classic.join(cx, joining);
                if !self.classic.is_forgettable() {
                    consumer.remove(cx);
                }
            }
        }
    }

    pub(crate) fn sync(&mut self, cx: &mut Cx<'_>, token: ReplyToken, request: SyncRequest) {
        let Some(consumer) = &mut self.consumer else { return self.classic.sync(cx, token, request) };
        let reply = consumer.classic_sync(cx, request).unwrap_or_else(SyncReply::refused);
        cx.effects.sync(token, reply);
    }

    pub(crate) fn heartbeat(&mut self, cx: &mut Cx<'_>, request: &HeartbeatRequest) -> Result<(), CoordinatorError> {
        match &mut self.consumer {
            Some(consumer) => consumer.classic_heartbeat(cx, request),
            None => self.classic.heartbeat(cx, request),
        }
    }

    pub(crate) fn consumer_heartbeat(
        &mut self,
        cx: &mut Cx<'_>,
        request: ConsumerHeartbeat,
    ) -> Result<ConsumerHeartbeatReply, GroupRefusal> {
        match &mut self.consumer {
            Some(consumer) => consumer.heartbeat(cx, request),
            // This instance only decides. The replay of its records creates the one that stays.
            None if request.member_epoch == JOIN_EPOCH => {
                ConsumerGroup::new(self.id.clone()).upgrade_and_join(cx, &self.classic, request)
            }
            // The member was removed, and the group has become a classic one since.
            None => Err(CoordinatorError::UnknownMemberId.into()),
        }
    }

    pub(crate) fn leave(
        &mut self,
        cx: &mut Cx<'_>,
        leaving: Vec<LeavingMember>,
    ) -> Vec<(LeavingMember, Option<CoordinatorError>)> {
        match &mut self.consumer {
            Some(consumer) => consumer.classic_leave(cx, leaving),
            None => self.classic.leave(cx, leaving),
        }
    }

    /// Checks whether this commit is allowed.
    ///
    /// Members commit with their id and their generation or epoch. Clients without group membership
    /// (tools, consumers that assign partitions to themselves) commit without them, as long as the
    /// group has no members. Old producers cannot name a member, so a transaction never has to.
    pub(crate) fn check_commit(&self, request: &CommitRequest) -> Result<(), CoordinatorError> {
        let names_member = request.generation >= 0 || !request.member_id.is_empty() || request.instance_id.is_some();
        if request.generation < 0 && self.is_empty() {
            return Ok(());
        }
        if !names_member {
            return if request.transactional { Ok(()) } else { Err(CoordinatorError::UnknownMemberId) };
        }
        match &self.consumer {
            Some(consumer) => consumer.check_commit(request),
            None => self.classic.check_commit(request),
        }
    }

    /// Checks whether the client may fetch offsets. A classic group allows it to all clients.
    pub(crate) fn check_fetch(&self, request: &FetchRequest) -> Result<(), CoordinatorError> {
        self.consumer.as_ref().map_or(Ok(()), |consumer| consumer.check_fetch(request))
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
    ) -> Result<PartitionErrors, CoordinatorError> {
        let in_use = self.consumer.as_ref().map_or_else(|| self.classic.undeletable(), |it| Ok(it.in_use()))?;
        Ok(self.removing_offsets(cx, |offsets, cx| offsets.delete(cx, request, &in_use)))
    }

    /// Calls `remove`, which writes tombstones for offsets. If nothing else is left of the group,
    /// stores it as an empty one. As in Kafka, it then exists until it is deleted or expires.
    pub(crate) fn removing_offsets<R>(
        &self,
        cx: &mut Cx<'_>,
        remove: impl FnOnce(&CommittedOffsets, &mut Cx<'_>) -> R,
    ) -> R {
        let before = cx.effects.records.len();
        let result = remove(&self.offsets, cx);
        let removed = cx.effects.records.len() - before;
        if removed > 0 && self.consumer.is_none() && removed >= self.offsets.count() {
            cx.effects.records.extend(self.classic.first_record(cx.now));
        }
        result
    }

    /// Handles DeleteGroups, by writing tombstones for all records of the group.
    pub(crate) fn delete(&mut self, cx: &mut Cx<'_>) -> Result<(), CoordinatorError> {
        if !self.is_empty() {
            return Err(CoordinatorError::NonEmptyGroup);
        }
        self.offsets.delete_all(cx);
        self.remove(cx);
        Ok(())
    }

    /// Writes tombstones for expired offsets, and for the group itself once it has neither members
    /// nor offsets.
    pub(crate) fn expire(&mut self, cx: &mut Cx<'_>) {
        let in_use = self.consumer.as_ref().map_or_else(|| self.classic.in_use(), |consumer| consumer.in_use());
        if self.offsets.expire(cx, &in_use) == 0 && self.is_empty() && self.classic.is_deserted() {
            self.remove(cx);
        }
    }

    /// Writes the tombstones of a group without members, except those of its offsets.
    fn remove(&mut self, cx: &mut Cx<'_>) {
        match &mut self.consumer {
            Some(consumer) => consumer.remove(cx),
            None => cx.effects.records.extend(self.classic.tombstone()),
        }
    }

    /// Returns whether partitions are assigned that `catalog` does not know.
    pub(crate) fn has_unknown_topics(&self, catalog: &dyn Catalog) -> bool {
        self.consumer.as_ref().is_some_and(|consumer| consumer.has_unknown_topics(catalog))
    }

    /// Returns the description of the group for DescribeGroups, if it is a classic group.
    pub(crate) fn describe(&self) -> Option<GroupSummary> {
        self.consumer.is_none().then(|| self.classic.describe())
    }

    /// Returns the description of the group for ConsumerGroupDescribe, if it is a consumer group.
    pub(crate) fn describe_consumers(
        &self,
        catalog: &dyn Catalog,
        config: &GroupCoordinatorConfig,
    ) -> Option<DescribedConsumerGroup> {
        self.consumer.as_ref().map(|consumer| consumer.describe(catalog, config))
    }

    /// Compares the committed offsets with the offsets that consumers can read.
    pub(crate) fn lag(&self, readable: &Readable) -> GroupLag {
        GroupLag { group: self.id.to_string(), members: self.members_count(), topics: self.offsets.lag(readable) }
    }

    /// Returns the topics that the members read or wait for.
    pub(crate) fn member_topics(&self) -> BTreeSet<String> {
        self.consumer.as_ref().map_or_else(|| self.classic.member_topics(), |consumer| consumer.member_topics())
    }

    /// Processes all deadlines that have passed.
    pub(crate) fn on_time(&mut self, cx: &mut Cx<'_>) {
        match &mut self.consumer {
            Some(consumer) => consumer.on_time(cx),
            None => self.classic.on_time(cx),
        }
    }

    /// Applies the record of a classic group.
    pub(crate) fn replay_group(&mut self, cx: &mut Cx<'_>, stored: Option<&GroupMetadata>) {
        self.consumer.take_if(|_| stored.is_some());
        self.classic.replay_group(cx, stored);
    }

    /// Applies a record of a consumer group.
    pub(crate) fn replay_consumer(&mut self, cx: &mut Cx<'_>, record: &ConsumerRecord) {
        if self.consumer.is_none() && !record.is_tombstone() {
            self.reset_classic(cx, CoordinatorError::RebalanceInProgress);
            self.consumer = Some(Box::new(ConsumerGroup::new(self.id.clone())));
        }
        if let Some(consumer) = &mut self.consumer {
            consumer.replay(cx, record);
        }
        self.consumer.take_if(|consumer| consumer.is_blank());
    }

    fn reset_classic(&mut self, cx: &mut Cx<'_>, error: CoordinatorError) {
        self.classic.abandon(cx.effects, error);
        self.classic = ClassicGroup::new(self.id.clone());
    }

    /// See [`CommittedOffsets::replay`].
    pub(crate) fn replay_offset(&mut self, topic: &str, partition: i32, stored: Option<&CommittedOffset>, place: u64) {
        self.offsets.replay(topic, partition, stored, place);
    }

    /// Completes loading after all records have been applied.
    pub(crate) fn loaded(&mut self, cx: &mut Cx<'_>) {
        match &mut self.consumer {
            Some(consumer) => consumer.loaded(cx),
            None => self.classic.loaded(cx),
        }
    }

    /// Handles a failed append of a record that this group requested.
    pub(crate) fn append_failed(&mut self, cx: &mut Cx<'_>, error: CoordinatorError) {
        match self.consumer {
            // A classic group was about to replace the consumer group, and may have a member.
            Some(_) => self.reset_classic(cx, error),
            None => self.classic.append_failed(cx, error),
        }
    }

    /// Refuses all parked requests, because another broker now coordinates the group.
    pub(crate) fn abandon(&mut self, effects: &mut GroupEffects, error: CoordinatorError) {
        self.classic.abandon(effects, error);
    }
}
