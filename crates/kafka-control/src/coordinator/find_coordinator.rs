//! Handles FindCoordinator, which names the broker node that coordinates a group or a transactional
//! id. The internal topic of a coordinator is created when it is first needed.

use std::time::Duration;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::{NewTopic, TopicRefusal};
use ailurus_model::TopicIdPartition;
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::find_coordinator::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::request::RequestContext;

/// Longest time that FindCoordinator waits until the coordinators of all requested keys are
/// available, if their internal topic has to be created first.
const FIND_TIME: Duration = Duration::from_secs(5);
/// Longest such wait if the internal topic exists. It is short because a partition of this topic
/// may be offline, and the client may fetch records on the same connection.
const FIND_TIME_THERE: Duration = Duration::from_millis(500);

/// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

pub(crate) async fn find_coordinator(
    request: &mut RequestContext,
    body: FindCoordinatorRequest,
) -> FindCoordinatorResponse {
    let batched = request.version() >= 4;
    let keys = if batched { body.coordinator_keys } else { vec![body.key] };
    let there = partition_of(request, body.key_type, "").is_some();
    let deadline = rt::now() + if there { FIND_TIME_THERE } else { FIND_TIME };
    let rights: Vec<_> = keys.iter().map(|key| check(request, body.key_type, key)).collect();
    match body.key_type {
        _ if there || rights.iter().all(Result::is_err) => {}
        GROUP => create_internal(request, request.cluster().offsets_topic()).await,
        TRANSACTION => create_internal(request, request.cluster().transactions_topic()).await,
        _ => {}
    }
    let mut found = Vec::new();
    for (key, right) in keys.into_iter().zip(rights) {
        found.push(match right {
            Ok(()) => find(request, body.key_type, key, deadline).await,
            Err(error_code) => not_found(key, error_code),
        });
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

/// Checks the type of a key, and the client's right to describe it.
fn check(request: &RequestContext, key_type: i8, key: &str) -> Result<(), ErrorCode> {
    match key_type {
        GROUP => request.check_group(Operation::Describe, key),
        TRANSACTION => request.check_transactional_id(Operation::Describe, key),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

fn not_found(key: Str, error_code: ErrorCode) -> Coordinator {
    let error_message = Some(Str::from_static(error_code.message()));
    Coordinator { key, node_id: -1, port: -1, error_code, error_message, ..Default::default() }
}

async fn find(request: &RequestContext, key_type: i8, key: Str, deadline: rt::Instant) -> Coordinator {
    let refused = |error_code| not_found(key.clone(), error_code);
    let Some(partition) = partition_of(request, key_type, &key) else {
        return refused(ErrorCode::CoordinatorNotAvailable);
    };
    // Only the partition that belongs to this key matters. An offline partition of another key must
    // not delay this one.
    let (cluster, brokers) = (request.cluster(), request.brokers());
    let leader = || brokers.leader(partition);
    if leader().is_none() && request.close_if_cut_off() {
        return refused(ErrorCode::CoordinatorNotAvailable);
    }
    let Ok(leader) = rt::timeout(deadline - rt::now(), cluster.changed().until(leader)).await else {
        return refused(ErrorCode::CoordinatorNotAvailable);
    };
    match brokers.node(leader.node, request.listener()) {
        Some(node) => Coordinator { key, node_id: node.id, host: node.host, port: node.port, ..Default::default() },
        // The broker that leads the partition has no address for this listener.
        None => refused(ErrorCode::CoordinatorNotAvailable),
    }
}

/// Returns the partition whose leader coordinates `key`, or `None` if its topic does not exist.
fn partition_of(request: &RequestContext, key_type: i8, key: &str) -> Option<TopicIdPartition> {
    match key_type {
        TRANSACTION => request.transactions().partition_of(key),
        _ => request.groups().partition_of(key),
    }
}

/// Creates the topic of a coordinator, unless it exists.
pub(crate) async fn create_internal(request: &RequestContext, topic: NewTopic) {
    let name = topic.name.clone();
    // Without a controller, the client is told to ask again.
    let Ok(Reply::Topics(results)) = request.submit(Command::CreateTopics(vec![topic])).await else { return };
    // Another request may have created the topic in the meantime.
    if let Some(refusal) = results.into_iter().find_map(Result::err).filter(|it| *it != TopicRefusal::Exists) {
        tracing::error!(topic = &*name, ?refusal, "a coordinator cannot be used: its topic could not be created");
    }
}
