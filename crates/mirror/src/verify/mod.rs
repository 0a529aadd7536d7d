//! Verifies a part of a mirrored partition: its leader reads both sides, and `compare` compares
//! them. The client asks for one part after the other, so the broker keeps no state for it.
//!
//! The log records a difference that is found twice, so that the status shows it and `recopy`
//! repairs it.

mod compare;
mod sighting;

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::admin::mirrors::{CHECK_DIFFERS, CHECK_EQUAL, CHECK_PENDING};
use ailurus_client::{AbortFilter, FetchBuilder, FetchPosition, Isolation, Target, When};
use ailurus_cluster::metadata::mirrors::MirrorLink;
use ailurus_model::{Offset, TopicId, TopicIdPartition};
use ailurus_partition::{CopyExactness, IsolationLevel, Partition, PartitionReadError, ReadOutcome};
use ailurus_record::{BatchHeader, is_filler};
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::verify_mirror::VerifyMirrorResponse;
use bytes::Bytes;

use crate::copy::PartitionCopy;
use crate::copy::admission::EXCESS_BYTES_MAX;
use crate::copy::batches::{self, SourceBatch};
use crate::messages::{CopyFault, FaultKind};
use crate::service::{MirrorService, VERIFIED_PARTS_MAX};
use crate::source::{self, SourceCluster, SourceTopicTraits};
pub(crate) use compare::Comparison;
use compare::{SideBatch, with_outcomes};
pub(crate) use sighting::SourceSighting;

/// The bytes that one read requests of each side.
const READ_BYTES: usize = 512 << 10;
/// Time for which the source waits for records.
const READ_WAIT: Duration = Duration::from_millis(500);
/// Time limit of each fetch from the source, including a delay by the source's quota. It equals the
/// longest time limit of a copy's fetch.
const READ_TIME_MAX: Duration = Duration::from_secs(160);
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
    may_be_tiered: bool,
}

/// The offsets of a partition in the source.
struct SourceOffsets {
    start: Offset,
    stable_end: Offset,
    end: Offset,
}

/// Answers a client's request for the part of a partition that begins at `from`. With
/// `starts_check`, the copy becomes unchecked.
pub(crate) async fn answer(
    service: &MirrorService,
    id: TopicIdPartition,
    from: Offset,
    wants_keys: bool,
    starts_check: bool,
) -> Result<VerifyMirrorResponse, VerifyRefusal> {
    let Comparison { mut response, keys, .. } = part(service, id, from, wants_keys).await?;
    let partition = service.cluster.partition(id).ok_or_else(not_leader)?;
    let link = service.cluster.state().topic_by_id(id.topic).and_then(|topic| topic.mirror);
    let copied = link.filter(|link| !link.is_promoted);
    if let Some(link) = copied.filter(|_| starts_check) {
        let copy = service.copiers.borrow().get(link.mirror, id).ok_or_else(not_leader)?;
        copy.writer.suspect().map_err(|_| not_leader())?;
    }
    let status = service.status(&partition).ok_or_else(not_leader)?;
    if let Some(fault) = status.fault.as_ref().filter(|_| status.has_diverged() && response.differences.is_empty()) {
        response.differences.push((&fault.reason).into());
    }
    response.check_state = match copied {
        None => 0,
        Some(_) if status.has_diverged() => CHECK_DIFFERS,
        Some(_) if status.is_unchecked() => CHECK_PENDING,
        Some(_) => CHECK_EQUAL,
    };
    Ok(VerifyMirrorResponse { keys: keys.into(), ..response })
}

/// Compares the part of a partition that begins at `from`. This shard must lead it.
pub(crate) async fn part(
    service: &MirrorService,
    id: TopicIdPartition,
    from: Offset,
    wants_keys: bool,
) -> Result<Comparison, VerifyRefusal> {
    let partition = service.cluster.partition(id).ok_or_else(not_leader)?;
    let may_be_large = partition.config().max_message_bytes as usize > EXCESS_BYTES_MAX;
    let _turn = service.verify_turn.acquire(if may_be_large { VERIFIED_PARTS_MAX } else { 1 }).await;
    let found = service.cluster.state().topic_by_id(id.topic).and_then(|it| Some((it.name.to_string(), it.mirror?)));
    let (topic, link) = found.ok_or((ErrorCode::InvalidRequest, "the topic is not mirrored".to_owned()))?;
    let source = service.source(link.mirror).await.map_err(refusal)?;
    // A later part would not notice that a shorter topic has replaced the one of the earlier parts.
    let is_vouched = from == Offset::ZERO && service.source_sighting.get().is_some_and(|it| it.vouches_for(id, link));
    if !is_vouched && let Some(added) = look_up(service, &source, id, &topic, link).await? {
        return Ok(added);
    }
    let compare = async {
        let SourceTopicTraits { is_compacted, may_be_tiered } = source.traits(&topic).await.map_err(refusal)?;
        let is_compacted = is_compacted || partition.config().cleanup_policy.compact;
        let (source, topic) = (source.clone(), topic.clone());
        let sides = Sides { service, source, partition, topic, link, is_compacted, may_be_tiered };
        sides.compare(from, wants_keys).await.map(|comparison| (sides, comparison))
    };
    let compared = compare.await;
    // A difference or an error may mean that the source has deleted the topic since it was seen.
    let is_doubtful = is_vouched && !compared.as_ref().is_ok_and(|(_, comparison)| comparison.finds_nothing());
    if is_doubtful && let Some(added) = look_up(service, &source, id, &topic, link).await? {
        return Ok(added);
    }
    let (sides, comparison) = compared?;
    // Either side may have deleted records during the first comparison.
    if let Some((offset, copy)) = comparison.mismatch.zip(sides.copy())
        && sides.compare(offset, false).await?.mismatch == Some(offset)
    {
        copy.writer.conclude(CopyExactness::OtherRecords(offset)).map_err(|_| not_leader())?;
    }
    Ok(comparison)
}

/// Checks that the source has the partition. Returns an empty comparison for one that was added
/// here after the promotion.
async fn look_up(
    service: &MirrorService,
    source: &SourceCluster,
    id: TopicIdPartition,
    topic: &str,
    link: MirrorLink,
) -> Result<Option<Comparison>, VerifyRefusal> {
    let count = source_partitions(source, topic, link).await;
    service.source_sighting.set(count.as_ref().ok().map(|count| SourceSighting::new(id.topic, link, *count)));
    match (id.partition.0 as usize) < count? {
        true => Ok(None),
        false if link.is_promoted => Ok(Some(Comparison::new(false, true, false))),
        false => Err(deleted("the source has no such partition", link)),
    }
}

/// Returns the number of partitions that the source has of a mirrored topic.
async fn source_partitions(source: &SourceCluster, topic: &str, link: MirrorLink) -> Result<usize, VerifyRefusal> {
    let metadata = source.metadata(Some(&[topic.to_owned()])).await.map_err(refusal)?;
    let is_other = |id: TopicId| id != link.source_id && ![id, link.source_id].contains(&TopicId::NONE);
    match metadata.topic(topic).filter(|it| it.error != ErrorCode::UnknownTopicOrPartition) {
        None => Err(deleted("the source has deleted the topic", link)),
        Some(found) if is_other(found.id) => {
            Err(deleted("the source has deleted the topic, and has created it again", link))
        }
        Some(found) if found.error.is_error() => Err(refusal(source::fault_of_code(found.error))),
        Some(found) => Ok(found.partitions.len()),
    }
}

/// Returns the refusal for a partition that the source has deleted, with the way out.
fn deleted(why: &str, link: MirrorLink) -> VerifyRefusal {
    let remedy = if link.is_promoted { String::new() } else { format!("; {}", FaultKind::Deleted.remedy()) };
    (ErrorCode::InvalidRequest, format!("{why}{remedy}"))
}

impl Sides<'_> {
    /// Returns the running copy of the partition.
    fn copy(&self) -> Option<Rc<PartitionCopy>> {
        let copy = self.service.copiers.borrow().get(self.link.mirror, self.partition.id());
        copy.filter(|copy| copy.serves(&self.partition, self.link))
    }

    async fn compare(&self, from: Offset, wants_keys: bool) -> Result<Comparison, VerifyRefusal> {
        let (began, seal) = (rt::now(), self.partition.mirror().logged_seal());
        let mut comparison = Comparison::new(self.is_compacted, seal.is_some(), wants_keys);
        let (start, end) = (self.partition.log_start(), self.partition.consumer_end(self.is_compacted));
        let end = end.ok_or_else(not_leader)?.min(seal.map_or(Offset(i64::MAX), |seal| seal.copied_end));
        let offsets = self.source_offsets().await?;
        let source_end = if self.is_compacted { offsets.stable_end } else { offsets.end };
        if seal.is_none() && start > offsets.start.max(from) {
            comparison.differs(format!("the mirror begins at offset {start}, and the source at {}", offsets.start));
        }
        if offsets.end < end && from <= offsets.end {
            comparison.differs(format!("the mirror ends at offset {end}, and the source at {}", offsets.end));
        }
        if seal.is_some() && offsets.stable_end < offsets.end {
            let first = offsets.stable_end;
            comparison.differs(format!("the source has an open transaction at offset {first}, which is not copied"));
        }
        let (mut next, below) = (from.max(start).max(offsets.start), end.min(source_end));
        let first = next;
        while next < below && (next == first || began.elapsed() < PART_MAX.0) && comparison.keys.len() < PART_MAX.1 {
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
            comparison.add(source, mirror, start.max(offsets.start)).await;
        }
        let status = self.service.status(&self.partition).ok_or_else(not_leader)?;
        let is_paused = self.service.definition(self.link.mirror).is_none_or(|mirror| mirror.is_paused);
        let response = &mut comparison.response;
        response.is_final = next >= end && (seal.is_some() || is_paused || status.stopping_fault().is_some());
        // The source may begin after the end of the copy.
        (response.next_offset, response.source_end_offset) = (next.min(end.max(from)).0, source_end.0);
        Ok(comparison)
    }

    async fn source_offsets(&self) -> Result<SourceOffsets, VerifyRefusal> {
        let name = (self.topic.clone(), self.partition.id().partition.0);
        let offset = async |when, isolation| {
            Ok(self.source.offsets(std::slice::from_ref(&name), when, isolation).await.map_err(refusal)?[&name])
        };
        Ok(SourceOffsets {
            start: offset(When::Earliest, Isolation::ReadUncommitted).await?,
            // In this order, the ends differ only because of a transaction.
            end: offset(When::Latest, Isolation::ReadUncommitted).await?,
            stable_end: offset(When::Latest, Isolation::ReadCommitted).await?,
        })
    }

    async fn read_source(&self, from: Offset) -> Result<Vec<SideBatch>, VerifyRefusal> {
        let (client, index) = (self.source.client(), self.partition.id().partition.0);
        let isolation = if self.is_compacted { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
        let builder = FetchBuilder::new([FetchPosition::new(&self.topic, index, from.0)], READ_BYTES as i32);
        let request = builder.isolation(isolation).build(READ_WAIT, i32::MAX);
        let unanswered = || {
            refusal(FaultKind::Unreachable.because(format_args!("the source returns nothing from offset {from} on")))
        };
        let mut empty_answers = 0;
        for _ in 0..EMPTY_ANSWERS_MAX {
            let call = client.call_in(Target::Leader(&self.topic, index), source::FETCH_BY_NAME, &request);
            let response = rt::timeout(READ_TIME_MAX, call).await.map_err(|_| unanswered())?;
            let response = response.map_err(|error| refusal(source::fault_of(&error)))?;
            let is_throttled = response.throttle_time_ms > 0;
            let Some(answer) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
                continue;
            };
            if answer.error_code.is_error() {
                return Err(refusal(source::fault_of_code(answer.error_code)));
            }
            let aborted = AbortFilter::of(&answer);
            let records = answer.records.unwrap_or_default().to_bytes();
            self.service.pay(self.link.mirror, records.len() as u64).await;
            match batches::split(&records, from, Offset(answer.high_watermark)) {
                (batches, _) if !batches.is_empty() => return Ok(with_outcomes(batches, aborted)),
                (_, Some(fault)) => return Err(refusal(fault)),
                (_, None) => empty_answers += u32::from(!is_throttled && answer.high_watermark > from.0),
            }
            rt::sleep(LOAD_PAUSE).await;
        }
        // Only compaction removes the last records of a log.
        if empty_answers == EMPTY_ANSWERS_MAX && self.is_compacted && !self.may_be_tiered {
            return Ok(Vec::new());
        }
        Err(unanswered())
    }

    async fn read_mirror(&self, from: Offset) -> Result<Vec<SideBatch>, VerifyRefusal> {
        let isolation = if self.is_compacted { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
        let (batches, aborted) = loop {
            match self.partition.read(from, isolation, READ_BYTES, true).await {
                Ok(ReadOutcome::Batches(read)) => break (read.batches, read.aborted),
                Ok(ReadOutcome::Waiting) => rt::sleep(LOAD_PAUSE).await,
                Err(PartitionReadError::NotLeader | PartitionReadError::OutOfRange) => return Err(not_leader()),
                Err(error) => {
                    if let (PartitionReadError::Damaged { from, .. }, Some(copy)) = (error, self.copy()) {
                        copy.writer.conclude(CopyExactness::OtherRecords(from)).map_err(|_| not_leader())?;
                    }
                    return Err((ErrorCode::InvalidRecord, format!("the mirror cannot be read at offset {from}")));
                }
            }
        };
        let batch =
            |bytes: Bytes| SourceBatch { header: BatchHeader::parse(&bytes).expect("the log returns batches"), bytes };
        let aborted = AbortFilter::new(aborted.iter().map(|it| (it.producer_id, it.first_offset.0)));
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
