//! Handles DescribeQuorum, which describes the quorum for the cluster's metadata. The quorum has
//! one voter, this broker.

use ailurus_cluster::controller::QuorumView;
use ailurus_rt as rt;
use ailurus_wire::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, Node, PartitionData, PartitionDataResponse, ReplicaState, TopicData,
    TopicDataResponse,
};
use ailurus_wire::{ErrorCode, Str};

use crate::entries::once;
use crate::request::Request;

/// Kafka's name for the log of the cluster's metadata. It has one partition and cannot be consumed.
const METADATA_TOPIC: &str = "__cluster_metadata";

pub(crate) async fn describe_quorum(request: &mut Request, body: DescribeQuorumRequest) -> DescribeQuorumResponse {
    if !is_metadata_log(&body.topics) {
        let error_code = ErrorCode::UnknownTopicOrPartition;
        return answer(body.topics, |partition_index| PartitionDataResponse {
            partition_index,
            error_code,
            error_message: Some(Str::from_static(error_code.message())),
            ..Default::default()
        });
    }
    let voter = request.nodes().controller();
    match request.cluster().quorum().await {
        Ok(view) => {
            // The controller has no listener of its own. Clients reach it through the broker.
            let node = Node { node_id: voter, listeners: Vec::new() };
            // Versions before 2 have no field for the nodes.
            let nodes = (request.version() >= 2).then_some(node).into_iter().collect();
            DescribeQuorumResponse { nodes, ..answer(body.topics, |_| one_voter(voter, &view)) }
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

fn one_voter(replica_id: i32, view: &QuorumView) -> PartitionDataResponse {
    // The leader itself is always caught up, so both times are the current time.
    let now = rt::unix_ms();
    let voter = ReplicaState {
        replica_id,
        log_end_offset: view.log_end.0,
        last_fetch_timestamp: now,
        last_caught_up_timestamp: now,
        ..Default::default()
    };
    PartitionDataResponse {
        leader_id: replica_id,
        leader_epoch: view.leader_epoch.0,
        high_watermark: view.high_watermark.0,
        current_voters: vec![voter],
        ..Default::default()
    }
}
