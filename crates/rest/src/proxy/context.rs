//! The resources of a request on the shard.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_base::sync::Semaphore;
use ailurus_client::{Client, PartitionMetadata, TopicMetadata, no_partition};
use ailurus_kafka::relay::RelayedUser;
use ailurus_registry_client::{RegistryFailure, context_of_setting};
use ailurus_rt as rt;
use ailurus_schema::ValueNotation;

use crate::error::RestError;
use crate::memory::ByteBudget;
use crate::shard::{CallerClient, RestShard};

/// The number of threads for blocking work that the proxy uses at the same time. It bounds the
/// memory of parsers and decoders, and leaves threads for the disk.
const JOBS_MAX: u64 = 2;

/// The resources that all requests share.
pub(super) struct ProxyResources {
    pub(super) shard: Rc<RestShard>,
    pub(super) responses: ByteBudget,
    jobs: Rc<Semaphore>,
    turns: Cell<usize>,
}

/// The resources of one request.
#[derive(Clone)]
pub(super) struct ProxyContext {
    pub(super) shared: Rc<ProxyResources>,
    pub(super) caller: Rc<CallerClient>,
    /// The notation of the logical types in posted records, if the request names one.
    pub(super) notation: Option<ValueNotation>,
}

impl ProxyResources {
    pub(super) fn new(shard: Rc<RestShard>, responses: ByteBudget) -> Rc<Self> {
        Rc::new(ProxyResources { shard, responses, jobs: Semaphore::new(JOBS_MAX), turns: Cell::new(0) })
    }

    pub(super) fn context(self: &Rc<Self>, user: &RelayedUser) -> ProxyContext {
        ProxyContext { shared: self.clone(), caller: self.shard.client_of(user), notation: None }
    }

    /// Returns the next of the numbers by which partitions and brokers take turns.
    pub(super) fn next_turn(&self) -> usize {
        self.turns.replace(self.turns.get().wrapping_add(1))
    }
}

impl ProxyContext {
    pub(super) fn client(&self) -> &Client {
        &self.caller.client
    }

    /// Runs `job` on a thread for blocking work.
    pub(super) async fn compute<T: Send + 'static>(&self, job: Box<dyn FnOnce() -> T + Send>) -> T {
        let _place = self.shared.jobs.acquire(1).await;
        rt::run_blocking(job).await
    }

    /// Returns a topic as the caller's client has cached it. With `create`, a missing one is
    /// created if the broker and the caller's rights allow that.
    pub(super) fn topic<'a>(
        &'a self,
        name: &'a str,
        create: bool,
    ) -> rt::BorrowingFuture<'a, Result<TopicMetadata, RestError>> {
        let create = create && self.shared.shard.kafka.cluster().settings().auto_create_topics_enable;
        Box::pin(async move { Ok(self.client().topic(name, create).await?) })
    }

    /// Returns a topic as the broker knows it now, and updates the client's cache.
    pub(super) fn current_topic<'a>(
        &'a self,
        name: &'a str,
    ) -> rt::BorrowingFuture<'a, Result<TopicMetadata, RestError>> {
        Box::pin(async move {
            self.client().metadata(Some(&[name.to_owned()]), false).await?;
            self.topic(name, false).await
        })
    }

    /// Returns the context of the registry to which the ids in a topic's records belong.
    pub(super) fn schema_context(&self, topic: &str) -> String {
        let cluster = self.shared.shard.kafka.cluster();
        let config = cluster.state().topic(topic).map(|topic| cluster.topic_config(topic));
        context_of_setting(config.as_ref().and_then(|config| config.schema_validation_context.as_deref()))
    }

    /// Checks that a partition exists. It may be newer than the client's cache.
    pub(super) async fn check_partition(&self, topic: &str, partition: i32) -> Result<(), RestError> {
        if partition_of(&self.topic(topic, false).await?, partition).is_err() {
            partition_of(&self.current_topic(topic).await?, partition)?;
        }
        Ok(())
    }
}

pub(super) fn partition_of(topic: &TopicMetadata, partition: i32) -> Result<&PartitionMetadata, RestError> {
    let found = usize::try_from(partition).ok().and_then(|place| topic.partitions.get(place));
    found.ok_or_else(|| missing_partition(&topic.name, partition, topic.partitions.len() as i32))
}

pub(super) fn missing_partition(topic: &str, partition: i32, count: i32) -> RestError {
    RestError::new(40402, no_partition(topic, partition, count))
}

/// Returns the error for a failure of the registry. Its own codes mean other things in the proxy.
pub(super) fn schema_error(failure: RegistryFailure) -> RestError {
    let message = format!("the schema cannot be used: {failure}");
    match failure.status() {
        403 => RestError::new(40301, message),
        500.. => RestError::unavailable(message),
        _ => RestError::new(42205, message),
    }
}
