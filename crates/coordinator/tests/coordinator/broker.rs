//! Tests the coordinator with a real cluster of one broker on the simulated machine: several
//! shards, a log on disk, restarts and crashes. Time is virtual, so a session timeout of ten
//! seconds takes no real time.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::controller::command::{Command, Reply, TopicRef};
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::{ClusterOptions, ClusterShard, OFFSETS_TOPIC, node};
use ailurus_coordinator::format::{CommittedOffset, GroupRecord};
use ailurus_coordinator::{
    CommitPartition, CommitRequest, CoordinatorError, FetchRequest, GroupState, Groups, HeartbeatRequest, JoinProtocol,
    JoinReply, JoinRequest, LeaveRequest, LeavingMember, ListFilter, SyncReply, SyncRequest,
};
use ailurus_model::{PartitionId, TopicId};
use ailurus_partition::Partition;
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{Outcome, Sim, SimConfig, seeds};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_settings::{BrokerSettings, Layer};
use ailurus_storage::StorageConfig;
use bytes::Bytes;

const PARTITIONS: i32 = 5;

fn machine(seed: u64) -> Sim {
    Sim::new(seed, SimConfig { shards: 3, ..SimConfig::default() })
}

/// A broker with the cluster and the group coordinator, but without the network.
#[derive(Clone, Copy)]
struct Broker {
    cluster: Sharded<ClusterShard>,
    groups: Groups,
}

impl Broker {
    async fn start(settings: &[(&str, &str)]) -> Broker {
        Self::start_on(StorageConfig::tiny("/data"), settings).await
    }

    async fn start_on(storage: StorageConfig, settings: &[(&str, &str)]) -> Broker {
        let mut layers = BrokerSettings::default();
        let partitions = PARTITIONS.to_string();
        let own = [("offsets.topic.num.partitions", partitions.as_str()), ("group.initial.rebalance.delay.ms", "0")];
        for (name, value) in own.iter().chain(settings) {
            layers.set(Layer::Flags, name, value).unwrap();
        }
        let options = ClusterOptions {
            tiering: None,
            keeps_tiered_records: false,
            release: Default::default(),
            settings: Arc::new(layers),
            storage,
            limits: Default::default(),
            peering: None,
            endpoints: Vec::new(),
        };
        rt::fs::create_dir_all("/data".as_ref()).await.unwrap();
        let cluster = node::start(options).await.unwrap();
        let groups = Groups::start(cluster).await;
        Broker { cluster, groups }
    }

    /// Starts a broker with `__consumer_offsets` and a topic `t`. All partitions have leaders, and
    /// all partitions are loaded.
    async fn start_ready(settings: &[(&str, &str)]) -> Broker {
        Broker::start(settings).await.ready().await
    }

    async fn ready(self) -> Broker {
        let broker = self;
        broker.create_topic(broker.cluster.local().offsets_topic()).await;
        broker.create_topic(NewTopic { name: "t".to_owned(), partitions: Some(1), ..NewTopic::default() }).await;
        broker.until(async |groups| groups.list(ListFilter::default()).await.error.is_none()).await;
        for number in 0..PARTITIONS {
            let group = group_in(number);
            broker.until(async |groups| groups.fetch(vec![all_of(&group)]).await[0].is_ok()).await;
        }
        broker
    }

    async fn create_topic(&self, topic: NewTopic) {
        let name = topic.name.clone();
        let local = self.cluster.local();
        if local.state().topic(&name).is_none() {
            let reply = local.submit(Command::CreateTopics(vec![topic])).await.unwrap();
            assert!(matches!(&reply, Reply::Topics(results) if results[0].is_ok()), "{reply:?}");
        }
        assert!(local.until_led(&name, Duration::from_secs(60)).await);
    }

    /// Waits until `what` returns true.
    async fn until(&self, what: impl AsyncFn(Groups) -> bool) {
        for _ in 0..10_000 {
            if what(self.groups).await {
                return;
            }
            rt::sleep(Duration::from_millis(10)).await;
        }
        panic!("the condition did not become true in time");
    }

    async fn stop(self) {
        self.groups.stop().await;
        node::stop(self.cluster).await;
    }
}

/// Returns the id of a group that belongs to the partition with this `number`.
fn group_in(number: i32) -> String {
    let mut names = (0..).map(|number| format!("group-{number}"));
    names.find(|name| ailurus_stm::partition_for(name, PARTITIONS).0 == number).unwrap()
}

fn all_of(group: &str) -> FetchRequest {
    FetchRequest { group_id: group.to_owned(), member_epoch: -1, ..FetchRequest::default() }
}

fn join(group: &str, member_id: &str) -> JoinRequest {
    JoinRequest {
        group_id: group.to_owned(),
        member_id: member_id.to_owned(),
        client_id: "c".to_owned(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 30_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinProtocol {
            name: "range".to_owned(),
            metadata: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t"),
        }],
        ..JoinRequest::default()
    }
}

fn sync(group: &str, joined: &JoinReply, assignments: &[&JoinReply]) -> SyncRequest {
    let assign = |joined: &&JoinReply| (joined.member_id.clone(), Bytes::from(format!("for {}", joined.member_id)));
    SyncRequest {
        group_id: group.to_owned(),
        generation: joined.generation,
        member_id: joined.member_id.clone(),
        assignments: assignments.iter().map(assign).collect(),
        ..SyncRequest::default()
    }
}

fn heartbeat(group: &str, joined: &JoinReply) -> HeartbeatRequest {
    HeartbeatRequest {
        group_id: group.to_owned(),
        generation: joined.generation,
        member_id: joined.member_id.clone(),
        instance_id: None,
    }
}

/// Creates a commit of a client without group membership.
fn commit(group: &str, offset: i64) -> CommitRequest {
    let partition = CommitPartition { partition: 0, offset, leader_epoch: 3, metadata: "here".to_owned() };
    CommitRequest {
        group_id: group.to_owned(),
        generation: -1,
        topics: vec![("t".to_owned(), vec![partition])],
        ..CommitRequest::default()
    }
}

fn is_ok(sync: &SyncReply, joined: &JoinReply) {
    assert_eq!(sync.error, None);
    assert_eq!(sync.assignment, format!("for {}", joined.member_id));
}

async fn committed(groups: Groups, group: &str) -> Option<i64> {
    let all = groups.fetch(vec![all_of(group)]).await.remove(0).unwrap();
    Some(all.first()?.1.first()?.offset)
}

/// Creates a stable group with one member.
async fn lone_member(groups: Groups, group: &str) -> JoinReply {
    let joined = groups.join(join(group, "")).await;
    assert_eq!(joined.error, None);
    is_ok(&groups.sync(sync(group, &joined, &[&joined])).await, &joined);
    joined
}

/// Runs `main` for several seeds, each on a new machine.
fn for_seeds<F: Future<Output = ()> + 'static>(main: impl Fn() -> F + Copy + 'static) {
    for seed in seeds(4) {
        machine(seed).run(main).finished();
    }
}

#[test]
fn two_members_rebalance_on_any_shard() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        let groups = broker.groups;
        for number in 0..PARTITIONS {
            let group = group_in(number);
            let first = lone_member(groups, &group).await;
            let (other_group, other) = (group.clone(), rt::TaskClass::Kafka);
            let second = rt::spawn(other, async move { groups.join(join(&other_group, "")).await });
            broker.until(async |groups| groups.heartbeat(heartbeat(&group, &first)).await.is_err()).await;
            assert_eq!(groups.heartbeat(heartbeat(&group, &first)).await, Err(CoordinatorError::RebalanceInProgress));
            let first = groups.join(join(&group, &first.member_id)).await;
            let second = second.await;
            assert_eq!((first.generation, second.generation), (2, 2));
            assert_eq!(first.members.len(), 2);
            let waiting = sync(&group, &second, &[]);
            let waiting = rt::spawn(rt::TaskClass::Kafka, async move { groups.sync(waiting).await });
            is_ok(&groups.sync(sync(&group, &first, &[&first, &second])).await, &first);
            is_ok(&waiting.await, &second);
            let partition = groups.partition_of(&group).expect("it has one");
            let shard = broker.cluster.local().shard_of(partition).expect("it is placed");
            let here = move |_: &Rc<ClusterShard>| groups.list_here(&ListFilter::default());
            let listed = broker.cluster.on(shard, Lane::Kafka, here).await;
            assert!(listed.groups.iter().any(|listed| listed.group_id == group), "{listed:?}");
        }
        let listed = groups.list(ListFilter::default()).await;
        assert_eq!(listed.error, None);
        assert_eq!(listed.groups.len(), PARTITIONS as usize);
        let ids: Vec<_> = (0..PARTITIONS).map(group_in).chain(["nobody".to_owned()]).collect();
        let described = groups.describe(ids.clone()).await;
        for (group, id) in described.iter().zip(&ids).take(PARTITIONS as usize) {
            assert_eq!((&group.group_id, group.state, group.members.len()), (id, GroupState::Stable, 2));
        }
        assert_eq!(described[PARTITIONS as usize].error, Some(CoordinatorError::GroupIdNotFound));
        broker.stop().await;
    });
}

#[test]
fn a_restarted_broker_keeps_groups_and_offsets() {
    for seed in seeds(4) {
        let mut machine = machine(seed);
        let members = machine.run(|| async {
            let broker = Broker::start_ready(&[]).await;
            let mut members = Vec::new();
            for number in 0..PARTITIONS {
                let group = group_in(number);
                members.push(lone_member(broker.groups, &group).await);
                let mut request = commit(&group, 40 + i64::from(number));
                request.member_id = members[number as usize].member_id.clone();
                request.generation = 1;
                assert_eq!(broker.groups.commit(request).await, vec![("t".to_owned(), vec![(0, None)])]);
            }
            broker.stop().await;
            members
        });
        let members = members.finished();
        // Restart with another number of shards, so that partitions move.
        machine.set_shards(2);
        let after = machine.run(move || async move {
            let broker = Broker::start_ready(&[]).await;
            for (number, member) in members.iter().enumerate() {
                let group = group_in(number as i32);
                assert_eq!(broker.groups.heartbeat(heartbeat(&group, member)).await, Ok(()));
                is_ok(&broker.groups.sync(sync(&group, member, &[])).await, member);
                let all = broker.groups.fetch(vec![all_of(&group)]).await.remove(0).unwrap();
                let found = &all[0].1[0];
                assert_eq!(
                    (found.offset, found.leader_epoch, found.metadata.as_str()),
                    (40 + number as i64, 3, "here")
                );
            }
            broker.stop().await;
        });
        after.finished();
    }
}

#[test]
fn acknowledged_commits_survive_a_crash() {
    let mut acknowledged_at_all = 0;
    for seed in seeds(24) {
        let mut machine = machine(seed);
        let acknowledged = Rc::new(RefCell::new(vec![None; PARTITIONS as usize]));
        machine.crash_after(3_000 + seed % 24 * 1_500);
        let told = acknowledged.clone();
        let outcome = machine.run(move || async move {
            let broker = Broker::start_ready(&[]).await;
            for offset in 0.. {
                let number = offset % i64::from(PARTITIONS);
                let reply = broker.groups.commit(commit(&group_in(number as i32), offset)).await;
                assert_eq!(reply[0].1[0].1, None);
                told.borrow_mut()[number as usize] = Some(offset);
            }
        });
        assert!(matches!(outcome, Outcome::Crashed), "only a crash ends it");
        machine.crash();
        let acknowledged = acknowledged.take();
        acknowledged_at_all += acknowledged.iter().flatten().count();
        let checked = machine.run(move || async move {
            let broker = Broker::start_ready(&[]).await;
            for (number, offset) in acknowledged.into_iter().enumerate() {
                let found = committed(broker.groups, &group_in(number as i32)).await;
                // The unacknowledged commit may be present as well.
                assert!(found >= offset, "partition {number}: {offset:?} was acknowledged, {found:?} is there");
            }
            broker.stop().await;
        });
        checked.finished();
    }
    let alone = seeds(24).count() == 1;
    assert!(acknowledged_at_all > 40 || alone, "only {acknowledged_at_all} partitions had something to lose");
}

/// Runs `act` with the partition with this `number`, on the shard that owns it. Then notifies the
/// shard, as the reconciler does when a partition begins to lead.
async fn at_partition<F: Future<Output = ()>>(
    broker: Broker,
    number: i32,
    act: impl Fn(Rc<Partition>) -> F + Send + Clone + 'static,
) {
    let act_here = move |local: Rc<ClusterShard>| {
        let act = act.clone();
        async move {
            let id = local.state().topic(OFFSETS_TOPIC).unwrap().partition(PartitionId(number));
            if let Some(partition) = local.partition(id) {
                act(partition).await;
                local.changed().notify_all();
            }
        }
    };
    broker.cluster.map_async(Lane::Cluster, act_here).await;
}

/// A partition of the topic loses its leadership, is truncated by a newer leader, and leads again.
/// The truncated commit must fail, and the state machine must not remember it.
#[test]
fn the_state_is_loaded_again_in_a_new_term() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        for number in 0..PARTITIONS {
            let group = group_in(number);
            assert_eq!(broker.groups.commit(commit(&group, 5)).await[0].1[0].1, None);
            let lost = group.clone();
            let losing = rt::spawn(rt::TaskClass::Kafka, async move { broker.groups.commit(commit(&lost, 9)).await });
            at_partition(broker, number, |partition| async move {
                let replica = partition.replica();
                while replica.next_offset() == replica.committed_end() {
                    rt::yield_now().await;
                }
                partition.resign();
                let to = replica.log().index_of(replica.committed_end());
                replica.truncate_suffix(to).await.unwrap();
                partition.lead().await.unwrap();
            })
            .await;
            assert!(losing.await[0].1[0].1.is_some(), "the commit was truncated, so it must fail");
            broker.until(async |groups| groups.fetch(vec![all_of(&group_in(number))]).await[0].is_ok()).await;
            assert_eq!(committed(broker.groups, &group).await, Some(5));
            assert_eq!(broker.groups.commit(commit(&group, 7)).await[0].1[0].1, None);
            assert_eq!(committed(broker.groups, &group).await, Some(7));
        }
        broker.stop().await;
    });
}

#[test]
fn silent_members_and_old_offsets_expire() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[("offsets.retention.minutes", "1")]).await;
        let groups = broker.groups;
        let group = group_in(1);
        let member = lone_member(groups, &group).await;
        let mut request = commit(&group, 7);
        request.member_id = member.member_id.clone();
        request.generation = member.generation;
        groups.commit(request).await;
        rt::sleep(Duration::from_secs(9)).await;
        assert_eq!(groups.heartbeat(heartbeat(&group, &member)).await, Ok(()));
        rt::sleep(Duration::from_secs(11)).await;
        assert_eq!(groups.heartbeat(heartbeat(&group, &member)).await, Err(CoordinatorError::UnknownMemberId));
        assert_eq!(groups.describe(vec![group.clone()]).await[0].state, GroupState::Empty);
        assert_eq!(committed(groups, &group).await, Some(7));
        // Expired offsets are removed every ten minutes.
        rt::sleep(Duration::from_secs(660)).await;
        assert_eq!(committed(groups, &group).await, None);
        assert_eq!(groups.list(ListFilter::default()).await.groups, vec![]);
        broker.stop().await;
    });
}

#[test]
fn offsets_of_a_deleted_topic_are_removed() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        for number in 0..PARTITIONS {
            broker.groups.commit(commit(&group_in(number), 7)).await;
        }
        let delete = Command::DeleteTopics(vec![TopicRef::Name("t".to_owned())]);
        broker.cluster.local().submit(delete).await.unwrap();
        for number in 0..PARTITIONS {
            let group = group_in(number);
            broker.until(async |groups| committed(groups, &group).await.is_none()).await;
        }
        broker.stop().await;
    });
}

#[test]
fn offsets_of_a_recreated_topic_are_kept() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        let groups = broker.groups;
        let commit_all = async |offset: i64, some: usize| {
            let commit = |number: usize| {
                let commit = commit(&format!("group-{number}"), offset);
                rt::spawn(rt::TaskClass::Kafka, async move { groups.commit(commit).await })
            };
            for commit in (0..GROUPS).step_by(some).map(commit).collect::<Vec<_>>() {
                assert_eq!(commit.await[0].1[0].1, None);
            }
        };
        // The number of groups is large enough that the removal takes a while. Some of them commit
        // again at once.
        const GROUPS: usize = 600;
        const AGAIN: usize = 9;
        commit_all(7, 1).await;
        make_again(broker).await;
        commit_all(8, AGAIN).await;
        rt::sleep(Duration::from_secs(60)).await;
        for number in 0..GROUPS {
            let found = committed(groups, &format!("group-{number}")).await;
            assert_eq!(found, (number % AGAIN == 0).then_some(8), "group {number}");
        }
        broker.stop().await;
    });
}

/// Deletes the topic `t` and immediately creates it again.
async fn make_again(broker: Broker) {
    let local = broker.cluster.local();
    let again = NewTopic { name: "t".to_owned(), partitions: Some(1), ..NewTopic::default() };
    local.submit(Command::DeleteTopics(vec![TopicRef::Name("t".to_owned())])).await.unwrap();
    local.submit(Command::CreateTopics(vec![again])).await.unwrap();
}

/// The committed offset for each incarnation of `t`, and whether the commit was acknowledged.
type Commits = Rc<RefCell<BTreeMap<TopicId, (i64, bool)>>>;

/// Compares the offsets of all groups with those that were committed to the current topic `t`.
async fn check_commits(broker: Broker, commits: &Commits) {
    let topic = broker.cluster.local().state().topic("t").unwrap().id;
    let known = commits.borrow().get(&topic).copied();
    for number in 0..PARTITIONS {
        let found = committed(broker.groups, &group_in(number)).await;
        match known {
            Some((offset, true)) => assert_eq!(found, Some(offset), "partition {number}: it was acknowledged"),
            Some((offset, false)) => {
                assert!(found.is_none_or(|found| found == offset), "partition {number}: {found:?}")
            }
            None => assert_eq!(found, None, "partition {number}: the offset of a deleted topic"),
        }
    }
}

/// The crash may happen at any step: before the deletion, between the deletion and the creation of
/// the new topic, while old offsets are removed, or while partitions load.
#[test]
fn a_new_topic_does_not_inherit_the_offsets_of_a_deleted_one() {
    for seed in seeds(30) {
        let mut machine = machine(seed);
        let commits = Commits::default();
        for life in 0..4 {
            if life < 3 {
                machine.crash_after(3_000 + (seed * 7_919 + life * 4_241) % 9_000);
            }
            let told = commits.clone();
            let outcome = machine.run(move || async move {
                let broker = Broker::start(&[]).await;
                if broker.cluster.local().state().topic("t").is_some() && rt::random_below(2) == 0 {
                    // The partitions are still loading.
                    make_again(broker).await;
                }
                let broker = broker.ready().await;
                check_commits(broker, &told).await;
                for round in 0..4 {
                    let topic = broker.cluster.local().state().topic("t").unwrap().id;
                    let fresh = told.borrow().len() as i64;
                    let (offset, _) = *told.borrow_mut().entry(topic).or_insert((fresh, false));
                    for number in 0..PARTITIONS {
                        assert_eq!(broker.groups.commit(commit(&group_in(number), offset)).await[0].1, [(0, None)]);
                    }
                    told.borrow_mut().insert(topic, (offset, true));
                    if round < 3 {
                        make_again(broker).await;
                        check_commits(broker, &told).await;
                    }
                }
                broker.stop().await;
            });
            assert!(matches!(outcome, Outcome::Crashed | Outcome::Finished(())), "seed {seed}");
        }
    }
}

/// Records of commits with their own retention time have no field for the topic id, and neither
/// have records of earlier versions.
#[test]
fn offsets_without_a_topic_id_are_removed_if_the_topic_is_deleted_during_loading() {
    for seed in seeds(8) {
        let mut machine = machine(seed);
        let before = machine.run(|| async {
            let broker = Broker::start_ready(&[]).await;
            for number in 0..PARTITIONS {
                let request = CommitRequest { retention_ms: Some(1 << 40), ..commit(&group_in(number), 7) };
                assert_eq!(broker.groups.commit(request).await[0].1, [(0, None)]);
            }
            broker.stop().await;
        });
        before.finished();
        let after = machine.run(|| async {
            let broker = Broker::start(&[]).await;
            make_again(broker).await;
            let broker = broker.ready().await;
            for number in 0..PARTITIONS {
                broker.until(async |groups| committed(groups, &group_in(number)).await.is_none()).await;
            }
            broker.stop().await;
        });
        after.finished();
    }
}

/// Returns the segment file of `__consumer_offsets` that contains `text`, and its position there.
async fn place_of(text: &[u8]) -> (String, u64) {
    let topics = "/data/topics";
    for topic in rt::fs::read_dir(topics.as_ref()).await.unwrap() {
        let topic = format!("{topics}/{}", topic.name.display());
        for log in rt::fs::read_dir(topic.as_ref()).await.unwrap() {
            let log = format!("{topic}/{}", log.name.display());
            for file in rt::fs::read_dir(log.as_ref()).await.unwrap() {
                let file = format!("{log}/{}", file.name.display());
                let bytes = rt::fs::read(file.as_ref()).await.unwrap();
                if let Some(place) = bytes.windows(text.len()).position(|found| found == text) {
                    return (file, place as u64);
                }
            }
        }
    }
    panic!("it is in no segment");
}

#[test]
fn damaged_group_state_does_not_affect_other_groups() {
    let names = (0..).map(|number| format!("group-{number:04}"));
    let groups: Vec<String> =
        names.filter(|name| ailurus_stm::partition_for(name, PARTITIONS).0 == 2).take(3).collect();
    let mut machine = machine(1);
    let committing = groups.clone();
    let before = machine.run(move || async move {
        let broker = Broker::start_ready(&[]).await;
        for group in &committing {
            assert_eq!(broker.groups.commit(commit(group, 7)).await[0].1, [(0, None)]);
        }
        // Wait until the records have been drained to a segment.
        rt::sleep(Duration::from_secs(10)).await;
        broker.stop().await;
        place_of(committing[1].as_bytes()).await
    });
    let (file, place) = before.finished();
    assert!(machine.disk().flip_bit(file, place, 1).unwrap());
    let after = machine.run(move || async move {
        let broker = Broker::start_ready(&[]).await;
        for (group, offset) in groups.iter().zip([Some(7), None, Some(7)]) {
            assert_eq!(committed(broker.groups, group).await, offset, "{group}");
        }
        let damages = broker.cluster.map(Lane::Cluster, |cluster| cluster.damages().len()).await;
        assert_eq!(damages.iter().sum::<usize>(), 1, "an operator can learn of it");
        broker.stop().await;
    });
    after.finished();
}

/// An operator may remove damaged records from the end of the log. Nothing can be read there, and
/// no further record comes before the state machine is loaded.
#[test]
fn the_state_is_loaded_although_the_last_records_were_removed() {
    let group = group_in(2);
    let mut machine = machine(1);
    let committing = group.clone();
    let before = machine.run(move || async move {
        let broker = Broker::start_ready(&[]).await;
        assert_eq!(broker.groups.commit(commit(&committing, 7)).await[0].1, [(0, None)]);
        // Wait until the record has been drained to a segment.
        rt::sleep(Duration::from_secs(10)).await;
        broker.stop().await;
        place_of(committing.as_bytes()).await
    });
    let (file, place) = before.finished();
    assert!(machine.disk().flip_bit(file, place, 1).unwrap());
    let after = machine.run(move || async move {
        let broker = Broker::start_ready(&[]).await;
        at_partition(broker, 2, |partition| async move {
            assert_eq!(partition.skip_damage(None).await.unwrap().len(), 1);
            partition.resign();
            partition.lead().await.unwrap();
        })
        .await;
        broker.until(async |groups| groups.fetch(vec![all_of(&group)]).await[0].is_ok()).await;
        assert_eq!(committed(broker.groups, &group).await, None);
        broker.stop().await;
    });
    after.finished();
}

#[test]
fn commits_wait_while_the_tails_are_full() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        let groups = broker.groups;
        let commit = |_| {
            let partition = CommitPartition { metadata: "m".repeat(4000), ..commit("g", 1).topics[0].1[0].clone() };
            let partitions = (0..5).map(|number| CommitPartition { partition: number, ..partition.clone() }).collect();
            let request = CommitRequest { topics: vec![("t".to_owned(), partitions)], ..commit(&group_in(0), 1) };
            rt::spawn(rt::TaskClass::Kafka, async move { groups.commit(request).await })
        };
        let commits: Vec<_> = (0..100).map(commit).collect();
        let mut most = 0;
        for commit in commits {
            assert!(commit.await[0].1.iter().all(|(_, error)| error.is_none()));
            let tails = broker.cluster.map(Lane::Cluster, |cluster| cluster.storage().stats().tail_bytes).await;
            most = tails.into_iter().fold(most, u64::max);
        }
        // Add the append that found memory last, and the rounding to chunks of the log.
        let allowed = StorageConfig::tiny("/data").tail_bytes_max + (32 << 10);
        assert!(most <= allowed, "{most} bytes waited, {allowed} are allowed");
        broker.stop().await;
    });
}

/// Uses production's limits and an immediate kill. Neither the tail nor the part of the log that is
/// not yet compacted may be large.
#[test]
fn loading_reads_little_more_than_the_live_data() {
    const KEYS: i32 = 1000;
    const COMMITTERS: i32 = 100;
    let commit_of = |key: i32, offset: i64| {
        let partition = CommitPartition { partition: key, ..commit("g", offset).topics[0].1[0].clone() };
        CommitRequest { topics: vec![("t".to_owned(), vec![partition])], ..commit(&group_in(0), offset) }
    };
    for seed in seeds(1) {
        let mut machine = machine(seed);
        machine.crash_after(80_000 + seed % 8 * 10_000);
        let commits = Rc::new(Cell::new(0));
        let counted = commits.clone();
        let outcome = machine.run(move || async move {
            let broker = Broker::start_on(StorageConfig::new("/data"), &[]).await.ready().await;
            let committers = (0..COMMITTERS).map(|committer| {
                let (counted, groups) = (counted.clone(), broker.groups);
                rt::spawn(rt::TaskClass::Kafka, async move {
                    for offset in 0.. {
                        let key = (offset as i32 * COMMITTERS + committer) % KEYS;
                        assert_eq!(groups.commit(commit_of(key, offset)).await[0].1[0].1, None);
                        counted.set(counted.get() + 1);
                        // All committers together make 5,000 commits per second.
                        rt::sleep(Duration::from_millis(20)).await;
                    }
                })
            });
            for committer in committers.collect::<Vec<_>>() {
                committer.await;
            }
        });
        assert!(matches!(outcome, Outcome::Crashed), "only a crash ends it");
        machine.crash();
        assert!(commits.get() > 5_000, "only {} commits before the crash", commits.get());
        let loaded = machine.run(|| async {
            let broker = Broker::start_on(StorageConfig::new("/data"), &[]).await.ready().await;
            let all = broker.groups.fetch(vec![all_of(&group_in(0))]).await.remove(0).unwrap();
            assert_eq!(all[0].1.len(), KEYS as usize);
            let groups = broker.groups;
            let loaded: u64 = broker.cluster.map(Lane::Cluster, move |_| groups.loaded_bytes()).await.iter().sum();
            broker.stop().await;
            loaded
        });
        let loaded = loaded.finished();
        let live = KEYS as u64 * one_commit();
        assert!(loaded <= 3 * live, "{loaded} bytes were read for {live} live ones");
    }
}

/// Returns the size of a batch with one commit, in bytes.
fn one_commit() -> u64 {
    let value = CommittedOffset {
        offset: 1,
        leader_epoch: 3,
        metadata: "here".to_owned(),
        commit_timestamp: 1,
        expire_timestamp: None,
        topic_id: TopicId(1),
    };
    let record = GroupRecord::Offset { group: group_in(0), topic: "t".to_owned(), partition: 1, value: Some(value) };
    let (key, value) = record.encode();
    let mut batch = BatchBuilder::new();
    batch.push(1, Some(&key), value.as_deref(), &[]);
    batch.build().len() as u64
}

#[test]
fn the_offsets_topic_can_have_any_allowed_number_of_partitions() {
    for_seeds(|| async {
        let extremes = [("offsets.topic.num.partitions", "10000"), ("offsets.topic.segment.bytes", "14")];
        let broker = Broker::start(&extremes).await;
        let local = broker.cluster.local();
        assert!(local.check_create(&[local.offsets_topic()])[0].is_ok());
        broker.stop().await;
    });
}

#[test]
fn no_coordinator_exists_without_the_offsets_topic() {
    for_seeds(|| async {
        let broker = Broker::start(&[]).await;
        let groups = broker.groups;
        assert_eq!(groups.partition_of("g"), None);
        let unavailable = Some(CoordinatorError::CoordinatorNotAvailable);
        let joined = groups.join(join("g", "")).await;
        assert_eq!(joined.error, unavailable);
        assert_eq!(groups.sync(sync("g", &joined, &[])).await.error, unavailable);
        assert_eq!(groups.heartbeat(heartbeat("g", &joined)).await.err(), unavailable);
        assert_eq!(groups.commit(commit("g", 1)).await, vec![("t".to_owned(), vec![(0, unavailable)])]);
        assert_eq!(groups.fetch(vec![all_of("g")]).await, vec![Err(CoordinatorError::CoordinatorNotAvailable)]);
        assert_eq!(groups.delete(vec!["g".to_owned()]).await, vec![Err(CoordinatorError::CoordinatorNotAvailable)]);
        assert_eq!(groups.list(ListFilter::default()).await.groups, vec![]);
        broker.stop().await;
    });
}

#[test]
fn parked_requests_are_answered_when_the_broker_stops() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        let groups = broker.groups;
        let group = group_in(2);
        lone_member(groups, &group).await;
        let waiting = rt::spawn(rt::TaskClass::Kafka, {
            let group = group.clone();
            async move { groups.join(join(&group, "")).await }
        });
        broker
            .until(async |groups| groups.describe(vec![group.clone()]).await[0].state == GroupState::PreparingRebalance)
            .await;
        broker.stop().await;
        assert_eq!(waiting.await.error, Some(CoordinatorError::NotCoordinator));
    });
}

#[test]
fn one_request_can_delete_many_groups() {
    for_seeds(|| async {
        let broker = Broker::start_ready(&[]).await;
        let groups = broker.groups;
        let ids: Vec<_> = (0..PARTITIONS).map(group_in).collect();
        for id in &ids {
            groups.commit(commit(id, 7)).await;
        }
        let member = lone_member(groups, &ids[3]).await;
        let mut results = groups.delete(ids.clone()).await;
        assert_eq!(results.remove(3), Err(CoordinatorError::NonEmptyGroup));
        assert!(results.iter().all(Result::is_ok));
        let leaving = LeavingMember { member_id: member.member_id, instance_id: None };
        let left = groups.leave(LeaveRequest { group_id: ids[3].clone(), members: vec![leaving] }).await;
        assert_eq!((left.error, left.members[0].1), (None, None));
        assert_eq!(
            groups.delete(vec![ids[3].clone(), ids[0].clone()]).await,
            [Ok(()), Err(CoordinatorError::GroupIdNotFound)]
        );
        assert_eq!(groups.list(ListFilter::default()).await.groups, vec![]);
        broker.stop().await;
    });
}
