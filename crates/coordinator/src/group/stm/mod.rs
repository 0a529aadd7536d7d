//! The groups of one partition of `__consumer_offsets`, with one timer for all of them.
//!
//! [`GroupStm`] is a pure state machine. Its operations take a request and the current time, and
//! return answers and records. A driver uses it as follows:
//!
//! ```text
//! to load          load() with every record of the log, then loaded()
//! on a request     join(now, ..., &mut effects) or another operation, append effects.records,
//!                  appended() or append_failed(), send effects.answers
//! on the timer     on_time(now, &mut effects), then the same as above; sleep until next_deadline()
//! periodically     expire(...) for each of group_ids()
//! ```
//!
//! The operation, the append and `appended` form one atomic step without an await, so the facts on
//! which the operation was decided still hold when its records are replayed. Answers, including
//! those returned by an operation, may be sent only after everything appended so far is committed.
//! Answers to Heartbeat and ListGroups are exceptions, because they promise nothing durable.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::TopicId;
use ailurus_partition::TransactionOutcome;
use ailurus_rt::Limit;
use ailurus_stm::{Now, Tick};

use crate::codec::string_fits;
use crate::error::CoordinatorError;
use crate::group::catalog::{Catalog, MemoryCatalog};
use crate::group::classic::Joining;
use crate::group::config::{GroupCoordinatorConfig, admits_memory, admits_subscription, admits_write};
use crate::group::effects::{Cx, GroupEffects};
use crate::group::format::GroupRecord;
use crate::group::offsets::lag::{GroupLag, Readable};
use crate::group::offsets::pending::{OffsetKey, Pending, PendingOffset, pending_bytes};
use crate::group::request::consumer::{
    ConsumerHeartbeat, ConsumerHeartbeatReply, DescribedConsumerGroup, GroupRefusal, JOIN_EPOCH,
};
use crate::group::request::streams::{DescribedStreamsGroup, StreamsHeartbeat, StreamsHeartbeatReply};
use crate::group::request::{
    CommitRequest, FetchRequest, FetchedPartition, FetchedTopics, GroupOverview, GroupState, GroupSummary, GroupType,
    HeartbeatRequest, JoinReply, JoinRequest, LeaveReply, LeaveRequest, ListFilter, OffsetDeleteRequest,
    PartitionErrors, ReplyToken, SyncReply, SyncRequest,
};
use crate::group::state::{Group, group_bytes};
use crate::share::budget::GroupBudget;
use crate::share::groups::{ShareDecision, ShareGroups, records};

/// Maximum number of groups whose deadlines are processed in one step. A consumer group may need
/// milliseconds to assign partitions or to match topics, and other work must get its turn.
const DUE_GROUPS_MAX: usize = 4;
/// Size of a record without its names, in bytes.
const RECORD_BYTES: usize = 64;

/// Returns whether records for this number of partitions of each topic may be written at once.
fn is_storable<'a>(
    config: &GroupCoordinatorConfig,
    group: &str,
    topics: impl Iterator<Item = (&'a str, usize)>,
) -> bool {
    let bytes = topics.map(|(topic, partitions)| partitions * (group.len() + topic.len() + RECORD_BYTES));
    admits_write(bytes.sum(), config.write_bytes_max)
}

/// The groups of one partition of `__consumer_offsets`, as described in the [module
/// documentation](self).
pub struct GroupStm {
    config: Rc<GroupCoordinatorConfig>,
    catalog: Rc<dyn Catalog>,
    groups: HashMap<Rc<str>, GroupSlot>,
    /// The share groups. No id is both here and in `groups`.
    shares: ShareGroups,
    /// The time at which each group must be checked next. Never later than the group's next
    /// deadline.
    timers: BTreeSet<(Tick, Rc<str>)>,
    /// Sequence number for the next offset that is committed or loaded.
    next_place: u64,
    /// Offsets in open transactions. Their memory is part of `held`.
    pending: Pending,
    /// Memory used by all groups of the shard, in bytes.
    held: Rc<Cell<u64>>,
}

struct GroupSlot {
    group: Group,
    /// The group's share of `held`, in bytes.
    bytes: u64,
    /// The time of the group's entry in `timers`.
    armed: Option<Tick>,
}

impl GroupStm {
    /// Creates a state machine without groups.
    pub fn new(config: Rc<GroupCoordinatorConfig>) -> Self {
        Self::with_held(config, Rc::default())
    }

    /// Creates a state machine without groups that adds the memory of its groups to `held`, a
    /// counter shared with other state machines.
    pub(crate) fn with_held(config: Rc<GroupCoordinatorConfig>, held: Rc<Cell<u64>>) -> Self {
        let catalog = Rc::new(MemoryCatalog::default());
        let shares = ShareGroups::new(GroupBudget::new(held.clone(), config.group_bytes_max));
        GroupStm {
            config,
            catalog,
            groups: HashMap::default(),
            shares,
            timers: BTreeSet::new(),
            next_place: 0,
            pending: Pending::default(),
            held,
        }
    }

    /// Sets the source of the topics that the state machine assigns to members. A new state machine
    /// knows no topics.
    pub fn with_catalog(mut self, catalog: Rc<dyn Catalog>) -> Self {
        self.catalog = catalog;
        self
    }

    pub(crate) fn shares(&self) -> &ShareGroups {
        &self.shares
    }

    pub(crate) fn shares_mut(&mut self) -> &mut ShareGroups {
        &mut self.shares
    }

    /// Runs a decision about a share group, unless the id belongs to a group of another type.
    pub(crate) fn decide_share(
        &self,
        group_id: &str,
        effects: &mut GroupEffects,
        decide: impl FnOnce(&ShareGroups) -> ShareDecision,
    ) -> Result<(), CoordinatorError> {
        // Pending offsets create their group when their transaction commits.
        if self.groups.contains_key(group_id) || !self.pending.keys_of(group_id).is_empty() {
            return Err(CoordinatorError::GroupIdNotFound);
        }
        effects.records.extend(records(group_id, decide(&self.shares)?));
        Ok(())
    }

    /// Handles JoinGroup. `uuid` is a new random number from which a member id is made if the
    /// member needs one. The answer is sent under `token`, possibly by a later call.
    pub fn join(&mut self, now: Now, token: ReplyToken, uuid: u128, request: JoinRequest, effects: &mut GroupEffects) {
        if let Err(error) = self.check_join(&request) {
            effects.join(token, JoinReply::refused(request.member_id, error));
            return;
        }
        let group_id = request.group_id.clone();
        if !self.groups.contains_key(group_id.as_str()) && !request.member_id.is_empty() {
            effects.join(token, JoinReply::refused(request.member_id, CoordinatorError::UnknownMemberId));
            return;
        }
        let name = request.instance_id.as_deref().unwrap_or(&request.client_id);
        let fresh_id = format!("{name}-{}", uuid_text(uuid));
        self.with_group(now, &group_id, effects, |group, cx| group.join(cx, Joining { token, fresh_id, request }));
        self.rearm(&group_id);
    }

    fn check_join(&self, request: &JoinRequest) -> Result<(), CoordinatorError> {
        if request.group_id.is_empty() {
            return Err(CoordinatorError::InvalidGroupId);
        }
        if self.shares.contains(&request.group_id) {
            return Err(CoordinatorError::InconsistentGroupProtocol);
        }
        let bounds = self.config.min_session_timeout_ms..=self.config.max_session_timeout_ms;
        if !bounds.contains(&request.session_timeout_ms) {
            return Err(CoordinatorError::InvalidSessionTimeout);
        }
        let fits_id = |name: &str| name.len() + UUID_SUFFIX_LEN <= i16::MAX as usize;
        let (protocols, config) = (&request.protocols, &self.config);
        let fits = string_fits(&request.group_id)
            && string_fits(&request.member_id)
            && fits_id(&request.client_id)
            && request.instance_id.as_deref().is_none_or(fits_id)
            && string_fits(&request.client_host)
            && string_fits(&request.protocol_type)
            && Limit::MemberProtocols
                .admits(protocols.len() <= config.protocols_max, "a member offers too many protocols")
            && protocols.iter().all(|protocol| string_fits(&protocol.name))
            && admits_subscription(protocols.iter().map(|it| it.metadata.len()).sum(), config.member_bytes_max);
        if !fits {
            return Err(CoordinatorError::InvalidRequest);
        }
        let more = match self.groups.get(request.group_id.as_str()) {
            Some(slot) => slot.group.bytes_added(request),
            None => group_bytes(&request.group_id) + Group::new(Rc::from("")).bytes_added(request),
        };
        if self.has_space(more) { Ok(()) } else { Err(CoordinatorError::GroupMaxSizeReached) }
    }

    /// Returns `group.max.write.bytes`.
    pub(crate) fn write_bytes_max(&self) -> usize {
        self.config.write_bytes_max
    }

    fn has_space(&self, more: u64) -> bool {
        admits_memory(more <= self.space())
    }

    /// Returns the memory that the groups of the shard may still take, in bytes.
    fn space(&self) -> u64 {
        self.config.group_bytes_max.saturating_sub(self.held.get())
    }

    /// Handles SyncGroup. The answer is sent under `token`, possibly by a later call.
    pub fn sync(&mut self, now: Now, token: ReplyToken, request: SyncRequest, effects: &mut GroupEffects) {
        if let Err(error) = self.check_known(&request.group_id) {
            effects.sync(token, SyncReply::refused(error));
            return;
        }
        let group_id = request.group_id.clone();
        let more = self.group(&group_id).assignment_bytes_added(&request);
        if !self.has_space(more) {
            // Same error as for a group that does not fit into a record.
            effects.sync(token, SyncReply::refused(CoordinatorError::UnknownServerError));
            return;
        }
        self.with_group(now, &group_id, effects, |group, cx| group.sync(cx, token, request));
        self.rearm(&group_id);
    }

    /// Handles Heartbeat.
    pub fn heartbeat(
        &mut self,
        now: Now,
        request: &HeartbeatRequest,
        effects: &mut GroupEffects,
    ) -> Result<(), CoordinatorError> {
        self.check_known(&request.group_id)?;
        let result = self.with_group(now, &request.group_id, effects, |group, cx| group.heartbeat(cx, request));
        // In a classic group, a heartbeat only postpones a deadline, and the timer checks the
        // deadline again when it fires.
        if self.group(&request.group_id).group_type() == GroupType::Consumer {
            self.rearm(&request.group_id);
        }
        result
    }

    /// Handles ConsumerGroupHeartbeat.
    pub fn consumer_heartbeat(
        &mut self,
        now: Now,
        request: ConsumerHeartbeat,
        effects: &mut GroupEffects,
    ) -> Result<ConsumerHeartbeatReply, GroupRefusal> {
        request.check(&self.config)?;
        let group_id = request.group_id.clone();
        self.check_heartbeat(&group_id, request.member_epoch)?;
        let reply = self.with_group(now, &group_id, effects, |group, cx| group.consumer_heartbeat(cx, request));
        self.rearm(&group_id);
        reply
    }

    /// Handles StreamsGroupHeartbeat.
    pub fn streams_heartbeat(
        &mut self,
        now: Now,
        request: StreamsHeartbeat,
        effects: &mut GroupEffects,
    ) -> Result<StreamsHeartbeatReply, GroupRefusal> {
        request.check(&self.config)?;
        let group_id = request.group_id.clone();
        self.check_heartbeat(&group_id, request.member_epoch)?;
        let reply = self.with_group(now, &group_id, effects, |group, cx| group.streams_heartbeat(cx, request));
        self.rearm(&group_id);
        reply
    }

    /// Checks that the group is no share group, and that it exists unless the member joins.
    fn check_heartbeat(&self, group_id: &str, member_epoch: i32) -> Result<(), GroupRefusal> {
        if self.shares.contains(group_id) {
            return Err(GroupRefusal::new(CoordinatorError::GroupIdNotFound, "the group is a share group"));
        }
        if member_epoch != JOIN_EPOCH {
            self.check_exists(group_id)?;
        }
        Ok(())
    }

    /// Handles LeaveGroup.
    pub fn leave(&mut self, now: Now, request: LeaveRequest, effects: &mut GroupEffects) -> LeaveReply {
        let LeaveRequest { group_id, members } = request;
        match self.check_known(&group_id) {
            Err(CoordinatorError::UnknownMemberId) => {
                let unknown = members.into_iter().map(|member| (member, Some(CoordinatorError::UnknownMemberId)));
                return LeaveReply { error: None, members: unknown.collect() };
            }
            Err(error) => return LeaveReply { error: Some(error), members: Vec::new() },
            Ok(()) => {}
        }
        let members = self.with_group(now, &group_id, effects, |group, cx| group.leave(cx, members));
        self.rearm(&group_id);
        LeaveReply { error: None, members }
    }

    /// Checks that the group id is not empty and that the group exists, for requests of members.
    fn check_known(&self, group_id: &str) -> Result<(), CoordinatorError> {
        if group_id.is_empty() {
            return Err(CoordinatorError::InvalidGroupId);
        }
        if self.groups.contains_key(group_id) { Ok(()) } else { Err(CoordinatorError::UnknownMemberId) }
    }

    /// Handles OffsetCommit. The group id may be empty, because old consumers commit without one.
    pub fn commit(&mut self, now: Now, request: CommitRequest, effects: &mut GroupEffects) -> PartitionErrors {
        let checked = match self.groups.get(request.group_id.as_str()) {
            Some(slot) => slot.group.check_commit(&request),
            None if self.shares.contains(&request.group_id) => Err(CoordinatorError::GroupIdNotFound),
            None if !string_fits(&request.group_id) => Err(CoordinatorError::InvalidGroupId),
            None if request.generation < 0 => Ok(()),
            None if request.transactional => Err(CoordinatorError::GroupIdNotFound),
            // The group no longer exists. The error makes the member join again.
            None => Err(CoordinatorError::IllegalGeneration),
        };
        let topics = request.topics.iter().map(|(topic, partitions)| (topic.as_str(), partitions.len()));
        let more = match self.groups.get(request.group_id.as_str()) {
            Some(slot) => slot.group.offsets().commit_bytes_added(&request),
            None => group_bytes(&request.group_id) + Group::new(Rc::from("")).offsets().commit_bytes_added(&request),
        };
        let storable = is_storable(&self.config, &request.group_id, topics) && self.has_space(more);
        let checked = checked.and(if storable { Ok(()) } else { Err(CoordinatorError::InvalidCommitOffsetSize) });
        if let Err(error) = checked {
            let refuse = |partition: crate::group::request::CommitPartition| (partition.partition, Some(error));
            let topics = request.topics.into_iter();
            return topics.map(|(topic, all)| (topic, all.into_iter().map(refuse).collect())).collect();
        }
        let group_id = request.group_id.clone();
        let answer = self.with_group(now, &group_id, effects, |group, cx| group.commit(cx, request));
        // If no record is written, the group must be removed again. Otherwise the replay creates it
        // anew.
        self.forget_if_empty(&group_id);
        answer
    }

    /// Handles OffsetFetch. An unknown group has no offsets. This is an error only for members that
    /// use the new consumer protocol. A share group has none either, whatever the member's epoch.
    ///
    /// Offsets count only if `there` returns true for their topic. Its arguments are the topic's
    /// name and the id that the topic had at the commit ([`TopicId::NONE`] if unknown). So the
    /// offsets of a deleted topic are not taken for those of a new topic with the same name.
    pub fn fetch(
        &self,
        request: &FetchRequest,
        there: impl Fn(&str, TopicId) -> bool,
    ) -> Result<FetchedTopics, CoordinatorError> {
        let fetched = match self.groups.get(request.group_id.as_str()) {
            Some(slot) => slot.group.check_fetch(request).map(|()| slot.group.offsets().fetch(request, there))?,
            None if request.member_epoch >= 0 && !self.shares.contains(&request.group_id) => {
                return Err(CoordinatorError::GroupIdNotFound);
            }
            None => Group::new(Rc::from("")).offsets().fetch(request, there),
        };
        Ok(self.without_unstable(request, fetched))
    }

    /// Handles OffsetDelete.
    pub fn delete_offsets(
        &mut self,
        now: Now,
        request: OffsetDeleteRequest,
        effects: &mut GroupEffects,
    ) -> Result<PartitionErrors, CoordinatorError> {
        let group_id = request.group_id.clone();
        if group_id.is_empty() {
            return Err(CoordinatorError::InvalidGroupId);
        }
        self.check_exists(&group_id)?;
        let topics = request.topics.iter().map(|(topic, all)| (topic.as_str(), all.len()));
        if !is_storable(&self.config, &group_id, topics) {
            return Err(CoordinatorError::InvalidRequest);
        }
        self.with_group(now, &group_id, effects, |group, cx| group.delete_offsets(cx, request))
    }

    /// Handles DeleteGroups for one group.
    pub fn delete(&mut self, now: Now, group_id: &str, effects: &mut GroupEffects) -> Result<(), CoordinatorError> {
        if self.shares.contains(group_id) {
            return self.decide_share(group_id, effects, |shares| shares.delete(group_id));
        }
        self.check_exists(group_id)?;
        self.with_group(now, group_id, effects, |group, cx| group.delete(cx))?;
        effects.records.extend(self.pending.keys_of(group_id).iter().map(|key| tombstone(key)));
        Ok(())
    }

    fn check_exists(&self, group_id: &str) -> Result<(), CoordinatorError> {
        if self.groups.contains_key(group_id) { Ok(()) } else { Err(CoordinatorError::GroupIdNotFound) }
    }

    /// Handles DescribeGroups for one group.
    pub fn describe(&self, group_id: &str) -> GroupSummary {
        let described = self.groups.get(group_id).and_then(|slot| slot.group.describe());
        described.unwrap_or_else(|| GroupSummary::refused(group_id, CoordinatorError::GroupIdNotFound))
    }

    /// Handles ConsumerGroupDescribe for one group.
    pub fn describe_consumers(&self, group_id: &str) -> Result<DescribedConsumerGroup, CoordinatorError> {
        if group_id.is_empty() {
            return Err(CoordinatorError::InvalidGroupId);
        }
        let slot = self.groups.get(group_id).ok_or(CoordinatorError::GroupIdNotFound)?;
        slot.group.describe_consumers(&*self.catalog, &self.config).ok_or(CoordinatorError::GroupIdNotFound)
    }

    /// Handles StreamsGroupDescribe for one group.
    pub fn describe_streams(&self, group_id: &str) -> Result<DescribedStreamsGroup, CoordinatorError> {
        if group_id.is_empty() {
            return Err(CoordinatorError::InvalidGroupId);
        }
        let slot = self.groups.get(group_id).ok_or(CoordinatorError::GroupIdNotFound)?;
        slot.group.describe_streams(&*self.catalog).ok_or(CoordinatorError::GroupIdNotFound)
    }

    /// Returns the number of members and the lag of a group, or `None` if the group does not exist.
    pub fn lag(&self, group_id: &str, readable: &Readable) -> Option<GroupLag> {
        self.groups.get(group_id).map(|slot| slot.group.lag(readable)).or_else(|| self.shares.lag(group_id, readable))
    }

    /// Returns the topics that a group's members read or wait for, or `None` if it does not exist.
    pub fn member_topics(&self, group_id: &str) -> Option<BTreeSet<String>> {
        self.groups.get(group_id).map(|slot| slot.group.member_topics()).or_else(|| self.shares.member_topics(group_id))
    }

    /// Handles ListGroups. The groups are ordered by id.
    pub fn list(&self, filter: &ListFilter) -> Vec<GroupOverview> {
        let wanted = |names: &[String], name: &str| {
            names.is_empty() || names.iter().any(|wanted| wanted.eq_ignore_ascii_case(name))
        };
        // A filter may have many more names than there are types and states. Compare them only once
        // for each pair.
        let mut known = HashMap::default();
        let is_wanted = |group: &GroupOverview| {
            let names = (group.group_type.name(), group.state.name());
            *known.entry(names).or_insert_with(|| wanted(&filter.types, names.0) && wanted(&filter.states, names.1))
        };
        let groups = self.groups.values().map(|slot| &slot.group).map(|group| GroupOverview {
            group_id: group.id().to_string(),
            protocol_type: group.protocol_type().to_owned(),
            state: group.state(),
            group_type: group.group_type(),
        });
        let mut listed: Vec<_> = groups.chain(self.shares.list()).filter(is_wanted).collect();
        listed.sort_by(|one, other| one.group_id.cmp(&other.group_id));
        listed
    }

    /// Writes tombstones for the expired offsets of a group. A group with pending offsets is in
    /// use.
    pub fn expire(&mut self, now: Now, group_id: &str, effects: &mut GroupEffects) {
        if self.groups.contains_key(group_id) && self.pending.keys_of(group_id).is_empty() {
            self.with_group(now, group_id, effects, |group, cx| group.expire(cx));
        }
    }

    /// Returns the sequence number after the last offset that was committed or loaded, for
    /// [`GroupStm::forget_topics`].
    pub fn offsets_end(&self) -> u64 {
        self.next_place
    }

    /// Writes tombstones for the group's offsets of topics for which `deleted` returns true; its
    /// arguments are those of `there` in [`GroupStm::fetch`]. Offsets without a topic id are kept
    /// if they were committed after [`GroupStm::offsets_end`] returned `before(name)`: they belong
    /// to a new topic with the same name.
    pub fn forget_topics(
        &mut self,
        now: Now,
        group_id: &str,
        deleted: impl Fn(&str, TopicId) -> bool,
        before: impl Fn(&str) -> u64,
        effects: &mut GroupEffects,
    ) {
        effects.records.extend(records(group_id, self.shares.forget_topics(group_id, &deleted)));
        if self.groups.contains_key(group_id) {
            self.with_group(now, group_id, effects, |group, cx| {
                group.removing_offsets(cx, |offsets, cx| offsets.forget_topics(cx, deleted, before));
            });
            // A tombstone would also remove a pending offset of a new topic with the same name.
            effects.records.retain(|record| !self.has_pending(record));
        }
    }

    /// Returns whether the group has an offset of a topic for which `gone` returns true, or has
    /// assigned partitions that the catalog does not know.
    pub(crate) fn has_unknown_topics(&self, group_id: &str, gone: impl Fn(&str, TopicId) -> bool) -> bool {
        let group = self.groups.get(group_id).map(|slot| &slot.group);
        !self.shares.forget_topics(group_id, &gone).is_empty()
            || group
                .is_some_and(|group| group.offsets().has_offsets_of(gone) || group.has_unknown_topics(&*self.catalog))
    }

    /// Processes deadlines that have passed, at most once for each group. The remaining ones, and
    /// those that this call sets to the current time, are processed by the next call.
    pub fn on_time(&mut self, now: Now, effects: &mut GroupEffects) {
        effects.records.extend(self.shares.on_time(now.tick));
        let due = self.timers.iter().take_while(|(due, _)| *due <= now.tick);
        let due: Vec<Rc<str>> = due.take(DUE_GROUPS_MAX).map(|(_, group_id)| group_id.clone()).collect();
        for group_id in due {
            let slot = self.groups.get_mut(&group_id).expect("the timer of a removed group is removed, too");
            let armed = slot.armed.take().expect("a group in the timers is armed");
            self.timers.remove(&(armed, group_id.clone()));
            self.with_group(now, &group_id, effects, |group, cx| group.on_time(cx));
            self.rearm(&group_id);
        }
    }

    /// Returns the time at which [`GroupStm::on_time`] must be called next. An earlier call does no
    /// harm.
    pub fn next_deadline(&self) -> Option<Tick> {
        self.timers.first().map(|(due, _)| *due).into_iter().chain(self.shares.next_deadline()).min()
    }

    /// Returns the ids of all groups, in no particular order.
    pub fn group_ids(&self) -> Vec<Rc<str>> {
        self.groups.keys().chain(self.shares.ids()).cloned().collect()
    }

    /// Returns the state of a group, or `Dead` if it does not exist.
    pub fn state(&self, group_id: &str) -> GroupState {
        self.groups.get(group_id).map_or(GroupState::Dead, |slot| slot.group.state())
    }

    /// Applies the records of a decision after they were appended to the log. Adds the answers that
    /// waited for them to `effects`, and starts the rebalance of a downgrade. Adds no record.
    pub fn appended(&mut self, now: Now, records: &[GroupRecord], effects: &mut GroupEffects) {
        for record in records {
            self.replay(now, record, effects);
        }
        for record in records.iter().filter(|record| matches!(record, GroupRecord::Group { value: Some(_), .. })) {
            self.with_group(now, record.group(), effects, |group, cx| group.appended(cx));
        }
        self.rearm_all(records);
    }

    /// Applies one record of the log.
    fn replay(&mut self, now: Now, record: &GroupRecord, effects: &mut GroupEffects) {
        if let GroupRecord::Offset { group, topic, partition, value: None } = record {
            self.change_pending(|pending| pending.forget(group, topic, *partition));
        }
        let (config, catalog, space) = (self.config.clone(), self.catalog.clone(), self.space());
        let mut cx = Cx { now, config: &config, catalog: &*catalog, space, effects };
        match record {
            GroupRecord::Share { group, change } => self.shares.replay(now.tick, group, change),
            GroupRecord::Group { group, value: None } if !self.groups.contains_key(group.as_str()) => {}
            GroupRecord::Offset { group, value: None, .. } if !self.groups.contains_key(group.as_str()) => {}
            GroupRecord::Group { group, value } => self.group(group).replay_group(&mut cx, value.as_ref()),
            GroupRecord::Consumer { group, record } if record.is_tombstone() && !self.groups.contains_key(group) => {}
            GroupRecord::Consumer { group, record } => self.group(group).replay_consumer(&mut cx, record),
            GroupRecord::Streams { group, record } if record.is_tombstone() && !self.groups.contains_key(group) => {}
            GroupRecord::Streams { group, record } => self.group(group).replay_streams(&mut cx, record),
            GroupRecord::Offset { group, topic, partition, value } => {
                let place = self.next_place;
                self.next_place += 1;
                self.group(group).replay_offset(topic, *partition, value.as_ref(), place);
            }
        }
    }

    /// Applies a record that was read while the state machine loads. After the last record,
    /// [`GroupStm::loaded`] must be called.
    pub fn load(&mut self, now: Now, record: &GroupRecord) {
        let mut effects = GroupEffects::default();
        self.replay(now, record, &mut effects);
        assert!(
            effects.answers.is_empty() && effects.records.is_empty(),
            "no request can wait before the state is loaded"
        );
    }

    /// Completes loading, after all records have been applied.
    pub fn loaded(&mut self, now: Now, effects: &mut GroupEffects) {
        self.shares.loaded(now.tick);
        for group_id in self.groups.keys().cloned().collect::<Vec<_>>() {
            self.with_group(now, &group_id, effects, |group, cx| group.loaded(cx));
            self.rearm(&group_id);
        }
    }

    /// Handles a failed append of a decision's records. Refuses the parked requests that wait for
    /// these records. The driver must refuse the answers of the decision itself
    /// ([`crate::Refuse`]).
    pub fn append_failed(
        &mut self,
        now: Now,
        records: &[GroupRecord],
        error: CoordinatorError,
        effects: &mut GroupEffects,
    ) {
        for record in
            records.iter().filter(|record| !matches!(record, GroupRecord::Offset { .. } | GroupRecord::Share { .. }))
        {
            if self.groups.contains_key(record.group()) {
                self.with_group(now, record.group(), effects, |group, cx| group.append_failed(cx, error));
            }
        }
        self.rearm_all(records);
    }

    /// Drops all state, because another broker now leads the partition. All parked requests are
    /// answered with `error`.
    pub fn close(mut self, error: CoordinatorError) -> GroupEffects {
        let mut effects = GroupEffects::default();
        for slot in self.groups.values_mut() {
            slot.group.abandon(&mut effects, error);
        }
        effects
    }

    fn group(&mut self, group_id: &str) -> &mut Group {
        if !self.groups.contains_key(group_id) {
            let id: Rc<str> = Rc::from(group_id);
            self.groups.insert(id.clone(), GroupSlot { group: Group::new(id), bytes: 0, armed: None });
        }
        &mut self.groups.get_mut(group_id).expect("a missing group was just added").group
    }

    fn with_group<R>(
        &mut self,
        now: Now,
        group_id: &str,
        effects: &mut GroupEffects,
        verb: impl FnOnce(&mut Group, &mut Cx<'_>) -> R,
    ) -> R {
        let (config, catalog, space) = (self.config.clone(), self.catalog.clone(), self.space());
        verb(self.group(group_id), &mut Cx { now, config: &config, catalog: &*catalog, space, effects })
    }

    fn rearm_all(&mut self, records: &[GroupRecord]) {
        let mut last = None;
        for group_id in records.iter().map(GroupRecord::group) {
            if last != Some(group_id) {
                self.rearm(group_id);
                last = Some(group_id);
            }
        }
    }

    /// Updates the group's timer and its share of the memory, and removes the group if it has no
    /// content.
    fn rearm(&mut self, group_id: &str) {
        let Some(slot) = self.groups.get_mut(group_id) else { return };
        let wanted = slot.group.next_deadline();
        if wanted != slot.armed {
            let id = slot.group.id().clone();
            if let Some(before) = slot.armed {
                self.timers.remove(&(before, id.clone()));
            }
            slot.armed = wanted;
            self.timers.extend(wanted.map(|due| (due, id)));
        }
        let bytes = slot.group.bytes();
        self.held.set(self.held.get() + bytes - slot.bytes);
        slot.bytes = bytes;
        self.forget_if_empty(group_id);
    }

    fn forget_if_empty(&mut self, group_id: &str) {
        if self.groups.get(group_id).is_some_and(|slot| slot.group.is_forgettable()) {
            let slot = self.groups.remove(group_id);
            let slot = slot.expect("the group was just found");
            assert!(slot.armed.is_none(), "a group that was removed has no deadline");
            self.held.set(self.held.get() - slot.bytes);
        }
    }
}

/// Pending offsets of a partition may always take one in this many bytes of the memory for groups.
const PENDING_RESERVE_PART: u64 = 64;

/// Offsets in transactions.
impl GroupStm {
    /// Applies a record that was appended in the transaction of a producer.
    pub fn replay_pending(&mut self, producer_id: i64, record: GroupRecord) {
        let GroupRecord::Offset { group, topic, partition, value: Some(offset) } = record else { return };
        let (key, place) = (Rc::new(OffsetKey { group, topic, partition }), self.next_place);
        self.next_place += 1;
        self.change_pending(|pending| pending.insert(producer_id, key, PendingOffset { offset, place }));
        if ailurus_rt::planted!("apply pending offsets at once") {
            self.end_transaction(producer_id, TransactionOutcome::Commit);
        }
    }

    /// Applies the marker of a producer. An offset that was committed after a pending one is kept.
    pub fn end_transaction(&mut self, producer_id: i64, outcome: TransactionOutcome) {
        let ended = self.change_pending(|pending| pending.take(producer_id));
        for of_group in
            ended.chunk_by(|one, next| one.0.group == next.0.group).filter(|_| outcome == TransactionOutcome::Commit)
        {
            let group_id = &of_group[0].0.group;
            let group = self.group(group_id);
            for (key, PendingOffset { offset, place }) in of_group {
                if group.offsets().place(&key.topic, key.partition) < Some(*place) {
                    group.replay_offset(&key.topic, key.partition, Some(offset), *place);
                }
            }
            self.rearm(group_id);
        }
    }

    /// Returns the ids of the producers that have pending offsets.
    pub(crate) fn pending_producers(&self) -> BTreeSet<i64> {
        self.pending.producers()
    }

    fn change_pending<R>(&mut self, change: impl FnOnce(&mut Pending) -> R) -> R {
        let before = self.pending.bytes();
        let result = change(&mut self.pending);
        self.held.set(self.held.get() + self.pending.bytes() - before);
        result
    }

    fn has_pending(&self, record: &GroupRecord) -> bool {
        let GroupRecord::Offset { group, topic, partition, .. } = record else { return false };
        self.pending.contains(group, topic, *partition)
    }

    /// Returns whether there is memory to keep the offsets of a commit pending. Each partition has
    /// a reserve for this, so that running applications go on when the memory for groups is used
    /// up.
    pub(crate) fn has_space_for_pending(&self, request: &CommitRequest) -> bool {
        let offsets = request.topics.iter().flat_map(|(topic, all)| all.iter().map(move |offset| (topic, offset)));
        let more: u64 = offsets.map(|(topic, offset)| pending_bytes(&request.group_id, topic, &offset.metadata)).sum();
        self.pending.bytes() + more <= self.config.group_bytes_max / PENDING_RESERVE_PART || self.has_space(more)
    }

    /// Withholds the offsets that an open transaction may replace, if the request asks for that.
    fn without_unstable(&self, request: &FetchRequest, mut fetched: FetchedTopics) -> FetchedTopics {
        for (topic, partitions) in fetched.iter_mut().filter(|_| request.require_stable) {
            for fetched in partitions {
                if self.pending.contains(&request.group_id, topic, fetched.partition) {
                    *fetched = FetchedPartition { is_unstable: true, ..FetchedPartition::missing(fetched.partition) };
                }
            }
        }
        fetched
    }
}

fn tombstone(key: &OffsetKey) -> GroupRecord {
    GroupRecord::Offset { group: key.group.clone(), topic: key.topic.clone(), partition: key.partition, value: None }
}

impl Drop for GroupStm {
    fn drop(&mut self) {
        let bytes: u64 = self.groups.values().map(|slot| slot.bytes).sum();
        self.held.set(self.held.get() - bytes - self.pending.bytes());
    }
}

/// Length of `-` and a UUID.
const UUID_SUFFIX_LEN: usize = 37;

/// Formats a random UUID (version 4).
fn uuid_text(random: u128) -> String {
    let version_4 = (random & !(0xf << 76)) | (0x4 << 76);
    let variant_1 = (version_4 & !(0x3 << 62)) | (0x2 << 62);
    let hex = format!("{variant_1:032x}");
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

#[cfg(test)]
mod tests;
