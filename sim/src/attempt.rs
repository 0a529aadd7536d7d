//! Operations of scripts, which give up quickly and try again with another broker.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use ailurus_client::admin::TopicSpec;
use ailurus_client::{Client, Isolation, TopicPartition, When};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;

use crate::actor::Context;

/// Time after which a client gives up an operation, and its connections with it.
pub(crate) const ATTEMPT_MAX: Duration = Duration::from_secs(2);
/// The pause between two attempts. Without faults, all brokers learn of a change within it.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Time within which each step must succeed. The faults last for a small part of it.
const STEP_MAX: Duration = Duration::from_secs(120);

/// The result of an operation that may fail because of a fault.
pub(crate) type Attempt<T> = Result<T, Box<dyn Error>>;

/// Returns a client that asks a random broker first.
pub(crate) fn connect(context: &Context) -> Client {
    let mut context = context.clone();
    let first = rt::random_below(context.bootstrap.len() as u64);
    context.bootstrap.rotate_left(first as usize);
    context.client()
}

/// Fails if an operation takes so long that its broker may be gone.
pub(crate) async fn promptly<T, E: Into<Box<dyn Error>>>(operation: impl Future<Output = Result<T, E>>) -> Attempt<T> {
    rt::timeout(ATTEMPT_MAX, Box::pin(operation)).await.map_err(|_| "no answer")?.map_err(Into::into)
}

/// Repeats `attempt` with new clients until it succeeds. Returns a violation if it does not.
pub(crate) async fn persist<T>(
    context: &Context,
    what: &str,
    attempt: impl AsyncFn(Client) -> Attempt<T>,
) -> Result<T, String> {
    let deadline = rt::now() + STEP_MAX;
    loop {
        match promptly(attempt(connect(context))).await {
            Ok(value) => return Ok(value),
            Err(error) if rt::now() >= deadline => {
                return Err(format!("violated: progress: not in time: {what}: {error}"));
            }
            Err(error) => tracing::info!(what, %error, "an attempt has failed"),
        }
        rt::sleep(RETRY_PAUSE).await;
    }
}

/// Creates a topic.
pub(crate) async fn create_topic(context: &Context, topic: TopicSpec) -> Result<(), String> {
    let topics = [topic];
    let attempt = async |client: Client| match client.create_topics(&topics, false).await?.remove(0).1 {
        Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error.into()),
        _ => Attempt::Ok(()),
    };
    persist(context, "a topic is created", attempt).await
}

/// Returns the high watermarks of a topic.
pub(crate) async fn ends(client: &Client, topic: &str, partitions: i32) -> Attempt<BTreeMap<TopicPartition, i64>> {
    let partitions: Vec<_> = (0..partitions).map(|index| (topic.to_owned(), index)).collect();
    let found = client.list_offsets(&partitions, When::Latest, Isolation::ReadUncommitted).await?;
    Ok(found.into_iter().map(|(partition, end)| (partition, end.offset)).collect())
}

/// Fails unless a condition holds.
pub(crate) fn require(holds: bool, failure: &str) -> Attempt<()> {
    if holds { Ok(()) } else { Err(failure.into()) }
}
