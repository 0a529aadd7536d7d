//! Tests the encoding of `__consumer_offsets` with bytes written by other programs, with its own
//! output, and with malformed bytes.

#![allow(clippy::unwrap_used, reason = "a test")]

use ailurus_coordinator::JoinProtocol;
use ailurus_coordinator::format::consumer::{
    ClassicProfile, ConsumerRecord, ConsumerSubscription, CurrentAssignment, GroupEpoch, Matches, MemberProfile,
    MemberState, TargetEpoch,
};
use ailurus_coordinator::format::{CommittedOffset, FormatError, GroupMetadata, GroupRecord, MemberMetadata};
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use bytes::Bytes;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

/// Returns the key and value in the line `name` of the corpus.
fn golden(name: &str) -> (Vec<u8>, Option<Vec<u8>>) {
    let corpus = include_str!("../../testdata/format/records.hex");
    let line = corpus.lines().find(|line| line.split(' ').next() == Some(name)).unwrap();
    let mut fields = line.split(' ').skip(1);
    let key = unhex(fields.next().unwrap());
    (key, Some(fields.next().unwrap()).filter(|value| *value != "-").map(unhex))
}

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

fn decode(name: &str) -> GroupRecord {
    let (key, value) = golden(name);
    GroupRecord::decode(&key, value.as_deref()).unwrap().unwrap()
}

/// Checks that the encoded record equals the corpus byte for byte.
#[track_caller]
fn assert_written(name: &str, record: &GroupRecord) {
    let (key, value) = golden(name);
    let (our_key, our_value) = record.encode();
    assert_eq!(our_key, key, "key of {name}");
    assert_eq!(our_value.as_deref(), value.as_deref(), "value of {name}");
}

fn offset(value: Option<CommittedOffset>) -> GroupRecord {
    GroupRecord::Offset { group: "g-1".to_owned(), topic: "orders".to_owned(), partition: 3, value }
}

fn committed(leader_epoch: i32, expire_timestamp: Option<i64>) -> CommittedOffset {
    CommittedOffset {
        offset: 1_234_567_890_123,
        leader_epoch,
        metadata: "où".to_owned(),
        commit_timestamp: 1_700_000_000_000,
        expire_timestamp,
        topic_id: TopicId::NONE,
    }
}

/// Returns an offset that contains the id of its topic.
fn committed_to_incarnation() -> CommittedOffset {
    CommittedOffset { topic_id: TopicId(0x0123456789abcdef0011223344556677), ..committed(7, None) }
}

fn group(value: Option<GroupMetadata>) -> GroupRecord {
    GroupRecord::Group { group: "g-1".to_owned(), value }
}

fn metadata() -> GroupMetadata {
    let member = MemberMetadata {
        member_id: "c1-5f3b".to_owned(),
        instance_id: None,
        client_id: "c1".to_owned(),
        client_host: "/10.0.0.1".to_owned(),
        rebalance_timeout_ms: 300_000,
        session_timeout_ms: 45_000,
        subscription: Bytes::from_static(b"\0\0\0\0\0\x01\0\x02t1\xff\xff\xff\xff"),
        assignment: Bytes::from_static(b"\0\0\0\0\0\x01\0\x02t1\0\0\0\x01\0\0\0\0\xff\xff\xff\xff"),
    };
    let member_2 = MemberMetadata {
        member_id: "i2-77".to_owned(),
        instance_id: Some("i2".to_owned()),
        assignment: Bytes::new(),
        ..member.clone()
    };
    GroupMetadata {
        protocol_type: "consumer".to_owned(),
        generation: 5,
        protocol: Some("range".to_owned()),
        leader: Some("c1-5f3b".to_owned()),
        current_state_timestamp: Some(1_700_000_000_001),
        members: vec![member, member_2],
    }
}

#[test]
fn offsets_are_read_in_every_version() {
    assert_eq!(decode("offset-key-0"), offset(None));
    assert_eq!(decode("offset-value-0"), offset(Some(committed(-1, None))));
    assert_eq!(decode("offset-value-1"), offset(Some(committed(-1, Some(1_700_000_086_400)))));
    assert_eq!(decode("offset-value-2"), offset(Some(committed(-1, None))));
    assert_eq!(decode("offset-value-3"), offset(Some(committed(7, None))));
    assert_eq!(decode("offset-value-4"), offset(Some(committed(7, None))));
    assert_eq!(decode("offset-value-4-id"), offset(Some(committed_to_incarnation())));
    assert_eq!(decode("offset-tombstone"), offset(None));
}

#[test]
fn groups_are_read_in_every_version() {
    let strip = |version: i16| {
        let mut group = metadata();
        if version < 2 {
            group.current_state_timestamp = None;
        }
        for member in &mut group.members {
            if version < 1 {
                member.rebalance_timeout_ms = member.session_timeout_ms;
            }
            if version < 3 {
                member.instance_id = None;
            }
        }
        group
    };
    for version in 0..=4 {
        assert_eq!(decode(&format!("group-value-{version}")), group(Some(strip(version))), "version {version}");
    }
    assert_eq!(decode("group-tombstone"), group(None));
}

#[test]
fn records_have_the_bytes_that_kafka_writes() {
    assert_written("offset-value-3", &offset(Some(committed(7, None))));
    assert_written("offset-value-4-id", &offset(Some(committed_to_incarnation())));
    assert_written("offset-value-1", &offset(Some(committed(-1, Some(1_700_000_086_400)))));
    assert_written("offset-tombstone", &offset(None));
    assert_written("group-value-3", &group(Some(metadata())));
    assert_written("group-tombstone", &group(None));
    let empty = GroupMetadata {
        protocol_type: "consumer".to_owned(),
        generation: 6,
        current_state_timestamp: Some(1_700_000_000_002),
        ..GroupMetadata::default()
    };
    assert_written("group-empty-3", &group(Some(empty)));
}

fn consumer(record: ConsumerRecord) -> GroupRecord {
    GroupRecord::Consumer { group: "g-1".into(), record }
}

fn current(epochs: [i32; 3]) -> ConsumerRecord {
    let assigned = [(partition(7, 0), epochs[0]), (partition(7, 2), epochs[1])].into();
    let revoking = [(partition(9, 3), epochs[2])].into();
    let current =
        CurrentAssignment { epoch: 4, previous_epoch: 3, progress: MemberState::Revoking, assigned, revoking };
    ConsumerRecord::Current("m".into(), Some(current))
}

fn partition(topic: u128, number: i32) -> TopicIdPartition {
    TopicIdPartition { topic: TopicId(topic), partition: PartitionId(number) }
}

#[test]
fn records_of_consumer_groups_equal_those_of_kafka() {
    let names = || ["a".to_owned(), "b".to_owned()].into();
    let profile = MemberProfile {
        instance_id: Some("i".to_owned()),
        client_id: "c1".to_owned(),
        client_host: "/10.0.0.1".to_owned(),
        subscription: ConsumerSubscription { names: names(), regex: Some("o.*".to_owned()), principal: None }.into(),
        rebalance_timeout_ms: 300_000,
        assignor: Some("range".to_owned()),
        ..MemberProfile::default()
    };
    let protocols = vec![JoinProtocol { name: "range".to_owned(), metadata: Bytes::from_static(&[1, 2]) }];
    let classic = MemberProfile {
        subscription: ConsumerSubscription { names: names(), ..ConsumerSubscription::default() }.into(),
        assignor: None,
        classic: Some(ClassicProfile { session_timeout_ms: 45_000, protocols }),
        ..profile.clone()
    };
    let (target, timestamp) = ([partition(7, 0), partition(7, 2), partition(9, 1)].into(), 1_700_000_000_000);
    let matches = Matches { topics: ["orders".to_owned()].into(), revision: 12, timestamp };
    let cases = [
        ("consumer-epoch", ConsumerRecord::Epoch(Some(GroupEpoch { epoch: 5, fingerprint: -2 }))),
        ("consumer-profile", ConsumerRecord::Profile("m".into(), Some(profile))),
        ("consumer-profile-classic", ConsumerRecord::Profile("m".into(), Some(classic))),
        ("consumer-target-epoch", ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch: 5, timestamp }))),
        ("consumer-target", ConsumerRecord::Target("m".into(), Some(target))),
        ("consumer-current", current([1, 4, 2])),
        ("consumer-matches", ConsumerRecord::Matches("o.*".to_owned(), Some(matches))),
    ];
    for (name, record) in cases {
        let record = consumer(record);
        assert_written(name, &record);
        assert_eq!(decode(name), record, "{name}");
    }
}

#[test]
fn the_principal_of_a_subscription_is_stored() {
    let (regex, principal) = (Some("o.*".to_owned()), Some("User:alice".to_owned()));
    let subscription = ConsumerSubscription { regex, principal, ..ConsumerSubscription::default() }.into();
    let record =
        consumer(ConsumerRecord::Profile("m".into(), Some(MemberProfile { subscription, ..MemberProfile::default() })));
    let (key, value) = record.encode();
    assert_eq!(GroupRecord::decode(&key, value.as_deref()), Ok(Some(record)));
}

#[test]
fn partitions_without_an_epoch_have_that_of_their_member() {
    assert_eq!(decode("consumer-current-without-epochs"), consumer(current([4; 3])));
}

#[test]
fn records_of_other_coordinators_are_recognised() {
    assert_eq!(GroupRecord::decode(&[0, 4, 0, 1, b'g'], Some(&[0, 0])), Ok(None));
    assert_eq!(GroupRecord::decode(&[0x7f, 0xff], None), Ok(None));
}

#[test]
fn the_error_names_an_unknown_version() {
    let (key, _) = golden("offset-value-3");
    let error = GroupRecord::decode(&key, Some(&[0, 5, 0, 0])).unwrap_err();
    assert_eq!(error, FormatError::Version { what: "offset value", version: 5, max: 4 });
    assert_eq!(error.to_string(), "offset value has version 5; 0 to 4 are known");
}

#[test]
fn every_truncated_record_is_an_error() {
    for name in ["offset-value-1", "offset-value-3", "offset-value-4-id", "group-value-0", "group-value-3"] {
        let (key, value) = golden(name);
        let value = value.unwrap();
        for length in 0..value.len() {
            assert!(GroupRecord::decode(&key, Some(&value[..length])).is_err(), "{name} cut to {length}");
        }
        for length in 0..key.len() {
            assert!(GroupRecord::decode(&key[..length], Some(&value)).is_err(), "key of {name} cut to {length}");
        }
    }
}

prop_compose! {
    fn any_offset()(
        offset: i64,
        leader_epoch in -1..i32::MAX,
        metadata in ".{0,20}",
        commit_timestamp: i64,
        expire in option::of(0..i64::MAX),
        id: u128,
    ) -> CommittedOffset {
        let leader_epoch = if expire.is_some() { -1 } else { leader_epoch };
        let topic_id = if expire.is_some() { TopicId::NONE } else { TopicId(id) };
        CommittedOffset { offset, leader_epoch, metadata, commit_timestamp, expire_timestamp: expire, topic_id }
    }
}

prop_compose! {
    fn any_member()(
        member_id in ".{0,9}",
        instance_id in option::of(".{0,9}"),
        client in ".{0,9}",
        rebalance_timeout_ms: i32,
        session_timeout_ms: i32,
        subscription in vec(any::<u8>(), 0..20),
        assignment in vec(any::<u8>(), 0..20),
    ) -> MemberMetadata {
        MemberMetadata {
            member_id, instance_id, client_id: client.clone(), client_host: client, rebalance_timeout_ms,
            session_timeout_ms, subscription: subscription.into(), assignment: assignment.into(),
        }
    }
}

prop_compose! {
    fn any_group()(
        protocol_type in ".{0,9}",
        generation: i32,
        protocol in option::of(".{0,9}"),
        leader in option::of(".{0,9}"),
        current_state_timestamp in option::of(0..i64::MAX),
        mut members in vec(any_member(), 0..4),
    ) -> GroupMetadata {
        // Make the ids of all members distinct. A record with duplicates would be refused.
        for (place, member) in members.iter_mut().enumerate() {
            let ids = [Some(&mut member.member_id), member.instance_id.as_mut()];
            ids.into_iter().flatten().for_each(|id| id.push_str(&place.to_string()));
        }
        GroupMetadata { protocol_type, generation, protocol, leader, current_state_timestamp, members }
    }
}

fn any_record() -> impl Strategy<Value = GroupRecord> {
    let offset = (".{0,9}", ".{0,9}", any::<i32>(), option::of(any_offset()))
        .prop_map(|(group, topic, partition, value)| GroupRecord::Offset { group, topic, partition, value });
    let group = (".{0,9}", option::of(any_group())).prop_map(|(group, value)| GroupRecord::Group { group, value });
    prop_oneof![offset, group]
}

/// Checks that the bytes of an offset or a group are an error, or a record that survives encoding.
fn assert_refused_or_written_again(key: &[u8], value: &[u8]) {
    let Ok(record) = GroupRecord::decode(key, Some(value)) else { return };
    let (key, value) = record.as_ref().expect("the key is of an offset or a group").encode();
    assert_eq!(GroupRecord::decode(&key, value.as_deref()), Ok(record));
}

proptest! {
    #[test]
    fn encoded_records_are_decoded_unchanged(record in any_record()) {
        let (key, value) = record.encode();
        prop_assert_eq!(GroupRecord::decode(&key, value.as_deref()), Ok(Some(record)));
    }

    #[test]
    fn random_bytes_are_refused_or_can_be_written_again(
        kind in 0u8..3,
        key in vec(any::<u8>(), 0..40),
        version in 0u8..6,
        value in vec(any::<u8>(), 0..80),
    ) {
        let key = [vec![0, kind], key].concat();
        let value = [vec![0, version], value].concat();
        assert_refused_or_written_again(&key, &value);
    }

    #[test]
    fn a_changed_byte_is_refused_or_can_be_written_again(at in any::<prop::sample::Index>(), with: u8, flexible: bool) {
        let (key, value) = golden(if flexible { "group-value-4" } else { "group-value-3" });
        let mut value = value.unwrap();
        let at = at.index(value.len());
        value[at] = with;
        assert_refused_or_written_again(&key, &value);
    }
}
