//! Access to the groups of the whole broker from any shard, for the Kafka API and the admin HTTP
//! server.
//!
//! Each request is sent to the shard that leads the group's partition, with one message per shard.
//! If the request has to wait, for other members or for a commit, it waits on that shard. Dropping
//! the future of a request leaves the request parked. The next request of the same member replaces
//! it.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_model::{FormatLevel, PartitionId, Revision, ShardId, TopicIdPartition};
use ailurus_rt::{Lane, Sharded};
use ailurus_service::routing;
use ailurus_stm::{Now, Refuse};

use crate::error::CoordinatorError;
use crate::group::coordinator::GroupCoordinator;
use crate::group::driver::{GroupRuntime, ask_parked};
use crate::group::effects::{GroupEffects, ParkedReply};
use crate::group::offsets::lag::{GroupLag, Readable};
use crate::group::request::consumer::{
    ConsumerHeartbeat, ConsumerHeartbeatReply, DescribedConsumerGroup, GroupRefusal,
};
use crate::group::request::streams::{DescribedStreamsGroup, StreamsHeartbeat, StreamsHeartbeatReply};
use crate::group::request::{
    CommitRequest, FetchRequest, FetchedTopics, GroupOverview, GroupSummary, HeartbeatRequest, JoinReply, JoinRequest,
    LeaveReply, LeaveRequest, ListFilter, OffsetDeleteRequest, PartitionErrors, SyncReply, SyncRequest,
};
use crate::group::served::OffsetsPartition;
use crate::group::stm::GroupStm;
use crate::pattern::RegexPattern;

/// A handle to the groups of the whole broker. It can be copied freely and used on any shard.
#[derive(Clone, Copy)]
pub struct Groups {
    parts: Sharded<GroupCoordinator>,
}

/// The reply to ListGroups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListReply {
    /// Set if some groups are missing because their partitions are not loaded.
    pub error: Option<CoordinatorError>,
    /// The groups, ordered by group id.
    pub groups: Vec<GroupOverview>,
}

impl Groups {
    /// Starts the coordinator on every shard. Each shard loads the partitions that it leads, as
    /// soon as it leads them.
    pub fn start(cluster: Sharded<ClusterShard>) -> ailurus_rt::LocalBoxFuture<Self> {
        Box::pin(async move {
            let parts = Sharded::start(move |_| GroupCoordinator::new(cluster.local())).await;
            parts.map(Lane::Cluster, |part: &Rc<GroupCoordinator>| part.start()).await;
            parts.map(Lane::Cluster, move |_| routing::listen(parts)).await;
            Groups { parts }
        })
    }

    /// Returns the partitions of `__consumer_offsets` that this shard serves.
    pub fn partitions_here(self) -> Vec<OffsetsPartition> {
        let local = self.parts.local();
        let serving = local.runtimes().into_iter().filter(|runtime| runtime.check_serving().is_ok());
        serving.map(|runtime| OffsetsPartition { cluster: local.cluster().clone(), runtime }).collect()
    }

    /// Stops the coordinator and answers all parked requests with NOT_COORDINATOR. Must be called
    /// before the cluster is stopped.
    pub fn stop(self) -> ailurus_rt::LocalBoxFuture<()> {
        Box::pin(async move {
            self.parts.map_async(Lane::Cluster, |part: Rc<GroupCoordinator>| async move { part.close().await }).await;
            routing::stop(self.parts).await;
        })
    }

    pub(crate) fn parts(&self) -> Sharded<GroupCoordinator> {
        self.parts
    }

    /// Returns the partition of `__consumer_offsets` that stores this group, or `None` if the topic
    /// does not exist. The leader of the partition coordinates the group.
    pub fn partition_of(&self, group_id: &str) -> Option<TopicIdPartition> {
        self.parts.local().partition_of(group_id)
    }

    /// Handles JoinGroup. Waits for the other members.
    pub async fn join(&self, request: JoinRequest) -> JoinReply {
        let member_id = request.member_id.clone();
        let group_id = request.group_id.clone();
        let answer = self.on_runtime(&group_id, move |runtime| async move {
            let uuid = ailurus_rt::random_u128();
            ask_parked(&runtime, |stm, now, token, effects| stm.join(now, token, uuid, request, effects)).await
        });
        match answer.await {
            Ok(ParkedReply::Join(reply)) => reply,
            Ok(ParkedReply::Sync(_)) => unreachable!("a join is answered as a join"),
            Err(error) => JoinReply::refused(member_id, error),
        }
    }

    /// Handles SyncGroup. Waits for the leader's assignment.
    pub async fn sync(&self, request: SyncRequest) -> SyncReply {
        let group_id = request.group_id.clone();
        let answer = self.on_runtime(&group_id, move |runtime| async move {
            ask_parked(&runtime, |stm, now, token, effects| stm.sync(now, token, request, effects)).await
        });
        match answer.await {
            Ok(ParkedReply::Sync(reply)) => reply,
            Ok(ParkedReply::Join(_)) => unreachable!("a sync is answered as a sync"),
            Err(error) => SyncReply::refused(error),
        }
    }

    /// Handles Heartbeat.
    ///
    /// # Errors
    /// The error to return to the member.
    pub async fn heartbeat(&self, request: HeartbeatRequest) -> Result<(), CoordinatorError> {
        let group_id = request.group_id.clone();
        // Does not wait for a commit, because the reply to a heartbeat promises nothing durable.
        let heartbeat = move |runtime: Rc<GroupRuntime>| async move {
            runtime.carry_out(|stm, now, effects| stm.heartbeat(now, &request, effects))?
        };
        self.on_runtime(&group_id, heartbeat).await
    }

    /// Handles ConsumerGroupHeartbeat.
    ///
    /// # Errors
    /// The error to return to the member.
    pub async fn consumer_heartbeat(&self, request: ConsumerHeartbeat) -> Result<ConsumerHeartbeatReply, GroupRefusal> {
        let (group_id, known) = (request.group_id.clone(), self.known());
        let heartbeat = move |part: Rc<GroupCoordinator>, runtime: Rc<GroupRuntime>| async move {
            part.until_known(known).await?;
            if let Some(Err(refusal)) = request.regex.as_ref().map(|regex| check_level(part.cluster(), regex)) {
                return Ok(Err(refusal));
            }
            runtime.ask(|stm, now, effects| stm.consumer_heartbeat(now, request, effects)).await
        };
        self.on_part(&group_id, heartbeat).await?
    }

    /// Handles ConsumerGroupDescribe. The replies are in the order of the ids.
    pub async fn describe_consumers(
        &self,
        group_ids: Vec<String>,
    ) -> Vec<Result<DescribedConsumerGroup, CoordinatorError>> {
        let describe = |_: &GroupCoordinator, stm: &mut GroupStm, id: &String, _: Now, _: &mut GroupEffects| {
            stm.describe_consumers(id)
        };
        self.scatter(group_ids, |group_id| group_id, describe).await
    }

    /// Handles StreamsGroupHeartbeat. The caller must have checked that the cluster has format
    /// level 3.
    ///
    /// # Errors
    /// The error to return to the member.
    pub async fn streams_heartbeat(&self, request: StreamsHeartbeat) -> Result<StreamsHeartbeatReply, GroupRefusal> {
        let (group_id, known) = (request.group_id.clone(), self.known());
        let heartbeat = move |part: Rc<GroupCoordinator>, runtime: Rc<GroupRuntime>| async move {
            part.until_known(known).await?;
            runtime.ask(|stm, now, effects| stm.streams_heartbeat(now, request, effects)).await
        };
        self.on_part(&group_id, heartbeat).await?
    }

    /// Handles StreamsGroupDescribe. The replies are in the order of the ids.
    pub async fn describe_streams(
        &self,
        group_ids: Vec<String>,
    ) -> Vec<Result<DescribedStreamsGroup, CoordinatorError>> {
        let describe = |_: &GroupCoordinator, stm: &mut GroupStm, id: &String, _: Now, _: &mut GroupEffects| {
            stm.describe_streams(id)
        };
        self.scatter(group_ids, |group_id| group_id, describe).await
    }

    /// Handles LeaveGroup.
    pub async fn leave(&self, request: LeaveRequest) -> LeaveReply {
        let group_id = request.group_id.clone();
        let leave = move |runtime: Rc<GroupRuntime>| async move {
            runtime.ask(|stm, now, effects| stm.leave(now, request, effects)).await
        };
        let reply = self.on_runtime(&group_id, leave).await;
        reply.unwrap_or_else(|error| LeaveReply { error: Some(error), members: Vec::new() })
    }

    /// Handles OffsetCommit. The caller must have removed topics and partitions that do not exist.
    pub async fn commit(&self, mut request: CommitRequest) -> PartitionErrors {
        let mut refused: PartitionErrors = Vec::with_capacity(request.topics.len());
        for (topic, partitions) in &request.topics {
            refused.push((topic.clone(), partitions.iter().map(|partition| (partition.partition, None)).collect()));
        }
        let group_id = request.group_id.clone();
        let checked_at = self.note_topics(&mut request);
        let commit = move |part: Rc<GroupCoordinator>, runtime: Rc<GroupRuntime>| async move {
            part.until_commit(checked_at).await?;
            part.forget_missing_topics(&mut request);
            runtime.ask(|stm, now, effects| stm.commit(now, request, effects)).await
        };
        self.on_part(&group_id, commit).await.unwrap_or_else(|error| {
            refused.refuse(error);
            refused
        })
    }

    /// Handles OffsetFetch for several groups. The replies are in the order of the requests.
    pub async fn fetch(&self, requests: Vec<FetchRequest>) -> Vec<Result<FetchedTopics, CoordinatorError>> {
        let fetch =
            |part: &GroupCoordinator, stm: &mut GroupStm, request: &FetchRequest, _: Now, _: &mut GroupEffects| {
                stm.fetch(request, |name, id| part.is_there(name, id))
            };
        self.scatter(requests, |request| &request.group_id, fetch).await
    }

    /// Returns the revision of the cluster's state on this shard.
    fn known(&self) -> Revision {
        self.parts.local().cluster().state().revision()
    }

    /// Returns the coordinator on this shard.
    pub(crate) fn here(&self) -> Rc<GroupCoordinator> {
        self.parts.local()
    }

    /// Enters the ids of the topics in the request, as known to this shard. Returns the revision of
    /// the state that they are from.
    pub(crate) fn note_topics(&self, request: &mut CommitRequest) -> Revision {
        let part = self.parts.local();
        let state = part.cluster().state();
        let id_of = |name: &String| Some((name.clone(), Some(state.topic(name)?.id)));
        request.topic_ids = request.topics.iter().filter_map(|(name, _)| id_of(name)).collect();
        state.revision()
    }

    /// Handles OffsetDelete.
    ///
    /// # Errors
    /// The error for the whole request.
    pub async fn delete_offsets(&self, request: OffsetDeleteRequest) -> Result<PartitionErrors, CoordinatorError> {
        let group_id = request.group_id.clone();
        let delete = move |runtime: Rc<GroupRuntime>| async move {
            runtime.ask(|stm, now, effects| stm.delete_offsets(now, request, effects)).await?
        };
        self.on_runtime(&group_id, delete).await
    }

    /// Handles DeleteGroups. The replies are in the order of the ids.
    pub async fn delete(&self, group_ids: Vec<String>) -> Vec<Result<(), CoordinatorError>> {
        let delete = |_: &GroupCoordinator, stm: &mut GroupStm, id: &String, now: Now, effects: &mut GroupEffects| {
            stm.delete(now, id, effects)
        };
        self.scatter(group_ids, |group_id| group_id, delete).await
    }

    /// Handles DescribeGroups. The replies are in the order of the ids.
    pub async fn describe(&self, group_ids: Vec<String>) -> Vec<GroupSummary> {
        let describe =
            |_: &GroupCoordinator, stm: &mut GroupStm, id: &String, _: Now, _: &mut GroupEffects| Ok(stm.describe(id));
        let described = self.scatter(group_ids.clone(), |group_id| group_id, describe).await;
        let described = described.into_iter().zip(group_ids);
        described.map(|(group, id)| group.unwrap_or_else(|error| GroupSummary::refused(id, error))).collect()
    }

    /// Handles ListGroups for the groups of all shards.
    pub async fn list(&self, filter: ListFilter) -> ListReply {
        let list = move |part: &Rc<GroupCoordinator>| listed(part, &filter);
        reply(self.parts.map(Lane::Kafka, list).await.into_iter().flatten())
    }

    /// Handles ListGroups for the groups of this shard.
    pub fn list_here(&self, filter: &ListFilter) -> ListReply {
        reply(listed(&self.parts.local(), filter).into_iter())
    }

    /// Returns the number of bytes that were read from the log to load the partitions that this
    /// shard currently serves.
    pub fn loaded_bytes(&self) -> u64 {
        self.parts.local().runtimes().iter().map(|runtime| runtime.loaded_bytes()).sum()
    }

    /// Returns the lag of the groups of this shard.
    pub async fn lag_here(&self, readable: &Readable) -> Vec<GroupLag> {
        self.of_each_group(|stm, group| stm.lag(group, readable)).await
    }

    /// Returns the groups of this shard whose members read or wait for topics, with these topics.
    pub async fn member_topics_here(&self) -> Vec<(String, BTreeSet<String>)> {
        let topics = |stm: &GroupStm, group: &str| stm.member_topics(group).filter(|topics| !topics.is_empty());
        self.of_each_group(|stm, group| topics(stm, group).map(|topics| (group.to_owned(), topics))).await
    }

    async fn of_each_group<T>(&self, read: impl Fn(&GroupStm, &str) -> Option<T>) -> Vec<T> {
        let mut all = Vec::new();
        for runtime in self.parts.local().runtimes() {
            // Partitions that are loading, or that another broker leads, are omitted.
            for group in runtime.look(GroupStm::group_ids).unwrap_or_default() {
                all.extend(runtime.look(|stm| read(stm, &group)).ok().flatten());
                ailurus_rt::yield_if_needed().await;
            }
        }
        all
    }

    /// Returns the group's partition, with the shard that owns it.
    fn place_of(&self, group_id: &str) -> Result<(ShardId, PartitionId), CoordinatorError> {
        let part = self.parts.local();
        let partition = part.partition_of(group_id).ok_or(CoordinatorError::CoordinatorNotAvailable)?;
        let shard = part.cluster().shard_of(partition).ok_or(CoordinatorError::NotCoordinator)?;
        Ok((shard, partition.partition))
    }

    /// Runs `ask` with the runtime of the group's partition, on the shard that owns it.
    async fn on_runtime<R, F>(
        &self,
        group_id: &str,
        ask: impl FnOnce(Rc<GroupRuntime>) -> F + Send + 'static,
    ) -> Result<R, CoordinatorError>
    where
        R: Send + 'static,
        F: Future<Output = Result<R, CoordinatorError>> + 'static,
    {
        self.on_part(group_id, |_, runtime| ask(runtime)).await
    }

    /// Runs `ask` with the runtime of the group's partition and the coordinator of the shard that
    /// owns it.
    pub(crate) async fn on_part<R, F>(
        &self,
        group_id: &str,
        ask: impl FnOnce(Rc<GroupCoordinator>, Rc<GroupRuntime>) -> F + Send + 'static,
    ) -> Result<R, CoordinatorError>
    where
        R: Send + 'static,
        F: Future<Output = Result<R, CoordinatorError>> + 'static,
    {
        let (shard, id) = self.place_of(group_id)?;
        let ask = move |part: Rc<GroupCoordinator>| async move {
            let runtime = part.runtime(id).ok_or(CoordinatorError::NotCoordinator)?;
            ask(part, runtime).await
        };
        self.parts.on_async(shard, Lane::Kafka, ask).await
    }

    /// Runs `verb` for each item on the state machine of the item's group. Sends one message per
    /// shard and does not wait between items. The replies are in the order of the items.
    async fn scatter<T, R>(
        &self,
        items: Vec<T>,
        group_of: impl Fn(&T) -> &String,
        verb: impl Fn(&GroupCoordinator, &mut GroupStm, &T, Now, &mut GroupEffects) -> Result<R, CoordinatorError>
        + Copy
        + Send
        + 'static,
    ) -> Vec<Result<R, CoordinatorError>>
    where
        T: Send + 'static,
        R: Send + 'static,
    {
        let mut answers: Vec<Option<Result<R, CoordinatorError>>> = items.iter().map(|_| None).collect();
        let mut owned = Vec::with_capacity(items.len());
        for (at, item) in items.into_iter().enumerate() {
            match self.place_of(group_of(&item)) {
                Ok((shard, id)) => owned.push((shard, at, (id, item))),
                Err(error) => answers[at] = Some(Err(error)),
            }
        }
        let known = self.known();
        let ask = move |part, items| ask_all(part, known, items, verb);
        for (places, call) in self.parts.on_owners(Lane::Kafka, owned, ask) {
            for (at, answer) in places.into_iter().zip(call.await) {
                answers[at] = Some(answer);
            }
        }
        answers.into_iter().map(|answer| answer.expect("every item was asked for")).collect()
    }
}

/// Returns the groups that match `filter`, or the error, for each runtime of a shard.
fn listed(part: &GroupCoordinator, filter: &ListFilter) -> Vec<Result<Vec<GroupOverview>, CoordinatorError>> {
    part.runtimes().iter().map(|runtime| runtime.look(|stm: &GroupStm| stm.list(filter))).collect()
}

fn reply(listed: impl Iterator<Item = Result<Vec<GroupOverview>, CoordinatorError>>) -> ListReply {
    let mut reply = ListReply { error: None, groups: Vec::new() };
    for listed in listed {
        match listed {
            Ok(groups) => reply.groups.extend(groups),
            // Another broker leads this partition and lists its groups.
            Err(CoordinatorError::NotCoordinator) => {}
            Err(error) => reply.error = Some(error),
        }
    }
    reply.groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
    reply
}

/// Runs all operations first, then waits for all commits, so that many groups of a partition share
/// a flush. Before that, waits until this shard has applied the cluster's state up to `known`, the
/// revision of the calling shard.
async fn ask_all<T, R>(
    part: Rc<GroupCoordinator>,
    known: Revision,
    items: Vec<(PartitionId, T)>,
    verb: impl Fn(&GroupCoordinator, &mut GroupStm, &T, Now, &mut GroupEffects) -> Result<R, CoordinatorError>,
) -> Vec<Result<R, CoordinatorError>> {
    if let Err(error) = part.until_known(known).await {
        return items.iter().map(|_| Err(error)).collect();
    }
    let mut asked = Vec::with_capacity(items.len());
    for (id, item) in items {
        let runtime = part.runtime(id);
        let answer = match &runtime {
            Some(runtime) => runtime.carry_out(|stm, now, effects| verb(&part, stm, &item, now, effects)).flatten(),
            None => Err(CoordinatorError::NotCoordinator),
        };
        asked.push((id, runtime, answer));
    }
    let mut answers = Vec::with_capacity(asked.len());
    let mut confirmed = BTreeSet::new();
    for (id, runtime, mut answer) in asked {
        if let Some(runtime) = runtime {
            runtime.until_acked(&mut answer).await;
            // A coordinator that was replaced without knowing it would return old offsets.
            if confirmed.contains(&id) || runtime.confirm_leadership().await {
                confirmed.insert(id);
            } else {
                answer = Err(CoordinatorError::NotCoordinator);
            }
        }
        answers.push(answer);
    }
    answers
}

/// Checks that all brokers of the cluster's format level read `regex` alike. The group itself
/// refuses an expression that is malformed.
fn check_level(cluster: &ClusterShard, regex: &str) -> Result<(), GroupRefusal> {
    let level = cluster.state().format_level();
    if level >= FormatLevel::SECOND {
        return Ok(());
    }
    let Err(why) = level.allows(RegexPattern::level_to_store(regex), "this regular expression") else { return Ok(()) };
    let refusal = GroupRefusal::new(CoordinatorError::InvalidRegularExpression, why);
    RegexPattern::compile(regex, cluster.settings().max_regex_bytes as usize).map_or(Ok(()), |_| Err(refusal))
}
