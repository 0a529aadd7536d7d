//! Handles ListOffsets and OffsetForLeaderEpoch, which find log positions by time and by leader
//! epoch.

use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_partition::{OffsetAt, Partition};
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use ailurus_wire::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
};

use ailurus_kafka::api::fetch::READ_COMMITTED;
use ailurus_kafka::errors;
use ailurus_kafka::request::duplicates::repeated_numbers;
use ailurus_kafka::request::{RequestContext, enqueued};
use ailurus_kafka::routing::partitions::{self, ask_leaders};
use ailurus_kafka::slow::{LookupTimes, measure_lookups};

/// The end of the log for consumers: the high watermark, or the last stable offset with
/// `read_committed`.
const LATEST: i64 = -1;
/// The first offset that is still retained.
const EARLIEST: i64 = -2;
/// The record with the largest timestamp (KIP-734).
const MAX_TIMESTAMP: i64 = -3;
/// The first offset on this broker's disk (KIP-405).
const EARLIEST_LOCAL: i64 = -4;
/// The last offset in the object store.
const LATEST_TIERED: i64 = -5;
/// The first offset that awaits its upload (KIP-1023).
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// The part of a request that concerns one partition.
#[derive(Clone, Copy)]
struct OffsetQuery {
    timestamp: i64,
    /// The leader epoch that the client knows.
    epoch: i32,
    read_committed: bool,
}

/// A leader's answer to an [`OffsetQuery`].
struct OffsetLookup {
    found: Result<Option<OffsetAt>, ErrorCode>,
    times: LookupTimes,
}

pub(crate) async fn list_offsets(request: &mut RequestContext, body: ListOffsetsRequest) -> ListOffsetsResponse {
    let cluster = request.cluster().clone();
    let version = request.version();
    let read_committed = body.isolation_level == READ_COMMITTED;
    let twice = repeated_numbers(
        body.topics.iter().map(|topic| (&*topic.name, topic.partitions.iter().map(|wanted| wanted.partition_index))),
    );
    let mut wanted = Vec::new();
    for topic in &body.topics {
        let right = request.check_topic(Operation::Describe, &topic.name);
        let twice = &twice[&*topic.name];
        for partition in &topic.partitions {
            let once = !twice.contains(&partition.partition_index);
            let target = right.and_then(|()| match once {
                true => partitions::find(&cluster, &topic.name, partition.partition_index),
                false => Err(ErrorCode::InvalidRequest),
            });
            let known = target.and_then(|target| check_time(partition.timestamp, version).map(|()| target));
            let query =
                OffsetQuery { timestamp: partition.timestamp, epoch: partition.current_leader_epoch, read_committed };
            wanted.push(known.map(|target| (target, query)));
            rt::yield_if_needed().await;
        }
    }
    let sent = rt::now();
    let lookups = enqueued(request, ask_leaders(&cluster, wanted, None, confirm_and_locate)).await;
    measure_lookups(request, sent, lookups.iter().flatten().map(|lookup| lookup.times));
    let mut found = lookups.into_iter().map(|lookup| lookup?.found);
    let mut response = ListOffsetsResponse::default();
    for topic in body.topics {
        let partitions = topic.partitions.iter().zip(&mut found);
        let partitions = partitions.map(|(wanted, found)| answer(wanted.partition_index, found, version)).collect();
        response.topics.push(ListOffsetsTopicResponse { name: topic.name, partitions });
    }
    response
}

fn answer(
    partition_index: i32,
    found: Result<Option<OffsetAt>, ErrorCode>,
    version: i16,
) -> ListOffsetsPartitionResponse {
    let blank = ListOffsetsPartitionResponse { partition_index, ..Default::default() };
    match found {
        Ok(Some(at)) => ListOffsetsPartitionResponse {
            timestamp: at.timestamp,
            offset: at.offset.0,
            // Versions before 4 have no field for the epoch.
            leader_epoch: at.epoch.filter(|_| version >= 4).map_or(-1, |epoch| epoch.0),
            ..blank
        },
        Ok(None) => blank,
        Err(error_code) => ListOffsetsPartitionResponse { error_code, ..blank },
    }
}

/// Checks that this version knows the special timestamp. Each of them was added in a different
/// version.
fn check_time(timestamp: i64, version: i16) -> Result<(), ErrorCode> {
    let special_from = match timestamp {
        MAX_TIMESTAMP => 7,
        EARLIEST_LOCAL => 8,
        LATEST_TIERED => 9,
        EARLIEST_PENDING_UPLOAD => 11,
        _ => 0,
    };
    match version < special_from || timestamp < EARLIEST_PENDING_UPLOAD {
        true => Err(ErrorCode::UnsupportedVersion),
        false => Ok(()),
    }
}

/// Like [`locate`], after a majority has confirmed the leader. A leader that was replaced without
/// knowing it would report an old end as the latest one. The confirmation begins at once, so that
/// all partitions of a request share one round trip.
fn confirm_and_locate(
    partition: Rc<Partition>,
    query: OffsetQuery,
) -> impl Future<Output = Result<OffsetLookup, ErrorCode>> {
    let (replica, has_remote_part) = (partition.replica().clone(), partition.log_start() < partition.local_start());
    let is_remote = has_remote_part && (query.timestamp >= 0 || query.timestamp == MAX_TIMESTAMP);
    let (id, arrived) = (partition.id(), rt::now());
    let barrier = (replica.voters_count() > 1)
        .then(|| rt::spawn(rt::TaskClass::Kafka, async move { (replica.read_barrier().await.is_ok(), rt::now()) }));
    let located = async move {
        let (leads, confirmed) = match barrier {
            Some(barrier) => barrier.await,
            None => (true, arrived),
        };
        let begun = rt::now();
        let found = if leads { locate(partition, query).await } else { Err(ErrorCode::NotLeaderOrFollower) };
        let times = LookupTimes { partition: id, arrived, confirmed, begun, ended: rt::now(), is_remote };
        OffsetLookup { found, times }
    };
    // Searches in the object store run side by side, so that their waits do not add up.
    let begun = if has_remote_part { Ok(rt::spawn(rt::TaskClass::Kafka, located)) } else { Err(located) };
    async move {
        match begun {
            Ok(task) => Ok(task.await),
            Err(located) => Ok(located.await),
        }
    }
}

/// Runs at the owner: returns the offset for a timestamp. With `read_committed`, records at or
/// after the last stable offset are not found.
async fn locate(partition: Rc<Partition>, query: OffsetQuery) -> Result<Option<OffsetAt>, ErrorCode> {
    partition.check_epoch(query.epoch).map_err(errors::of_epoch)?;
    let readable_end = || partition.consumer_end(query.read_committed).ok_or(ErrorCode::NotLeaderOrFollower);
    let at = |offset| OffsetAt { offset, timestamp: -1, epoch: partition.epoch_of(offset) };
    let uploaded = || {
        let none_yet = partition.log_start()..partition.log_start();
        partition.config().remote_storage_enable.then(|| partition.remote().offsets().unwrap_or(none_yet))
    };
    let found = match query.timestamp {
        LATEST => {
            return Ok(Some(OffsetAt {
                offset: readable_end()?,
                timestamp: -1,
                epoch: Some(partition.leader_epoch()),
            }));
        }
        EARLIEST => return Ok(Some(at(partition.log_start()))),
        EARLIEST_LOCAL => return Ok(Some(at(partition.local_start().max(partition.log_start())))),
        LATEST_TIERED => return Ok(uploaded().filter(|it| !it.is_empty()).map(|it| at(it.end.plus(-1)))),
        EARLIEST_PENDING_UPLOAD => return Ok(uploaded().map(|it| at(it.end.max(partition.local_start())))),
        MAX_TIMESTAMP => partition.offset_of_max_timestamp().await,
        timestamp => partition.offset_for_time(timestamp).await,
    };
    let (found, readable_end) = (found.map_err(errors::of_read)?, readable_end()?);
    Ok(found.filter(|found| found.offset < readable_end))
}

pub(crate) async fn offset_for_leader_epoch(
    request: &mut RequestContext,
    body: OffsetForLeaderEpochRequest,
) -> OffsetForLeaderEpochResponse {
    let cluster = request.cluster().clone();
    let mut wanted = Vec::new();
    let is_broker = request.has_cluster_right(Operation::ClusterAction);
    for topic in &body.topics {
        let right = if is_broker { Ok(()) } else { request.check_topic(Operation::Describe, &topic.topic) };
        for partition in &topic.partitions {
            let target = right.and_then(|()| partitions::find(&cluster, &topic.topic, partition.partition));
            wanted.push(target.map(|target| (target, (partition.current_leader_epoch, partition.leader_epoch))));
            rt::yield_if_needed().await;
        }
    }
    let mut found = enqueued(request, ask_leaders(&cluster, wanted, None, epoch_end)).await.into_iter();
    let mut response = OffsetForLeaderEpochResponse::default();
    for topic in body.topics {
        let answer = |(wanted, found): (&OffsetForLeaderPartition, Result<_, ErrorCode>)| {
            let blank = EpochEndOffset { partition: wanted.partition, ..Default::default() };
            match found {
                Ok(Some((Term(leader_epoch), Offset(end_offset)))) => {
                    EpochEndOffset { leader_epoch, end_offset, ..blank }
                }
                Ok(None) => blank,
                Err(error_code) => EpochEndOffset { error_code, ..blank },
            }
        };
        let partitions = topic.partitions.iter().zip(&mut found).map(answer).collect();
        response.topics.push(OffsetForLeaderTopicResult { topic: topic.topic, partitions });
    }
    response
}

/// Runs at the owner: returns the end offset of the epoch `asked`. `current` is the leader epoch
/// that the client knows.
async fn epoch_end(
    partition: Rc<Partition>,
    (current, asked): (i32, i32),
) -> Result<Option<(Term, Offset)>, ErrorCode> {
    partition.check_epoch(current).map_err(errors::of_epoch)?;
    // -1 means "no epoch" in Kafka, and has no end offset.
    Ok((asked != -1).then(|| partition.epoch_end(Term(asked))).flatten())
}
