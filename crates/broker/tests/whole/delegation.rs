//! Tests of delegation tokens. The listener on [`PORT`] is open, and the next port has SASL.

use std::time::Duration;

use ailurus_cluster::metadata::change::{Change, Delta, Snapshot};
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_kafka::listener::HttpListener;
use ailurus_model::FormatLevel;
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_security::delegation::{
    DelegationChange, DelegationKey, DelegationParties, DelegationToken, DelegationTokenId, IDENTITY_QUERY, hmac_text,
};
use ailurus_security::sasl::{ClientExchange, Login, Mechanism};
use ailurus_wire::ErrorCode::{
    self, DelegationTokenAuthDisabled, DelegationTokenAuthorizationFailed, DelegationTokenExpired,
    DelegationTokenNotFound, DelegationTokenOwnerMismatch, DelegationTokenRequestNotAllowed, InvalidPrincipalType,
    InvalidRequest, PolicyViolation, SaslAuthenticationFailed,
};
use ailurus_wire::alter_user_scram_credentials::{AlterUserScramCredentialsRequest, ScramCredentialDeletion};
use ailurus_wire::create_delegation_token::{
    CreatableRenewers, CreateDelegationTokenRequest, CreateDelegationTokenResponse as Token,
};
use ailurus_wire::describe_delegation_token::{DescribeDelegationTokenOwner, DescribeDelegationTokenRequest};
use ailurus_wire::expire_delegation_token::ExpireDelegationTokenRequest;
use ailurus_wire::renew_delegation_token::RenewDelegationTokenRequest;
use ailurus_wire::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use serde_json::json;

use super::features::{UPGRADE, update};
use super::harness::host;
use super::sasl::{Wire, attempt};
use super::trio::on_three;
use super::user::User;
use super::{Broker, PORT, audit};

const KEY: &str = "delegation.token.secret.key";
const SETTINGS: &[(&str, &str)] = &[
    ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093"),
    ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
    (
        "listener.name.sasl_plaintext.plain.sasl.jaas.config",
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_listed="word";"#,
    ),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS;User:root"),
    ("delegation.token.expiry.time.ms", "60000"),
    ("delegation.token.max.lifetime.ms", "100000"),
    ("delegation.token.expiry.check.interval.ms", "20000"),
    (KEY, "XYZZY"),
];

const OK: ErrorCode = ErrorCode::None;
const ALL: DescribeDelegationTokenRequest = DescribeDelegationTokenRequest { owners: None };

fn machine() -> Sim {
    Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() })
}

/// Starts a broker on `sim` with `more` settings, runs `test`, and ends with a crash.
fn run<T: 'static, F: Future<Output = T> + 'static>(
    sim: &mut Sim,
    more: &'static [(&str, &str)],
    test: impl FnOnce(Broker) -> F + 'static,
) -> T {
    let result = sim.run(move || async move { test(Broker::start(&[SETTINGS, more].concat()).await).await }).finished();
    sim.crash();
    result
}

/// Returns a request for these principals. Without an owner, the token is the client's own.
fn create(owner: &str, renewers: &[&str]) -> CreateDelegationTokenRequest {
    let renewer = |text: &&str| {
        let (kind, name) = text.split_once(':').unwrap();
        CreatableRenewers { principal_type: kind.into(), principal_name: name.into() }
    };
    let (kind, name) = owner.split_once(':').unwrap_or_default();
    CreateDelegationTokenRequest {
        owner_principal_type: Some(kind.into()),
        owner_principal_name: Some(name.into()),
        renewers: renewers.iter().map(renewer).collect(),
        max_lifetime_ms: -1,
    }
}

fn renew(token: &Token, renew_period_ms: i64) -> RenewDelegationTokenRequest {
    RenewDelegationTokenRequest { hmac: token.hmac.clone(), renew_period_ms }
}

fn expire(token: &Token, expiry_time_period_ms: i64) -> ExpireDelegationTokenRequest {
    ExpireDelegationTokenRequest { hmac: token.hmac.clone(), expiry_time_period_ms }
}

fn login(token: &Token) -> Login {
    assert_eq!(token.error_code, OK);
    Login::delegation_token(Mechanism::ScramSha256, &token.token_id, &hmac_text(&token.hmac))
}

async fn user(broker: Broker, name: &str) -> User {
    User::with(broker, name, &[]).await
}

/// Returns the errors of the four requests.
async fn errors(user: &User, token: &Token) -> [ErrorCode; 4] {
    [
        user.call(3, &create("", &[])).await.error_code,
        user.call(2, &renew(token, -1)).await.error_code,
        user.call(2, &expire(token, -1)).await.error_code,
        user.call(3, &ALL).await.error_code,
    ]
}

/// Runs a SCRAM exchange. Returns the salt with the iterations, and the final response if any.
async fn exchange(mut wire: Wire, login: &Login) -> (String, Option<SaslAuthenticateResponse>) {
    assert_eq!(wire.handshake(1, login.mechanism().name()).await, OK);
    let (mut client, first) = ClientExchange::start(login, [1; 24]);
    let challenge = wire.send_message(first).await.auth_bytes;
    let auth_bytes = client.step(&challenge).unwrap().unwrap().into();
    let salt = str::from_utf8(&challenge).unwrap().split_once(",s=").unwrap().1.to_owned();
    (salt, wire.call(2, &SaslAuthenticateRequest { auth_bytes }).await)
}

#[test]
fn periods_are_bounded_and_expired_tokens_are_removed() {
    run(&mut machine(), &[], |broker| async move {
        let (alice, root) = (user(broker, "alice").await, user(broker, "root").await);
        for (version, max_lifetime_ms, expected) in
            [(1, 0, (60_000, 100_000)), (2, 5, (5, 5)), (3, i64::MAX, (60_000, 100_000))]
        {
            let it = root.call(version, &CreateDelegationTokenRequest { max_lifetime_ms, ..create("", &[]) }).await;
            let issued = it.issue_timestamp_ms;
            assert_eq!((it.expiry_timestamp_ms - issued, it.max_timestamp_ms - issued), expected);
            assert_eq!((&*it.principal_name, it.token_id.len(), it.hmac.len()), ("root", 22, 64));
        }
        let token = alice.call(3, &create("", &[])).await;
        for (asked, given) in [(5000, 5000), (0, 60_000), (i64::MIN, 60_000), (i64::MAX, 60_000)] {
            let (before, renewed) = (rt::unix_ms(), alice.call(1, &renew(&token, asked)).await);
            assert!((before..=rt::unix_ms()).contains(&(renewed.expiry_timestamp_ms - given)), "{asked}");
        }
        assert_eq!(alice.call(1, &expire(&token, i64::MAX)).await.expiry_timestamp_ms, token.max_timestamp_ms);
        assert_eq!(alice.call(2, &expire(&token, 0)).await.error_code, OK);
        assert_eq!(attempt(login(&token)).await, Err(SaslAuthenticationFailed));
        for (client, expected) in [(&alice, DelegationTokenExpired), (&root, DelegationTokenOwnerMismatch)] {
            assert_eq!(client.call(2, &renew(&token, 5000)).await.error_code, DelegationTokenExpired);
            assert_eq!(client.call(2, &expire(&token, 5000)).await.error_code, expected);
        }
        assert_eq!(root.call(3, &ALL).await.tokens.len(), 4);
        rt::sleep(Duration::from_secs(21)).await;
        assert_eq!(root.call(3, &ALL).await.tokens.len(), 2);
        assert_eq!(alice.call(2, &renew(&token, 5000)).await.error_code, DelegationTokenNotFound);
    });
}

#[test]
fn parties_see_a_token_and_only_owners_and_renewers_change_it() {
    run(&mut machine(), &[], |broker| async move {
        let agent = User::with(broker, "agent", &[(Operation::CreateTokens, ResourceType::User, "User:alice")]).await;
        assert_eq!(
            agent.call(3, &create("User:bob", &["Group:g"])).await.error_code,
            DelegationTokenAuthorizationFailed
        );
        let token = agent.call(3, &create("User:alice", &["User:cron"])).await;
        assert_eq!((&*token.principal_name, &*token.token_requester_principal_name), ("alice", "agent"));
        User::with(broker, "reader", &[(Operation::Describe, ResourceType::DelegationToken, token.token_id.as_ref())])
            .await;
        let refused = DelegationTokenOwnerMismatch;
        for (name, sees, change) in [
            ("alice", true, OK),
            ("cron", true, OK),
            ("agent", true, refused),
            ("root", true, refused),
            ("reader", true, refused),
            ("bob", false, refused),
        ] {
            let client = user(broker, name).await;
            assert_eq!(client.call(1, &ALL).await.tokens.iter().any(|it| it.hmac == token.hmac), sees, "{name}");
            assert_eq!(client.call(2, &renew(&token, -1)).await.error_code, change, "{name}");
            assert_eq!(client.call(2, &expire(&token, 9000)).await.error_code, change, "{name}");
        }
        assert_eq!(agent.call(2, &expire(&token, -1)).await.error_code, refused);
        for (kind, name, count) in [("User", "cron", 1), ("User", "bob", 0), ("Group", "alice", 0)] {
            let owners =
                Some(vec![DescribeDelegationTokenOwner { principal_type: kind.into(), principal_name: name.into() }]);
            assert_eq!(agent.call(3, &DescribeDelegationTokenRequest { owners }).await.tokens.len(), count, "{name}");
        }
        assert!(agent.call(3, &DescribeDelegationTokenRequest { owners: Some(Vec::new()) }).await.tokens.is_empty());
    });
}

#[test]
fn an_authorizer_that_only_observes_still_protects_tokens() {
    run(&mut machine(), &[("authorizer.mode", "observe")], |broker| async move {
        assert_eq!(user(broker, "root").await.call(3, &create("", &[])).await.error_code, OK);
        let alice = user(broker, "alice").await;
        assert_eq!(alice.call(3, &create("User:root", &[])).await.error_code, DelegationTokenAuthorizationFailed);
        assert!(alice.call(3, &ALL).await.tokens.is_empty());
    });
}

#[test]
fn names_and_the_number_of_tokens_are_limited() {
    run(&mut machine(), &[("max.delegation.tokens", "2")], |broker| async move {
        let (root, long) = (user(broker, "root").await, format!("User:{}", "a".repeat(1025)));
        for (request, expected) in [
            (create("Node:ailurus", &[]), InvalidPrincipalType),
            (create("", &["Group:g"]), InvalidPrincipalType),
            (create("User:a\n", &[]), InvalidRequest),
            (create(&long, &[]), InvalidRequest),
            (create("", &[long.as_str()]), InvalidRequest),
            (create("", &["User:a"; 101]), InvalidRequest),
            (create(&long[..300], &[]), PolicyViolation),
        ] {
            assert_eq!(root.call(3, &request).await.error_code, expected, "{request:?}");
        }
        let first = root.call(3, &create("", &[])).await;
        for (name, expected) in [("root", PolicyViolation), ("alice", OK), ("bob", PolicyViolation)] {
            assert_eq!(user(broker, name).await.call(3, &create("", &[])).await.error_code, expected, "{name}");
        }
        assert_eq!(root.call(2, &expire(&first, 0)).await.error_code, OK);
        assert_eq!(root.call(3, &create("", &[])).await.error_code, OK);
        assert_eq!(root.call(3, &ALL).await.tokens.len(), 2, "the expired token has made room");
    });
}

#[test]
fn only_clients_with_their_own_login_make_requests_about_tokens() {
    run(&mut machine(), &[], |broker| async move {
        let (token, refused) =
            (user(broker, "listed").await.call(3, &create("", &[])).await, DelegationTokenRequestNotAllowed);
        for listener in [HttpListener::Admin, HttpListener::Proxy] {
            assert_eq!(errors(&User::relayed(broker, "listed", listener), &token).await, [refused; 4]);
        }
        assert_eq!(broker.call(3, &create("", &[])).await.error_code, refused);
        assert_eq!(broker.call(3, &ALL).await.error_code, refused);
    });
}

#[test]
fn a_session_lasts_no_longer_than_its_token() {
    run(&mut machine(), &[], |broker| async move {
        let alice = user(broker, "alice").await;
        let token = alice.call(3, &create("", &[])).await;
        let mut wires = [Wire::open().await, Wire::open().await, Wire::open().await];
        for wire in &mut wires {
            assert!((59_000..=60_000).contains(&wire.log_in(&login(&token)).await.unwrap()));
        }
        let other = user(broker, "root").await.call(3, &create("", &[])).await;
        assert_eq!(wires[2].log_in(&login(&other)).await, Err(SaslAuthenticationFailed));
        rt::sleep(Duration::from_secs(50)).await;
        assert_eq!(alice.call(2, &renew(&token, -1)).await.expiry_timestamp_ms, token.max_timestamp_ms);
        assert!((45_000..=50_000).contains(&wires[0].log_in(&login(&token)).await.unwrap()));
        rt::sleep(Duration::from_secs(11)).await;
        assert!(wires[0].is_served().await && !wires[1].is_served().await);
        assert_eq!(alice.call(2, &expire(&token, -1)).await.error_code, OK);
        assert!(!wires[0].is_served().await);
    });
}

#[test]
fn a_stranger_cannot_tell_whether_a_token_exists() {
    run(&mut machine(), &[], |broker| async move {
        let alice = user(broker, "alice").await;
        let token = alice.call(3, &create("", &[])).await;
        for mechanism in [Mechanism::Plain, Mechanism::ScramSha256] {
            let as_password = Login::password(mechanism, &token.token_id, &hmac_text(&token.hmac));
            assert_eq!(attempt(as_password).await, Err(SaslAuthenticationFailed));
        }
        let guess = Login::delegation_token(Mechanism::ScramSha256, &token.token_id, "guess");
        let wrong = exchange(Wire::open().await, &guess).await;
        assert_eq!(wrong.1.as_ref().unwrap().error_code, SaslAuthenticationFailed);
        assert_eq!(alice.call(2, &expire(&token, -1)).await.error_code, OK);
        assert_eq!(exchange(Wire::open().await, &guess).await, wrong);
    });
}

#[test]
fn a_token_yields_no_further_token_and_ends_with_its_user() {
    run(&mut machine(), &[("sasl.bootstrap.users", "root=secret")], |broker| async move {
        let (mut wire, password) = (Wire::open().await, Login::password(Mechanism::ScramSha256, "root", "secret"));
        let own = user(broker, "root").await.call(3, &create("", &[])).await;
        let refused = DelegationTokenRequestNotAllowed;
        wire.log_in(&login(&own)).await.unwrap();
        assert_eq!(wire.call(3, &create("", &[])).await.unwrap().error_code, refused);
        assert_eq!(wire.call(2, &renew(&own, -1)).await.unwrap().error_code, refused);
        assert_eq!(wire.call(2, &expire(&own, -1)).await.unwrap().error_code, refused);
        assert_eq!(wire.call(3, &ALL).await.unwrap().error_code, refused);
        assert_eq!(wire.log_in(&password).await, Ok(0));
        assert_eq!(wire.call(3, &create("User:alice", &[])).await.unwrap().error_code, OK);
        let as_token = Login::delegation_token(Mechanism::ScramSha256, "root", "secret");
        assert_eq!(attempt(as_token).await, Err(SaslAuthenticationFailed));

        let kept = user(broker, "alice").await.call(3, &create("", &["User:root"])).await;
        for (mechanism, left) in [(1, 3), (2, 1)] {
            let deletions = vec![ScramCredentialDeletion { name: "root".into(), mechanism }];
            broker.call(0, &AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await;
            assert_eq!(broker.cluster.local().state().delegation_tokens().iter().count(), left);
        }
        assert!(attempt(login(&kept)).await.is_ok());
        assert_eq!(wire.call(3, &create("", &[])).await.unwrap().error_code, refused);
    });
}

#[test]
fn a_token_outlasts_a_crash_and_is_valid_only_with_its_key() {
    let mut sim = machine();
    let token = run(&mut sim, &[], |broker| async move { user(broker, "alice").await.call(3, &create("", &[])).await });
    let token = run(&mut sim, &[(KEY, "")], |broker| async move {
        assert_eq!(errors(&user(broker, "alice").await, &token).await, [DelegationTokenAuthDisabled; 4]);
        assert_eq!(attempt(login(&token)).await, Err(SaslAuthenticationFailed));
        token
    });
    let token = run(&mut sim, &[(KEY, "another")], |broker| async move {
        let alice = user(broker, "alice").await;
        assert!(alice.call(3, &ALL).await.tokens.is_empty());
        assert_eq!(errors(&alice, &token).await, [OK, DelegationTokenNotFound, DelegationTokenNotFound, OK]);
        assert_eq!(attempt(login(&token)).await, Err(SaslAuthenticationFailed));
        token
    });
    run(&mut sim, &[], |broker| async move {
        let with_sha_512 = Login::delegation_token(Mechanism::ScramSha512, &token.token_id, &hmac_text(&token.hmac));
        assert!(attempt(with_sha_512).await.is_ok());
        let (state, mut restored) = (broker.cluster.local().state().clone(), ClusterState::default());
        let snapshot = state.as_delta().encode();
        assert!(!snapshot.windows(8).any(|part| token.hmac.starts_with(part) || part.starts_with(b"XYZZY")));
        restored.apply(&Delta::decode(&snapshot).unwrap());
        assert_eq!(restored.delegation_tokens(), state.delegation_tokens());
    });
}

#[test]
fn tokens_need_the_third_level() {
    let mut sim = machine();
    assert!(sim.run(async || Broker::try_start("localhost", &[], None, FormatLevel::SECOND).await.is_ok()).finished());
    sim.crash();
    run(&mut sim, &[], |broker| async move {
        let (alice, refused) = (user(broker, "alice").await, ErrorCode::UnsupportedVersion);
        assert_eq!(errors(&alice, &Token::default()).await, [refused, refused, refused, OK]);
        assert_eq!(broker.call(2, &update(&[("ailurus.version", 3, UPGRADE)])).await.error_code, OK);
        assert_eq!(alice.call(3, &create("", &[])).await.error_code, OK);
    });
}

#[test]
fn the_audit_log_follows_a_token_without_its_secret() {
    let settings = &[("audit.enable", "true"), ("audit.classes", "authentication,refusals,management,describe")];
    run(&mut machine(), settings, |broker| async move {
        let alice = user(broker, "alice").await;
        let token = alice.call(3, &create("", &[])).await;
        attempt(login(&token)).await.unwrap();
        errors(&user(broker, "root").await, &token).await;
        errors(&alice, &token).await;
        broker.call(3, &ALL).await;
        rt::sleep(Duration::from_secs(15)).await;
        let (log, id) = (audit::log("localhost").await, &*token.token_id);
        for pattern in [
            json!({ "api": "CreateDelegationToken", "resource": id, "outcome": "succeeded" }),
            json!({ "type": "authentication", "principal": "User:alice", "user": id }),
            json!({ "api": "RenewDelegationToken", "resource": id, "outcome": "failed", "principal": "User:root" }),
            json!({ "api": "RenewDelegationToken", "resource": id, "outcome": "succeeded" }),
            json!({ "api": "ExpireDelegationToken", "resource": id, "outcome": "succeeded" }),
            json!({ "api": "DescribeDelegationToken", "resource": "User:alice", "principal": "User:root" }),
            json!({ "api": "DescribeDelegationToken", "outcome": "denied" }),
        ] {
            assert_eq!(audit::count(&log, &pattern), 1, "{pattern} in {log:#?}");
        }
        let text = json!(log).to_string();
        assert!(!text.contains(&hmac_text(&token.hmac)) && !text.contains("XYZZY"));
    });
}

#[test]
fn the_audit_log_has_each_end_of_a_token_and_each_wrong_hmac() {
    run(&mut machine(), &[("audit.enable", "true"), ("sasl.bootstrap.users", "alice=secret")], |broker| async move {
        rt::sleep(Duration::from_secs(1)).await;
        let (alice, root) = (user(broker, "alice").await, user(broker, "root").await);
        let brief = CreateDelegationTokenRequest { max_lifetime_ms: 5, ..create("", &[]) };
        let (expired, revoked) = (root.call(3, &brief).await, alice.call(3, &create("", &[])).await);
        for mechanism in [1, 2] {
            let deletions = vec![ScramCredentialDeletion { name: "alice".into(), mechanism }];
            broker.call(0, &AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await;
        }
        assert_eq!(root.call(2, &renew(&revoked, -1)).await.error_code, DelegationTokenNotFound);
        let query = broker.call(3, &create("", &[&format!("{IDENTITY_QUERY}:self")])).await;
        assert_eq!((query.error_code, &*query.principal_name), (InvalidPrincipalType, "ANONYMOUS"));
        rt::sleep(Duration::from_secs(45)).await;
        let log = audit::log("localhost").await;
        for pattern in [
            json!({ "operation": "DeleteExpired", "details": { "tokens": [&*expired.token_id] } }),
            json!({ "operation": "Revoke", "details": { "tokens": [&*revoked.token_id] } }),
            json!({ "api": "RenewDelegationToken", "outcome": "denied", "principal": "User:root" }),
            json!({ "outcome": "denied" }),
        ] {
            assert_eq!(audit::count(&log, &pattern), 1, "{pattern} in {log:#?}");
        }
    });
}

async fn wire_to(broker: i32) -> Wire {
    Wire::to(rt::net::resolve(&host(broker), PORT + 1).await.unwrap()[0]).await
}

async fn created_on(broker: i32) -> Token {
    let mut wire = wire_to(broker).await;
    wire.log_in(&Login::password(Mechanism::Plain, "listed", "word")).await.unwrap();
    wire.call(3, &create("", &[])).await.unwrap()
}

#[test]
fn no_broker_gives_a_final_error_for_a_token_that_it_lacks_so_far() {
    on_three(SETTINGS, |trio| async move {
        let first = login(&created_on(1).await);
        for broker in [2, 3] {
            wire_to(broker).await.log_in(&first).await.unwrap();
        }
        trio.cut(3, &[1, 2]);
        rt::sleep(Duration::from_secs(5)).await;
        let second = login(&created_on(2).await);
        assert_eq!(exchange(wire_to(3).await, &second).await.1, None, "clients try again after a closed connection");
        assert!(wire_to(3).await.log_in(&first).await.is_ok(), "a known token needs no controller");
        trio.kill(1);
        trio.heal();
        let response = loop {
            match exchange(wire_to(3).await, &second).await.1 {
                Some(response) => break response,
                None => rt::sleep(Duration::from_secs(2)).await,
            }
        };
        assert_eq!(response.error_code, OK);
    });
}

/// The verifiers for the key `key` and an id of 16 bytes 7, computed with Python's `hashlib`.
const VERIFIERS: &str = "\
    55d3e31a460d46d87730c2afdf5c4edadf5a4a9055322ea2b9c3e34a1b2dbbef0080201053479c57115bd14b55343fbce239d953200af1\
    e9852a59949069a874a74a0a712976f3c20334a59f8286da410bb48e927120994c0bf8ce676723165467f5e3b28ff0fcf6c5f0b64b252a\
    7f5bfc042d6371670180201053479c57115bd14b55343fbce239d953408d1116e8fb3a5d4fc00d8271d376ba12ea80c317fc82ef1fac70\
    cc286717ef68086e479df7200a72f8674053997336718aaa0ca834a339a78cda6fac7347c5b640a2c362b7d91b3c891ebdc6fed8749b3c\
    fdcac58243083064da697580c4966e1a806c44461fc1b841308be7f9d2484fb04390597bd35a0e97a8562ea6c6e2c592";

/// These bytes are stored on disks. A change that alters them changes the format.
#[test]
fn tokens_have_the_documented_format() {
    let id = DelegationTokenId::new([7; 16]);
    let parties = DelegationParties { owner: "o".into(), requester: "q".into(), renewers: vec!["r".into()] };
    let verifiers = DelegationKey::new("key").verifiers(id);
    let set = DelegationChange::Set(
        DelegationToken { id, parties, issued_ms: 1, expiry_ms: 2, max_timestamp_ms: 3, verifiers }.into(),
    );
    let mut fields = [&[0][..], &[7; 16], &[1, b'o', 1, b'q', 1, 1, b'r', 2, 4, 6]].concat();
    fields.extend((0..VERIFIERS.len()).step_by(2).map(|at| u8::from_str_radix(&VERIFIERS[at..at + 2], 16).unwrap()));
    let snapshot = Snapshot { delegation_tokens: vec![set.clone()], ..Snapshot::default() };
    for (change, bytes) in [
        (Change::Delegation(set), [&[12, 1, 20][..], &fields].concat()),
        (Change::Delegation(DelegationChange::Removed(id)), [&[12, 1, 20, 1][..], &[7; 16]].concat()),
        (Change::Snapshot(Box::new(snapshot)), [&[12, 1, 7][..], &[0; 21], &[1], &fields].concat()),
    ] {
        let delta = Delta { changes: vec![change] };
        assert_eq!(delta.encode(), bytes);
        assert_eq!(Delta::decode(&bytes), Ok(delta));
    }
}
