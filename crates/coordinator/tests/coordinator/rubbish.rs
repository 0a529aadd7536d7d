//! Any client with write access to `__consumer_offsets` can write arbitrary records. Records that
//! are well-formed but inconsistent must not prevent the state machine from loading, working, and
//! storing its groups again.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::rc::Rc;

use ailurus_coordinator::format::consumer::{
    ClassicProfile, ConsumerRecord, ConsumerSubscription, CurrentAssignment, GroupEpoch, MemberProfile, MemberState,
    TargetEpoch,
};
use ailurus_coordinator::format::{CommittedOffset, FormatError, GroupMetadata, GroupRecord, MemberMetadata};
use ailurus_coordinator::{
    ConsumerHeartbeat, GroupCoordinatorConfig, GroupEffects, GroupStm, JoinProtocol, JoinRequest, LeaveRequest,
    LeavingMember, MemoryCatalog, ReplyToken, SyncRequest,
};
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_stm::{Now, Tick};
use bytes::Bytes;
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;

const IDS: [&str; 4] = ["a", "b", "x", ""];
const INSTANCES: [&str; 3] = ["i", "j", ""];

fn any_member() -> impl Strategy<Value = MemberMetadata> {
    let id = prop::sample::select(&IDS[..]);
    let instance = option::of(prop::sample::select(&INSTANCES[..]));
    let timeout = || prop_oneof![any::<i32>(), -1..2, Just(10_000)];
    (id, instance, timeout(), timeout()).prop_map(|(id, instance, rebalance_timeout_ms, session_timeout_ms)| {
        MemberMetadata {
            member_id: id.to_owned(),
            instance_id: instance.map(str::to_owned),
            rebalance_timeout_ms,
            session_timeout_ms,
            subscription: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t"),
            ..MemberMetadata::default()
        }
    })
}

fn any_group() -> impl Strategy<Value = GroupMetadata> {
    let (protocol, leader) = (option::of(Just("range".to_owned())), option::of(prop::sample::select(&IDS[..])));
    let generation = prop_oneof![any::<i32>(), 0..3];
    (vec(any_member(), 0..5), protocol, leader, generation, any::<bool>()).prop_map(
        |(members, protocol, leader, generation, consumer)| GroupMetadata {
            protocol_type: if consumer { "consumer" } else { "" }.to_owned(),
            generation,
            protocol,
            leader: leader.map(str::to_owned),
            current_state_timestamp: None,
            members,
        },
    )
}

fn any_record() -> impl Strategy<Value = GroupRecord> {
    let offset =
        (any::<i64>(), any::<i64>(), option::of(any::<i64>())).prop_map(|(offset, time, expire)| CommittedOffset {
            offset,
            leader_epoch: -1,
            metadata: String::new(),
            commit_timestamp: time,
            expire_timestamp: expire.filter(|expire| *expire != -1),
            topic_id: TopicId::NONE,
        });
    let offset = (any::<i32>(), option::of(offset)).prop_map(|(partition, value)| GroupRecord::Offset {
        group: "g".to_owned(),
        topic: "t".to_owned(),
        partition,
        value,
    });
    let group =
        option::weighted(0.9, any_group()).prop_map(|value| GroupRecord::Group { group: "g".to_owned(), value });
    let consumer = any_consumer_record().prop_map(|record| GroupRecord::Consumer { group: "g".into(), record });
    prop_oneof![4 => group, 1 => offset, 8 => consumer]
}

fn any_consumer_record() -> impl Strategy<Value = ConsumerRecord> {
    let id = || prop::sample::select(&IDS[..]).prop_map(Rc::<str>::from);
    let epoch = || prop_oneof![Just(i32::MAX), Just(i32::MIN), -2..3];
    let partition = |(topic, number)| TopicIdPartition { topic: TopicId(topic), partition: PartitionId(number) };
    let held = move || btree_map((1..3u128, -1..4).prop_map(partition), epoch(), 0..4);
    let profile =
        (any_member(), any::<bool>(), any::<bool>()).prop_map(|(member, is_classic, has_regex)| MemberProfile {
            instance_id: member.instance_id,
            subscription: Rc::new(ConsumerSubscription {
                names: ["t".to_owned()].into(),
                regex: has_regex.then(|| "[".to_owned()),
                principal: (has_regex && !is_classic).then(|| "User:a".to_owned()),
            }),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            classic: is_classic.then(|| ClassicProfile {
                session_timeout_ms: member.session_timeout_ms,
                protocols: vec![JoinProtocol { name: "range".to_owned(), metadata: member.subscription }],
            }),
            ..MemberProfile::default()
        });
    let progress = prop::sample::select(&[MemberState::Stable, MemberState::Revoking, MemberState::Waiting][..]);
    let current = (epoch(), progress, held(), held()).prop_map(|(epoch, progress, assigned, revoking)| {
        CurrentAssignment { epoch, previous_epoch: 0, progress, assigned, revoking }
    });
    let target = held().prop_map(|held| held.into_keys().collect());
    prop_oneof![
        1 => epoch().prop_map(|epoch| ConsumerRecord::Epoch(Some(GroupEpoch { epoch, fingerprint: 0 }))),
        1 => epoch().prop_map(|epoch| ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp: i64::MIN }))),
        4 => (id(), option::weighted(0.9, profile)).prop_map(|(id, profile)| ConsumerRecord::Profile(id, profile)),
        1 => (id(), option::weighted(0.9, target)).prop_map(|(id, target)| ConsumerRecord::Target(id, target)),
        2 => (id(), option::weighted(0.9, current)).prop_map(|(id, current)| ConsumerRecord::Current(id, current)),
    ]
}

fn now(tick: u64) -> Now {
    Now { tick: Tick(tick), unix_ms: 1_000_000 + tick as i64 }
}

/// Runs an operation like the driver, with a log that accepts and can encode all records.
fn carry_out(stm: &mut GroupStm, tick: u64, verb: impl FnOnce(&mut GroupStm, &mut GroupEffects)) {
    let mut effects = GroupEffects::default();
    verb(stm, &mut effects);
    let records = std::mem::take(&mut effects.records);
    for record in &records {
        let (key, value) = record.encode();
        assert_eq!(GroupRecord::decode(&key, value.as_deref()).as_ref(), Ok(&Some(record.clone())));
    }
    stm.appended(now(tick), &records, &mut effects);
}

fn join(instance: Option<&str>, id: &str, rebalance_timeout_ms: i32) -> JoinRequest {
    JoinRequest {
        group_id: "g".to_owned(),
        member_id: id.to_owned(),
        instance_id: instance.map(str::to_owned),
        session_timeout_ms: 6_000,
        rebalance_timeout_ms,
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinProtocol {
            name: "range".to_owned(),
            metadata: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t"),
        }],
        ..JoinRequest::default()
    }
}

fn consumer_join(instance: Option<&str>, id: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group_id: "g".to_owned(),
        member_id: id.to_owned(),
        instance_id: instance.map(str::to_owned),
        rebalance_timeout_ms: Some(0),
        topics: Some(["t".to_owned()].into()),
        owned: Some([].into()),
        ..ConsumerHeartbeat::default()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn logs_with_random_records_can_be_loaded(
        records in vec(any_record(), 1..8),
        rejoins in vec((option::of(prop::sample::select(&INSTANCES[..])), prop::sample::select(&IDS[..]), 0..3i32), 0..6),
    ) {
        let catalog = Rc::new(MemoryCatalog::default());
        catalog.set("t", TopicId(1), 3);
        let mut stm = GroupStm::new(Rc::new(GroupCoordinatorConfig { max_size: 3, ..GroupCoordinatorConfig::default() })).with_catalog(catalog);
        for record in &records {
            let (key, value) = record.encode();
            match GroupRecord::decode(&key, value.as_deref()) {
                Ok(record) => stm.load(now(0), &record.unwrap()),
                Err(error) => prop_assert!(matches!(error, FormatError::Twice { .. }), "{error}"),
            }
        }
        carry_out(&mut stm, 0, |stm, effects| stm.loaded(now(0), effects));
        let mut token = 0;
        let mut tokens = || { token += 1; ReplyToken(token) };
        for (instance, id, patience) in rejoins {
            let request = join(instance, id, patience * 5_000);
            let (joins, syncs) = (tokens(), tokens());
            let uuid = u128::from(joins.0);
            carry_out(&mut stm, 0, |stm, effects| stm.join(now(0), joins, uuid, request, effects));
            let sync = SyncRequest { group_id: "g".to_owned(), generation: 1, member_id: id.to_owned(), ..SyncRequest::default() };
            carry_out(&mut stm, 0, |stm, effects| stm.sync(now(0), syncs, sync, effects));
            if patience == 0 {
                let beat = consumer_join(instance, id);
                carry_out(&mut stm, 0, |stm, effects| drop(stm.consumer_heartbeat(now(0), beat, effects)));
            }
        }
        let leaving = LeavingMember { member_id: "a".to_owned(), instance_id: None };
        let leave = LeaveRequest { group_id: "g".to_owned(), members: vec![leaving] };
        carry_out(&mut stm, 0, |stm, effects| { stm.leave(now(0), leave, effects); });
        let (mut last, mut fired_there) = (Tick(0), 0);
        for _ in 0..1_000 {
            let Some(due) = stm.next_deadline() else { break };
            carry_out(&mut stm, due.0, |stm, effects| stm.on_time(now(due.0), effects));
            fired_there = if due > last { 0 } else { fired_there + 1 };
            prop_assert!(fired_there < 50, "the timer spins at {due:?}");
            last = due;
        }
        carry_out(&mut stm, 1 << 40, |stm, effects| stm.expire(now(1 << 40), "g", effects));
    }

    #[test]
    fn random_values_never_cause_a_panic(version in 0u8..5, key in any::<bool>(), bytes in vec(any::<u8>(), 0..200)) {
        let key: &[u8] = if key { b"\0\x02\0\x01g" } else { b"\0\x01\0\x01g\0\x01t\0\0\0\0" };
        let value: Vec<u8> = [0, version].into_iter().chain(bytes).collect();
        if let Ok(Some(record)) = GroupRecord::decode(key, Some(&value)) {
            let mut stm = GroupStm::new(Rc::default());
            stm.load(now(0), &record);
            carry_out(&mut stm, 0, |stm, effects| stm.loaded(now(0), effects));
            record.encode();
        }
    }
}

/// Tests a value of version 4, whose compact strings may have any length.
#[test]
fn a_string_that_cannot_be_encoded_is_refused() {
    let with = |length: u32| {
        let mut value = vec![0, 4];
        // The length plus one, as an unsigned varint of three bytes.
        let coded = length + 1;
        value.extend([(coded & 0x7f) as u8 | 0x80, (coded >> 7 & 0x7f) as u8 | 0x80, (coded >> 14) as u8]);
        value.extend(vec![b'x'; length as usize]);
        // Generation, no protocol, no leader, time, no members, no tagged fields.
        value.extend([0, 0, 0, 1, 0, 0]);
        value.extend([0xff; 8]);
        value.extend([1, 0]);
        GroupRecord::decode(b"\0\x02\0\x01g", Some(&value))
    };
    with(32_767).unwrap().unwrap().encode();
    assert_eq!(with(32_768), Err(FormatError::TooLong { field: "protocol type", length: 32_768, max: 32_767 }));
}
