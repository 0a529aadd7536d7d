//! The fetcher: keeps one long-polling fetch per leader in flight and returns records as they
//! arrive.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_record::{Limits, Record, RecordError, records};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::{FetchRequest, FetchResponse, PartitionData};
use bytes::Bytes;

use crate::consumer::batches::FetchedBatches;
use crate::consumer::offsets::{Isolation, TopicPartition, When};
use crate::consumer::request::{FetchBuilder, FetchPosition};
use crate::error::check;
use crate::{Client, ClientError, Target};

/// The reason given when the client closes a connection because of a late response.
const LATE: &str = "a fetch was not answered";

/// Configuration of a fetcher.
#[derive(Clone, Debug)]
pub struct FetcherConfig {
    /// The longest time that the broker may wait for `min_bytes`.
    pub max_wait: Duration,
    /// The broker answers as soon as this many bytes are available.
    pub min_bytes: i32,
    /// Limit in bytes of one response. A first batch that is larger is still returned.
    pub max_bytes: i32,
    /// Limit in bytes per partition. A first batch that is larger is still returned.
    pub partition_max_bytes: i32,
    /// The isolation level.
    pub isolation: Isolation,
    /// The position from which to continue when a position is out of range. With `None`, this is an
    /// error.
    pub reset: Option<When>,
}

impl Default for FetcherConfig {
    fn default() -> Self {
        FetcherConfig {
            max_wait: Duration::from_millis(500),
            min_bytes: 1,
            max_bytes: 50 << 20,
            partition_max_bytes: 1 << 20,
            isolation: Isolation::default(),
            reset: None,
        }
    }
}

/// The records fetched from one partition.
#[derive(Clone, Debug)]
pub struct Fetched {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The records in order, all at or after the requested position, without control records.
    pub records: Vec<Record>,
    /// The offset of the next fetch.
    pub next: i64,
    /// The offset after the last record that was readable at this isolation level when the broker
    /// answered.
    pub end: i64,
}

/// Reads from a set of partitions, each from its own position.
pub struct Fetcher {
    client: Client,
    config: FetcherConfig,
    positions: BTreeMap<TopicPartition, i64>,
    under_way: BTreeMap<i32, Fetch>,
}

/// A fetch request in flight, with the positions that it asked for.
struct Fetch {
    asked: BTreeMap<TopicPartition, i64>,
    answer: Pin<Box<rt::Task<Result<FetchResponse, ClientError>>>>,
}

impl Fetcher {
    /// Creates a fetcher without partitions.
    pub fn new(client: Client, config: FetcherConfig) -> Fetcher {
        Fetcher { client, config, positions: BTreeMap::new(), under_way: BTreeMap::new() }
    }

    /// Adds a partition, or changes the position of a partition that is already read.
    pub fn seek(&mut self, topic: &str, partition: i32, offset: i64) {
        self.positions.insert((topic.to_owned(), partition), offset);
    }

    /// Stops reading a partition.
    pub fn drop_partition(&mut self, topic: &str, partition: i32) {
        self.positions.remove(&(topic.to_owned(), partition));
    }

    /// Stops reading all partitions.
    pub fn clear(&mut self) {
        self.positions.clear();
    }

    /// Returns the position of each partition, which is the next offset to read.
    pub fn positions(&self) -> &BTreeMap<TopicPartition, i64> {
        &self.positions
    }

    /// Waits until a broker has answered and returns the fetched records. The result is empty if no
    /// new records arrived within `max_wait`. The positions are advanced past the returned records.
    ///
    /// Retriable errors are retried until the client's timeout. If a broker does not answer in that
    /// time, its connection is closed and the request is repeated once over a new connection. This
    /// covers the case where this process itself was suspended (Ctrl-Z).
    ///
    /// Dropping the future loses no records.
    pub async fn poll(&mut self) -> Result<Vec<Fetched>, ClientError> {
        if self.positions.is_empty() {
            return Ok(Vec::new());
        }
        let client = self.client.clone();
        match client.retry_if("fetching", may_pass, async || self.poll_once().await).await {
            Err(ClientError::Timeout { last, .. })
                if last.as_deref().is_none_or(|last| matches!(last, ClientError::Lost { .. })) => {}
            outcome => return outcome,
        }
        for (node, _) in std::mem::take(&mut self.under_way) {
            client.hang_up(node, LATE);
        }
        client.retry_if("fetching", may_pass, async || self.poll_once().await).await
    }

    async fn poll_once(&mut self) -> Result<Vec<Fetched>, ClientError> {
        self.ask().await?;
        let (node, asked, outcome) = self.next_answer().await;
        let response = outcome.map_err(|error| match error {
            // The records of the lost response are requested again, because positions advance only
            // past returned records.
            ClientError::Timeout { .. } => {
                self.client.hang_up(node, LATE);
                ClientError::Lost { peer: format!("broker {node}"), why: LATE.to_owned() }
            }
            error => error,
        })?;
        check(|| format!("fetching from broker {node}"), response.error_code, None)?;
        self.take(response, &asked).await
    }

    /// Sends a fetch to each leader that has none in flight.
    async fn ask(&mut self) -> Result<(), ClientError> {
        let by_leader = self.client.by_leader(self.positions.keys()).await?;
        for (leader, partitions) in by_leader {
            if self.under_way.contains_key(&leader) {
                continue;
            }
            let asked: BTreeMap<_, _> =
                partitions.into_iter().map(|partition| (partition.clone(), self.positions[&partition])).collect();
            let request = self.request(&asked);
            let client = self.client.clone();
            // The broker answers within `max_wait`. The additional timeout allows for its queue and
            // the network.
            let limit = self.config.max_wait + client.config().timeout;
            let answer = rt::spawn(rt::TaskClass::Fetch, async move {
                let call = client.call_in(Target::Node(leader), FetchBuilder::VERSIONS_BY_NAME, &request);
                let what = || format!("a fetch from broker {leader}");
                let late = |_| ClientError::Timeout { what: what(), after: limit, last: None };
                rt::timeout(limit, call).await.map_err(late)?
            });
            self.under_way.insert(leader, Fetch { asked, answer: Box::pin(answer) });
        }
        Ok(())
    }

    fn request(&self, asked: &BTreeMap<TopicPartition, i64>) -> FetchRequest {
        let FetcherConfig { max_wait, min_bytes, max_bytes, partition_max_bytes, isolation, .. } = self.config;
        let positions = asked.iter().map(|((topic, partition), offset)| FetchPosition::new(topic, *partition, *offset));
        let builder = FetchBuilder::new(positions, partition_max_bytes).isolation(isolation).min_bytes(min_bytes);
        builder.build(max_wait, max_bytes)
    }

    async fn next_answer(&mut self) -> (i32, BTreeMap<TopicPartition, i64>, Result<FetchResponse, ClientError>) {
        let (node, outcome) = poll_fn(|cx| {
            for (node, fetch) in &mut self.under_way {
                if let Poll::Ready(outcome) = fetch.answer.as_mut().poll(cx) {
                    return Poll::Ready((*node, outcome));
                }
            }
            Poll::Pending
        })
        .await;
        let fetch = self.under_way.remove(&node).expect("a fetch from this node is in progress");
        (node, fetch.asked, outcome)
    }

    async fn take(
        &mut self,
        response: FetchResponse,
        asked: &BTreeMap<TopicPartition, i64>,
    ) -> Result<Vec<Fetched>, ClientError> {
        let mut fetched = Vec::new();
        // No position advances before the last await, at which the caller may drop this future.
        let mut failure = self.reset_positions(&response, asked).await.err();
        for topic in response.responses {
            for data in topic.partitions {
                let partition = (topic.topic.to_string(), data.partition_index);
                // Ignore the response for a partition whose position has changed since the request.
                let Some(from) = asked.get(&partition).filter(|from| self.positions.get(&partition) == Some(from))
                else {
                    continue;
                };
                match self.take_partition(&partition, *from, data) {
                    Ok(Some(found)) => fetched.push(found),
                    Ok(None) => {}
                    Err(error) => failure = Some(error),
                }
            }
        }
        // Return the records that were read. The failed partition will report its error again at
        // the next poll.
        match failure {
            Some(error) if fetched.is_empty() => Err(error),
            Some(error) => {
                self.client.distrust(&error);
                Ok(fetched)
            }
            None => Ok(fetched),
        }
    }

    /// Moves the positions that are out of range, if the configuration says where to.
    async fn reset_positions(
        &mut self,
        response: &FetchResponse,
        asked: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let Some(reset) = self.config.reset else { return Ok(()) };
        for topic in &response.responses {
            for data in topic.partitions.iter().filter(|data| data.error_code == ErrorCode::OffsetOutOfRange) {
                let partition = (topic.topic.to_string(), data.partition_index);
                if asked.get(&partition).is_some_and(|from| self.positions.get(&partition) == Some(from)) {
                    let found = self
                        .client
                        .list_offsets(std::slice::from_ref(&partition), reset, self.config.isolation)
                        .await?;
                    self.positions.insert(partition.clone(), found[&partition].offset);
                }
            }
        }
        Ok(())
    }

    fn take_partition(
        &mut self,
        partition: &TopicPartition,
        from: i64,
        data: PartitionData,
    ) -> Result<Option<Fetched>, ClientError> {
        let what = || format!("{} partition {} at offset {from}", partition.0, partition.1);
        if data.error_code == ErrorCode::OffsetOutOfRange && self.config.reset.is_some() {
            return Ok(None);
        }
        check(what, data.error_code, None)?;
        let (records, next) =
            decode(&FetchedBatches::of(&data), from).map_err(|error| ClientError::Damaged { what: what(), error })?;
        self.positions.insert(partition.clone(), next);
        let end = self.config.isolation.end_of(&data);
        let (topic, partition) = partition.clone();
        Ok(Some(Fetched { topic, partition, records, next, end }))
    }
}

/// Returns whether a retry may succeed. Kafka marks the error for damaged records as retriable, but
/// these records stay damaged.
fn may_pass(error: &ClientError) -> bool {
    error.is_retriable() && error.code() != Some(ErrorCode::CorruptMessage)
}

/// A batch is decompressed as a whole. This limit is enough for the largest record, and for the
/// batch of any producer that compresses from one buffer.
const BATCH_LIMITS: Limits = Limits { bytes_max: 4 << 30, ..Limits::STORED };

/// Size of the keys and values after which the further batches of a partition are left to the next
/// fetch. A response of one megabyte may decompress to gigabytes.
const DECODED_BYTES_MAX: usize = 64 << 20;

/// Returns the records at or after `from`, and the offset at which to continue.
fn decode(batches: &FetchedBatches, from: i64) -> Result<(Vec<Record>, i64), RecordError> {
    let (mut found, mut next, mut decoded_bytes) = (Vec::new(), from, 0);
    for batch in batches.iter() {
        if decoded_bytes >= DECODED_BYTES_MAX {
            break;
        }
        let batch = batch?;
        next = next.max(batch.header.next_offset().0);
        if !batch.has_consumer_records {
            continue;
        }
        for record in records(&batch.bytes, &BATCH_LIMITS)? {
            let record = record?;
            if record.offset >= Offset(from) {
                decoded_bytes += record.key.iter().chain(&record.value).map(Bytes::len).sum::<usize>();
                found.push(record);
            }
        }
    }
    Ok((found, next))
}

#[cfg(test)]
mod tests {
    use ailurus_model::Term;
    use ailurus_record::{BatchBuilder, Codec};

    use super::*;
    use crate::AbortFilter;

    fn batch(base: i64, values: &[&str], shape: impl Fn(BatchBuilder) -> BatchBuilder) -> Vec<u8> {
        let mut builder = shape(BatchBuilder::new().codec(Codec::None).at(Offset(base), Term(0)));
        for value in values {
            builder.push(1, None, Some(value.as_bytes()), &[]);
        }
        builder.build().to_vec()
    }

    fn values(bytes: Vec<u8>, from: i64, aborted: &[(i64, i64)]) -> (Vec<String>, i64) {
        let batches = FetchedBatches::new(bytes.into(), AbortFilter::new(aborted.iter().copied()));
        let (records, next) = decode(&batches, from).unwrap();
        let text = |record: &Record| String::from_utf8(record.value.clone().unwrap().to_vec()).unwrap();
        (records.iter().map(text).collect(), next)
    }

    #[test]
    fn records_before_the_position_and_truncated_batches_are_skipped() {
        let mut bytes = [batch(10, &["a", "b", "c"], |b| b), batch(13, &["d"], |b| b)].concat();
        assert_eq!(values(bytes.clone(), 11, &[]), (vec!["b".into(), "c".into(), "d".into()], 14));
        bytes.truncate(bytes.len() - 1);
        assert_eq!(values(bytes, 11, &[]), (vec!["b".into(), "c".into()], 13));
        assert_eq!(values(Vec::new(), 11, &[]), (vec![], 11));
    }

    #[test]
    fn well_compressed_batches_are_left_to_the_next_fetch() {
        let half = "0".repeat(DECODED_BYTES_MAX / 2);
        let bytes = [batch(0, &[&half, &half], |b| b.codec(Codec::Zstd)), batch(2, &["later"], |b| b)].concat();
        let (records, next) = decode(&FetchedBatches::new(bytes.into(), AbortFilter::default()), 0).unwrap();
        assert_eq!((records.len(), next), (2, 2));
    }

    #[test]
    fn aborted_transactions_and_markers_are_skipped() {
        let of = |id| move |b: BatchBuilder| b.producer(id, 0, 0).transactional();
        let bytes = [
            batch(0, &["aborted"], of(7)),
            batch(1, &["kept"], of(8)),
            batch(2, &["marker"], |b| b.producer(7, 0, -1).transactional().control()),
            batch(3, &["second try"], of(7)),
        ]
        .concat();
        assert_eq!(values(bytes, 0, &[(7, 0)]), (vec!["kept".into(), "second try".into()], 4));
    }
}
