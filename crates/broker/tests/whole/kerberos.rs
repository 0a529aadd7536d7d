//! Tests of logins with Kerberos. The tests issue the tickets themselves. The listener on
//! [`PORT`](super::PORT) is open, and the next port has GSSAPI.

use std::time::Duration;

use ailurus_kafka::sasl::verify::accepts_stored_passwords;
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{MachineConfig, Sim, SimConfig};
use ailurus_rt::{self as rt, Conn};
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_security::delegation::hmac_text;
use ailurus_security::kerberos::crypto::{EncryptionKey, EncryptionType};
use ailurus_security::kerberos::gss::{self, GssSide, GssTokenKind, NO_SECURITY_LAYER, WrapKey};
use ailurus_security::kerberos::keytab::{Keytab, KeytabEntry};
use ailurus_security::kerberos::messages::{ApReply, ApRequest, Authenticator, EncryptedData, usage};
use ailurus_security::kerberos::name::KerberosName;
use ailurus_security::kerberos::ticket::{Ticket, TicketContent};
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::create_delegation_token::CreateDelegationTokenRequest;
use ailurus_wire::sasl_authenticate::SaslAuthenticateRequest;
use serde_json::json;

use super::fetch::fetch;
use super::harness::{CLIENT, Harness, host};
use super::sasl::{Wire, attempt};
use super::user::User;
use super::{Broker, PORT, audit};

const JAAS: &str = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config";
const RULES: &str = "sasl.kerberos.principal.to.local.rules";
const SETTINGS: &[(&str, &str)] = &[
    ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093"),
    ("sasl.enabled.mechanisms", "GSSAPI"),
    (JAAS, r#"com.sun.security.auth.module.Krb5LoginModule required keyTab="/keytab" principal="kafka/host@R";"#),
];

/// The error of a login whose connection was closed without an answer.
const CLOSED: &str = "closed";

fn name(text: &str) -> KerberosName {
    KerberosName::parse(text, Some("R")).unwrap()
}

fn key(seed: u8) -> EncryptionKey {
    EncryptionKey::from_random(EncryptionType::ALL[usize::from(seed) % 4], [seed; 32])
}

fn service(version: u8) -> KeytabEntry {
    KeytabEntry { name: name("kafka/host"), version: version.into(), key: key(version) }
}

async fn write(path: &str, bytes: &[u8]) {
    rt::fs::write(path.as_ref(), bytes).await.unwrap();
}

async fn write_keytab(versions: &[u8]) {
    let entries = versions.iter().copied().map(service).collect();
    write("/keytab", &Keytab { entries, unusable: Vec::new() }.encode()).await;
}

/// Runs `test` on a machine with three shards, a keytab with version 1, and a `/krb5.conf`.
fn on_machine(test: impl AsyncFnOnce() + 'static) {
    let main = move || async move {
        write_keytab(&[1]).await;
        write("/krb5.conf", b"[libdefaults]\ndefault_realm = USERS").await;
        test().await;
    };
    Sim::new(1, SimConfig { shards: 3, ..SimConfig::default() }).run(main).finished();
}

async fn start(more: &[(&str, &str)]) -> Broker {
    Broker::start(&[SETTINGS, more].concat()).await
}

/// A client with a ticket, whose session key is `key(0)`.
#[derive(Clone, Copy)]
struct Holder {
    principal: &'static str,
    version: u8,
    group_bytes: usize,
    is_mutual: bool,
}

const ANN: Holder = Holder { principal: "ann", version: 1, group_bytes: 0, is_mutual: false };

impl Holder {
    fn token(self) -> Vec<u8> {
        let (client, time) = (name(self.principal), rt::unix_ms() / 1000);
        let content = TicketContent::new(client.clone(), key(0), time, time + 10).encode(&vec![0; self.group_bytes]);
        let ticket = &Ticket::seal(&service(self.version), &content, [0; 16]);
        let checksum = Some(gss::request_checksum(self.is_mutual));
        let plain = Authenticator { client, checksum, time, microseconds: 0, subkey: None, sequence: None }.encode();
        let authenticator = &EncryptedData::seal(&key(0), None, usage::AUTHENTICATOR, &plain, rt::secret_bytes());
        gss::frame(GssTokenKind::Request, &ApRequest { is_mutual: self.is_mutual, ticket, authenticator }.encode())
    }

    async fn connect(self) -> Result<Wire, String> {
        let mut wire = Wire::open().await;
        log_in(&mut wire, self.token()).await.map(|_| wire)
    }

    async fn refusal(self) -> String {
        self.connect().await.err().unwrap()
    }
}

/// Returns the client's answer to a challenge. The last one asks to act as the user `root`.
fn answer(subkey: &mut Option<EncryptionKey>, challenge: &[u8]) -> Vec<u8> {
    if let Ok((_, reply)) = gss::unframe(challenge) {
        *subkey = ApReply::open(reply, &key(0)).unwrap().subkey;
        return Vec::new();
    }
    let key = WrapKey { is_acceptor_subkey: subkey.is_some(), key: subkey.take().unwrap_or(key(0)) };
    assert_eq!(key.open(GssSide::Acceptor, challenge).unwrap(), NO_SECURITY_LAYER);
    key.wrap(GssSide::Initiator, 0, b"\x01\0\0\0root")
}

/// Returns the lifetime of the session in milliseconds, or the broker's error message.
async fn log_in(wire: &mut Wire, mut message: Vec<u8>) -> Result<i64, String> {
    assert_eq!(wire.handshake(1, "GSSAPI").await, ErrorCode::None);
    let mut subkey = None;
    loop {
        let response = wire.call(2, &SaslAuthenticateRequest { auth_bytes: message.into() }).await.ok_or(CLOSED)?;
        if let Some(error) = response.error_message {
            assert_eq!((response.error_code, wire.is_served().await), (ErrorCode::SaslAuthenticationFailed, false));
            return Err(error.to_string());
        }
        if response.auth_bytes.is_empty() {
            return Ok(response.session_lifetime_ms);
        }
        message = answer(&mut subkey, &response.auth_bytes);
    }
}

#[test]
fn clients_log_in_with_each_handshake_and_without_one() {
    on_machine(async || {
        let broker = start(&[]).await;
        assert!(!accepts_stored_passwords(&broker.shards.local()), "Kerberos opens no HTTP listener to passwords");
        for holder in [ANN, Holder { is_mutual: true, ..ANN }, Holder { group_bytes: 100_000, ..ANN }] {
            assert!(holder.connect().await.unwrap().is_served().await);
            for has_handshake in [true, false] {
                let (mut wire, mut subkey) = (Wire::open().await, None);
                if has_handshake {
                    assert_eq!(wire.handshake(0, "GSSAPI").await, ErrorCode::None);
                }
                let mut message = holder.token();
                for _ in 0..=u8::from(holder.is_mutual) {
                    message = answer(&mut subkey, &wire.call_raw(&message).await.unwrap());
                }
                wire.send_raw(&message).await.unwrap();
                assert!(wire.is_served().await, "the last message has no answer");
            }
        }
    });
}

#[test]
fn a_ticket_alone_or_a_frame_above_the_limit_admits_nothing() {
    on_machine(async || {
        start(&[("sasl.server.max.receive.size", "30000"), (RULES, "RULE:[1:$1]")]).await;
        let mut wire = Wire::open().await;
        assert!(wire.call_raw(&ANN.token()).await.is_some() && !wire.is_served().await);
        assert_eq!(Holder { group_bytes: 30_000, ..ANN }.refusal().await, CLOSED);
        let large = ApiVersionsRequest { client_software_name: "a".repeat(20_000).into(), ..Default::default() };
        assert!(Wire::open().await.call(3, &large).await.is_none(), "only a ticket may be large");
        assert!(log_in(&mut Wire::open().await, Vec::new()).await.unwrap_err().contains("malformed"));
        assert!(Holder { principal: "a\nb", ..ANN }.refusal().await.contains("not printable"));
    });
}

#[test]
fn stalled_frames_of_one_address_do_not_delay_the_large_tickets_of_another() {
    let mut harness = Harness::<Broker>::new(1);
    harness.start_server(&host(1), async |control| {
        write_keytab(&[1]).await;
        let (broker, mut stalled) = (start(&[]).await, Vec::new());
        for _ in 0..16 {
            let (rx, mut tx) = Conn::connect(([127, 0, 0, 1], PORT + 1).into()).await.unwrap().split();
            tx.write(vec![(512u32 << 10).to_be_bytes().to_vec().into()]).await.unwrap();
            stalled.push((rx, tx));
        }
        control.offer(broker);
        control.until_stop().await;
    });
    harness.until_serving(&[1], Duration::from_secs(30)).unwrap();
    harness.add_machine(CLIENT, MachineConfig::default());
    let deadline = harness.world.now() + Duration::from_secs(3);
    harness.run_remote(deadline, async |_| {
        let mut wire = Wire::to(rt::resolve(&host(1), PORT + 1).await.unwrap()[0]).await;
        assert_eq!(log_in(&mut wire, Holder { group_bytes: 70_000, ..ANN }.token()).await, Ok(0));
    });
}

#[test]
fn a_token_is_accepted_once_among_all_shards() {
    on_machine(async || {
        let (broker, token, mut logins) = (start(&[]).await, ANN.token(), Vec::new());
        for _ in 0..9 {
            let (mut wire, token) = (Wire::open().await, token.clone());
            logins.push(rt::spawn(rt::TaskClass::Admin, async move { log_in(&mut wire, token).await }));
        }
        let mut refusals = Vec::new();
        for login in logins {
            refusals.extend(login.await.err());
        }
        assert_eq!(refusals, [CLOSED; 8]);
        assert_eq!(broker.shards.map(rt::Lane::Kafka, |shard| shard.sasl_counts().is_empty()).await, [false; 3]);
        rt::set_active_shards(1);
        assert_eq!(log_in(&mut Wire::open().await, token).await.unwrap_err(), CLOSED);
        assert!(ANN.connect().await.is_ok());
    });
}

#[test]
fn keys_rotate_without_a_failed_login() {
    on_machine(async || {
        start(&[]).await;
        let mut wires = Vec::new();
        for version in 2..8 {
            // The KDC has the new key before the broker, and the file is incomplete for a moment.
            let early = rt::spawn(rt::TaskClass::Admin, Holder { version, ..ANN }.connect());
            write("/keytab", &[5, 2, 0]).await;
            rt::sleep(Duration::from_millis(1200)).await;
            wires.push(Holder { version: version - 1, ..ANN }.connect().await.unwrap());
            write_keytab(&[version - 1, version]).await;
            for version in [version, version - 1] {
                wires.push(Holder { version, ..ANN }.connect().await.unwrap());
            }
            wires.push(early.await.unwrap());
        }
        write_keytab(&[7]).await;
        rt::sleep(Duration::from_secs(1)).await;
        assert!(Holder { version: 6, ..ANN }.refusal().await.contains("key version 6"));
        // One login has seen the removal. It holds for all shards, even without the file.
        rt::fs::remove_file("/keytab".as_ref()).await.unwrap();
        for _ in 0..3 {
            assert!(Holder { version: 6, ..ANN }.refusal().await.contains("key version 6"));
            wires.push(Holder { version: 7, ..ANN }.connect().await.unwrap());
        }
        assert!(wires[0].is_served().await, "a connection outlasts its key");
    });
}

#[test]
fn large_tickets_without_a_key_leave_memory_for_valid_ones() {
    on_machine(async || {
        start(&[]).await;
        rt::set_active_shards(1);
        let large = Holder { group_bytes: 60_000, ..ANN };
        let stale =
            Vec::from_iter((0..9).map(|_| rt::spawn(rt::TaskClass::Admin, Holder { version: 2, ..large }.refusal())));
        rt::sleep(Duration::from_millis(100)).await;
        rt::timeout(Duration::from_secs(1), large.connect()).await.unwrap().unwrap();
        for refusal in stale {
            assert!(refusal.await.contains("key version 2"));
        }
    });
}

#[test]
fn a_session_lasts_while_the_same_user_authenticates_again() {
    on_machine(async || {
        start(&[("listener.name.sasl_plaintext.gssapi.connections.max.reauth.ms", "60000")]).await;
        let connect = async || ANN.connect().await.unwrap();
        let (mut same, mut other, mut idle) = (connect().await, connect().await, connect().await);
        rt::sleep(Duration::from_secs(50)).await;
        let token = Holder { is_mutual: true, group_bytes: 70_000, ..ANN }.token();
        assert_eq!(log_in(&mut same, token.clone()).await, Ok(60_000));
        let changed = log_in(&mut other, Holder { principal: "bob", ..ANN }.token()).await;
        assert!(changed.unwrap_err().contains("keep the principal"));
        rt::sleep(Duration::from_secs(11)).await;
        assert!(same.is_served().await && !idle.is_served().await);
        assert!(log_in(&mut same, token).await.unwrap_err().contains("replay"));
    });
}

#[test]
fn the_mapped_name_has_the_rights_quotas_and_tokens_and_the_principal_is_audited() {
    const MORE: &[(&str, &str)] = &[
        ("sasl.enabled.mechanisms", "GSSAPI,SCRAM-SHA-256"),
        ("sasl.kerberos.config", "/krb5.conf"),
        (RULES, "RULE:[2:$1@$0](.*@AD)s/@.*///L,DEFAULT"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS;User:root"),
        ("delegation.token.secret.key", "XYZZY"),
        ("audit.enable", "true"),
    ];
    on_machine(async || {
        let broker = start(MORE).await;
        broker.create("t", 1, &[]).await;
        broker.produce("t", 0, &[(None, &[0; 1500])]).await;
        let entity = vec![EntityData { entity_type: "user".into(), entity_name: Some("app".into()) }];
        let ops = vec![OpData { key: "consumer_byte_rate".into(), value: 100.0, remove: false }];
        broker
            .call(1, &AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false })
            .await;
        User::with(broker, "app", &[(Operation::Read, ResourceType::Topic, "t")]).await;

        assert!(ANN.refusal().await.contains("no rule"), "the broker's realm is not the default realm");
        let mut app = Holder { principal: "App/host@AD", ..ANN }.connect().await.unwrap();
        let mut bob = Holder { principal: "bob@USERS", ..ANN }.connect().await.unwrap();
        let token = app.call(3, &CreateDelegationTokenRequest::default()).await.unwrap();
        assert_eq!((token.error_code, &*token.principal_name), (ErrorCode::None, "app"));
        attempt(Login::delegation_token(Mechanism::ScramSha256, &token.token_id, &hmac_text(&token.hmac)))
            .await
            .unwrap();
        let denied = bob.call(11, &fetch(&[(0, 0)], 0)).await.unwrap();
        assert_eq!(denied.responses[0].partitions[0].error_code, ErrorCode::TopicAuthorizationFailed);
        let fetched = app.call(11, &fetch(&[(0, 0)], 0)).await.unwrap();
        assert_eq!(fetched.responses[0].partitions[0].error_code, ErrorCode::None);
        assert!(app.call(11, &fetch(&[(0, 0)], 0)).await.unwrap().throttle_time_ms > 0);

        rt::sleep(Duration::from_secs(1)).await;
        let log = audit::log("localhost").await;
        for pattern in [
            json!({ "mechanism": "GSSAPI", "outcome": "succeeded", "user": "App/host@AD", "principal": "User:app" }),
            json!({ "mechanism": "GSSAPI", "outcome": "failed", "user": "ann@R" }),
        ] {
            assert_eq!(audit::count(&log, &pattern), 1, "{pattern}");
        }
    });
}

#[test]
fn wrong_settings_stop_the_start() {
    on_machine(async || {
        let jaas = |old, new| (JAAS, SETTINGS[2].1.replace(old, new));
        for ((setting, value), expected) in [
            (jaas("Krb5", "Ldap"), "GSSAPI needs a keytab"),
            (jaas(";", ""), "must have the form"),
            (jaas("/keytab", "/missing"), "/missing: cannot read the keytab"),
            (jaas("/keytab", "/krb5.conf"), "is not a keytab"),
            (jaas("host", "typo"), "no key for kafka/typo@R; it has kafka/host@R"),
            (jaas(";", " serviceName=other;"), "differs from sasl.kerberos.service.name"),
            ((RULES, "RULE:[1:$2]".to_owned()), "a number from 0 to 1"),
            (("sasl.kerberos.config", "/missing".to_owned()), "/missing does not exist"),
        ] {
            let settings = [SETTINGS, &[("sasl.kerberos.service.name", "kafka"), (setting, &value)]].concat();
            let error = Broker::try_start("localhost", &settings, None, FormatLevel::NEWEST).await.err().unwrap();
            assert!(error.to_string().contains(expected), "{error}");
        }
    });
}
