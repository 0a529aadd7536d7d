//! Dead letters while brokers fail.

use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};

use super::*;
use crate::cluster::{FAILOVER, NEWS, create, described, produce, quorum};
use crate::share_failover::{self, member};
use crate::share_member::RELEASE;
use crate::trio::on_three;

async fn alter_queue(member: &Member, (name, value): (&str, &str)) {
    let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() }];
    let resources = vec![AlterConfigsResource { resource_type: 2, resource_name: QUEUE.into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
    assert_eq!(member.call(1, &request).await.responses[0].error_code, OK);
}

#[test]
fn a_new_leader_resumes_without_a_fetch_and_knows_the_causes() {
    on_three(SMALL, async |trio| {
        let [coordinator, leader, third] = share_failover::begin().await;
        let (mut a, operator) = (member(leader, "a").await, member(coordinator, "b").await);
        configure(&a).await;
        create(QUEUE, &[coordinator, third, leader]).await;
        reject(&mut a, 0, 3).await;
        assert_eq!(a.fetch(2).await, "0:4-5#1");
        assert_eq!(a.acknowledge(&[(4, 5, RELEASE)]).await, OK);
        assert_eq!(a.fetch(2).await, "0:4-5#2");
        assert_eq!(a.acknowledge(&[(4, 4, REJECT), (5, 5, RELEASE)]).await, OK);
        trio.kill(leader);
        rt::sleep(FAILOVER).await;
        alter_queue(&operator, ENABLED).await;
        until_finished(&operator).await;
        let letters = letters(&member(described(third, QUEUE).await.leader_id, "c").await, 0).await;
        assert_eq!(headers(&letters, "offset"), ["0", "1", "2", "3", "4", "5"]);
        assert_eq!(headers(&letters[3..], "delivery.count"), ["1", "2", "2"]);
        assert_eq!(headers(&letters[3..], "message"), [REJECTED, REJECTED, EXHAUSTED]);
    });
}

const UNREPLICATED: &[(&str, &str)] = &[SMALL[0], SMALL[1], ("offsets.topic.replication.factor", "1")];

/// Returns the broker with the only replicas of the group and of its partition, and the others.
async fn begin_on_one() -> (i32, [i32; 2]) {
    let first = member(1, "a").await;
    first.configure("share.auto.offset.reset", "earliest").await;
    first.coordinator().await;
    rt::sleep(NEWS).await;
    let leader = first.coordinator().await;
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1];
    create("t", &[leader]).await;
    (leader, others)
}

#[test]
fn groups_need_no_controller_in_a_cluster_without_queues() {
    on_three(UNREPLICATED, async |trio| {
        let (leader, others) = begin_on_one().await;
        for sequence in 0..250 {
            assert_eq!(produce(leader, sequence).await.error_code, OK);
        }
        let mut a = member(leader, "a").await;
        a.configure("share.partition.max.record.locks", "100").await;
        a.join().await;
        reject(&mut a, 0, 9).await;
        trio.cut(leader, &others);
        rt::sleep(FAILOVER).await;
        for (first, last) in [(10, 109), (110, 209), (210, 249)] {
            reject(&mut a, first, last).await;
        }
    });
}

#[test]
fn a_leader_that_has_not_heard_of_the_queue_loses_no_dead_letter() {
    for (queue, expected) in [(QUEUE, &["1"][..]), ("", &[])] {
        on_three(UNREPLICATED, move |trio| async move {
            let (leader, others) = begin_on_one().await;
            create(QUEUE, &[leader]).await;
            alter_queue(&member(leader, "a").await, ENABLED).await;
            trio.cut(leader, &others);
            rt::sleep(FAILOVER).await;
            trio.heal();
            rt::sleep(2 * FAILOVER).await;
            assert_ne!(quorum(others[0]).await.0, leader, "another broker is the controller");
            for sequence in 0..2 {
                assert_eq!(produce(leader, sequence).await.error_code, OK);
            }
            let (mut a, operator) = (member(leader, "a").await, member(others[0], "b").await);
            a.join().await;
            assert_eq!(a.poll(2, SECOND).await, "0:0-1#1");
            rt::sleep(SECOND).await;
            assert_eq!(a.acknowledge(&[(0, 0, REJECT)]).await, OK);
            assert_eq!(a.offsets().await, [(1, 1)], "without a queue, the record is complete at once");

            trio.cut(leader, &others);
            rt::sleep(SECOND / 10).await;
            operator.configure(NAME, queue).await;
            assert_eq!(a.acknowledge(&[(1, 1, REJECT)]).await, OK);
            rt::sleep(FAILOVER).await;
            trio.heal();
            rt::sleep(FAILOVER).await;
            until_finished(&a).await;
            assert_eq!(headers(&letters(&a, 0).await, "offset"), expected);
        });
    }
}

#[test]
fn records_are_held_while_the_queue_lacks_its_leader_or_its_replicas() {
    for (replicas, why) in [(1, "has no leader"), (3, "min.insync.replicas")] {
        on_three(SMALL, move |trio| async move {
            let [coordinator, leader, third] = share_failover::begin().await;
            let (mut a, operator) = (member(leader, "a").await, member(coordinator, "b").await);
            configure(&a).await;
            create(QUEUE, &[third, coordinator, leader][..replicas]).await;
            alter_queue(&a, ("min.insync.replicas", "3")).await;
            alter_queue(&a, ENABLED).await;
            trio.kill(third);
            rt::sleep(FAILOVER).await;
            reject(&mut a, 0, 5).await;
            until_blocked(&operator, why).await;
            assert_eq!(operator.offsets().await, [(0, 6)]);
            trio.start(third, &[1, 2, 3]);
            until_finished(&operator).await;
            rt::sleep(NEWS).await;
            assert_eq!(letters(&member(described(leader, QUEUE).await.leader_id, "c").await, 0).await.len(), 6);
        });
    }
}

#[test]
fn a_batch_whose_commit_outlasts_its_call_is_appended_once() {
    on_three(SMALL, async |trio| {
        let [coordinator, leader, third] = share_failover::begin().await;
        let (mut a, operator) = (member(leader, "a").await, member(coordinator, "b").await);
        configure(&a).await;
        create(QUEUE, &[coordinator, leader, third]).await;
        alter_queue(&a, ("min.insync.replicas", "3")).await;
        alter_queue(&a, ENABLED).await;
        assert_eq!(a.poll(6, SECOND).await, "0:0-5#1");
        trio.cut(third, &[coordinator, leader]);
        assert_eq!(a.acknowledge(&[(0, 5, REJECT)]).await, OK);
        rt::sleep(2 * FAILOVER).await;
        assert_eq!((letters(&operator, 0).await.len(), operator.offsets().await), (6, vec![(0, 6)]));
        trio.heal();
        until_finished(&operator).await;
        assert_eq!(letters(&operator, 0).await.len(), 6);
    });
}

#[test]
fn a_queue_with_write_caching_keeps_its_dead_letters_in_a_crash() {
    for seed in 0..3 {
        let mut sim = Sim::new(seed, SimConfig { shards: 2, ..SimConfig::default() });
        sim.run(async || {
            let broker = Broker::start(SMALL).await;
            let mut a = begin(broker, 2).await;
            broker.create(QUEUE, 1, &[ENABLED, ("write.caching", "true"), ("flush.ms", "600000")]).await;
            reject(&mut a, 0, 1).await;
            until_finished(&a).await;
        })
        .finished();
        sim.crash();
        sim.run(async || {
            assert!(Broker::start(SMALL).await.cluster.local().until_led(QUEUE, FAILOVER).await);
            assert_eq!(letters(&Member::at("localhost", "a").await, 0).await.len(), 2);
        })
        .finished();
    }
}
