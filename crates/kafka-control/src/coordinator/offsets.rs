//! Handles OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete. This module checks the
//! client's rights, and which partitions exist. The group coordinator does everything else.

use ailurus_cluster::ClusterShard;
use ailurus_coordinator::transaction::{AddMode, ProducerIdAndEpoch, TransactionVersion, TransactionalCommit};
use ailurus_coordinator::{
    CommitPartition, CommitRequest, CoordinatorError, FetchRequest, FetchedPartition, FetchedTopics,
    OffsetDeleteRequest, PartitionErrors,
};
use ailurus_model::TopicId;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::{ErrorCode, Str};
use ailurus_wire::{offset_commit, offset_delete, offset_fetch, txn_offset_commit};

use ailurus_kafka::errors;
use ailurus_kafka::request::duplicates::{distinct, once};
use ailurus_kafka::request::{RequestContext, enqueued};
use ailurus_kafka::routing::partitions;

/// The first version of TxnOffsetCommit whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_VERSION_MIN: i16 = 4;
/// The first version of TxnOffsetCommit that adds the group's partition to the transaction.
const ADDS_VERSION_MIN: i16 = 5;
/// The first version of TxnOffsetCommit that has topic ids, and whose clients know
/// STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND (KIP-1319).
const IDS_VERSION_MIN: i16 = 6;

/// The answers for the partitions of a request, in its order. Partitions that are denied or do
/// not exist already have their error. The others are `None` until the coordinator has answered.
struct Answers(ByPartition<Option<ErrorCode>>);

/// A value for each partition of some topics.
type ByPartition<T> = Vec<(Str, Vec<(i32, T)>)>;

impl Answers {
    /// Enters the errors of the partitions that are denied or do not exist. `right` is the result
    /// of the checks that concern the whole request.
    fn new<'a>(
        request: &RequestContext,
        right: Result<(), ErrorCode>,
        topics: impl Iterator<Item = (&'a Str, Vec<i32>)>,
    ) -> Self {
        let topic = |(topic, partitions): (&'a Str, Vec<i32>)| {
            let right = right.and_then(|()| check_topic(request, Operation::Read, topic));
            let error = |partition| right.and_then(|()| partitions::find(request.cluster(), topic, partition)).err();
            (topic.clone(), partitions.into_iter().map(|partition| (partition, error(partition))).collect())
        };
        Answers(topics.map(topic).collect())
    }

    fn errors(&self) -> impl Iterator<Item = Option<ErrorCode>> {
        self.0.iter().flat_map(|(_, partitions)| partitions).map(|(_, error)| *error)
    }

    fn is_known(&self, topic: usize, partition: usize) -> bool {
        self.0[topic].1[partition].1.is_none()
    }

    /// Enters an error for all partitions of the topic at this position.
    fn refuse(&mut self, topic: usize, error: ErrorCode) {
        self.0[topic].1.iter_mut().for_each(|(_, answer)| *answer = Some(error));
    }

    /// Fills in the coordinator's answers, which have the same order.
    fn filled(self, answers: PartitionErrors) -> ByPartition<ErrorCode> {
        let mut answers =
            answers.into_iter().flat_map(|(_, partitions)| partitions).map(|(_, error)| errors::of_group(error));
        let mut fill = |(partition, error): (i32, Option<ErrorCode>)| match error {
            Some(error) => (partition, error),
            None => (partition, answers.next().expect("the coordinator answers for each partition")),
        };
        let topic = |(topic, partitions): (Str, Vec<_>)| (topic, partitions.into_iter().map(&mut fill).collect());
        self.0.into_iter().map(topic).collect()
    }

    /// Fills in the same error for all partitions that have no answer yet.
    fn all(self, error: ErrorCode) -> ByPartition<ErrorCode> {
        let fill = |(partition, known): (i32, Option<ErrorCode>)| (partition, known.unwrap_or(error));
        self.0.into_iter().map(|(topic, partitions)| (topic, partitions.into_iter().map(fill).collect())).collect()
    }
}

/// Checks a right on a topic. The empty name, which stands for an unknown id, needs none.
fn check_topic(request: &RequestContext, operation: Operation, name: &str) -> Result<(), ErrorCode> {
    if name.is_empty() { Ok(()) } else { request.check_topic(operation, name) }
}

pub(crate) async fn offset_commit(
    request: &mut RequestContext,
    body: offset_commit::OffsetCommitRequest,
) -> offset_commit::OffsetCommitResponse {
    let ids: Vec<TopicId> = body.topics.iter().map(|topic| topic.topic_id).collect();
    let right = request.check_group(Operation::Read, &body.group_id);
    let offsets = |topic: &offset_commit::OffsetCommitRequestTopic| {
        (topic.name.clone(), topic.partitions.iter().map(commit_partition).collect())
    };
    let topics = body.topics.iter().map(offsets).collect();
    let (answers, topics) = match request.version() {
        ..10 => accepted(request, right, topics).await,
        _ => accepted_by_id(request, right, &ids, topics).await,
    };
    let nothing_known = topics.iter().all(|(_, partitions)| partitions.is_empty());
    let commit = CommitRequest {
        group_id: body.group_id.to_string(),
        generation: body.generation_id_or_member_epoch,
        member_id: body.member_id.to_string(),
        instance_id: body.group_instance_id.as_ref().map(Str::to_string),
        predates_epochs: request.version() < 9,
        retention_ms: (body.retention_time_ms >= 0).then_some(body.retention_time_ms),
        topics,
        ..CommitRequest::default()
    };
    drop(body);
    // A commit may wait for the disk. Its copy of the offsets must not take memory that other
    // requests need to be decoded.
    request.let_go_of_decoded();
    let results = if nothing_known { Vec::new() } else { store_commit(request, commit).await };
    let too_large =
        |(_, error): &(i32, Option<CoordinatorError>)| *error == Some(CoordinatorError::InvalidCommitOffsetSize);
    if results.iter().flat_map(|(_, partitions)| partitions).any(too_large) {
        request.log_refusal("cannot commit offsets: the memory for groups is used up, or the request is too large");
    }
    let partition =
        |(partition_index, error_code)| offset_commit::OffsetCommitResponsePartition { partition_index, error_code };
    let topic = |((name, partitions), topic_id): ((Str, Vec<_>), _)| offset_commit::OffsetCommitResponseTopic {
        name,
        topic_id,
        partitions: partitions.into_iter().map(partition).collect(),
    };
    offset_commit::OffsetCommitResponse {
        topics: answers.filled(results).into_iter().zip(ids).map(topic).collect(),
        ..Default::default()
    }
}

/// Stores the offsets, unless a service objects. The client is then told that the group has
/// members.
async fn store_commit(request: &mut RequestContext, commit: CommitRequest) -> PartitionErrors {
    let groups = request.groups();
    if commit.generation < 0
        && let Err(reason) = check_with_services(request, &commit).await
    {
        request.log_refusal(format!("cannot commit offsets: {reason}"));
        let refused = |commit: &CommitPartition| (commit.partition, Some(CoordinatorError::UnknownMemberId));
        return commit.topics.into_iter().map(|(name, all)| (name, all.iter().map(refused).collect())).collect();
    }
    enqueued(request, groups.commit(commit)).await
}

async fn check_with_services(request: &RequestContext, commit: &CommitRequest) -> Result<(), &'static str> {
    for service in request.shard().services().iter() {
        let mut topics = commit.topics.iter().filter(|(_, all)| !all.is_empty()).map(|(name, _)| name.as_str());
        if let Some(check) = service.commit_check(&commit.group_id, &mut topics) {
            check.await?;
        }
    }
    Ok(())
}

fn exists(cluster: &ClusterShard, id: TopicId) -> bool {
    cluster.state().topic_by_id(id).is_some()
}

/// Returns the name of a topic, or an empty name if the topic does not exist.
fn name_of(cluster: &ClusterShard, id: TopicId) -> Str {
    cluster.state().topic_by_id(id).map(|topic| Str::from(&*topic.name)).unwrap_or_default()
}

/// Catches up with the controller if a topic is unknown. It may just have been created through
/// another broker.
async fn learn_of(cluster: &ClusterShard, ids: &[TopicId]) {
    if !ids.iter().all(|id| exists(cluster, *id)) {
        cluster.catch_up().await;
    }
}

fn commit_partition(partition: &offset_commit::OffsetCommitRequestPartition) -> CommitPartition {
    CommitPartition {
        partition: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: partition.committed_metadata.as_ref().map(Str::to_string).unwrap_or_default(),
    }
}

fn txn_commit_partition(partition: &txn_offset_commit::TxnOffsetCommitRequestPartition) -> CommitPartition {
    CommitPartition {
        partition: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: partition.committed_metadata.as_ref().map(Str::to_string).unwrap_or_default(),
    }
}

pub(crate) async fn txn_offset_commit(
    request: &mut RequestContext,
    body: txn_offset_commit::TxnOffsetCommitRequest,
) -> txn_offset_commit::TxnOffsetCommitResponse {
    let partitions = |topic: &txn_offset_commit::TxnOffsetCommitRequestTopic| {
        (topic.name.clone(), topic.partitions.iter().map(txn_commit_partition).collect())
    };
    let right = request.check_transactional_id(Operation::Write, &body.transactional_id);
    let right = right.and_then(|()| request.check_group(Operation::Read, &body.group_id));
    let producer = ProducerIdAndEpoch { id: body.producer_id, epoch: body.producer_epoch };
    // The coordinator is asked first, because no await may follow the lookup of the topics.
    let ownership = match right {
        Ok(()) => request.check_transactional_producer(&body.transactional_id, producer).await,
        Err(_) => Ok(()),
    };
    let ids: Vec<TopicId> = body.topics.iter().map(|topic| topic.topic_id).collect();
    let topics = body.topics.iter().map(partitions).collect();
    let (answers, topics) = match request.version() {
        ..IDS_VERSION_MIN => accepted(request, right, topics).await,
        _ => accepted_by_id(request, right, &ids, topics).await,
    };
    if right.is_err() || answers.errors().all(|error| error.is_some()) {
        return txn_response(answers.filled(Vec::new()), ids);
    }
    let offsets = CommitRequest {
        group_id: body.group_id.to_string(),
        generation: body.generation_id,
        member_id: body.member_id.to_string(),
        instance_id: body.group_instance_id.as_ref().map(Str::to_string),
        topics,
        ..CommitRequest::default()
    };
    let how =
        if request.version() >= ADDS_VERSION_MIN { AddMode::Add(TransactionVersion::Two) } else { AddMode::Verify };
    let commit = TransactionalCommit { id: body.transactional_id.to_string(), producer, how, offsets };
    let committed = match ownership {
        Ok(()) => request.transactions().commit_offsets(commit, request.connected_at()).await,
        Err(error) => Err(error),
    };
    let results = match committed {
        Ok(results) if request.version() < IDS_VERSION_MIN && body.generation_id >= 0 => {
            answers.filled(with_old_member_errors(results))
        }
        Ok(results) => answers.filled(results),
        Err(error) => {
            request.note_transaction_refusal(error);
            answers.all(errors::of_transactional_commit(error, request.version() >= ABORTABLE_VERSION_MIN))
        }
    };
    txn_response(results, ids)
}

/// Replaces the errors of a member that are fatal to producers before [`IDS_VERSION_MIN`].
fn with_old_member_errors(mut results: PartitionErrors) -> PartitionErrors {
    for (_, error) in results.iter_mut().flat_map(|(_, partitions)| partitions) {
        if matches!(error, Some(CoordinatorError::StaleMemberEpoch | CoordinatorError::GroupIdNotFound)) {
            *error = Some(CoordinatorError::IllegalGeneration);
        }
    }
    results
}

fn txn_response(results: ByPartition<ErrorCode>, ids: Vec<TopicId>) -> txn_offset_commit::TxnOffsetCommitResponse {
    let partition = |(partition_index, error_code)| txn_offset_commit::TxnOffsetCommitResponsePartition {
        partition_index,
        error_code,
    };
    let topic = |((name, partitions), topic_id): ((Str, Vec<_>), _)| txn_offset_commit::TxnOffsetCommitResponseTopic {
        name,
        topic_id,
        partitions: partitions.into_iter().map(partition).collect(),
    };
    txn_offset_commit::TxnOffsetCommitResponse {
        topics: results.into_iter().zip(ids).map(topic).collect(),
        ..Default::default()
    }
}

/// Returns the answers for the partitions that are denied or do not exist, and the offsets of the
/// others. See [`Answers::new`] for `right`.
async fn accepted(
    request: &RequestContext,
    right: Result<(), ErrorCode>,
    topics: Vec<(Str, Vec<CommitPartition>)>,
) -> (Answers, Vec<(String, Vec<CommitPartition>)>) {
    let numbers = |offsets: &[CommitPartition]| offsets.iter().map(|offset| offset.partition).collect();
    let look_up = || Answers::new(request, right, topics.iter().map(|(name, offsets)| (name, numbers(offsets))));
    let mut answers = look_up();
    // A partition may just have been created through another broker.
    if answers.errors().any(|error| error == Some(ErrorCode::UnknownTopicOrPartition)) {
        request.cluster().catch_up().await;
        answers = look_up();
    }
    let known = |(place, (name, offsets)): (usize, (Str, Vec<CommitPartition>))| {
        let known = offsets.into_iter().enumerate().filter(|(partition, _)| answers.is_known(place, *partition));
        (name.to_string(), known.map(|(_, offset)| offset).collect())
    };
    let topics = topics.into_iter().enumerate().map(known).collect();
    (answers, topics)
}

/// Like [`accepted`], for `topics` that the request names by these `ids`.
async fn accepted_by_id(
    request: &RequestContext,
    right: Result<(), ErrorCode>,
    ids: &[TopicId],
    topics: Vec<(Str, Vec<CommitPartition>)>,
) -> (Answers, Vec<(String, Vec<CommitPartition>)>) {
    let cluster = request.cluster();
    if right.is_ok() {
        learn_of(cluster, ids).await;
    }
    let topics = topics.into_iter().zip(ids).map(|((_, offsets), id)| (name_of(cluster, *id), offsets)).collect();
    let (mut answers, mut topics) = accepted(request, right, topics).await;
    // A topic may also have been replaced while its partitions were looked up.
    for (place, _) in ids.iter().enumerate().filter(|(_, id)| right.is_ok() && !exists(cluster, **id)) {
        answers.refuse(place, ErrorCode::UnknownTopicId);
        topics[place].1.clear();
    }
    (answers, topics)
}

pub(crate) async fn offset_fetch(
    request: &mut RequestContext,
    body: offset_fetch::OffsetFetchRequest,
) -> offset_fetch::OffsetFetchResponse {
    if request.version() >= 8 {
        return fetch_groups(request, body).await;
    }
    let topics = body.topics.map(|topics| named(topics.into_iter().map(|topic| (topic.name, topic.partition_indexes))));
    let (is_named, asked) = (topics.is_some(), topics.clone().unwrap_or_default());
    let fetch = FetchRequest {
        group_id: body.group_id.to_string(),
        member_id: String::new(),
        member_epoch: -1,
        require_stable: body.require_stable,
        topics,
    };
    let fetched = match request.check_group(Operation::Describe, &body.group_id) {
        Ok(()) => request.groups().fetch(vec![fetch]).await.pop().expect("one group was asked for").map_err(Into::into),
        Err(denial) => Err(denial),
    };
    let error_code = fetched.as_ref().err().copied().unwrap_or(ErrorCode::None);
    // Versions 0 and 1 have no error code for the whole response, so each partition carries it.
    let fetched = fetched.map_or_else(|_| nowhere(asked, error_code), |fetched| shown(request, fetched, is_named));
    let partition = |partition: FetchedPartition, error_code| offset_fetch::OffsetFetchResponsePartition {
        partition_index: partition.partition,
        committed_offset: partition.offset,
        committed_leader_epoch: partition.leader_epoch,
        metadata: Some(partition.metadata.into()),
        error_code: if partition.is_unstable { ErrorCode::UnstableOffsetCommit } else { error_code },
    };
    let topic = |ShownTopic { name, partitions, error_code }| offset_fetch::OffsetFetchResponseTopic {
        name: name.into(),
        partitions: partitions.into_iter().map(|fetched| partition(fetched, error_code)).collect(),
    };
    offset_fetch::OffsetFetchResponse {
        topics: fetched.into_iter().map(topic).collect(),
        error_code,
        ..Default::default()
    }
}

/// Returns the requested partitions, each once. Otherwise a short request could cause a response of
/// a thousand times its size.
fn named(topics: impl Iterator<Item = (Str, Vec<i32>)>) -> Vec<(String, Vec<i32>)> {
    distinct(topics).into_iter().map(|(name, indexes)| (name.to_string(), indexes)).collect()
}

/// The offsets of a topic as the client may see them.
struct ShownTopic {
    name: String,
    partitions: Vec<FetchedPartition>,
    /// The error of all partitions.
    error_code: ErrorCode,
}

impl ShownTopic {
    fn refused(name: String, partitions: impl IntoIterator<Item = i32>, error_code: ErrorCode) -> Self {
        ShownTopic { name, partitions: partitions.into_iter().map(FetchedPartition::missing).collect(), error_code }
    }
}

/// Returns the requested partitions without offsets.
fn nowhere(asked: Vec<(String, Vec<i32>)>, error_code: ErrorCode) -> Vec<ShownTopic> {
    asked.into_iter().map(|(name, partitions)| ShownTopic::refused(name, partitions, error_code)).collect()
}

/// Removes the offsets of the topics that the client may not describe. Such a topic gets an error
/// and keeps its place if the client has named it. Otherwise it is left out.
fn shown(request: &RequestContext, mut fetched: FetchedTopics, is_named: bool) -> Vec<ShownTopic> {
    if !is_named {
        request.retain_visible(ResourceType::Topic, &mut fetched, |(name, _)| name);
    }
    let check = |name: &str| if is_named { check_topic(request, Operation::Describe, name) } else { Ok(()) };
    let topic = |(name, partitions): (String, Vec<FetchedPartition>)| match check(&name) {
        Ok(()) => ShownTopic { name, partitions, error_code: ErrorCode::None },
        Err(denial) => ShownTopic::refused(name, partitions.iter().map(|it| it.partition), denial),
    };
    fetched.into_iter().map(topic).collect()
}

async fn fetch_groups(
    request: &mut RequestContext,
    body: offset_fetch::OffsetFetchRequest,
) -> offset_fetch::OffsetFetchResponse {
    let (cluster, has_ids) = (request.cluster(), request.version() >= 10);
    let mut groups = once(body.groups, |group| group.group_id.clone());
    let denied = request.take_denied(Operation::Describe, ResourceType::Group, &mut groups, |group| &group.group_id);
    if has_ids {
        let mut topics: Vec<_> = groups.iter_mut().flat_map(|group| group.topics.iter_mut().flatten()).collect();
        learn_of(cluster, &Vec::from_iter(topics.iter().map(|topic| topic.topic_id))).await;
        topics.iter_mut().for_each(|topic| topic.name = name_of(cluster, topic.topic_id));
    }
    let fetch = |group: &offset_fetch::OffsetFetchRequestGroup| FetchRequest {
        group_id: group.group_id.to_string(),
        member_id: group.member_id.as_ref().map(Str::to_string).unwrap_or_default(),
        member_epoch: group.member_epoch,
        require_stable: body.require_stable,
        topics: group
            .topics
            .as_ref()
            .map(|topics| named(topics.iter().map(|topic| (topic.name.clone(), topic.partition_indexes.clone())))),
    };
    let fetched = request.groups().fetch(groups.iter().map(fetch).collect()).await;
    let group = |(group, fetched): (offset_fetch::OffsetFetchRequestGroup, Result<FetchedTopics, CoordinatorError>)| {
        let error_code = errors::of_group(fetched.as_ref().err().copied());
        let topics = shown(request, fetched.unwrap_or_default(), group.topics.is_some()).into_iter().map(fetched_topic);
        let topics = if has_ids { with_ids(cluster, topics, group.topics) } else { topics.collect() };
        offset_fetch::OffsetFetchResponseGroup { group_id: group.group_id, topics, error_code }
    };
    let denied = denied.into_iter().map(|group| offset_fetch::OffsetFetchResponseGroup {
        group_id: group.group_id,
        topics: Vec::new(),
        error_code: ErrorCode::GroupAuthorizationFailed,
    });
    let groups = groups.into_iter().zip(fetched).map(group).chain(denied).collect();
    offset_fetch::OffsetFetchResponse { groups, ..Default::default() }
}

fn fetched_topic(ShownTopic { name, partitions, error_code }: ShownTopic) -> offset_fetch::OffsetFetchResponseTopics {
    let partition = |partition: FetchedPartition| offset_fetch::OffsetFetchResponsePartitions {
        partition_index: partition.partition,
        committed_offset: partition.offset,
        committed_leader_epoch: partition.leader_epoch,
        metadata: Some(partition.metadata.into()),
        error_code: if partition.is_unstable { ErrorCode::UnstableOffsetCommit } else { error_code },
    };
    let partitions = partitions.into_iter().map(partition).collect();
    offset_fetch::OffsetFetchResponseTopics { name: name.into(), partitions, ..Default::default() }
}

/// Adds the ids to fetched topics (v10+). These are in the order of the `asked` topics, if there
/// are any. An asked topic that does not exist, or no longer does, gets an error instead of
/// offsets.
fn with_ids(
    cluster: &ClusterShard,
    fetched: impl Iterator<Item = offset_fetch::OffsetFetchResponseTopics>,
    asked: Option<Vec<offset_fetch::OffsetFetchRequestTopics>>,
) -> Vec<offset_fetch::OffsetFetchResponseTopics> {
    use offset_fetch::{OffsetFetchRequestTopics as Asked, OffsetFetchResponseTopics as Topic};
    let Some(asked) = asked else {
        let with_id = |topic: Topic| Some(Topic { topic_id: cluster.state().topic(&topic.name)?.id, ..topic });
        return fetched.filter_map(with_id).collect();
    };
    let unknown = |partition_index| offset_fetch::OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        metadata: Some(Str::new()),
        error_code: ErrorCode::UnknownTopicId,
        ..Default::default()
    };
    let with_id = |(topic, Asked { topic_id, name, partition_indexes }): (Topic, Asked)| match !name.is_empty()
        && exists(cluster, topic_id)
    {
        true => Topic { topic_id, ..topic },
        false => Topic { topic_id, name, partitions: partition_indexes.into_iter().map(unknown).collect() },
    };
    fetched.zip(asked).map(with_id).collect()
}

pub(crate) async fn offset_delete(
    request: &mut RequestContext,
    body: offset_delete::OffsetDeleteRequest,
) -> offset_delete::OffsetDeleteResponse {
    if let Err(error_code) = request.check_group(Operation::Delete, &body.group_id) {
        return offset_delete::OffsetDeleteResponse { error_code, ..Default::default() };
    }
    let indexes = |topic: &offset_delete::OffsetDeleteRequestTopic| -> Vec<i32> {
        topic.partitions.iter().map(|partition| partition.partition_index).collect()
    };
    let answers = Answers::new(request, Ok(()), body.topics.iter().map(|topic| (&topic.name, indexes(topic))));
    let mut topics = Vec::new();
    for (place, topic) in body.topics.iter().enumerate() {
        let known = indexes(topic).into_iter().enumerate().filter(|(partition, _)| answers.is_known(place, *partition));
        topics.push((topic.name.to_string(), known.map(|(_, partition)| partition).collect()));
    }
    let delete = OffsetDeleteRequest { group_id: body.group_id.to_string(), topics };
    let (error_code, filled) = match request.groups().delete_offsets(delete).await {
        Ok(results) => (ErrorCode::None, answers.filled(results)),
        Err(error) => (errors::of_group(Some(error)), Vec::new()),
    };
    let partition =
        |(partition_index, error_code)| offset_delete::OffsetDeleteResponsePartition { partition_index, error_code };
    let topic = |(name, partitions): (Str, Vec<_>)| offset_delete::OffsetDeleteResponseTopic {
        name,
        partitions: partitions.into_iter().map(partition).collect(),
    };
    offset_delete::OffsetDeleteResponse {
        error_code,
        topics: filled.into_iter().map(topic).collect(),
        ..Default::default()
    }
}
