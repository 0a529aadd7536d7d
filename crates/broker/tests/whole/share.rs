//! Share groups on one broker. The pure state machines have their own tests in the coordinator.

use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{Client, ClientConfig};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::testing::waiting_fetches;
use ailurus_record::BatchBuilder;
use ailurus_rt::{self as rt, Lane};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::delete_groups::DeleteGroupsRequest;
use ailurus_wire::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ailurus_wire::delete_share_group_offsets::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic};
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::end_txn::EndTxnRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::list_groups::ListGroupsRequest;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use ailurus_wire::share_fetch::{AcknowledgementBatch, ForgottenTopic, ShareFetchRequest};
use ailurus_wire::share_group_describe::ShareGroupDescribeRequest;

use super::groups::join_as;
use super::produce::record;
use super::share_member::{ACCEPT, Member, REJECT, RELEASE, RENEW, shown};
use super::{Broker, PORT, on_shards_with};

const OK: ErrorCode = ErrorCode::None;
const SECOND: Duration = Duration::from_secs(1);
/// One slice keeps the tests short.
const SMALL: &[(&str, &str)] = &[("offsets.topic.num.partitions", "1")];

async fn member(id: &'static str) -> Member {
    Member::at("localhost", id).await
}

/// Creates the topic, and a member of a group that reads from the start of the log.
async fn begin(broker: Broker, partitions: i32) -> Member {
    broker.create("t", partitions, &[]).await;
    let first = member("a").await;
    first.configure("share.auto.offset.reset", "earliest").await;
    first.join().await;
    first
}

/// Appends one batch with this number of records.
async fn batch(broker: Broker, partition: i32, records: usize) {
    broker.produce("t", partition, &vec![(None, &b"value"[..]); records]).await;
}

#[test]
fn each_record_goes_to_one_member_until_it_is_accepted_or_rejected() {
    on_shards_with(2, SMALL, async |broker| {
        let (mut a, mut b) = (begin(broker, 1).await, member("b").await);
        batch(broker, 0, 4).await;
        batch(broker, 0, 4).await;
        let whole_batches = ShareFetchRequest { share_acquire_mode: 0, ..a.request(1) };
        assert_eq!(shown(&a.call(1, &whole_batches).await), "0:0-3#1");
        assert_eq!(b.fetch(3).await, "0:4-6#1");
        assert_eq!(b.acknowledge(&[(3, 6, ACCEPT)]).await, ErrorCode::InvalidRecordState);
        assert_eq!(b.acknowledge(&[(5, 6, ACCEPT), (4, 4, ACCEPT)]).await, ErrorCode::InvalidRequest);
        assert_eq!(b.acknowledge(&[(4, 6, 5)]).await, ErrorCode::InvalidRequest);
        assert_eq!(b.acknowledge(&[(4, 6, ACCEPT)]).await, OK);
        assert_eq!(a.offsets().await, [(0, 5)]);
        let lags = async |shard: Rc<KafkaShard>| shard.group_lags(&[("t".into(), vec![Some(0..8)])].into()).await;
        assert_eq!(broker.shards.map_async(Lane::Kafka, lags).await.concat()[0].topics[0].lag, 5);

        let mut request = a.request(10);
        let acknowledge_types = vec![ACCEPT, REJECT, RELEASE, ACCEPT];
        request.topics[0].partitions[0].acknowledgement_batches =
            vec![AcknowledgementBatch { first_offset: 0, last_offset: 3, acknowledge_types }];
        assert_eq!(shown(&a.call(2, &request).await), "0:2-2#2 0:7-7#1");
        assert_eq!(a.offsets().await, [(2, 2)]);
    });
}

#[test]
fn a_lock_expires_unless_it_is_renewed_and_deliveries_have_a_limit() {
    on_shards_with(2, SMALL, async |broker| {
        let (mut a, mut b) = (begin(broker, 1).await, member("b").await);
        a.configure("share.record.lock.duration.ms", "15000").await;
        a.configure("share.delivery.count.limit", "2").await;
        batch(broker, 0, 2).await;
        let start = rt::now();
        assert_eq!(a.fetch(2).await, "0:0-1#1");
        assert_eq!(b.poll(2, 10 * SECOND).await, "");
        assert_eq!(a.acknowledge(&[(1, 1, RENEW)]).await, OK);
        assert_eq!(b.poll(2, 10 * SECOND).await, "0:0-0#2");
        assert_eq!(start.elapsed().as_secs(), 15);
        assert_eq!(a.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::InvalidRecordState);
        a.configure("share.renew.acknowledge.enable", "false").await;
        assert_eq!(a.acknowledge(&[(1, 1, RENEW)]).await, ErrorCode::InvalidRecordState);
        assert_eq!(a.acknowledge(&[(1, 1, ACCEPT)]).await, OK);
        rt::sleep(16 * SECOND).await;
        assert_eq!(a.offsets().await, [(2, 0)], "the second expiry is stored without a request");
    });
}

#[test]
fn a_fetch_waits_at_all_owners_and_keeps_its_limit_across_them() {
    on_shards_with(3, SMALL, async |broker| {
        let mut a = begin(broker, 3).await;
        let start = rt::now();
        let _producer = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::sleep(SECOND).await;
            batch(broker, 2, 1).await;
        });
        assert_eq!(a.poll(5, 5 * SECOND).await, "2:0-0#1");
        assert_eq!(start.elapsed().as_secs(), 1);
        for partition in 0..3 {
            batch(broker, partition, 3).await;
        }
        assert_eq!(a.fetch(4).await, "1:0-2#1 2:1-1#1", "the second request begins with partition 1");
        let start = rt::now();
        let much = ShareFetchRequest { min_bytes: 100_000, max_wait_ms: 2000, ..a.request(1) };
        assert_eq!((shown(&a.call(2, &much).await), start.elapsed().as_secs()), ("2:2-2#1".into(), 2));
        let forgotten_topics_data = vec![ForgottenTopic { topic_id: a.topic, partitions: vec![0] }];
        let request = ShareFetchRequest { forgotten_topics_data, max_bytes: 1, ..a.request(10) };
        assert_eq!(shown(&a.call(2, &request).await), "2:3-3#1");
        assert_eq!(broker.shards.map(Lane::Kafka, |shard| waiting_fetches(shard).len()).await, [0; 3]);
    });
}

#[test]
fn a_full_window_delivers_again_when_its_first_record_is_complete() {
    on_shards_with(2, SMALL, async |broker| {
        let (mut a, mut b) = (begin(broker, 1).await, member("b").await);
        a.configure("share.partition.max.record.locks", "100").await;
        batch(broker, 0, 150).await;
        assert_eq!(a.fetch(500).await, "0:0-99#1");
        let waiting = rt::spawn(rt::TaskClass::Kafka, async move { b.poll(500, 5 * SECOND).await });
        assert_eq!(a.acknowledge(&[(10, 19, ACCEPT)]).await, OK);
        rt::sleep(SECOND).await;
        assert_eq!(a.acknowledge(&[(0, 9, ACCEPT)]).await, OK);
        assert_eq!(waiting.await, "0:100-119#1");
    });
}

#[test]
fn sessions_are_ordered_and_limited_and_release_their_records_when_they_end() {
    const TWO: &[(&str, &str)] = &[SMALL[0], ("group.share.max.size", "2"), ("group.share.max.share.sessions", "2")];
    on_shards_with(3, TWO, async |broker| {
        let (mut a, mut b, mut c) = (begin(broker, 1).await, member("b").await, member("c").await);
        batch(broker, 0, 3).await;
        assert_eq!(a.acknowledge(&[]).await, ErrorCode::InvalidShareSessionEpoch);
        assert_eq!(a.fetch(1).await, "SHARE_SESSION_NOT_FOUND");
        a.epoch = 0;
        assert_eq!((a.fetch(2).await, b.fetch(1).await), ("0:0-1#1".into(), "0:2-2#1".into()));
        assert_eq!(c.fetch(1).await, "SHARE_SESSION_LIMIT_REACHED");
        a.epoch = 7;
        assert_eq!(a.fetch(1).await, "INVALID_SHARE_SESSION_EPOCH");

        // The member opens its session again on another connection, and keeps its locks.
        let mut again = member("a").await;
        assert_eq!(again.fetch(1).await, "");
        drop(a);
        assert_eq!(b.poll(1, SECOND).await, "");
        again.epoch = -1;
        assert_eq!(again.acknowledge(&[(0, 0, ACCEPT)]).await, OK);
        c.epoch = 0;
        assert_eq!(c.poll(5, SECOND).await, "0:1-1#2");
        drop(b);
        assert_eq!(c.poll(5, SECOND).await, "0:2-2#2");
        for (partitions, expected) in
            [(0..2000, "INVALID_REQUEST"), (0..600, "1:UNKNOWN"), (600..1200, "SHARE_SESSION_LIMIT")]
        {
            (c.epoch, c.partitions) = (i32::from(partitions.start > 0), partitions.collect());
            assert!(c.fetch(1).await.starts_with(expected), "{expected}");
        }
    });
}

#[test]
fn a_group_begins_where_its_setting_says() {
    for (reset, expected) in [("latest", "0:2-2#1"), ("earliest", "0:0-2#1"), ("by_duration:PT5S", "0:1-2#1")] {
        on_shards_with(1, SMALL, move |broker| async move {
            let mut a = begin(broker, 1).await;
            a.configure("share.auto.offset.reset", reset).await;
            batch(broker, 0, 1).await;
            rt::sleep(10 * SECOND).await;
            batch(broker, 0, 1).await;
            assert_eq!(a.offsets().await, [(-1, -1)]);
            assert_eq!(a.fetch(0).await, "");
            rt::sleep(SECOND).await;
            batch(broker, 0, 1).await;
            assert_eq!(a.fetch(10).await, expected);
        });
    }
}

/// Appends one record in a new transaction, and returns the request that ends the transaction.
async fn in_transaction(broker: Broker, id: &str, committed: bool) -> EndTxnRequest {
    broker.call(3, &FindCoordinatorRequest { key: id.into(), key_type: 1, ..Default::default() }).await;
    let init = InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let (producer_id, producer_epoch) = loop {
        match broker.call(4, &init).await {
            told if told.error_code.is_retriable() => rt::sleep(Duration::from_millis(10)).await,
            told => break (told.producer_id, told.producer_epoch),
        }
    };
    let (mut request, mut batch) =
        (record(0, 1, -1, 10_000), BatchBuilder::new().producer(producer_id, producer_epoch, 0).transactional());
    batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
    (request.transactional_id, request.topic_data[0].partition_data[0].records) =
        (Some(id.into()), Some(batch.build()));
    assert_eq!(broker.call(12, &request).await.responses[0].partition_responses[0].error_code, OK);
    EndTxnRequest { transactional_id: id.into(), producer_id, producer_epoch, committed }
}

#[test]
fn markers_are_never_delivered_and_aborted_records_only_without_isolation() {
    const SETTINGS: &[(&str, &str)] = &[SMALL[0], ("transaction.state.log.num.partitions", "1")];
    for (level, open, ended) in [("read_uncommitted", "0:0-1#1", "0:4-4#1"), ("read_committed", "", "0:1-1#1 0:4-4#1")]
    {
        on_shards_with(2, SETTINGS, move |broker| async move {
            let mut a = begin(broker, 1).await;
            a.configure("share.isolation.level", level).await;
            let ends = [in_transaction(broker, "x", false).await, in_transaction(broker, "y", true).await];
            assert_eq!(a.fetch(10).await, open);
            for end in ends {
                assert_eq!(broker.call(5, &end).await.error_code, OK);
            }
            rt::sleep(SECOND).await;
            batch(broker, 0, 1).await;
            assert_eq!(a.fetch(10).await, ended);
            assert_eq!(a.acknowledge(&[(i64::from(open.is_empty()), 1, ACCEPT), (4, 4, ACCEPT)]).await, OK);
            assert_eq!(a.offsets().await, [(5, 0)]);
        });
    }
}

#[test]
fn the_start_offset_passes_deleted_and_compacted_records() {
    on_shards_with(1, SMALL, async |broker| {
        let mut a = begin(broker, 1).await;
        for (name, value) in [("min.cleanable.dirty.ratio", "0"), ("segment.ms", "1")] {
            broker.alter("t", name, value).await;
        }
        for _ in 0..10 {
            broker.produce("t", 0, &[(None, &[7; 500])]).await;
        }
        assert_eq!(a.fetch(4).await, "0:0-3#1");
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 2 }];
        let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
        broker.call(2, &DeleteRecordsRequest { topics, timeout_ms: 10_000 }).await;
        assert_eq!(a.acknowledge(&[(0, 3, RELEASE)]).await, OK);
        assert_eq!(a.fetch(1).await, "0:2-2#2");
        assert_eq!(a.acknowledge(&[(2, 2, RELEASE)]).await, OK);

        // Compaction drops records without keys.
        broker.alter("t", "cleanup.policy", "compact").await;
        while broker.at_owner("t", 0, |partition| partition.size_bytes()).await > 500 {
            rt::sleep(SECOND).await;
        }
        assert_eq!((a.poll(1, SECOND).await, a.offsets().await), (String::new(), vec![(10, 0)]));
        broker.produce("t", 0, &[(Some(b"key"), b"value")]).await;
        assert_eq!(a.fetch(1).await, "0:10-10#1");
    });
}

async fn delete_group(broker: Broker) -> ErrorCode {
    broker.call(2, &DeleteGroupsRequest { groups_names: vec!["g".into()] }).await.results[0].error_code
}

#[test]
fn operators_change_only_empty_groups_and_leaders_notice() {
    on_shards_with(2, SMALL, async |broker| {
        let (mut a, mut b, mut c) = (begin(broker, 1).await, member("b").await, member("c").await);
        batch(broker, 0, 10).await;
        assert_eq!(a.fetch(6).await, "0:0-5#1");
        assert_eq!(a.acknowledge(&[(0, 4, ACCEPT)]).await, OK);
        let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: "t".into() }];
        let delete_offsets = DeleteShareGroupOffsetsRequest { group_id: "g".into(), topics };
        let refused =
            [a.set_start(2).await, delete_group(broker).await, broker.call(0, &delete_offsets).await.error_code];
        assert_eq!(refused, [ErrorCode::NonEmptyGroup; 3]);

        assert_eq!(a.heartbeat(-1).await.member_epoch, -1);
        assert_eq!((a.set_start(-1).await, a.set_start(2).await), (ErrorCode::InvalidRequest, OK));
        assert_eq!(a.acknowledge(&[(5, 5, ACCEPT)]).await, ErrorCode::NotLeaderOrFollower);
        assert_eq!(a.offsets().await, [(2, 8)]);
        assert_eq!(a.poll(1, SECOND).await, "0:2-2#1");
        assert_eq!(a.set_start(7).await, OK);
        assert_eq!(b.poll(1, SECOND).await, "0:7-7#1", "a new session never gets records of the old state");

        for expected in [OK, ErrorCode::UnknownTopicOrPartition] {
            assert_eq!(broker.call(0, &delete_offsets).await.responses[0].error_code, expected);
        }
        assert_eq!((a.offsets().await, delete_group(broker).await), (vec![], OK));
        assert_eq!(c.poll(1, SECOND).await, "0:UNKNOWN_SERVER_ERROR");
        c.join().await;
        rt::sleep(SECOND).await;
        assert_eq!(c.fetch(1).await, "0:0-0#1");
    });
}

#[test]
fn a_topic_that_is_created_again_is_read_from_its_start() {
    on_shards_with(2, SMALL, async |broker| {
        let mut a = begin(broker, 1).await;
        let epoch = a.join().await;
        batch(broker, 0, 2).await;
        assert_eq!((a.fetch(2).await, a.acknowledge(&[(0, 1, ACCEPT)]).await), ("0:0-1#1".into(), OK));
        assert_eq!(a.heartbeat(epoch).await.assignment, None);
        broker
            .call(5, &DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 10_000, ..Default::default() })
            .await;
        broker.create("t", 2, &[]).await;
        assert_eq!(a.fetch(2).await, "0:UNKNOWN_TOPIC_ID");

        let (told, mut again) = (a.heartbeat(epoch).await, member("a").await);
        let assigned = told.assignment.unwrap().topic_partitions.remove(0);
        assert_eq!((told.member_epoch, assigned.topic_id, assigned.partitions), (epoch + 1, again.topic, vec![0, 1]));
        assert_eq!(broker.parts.groups.share_progress("g").await.unwrap().len(), 2);
        batch(broker, 0, 1).await;
        assert_eq!(again.fetch(2).await, "0:0-0#1");
    });
}

#[test]
fn share_groups_and_other_groups_have_one_namespace() {
    on_shards_with(2, SMALL, async |broker| {
        let a = begin(broker, 2).await;
        let list = async |kind: &str| {
            let request = ListGroupsRequest { types_filter: vec![kind.into()], ..Default::default() };
            let listed = broker.call(5, &request).await.groups;
            listed
                .iter()
                .map(|it| format!("{} {} {}", it.group_id, it.protocol_type, it.group_state))
                .collect::<Vec<_>>()
        };
        assert_eq!((list("Share").await, list("classic").await), (vec!["g share Stable".to_owned()], vec![]));
        let describe = ShareGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
        let group = broker.call(1, &describe).await.groups.remove(0);
        assert_eq!((group.group_epoch, &*group.members[0].assignment.topic_partitions[0].partitions), (1, &[0, 1][..]));

        let topics = vec![OffsetCommitRequestTopic {
            name: "t".into(),
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        }];
        let commit = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
        assert_eq!(broker.call(8, &commit).await.topics[0].partitions[0].error_code, ErrorCode::GroupIdNotFound);
        assert_eq!(broker.call(5, &join_as("")).await.error_code, ErrorCode::InconsistentGroupProtocol);

        rt::sleep(46 * SECOND).await;
        assert_eq!(list("share").await, ["g share Empty"], "the member's session has ended");
        assert_eq!(delete_group(broker).await, OK);
        assert_eq!(broker.call(8, &commit).await.topics[0].partitions[0].error_code, OK);
        let refused = [
            a.heartbeat(0).await.error_code,
            a.set_start(0).await,
            broker.call(1, &describe).await.groups[0].error_code,
        ];
        assert_eq!(refused, [ErrorCode::GroupIdNotFound; 3]);
    });
}

#[test]
fn a_relocation_keeps_what_was_acknowledged() {
    on_shards_with(3, SMALL, async |broker| {
        let mut a = begin(broker, 3).await;
        let owner = |partition| broker.cluster.local().shard_of(broker.target("t", partition)).unwrap().0;
        let moved = (0..3).find(|partition| owner(*partition) != 0).unwrap();
        a.partitions = vec![moved];
        batch(broker, moved, 3).await;
        assert_eq!(a.fetch(1).await, format!("{moved}:0-0#1"));
        let mut request = a.request(2);
        request.topics[0].partitions[0].acknowledgement_batches =
            vec![AcknowledgementBatch { first_offset: 0, last_offset: 0, acknowledge_types: vec![ACCEPT] }];
        assert_eq!(shown(&a.call(2, &request).await), format!("{moved}:1-2#1"));

        let waiting = rt::spawn(rt::TaskClass::Kafka, async move { a.poll(5, 20 * SECOND).await });
        let broker_id = broker.cluster.local().node().0;
        Client::new(ClientConfig::default())
            .alter_balance(&AlterBalanceRequest { action: "shards".into(), broker_id, shards: 1, ..Default::default() })
            .await
            .unwrap();
        assert_eq!((waiting.await, owner(moved)), (format!("{moved}:1-2#1"), 0));
    });
}

#[test]
fn a_member_has_one_session_with_each_shard_that_is_a_node() {
    const DIRECT: &[(&str, &str)] = &[SMALL[0], ("shard.direct", "true")];
    on_shards_with(2, DIRECT, async |broker| {
        let (mut first, mut second) = (begin(broker, 1).await, Member::at_port("localhost", PORT + 1, "a").await);
        batch(broker, 0, 2).await;
        assert_eq!((first.fetch(1).await, second.fetch(1).await), ("0:0-0#1".into(), "0:1-1#1".into()));
        drop(second);
        assert_eq!(first.poll(2, SECOND).await, "0:1-1#2");
        assert_eq!(first.acknowledge(&[(0, 1, ACCEPT)]).await, OK);
    });
}

#[test]
fn offset_fetch_finds_no_offsets_and_no_error_in_a_share_group() {
    on_shards_with(2, SMALL, async |broker| {
        let topic_id = begin(broker, 1).await.topic;
        for (version, is_named) in (1..=10).flat_map(|version| [(version, true), (version, false)]) {
            let expected = Vec::from_iter(is_named.then_some((-1, OK)));
            if version >= 8 {
                let topic = OffsetFetchRequestTopics { name: "t".into(), topic_id, partition_indexes: vec![0] };
                let (topics, member_epoch) = (is_named.then(|| vec![topic]), if version == 9 { 1 } else { -1 });
                let group =
                    OffsetFetchRequestGroup { group_id: "g".into(), topics, member_epoch, ..Default::default() };
                let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
                let told = broker.call(version, &request).await.groups.remove(0);
                let found =
                    told.topics.iter().flat_map(|it| &it.partitions).map(|it| (it.committed_offset, it.error_code));
                assert_eq!((told.error_code, found.collect()), (OK, expected), "version {version}");
            } else if version >= 2 || is_named {
                let topics =
                    is_named.then(|| vec![OffsetFetchRequestTopic { name: "t".into(), partition_indexes: vec![0] }]);
                let request = OffsetFetchRequest { group_id: "g".into(), topics, ..Default::default() };
                let told = broker.call(version, &request).await;
                let found =
                    told.topics.iter().flat_map(|it| &it.partitions).map(|it| (it.committed_offset, it.error_code));
                assert_eq!((told.error_code, found.collect()), (OK, expected), "version {version}");
            }
        }
    });
}
