//! The leaders of partitions, as one shard knows them from reports.
//!
//! A report names the replica that leads and its term. Leadership may be withdrawn and reported
//! again. Reports and deltas travel through different queues, so a report may overtake the delta
//! that places its replica. Such a report is kept until the delta has been applied.
//!
//! Invariants: a known leader is a replica of the current state, and of two reports about one
//! partition the one with the higher term counts.

use ailurus_base::HashMap;
use ailurus_model::{NodeId, ReplicaId, Revision, Term, TopicIdPartition};

use crate::state::ClusterState;

/// A report that a replica leads its partition, or that it no longer does.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderReport {
    pub(crate) partition: TopicIdPartition,
    pub(crate) replica: ReplicaId,
    pub(crate) term: Term,
    /// False to withdraw the leadership.
    pub(crate) leads: bool,
    /// Revision of the sender's state. This state contains the replica.
    pub(crate) revision: Revision,
}

/// The latest known leader of a partition.
#[derive(Clone, Copy)]
struct Leader {
    broker: NodeId,
    replica: ReplicaId,
    term: Term,
    /// False after a withdrawal. The term is still needed to recognize late reports.
    leads: bool,
}

/// The known leaders.
#[derive(Default)]
pub(crate) struct Leaders {
    known: HashMap<TopicIdPartition, Leader>,
    /// Reports about replicas that this shard has not learned of yet.
    early: Vec<LeaderReport>,
}

impl Leaders {
    /// Returns the broker that leads `partition`, and its term.
    pub(crate) fn get(&self, partition: TopicIdPartition) -> Option<(NodeId, Term)> {
        self.known.get(&partition).filter(|leader| leader.leads).map(|leader| (leader.broker, leader.term))
    }

    /// Processes a report. `state` is the current state of this shard.
    pub(crate) fn note(&mut self, state: &ClusterState, report: LeaderReport) {
        let LeaderReport { partition, replica, term, leads, revision } = report;
        let Some(broker) = broker_of(state, partition, replica) else {
            if revision > state.revision() {
                self.early.push(report);
            }
            // Otherwise the report is late: the replica has been removed since.
            return;
        };
        let known = self.known.get(&partition);
        if leads && known.is_none_or(|known| known.term <= term) {
            self.known.insert(partition, Leader { broker, replica, term, leads });
        } else if !leads && known.is_some_and(|known| known.replica == replica && known.term <= term) {
            self.known.entry(partition).and_modify(|known| known.leads = false);
        }
    }

    /// Follows a change of `state` that changed or deleted the partitions `touched`.
    pub(crate) fn state_changed(&mut self, state: &ClusterState, touched: &[TopicIdPartition]) {
        for partition in touched {
            let is_placed = |leader: &Leader| broker_of(state, *partition, leader.replica).is_some();
            if self.known.get(partition).is_some_and(|leader| !is_placed(leader)) {
                self.known.remove(partition);
            }
        }
        for report in std::mem::take(&mut self.early) {
            self.note(state, report);
        }
    }
}

/// Returns the broker that holds `replica`, if it is a replica of `partition`.
fn broker_of(state: &ClusterState, partition: TopicIdPartition, replica: ReplicaId) -> Option<NodeId> {
    let replicas = &state.partition(partition)?.replicas;
    replicas.iter().find(|placed| placed.id == replica).map(|placed| placed.broker)
}

#[cfg(test)]
mod tests {
    use ailurus_model::{PartitionId, TopicId};

    use super::*;
    use crate::change::{Change, Delta, StoredReplica};

    const PARTITION: TopicIdPartition = TopicIdPartition { topic: TopicId(7), partition: PartitionId(0) };

    /// A state and the leaders that follow it. The partition has its replicas from the second delta
    /// on.
    struct Shard {
        state: ClusterState,
        leaders: Leaders,
    }

    impl Shard {
        fn new() -> Self {
            let mut shard = Shard { state: ClusterState::default(), leaders: Leaders::default() };
            shard.apply(Change::TopicCreated { id: 7, name: "a".into(), replication_factor: None, configs: vec![] });
            shard
        }

        fn apply(&mut self, change: Change) {
            self.state.apply(&Delta { changes: vec![change] });
            self.leaders.state_changed(&self.state, &[PARTITION]);
        }

        fn create(&mut self) {
            self.apply(Change::PartitionCreated { topic: 7, partition: 0, replicas: vec![on(1, 16), on(2, 17)] });
        }

        /// Processes a report from a shard that has applied two deltas. Returns the leader.
        fn note(&mut self, replica: u64, term: i32, leads: bool) -> Option<(i32, i32)> {
            let (replica, term, revision) = (ReplicaId(replica), Term(term), Revision(2));
            self.leaders.note(&self.state, LeaderReport { partition: PARTITION, replica, term, leads, revision });
            self.leader()
        }

        fn leader(&self) -> Option<(i32, i32)> {
            self.leaders.get(PARTITION).map(|(broker, term)| (broker.0, term.0))
        }
    }

    fn on(broker: i32, id: u64) -> StoredReplica {
        StoredReplica { broker, id }
    }

    #[test]
    fn a_leader_is_withdrawn_and_replaced() {
        let mut shard = Shard::new();
        shard.create();
        assert_eq!(shard.note(16, 3, true), Some((1, 3)));
        assert_eq!(shard.note(16, 3, false), None);
        assert_eq!(shard.note(17, 4, true), Some((2, 4)));
        assert_eq!(shard.note(16, 3, true), Some((2, 4)), "a late report");
        assert_eq!(shard.note(16, 3, false), Some((2, 4)), "it withdraws an older term");
        assert_eq!(shard.note(16, 5, true), Some((1, 5)));
    }

    #[test]
    fn a_late_report_does_not_replace_a_withdrawn_leader() {
        let mut shard = Shard::new();
        shard.create();
        assert_eq!(shard.note(17, 4, true), Some((2, 4)));
        assert_eq!(shard.note(17, 4, false), None);
        assert_eq!(shard.note(16, 3, true), None);
    }

    #[test]
    fn reports_may_overtake_the_delta_that_places_their_replica() {
        let mut shard = Shard::new();
        assert_eq!(shard.note(16, 3, true), None);
        assert_eq!(shard.note(16, 3, false), None);
        assert_eq!(shard.note(17, 4, true), None);
        shard.create();
        assert_eq!(shard.leader(), Some((2, 4)));
    }

    #[test]
    fn a_removed_replica_does_not_lead() {
        let mut shard = Shard::new();
        shard.create();
        assert_eq!(shard.note(16, 3, true), Some((1, 3)));
        shard.apply(Change::ReplicasChanged { topic: 7, partition: 0, replicas: vec![on(1, 18)] });
        assert_eq!(shard.leader(), None);
        assert_eq!(shard.note(16, 9, true), None, "a late report");
        assert_eq!(shard.note(18, 1, true), Some((1, 1)), "a new replica begins with its own terms");
    }
}
