//! Measures how long a consumer group of 1,000 members and 10,000 partitions needs to change by one
//! member: the decision with its assignment, the encoding of its records, and their replay.
//!
//! `cargo run --release -p ailurus-coordinator --example assigning`

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark without a runtime")]

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::{Duration, Instant};

use ailurus_coordinator::format::consumer::PartitionSet;
use ailurus_coordinator::{
    ConsumerHeartbeat, GroupEffects, GroupState, GroupStm, JOIN_EPOCH, LEAVE_EPOCH, MemoryCatalog,
};
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_stm::{Now, Tick};

const MEMBERS: usize = 1_000;
const PARTITIONS: usize = 10_000;
/// Number of members that are replaced for the measurement.
const CHANGES: usize = 20;
const NOW: Now = Now { tick: Tick(0), unix_ms: 0 };

/// A group with its clients.
struct Group {
    stm: GroupStm,
    assignor: &'static str,
    topics: usize,
    /// Number of topics to which each member subscribes.
    subscribed: usize,
    /// The epoch and the partitions of each member.
    members: Vec<(i32, PartitionSet)>,
}

impl Group {
    fn new(assignor: &'static str, topics: usize, subscribed: usize) -> Self {
        let catalog = Rc::new(MemoryCatalog::default());
        for topic in 0..topics {
            catalog.set(&format!("topic-{topic}"), TopicId(topic as u128 + 1), (PARTITIONS / topics) as i32);
        }
        let stm = GroupStm::new(Rc::default()).with_catalog(catalog);
        Group { stm, assignor, topics, subscribed, members: vec![(JOIN_EPOCH, PartitionSet::new()); MEMBERS] }
    }

    /// Sends a heartbeat. Returns the time that the state machine took, and the number of its
    /// records.
    fn beat(&mut self, member: usize, member_epoch: i32) -> (Duration, usize) {
        let joins = member_epoch == JOIN_EPOCH;
        let topic = |at: usize| format!("topic-{}", (member + at) % self.topics);
        let request = ConsumerHeartbeat {
            group_id: "group".to_owned(),
            member_id: format!("member-{member}"),
            member_epoch,
            rebalance_timeout_ms: joins.then_some(300_000),
            topics: joins.then(|| (0..self.subscribed).map(topic).collect()),
            assignor: joins.then(|| self.assignor.to_owned()),
            owned: Some(self.members[member].1.clone()),
            ..ConsumerHeartbeat::default()
        };
        let (began, mut effects) = (Instant::now(), GroupEffects::default());
        let reply = self.stm.consumer_heartbeat(NOW, request, &mut effects).expect("the member follows the protocol");
        let records = std::mem::take(&mut effects.records);
        records.iter().for_each(|record| drop(std::hint::black_box(record.encode())));
        self.stm.appended(NOW, &records, &mut effects);
        let took = began.elapsed();
        let partitions = |(topic, numbers): (TopicId, Vec<i32>)| {
            numbers.into_iter().map(move |number| TopicIdPartition { topic, partition: PartitionId(number) })
        };
        let (epoch, owned) = &mut self.members[member];
        *epoch = reply.member_epoch.max(JOIN_EPOCH);
        if reply.assignment.is_some() || member_epoch == LEAVE_EPOCH {
            *owned = reply.assignment.into_iter().flatten().flat_map(partitions).collect();
        }
        (took, records.len())
    }

    /// Lets all members except `absent` send heartbeats until the group is Stable. Returns the
    /// number of members that had to give up a partition.
    fn settle(&mut self, absent: Option<usize>) -> usize {
        let mut revoked = BTreeSet::new();
        while self.stm.state("group") != GroupState::Stable {
            for member in (0..MEMBERS).filter(|member| Some(*member) != absent) {
                let (epoch, before) = self.members[member].clone();
                self.beat(member, epoch);
                revoked.extend((!before.is_subset(&self.members[member].1)).then_some(member));
            }
        }
        revoked.len()
    }
}

fn main() {
    println!("assignor  topics  subscribed  change   median   slowest  records  members that revoke");
    let cases = [(1, 1), (100, 100), (1_000, 1_000), (1_000, 50)];
    let cases = cases.map(|(topics, subscribed)| ("uniform", topics, subscribed));
    for (assignor, topics, subscribed) in cases.into_iter().chain([("range", 10, 10)]) {
        let mut group = Group::new(assignor, topics, subscribed);
        group.settle(None);
        let (mut leaves, mut joins) = (Vec::new(), Vec::new());
        for member in (0..MEMBERS).step_by(MEMBERS / CHANGES) {
            leaves.push((group.beat(member, LEAVE_EPOCH), group.settle(Some(member))));
            joins.push((group.beat(member, JOIN_EPOCH), group.settle(None)));
        }
        for (change, mut runs) in [("leave", leaves), ("join", joins)] {
            runs.sort();
            let (median, slowest) = (runs[CHANGES / 2].0.0, runs[CHANGES - 1].0.0);
            let records = runs.iter().map(|((_, records), _)| *records).max().unwrap_or(0);
            let revoking = runs.iter().map(|(_, revoking)| *revoking).max().unwrap_or(0);
            print!("{assignor:8}  {topics:6}  {subscribed:10}  {change:6}  ");
            println!("{median:7.2?}  {slowest:8.2?}  {records:7}  {revoking:19}");
        }
    }
}
