//! The credentials of admin HTTP, and the audit log of a real process.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

use ailurus_security::tls::rustls::{ClientConnection, StreamOwned};
use ailurus_security::tls::{ClientOptions, Pem, TlsIdentity, certificates, client_config};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use crate::support::{Broker, failed_start, fresh};

pub(crate) const KEYS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata/jwks.json");
/// A token for the user alice.
pub(crate) const TOKEN: &str = include_str!("../../../../security/testdata/rs256.jwt").trim_ascii();

fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

/// Writes `ca.pem` to `dir`, and `NAME.pem` with a key and a certificate for each of `names`.
pub(crate) fn issue(dir: &Path, names: &[&str]) {
    let wish = |name: &str| {
        let mut wish = CertificateParams::new([name.to_owned()]).unwrap();
        wish.distinguished_name.push(DnType::CommonName, name);
        (wish, KeyPair::generate().unwrap())
    };
    let (mut ca, key) = wish("ca");
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    fs::create_dir_all(dir).unwrap();
    fs::write(dir.join("ca.pem"), ca.self_signed(&key).unwrap().pem()).unwrap();
    let issuer = Issuer::new(ca, key);
    for name in names {
        let (leaf, key) = wish(name);
        let text = key.serialize_pem() + &leaf.signed_by(&key, &issuer).unwrap().pem();
        fs::write(dir.join(format!("{name}.pem")), text).unwrap();
    }
}

/// Returns the status of a request over TLS. `holder` names the client's certificate.
pub(crate) fn status_at(
    address: &str,
    ca: &Path,
    holder: Option<&str>,
    path: &str,
    authorization: Option<&str>,
) -> u16 {
    let pem = |file: &str| Pem::new(file, fs::read(ca.join(file)).unwrap());
    let keystore = holder.map(|holder| pem(&format!("{holder}.pem")));
    let options = ClientOptions {
        trusted: certificates(&pem("ca.pem")).unwrap(),
        identity: keystore.map(|pem| TlsIdentity::parse(&pem, &pem).unwrap()),
        verifies_host: true,
        protocols: Vec::new(),
        cipher_suites: Vec::new(),
    };
    let tls = ClientConnection::new(client_config(&options, now_ms).unwrap(), "localhost".try_into().unwrap());
    let socket = TcpStream::connect(address).unwrap();
    let mut stream = StreamOwned::new(tls.unwrap(), socket);
    let header = authorization.map_or_else(String::new, |value| format!("authorization: {value}\r\n"));
    stream
        .write_all(format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n{header}\r\n").as_bytes())
        .unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).unwrap();
    reply.split(' ').nth(1).unwrap().parse().unwrap()
}

pub(crate) fn records(file: &Path) -> Vec<Value> {
    fs::read_to_string(file).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

pub(crate) fn has(records: &[Value], pattern: &Value) -> bool {
    records.iter().any(|record| pattern.as_object().unwrap().iter().all(|(name, value)| record[name] == *value))
}

#[test]
fn each_kind_of_credentials_is_checked_and_audited() {
    let (ca, files) = (fresh("admin-ca"), fresh("admin-audit"));
    issue(&ca, &["localhost", "admin"]);
    let settings = [
        "admin.anonymous.access=none",
        "admin.tls.enable=true",
        &format!("listener.name.admin.ssl.keystore.location={}/localhost.pem", ca.display()),
        &format!("listener.name.admin.ssl.truststore.location={}/ca.pem", ca.display()),
        "listener.name.admin.ssl.client.auth=requested",
        "ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/cert-$1/",
        "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER",
        "sasl.bootstrap.user=root",
        "sasl.bootstrap.password=hunter2",
        &format!("sasl.oauthbearer.jwks.endpoint.url=file:{KEYS}"),
        "sasl.oauthbearer.expected.audience=kafka",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:root;User:cert-admin;User:ANONYMOUS",
        "audit.enable=true",
        &format!("audit.file.dir={}", files.display()),
    ];
    let flags: Vec<&str> = settings.iter().flat_map(|setting| ["--set", setting]).collect();
    let broker = Broker::start(&fresh("admin-access"), &flags);
    let token = format!("Bearer {TOKEN}");
    let cases = [
        (None, "/livez", None, 200),
        (None, "/healthz", None, 200),
        (None, "/metrics", None, 401),
        (None, "/safe-to-restart", None, 401),
        // root:hunter2, root:hunter3, and hunter2:root.
        (None, "/metrics", Some("Basic cm9vdDpodW50ZXIy"), 200),
        (None, "/metrics", Some("Basic cm9vdDpodW50ZXIz"), 401),
        (None, "/metrics", Some("Basic aHVudGVyMjpyb290"), 401),
        (None, "/metrics", Some(&token), 403),
        (None, "/metrics", Some("Bearer x.y.z"), 401),
        (Some("admin"), "/metrics", None, 200),
        // The console takes passwords and tokens, and no certificates.
        (None, "/api/v1/session", None, 401),
        (None, "/api/v1/session", Some("Basic cm9vdDpodW50ZXIy"), 200),
        (None, "/api/v1/session", Some(&token), 200),
        (Some("admin"), "/api/v1/session", None, 401),
    ];
    let admin = broker.banner["admin"].as_str().unwrap();
    for (holder, path, authorization, expected) in cases {
        assert_eq!(status_at(admin, &ca, holder, path, authorization), expected, "{holder:?} {path} {authorization:?}");
    }
    assert!(broker.end("-TERM").success());
    let (main, refused) = (records(&files.join("audit.jsonl")), records(&files.join("refused.jsonl")));
    assert!(has(&main, &json!({ "mechanism": "TLS", "principal": "User:cert-admin", "listener": "admin" })));
    assert!(has(&refused, &json!({ "mechanism": "Basic", "user": "root", "outcome": "failed" })));
    assert!(has(&refused, &json!({ "principal": "User:alice", "outcome": "denied", "api": "/metrics" })));
    assert_eq!(main.last().unwrap()["type"], "stopped");
    assert!(!json!([main, refused]).to_string().contains("hunter"));
}

#[test]
fn protection_that_cannot_be_given_stops_the_start() {
    for (setting, text) in
        [("admin.tls.enable=true", "listener admin"), ("audit.file.dir=/dev/null/x", "audit.file.dir")]
    {
        let (code, said) = failed_start(&fresh("admin-unprotected"), &["--set", "audit.enable=true", "--set", setting]);
        assert!(code == 64 && said.contains(text), "{code} {said}");
    }
}
