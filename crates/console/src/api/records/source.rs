//! Offsets and records from the leaders of one topic.
//!
//! All leaders are asked at the same time, once, and for a short time. A partition that fails is
//! reported by itself, so that a search continues with the others.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Acquire, Semaphore};
use ailurus_client::{
    Client, ClientError, FetchBuilder, FetchPosition, FetchedBatches, Isolation, Target, TopicMetadata,
};
use ailurus_record::{BatchBuilder, Limits, Record, records};
use ailurus_rt as rt;
use ailurus_wire::fetch::{FetchRequest, FetchResponse};
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::{ApiKey, ErrorCode, Request};

use super::fetched::{RECORD_BYTES_MAX, ReadableBatches};
use super::shown::size_of_record;
use crate::http::ApiError;

/// The timestamp with which ListOffsets asks for the log start offset.
pub(super) const EARLIEST: i64 = -2;
/// The timestamp with which ListOffsets asks for the end of the readable records.
pub(super) const LATEST: i64 = -1;

/// Size of a fetch from one leader. A first batch that is larger is still returned.
const FETCH_BYTES_MAX: usize = 1 << 20;
/// Partitions in one fetch, so that each gets at least 64 KiB.
const FETCH_PARTITIONS_MAX: usize = 16;
/// Leaders that are fetched from at the same time.
const FETCH_LEADERS_MAX: usize = 4;
/// Time for which a leader may wait for records that are known to exist.
const FETCH_WAIT: Duration = Duration::from_millis(500);
/// Time after which a leader counts as unavailable.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// Time limit for a fetch, which a quota may delay. It is below the limit of a whole request.
const FETCH_WITHIN: Duration = Duration::from_secs(8);
/// Memory that a header takes beside its bytes while a record is copied.
const HEADER_OVERHEAD_BYTES: usize = 96;
/// Requests that read records on one shard at the same time. This bounds their memory.
const READERS_MAX: u64 = 4;

/// The queue of the requests that read records on a shard.
pub(super) struct ReaderQueue(Rc<Semaphore>);

impl Default for ReaderQueue {
    fn default() -> Self {
        ReaderQueue(Semaphore::new(READERS_MAX))
    }
}

impl ReaderQueue {
    /// Waits for the permission to read, which lasts until the result is dropped.
    pub(super) fn turn(&self) -> Acquire {
        self.0.acquire(1)
    }
}

/// A result for each partition that was asked for.
pub(super) type PartitionResults<T> = BTreeMap<i32, Result<T, ClientError>>;

/// A topic, as one user reads it.
#[derive(Clone)]
pub(super) struct TopicReader {
    client: Client,
    topic: Rc<TopicMetadata>,
    isolation: Isolation,
}

impl TopicReader {
    /// Looks up an existing topic.
    pub(super) async fn open(client: &Client, name: &str, isolation: Isolation) -> Result<TopicReader, ClientError> {
        Ok(TopicReader { client: client.clone(), topic: Rc::new(client.topic(name, false).await?), isolation })
    }

    /// Looks up the leaders again.
    pub(super) async fn refresh(&mut self) -> Result<(), ClientError> {
        self.client.metadata(Some(std::slice::from_ref(&self.topic.name)), false).await?;
        self.topic = Rc::new(self.client.topic(&self.topic.name, false).await?);
        Ok(())
    }

    /// Returns the same topic with the records of open and aborted transactions.
    pub(super) fn uncommitted(&self) -> TopicReader {
        TopicReader { isolation: Isolation::ReadUncommitted, ..self.clone() }
    }

    pub(super) fn topic(&self) -> &TopicMetadata {
        &self.topic
    }

    pub(super) fn partitions_count(&self) -> i32 {
        self.topic.partitions.len() as i32
    }

    /// Refuses a partition that the topic does not have.
    pub(super) fn check_partition(&self, partition: i32) -> Result<(), String> {
        match self.partitions_count() {
            count if (0..count).contains(&partition) => Ok(()),
            count => {
                Err(format!("Topic {} has no partition {partition}; its last one is {}.", self.topic.name, count - 1))
            }
        }
    }

    /// Returns the first offset at or after `timestamp` in each partition; -1 if there is none.
    pub(super) async fn offsets(&self, partitions: &[i32], timestamp: i64) -> PartitionResults<i64> {
        let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        partitions.iter().for_each(|partition| by_leader.entry(self.leader(*partition)).or_default().push(*partition));
        let ask = |(leader, partitions): (i32, Vec<i32>)| {
            let one = |index: &i32| ListOffsetsPartition { partition_index: *index, timestamp, ..Default::default() };
            let name = self.topic.name.as_str().into();
            let topics = vec![ListOffsetsTopic { name, partitions: partitions.iter().map(one).collect() }];
            let isolation_level = self.isolation.level();
            let request = ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() };
            (partitions, self.send(leader, 2..=9, request))
        };
        let mut found = BTreeMap::new();
        for (partitions, answer) in by_leader.into_iter().map(ask).collect::<Vec<_>>() {
            match answer.await {
                Ok(response) => found.extend(response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| {
                    (one.partition_index, self.check(one.partition_index, one.error_code).map(|()| one.offset))
                })),
                Err(error) => found.extend(partitions.into_iter().map(|partition| (partition, Err(error.clone())))),
            }
        }
        found
    }

    /// Fetches from as many of these partitions and offsets as the limits allow, and always from
    /// the first. Each result has at least one batch, and comes with its share of the fetch in
    /// bytes. A partition for which there was no room has no result.
    pub(super) async fn fetch(&self, wanted: &[(i32, i64)]) -> PartitionResults<(ReadableBatches, usize)> {
        let mut by_leader: BTreeMap<i32, Vec<(i32, i64)>> = BTreeMap::new();
        for (partition, offset) in wanted {
            let leader = self.leader(*partition);
            if by_leader.get(&leader).map_or(by_leader.len() < FETCH_LEADERS_MAX, |of| of.len() < FETCH_PARTITIONS_MAX)
            {
                by_leader.entry(leader).or_default().push((*partition, *offset));
            }
        }
        let ask = |(leader, asked): (i32, Vec<_>)| {
            (self.send(leader, FetchBuilder::VERSIONS_BY_NAME, self.fetch_request(&asked)), asked)
        };
        let mut found = BTreeMap::new();
        for (answer, asked) in by_leader.into_iter().map(ask).collect::<Vec<_>>() {
            match answer.await.and_then(|response| self.take(response, &asked)) {
                Ok(partitions) => found.extend(partitions),
                Err(error) => found.extend(asked.iter().map(|(partition, _)| (*partition, Err(error.clone())))),
            }
        }
        found
    }

    /// Returns the records at these partitions and offsets, or an error if one does not exist.
    pub(super) async fn records_at(&self, places: &[(i32, i64)]) -> Result<BTreeMap<(i32, i64), Record>, ApiError> {
        let mut places = places.to_vec();
        places.sort_unstable();
        let mut partitions: Vec<i32> = places.iter().map(|(partition, _)| *partition).collect();
        partitions.dedup();
        partitions.iter().try_for_each(|partition| self.check_partition(*partition)).map_err(ApiError::not_found)?;
        let ends = self.offsets(&partitions, LATEST).await;
        let (mut found, mut bytes) = (BTreeMap::new(), 0);
        for &(partition, offset) in &places {
            if found.contains_key(&(partition, offset)) {
                continue;
            }
            let end = ends.get(&partition).cloned().transpose()?.unwrap_or(0);
            let fetched = self.fetch_at(partition, offset, end).await?;
            let last = places.iter().rfind(|place| place.0 == partition).map_or(offset, |place| place.1);
            let keep = |record: &Record| {
                if places.binary_search(&(partition, record.offset.0)).is_ok() {
                    bytes += size_of_record(record) + record.headers.len() * HEADER_OVERHEAD_BYTES;
                    if bytes <= RECORD_BYTES_MAX {
                        found.insert((partition, record.offset.0), detached(record));
                    }
                }
                if bytes > RECORD_BYTES_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            };
            let reading = fetched.read(offset..last.saturating_add(1), rt::now() + ANSWER_WITHIN, keep).await;
            if bytes > RECORD_BYTES_MAX {
                let limit = RECORD_BYTES_MAX >> 20;
                return Err(ApiError::invalid(format!("The console reads at most {limit} MiB of records at a time.")));
            }
            if let Some((_, why)) = reading.skipped.iter().find(|(offsets, _)| offsets.contains(&offset)) {
                return Err(ApiError::invalid(format!("Offset {offset} of partition {partition} is not read: {why}.")));
            }
            if !found.contains_key(&(partition, offset)) {
                return Err(no_record(partition, offset));
            }
        }
        Ok(found)
    }

    async fn fetch_at(&self, partition: i32, offset: i64, end: i64) -> Result<ReadableBatches, ApiError> {
        if !(0..end).contains(&offset) {
            return Err(no_record(partition, offset));
        }
        match self.fetch(&[(partition, offset)]).await.remove(&partition) {
            Some(Ok((fetched, _))) => Ok(fetched),
            Some(Err(error)) if error.code() != Some(ErrorCode::OffsetOutOfRange) => Err(error.into()),
            _ => Err(no_record(partition, offset)),
        }
    }

    fn fetch_request(&self, asked: &[(i32, i64)]) -> FetchRequest {
        let positions =
            asked.iter().map(|&(partition, offset)| FetchPosition::new(&self.topic.name, partition, offset));
        let builder = FetchBuilder::new(positions, (FETCH_BYTES_MAX / asked.len()) as i32);
        builder.isolation(self.isolation).build(FETCH_WAIT, FETCH_BYTES_MAX as i32)
    }

    /// Returns the partitions of a response that have batches or an error. There is at least one.
    fn take(
        &self,
        response: FetchResponse,
        asked: &[(i32, i64)],
    ) -> Result<PartitionResults<(ReadableBatches, usize)>, ClientError> {
        self.check(asked[0].0, response.error_code)?;
        let mut found = BTreeMap::new();
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            let partition = data.partition_index;
            let fetched = ReadableBatches { batches: FetchedBatches::of(data), evaluated: 0..i64::MAX };
            if !data.error_code.is_none() || fetched.base_offset().is_some() {
                let share = FETCH_BYTES_MAX / asked.len();
                found.insert(partition, self.check(partition, data.error_code).map(|()| (fetched, share)));
            }
        }
        if found.is_empty() {
            let (code, why) = match response.throttle_time_ms {
                0 => (ErrorCode::RequestTimedOut, "the leader has sent no records in time"),
                _ => (ErrorCode::ThrottlingQuotaExceeded, "your quota for reading is used up for the moment"),
            };
            return Err(ClientError::refused(format!("reading {}", self.topic.name), code, Some(why)));
        }
        Ok(found)
    }

    /// Starts a request to a leader. Dropping the result cancels it.
    fn send<R: Request + 'static>(
        &self,
        leader: i32,
        versions: RangeInclusive<i16>,
        request: R,
    ) -> rt::Task<Result<R::Response, ClientError>> {
        let (client, topic) = (self.client.clone(), self.topic.clone());
        rt::spawn(rt::TaskClass::Admin, async move {
            if leader < 0 {
                let (what, why) = (format!("reading {}", topic.name), "there is no leader");
                return Err(ClientError::refused(what, ErrorCode::LeaderNotAvailable, Some(why)));
            }
            let (after, what) = match R::API {
                ApiKey::Fetch => (FETCH_WITHIN, format!("a fetch from broker {leader}, which a quota may delay,")),
                _ => (ANSWER_WITHIN, format!("the answer of broker {leader}")),
            };
            let late = |_| ClientError::Timeout { what, after, last: None };
            rt::timeout(after, client.call_in(Target::Node(leader), versions, &request)).await.map_err(late)?
        })
    }

    fn check(&self, partition: i32, code: ErrorCode) -> Result<(), ClientError> {
        match code.is_none() {
            true => Ok(()),
            false => Err(ClientError::refused(format!("reading {}/{partition}", self.topic.name), code, None)),
        }
    }

    fn leader(&self, partition: i32) -> i32 {
        self.topic.partitions.get(partition as usize).map_or(-1, |known| known.leader)
    }
}

/// Copies a record out of its fetch, which would otherwise stay in memory with it.
fn detached(record: &Record) -> Record {
    let headers: Vec<_> = record.headers.iter().collect();
    let headers: Vec<_> = headers.iter().map(|(key, value)| (&key[..], value.as_deref())).collect();
    let mut builder = BatchBuilder::new();
    builder.push(record.timestamp, record.key.as_deref(), record.value.as_deref(), &headers);
    let copy = records(&builder.build(), &Limits::STORED).ok().and_then(|mut all| all.next()?.ok());
    Record { offset: record.offset, ..copy.expect("a batch that was just built has its record") }
}

fn no_record(partition: i32, offset: i64) -> ApiError {
    ApiError::not_found(format!(
        "Partition {partition} has no record at offset {offset}. Retention or compaction may have removed it."
    ))
}
