//! Tests of the limits of a state machine. Its other behaviour is tested by the conversations in
//! `testdata`.

use super::*;

#[test]
fn random_numbers_become_valid_uuids() {
    assert_eq!(uuid_text(0), "00000000-0000-4000-8000-000000000000");
    assert_eq!(uuid_text(u128::MAX), "ffffffff-ffff-4fff-bfff-ffffffffffff");
    assert_eq!(uuid_text(u128::MAX).len() + 1, UUID_SUFFIX_LEN);
}

#[test]
fn members_of_all_partitions_share_their_memory() {
    let now = Now { tick: Tick(0), unix_ms: 0 };
    let config = GroupCoordinatorConfig {
        group_bytes_max: 100_000,
        initial_rebalance_delay_ms: 0,
        ..GroupCoordinatorConfig::default()
    };
    let (config, held) = (Rc::new(config), Rc::new(Cell::new(0)));
    let stms = [0, 1].map(|_| GroupStm::with_held(config.clone(), held.clone()));
    let [mut one, mut other] = stms;
    let join = |stm: &mut GroupStm, group: &str, id: &str, bytes: usize| {
        let metadata = vec![0; bytes].into();
        let request = JoinRequest {
            group_id: group.to_owned(),
            member_id: id.to_owned(),
            session_timeout_ms: 10_000,
            protocol_type: "consumer".to_owned(),
            protocols: vec![crate::group::request::JoinProtocol { name: "range".to_owned(), metadata }],
            ..JoinRequest::default()
        };
        let mut effects = GroupEffects::default();
        stm.join(now, ReplyToken(0), 1, request, &mut effects);
        match effects.answers.pop() {
            Some((_, crate::ParkedReply::Join(reply))) => (reply.error, reply.member_id),
            other => unreachable!("a join without delay is answered: {other:?}"),
        }
    };
    let full = Some(CoordinatorError::GroupMaxSizeReached);
    let (error, id) = join(&mut one, "g", "", 60_000);
    assert_eq!(error, None);
    assert_eq!(join(&mut other, "h", "", 60_000).0, full, "the state machines count together");
    assert_eq!(join(&mut one, "g", &id, 60_000).0, None, "a member repeats its request");
    assert_eq!(join(&mut one, "g", &id, 120_000).0, full);
    let sync = |bytes: usize| SyncRequest {
        group_id: "g".to_owned(),
        generation: 1,
        member_id: id.clone(),
        assignments: vec![(id.clone(), vec![0; bytes].into())],
        ..SyncRequest::default()
    };
    let mut effects = GroupEffects::default();
    one.sync(now, ReplyToken(1), sync(60_000), &mut effects);
    assert!(effects.records.is_empty(), "no space for the assignment");
    one.sync(now, ReplyToken(2), sync(1_000), &mut effects);
    one.appended(now, &std::mem::take(&mut effects.records), &mut effects);
    assert!(held.get() > 61_000 && held.get() < 70_000, "{} bytes", held.get());
    drop(one);
    assert_eq!(held.get(), 0);
    assert_eq!(join(&mut other, "h", "", 60_000).0, None);
}

#[test]
fn offsets_share_the_memory_of_groups() {
    let now = Now { tick: Tick(0), unix_ms: 0 };
    let config = Rc::new(GroupCoordinatorConfig { group_bytes_max: 10_000, ..GroupCoordinatorConfig::default() });
    let held = Rc::new(Cell::new(0));
    let mut stm = GroupStm::with_held(config, held.clone());
    let commit = |stm: &mut GroupStm, group: &str, partition: i32, metadata: &str| {
        let metadata = metadata.to_owned();
        let one = crate::group::request::CommitPartition { partition, offset: 1, leader_epoch: -1, metadata };
        let topics = vec![("t".to_owned(), vec![one])];
        let request = CommitRequest { group_id: group.to_owned(), generation: -1, topics, ..Default::default() };
        let mut effects = GroupEffects::default();
        let error = stm.commit(now, request, &mut effects)[0].1[0].1;
        stm.appended(now, &std::mem::take(&mut effects.records), &mut effects);
        error
    };
    let full = Some(CoordinatorError::InvalidCommitOffsetSize);
    let groups = (0..10).take_while(|group| commit(&mut stm, &format!("g{group}"), 0, "").is_none()).count();
    assert_eq!(groups, 4, "{} bytes", held.get());
    assert_eq!(commit(&mut stm, "g0", 0, ""), None, "an offset that is there may move on");
    assert_eq!(commit(&mut stm, "g0", 1, &"x".repeat(2000)), full);
    let mut effects = GroupEffects::default();
    assert_eq!(stm.delete(now, "g0", &mut effects), Ok(()));
    stm.appended(now, &std::mem::take(&mut effects.records), &mut effects);
    assert_eq!(commit(&mut stm, "g9", 0, ""), None);
    for group in stm.group_ids() {
        assert_eq!(stm.delete(now, &group, &mut effects), Ok(()));
        stm.appended(now, &std::mem::take(&mut effects.records), &mut effects);
    }
    assert_eq!(held.get(), 0);
}

#[test]
fn a_short_request_stores_no_large_state() {
    let now = Now { tick: Tick(0), unix_ms: 0 };
    let (mut stm, mut effects) = (GroupStm::new(Rc::default()), GroupEffects::default());
    let long = "x".repeat(i16::MAX as usize);
    let mut commit = |group: &str, count: usize| {
        let partition = |_| crate::group::request::CommitPartition {
            partition: 0,
            offset: 1,
            leader_epoch: -1,
            metadata: String::new(),
        };
        let topics = vec![("t".to_owned(), (0..count).map(partition).collect())];
        let request = CommitRequest { group_id: group.to_owned(), generation: -1, topics, ..Default::default() };
        stm.commit(now, request, &mut effects)[0].1[0].1
    };
    assert_eq!(commit(&long, 1000), None);
    assert_eq!(commit(&long, 1030), Some(CoordinatorError::InvalidCommitOffsetSize));
    assert_eq!(commit("g", 100_000), None, "who has many partitions has short names");
    let records = std::mem::take(&mut effects.records);
    assert_eq!(records.len(), 101_000);
    stm.appended(now, &records, &mut effects);
    let mut delete = |count| {
        let topics = vec![("t".to_owned(), vec![0; count])];
        let request = OffsetDeleteRequest { group_id: long.clone(), topics };
        stm.delete_offsets(now, request, &mut effects).err()
    };
    assert_eq!((delete(1000), delete(1030)), (None, Some(CoordinatorError::InvalidRequest)));
}

#[test]
fn strings_that_are_too_long_for_a_record_are_refused() {
    let now = Now { tick: Tick(0), unix_ms: 0 };
    let mut stm = GroupStm::new(Rc::default());
    let mut effects = GroupEffects::default();
    let (long, longer) = ("x".repeat(i16::MAX as usize - UUID_SUFFIX_LEN), "x".repeat(i16::MAX as usize + 1));
    let join = |group: &str, client: &str| JoinRequest {
        group_id: group.to_owned(),
        client_id: client.to_owned(),
        session_timeout_ms: 10_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![crate::group::request::JoinProtocol { name: "range".to_owned(), metadata: Default::default() }],
        requires_known_member_id: true,
        ..JoinRequest::default()
    };
    stm.join(now, ReplyToken(0), 1, join("g", &long), &mut effects);
    stm.join(now, ReplyToken(1), 2, join("g", &(long + "x")), &mut effects);
    stm.join(now, ReplyToken(2), 3, join(&longer, "c"), &mut effects);
    for (token, protocols) in [(3, 100), (4, 101)] {
        let name = |n| crate::group::request::JoinProtocol { name: format!("{n}"), metadata: Default::default() };
        let many = JoinRequest { protocols: (0..protocols).map(name).collect(), ..join("g", "c") };
        stm.join(now, ReplyToken(token), 4, many, &mut effects);
    }
    let error = |answer: &crate::ParkedReply| match answer {
        crate::ParkedReply::Join(reply) => reply.error,
        crate::ParkedReply::Sync(_) => unreachable!("no member sent a sync request"),
    };
    let errors: Vec<_> = effects.answers.iter().map(|(_, answer)| error(answer)).collect();
    let refused = Some(CoordinatorError::InvalidRequest);
    let asked = Some(CoordinatorError::MemberIdRequired);
    assert_eq!(errors, [asked, refused, refused, asked, refused]);

    let partition =
        crate::group::request::CommitPartition { partition: 0, offset: 1, leader_epoch: -1, metadata: String::new() };
    let commit = |group: &str, topic: &str| CommitRequest {
        group_id: group.to_owned(),
        generation: -1,
        topics: vec![(topic.to_owned(), vec![partition.clone()])],
        ..CommitRequest::default()
    };
    let mut effects = GroupEffects::default();
    assert_eq!(stm.commit(now, commit("h", &longer), &mut effects)[0].1, [(0, refused)]);
    assert_eq!(stm.commit(now, commit(&longer, "t"), &mut effects)[0].1, [(0, Some(CoordinatorError::InvalidGroupId))]);
    assert!(effects.records.is_empty());
    assert_eq!(stm.state("h"), GroupState::Dead);
}

#[test]
fn a_member_id_that_is_too_long_for_a_record_is_refused() {
    let request = JoinRequest {
        group_id: "g".to_owned(),
        member_id: "x".repeat(i16::MAX as usize + 1),
        session_timeout_ms: 10_000,
        ..JoinRequest::default()
    };
    assert_eq!(GroupStm::new(Rc::default()).check_join(&request), Err(CoordinatorError::InvalidRequest));
}
