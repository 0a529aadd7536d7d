//! One share group at its coordinator: its members, its epoch, and its stored share-partitions.
//!
//! Only [`ShareGroup::replay`] changes what is stored. The epochs that members were told and their
//! deadlines are not stored. After a load, each member gets a new session and its whole assignment.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::rc::Rc;

use ailurus_base::crc::crc32c_append;
use ailurus_model::{Offset, Revision, TopicIdPartition};
use ailurus_stm::Tick;

use super::assignor::partitions_of;
use super::budget::Charge;
use super::progress::ProgressRun;
use super::request::{
    AssignedTopic, DescribedShareGroup, DescribedShareMember, JOIN, MembershipRules, ShareHeartbeat,
    ShareHeartbeatReply,
};
use crate::error::CoordinatorError;
use crate::group::catalog::Catalog;
use crate::group::format::share::{ShareChange, ShareMember, SharePartitionState};
use crate::group::offsets::lag::{GroupLag, Readable, TopicLag};

/// Memory of a group, a member, a subscription and a share-partition without their strings and
/// lists, in bytes.
const GROUP_BYTES: u64 = 1024;
const MEMBER_BYTES: u64 = 512;
const SUBSCRIPTION_BYTES: u64 = 256;
const PARTITION_BYTES: u64 = 256;

/// Number of runs whose memory every share-partition takes. So its ordinary progress is stored even
/// when the memory is used up.
const RUNS_RESERVED: usize = 32;

/// Delay before a member is removed again if the log has refused its removal, in milliseconds.
const REMOVAL_RETRY_MS: u64 = 1000;

/// Returns the memory of a group without members and share-partitions, in bytes.
pub(super) fn group_bytes(group_id: &str) -> u64 {
    GROUP_BYTES + group_id.len() as u64
}

fn member_bytes(member_id: &str, member: &ShareMember) -> u64 {
    let texts = member_id.len() + member.client_id.len() + member.client_host.len();
    let topics = member.topics.iter().map(|topic| SUBSCRIPTION_BYTES + 2 * topic.len() as u64);
    MEMBER_BYTES + (texts + member.rack.as_ref().map_or(0, String::len)) as u64 + topics.sum::<u64>()
}

fn partition_bytes(state: &SharePartitionState) -> u64 {
    let runs = state.progress.as_ref().map_or(0, |progress| progress.runs.len()).max(RUNS_RESERVED);
    PARTITION_BYTES + (state.topic.len() + runs * size_of::<ProgressRun>()) as u64
}

struct LiveShareMember {
    stored: ShareMember,
    /// The epochs in the member's last request and in its reply. The reply may have been lost.
    /// `None` before the first heartbeat at this coordinator.
    epochs: Option<(i32, i32)>,
    deadline: Tick,
}

/// Identifies the subscribed topics as they were when an epoch was last answered.
#[derive(Clone, Copy)]
struct Basis {
    epoch: i32,
    /// The revision of the catalog at which `checksum` was last compared.
    revision: Revision,
    checksum: u32,
}

/// A share group, as described in the [module documentation](self).
pub(super) struct ShareGroup {
    epoch: i32,
    members: BTreeMap<Rc<str>, LiveShareMember>,
    /// The ids of the members that subscribe to each topic.
    subscribers: BTreeMap<String, BTreeSet<Rc<str>>>,
    basis: Option<Basis>,
    partitions: BTreeMap<TopicIdPartition, SharePartitionState>,
    /// The number of held records in each of the `partitions` that has some.
    held: BTreeMap<TopicIdPartition, u64>,
    charge: Charge,
}

impl ShareGroup {
    pub(super) fn new(charge: Charge) -> Self {
        let (members, subscribers, partitions, held) = Default::default();
        ShareGroup { epoch: 0, members, subscribers, basis: None, partitions, held, charge }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn partitions(&self) -> &BTreeMap<TopicIdPartition, SharePartitionState> {
        &self.partitions
    }

    /// Returns the partitions with held records, each with their number.
    pub(super) fn held(&self) -> impl Iterator<Item = (TopicIdPartition, u64)> {
        self.held.iter().map(|(partition, count)| (*partition, *count))
    }

    /// Returns the names of the topics to which a member subscribes.
    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.subscribers.keys().map(String::as_str)
    }

    /// Decides what a heartbeat of a member that joins or stays changes.
    pub(super) fn heartbeat(
        &self,
        request: &ShareHeartbeat,
        rules: MembershipRules,
        catalog: &dyn Catalog,
    ) -> Result<Vec<ShareChange>, CoordinatorError> {
        let known = self.members.get(request.member_id.as_str());
        match known {
            None if request.member_epoch != JOIN => return Err(CoordinatorError::UnknownMemberId),
            None if self.members.len() >= rules.members_max => return Err(CoordinatorError::GroupMaxSizeReached),
            Some(member) if !self.accepts(member, request.member_epoch) => {
                return Err(CoordinatorError::FencedMemberEpoch);
            }
            _ => {}
        }
        let before = known.map(|member| &member.stored);
        let after = updated(before, request, rules);
        let mut changes = Vec::new();
        if before.is_none_or(|before| before.topics != after.topics) || self.have_topics_changed(catalog) {
            changes.push(self.next_epoch());
        }
        if before != Some(&after) {
            changes.push(ShareChange::Member(request.member_id.clone(), Some(after)));
        }
        Ok(changes)
    }

    fn accepts(&self, member: &LiveShareMember, epoch: i32) -> bool {
        epoch == JOIN || member.epochs.map_or(epoch <= self.epoch, |(asked, told)| epoch == asked || epoch == told)
    }

    fn have_topics_changed(&self, catalog: &dyn Catalog) -> bool {
        let basis = self.basis.filter(|basis| basis.epoch == self.epoch && basis.revision != catalog.revision());
        basis.is_some_and(|basis| basis.checksum != self.checksum(catalog))
    }

    /// Returns a checksum of the ids and the numbers of partitions of the subscribed topics.
    fn checksum(&self, catalog: &dyn Catalog) -> u32 {
        self.topics().filter_map(|name| catalog.topic(name)).fold(0, |checksum, topic| {
            crc32c_append(crc32c_append(checksum, &topic.id.to_bytes()), &topic.partitions.to_be_bytes())
        })
    }

    /// Returns the change to the next epoch. The greatest one is followed by 1.
    fn next_epoch(&self) -> ShareChange {
        ShareChange::Epoch(Some(self.epoch.checked_add(1).unwrap_or(1)))
    }

    /// Answers a heartbeat whose changes have been replayed, and extends the member's session.
    pub(super) fn answer(&mut self, now: Tick, request: &ShareHeartbeat, catalog: &dyn Catalog) -> ShareHeartbeatReply {
        let (epoch, revision) = (self.epoch, catalog.revision());
        if self.basis.is_none_or(|basis| (basis.epoch, basis.revision) != (epoch, revision)) {
            self.basis = Some(Basis { epoch, revision, checksum: self.checksum(catalog) });
        }
        let member = self.members.get_mut(request.member_id.as_str()).expect("the heartbeat was accepted");
        member.deadline = now.plus_ms(member.stored.session_timeout_ms.into());
        let is_first = member.epochs.replace((request.member_epoch, epoch)).is_none();
        // Clients repeat their topics after an error, when they may have missed a reply.
        let is_news = is_first || request.member_epoch != epoch || request.topics.is_some();
        let assignment = is_news.then(|| self.assignment(&request.member_id, catalog));
        ShareHeartbeatReply { member_epoch: epoch, assignment }
    }

    fn assignment(&self, member_id: &str, catalog: &dyn Catalog) -> Vec<AssignedTopic> {
        let assign = |name: &String| {
            let (topic, subscribers) = (catalog.topic(name)?, &self.subscribers[name]);
            let rank = subscribers.range::<str, _>((Bound::Unbounded, Bound::Excluded(member_id))).count();
            let partitions = partitions_of(rank, subscribers.len(), topic.partitions);
            Some(AssignedTopic { id: topic.id, name: name.clone(), partitions })
        };
        self.members[member_id].stored.topics.iter().filter_map(assign).collect()
    }

    /// Decides about a member that leaves.
    pub(super) fn leave(&self, member_id: &str) -> Result<Vec<ShareChange>, CoordinatorError> {
        match self.members.contains_key(member_id) {
            true => Ok(vec![self.next_epoch(), ShareChange::Member(member_id.to_owned(), None)]),
            false => Err(CoordinatorError::UnknownMemberId),
        }
    }

    /// Decides to remove the members whose sessions have ended.
    pub(super) fn expire(&mut self, now: Tick) -> Vec<ShareChange> {
        let mut changes = vec![self.next_epoch()];
        for (member_id, member) in self.members.iter_mut().filter(|(_, member)| member.deadline <= now) {
            member.deadline = now.plus_ms(REMOVAL_RETRY_MS);
            changes.push(ShareChange::Member(member_id.to_string(), None));
        }
        if changes.len() > 1 { changes } else { Vec::new() }
    }

    /// Lets the sessions of all members begin at `now`.
    pub(super) fn restart_sessions(&mut self, now: Tick) {
        for member in self.members.values_mut() {
            member.deadline = now.plus_ms(member.stored.session_timeout_ms.into());
        }
    }

    /// Returns the time at which the first session ends.
    pub(super) fn next_deadline(&self) -> Option<Tick> {
        self.members.values().map(|member| member.deadline).min()
    }

    pub(super) fn describe(&self, catalog: &dyn Catalog) -> DescribedShareGroup {
        let describe = |(member_id, member): (&Rc<str>, &LiveShareMember)| DescribedShareMember {
            member_id: member_id.to_string(),
            epoch: member.epochs.map_or(self.epoch, |(_, told)| told),
            stored: member.stored.clone(),
            assignment: self.assignment(member_id, catalog),
        };
        DescribedShareGroup { epoch: self.epoch, members: self.members.iter().map(describe).collect() }
    }

    /// Returns the topics to which the members subscribe.
    pub(super) fn member_topics(&self) -> BTreeSet<String> {
        self.subscribers.keys().cloned().collect()
    }

    /// Returns the lag for the metrics. The start offsets take the place of committed offsets.
    pub(super) fn lag(&self, group_id: &str, readable: &Readable) -> GroupLag {
        let mut topics = BTreeMap::new();
        for (id, SharePartitionState { topic, progress, .. }) in &self.partitions {
            let log = readable.get(topic).and_then(|logs| logs.get(usize::try_from(id.partition.0).ok()?)?.as_ref());
            let Some((progress, log)) = progress.as_ref().zip(log) else { continue };
            let sum = topics.entry(topic).or_insert_with(|| TopicLag { topic: topic.clone(), committed: 0, lag: 0 });
            sum.committed = sum.committed.saturating_add(progress.start.0);
            sum.lag += progress.lag(Offset(log.start)..Offset(log.end));
        }
        GroupLag { group: group_id.to_owned(), members: self.members.len(), topics: topics.into_values().collect() }
    }

    /// Returns the memory that the group takes after `changes`, in bytes. No two of them may have
    /// the same key.
    pub(super) fn bytes_after(&self, changes: &[ShareChange]) -> u64 {
        changes.iter().fold(self.charge.bytes(), |bytes, change| match change {
            ShareChange::Epoch(_) => bytes,
            ShareChange::Member(id, after) => {
                let before = self.members.get(id.as_str()).map_or(0, |member| member_bytes(id, &member.stored));
                bytes + after.as_ref().map_or(0, |member| member_bytes(id, member)) - before
            }
            ShareChange::Partition(id, after) => {
                bytes + after.as_ref().map_or(0, partition_bytes) - self.partitions.get(id).map_or(0, partition_bytes)
            }
        })
    }

    /// Returns whether there is memory for `changes`.
    pub(super) fn has_space(&self, changes: &[ShareChange]) -> bool {
        self.charge.may_become(self.bytes_after(changes))
    }

    /// Applies a record of the log. The caller handles the tombstone of the group itself.
    pub(super) fn replay(&mut self, now: Tick, change: &ShareChange) {
        self.charge.set(self.bytes_after(std::slice::from_ref(change)));
        match change {
            ShareChange::Epoch(epoch) => self.epoch = epoch.unwrap_or(self.epoch),
            ShareChange::Member(member_id, stored) => self.replay_member(now, member_id, stored.as_ref()),
            ShareChange::Partition(id, stored) => self.replay_partition(*id, stored.as_ref()),
        }
    }

    fn replay_partition(&mut self, id: TopicIdPartition, stored: Option<&SharePartitionState>) {
        match stored {
            Some(state) => self.partitions.insert(id, state.clone()),
            None => self.partitions.remove(&id),
        };
        match stored.map_or(0, SharePartitionState::held_count) {
            0 => self.held.remove(&id),
            count => self.held.insert(id, count),
        };
    }

    fn replay_member(&mut self, now: Tick, member_id: &str, stored: Option<&ShareMember>) {
        let before = self.members.remove(member_id);
        for topic in before.iter().flat_map(|member| &member.stored.topics) {
            let subscribers = self.subscribers.get_mut(topic).expect("every subscription is listed");
            subscribers.remove(member_id);
            if subscribers.is_empty() {
                self.subscribers.remove(topic);
            }
        }
        let Some(stored) = stored else { return };
        let member_id: Rc<str> = Rc::from(member_id);
        for topic in &stored.topics {
            self.subscribers.entry(topic.clone()).or_default().insert(member_id.clone());
        }
        let (epochs, deadline) = (before.and_then(|it| it.epochs), now.plus_ms(stored.session_timeout_ms.into()));
        self.members.insert(member_id, LiveShareMember { stored: stored.clone(), epochs, deadline });
    }
}

/// Returns a member as it is after its heartbeat.
fn updated(before: Option<&ShareMember>, request: &ShareHeartbeat, rules: MembershipRules) -> ShareMember {
    let mut topics = request.topics.as_ref().or(before.map(|member| &member.topics)).cloned().unwrap_or_default();
    topics.sort_unstable();
    topics.dedup();
    ShareMember {
        client_id: request.client_id.clone(),
        client_host: request.client_host.clone(),
        rack: request.rack.clone().or_else(|| before?.rack.clone()),
        session_timeout_ms: rules.session_timeout_ms,
        topics,
    }
}
