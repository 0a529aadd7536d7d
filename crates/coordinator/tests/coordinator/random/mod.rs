//! Runs random sequences of requests against a state machine, and checks invariants after each
//! step.

#![allow(clippy::unwrap_used, reason = "a test")]

mod consumer;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_coordinator::format::GroupRecord;
use ailurus_coordinator::{
    CommitPartition, CommitRequest, CoordinatorError, FetchRequest, GroupCoordinatorConfig, GroupEffects, GroupState,
    GroupStm, HeartbeatRequest, JoinProtocol, JoinRequest, LeaveRequest, LeavingMember, ListFilter,
    OffsetDeleteRequest, ParkedReply, ReplyToken, SyncRequest,
};
use ailurus_stm::{Now, Refuse, Tick};
use bytes::Bytes;
use proptest::prelude::*;

const GROUPS: [&str; 2] = ["g", "h"];
const CLIENTS: usize = 5;

#[derive(Clone, Debug)]
enum Step {
    Join { client: usize, group: usize, fresh: bool, known_id: bool, metadata: u8, rebalance_ms: i32 },
    Sync { client: usize, stale: bool },
    Heartbeat { client: usize },
    Leave { client: usize },
    Commit { client: Option<usize>, group: usize, offset: i64 },
    DeleteOffsets { group: usize },
    Delete { group: usize },
    Expire,
    Pass { ms: u64 },
    FailNext,
    Reload,
}

fn step() -> impl Strategy<Value = Step> {
    let (client, group) = (0..CLIENTS, 0..GROUPS.len());
    prop_oneof![
        8 => (client.clone(), group.clone(), prop::bool::weighted(0.2), any::<bool>(), 0u8..3, rebalance_ms())
            .prop_map(|(client, group, fresh, known_id, metadata, rebalance_ms)| Step::Join { client, group, fresh, known_id, metadata, rebalance_ms }),
        8 => (client.clone(), prop::bool::weighted(0.1)).prop_map(|(client, stale)| Step::Sync { client, stale }),
        4 => client.clone().prop_map(|client| Step::Heartbeat { client }),
        2 => client.clone().prop_map(|client| Step::Leave { client }),
        4 => (prop::option::weighted(0.7, client), group.clone(), 0i64..100)
            .prop_map(|(client, group, offset)| Step::Commit { client, group, offset }),
        1 => group.clone().prop_map(|group| Step::DeleteOffsets { group }),
        1 => group.prop_map(|group| Step::Delete { group }),
        1 => Just(Step::Expire),
        6 => prop_oneof![1u64..100, 1_000u64..20_000, Just(100_000)].prop_map(|ms| Step::Pass { ms }),
        1 => Just(Step::FailNext),
        1 => Just(Step::Reload),
    ]
}

/// Rebalance timeouts of members, including none (negative) and zero.
fn rebalance_ms() -> impl Strategy<Value = i32> {
    prop_oneof![4 => Just(10_000), 1 => Just(0), 1 => Just(1), 1 => Just(-1)]
}

#[derive(Default)]
struct Client {
    group: usize,
    member_id: String,
    generation: i32,
}

struct World {
    config: Rc<GroupCoordinatorConfig>,
    stm: GroupStm,
    log: Vec<(Bytes, Option<Bytes>)>,
    tick: u64,
    tokens: u64,
    /// The client of each parked request, by token.
    parked: BTreeMap<u64, usize>,
    clients: Vec<Client>,
    fail_next: bool,
    /// The members of each generation, as announced to its leader.
    told: BTreeMap<(usize, i32, u64), BTreeSet<String>>,
    incarnation: u64,
}

impl World {
    fn new(delay: u64) -> Self {
        let config = GroupCoordinatorConfig {
            initial_rebalance_delay_ms: delay,
            offsets_retention_ms: 50_000,
            max_size: 4,
            ..GroupCoordinatorConfig::default()
        };
        let config = Rc::new(config);
        World {
            stm: GroupStm::new(config.clone()),
            config,
            log: Vec::new(),
            tick: 0,
            tokens: 0,
            parked: BTreeMap::new(),
            clients: (0..CLIENTS).map(|_| Client::default()).collect(),
            fail_next: false,
            told: BTreeMap::new(),
            incarnation: 0,
        }
    }

    fn now(&self) -> Now {
        Now { tick: Tick(self.tick), unix_ms: 1_000_000 + self.tick as i64 }
    }

    /// Runs an operation like the driver.
    fn carry_out<R: Refuse<CoordinatorError>>(
        &mut self,
        verb: impl FnOnce(&mut GroupStm, Now, &mut GroupEffects) -> R,
    ) -> R {
        let now = self.now();
        let mut effects = GroupEffects::default();
        let mut result = verb(&mut self.stm, now, &mut effects);
        let records = std::mem::take(&mut effects.records);
        if self.fail_next && !records.is_empty() {
            self.fail_next = false;
            let error = CoordinatorError::CoordinatorNotAvailable;
            effects.answers.iter_mut().for_each(|(_, answer)| answer.refuse(error));
            result.refuse(error);
            self.stm.append_failed(now, &records, error, &mut effects);
        } else {
            self.log.extend(records.iter().map(GroupRecord::encode));
            self.stm.appended(now, &records, &mut effects);
            if records.iter().any(|record| matches!(record, GroupRecord::Group { value: None, .. })) {
                self.incarnation += 1;
            }
        }
        assert!(effects.records.is_empty(), "a replay asks for records");
        for (token, answer) in effects.answers {
            self.answered(token, answer);
        }
        result
    }

    fn answered(&mut self, token: ReplyToken, answer: ParkedReply) {
        let client = self.parked.remove(&token.0).expect("a token is answered once");
        let ParkedReply::Join(reply) = answer else { return };
        let group = self.clients[client].group;
        if reply.error.is_none() || reply.error == Some(CoordinatorError::MemberIdRequired) {
            self.clients[client].member_id.clone_from(&reply.member_id);
            self.clients[client].generation = reply.generation;
        }
        if reply.error.is_none() && !reply.members.is_empty() && !reply.skip_assignment {
            let members: BTreeSet<_> = reply.members.iter().map(|member| member.member_id.clone()).collect();
            assert!(members.contains(&reply.leader) && reply.leader == reply.member_id);
            assert!(members.len() <= self.config.max_size, "no generation is larger than group.max.size");
            let told = self.told.entry((group, reply.generation, self.incarnation)).or_insert_with(|| members.clone());
            assert_eq!(*told, members, "a generation has one set of members");
        }
    }

    fn run(&mut self, step: &Step) {
        match step.clone() {
            Step::Join { client, group, fresh, known_id, metadata, rebalance_ms } => {
                self.join(client, group, fresh, known_id, metadata, rebalance_ms)
            }
            Step::Sync { client, stale } => self.sync(client, stale),
            Step::Heartbeat { client } => {
                let who = &self.clients[client];
                let request = HeartbeatRequest {
                    group_id: GROUPS[who.group].to_owned(),
                    generation: who.generation,
                    member_id: who.member_id.clone(),
                    instance_id: instance(client),
                };
                let _ = self.carry_out(|stm, now, effects| stm.heartbeat(now, &request, effects));
            }
            Step::Leave { client } => {
                let who = &self.clients[client];
                let member = LeavingMember { member_id: who.member_id.clone(), instance_id: instance(client) };
                let request = LeaveRequest { group_id: GROUPS[who.group].to_owned(), members: vec![member] };
                self.carry_out(|stm, now, effects| stm.leave(now, request, effects));
            }
            Step::Commit { client, group, offset } => self.commit(client, group, offset),
            Step::DeleteOffsets { group } => {
                let topics = vec![("t1".to_owned(), vec![0, 1]), ("t2".to_owned(), vec![0])];
                let request = OffsetDeleteRequest { group_id: GROUPS[group].to_owned(), topics };
                let _ = self.carry_out(|stm, now, effects| stm.delete_offsets(now, request, effects));
            }
            Step::Delete { group } => {
                let _ = self.carry_out(|stm, now, effects| stm.delete(now, GROUPS[group], effects));
            }
            Step::Expire => {
                for group in GROUPS {
                    self.carry_out(|stm, now, effects| stm.expire(now, group, effects));
                }
            }
            Step::Pass { ms } => self.pass(ms),
            Step::FailNext => self.fail_next = true,
            Step::Reload => {
                self.stm = self.loaded();
                self.parked.clear();
                self.told.clear();
            }
        }
    }

    fn park(&mut self, client: usize) -> ReplyToken {
        self.tokens += 1;
        self.parked.insert(self.tokens, client);
        ReplyToken(self.tokens)
    }

    fn join(&mut self, client: usize, group: usize, fresh: bool, known_id: bool, metadata: u8, rebalance_ms: i32) {
        if self.parked.values().any(|parked| *parked == client) {
            return;
        }
        let who = &mut self.clients[client];
        if who.group != group || fresh {
            who.member_id.clear();
        }
        who.group = group;
        let request = JoinRequest {
            group_id: GROUPS[group].to_owned(),
            member_id: who.member_id.clone(),
            instance_id: instance(client),
            client_id: format!("c{client}"),
            client_host: "/127.0.0.1".to_owned(),
            session_timeout_ms: 6_000 + 1_000 * client as i32,
            rebalance_timeout_ms: rebalance_ms,
            protocol_type: "consumer".to_owned(),
            protocols: vec![JoinProtocol { name: "range".to_owned(), metadata: subscription(metadata) }],
            requires_known_member_id: known_id,
            supports_skip_assignment: known_id,
        };
        let token = self.park(client);
        let uuid = u128::from(self.tokens);
        self.carry_out(|stm, now, effects| stm.join(now, token, uuid, request, effects));
    }

    fn sync(&mut self, client: usize, stale: bool) {
        if self.parked.values().any(|parked| *parked == client) {
            return;
        }
        let who = &self.clients[client];
        let request = SyncRequest {
            group_id: GROUPS[who.group].to_owned(),
            generation: who.generation - i32::from(stale),
            member_id: who.member_id.clone(),
            instance_id: instance(client),
            assignments: self
                .clients
                .iter()
                .map(|client| (client.member_id.clone(), Bytes::from_static(b"A")))
                .collect(),
            ..SyncRequest::default()
        };
        let token = self.park(client);
        self.carry_out(|stm, now, effects| stm.sync(now, token, request, effects));
    }

    fn commit(&mut self, client: Option<usize>, group: usize, offset: i64) {
        let partition = CommitPartition { partition: 0, offset, leader_epoch: 3, metadata: "m".to_owned() };
        let topics = vec![(if offset % 2 == 0 { "t1" } else { "t2" }.to_owned(), vec![partition])];
        let mut request = CommitRequest {
            group_id: GROUPS[group].to_owned(),
            generation: -1,
            retention_ms: (offset % 5 == 0).then_some(20_000),
            topics,
            ..CommitRequest::default()
        };
        if let Some(client) = client {
            let who = &self.clients[client];
            request.group_id = GROUPS[who.group].to_owned();
            request.generation = who.generation;
            request.member_id = who.member_id.clone();
            request.instance_id = instance(client);
        }
        self.carry_out(|stm, now, effects| stm.commit(now, request, effects));
    }

    fn pass(&mut self, ms: u64) {
        let end = self.tick + ms;
        let mut fired = 0;
        while let Some(due) = self.stm.next_deadline().filter(|due| due.0 <= end) {
            self.tick = self.tick.max(due.0);
            self.carry_out(|stm, now, effects| stm.on_time(now, effects));
            fired += 1;
            assert!(fired < 1_000, "the timer spins at {due:?}");
        }
        self.tick = end;
    }

    /// Loads another state machine from the same log.
    fn loaded(&self) -> GroupStm {
        let mut stm = GroupStm::new(self.config.clone());
        for (key, value) in &self.log {
            stm.load(self.now(), &GroupRecord::decode(key, value.as_deref()).unwrap().unwrap());
        }
        stm.loaded(self.now(), &mut GroupEffects::default());
        stm
    }

    /// Checks that the stored state equals that of a state machine loaded from the log.
    fn check(&self) {
        let loaded = self.loaded();
        for group in GROUPS {
            let all = FetchRequest { group_id: group.to_owned(), member_epoch: -1, ..FetchRequest::default() };
            assert_eq!(self.stm.fetch(&all, |_, _| true), loaded.fetch(&all, |_, _| true), "offsets of {group}");
            let (ours, theirs) = (self.stm.describe(group), loaded.describe(group));
            if ours.state == GroupState::Stable {
                assert_eq!(ours, theirs);
            }
            // The loaded state machine does not have the group if the log has no record of it, for
            // example because none of its member ids ever joined.
            if ours.state == GroupState::Empty && theirs.state != GroupState::Dead {
                assert_eq!(ours, theirs);
            }
            if ours.state == GroupState::Dead {
                assert_eq!(theirs.state, GroupState::Dead, "{group} is gone here and there");
            }
            let listed = self.stm.list(&ListFilter::default());
            assert_eq!(listed.iter().any(|listed| listed.group_id == group), ours.state != GroupState::Dead);
        }
        // A parked request always has a deadline.
        assert!(self.parked.is_empty() || self.stm.next_deadline().is_some(), "a request is parked without a deadline");
    }

    /// Sends no more requests. In the end, no request is parked, no group has members, and nothing
    /// is left after the retention time.
    fn finish(mut self) {
        self.fail_next = false;
        self.pass(400_000);
        assert!(self.parked.is_empty(), "every request is answered in the end");
        for group in GROUPS {
            assert!(matches!(self.stm.state(group), GroupState::Empty | GroupState::Dead));
        }
        assert_eq!(self.stm.next_deadline(), None, "an empty state machine sleeps");
        self.run(&Step::Expire);
        assert_eq!(self.stm.group_ids().len(), 0, "all has expired");
        assert_eq!(self.loaded().group_ids().len(), 0, "in the log too");
    }
}

/// Returns the instance id of a client. The last two clients are static members.
fn instance(client: usize) -> Option<String> {
    (client >= CLIENTS - 2).then(|| format!("i{client}"))
}

fn subscription(kind: u8) -> Bytes {
    match kind {
        0 => Bytes::from_static(b"\0\0\0\0\0\x01\0\x02t1\xff\xff\xff\xff"),
        1 => Bytes::from_static(b"\0\0\0\0\0\x01\0\x02t2\xff\xff\xff\xff"),
        _ => Bytes::from_static(b"?"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn random_conversations_keep_all_invariants(
        delay in prop_oneof![Just(0u64), Just(3_000)],
        steps in prop::collection::vec(step(), 1..80),
    ) {
        let mut world = World::new(delay);
        for step in &steps {
            world.run(step);
            world.check();
        }
        world.finish();
    }
}
