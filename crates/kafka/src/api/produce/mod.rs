//! Handles Produce: verifies the record batches on this shard, appends them at the shards that own
//! the partitions, and answers when they are acknowledged at the level that the client requested.
//!
//! Each owner shard gets one call. The calls are made before the request's turn ends, and calls
//! between two shards start in the order in which they were made. So the appends of a connection
//! keep the order of its requests.
//!
//! The memory granted for the frame is released when the last of its batches is appended or
//! refused, even if the request has been dropped by then. So the batches that wait at an owner
//! never take more memory than was granted.

mod add_partitions;
mod owner;
pub(super) mod recompress;
mod response;
mod times;
mod verify;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use ailurus_model::{Acks, PartitionId};
use ailurus_partition::AckPolicy;
use ailurus_rt::{self as rt, Foreign, Lane, Permit};
use ailurus_wire::ErrorCode;
use ailurus_wire::produce::{LeaderIdAndEpoch, NodeEndpoint, ProduceRequest, ProduceResponse};

use crate::request::RequestContext;
use crate::routing::brokers::{Leader, Node, Redirects};
use crate::routing::leader_wait::until_succeeded;
use crate::shard::KafkaShard;
use crate::slow::stage::Stage;
use crate::throttling::payer::paid_by;
use owner::{OwnerAppends, append_all, before, late};
use response::{AppendFailure, RequestPosition, errors, fill};
use times::AppendTimes;
use verify::{ProduceItem, accept};

/// The first version whose responses name leaders.
const HINTS_VERSION_MIN: i16 = 10;

/// The outcome of a produce request.
pub(crate) enum Produced {
    Reply(ProduceResponse),
    /// Nothing is sent, because the request has `acks=0` and succeeded.
    Silence,
    /// The connection is closed, because the request has `acks=0` and something failed. There is no
    /// other way to report it to the client.
    Close,
}

pub(crate) async fn produce(request: &mut RequestContext, mut body: ProduceRequest) -> Produced {
    let acks = Acks::from_wire(body.acks);
    let mut response = response::blank(&body);
    let timeout = Duration::from_millis(u64::try_from(body.timeout_ms).unwrap_or(0));
    let transactional_id = body.transactional_id.take();
    let mut items = accept(request, body, transactional_id.as_deref(), acks, &mut response).await;
    if !request.until_audited().await {
        return Produced::Close;
    }
    if items.iter().any(|item| item.batch.header.is_transactional()) {
        let added =
            Box::pin(add_partitions::add_partitions(request, transactional_id.as_deref(), items, &mut response));
        items = request.trace().waiting_in(Stage::Coordinator, added).await;
    }
    // The id is a slice of the frame, which must not stay in memory until the response.
    drop(transactional_id);
    // As in Kafka, the client's timeout applies only to `acks=all`.
    let mut now = rt::now();
    let deadline = (acks == Some(Acks::All)).then(|| now + timeout);
    let policy = AckPolicy { acks: acks.unwrap_or(Acks::None), deadline };
    if request.cluster().paused_partition().is_some() {
        let relocated = request.cluster().until_relocated(|paused| items.iter().any(|item| item.target == paused));
        request.trace().waiting_in(Stage::Leader, Box::pin(relocated)).await;
        now = rt::now();
    }
    if let Some(mut measured) = request.trace().measured() {
        (measured.partition, measured.partition_count) = (items.first().map(|item| item.target), items.len());
    }
    request.client().note_owners(items.iter().filter_map(|item| request.cluster().shard_of(item.target)));
    let permit = request.hand_over_permit();
    let calls = match items.iter().any(|item| item.has_own_codec) {
        true => {
            let calls = Box::pin(recompress_and_send(request.shard(), items, policy, permit, &mut response)).await;
            now = rt::now();
            calls
        }
        false => send_to_owners(request.shard(), items, policy, permit, &mut response),
    };
    request.end_turn();
    request.trace().enter_at(Stage::Owner, now);
    let (mut slowest, mut is_late) = (AppendTimes::default(), false);
    for (places, call) in calls {
        match before(deadline, call).await {
            Some((results, times)) => {
                fill(&mut response, places.into_iter().zip(results));
                slowest = if times.ended >= slowest.ended { times } else { slowest };
            }
            None => {
                fill(&mut response, places.into_iter().map(|place| (place, Err(late()))));
                is_late = true;
            }
        }
    }
    if let Some(mut measured) = request.trace().measured().filter(|_| !is_late) {
        slowest.divide(&mut measured);
    }
    match acks {
        // With `acks=0` the client reads no response, so only a failure matters.
        Some(Acks::None) if errors(&response).any(|code| code.is_error()) => Produced::Close,
        Some(Acks::None) => Produced::Silence,
        _ => {
            if errors(&response).any(|code| code == ErrorCode::NotLeaderOrFollower) {
                request.trace().waiting_in(Stage::Leader, Box::pin(name_leaders(request, &mut response))).await;
            }
            Produced::Reply(response)
        }
    }
}

/// Names the leaders of the partitions that another broker leads (KIP-951). The client can then
/// send the batches there without asking for metadata first.
async fn name_leaders(request: &RequestContext, response: &mut ProduceResponse) {
    let (cluster, brokers) = (request.cluster(), request.brokers());
    let mut not_led = Vec::new();
    for topic in &mut response.responses {
        let state = cluster.state();
        let Some(known) = state.topic_by_id(topic.topic_id).or_else(|| state.topic(&topic.name)) else { continue };
        for answer in &mut topic.partition_responses {
            // With a message, the error comes from the leader, which asks for earlier batches.
            if answer.error_code == ErrorCode::NotLeaderOrFollower && answer.error_message.is_none() {
                not_led.push((known.partition(PartitionId(answer.index)), answer));
            }
        }
    }
    until_succeeded(cluster, not_led.iter().map(|(partition, _)| *partition).collect()).await;
    if request.version() < HINTS_VERSION_MIN {
        return;
    }
    let mut redirects = Redirects::from(cluster.node());
    for (partition, answer) in not_led {
        if let Some(Leader { node, epoch, .. }) = redirects.add(brokers.leader(partition)) {
            answer.current_leader = LeaderIdAndEpoch { leader_id: node, leader_epoch: epoch };
        }
    }
    let endpoint = |node: Node| NodeEndpoint { node_id: node.id, host: node.host, port: node.port, rack: node.rack };
    response.node_endpoints = redirects.nodes(brokers, request.listener()).into_iter().map(endpoint).collect();
}

/// Like [`send_to_owners`], for batches that may need another codec. Each batch is sent as soon as
/// it is ready, so that the request holds no memory for one batch while it waits for more.
async fn recompress_and_send(
    shard: &KafkaShard,
    items: Vec<ProduceItem>,
    policy: AckPolicy,
    frame: Option<Arc<Foreign<Permit>>>,
    response: &mut ProduceResponse,
) -> Vec<(Vec<RequestPosition>, rt::Call<OwnerAppends>)> {
    let mut calls = Vec::new();
    for mut item in items {
        match recompress::recompress(shard.cluster(), &mut item).await {
            Ok(own) => {
                shard.cluster().until_relocated(|paused| item.target == paused).await;
                let permit = own.map(|own| Arc::new(Foreign::new(own))).or_else(|| frame.clone());
                calls.extend(send_to_owners(shard, vec![item], policy, permit, response));
            }
            Err(failure) => fill(response, [(item.place, Err(failure))]),
        }
    }
    calls
}

/// Makes one call to each shard that owns some of the partitions. The batches of a call keep the
/// order of the request. Enters the partitions that this broker does not have in `response`.
fn send_to_owners(
    shard: &KafkaShard,
    items: Vec<ProduceItem>,
    policy: AckPolicy,
    permit: Option<Arc<Foreign<Permit>>>,
    response: &mut ProduceResponse,
) -> Vec<(Vec<RequestPosition>, rt::Call<OwnerAppends>)> {
    let (cluster, payer, is_measured) = (shard.cluster(), shard.accounts().payer(), shard.slow_log().is_enabled());
    let owned = items.into_iter().filter_map(|item| match cluster.shard_of(item.target) {
        Some(owner) => Some((owner, item.place, item)),
        None => {
            fill(response, [(item.place, Err(AppendFailure::of(ErrorCode::NotLeaderOrFollower)))]);
            None
        }
    });
    let append = move |owner, batches| async move {
        paid_by(payer, pin!(append_all(owner, batches, policy, permit, is_measured))).await
    };
    cluster.sharded().on_owners(Lane::Kafka, owned, append)
}
