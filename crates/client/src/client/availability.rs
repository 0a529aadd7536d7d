//! Which brokers of a cluster are missing, as one broker reports it, and what a client remembers of
//! these reports. Nothing here does I/O; `client::watch` asks the brokers.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Semaphore};
use ailurus_rt as rt;
use ailurus_wire::describe_cluster::{DescribeClusterBroker, DescribeClusterResponse};
use ailurus_wire::describe_health::{BrokerHealth, DescribeHealthResponse};

use crate::connection::BrokerConnection;
use crate::metadata::BrokerMetadata;

/// With `shard.direct`, a node id divided by this number is the id of its broker.
const NODES_PER_BROKER: i32 = 1000;

/// One broker's report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Availability {
    /// All nodes, including the missing ones.
    pub(crate) nodes: Vec<BrokerMetadata>,
    /// The nodes that serve no clients.
    pub(crate) missing: BTreeSet<i32>,
    /// The missing nodes, except those that are starting.
    pub(crate) unreachable: BTreeSet<i32>,
    /// Whether a partition is known to need a majority of its replicas, as in Ailurus.
    pub(crate) needs_majorities: bool,
    /// The evidence, if the controller's log has no majority.
    pub(crate) no_majority: Option<String>,
}

impl Availability {
    /// Combines two responses of the broker at `peer`. `health` is absent if the broker is not
    /// Ailurus, or if the client may not describe the cluster.
    pub(crate) fn new(peer: &str, cluster: &DescribeClusterResponse, health: Option<&DescribeHealthResponse>) -> Self {
        let missing: BTreeSet<i32> = cluster.brokers.iter().filter(|it| it.is_fenced).map(|it| it.broker_id).collect();
        let is_starting = |node: i32| {
            let broker = |id| health?.brokers.iter().find(|broker| broker.broker_id == id);
            broker(node).or_else(|| broker(node / NODES_PER_BROKER)).is_some_and(|it| &*it.presence == "starting")
        };
        let is_cut_off = cluster.controller_id < 0 && !missing.is_empty();
        let cut_off = || is_cut_off.then(|| format!("the broker at {peer} reaches too few of the others"));
        Availability {
            nodes: cluster.brokers.iter().map(node).collect(),
            unreachable: missing.iter().copied().filter(|node| !is_starting(*node)).collect(),
            needs_majorities: health.is_some(),
            no_majority: health.and_then(too_few_voters).or_else(cut_off),
            missing,
        }
    }

    /// Returns how many of a partition's `replicas` must run for it to have a leader.
    pub(crate) fn replicas_needed(&self, replicas: usize) -> usize {
        if self.needs_majorities { replicas / 2 + 1 } else { 1 }
    }
}

fn node(from: &DescribeClusterBroker) -> BrokerMetadata {
    let rack = from.rack.as_ref().map(ToString::to_string);
    BrokerMetadata { id: from.broker_id, host: from.host.to_string(), port: from.port, rack }
}

fn too_few_voters(health: &DescribeHealthResponse) -> Option<String> {
    // A broker that has just started calls the others unreachable, with the age 0, until they first
    // answer. If it knows of a controller, they probably will.
    let is_new = |broker: &BrokerHealth| broker.age_ms == 0 && health.controller_id >= 0;
    let is_reached = |broker: &&BrokerHealth| &*broker.presence != "unreachable" || is_new(broker);
    let voters = || health.brokers.iter().filter(|broker| broker.is_voter);
    let (reached, all, own) = (voters().filter(is_reached).count(), voters().count(), health.broker_id);
    // Another broker that is the controller may reach more voters. If this broker still takes
    // itself for the controller, it is about to step down.
    let has_other_controller =
        health.brokers.iter().filter(is_reached).any(|it| it.broker_id == health.controller_id && it.broker_id != own);
    (all > 0 && 2 * reached <= all && !has_other_controller)
        .then(|| format!("broker {own} reaches {reached} of {all} voters"))
}

/// The memory of a client that watches its cluster.
pub(crate) struct AvailabilityWatch {
    /// The latest report, and when it was received.
    pub(crate) latest: RefCell<Option<(rt::Instant, Rc<Availability>)>>,
    /// The nodes that all reports so far have called unreachable.
    pub(crate) never_reached: RefCell<BTreeSet<i32>>,
    /// The nodes that have become unreachable since the client last received metadata.
    pub(crate) abandoned: RefCell<BTreeSet<i32>>,
    /// The nodes that a list of all brokers' objects has left out.
    pub(crate) left_out: RefCell<BTreeSet<i32>>,
    /// The time that the latest DescribeCluster has taken.
    pub(crate) round_trip: Cell<Duration>,
    /// Whether any report has had a majority.
    pub(crate) had_majority: Cell<bool>,
    /// Whether the client has begun to produce or to fetch.
    pub(crate) is_streaming: Cell<bool>,
    /// Whether the client keeps to a broker without a majority, although others may have one.
    pub(crate) stays: Cell<bool>,
    /// Whether a broker has closed the connection in response to DescribeHealth.
    pub(crate) lacks_health: Cell<bool>,
    /// The connection for further reports. On another one, they would wait for earlier requests.
    pub(crate) connection: RefCell<Option<Rc<BrokerConnection>>>,
    /// Held while a further report is requested.
    pub(crate) turn: Rc<Semaphore>,
    /// Notified after each report.
    pub(crate) changed: Notify,
}

impl AvailabilityWatch {
    pub(crate) fn new() -> AvailabilityWatch {
        AvailabilityWatch {
            latest: RefCell::default(),
            never_reached: RefCell::default(),
            abandoned: RefCell::default(),
            left_out: RefCell::default(),
            round_trip: Cell::default(),
            had_majority: Cell::new(false),
            is_streaming: Cell::new(false),
            stays: Cell::new(false),
            lacks_health: Cell::new(false),
            connection: RefCell::default(),
            turn: Semaphore::new(1),
            changed: Notify::new(),
        }
    }

    /// Returns the latest report. Without any, nothing is missing.
    pub(crate) fn availability(&self) -> Rc<Availability> {
        self.latest.borrow().as_ref().map(|(_, latest)| latest.clone()).unwrap_or_default()
    }

    /// Stores a report, and returns the nodes that have become unreachable with it.
    pub(crate) fn note(&self, report: Availability, now: rt::Instant) -> Vec<i32> {
        let lost: Vec<i32> = report.unreachable.difference(&self.availability().unreachable).copied().collect();
        if self.latest.borrow().is_none() {
            self.never_reached.replace(report.unreachable.clone());
        }
        self.never_reached.borrow_mut().retain(|node| report.unreachable.contains(node));
        self.abandoned.borrow_mut().extend(&lost);
        self.had_majority.update(|had| had || report.no_majority.is_none());
        self.latest.replace(Some((now, Rc::new(report))));
        self.changed.notify_all();
        lost
    }

    /// Returns the evidence of a lost majority, unless the client is to wait for its return. A
    /// stream of records outlasts failures that begin after it.
    pub(crate) fn hopeless(&self) -> Option<String> {
        let waits = self.is_streaming.get() && self.had_majority.get();
        self.latest.borrow().as_ref()?.1.no_majority.clone().filter(|_| !waits)
    }

    /// Returns whether `node` is unreachable, and the client is not to wait for its return.
    pub(crate) fn has_given_up(&self, node: i32) -> bool {
        match self.is_streaming.get() {
            true => self.never_reached.borrow().contains(&node),
            false => self.availability().unreachable.contains(&node),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_majority_is_that_of_the_voters() {
        let (up, down, unheard, starting) = (("serving", 1), ("unreachable", 1), ("unreachable", 0), ("starting", 1));
        for (brokers, controller_id, expected) in [
            (&[(up, true), (up, true), (down, true)][..], -1, None),
            (&[(up, true), (starting, true), (down, true)], -1, None),
            (&[(up, true), (down, true), (down, true)], -1, Some("broker 1 reaches 1 of 3 voters")),
            (&[(up, true), (down, true), (down, true)], 1, Some("broker 1 reaches 1 of 3 voters")),
            (&[(up, true), (unheard, true), (down, true)], 1, None),
            (&[(up, true), (down, false)], 1, None),
            (&[(up, false), (down, true)], -1, Some("broker 1 reaches 0 of 1 voters")),
            (&[(up, false), (up, true), (down, true), (down, true)], 2, None),
        ] {
            let broker = |(broker_id, &((presence, age_ms), is_voter)): (i32, &((&str, i64), bool))| BrokerHealth {
                broker_id,
                presence: presence.into(),
                age_ms,
                is_voter,
                ..Default::default()
            };
            let all = (1..).zip(brokers).map(broker).collect();
            let health = DescribeHealthResponse { broker_id: 1, controller_id, brokers: all, ..Default::default() };
            assert_eq!(too_few_voters(&health).as_deref(), expected, "{brokers:?}");
        }
    }
}
