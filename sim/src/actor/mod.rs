//! Actors: Kafka clients that run until the run stops them. They continue after every error, as an
//! application does, and record in the [history](crate::history) what they learn.
//!
//! Each actor is a process on a machine of its own.

pub mod admin;
pub mod auditor;
pub mod member;
mod membership;
pub mod operator;
pub mod processor;
pub mod producer;
pub mod reader;
pub mod registrar;
pub mod tierer;
pub mod trimmer;

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Fetched};
use ailurus_rt as rt;

use crate::history::{History, Read, RecordId};
use crate::scenario::{GroupProtocol, TopicPlan};

/// Time limit of one operation of an actor, including its retries.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit of one connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of different keys. It is small, so that compaction removes records.
const KEYS: u64 = 8;
/// The topics of the coordinators of groups and of transactions.
const COORDINATOR_TOPICS: [&str; 2] = ["__consumer_offsets", "__transaction_state"];

/// The environment of an actor.
#[derive(Clone, Debug)]
pub struct Context {
    /// The name of the actor, which is also its client id.
    pub name: String,
    /// The bootstrap addresses of the cluster.
    pub bootstrap: Vec<String>,
    /// The history of the cluster.
    pub history: History,
    /// The topics to use.
    pub topics: Rc<[TopicPlan]>,
    /// The protocols from which each member of a group draws one.
    pub group_protocols: &'static [GroupProtocol],
    /// Whether actors of the cluster use transactions.
    pub has_transactions: bool,
    /// Set by the run: the actor is to end.
    pub stop: Rc<Cell<bool>>,
    /// Number of successes of the actor, such as acknowledged batches.
    pub progress: Rc<Cell<u64>>,
    /// Number of errors of all actors of the cluster.
    pub errors: Rc<Cell<u64>>,
}

impl Context {
    /// Returns a client with no connections.
    pub(crate) fn client(&self) -> Client {
        Client::new(ClientConfig {
            bootstrap: self.bootstrap.clone(),
            client_id: self.name.clone(),
            timeout: TIMEOUT,
            connect_timeout: CONNECT_TIMEOUT,
            ..ClientConfig::default()
        })
    }

    fn is_stopped(&self) -> bool {
        self.stop.get()
    }

    fn progressed(&self) {
        self.progress.set(self.progress.get() + 1);
    }

    /// Reports an error that the actor survives, and waits before the next attempt.
    async fn recover(&self, error: impl std::fmt::Display) {
        tracing::info!(actor = self.name, %error, "an operation failed");
        self.errors.update(|errors| errors + 1);
        pause(500).await;
    }

    /// Records what a consumer received.
    fn received(&self, reader: u32, fetched: &Fetched) {
        for record in &fetched.records {
            self.history.read(Read {
                reader,
                partition: (fetched.topic.clone(), fetched.partition),
                offset: record.offset.0,
                record: record.value.as_deref().and_then(RecordId::from_value),
            });
        }
    }

    /// Returns all partitions of the topics.
    fn partitions(&self) -> impl Iterator<Item = (String, i32)> + '_ {
        self.topics.iter().flat_map(|topic| (0..topic.partitions).map(|partition| (topic.name.clone(), partition)))
    }
}

/// Returns a random item.
pub(crate) fn any<T>(items: &[T]) -> &T {
    &items[rt::random_below(items.len() as u64) as usize]
}

/// Waits for a random time of up to `most_ms` milliseconds.
pub(crate) async fn pause(most_ms: u64) {
    rt::sleep(Duration::from_millis(rt::random_below(most_ms + 1))).await;
}
