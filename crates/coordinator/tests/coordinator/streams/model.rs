//! Random histories of a streams group, and the properties of its assignments.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_coordinator::format::GroupRecord;
use ailurus_coordinator::format::streams::StreamsRecord;
use ailurus_coordinator::*;
use proptest::collection::vec;
use proptest::prelude::*;

use super::stage::{GROUP, Stage, topology};

/// The first letter names the process. Ids that end with `s` share one `group.instance.id`.
const MEMBERS: [&str; 8] = ["a1", "a2", "a3", "b1", "b2", "c1", "bs", "ds"];

/// Returns a stage with `count` stateful tasks and as many stateless ones.
fn stage_with(count: i32, standbys: usize) -> Stage {
    let mut stage = Stage::new();
    stage.topology = topology(0, &["in,+log,>again", "<again"]);
    stage.set("num.standby.replicas", &standbys.to_string());
    resize(&stage, count);
    stage
}

fn resize(stage: &Stage, count: i32) {
    ["in", "log", "again"].into_iter().for_each(|name| stage.topic(name, count));
}

/// Checks the tasks that the members run, and returns the member on which each task is active.
fn check_exclusive(stage: &Stage) -> BTreeMap<StreamsTaskId, String> {
    let (mut active, mut in_process) = (BTreeMap::new(), BTreeSet::new());
    for (id, (_, tasks)) in &stage.members {
        for (task, role) in tasks {
            assert!(in_process.insert((&id[..1], task)), "the process of {id} has {task:?} twice");
            let other = (*role == StreamsRole::Active).then(|| active.insert(task.clone(), id.clone()));
            assert_eq!(other.flatten(), None, "{task:?} is also active on {id}");
        }
    }
    active
}

/// Checks that all tasks and standbys run, and that the active ones are balanced.
fn check_complete(stage: &Stage, count: usize, standbys: usize) -> BTreeMap<StreamsTaskId, String> {
    let active = check_exclusive(stage);
    assert_eq!(active.len(), 2 * count);
    let loads = BTreeSet::from_iter(stage.members.keys().map(|id| active.values().filter(|it| *it == id).count()));
    assert!(loads.last().unwrap() - loads.first().unwrap() <= 1, "{loads:?}");
    let processes = BTreeSet::from_iter(stage.members.keys().map(|id| &id[..1])).len();
    for task in active.keys() {
        let expected = if &*task.subtopology == "0" { processes.min(1 + standbys) } else { 1 };
        assert_eq!(stage.members.values().filter(|(_, tasks)| tasks.contains_key(task)).count(), expected);
    }
    active
}

fn step(stage: &mut Stage, action: u8, member: usize, number: u8) {
    let id = MEMBERS[member];
    let mut request = StreamsHeartbeat { instance_id: id.ends_with('s').then(|| "static".into()), ..stage.request(id) };
    match action {
        0 => _ = stage.reload(),
        1 => resize(stage, number.into()),
        2 => stage.set("num.standby.replicas", &(number % 3).to_string()),
        3 => stage.log_takes = Some(number.into()),
        4 => stage.wait(3000 * u64::from(number)),
        5 => stage.set("initial.rebalance.delay.ms", &number.to_string()),
        6 | 7 => request.member_epoch = if id.ends_with('s') { AWAY_EPOCH } else { LEAVE_EPOCH },
        8 | 9 => request.owned = None,
        10 | 11 => {
            let task = StreamsTaskId { subtopology: "0".into(), partition: number.into() };
            request.task_offsets = Some([(task, member as i64)].into());
        }
        _ => {}
    }
    let error = stage.send(request, action < 27).err().map(|refusal| refusal.error);
    if error == Some(CoordinatorError::FencedMemberEpoch) {
        stage.members.remove(id);
    }
    // A member that the group has removed can commit nothing, so its tasks do not count.
    let described = stage.stm.describe_streams(GROUP).map(|group| group.members).unwrap_or_default();
    stage.members.retain(|id, _| described.iter().any(|it| it.member_id == *id && it.epoch > JOIN_EPOCH));
    check_exclusive(stage);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn no_task_is_active_twice_and_all_run_after_the_faults(steps in vec((0..32u8, 0..8usize, 0..8u8), 0..150)) {
        let mut stage = stage_with(5, 1);
        steps.into_iter().for_each(|(action, member, number)| step(&mut stage, action, member, number));
        stage.log_takes = None;
        stage.set("num.standby.replicas", "1");
        resize(&stage, 5);
        // The sessions of the static members end in this time.
        for _ in 0..12 {
            stage.wait(5000);
            (0..6).for_each(|member| step(&mut stage, 20, member, 0));
        }
        stage.settle();
        check_complete(&stage, 5, 1);
    }

    #[test]
    fn a_member_moves_only_its_own_share(count in 1..30usize, standbys in 0..3usize, changes in vec(1..8usize, 1..12)) {
        let mut stage = stage_with(count as i32, standbys);
        stage.send(stage.request(MEMBERS[0]), true).unwrap();
        for id in changes.into_iter().map(|member| MEMBERS[member]) {
            let before = check_exclusive(&stage);
            let member_epoch = if stage.members.contains_key(id) { LEAVE_EPOCH } else { JOIN_EPOCH };
            stage.send(StreamsHeartbeat { member_epoch, ..stage.request(id) }, true).unwrap();
            stage.settle();
            for (task, owner) in check_complete(&stage, count, standbys) {
                prop_assert!(owner == before[&task] || owner == id || before[&task] == id, "{task:?} has moved");
            }
        }
    }

    /// Clients with the right to write to `__consumer_offsets` can store any topology.
    #[test]
    fn a_stored_topology_gives_tasks_or_a_status(parts in vec("([<>+]?[p-s],|<[p-s]:(2|-1),|join,){0,4}\\+log", 1..4)) {
        let mut stage = Stage::new();
        let stored = topology(1, &Vec::from_iter(parts.iter().map(String::as_str)));
        let record = GroupRecord::Streams { group: GROUP.into(), record: StreamsRecord::Topology(Some(stored)) };
        stage.run(|_, _, effects| effects.records.push(record));
        stage.topic("p", 2);
        stage.topic("q", 3);
        for topic in stage.send(stage.request("a"), true).unwrap().missing_topics {
            stage.topic(&topic.name, topic.partitions);
        }
        let reply = stage.send(stage.request("a"), true).unwrap();
        prop_assert!(reply.missing_topics.is_empty());
        prop_assert_ne!(reply.tasks.is_some(), reply.statuses.iter().any(|(status, _)| status.names_topics()));
    }
}

#[test]
fn ten_thousand_tasks_fit_into_two_mebibytes() {
    let mut stage = stage_with(5000, 1);
    stage.config.group_bytes_max = 2 << 20;
    stage.reload();
    stage.set("initial.rebalance.delay.ms", "1");
    for id in MEMBERS {
        stage.send(stage.request(id), true).unwrap();
    }
    stage.wait(1);
    stage.settle();
    check_complete(&stage, 5000, 1);
}
