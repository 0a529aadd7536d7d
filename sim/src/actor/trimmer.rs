//! A client that deletes records in each way that Kafka offers, and watches the log starts.

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_client::{Client, ClientError, Isolation, When};
use ailurus_rt as rt;

use super::{Context, any, pause};
use crate::history::TopicPartition;
use crate::scenario::TopicKind;

/// The limits of retention between which the actor changes. A replica that misses a low limit
/// would keep records if it applied retention by itself.
const LIMITS: [(&str, &str); 6] = [
    ("retention.ms", "100"),
    ("retention.ms", "-1"),
    ("retention.ms", "-1"),
    ("retention.bytes", "0"),
    ("retention.bytes", "20000"),
    ("retention.bytes", "20000"),
];

/// Trims the topics with retention until the run stops the actor.
pub async fn run(context: Context) {
    let client = context.client();
    let is_retained = |name: &str| context.topics.iter().any(|it| it.name == name && it.kind == TopicKind::Retained);
    let partitions: Vec<TopicPartition> = context.partitions().filter(|(topic, _)| is_retained(topic)).collect();
    while !context.is_stopped() {
        let partition = any(&partitions);
        let result = match rt::random_below(12) {
            0 => delete_records(&context, &client, partition).await,
            1 | 2 => change_limit(&client, &partition.0).await,
            _ => watch(&context, &client, &partitions).await,
        };
        match result {
            Ok(()) => context.progressed(),
            Err(error) => context.recover(error).await,
        }
        pause(300).await;
    }
}

async fn watch(context: &Context, client: &Client, partitions: &[TopicPartition]) -> Result<(), ClientError> {
    for (partition, start) in client.list_offsets(partitions, When::Earliest, Isolation::ReadUncommitted).await? {
        context.history.start(partition, start.offset);
    }
    Ok(())
}

/// Deletes the records before a random offset, which may be before the log start.
async fn delete_records(context: &Context, client: &Client, partition: &TopicPartition) -> Result<(), ClientError> {
    let ends = client.list_offsets(std::slice::from_ref(partition), When::Latest, Isolation::ReadUncommitted).await?;
    let offset = (ends[partition].offset - rt::random_below(50) as i64).max(0);
    for (partition, start) in client.delete_records(&[(partition.clone(), offset)].into()).await? {
        context.history.start(partition, start?);
    }
    Ok(())
}

async fn change_limit(client: &Client, topic: &str) -> Result<(), ClientError> {
    let (name, value) = *any(&LIMITS);
    let change = ConfigUpdate::Set(name.to_owned(), value.to_owned());
    client.alter_configs(&Resource::Topic(topic.to_owned()), &[change], false).await
}
