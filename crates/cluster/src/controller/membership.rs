//! Decisions about the brokers of the cluster and about replicas that are lost. Pure functions that
//! take the state and return the changes or the reason for a refusal.

use ailurus_model::{DirectoryId, FormatLevel, NodeId, ReplicaId, TopicIdPartition};
use ailurus_replica::REFOUNDINGS_MAX;

use crate::controller::features;
use crate::controller::topics::{self, TopicRefusal};
use crate::metadata::brokers::{BrokerRegistration, Candidate, Founder};
use crate::metadata::change::{CONTROLLER_REPLICA, Change, RegisteredBroker, StoredReplica};
use crate::metadata::replica_ids::ReplicaIds;
use crate::metadata::state::{ClusterState, PartitionState, PlacedReplica, Topic};
use crate::planner::replica_assignment::Spread;

/// Takes the place of a data directory that must not be used any more. No directory has this id.
const REVOKED: DirectoryId = DirectoryId(0);

/// Number of producer ids that are skipped when the end of the controller's log may be lost.
const PRODUCER_IDS_SKIPPED: i64 = 1 << 32;

fn registered(broker: BrokerRegistration, replica: ReplicaId) -> Change {
    Change::BrokerRegistered(RegisteredBroker::new(broker, replica))
}

/// Returns the changes that make the founders the brokers of a cluster that has none yet. The
/// cluster begins at `level`.
pub(crate) fn found(state: &ClusterState, founders: Vec<Founder>, level: FormatLevel) -> Vec<Change> {
    let admit = |(replica, Founder { broker, directory, address }): (u64, Founder)| {
        registered(BrokerRegistration::admitted(broker, directory, address), ReplicaId(replica))
    };
    if state.nodes().len() > 0 {
        return Vec::new();
    }
    (0..).zip(founders).map(admit).chain(features::begin_at(level)).collect()
}

/// Returns the broker id that a candidate gets. If it requests none, this is the id of the broker
/// that had its directory or its address, or else a new one.
pub(crate) fn id_for(state: &ClusterState, candidate: &Candidate) -> NodeId {
    let by_directory = state.brokers().find(|broker| broker.directory == Some(candidate.directory));
    let by_address = || state.brokers().find(|broker| broker.address.as_ref() == Some(&candidate.address));
    let known = by_directory.or_else(by_address).map(|broker| broker.broker);
    let is_unused = |id: &NodeId| state.broker(*id).is_none() && state.plan().removed.values().all(|old| old != id);
    let free = || (1..).map(NodeId).find(is_unused).expect("not all ids are in use");
    candidate.wanted.or(known).unwrap_or_else(free)
}

/// Returns the changes that admit a candidate with an empty data directory as the broker `id`.
///
/// If this broker had another directory, it has lost its replicas, and also the votes that they
/// gave. All its replicas are therefore replaced by new ones.
pub(crate) fn admit(state: &ClusterState, id: NodeId, candidate: Candidate, ids: &mut ReplicaIds) -> Vec<Change> {
    if state.broker(id).is_some_and(|broker| broker.directory == Some(candidate.directory)) {
        return Vec::new();
    }
    let mut changes =
        vec![registered(BrokerRegistration::admitted(id, candidate.directory, candidate.address), ids.take())];
    // A rescue has already assigned new, unused replicas to this broker.
    if state.broker(id).is_some_and(|broker| broker.directory == Some(REVOKED)) {
        return changes;
    }
    for (partition, placed) in state.topics().flat_map(Topic::iter).filter(|(_, at)| at.replica_on(id).is_some()) {
        // With two replicas, the survivor has all committed entries and may continue alone.
        changes.extend(replace(partition, placed, |broker| broker == id, ids));
    }
    changes
}

/// Returns the changes that register a broker as it has started now. A broker that founds a cluster
/// alone begins it at its highest format level.
///
/// # Errors
/// The data directory of the broker was replaced by another one, or its release does not support
/// the format level of the cluster.
pub(crate) fn register(
    state: &ClusterState,
    broker: BrokerRegistration,
    ids: &mut ReplicaIds,
) -> Result<Vec<Change>, String> {
    if broker.directory.is_some_and(|directory| state.plan().removed.contains_key(&directory)) {
        return Err(decommissioned(broker.broker));
    }
    let before = state.broker(broker.broker);
    if before.is_some_and(|before| before.directory.is_some() && before.directory != broker.directory) {
        return Err(replaced_directory(broker.broker));
    }
    if state.nodes().len() == 0 {
        let level = features::begin_at(*broker.levels().end());
        return Ok([registered(broker, CONTROLLER_REPLICA)].into_iter().chain(level).collect());
    }
    features::check_broker(state.format_level(), &broker.levels())?;
    if before == Some(&broker) {
        return Ok(Vec::new());
    }
    let replica = state.controller_replica(broker.broker).unwrap_or_else(|| ids.take());
    Ok(vec![registered(broker, replica)])
}

/// The end of [`decommissioned`]. Brokers send refusals as text, and recognize this one by it.
pub(crate) const DECOMMISSIONED: &str =
    "was decommissioned: to add this machine again, start it with an empty data directory";

/// Returns the message for a broker that has left the cluster.
pub(crate) fn decommissioned(broker: NodeId) -> String {
    format!("broker {broker} {DECOMMISSIONED}")
}

/// Returns the message for a broker that starts with a data directory that was replaced.
pub(crate) fn replaced_directory(broker: NodeId) -> String {
    format!(
        "the cluster has replaced this data directory of broker {broker}: start the broker with its newer directory, or \
         with an empty one"
    )
}

/// Returns the changes that add replicas to the broker's own topics, if they were created with
/// fewer than they should have.
pub(crate) fn grow_internal_topics(state: &ClusterState, ids: &mut ReplicaIds) -> Vec<Change> {
    let (spread, mut changes) = (Spread::new(state, &[]), Vec::new());
    for topic in state.topics().filter(|topic| topic.is_internal()) {
        let factor = usize::from(topic.factor()).min(state.staying().count());
        let is_free = |id| !state.plan().moves.contains_key(&id) && !state.plan().pinned.contains(&id);
        for (turn, (id, placed)) in
            topic.iter().enumerate().filter(|(_, (id, at))| at.replicas.len() < factor && is_free(*id))
        {
            let brokers = spread.choose(turn, factor, &placed.brokers().collect::<Vec<_>>());
            changes.push(topics::place_replicas(id, placed, &brokers, ids));
        }
    }
    changes
}

/// Returns the changes that replace one replica by an empty one on the same broker, unless this has
/// happened already.
pub(crate) fn renew(
    state: &ClusterState,
    partition: TopicIdPartition,
    lost: ReplicaId,
    ids: &mut ReplicaIds,
) -> Vec<Change> {
    let placed = state.partition(partition).filter(|placed| placed.replicas.iter().any(|replica| replica.id == lost));
    placed.map_or_else(Vec::new, |placed| {
        replace(partition, placed, |broker| placed.replica_on(broker) == Some(lost), ids)
    })
}

/// Returns the changes that let a partition continue with the replica on `survivor`, and replace
/// all others by empty ones.
pub(crate) fn recover(
    state: &ClusterState,
    partition: TopicIdPartition,
    survivor: NodeId,
    ids: &mut ReplicaIds,
) -> Result<Vec<Change>, TopicRefusal> {
    let placed = state.partition(partition).ok_or(TopicRefusal::UnknownTopicId)?;
    if placed.replica_on(survivor).is_none() {
        return Err(TopicRefusal::InvalidAssignment(format!("broker {survivor} has no replica of the partition")));
    }
    Ok(replace(partition, placed, |broker| broker != survivor, ids))
}

/// Returns the changes that let the cluster continue with the data of one broker. All other brokers
/// must return with empty data directories.
pub(crate) fn keep_only(state: &ClusterState, survivor: NodeId, ids: &mut ReplicaIds) -> Vec<Change> {
    let revoke = |broker: &BrokerRegistration| {
        registered(BrokerRegistration { directory: Some(REVOKED), ..broker.clone() }, ids.take())
    };
    let mut changes: Vec<Change> = state.brokers().filter(|broker| broker.broker != survivor).map(revoke).collect();
    changes.extend(topics::reserve_producer_ids(state, PRODUCER_IDS_SKIPPED).1);
    for (partition, placed) in state.topics().flat_map(Topic::iter) {
        changes.extend(replace(partition, placed, |broker| broker != survivor, ids));
    }
    changes
}

/// Returns the changes that let a partition begin again without records.
pub(crate) fn empty(
    partition: TopicIdPartition,
    placed: &PartitionState,
    ids: &mut ReplicaIds,
) -> Result<Vec<Change>, TopicRefusal> {
    if placed.refoundings >= REFOUNDINGS_MAX {
        return Err(TopicRefusal::InvalidRequest("the partition was emptied too often".to_owned()));
    }
    Ok(replace(partition, placed, |_| true, ids))
}

/// Returns the changes that replace the replicas on lost brokers by empty ones. If at most one
/// replica is left, no majority can add the new ones, so the partition is refounded.
fn replace(
    at: TopicIdPartition,
    placed: &PartitionState,
    is_lost: impl Fn(NodeId) -> bool,
    ids: &mut ReplicaIds,
) -> Vec<Change> {
    let renewed = |replica: &PlacedReplica| {
        if is_lost(replica.broker) { PlacedReplica { id: ids.take(), ..*replica } } else { *replica }
    };
    let replicas: Vec<PlacedReplica> = placed.replicas.iter().map(renewed).collect();
    let survivors: Vec<PlacedReplica> = replicas.iter().copied().filter(|replica| !is_lost(replica.broker)).collect();
    let (topic, partition) = (at.topic.0, at.partition.0);
    let founder = StoredReplica::from(*survivors.first().unwrap_or(&replicas[0]));
    let mut changes =
        vec![Change::ReplicasChanged { topic, partition, replicas: replicas.into_iter().map(Into::into).collect() }];
    if survivors.len() <= 1 && placed.refoundings < REFOUNDINGS_MAX {
        changes.push(Change::PartitionRefounded { topic, partition, founder });
    }
    changes
}

#[cfg(test)]
mod tests {
    use ailurus_model::{Index, TopicId};
    use ailurus_settings::BrokerSettings;

    use super::*;
    use crate::controller::command::{Command, Reply, decide};
    use crate::controller::topics::NewTopic;
    use crate::metadata::brokers::Address;

    fn run(state: &mut ClusterState, command: Command) -> Reply {
        let index = Index(state.revision().0 as i64 + 1);
        decide(state, command, &BrokerSettings::default(), &[], index, &mut || TopicId(index.0 as u128)).0
    }

    fn address(host: &str) -> Address {
        Address { host: host.into(), port: 1 }
    }

    /// Admits and registers a broker that asks for no id. Returns its id.
    fn join(state: &mut ClusterState, host: &str, directory: u128) -> i32 {
        let (directory, address) = (DirectoryId(directory), address(host));
        let reply = run(state, Command::Admit(Candidate { wanted: None, directory, address: address.clone() }));
        let Reply::Admitted { broker, .. } = reply else { panic!("{reply:?}") };
        assert_eq!(
            run(state, Command::RegisterBroker(BrokerRegistration::admitted(broker, directory, address))),
            Reply::Done
        );
        broker.0
    }

    /// Returns a cluster of three brokers with the topics "1", "2" and "3", each with that many
    /// replicas.
    fn three() -> ClusterState {
        let mut state = ClusterState::default();
        assert_eq!(
            [("a", 1), ("b", 2), ("c", 3)].map(|(host, directory)| join(&mut state, host, directory)),
            [1, 2, 3]
        );
        for factor in 1..=3 {
            let topic = NewTopic {
                name: factor.to_string(),
                assignments: vec![(0, (1..=factor).collect())],
                ..NewTopic::default()
            };
            run(&mut state, Command::CreateTopics(vec![topic]));
        }
        state
    }

    fn placed<'a>(state: &'a ClusterState, topic: &str) -> &'a PartitionState {
        &state.topic(topic).unwrap().partitions[0]
    }

    #[test]
    fn a_broker_with_an_empty_directory_gets_its_id_and_new_replicas() {
        let (before, mut state) = (three(), three());
        assert_eq!((join(&mut state, "a", 1), &state), (1, &before), "a repeated admission changes nothing");
        assert_eq!(join(&mut state, "a", 9), 1);
        assert!(state.controller_replica(NodeId(1)) > before.controller_replica(NodeId(1)));
        for topic in ["1", "2", "3"] {
            assert!(placed(&state, topic).replicas[0].id > placed(&before, topic).replicas[0].id);
            assert_eq!(placed(&state, topic).replicas[1..], placed(&before, topic).replicas[1..]);
        }
        assert_eq!(placed(&state, "1").founders(), placed(&state, "1").replicas);
        assert_eq!(placed(&state, "2").founders(), &placed(&before, "2").replicas[1..]);
        assert_eq!(placed(&state, "3").founders(), placed(&before, "3").replicas);
        assert_eq!(["1", "2", "3"].map(|topic| placed(&state, topic).refoundings), [1, 1, 0]);
        let old = BrokerRegistration::admitted(NodeId(1), DirectoryId(1), address("a"));
        assert!(matches!(run(&mut state, Command::RegisterBroker(old)), Reply::Refused(_)));
    }

    #[test]
    fn the_last_broker_refounds_its_partitions_and_locks_the_others_out() {
        let (before, mut state) = (three(), three());
        run(&mut state, Command::KeepOnly(NodeId(3)));
        assert_eq!(placed(&state, "3").founders(), &placed(&before, "3").replicas[2..]);
        let old = before.broker(NodeId(1)).unwrap().clone();
        assert!(matches!(run(&mut state, Command::RegisterBroker(old)), Reply::Refused(_)));
        let rescued = placed(&state, "2").clone();
        join(&mut state, "a", 9);
        assert_eq!(*placed(&state, "2"), rescued, "the founder of a partition without a survivor stays");
    }

    #[test]
    fn internal_topics_gain_replicas_when_brokers_join() {
        let mut state = ClusterState::default();
        join(&mut state, "a", 1);
        let name = crate::OFFSETS_TOPIC;
        let topic = NewTopic {
            name: name.into(),
            replication_factor: Some(3),
            allows_fewer_replicas: true,
            ..NewTopic::default()
        };
        run(&mut state, Command::CreateTopics(vec![topic]));
        for (host, directory, replicas) in [("b", 2, 2), ("c", 3, 3), ("d", 4, 3)] {
            join(&mut state, host, directory);
            assert_eq!((placed(&state, name).replicas.len(), placed(&state, name).founders().len()), (replicas, 1));
        }
    }
}
