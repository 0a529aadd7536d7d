//! Measures how long a streams group with 10,000 stateful tasks needs for an assignment: the
//! decision, the encoding of its records, and their replay.
//!
//! `cargo run --release -p ailurus-coordinator --example assigning_tasks`

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark without a runtime")]

use std::hint::black_box;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ailurus_coordinator::{
    GroupEffects, GroupState, GroupStm, GroupSubtopology, GroupTopology, InternalTopicSpec, JOIN_EPOCH, MemoryCatalog,
    StreamsHeartbeat, TaskRoles,
};
use ailurus_model::TopicId;
use ailurus_settings::GroupConfig;
use ailurus_stm::{Now, Tick};

const SUBTOPOLOGIES: usize = 10;
const PARTITIONS: i32 = 1_000;
const THREADS_PER_PROCESS: usize = 4;
const RUNS: usize = 5;

/// A group with its clients.
struct Group {
    stm: GroupStm,
    now: Now,
    topology: Arc<GroupTopology>,
    /// The epoch and the tasks of each member.
    members: Vec<(i32, TaskRoles)>,
}

impl Group {
    fn new(standbys: i32) -> Self {
        let catalog = Rc::new(MemoryCatalog::default());
        catalog.configure(GroupConfig { streams_num_standby_replicas: standbys, ..GroupConfig::default() });
        let subtopology = |id: usize| {
            let (source, name) = (format!("input-{id}"), format!("changelog-{id}"));
            catalog.set(&source, TopicId(2 * id as u128 + 1), PARTITIONS);
            catalog.set(&name, TopicId(2 * id as u128 + 2), PARTITIONS);
            let changelogs = vec![InternalTopicSpec { name, ..Default::default() }];
            GroupSubtopology { id: id.to_string().into(), sources: vec![source], changelogs, ..Default::default() }
        };
        let topology = Arc::new(GroupTopology::new(0, (0..SUBTOPOLOGIES).map(subtopology).collect()));
        let stm = GroupStm::new(Rc::default()).with_catalog(catalog);
        Group { stm, now: Now { tick: Tick(0), unix_ms: 0 }, topology, members: Vec::new() }
    }

    fn timed<R>(&mut self, decide: impl FnOnce(&mut GroupStm, Now, &mut GroupEffects) -> R) -> (R, Duration) {
        let (began, mut effects) = (Instant::now(), GroupEffects::default());
        let result = decide(&mut self.stm, self.now, &mut effects);
        effects.records.iter().for_each(|record| drop(black_box(record.encode())));
        self.stm.appended(self.now, &std::mem::take(&mut effects.records), &mut effects);
        (result, began.elapsed())
    }

    fn join(&mut self) -> Duration {
        self.members.push((JOIN_EPOCH, TaskRoles::new()));
        self.beat(self.members.len() - 1)
    }

    fn beat(&mut self, member: usize) -> Duration {
        let (member_epoch, tasks) = std::mem::take(&mut self.members[member]);
        let request = StreamsHeartbeat {
            group_id: "g".into(),
            member_id: format!("member-{member}"),
            member_epoch,
            rebalance_timeout_ms: Some(60_000),
            topology: (member_epoch == JOIN_EPOCH).then(|| self.topology.clone()),
            process_id: Some(format!("process-{}", member / THREADS_PER_PROCESS)),
            owned: Some(tasks.clone()),
            ..Default::default()
        };
        let (reply, took) = self.timed(|stm, now, effects| stm.streams_heartbeat(now, request, effects));
        let reply = reply.expect("the heartbeat is valid");
        self.members[member] = (reply.member_epoch, reply.tasks.unwrap_or(tasks));
        took
    }
}

/// Returns the times for the first assignment, and for the one after another member has joined.
fn measure(members: usize, standbys: i32) -> (Duration, Duration) {
    let mut group = Group::new(standbys);
    (0..members).for_each(|_| _ = group.join());
    group.now.tick = group.stm.next_deadline().expect("the initial delay ends");
    let ((), first) = group.timed(GroupStm::on_time);
    (0..members).for_each(|member| _ = group.beat(member));
    assert_eq!(group.stm.state("g"), GroupState::Stable);
    (first, group.join())
}

fn main() {
    for (members, standbys) in [(100, 0), (100, 1), (100, 2), (1_000, 1)] {
        let (first, later): (Vec<_>, Vec<_>) = (0..RUNS).map(|_| measure(members, standbys)).unzip();
        let [first, later] = [first, later].map(|mut times| *times.select_nth_unstable(RUNS / 2).1);
        println!("{members} members, {standbys} standbys: first assignment {first:.1?}, one more member {later:.1?}");
    }
}
