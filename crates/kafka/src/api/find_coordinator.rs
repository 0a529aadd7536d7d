//! Handles FindCoordinator, which names the broker node that coordinates a consumer group.

use std::time::Duration;

use ailurus_cluster::OFFSETS_TOPIC;
use ailurus_cluster::command::{Command, Reply};
use ailurus_cluster::plan::TopicRefusal;
use ailurus_rt as rt;
use ailurus_wire::find_coordinator::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use ailurus_wire::{ErrorCode, Str};

use crate::api::transactions;
use crate::refusals::NO_TRANSACTIONS;
use crate::request::Request;

/// Longest time that FindCoordinator waits until the coordinators of all requested groups are
/// available, if `__consumer_offsets` has to be created first.
const FIND_TIME: Duration = Duration::from_secs(5);
/// Longest such wait if `__consumer_offsets` exists. It is short because a partition of this topic
/// may be offline, and the client may fetch records on the same connection.
const FIND_TIME_THERE: Duration = Duration::from_millis(500);

/// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

pub(crate) async fn find_coordinator(request: &mut Request, body: FindCoordinatorRequest) -> FindCoordinatorResponse {
    let batched = request.version() >= 4;
    let keys = if batched { body.coordinator_keys } else { vec![body.key] };
    let there = request.cluster().state().topic(OFFSETS_TOPIC).is_some();
    let deadline = rt::now() + if there { FIND_TIME_THERE } else { FIND_TIME };
    let mut found = Vec::new();
    if body.key_type == GROUP && !there && !keys.is_empty() {
        create_offsets_topic(request).await;
    }
    for key in keys {
        found.push(find(request, body.key_type, key, deadline).await);
    }
    if batched {
        return FindCoordinatorResponse { coordinators: found, ..Default::default() };
    }
    let one = found.pop().expect("one key was asked for");
    FindCoordinatorResponse {
        error_code: one.error_code,
        error_message: one.error_message,
        node_id: one.node_id,
        host: one.host,
        port: one.port,
        ..Default::default()
    }
}

async fn find(request: &Request, key_type: i8, key: Str, deadline: rt::Instant) -> Coordinator {
    let refused = |error_code: ErrorCode| Coordinator {
        key: key.clone(),
        node_id: -1,
        port: -1,
        error_code,
        error_message: Some(Str::from_static(error_code.message())),
        ..Default::default()
    };
    match key_type {
        GROUP => {}
        TRANSACTION => {
            request.log_refusal(NO_TRANSACTIONS);
            let error_message = Some(Str::from_static(transactions::NOT_SUPPORTED));
            let refused = refused(transactions::coordinator_refusal(request.version()));
            return Coordinator { error_message, ..refused };
        }
        _ => return refused(ErrorCode::InvalidRequest),
    }
    let (cluster, groups) = (request.cluster(), request.groups());
    if cluster.state().topic(OFFSETS_TOPIC).is_none() {
        return refused(ErrorCode::CoordinatorNotAvailable);
    }
    // Only the partition that belongs to this group matters. An offline partition of another group
    // must not delay this one.
    let brokers = request.brokers();
    let leader = || groups.partition_of(&key).and_then(|partition| brokers.leader(partition));
    if leader().is_none() && request.close_if_cut_off() {
        return refused(ErrorCode::CoordinatorNotAvailable);
    }
    let Ok(leader) = rt::timeout(deadline - rt::now(), cluster.changed().until(leader)).await else {
        return refused(ErrorCode::CoordinatorNotAvailable);
    };
    match brokers.node(leader.node) {
        Some(node) => Coordinator { key, node_id: node.id, host: node.host, port: node.port, ..Default::default() },
        // The broker that leads the partition has not registered an address yet.
        None => refused(ErrorCode::CoordinatorNotAvailable),
    }
}

async fn create_offsets_topic(request: &Request) {
    let command = Command::CreateTopics(vec![request.cluster().offsets_topic()]);
    // Without a controller, the client is told to ask again.
    let Ok(Reply::Topics(results)) = request.submit(command).await else { return };
    // Another request may have created the topic in the meantime.
    if let Some(refusal) = results.into_iter().find_map(Result::err).filter(|it| *it != TopicRefusal::Exists) {
        tracing::error!(
            topic = OFFSETS_TOPIC,
            ?refusal,
            "consumer groups cannot be used: the topic for their offsets could not be created"
        );
    }
}
