//! The translations between Kafka's protocol and the cluster that both the Kafka API and the
//! services need.

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::topics::TopicRefusal;
use ailurus_model::{PartitionId, TopicIdPartition};
use ailurus_wire::ErrorCode;

/// Returns the id of a partition of an existing topic, whichever broker has it.
pub fn find_partition(cluster: &ClusterShard, topic: &str, partition: i32) -> Result<TopicIdPartition, ErrorCode> {
    let state = cluster.state();
    let topic = state.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    match usize::try_from(partition).is_ok_and(|place| place < topic.partitions.len()) {
        true => Ok(topic.partition(PartitionId(partition))),
        false => Err(ErrorCode::UnknownTopicOrPartition),
    }
}

/// Returns the code for a refused change of topics, and an explanation if the code alone is not
/// enough.
pub fn of_topic(refusal: &TopicRefusal) -> (ErrorCode, Option<String>) {
    use TopicRefusal::*;
    let text = |text: &String| Some(text.clone());
    match refusal {
        Exists => (ErrorCode::TopicAlreadyExists, Some("the topic exists already".into())),
        InvalidName(why) => (ErrorCode::InvalidTopicException, text(why)),
        InvalidPartitions(why) => (ErrorCode::InvalidPartitions, text(why)),
        InvalidReplicationFactor(why) => (ErrorCode::InvalidReplicationFactor, text(why)),
        InvalidAssignment(why) => (ErrorCode::InvalidReplicaAssignment, text(why)),
        InvalidConfig(why) => (ErrorCode::InvalidConfig, text(why)),
        InvalidRequest(why) => (ErrorCode::InvalidRequest, text(why)),
        PolicyViolation(why) => (ErrorCode::PolicyViolation, text(why)),
        UnknownTopic => (ErrorCode::UnknownTopicOrPartition, None),
        UnknownTopicId => (ErrorCode::UnknownTopicId, None),
        Throttled => (ErrorCode::ThrottlingQuotaExceeded, Some("the controller_mutation_rate is exceeded".into())),
        NotMoving => (ErrorCode::NoReassignmentInProgress, None),
        Unavailable => (ErrorCode::RequestTimedOut, Some("the controller could not write the change".into())),
    }
}
