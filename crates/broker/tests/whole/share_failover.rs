//! Share groups on three brokers, while the leader of the partition or the coordinator fails.

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::share_fetch::ShareFetchRequest;

use super::cluster::{FAILOVER, NEWS, create, described, produce};
use super::share_member::{ACCEPT, Member, RELEASE};
use super::trio::on_three;

const SETTINGS: &[(&str, &str)] = &[("offsets.topic.num.partitions", "1")];
const OK: ErrorCode = ErrorCode::None;
const WAIT: Duration = Duration::from_secs(2);

pub(super) async fn member(broker: i32, id: &'static str) -> Member {
    Member::at(&format!("b{broker}"), id).await
}

/// Creates the group, and a partition with six records whose leader is not the coordinator. Returns
/// the coordinator, the leader and the third broker.
pub(super) async fn begin() -> [i32; 3] {
    let first = member(1, "a").await;
    first.configure("share.auto.offset.reset", "earliest").await;
    first.coordinator().await;
    rt::sleep(NEWS).await;
    let coordinator = first.coordinator().await;
    let [leader, third] = [coordinator % 3 + 1, (coordinator + 1) % 3 + 1];
    create("t", &[leader, third, coordinator]).await;
    for sequence in 0..6 {
        assert_eq!(produce(leader, sequence).await.error_code, OK);
    }
    member(coordinator, "a").await.join().await;
    [coordinator, leader, third]
}

#[test]
fn a_new_leader_continues_with_the_acknowledgements_and_the_counts() {
    on_three(SETTINGS, async |trio| {
        let [coordinator, leader, third] = begin().await;
        let mut lost = member(third, "b").await;
        let request = lost.request(1);
        let told = lost.call(2, &request).await;
        let hint = (told.responses[0].partitions[0].current_leader.leader_id, told.node_endpoints[0].host.to_string());
        assert_eq!(hint, (leader, format!("b{leader}")));

        let mut a = member(leader, "a").await;
        assert_eq!(a.poll(5, WAIT).await, "0:0-4#1");
        assert_eq!(a.acknowledge(&[(0, 0, ACCEPT), (1, 1, RELEASE), (3, 3, ACCEPT)]).await, OK);
        trio.kill(leader);
        rt::sleep(FAILOVER).await;
        let mut a = member(described(coordinator, "t").await.leader_id, "a").await;
        assert_eq!(a.poll(10, WAIT).await, "0:1-1#2 0:2-2#1 0:4-5#1");
    });
}

#[test]
fn locks_and_members_outlast_their_coordinator() {
    on_three(SETTINGS, async |trio| {
        let [coordinator, leader, _] = begin().await;
        let mut a = member(leader, "a").await;
        assert_eq!(a.poll(4, WAIT).await, "0:0-3#1");
        trio.kill(coordinator);
        assert_eq!(a.acknowledge(&[(0, 1, ACCEPT)]).await, OK, "the answer waits for the next coordinator");
        assert_eq!(a.acknowledge(&[(3, 3, ACCEPT)]).await, OK);
        rt::sleep(FAILOVER).await;
        let at_next = member(a.coordinator().await, "a").await;
        assert_eq!(at_next.offsets().await, [(2, 3)]);
        assert_eq!(at_next.set_start(0).await, ErrorCode::NonEmptyGroup);
        let told = at_next.heartbeat(1).await;
        assert_eq!((told.error_code, told.member_epoch, told.assignment.is_some()), (OK, 1, true));
    });
}

#[test]
fn a_leader_that_was_cut_off_confirms_nothing_and_overwrites_nothing() {
    on_three(SETTINGS, async |trio| {
        let [coordinator, leader, third] = begin().await;
        let mut old = member(leader, "a").await;
        assert_eq!(old.poll(2, WAIT).await, "0:0-1#1");
        trio.cut(leader, &[coordinator, third]);
        let late = rt::spawn(rt::TaskClass::Kafka, async move { old.acknowledge(&[(0, 1, RELEASE)]).await });
        rt::sleep(FAILOVER).await;
        let mut new = member(described(coordinator, "t").await.leader_id, "b").await;
        assert_eq!(new.poll(3, WAIT).await, "0:0-2#1");
        assert_eq!(new.acknowledge(&[(0, 2, ACCEPT)]).await, OK);
        trio.heal();
        assert_eq!(late.await, ErrorCode::NotLeaderOrFollower);
        rt::sleep(FAILOVER).await;
        assert_eq!(member(new.coordinator().await, "a").await.offsets().await, [(3, 3)]);
    });
}

#[test]
fn no_record_is_lost_or_delivered_after_its_acceptance_while_brokers_restart() {
    const RECORDS: i32 = 60;
    on_three(SETTINGS, async |trio| {
        let [_, leader, _] = begin().await;
        for sequence in 6..RECORDS {
            assert_eq!(produce(leader, sequence).await.error_code, OK);
        }
        let (mut delivered, mut accepted) = (BTreeSet::new(), BTreeSet::new());
        for victim in [leader, leader % 3 + 1, (leader + 1) % 3 + 1, 0] {
            let witness = victim % 3 + 1;
            let leader = described(witness, "t").await.leader_id;
            let mut a = member(leader, "a").await;
            for round in 0..if victim == 0 { RECORDS } else { 5 } {
                let request = ShareFetchRequest { max_wait_ms: 50, ..a.request(3) };
                let told = a.call(2, &request).await;
                let ranges = told.responses.iter().flat_map(|topic| &topic.partitions[0].acquired_records);
                for offset in ranges.flat_map(|range| range.first_offset..=range.last_offset) {
                    assert!(!accepted.contains(&offset), "offset {offset} is delivered after its acceptance");
                    // Some records are still locked when the broker fails.
                    let is_kept = delivered.insert(offset) && victim != 0 && round == 2;
                    if !is_kept && a.acknowledge(&[(offset, offset, ACCEPT)]).await == OK {
                        accepted.insert(offset);
                    }
                }
            }
            if victim != 0 {
                trio.kill(victim);
                rt::sleep(FAILOVER).await;
                trio.start(victim, &[1, 2, 3]);
                rt::sleep(2 * FAILOVER).await;
            }
        }
        assert_eq!(accepted, (0..RECORDS.into()).collect());
    });
}
