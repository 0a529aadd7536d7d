//! Handles DescribeQuorum, which describes the quorum for the cluster's metadata. Every broker
//! answers by itself, so there is an answer even without a controller.

use ailurus_cluster::ReplicaPosition;
use ailurus_cluster::controller::QuorumView;
use ailurus_cluster::controller::topics::METADATA_TOPIC;
use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, Node, PartitionData, PartitionDataResponse, ReplicaState, TopicData,
    TopicDataResponse,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::once;
use ailurus_kafka::routing::brokers::BrokerDirectory;

pub(crate) async fn describe_quorum(
    request: &mut RequestContext,
    body: DescribeQuorumRequest,
) -> DescribeQuorumResponse {
    if let Err(error_code) = request.check_cluster(Operation::Describe) {
        return DescribeQuorumResponse { error_code, ..Default::default() };
    }
    if !is_metadata_log(&body.topics) {
        let error_code = ErrorCode::UnknownTopicOrPartition;
        return answer(body.topics, |partition_index| PartitionDataResponse {
            partition_index,
            error_code,
            error_message: Some(Str::from_static(error_code.message())),
            ..Default::default()
        });
    }
    let brokers = request.brokers();
    match request.cluster().quorum().await {
        Ok(view) => {
            let positions = request.cluster().positions(vec![CONTROLLER]).await;
            // The controller has no listener of its own. Clients reach it through the brokers.
            let node = |voter: &NodeId| Node { node_id: brokers.first_node(*voter), listeners: Vec::new() };
            // Versions before 2 have no field for the nodes.
            let nodes = view.voters.iter().filter(|_| request.version() >= 2).map(node).collect();
            DescribeQuorumResponse { nodes, ..answer(body.topics, |_| describe(brokers, &view, &positions)) }
        }
        Err(_stopping) => DescribeQuorumResponse { error_code: ErrorCode::BrokerNotAvailable, ..Default::default() },
    }
}

/// Returns whether only the metadata log is asked for. As in Kafka, it is not described together
/// with other topics.
fn is_metadata_log(topics: &[TopicData]) -> bool {
    match topics {
        [topic] => {
            topic.topic_name == METADATA_TOPIC && matches!(topic.partitions[..], [PartitionData { partition_index: 0 }])
        }
        _ => false,
    }
}

fn answer(topics: Vec<TopicData>, partition: impl Fn(i32) -> PartitionDataResponse) -> DescribeQuorumResponse {
    let topic = |topic: TopicData| {
        let partitions = once(topic.partitions, |partition| partition.partition_index);
        TopicDataResponse {
            topic_name: topic.topic_name,
            partitions: partitions.iter().map(|asked| partition(asked.partition_index)).collect(),
        }
    };
    let topics = once(topics, |topic| topic.topic_name.clone());
    DescribeQuorumResponse { topics: topics.into_iter().map(topic).collect(), ..Default::default() }
}

/// Describes the quorum. A member without a position has not answered, and is described with -1.
fn describe(brokers: BrokerDirectory<'_>, view: &QuorumView, positions: &[ReplicaPosition]) -> PartitionDataResponse {
    let now = rt::unix_ms();
    let committed = positions.iter().map(|position| position.committed).fold(view.high_watermark, Ord::max);
    let member = |broker: &NodeId| {
        let end = positions.iter().find(|position| position.broker == *broker).map(|position| position.end);
        ReplicaState {
            replica_id: brokers.first_node(*broker),
            log_end_offset: end.map_or(-1, |end| end.0),
            last_fetch_timestamp: end.map_or(-1, |_| now),
            last_caught_up_timestamp: if end >= Some(committed) { now } else { -1 },
            ..Default::default()
        }
    };
    PartitionDataResponse {
        leader_id: view.leader.map_or(-1, |leader| brokers.first_node(leader)),
        leader_epoch: view.leader_epoch.0,
        high_watermark: committed.0,
        current_voters: view.voters.iter().map(member).collect(),
        observers: view.learners.iter().map(member).collect(),
        ..Default::default()
    }
}
