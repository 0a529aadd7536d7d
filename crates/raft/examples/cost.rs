//! Measures what the core costs: CPU time per commit, CPU time of idle logs, and memory.
//!
//! `cargo run --release -p ailurus-raft --example cost`. All three replicas of each log run in this
//! thread, without disks, sockets and the content of entries.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "a program beside the broker")]

use std::alloc::System;
use std::collections::VecDeque;

use ailurus_model::{Index, ReplicaId};
use ailurus_raft::{
    Entries, MemberIds, MembersHistory, Raft, RaftAction, RaftEvent, RaftHardState, RaftMessage, RaftOptions, Restored,
    TermTable,
};
use stats_alloc::{Region, StatsAlloc};

#[global_allocator]
static MEMORY: StatsAlloc<System> = StatsAlloc::system();

/// Number of records in an entry, for example 16 of 1 KiB.
const RECORDS: i64 = 16;

/// Number of entries that are not committed yet.
const IN_FLIGHT: i64 = 64;

/// Each entry is a message of its own, as batches of 16 KiB can be.
struct Batches;

impl Entries for Batches {
    fn end_of_message(&self, after: Index) -> Index {
        after.plus(RECORDS)
    }
}

/// One broker with a replica of each log.
struct Broker {
    id: ReplicaId,
    replicas: Vec<Raft>,
    /// [`Raft::next_time`] of each replica.
    timers: Vec<u64>,
}

struct Letter {
    log: usize,
    from: ReplicaId,
    to: ReplicaId,
    message: RaftMessage,
}

struct Cluster {
    now: u64,
    brokers: Vec<Broker>,
    letters: VecDeque<Letter>,
    actions: Vec<RaftAction>,
    committed: Index,
}

impl Cluster {
    fn new(logs: usize) -> Cluster {
        let voters: Vec<ReplicaId> = (1..=3).map(ReplicaId).collect();
        let members = MemberIds { voters: voters.clone(), learners: Vec::new() };
        let replica = |id: ReplicaId, log: usize| {
            let restored = Restored {
                hard_state: RaftHardState::default(),
                log: TermTable::new(TermTable::EMPTY),
                members: MembersHistory::new(Index(-1), members.clone()),
                committed: Index(-1),
            };
            Raft::new(id, RaftOptions::default(), restored, id.0 + 3 * log as u64, 0)
        };
        let broker = |id: ReplicaId| Broker {
            id,
            replicas: (0..logs).map(|log| replica(id, log)).collect(),
            timers: vec![0; logs],
        };
        let brokers = voters.into_iter().map(broker).collect();
        Cluster { now: 0, brokers, letters: VecDeque::new(), actions: Vec::new(), committed: Index(-1) }
    }

    /// Gives an event to a replica. Its disk is infinitely fast.
    fn event(&mut self, broker: usize, log: usize, event: RaftEvent) {
        let mut actions = std::mem::take(&mut self.actions);
        let Broker { id, replicas, timers } = &mut self.brokers[broker];
        let from = *id;
        let raft = &mut replicas[log];
        raft.step(self.now, event, &Batches, &mut actions);
        timers[log] = raft.next_time();
        let mut stored = Vec::new();
        for action in actions.drain(..) {
            match action {
                RaftAction::Send { to, message } => self.letters.push_back(Letter { log, from, to, message }),
                RaftAction::Save(state) => stored.push(RaftEvent::Saved(state)),
                RaftAction::Append { .. } | RaftAction::AppendControl { .. } => {
                    stored.push(RaftEvent::Flushed { truncations: 0, last: raft.log().last().index });
                }
                RaftAction::Committed(last) => self.committed = self.committed.max(last),
                _ => {}
            }
        }
        self.actions = actions;
        stored.into_iter().for_each(|event| self.event(broker, log, event));
    }

    /// Delivers the messages that are on their way now.
    fn deliver(&mut self) {
        for _ in 0..self.letters.len() {
            let Letter { log, from, to, message } = self.letters.pop_front().unwrap();
            self.event(to.0 as usize - 1, log, RaftEvent::Received { from, message });
        }
    }

    /// Delivers all messages and their answers.
    fn exchange(&mut self) {
        while !self.letters.is_empty() {
            self.deliver();
        }
    }

    /// Lets time pass in steps of 50 ms, as a host does that looks at all its timers.
    fn run(&mut self, milliseconds: u64) {
        let end = self.now + milliseconds;
        while self.now < end {
            self.now += 50;
            for broker in 0..self.brokers.len() {
                for log in 0..self.brokers[broker].replicas.len() {
                    if self.brokers[broker].timers[log] <= self.now {
                        self.event(broker, log, RaftEvent::Time);
                    }
                }
            }
            self.exchange();
        }
    }
}

/// Returns the CPU time of this thread in seconds.
fn cpu_time() -> f64 {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    text.split(' ').next().unwrap().parse::<f64>().unwrap() / 1e9
}

/// Returns the CPU time of all three replicas per commit, in microseconds.
fn commits() -> f64 {
    const COMMITS: i64 = 1_000_000;
    let mut cluster = Cluster::new(1);
    cluster.run(10_000);
    let leader = cluster.brokers.iter().position(|broker| broker.replicas[0].leads_in().is_some()).unwrap();
    let began = cpu_time();
    let (first, mut last) = (cluster.committed, cluster.committed);
    while cluster.committed < first.plus(COMMITS * RECORDS) {
        while last.since(cluster.committed) < IN_FLIGHT * RECORDS {
            last = last.plus(RECORDS);
            cluster.event(leader, 0, RaftEvent::Proposed { last });
            cluster.event(leader, 0, RaftEvent::Flushed { truncations: 0, last });
        }
        cluster.deliver();
    }
    (cpu_time() - began) * 1e6 / COMMITS as f64
}

/// Returns the share of a core that idle logs need on each of three brokers, in percent, and the
/// memory of a replica in bytes.
fn idle(logs: usize) -> (f64, usize) {
    const SECONDS: u64 = 30;
    let memory = Region::new(&MEMORY);
    let mut cluster = Cluster::new(logs);
    cluster.run(20_000);
    let began = cpu_time();
    cluster.run(SECONDS * 1000);
    let cpu = cpu_time() - began;
    (cluster.letters, cluster.actions) = (VecDeque::new(), Vec::new());
    let used = memory.change();
    // Both numbers include reallocations.
    let bytes = used.bytes_allocated - used.bytes_deallocated;
    (cpu * 100.0 / SECONDS as f64 / 3.0, bytes / (3 * logs))
}

fn main() {
    println!("commit of an entry of {RECORDS} records, {IN_FLIGHT} in flight: {:.2} us of CPU", commits());
    for logs in [1_000, 10_000] {
        let (percent, bytes) = idle(logs);
        println!("{logs} idle logs: {percent:.2} % of a core per broker, {bytes} bytes per replica");
    }
}
