//! Handles OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete. This module checks which
//! partitions exist. The group coordinator does everything else.

use ailurus_cluster::Cluster;
use ailurus_coordinator::transaction::{Enlist, Producer, TransactionVersion, TransactionalCommit};
use ailurus_coordinator::{
    CommitPartition, CommitRequest, CoordinatorError, FetchRequest, FetchedPartition, FetchedTopics,
    OffsetDeleteRequest, PartitionErrors,
};
use ailurus_model::TopicId;
use ailurus_wire::{ErrorCode, Str};
use ailurus_wire::{offset_commit, offset_delete, offset_fetch, txn_offset_commit};

use crate::api::transactions;
use crate::entries::{distinct, once};
use crate::errors;
use crate::partitions;
use crate::request::{Request, enqueued};

/// The first version of TxnOffsetCommit whose clients know TRANSACTION_ABORTABLE.
const ABORTABLE_VERSION_MIN: i16 = 4;
/// The first version of TxnOffsetCommit that adds the group's partition to the transaction.
const ADDS_VERSION_MIN: i16 = 5;

/// The answers for the partitions of a request, in its order. Partitions that do not exist already
/// have their error. The others are `None` until the coordinator has answered.
struct Answers(ByPartition<Option<ErrorCode>>);

/// A value for each partition of some topics.
type ByPartition<T> = Vec<(Str, Vec<(i32, T)>)>;

impl Answers {
    /// Enters the errors of the partitions that do not exist.
    fn new<'a>(cluster: &Cluster, topics: impl Iterator<Item = (&'a Str, Vec<i32>)>) -> Self {
        let known = |topic: &str, partition| partitions::find(cluster, topic, partition).err();
        let topic = |(topic, partitions): (&'a Str, Vec<i32>)| {
            let partitions = partitions.into_iter().map(|partition| (partition, known(topic, partition))).collect();
            (topic.clone(), partitions)
        };
        Answers(topics.map(topic).collect())
    }

    fn are_all_known(&self) -> bool {
        self.0.iter().flat_map(|(_, partitions)| partitions).all(|(_, error)| error.is_none())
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

pub(crate) async fn offset_commit(
    request: &mut Request,
    body: offset_commit::OffsetCommitRequest,
) -> offset_commit::OffsetCommitResponse {
    let (cluster, has_ids) = (request.cluster(), request.version() >= 10);
    let ids: Vec<TopicId> = body.topics.iter().map(|topic| topic.topic_id).collect();
    if has_ids {
        learn_of(cluster, &ids).await;
    }
    let offsets = |topic: &offset_commit::OffsetCommitRequestTopic| {
        let name = if has_ids { name_of(cluster, topic.topic_id) } else { topic.name.clone() };
        (name, topic.partitions.iter().map(commit_partition).collect())
    };
    let (mut answers, mut topics) = existing(cluster, body.topics.iter().map(offsets).collect()).await;
    // A topic may also have been replaced while its partitions were looked up.
    for (place, _) in ids.iter().enumerate().filter(|(_, id)| has_ids && !exists(cluster, **id)) {
        answers.refuse(place, ErrorCode::UnknownTopicId);
        topics[place].1.clear();
    }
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
    let groups = request.groups();
    let results = match nothing_known {
        true => Vec::new(),
        false => enqueued(request, groups.commit(commit)).await,
    };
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

fn exists(cluster: &Cluster, id: TopicId) -> bool {
    cluster.state().topic_by_id(id).is_some()
}

/// Returns the name of a topic, or an empty name if the topic does not exist.
fn name_of(cluster: &Cluster, id: TopicId) -> Str {
    cluster.state().topic_by_id(id).map(|topic| Str::from(&*topic.name)).unwrap_or_default()
}

/// Catches up with the controller if a topic is unknown. It may just have been created through
/// another broker.
async fn learn_of(cluster: &Cluster, ids: &[TopicId]) {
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

pub(crate) async fn txn_offset_commit(
    request: &mut Request,
    body: txn_offset_commit::TxnOffsetCommitRequest,
) -> txn_offset_commit::TxnOffsetCommitResponse {
    let partitions = |topic: &txn_offset_commit::TxnOffsetCommitRequestTopic| {
        let offset = |partition: &txn_offset_commit::TxnOffsetCommitRequestPartition| CommitPartition {
            partition: partition.partition_index,
            offset: partition.committed_offset,
            leader_epoch: partition.committed_leader_epoch,
            metadata: partition.committed_metadata.as_ref().map(Str::to_string).unwrap_or_default(),
        };
        (topic.name.clone(), topic.partitions.iter().map(offset).collect())
    };
    let (answers, topics) = existing(request.cluster(), body.topics.iter().map(partitions).collect()).await;
    let offsets = CommitRequest {
        group_id: body.group_id.to_string(),
        generation: body.generation_id,
        member_id: body.member_id.to_string(),
        instance_id: body.group_instance_id.as_ref().map(Str::to_string),
        topics,
        ..CommitRequest::default()
    };
    let producer = Producer { id: body.producer_id, epoch: body.producer_epoch };
    let how = if request.version() >= ADDS_VERSION_MIN { Enlist::Add(TransactionVersion::Two) } else { Enlist::Verify };
    let commit = TransactionalCommit { id: body.transactional_id.to_string(), producer, how, offsets };
    let results = match request.transactions().commit_offsets(commit, request.connected_at()).await {
        Ok(results) => answers.filled(results),
        Err(error) => {
            transactions::note_refusal(request, error);
            answers.all(errors::of_transactional_commit(error, request.version() >= ABORTABLE_VERSION_MIN))
        }
    };
    let partition = |(partition_index, error_code)| txn_offset_commit::TxnOffsetCommitResponsePartition {
        partition_index,
        error_code,
    };
    let topic = |(name, partitions): (Str, Vec<_>)| txn_offset_commit::TxnOffsetCommitResponseTopic {
        name,
        partitions: partitions.into_iter().map(partition).collect(),
    };
    txn_offset_commit::TxnOffsetCommitResponse {
        topics: results.into_iter().map(topic).collect(),
        ..Default::default()
    }
}

/// Returns the answers for the partitions that do not exist, and the offsets of the others.
async fn existing(
    cluster: &Cluster,
    topics: Vec<(Str, Vec<CommitPartition>)>,
) -> (Answers, Vec<(String, Vec<CommitPartition>)>) {
    let numbers = |offsets: &[CommitPartition]| offsets.iter().map(|offset| offset.partition).collect();
    let look_up = || Answers::new(cluster, topics.iter().map(|(name, offsets)| (name, numbers(offsets))));
    let mut answers = look_up();
    // A partition may just have been created through another broker.
    if !answers.are_all_known() {
        cluster.catch_up().await;
        answers = look_up();
    }
    let known = |(place, (name, offsets)): (usize, (Str, Vec<CommitPartition>))| {
        let known = offsets.into_iter().enumerate().filter(|(partition, _)| answers.is_known(place, *partition));
        (name.to_string(), known.map(|(_, offset)| offset).collect())
    };
    let topics = topics.into_iter().enumerate().map(known).collect();
    (answers, topics)
}

pub(crate) async fn offset_fetch(
    request: &mut Request,
    body: offset_fetch::OffsetFetchRequest,
) -> offset_fetch::OffsetFetchResponse {
    if request.version() >= 8 {
        return fetch_groups(request, body).await;
    }
    let topics = body.topics.map(|topics| named(topics.into_iter().map(|topic| (topic.name, topic.partition_indexes))));
    let asked = topics.clone().unwrap_or_default();
    let fetch = FetchRequest {
        group_id: body.group_id.to_string(),
        member_id: String::new(),
        member_epoch: -1,
        require_stable: body.require_stable,
        topics,
    };
    let fetched = request.groups().fetch(vec![fetch]).await.pop().expect("one group was asked for");
    let error_code = errors::of_group(fetched.as_ref().err().copied());
    // Versions 0 and 1 have no error code for the whole response, so each partition carries it.
    let fetched = fetched.unwrap_or_else(|_| nowhere(asked));
    let partition = |partition: FetchedPartition| offset_fetch::OffsetFetchResponsePartition {
        partition_index: partition.partition,
        committed_offset: partition.offset,
        committed_leader_epoch: partition.leader_epoch,
        metadata: Some(partition.metadata.into()),
        error_code: if partition.is_unstable { ErrorCode::UnstableOffsetCommit } else { error_code },
    };
    let topic = |(name, partitions): (String, Vec<_>)| offset_fetch::OffsetFetchResponseTopic {
        name: name.into(),
        partitions: partitions.into_iter().map(partition).collect(),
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

/// Returns the requested partitions without offsets.
fn nowhere(asked: Vec<(String, Vec<i32>)>) -> FetchedTopics {
    asked
        .into_iter()
        .map(|(topic, partitions)| (topic, partitions.into_iter().map(FetchedPartition::missing).collect()))
        .collect()
}

async fn fetch_groups(
    request: &mut Request,
    body: offset_fetch::OffsetFetchRequest,
) -> offset_fetch::OffsetFetchResponse {
    let (cluster, has_ids) = (request.cluster(), request.version() >= 10);
    let mut groups = once(body.groups, |group| group.group_id.clone());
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
        let topics = fetched.unwrap_or_default().into_iter().map(|(name, partitions)| fetched_topic(name, partitions));
        let topics = if has_ids { with_ids(cluster, topics, group.topics) } else { topics.collect() };
        offset_fetch::OffsetFetchResponseGroup { group_id: group.group_id, topics, error_code }
    };
    let groups = groups.into_iter().zip(fetched).map(group).collect();
    offset_fetch::OffsetFetchResponse { groups, ..Default::default() }
}

fn fetched_topic(name: String, partitions: Vec<FetchedPartition>) -> offset_fetch::OffsetFetchResponseTopics {
    let partition = |partition: FetchedPartition| offset_fetch::OffsetFetchResponsePartitions {
        partition_index: partition.partition,
        committed_offset: partition.offset,
        committed_leader_epoch: partition.leader_epoch,
        metadata: Some(partition.metadata.into()),
        error_code: if partition.is_unstable { ErrorCode::UnstableOffsetCommit } else { ErrorCode::None },
    };
    let partitions = partitions.into_iter().map(partition).collect();
    offset_fetch::OffsetFetchResponseTopics { name: name.into(), partitions, ..Default::default() }
}

/// Adds the ids to fetched topics (v10+). These are in the order of the `asked` topics, if there
/// are any. An asked topic that does not exist, or no longer does, gets an error instead of
/// offsets.
fn with_ids(
    cluster: &Cluster,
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
    request: &mut Request,
    body: offset_delete::OffsetDeleteRequest,
) -> offset_delete::OffsetDeleteResponse {
    let cluster = request.cluster().clone();
    let indexes = |topic: &offset_delete::OffsetDeleteRequestTopic| -> Vec<i32> {
        topic.partitions.iter().map(|partition| partition.partition_index).collect()
    };
    let answers = Answers::new(&cluster, body.topics.iter().map(|topic| (&topic.name, indexes(topic))));
    let mut topics = Vec::new();
    for (place, topic) in body.topics.iter().enumerate() {
        let known = indexes(topic).into_iter().enumerate().filter(|(partition, _)| answers.is_known(place, *partition));
        topics.push((topic.name.to_string(), known.map(|(_, partition)| partition).collect()));
    }
    let delete = OffsetDeleteRequest { group_id: body.group_id.to_string(), topics };
    let (error_code, filled) = match request.groups().delete_offsets(delete).await {
        Ok(results) => (ErrorCode::None, answers.filled(results)),
        Err(error) => (errors::of_group(Some(error)), answers.all(error.into())),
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
