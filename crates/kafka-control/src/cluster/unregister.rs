//! Handles UnregisterBroker, as the decommission of a broker that has stopped.
//!
//! A decommission removes a broker only after all of its replicas have been replaced, so it loses
//! no record, whatever changes after the checks here. They exist because Kafka's tool asks for no
//! confirmation and cannot cancel: a wrong id must not begin to empty a broker.

use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::balancing::report::{self, BalanceReport};
use ailurus_cluster::controller::orders::Order;
use ailurus_cluster::metadata::moves::{BrokerMode, MoveReason};
use ailurus_cluster::planner::{BlockedReason, PartitionFacts};
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::RequestContext;

/// Time in which the stop of a broker is detected, and its partitions elect other leaders.
const FAILOVER_TIME: Duration = Duration::from_secs(4);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The request has no timeout of its own, and Java's client waits 30 seconds for the response.
const REMOVAL_TIME_MAX: Duration = Duration::from_secs(20);

pub(crate) async fn unregister_broker(
    request: &mut RequestContext,
    body: UnregisterBrokerRequest,
) -> UnregisterBrokerResponse {
    request.let_go_of_frame();
    let (error_code, error_message) = errors::fields(unregister(request, body.broker_id).await.err());
    UnregisterBrokerResponse { error_code, error_message, ..Default::default() }
}

async fn unregister(request: &RequestContext, node: i32) -> Result<(), Explained> {
    request.check_cluster(Operation::Alter).map_err(errors::explained)?;
    let (cluster, begun) = (request.cluster(), rt::now());
    if request.close_if_cut_off() || !cluster.catch_up().await {
        return Err((ErrorCode::RequestTimedOut, "no controller answers".to_owned()));
    }
    let is_member = |broker: &NodeId| cluster.state().broker(*broker).is_some();
    let broker = request.brokers().behind(&[node]).into_iter().flatten().map(NodeId).find(is_member);
    let broker = broker.ok_or_else(|| (ErrorCode::BrokerIdNotRegistered, format!("there is no broker {node}")))?;
    // Clients repeat the request after a timeout.
    let is_leaving = cluster.state().plan().is_leaving(broker);
    if !is_leaving {
        decommission(request, broker).await?;
    }
    let removed = cluster.changed().until(|| (!is_member(&broker)).then_some(()));
    rt::timeout(REMOVAL_TIME_MAX.saturating_sub(begun.elapsed()), removed).await.map_err(|_| {
        let why = format!("broker {broker} leaves once its replicas are replaced; `ailurus cluster moves` shows them");
        (ErrorCode::RequestTimedOut, why)
    })
}

/// Begins the decommission, unless the broker is running or a partition cannot do without it.
async fn decommission(request: &RequestContext, broker: NodeId) -> Result<(), Explained> {
    let (cluster, deadline) = (request.cluster(), rt::now() + FAILOVER_TIME);
    while let Err(why) = check_dispensable(cluster, broker).await {
        if broker == cluster.node() || rt::now() >= deadline {
            return Err((ErrorCode::InvalidRequest, why));
        }
        rt::sleep(CHECK_INTERVAL).await;
    }
    let results = request.order(vec![Order::SetMode(broker, Some(BrokerMode::Decommissioning))]).await;
    results.into_iter().collect::<Result<(), _>>().map_err(|refusal| {
        let (code, why) = errors::of_topic(&refusal);
        why.map_or_else(|| errors::explained(code), |why| (code, why))
    })
}

async fn check_dispensable(cluster: &ClusterShard, broker: NodeId) -> Result<(), String> {
    if broker == cluster.node() || cluster.reaches(broker) {
        return Err(format!("broker {broker} is running: stop it, or use `ailurus cluster decommission {broker}`"));
    }
    if cluster.broker_status(broker).is_none() {
        return Err(format!("it is not known yet whether broker {broker} is running"));
    }
    let report = report::without(cluster, broker).await?;
    let Some((partition, reason)) = blocked_partition(&report, broker) else { return Ok(()) };
    let advice = match reason {
        BlockedReason::NoLeader(_) => {
            "it has no majority otherwise; start the broker, recover the partition, or delete its topic"
        }
        BlockedReason::NoBroker(_) => "no other broker can take the replica; add one, or lower replication.factor",
        _ => "the other brokers lack room for the replica, or are in the wrong racks",
    };
    let (id, state) = (partition.id, cluster.state());
    let topic = state.topic_by_id(id.topic).map_or_else(|| id.topic.to_string(), |topic| topic.name.to_string());
    Err(format!("partition {topic}/{} needs broker {broker}: {advice}", id.partition.0))
}

/// Returns a partition that would keep its replica on the stopped `broker`. Topics of users come
/// first, because the internal ones give up replicas only after them.
fn blocked_partition(report: &BalanceReport, broker: NodeId) -> Option<(&PartitionFacts, BlockedReason)> {
    let targets: HashMap<_, _> = report.proposal.steps.iter().map(|step| (step.partition, &step.target)).collect();
    let partitions = report.facts.partitions.iter().zip(&report.proposal.blocked_reasons);
    let blocked = partitions.filter_map(|(partition, reason)| {
        if lacks_majority_without(partition, broker) {
            return Some((partition, BlockedReason::NoLeader(MoveReason::Decommission(broker))));
        }
        let target = targets.get(&partition.id).copied().unwrap_or(&partition.target);
        reason.filter(|_| target.contains(&broker)).map(|reason| (partition, reason))
    });
    blocked.min_by_key(|(partition, _)| report.facts.topics[partition.topic].is_internal)
}

/// Returns whether a partition has a replica on `broker`, and too few others in sync to replace it.
/// The planner sees this only after the leader has stepped down.
fn lacks_majority_without(partition: &PartitionFacts, broker: NodeId) -> bool {
    let replicas = partition.under_way.as_ref().map_or(&partition.target, |under_way| &under_way.origin);
    let others = partition.in_sync.iter().filter(|other| **other != broker).count();
    replicas.contains(&broker) && 2 * others <= replicas.len()
}
