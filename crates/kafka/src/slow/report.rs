//! Describes the recorded requests, for clients and for exporters in this process.

use std::cmp::Reverse;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_rt::{self as rt, Lane};
use ailurus_security::acl::{CLUSTER_NAME, Operation, ResourceType};
use ailurus_wire::describe_slow_requests::{
    DescribeSlowRequestsRequest, DescribeSlowRequestsResponse, RequestStage, SlowCause, TimedRequest,
};
use ailurus_wire::{ApiKey, Str};

use super::record::RecordedRequest;
use super::stage::Stage;
use crate::request::RequestContext;
use crate::shard::KafkaShard;

/// The greatest number of requests in a response.
const LISTED_MAX: usize = 1000;

/// The name that stands for an unknown topic. Only ACLs for all topics match it.
const WILDCARD: &str = "*";

/// The APIs whose recorded requests name a topic.
const WITH_TOPIC: [ApiKey; 3] = [ApiKey::Produce, ApiKey::Fetch, ApiKey::ListOffsets];

/// The requests that a shard has recorded after a sequence number.
#[derive(Debug)]
pub struct RecordedSince {
    /// The slow and the sampled requests, in the order of their sequence numbers.
    pub requests: Vec<TimedRequest>,
    /// The latest sequence number, after which the next call continues.
    pub last: i64,
    /// The number of requests that the shard has recorded, but no longer keeps.
    pub missed: u64,
}

/// Returns the requests of `shard` after the sequence number `after`, with all their names.
pub fn recorded_after(shard: &KafkaShard, after: i64) -> RecordedSince {
    shard.slow_log().with_kept(|kept| {
        let requests: Vec<_> = kept.after(after).into_iter().map(|it| timed(shard.cluster(), it)).collect();
        let missed = u64::try_from(kept.last - after - requests.len() as i64).unwrap_or(0);
        RecordedSince { requests, last: kept.last, missed }
    })
}

/// Returns the number of slow requests of `shard` since the start, for each of [`Stage::ALL`] as
/// their cause.
pub fn cause_counts(shard: &KafkaShard) -> [u64; Stage::ALL.len()] {
    shard.slow_log().with_kept(|kept| kept.causes)
}

/// Answers DescribeSlowRequests for a client that may describe the cluster. The response has only
/// the names that this client may see.
pub async fn describe(request: &RequestContext, body: &DescribeSlowRequestsRequest) -> DescribeSlowRequestsResponse {
    let is_topic_hidden = body.topic.as_ref().is_some_and(|topic| !request.may_see(ResourceType::Topic, topic));
    let count = if is_topic_hidden { 0 } else { usize::try_from(body.max_count).unwrap_or(0).min(LISTED_MAX) };
    let (mut requests, mut counts) = (Vec::new(), [0; Stage::ALL.len()]);
    // One shard at a time, so that the memory does not grow with their number.
    for shard in (0..rt::shard_count()).map(ailurus_model::ShardId) {
        let wanted = body.clone();
        let ask = move |shard: &Rc<KafkaShard>| (slowest(shard, &wanted, count), cause_counts(shard));
        let (found, causes) = request.shard().sharded().on(shard, Lane::Admin, ask).await;
        requests.extend(found);
        requests.sort_by_key(|timed| Reverse(timed.delay_us));
        requests.truncate(count);
        counts.iter_mut().zip(causes).for_each(|(sum, count)| *sum += count);
    }
    hide_names(request, &mut requests);
    let cause = |(stage, count): (Stage, u64)| SlowCause { stage: Str::from_static(stage.name()), count: count as i64 };
    let mut causes: Vec<_> = Stage::ALL.into_iter().zip(counts).filter(|(_, count)| *count > 0).map(cause).collect();
    causes.sort_by_key(|cause| Reverse(cause.count));
    let settings = request.shard().settings();
    DescribeSlowRequestsResponse {
        broker_id: request.cluster().node().0,
        is_enabled: settings.slow_request_enable,
        threshold_ms: settings.slow_request_threshold_ms,
        sample_interval: settings.slow_request_sample_interval,
        causes,
        requests,
        ..Default::default()
    }
}

/// Returns the `count` requests of `shard` with the greatest delay among those that are `wanted`.
fn slowest(shard: &KafkaShard, wanted: &DescribeSlowRequestsRequest, count: usize) -> Vec<TimedRequest> {
    let (cluster, now) = (shard.cluster(), rt::now());
    let age_max = u64::try_from(wanted.max_age_ms).map_or(Duration::MAX, Duration::from_millis);
    let topic = wanted.topic.as_ref().map(|name| cluster.state().topic(name).map(|topic| topic.id));
    let is_wanted = |it: &&RecordedRequest| {
        let has_topic = topic.is_none_or(|id| id.is_some() && id == it.measured.partition.map(|at| at.topic));
        has_topic && now - it.end <= age_max && if wanted.is_sampled { it.is_sampled } else { it.is_slow }
    };
    shard.slow_log().with_kept(|kept| {
        let mut found = kept.after(0);
        found.retain(is_wanted);
        found.sort_by_key(|it| Reverse(it.delay));
        found.into_iter().take(count).map(|it| timed(cluster, it)).collect()
    })
}

/// Removes the names that the client of `request` may not see.
fn hide_names(request: &RequestContext, requests: &mut [TimedRequest]) {
    // With this right, DescribeClientQuotas and DescribeThrottling name users and clients too.
    let may_see_clients = request.allows_quietly(Operation::DescribeConfigs, ResourceType::Cluster, CLUSTER_NAME);
    // Anonymous clients have nothing in common but their principal.
    let caller = request.client().principal();
    let own = (!caller.is_anonymous()).then(|| caller.to_string());
    let may_see_any_topic = request.may_see(ResourceType::Topic, WILDCARD);
    for timed in requests {
        let is_unknown = timed.topic.is_none() && WITH_TOPIC.iter().any(|api| api.name() == &*timed.api);
        let is_denied = timed.topic.take_if(|topic| !request.may_see(ResourceType::Topic, topic)).is_some();
        if is_denied {
            timed.partition_index = -1;
        }
        // A client id often contains the name of the topic, which may have been deleted since.
        let hides_topic = is_denied || (is_unknown && !may_see_any_topic);
        let is_own = own.is_some() && timed.principal.as_deref() == own.as_deref();
        if !is_own && (hides_topic || !may_see_clients) {
            (timed.client_id, timed.principal, timed.client_address) = (None, None, None);
        }
    }
}

fn timed(cluster: &ClusterShard, recorded: &RecordedRequest) -> TimedRequest {
    let RecordedRequest { measured, end, .. } = recorded;
    let (cause, follower) = (measured.cause(*end).0, measured.follower().map_or(-1, |broker| broker.0));
    let duration_us = micros(*end - measured.timeline.start());
    let state = cluster.state();
    let topic = measured.partition.and_then(|at| Some((state.topic_by_id(at.topic)?, at.partition)));
    TimedRequest {
        shard: rt::this_shard().0.into(),
        sequence: recorded.sequence,
        api: Str::from_static(measured.api.expect("only requests with an API are recorded").name()),
        api_version: measured.api_version,
        correlation_id: measured.correlation_id,
        start_us: recorded.end_ms * 1000 - duration_us,
        duration_us,
        throttle_us: micros(measured.added_throttle(*end)),
        delay_us: micros(recorded.delay),
        cause: Str::from_static(cause.name()),
        cause_broker_id: if cause == Stage::Follower { follower } else { -1 },
        is_slow: recorded.is_slow,
        is_sampled: recorded.is_sampled,
        is_abandoned: recorded.is_abandoned,
        request_bytes: measured.request_bytes as i64,
        response_bytes: measured.response_bytes as i64,
        client_id: Some(measured.client_id().to_owned().into()),
        principal: Some(recorded.principal.to_string().into()),
        client_address: Some(recorded.address.ip().to_string().into()),
        topic: topic.map(|(topic, _)| topic.name.to_string().into()),
        partition_index: topic.map_or(-1, |(_, partition)| partition.0),
        partition_count: measured.partition_count as i32,
        lagging_ids: measured.followers.iter().flat_map(|wait| wait.lagging).flatten().map(|it| it.0).collect(),
        stages: stages(recorded, follower),
    }
}

/// Returns the stages that last at least one step of the microsecond clock. Their boundaries are
/// rounded, and not their lengths, so that they add up to the duration exactly.
fn stages(RecordedRequest { measured, end, .. }: &RecordedRequest, follower: i32) -> Vec<RequestStage> {
    let (mut stages, begun) = (Vec::<RequestStage>::new(), measured.timeline.start());
    for (stage, start, end) in measured.timeline.spans(*end) {
        let offset_us = micros(start - begun);
        let duration_us = micros(end - begun) - offset_us;
        match stages.last_mut() {
            Some(last) if *last.name == *stage.name() => last.duration_us += duration_us,
            _ if duration_us <= 0 => {}
            _ => {
                let broker_id = if stage == Stage::Follower { follower } else { -1 };
                stages.push(RequestStage { name: Str::from_static(stage.name()), broker_id, offset_us, duration_us });
            }
        }
    }
    stages
}

fn micros(time: Duration) -> i64 {
    time.as_micros() as i64
}
