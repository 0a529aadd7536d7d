//! Random histories of one consumer group whose clients follow their protocols, while replies are
//! lost, appends fail, topics change and the state machine is loaded again.
//!
//! The checks use what the clients believe that they own, not the broker's view of it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_coordinator::format::GroupRecord;
use ailurus_coordinator::format::consumer::PartitionSet;
use ailurus_coordinator::{
    AWAY_EPOCH, Catalog, ConsumerHeartbeat, CoordinatorError, GroupCoordinatorConfig, GroupEffects, GroupState,
    GroupStm, HeartbeatRequest, JoinProtocol, JoinReply, JoinRequest, JoinedMember, LEAVE_EPOCH, LeaveRequest,
    LeavingMember, MemoryCatalog, ParkedReply, ReplyToken, SyncReply, SyncRequest,
};
use ailurus_model::{PartitionId, Revision, TopicId, TopicIdPartition};
use ailurus_stm::{Now, Refuse, Tick};
use bytes::{Buf, BufMut, Bytes};
use proptest::prelude::*;

const CLIENTS: usize = 5;
const TOPICS: [&str; 3] = ["a", "b", "c"];

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Kind {
    #[default]
    Stopped,
    Dynamic,
    Static,
    /// Classic, and gives up all partitions before it joins.
    Eager,
    /// Classic, and keeps its partitions while it joins.
    Cooperative,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The client ends, with or without leaving, and starts as another process.
    Restart {
        client: usize,
        leaves: bool,
        kind: Kind,
        topics: u8,
    },
    /// The client sends its next request.
    Act {
        client: usize,
        revokes: bool,
        loses_reply: bool,
    },
    Subscribe {
        client: usize,
        topics: u8,
    },
    Grow {
        topic: usize,
    },
    Recreate {
        topic: usize,
    },
    Pass {
        ms: u64,
    },
    /// The next append stores only this many records.
    FailNext {
        kept: usize,
    },
    Reload,
}

fn step(is_mixed: bool) -> impl Strategy<Value = Step> {
    let kinds = [Kind::Stopped, Kind::Dynamic, Kind::Static, Kind::Eager, Kind::Cooperative, Kind::Cooperative];
    let kind = prop::sample::select(kinds[..if is_mixed { 6 } else { 3 }].to_vec());
    let chance = prop::bool::weighted;
    prop_oneof![
        5 => (0..CLIENTS, chance(0.8), kind, 1..8u8)
            .prop_map(|(client, leaves, kind, topics)| Step::Restart { client, leaves, kind, topics }),
        40 => (0..CLIENTS, chance(0.6), chance(0.1))
            .prop_map(|(client, revokes, loses_reply)| Step::Act { client, revokes, loses_reply }),
        1 => (0..CLIENTS, 0..8u8).prop_map(|(client, topics)| Step::Subscribe { client, topics }),
        1 => (0..TOPICS.len()).prop_map(|topic| Step::Grow { topic }),
        // Classic members cannot tell two topics of the same name apart.
        1 => (0..TOPICS.len()).prop_map(move |topic| if is_mixed { Step::Grow { topic } } else { Step::Recreate { topic } }),
        2 => prop_oneof![1..100u64, 1_000..25_000u64].prop_map(|ms| Step::Pass { ms }),
        1 => (0..if is_mixed { 1 } else { 8usize }).prop_map(|kept| Step::FailNext { kept }),
        1 => Just(Step::Reload),
    ]
}

/// The next request of a classic client.
#[derive(Clone, Default)]
enum Next {
    #[default]
    Join,
    /// With the members that the client must assign, if it is the leader.
    Sync(Vec<JoinedMember>),
    Heartbeat,
    Parked,
}

#[derive(Default)]
struct Client {
    kind: Kind,
    /// One bit for each of [`TOPICS`].
    topics: u8,
    id: String,
    epoch: i32,
    /// The last assignment that the client has received.
    assigned: PartitionSet,
    /// The partitions that the client consumes.
    owned: PartitionSet,
    /// The partitions in the last heartbeat that was answered.
    reported: Option<PartitionSet>,
    next: Next,
    /// The revision of the topics in the last assignment that this client has computed.
    led_at: Option<Revision>,
    /// Whether the group has removed the client, which has not noticed yet.
    is_removed: bool,
}

impl Client {
    fn names(&self) -> impl Iterator<Item = &'static str> {
        TOPICS.into_iter().enumerate().filter(|(at, _)| self.topics & 1 << at != 0).map(|(_, name)| name)
    }

    fn receive(&mut self, assigned: PartitionSet) {
        self.owned.extend(&assigned);
        self.assigned = assigned;
    }

    fn start_over(&mut self) {
        *self = Client { kind: self.kind, topics: self.topics, id: self.id.clone(), ..Client::default() };
    }

    fn classic_failed(&mut self, error: CoordinatorError) {
        if matches!(error, CoordinatorError::UnknownMemberId | CoordinatorError::IllegalGeneration) {
            self.start_over();
        }
        if error == CoordinatorError::UnknownMemberId {
            self.id.clear();
        }
        self.next = Next::Join;
    }
}

struct World {
    /// Whether even a group of two members pauses after its assignments.
    is_paced: bool,
    catalog: Rc<MemoryCatalog>,
    stm: GroupStm,
    log: Vec<(Bytes, Option<Bytes>)>,
    tick: u64,
    /// The last number that was used for a token or an id.
    serial: u64,
    parked: BTreeMap<u64, usize>,
    clients: Vec<Client>,
    fail_next: Option<usize>,
}

impl World {
    fn new(is_paced: bool) -> Self {
        let catalog = Rc::new(MemoryCatalog::default());
        catalog.set("a", TopicId(1), 4);
        catalog.set("b", TopicId(2), 3);
        let clients = (0..CLIENTS).map(|_| Client::default()).collect();
        let (stm, log, parked) = (empty_stm(&catalog, is_paced), Vec::new(), BTreeMap::new());
        World { is_paced, catalog, stm, log, tick: 0, serial: 2, parked, clients, fail_next: None }
    }

    fn now(&self) -> Now {
        Now { tick: Tick(self.tick), unix_ms: 1_000_000 + self.tick as i64 }
    }

    fn serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    /// Runs an operation like the driver.
    fn carry_out<R: Refuse<CoordinatorError>>(
        &mut self,
        verb: impl FnOnce(&mut GroupStm, Now, &mut GroupEffects) -> R,
    ) -> R {
        let (now, mut effects) = (self.now(), GroupEffects::default());
        let mut result = verb(&mut self.stm, now, &mut effects);
        let mut records = std::mem::take(&mut effects.records);
        if let Some(kept) = self.fail_next.take_if(|kept| *kept < records.len()) {
            let error = CoordinatorError::CoordinatorNotAvailable;
            effects.answers.iter_mut().for_each(|(_, answer)| answer.refuse(error));
            result.refuse(error);
            self.stm.append_failed(now, &records.split_off(kept), error, &mut effects);
        }
        self.log.extend(records.iter().map(GroupRecord::encode));
        self.stm.appended(now, &records, &mut effects);
        assert!(effects.records.is_empty(), "the runtime stores no record of a replay");
        for (token, answer) in effects.answers {
            match (self.parked.remove(&token.0), answer) {
                (Some(client), ParkedReply::Join(reply)) => self.joined(client, reply),
                (Some(client), ParkedReply::Sync(reply)) => self.synced(client, reply),
                (None, _) => {}
            }
        }
        self.check_owners();
        result
    }

    fn run(&mut self, step: Step) {
        match step {
            Step::Restart { client, leaves, kind, topics } => self.restart(client, leaves, kind, topics),
            Step::Act { client, revokes, loses_reply } => self.act(client, revokes, loses_reply),
            Step::Subscribe { client, topics } if matches!(self.clients[client].kind, Kind::Dynamic | Kind::Static) => {
                (self.clients[client].topics, self.clients[client].reported) = (topics, None);
            }
            Step::Subscribe { .. } => {}
            Step::Grow { topic } => match self.catalog.topic(TOPICS[topic]) {
                Some(known) => self.catalog.set(&known.name, known.id, known.partitions + 2),
                None => self.run(Step::Recreate { topic }),
            },
            Step::Recreate { topic } => {
                let id = TopicId(self.serial().into());
                self.catalog.set(TOPICS[topic], id, 3);
            }
            Step::Pass { ms } => self.pass(ms),
            Step::FailNext { kept } => self.fail_next = Some(kept),
            Step::Reload => self.reload(),
        }
    }

    fn reload(&mut self) {
        self.stm = self.load(&self.log);
        std::mem::take(&mut self.parked).into_values().for_each(|at| self.clients[at].next = Next::Join);
        // As in Kafka, a classic group stores a removal only with the next assignment or when it
        // becomes empty, so a reload can restore the member.
        let members = self.stm.describe("g").members;
        for client in self.clients.iter_mut().filter(|client| members.iter().any(|it| it.member_id == client.id)) {
            client.is_removed = false;
        }
    }

    fn pass(&mut self, ms: u64) {
        let end = self.tick + ms;
        for fired in 0.. {
            let Some(due) = self.stm.next_deadline().filter(|due| due.0 <= end) else { break };
            assert!(fired < 1_000, "the timer spins at {due:?}");
            self.tick = self.tick.max(due.0);
            self.carry_out(|stm, now, effects| stm.on_time(now, effects));
        }
        self.tick = end;
    }

    fn restart(&mut self, at: usize, leaves: bool, kind: Kind, topics: u8) {
        self.parked.retain(|_, client| *client != at);
        let id =
            if matches!(kind, Kind::Dynamic | Kind::Static) { format!("m{}", self.serial()) } else { String::new() };
        let request = self.heartbeat_of(at);
        let before = std::mem::replace(&mut self.clients[at], Client { kind, topics, id, ..Client::default() });
        let member_epoch = if before.kind == Kind::Static { AWAY_EPOCH } else { LEAVE_EPOCH };
        match before.kind {
            Kind::Dynamic | Kind::Static if leaves => {
                let request = ConsumerHeartbeat { member_epoch, ..request };
                let _may_be_unknown = self.carry_out(|stm, now, effects| stm.consumer_heartbeat(now, request, effects));
            }
            Kind::Eager | Kind::Cooperative if leaves => {
                let members = vec![LeavingMember { member_id: before.id, instance_id: None }];
                let request = LeaveRequest { group_id: "g".to_owned(), members };
                self.carry_out(|stm, now, effects| stm.leave(now, request, effects));
            }
            _ => {}
        }
    }

    fn act(&mut self, at: usize, revokes: bool, loses_reply: bool) {
        let client = &mut self.clients[at];
        let has_revoked = revokes && client.owned != client.assigned;
        if has_revoked {
            client.owned.clone_from(&client.assigned);
        }
        let is_outdated = client.led_at.is_some_and(|revision| revision != self.catalog.revision());
        match (client.kind, client.next.clone()) {
            (Kind::Stopped, _) | (_, Next::Parked) => {}
            (Kind::Dynamic | Kind::Static, _) => self.beat(at, loses_reply),
            (_, Next::Sync(members)) => self.sync(at, &members),
            (_, Next::Heartbeat) if !has_revoked && !is_outdated => self.classic_heartbeat(at),
            (_, Next::Heartbeat | Next::Join) => self.join(at),
        }
    }

    /// Returns the next heartbeat of a client. Odd clients subscribe with a regular expression, and
    /// the first one asks for the range assignor.
    fn heartbeat_of(&self, at: usize) -> ConsumerHeartbeat {
        let client = &self.clients[at];
        let is_full = client.reported.is_none();
        ConsumerHeartbeat {
            group_id: "g".to_owned(),
            member_id: client.id.clone(),
            member_epoch: client.epoch,
            instance_id: (client.kind == Kind::Static).then(|| format!("i{at}")),
            rebalance_timeout_ms: is_full.then_some(20_000),
            topics: (is_full && at.is_multiple_of(2)).then(|| client.names().map(str::to_owned).collect()),
            regex: (is_full && at % 2 == 1).then(|| Vec::from_iter(client.names()).join("|")),
            assignor: (is_full && at == 0).then(|| "range".to_owned()),
            owned: Some(client.owned.clone()).filter(|owned| client.reported.as_ref() != Some(owned)),
            ..ConsumerHeartbeat::default()
        }
    }

    fn beat(&mut self, at: usize, loses_reply: bool) {
        let request = self.heartbeat_of(at);
        let result = self.carry_out(|stm, now, effects| stm.consumer_heartbeat(now, request, effects));
        let client = &mut self.clients[at];
        client.reported = None;
        match result.map_err(|refusal| refusal.error) {
            _ if loses_reply => {}
            Ok(reply) => {
                (client.epoch, client.reported, client.is_removed) =
                    (reply.member_epoch, Some(client.owned.clone()), false);
                let numbered =
                    |(topic, numbers): (TopicId, Vec<i32>)| numbers.into_iter().map(move |it| partition(topic, it));
                reply.assignment.into_iter().for_each(|it| client.receive(it.into_iter().flat_map(numbered).collect()));
            }
            Err(CoordinatorError::CoordinatorNotAvailable | CoordinatorError::UnreleasedInstanceId) => {}
            Err(CoordinatorError::FencedMemberEpoch | CoordinatorError::UnknownMemberId) => client.start_over(),
            Err(CoordinatorError::GroupIdNotFound) if client.epoch > 0 => client.start_over(),
            Err(error) => panic!("client {at} follows the protocol and gets {error}"),
        }
    }

    fn park(&mut self, at: usize) -> ReplyToken {
        let token = self.serial();
        self.parked.insert(token, at);
        self.clients[at].next = Next::Parked;
        ReplyToken(token)
    }

    fn join(&mut self, at: usize) {
        let token = self.park(at);
        let client = &mut self.clients[at];
        if client.kind == Kind::Eager {
            client.assigned.clear();
        }
        (client.owned, client.led_at) = (client.assigned.clone(), None);
        let mut metadata = vec![0, 1, 0, 0, 0, client.names().count() as u8];
        client.names().for_each(|name| metadata.extend([0, 1, name.as_bytes()[0]]));
        metadata.put_i32(-1);
        put_partitions(&mut metadata, &client.owned, &self.catalog);
        let request = JoinRequest {
            group_id: "g".to_owned(),
            member_id: client.id.clone(),
            session_timeout_ms: 30_000,
            rebalance_timeout_ms: 20_000,
            protocol_type: "consumer".to_owned(),
            protocols: vec![JoinProtocol { name: "first".to_owned(), metadata: metadata.into() }],
            requires_known_member_id: true,
            ..JoinRequest::default()
        };
        self.carry_out(|stm, now, effects| stm.join(now, token, token.0.into(), request, effects));
    }

    fn joined(&mut self, at: usize, reply: JoinReply) {
        let client = &mut self.clients[at];
        client.id = reply.member_id;
        // A removed member that is admitted under its old id must not count on its partitions.
        if client.is_removed {
            client.start_over();
        }
        match reply.error {
            Some(error) => client.classic_failed(error),
            None => (client.epoch, client.next) = (reply.generation, Next::Sync(reply.members)),
        }
    }

    fn sync(&mut self, at: usize, members: &[JoinedMember]) {
        let (token, assignments) = (self.park(at), assign(members, &self.catalog));
        let client = &mut self.clients[at];
        client.led_at = (!members.is_empty()).then(|| self.catalog.revision());
        let (group_id, member_id, generation) = ("g".to_owned(), client.id.clone(), client.epoch);
        let request = SyncRequest { group_id, member_id, generation, assignments, ..SyncRequest::default() };
        self.carry_out(|stm, now, effects| stm.sync(now, token, request, effects));
    }

    fn synced(&mut self, at: usize, reply: SyncReply) {
        let client = &mut self.clients[at];
        client.next = Next::Heartbeat;
        match reply.error {
            Some(error) => client.classic_failed(error),
            None => client.receive(get_partitions(&reply.assignment[2..], &self.catalog)),
        }
    }

    fn classic_heartbeat(&mut self, at: usize) {
        let (member_id, generation) = (self.clients[at].id.clone(), self.clients[at].epoch);
        let request = HeartbeatRequest { group_id: "g".to_owned(), member_id, generation, instance_id: None };
        if let Err(error) = self.carry_out(|stm, now, effects| stm.heartbeat(now, &request, effects)) {
            self.clients[at].classic_failed(error);
        }
    }

    fn load(&self, log: &[(Bytes, Option<Bytes>)]) -> GroupStm {
        let mut stm = empty_stm(&self.catalog, self.is_paced);
        for (key, value) in log {
            stm.load(self.now(), &GroupRecord::decode(key, value.as_deref()).unwrap().unwrap());
        }
        stm.loaded(self.now(), &mut GroupEffects::default());
        stm
    }

    fn compacted(&self) -> Vec<(Bytes, Option<Bytes>)> {
        let mut seen = BTreeSet::new();
        let last = self.log.iter().rev().filter(|(key, value)| seen.insert(key) && value.is_some());
        Vec::from_iter(last.cloned()).into_iter().rev().collect()
    }

    /// Checks that no two members consume the same partition. Returns the consumed partitions.
    fn check_owners(&mut self) -> PartitionSet {
        let consumers = self.stm.describe_consumers("g").into_iter().flat_map(|group| group.members);
        // A member without an epoch is the remainder of a removal that was stored in part.
        let consumers = consumers.filter(|member| member.epoch != 0).map(|member| member.member_id);
        let members: BTreeSet<_> =
            consumers.chain(self.stm.describe("g").members.into_iter().map(|it| it.member_id)).collect();
        let mut consumed = PartitionSet::new();
        for client in &mut self.clients {
            client.is_removed |= !client.owned.is_empty() && !members.contains(&client.id);
            for partition in client.owned.iter().filter(|_| !client.is_removed) {
                assert!(consumed.insert(*partition), "{partition:?} has two owners, one of them {}", client.id);
            }
        }
        consumed
    }

    fn check_log(&self) {
        let mut live = self.stm.describe_consumers("g");
        // The pause is not stored.
        if let Some(live) = live.as_mut().ok().filter(|it| self.is_paced && it.state == GroupState::Assigning) {
            live.state = self.load(&self.log).state("g");
        }
        assert_eq!(self.load(&self.log).describe_consumers("g"), live);
        assert_eq!(self.load(&self.compacted()).describe_consumers("g"), live, "after compaction");
    }

    /// Without further faults, the clients consume all of their partitions and no others. After
    /// they have stopped, nothing remains of the group.
    fn finish(mut self) {
        self.fail_next = None;
        for _ in 0..30 {
            (0..CLIENTS).for_each(|at| self.act(at, true, false));
            self.pass(3_000);
        }
        let wanted = |client: &Client| {
            PartitionSet::from_iter(client.names().flat_map(|name| partitions_of(name, &self.catalog)))
        };
        assert!(self.clients.iter().all(|client| client.owned.is_subset(&wanted(client))));
        let all: PartitionSet = self.clients.iter().filter(|it| it.kind != Kind::Stopped).flat_map(wanted).collect();
        assert_eq!(self.check_owners(), all, "{:#?}", self.stm.describe_consumers("g"));
        assert!(matches!(self.stm.state("g"), GroupState::Stable | GroupState::Empty | GroupState::Dead));
        self.check_log();
        self.pass(400_000);
        assert_eq!(self.stm.next_deadline(), None, "an empty state machine sleeps");
        self.carry_out(|stm, now, effects| stm.expire(now, "g", effects));
        assert_eq!((self.stm.group_ids(), self.compacted()), (vec![], vec![]));
    }
}

fn empty_stm(catalog: &Rc<MemoryCatalog>, is_paced: bool) -> GroupStm {
    let mut config = GroupCoordinatorConfig { initial_rebalance_delay_ms: 0, ..GroupCoordinatorConfig::default() };
    if is_paced {
        (config.prompt_members_max, config.member_pause_us) = (1, 20_000);
    }
    GroupStm::new(Rc::new(config)).with_catalog(catalog.clone())
}

fn partition(topic: TopicId, number: i32) -> TopicIdPartition {
    TopicIdPartition { topic, partition: PartitionId(number) }
}

fn partitions_of(name: &str, catalog: &MemoryCatalog) -> Vec<TopicIdPartition> {
    catalog
        .topic(name)
        .into_iter()
        .flat_map(|it| (0..it.partitions).map(move |number| partition(it.id, number)))
        .collect()
}

/// Assigns as the leader of a classic group: in turns, and never a partition that another member
/// still owns.
fn assign(members: &[JoinedMember], catalog: &MemoryCatalog) -> Vec<(String, Bytes)> {
    let names_end = |member: &JoinedMember| 6 + 3 * usize::from(member.metadata[5]);
    let owned: Vec<_> = members.iter().map(|it| get_partitions(&it.metadata[names_end(it) + 4..], catalog)).collect();
    let mut assigned = vec![PartitionSet::new(); members.len()];
    for name in TOPICS {
        let subscribes = |at: &usize| members[*at].metadata[6..names_end(&members[*at])].contains(&name.as_bytes()[0]);
        for (partition, at) in
            partitions_of(name, catalog).into_iter().zip((0..members.len()).filter(subscribes).cycle())
        {
            if (0..members.len()).all(|other| other == at || !owned[other].contains(&partition)) {
                assigned[at].insert(partition);
            }
        }
    }
    let encode = |(member, partitions): (&JoinedMember, PartitionSet)| {
        let mut bytes = vec![0, 1];
        put_partitions(&mut bytes, &partitions, catalog);
        bytes.put_i32(-1);
        (member.member_id.clone(), bytes.into())
    };
    members.iter().zip(assigned).map(encode).collect()
}

fn put_partitions(out: &mut Vec<u8>, partitions: &PartitionSet, catalog: &MemoryCatalog) {
    out.put_i32(partitions.len() as i32);
    for TopicIdPartition { topic, partition } in partitions {
        out.extend([0, 1, catalog.topic_by_id(*topic).unwrap().name.as_bytes()[0]]);
        out.put_i32(1);
        out.put_i32(partition.0);
    }
}

fn get_partitions(mut bytes: &[u8], catalog: &MemoryCatalog) -> PartitionSet {
    let mut partitions = PartitionSet::new();
    for _ in 0..bytes.get_i32() {
        let topic = catalog.topic(std::str::from_utf8(&bytes.copy_to_bytes(3)[2..]).unwrap()).unwrap().id;
        partitions.extend((0..bytes.get_i32()).map(|_| partition(topic, bytes.get_i32())));
    }
    partitions
}

fn run_history(steps: Vec<Step>, is_paced: bool) {
    let mut world = World::new(is_paced);
    for (at, step) in steps.into_iter().enumerate() {
        world.run(step);
        world.check_owners();
        if at.is_multiple_of(8) {
            world.check_log();
        }
    }
    world.finish();
}

/// A client would take the epoch 0 for its own, and its next heartbeat would be an invalid join.
#[test]
fn no_member_is_admitted_before_the_first_assignment_is_stored() {
    for kept in 0..8 {
        let mut world = World::new(true);
        for (client, kept) in [(1, 1), (0, kept)] {
            world.restart(client, false, Kind::Dynamic, 1);
            world.run(Step::FailNext { kept });
            world.act(client, false, false);
        }
        world.finish();
    }
}

#[test]
fn a_classic_member_keeps_its_partitions_if_its_removal_was_not_stored() {
    let mut world = World::new(false);
    world.restart(0, false, Kind::Cooperative, 1);
    (0..3).for_each(|_| world.act(0, false, false));
    world.restart(1, false, Kind::Eager, 1);
    (0..2).for_each(|_| world.act(1, false, false));
    world.pass(20_000);
    assert!(world.clients[0].is_removed, "it has not joined within the rebalance timeout");
    world.reload();
    assert_eq!(world.check_owners().len(), 4);
    world.finish();
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_partition_never_has_two_owners(steps in prop::collection::vec(step(false), 1..200)) {
        run_history(steps, false);
    }

    #[test]
    fn a_partition_never_has_two_owners_during_migration(steps in prop::collection::vec(step(true), 1..200)) {
        run_history(steps, false);
    }

    #[test]
    fn a_partition_never_has_two_owners_while_assignments_pause(
        steps in any::<bool>().prop_flat_map(|is_mixed| prop::collection::vec(step(is_mixed), 1..200)),
    ) {
        run_history(steps, true);
    }
}
