//! Sends the batches of a request with `acks=all`, as an idempotent producer.
//!
//! Invariants:
//! - A producer belongs to one request at a time, so a batch that is retried is stored once.
//! - A producer serves only the principal that has obtained its id.
//! - After a failed batch, no later one of its partition is sent, and its producer is dropped.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use ailurus_client::Client;
use ailurus_model::{Acks, TimestampType};
use ailurus_rt as rt;
use ailurus_security::Principal;
use bytes::Bytes;

use super::batches::{BatchCollector, BatchPlace, CollectedBatches, ProxyProducer, RecordRules};
use crate::error::RestError;
use crate::proxy::context::ProxyContext;

/// The number of partitions after which a producer is not used again.
const PRODUCER_PARTITIONS_MAX: usize = 512;
/// The number of unused producers that are kept. Beyond it the least recently used one is dropped.
const IDLE_PRODUCERS_MAX: usize = 256;

/// The producers that no request uses, with their principals. The most recently used one is first.
#[derive(Default)]
pub(in crate::proxy) struct ProducerPool(RefCell<VecDeque<(Principal, ProxyProducer)>>);

/// The first offset of each stored batch, and the failure of the next one, by partition.
pub(super) struct BatchOutcomes(BTreeMap<i32, (Vec<Option<i64>>, Option<RestError>)>);

impl ProducerPool {
    /// Returns an empty collector for a topic. Its records name no partition above `highest`.
    pub(super) async fn collector(
        &self,
        context: &ProxyContext,
        topic: &str,
        highest: Option<i32>,
    ) -> Result<BatchCollector, RestError> {
        let mut partitions = context.topic(topic, true).await?.partitions.len() as i32;
        let cluster = context.shared.shard.kafka.cluster();
        let known = cluster.state().topic(topic).map(|it| (it.partitions.len() as i32, cluster.topic_config(it)));
        if highest.unwrap_or(0) >= partitions || known.as_ref().is_some_and(|(count, _)| *count != partitions) {
            partitions = context.current_topic(topic).await?.partitions.len() as i32;
        }
        if partitions == 0 {
            return Err(RestError::unavailable(format_args!("topic {topic} has no partitions yet")));
        }
        let producer = match self.take(&context.caller.principal) {
            Some(producer) => producer,
            None => {
                let (id, epoch) = context.client().init_producer_id().await?;
                ProxyProducer { id, epoch, sequences: BTreeMap::new() }
            }
        };
        let rules = known.map_or(RecordRules::UNKNOWN, |(_, config)| RecordRules {
            batch_bytes_max: config.max_message_bytes as usize,
            needs_key: config.cleanup_policy.compact,
            keeps_timestamps: config.message_timestamp_type == TimestampType::CreateTime,
        });
        Ok(BatchCollector::new(topic.to_owned(), partitions, rules, context.shared.next_turn(), producer))
    }

    fn take(&self, principal: &Principal) -> Option<ProxyProducer> {
        let mut idle = self.0.borrow_mut();
        let place = idle.iter().position(|(owner, _)| owner == principal)?;
        idle.remove(place).map(|(_, producer)| producer)
    }

    pub(super) fn give_back(&self, context: &ProxyContext, producer: Option<ProxyProducer>) {
        if let Some(producer) = producer.filter(|it| it.sequences.len() <= PRODUCER_PARTITIONS_MAX) {
            let mut idle = self.0.borrow_mut();
            idle.push_front((context.caller.principal.clone(), producer));
            idle.truncate(IDLE_PRODUCERS_MAX);
        }
    }

    /// Sends the batches of all partitions at the same time, and those of one partition in order.
    pub(super) async fn send(&self, context: &ProxyContext, collected: CollectedBatches) -> BatchOutcomes {
        let CollectedBatches { topic, producer, batches } = collected;
        let (mut tasks, mut outcomes) = (Vec::new(), BTreeMap::new());
        for (partition, batches) in batches {
            let sent = send_in_order(context.client().clone(), topic.clone(), partition, batches);
            tasks.push((partition, rt::spawn(rt::TaskClass::Admin, sent)));
        }
        for (partition, task) in tasks {
            outcomes.insert(partition, task.await);
        }
        self.give_back(context, outcomes.values().all(|(_, failure)| failure.is_none()).then_some(producer));
        BatchOutcomes(outcomes)
    }
}

async fn send_in_order(
    client: Client,
    topic: String,
    partition: i32,
    batches: Vec<Bytes>,
) -> (Vec<Option<i64>>, Option<RestError>) {
    let mut offsets = Vec::new();
    for batch in batches {
        match client.produce(&topic, partition, batch, Acks::All).await {
            Ok(offset) => offsets.push(offset),
            Err(error) => return (offsets, Some(error.into())),
        }
    }
    (offsets, None)
}

impl BatchOutcomes {
    /// Returns the offset of a stored record. It is -1 if the broker no longer knows it.
    pub(super) fn of(&self, place: BatchPlace) -> Result<i64, RestError> {
        let (offsets, failure) = &self.0[&place.partition];
        match offsets.get(place.batch as usize) {
            Some(first) => Ok(first.map_or(-1, |first| first + i64::from(place.index))),
            None if place.batch as usize == offsets.len() => Err(failure.clone().expect("the next batch has failed")),
            None => Err(RestError::unavailable(
                "the record was not sent, because an earlier one of its partition has failed",
            )),
        }
    }

    /// Returns the first failure if no batch was stored.
    pub(super) fn total_failure(&self) -> Option<&RestError> {
        let (_, failure) = self.0.values().next().filter(|_| self.0.values().all(|(stored, _)| stored.is_empty()))?;
        failure.as_ref()
    }
}
