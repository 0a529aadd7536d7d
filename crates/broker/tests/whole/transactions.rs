//! Transactions, request by request: late writes, offsets, timeouts, and coordinators that fail.

use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Target};
use ailurus_coordinator::transaction::ProducerIdAndEpoch;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_rt::sim::{NetworkFaults, SimConfig, World};
use ailurus_wire::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ailurus_wire::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::delete_topics::DeleteTopicsRequest;
use ailurus_wire::describe_transactions::DescribeTransactionsRequest;
use ailurus_wire::elect_leaders::ElectLeadersRequest;
use ailurus_wire::end_txn::EndTxnRequest;
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ailurus_wire::list_transactions::ListTransactionsRequest;
use ailurus_wire::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ailurus_wire::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ailurus_wire::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use ailurus_wire::{ErrorCode, Request, TopicId};

use super::fetch::fetch;
use super::trio::{on_three, try_call};
use super::{Broker, PORT, for_seeds, on_shards_with};

const SETTINGS: &[(&str, &str)] =
    &[("transaction.state.log.num.partitions", "2"), ("offsets.topic.num.partitions", "2")];
const TIMEOUT: Duration = Duration::from_secs(30);
const OK: ErrorCode = ErrorCode::None;

/// Repeats `attempt` until it returns a value, for at most 20 seconds.
async fn eventually<T>(attempt: impl AsyncFn() -> Option<T>) -> T {
    let deadline = rt::now() + Duration::from_secs(20);
    loop {
        if let Some(value) = attempt().await {
            return value;
        }
        assert!(rt::now() < deadline, "the condition holds in time");
        rt::sleep(Duration::from_millis(20)).await;
    }
}

/// The brokers to which a test sends its requests.
#[derive(Clone, Copy)]
enum To {
    One(Broker),
    Three,
}

impl To {
    /// Sends a request to each broker in turn, until one gives an answer that is not retriable.
    async fn call<R: Request>(self, version: i16, request: &R, code: fn(&R::Response) -> ErrorCode) -> R::Response {
        eventually(async || {
            for id in 1..=3 {
                let response = match self {
                    To::One(broker) => broker.try_call(version, request).await,
                    To::Three => try_call(id, version, request).await,
                };
                if let Some(response) = response.ok().filter(|response| !code(response).is_retriable()) {
                    return Some(response);
                }
            }
            None
        })
        .await
    }

    /// Returns the broker that coordinates the group "g" (0) or the transactional id "x" (1).
    async fn coordinator(self, key_type: i8) -> i32 {
        let key = if key_type == 0 { "g" } else { "x" }.into();
        self.call(3, &FindCoordinatorRequest { key, key_type, ..Default::default() }, |it| it.error_code).await.node_id
    }

    /// Creates the topic "t" with one partition, and initializes the producer of the id "x".
    async fn start(self) -> ProducerIdAndEpoch {
        let topic =
            CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: -1, ..Default::default() };
        let create = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        self.call(5, &create, |it| it.topics[0].error_code).await;
        self.coordinator(0).await;
        self.coordinator(1).await;
        self.init().await
    }

    async fn init(self) -> ProducerIdAndEpoch {
        let (transactional_id, transaction_timeout_ms) = (Some("x".into()), TIMEOUT.as_millis() as i32);
        let request = InitProducerIdRequest { transactional_id, transaction_timeout_ms, ..Default::default() };
        let response = self.call(4, &request, |it| it.error_code).await;
        assert_eq!(response.error_code, OK);
        ProducerIdAndEpoch { id: response.producer_id, epoch: response.producer_epoch }
    }

    async fn produce(self, version: i16, producer: ProducerIdAndEpoch, sequence: i32) -> ErrorCode {
        let code = |it: &ailurus_wire::produce::ProduceResponse| it.responses[0].partition_responses[0].error_code;
        code(&self.call(version, &produce(producer, sequence), code).await)
    }

    async fn end(
        self,
        version: i16,
        producer: ProducerIdAndEpoch,
        committed: bool,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let response = self.call(version, &end(producer, committed), |it| it.error_code).await;
        let next = ProducerIdAndEpoch { id: response.producer_id, epoch: response.producer_epoch };
        if response.error_code == OK { Ok(next) } else { Err(response.error_code) }
    }

    async fn add_offsets(self, producer: ProducerIdAndEpoch) {
        let (producer_id, producer_epoch) = (producer.id, producer.epoch);
        let add =
            AddOffsetsToTxnRequest { transactional_id: "x".into(), producer_id, producer_epoch, group_id: "g".into() };
        assert_eq!(self.call(0, &add, |it| it.error_code).await.error_code, OK);
    }

    async fn send_offset(self, version: i16, producer: ProducerIdAndEpoch, committed_offset: i64) -> ErrorCode {
        let request = offsets(producer, &[(TopicId::NONE, 0)], committed_offset);
        self.call(version, &request, |it| it.topics[0].partitions[0].error_code).await.topics[0].partitions[0]
            .error_code
    }

    /// Returns the group's offset with its error.
    async fn offset(self, require_stable: bool) -> (i64, ErrorCode) {
        let topics = Some(vec![OffsetFetchRequestTopic { name: "t".into(), partition_indexes: vec![0] }]);
        let request = OffsetFetchRequest { group_id: "g".into(), topics, require_stable, ..Default::default() };
        let partition = &self.call(7, &request, |it| it.error_code).await.topics[0].partitions[0];
        (partition.committed_offset, partition.error_code)
    }

    async fn stable_offset(self) -> i64 {
        eventually(async || Some(self.offset(true).await).filter(|(_, code)| *code == OK)).await.0
    }

    async fn last_stable(self) -> i64 {
        let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, isolation_level: 1, topics, ..Default::default() };
        self.call(5, &request, |it| it.topics[0].partitions[0].error_code).await.topics[0].partitions[0].offset
    }

    async fn until_state(self, state: &str) {
        let request = DescribeTransactionsRequest { transactional_ids: vec!["x".into()] };
        let describe = async || self.call(0, &request, |it| it.transaction_states[0].error_code).await;
        eventually(async || (*describe().await.transaction_states[0].transaction_state == *state).then_some(())).await;
    }
}

pub(super) fn produce(producer: ProducerIdAndEpoch, sequence: i32) -> ProduceRequest {
    let mut batch = BatchBuilder::new().producer(producer.id, producer.epoch, sequence).transactional();
    batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
    let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
    ProduceRequest { transactional_id: Some("x".into()), acks: -1, timeout_ms: 5_000, topic_data }
}

pub(super) fn add(producer: ProducerIdAndEpoch, topics: &[&str]) -> AddPartitionsToTxnRequest {
    let topic = |name: &&str| AddPartitionsToTxnTopic { name: (*name).into(), partitions: vec![0] };
    AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "x".into(),
        v3_and_below_producer_id: producer.id,
        v3_and_below_producer_epoch: producer.epoch,
        v3_and_below_topics: topics.iter().map(topic).collect(),
        ..Default::default()
    }
}

async fn added(broker: Broker, version: i16, producer: ProducerIdAndEpoch, topics: &[&str]) -> Vec<ErrorCode> {
    let results = broker.call(version, &add(producer, topics)).await.results_by_topic_v3_and_below;
    results.iter().map(|topic| topic.results_by_partition[0].partition_error_code).collect()
}

pub(super) fn end(producer: ProducerIdAndEpoch, committed: bool) -> EndTxnRequest {
    EndTxnRequest { transactional_id: "x".into(), producer_id: producer.id, producer_epoch: producer.epoch, committed }
}

/// Returns a commit for partitions of the topic "t", or from version 6 on of these topics.
pub(super) fn offsets(
    producer: ProducerIdAndEpoch,
    partitions: &[(TopicId, i32)],
    committed_offset: i64,
) -> TxnOffsetCommitRequest {
    let topic = |&(topic_id, partition_index): &(TopicId, i32)| {
        let partition = TxnOffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() };
        TxnOffsetCommitRequestTopic { name: "t".into(), topic_id, partitions: vec![partition] }
    };
    TxnOffsetCommitRequest {
        transactional_id: "x".into(),
        group_id: "g".into(),
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        topics: partitions.iter().map(topic).collect(),
        ..Default::default()
    }
}

fn on_one<F: Future<Output = ()>>(test: impl Fn(Broker, To, ProducerIdAndEpoch) -> F + Copy + 'static) {
    on_shards_with(2, SETTINGS, move |broker| async move {
        test(broker, To::One(broker), To::One(broker).start().await).await
    });
}

#[test]
fn a_write_outside_its_transaction_is_refused() {
    on_one(async |broker, to, producer| {
        let refused = [ErrorCode::OperationNotAttempted, ErrorCode::UnknownTopicOrPartition];
        assert_eq!(added(broker, 0, producer, &["t", "missing"]).await, refused);
        assert_eq!(to.produce(9, producer, 0).await, ErrorCode::InvalidTxnState);
        assert_eq!(added(broker, 0, producer, &["t"]).await, [OK]);
        assert_eq!(to.produce(9, producer, 0).await, OK);
        assert_eq!(to.last_stable().await, 0);
        to.end(1, producer, false).await.unwrap();
        to.until_state("CompleteAbort").await;
        assert_eq!(to.produce(11, producer, 1).await, ErrorCode::TransactionAbortable);
        let anonymous = ProduceRequest { transactional_id: None, ..produce(producer, 1) };
        let response = broker.call(9, &anonymous).await;
        assert_eq!(
            response.responses[0].partition_responses[0].error_code,
            ErrorCode::TransactionalIdAuthorizationFailed
        );
        assert_eq!(to.last_stable().await, 2);
    });
}

#[test]
fn the_next_transaction_waits_for_the_markers_and_is_not_refused() {
    on_one(async |broker, to, mut producer| {
        eventually(async || (to.last_stable().await == 0).then_some(())).await;
        for _ in 0..20 {
            assert_eq!(broker.call(12, &produce(producer, 0)).await.responses[0].partition_responses[0].error_code, OK);
            let ended = broker.call(5, &end(producer, true)).await;
            assert_eq!((ended.error_code, ended.producer_epoch), (OK, producer.epoch + 1));
            producer.epoch += 1;
        }
        to.until_state("CompleteCommit").await;
        let late = ProducerIdAndEpoch { epoch: producer.epoch - 1, ..producer };
        assert_eq!(to.produce(12, late, 1).await, ErrorCode::InvalidProducerEpoch);
        assert_eq!(to.last_stable().await, 40);
    });
}

#[test]
fn a_delayed_end_does_not_tear_the_next_transaction() {
    on_one(async |_, to, producer| {
        let [old, new] = [(); 2].map(|()| Client::new(ClientConfig::default()));
        old.call_in(Target::Any, 0..=0, &add(producer, &["t"])).await.unwrap();
        rt::sleep(Duration::from_secs(1)).await;
        assert_eq!(new.call_in(Target::Any, 1..=1, &end(producer, true)).await.unwrap().error_code, OK);
        new.call_in(Target::Any, 0..=0, &add(producer, &["t"])).await.unwrap();
        assert!(old.call_in(Target::Any, 1..=1, &end(producer, true)).await.is_err(), "the connection is closed");
        to.until_state("Ongoing").await;
        assert_eq!(old.call_in(Target::Any, 1..=1, &end(producer, false)).await.unwrap().error_code, OK);
    });
}

/// Opens a connection to a broker.
async fn connect(config: ClientConfig) -> Client {
    let client = Client::new(config);
    client.call(Target::Any, &ApiVersionsRequest::default()).await.unwrap();
    client
}

/// Commits an offset in version 1 of the protocol. Returns `None` if the connection is closed.
async fn commit_over(client: &Client, producer: ProducerIdAndEpoch, offset: i64) -> Option<ErrorCode> {
    let response = client.call_in(Target::Any, 3..=3, &offsets(producer, &[(TopicId::NONE, 0)], offset)).await;
    Some(response.ok()?.topics[0].partitions[0].error_code)
}

#[test]
fn a_late_commit_on_a_newer_connection_does_not_set_offsets_back() {
    on_one(async |_, to, producer| {
        let (used, given_up) = (connect(ClientConfig::default()).await, connect(ClientConfig::default()).await);
        to.add_offsets(producer).await;
        assert_eq!(to.stable_offset().await, -1);
        assert_eq!(commit_over(&used, producer, 2).await, Some(OK));
        assert_eq!(commit_over(&given_up, producer, 1).await, None);
        to.end(1, producer, true).await.unwrap();
        assert_eq!(to.stable_offset().await, 2);
    });
}

#[test]
fn a_commit_from_before_the_return_of_a_coordinator_counts_only_if_it_is_repeated() {
    on_three(SETTINGS, async |trio| {
        let (to, producer) = (To::Three, To::Three.start().await);
        assert_eq!(to.stable_offset().await, -1);
        let first = to.coordinator(0).await;
        let old = connect(ClientConfig { bootstrap: vec![format!("b{first}:{PORT}")], ..Default::default() }).await;
        let others = [first % 3 + 1, (first + 1) % 3 + 1];
        let serves = async |broker| {
            let request = OffsetFetchRequest { group_id: "g".into(), ..Default::default() };
            try_call(broker, 7, &request).await.is_ok_and(|response| response.error_code == OK)
        };
        trio.cut(first, &others);
        eventually(async || (serves(others[0]).await || serves(others[1]).await).then_some(())).await;
        eventually(async || (!serves(first).await).then_some(())).await;
        trio.heal();
        let elect = ElectLeadersRequest { topic_partitions: None, timeout_ms: 1000, ..Default::default() };
        eventually(async || (try_call(first, 1, &elect).await.is_ok() && serves(first).await).then_some(())).await;
        to.add_offsets(producer).await;
        assert_eq!(commit_over(&old, producer, 1).await, Some(ErrorCode::CoordinatorLoadInProgress));
        assert_eq!(to.offset(true).await, (-1, OK));
        assert_eq!(commit_over(&old, producer, 1).await, Some(OK));
    });
}

/// Returns two clients that have connected one after the other, in the same millisecond.
async fn connect_in_one_millisecond() -> [Client; 2] {
    const NANOS_PER_MS: u64 = 1_000_000;
    // The time that two connections take depends on the seed.
    for _ in 0..10 {
        let clients = [(); 2].map(|()| Client::new(ClientConfig::default()));
        rt::sleep(Duration::from_nanos(NANOS_PER_MS - rt::now().as_nanos() % NANOS_PER_MS)).await;
        let millisecond = rt::now().as_nanos() / NANOS_PER_MS;
        for client in &clients {
            client.call(Target::Any, &ApiVersionsRequest::default()).await.unwrap();
        }
        if rt::now().as_nanos() / NANOS_PER_MS == millisecond {
            return clients;
        }
    }
    panic!("no two connections were opened in one millisecond");
}

#[test]
fn connections_of_the_same_millisecond_have_an_order() {
    let network = NetworkFaults { latency: Duration::from_micros(10), ..NetworkFaults::default() };
    for_seeds(SimConfig { network, ..SimConfig::default() }, SETTINGS, async |broker| {
        let (to, producer) = (To::One(broker), To::One(broker).start().await);
        let [old, new] = connect_in_one_millisecond().await;
        new.call_in(Target::Any, 0..=0, &add(producer, &["t"])).await.unwrap();
        assert!(old.call_in(Target::Any, 1..=1, &end(producer, true)).await.is_err(), "the connection is closed");
        to.until_state("Ongoing").await;
    });
}

#[test]
fn offsets_take_effect_with_the_commit_and_keep_their_order() {
    on_one(async |broker, to, producer| {
        assert_eq!(to.send_offset(3, producer, 1).await, ErrorCode::InvalidTxnState);
        let (producer_id, producer_epoch) = (producer.id, producer.epoch);
        let add =
            AddOffsetsToTxnRequest { transactional_id: "x".into(), producer_id, producer_epoch, group_id: "g".into() };
        assert_eq!(broker.call(0, &add).await.error_code, OK);
        assert_eq!(to.send_offset(3, producer, 1).await, OK);
        assert_eq!([to.offset(false).await, to.offset(true).await], [(-1, OK), (-1, ErrorCode::UnstableOffsetCommit)]);
        let producer = to.end(5, producer, true).await.unwrap();
        assert_eq!(to.send_offset(5, producer, 2).await, OK);
        let producer = to.end(5, producer, false).await.unwrap();
        assert_eq!(to.stable_offset().await, 1);

        assert_eq!(to.send_offset(5, producer, 3).await, OK);
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: 4, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        broker.call(8, &OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() }).await;
        to.end(5, producer, true).await.unwrap();
        assert_eq!(to.stable_offset().await, 4, "the later record wins, as it does in compaction");
    });
}

#[test]
fn offsets_with_the_id_of_a_deleted_topic_do_not_reach_its_successor() {
    on_one(async |broker, to, _| {
        let old = broker.target("t", 0).topic;
        broker.call(5, &DeleteTopicsRequest { topic_names: vec!["t".into()], ..Default::default() }).await;
        let producer = to.start().await;
        let (new, unknown) = (broker.target("t", 0).topic, ErrorCode::UnknownTopicId);
        let mixed = offsets(producer, &[(old, 0), (new, 0), (new, 1), (TopicId::NONE, 0)], 1);
        let topics = to.call(6, &mixed, |it| it.topics[1].partitions[0].error_code).await.topics;
        let answers: Vec<_> = topics.iter().map(|it| (it.topic_id, it.partitions[0].error_code)).collect();
        assert_eq!(
            answers,
            [(old, unknown), (new, OK), (new, ErrorCode::UnknownTopicOrPartition), (TopicId::NONE, unknown)]
        );
        let late = broker.call(6, &offsets(producer, &[(old, 0)], 2)).await;
        assert_eq!(late.topics[0].partitions[0].error_code, unknown);
        to.end(5, producer, true).await.unwrap();
        assert_eq!(to.stable_offset().await, 1);
    });
}

#[test]
fn offsets_of_an_outdated_member_get_an_error_that_their_version_knows() {
    on_one(async |broker, to, producer| {
        let request = offsets(producer, &[(broker.target("t", 0).topic, 0)], 1);
        let request = TxnOffsetCommitRequest { member_id: "m".into(), generation_id: 99, ..request };
        let error = async |version: i16| {
            let response = to.call(version, &request, |it| it.topics[0].partitions[0].error_code).await;
            response.topics[0].partitions[0].error_code
        };
        assert_eq!([error(5).await, error(6).await], [ErrorCode::IllegalGeneration, ErrorCode::GroupIdNotFound]);
        let join = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "m".into(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(vec!["t".into()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        assert_eq!(broker.call(1, &join).await.error_code, OK);
        assert_eq!([error(5).await, error(6).await], [ErrorCode::IllegalGeneration, ErrorCode::StaleMemberEpoch]);
    });
}

#[test]
fn a_timeout_and_a_new_instance_abort_and_fence() {
    on_one(async |broker, to, first| {
        assert_eq!(to.produce(12, first, 0).await, OK);
        rt::sleep(TIMEOUT).await;
        to.until_state("CompleteAbort").await;
        assert_eq!(to.end(5, first, true).await, Err(ErrorCode::ProducerFenced));
        let second = to.init().await;
        assert_eq!(to.produce(12, second, 0).await, OK);
        to.init().await;
        assert_eq!(to.last_stable().await, 4);
        assert_eq!(added(broker, 1, second, &["t"]).await, [ErrorCode::InvalidProducerEpoch]);
        assert_eq!(added(broker, 2, second, &["t"]).await, [ErrorCode::ProducerFenced]);
    });
}

#[test]
fn write_caching_does_not_apply_to_transactions() {
    on_one(async |broker, to, producer| {
        broker.alter("t", "write.caching", "true").await;
        assert_eq!(to.produce(12, producer, 0).await, OK);
        assert_eq!(broker.at_owner("t", 0, |partition| partition.replica().committed_end().0).await, 1);
    });
}

#[test]
fn followers_do_not_delay_the_flush_of_a_transaction() {
    on_three(&[("write.caching", "true"), ("log.flush.interval.ms", "3600000")], async |_| {
        let producer = To::Three.start().await;
        assert_eq!(To::Three.produce(12, producer, 0).await, OK);
    });
}

#[test]
fn a_deleted_topic_needs_no_marker() {
    on_one(async |broker, to, producer| {
        assert_eq!(to.produce(12, producer, 0).await, OK);
        broker
            .call(4, &DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 5000, ..Default::default() })
            .await;
        to.end(5, producer, true).await.unwrap();
        to.until_state("CompleteCommit").await;
    });
}

#[test]
fn an_operator_lists_and_aborts_a_transaction() {
    on_one(async |broker, to, producer| {
        assert_eq!(to.produce(12, producer, 0).await, OK);
        let list = async |state: &str, pattern: &str| {
            let (state_filters, transactional_id_pattern) = (vec![state.into()], Some(pattern.into()));
            let request = ListTransactionsRequest { state_filters, transactional_id_pattern, ..Default::default() };
            let response = to.call(2, &request, |it| it.error_code).await;
            (response.error_code, response.transaction_states.len(), response.unknown_state_filters.len())
        };
        assert_eq!([list("Ongoing", "x.*").await, list("Ongoing", "y").await], [(OK, 1, 0), (OK, 0, 0)]);
        assert_eq!([list("Empty", "").await, list("Open", "").await], [(OK, 0, 0), (OK, 0, 1)]);
        assert_eq!(list("Ongoing", "(").await.0, ErrorCode::InvalidRegularExpression);

        let topics = vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0, 1] }];
        let (producer_id, producer_epoch) = (producer.id, producer.epoch);
        let marker =
            WritableTxnMarker { producer_id, producer_epoch, topics, coordinator_epoch: -1, ..Default::default() };
        let written = broker.call(1, &WriteTxnMarkersRequest { markers: vec![marker] }).await;
        let codes: Vec<_> = written.markers[0].topics[0].partitions.iter().map(|it| it.error_code).collect();
        assert_eq!((codes, to.last_stable().await), (vec![OK, ErrorCode::UnknownTopicOrPartition], 2));
    });
}

#[test]
fn a_transaction_outlives_its_coordinators() {
    for (key_type, is_decided) in [(0, false), (1, false), (0, true), (1, true)] {
        on_three(SETTINGS, move |trio| async move {
            let (to, producer) = (To::Three, To::Three.start().await);
            assert_eq!([to.produce(12, producer, 0).await, to.send_offset(5, producer, 7).await], [OK; 2]);
            let coordinator = to.coordinator(key_type).await;
            if is_decided {
                to.end(5, producer, true).await.unwrap();
            }
            trio.kill(coordinator);
            rt::sleep(Duration::from_millis(1)).await;
            assert_eq!(to.end(5, producer, true).await, Ok(ProducerIdAndEpoch { epoch: 1, ..producer }));
            to.until_state("CompleteCommit").await;
            assert_eq!(to.stable_offset().await, 7);
            assert!(to.last_stable().await >= 2);
        });
    }
}

/// The connection of a producer to the coordinator of "x".
struct ProducerConnection(Client);

impl ProducerConnection {
    /// Connects to `host`, and names the client's software.
    async fn open(host: &str, software: &str) -> ProducerConnection {
        let client = Client::new(ClientConfig { bootstrap: vec![format!("{host}:{PORT}")], ..ClientConfig::default() });
        let (client_software_name, client_software_version) = (software.into(), "2.12.1".into());
        let names = ApiVersionsRequest { client_software_name, client_software_version, ..Default::default() };
        assert_eq!(client.call_in(Target::Any, 3..=3, &names).await.unwrap().error_code, OK);
        ProducerConnection(client)
    }

    async fn add_offsets(&self, ProducerIdAndEpoch { id, epoch }: ProducerIdAndEpoch, group: &str) {
        let (transactional_id, group_id) = ("x".into(), group.into());
        let add = AddOffsetsToTxnRequest { transactional_id, producer_id: id, producer_epoch: epoch, group_id };
        assert_eq!(self.0.call_in(Target::Any, 0..=0, &add).await.unwrap().error_code, OK);
    }

    /// Returns the time after which the broker closes the connection, if it does within 8 seconds.
    async fn closed_after(&self) -> Option<Duration> {
        let (begun, mut wait) = (rt::now(), fetch(&[], 1));
        wait.max_wait_ms = 8000;
        self.0.call_in(Target::Any, 12..=12, &wait).await.is_err().then(|| begun.elapsed())
    }
}

#[test]
fn a_producer_of_librdkafka_whose_offsets_do_not_arrive_loses_its_connection() {
    on_one(async |_, to, producer| {
        for software in ["librdkafka", "confluent-kafka-go", "apache-kafka-java", "kgo"] {
            let connection = ProducerConnection::open("localhost", software).await;
            connection.add_offsets(producer, "g").await;
            assert_eq!(to.send_offset(3, producer, 1).await, OK);
            assert_eq!(connection.closed_after().await, None, "a slow transaction is not disturbed");
            connection.0.call_in(Target::Any, 1..=1, &end(producer, true)).await.unwrap();
            connection.add_offsets(producer, "g").await;
            connection.0.call_in(Target::Any, 1..=1, &end(producer, false)).await.unwrap();
            assert_eq!(connection.closed_after().await, None, "the producer has given its offsets up");
            connection.add_offsets(producer, "g").await;
            let seconds = connection.closed_after().await.map(|after| after.as_secs());
            assert_eq!(seconds, matches!(software, "librdkafka" | "confluent-kafka-go").then_some(1), "{software}");
            let again = ProducerConnection::open("localhost", software).await;
            assert_eq!(again.0.call_in(Target::Any, 1..=1, &end(producer, false)).await.unwrap().error_code, OK);
        }
    });
}

#[test]
fn a_stalled_producer_keeps_its_connection_until_the_group_has_another_coordinator() {
    on_three(&[("transaction.state.log.num.partitions", "1"), ("offsets.topic.num.partitions", "3")], async |trio| {
        let (to, producer) = (To::Three, To::Three.start().await);
        let find = async |group: &str| {
            to.call(3, &FindCoordinatorRequest { key: group.into(), ..Default::default() }, |it| it.error_code).await
        };
        rt::sleep(Duration::from_secs(3)).await;
        let own = to.coordinator(1).await;
        let group = if find("g").await.node_id == own { "h" } else { "g" };
        let (lost, connection) =
            (find(group).await.node_id, ProducerConnection::open(&format!("b{own}"), "librdkafka").await);
        assert_ne!(lost, own);
        // Nothing tells the other brokers at once that the machine has gone.
        trio.on_machine(lost, World::crash);
        connection.add_offsets(producer, group).await;
        assert!(connection.closed_after().await.is_some());
        let request = FindCoordinatorRequest { key: group.into(), ..Default::default() };
        let found = try_call(own, 3, &request).await.unwrap();
        assert!(found.error_code == OK && found.node_id != lost, "{found:?}");
    });
}
