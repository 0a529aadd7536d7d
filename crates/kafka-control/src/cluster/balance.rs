//! Handles DescribeBalance and AlterBalance, two requests that only Ailurus has.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_base::HashMap;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::balancing::balancer;
use ailurus_cluster::balancing::report::{self, BalanceReport};
use ailurus_cluster::controller::command::{Command, ConfigChange, ConfigResource, HowToAlter, Reply};
use ailurus_cluster::controller::orders::Order;
use ailurus_cluster::controller::topics::TopicRefusal;
use ailurus_cluster::metadata::moves::BrokerMode;
use ailurus_cluster::planner::{BlockedReason, BrokerFacts, PartitionFacts, PlannedMove};
use ailurus_model::{NodeId, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_security::acl;
use ailurus_settings::{AlterOperation, Alteration};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::{AlterBalanceRequest, AlterBalanceResponse};
use ailurus_wire::describe_balance::{
    BrokerBalance, DescribeBalanceRequest, DescribeBalanceResponse, PartitionBalance, ReplicaBalance, ShardBalance,
};

use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::routing::partitions;

pub(crate) async fn describe_balance(
    request: &mut RequestContext,
    body: DescribeBalanceRequest,
) -> DescribeBalanceResponse {
    let cluster = request.cluster();
    let refused = |error_code| DescribeBalanceResponse { error_code, ..Default::default() };
    if let Err(denial) = request.check_cluster(acl::Operation::Describe) {
        return refused(denial);
    }
    let topic = match body.topic.map(|name| partitions::find(cluster, &name, 0)).transpose() {
        Ok(first) => first.map(|first| first.topic),
        Err(error_code) => return refused(error_code),
    };
    if request.close_if_cut_off() {
        return refused(ErrorCode::BrokerNotAvailable);
    }
    let leaving_broker_id = body.leaving_broker_id;
    let report = match leaving_broker_id {
        ..0 => Ok(report::present(cluster, body.is_forced).await),
        broker => report::without(cluster, NodeId(broker)).await,
    };
    match report {
        Ok(report) => DescribeBalanceResponse { leaving_broker_id, ..describe(cluster, &report, topic).await },
        Err(why) => DescribeBalanceResponse { leaving_broker_id, refusal: Some(why.into()), ..Default::default() },
    }
}

/// Returns the partitions that are unable to leave a broker that is being decommissioned, each with
/// this broker and the reason.
pub(crate) async fn blocked_decommissions(cluster: &ClusterShard) -> BTreeMap<TopicIdPartition, (NodeId, String)> {
    let (report, mut blocked) = (report::present(cluster, false).await, BTreeMap::new());
    let proposed: BTreeSet<_> = report.proposal.steps.iter().map(|step| step.partition).collect();
    for (facts, blocked_reason) in report.facts.partitions.iter().zip(&report.proposal.blocked_reasons) {
        let before = facts.under_way.iter().flat_map(|under_way| &under_way.origin);
        let leaving = facts.target.iter().chain(before).find(|broker| cluster.state().plan().is_leaving(**broker));
        if let Some(leaving) = leaving.filter(|_| !proposed.contains(&facts.id)) {
            let PartitionBalance { state, reason, .. } = partition(cluster, &report, facts, None, *blocked_reason);
            if matches!(&*state, "blocked" | "waiting") {
                blocked.insert(facts.id, (*leaving, reason.to_string()));
            }
        }
        rt::yield_if_needed().await;
    }
    blocked
}

/// Describes the brokers, and the partitions of `topic` or else those that move or should move.
async fn describe(cluster: &ClusterShard, report: &BalanceReport, topic: Option<TopicId>) -> DescribeBalanceResponse {
    let steps: HashMap<_, _> = report.proposal.steps.iter().map(|step| (step.partition, step)).collect();
    let mut brokers: Vec<_> = report.facts.brokers.iter().map(|facts| broker(cluster, report, facts)).collect();
    let mut partitions = Vec::new();
    for (facts, blocked_reason) in report.facts.partitions.iter().zip(&report.proposal.blocked_reasons) {
        count(cluster, facts, &mut brokers);
        let step = steps.get(&facts.id).copied();
        let should_move =
            step.is_some() || facts.under_way.is_some() || blocked_reason.and_then(BlockedReason::unmet).is_some();
        if topic.map_or(should_move, |topic| topic == facts.id.topic) {
            let replicas = topic.map(|_| replicas(cluster, report, facts.id)).unwrap_or_default();
            partitions.push(PartitionBalance { replicas, ..partition(cluster, report, facts, step, *blocked_reason) });
        }
        rt::yield_if_needed().await;
    }
    let pause = report.proposal.pause.map(|pause| pause.to_string().into());
    DescribeBalanceResponse { pause, brokers, partitions, ..Default::default() }
}

fn broker(cluster: &ClusterShard, report: &BalanceReport, facts: &BrokerFacts) -> BrokerBalance {
    let shards = report.loads.get(&facts.id).into_iter().flat_map(|load| &load.broker.shards);
    BrokerBalance {
        broker_id: facts.id.0,
        mode: cluster.state().plan().modes.get(&facts.id).map(|mode| mode.to_string().into()),
        disk_percent: facts.disk_bytes.map_or(-1, |all| (facts.used_bytes / (all / 100).max(1)).min(100) as i32),
        active_shards: facts.shards.into(),
        shards: shards
            .map(|shard| ShardBalance { replicas: shard.replicas as i32, cpu_micros: shard.cpu as i64 })
            .collect(),
        ..Default::default()
    }
}

/// Adds the replicas and the leader of one partition to the numbers of `brokers`.
fn count(cluster: &ClusterShard, facts: &PartitionFacts, brokers: &mut [BrokerBalance]) {
    let (state, leader) = (cluster.state(), cluster.leader(facts.id).map(|(leader, _)| leader));
    let is_sole = facts.in_sync.iter().all(|id| Some(*id) == leader || state.plan().modes.contains_key(id));
    for id in state.partition(facts.id).into_iter().flat_map(|placed| placed.brokers()) {
        if let Some(broker) = brokers.iter_mut().find(|broker| broker.broker_id == id.0) {
            broker.replicas += 1;
            broker.leaders += i32::from(leader == Some(id));
            broker.sole_leaders += i32::from(leader == Some(id) && is_sole);
        }
    }
}

fn partition(
    cluster: &ClusterShard,
    report: &BalanceReport,
    facts: &PartitionFacts,
    step: Option<&PlannedMove>,
    blocked_reason: Option<BlockedReason>,
) -> PartitionBalance {
    let ids = |brokers: &[NodeId]| brokers.iter().map(|broker| broker.0).collect();
    let copies = |step: &PlannedMove| step.target.iter().any(|broker| !facts.target.contains(broker));
    let is_silent = |broker: &NodeId| !report.loads.contains_key(broker);
    let is_outrun = |broker| report.paces.get(&broker).is_some_and(|pace| pace.time_left().is_none());
    let (state, reason, bytes_left) = match (step, blocked_reason, &facts.under_way) {
        (Some(step), ..) => ("proposed", step.reason.to_string(), if copies(step) { facts.bytes } else { 0 }),
        (_, Some(blocked_reason), _) if blocked_reason.unmet().is_some() => ("blocked", blocked_reason.to_string(), 0),
        (_, blocked_reason, None) => ("staying", blocked_reason.unwrap_or(BlockedReason::Even).to_string(), 0),
        (.., Some(it)) => match facts.added().find(is_silent) {
            _ if facts.in_sync.is_empty() => {
                ("waiting", format!("{}, but the partition has no leader", it.reason), it.bytes_left)
            }
            Some(broker) => ("blocked", format!("{}, but broker {broker} does not answer", it.reason), it.bytes_left),
            _ if it.is_stuck => {
                ("blocked", format!("{}, but a new replica cannot be stored", it.reason), it.bytes_left)
            }
            _ if it.bytes_left > 0 && facts.added().any(is_outrun) => {
                let obstacle = "producers write faster than follower.replication.throttled.rate";
                ("blocked", format!("{}, but {obstacle}", it.reason), it.bytes_left)
            }
            _ if it.bytes_left > 0 => ("copying", it.reason.to_string(), it.bytes_left),
            _ => ("switching", it.reason.to_string(), 0),
        },
    };
    let time_left = facts.added().filter_map(|broker| report.paces.get(&broker)?.time_left()).max();
    PartitionBalance {
        topic: cluster.state().topic_by_id(facts.id.topic).map(|topic| (&*topic.name).into()).unwrap_or_default(),
        partition_index: facts.id.partition.0,
        state: state.into(),
        reason: reason.into(),
        last_move: facts.last_move.map(|(reason, _)| reason.to_string().into()),
        last_move_age_ms: facts.last_move.map_or(-1, |(_, age)| age.as_millis() as i64),
        leader_id: cluster.leader(facts.id).map_or(-1, |(leader, _)| leader.0),
        origin: facts
            .under_way
            .as_ref()
            .map_or_else(|| ids(&facts.target), |it| ids(&[&it.origin[..], &it.abandoned].concat())),
        target: ids(step.map_or(&facts.target, |step| &step.target)),
        bytes_left: bytes_left as i64,
        time_left_ms: time_left.filter(|_| state == "copying").map_or(-1, |time| time.as_millis() as i64),
        replicas: Vec::new(),
    }
}

fn replicas(cluster: &ClusterShard, report: &BalanceReport, id: TopicIdPartition) -> Vec<ReplicaBalance> {
    let replica = |broker: NodeId| {
        let load = report.loads.get(&broker).and_then(|load| load.replica(id));
        let rates = load.map(|load| load.rates).unwrap_or_default();
        ReplicaBalance {
            broker_id: broker.0,
            shard: cluster.status(id).and_then(|status| status.shard_on(broker)).map_or(-1, |shard| shard.0.into()),
            cpu_micros: load.map_or(0, |load| load.cpu as i64),
            bytes_in: rates.bytes_in as i64,
            bytes_out: rates.bytes_out as i64,
            size_bytes: load.map_or(0, |load| load.bytes as i64),
            relocation: load.and_then(|load| load.relocated).map(|(cause, _)| cause.to_string().into()),
        }
    };
    cluster.state().partition(id).into_iter().flat_map(|placed| placed.brokers()).map(replica).collect()
}

pub(crate) async fn alter_balance(request: &mut RequestContext, body: AlterBalanceRequest) -> AlterBalanceResponse {
    if let Err(error_code) = request.check_cluster(acl::Operation::Alter) {
        return AlterBalanceResponse { error_code, ..Default::default() };
    }
    let (error_code, text) =
        alter(request, &body).await.map_or_else(|it| errors::of_topic(&it), |()| (ErrorCode::None, None));
    AlterBalanceResponse { error_code, error_message: text.map(Into::into), ..Default::default() }
}

async fn alter(request: &RequestContext, body: &AlterBalanceRequest) -> Result<(), TopicRefusal> {
    let (cluster, broker) = (request.cluster(), NodeId(body.broker_id));
    let release = |index: &i32| partitions::find(cluster, &body.topic, *index).map(Order::Release);
    let orders = match &*body.action {
        "drain" => vec![Order::SetMode(broker, Some(BrokerMode::Drained))],
        "decommission" => vec![Order::SetMode(broker, Some(BrokerMode::Decommissioning))],
        "resume" => vec![Order::SetMode(broker, None)],
        "release" => body
            .partition_indexes
            .iter()
            .map(release)
            .collect::<Result<_, _>>()
            .map_err(|_| TopicRefusal::UnknownTopic)?,
        "shards" => return set_shards(request, broker, body.shards).await,
        "balance" => {
            let report = report::present(cluster, true).await;
            return balancer::begin(cluster, &report).await.map_err(|_| TopicRefusal::Unavailable);
        }
        _ => return Err(TopicRefusal::InvalidRequest("there is no such action".to_owned())),
    };
    request.order(orders).await.into_iter().collect()
}

async fn set_shards(request: &RequestContext, broker: NodeId, shards: i32) -> Result<(), TopicRefusal> {
    let refuse = |text| Err(TopicRefusal::InvalidRequest(text));
    match report::loads(request.cluster()).await.get(&broker).map(|load| load.broker.shards.len()) {
        None if request.cluster().state().broker(broker).is_none() => {
            return refuse(format!("there is no broker {broker}"));
        }
        None => return refuse(format!("broker {broker} does not answer")),
        Some(most) if !(0..=most as i32).contains(&shards) => {
            return refuse(format!(
                "broker {broker} can use 1 to {most} shards; for more, start it with a higher --shards-max"
            ));
        }
        Some(_) => {}
    }
    let (operation, value) =
        if shards > 0 { (AlterOperation::Set, Some(shards.to_string())) } else { (AlterOperation::Delete, None) };
    let how = HowToAlter::Incremental(vec![Alteration { name: "shards.active".into(), operation, value }]);
    match request
        .submit(Command::AlterConfigs(vec![ConfigChange { resource: ConfigResource::Broker(Some(broker)), how }]))
        .await
    {
        Ok(Reply::Configs(results)) if results == [Ok(())] => Ok(()),
        _ => Err(TopicRefusal::Unavailable),
    }
}
