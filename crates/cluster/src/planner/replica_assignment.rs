//! Chooses the brokers for the replicas of new partitions. Pure.
//!
//! Preferred leaders take turns over all brokers. The second replicas of one broker's partitions
//! take turns over the other brokers, so that its leaderships are spread evenly when it fails. The
//! replicas of a partition are in as many racks as possible.

use ailurus_model::{NodeId, PartitionId, TopicId, TopicIdPartition};

use crate::metadata::moves::BrokerMode;
use crate::metadata::state::{ClusterState, Topic};
use crate::planner::{self, Absence, BalancePolicy, BrokerFacts, Facts, Fitness, PartitionFacts, PlannedTopic};

/// The brokers among which replicas are spread.
pub(crate) struct Spread<'a> {
    /// Brokers that can be reached, with their racks.
    reachable: Vec<(NodeId, Option<&'a str>)>,
    /// Unreachable and drained brokers. They get a replica only if there are too few others.
    unreachable: Vec<NodeId>,
}

impl<'a> Spread<'a> {
    pub(crate) fn new(state: &'a ClusterState, unreachable: &[NodeId]) -> Self {
        let (unreachable, reachable): (Vec<_>, Vec<_>) =
            state.staying().partition(|node| unreachable.contains(node) || state.plan().modes.contains_key(node));
        let with_rack = |node| (node, state.broker(node).and_then(|broker| broker.rack.as_deref()));
        Spread { reachable: reachable.into_iter().map(with_rack).collect(), unreachable }
    }

    /// Returns up to `factor` brokers for the partition whose `turn` it is, among them all of
    /// `kept`. The first one is the preferred leader.
    pub(crate) fn choose(&self, turn: usize, factor: usize, kept: &[NodeId]) -> Vec<NodeId> {
        let order = in_turn(self.reachable.clone(), turn);
        let mut chosen = kept.to_vec();
        while chosen.len() < factor {
            let in_rack = |rack| order.iter().filter(|(node, of)| *of == rack && chosen.contains(node)).count();
            let free = order.iter().filter(|(node, _)| !chosen.contains(node));
            let best = free.min_by_key(|(_, rack)| rack.map_or(0, |_| in_rack(*rack))).map(|(node, _)| node);
            let Some(next) = best.or(self.unreachable.iter().find(|node| !chosen.contains(node))) else { break };
            chosen.push(*next);
        }
        if chosen.iter().any(|node| self.unreachable.contains(node)) {
            // A broker that is down leads its share when it returns.
            chosen.sort_unstable();
            return in_turn(chosen, turn);
        }
        chosen.sort_by_key(|chosen| order.iter().position(|(node, _)| node == chosen));
        chosen
    }
}

/// Lets the planner correct the brokers of new partitions of `topic`, so that it need not move
/// partitions afterwards. [`Spread::choose`] ignores the sizes of the brokers and their existing
/// partitions.
pub(crate) fn even_out(state: &ClusterState, topic: Option<&Topic>, new: &mut [Vec<NodeId>]) {
    let shards = &state.plan().shards;
    let are_counted = state.nodes().all(|broker| shards.contains_key(&broker));
    let old = || topic.into_iter().flat_map(Topic::iter);
    // The planner counts the topic's existing partitions itself. Its totals exclude the partitions
    // of the coordinators' topics.
    let internal = [crate::OFFSETS_TOPIC, crate::TRANSACTIONS_TOPIC].map(|name| state.topic(name));
    let uncounted = || old().chain(internal.into_iter().flatten().flat_map(Topic::iter));
    let broker = |id: NodeId| BrokerFacts {
        id,
        rack: state.broker(id).and_then(|broker| broker.rack.clone()),
        fitness: match state.plan().modes.get(&id) {
            Some(BrokerMode::Decommissioning) => Fitness::Leaving,
            Some(BrokerMode::Drained) => Fitness::Away(Absence::Drained),
            None => Fitness::Fit,
        },
        shards: if are_counted { shards[&id] } else { 1 },
        other_replicas: (state.replicas_count(id) - uncounted().filter_map(|(_, it)| it.replica_on(id)).count()) as u64,
        other_leaders: (state.leaders_count(id) - uncounted().filter(|(_, it)| it.replicas[0].broker == id).count())
            as u64,
        ..BrokerFacts::default()
    };
    let fixed = old().map(|(id, placed)| {
        let target = state.target(id, placed).iter().map(|replica| replica.broker).collect();
        PartitionFacts { is_pinned: true, ..PartitionFacts::new(id, 0, target) }
    });
    let id = |number| TopicIdPartition { topic: TopicId::NONE, partition: PartitionId(number) };
    let free = (0..).zip(&*new).map(|(number, brokers)| PartitionFacts::new(id(number), 0, brokers.clone()));
    let facts = Facts {
        brokers: state.nodes().map(broker).collect(),
        topics: vec![PlannedTopic::default()],
        partitions: fixed.chain(free).collect(),
        policy: BalancePolicy { disk_percent_max: 100, ..BalancePolicy::default() },
    };
    for step in planner::propose(&facts).steps.into_iter().filter(|step| step.partition.topic == TopicId::NONE) {
        new[step.partition.partition.0 as usize] = step.target;
    }
}

/// Rotates all brokers by `turn`, and the followers once per full cycle.
fn in_turn<T>(mut brokers: Vec<T>, turn: usize) -> Vec<T> {
    let count = brokers.len();
    if count > 1 {
        brokers.rotate_left(turn % count);
        brokers[1..].rotate_left(turn / count % (count - 1));
    }
    brokers
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the brokers of the first `count` partitions. Broker N is in `racks[N - 1]`.
    fn chosen(racks: &[Option<&str>], unreachable: &[i32], count: usize, factor: usize, kept: &[NodeId]) -> String {
        let reachable = (1..).map(NodeId).zip(racks.iter().copied()).collect();
        let spread = Spread { reachable, unreachable: unreachable.iter().copied().map(NodeId).collect() };
        let digits = |turn| spread.choose(turn, factor, kept).iter().map(ToString::to_string).collect::<String>();
        (0..count).map(digits).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn leaders_and_their_successors_take_turns() {
        assert_eq!(chosen(&[None; 3], &[], 6, 3, &[]), "123 231 312 132 213 321");
    }

    #[test]
    fn replicas_are_in_different_racks() {
        assert_eq!(chosen(&[Some("a"), Some("a"), Some("b"), Some("b")], &[], 4, 2, &[]), "13 23 31 41");
    }

    #[test]
    fn an_unreachable_broker_is_the_last_choice() {
        assert_eq!(chosen(&[None; 2], &[3], 3, 2, &[]), "12 21 12");
        assert_eq!(chosen(&[None; 2], &[3], 3, 3, &[]), "123 231 312");
    }

    #[test]
    fn a_partition_that_grows_keeps_its_replica_and_may_get_another_leader() {
        assert_eq!(chosen(&[None; 3], &[], 3, 3, &[NodeId(1)]), "123 231 312");
    }
}
