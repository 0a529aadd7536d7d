//! One cluster of a test, with the requests that the tests send to it.

use std::ops::Range;

use ailurus_client::admin::{ConfigUpdate, Resource, TopicSpec};
use ailurus_client::{
    Client, ClientConfig, Fetcher, FetcherConfig, Isolation, Target, TransactionProtocol, TransactionalConfig,
    TransactionalProducer, When,
};
use ailurus_model::Acks;
use ailurus_record::{BatchHeader, Batches, HEADER_LEN};
use ailurus_wire::alter_mirror::AlterMirrorResponse;
use ailurus_wire::describe_health::Finding;
use ailurus_wire::describe_mirrors::DescribedMirror;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchTopic};
use bytes::Bytes;

use super::stage::{MirrorStage, on_stage};
use super::*;
use crate::PORT;

/// A batch without its leader epoch: the header, and the records as they are stored.
pub(super) type ComparedBatch = (BatchHeader, Bytes);

/// A running cluster.
pub(super) struct MirrorSide {
    pub(super) client: Client,
    stage: MirrorStage,
    name: &'static str,
    size: i32,
    settings: Settings,
}

/// Runs `test` with the clusters `old` and `new`, which have one broker each.
pub(super) fn with_two(test: impl AsyncFnOnce(MirrorSide, MirrorSide) + 'static) {
    with_settings(&[], &[], test);
}

/// Like [`with_two`], with settings for the broker of each cluster.
pub(super) fn with_settings(old: Settings, new: Settings, test: impl AsyncFnOnce(MirrorSide, MirrorSide) + 'static) {
    on_stage(async move |stage| {
        test(MirrorSide::start(&stage, "old", 1, old).await, MirrorSide::start(&stage, "new", 1, new).await).await;
    });
}

/// Returns `None` for a batch that begins before the log start, because a broker erases the deleted
/// records in it at some time.
pub(super) fn compared(batch: &[u8], log_start: i64) -> Option<ComparedBatch> {
    let header = BatchHeader { partition_leader_epoch: 0, ..BatchHeader::parse(batch).unwrap() };
    (header.base_offset >= log_start).then(|| (header, Bytes::copy_from_slice(&batch[HEADER_LEN..])))
}

/// The brokers.
impl MirrorSide {
    pub(super) async fn start(stage: &MirrorStage, name: &'static str, size: i32, settings: Settings) -> MirrorSide {
        stage.start(name, size, &Vec::from_iter(1..=size), settings).await;
        let bootstrap = (1..=size).map(|id| format!("{name}{id}:{PORT}")).collect();
        let client = Client::new(ClientConfig { bootstrap, ..ClientConfig::default() });
        MirrorSide { client, stage: stage.clone(), name, size, settings }
    }

    pub(super) fn crash(&self, id: i32) {
        self.stage.crash(self.name, id);
    }

    pub(super) async fn stop(&self, id: i32) {
        self.stage.stop(self.name, id).await;
    }

    pub(super) async fn start_again(&self, ids: &[i32]) {
        self.stage.start(self.name, self.size, ids, self.settings).await;
        // This replaces the lost connection, because requests about mirrors are sent only once.
        self.topics().await;
    }

    /// Crashes all brokers, and starts them again.
    pub(super) async fn restart(&self) {
        (1..=self.size).for_each(|id| self.crash(id));
        self.start_again(&Vec::from_iter(1..=self.size)).await;
    }

    pub(super) async fn leader(&self, topic: &str, index: usize) -> i32 {
        self.client.topic(topic, false).await.unwrap().partitions[index].leader
    }
}

/// Topics and records.
impl MirrorSide {
    pub(super) async fn create(&self, name: &str, partitions: i32, configs: Settings) {
        let configs = configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let topic = TopicSpec { name: name.into(), partitions, replicas: -1, configs };
        self.client.create_topics(&[topic], false).await.unwrap().remove(0).1.unwrap();
    }

    pub(super) async fn delete(&self, topic: &str) {
        self.client.delete_topics(&[topic.into()]).await.unwrap().remove(0).1.unwrap();
    }

    /// Returns the topics that are not internal, each as `NAME:PARTITIONS`.
    pub(super) async fn topics(&self) -> Vec<String> {
        let topics = self.client.metadata(None, false).await.unwrap().topics.into_iter();
        topics.filter(|it| !it.internal).map(|it| format!("{}:{}", it.name, it.partitions.len())).collect()
    }

    pub(super) async fn grow(&self, topic: &str, partitions: i32) -> Result<(), ClientError> {
        self.client.create_partitions(&[(topic.into(), partitions)], false).await?.remove(0).1
    }

    pub(super) async fn set(&self, topic: &str, name: &str, value: &str) -> Result<(), ClientError> {
        let change = ConfigUpdate::Set(name.into(), value.into());
        self.client.alter_configs(&Resource::Topic(topic.into()), &[change], false).await
    }

    pub(super) async fn setting(&self, topic: &str, name: &str) -> String {
        let all = self.client.describe_configs(&Resource::Topic(topic.into()), false).await.unwrap();
        all.into_iter().find(|it| it.name == name).unwrap().value.unwrap()
    }

    /// Deletes the records before `offset` in the first partition.
    pub(super) async fn trim(&self, topic: &str, offset: i64) -> Result<i64, ClientError> {
        self.client.delete_records(&[((topic.into(), 0), offset)].into()).await?.remove(0).1
    }

    /// Appends a batch, and returns its offset.
    pub(super) async fn send(&self, topic: &str, index: i32, batch: BatchBuilder) -> Result<i64, ClientError> {
        self.client.produce(topic, index, batch.build(), Acks::All).await.map(Option::unwrap)
    }

    /// Appends a batch to the first partition, and returns its offset.
    pub(super) async fn write(&self, topic: &str, values: &[&str]) -> i64 {
        self.send(topic, 0, batch(values)).await.unwrap()
    }

    /// Appends `count` batches with one record and a little more than 1,000 bytes each.
    pub(super) async fn fill(&self, topic: &str, count: usize) {
        for number in 0..count {
            self.write(topic, &[&format!("{number:0500}")]).await;
        }
    }

    pub(super) async fn transactional(&self, id: &str) -> TransactionalProducer {
        let (timeout, version) = (Duration::from_secs(600), TransactionProtocol::V2);
        let config = TransactionalConfig { id: id.into(), timeout, version };
        TransactionalProducer::start(self.client.clone(), config).await.unwrap()
    }

    pub(super) async fn offset(&self, topic: &str, index: i32, when: When, isolation: Isolation) -> i64 {
        let partition = (topic.to_owned(), index);
        self.client.list_offsets(std::slice::from_ref(&partition), when, isolation).await.unwrap()[&partition].offset
    }

    pub(super) async fn range(&self, topic: &str, index: i32) -> Range<i64> {
        let offset = async |when| self.offset(topic, index, when, Isolation::ReadUncommitted).await;
        offset(When::Earliest).await..offset(When::Latest).await
    }

    /// Returns the batches that fetches return from a partition. See [`compared`].
    pub(super) async fn batches(&self, topic: &str, partition: i32) -> Vec<ComparedBatch> {
        let (mut rest, mut found) = (self.range(topic, partition).await, Vec::new());
        let start = rest.start;
        while !rest.is_empty() {
            let (fetch_offset, partition_max_bytes) = (rest.start, 1 << 20);
            let partitions =
                vec![FetchPartition { partition, fetch_offset, partition_max_bytes, ..Default::default() }];
            let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
            let request = FetchRequest { max_wait_ms: 500, min_bytes: 1, topics, ..Default::default() };
            let attempt = async || {
                let mut response = self.client.call_in(Target::Leader(topic, partition), 12..=12, &request).await?;
                match response.responses.remove(0).partitions.remove(0) {
                    data if data.error_code.is_error() => Err(ClientError::refused(topic, data.error_code, None)),
                    data => Ok(data.records.unwrap_or_default().to_bytes()),
                }
            };
            for (header, batch) in Batches::new(&self.client.retry(topic, attempt).await.unwrap()).map(Result::unwrap) {
                found.extend(compared(batch, start));
                rest.start = header.next_offset().0;
            }
        }
        found
    }

    /// Returns the values that a consumer with `read_committed` gets from the first partition.
    pub(super) async fn values(&self, topic: &str) -> Vec<String> {
        let isolation = Isolation::ReadCommitted;
        let mut fetcher = Fetcher::new(self.client.clone(), FetcherConfig { isolation, ..FetcherConfig::default() });
        let (start, mut values) = (self.range(topic, 0).await.start, Vec::new());
        let end = self.offset(topic, 0, When::Latest, isolation).await;
        fetcher.seek(topic, 0, start);
        while fetcher.positions().values().any(|next| *next < end) {
            let records = fetcher.poll().await.unwrap().into_iter().flat_map(|fetched| fetched.records);
            values.extend(records.map(|record| String::from_utf8(record.value.unwrap().into()).unwrap()));
        }
        values
    }

    /// Commits an offset for the first partition of `t`.
    pub(super) async fn commit(&self, group: &str, offset: i64) {
        self.client.commit(group, &[(("t".into(), 0), offset)].into()).await.unwrap();
    }

    /// Returns the committed offset for the first partition of `t`, or -1.
    pub(super) async fn committed(&self, group: &str) -> i64 {
        self.client.committed(group).await.unwrap().get(&("t".into(), 0)).map_or(-1, |it| it.offset)
    }
}

/// The mirror.
impl MirrorSide {
    /// Returns the request that creates a mirror of this cluster.
    pub(super) fn as_source(&self) -> AlterMirrorRequest {
        AlterMirrorRequest { addresses: names(&[&format!("{}1:{PORT}", self.name)]), ..action("create") }
    }

    pub(super) async fn alter(&self, request: AlterMirrorRequest) -> AlterMirrorResponse {
        self.client.alter_mirror(&request).await.unwrap()
    }

    pub(super) async fn expect_refusal(&self, request: AlterMirrorRequest, text: &str) {
        assert_refused(self.client.alter_mirror(&request).await, ErrorCode::InvalidRequest, text);
    }

    /// Repeats a planned promotion of all topics until it has no obstacle.
    pub(super) async fn promote(&self) {
        until_equal("the promotion", async || self.alter(planned_promotion()).await.obstacle, None).await;
    }

    pub(super) async fn status(&self) -> DescribedMirror {
        let attempt = async || self.client.describe_mirrors(Some(MIRROR), true).await;
        self.client.retry("the status", attempt).await.unwrap().remove(0)
    }

    /// Waits until a partition has the start, the end and the batches that it has in `source`.
    pub(super) async fn until_copied(&self, source: &MirrorSide, topic: &str, index: i32) {
        let exists = async || self.client.topic(topic, false).await.is_ok_and(|it| it.partitions.len() as i32 > index);
        until("the partition exists", exists).await;
        self.until_range(topic, index, source.range(topic, index).await).await;
        assert_eq!(self.batches(topic, index).await, source.batches(topic, index).await);
    }

    pub(super) async fn until_range(&self, topic: &str, index: i32, range: Range<i64>) {
        until_equal(&format!("the offsets of {topic}:{index}"), async || self.range(topic, index).await, range).await;
    }

    /// Returns the differences that a verification finds.
    pub(super) async fn differences(&self, topic: &str, index: i32) -> Vec<String> {
        self.client.verify_mirror(topic, index).await.unwrap().differences
    }

    /// Returns the problems, or else the other notes, about what a promotion has left behind.
    pub(super) async fn leftovers(&self, are_problems: bool) -> Vec<String> {
        let notes = self.alter(action("leftovers")).await.notes.into_iter();
        notes.filter(|note| note.is_problem == are_problems).map(|note| note.text.to_string()).collect()
    }

    /// Returns the findings of health about the mirror.
    pub(super) async fn findings(&self) -> Vec<Finding> {
        let mut findings = self.client.describe_health(None).await.unwrap().unwrap().findings;
        findings.retain(|finding| finding.what.contains("mirror"));
        findings
    }

    /// Waits until health names exactly these partitions as stopped with `reason`.
    pub(super) async fn until_stopped(&self, partitions: &[&str], reason: &str) {
        let stopped = async || {
            let findings = self.findings().await.into_iter().filter(|it| it.is_problem && it.what.contains("stopped"));
            let named = |it: Finding| if it.why.contains(reason) { it.partitions } else { vec![it.why] };
            findings.flat_map(named).collect::<Vec<_>>()
        };
        until_equal(reason, stopped, partitions).await;
    }

    pub(super) async fn until_healthy(&self) {
        until_equal("no finding", async || self.findings().await, []).await;
    }

    pub(super) async fn until_note(&self, text: &str) {
        until(text, async || self.status().await.notes.iter().any(|note| note.text.contains(text))).await;
    }
}
