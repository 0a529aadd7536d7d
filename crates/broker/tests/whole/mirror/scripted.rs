//! A source that is not Ailurus. It has the topic `t`, and returns whatever batches a test gives
//! it. Like Kafka before 3.1, it identifies topics by name.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_record::{BatchHeader, HEADER_LEN};
use ailurus_rt::{Conn, Lane, Listener, StopRequest};
use ailurus_wire::api_versions::{ApiVersion, ApiVersionsResponse};
use ailurus_wire::describe_configs::{DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult};
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData};
use ailurus_wire::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use ailurus_wire::metadata::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ailurus_wire::{ApiKey, Message, RequestHeader, encode_response};
use bytes::Bytes;

use super::side::{ComparedBatch, compared};
use super::*;
use crate::PORT;
use crate::harness::CLIENT;

/// The requests beside Fetch that the source answers, each with its highest version.
const APIS: [(ApiKey, i16); 4] =
    [(ApiKey::ListOffsets, 6), (ApiKey::Metadata, 9), (ApiKey::ApiVersions, 3), (ApiKey::DescribeConfigs, 4)];
/// The timestamp in ListOffsets that stands for the start of a log.
const EARLIEST: i64 = -2;
/// Batches and responses of more bytes are large.
const LARGE_BYTES: usize = 1 << 20;
/// The position of the byte in a batch that names its format.
pub(super) const MAGIC_AT: usize = 16;

/// The start and the batches of a partition.
type ScriptedLog = (i64, Vec<Bytes>);

/// The source, which listens on the machine of the test.
#[derive(Clone)]
pub(super) struct ScriptedSource {
    logs: Rc<RefCell<Vec<ScriptedLog>>>,
    /// If set, no fetch returns a batch that ends after this offset.
    pub(super) withheld_from: Rc<Cell<Option<i64>>>,
    /// The settings of the topic.
    pub(super) settings: Rc<Cell<Settings>>,
    /// Whether fetches are answered like those beyond a quota of Kafka.
    pub(super) is_throttled: Rc<Cell<bool>>,
    /// A fetch from this offset silences its connection for good, as if the machine had vanished.
    pub(super) silent_offset: Rc<Cell<Option<i64>>>,
    /// Whether the metadata lacks the topic, like that of a broker which has just started.
    pub(super) hides_topic: Rc<Cell<bool>>,
    /// The number of last partitions that the metadata lacks.
    pub(super) hidden_partitions: Rc<Cell<usize>>,
    /// The number of answers to Metadata so far.
    pub(super) metadata_count: Rc<Cell<usize>>,
    /// The highest version of Fetch that new connections learn.
    pub(super) fetch_version: Rc<Cell<i16>>,
    /// The number of brokers, which lead the partitions in turn. They share one address.
    pub(super) brokers: Rc<Cell<i32>>,
    /// The time for which the second half of a large response is held back.
    pub(super) large_delay: Rc<Cell<Duration>>,
    /// The times within which the second halves of such responses were sent.
    pub(super) large_responses: Rc<RefCell<Vec<Range<rt::Instant>>>>,
}

/// Returns a batch that begins at `offset`, and has a leader epoch that no copy reaches.
pub(super) fn batch_at(offset: i64, values: &[&str]) -> Bytes {
    batch(values).at(Offset(offset), Term(77)).build()
}

/// Returns the offset after a batch, even if its format is unknown.
fn end_of(batch: &Bytes) -> i64 {
    let mut header = batch[..HEADER_LEN].to_vec();
    header[MAGIC_AT] = 2;
    BatchHeader::parse(&header).unwrap().next_offset().0
}

impl ScriptedSource {
    /// Starts a source with one empty partition for each of `starts`.
    pub(super) async fn start(starts: &[i64]) -> ScriptedSource {
        let logs = Rc::new(RefCell::new(starts.iter().map(|start| (*start, Vec::new())).collect()));
        let listener = Listener::bind((Ipv4Addr::UNSPECIFIED, PORT).into()).await.unwrap();
        let (withheld_from, large_delay, large_responses, settings, is_throttled, hides_topic, hidden_partitions) =
            Default::default();
        let source = ScriptedSource {
            logs,
            withheld_from,
            settings,
            is_throttled,
            hides_topic,
            hidden_partitions,
            silent_offset: Rc::default(),
            metadata_count: Rc::default(),
            fetch_version: Rc::new(Cell::new(12)),
            brokers: Rc::new(Cell::new(1)),
            large_delay,
            large_responses,
        };
        let shared = source.clone();
        let serve = move |connection| shared.clone().serve(connection);
        rt::spawn(rt::TaskClass::Kafka, listener.serve_here(Lane::Kafka, StopRequest::new(), serve)).detach();
        source
    }

    /// Returns the request that creates a mirror of the source.
    pub(super) fn creation() -> AlterMirrorRequest {
        let addresses = names(&[&format!("{CLIENT}:{PORT}")]);
        AlterMirrorRequest { addresses, skips_groups: true, skips_acls: true, ..action("create") }
    }

    /// Appends a batch to a partition.
    pub(super) fn push(&self, index: usize, batch: Bytes) {
        self.logs.borrow_mut()[index].1.push(batch);
    }

    /// Lets `change` alter the batches of a partition.
    pub(super) fn edit(&self, index: usize, change: impl FnOnce(&mut Vec<Bytes>)) {
        change(&mut self.logs.borrow_mut()[index].1);
    }

    pub(super) fn batches(&self, index: usize) -> Vec<ComparedBatch> {
        let (start, batches) = &self.logs.borrow()[index];
        batches.iter().filter_map(|batch| compared(batch, *start)).collect()
    }

    async fn serve(self, connection: Conn) {
        let (mut rx, mut tx) = connection.split();
        while let Ok(Some(length)) = rx.read(4).await
            && let Ok(Some(frame)) = rx.read(u32::from_be_bytes(length[..].try_into().unwrap()) as usize).await
        {
            let mut first = Bytes::from(self.answer(frame).await.concat());
            let is_large = first.len() > LARGE_BYTES;
            let second = first.split_off(first.len() / 2);
            if tx.write(vec![first]).await.is_err() {
                return;
            }
            let began = rt::now();
            rt::sleep(if is_large { self.large_delay.get() } else { Duration::ZERO }).await;
            if tx.write(vec![second]).await.is_err() {
                return;
            }
            self.large_responses.borrow_mut().extend(is_large.then(|| began..rt::now()));
        }
    }

    async fn answer(&self, mut frame: Bytes) -> Vec<Bytes> {
        let header = RequestHeader::decode(&mut frame).unwrap();
        let (id, version) = (header.correlation_id, header.api_version);
        let encoded = match header.api().unwrap() {
            ApiKey::ApiVersions => {
                let api =
                    |(api, max_version): (ApiKey, i16)| ApiVersion { api_key: api as i16, min_version: 0, max_version };
                encode_response(
                    id,
                    version,
                    &ApiVersionsResponse {
                        api_keys: APIS
                            .into_iter()
                            .chain([(ApiKey::Fetch, self.fetch_version.get())])
                            .map(api)
                            .collect(),
                        ..Default::default()
                    },
                )
            }
            ApiKey::Metadata => encode_response(id, version, &self.metadata()),
            ApiKey::DescribeConfigs => {
                let entry = |&(name, value): &(&str, &str)| DescribeConfigsResourceResult {
                    name: name.into(),
                    value: Some(value.into()),
                    ..Default::default()
                };
                let configs = self.settings.get().iter().map(entry).collect();
                let results = vec![DescribeConfigsResult { resource_name: "t".into(), configs, ..Default::default() }];
                encode_response(id, version, &DescribeConfigsResponse { results, ..Default::default() })
            }
            ApiKey::ListOffsets => {
                encode_response(id, version, &self.offsets(&ListOffsetsRequest::decode(&mut frame, version).unwrap()))
            }
            ApiKey::Fetch => {
                encode_response(id, version, &self.fetch(&FetchRequest::decode(&mut frame, version).unwrap()).await)
            }
            other => panic!("the source has not advertised {}", other.name()),
        };
        encoded.unwrap()
    }

    fn metadata(&self) -> MetadataResponse {
        self.metadata_count.update(|count| count + 1);
        let leader = |index: i32| 1 + index % self.brokers.get();
        let broker = |node_id| MetadataResponseBroker { node_id, host: CLIENT.into(), port: PORT.into(), rack: None };
        let partition = |partition_index| MetadataResponsePartition {
            partition_index,
            leader_id: leader(partition_index),
            leader_epoch: 77,
            replica_nodes: vec![leader(partition_index)],
            isr_nodes: vec![leader(partition_index)],
            ..Default::default()
        };
        let partitions = (0..(self.logs.borrow().len() - self.hidden_partitions.get()) as i32).map(partition).collect();
        let error_code = if self.hides_topic.get() { ErrorCode::UnknownTopicOrPartition } else { ErrorCode::None };
        MetadataResponse {
            brokers: (1..=self.brokers.get()).map(broker).collect(),
            cluster_id: Some("scripted".into()),
            topics: vec![MetadataResponseTopic {
                name: Some("t".into()),
                error_code,
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn range(&self, index: i32) -> (i64, i64) {
        let (start, batches) = &self.logs.borrow()[index as usize];
        (*start, batches.last().map_or(*start, end_of))
    }

    fn offsets(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let answer = |&ListOffsetsPartition { partition_index, timestamp, .. }| {
            let (start, end) = self.range(partition_index);
            let offset = if timestamp == EARLIEST { start } else { end };
            ListOffsetsPartitionResponse { partition_index, offset, ..Default::default() }
        };
        let partitions = request.topics.iter().flat_map(|topic| &topic.partitions).map(answer).collect();
        let topics = vec![ListOffsetsTopicResponse { name: "t".into(), partitions }];
        ListOffsetsResponse { topics, ..Default::default() }
    }

    async fn fetch(&self, request: &FetchRequest) -> FetchResponse {
        if self.is_throttled.get() {
            rt::sleep(Duration::from_millis(100)).await;
            return FetchResponse { throttle_time_ms: 500, ..Default::default() };
        }
        let wanted = || request.topics.iter().flat_map(|topic| &topic.partitions);
        if wanted().any(|it| Some(it.fetch_offset) == self.silent_offset.get()) {
            return std::future::pending().await;
        }
        if wanted().all(|it| it.fetch_offset >= self.withheld_from.get().unwrap_or(self.range(it.partition).1)) {
            rt::sleep(Duration::from_millis(request.max_wait_ms as u64)).await;
        }
        let partitions = wanted().map(|it| self.read(it)).collect();
        let responses = vec![FetchableTopicResponse { topic: "t".into(), partitions, ..Default::default() }];
        FetchResponse { responses, ..Default::default() }
    }

    fn read(&self, &FetchPartition { partition, fetch_offset, .. }: &FetchPartition) -> PartitionData {
        let ((start, end), answer) = (self.range(partition), PartitionData::default());
        if !(start..=end).contains(&fetch_offset) {
            return PartitionData { partition_index: partition, error_code: ErrorCode::OffsetOutOfRange, ..answer };
        }
        let batches = &self.logs.borrow()[partition as usize].1;
        let returned = fetch_offset + 1..=self.withheld_from.get().unwrap_or(end);
        let batches = batches.iter().filter(|batch| returned.contains(&end_of(batch))).enumerate();
        // Only the first batch may exceed the limit of a fetch.
        let batches = batches.take_while(|(place, batch)| *place == 0 || batch.len() <= LARGE_BYTES);
        PartitionData {
            partition_index: partition,
            high_watermark: end,
            last_stable_offset: end,
            log_start_offset: start,
            records: Some(batches.map(|(_, batch)| batch.clone()).collect()),
            ..answer
        }
    }
}
