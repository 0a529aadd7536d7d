//! The producer: collects records into batches per partition and sends one batch per partition at a
//! time.
//!
//! With acks=all the producer is idempotent (KIP-98): if a batch is sent again because its response
//! was lost, the broker recognises its sequence number and stores the batch once.
//!
//! `partitioner` chooses partitions, and `transactional` is the producer with transactions.

pub(crate) mod partitioner;
pub(crate) mod transactional;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::rc::Rc;

use ailurus_base::sync::{Notify, Semaphore, Units};
use ailurus_model::Acks;
use ailurus_record::header::sequence_plus;
use ailurus_record::{BatchBuilder, Codec};
use ailurus_rt as rt;
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::{ApiKey, ErrorCode};
use bytes::Bytes;

use crate::client::incomplete;
use crate::consumer::offsets::TopicPartition;
use crate::error::check;
use crate::producer::partitioner::{Sticky, by_key};
use crate::{Client, ClientError, Target};

/// Configuration of a producer.
#[derive(Clone, Debug)]
pub struct ProducerConfig {
    /// The acknowledgements that the producer waits for.
    pub acks: Acks,
    /// The compression codec of batches.
    pub codec: Codec,
    /// Size in bytes, before compression, at which a batch is sent immediately.
    pub batch_bytes: usize,
    /// Limit in bytes of the records that are not yet acknowledged. [`Producer::send`] waits when
    /// it is reached.
    pub buffer_bytes: u64,
    /// Whether the broker may create missing topics, if its configuration allows that.
    pub create_topics: bool,
}

impl Default for ProducerConfig {
    fn default() -> Self {
        ProducerConfig {
            acks: Acks::All,
            codec: Codec::None,
            batch_bytes: 256 << 10,
            buffer_bytes: 32 << 20,
            create_topics: true,
        }
    }
}

/// A record to be written.
#[derive(Clone, Debug, Default)]
pub struct ProducerRecord {
    /// The partition. If `None`, it is chosen by the key, or in turn for records without a key.
    pub partition: Option<i32>,
    /// The timestamp in milliseconds since 1970. `None` means the current time.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<Bytes>,
    /// The value. `None` is a tombstone on a compacted topic.
    pub value: Option<Bytes>,
    /// The headers.
    pub headers: Vec<(String, Option<Bytes>)>,
}

/// A batch that the broker has acknowledged, or that was sent with acks=0.
#[derive(Clone, Debug)]
pub struct Delivered {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The number of records in the batch.
    pub records: usize,
    /// The offset of the batch's first record. `None` if unknown, as with acks=0, which has no
    /// response.
    pub base: Option<i64>,
}

/// A producer of one client. Batches are sent when they are full, and on [`Producer::flush`] and
/// [`Producer::kick`].
pub struct Producer {
    shared: Rc<ProducerShared>,
    sticky: BTreeMap<String, Sticky>,
}

struct ProducerShared {
    client: Client,
    config: ProducerConfig,
    identity: Cell<Option<(i64, i16)>>,
    lanes: RefCell<BTreeMap<TopicPartition, PartitionQueue>>,
    space: Rc<Semaphore>,
    answered: Notify,
    failure: RefCell<Option<ClientError>>,
    tell: Box<dyn Fn(Delivered)>,
}

/// The records and batches that wait to be sent to one partition.
#[derive(Default)]
struct PartitionQueue {
    open: Option<OpenBatch>,
    closed: VecDeque<ClosedBatch>,
    next_sequence: i32,
    /// The open batch is to be sent as soon as the batch in flight is answered.
    kicked: bool,
    /// The task that sends batches. It exists only while there are batches to send.
    sender: Option<rt::Task<()>>,
}

struct OpenBatch {
    builder: BatchBuilder,
    space: Vec<Units>,
}

struct ClosedBatch {
    builder: BatchBuilder,
    _space: Vec<Units>,
}

impl Producer {
    /// Creates a producer, and requests a producer id if acks=all. `tell` is called for each
    /// delivered batch, in order within each partition.
    pub async fn new(
        client: Client,
        config: ProducerConfig,
        tell: impl Fn(Delivered) + 'static,
    ) -> Result<Producer, ClientError> {
        let identity = if config.acks == Acks::All { Some(client.init_producer_id().await?) } else { None };
        let space = Semaphore::new(config.buffer_bytes);
        Ok(Producer {
            shared: Rc::new(ProducerShared {
                client,
                config,
                identity: Cell::new(identity),
                lanes: RefCell::default(),
                space,
                answered: Notify::new(),
                failure: RefCell::default(),
                tell: Box::new(tell),
            }),
            sticky: BTreeMap::new(),
        })
    }

    /// Adds a record to the open batch of its partition. Waits only while the buffer is full. After
    /// a batch has failed permanently, all later calls fail.
    pub async fn send(&mut self, topic: &str, record: ProducerRecord) -> Result<(), ClientError> {
        self.shared.check()?;
        let partition = self.partition(topic, &record).await?;
        let size = record_size(&record).min(self.shared.config.buffer_bytes);
        let space = match self.shared.space.try_acquire(size) {
            Some(space) => space,
            None => {
                self.shared.close_all();
                self.shared.space.acquire(size).await
            }
        };
        self.shared.check()?;
        if self.shared.add(topic, partition, &record, space)
            && let Some(sticky) = self.sticky.get_mut(topic)
        {
            sticky.turn();
        }
        Ok(())
    }

    /// Sends all open batches without waiting. While a batch of the same partition is in flight,
    /// the open batch keeps collecting records and is sent next.
    pub fn kick(&self) {
        self.shared.kick();
    }

    /// Sends all open batches and waits until every batch is answered.
    pub async fn flush(&self) -> Result<(), ClientError> {
        self.shared.close_all();
        let done = || (self.shared.is_idle() || self.shared.failure.borrow().is_some()).then_some(());
        self.shared.answered.until(done).await;
        self.shared.check()
    }

    async fn partition(&mut self, topic: &str, record: &ProducerRecord) -> Result<i32, ClientError> {
        let known = self.shared.client.topic(topic, self.shared.config.create_topics).await?;
        let count = known.partitions.len() as i32;
        if count == 0 {
            return Err(incomplete(ApiKey::Metadata, &format!("partitions of {topic}")));
        }
        match (record.partition, &record.key) {
            (Some(partition), _) if (0..count).contains(&partition) => Ok(partition),
            (Some(partition), _) => Err(no_partition(topic, partition, count)),
            (None, Some(key)) => Ok(by_key(key, count)),
            (None, None) => Ok(self.sticky.entry(topic.to_owned()).or_default().now(count)),
        }
    }
}

/// Returns the error for a partition that the topic does not have.
pub fn no_partition(topic: &str, partition: i32, count: i32) -> ClientError {
    let message = match count {
        1 => "the topic has only partition 0".to_owned(),
        count => format!("the topic has partitions 0 to {}", count - 1),
    };
    let what = format!("partition {partition} of topic {topic}");
    ClientError::refused(what, ErrorCode::UnknownTopicOrPartition, Some(&message))
}

fn record_size(record: &ProducerRecord) -> u64 {
    let headers: usize = record.headers.iter().map(|(k, v)| k.len() + v.as_ref().map_or(0, Bytes::len) + 8).sum();
    (record.key.as_ref().map_or(0, Bytes::len) + record.value.as_ref().map_or(0, Bytes::len) + headers + 32) as u64
}

impl ProducerShared {
    fn check(&self) -> Result<(), ClientError> {
        self.failure.borrow().clone().map_or(Ok(()), Err)
    }

    fn is_idle(&self) -> bool {
        self.lanes.borrow().values().all(|lane| lane.open.is_none() && lane.closed.is_empty() && lane.sender.is_none())
    }

    /// Adds a record to the open batch of its partition. Returns whether the batch is now full.
    fn add(self: &Rc<Self>, topic: &str, partition: i32, record: &ProducerRecord, space: Units) -> bool {
        let mut lanes = self.lanes.borrow_mut();
        let lane = lanes.entry((topic.to_owned(), partition)).or_default();
        let codec = self.config.codec;
        let fresh = || OpenBatch { builder: BatchBuilder::new().codec(codec), space: Vec::new() };
        let open = lane.open.get_or_insert_with(fresh);
        let headers: Vec<(&[u8], Option<&[u8]>)> =
            record.headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref())).collect();
        let timestamp = record.timestamp.unwrap_or_else(rt::unix_ms);
        open.builder.push(timestamp, record.key.as_deref(), record.value.as_deref(), &headers);
        open.space.push(space);
        let full = open.builder.body_len() >= self.config.batch_bytes;
        if full {
            self.close(topic, partition, lane);
        }
        full
    }

    fn close_all(self: &Rc<Self>) {
        for ((topic, partition), lane) in self.lanes.borrow_mut().iter_mut() {
            self.close(topic, *partition, lane);
        }
    }

    fn kick(self: &Rc<Self>) {
        for ((topic, partition), lane) in self.lanes.borrow_mut().iter_mut() {
            match lane.sender {
                None => self.close(topic, *partition, lane),
                Some(_) => lane.kicked = lane.open.is_some(),
            }
        }
    }

    /// Returns the next batch to send to a partition, if there is one.
    fn next(self: &Rc<Self>, lane: &TopicPartition) -> Option<ClosedBatch> {
        let mut lanes = self.lanes.borrow_mut();
        let (topic, partition) = lane;
        let lane = lanes.get_mut(lane)?;
        if lane.closed.is_empty() && lane.kicked {
            self.close(topic, *partition, lane);
        }
        lane.closed.pop_front()
    }

    fn close(self: &Rc<Self>, topic: &str, partition: i32, lane: &mut PartitionQueue) {
        lane.kicked = false;
        let Some(OpenBatch { mut builder, space }) = lane.open.take() else { return };
        if let Some((id, epoch)) = self.identity.get() {
            builder = builder.producer(id, epoch, lane.next_sequence);
            lane.next_sequence = sequence_plus(lane.next_sequence, builder.len() as i32);
        }
        lane.closed.push_back(ClosedBatch { builder, _space: space });
        if lane.sender.is_none() {
            let sender = self.clone().send_lane(topic.to_owned(), partition);
            lane.sender = Some(rt::spawn(rt::TaskClass::Kafka, sender));
        }
    }

    /// Drops the batches that would follow a batch that failed permanently. This frees their buffer
    /// space, so that callers waiting for space learn of the failure.
    fn give_up(&self, lane: &TopicPartition) {
        let given_up =
            self.lanes.borrow_mut().get_mut(lane).map(|lane| (lane.open.take(), std::mem::take(&mut lane.closed)));
        drop(given_up);
    }

    async fn send_lane(self: Rc<Self>, topic: String, partition: i32) {
        let lane = (topic.clone(), partition);
        loop {
            let Some(ClosedBatch { builder, _space }) = self.next(&lane) else { break };
            let records = builder.len();
            match self.client.produce(&topic, partition, builder.build(), self.config.acks).await {
                Ok(base) => (self.tell)(Delivered { topic: topic.clone(), partition, records, base }),
                Err(error) => {
                    self.failure.borrow_mut().get_or_insert(error);
                    self.give_up(&lane);
                    break;
                }
            }
        }
        if let Some(lane) = self.lanes.borrow_mut().get_mut(&lane) {
            // A task cannot drop itself. It ends right after this, so it is detached.
            if let Some(task) = lane.sender.take() {
                task.detach();
            }
        }
        self.answered.notify_all();
    }
}

impl Client {
    /// Requests a new producer id and epoch for idempotent production.
    pub async fn init_producer_id(&self) -> Result<(i64, i16), ClientError> {
        let request =
            InitProducerIdRequest { transactional_id: None, transaction_timeout_ms: i32::MAX, ..Default::default() };
        self.retry("asking for a producer id", async || {
            let response = self.call(Target::Any, &request).await?;
            check(|| "asking for a producer id".to_owned(), response.error_code, None)?;
            Ok((response.producer_id, response.producer_epoch))
        })
        .await
    }

    /// Appends one complete batch to one partition, with retries, and returns the offset of its
    /// first record. The offset is `None` with acks=0, and if the broker reports the batch as a
    /// duplicate. If the batch has no producer id and sequence number, a retry may store it twice.
    pub async fn produce(
        &self,
        topic: &str,
        partition: i32,
        batch: Bytes,
        acks: Acks,
    ) -> Result<Option<i64>, ClientError> {
        let request = produce_request(topic, partition, batch, acks, self.config().timeout.as_millis() as i32);
        // Up to version 12, topics are identified by name.
        self.send_produce(topic, partition, 3..=12, &request).await
    }

    /// Sends a request with one batch, with retries. Returns the same as [`Client::produce`].
    pub(crate) async fn send_produce(
        &self,
        topic: &str,
        partition: i32,
        versions: RangeInclusive<i16>,
        request: &ProduceRequest,
    ) -> Result<Option<i64>, ClientError> {
        let what = format!("producing to {topic} partition {partition}");
        self.retry(&what, async || {
            let leader = Target::Leader(topic, partition);
            if request.acks == 0 {
                self.send(leader, request).await?;
                return Ok(None);
            }
            let response = self.call_in(leader, versions.clone(), request).await?;
            let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
            let answer = answer.ok_or_else(|| incomplete(ApiKey::Produce, &what))?;
            // The batch was stored by an earlier attempt whose response was lost. The broker no
            // longer knows its offset.
            if answer.error_code == ErrorCode::DuplicateSequenceNumber {
                return Ok(None);
            }
            let reason = answer.record_errors.first().and_then(|error| error.batch_index_error_message.as_deref());
            check(|| what.clone(), answer.error_code, answer.error_message.as_deref().or(reason))?;
            Ok(Some(answer.base_offset))
        })
        .await
    }
}

pub(crate) fn produce_request(
    topic: &str,
    partition: i32,
    batch: Bytes,
    acks: Acks,
    timeout_ms: i32,
) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { index: partition, records: Some(batch) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let acks = match acks {
        Acks::None => 0,
        Acks::Leader => 1,
        Acks::All => -1,
    };
    ProduceRequest { transactional_id: None, acks, timeout_ms, topic_data }
}
