//! Consumer groups with so many members that their changes share assignments.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::rc::Rc;

use ailurus_coordinator::format::consumer::PartitionSet;
use ailurus_coordinator::{
    ConsumerHeartbeat, GroupCoordinatorConfig, GroupEffects, GroupState, GroupStm, LEAVE_EPOCH, MemoryCatalog,
};
use ailurus_model::TopicId;
use ailurus_stm::{Now, Tick};

const PARTITIONS: usize = 600;

struct Group {
    stm: GroupStm,
    now: Now,
}

impl Group {
    /// Returns a group of which all members have joined in the same millisecond.
    fn with(members: usize) -> Group {
        let catalog = Rc::new(MemoryCatalog::default());
        catalog.set("t", TopicId(1), PARTITIONS as _);
        catalog.set("u", TopicId(2), 3);
        let stm = GroupStm::new(Rc::new(GroupCoordinatorConfig::default())).with_catalog(catalog);
        let mut group = Group { stm, now: Now { tick: Tick(0), unix_ms: 0 } };
        (0..members).for_each(|member| group.beat(member, 0, "t"));
        group
    }

    fn beat(&mut self, member: usize, member_epoch: i32, topic: &str) {
        let request = ConsumerHeartbeat {
            group_id: "g".to_owned(),
            member_id: format!("m{member}"),
            member_epoch,
            rebalance_timeout_ms: Some(20_000),
            topics: Some([topic.to_owned()].into()),
            owned: Some(PartitionSet::new()),
            ..ConsumerHeartbeat::default()
        };
        self.carry_out(|stm, now, effects| drop(stm.consumer_heartbeat(now, request, effects).unwrap()));
    }

    fn carry_out(&mut self, verb: impl FnOnce(&mut GroupStm, Now, &mut GroupEffects)) {
        let mut effects = GroupEffects::default();
        verb(&mut self.stm, self.now, &mut effects);
        self.stm.appended(self.now, &std::mem::take(&mut effects.records), &mut effects);
    }

    fn pass(&mut self, ms: u64) {
        let end = self.now.tick.plus_ms(ms);
        while let Some(due) = self.stm.next_deadline().filter(|due| *due <= end) {
            self.now.tick = due;
            self.carry_out(GroupStm::on_time);
        }
        self.now.tick = end;
    }

    /// Returns the number of assignments so far, and the sizes of the targets in ascending order.
    fn targets(&self) -> (i32, Vec<usize>) {
        let group = self.stm.describe_consumers("g").unwrap();
        let sizes = group.members.iter().map(|it| it.target.iter().map(|topic| topic.partitions.len()).sum());
        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_unstable();
        (group.target_epoch, sizes)
    }
}

#[test]
fn joins_and_leaves_in_quick_succession_share_an_assignment() {
    let mut group = Group::with(300);
    assert_eq!(group.stm.state("g"), GroupState::Assigning);
    group.pass(100);
    let (after_joins, sizes) = group.targets();
    assert!(after_joins < 150, "{after_joins} assignments");
    assert_eq!(sizes, [PARTITIONS / 300; 300]);

    (150..300).for_each(|member| group.beat(member, LEAVE_EPOCH, "t"));
    group.pass(100);
    let (after_leaves, sizes) = group.targets();
    assert!(after_leaves <= after_joins + 2, "{after_leaves} assignments after {after_joins}");
    assert_eq!(sizes, [PARTITIONS / 150; 150]);
}

#[test]
fn a_new_subscription_and_a_group_that_has_become_small_are_assigned_at_once() {
    let mut group = Group::with(200);
    group.beat(200, 0, "u");
    assert_eq!(group.targets().1, [3; 201]);

    (100..=200).for_each(|member| group.beat(member, LEAVE_EPOCH, "t"));
    assert_eq!(group.targets().1, [PARTITIONS / 100; 100]);
}
