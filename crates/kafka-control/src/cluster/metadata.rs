//! Handles Metadata, DescribeTopicPartitions and DescribeCluster, from this shard's copy of the
//! cluster state.

use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::{NewTopic, TopicRefusal, bound_partitions, check_name};
use ailurus_cluster::metadata::state::{PartitionState, Topic};
use ailurus_cluster::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use ailurus_model::{PartitionId, ShardId, TopicIdPartition};
use ailurus_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use ailurus_wire::describe_cluster::{DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse};
use ailurus_wire::describe_topic_partitions::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use ailurus_wire::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
    MetadataResponseTopic,
};
use ailurus_wire::{ErrorCode, Str, TopicId};

use crate::cluster::topics::{copies_by_default, total_partitions};
use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::once;
use ailurus_kafka::routing::brokers::{BrokerDirectory, Node};
use ailurus_kafka::routing::leader_wait::until_succeeded;
use ailurus_kafka::shard::KafkaShard;

/// Longest time that a Metadata request waits for a topic that it created by naming it.
const AUTO_CREATE_TIME: Duration = Duration::from_secs(5);

/// A topic as the request names it.
#[derive(Clone, PartialEq, Eq, Hash)]
enum RequestedTopic {
    Name(Str),
    Id(TopicId),
}

pub(crate) async fn metadata(request: &mut RequestContext, body: MetadataRequest) -> MetadataResponse {
    let create = body.allow_auto_topic_creation || request.version() < 4;
    let mut topics = match wanted(request.version(), &body) {
        Err(error) => vec![MetadataResponseTopic { error_code: error, ..Default::default() }],
        Ok(mut wanted) => {
            let denied = wanted.as_mut().map(|wanted| take_denied(request, wanted)).unwrap_or_default();
            let mut topics = describe_topics(request, wanted.as_deref(), create).await;
            topics.extend(denied);
            topics
        }
    };
    let (cluster, brokers) = (request.cluster(), request.brokers());
    let (mut nodes, mut controller_id) = (brokers.nodes(request.listener()), brokers.controller(request.listener()));
    let lacking = brokers.lacking(request.listener());
    if !lacking.is_empty() {
        // Versions before 6 do not know LISTENER_NOT_FOUND.
        let error = if request.version() >= 6 { ErrorCode::ListenerNotFound } else { ErrorCode::LeaderNotAvailable };
        topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|it| hide_nodes(it, &lacking, error));
    }
    if cluster.is_cut_off() {
        // The client may well reach the other brokers, and only they can have a controller.
        controller_id = nodes.iter().find(|node| !brokers.is_alive(node.broker)).map_or(controller_id, |node| node.id);
    } else if !cluster.may_be_cut_off() {
        // Clients replace their list of brokers, so a client that receives only brokers which are
        // cut off may ask no other for minutes.
        nodes.retain(|node| brokers.is_alive(node.broker));
    }
    let mut response = MetadataResponse {
        brokers: nodes.into_iter().map(broker).collect(),
        cluster_id: Some(cluster.cluster_id().into()),
        controller_id,
        topics,
        cluster_authorized_operations: cluster_operations(request, body.include_cluster_authorized_operations),
        ..Default::default()
    };
    if body.include_topic_authorized_operations {
        for topic in response.topics.iter_mut().filter(|it| it.error_code != ErrorCode::TopicAuthorizationFailed) {
            let operations = topic.name.as_ref().map(|name| request.authorized_operations(ResourceType::Topic, name));
            topic.topic_authorized_operations = operations.unwrap_or(i32::MIN);
        }
    }
    response
}

/// Returns the value of a field `cluster_authorized_operations`. As in Kafka, it is empty for a
/// client that may not describe the cluster.
fn cluster_operations(request: &RequestContext, is_asked: bool) -> i32 {
    match is_asked && !request.may_see(ResourceType::Cluster, CLUSTER_NAME) {
        true => 0,
        false => request.operations_if(is_asked, ResourceType::Cluster, CLUSTER_NAME),
    }
}

/// Removes the names that the client may not describe, and returns their answers. This happens
/// first, so that not even the time of the response shows whether these topics exist.
fn take_denied(request: &RequestContext, wanted: &mut Vec<RequestedTopic>) -> Vec<MetadataResponseTopic> {
    let mut denied = Vec::new();
    wanted.retain(|wanted| {
        let RequestedTopic::Name(name) = wanted else { return true };
        let right = request.check_topic(Operation::Describe, name);
        right.map_err(|denial| denied.push(refused(wanted, denial))).is_ok()
    });
    denied
}

/// Returns the answer with an error. It repeats the name or the id, and never adds the other one.
fn refused(wanted: &RequestedTopic, error_code: ErrorCode) -> MetadataResponseTopic {
    match wanted {
        RequestedTopic::Name(name) => {
            MetadataResponseTopic { error_code, name: Some(name.clone()), ..Default::default() }
        }
        RequestedTopic::Id(id) => MetadataResponseTopic { error_code, name: None, topic_id: *id, ..Default::default() },
    }
}

/// Describes the `wanted` topics, whose names have been checked, or all topics that the client may
/// describe.
async fn describe_topics(
    request: &RequestContext,
    wanted: Option<&[RequestedTopic]>,
    create: bool,
) -> Vec<MetadataResponseTopic> {
    let (cluster, brokers) = (request.cluster(), request.brokers());
    let is_alone = cluster.state().nodes().len() == 1;
    let is_unknown = |wanted: &RequestedTopic| match wanted {
        RequestedTopic::Name(name) => cluster.state().topic(name).is_none(),
        RequestedTopic::Id(id) => cluster.state().topic_by_id(*id).is_none(),
    };
    // A topic may just have been created through another broker.
    if !is_alone
        && wanted.is_none_or(|wanted| wanted.iter().any(is_unknown))
        && !cluster.catch_up().await
        && (wanted.is_some() || !request.is_relayed())
    {
        request.close_if_cut_off();
    }
    let missing = auto_create(request, wanted.unwrap_or_default(), create).await;
    let is_visible = |topic: &&Topic| request.may_see(ResourceType::Topic, &topic.name);
    let describe_all = || match wanted {
        None => cluster.state().topics().filter(is_visible).map(|topic| describe(brokers, topic)).collect(),
        Some(wanted) => wanted.iter().map(|wanted| describe_wanted(request, wanted, &missing)).collect(),
    };
    let topics: Vec<_> = describe_all();
    // The console cannot ask another broker. It shows what this one knows, with a note.
    if is_alone || (request.is_relayed() && cluster.is_cut_off()) {
        return topics;
    }
    let leaderless: Vec<_> = topics.iter().flat_map(without_leader).collect();
    if !leaderless.is_empty() && !request.close_if_cut_off() && until_succeeded(cluster, leaderless).await {
        return describe_all();
    }
    topics
}

fn without_leader(topic: &MetadataResponseTopic) -> impl Iterator<Item = TopicIdPartition> + '_ {
    let leaderless = topic.partitions.iter().filter(|partition| partition.leader_id < 0);
    leaderless.map(|it| TopicIdPartition { topic: topic.topic_id, partition: PartitionId(it.partition_index) })
}

/// Returns the topics that the request names, or `None` for all topics. An empty list means all
/// topics in version 0, null does in later versions.
fn wanted(version: i16, body: &MetadataRequest) -> Result<Option<Vec<RequestedTopic>>, ErrorCode> {
    let Some(topics) = &body.topics else { return Ok(None) };
    if version == 0 && topics.is_empty() {
        return Ok(None);
    }
    let each = |topic: &MetadataRequestTopic| match &topic.name {
        // Requests may name topics by id from version 12 on. Versions 10 and 11 have the field, but
        // clients must not use it.
        _ if topic.topic_id != TopicId::NONE && version < 12 => Err(ErrorCode::InvalidRequest),
        // The Java client sends an empty name with the id.
        _ if topic.topic_id != TopicId::NONE => Ok(RequestedTopic::Id(topic.topic_id)),
        Some(name) => Ok(RequestedTopic::Name(name.clone())),
        None => Err(ErrorCode::InvalidRequest),
    };
    let wanted = topics.iter().map(each).collect::<Result<_, _>>()?;
    // As in Kafka, a topic that is named more than once is returned once.
    Ok(Some(once(wanted, RequestedTopic::clone)))
}

/// Creates the named topics that do not exist, if this is allowed. Returns the errors of the topics
/// that still do not exist.
async fn auto_create(request: &RequestContext, wanted: &[RequestedTopic], allowed: bool) -> HashMap<Str, ErrorCode> {
    let cluster = request.cluster();
    let settings = cluster.settings();
    let name = |wanted: &RequestedTopic| match wanted {
        RequestedTopic::Name(name) if cluster.state().topic(name).is_none() => Some(name.clone()),
        _ => None,
    };
    let mut missing: Vec<Str> = wanted.iter().filter_map(name).collect();
    if missing.is_empty() {
        return HashMap::default();
    }
    let creates = allowed && settings.auto_create_topics_enable;
    let mut errors = HashMap::default();
    if creates && !request.has_cluster_right(Operation::Create) {
        let denied = request.take_denied(Operation::Create, ResourceType::Topic, &mut missing, Str::as_str);
        errors.extend(denied.into_iter().map(|name| (name, ErrorCode::TopicAuthorizationFailed)));
    }
    let (legal, illegal): (Vec<Str>, Vec<Str>) = missing.into_iter().partition(|name| check_name(name).is_ok());
    errors.extend(illegal.into_iter().map(|name| (name, ErrorCode::InvalidTopicException)));
    if !creates || legal.is_empty() {
        errors.extend(legal.into_iter().map(|name| (name, ErrorCode::UnknownTopicOrPartition)));
        return errors;
    }
    let topics: Vec<NewTopic> = legal.iter().map(|name| auto_created(request.shard(), name)).collect();
    // As in Kafka, which creates these topics with one request and limits its partitions. Above the
    // limit, the topics stay unknown.
    if bound_partitions(total_partitions(cluster, &topics)).is_err() {
        errors.extend(legal.into_iter().map(|name| (name, ErrorCode::UnknownTopicOrPartition)));
        return errors;
    }
    let results = match Box::pin(request.submit_mutations(Command::CreateTopics(topics))).await {
        Ok(Reply::Topics(results)) => results,
        _ => legal.iter().map(|_| Err(TopicRefusal::Unavailable)).collect(),
    };
    let deadline = ailurus_rt::now() + AUTO_CREATE_TIME;
    for (name, result) in legal.iter().zip(results) {
        match result {
            Ok(_) | Err(TopicRefusal::Exists) => {
                cluster.until_led(name, deadline - ailurus_rt::now()).await;
            }
            // Clients ask again after this error.
            Err(TopicRefusal::Unavailable) => _ = errors.insert(name.clone(), ErrorCode::LeaderNotAvailable),
            Err(refusal) => _ = errors.insert(name.clone(), errors::of_topic(&refusal).0),
        }
    }
    errors
}

/// Returns the definition of a topic that is created because a client named it.
fn auto_created(shard: &KafkaShard, name: &str) -> NewTopic {
    if name == OFFSETS_TOPIC {
        return shard.cluster().offsets_topic();
    }
    if name == TRANSACTIONS_TOPIC {
        return shard.cluster().transactions_topic();
    }
    NewTopic { name: name.into(), replication_factor: copies_by_default(shard), ..Default::default() }
}

fn describe_wanted(
    request: &RequestContext,
    wanted: &RequestedTopic,
    missing: &HashMap<Str, ErrorCode>,
) -> MetadataResponseTopic {
    let state = request.cluster().state();
    let topic = match wanted {
        RequestedTopic::Name(name) => {
            state.topic(name).ok_or_else(|| missing.get(name).copied().unwrap_or(ErrorCode::UnknownTopicOrPartition))
        }
        RequestedTopic::Id(id) => {
            let topic = state.topic_by_id(*id).ok_or(ErrorCode::UnknownTopicId);
            topic.and_then(|topic| request.check_topic(Operation::Describe, &topic.name).map(|()| topic))
        }
    };
    topic.map_or_else(|error_code| refused(wanted, error_code), |topic| describe(request.brokers(), topic))
}

fn describe(brokers: BrokerDirectory<'_>, topic: &Topic) -> MetadataResponseTopic {
    MetadataResponseTopic {
        name: Some((&*topic.name).into()),
        topic_id: topic.id,
        is_internal: topic.is_internal(),
        partitions: topic.iter().map(|(id, state)| describe_partition(brokers, id, state)).collect(),
        ..Default::default()
    }
}

fn describe_partition(
    brokers: BrokerDirectory<'_>,
    id: TopicIdPartition,
    state: &PartitionState,
) -> MetadataResponsePartition {
    let replicas = brokers.replicas(id, state);
    MetadataResponsePartition {
        error_code: if replicas.leader.is_some() { ErrorCode::None } else { ErrorCode::LeaderNotAvailable },
        partition_index: id.partition.0,
        leader_id: replicas.leader.unwrap_or(-1),
        leader_epoch: replicas.epoch,
        replica_nodes: replicas.all,
        isr_nodes: replicas.in_sync,
        offline_replicas: replicas.offline,
    }
}

/// Marks the replicas on `nodes` as offline, because the client cannot reach them. If the leader is
/// among them, the partition has `error`.
fn hide_nodes(partition: &mut MetadataResponsePartition, nodes: &[i32], error: ErrorCode) {
    if nodes.contains(&partition.leader_id) {
        (partition.leader_id, partition.error_code) = (-1, error);
    }
    for node in partition.replica_nodes.iter().filter(|node| nodes.contains(node)) {
        if !partition.offline_replicas.contains(node) {
            partition.offline_replicas.push(*node);
        }
    }
}

fn broker(node: Node) -> MetadataResponseBroker {
    MetadataResponseBroker { node_id: node.id, host: node.host, port: node.port, rack: node.rack }
}

pub(crate) async fn describe_topic_partitions(
    request: &mut RequestContext,
    body: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    let brokers = request.brokers();
    let lacking = brokers.lacking(request.listener());
    let state = request.cluster().state();
    let mut names: Vec<Str> = body.topics.iter().map(|topic| topic.name.clone()).collect();
    if names.is_empty() {
        names = state.topics().map(|topic| Str::from(&*topic.name)).collect();
        request.retain_visible(ResourceType::Topic, &mut names, Str::as_str);
    }
    names.sort();
    names.dedup();
    let (from_topic, mut from_partition) = match &body.cursor {
        Some(it) if it.partition_index < 0 || !(body.topics.is_empty() || names.contains(&it.topic_name)) => {
            let topics = body.topics.into_iter().map(|topic| refused_page(topic.name, ErrorCode::InvalidRequest));
            return DescribeTopicPartitionsResponse { topics: topics.collect(), ..Default::default() };
        }
        Some(cursor) => (cursor.topic_name.clone(), cursor.partition_index),
        None => (Str::new(), 0),
    };
    let mut left =
        body.response_partition_limit.clamp(1, request.cluster().settings().max_request_partition_size_limit);
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in names.into_iter().filter(|name| *name >= from_topic) {
        let first = if name == from_topic { std::mem::take(&mut from_partition) } else { 0 };
        if left == 0 {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index: first });
            break;
        }
        let right = if body.topics.is_empty() { Ok(()) } else { request.check_topic(Operation::Describe, &name) };
        let topic = match right.and_then(|()| state.topic(&name).ok_or_else(|| why_missing(&name))) {
            Ok(topic) => topic,
            Err(error_code) => {
                let mut refused = refused_page(name.clone(), error_code);
                if right.is_ok() {
                    refused.topic_authorized_operations = request.authorized_operations(ResourceType::Topic, &name);
                }
                response.topics.push(refused);
                continue;
            }
        };
        let page: Vec<_> = topic.iter().skip(first as usize).take(left as usize).collect();
        let next = first + page.len() as i32;
        left -= page.len() as i32;
        let partition = |(id, state): (_, &PartitionState)| paged(describe_partition(brokers, id, state), &lacking);
        let partitions = page.into_iter().map(partition);
        response.topics.push(DescribeTopicPartitionsResponseTopic {
            name: Some(name.clone()),
            topic_id: topic.id,
            is_internal: topic.is_internal(),
            partitions: partitions.collect(),
            topic_authorized_operations: request.authorized_operations(ResourceType::Topic, &name),
            ..Default::default()
        });
        if next < topic.partitions.len() as i32 {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index: next });
            break;
        }
    }
    response
}

fn refused_page(name: Str, error_code: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic { error_code, name: Some(name), ..Default::default() }
}

fn why_missing(name: &str) -> ErrorCode {
    check_name(name).map_or(ErrorCode::InvalidTopicException, |()| ErrorCode::UnknownTopicOrPartition)
}

fn paged(mut partition: MetadataResponsePartition, lacking: &[i32]) -> DescribeTopicPartitionsResponsePartition {
    hide_nodes(&mut partition, lacking, ErrorCode::ListenerNotFound);
    DescribeTopicPartitionsResponsePartition {
        error_code: partition.error_code,
        partition_index: partition.partition_index,
        leader_id: partition.leader_id,
        leader_epoch: partition.leader_epoch,
        replica_nodes: partition.replica_nodes,
        isr_nodes: partition.isr_nodes,
        offline_replicas: partition.offline_replicas,
        // The list is empty and not null, because no replica outside of the ISR is eligible. The
        // Java client takes the length of both lists without checking for null.
        eligible_leader_replicas: Some(Vec::new()),
        last_known_elr: Some(Vec::new()),
    }
}

pub(crate) async fn describe_cluster(
    request: &mut RequestContext,
    body: DescribeClusterRequest,
) -> DescribeClusterResponse {
    let cluster = request.cluster();
    let refused = |error_code, text: &'static str| DescribeClusterResponse {
        error_code,
        error_message: Some(Str::from_static(text)),
        endpoint_type: body.endpoint_type,
        ..Default::default()
    };
    match body.endpoint_type {
        1 => {}
        // In Kafka, controllers have endpoints of their own (KIP-919). Here, clients reach the
        // cluster only through brokers.
        2 => return refused(ErrorCode::MismatchedEndpointType, "this is a broker's endpoint, not a controller's"),
        _ => return refused(ErrorCode::UnsupportedEndpointType, "there is no such type of endpoint"),
    }
    let brokers = request.brokers();
    let is_listed = |broker: &DescribeClusterBroker| !broker.is_fenced || body.include_fenced_brokers;
    let broker = |node: Node| DescribeClusterBroker {
        broker_id: node.id,
        rack: failure_domain(request, &node),
        host: node.host,
        port: node.port,
        is_fenced: !brokers.is_alive(node.broker),
    };
    DescribeClusterResponse {
        cluster_id: cluster.cluster_id().into(),
        controller_id: if cluster.is_cut_off() { -1 } else { brokers.controller(request.listener()) },
        brokers: brokers.nodes(request.listener()).into_iter().map(broker).filter(is_listed).collect(),
        cluster_authorized_operations: cluster_operations(request, body.include_cluster_authorized_operations),
        ..Default::default()
    }
}

/// Returns the rack of a node for tools that place replicas. The shards of a live broker without a
/// rack get one in common, because `kafka-reassign-partitions --generate` would otherwise put
/// several replicas of a partition on one broker.
fn failure_domain(request: &RequestContext, node: &Node) -> Option<Str> {
    let (brokers, has_peers) = (request.brokers(), request.cluster().state().nodes().len() > 1);
    // The tool refuses a cluster in which only some nodes have a rack.
    let is_direct = |broker| brokers.shard_behind(broker, brokers.node_on(broker, ShardId(0))).is_some();
    let needs_rack = || has_peers && brokers.is_alive(node.broker) && request.cluster().state().nodes().any(is_direct);
    node.rack.clone().or_else(|| needs_rack().then(|| format!("broker-{}", node.broker).into()))
}
