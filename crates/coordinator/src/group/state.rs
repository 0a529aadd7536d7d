//! A group: its committed offsets and its members.
//!
//! The members form a classic, a consumer or a streams group. A group without members changes from
//! or to a classic group, as its next member needs. Classic and consumer groups can also change
//! while they have members; see `consumer::migration`. The offsets stay in all cases.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_stm::Tick;

use self::RebalanceProtocol::{Classic, Consumer, Streams};
use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::classic::{ClassicGroup, Joining};
use crate::group::config::GroupCoordinatorConfig;
use crate::group::consumer::ConsumerGroup;
use crate::group::effects::{Cx, GroupEffects};
use crate::group::format::consumer::ConsumerRecord;
use crate::group::format::streams::StreamsRecord;
use crate::group::format::{CommittedOffset, GroupMetadata};
use crate::group::offsets::lag::{GroupLag, Readable};
use crate::group::offsets::{CommittedOffsets, InUse};
use crate::group::request::consumer::{
    ConsumerHeartbeat, ConsumerHeartbeatReply, DescribedConsumerGroup, GroupRefusal, JOIN_EPOCH,
};
use crate::group::request::streams::{DescribedStreamsGroup, StreamsHeartbeat, StreamsHeartbeatReply};
use crate::group::request::{
    CommitRequest, FetchRequest, GroupState, GroupSummary, GroupType, HeartbeatRequest, JoinReply, JoinRequest,
    LeavingMember, OffsetDeleteRequest, PartitionErrors, ReplyToken, SyncReply, SyncRequest,
};
use crate::group::streams::StreamsGroup;
use crate::group::subscription;

/// A group, as described in the [module documentation](self).
pub(crate) struct Group {
    id: Rc<str>,
    offsets: CommittedOffsets,
    /// Has no members and no record unless the protocol is the classic one.
    classic: ClassicGroup,
    protocol: RebalanceProtocol,
}

/// The protocol of the group's records, with the members if the broker assigns their work.
enum RebalanceProtocol {
    Classic,
    Consumer(Box<ConsumerGroup>),
    Streams(Box<StreamsGroup>),
}

/// Returns the memory that a group without members and offsets uses, in bytes: about twice the size
/// of its structure, plus its name here and in maps.
pub(crate) fn group_bytes(id: &str) -> u64 {
    1024 + 2 * id.len() as u64
}

impl Group {
    pub(crate) fn new(id: Rc<str>) -> Self {
        Group {
            offsets: CommittedOffsets::new(id.clone()),
            classic: ClassicGroup::new(id.clone()),
            protocol: Classic,
            id,
        }
    }

    pub(crate) fn id(&self) -> &Rc<str> {
        &self.id
    }

    pub(crate) fn offsets(&self) -> &CommittedOffsets {
        &self.offsets
    }

    pub(crate) fn state(&self) -> GroupState {
        match &self.protocol {
            Classic => self.classic.state(),
            Consumer(consumer) => consumer.state(),
            Streams(streams) => streams.state(),
        }
    }

    pub(crate) fn group_type(&self) -> GroupType {
        match self.protocol {
            Classic => GroupType::Classic,
            Consumer(_) => GroupType::Consumer,
            Streams(_) => GroupType::Streams,
        }
    }

    fn is_classic(&self) -> bool {
        matches!(self.protocol, Classic)
    }

    fn members_count(&self) -> usize {
        match &self.protocol {
            Classic => self.classic.members_count(),
            Consumer(consumer) => consumer.members_count(),
            Streams(streams) => streams.members_count(),
        }
    }

    /// Returns true if the group is Empty. Unlike [`Group::state`], this looks at no member.
    fn is_empty(&self) -> bool {
        self.classic.state() == GroupState::Empty && self.members_count() == 0
    }

    pub(crate) fn protocol_type(&self) -> &str {
        match self.protocol {
            Classic => self.classic.protocol_type(),
            Consumer(_) => subscription::CONSUMER,
            Streams(_) => GroupType::Streams.name(),
        }
    }

    /// Returns true if the group can be removed from memory without loss, because it is empty and
    /// the log has no record of it.
    pub(crate) fn is_forgettable(&self) -> bool {
        self.is_classic() && self.classic.is_forgettable() && self.offsets.is_empty()
    }

    /// Returns the earliest of all deadlines of the group.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        match &self.protocol {
            Classic => self.classic.next_deadline(),
            Consumer(consumer) => consumer.next_deadline(),
            Streams(streams) => streams.next_deadline(),
        }
    }

    /// Returns the memory that the group uses, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let members = match &self.protocol {
            Classic => self.classic.bytes(),
            Consumer(consumer) => consumer.bytes(),
            Streams(streams) => streams.bytes(),
        };
        group_bytes(&self.id) + members + self.offsets.bytes()
    }

    /// Returns the memory that this join adds to a classic group, in bytes. A consumer group checks
    /// its memory itself.
    pub(crate) fn bytes_added(&self, request: &JoinRequest) -> u64 {
        if self.is_classic() || self.is_empty() { self.classic.bytes_added(request) } else { 0 }
    }

    /// Returns the memory that these assignments add, in bytes.
    pub(crate) fn assignment_bytes_added(&self, request: &SyncRequest) -> u64 {
        self.classic.assignment_bytes_added(request)
    }

    pub(crate) fn join(&mut self, cx: &mut Cx<'_>, joining: Joining) {
        match &mut self.protocol {
            Classic => self.classic.join(cx, joining),
            Consumer(consumer) if consumer.members_count() > 0 => consumer.classic_join(cx, joining),
            Streams(streams) if streams.members_count() > 0 => {
                cx.effects.join(joining.token, JoinReply::refused("", CoordinatorError::InconsistentGroupProtocol));
            }
            Consumer(_) | Streams(_) => {
                self.classic.join(cx, joining);
                if !self.classic.is_forgettable() {
                    self.remove(cx);
                }
            }
        }
    }

    pub(crate) fn sync(&mut self, cx: &mut Cx<'_>, token: ReplyToken, request: SyncRequest) {
        let reply = match &mut self.protocol {
            Classic => return self.classic.sync(cx, token, request),
            Consumer(consumer) => consumer.classic_sync(cx, request),
            Streams(_) => Err(CoordinatorError::UnknownMemberId),
        };
        cx.effects.sync(token, reply.unwrap_or_else(SyncReply::refused));
    }

    pub(crate) fn heartbeat(&mut self, cx: &mut Cx<'_>, request: &HeartbeatRequest) -> Result<(), CoordinatorError> {
        match &mut self.protocol {
            Classic => self.classic.heartbeat(cx, request),
            Consumer(consumer) => consumer.classic_heartbeat(cx, request),
            Streams(_) => Err(CoordinatorError::UnknownMemberId),
        }
    }

    pub(crate) fn consumer_heartbeat(
        &mut self,
        cx: &mut Cx<'_>,
        request: ConsumerHeartbeat,
    ) -> Result<ConsumerHeartbeatReply, GroupRefusal> {
        match &mut self.protocol {
            Consumer(consumer) => consumer.heartbeat(cx, request),
            // This instance only decides. The replay of its records creates the one that stays.
            Classic if request.member_epoch == JOIN_EPOCH => {
                ConsumerGroup::new(self.id.clone()).upgrade_and_join(cx, &self.classic, request)
            }
            // The member was removed, and the group has become a classic one since.
            Classic => Err(CoordinatorError::UnknownMemberId.into()),
            Streams(_) => Err(self.wrong_type()),
        }
    }

    pub(crate) fn streams_heartbeat(
        &mut self,
        cx: &mut Cx<'_>,
        request: StreamsHeartbeat,
    ) -> Result<StreamsHeartbeatReply, GroupRefusal> {
        if let Streams(streams) = &mut self.protocol {
            return streams.heartbeat(cx, request);
        }
        if request.member_epoch != JOIN_EPOCH || !self.is_classic() || !self.is_empty() {
            return Err(self.wrong_type());
        }
        let (mut streams, first) = (Box::new(StreamsGroup::new(self.id.clone())), cx.effects.records.len());
        let reply = streams.heartbeat(cx, request)?;
        cx.effects.records.splice(first..first, self.classic.tombstone());
        // The group is blank until the replay, but already has state that is in no record.
        self.protocol = Streams(streams);
        Ok(reply)
    }

    fn wrong_type(&self) -> GroupRefusal {
        GroupRefusal::new(
            CoordinatorError::GroupIdNotFound,
            format!("the group is a {} group", self.group_type().name()),
        )
    }

    pub(crate) fn leave(
        &mut self,
        cx: &mut Cx<'_>,
        leaving: Vec<LeavingMember>,
    ) -> Vec<(LeavingMember, Option<CoordinatorError>)> {
        match &mut self.protocol {
            Classic => self.classic.leave(cx, leaving),
            Consumer(consumer) => consumer.classic_leave(cx, leaving),
            Streams(_) => leaving.into_iter().map(|it| (it, Some(CoordinatorError::UnknownMemberId))).collect(),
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
        match &self.protocol {
            Classic => self.classic.check_commit(request),
            Consumer(consumer) => consumer.check_commit(request),
            Streams(streams) => streams.check_commit(request),
        }
    }

    /// Checks whether the client may fetch offsets. A classic group allows it to all clients.
    pub(crate) fn check_fetch(&self, request: &FetchRequest) -> Result<(), CoordinatorError> {
        match &self.protocol {
            Classic => Ok(()),
            Consumer(consumer) => consumer.check_fetch(request),
            Streams(streams) => streams.check_fetch(request),
        }
    }

    /// Creates the records of those offsets that can be stored. The request must have passed
    /// [`Group::check_commit`].
    pub(crate) fn commit(&mut self, cx: &mut Cx<'_>, request: CommitRequest) -> PartitionErrors {
        self.classic.heard_of(cx, &request.member_id);
        self.offsets.commit(cx, request)
    }

    fn in_use(&self) -> InUse {
        match &self.protocol {
            Classic => self.classic.in_use(),
            Consumer(consumer) => consumer.in_use(),
            Streams(streams) => streams.in_use(),
        }
    }

    /// Handles OffsetDelete. Offsets of topics that members consume are kept.
    pub(crate) fn delete_offsets(
        &self,
        cx: &mut Cx<'_>,
        request: OffsetDeleteRequest,
    ) -> Result<PartitionErrors, CoordinatorError> {
        let in_use = if self.is_classic() { self.classic.undeletable()? } else { self.in_use() };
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
        if removed > 0 && self.is_classic() && removed >= self.offsets.count() {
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
        let in_use = self.in_use();
        if self.offsets.expire(cx, &in_use) == 0 && self.is_empty() && self.classic.is_deserted() {
            self.remove(cx);
        }
    }

    /// Writes the tombstones of a group without members, except those of its offsets.
    fn remove(&mut self, cx: &mut Cx<'_>) {
        match &mut self.protocol {
            Classic => cx.effects.records.extend(self.classic.tombstone()),
            Consumer(consumer) => consumer.remove(cx),
            Streams(streams) => streams.remove(cx),
        }
    }

    /// Returns whether partitions are assigned that `catalog` does not know.
    pub(crate) fn has_unknown_topics(&self, catalog: &dyn Catalog) -> bool {
        match &self.protocol {
            Classic => false,
            Consumer(consumer) => consumer.has_unknown_topics(catalog),
            Streams(streams) => streams.has_unknown_topics(catalog),
        }
    }

    /// Returns the description of the group for DescribeGroups, if it is a classic group.
    pub(crate) fn describe(&self) -> Option<GroupSummary> {
        self.is_classic().then(|| self.classic.describe())
    }

    /// Returns the description of the group for ConsumerGroupDescribe, if it is a consumer group.
    pub(crate) fn describe_consumers(
        &self,
        catalog: &dyn Catalog,
        config: &GroupCoordinatorConfig,
    ) -> Option<DescribedConsumerGroup> {
        let Consumer(consumer) = &self.protocol else { return None };
        Some(consumer.describe(catalog, config))
    }

    /// Returns the description of the group for StreamsGroupDescribe, if it is a streams group.
    pub(crate) fn describe_streams(&self, catalog: &dyn Catalog) -> Option<DescribedStreamsGroup> {
        let Streams(streams) = &self.protocol else { return None };
        Some(streams.describe(catalog))
    }

    /// Compares the committed offsets with the offsets that consumers can read.
    pub(crate) fn lag(&self, readable: &Readable) -> GroupLag {
        GroupLag { group: self.id.to_string(), members: self.members_count(), topics: self.offsets.lag(readable) }
    }

    /// Returns the topics that the members read or wait for.
    pub(crate) fn member_topics(&self) -> BTreeSet<String> {
        match &self.protocol {
            Classic => self.classic.member_topics(),
            Consumer(consumer) => consumer.member_topics(),
            Streams(streams) => streams.member_topics(),
        }
    }

    /// Processes all deadlines that have passed.
    pub(crate) fn on_time(&mut self, cx: &mut Cx<'_>) {
        match &mut self.protocol {
            Classic => self.classic.on_time(cx),
            Consumer(consumer) => consumer.on_time(cx),
            Streams(streams) => streams.on_time(cx),
        }
    }

    /// Applies the record of a classic group.
    pub(crate) fn replay_group(&mut self, cx: &mut Cx<'_>, stored: Option<&GroupMetadata>) {
        if stored.is_some() {
            self.protocol = Classic;
        }
        self.classic.replay_group(cx, stored);
    }

    /// Starts the rebalance of a downgrade, after all records of the decision have been applied.
    pub(crate) fn appended(&mut self, cx: &mut Cx<'_>) {
        if matches!(self.protocol, Classic) {
            self.classic.remove_departed(cx);
        }
    }

    /// Applies a record of a consumer group.
    pub(crate) fn replay_consumer(&mut self, cx: &mut Cx<'_>, record: &ConsumerRecord) {
        if !matches!(self.protocol, Consumer(_)) && !record.is_tombstone() {
            self.reset_classic(cx, CoordinatorError::RebalanceInProgress);
            self.protocol = Consumer(Box::new(ConsumerGroup::new(self.id.clone())));
        }
        if let Consumer(consumer) = &mut self.protocol {
            consumer.replay(cx, record);
        }
        self.drop_blank();
    }

    /// Applies a record of a streams group.
    pub(crate) fn replay_streams(&mut self, cx: &mut Cx<'_>, record: &StreamsRecord) {
        if !record.is_tombstone() {
            if !self.classic.is_forgettable() {
                self.reset_classic(cx, CoordinatorError::InconsistentGroupProtocol);
            }
            if !matches!(self.protocol, Streams(_)) {
                self.protocol = Streams(Box::new(StreamsGroup::new(self.id.clone())));
            }
        }
        if let Streams(streams) = &mut self.protocol {
            streams.replay(cx, record);
        }
        self.drop_blank();
    }

    /// Drops a consumer or streams group of which the log has no record.
    fn drop_blank(&mut self) {
        let is_blank = match &self.protocol {
            Classic => false,
            Consumer(consumer) => consumer.is_blank(),
            Streams(streams) => streams.is_blank(),
        };
        if is_blank {
            self.protocol = Classic;
        }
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
        match &mut self.protocol {
            Classic => self.classic.loaded(cx),
            Consumer(consumer) => consumer.loaded(cx),
            Streams(streams) => streams.loaded(cx),
        }
    }

    /// Handles a failed append of a record that this group requested.
    pub(crate) fn append_failed(&mut self, cx: &mut Cx<'_>, error: CoordinatorError) {
        self.drop_blank();
        match self.protocol {
            Classic => self.classic.append_failed(cx, error),
            // A classic group was about to replace the other group, and may have a member.
            Consumer(_) | Streams(_) => self.reset_classic(cx, error),
        }
    }

    /// Refuses all parked requests, because another broker now coordinates the group.
    pub(crate) fn abandon(&mut self, effects: &mut GroupEffects, error: CoordinatorError) {
        self.classic.abandon(effects, error);
    }
}
