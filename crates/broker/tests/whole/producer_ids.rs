//! The owners of producer ids. All users may write to the topic "t". The transactional id "x" is
//! for alice and bob, and eve has the id "y".

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_cluster::controller::command::Command;
use ailurus_coordinator::transaction::{ProducerIdAndEpoch, producer_id_of};
use ailurus_model::FormatLevel;
use ailurus_partition::producers::ids::{SERIAL_END, serial_of};
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_security::acl::{Acl, AclAlteration, Operation, ResourceType};
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_security::{Principal, SecurityCommand};
use ailurus_wire::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::init_producer_id::InitProducerIdRequest;
use ailurus_wire::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ailurus_wire::txn_offset_commit::TxnOffsetCommitRequest;
use ailurus_wire::{ErrorCode, Request, TopicId};
use serde_json::json;

use super::harness::host;
use super::reassignments::reassignment;
use super::sasl::Wire;
use super::transactions::{add, end, offsets, produce};
use super::trio::{Trio, call, on_three};
use super::{Broker, PORT, audit, on_shards_with};

/// The first setting turns the authorizer on.
const SETTINGS: &[(&str, &str)] = &[
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("allow.everyone.if.no.acl.found", "true"),
    ("super.users", "User:ANONYMOUS"),
    ("audit.enable", "true"),
    ("audit.merge.ms", "1000"),
    ("listeners", "PLAINTEXT://0.0.0.0:9092,SASL_PLAINTEXT://0.0.0.0:9093"),
    ("sasl.enabled.mechanisms", "PLAIN"),
    (
        "listener.name.sasl_plaintext.plain.sasl.jaas.config",
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="w" user_bob="w" user_eve="w";"#,
    ),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];
const OK: ErrorCode = ErrorCode::None;
const DENIED: ErrorCode = ErrorCode::ClusterAuthorizationFailed;
const UNMAPPED: ErrorCode = ErrorCode::InvalidProducerIdMapping;

/// A user that keeps one connection to each broker.
struct Writer {
    name: &'static str,
    hosts: Vec<String>,
    wires: BTreeMap<String, Wire>,
    /// The versions of Produce and of the other requests, which select the transaction protocol.
    versions: (i16, i16),
}

fn writers(hosts: &[String]) -> [Writer; 3] {
    ["alice", "bob", "eve"].map(|name| Writer {
        name,
        hosts: hosts.to_vec(),
        wires: BTreeMap::new(),
        versions: (12, 5),
    })
}

fn rights() -> Command {
    let allow = |user| {
        let (resource_type, operation, principal) =
            (ResourceType::TransactionalId, Operation::Write, format!("User:{user}"));
        Acl { resource_type, name: "x".into(), is_prefix: false, principal, host: "*".into(), operation, allows: true }
    };
    Command::Security(["alice", "bob"].map(|user| SecurityCommand::Acl(AclAlteration::Create(allow(user)))).into())
}

async fn prepare(broker: Broker) -> [Writer; 3] {
    broker.create("t", 1, &[]).await;
    broker.cluster.local().submit(rights()).await.unwrap();
    writers(&["localhost".into()])
}

async fn prepare_three(trio: &Trio) -> [Writer; 3] {
    trio.submit(1, rights());
    let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    call(1, 5, &CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() }).await;
    writers(&[1, 2, 3].map(host))
}

impl Writer {
    /// Sends a request to each broker in turn, until one gives an answer that is not retriable.
    async fn call<R: Request>(
        &mut self,
        version: i16,
        request: &R,
        code: fn(&R::Response) -> ErrorCode,
    ) -> R::Response {
        for host in self.hosts.iter().cycle().take(1000) {
            if !self.wires.contains_key(host) {
                let mut wire = Wire::to(rt::net::resolve(host, PORT + 1).await.unwrap()[0]).await;
                wire.log_in(&Login::password(Mechanism::Plain, self.name, "w")).await.unwrap();
                self.wires.insert(host.clone(), wire);
            }
            match self.wires.get_mut(host).unwrap().call(version, request).await {
                Some(response) if !code(&response).is_retriable() => return response,
                Some(_) => rt::sleep(Duration::from_millis(20)).await,
                None => drop(self.wires.remove(host)),
            }
        }
        panic!("no broker has answered {}", R::API.name());
    }

    async fn init(&mut self, id: Option<&str>) -> ProducerIdAndEpoch {
        self.resume(id, ProducerIdAndEpoch { id: -1, epoch: -1 }).await
    }

    async fn resume(&mut self, id: Option<&str>, previous: ProducerIdAndEpoch) -> ProducerIdAndEpoch {
        for key_type in [0, 1] {
            let find = FindCoordinatorRequest { key: "any".into(), key_type, ..Default::default() };
            self.call(3, &find, |it| it.error_code).await;
        }
        let mut request = InitProducerIdRequest {
            transactional_id: id.map(Into::into),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        (request.producer_id, request.producer_epoch) = (previous.id, previous.epoch);
        let given = self.call(4, &request, |it| it.error_code).await;
        assert_eq!(given.error_code, OK);
        ProducerIdAndEpoch { id: given.producer_id, epoch: given.producer_epoch }
    }

    /// Writes one record, in a transaction if there is an `id`. Returns its offset.
    async fn write(&mut self, id: Option<&str>, producer: ProducerIdAndEpoch, sequence: i32) -> Result<i64, ErrorCode> {
        let batch = BatchBuilder::new().producer(producer.id, producer.epoch, sequence);
        let mut batch = if id.is_some() { batch.transactional() } else { batch };
        batch.push(rt::unix_ms(), None, Some(self.name.as_bytes()), &[]);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch.build()) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { transactional_id: id.map(Into::into), acks: -1, timeout_ms: 5_000, topic_data };
        let response =
            self.call(self.versions.0, &request, |it| it.responses[0].partition_responses[0].error_code).await;
        let answer = &response.responses[0].partition_responses[0];
        if answer.error_code == OK { Ok(answer.base_offset) } else { Err(answer.error_code) }
    }

    async fn send_offset(&mut self, id: &str, producer: ProducerIdAndEpoch) -> ErrorCode {
        let request =
            TxnOffsetCommitRequest { transactional_id: id.into(), ..offsets(producer, &[(TopicId::NONE, 0)], 1) };
        let response = self.call(self.versions.1, &request, |it| it.topics[0].partitions[0].error_code).await;
        response.topics[0].partitions[0].error_code
    }

    async fn commit(&mut self, producer: ProducerIdAndEpoch) -> ErrorCode {
        self.call(self.versions.1, &end(producer, true), |it| it.error_code).await.error_code
    }

    /// Checks that each way to use the producer id of the transactional id "x" is refused.
    async fn assert_kept_out(&mut self, producer: ProducerIdAndEpoch, sequence: i32) {
        assert_eq!(self.write(Some("x"), producer, sequence).await, Err(ErrorCode::TransactionalIdAuthorizationFailed));
        for id in ["y", "unknown"] {
            assert_eq!(self.write(Some(id), producer, sequence).await, Err(UNMAPPED));
            assert_eq!(self.send_offset(id, producer).await, UNMAPPED);
        }
        assert_eq!(self.write(None, producer, sequence).await, Err(DENIED));
        assert_eq!(self.write(None, bumped(producer), 0).await, Err(DENIED));
    }
}

fn bumped(producer: ProducerIdAndEpoch) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { epoch: producer.epoch + 1, ..producer }
}

async fn set(broker: Broker, name: &str, value: &str) {
    let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() }];
    let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
    assert_eq!(broker.call(1, &request).await.responses[0].error_code, OK);
}

/// Returns how often the audit log says that eve has used a foreign producer id.
async fn audited(outcome: &str, resource: &str) -> u64 {
    rt::sleep(Duration::from_secs(3)).await;
    let pattern =
        json!({ "principal": "User:eve", "operation": "IdempotentWrite", "outcome": outcome, "resource": resource });
    audit::count(&audit::log("localhost").await, &pattern)
}

#[test]
fn a_transaction_takes_no_records_and_no_offsets_from_another_writer() {
    for versions in [(9, 3), (12, 5)] {
        on_shards_with(2, SETTINGS, move |broker| async move {
            let [mut alice, _, mut eve] = prepare(broker).await.map(|writer| Writer { versions, ..writer });
            let (producer, own) = (alice.init(Some("x")).await, eve.init(Some("y")).await);
            // The connection proves its own pair of ids, which must not vouch for another pair.
            eve.send_offset("y", own).await;
            if versions.0 < 12 {
                alice.call(3, &add(producer, &["t"]), |_| OK).await;
                let (producer_id, producer_epoch) = (producer.id, producer.epoch);
                let group = AddOffsetsToTxnRequest {
                    transactional_id: "x".into(),
                    producer_id,
                    producer_epoch,
                    group_id: "g".into(),
                };
                alice.call(3, &group, |it| it.error_code).await;
            }
            for sequence in 0..2 {
                eve.assert_kept_out(producer, sequence).await;
                assert_eq!(alice.write(Some("x"), producer, sequence).await, Ok(sequence.into()));
                assert_eq!(alice.send_offset("x", producer).await, OK);
            }
            eve.resume(Some("z"), producer).await;
            assert_eq!(eve.write(Some("z"), producer, 2).await, Err(ErrorCode::InvalidProducerEpoch));
            assert_eq!(alice.commit(producer).await, OK);
            assert_eq!((audited("denied", "y").await, audited("denied", "t").await), (4, 4));
        });
    }
}

#[test]
fn a_principal_with_the_right_on_the_transactional_id_resumes_and_takes_over() {
    on_shards_with(2, SETTINGS, async |broker| {
        let [mut alice, mut bob, _] = prepare(broker).await;
        let first = alice.init(Some("x")).await;
        assert_eq!(alice.write(Some("x"), first, 0).await, Ok(0));
        assert_eq!(bob.write(Some("x"), first, 1).await, Ok(1));
        assert_eq!(bob.commit(first).await, OK);
        assert_eq!(alice.write(Some("x"), bumped(first), 0).await, Ok(3));
        let second = bob.init(Some("x")).await;
        assert_eq!(alice.commit(bumped(first)).await, ErrorCode::ProducerFenced);
        assert_eq!((second.id, bob.write(Some("x"), second, 0).await), (first.id, Ok(5)));
    });
}

#[test]
fn an_idempotent_producer_is_neither_fenced_nor_repeated_by_another_principal() {
    on_shards_with(2, SETTINGS, async |broker| {
        let [mut alice, _, mut eve] = prepare(broker).await;
        let (producer, own) = (alice.init(None).await, eve.init(None).await);
        assert_eq!(eve.write(None, own, 0).await, Ok(0));
        for sequence in 0..2 {
            assert_eq!(eve.write(None, producer, sequence).await, Err(DENIED));
            assert_eq!(eve.write(None, bumped(producer), 0).await, Err(DENIED));
            assert_eq!(eve.write(Some("y"), producer, sequence).await, Err(DENIED));
            assert_eq!(alice.write(None, producer, sequence).await, Ok(1 + i64::from(sequence)));
        }
        assert_eq!(alice.write(None, bumped(producer), 0).await, Ok(3), "a client may raise its own epoch");
        let future = producer_id_of(&Principal::user("alice"), serial_of(producer.id) + 1_000_000);
        assert_eq!(eve.write(None, ProducerIdAndEpoch { id: future, epoch: 9 }, 0).await, Err(DENIED));
    });
}

#[test]
fn anonymous_and_invented_ids_have_no_owner() {
    on_shards_with(1, SETTINGS, async |broker| {
        let [mut alice, ..] = prepare(broker).await;
        let anonymous = broker.call(4, &InitProducerIdRequest { transactional_id: None, ..Default::default() }).await;
        let ids = [anonymous.producer_id, 4711, rt::unix_ms() * 1_000_000, 1 << 52, 1 << 62, i64::MAX];
        for (offset, id) in (0..).zip(ids) {
            assert_eq!(alice.write(None, ProducerIdAndEpoch { id, epoch: 0 }, 0).await, Ok(offset), "{id}");
        }
    });
}

#[test]
fn an_operator_can_let_producers_change_their_principals() {
    on_shards_with(2, SETTINGS, async |broker| {
        let [mut alice, _, mut eve] = prepare(broker).await;
        let (producer, transactional) = (alice.init(None).await, alice.init(Some("x")).await);
        set(broker, "authorizer.mode", "observe").await;
        assert_eq!((eve.write(None, producer, 0).await, audited("would_deny", "t").await), (Ok(0), 1));
        set(broker, "authorizer.mode", "enforce").await;
        assert_eq!(eve.write(None, producer, 1).await, Err(DENIED));
        set(broker, "producer.id.principal.binding.enable", "false").await;
        assert_eq!(eve.write(None, producer, 1).await, Ok(1));
        assert!(alice.init(None).await.id < SERIAL_END);
        eve.assert_kept_out(transactional, 0).await;
    });
}

#[test]
fn producers_from_before_the_authorizer_go_on_and_their_transactions_are_protected() {
    let mut sim = Sim::new(0, SimConfig::default());
    let before = async || {
        let [mut alice, ..] = prepare(Broker::start(&SETTINGS[1..]).await).await;
        let (idempotent, producer) = (alice.init(None).await, alice.init(Some("x")).await);
        assert_eq!(alice.write(Some("x"), producer, 0).await, Ok(0));
        (idempotent, producer)
    };
    let (idempotent, old) = sim.run(before).finished();
    sim.crash();
    let after = async move || {
        Broker::start(SETTINGS).await;
        let [mut alice, mut bob, mut eve] = writers(&["localhost".into()]);
        assert_eq!(bob.write(None, idempotent, 0).await, Ok(1));
        assert_eq!(eve.write(Some("y"), old, 1).await, Err(UNMAPPED));
        assert_eq!(alice.write(Some("x"), old, 1).await, Ok(2));
        let new = bob.init(Some("x")).await;
        assert_eq!(alice.commit(old).await, ErrorCode::ProducerFenced);
        eve.assert_kept_out(new, 0).await;
        assert_eq!(bob.write(Some("x"), new, 0).await, Ok(4));
    };
    sim.run(after).finished();
}

#[test]
fn ids_show_no_owner_while_brokers_of_other_releases_may_run() {
    let test = async || {
        let broker = Broker::try_start("localhost", SETTINGS, None, FormatLevel::SECOND).await.unwrap();
        let [mut alice, ..] = prepare(broker).await;
        assert!(alice.init(None).await.id < SERIAL_END && alice.init(Some("x")).await.id < SERIAL_END);
    };
    Sim::new(0, SimConfig::default()).run(test).finished();
}

#[test]
fn a_broker_without_the_coordinator_sends_a_producer_to_the_leader() {
    on_three(SETTINGS, async |trio| {
        let [mut alice, ..] = prepare_three(&trio).await;
        let producer = alice.init(Some("x")).await;
        call(1, 0, &reassignment(&[Some(&[1])])).await;
        rt::sleep(Duration::from_secs(6)).await;
        assert_eq!(alice.write(Some("x"), producer, 0).await, Ok(0));
        trio.cut(2, &[1, 3]);
        rt::sleep(Duration::from_secs(6)).await;
        let response = call(2, 12, &produce(producer, 1)).await;
        assert_eq!(response.responses[0].partition_responses[0].error_code, ErrorCode::NotLeaderOrFollower);
    });
}

#[test]
fn owners_hold_after_moves_and_restarts_of_leaders() {
    on_three(SETTINGS, async |trio| {
        let [mut alice, _, mut eve] = prepare_three(&trio).await;
        let (idempotent, producer) = (alice.init(None).await, alice.init(Some("x")).await);
        for sequence in 0..7 {
            eve.assert_kept_out(producer, sequence).await;
            assert_eq!(eve.write(None, idempotent, sequence).await, Err(DENIED));
            assert_eq!(alice.write(Some("x"), producer, sequence).await, Ok(2 * i64::from(sequence)));
            assert_eq!(alice.write(None, idempotent, sequence).await, Ok(2 * i64::from(sequence) + 1));
            let leader = 1 + sequence / 2 % 3;
            if sequence % 2 == 0 {
                let moved = call(1, 0, &reassignment(&[Some(&[leader])])).await;
                assert_eq!(moved.responses[0].partitions[0].error_code, OK);
            } else {
                assert_eq!(audit::leader(&host(leader), "t").await, Some(leader));
                trio.kill(leader);
                trio.start_with(leader, SETTINGS, &[1, 2, 3]);
            }
            rt::sleep(Duration::from_secs(6)).await;
        }
        assert_eq!(alice.commit(producer).await, OK);
    });
}
