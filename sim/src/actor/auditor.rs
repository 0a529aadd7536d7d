//! The auditor prepares a cluster before a run, and reads everything after it.

use std::time::Duration;

use ailurus_client::admin::TopicSpec;
use ailurus_client::{Client, ClientError, Fetcher, FetcherConfig, Isolation, When};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::{COORDINATOR_TOPICS, Context, processor};
use crate::history::{Content, RecordId, TopicPartition};

/// Time within which all transactions must end once their producers have ended. It is much longer
/// than their timeouts, because wall clocks may have jumped.
const SETTLING_MAX: Duration = Duration::from_secs(90);
/// Interval at which the auditor looks for unfinished transactions.
const SETTLING_INTERVAL: Duration = Duration::from_millis(500);
/// Time after the end of the faults within which a connection between brokers may still fail
/// because of them, and its request with it.
const AFTERMATH_MAX: Duration = Duration::from_secs(3);

/// Creates the topics of the plan.
///
/// # Errors
/// Returns the error of the broker. Brokers have no faults at this time.
pub async fn create_topics(context: Context) -> Result<(), ClientError> {
    let healed_at = rt::now() + AFTERMATH_MAX;
    match try_create_topics(&context).await {
        Err(error) if error.code() == Some(ErrorCode::RequestTimedOut) && rt::now() < healed_at => {
            rt::sleep(healed_at - rt::now()).await;
            try_create_topics(&context).await
        }
        created => created,
    }
}

async fn try_create_topics(context: &Context) -> Result<(), ClientError> {
    let own = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let topics = context.topics.iter().map(|topic| TopicSpec {
        name: topic.name.clone(),
        partitions: topic.partitions,
        replicas: topic.replicas,
        configs: topic.kind.configs().iter().map(own).collect(),
    });
    let topics: Vec<TopicSpec> = topics.collect();
    for (_, created) in context.client().create_topics(&topics, false).await? {
        match created {
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Waits until all transactions have ended, and records those that do not end in time.
///
/// # Errors
/// Returns the error of the broker. All faults have ended at this time.
pub async fn await_transactions(context: Context) -> Result<(), ClientError> {
    let (client, deadline) = (context.client(), rt::now() + SETTLING_MAX);
    let mut partitions: Vec<TopicPartition> = context.partitions().collect();
    for name in COORDINATOR_TOPICS.into_iter().filter(|_| context.has_transactions) {
        let topic = client.topic(name, false).await?;
        partitions.extend(topic.partitions.iter().map(|found| (name.to_owned(), found.partition)));
    }
    while context.has_transactions && rt::now() < deadline {
        context.history.unsettled(unsettled(&client, &partitions).await?);
        if context.history.facts().unsettled.is_empty() {
            break;
        }
        rt::sleep(SETTLING_INTERVAL).await;
    }
    Ok(())
}

/// Returns a sentence for each unfinished transaction, and for each partition that waits for one.
async fn unsettled(client: &Client, partitions: &[TopicPartition]) -> Result<Vec<String>, ClientError> {
    let transactions = client.list_transactions(None).await?.into_iter();
    let unfinished =
        transactions.filter(|found| !["Empty", "CompleteCommit", "CompleteAbort"].contains(&&*found.state));
    let ends = client.list_offsets(partitions, When::Latest, Isolation::ReadUncommitted).await?;
    let stable = client.list_offsets(partitions, When::Latest, Isolation::ReadCommitted).await?;
    let waiting = partitions.iter().filter_map(|partition| {
        let (stable, end) = (stable[partition].offset, ends[partition].offset);
        (stable < end).then(|| format!("{partition:?} is stable up to offset {stable} and ends at {end}"))
    });
    Ok(unfinished.map(|found| format!("{} is in the state {}", found.id, found.state)).chain(waiting).collect())
}

/// Lists all topics, reads every partition of the plan from its start to its end, and records the
/// content. In a run with transactions it does so at both isolation levels.
///
/// # Errors
/// Returns the error of the broker. All faults have ended at this time.
pub async fn read_everything(context: Context) -> Result<(), ClientError> {
    let client = context.client();
    for topic in client.metadata(None, false).await?.topics {
        context.history.topic_found(&topic.name, topic.partitions.len() as i32);
    }
    let partitions: Vec<TopicPartition> = context.partitions().collect();
    for partition in &partitions {
        context.history.content(partition.clone(), read(&client, partition, Isolation::ReadUncommitted).await?);
    }
    if context.has_transactions {
        for partition in &partitions {
            let content = read(&client, partition, Isolation::ReadCommitted).await?;
            context.history.committed_content(partition.clone(), content);
        }
        for (partition, committed) in client.committed(processor::GROUP).await? {
            context.history.processed(partition, committed.offset);
        }
    }
    Ok(())
}

async fn read(client: &Client, partition: &TopicPartition, isolation: Isolation) -> Result<Content, ClientError> {
    let partitions = std::slice::from_ref(partition);
    let start = client.list_offsets(partitions, When::Earliest, isolation).await?[partition].offset;
    let end = client.list_offsets(partitions, When::Latest, isolation).await?[partition].offset;
    let (max_wait, reset) = (Duration::from_millis(100), Some(When::Earliest));
    let config = FetcherConfig { max_wait, reset, isolation, ..FetcherConfig::default() };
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
