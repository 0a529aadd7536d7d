//! Judges the cluster as one broker sees it: what is wrong, whether this broker can be restarted,
//! and whether a partition needs a recovery. Pure; [`survey`] collects the facts. [`delays`] finds
//! the steady causes of slow requests.

pub(crate) mod delay_reports;
pub mod delays;
pub mod survey;

use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{NodeId, TopicIdPartition};

use crate::health::delays::{DelayAges, DelayReport, SlowPart};
use crate::metadata::moves::BrokerMode;
use crate::peers::messages::ReplicaPosition;
use crate::shard::status::Presence;
use crate::upgrade::status::UpgradeStatus;

/// Maximum number of partitions that one finding names. Further partitions are only counted.
const NAMED_MAX: usize = 1000;

/// The cluster as one broker sees it.
#[derive(Clone, Debug)]
pub struct Health {
    /// The broker whose view this is.
    pub own: NodeId,
    /// What each broker is doing, and for how long.
    pub brokers: BTreeMap<NodeId, (Presence, Duration)>,
    /// The brokers that an operator has taken out of normal service.
    pub modes: BTreeMap<NodeId, BrokerMode>,
    /// The brokers to which this one cannot connect, each with a broker that reaches both.
    pub intermediaries: BTreeMap<NodeId, NodeId>,
    /// The controller, if there is one.
    pub controller: Option<NodeId>,
    /// The brokers that elect the controller.
    pub voters: Vec<NodeId>,
    /// All partitions.
    pub partitions: Vec<PartitionHealth>,
    /// The partitions that have recently lost all their replicas, each with the time since then.
    pub emptied: BTreeMap<TopicIdPartition, Duration>,
    /// The format level, and whether it can be raised.
    pub upgrade: UpgradeStatus,
    /// The steady delays that brokers report, each with the time for which they have done so.
    pub delays: BTreeMap<NodeId, (DelayReport, DelayAges)>,
}

/// One partition as a broker sees it.
#[derive(Clone, Debug)]
pub struct PartitionHealth {
    /// The partition.
    pub id: TopicIdPartition,
    /// The name of its topic.
    pub topic: Rc<str>,
    /// The replicas, beginning with the preferred leader.
    pub replicas: Vec<(NodeId, Condition)>,
    /// The topic's `min.insync.replicas`.
    pub in_sync_min: usize,
    /// Whether the partition continues from the object store if it loses all replicas.
    pub is_resumed: bool,
    /// The time since the number of in-sync replicas last changed, if any replica was reported.
    pub age: Option<Duration>,
}

/// The condition of one replica, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Condition {
    /// The replica leads.
    Leader,
    /// The replica keeps up with the leader.
    InSync,
    /// The replica is open, and is behind the leader or has none.
    Behind,
    /// The replica is behind, and its broker has no disk space.
    DiskFull,
    /// The broker starts, and has not opened the replica yet.
    Starting,
    /// The broker runs, but the replica is not open.
    Offline,
    /// The broker does not answer.
    Unreachable,
}

/// A problem or a risk, in words for an operator.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Diagnosis {
    /// False for a risk in a cluster that is healthy.
    pub is_problem: bool,
    /// The effect.
    pub what: String,
    /// The cause.
    pub why: String,
    /// What happens next, or what an operator must do.
    pub next: &'static str,
}

/// A diagnosis with all partitions to which it applies.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// The diagnosis.
    pub diagnosis: Diagnosis,
    /// The longest time for which it has applied, if this is known.
    pub age: Option<Duration>,
    /// The number of partitions. 0 in a finding about a broker or the controller.
    pub count: usize,
    /// The first of the partitions, as `TOPIC:NUMBER`.
    pub partitions: Vec<String>,
}

impl Diagnosis {
    /// Creates the diagnosis of a problem.
    pub fn problem(what: impl Into<String>, why: impl Into<String>, next: &'static str) -> Diagnosis {
        Diagnosis { is_problem: true, what: what.into(), why: why.into(), next }
    }

    /// Creates the diagnosis of a risk.
    pub fn risk(what: &str, why: &str, next: &'static str) -> Diagnosis {
        Diagnosis { is_problem: false, ..Diagnosis::problem(what, why, next) }
    }

    /// Returns a finding without partitions.
    pub fn finding(self, age: Option<Duration>) -> Finding {
        Finding { diagnosis: self, age, count: 0, partitions: Vec::new() }
    }
}

fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

impl Health {
    /// Returns the findings about brokers, the controller and partitions, in this order. See also
    /// [`Health::obstacles`].
    pub fn findings(&self) -> Vec<Finding> {
        let of_brokers = self.brokers.iter().filter_map(|(broker, (presence, age))| {
            Some(self.diagnose_broker(*broker, *presence)?.finding(Some(*age)))
        });
        let of_controller = self.diagnose_controller().map(|diagnosis| diagnosis.finding(None));
        let of_modes = self.modes.iter().map(|(broker, mode)| diagnose_mode(*broker, *mode).finding(None));
        let of_partitions = self.group(PartitionHealth::diagnose);
        let of_single = self.group(|partition| self.diagnose_single(partition));
        of_brokers
            .chain(of_modes)
            .chain(of_controller)
            .chain(self.diagnose_upgrade().map(|diagnosis| diagnosis.finding(None)))
            .chain(self.slow_parts())
            .chain(self.losses())
            .chain(of_partitions)
            .chain(of_single)
            .collect()
    }

    /// Returns the findings about decommissions that cannot end. `blocked` has the partitions that
    /// are unable to move, each with the broker that it must leave and the planner's reason.
    pub fn obstacles(&self, blocked: &BTreeMap<TopicIdPartition, (NodeId, String)>) -> Vec<Finding> {
        self.group(|partition| {
            let (broker, why) = blocked.get(&partition.id)?;
            let next = "the decommission continues when the cause is gone; `ailurus cluster resume` stops it";
            Some(Diagnosis::risk(&format!("the decommission of broker {broker} is blocked"), why, next))
        })
    }

    fn diagnose_upgrade(&self) -> Option<Diagnosis> {
        let UpgradeStatus { level, newest, obstacles, .. } = &self.upgrade;
        let (why, next) = match obstacles.len() {
            0 => (
                format!("all brokers support level {newest}, and the cluster is at level {level}"),
                "`ailurus cluster upgrade finalize` allows the new features, and ends the way back",
            ),
            old => (
                format!("brokers that do not support level {newest}: {old}"),
                "`ailurus cluster upgrade status` names them; upgrade them, or go back with the others",
            ),
        };
        let what = format!("the upgrade to format level {newest} is not finalized");
        self.upgrade.is_open().then(|| Diagnosis::risk(&what, &why, next))
    }

    fn slow_parts(&self) -> impl Iterator<Item = Finding> {
        let serves = |broker| matches!(self.brokers.get(&broker), Some((Presence::Serving, _)));
        let finding = |SlowPart { what, why, next, age }| Diagnosis::risk(&what, &why, next).finding(Some(age));
        delays::slow_parts(&self.delays, serves).into_iter().map(finding)
    }

    fn losses(&self) -> Vec<Finding> {
        let resumed = Diagnosis::risk(
            "a lost disk has left only the uploaded records",
            "no replica was left, so the log continues after its records in the object store, and later ones are lost",
            "check the offsets of consumers with `ailurus group describe`; this note ends after seven days",
        );
        let diagnosis = Diagnosis::risk(
            "a lost disk has emptied the log",
            "no replica was left, so the earlier records are lost and the offsets have begun at 0 again",
            "check the offsets of consumers with `ailurus group describe`; this note ends after seven days",
        );
        let age = |partition: &PartitionHealth| self.emptied.get(&partition.id).copied();
        let findings = self.group(|it| age(it).map(|_| if it.is_resumed { &resumed } else { &diagnosis }.clone()));
        let age = self.partitions.iter().filter_map(age).max();
        findings.into_iter().map(|finding| Finding { age, ..finding }).collect()
    }

    fn diagnose_single(&self, partition: &PartitionHealth) -> Option<Diagnosis> {
        let next = "`ailurus topic alter TOPIC --set replication.factor=N` adds replicas; use three";
        (partition.replicas.len() == 1 && self.brokers.len() > 1)
            .then(|| Diagnosis::risk("one lost disk loses all records", "there is only one replica", next))
    }

    /// Returns what a restart of this broker would interrupt now. A finding is a problem if waiting
    /// avoids the interruption, and a risk if there are too few replicas in any case.
    pub fn against_restart(&self) -> Vec<Finding> {
        let of_partition = |partition: &PartitionHealth| {
            partition.condition_on(self.own)?;
            let needed = majority(partition.replicas.len()).max(partition.in_sync_min);
            against_restart("no writes", self.others_serving(partition.in_sync()), partition.replicas.len() - 1, needed)
        };
        self.controller_against_restart().into_iter().chain(self.group(of_partition)).collect()
    }

    fn controller_against_restart(&self) -> Option<Finding> {
        self.voters.iter().find(|voter| **voter == self.own)?;
        let left = self.controller.map_or(0, |_| self.others_serving(self.voters.iter().copied()));
        // Three brokers have fewer than three voters only while a voter is being added.
        let possible = if self.brokers.len() >= 3 { self.brokers.len() } else { self.voters.len() } - 1;
        Some(against_restart("no controller", left, possible, majority(self.voters.len()))?.finding(None))
    }

    fn others_serving(&self, brokers: impl Iterator<Item = NodeId>) -> usize {
        let serves = |broker: &NodeId| matches!(self.brokers.get(broker), Some((Presence::Serving, _)));
        brokers.filter(|broker| *broker != self.own && serves(broker)).count()
    }

    fn diagnose_broker(&self, broker: NodeId, presence: Presence) -> Option<Diagnosis> {
        let (why, next) = match presence {
            Presence::Serving => {
                let intermediary = self.intermediaries.get(&broker)?;
                let what = format!("broker {} cannot connect to broker {broker}", self.own);
                let why = format!("the network between them has failed; broker {intermediary} reaches both");
                return Some(Diagnosis::problem(what, why, "repair the network; until then replicas are out of sync"));
            }
            Presence::Starting => {
                ("it waits for the controller or opens its replicas".into(), "it serves clients afterwards")
            }
            Presence::DiskFull => ("less than storage.min.free.bytes is free".into(), "free some disk space"),
            Presence::Stopping => ("it has received a signal".into(), "it hands its leaderships over and ends"),
            Presence::Unreachable => (
                format!("it does not answer broker {}", self.own),
                "start it or repair its network; if its disk is lost, start it with an empty data directory",
            ),
        };
        Some(Diagnosis::problem(format!("broker {broker} is {presence}"), why, next))
    }

    fn diagnose_controller(&self) -> Option<Diagnosis> {
        if self.controller.is_some() {
            let (what, why) = ("one failure can stop changes of topics", "the cluster has two brokers");
            let next = "add a third broker; with two, a lost disk can need `ailurus start --rescue`";
            return (self.brokers.len() == 2).then(|| Diagnosis::risk(what, why, next));
        }
        let answers = |voter: &&NodeId| !matches!(self.brokers.get(*voter), Some((Presence::Unreachable, _)));
        let (present, all) = (self.voters.iter().filter(answers).count(), self.voters.len());
        let reach = format!("broker {} reaches {present} of {all} voters", self.own);
        let (why, next) = match present >= majority(all) {
            true => (reach, "the voters elect a controller within seconds"),
            false => (
                format!("no majority: {reach}"),
                "start the missing brokers; if their data is lost for good, see `ailurus start --rescue`",
            ),
        };
        Some(Diagnosis::problem("there is no controller, so topics cannot change and brokers cannot start", why, next))
    }

    /// Returns one finding for all partitions with the same diagnosis.
    pub fn group(&self, diagnose: impl Fn(&PartitionHealth) -> Option<Diagnosis>) -> Vec<Finding> {
        let mut findings = BTreeMap::new();
        for partition in &self.partitions {
            let Some(diagnosis) = diagnose(partition) else { continue };
            let age = partition.age.filter(|_| diagnosis.is_problem);
            let finding = findings.entry(diagnosis).or_insert_with_key(|diagnosis| diagnosis.clone().finding(None));
            finding.age = finding.age.max(age);
            finding.count += 1;
            if finding.count <= NAMED_MAX {
                finding.partitions.push(format!("{}:{}", partition.topic, partition.id.partition.0));
            }
        }
        findings.into_values().rev().collect()
    }
}

fn diagnose_mode(broker: NodeId, mode: BrokerMode) -> Diagnosis {
    match mode {
        BrokerMode::Drained => Diagnosis::risk(
            &format!("broker {broker} is drained"),
            "an operator has moved its leaderships away, and nothing is evened out meanwhile",
            "`ailurus cluster resume` returns it to normal service",
        ),
        BrokerMode::Decommissioning => Diagnosis::risk(
            &format!("broker {broker} is being decommissioned"),
            "an operator has ordered it to give up its replicas and to leave",
            "`ailurus cluster moves` shows the progress",
        ),
    }
}

/// Diagnoses a restart. Other brokers have `left` of `possible` replicas in sync, and `needed` are
/// required.
fn against_restart(what: &str, left: usize, possible: usize, needed: usize) -> Option<Diagnosis> {
    let why = (left < needed).then(|| format!("replicas in sync on other brokers: {left}, needed: {needed}"))?;
    Some(match left < possible {
        true => Diagnosis::problem(what, why, "wait until the other replicas are in sync"),
        false => Diagnosis::risk(what, &why, "there are no further replicas, so waiting does not help"),
    })
}

impl PartitionHealth {
    /// Returns the broker that leads.
    pub fn leader(&self) -> Option<NodeId> {
        self.replicas.iter().find(|(_, condition)| *condition == Condition::Leader).map(|(broker, _)| *broker)
    }

    /// Returns the brokers whose replicas are in sync, including the leader.
    pub fn in_sync(&self) -> impl Iterator<Item = NodeId> {
        self.replicas.iter().filter(|(_, condition)| *condition <= Condition::InSync).map(|(broker, _)| *broker)
    }

    /// Returns the condition of the replica on `broker`, if there is one.
    pub fn condition_on(&self, broker: NodeId) -> Option<Condition> {
        self.replicas.iter().find(|(on, _)| *on == broker).map(|(_, condition)| *condition)
    }

    fn diagnose(&self) -> Option<Diagnosis> {
        let (in_sync, all) = (self.in_sync().count(), self.replicas.len());
        if self.leader().is_none() {
            return Some(self.diagnose_leaderless());
        }
        let what = if in_sync < self.in_sync_min { "no writes with acks=all" } else { "missing replicas" };
        let next = match self.replicas.iter().map(|(_, condition)| *condition).max()? {
            Condition::Leader | Condition::InSync => {
                let next = "a failure loses nothing, and writes resume when the broker returns; use three replicas";
                return (all == 2)
                    .then(|| Diagnosis::risk("one failure stops writes", "a majority of two replicas is both", next));
            }
            Condition::Behind | Condition::Starting => "the replicas catch up by themselves",
            Condition::DiskFull => "the replicas catch up when disk space is free",
            Condition::Offline => {
                "the broker's log has the cause; it copies failed replicas again if a majority is in sync"
            }
            Condition::Unreachable => "the replicas catch up when their broker returns",
        };
        Some(Diagnosis::problem(what, self.worse_than(Condition::InSync), next))
    }

    fn diagnose_leaderless(&self) -> Diagnosis {
        let open = self.replicas.iter().filter(|(_, condition)| *condition <= Condition::Behind).count();
        if open >= majority(self.replicas.len()) {
            let next =
                "an election takes seconds; if most replicas have lost their disks, see `ailurus partition recover`";
            return Diagnosis::problem("no leader", "a majority of the replicas is open and has not elected one", next);
        }
        let next = match open {
            0 => "a leader is elected when the replicas are back",
            _ => "a leader is elected when a majority is back; if it is lost for good, see `ailurus partition recover`",
        };
        Diagnosis::problem("no leader", self.worse_than(Condition::Behind), next)
    }

    /// Describes the replicas whose condition is worse than `limit`.
    fn worse_than(&self, limit: Condition) -> String {
        let worse: BTreeMap<_, _> = self.replicas.iter().copied().filter(|(_, condition)| *condition > limit).collect();
        let words = worse.iter().map(|(broker, condition)| format!("the replica on broker {broker} is {condition}"));
        words.collect::<Vec<_>>().join(", ")
    }

    /// Returns the replica with which the partition would continue after the loss of its majority.
    /// `positions` are those of the replicas that answer.
    ///
    /// # Errors
    /// The reason why a recovery is unnecessary or impossible.
    pub fn survivor(&self, positions: &[ReplicaPosition]) -> Result<ReplicaPosition, String> {
        if let Some(leader) = self.leader() {
            return Err(format!("broker {leader} leads the partition, so it needs no recovery"));
        }
        let answers = |broker: &NodeId| positions.iter().any(|position| position.broker == *broker);
        let late =
            self.replicas.iter().find(|(broker, condition)| *condition <= Condition::Starting && !answers(broker));
        if let Some((broker, _)) = late {
            return Err(format!("broker {broker} runs, but has not described its replica yet; try again"));
        }
        let best = positions.iter().max_by_key(|position| (position.last_term, position.end, position.broker));
        let best = best.ok_or("no replica answers; start a broker that has one")?;
        // A replica that replaces a lost one answers, too, but has no vote.
        if positions.iter().filter(|position| position.is_voter).count() >= majority(best.voters) {
            return Err("a majority of the replicas answers, and can elect a leader without a loss".to_owned());
        }
        Ok(*best)
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Condition::Leader => "leader",
            Condition::InSync => "in sync",
            Condition::Behind => "not in sync",
            Condition::DiskFull => "out of disk space",
            Condition::Starting => "starting",
            Condition::Offline => "offline",
            Condition::Unreachable => "unreachable",
        })
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{FormatLevel, Offset, PartitionId, Term, TopicId};

    use super::Condition::{Behind, InSync, Leader, Offline, Starting, Unreachable};
    use super::*;

    const AT: TopicIdPartition = TopicIdPartition { topic: TopicId(9), partition: PartitionId(0) };

    /// Returns the view of broker 1 of three, with one partition.
    fn health(conditions: &[Condition], in_sync_min: usize) -> Health {
        let voters: Vec<NodeId> = (1..=3).map(NodeId).collect();
        let replicas = voters.iter().copied().zip(conditions.iter().copied()).collect();
        let partitions =
            vec![PartitionHealth { id: AT, topic: "t".into(), replicas, in_sync_min, is_resumed: false, age: None }];
        let brokers = voters.iter().map(|broker| (*broker, (Presence::Serving, Duration::ZERO))).collect();
        let (modes, intermediaries, emptied, delays) = Default::default();
        let (own, controller, level) = (NodeId(1), Some(NodeId(2)), FormatLevel::NEWEST);
        let upgrade = UpgradeStatus { level, newest: level, obstacles: vec![] };
        Health { own, brokers, modes, intermediaries, controller, voters, partitions, emptied, upgrade, delays }
    }

    /// Returns the effects. Those of risks are in parentheses.
    fn effects(findings: Vec<Finding>) -> String {
        let effect = |Diagnosis { is_problem, what, .. }| if is_problem { what } else { format!("({what})") };
        findings.into_iter().map(|finding| effect(finding.diagnosis)).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn partitions_are_judged_now_and_without_this_broker() {
        for (conditions, in_sync_min, now, without) in [
            (&[Leader, InSync, InSync][..], 2, "", ""),
            (&[Leader, InSync, InSync], 3, "", "(no writes)"),
            (&[Behind, Leader, InSync], 1, "missing replicas", ""),
            (&[Leader, InSync, Behind], 1, "missing replicas", "no writes"),
            (&[Leader, InSync, Offline], 3, "no writes with acks=all", "no writes"),
            (&[Behind, Offline, Offline], 1, "no leader", "no writes"),
            (&[Leader, InSync], 1, "(one failure stops writes)", "(no writes)"),
            (&[Leader], 1, "(one lost disk loses all records)", "(no writes)"),
        ] {
            let health = health(conditions, in_sync_min);
            assert_eq!([health.findings(), health.against_restart()].map(effects), [now, without], "{conditions:?}");
        }
    }

    #[test]
    fn one_replica_is_no_finding_on_a_single_broker() {
        let mut health = health(&[Leader], 1);
        health.brokers.retain(|broker, _| *broker == health.own);
        assert_eq!(health.findings(), []);
    }

    #[test]
    fn an_open_upgrade_is_a_risk_and_allows_restarts() {
        let mut health = health(&[Leader, InSync, InSync], 1);
        (health.upgrade.level, health.upgrade.newest) = (FormatLevel::FIRST, FormatLevel::SECOND);
        let expected = ["(the upgrade to format level 2 is not finalized)", ""];
        assert_eq!([health.findings(), health.against_restart()].map(effects), expected);
    }

    #[test]
    fn a_broker_that_stops_is_not_relied_on() {
        let mut health = health(&[Leader, InSync, InSync], 1);
        health.brokers.insert(NodeId(3), (Presence::Stopping, Duration::ZERO));
        assert_eq!(effects(health.against_restart()), "no controller, no writes");
    }

    #[test]
    fn only_a_lost_majority_is_recovered() {
        let position = |&(broker, term, end, is_voter): &(i32, i32, i64, bool)| ReplicaPosition {
            replica: Default::default(),
            last_index: Default::default(),
            lost_voters: 0,
            refoundings: 0,
            partition: AT,
            broker: NodeId(broker),
            last_term: Term(term),
            start: Offset(0),
            committed: Offset(0),
            end: Offset(end),
            is_voter,
            voters: 3,
            bytes: 0,
        };
        for (conditions, answers, expected) in [
            ([Behind, Unreachable, Offline], &[(1, 1, 5, true)][..], Some(1)),
            ([Behind, Behind, Behind], &[(1, 0, 0, false), (2, 2, 5, true), (3, 1, 9, false)], Some(2)),
            ([Behind, Behind, Unreachable], &[(1, 1, 5, true), (2, 1, 5, true)], None),
            ([Behind, Starting, Unreachable], &[(1, 1, 5, true)], None),
            ([Leader, Unreachable, Unreachable], &[(1, 1, 5, true)], None),
            ([Unreachable; 3], &[], None),
        ] {
            let positions: Vec<_> = answers.iter().map(position).collect();
            let survivor = health(&conditions, 1).partitions[0].survivor(&positions);
            assert_eq!(survivor.ok().map(|survivor| survivor.broker.0), expected, "{conditions:?}");
        }
    }
}
