//! The actual state of brokers and partitions, as one shard knows it from reports. It is not stored
//! anywhere, and may be out of date.
//!
//! The shard that owns a replica reports it when it is opened, when it begins or ceases to lead,
//! and when its in-sync replicas change. The reports about one replica arrive in order. A report
//! may overtake the delta that places its replica, and is then kept until the delta is applied.
//!
//! Invariants: a known leader is a replica of the current state, and the epoch of a partition never
//! decreases.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use ailurus_base::HashMap;
use ailurus_model::{NodeId, Offset, ReplicaId, ShardId, Term, TopicIdPartition};
use ailurus_rt::Instant;
use serde::{Deserialize, Serialize};

use crate::metadata::state::ClusterState;

/// Number of reports whose partitions are remembered in their order. Only a broker that is further
/// behind causes a search of all partitions.
const RECENT_MAX: usize = 4096;

/// The operating state of a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Presence {
    /// The broker opens its replicas, and does not accept clients yet.
    Starting,
    /// The broker serves clients.
    Serving,
    /// The broker serves clients, but has no disk space for their records.
    DiskFull,
    /// The broker hands its leaderships over and ends.
    Stopping,
    /// The broker does not answer this broker.
    Unreachable,
}

impl fmt::Display for Presence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Presence::Starting => "starting",
            Presence::Serving => "serving",
            Presence::DiskFull => "out of disk space",
            Presence::Stopping => "stopping",
            Presence::Unreachable => "unreachable",
        })
    }
}

/// The presence of a broker, and when this broker first saw it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BrokerStatus {
    /// What the broker is doing.
    pub presence: Presence,
    /// Since when.
    pub since: Instant,
}

/// The state of one replica, as its owner reports it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct OwnerReport {
    pub(crate) partition: TopicIdPartition,
    pub(crate) broker: NodeId,
    pub(crate) replica: ReplicaId,
    /// The shard on which the replica is open. `None` if the replica is offline.
    pub(crate) shard: Option<ShardId>,
    pub(crate) leads: Option<Leadership>,
    /// The log start offset of a follower. Each replica applies retention by itself.
    pub(crate) start: Option<Offset>,
}

/// The state of a replica that leads.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Leadership {
    pub(crate) term: Term,
    /// The brokers whose replicas vote and are in sync, including the leader's.
    pub(crate) in_sync: Vec<NodeId>,
}

/// The actual state of one partition.
#[derive(Debug)]
pub struct PartitionStatus {
    /// The latest report of each replica, with the version of [`Statuses`] that it has led to.
    reports: Vec<(u64, OwnerReport)>,
    /// The place of the leader in `reports`.
    leader: Option<usize>,
    epoch: Term,
    since: Instant,
}

impl PartitionStatus {
    /// Returns the broker that leads, and its term.
    pub fn leader(&self) -> Option<(NodeId, Term)> {
        self.leader.map(|place| (self.reports[place].1.broker, self.epoch))
    }

    /// Returns the term of the latest known leader.
    pub fn epoch(&self) -> Term {
        self.epoch
    }

    /// Returns the brokers whose replicas vote and keep up with the leader. Empty without a leader.
    pub fn in_sync(&self) -> &[NodeId] {
        let leads = self.leader.and_then(|place| self.reports[place].1.leads.as_ref());
        leads.map_or(&[], |leads| &leads.in_sync)
    }

    /// Returns the shard of `broker` on which the replica is open. Returns `None` if the replica is
    /// not open, or if the broker is unreachable.
    pub fn shard_on(&self, broker: NodeId) -> Option<ShardId> {
        self.reports.iter().find(|(_, report)| report.broker == broker)?.1.shard
    }

    /// Returns whether the follower on `broker` has deleted the record at `offset`.
    pub fn has_deleted(&self, broker: NodeId, offset: Offset) -> bool {
        self.reports.iter().any(|(_, report)| report.broker == broker && report.start > Some(offset))
    }

    /// Returns when the number of in-sync replicas last changed, as this broker has seen it.
    pub fn since(&self) -> Instant {
        self.since
    }

    /// Changes the reports, drops those of removed replicas, and finds the leader again.
    fn update(&mut self, state: &ClusterState, now: Instant, change: impl FnOnce(&mut Vec<(u64, OwnerReport)>)) {
        let in_sync_before = self.in_sync().len();
        change(&mut self.reports);
        let is_placed = |report: &OwnerReport| {
            state.partition(report.partition).and_then(|placed| placed.replica_on(report.broker))
                == Some(report.replica)
        };
        self.reports.retain(|(_, report)| is_placed(report) || report.replica > state.last_replica());
        self.leader = None;
        for (place, (_, report)) in self.reports.iter().enumerate() {
            if let Some(leads) = report.leads.as_ref().filter(|leads| leads.term >= self.epoch && is_placed(report)) {
                (self.leader, self.epoch) = (Some(place), leads.term);
            }
        }
        if self.in_sync().len() != in_sync_before {
            self.since = now;
        }
    }
}

/// The actual state of all brokers and partitions.
#[derive(Default)]
pub(crate) struct Statuses {
    partitions: HashMap<TopicIdPartition, PartitionStatus>,
    brokers: BTreeMap<NodeId, BrokerStatus>,
    /// Number of reports so far.
    version: u64,
    /// For each broker, the version after its latest report.
    versions: BTreeMap<NodeId, u64>,
    /// The partitions of the latest reports. The last one has led to `version`.
    recent: VecDeque<TopicIdPartition>,
}

impl Statuses {
    pub(crate) fn partition(&self, partition: TopicIdPartition) -> Option<&PartitionStatus> {
        self.partitions.get(&partition)
    }

    pub(crate) fn broker(&self, broker: NodeId) -> Option<BrokerStatus> {
        self.brokers.get(&broker).copied()
    }

    pub(crate) fn brokers(&self) -> impl Iterator<Item = BrokerStatus> {
        self.brokers.values().copied()
    }

    /// Returns when the presence of any broker last changed.
    pub(crate) fn presence_changed_at(&self) -> Instant {
        self.brokers().map(|status| status.since).max().unwrap_or(Instant::ZERO)
    }

    /// Records what a broker is doing.
    pub(crate) fn set_presence(&mut self, broker: NodeId, presence: Presence, now: Instant) {
        if self.broker(broker).is_none_or(|before| before.presence != presence) {
            self.brokers.insert(broker, BrokerStatus { presence, since: now });
        }
    }

    /// Processes a report. `state` is the current state of this shard.
    pub(crate) fn note(&mut self, state: &ClusterState, report: OwnerReport, now: Instant) {
        self.version += 1;
        self.versions.insert(report.broker, self.version);
        let (partition, version) = (report.partition, self.version);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(partition);
        let new = || PartitionStatus { reports: Vec::new(), leader: None, epoch: Term(0), since: now };
        self.partitions.entry(partition).or_insert_with(new).update(state, now, |reports| {
            reports.retain(|(_, older)| older.replica != report.replica);
            reports.reserve_exact(1);
            reports.push((version, report));
        });
        self.remove_if_deleted(state, partition);
    }

    /// Forgets all reports of a broker.
    pub(crate) fn forget(&mut self, state: &ClusterState, broker: NodeId, now: Instant) {
        for status in self.partitions.values_mut() {
            status.update(state, now, |reports| reports.retain(|(_, report)| report.broker != broker));
        }
    }

    /// Follows a change of `state` that created, changed or deleted the partitions `touched`.
    pub(crate) fn state_changed(&mut self, state: &ClusterState, touched: &[TopicIdPartition], now: Instant) {
        self.brokers.retain(|broker, _| state.broker(*broker).is_some());
        for partition in touched {
            self.partitions.entry(*partition).and_modify(|status| status.update(state, now, |_| ()));
            self.remove_if_deleted(state, *partition);
        }
    }

    fn remove_if_deleted(&mut self, state: &ClusterState, partition: TopicIdPartition) {
        if self.partition(partition).is_some_and(|status| status.reports.is_empty())
            && state.partition(partition).is_none()
        {
            self.partitions.remove(&partition);
        }
    }

    /// Returns the version after the latest report of `broker`.
    pub(crate) fn version_of(&self, broker: NodeId) -> u64 {
        self.versions.get(&broker).copied().unwrap_or(0)
    }

    /// Returns the oldest reports of `broker` after `version`, at most `count_max`, and the version
    /// from which to continue.
    pub(crate) fn reports_since(&self, broker: NodeId, version: u64, count_max: usize) -> (Vec<OwnerReport>, u64) {
        if self.version_of(broker) == version {
            return (Vec::new(), version);
        }
        let all = self.reported_since(version).into_iter().flat_map(|status| &status.reports);
        let mut newer: Vec<_> = all.filter(|(of, report)| *of > version && report.broker == broker).collect();
        newer.sort_unstable_by_key(|(version, _)| *version);
        newer.dedup_by_key(|(version, _)| *version);
        let next = newer.get(count_max).map_or(self.version_of(broker), |(left_out, _)| left_out - 1);
        (newer.into_iter().take(count_max).map(|(_, report)| report.clone()).collect(), next)
    }

    /// Returns at least the partitions that have a report after `version`, some more than once.
    fn reported_since(&self, version: u64) -> Vec<&PartitionStatus> {
        match usize::try_from(self.version.saturating_sub(version)) {
            Ok(count) if count <= self.recent.len() => {
                self.recent.iter().rev().take(count).filter_map(|partition| self.partition(*partition)).collect()
            }
            _ => self.partitions.values().collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{PartitionId, TopicId};

    use super::*;
    use crate::metadata::change::{Change, Delta, StoredReplica};

    const AT: TopicIdPartition = TopicIdPartition { topic: TopicId(9), partition: PartitionId(0) };

    #[derive(Default)]
    struct Shard {
        state: ClusterState,
        statuses: Statuses,
    }

    impl Shard {
        fn apply(&mut self, changes: Vec<Change>) -> Option<(i32, i32)> {
            self.state.apply(&Delta { changes });
            self.statuses.state_changed(&self.state, &[AT], Instant::ZERO);
            self.leader()
        }

        /// Creates the partition, with replica 1 on broker 1 and replica 2 on broker 2.
        fn create(&mut self) -> Option<(i32, i32)> {
            let replicas = vec![StoredReplica { broker: 1, id: 1 }, StoredReplica { broker: 2, id: 2 }];
            let topic = Change::TopicCreated { id: 9, name: "t".into(), replication_factor: None, configs: vec![] };
            self.apply(vec![topic, Change::PartitionCreated { topic: 9, partition: 0, replicas }])
        }

        fn note(&mut self, broker: i32, leads_in: Option<i32>) -> Option<(i32, i32)> {
            let leads = leads_in.map(|term| Leadership { term: Term(term), in_sync: vec![NodeId(broker)] });
            let (broker, replica) = (NodeId(broker), ReplicaId(broker as u64));
            let report = OwnerReport { partition: AT, broker, replica, shard: Some(ShardId(0)), leads, start: None };
            self.statuses.note(&self.state, report, Instant::ZERO);
            self.leader()
        }

        fn leader(&self) -> Option<(i32, i32)> {
            self.statuses.partition(AT)?.leader().map(|(broker, term)| (broker.0, term.0))
        }
    }

    #[test]
    fn the_leader_of_the_latest_term_counts_even_after_it_has_withdrawn() {
        let mut shard = Shard::default();
        shard.create();
        assert_eq!(shard.note(2, Some(4)), Some((2, 4)));
        assert_eq!(shard.note(1, Some(3)), Some((2, 4)));
        assert_eq!(shard.note(2, None), None);
        assert_eq!(shard.note(1, Some(5)), Some((1, 5)));
        shard.statuses.forget(&shard.state, NodeId(1), Instant::ZERO);
        assert_eq!(shard.leader(), None);
    }

    #[test]
    fn an_early_report_waits_for_its_delta_and_a_late_one_is_dropped() {
        let mut shard = Shard::default();
        assert_eq!(shard.note(1, Some(1)), None);
        assert_eq!(shard.create(), Some((1, 1)));
        assert_eq!(shard.apply(vec![Change::TopicDeleted { id: 9 }]), None);
        assert_eq!(shard.note(1, Some(2)), None);
        assert!(shard.statuses.partitions.is_empty());
    }

    #[test]
    fn a_broker_that_keeps_up_costs_only_the_new_reports() {
        let (mut shard, count) = (Shard::default(), RECENT_MAX as u64 + 10);
        for number in 1..=count {
            let partition = TopicIdPartition { partition: PartitionId(number as i32), ..AT };
            let (broker, replica) = (NodeId(1), ReplicaId(number));
            let report = OwnerReport { partition, broker, replica, shard: None, leads: None, start: None };
            shard.statuses.note(&shard.state, report, Instant::ZERO);
        }
        assert_eq!(shard.statuses.reported_since(count - 3).len(), 3);
        for version in [0, 9, 10, 11, count - 3] {
            let (reports, next) = shard.statuses.reports_since(NodeId(1), version, 2);
            let replicas: Vec<_> = reports.iter().map(|report| report.replica.0).collect();
            assert_eq!((replicas, next), (vec![version + 1, version + 2], version + 2));
        }
    }

    #[test]
    fn reports_are_passed_on_once() {
        let mut shard = Shard::default();
        shard.create();
        for broker in [1, 1, 2] {
            shard.note(broker, None);
        }
        let since = |version, count_max| {
            let (reports, next) = shard.statuses.reports_since(NodeId(1), version, count_max);
            (reports.len(), next)
        };
        assert_eq!([since(0, 9), since(2, 9), since(0, 0)], [(1, 2), (0, 2), (0, 1)]);
    }
}
