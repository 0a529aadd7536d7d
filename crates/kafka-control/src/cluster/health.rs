//! Handles DescribeHealth and RecoverPartition, two requests that only Ailurus has.

use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::health::survey;
use ailurus_cluster::health::{Finding, Health};
use ailurus_cluster::metadata::moves::BrokerMode;
use ailurus_cluster::shard::status::Presence;
use ailurus_model::NodeId;
use ailurus_security::acl::Operation;
use ailurus_service::HealthInquiry;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_health::{
    BrokerHealth, DescribeHealthRequest, DescribeHealthResponse, Finding as FindingAnswer, ReplicaHealth,
};
use ailurus_wire::recover_partition::{RecoverPartitionRequest, RecoverPartitionResponse};

use crate::cluster::balance::blocked_decommissions;
use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::routing::partitions;

pub(crate) async fn describe_health(
    request: &mut RequestContext,
    body: DescribeHealthRequest,
) -> DescribeHealthResponse {
    if let Err(error_code) = request.check_cluster(Operation::Describe) {
        return DescribeHealthResponse { error_code, ..Default::default() };
    }
    let cluster = request.cluster();
    let Ok(health) = survey::health(cluster).await else {
        return DescribeHealthResponse { error_code: ErrorCode::BrokerNotAvailable, ..Default::default() };
    };
    let replicas = match &body.topic {
        Some(topic) => replicas(cluster, &health, topic).await,
        None => Vec::new(),
    };
    let mut findings = health.findings();
    // Without a controller, nothing moves in any case.
    if health.controller.is_some() && health.modes.values().any(|mode| *mode == BrokerMode::Decommissioning) {
        findings.extend(health.obstacles(&blocked_decommissions(cluster).await));
    }
    findings.extend(request.groups().dead_letter_findings().await);
    let mut response = DescribeHealthResponse::default();
    for service in request.shard().services().iter() {
        let inquiry = HealthInquiry { health: &health, topic: body.topic.as_deref(), response: &mut response };
        findings.extend(service.findings(inquiry).await);
    }
    DescribeHealthResponse {
        broker_id: health.own.0,
        controller_id: health.controller.map_or(-1, |controller| controller.0),
        brokers: health.brokers.iter().map(|(id, status)| broker(cluster, &health, *id, *status)).collect(),
        findings: findings.into_iter().map(finding).collect(),
        replicas,
        ..response
    }
}

fn broker(cluster: &ClusterShard, health: &Health, id: NodeId, (presence, age): (Presence, Duration)) -> BrokerHealth {
    BrokerHealth {
        broker_id: id.0,
        presence: presence.to_string().into(),
        age_ms: age.as_millis() as i64,
        cluster_address: cluster
            .state()
            .broker(id)
            .and_then(|broker| Some(broker.address.as_ref()?.to_string().into())),
        is_voter: health.voters.contains(&id),
        leaders: health.partitions.iter().filter(|partition| partition.leader() == Some(id)).count() as i32,
        replicas: health.partitions.iter().filter_map(|partition| partition.condition_on(id)).count() as i32,
        mode: health.modes.get(&id).map(|mode| mode.to_string().into()),
    }
}

fn finding(Finding { diagnosis, age, count, partitions }: Finding) -> FindingAnswer {
    FindingAnswer {
        is_problem: diagnosis.is_problem,
        what: diagnosis.what.into(),
        why: diagnosis.why.into(),
        next: diagnosis.next.into(),
        age_ms: age.map_or(-1, |age| age.as_millis() as i64),
        partition_count: count as i32,
        partitions: partitions.into_iter().map(Into::into).collect(),
    }
}

async fn replicas(cluster: &ClusterShard, health: &Health, topic: &str) -> Vec<ReplicaHealth> {
    let partitions = || health.partitions.iter().filter(|partition| &*partition.topic == topic);
    let positions = cluster.positions(partitions().map(|partition| partition.id).collect()).await;
    let positions: HashMap<_, _> = positions.iter().map(|at| ((at.partition, at.broker), at)).collect();
    let all = partitions().flat_map(|partition| partition.replicas.iter().map(|replica| (partition.id, *replica)));
    let answers = all.map(|(id, (broker, condition))| {
        let position = positions.get(&(id, broker));
        ReplicaHealth {
            partition_index: id.partition.0,
            broker_id: broker.0,
            condition: condition.to_string().into(),
            log_start_offset: position.map_or(-1, |position| position.start.0),
            committed_offset: position.map_or(-1, |position| position.committed.0),
            log_end_offset: position.map_or(-1, |position| position.end.0),
            size_bytes: position.map_or(-1, |position| position.bytes as i64),
        }
    });
    answers.collect()
}

pub(crate) async fn recover_partition(
    request: &mut RequestContext,
    body: RecoverPartitionRequest,
) -> RecoverPartitionResponse {
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return RecoverPartitionResponse { error_code, ..Default::default() };
    }
    recover(request, &body).await.unwrap_or_else(|(error_code, message)| RecoverPartitionResponse {
        error_code,
        error_message: message.map(Into::into),
        ..Default::default()
    })
}

/// Plans the recovery, and performs it if the request contains the same plan.
async fn recover(
    request: &RequestContext,
    body: &RecoverPartitionRequest,
) -> Result<RecoverPartitionResponse, (ErrorCode, Option<String>)> {
    let cluster = request.cluster();
    let refuse = |why: &str| (ErrorCode::InvalidRequest, Some(why.to_owned()));
    let id = partitions::find(cluster, &body.topic, body.partition_index).map_err(|code| (code, None))?;
    let positions = cluster.positions(vec![id]).await;
    // Without a controller, this broker may be the one that is cut off.
    if cluster.controller_id().is_none() {
        return Err(refuse("there is no controller; if most brokers are lost for good, see `ailurus start --rescue`"));
    }
    let partition = survey::partition(cluster, id).ok_or((ErrorCode::UnknownTopicOrPartition, None))?;
    let survivor = partition.survivor(&positions).map_err(|why| refuse(&why))?;
    let (survivor_id, log_end_offset) = (survivor.broker.0, survivor.end.0);
    if body.survivor_id >= 0 {
        if (body.survivor_id, body.log_end_offset) != (survivor_id, log_end_offset) {
            return Err(refuse("the replicas have changed since the plan was made; nothing was changed"));
        }
        let command = Command::RecoverPartitions(vec![(id, survivor.broker)]);
        let Ok(Reply::Topics(outcomes)) = request.submit(command).await else {
            return Err((ErrorCode::RequestTimedOut, Some("the controller has not confirmed the recovery".to_owned())));
        };
        outcomes.iter().try_for_each(|outcome| outcome.as_ref().map(|_| ()).map_err(errors::of_topic))?;
    }
    let discarded_ids = partition.replicas.iter().map(|(broker, _)| broker.0).filter(|id| *id != survivor_id).collect();
    Ok(RecoverPartitionResponse { survivor_id, log_end_offset, discarded_ids, ..Default::default() })
}
