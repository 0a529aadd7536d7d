//! Tests of authentication and of the administration of users. The listener on [`PORT`] is open,
//! and the one on the next port has SASL.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use ailurus_kafka::sasl::Counted;
use ailurus_kafka::sasl::verify::listener_without_keys;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{self as rt, Conn, ConnRx, ConnTx};
use ailurus_security::sasl::{ClientExchange, Login, Mechanism};
use ailurus_security::users::ScramHash;
use ailurus_wire::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::describe_user_scram_credentials::DescribeUserScramCredentialsRequest;
use ailurus_wire::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};
use ailurus_wire::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ailurus_wire::sasl_handshake::SaslHandshakeRequest;
use ailurus_wire::share_fetch::ShareFetchRequest;
use ailurus_wire::{ApiKey, ErrorCode, Request, decode_response, encode_request};
use bytes::Bytes;

use super::share_member::{Member, shown};
use super::{Broker, DATA_DIR, PORT, on_shards_with};

const KEYS: &str = include_str!("../../../security/testdata/jwks.json");
/// A token for the user alice.
const TOKEN: &str = include_str!("../../../security/testdata/rs256.jwt").trim_ascii();

const SETTINGS: &[(&str, &str)] = &[
    ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093"),
    ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"),
    ("sasl.bootstrap.user", "admin"),
    ("sasl.bootstrap.password", "secret"),
    (
        "listener.name.sasl_plaintext.plain.sasl.jaas.config",
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_listed="word";"#,
    ),
    ("listener.name.sasl_plaintext.plain.connections.max.reauth.ms", "60000"),
    ("sasl.oauthbearer.jwks.endpoint.url", "file:/keys"),
    ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "20000"),
    ("sasl.oauthbearer.expected.audience", "kafka"),
];

async fn publish(keys: &str) {
    rt::fs::write("/keys".as_ref(), keys.as_bytes()).await.unwrap();
}

/// Runs `test` on a broker with [`SETTINGS`] that has not loaded any keys for tokens.
fn without_keys<F: Future<Output = ()>>(shards: u16, test: impl Fn(Broker) -> F + Copy + 'static) {
    with_empty_keys(shards, true, test);
}

/// Runs `test` on a broker with [`SETTINGS`], whose start needs a file of keys. With `is_lost`,
/// the file disappears between the check of the settings and the first load.
fn with_empty_keys<F: Future<Output = ()>>(shards: u16, is_lost: bool, test: impl Fn(Broker) -> F + Copy + 'static) {
    let lose = async || {
        while !rt::fs::exists(DATA_DIR.as_ref()).await.unwrap() {
            rt::yield_now().await;
        }
        rt::fs::remove_file("/keys".as_ref()).await.unwrap();
    };
    for seed in 0..5 {
        let main = move || async move {
            publish(r#"{"keys":[]}"#).await;
            let loss = is_lost.then(|| rt::spawn(rt::TaskClass::Admin, async move { lose().await }));
            let broker = Broker::start(SETTINGS).await;
            assert!(loss.is_none_or(|loss| loss.is_finished()));
            test(broker).await;
        };
        Sim::new(seed, SimConfig { shards, ..SimConfig::default() }).run(main).finished();
    }
}

const FAILED: ErrorCode = ErrorCode::SaslAuthenticationFailed;

/// A connection to the listener with SASL.
pub(super) struct Wire(ConnRx, ConnTx);

impl Wire {
    pub(super) async fn open() -> Wire {
        Wire::to((Ipv4Addr::LOCALHOST, PORT + 1).into()).await
    }

    pub(super) async fn to(address: SocketAddr) -> Wire {
        let (rx, tx) = Conn::connect(address).await.unwrap().split();
        Wire(rx, tx)
    }

    /// Returns the next frame, or `None` if the broker has closed the connection.
    async fn receive(&mut self) -> Option<Bytes> {
        let length = rt::timeout(Duration::from_secs(8), self.0.read(4)).await.expect("the broker reacts").ok()??;
        self.0.read(u32::from_be_bytes(length[..].try_into().unwrap()) as usize).await.ok()?
    }

    pub(super) async fn call<R: Request>(&mut self, version: i16, request: &R) -> Option<R::Response> {
        self.1.write(frame(version, request)).await.ok()?;
        Some(decode_response(&mut self.receive().await?, version).unwrap().1)
    }

    pub(super) async fn send_raw(&mut self, message: &[u8]) -> Option<()> {
        self.1.write(vec![[&(message.len() as u32).to_be_bytes(), message].concat().into()]).await.ok()
    }

    pub(super) async fn call_raw(&mut self, message: &[u8]) -> Option<Bytes> {
        self.send_raw(message).await?;
        self.receive().await
    }

    pub(super) async fn handshake(&mut self, version: i16, mechanism: &str) -> ErrorCode {
        self.call(version, &SaslHandshakeRequest { mechanism: mechanism.into() }).await.unwrap().error_code
    }

    pub(super) async fn send_message(&mut self, message: Vec<u8>) -> SaslAuthenticateResponse {
        self.call(2, &SaslAuthenticateRequest { auth_bytes: message.into() }).await.unwrap()
    }

    /// Authenticates, and returns the lifetime of the session in milliseconds. After a failure, the
    /// broker must close the connection.
    pub(super) async fn log_in(&mut self, login: &Login) -> Result<i64, ErrorCode> {
        let mut code = self.handshake(1, login.mechanism().name()).await;
        let (mut exchange, mut message) = ClientExchange::start(login, rt::secret_bytes());
        while code == ErrorCode::None {
            let response = self.send_message(std::mem::take(&mut message)).await;
            code = response.error_code;
            if code == ErrorCode::None {
                let Some(next) = exchange.step(&response.auth_bytes).unwrap() else {
                    return Ok(response.session_lifetime_ms);
                };
                message = next;
            }
        }
        assert_eq!(self.receive().await, None);
        Err(code)
    }

    pub(super) async fn is_served(&mut self) -> bool {
        self.call(9, &MetadataRequest::default()).await.is_some()
    }
}

fn frame<R: Request>(version: i16, request: &R) -> Vec<Bytes> {
    encode_request(1, None, version, request).unwrap()
}

fn plain(user: &str, password: &str) -> Login {
    Login::password(Mechanism::Plain, user, password)
}

pub(super) async fn attempt(login: Login) -> Result<i64, ErrorCode> {
    Wire::open().await.log_in(&login).await
}

impl Broker {
    async fn sasl_count(self, event: Counted) -> u64 {
        let count = move |shard: &std::rc::Rc<ailurus_kafka::KafkaShard>| shard.sasl_counts().get(&(1, event)).copied();
        self.shards.map(rt::Lane::Kafka, count).await.into_iter().flatten().sum()
    }
}

#[test]
fn right_passwords_are_accepted_and_wrong_ones_are_refused_late() {
    without_keys(2, |broker| async move {
        for mechanism in [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512] {
            let mut wire = Wire::open().await;
            assert_eq!(wire.call(0, &ApiVersionsRequest::default()).await.unwrap().error_code, ErrorCode::None);
            wire.log_in(&Login::password(mechanism, "admin", "secret")).await.unwrap();
            assert!(wire.is_served().await);
            for (user, password) in [("admin", "word"), ("nobody", "secret"), ("listed", "secret")] {
                let began = rt::now();
                assert_eq!(attempt(Login::password(mechanism, user, password)).await, Err(FAILED));
                assert!(began.elapsed() >= Duration::from_millis(100));
            }
            let event = Counted::Authentication { mechanism: Some(mechanism), is_repeated: false, succeeded: false };
            assert_eq!(broker.sasl_count(event).await, 3);
        }
        assert_eq!(attempt(plain("listed", "word")).await, Ok(60_000));
    });
}

#[test]
fn a_raised_limit_lets_a_user_with_a_long_name_log_in() {
    // SCRAM escapes each comma with three bytes.
    let name: &str = ",".repeat(2048).leak();
    let settings = [SETTINGS[0], ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"), SETTINGS[3]];
    let settings = [&settings[..], &[("sasl.bootstrap.user", name), ("max.name.bytes", "2048")]].concat();
    on_shards_with(1, settings.leak(), move |_| async move {
        for mechanism in [Mechanism::Plain, Mechanism::ScramSha256] {
            assert_eq!(attempt(Login::password(mechanism, name, "secret")).await, Ok(0));
        }
    });
}

#[test]
fn listed_users_exclude_stored_ones_on_a_listener_without_scram() {
    const ONLY_PLAIN: &[(&str, &str)] =
        &[SETTINGS[0], ("sasl.enabled.mechanisms", "PLAIN"), SETTINGS[2], SETTINGS[3], SETTINGS[4]];
    on_shards_with(1, ONLY_PLAIN, |_| async move {
        assert_eq!(attempt(plain("listed", "word")).await, Ok(0));
        assert_eq!(attempt(plain("admin", "secret")).await, Err(FAILED));
        let scram = Login::password(Mechanism::ScramSha256, "admin", "secret");
        assert_eq!(attempt(scram).await, Err(ErrorCode::UnsupportedSaslMechanism));
    });
}

#[test]
fn nothing_else_is_served_before_authentication() {
    without_keys(1, |broker| async move {
        let is_allowed = |api| matches!(api, ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate);
        for api in ApiKey::ALL.iter().filter(|api| !is_allowed(**api)) {
            let header = [&api.code().to_be_bytes()[..], &api.versions().start().to_be_bytes(), &[0; 32]].concat();
            assert_eq!(Wire::open().await.call_raw(&header).await, None, "{api}");
        }
        assert_eq!(Wire::open().await.send_message(Vec::new()).await.error_code, ErrorCode::IllegalSaslState);
        let mut wire = Wire::open().await;
        assert_eq!(wire.handshake(1, "PLAIN").await, ErrorCode::None);
        let topics = Some(vec![MetadataRequestTopic { name: Some("t".into()), ..Default::default() }]);
        let refused = wire.call(6, &MetadataRequest { topics, ..Default::default() }).await.unwrap();
        assert_eq!((refused.brokers.len(), refused.topics[0].error_code), (0, ErrorCode::IllegalSaslState));
        assert_eq!(wire.receive().await, None);

        let mut wire = Wire::open().await;
        wire.1.write(vec![Bytes::from_static(&[0, 0, 0x40, 1])]).await.unwrap();
        assert_eq!(wire.receive().await, None, "16 KiB is the limit");

        let open = broker.call(1, &SaslHandshakeRequest { mechanism: "PLAIN".into() }).await;
        assert_eq!(open.error_code, ErrorCode::IllegalSaslState);
    });
}

#[test]
fn requests_that_are_sent_ahead_wait_for_the_outcome() {
    without_keys(1, |_| async move {
        for (is_repeated, password, answers) in [(false, "word", 3), (false, "x", 2), (true, "word", 3), (true, "x", 2)]
        {
            let mut wire = Wire::open().await;
            if is_repeated {
                wire.log_in(&plain("listed", "word")).await.unwrap();
            }
            let frames = [
                frame(1, &SaslHandshakeRequest { mechanism: "PLAIN".into() }),
                frame(1, &SaslAuthenticateRequest { auth_bytes: format!("\0listed\0{password}").into() }),
                frame(9, &MetadataRequest::default()),
            ];
            wire.1.write(frames.concat()).await.unwrap();
            for number in 0..3 {
                assert_eq!(wire.receive().await.is_some(), number < answers, "{is_repeated} {password} {number}");
            }
        }
    });
}

#[test]
fn version_0_of_the_handshake_is_followed_by_bare_messages() {
    without_keys(1, |_| async move {
        for (mechanism, password) in
            [(Mechanism::Plain, "secret"), (Mechanism::ScramSha256, "secret"), (Mechanism::Plain, "x")]
        {
            let mut wire = Wire::open().await;
            assert_eq!(wire.handshake(0, mechanism.name()).await, ErrorCode::None);
            let (mut exchange, first) = ClientExchange::start(&Login::password(mechanism, "admin", password), [1; 24]);
            let mut next = Some(first);
            while let Some(message) = next {
                next = wire.call_raw(&message).await.and_then(|answer| exchange.step(&answer).unwrap());
            }
            assert_eq!(wire.is_served().await, password == "secret");
        }
    });
}

#[test]
fn a_session_ends_unless_the_same_user_authenticates_again() {
    without_keys(2, |broker| async move {
        let login = plain("listed", "word");
        let mut wires = Vec::new();
        for _ in 0..4 {
            wires.push(Wire::open().await);
            assert_eq!(wires.last_mut().unwrap().log_in(&login).await, Ok(60_000));
        }
        rt::sleep(Duration::from_secs(50)).await;
        assert_eq!(wires[0].log_in(&login).await, Ok(60_000));
        assert_eq!(wires[1].log_in(&plain("admin", "secret")).await, Err(FAILED));
        assert_eq!(wires[2].log_in(&Login::token(TOKEN)).await, Err(FAILED));
        rt::sleep(Duration::from_secs(11)).await;
        assert!(wires[0].is_served().await && !wires[3].is_served().await);
        assert_eq!(broker.sasl_count(Counted::Expiry).await, 1);
    });
}

#[test]
fn fetches_deliver_nothing_that_is_produced_after_their_session() {
    without_keys(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        let mut member = Member::at("localhost", "a").await;
        member.join().await;
        let (mut wire, mut sharing) = (Wire::open().await, Wire::open().await);
        sharing.log_in(&plain("listed", "word")).await.unwrap();
        wire.log_in(&plain("listed", "word")).await.unwrap();
        rt::sleep(Duration::from_secs(57)).await;
        member.join().await;

        let partitions = vec![FetchPartition { partition_max_bytes: 1000, ..Default::default() }];
        let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
        let fetch = FetchRequest { max_wait_ms: 20_000, min_bytes: 1, max_bytes: 1000, topics, ..Default::default() };
        wire.1.write([frame(12, &fetch), frame(12, &fetch)].concat()).await.unwrap();
        let _producing = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::sleep(Duration::from_secs(4)).await;
            broker.produce("t", 0, &[(None, b"late")]).await;
        });
        let (began, request) = (rt::now(), ShareFetchRequest { max_wait_ms: 20_000, ..member.request(1) });
        assert_eq!(shown(&sharing.call(2, &request).await.unwrap()), "");
        assert!(began.elapsed() > Duration::from_secs(1), "the fetch waits while its session lasts");
        for _ in 0..2 {
            let response: FetchResponse = decode_response(&mut wire.receive().await.unwrap(), 12).unwrap().1;
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            assert!(partitions.all(|it| it.error_code == ErrorCode::None && it.high_watermark == 0));
        }
    });
}

#[test]
fn a_request_that_arrives_within_its_session_is_answered_behind_a_fetch_that_ends_with_it() {
    without_keys(1, |broker| async move {
        broker.create("t", 1, &[]).await;
        let (mut wire, login) = (Wire::open().await, plain("listed", "word"));
        wire.log_in(&login).await.unwrap();
        // Three simulated seconds of the session are left, so the fetch ends with the session.
        rt::sleep(Duration::from_secs(57)).await;
        let (fetch, metadata) = (super::fetch::fetch(&[(0, 0)], 1), MetadataRequest::default());
        wire.1.write([frame(12, &fetch), frame(9, &metadata)].concat()).await.unwrap();
        assert!(wire.receive().await.is_some() && wire.receive().await.is_some());
        assert_eq!(wire.log_in(&login).await, Ok(60_000));
        assert_eq!(broker.sasl_count(Counted::Expiry).await, 0);
    });
}

#[test]
fn a_session_moves_with_its_connection() {
    without_keys(2, |broker| async move {
        let mut wires = Vec::new();
        for _ in 0..4 {
            wires.push(Wire::open().await);
            wires.last_mut().unwrap().log_in(&plain("listed", "word")).await.unwrap();
            // A connection is counted some time after its login, but before its first response.
            assert!(wires.last_mut().unwrap().is_served().await);
        }
        let on_second = async || broker.shards.map(rt::Lane::Kafka, |shard| shard.connection_count()).await[1];
        assert!(on_second().await > 0);
        rt::set_active_shards(1);
        for wire in &mut wires {
            assert!(wire.is_served().await);
            rt::sleep(Duration::from_millis(10)).await;
            assert!(wire.is_served().await);
        }
        assert_eq!(on_second().await, 0);
        rt::sleep(Duration::from_secs(60)).await;
        for wire in &mut wires {
            assert!(!wire.is_served().await);
        }
    });
}

#[test]
fn an_unknown_key_causes_a_load_at_a_limited_rate() {
    with_empty_keys(2, false, |broker| async move {
        let loads = async || broker.sasl_count(Counted::KeyLoad { succeeded: true }).await;
        rt::sleep(Duration::from_secs(1)).await;
        for _ in 0..5 {
            assert_eq!(attempt(Login::token(TOKEN)).await, Err(FAILED));
        }
        assert_eq!(loads().await, 2);

        publish(KEYS).await;
        rt::sleep(Duration::from_secs(5)).await;
        assert!(attempt(Login::token(TOKEN)).await.unwrap() > 0, "the session ends with the token");
        assert_eq!(attempt(Login::token(&"x".repeat(100 << 10))).await, Err(FAILED));

        publish("damaged").await;
        rt::sleep(Duration::from_secs(21)).await;
        assert!(broker.sasl_count(Counted::KeyLoad { succeeded: false }).await > 0);
        assert!(attempt(Login::token(TOKEN)).await.is_ok(), "the earlier keys stay in use");
        publish(r#"{"keys":[]}"#).await;
        rt::sleep(Duration::from_secs(11)).await;
        assert_eq!(attempt(Login::token(TOKEN)).await, Err(FAILED));
    });
}

#[test]
fn a_broker_without_keys_lets_clients_try_again() {
    without_keys(2, |broker| async move {
        let is_unready = || listener_without_keys(&broker.shards.local()).is_some();
        for version in [0, 1] {
            let (mut wire, message) = (Wire::open().await, ClientExchange::start(&Login::token(TOKEN), [0; 24]).1);
            assert_eq!(wire.handshake(version, "OAUTHBEARER").await, ErrorCode::None);
            match version {
                0 => assert_eq!(wire.call_raw(&message).await, None),
                _ => assert_eq!(wire.call(2, &SaslAuthenticateRequest { auth_bytes: message.into() }).await, None),
            }
        }
        assert!(is_unready());
        assert!(attempt(plain("admin", "secret")).await.is_ok(), "passwords need no keys");

        // No token arrives at a broker that is not ready, so it must load again by itself.
        for (keys, stays_unready) in [(r#"{"keys":[]}"#, true), (KEYS, false), ("damaged", false)] {
            publish(keys).await;
            rt::sleep(Duration::from_secs(11)).await;
            assert_eq!(is_unready(), stays_unready, "{keys}");
        }
        assert!(attempt(Login::token(TOKEN)).await.is_ok());
    });
}

#[test]
fn users_are_altered_and_described_with_the_errors_of_kafka() {
    use ErrorCode::{DuplicateResource, ResourceNotFound, UnacceptableCredential, UnsupportedSaslMechanism};
    without_keys(2, |broker| async move {
        let salted = Bytes::from(ScramHash::Sha256.salt_password("new", b"salt", 4096).to_vec());
        let set = |(name, mechanism, iterations): (&str, i8, i32)| ScramCredentialUpsertion {
            name: name.into(),
            mechanism,
            iterations,
            salt: "salt".into(),
            salted_password: salted.clone(),
        };
        let delete = |(name, mechanism): (&str, i8)| ScramCredentialDeletion { name: name.into(), mechanism };
        assert!(attempt(plain("admin", "secret")).await.is_ok() && attempt(plain("admin", "secret")).await.is_ok());
        let deletions = [("admin", 1), ("admin", 2), ("gone", 1), ("mixed", 1)].map(delete).into();
        let upsertions = [
            ("mixed", 2, 4096),
            ("", 1, 4096),
            ("few", 1, 4095),
            ("ok", 1, 4096),
            ("sha1", 0, 4096),
            ("twice", 1, 4096),
            ("twice", 1, 8192),
        ];
        let request = AlterUserScramCredentialsRequest { deletions, upsertions: upsertions.map(set).into() };
        let results = broker.call(0, &request).await.results;
        let expected = [
            ("admin", ErrorCode::None),
            ("gone", ResourceNotFound),
            ("mixed", DuplicateResource),
            ("", UnacceptableCredential),
            ("few", UnacceptableCredential),
            ("ok", ErrorCode::None),
            ("sha1", UnsupportedSaslMechanism),
            ("twice", DuplicateResource),
        ];
        assert_eq!(results.iter().map(|result| (&*result.user, result.error_code)).collect::<Vec<_>>(), expected);

        let all = broker.call(0, &DescribeUserScramCredentialsRequest { users: None }).await.results;
        let [only] = &all[..] else { panic!("{all:?}") };
        let infos: Vec<_> = only.credential_infos.iter().map(|info| (info.mechanism, info.iterations)).collect();
        assert_eq!((&*only.user, infos), ("ok", vec![(1, 4096)]));
        rt::sleep(Duration::from_millis(100)).await;
        assert_eq!(attempt(Login::password(Mechanism::ScramSha256, "ok", "new")).await, Ok(0));
        assert_eq!(attempt(plain("admin", "secret")).await, Err(FAILED), "a remembered password is void");
    });
}

#[test]
fn unfinished_frames_delay_only_their_own_principal() {
    without_keys(1, |broker| async move {
        let free = broker.shards.local().request_memory_free();
        let (_, ordinary) = free.into_iter().find(|(purpose, _)| *purpose == "ordinary frames").unwrap();
        let mut wires = Vec::new();
        for _ in 0..4 * (ordinary >> 20) + 20 {
            let mut wire = Wire::open().await;
            wire.log_in(&plain("listed", "word")).await.unwrap();
            wires.push(wire);
        }
        let unfinished = Bytes::from([&(1u32 << 20).to_be_bytes()[..], &vec![0; (1 << 20) - 10]].concat());
        let stall = |mut wire: Wire| {
            let unfinished = unfinished.clone();
            rt::spawn(rt::TaskClass::Admin, async move { (wire.1.write(vec![unfinished]).await, wire) })
        };
        let _stalled: Vec<_> = wires.into_iter().map(stall).collect();
        rt::sleep(Duration::from_secs(1)).await;

        let mut honest = Wire::open().await;
        honest.log_in(&plain("admin", "secret")).await.unwrap();
        let topic = MetadataRequestTopic { name: Some("t".repeat(30_000).into()), ..Default::default() };
        let large = MetadataRequest { topics: Some(vec![topic; 30]), ..Default::default() };
        let began = rt::now();
        assert!(honest.call(9, &large).await.is_some());
        assert!(rt::now() - began < Duration::from_secs(1), "it waited until a stalled connection was closed");
    });
}
