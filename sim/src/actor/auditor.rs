//! The auditor prepares a cluster before a run, and reads everything after it.

use std::time::Duration;

use ailurus_client::admin::NewTopic;
use ailurus_client::{Client, ClientError, Fetcher, FetcherConfig, Isolation, When};
use ailurus_wire::ErrorCode;

use super::Context;
use crate::history::{Content, RecordId, TopicPartition};

/// Creates the topics of the plan.
///
/// # Errors
/// Returns the error of the broker. Brokers have no faults at this time.
pub async fn create_topics(context: Context) -> Result<(), ClientError> {
    let own = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let topics = context.topics.iter().map(|topic| NewTopic {
        name: topic.name.clone(),
        partitions: topic.partitions,
        replicas: topic.replicas,
        configs: topic.kind.configs().iter().map(own).collect(),
    });
    let topics: Vec<NewTopic> = topics.collect();
    for (_, created) in context.client().create_topics(&topics, false).await? {
        match created {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Lists all topics, reads every partition of the plan from its start to its end, and records the
/// content.
///
/// # Errors
/// Returns the error of the broker. All faults have ended at this time.
pub async fn read_everything(context: Context) -> Result<(), ClientError> {
    let client = context.client();
    for topic in client.metadata(None, false).await?.topics {
        context.history.topic_found(&topic.name, topic.partitions.len() as i32);
    }
    let partitions: Vec<TopicPartition> = context.partitions().collect();
    let starts = client.list_offsets(&partitions, When::Earliest, Isolation::default()).await?;
    let ends = client.list_offsets(&partitions, When::Latest, Isolation::default()).await?;
    for partition in partitions {
        let (start, end) = (starts[&partition].offset, ends[&partition].offset);
        let content = read(&client, &partition, start, end).await?;
        context.history.content(partition, content);
    }
    Ok(())
}

async fn read(client: &Client, partition: &TopicPartition, start: i64, end: i64) -> Result<Content, ClientError> {
    let config =
        FetcherConfig { max_wait: Duration::from_millis(100), reset: Some(When::Earliest), ..FetcherConfig::default() };
    let mut fetcher = Fetcher::new(client.clone(), config);
    fetcher.seek(&partition.0, partition.1, start);
    let mut content = Content { start, end, records: Vec::new() };
    while fetcher.positions()[partition] < end {
        for fetched in fetcher.poll().await? {
            let records = fetched.records.iter();
            content.records.extend(
                records.map(|record| (record.offset.0, record.value.as_deref().and_then(RecordId::from_value))),
            );
        }
    }
    Ok(content)
}
