//! Mirrors and clients whose tokens expire, and the settings that allow their sources.

use std::collections::BTreeMap;

use ailurus_client::{AllowedHosts, BearerSupply, Client, ClientConfig, Isolation, Security, When};
use ailurus_model::FormatLevel;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_security::login::LoginPlan;
use ailurus_security::login::names::{CLIENT_ID, CLIENT_SECRET, LISTED_MECHANISM, MECHANISM, TOKEN_URL};
use ailurus_wire::alter_mirror::{LoginProperty, SourceCredentials};

use super::side::{MirrorSide, with_settings};
use super::stage::on_stage_for;
use super::*;
use crate::Broker;
use crate::issuer::{self, LIFETIME};

const SOURCE: Settings = &[
    ("listeners", "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093"),
    ("sasl.enabled.mechanisms", "OAUTHBEARER"),
    ("sasl.oauthbearer.clock.skew.seconds", "0"),
    issuer::TRUSTED,
];
const ALLOWING: Settings = &[("mirror.token.allowed.urls", issuer::URL)];
const ACCOUNT: Settings = &[(TOKEN_URL, issuer::URL), (CLIENT_ID, "mirror"), (CLIENT_SECRET, "XYZZY")];
const FILE: Settings = &[(TOKEN_URL, "file:/token")];
const IAM: (&str, &str) = (MECHANISM, "AWS_MSK_IAM");
const KEYTAB: (&str, &str) = ("sasl.kerberos.keytab", "FILE:/mirror.keytab");

/// A pause of twice this time would delay a record beyond its step.
const STEP: Duration = Duration::from_millis(500);

fn create(address: &str, properties: &[(&str, &str)]) -> AlterMirrorRequest {
    let listed = properties.iter().map(|(name, value)| LoginProperty { name: (*name).into(), value: (*value).into() });
    let credentials = SourceCredentials {
        mechanism: LISTED_MECHANISM.into(),
        login_properties: listed.collect(),
        ..Default::default()
    };
    AlterMirrorRequest { addresses: names(&[address]), credentials, ..action("create") }
}

/// Returns the request of a command that has read the token file on its own machine.
fn create_with_local_file(address: &str) -> AlterMirrorRequest {
    let mut request = create(address, FILE);
    (request.credentials.mechanism, request.credentials.secret) = ("OAUTHBEARER".into(), issuer::token().into());
    request
}

async fn start_copy(old: &MirrorSide, new: &MirrorSide) {
    old.create("t", 1, &[]).await;
    old.write("t", &["a"]).await;
    new.alter(create("old1:9093", ACCOUNT)).await;
    new.until_copied(old, "t", 0).await;
}

/// Runs `test` on the machine of a broker that accepts the issuer's tokens.
fn beside_source(level: FormatLevel, test: impl AsyncFnOnce() + 'static) {
    let main = move || async move {
        issuer::publish_keys().await;
        Broker::try_start("localhost", SOURCE, None, level).await.unwrap();
        test().await;
    };
    Sim::new(1, SimConfig::default()).run(main).finished();
}

fn client(properties: Settings, hosts: Option<AllowedHosts>) -> Client {
    let properties = BTreeMap::from_iter(properties.iter().map(|(name, value)| (name.to_string(), value.to_string())));
    let LoginPlan { login, source, .. } = LoginPlan::parse(&properties).unwrap();
    let tokens = Some(BearerSupply::new(source.unwrap(), hosts, issuer::EFFECTS));
    let security = Security { tls: None, login: Some(login), tokens, tickets: None };
    Client::new(ClientConfig { bootstrap: vec!["127.0.0.1:9093".into()], security, ..ClientConfig::default() })
}

#[test]
fn a_mirror_outlives_100_lifetimes_of_its_token_without_a_pause() {
    on_stage_for(150 * LIFETIME, async |stage| {
        let old = MirrorSide::start(&stage, "old", 1, SOURCE).await;
        let new = MirrorSide::start(&stage, "new", 1, ALLOWING).await;
        start_copy(&old, &new).await;
        for step in 0..(100 * LIFETIME.as_millis() / STEP.as_millis()) as u32 {
            // In the second half, the issuer often fails for a quarter of a lifetime.
            issuer::with(|it| (it.is_down, it.user) = (step > 400 && step % 13 < 2, step / 150));
            let end = rt::sleep(STEP);
            let offset = old.write("t", &["a"]).await;
            end.await;
            assert_eq!(new.offset("t", 0, When::Latest, Isolation::ReadUncommitted).await, offset + 1, "step {step}");
        }
        let (issued, refused) = issuer::with(|it| (it.issued, it.refused));
        // The connections of each of two shards share two tokens for each lifetime.
        assert!((100..450).contains(&issued) && refused > 10, "{issued} issued, {refused} refused");
        new.until_healthy().await;
    });
}

#[test]
fn a_mirror_names_a_lost_issuer_and_continues_after_its_return() {
    with_settings(SOURCE, ALLOWING, async |old, new| {
        start_copy(&old, &new).await;
        new.restart().await;
        old.write("t", &["b"]).await;
        new.until_copied(&old, "t", 0).await;

        issuer::with(|it| it.is_down = true);
        new.until_stopped(&["t:0"], "the issuer answers with status 503").await;
        new.until_note("the token cannot be renewed").await;
        rt::sleep(Duration::from_secs(30)).await;
        assert!(!format!("{:?} {:?}", new.status().await, new.findings().await).contains("XYZZY"));
        let (warnings, refused) = issuer::with(|it| (it.warnings, it.refused));
        assert!((1..=2).contains(&warnings) && refused < 40, "{warnings} warnings, {refused} requests");

        issuer::with(|it| it.is_down = false);
        old.write("t", &["c"]).await;
        new.until_copied(&old, "t", 0).await;
        new.until_healthy().await;

        new.alter(action("remove")).await;
        rt::sleep(LIFETIME).await;
        let issued = issuer::with(|it| it.issued);
        rt::sleep(3 * LIFETIME).await;
        assert_eq!(issuer::with(|it| it.issued), issued, "a removed mirror needs no tokens");
    });
}

#[test]
fn a_broker_uses_only_what_its_settings_allow() {
    let allowing = &[
        ("mirror.token.allowed.urls", "https://issuer.test/,file:///secrets/token"),
        ("mirror.token.file.allowed.hosts", "old1:9094"),
        ("mirror.aws.allowed.hosts", "OLD?:9093"),
        ("mirror.aws.allowed.identities", "team-*"),
    ];
    with_settings(SOURCE, allowing, async |old, new| {
        let cases: [(&str, Settings, &str); 11] = [
            ("old1:9093", ACCOUNT, "mirror.token.allowed.urls"),
            ("old1:9093", FILE, "mirror.token.allowed.urls"),
            ("old1:9094", &[(TOKEN_URL, "file:/secrets/token/../other")], "mirror.token.allowed.urls"),
            ("old1:9093", &[(TOKEN_URL, "file:/secrets/token")], "mirror.token.file.allowed.hosts"),
            ("old1:9094", &[(TOKEN_URL, "file:/secrets/token")], "/secrets/token does not exist"),
            ("old1:9094", &[IAM], "mirror.aws.allowed.hosts"),
            ("old1:9093", &[IAM, ("sasl.aws.role.arn", "admin")], "awsRoleArn is not in"),
            ("old1:9093", &[IAM, ("sasl.aws.profile", "admin")], "awsProfileName is not in"),
            ("old1:9093", &[IAM, ("sasl.aws.profile", "team-a")], "set sasl.aws.region"),
            ("old1:9093", &[IAM, ("sasl.aws.region", "eu-west-1")], "IAM needs TLS"),
            ("old1:9093", &[IAM; 1001], "at most 1000"),
        ];
        for (address, properties, reason) in cases {
            new.expect_refusal(create(address, properties), reason).await;
        }
        let mut unverified = create("old1:9093", &[IAM]);
        unverified.credentials.uses_tls = true;
        new.expect_refusal(unverified, "IAM needs verified host names").await;
        assert_eq!(issuer::with(|it| it.issued), 0);
        old.create("t", 1, &[]).await;
        let notes = new.alter(create_with_local_file("old1:9093")).await.notes;
        assert!(notes.iter().any(|note| note.text.contains("the token is fixed")), "{notes:?}");
    });
}

#[test]
fn kerberos_uses_only_the_allowed_files_and_hosts() {
    let allowing =
        &[("mirror.kerberos.allowed.files", "/mirror.keytab"), ("mirror.kerberos.allowed.hosts", "old1:9093")];
    with_settings(SOURCE, allowing, async |_old, new| {
        let cases: [(&str, Settings, &str); 6] = [
            ("old1:9093", &[(MECHANISM, "GSSAPI")], "must name a keyTab or a ticketCache"),
            ("old1:9093", &[(KEYTAB.0, "/broker.keytab")], "the keytab is not in"),
            ("old1:9093", &[(KEYTAB.0, "/mirror.keytab/../broker.keytab")], "the keytab is not in"),
            ("old1:9093", &[KEYTAB, ("sasl.kerberos.ticket.cache", "/cache")], "the credential cache is not in"),
            ("old1:9092", &[KEYTAB], "mirror.kerberos.allowed.hosts"),
            ("old1:9093", &[KEYTAB], "cannot read /mirror.keytab"),
        ];
        for (address, properties, reason) in cases {
            new.expect_refusal(create(address, properties), reason).await;
        }
        let mut bare = create("old1:9093", &[]);
        bare.credentials.mechanism = "GSSAPI".into();
        new.expect_refusal(bare, "the mechanism of SASL is not supported").await;
    });
}

#[test]
fn an_advertised_host_must_be_allowed_too() {
    beside_source(FormatLevel::NEWEST, async || {
        let client = client(ACCOUNT, Some(AllowedHosts { setting: "the list", patterns: vec!["127.0.0.1".into()] }));
        let broker = client.metadata(None, false).await.unwrap().brokers[0].id;
        let error = client.describe_log_dirs(broker).await.map(drop).unwrap_err();
        assert_eq!(error.to_string(), "authentication at localhost:9093 failed: this host is not in the list");
    });
}

#[test]
fn only_a_fixed_token_works_below_the_third_format_level() {
    beside_source(FormatLevel::SECOND, async || {
        let client = Client::new(ClientConfig::default());
        // The last request has logged in when it is refused.
        for (request, reason) in [
            (create("localhost:9093", ACCOUNT), "upgrade finalize"),
            (create("localhost:9093", &[KEYTAB]), "upgrade finalize"),
            (create_with_local_file("localhost:9093"), "needs two clusters"),
        ] {
            assert_refused(client.alter_mirror(&request).await, ErrorCode::InvalidRequest, reason);
        }
    });
}

#[test]
fn each_login_reads_the_file_and_survives_its_rewriting() {
    beside_source(FormatLevel::NEWEST, async || {
        let client = client(FILE, None);
        for round in 1..=3 {
            rt::fs::write("/token".as_ref(), format!("\u{feff}{}\r\n", issuer::token()).as_bytes()).await.unwrap();
            client.metadata(None, false).await.unwrap();
            rt::fs::write("/token".as_ref(), b"").await.unwrap();
            Client::new(client.config().clone()).metadata(None, false).await.unwrap();
            assert_eq!(issuer::with(|it| it.warnings), round);
            rt::sleep(2 * LIFETIME).await;
        }
    });
}

#[test]
fn a_refused_token_is_replaced_before_its_expiry() {
    beside_source(FormatLevel::NEWEST, async || {
        let client = client(ACCOUNT, None);
        issuer::with(|it| it.is_untrusted = true);
        assert!(client.metadata(None, false).await.is_err_and(|error| error.is_of_security()));
        issuer::with(|it| it.is_untrusted = false);
        until("a login succeeds", async || client.metadata(None, false).await.is_ok()).await;
        assert_eq!(issuer::with(|it| it.issued), 2);
    });
}

#[test]
fn the_first_login_waits_for_an_issuer_that_restarts() {
    beside_source(FormatLevel::NEWEST, async || {
        issuer::with(|it| it.is_down = true);
        let _restart = rt::spawn(rt::TaskClass::Admin, async {
            rt::sleep(Duration::from_secs(3)).await;
            issuer::with(|it| it.is_down = false);
        });
        assert_eq!(client(ACCOUNT, None).metadata(None, false).await.unwrap().brokers.len(), 1);
    });
}
