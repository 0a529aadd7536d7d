//! The share groups of one partition of `__consumer_offsets`. This is a pure state machine: an
//! operation returns the changes of one group, `GroupStm` writes them as records, and
//! [`ShareGroups::replay`] applies them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_model::{Offset, PartitionId, Term, TopicId, TopicIdPartition};
use ailurus_stm::Tick;

use super::budget::GroupBudget;
use super::group::{ShareGroup, group_bytes};
use super::progress::ShareProgress;
use super::request::{
    Claimed, DescribedShareGroup, JOIN, LEAVE, LeaderRequest, LeaderVerb, MembershipRules, ShareHeartbeat,
    ShareHeartbeatReply,
};
use crate::codec::string_fits;
use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::config::admits_write;
use crate::group::format::GroupRecord;
use crate::group::format::share::{Claim, ShareChange, SharePartitionState};
use crate::group::offsets::lag::{GroupLag, Readable};
use crate::group::request::{GroupOverview, GroupState, GroupType};

/// The changes of one group, or the reason why a request is refused.
pub(crate) type ShareDecision = Result<Vec<ShareChange>, CoordinatorError>;

/// The stored progress of a group in its partitions. `None` where it has none yet.
pub type GroupProgress = BTreeMap<TopicIdPartition, Option<ShareProgress>>;

/// Returns the records for the changes of a group.
pub(crate) fn records(group_id: &str, changes: Vec<ShareChange>) -> Vec<GroupRecord> {
    changes.into_iter().map(|change| GroupRecord::Share { group: group_id.to_owned(), change }).collect()
}

/// The share groups of one partition of `__consumer_offsets`, as described in the [module
/// documentation](self).
pub(crate) struct ShareGroups {
    budget: GroupBudget,
    groups: BTreeMap<Rc<str>, ShareGroupSlot>,
    /// The time at which each group must be checked next. Never later than its first deadline.
    timers: BTreeSet<(Tick, Rc<str>)>,
}

struct ShareGroupSlot {
    group: ShareGroup,
    /// The time of the group's entry in `timers`.
    armed: Option<Tick>,
}

impl ShareGroups {
    pub(crate) fn new(budget: GroupBudget) -> Self {
        ShareGroups { budget, groups: BTreeMap::new(), timers: BTreeSet::new() }
    }

    pub(crate) fn contains(&self, group_id: &str) -> bool {
        self.groups.contains_key(group_id)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &Rc<str>> {
        self.groups.keys()
    }

    pub(crate) fn list(&self) -> impl Iterator<Item = GroupOverview> {
        self.groups.iter().map(|(group_id, slot)| GroupOverview {
            group_id: group_id.to_string(),
            protocol_type: GroupType::Share.name().to_owned(),
            state: if slot.group.is_empty() { GroupState::Empty } else { GroupState::Stable },
            group_type: GroupType::Share,
        })
    }

    fn group(&self, group_id: &str) -> Result<&ShareGroup, CoordinatorError> {
        self.groups.get(group_id).map(|slot| &slot.group).ok_or(CoordinatorError::GroupIdNotFound)
    }

    fn empty_group(&self, group_id: &str) -> Result<&ShareGroup, CoordinatorError> {
        let group = self.group(group_id)?;
        if group.is_empty() { Ok(group) } else { Err(CoordinatorError::NonEmptyGroup) }
    }

    /// Decides with the group, or with an empty one if it does not exist. Refuses with `full` if
    /// there is no memory for the changes.
    fn decide_or_create(
        &self,
        group_id: &str,
        full: CoordinatorError,
        decide: impl Fn(&ShareGroup) -> ShareDecision,
    ) -> ShareDecision {
        let decide = |group: &ShareGroup| {
            decide(group).and_then(|changes| if group.has_space(&changes) { Ok(changes) } else { Err(full) })
        };
        match self.group(group_id) {
            Ok(group) => decide(group),
            Err(_) => decide(&ShareGroup::new(self.budget.charge(group_bytes(group_id)))),
        }
    }

    /// Decides about a ShareGroupHeartbeat. [`ShareGroups::answer`] must follow the replay.
    pub(crate) fn heartbeat(
        &self,
        request: &ShareHeartbeat,
        rules: MembershipRules,
        catalog: &dyn Catalog,
    ) -> ShareDecision {
        if request.defect(rules.member_bytes_max).is_some() {
            return Err(CoordinatorError::InvalidRequest);
        }
        match request.member_epoch {
            LEAVE => self.group(&request.group_id)?.leave(&request.member_id),
            epoch if epoch != JOIN && !self.contains(&request.group_id) => Err(CoordinatorError::GroupIdNotFound),
            _ => {
                let heartbeat = |group: &ShareGroup| group.heartbeat(request, rules, catalog);
                self.decide_or_create(&request.group_id, CoordinatorError::GroupMaxSizeReached, heartbeat)
            }
        }
    }

    /// Returns the reply to a heartbeat that has just been accepted and replayed.
    pub(crate) fn answer(&mut self, now: Tick, request: &ShareHeartbeat, catalog: &dyn Catalog) -> ShareHeartbeatReply {
        if request.member_epoch == LEAVE {
            return ShareHeartbeatReply { member_epoch: LEAVE, assignment: None };
        }
        let slot = self.groups.get_mut(request.group_id.as_str()).expect("the heartbeat was accepted");
        slot.group.answer(now, request, catalog)
    }

    pub(crate) fn describe(
        &self,
        group_id: &str,
        catalog: &dyn Catalog,
    ) -> Result<DescribedShareGroup, CoordinatorError> {
        Ok(self.group(group_id)?.describe(catalog))
    }

    /// Returns the number of members and the lag of a group, or `None` if it does not exist.
    pub(crate) fn lag(&self, group_id: &str, readable: &Readable) -> Option<GroupLag> {
        self.group(group_id).ok().map(|group| group.lag(group_id, readable))
    }

    /// Returns the topics to which a group's members subscribe, or `None` if it does not exist.
    pub(crate) fn member_topics(&self, group_id: &str) -> Option<BTreeSet<String>> {
        self.group(group_id).ok().map(ShareGroup::member_topics)
    }

    /// Returns the progress in the partitions that the group has read or subscribes to.
    pub(crate) fn progress(&self, group_id: &str, catalog: &dyn Catalog) -> GroupProgress {
        let Ok(group) = self.group(group_id) else { return GroupProgress::new() };
        let subscribed = group.topics().filter_map(|name| catalog.topic(name)).flat_map(|topic| {
            (0..topic.partitions)
                .map(move |number| TopicIdPartition { topic: topic.id, partition: PartitionId(number) })
        });
        let mut progress: GroupProgress = subscribed.map(|partition| (partition, None)).collect();
        progress.extend(group.partitions().iter().map(|(partition, state)| (*partition, state.progress.clone())));
        progress
    }

    /// Returns the partitions in which a group holds records, each with their number.
    pub(crate) fn held(&self, group_id: &str) -> impl Iterator<Item = (TopicIdPartition, u64)> {
        self.group(group_id).into_iter().flat_map(ShareGroup::held)
    }

    /// Returns the share-partitions of all groups that hold records.
    pub(crate) fn holding(&self) -> Vec<(Rc<str>, TopicIdPartition)> {
        let groups = self.groups.iter();
        groups.flat_map(|(id, slot)| slot.group.held().map(move |(partition, _)| (id.clone(), partition))).collect()
    }

    /// Decides about a request of a partition's leader.
    pub(crate) fn serve_leader(&self, request: &LeaderRequest) -> ShareDecision {
        let group = self.group(&request.group_id)?;
        let stored = group.partitions().get(&request.partition);
        let claimed = stored.filter(|stored| stored.claim == Some(request.claim));
        let state = match (&request.verb, claimed.filter(|stored| stored.state_epoch == request.state_epoch)) {
            (LeaderVerb::Claim { .. }, _) if claimed.is_some() => return Ok(Vec::new()),
            (LeaderVerb::Claim { topic, leader_epoch }, _) => after_claim(stored, topic, *leader_epoch, request.claim)?,
            (LeaderVerb::DeadLetters(_), _) => return Err(CoordinatorError::InvalidRequest),
            (_, None) => return Err(CoordinatorError::FencedStateEpoch),
            (LeaderVerb::Check, _) => return Ok(Vec::new()),
            (LeaderVerb::Store { sequence, .. }, Some(stored)) if *sequence <= stored.sequence => return Ok(Vec::new()),
            (LeaderVerb::Store { progress, .. }, _) if !progress.is_valid() => {
                return Err(CoordinatorError::InvalidRequest);
            }
            (LeaderVerb::Store { sequence, progress }, Some(stored)) => {
                let topic = stored.topic.clone();
                SharePartitionState { topic, sequence: *sequence, progress: Some(progress.clone()), ..*stored }
            }
        };
        let changes = vec![ShareChange::Partition(request.partition, Some(state))];
        if group.has_space(&changes) { Ok(changes) } else { Err(CoordinatorError::InvalidCommitOffsetSize) }
    }

    /// Returns the state epoch and the stored progress of a share-partition.
    pub(crate) fn claimed(&self, group_id: &str, partition: TopicIdPartition) -> Option<Claimed> {
        let stored = self.group(group_id).ok()?.partitions().get(&partition)?;
        Some(Claimed { state_epoch: stored.state_epoch, progress: stored.progress.clone() })
    }

    /// Decides about AlterShareGroupOffsets. Creates the group if it does not exist, and fences the
    /// leaders of the partitions. Topics that were deleted meanwhile are left out.
    pub(crate) fn set_starts(
        &self,
        group_id: &str,
        starts: &BTreeMap<TopicIdPartition, Offset>,
        write_bytes_max: usize,
        catalog: &dyn Catalog,
    ) -> ShareDecision {
        if !string_fits(group_id) {
            return Err(CoordinatorError::InvalidGroupId);
        }
        if !admits_write(starts.len() * group_id.len(), write_bytes_max) {
            return Err(CoordinatorError::InvalidRequest);
        }
        self.decide_or_create(group_id, CoordinatorError::InvalidCommitOffsetSize, |group| {
            let set = |(partition, start): (&TopicIdPartition, &Offset)| {
                let topic = catalog.topic_by_id(partition.topic)?.name.to_string();
                let epochs = group.partitions().get(partition).map(|stored| (stored.leader_epoch, stored.state_epoch));
                let (leader_epoch, state_epoch) = epochs.unwrap_or_default();
                let progress = Some(ShareProgress::at(*start));
                let state =
                    SharePartitionState { topic, leader_epoch, claim: None, state_epoch, sequence: 0, progress };
                Some(ShareChange::Partition(*partition, Some(state)))
            };
            let creation = (!self.contains(group_id)).then_some(ShareChange::Epoch(Some(0)));
            match group.is_empty() {
                true => Ok(creation.into_iter().chain(starts.iter().filter_map(set)).collect()),
                false => Err(CoordinatorError::NonEmptyGroup),
            }
        })
    }

    /// Returns the topics in which the group has a share-partition.
    pub(crate) fn stored_topics(&self, group_id: &str) -> BTreeSet<TopicId> {
        self.group(group_id).into_iter().flat_map(ShareGroup::partitions).map(|(id, _)| id.topic).collect()
    }

    /// Decides about DeleteShareGroupOffsets.
    pub(crate) fn delete_topics(&self, group_id: &str, topics: &BTreeSet<TopicId>) -> ShareDecision {
        self.empty_group(group_id)?;
        Ok(self.forget_topics(group_id, |_, id| topics.contains(&id)))
    }

    /// Decides about DeleteGroups.
    pub(crate) fn delete(&self, group_id: &str) -> ShareDecision {
        self.empty_group(group_id)?;
        let mut changes = self.forget_topics(group_id, |_, _| true);
        changes.push(ShareChange::Epoch(None));
        Ok(changes)
    }

    /// Returns the tombstones of the group's share-partitions in the topics for whose name and id
    /// `is_gone` returns true.
    pub(crate) fn forget_topics(&self, group_id: &str, is_gone: impl Fn(&str, TopicId) -> bool) -> Vec<ShareChange> {
        let partitions = self.group(group_id).into_iter().flat_map(ShareGroup::partitions);
        let gone = partitions.filter(|(partition, state)| is_gone(&state.topic, partition.topic));
        gone.map(|(partition, _)| ShareChange::Partition(*partition, None)).collect()
    }

    /// Returns the time at which [`ShareGroups::on_time`] must be called next.
    pub(crate) fn next_deadline(&self) -> Option<Tick> {
        self.timers.first().map(|(due, _)| *due)
    }

    /// Decides to remove the members whose sessions have ended.
    pub(crate) fn on_time(&mut self, now: Tick) -> Vec<GroupRecord> {
        let due: Vec<_> = self.timers.iter().take_while(|(due, _)| *due <= now).map(|(_, id)| id.clone()).collect();
        let expire = |group_id: Rc<str>| {
            let group = &mut self.groups.get_mut(&group_id).expect("a removed group has no timer").group;
            let (changes, deadline) = (group.expire(now), group.next_deadline());
            self.arm(&group_id, deadline);
            records(&group_id, changes)
        };
        due.into_iter().flat_map(expire).collect()
    }

    /// Applies a record of the log. After compaction, any record of a group may be its first one.
    pub(crate) fn replay(&mut self, now: Tick, group_id: &str, change: &ShareChange) {
        let is_tombstone =
            matches!(change, ShareChange::Epoch(None) | ShareChange::Member(_, None) | ShareChange::Partition(_, None));
        if !is_tombstone && !self.contains(group_id) {
            let group = ShareGroup::new(self.budget.charge(group_bytes(group_id)));
            self.groups.insert(Rc::from(group_id), ShareGroupSlot { group, armed: None });
        }
        let Some(slot) = self.groups.get_mut(group_id) else { return };
        slot.group.replay(now, change);
        match change {
            ShareChange::Epoch(None) => {
                self.arm(group_id, None);
                self.groups.remove(group_id);
            }
            ShareChange::Member(..) => {
                let deadline = slot.group.next_deadline();
                self.arm(group_id, deadline);
            }
            ShareChange::Epoch(Some(_)) | ShareChange::Partition(..) => {}
        }
    }

    /// Gives each member a whole session, after the state was loaded.
    pub(crate) fn loaded(&mut self, now: Tick) {
        self.groups.values_mut().for_each(|slot| slot.group.restart_sessions(now));
    }

    fn arm(&mut self, group_id: &str, deadline: Option<Tick>) {
        let (id, _) = self.groups.get_key_value(group_id).expect("the group exists");
        let id = id.clone();
        let slot = self.groups.get_mut(group_id).expect("the group exists");
        if let Some(before) = std::mem::replace(&mut slot.armed, deadline) {
            self.timers.remove(&(before, id.clone()));
        }
        self.timers.extend(deadline.map(|due| (due, id)));
    }
}

/// Returns a share-partition as it is after a new claim.
fn after_claim(
    stored: Option<&SharePartitionState>,
    topic: &str,
    leader_epoch: Term,
    claim: Claim,
) -> Result<SharePartitionState, CoordinatorError> {
    if stored.is_some_and(|stored| stored.leader_epoch > leader_epoch) {
        return Err(CoordinatorError::FencedLeaderEpoch);
    }
    Ok(SharePartitionState {
        topic: topic.to_owned(),
        leader_epoch,
        claim: Some(claim),
        state_epoch: stored.map_or(0, |stored| stored.state_epoch).wrapping_add(1),
        sequence: 0,
        progress: stored.and_then(|stored| stored.progress.clone()),
    })
}
