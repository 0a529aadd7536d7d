//! Verifies a part of a mirrored partition: its leader reads both sides, and `compare` compares
//! them. The client asks for one part after the other, so the broker keeps no state.

mod compare;

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Isolation, Target, When};
use ailurus_cluster::metadata::mirrors::MirrorLink;
use ailurus_model::{Offset, TopicId, TopicIdPartition};
use ailurus_partition::{Partition, PartitionReadError};
use ailurus_record::{BatchHeader, is_filler};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ailurus_wire::verify_mirror::VerifyMirrorResponse;
use bytes::Bytes;

use crate::copy::admission::EXCESS_BYTES_MAX;
use crate::copy::batches::{self, SourceBatch};
use crate::messages::{CopyFault, FaultKind};
use crate::service::{MirrorService, VERIFIED_PARTS_MAX};
use crate::source::{self, SourceCluster};
use compare::{Comparison, SideBatch, with_outcomes};

/// The bytes that one read requests of each side.
const READ_BYTES: usize = 512 << 10;
/// A part ends after this time, or when its list of keys has this many bytes.
const PART_MAX: (Duration, usize) = (Duration::from_secs(1), 512 << 10);
/// The pause before records are requested again that either side is loading from an object store.
const LOAD_PAUSE: Duration = Duration::from_millis(50);
/// The number of empty answers after which the source counts as having no records at an offset.
const EMPTY_ANSWERS_MAX: u32 = 20;

/// An error code and its reason.
pub(crate) type VerifyRefusal = (ErrorCode, String);

/// One partition on both sides.
struct Sides<'a> {
    service: &'a MirrorService,
    source: SourceCluster,
    partition: Rc<Partition>,
    topic: String,
    link: MirrorLink,
    /// A compacted topic is read with `read_committed`, because compaction removes aborted records.
    is_compacted: bool,
}

/// Compares the part of a partition that begins at `from`. This shard must lead it.
pub(crate) async fn part(
    service: &MirrorService,
    id: TopicIdPartition,
    from: Offset,
    wants_keys: bool,
) -> Result<VerifyMirrorResponse, VerifyRefusal> {
    let partition = service.cluster.partition(id).ok_or_else(not_leader)?;
    let may_be_large = partition.config().max_message_bytes as usize > EXCESS_BYTES_MAX;
    let _turn = service.verify_turn.acquire(if may_be_large { VERIFIED_PARTS_MAX } else { 1 }).await;
    let found = service.cluster.state().topic_by_id(id.topic).and_then(|it| Some((it.name.to_string(), it.mirror?)));
    let (topic, link) = found.ok_or((ErrorCode::InvalidRequest, "the topic is not mirrored".to_owned()))?;
    let source = service.source(link.mirror).await.map_err(refusal)?;
    let is_compacted = partition.config().cleanup_policy.compact;
    let mut comparison = Comparison::new(is_compacted, wants_keys);
    Sides { service, source, partition, topic, link, is_compacted }.compare(from, &mut comparison).await?;
    Ok(VerifyMirrorResponse { keys: comparison.keys.into(), ..comparison.response })
}

impl Sides<'_> {
    async fn compare(&self, from: Offset, comparison: &mut Comparison) -> Result<(), VerifyRefusal> {
        let (began, seal) = (rt::now(), self.partition.mirror_seal());
        let (start, end) = (self.partition.log_start(), self.partition.consumer_end(self.is_compacted));
        let end = end.ok_or_else(not_leader)?.min(seal.map_or(Offset(i64::MAX), |seal| seal.copied_end));
        let (source_start, source_end) = self.source_range().await?;
        if seal.is_none() && start > source_start.max(from) {
            comparison.differs(format!("the mirror begins at offset {start}, and the source at {source_start}"));
        }
        if source_end < end && from <= source_end && !self.is_compacted {
            comparison.differs(format!("the mirror ends at offset {end}, and the source at {source_end}"));
        }
        let (mut next, below) = (from.max(start).max(source_start), end.min(source_end));
        while next < below && began.elapsed() < PART_MAX.0 && comparison.keys.len() < PART_MAX.1 {
            let mut source = self.read_source(next).await?;
            let _permit = match source.iter().any(|(batch, _)| batch.bytes.len() > READ_BYTES + EXCESS_BYTES_MAX) {
                true => Some(self.service.large_permit.acquire(1).await),
                false => None,
            };
            let mut mirror = self.read_mirror(next).await?;
            let end_of = |side: &[SideBatch]| side.last().map_or(below, |(last, _)| last.header.next_offset());
            next = below.min(end_of(&source)).min(end_of(&mirror));
            [&mut source, &mut mirror].into_iter().for_each(|side| {
                side.retain(|(batch, _)| batch.header.base_offset < next.0 && !is_filler(&batch.bytes));
            });
            comparison.add(source, mirror, start.max(source_start)).await;
        }
        let status = self.service.status(&self.partition).ok_or_else(not_leader)?;
        let is_paused = self.service.definition(self.link.mirror).is_none_or(|mirror| mirror.is_paused);
        if let Some(fault) = status.fault.as_ref().filter(|fault| fault.kind == FaultKind::Diverged && next >= below) {
            comparison.differs(fault.reason.clone());
        }
        let response = &mut comparison.response;
        response.is_final = next >= end && (seal.is_some() || is_paused || status.fault.is_some());
        // The source may begin after the end of the copy.
        (response.next_offset, response.source_end_offset) = (next.min(end.max(from)).0, source_end.0);
        Ok(())
    }

    /// Returns the offsets of the source that can be compared.
    async fn source_range(&self) -> Result<(Offset, Offset), VerifyRefusal> {
        let metadata = self.source.metadata(Some(std::slice::from_ref(&self.topic))).await.map_err(refusal)?;
        let ids = [self.link.source_id, metadata.topic(&self.topic).map_or(TopicId::NONE, |topic| topic.id)];
        let is_deleted = metadata.topic(&self.topic).is_none_or(|it| it.error == ErrorCode::UnknownTopicOrPartition);
        if is_deleted || (ids[0] != ids[1] && !ids.contains(&TopicId::NONE)) {
            return Err(refusal(FaultKind::Deleted.because("the source has deleted the topic")));
        }
        let name = (self.topic.clone(), self.partition.id().partition.0);
        let isolation = if self.is_compacted { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
        let mut range = [Offset::ZERO; 2];
        for (offset, when) in range.iter_mut().zip([When::Earliest, When::Latest]) {
            *offset = self.source.offsets(std::slice::from_ref(&name), when, isolation).await.map_err(refusal)?[&name];
        }
        Ok(range.into())
    }

    async fn read_source(&self, from: Offset) -> Result<Vec<SideBatch>, VerifyRefusal> {
        let (client, index) = (self.source.client(), self.partition.id().partition.0);
        let wanted = FetchPartition {
            partition: index,
            fetch_offset: from.0,
            partition_max_bytes: READ_BYTES as i32,
            ..Default::default()
        };
        let topics = vec![FetchTopic { topic: (&self.topic).into(), partitions: vec![wanted], ..Default::default() }];
        let isolation_level = self.is_compacted.into();
        let request = FetchRequest { max_wait_ms: 500, min_bytes: 1, isolation_level, topics, ..Default::default() };
        for _ in 0..EMPTY_ANSWERS_MAX {
            let response = client.call_in(Target::Leader(&self.topic, index), 7..=12, &request).await;
            let response = response.map_err(|error| refusal(source::fault_of(&error)))?;
            let Some(answer) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
                continue;
            };
            if answer.error_code.is_error() {
                return Err(refusal(source::fault_of_code(answer.error_code)));
            }
            let records = answer.records.unwrap_or_default().to_bytes();
            self.service.pay(self.link.mirror, records.len() as u64).await;
            let aborted = answer.aborted_transactions.into_iter().flatten().map(|it| (it.producer_id, it.first_offset));
            match batches::split(&records, from, Offset(answer.high_watermark)) {
                (batches, _) if !batches.is_empty() => return Ok(with_outcomes(batches, aborted.collect())),
                (_, Some(fault)) => return Err(refusal(fault)),
                (_, None) => rt::sleep(LOAD_PAUSE).await,
            }
        }
        Ok(Vec::new())
    }

    async fn read_mirror(&self, from: Offset) -> Result<Vec<SideBatch>, VerifyRefusal> {
        let (batches, aborted) = loop {
            let read = match self.is_compacted {
                true => self.partition.read_committed(from, READ_BYTES, true).await.map(|it| (it.read, it.aborted)),
                false => self.partition.read(from, READ_BYTES, true).await.map(|read| (read, Vec::new())),
            };
            match read {
                Ok((read, aborted)) => break (read.batches, aborted),
                Err(PartitionReadError::Pending) => rt::sleep(LOAD_PAUSE).await,
                Err(PartitionReadError::NotLeader | PartitionReadError::OutOfRange) => return Err(not_leader()),
                Err(_) => {
                    return Err((ErrorCode::InvalidRecord, format!("the mirror cannot be read at offset {from}")));
                }
            }
        };
        let batch =
            |bytes: Bytes| SourceBatch { header: BatchHeader::parse(&bytes).expect("the log returns batches"), bytes };
        let aborted = aborted.iter().map(|it| (it.producer_id, it.first_offset.0)).collect();
        Ok(with_outcomes(batches.into_iter().map(batch).collect(), aborted))
    }
}

pub(crate) fn not_leader() -> VerifyRefusal {
    (ErrorCode::NotLeaderOrFollower, "the broker does not lead the partition".to_owned())
}

/// Clients repeat a request after the first of these two codes.
fn refusal(fault: CopyFault) -> VerifyRefusal {
    (if fault.kind.may_pass() { ErrorCode::NetworkException } else { ErrorCode::InvalidRequest }, fault.reason)
}
