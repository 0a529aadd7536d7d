//! Measures the records that a plan deletes. Only reads are sent, and a failure is a part of the
//! answer.

use ailurus_client::{Client, Isolation, TopicMetadata, TopicPartition};
use ailurus_content::{RetentionRules, TopicLoss};
use ailurus_wire::ErrorCode;

use crate::args::resolve::bounds;
use crate::args::units::{counted, show_bytes};
use crate::commands::retention::{KeepingRules, count_losses, partition_sizes};
use crate::output::activity;

/// The effect of a plan on the records of one topic.
pub(super) struct MeasuredLoss {
    pub(super) topic: String,
    /// The number of records that the topic has, if that is known.
    pub(super) records: Option<i64>,
    /// The size of the topic in bytes, in both tiers, if that is known.
    pub(super) bytes: Option<i64>,
    pub(super) sentence: String,
}

/// Returns the measure of each loss, in their order.
pub(super) async fn measure(client: &Client, losses: &[TopicLoss]) -> Vec<MeasuredLoss> {
    let mut measured = Vec::new();
    if losses.is_empty() {
        return measured;
    }
    activity::set(format!("measuring {}", counted(losses.len() as i64, "topic")));
    let names: Vec<String> = losses.iter().map(|loss| loss.topic().to_owned()).collect();
    let topics = client.metadata(Some(&names), false).await.map(|metadata| metadata.topics).unwrap_or_default();
    let (counts, sizes) = (count_records(client, &topics).await, partition_sizes(client, &topics).await);
    for loss in losses {
        let name = loss.topic();
        let index = topics.binary_search_by(|topic| topic.name[..].cmp(name)).ok();
        let (records, bytes) =
            (index.and_then(|at| counts[at]), index.and_then(|at| Some(sizes[at].as_ref()?.iter().sum::<i64>())));
        let size = bytes.map(|bytes| format!(" ({})", show_bytes(bytes.unsigned_abs()))).unwrap_or_default();
        let all =
            format!("{}{size}", records.map_or("an unknown number of records".to_owned(), |it| counted(it, "record")));
        let sentence = match (loss, index.filter(|_| records.is_some())) {
            (TopicLoss::Deleted(_), _) => format!("deleting topic {name} deletes {all}"),
            (TopicLoss::Unknown(_, why), _) => format!("topic {name} may lose up to {all}, because {why}"),
            (TopicLoss::Shortened(_, before, after), index) => {
                let found = match index {
                    Some(_) if records == Some(0) => Some(Vec::new()),
                    Some(at) => count_losses(client, &topics[at], rules(before), rules(after)).await.ok(),
                    None => None,
                };
                match found {
                    Some(found) if found.is_empty() => {
                        format!("topic {name} will keep less; it has {all}, and loses none at once")
                    }
                    Some(found) => found.join("; "),
                    None => format!("topic {name} will keep less, and may lose up to {all}"),
                }
            }
        };
        measured.push(MeasuredLoss { topic: name.to_owned(), records, bytes, sentence });
    }
    measured
}

fn rules(&RetentionRules { deletes, compacts, ms, bytes }: &RetentionRules) -> KeepingRules {
    KeepingRules { deletes, compacts, ms, bytes }
}

/// Returns the number of records in each topic, as far as it can be found out.
async fn count_records(client: &Client, topics: &[TopicMetadata]) -> Vec<Option<i64>> {
    let is_led =
        |topic: &TopicMetadata| topic.error == ErrorCode::None && topic.partitions.iter().all(|it| it.leader >= 0);
    let partitions_of = |topic: &TopicMetadata| -> Vec<TopicPartition> {
        topic.partitions.iter().map(|partition| (topic.name.clone(), partition.partition)).collect()
    };
    let partitions: Vec<TopicPartition> = topics.iter().filter(|topic| is_led(topic)).flat_map(partitions_of).collect();
    let found = bounds(client, &partitions, Isolation::ReadUncommitted).await.ok();
    let count = |topic: &TopicMetadata| {
        let bounds = found.as_ref().filter(|_| is_led(topic))?;
        partitions_of(topic).iter().map(|it| Some(bounds.end.get(it)? - bounds.start.get(it)?)).sum()
    };
    topics.iter().map(count).collect()
}
