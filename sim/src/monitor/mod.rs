//! The monitor checks the rules of consensus after each event of each replica, one rule per module.
//! It covers the logs of partitions and the controller's log.
//!
//! The monitor believes a log that calls an entry durable. If this is wrong, the entry is missing
//! after a power failure, which `kept` finds.

mod kept;
mod leaders;
mod majority;
mod matching;
mod redundancy;
mod voters;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_cluster::metadata::state::PlacedReplica;
use ailurus_model::{ReplicaId, TopicIdPartition};
use ailurus_replica::Inspection;
use ailurus_rt::sim::{self, MachineId};

thread_local! {
    /// The monitor of each broker. A thread runs one world at a time.
    static MONITORS: RefCell<BTreeMap<MachineId, Monitor>> = RefCell::default();
}

/// The monitor of one cluster.
#[derive(Clone)]
pub struct Monitor(Rc<RefCell<State>>);

#[derive(Default)]
struct State {
    logs: BTreeMap<TopicIdPartition, Rules>,
    violation: Option<String>,
    may_lose_replicas: bool,
    may_refound: bool,
}

/// The memory of all rules about one replicated log.
#[derive(Default)]
struct Rules {
    leaders: leaders::Leaders,
    matching: matching::Matching,
    kept: kept::Kept,
    redundancy: redundancy::Redundancy,
    majority: majority::Majority,
    voters: voters::Voters,
    /// The replicas that are known so far, if logs may be founded again.
    seen: BTreeSet<ReplicaId>,
    /// The replica that has founded the log again. Those with lower ids belong to the previous log.
    founder: Option<ReplicaId>,
}

impl Rules {
    /// Forgets the log if a new replica founds it again. Returns whether `replica` belongs to the
    /// present log.
    fn follow_refounding(&mut self, replica: &Inspection<'_>) -> bool {
        let id = replica.own.replica;
        if let [founder] = *replica.voters
            && !self.seen.contains(&founder)
            && self.founder < Some(founder)
        {
            *self = Rules { founder: Some(founder), ..Rules::default() };
        }
        self.seen.extend(replica.voters.iter().chain([&id]));
        self.founder <= Some(id)
    }
}

impl Monitor {
    /// Creates the monitor. With `may_lose_replicas`, faults may leave a log with fewer voters.
    pub fn new(may_lose_replicas: bool) -> Monitor {
        Monitor(Rc::new(RefCell::new(State { may_lose_replicas, ..State::default() })))
    }

    /// Allows that a log begins anew, as that of a mirrored partition which is copied again.
    pub fn allow_refounding(&self) {
        self.0.borrow_mut().may_refound = true;
    }

    /// Lets this monitor check the replicas on `machine`.
    pub fn watch(&self, machine: MachineId) {
        MONITORS.with_borrow_mut(|monitors| monitors.insert(machine, self.clone()));
    }

    /// Returns a sentence about the first violation, if there was one.
    pub fn violation(&self) -> Option<String> {
        self.0.borrow().violation.clone()
    }

    /// Checks that a log has replicas on `count` machines, and that each of them has committed that
    /// exactly these replicas vote, or five of them in the controller's log.
    pub fn all_vote(&self, log: TopicIdPartition, count: usize) -> Result<(), String> {
        // Further brokers have the controller's log, but do not vote in it.
        let voters_max = if log == ailurus_cluster::metadata::change::CONTROLLER { 5 } else { usize::MAX };
        self.0.borrow().logs.get(&log).ok_or("no replica is open")?.voters.all_vote(count, voters_max)
    }

    /// Returns whether all replicas of a log have committed the same entries.
    pub fn all_have_caught_up(&self, log: TopicIdPartition) -> bool {
        self.0.borrow().logs.get(&log).is_none_or(|rules| rules.voters.all_have_caught_up())
    }

    /// Tells the monitor which replicas of a log have not moved away.
    pub fn note_placed(&self, log: TopicIdPartition, placed: &[PlacedReplica]) {
        if let Some(rules) = self.0.borrow_mut().logs.get_mut(&log) {
            rules.voters.placed = Some(placed.iter().map(|replica| replica.id).collect());
        }
    }

    /// Records that the replicas on `machine` no longer exist.
    pub fn on_disk_lost(&self, machine: MachineId) {
        self.0.borrow_mut().logs.values_mut().for_each(|rules| rules.voters.forget(machine));
    }
}

/// Checks a replica of the current machine.
pub fn inspect(replica: &Inspection<'_>) {
    let (machine, _, time) = sim::here().expect("a replica runs on a simulated machine");
    let monitor = MONITORS.with_borrow(|monitors| monitors[&machine].clone());
    let (mut state, log) = (monitor.0.borrow_mut(), replica.log.id().topic);
    let (is_exempt, may_refound) = (state.may_lose_replicas, state.may_refound);
    let rules = state.logs.entry(log).or_default();
    if may_refound && !rules.follow_refounding(replica) {
        return;
    }
    rules.voters.note(machine, replica);
    let results = [
        ("a term has one leader", rules.leaders.check(replica)),
        ("moves never lower the replication", if is_exempt { Ok(()) } else { rules.redundancy.check(replica) }),
        ("logs match", rules.matching.check(replica)),
        ("committed entries are never removed", rules.kept.check(replica)),
        ("only entries that a majority has flushed are committed", rules.majority.check(replica)),
    ];
    if let Some((rule, Err(problem))) = results.into_iter().find(|(_, result)| result.is_err()) {
        state.violation.get_or_insert(format!("violated: {rule}: at {time:?}, {:?} of {log} {problem}", replica.own));
    }
}
