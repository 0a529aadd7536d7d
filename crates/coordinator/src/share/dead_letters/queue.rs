//! Finds the topic that is a group's dead-letter queue, checks that it is suitable, and creates it.

use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::{NewTopic, TopicRefusal, check_name};
use ailurus_cluster::metadata::features::{DEAD_LETTERS_SHARE_VERSION, Feature};
use ailurus_cluster::metadata::state::is_set;
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_settings::GroupConfig;

use super::fault::QueueFault;

/// The setting that lets a topic be a queue.
const ENABLE_SETTING: &str = "errors.deadletterqueue.group.enable";

/// The settings of a queue that is created automatically. The brokers' default may be compaction.
const CREATED_WITH: [(&str, &str); 3] =
    [(ENABLE_SETTING, "true"), ("message.timestamp.type", "CreateTime"), ("cleanup.policy", "delete")];

/// Time for which a new queue may elect its leaders before it counts as blocked.
const ELECTION_TIME_MAX: Duration = Duration::from_secs(5);

/// Returns whether a group with these settings holds the records that it gives up.
pub(crate) fn is_in_use(cluster: &ClusterShard, group: &GroupConfig) -> bool {
    !group.dead_letter_topic.is_empty() && cluster.feature_level(Feature::Share) >= DEAD_LETTERS_SHARE_VERSION
}

/// Returns whether any group may have a queue of which this shard has not heard yet.
pub(crate) fn may_be_unknown(cluster: &ClusterShard) -> bool {
    !cluster.has_state_lease() && cluster.feature_level(Feature::Share) >= DEAD_LETTERS_SHARE_VERSION
}

/// Returns whether this shard knows of no topic that can be a queue or is created as one.
pub(crate) fn are_unused(cluster: &ClusterShard) -> bool {
    !cluster.settings().dead_letter_auto_create_enable
        && !cluster.state().topics().any(|topic| is_set(&topic.configs, ENABLE_SETTING))
}

/// A topic that accepts dead letters.
pub(super) struct DeadLetterQueue {
    topic: TopicId,
    partitions: i32,
    /// The topic's `max.message.bytes`.
    pub(super) batch_bytes_max: usize,
}

impl DeadLetterQueue {
    /// Returns the queue of a group with these settings.
    pub(super) fn find(cluster: &ClusterShard, group: &GroupConfig) -> Result<Self, QueueFault> {
        let name = &group.dead_letter_topic;
        check_name(name).map_err(|_| QueueFault::InvalidName)?;
        if !name.starts_with(&cluster.settings().dead_letter_topic_prefix) {
            return Err(QueueFault::WrongPrefix);
        }
        let state = cluster.state();
        let topic = state.topic(name).ok_or(QueueFault::Missing)?;
        let config = cluster.topic_config(topic);
        let needs_schemas = config.key_schema_validation || config.value_schema_validation;
        let faults = [
            (topic.is_internal(), QueueFault::Internal),
            (topic.is_mirrored(), QueueFault::Mirrored),
            (!config.dead_letter_enable, QueueFault::NotEnabled),
            (config.cleanup_policy.compact, QueueFault::Compacted),
            (needs_schemas && group.dead_letter_copy_enable, QueueFault::NeedsSchemas),
        ];
        if let Some((_, fault)) = faults.into_iter().find(|(applies, _)| *applies) {
            return Err(fault);
        }
        let (partitions, batch_bytes_max) = (topic.partitions.len() as i32, config.max_message_bytes as usize);
        Ok(DeadLetterQueue { topic: topic.id, partitions, batch_bytes_max })
    }

    /// Like [`DeadLetterQueue::find`], but creates a missing topic if the broker's settings say so.
    pub(super) async fn find_or_create(cluster: &ClusterShard, group: &GroupConfig) -> Result<Self, QueueFault> {
        match DeadLetterQueue::find(cluster, group) {
            Err(fault) if is_solved_by_creation(cluster, &fault) => {
                create(cluster, &group.dead_letter_topic).await?;
                DeadLetterQueue::find(cluster, group)
            }
            found => found,
        }
    }

    /// Returns the partition for the dead letters of `source`, as Kafka chooses it.
    pub(super) fn partition_for(&self, source: PartitionId) -> TopicIdPartition {
        TopicIdPartition { topic: self.topic, partition: PartitionId(source.0 % self.partitions) }
    }
}

/// Returns whether the broker creates the missing topic for the first dead letter.
pub(super) fn is_solved_by_creation(cluster: &ClusterShard, fault: &QueueFault) -> bool {
    *fault == QueueFault::Missing && cluster.settings().dead_letter_auto_create_enable
}

async fn create(cluster: &ClusterShard, name: &str) -> Result<(), QueueFault> {
    let configs = CREATED_WITH.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let topic = NewTopic { name: name.to_owned(), configs, ..NewTopic::default() };
    match refusal_of_creation(cluster, topic).await {
        None => tracing::info!(topic = name, "a dead-letter queue is created"),
        Some(TopicRefusal::Exists) => {}
        Some(
            TopicRefusal::InvalidName(why)
            | TopicRefusal::InvalidPartitions(why)
            | TopicRefusal::InvalidReplicationFactor(why)
            | TopicRefusal::InvalidAssignment(why)
            | TopicRefusal::InvalidConfig(why)
            | TopicRefusal::InvalidRequest(why)
            | TopicRefusal::PolicyViolation(why),
        ) => return Err(QueueFault::NotCreated(rt::log_excerpt(&why).to_owned())),
        Some(_) => return Err(QueueFault::NoController),
    }
    cluster.until_led(name, ELECTION_TIME_MAX).await.then_some(()).ok_or(QueueFault::Uncommitted)
}

/// Creates a topic, or returns why not. A refusal that this shard can predict is not sent, because
/// its repetitions would fill the audit log.
async fn refusal_of_creation(cluster: &ClusterShard, topic: NewTopic) -> Option<TopicRefusal> {
    let topics = vec![topic];
    if let Some(refusal) = cluster.check_create(&topics).into_iter().find_map(Result::err) {
        return Some(refusal);
    }
    match cluster.submit_audited(Command::CreateTopics(topics)).await {
        Ok(Reply::Topics(results)) => results.into_iter().find_map(Result::err),
        _ => Some(TopicRefusal::Unavailable),
    }
}
