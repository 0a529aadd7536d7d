//! A client that creates topics of its own, adds partitions, changes settings and deletes them.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_client::admin::{ConfigUpdate, Resource, TopicSpec};
use ailurus_client::{Client, ClientError};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use super::{Context, pause};
use crate::history::TopicStep;

/// Changes topics until the run stops the actor.
pub async fn run(context: Context) {
    let client = context.client();
    let mut number = 0;
    while !context.is_stopped() {
        let topic = format!("{}-{number}", context.name);
        number += 1;
        if let Err(error) = live(&context, &client, &topic).await {
            context.recover(error).await;
        }
        pause(500).await;
    }
}

/// Creates, extends, changes and deletes a topic. Sometimes stops in between.
async fn live(context: &Context, client: &Client, topic: &str) -> Result<(), ClientError> {
    let record = |step| context.history.topic(topic, step);
    record(TopicStep::Creating);
    let new = TopicSpec { name: topic.to_owned(), partitions: 1, replicas: -1, configs: Vec::new() };
    let was_repeated = Rc::new(Cell::new(false));
    let flag = was_repeated.clone();
    client.observe_connection(move |_| flag.set(true));
    // An attempt whose answer was lost may have created the topic.
    one(client.create_topics(&[new], false).await?, ErrorCode::TopicAlreadyExists)?;
    // An abandoned attempt may still wait in a broker, and create the topic after its deletion.
    let may_return = was_repeated.get();
    record(TopicStep::Exists { partitions: 1 });
    if rt::random_below(2) == 0 {
        let total = 2 + rt::random_below(4) as i32;
        record(TopicStep::Growing { partitions: total });
        one(client.create_partitions(&[(topic.to_owned(), total)], false).await?, ErrorCode::InvalidPartitions)?;
        record(TopicStep::Exists { partitions: total });
    }
    if rt::random_below(2) == 0 {
        let change = ConfigUpdate::Set("retention.ms".to_owned(), "1234567".to_owned());
        client.alter_configs(&Resource::Topic(topic.to_owned()), &[change], false).await?;
    }
    if rt::random_below(4) > 0 {
        record(TopicStep::Deleting);
        one(client.delete_topics(&[topic.to_owned()]).await?, ErrorCode::UnknownTopicOrPartition)?;
        record(if may_return { TopicStep::Deleting } else { TopicStep::Deleted });
    }
    context.progressed();
    Ok(())
}

/// Returns the only outcome of a request. `repeated` is the broker's error if an earlier attempt
/// has already succeeded.
fn one<T>(outcomes: Vec<(String, Result<T, ClientError>)>, repeated: ErrorCode) -> Result<(), ClientError> {
    match outcomes.into_iter().find_map(|(_, outcome)| outcome.err()) {
        Some(error) if error.code() != Some(repeated) => Err(error),
        _ => Ok(()),
    }
}
