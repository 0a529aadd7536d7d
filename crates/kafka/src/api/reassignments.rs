//! Handles ElectLeaders, AlterPartitionReassignments and ListPartitionReassignments.
//!
//! Leaders return to their preferred replicas by themselves, so an election only waits for that. A
//! reassignment may change the order of the replicas, and with it the preferred one. Replicas do
//! not move between brokers yet.

use std::collections::BTreeMap;

use ailurus_cluster::Cluster;
use ailurus_cluster::command::{Command, ReplicaPlacement};
use ailurus_cluster::plan::check_replicas;
use ailurus_cluster::status::Presence;
use ailurus_rt as rt;
use ailurus_wire::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use ailurus_wire::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult};
use ailurus_wire::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};
use ailurus_wire::{ErrorCode, Str};

use crate::api::topics::submit;
use crate::errors;
use crate::partitions;
use crate::request::Request;
use crate::shard::KafkaShard;
use crate::succession::is_changing;

/// Elects the first replica in the list.
const PREFERRED: i8 = 0;
/// Elects any replica, even one that lacks records.
const UNCLEAN: i8 = 1;

pub(crate) async fn elect_leaders(request: &mut Request, body: ElectLeadersRequest) -> ElectLeadersResponse {
    let cluster = request.cluster();
    let mut response = ElectLeadersResponse::default();
    if !matches!(body.election_type, PREFERRED | UNCLEAN) {
        response.error_code = ErrorCode::InvalidRequest;
        return response;
    }
    let (everything, election_type) = (body.topic_partitions.is_none(), body.election_type);
    let mut results: BTreeMap<Str, Vec<PartitionResult>> = BTreeMap::new();
    let deadline = request.deadline(body.timeout_ms);
    let asked = elected(cluster, body);
    let at_once: Vec<_> = asked.iter().map(|(topic, id)| election(cluster, topic, *id, election_type)).collect();
    for ((topic, partition_id), at_once) in asked.into_iter().zip(at_once) {
        let error_code = match at_once {
            Some(error_code) => error_code,
            None => until_preferred_leads(cluster, &topic, partition_id, deadline).await,
        };
        // A request for all partitions returns only those for which there was something to do.
        if everything && error_code == ErrorCode::ElectionNotNeeded {
            continue;
        }
        let error_message = error_code.is_error().then(|| Str::from_static(error_code.message()));
        results.entry(topic).or_default().push(PartitionResult { partition_id, error_code, error_message });
    }
    let result = |(topic, partition_result)| ReplicaElectionResult { topic, partition_result };
    response.replica_election_results = results.into_iter().map(result).collect();
    response
}

fn elected(cluster: &Cluster, body: ElectLeadersRequest) -> Vec<(Str, i32)> {
    match body.topic_partitions {
        Some(topics) => {
            let each = |topic: ailurus_wire::elect_leaders::TopicPartitions| {
                topic.partitions.into_iter().map(move |partition| (topic.topic.clone(), partition))
            };
            topics.into_iter().flat_map(each).collect()
        }
        None => {
            let state = cluster.state();
            let each = |topic: &ailurus_cluster::state::Topic| {
                let name = Str::from(&*topic.name);
                (0..topic.partitions.len() as i32).map(move |partition| (name.clone(), partition)).collect::<Vec<_>>()
            };
            state.topics().flat_map(each).collect()
        }
    }
}

/// Returns the result of an election, or `None` if the preferred replica is about to lead. No
/// replica is ever elected that may lack committed records.
fn election(cluster: &Cluster, topic: &str, partition: i32, election_type: i8) -> Option<ErrorCode> {
    let target = match partitions::find(cluster, topic, partition) {
        Ok(target) => target,
        Err(error) => return Some(error),
    };
    let preferred = cluster.state().partition(target).and_then(|state| state.brokers().next());
    let can_lead = |broker| {
        cluster.status(target).is_some_and(|status| status.in_sync().contains(&broker))
            && cluster.broker_status(broker).is_some_and(|status| status.presence == Presence::Serving)
    };
    match cluster.leader(target) {
        Some((leader, _)) if election_type == UNCLEAN || Some(leader) == preferred => {
            Some(ErrorCode::ElectionNotNeeded)
        }
        None if election_type == UNCLEAN => Some(ErrorCode::EligibleLeadersNotAvailable),
        None if is_changing(cluster, target) => None,
        _ if preferred.is_some_and(can_lead) => None,
        _ => Some(ErrorCode::PreferredLeaderNotAvailable),
    }
}

async fn until_preferred_leads(cluster: &Cluster, topic: &str, partition: i32, deadline: rt::Instant) -> ErrorCode {
    let outcome = || match election(cluster, topic, partition, PREFERRED)? {
        ErrorCode::ElectionNotNeeded => Some(ErrorCode::None),
        // During the transfer, the partition has no leader for a moment.
        ErrorCode::PreferredLeaderNotAvailable => None,
        error => Some(error),
    };
    rt::timeout(deadline - rt::now(), cluster.changed().until(outcome)).await.unwrap_or(ErrorCode::RequestTimedOut)
}

pub(crate) async fn alter_partition_reassignments(
    request: &mut Request,
    body: AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    let change_factor = body.allow_replication_factor_change;
    let (mut responses, mut placements) = (Vec::new(), Vec::new());
    for topic in body.topics {
        let partition = |partition: &ReassignablePartition| {
            let checked = reassign(request.shard(), &topic.name, partition, change_factor);
            reassigned(partition.partition_index, checked.map(|placement| placements.push(placement)).err())
        };
        let partitions = topic.partitions.iter().map(partition).collect();
        responses.push(ReassignableTopicResponse { name: topic.name, partitions });
    }
    if !placements.is_empty() {
        let count = placements.len();
        let results = submit(request, Command::PlaceReplicas(placements), count).await;
        let answers = responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        for (answer, result) in answers.filter(|answer| !answer.error_code.is_error()).zip(results) {
            *answer = reassigned(answer.partition_index, result.err().as_ref().map(errors::of_topic));
        }
    }
    AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: change_factor,
        error_message: None,
        responses,
        ..Default::default()
    }
}

fn reassigned(partition_index: i32, refusal: Option<(ErrorCode, Option<String>)>) -> ReassignablePartitionResponse {
    let (error_code, text) = refusal.unwrap_or((ErrorCode::None, None));
    ReassignablePartitionResponse { partition_index, error_code, error_message: text.map(Into::into) }
}

/// Returns the placement for a reassignment that changes at most the order of the replicas.
fn reassign(
    shard: &KafkaShard,
    topic: &str,
    partition: &ReassignablePartition,
    change_factor: bool,
) -> Result<ReplicaPlacement, (ErrorCode, Option<String>)> {
    let cluster = shard.cluster();
    let target = match partitions::find(cluster, topic, partition.partition_index) {
        Ok(target) => target,
        Err(error) => return Err((error, Some(error.message().into()))),
    };
    let Some(replicas) = &partition.replicas else {
        return Err((ErrorCode::NoReassignmentInProgress, None));
    };
    let state = cluster.state();
    let brokers = shard.brokers().behind(replicas).and_then(|ids| check_replicas(&state, &ids).map(|()| ids));
    let brokers = match brokers {
        Ok(brokers) => brokers,
        Err(why) => return Err((ErrorCode::InvalidReplicaAssignment, Some(why))),
    };
    let Some(partition) = state.partition(target) else {
        return Err((ErrorCode::UnknownTopicOrPartition, None));
    };
    let now: Vec<i32> = partition.brokers().map(|broker| broker.0).collect();
    if !change_factor && brokers.len() != now.len() {
        let text = format!("the replication factor is {} and may not change to {}", now.len(), brokers.len());
        return Err((ErrorCode::InvalidReplicationFactor, Some(text)));
    }
    if brokers.len() != now.len() || !brokers.iter().all(|broker| now.contains(broker)) {
        let text = format!(
            "the partition is on brokers {now:?}, and partitions cannot move to other brokers yet: only \
             the order of the replicas can change"
        );
        return Err((ErrorCode::InvalidReplicaAssignment, Some(text)));
    }
    let shown = shard.brokers().replicas(target, partition).all;
    if !replicas.iter().all(|node| shown.contains(node)) {
        let text = format!("the partition is on node {shown:?} and cannot move to another shard of its broker");
        return Err((ErrorCode::InvalidReplicaAssignment, Some(text)));
    }
    Ok(ReplicaPlacement { partition: target, brokers })
}

pub(crate) async fn list_partition_reassignments(
    _: &mut Request,
    _: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    ListPartitionReassignmentsResponse { error_message: None, ..Default::default() }
}
