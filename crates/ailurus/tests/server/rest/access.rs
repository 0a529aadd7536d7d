//! Credentials, TLS, rights and audit.

use std::fs;

use serde_json::{Value, json};

use super::http::HttpClient;
use super::{create_consumer, start, words, write};
use crate::connections::admin_access::{KEYS, TOKEN, has, issue, records, status_at};
use crate::support::{BINARY, fresh, until};

/// The headers for root:hunter2, root:hunter3 and ann:first.
pub(super) const ROOT: &str = "authorization: Basic cm9vdDpodW50ZXIy\r\n";
const WRONG: &str = "authorization: Basic cm9vdDpodW50ZXIz\r\n";
const ANN: &str = "authorization: Basic YW5uOmZpcnN0\r\n";

pub(super) const SECURED: &str = "-s sasl.bootstrap.user=root -s sasl.bootstrap.password=hunter2 -s audit.enable=true \
    -s authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

#[test]
fn each_request_has_the_rights_of_its_caller() {
    let files = fresh("rest-rights-audit");
    let flags = format!("{SECURED} -s super.users=User:root;User:ANONYMOUS -s audit.file.dir={}", files.display());
    let (broker, mut root) = start("rights", &flags);
    let set_password = |password: &str| {
        let mut command = std::process::Command::new(BINARY);
        command.args(words("user create ann --or-update -b")).arg(broker.address()).env_clear();
        assert!(command.env("AILURUS_NEW_PASSWORD", password).output().unwrap().status.success());
    };
    set_password("first");
    broker.out(&words("topic create open"));
    broker.out(&words("acl add --allow User:ann --consumer --topic open --group hers"));
    let mut ann = HttpClient::new(&broker.banner["proxy"]);
    (root.headers, ann.headers) = (ROOT.into(), ANN.into());
    until("the first user exists", || root.get("/topics").status == 200);
    ["open", "secret"].iter().for_each(|topic| write(&mut root, topic, 0, &[json!(1)]));

    assert_eq!(ann.get("/topics").ok(), json!(["open"]));
    assert_eq!(ann.get("/topics/open/partitions/0/records").ok()["next_offset"], 1);
    for path in ["/topics/secret", "/topics/secret/partitions/0/records", "/topics/secret/events"] {
        assert_eq!(ann.get(path).error(), (403, 40301), "{path}");
    }
    assert_eq!(ann.produce("open", "json", &json!({ "records": [{ "value": 2 }] })).error(), (403, 40301));
    assert_eq!(ann.post("/consumers/his", &json!({})).error(), (403, 40301));
    assert_eq!(ann.post("/share-groups/his/members/m/take?topic=open", &Value::Null).error(), (403, 40301));
    let of_root = create_consumer(&mut root, "hers", json!({ "name": "same" }));
    assert_eq!(ann.delete(&of_root).error(), (404, 40403));
    let of_ann = create_consumer(&mut ann, "hers", json!({ "name": "same" }));
    assert_eq!(ann.post(&format!("{of_ann}/subscription"), &json!({ "topics": ["secret"] })).error(), (403, 40301));
    let mut registry = HttpClient::new(&broker.banner["registry"]);
    registry.headers = ANN.into();
    assert_eq!(registry.post("/subjects/s/versions", &json!({ "schema": "\"int\"" })).error().0, 403);

    // A caller must not get the producer id that another one has left in the pool.
    broker.out(&words("acl add --allow User:ann --producer --topic joint"));
    write(&mut root, "joint", 0, &[json!(1)]);
    write(&mut ann, "joint", 0, &[json!(2)]);

    ann.begin("GET", "/topics/open/events", "");
    assert_eq!((ann.head().status, ann.chunk().as_str()), (200, "id: 0:1\n\n"));
    assert_eq!(registry.get("/subjects").status, 200);
    set_password("second");
    assert!(ann.chunk().starts_with("event: error\ndata: {\"error_code\":40101"));
    until("the connection has forgotten the password", || registry.get("/subjects").status == 401);

    assert!(broker.end("-TERM").success());
    let all = [records(&files.join("audit.jsonl")), records(&files.join("refused.jsonl"))].concat();
    assert!(has(&all, &json!({ "mechanism": "Basic", "principal": "User:ann", "listener": "registry" })));
    assert!(has(&all, &json!({ "principal": "User:ann", "outcome": "denied", "listener": "proxy" })));
}

#[test]
fn a_closed_cluster_needs_a_password_a_token_or_a_certificate() {
    let ca = fresh("rest-ca");
    issue(&ca, &["localhost", "shop"]);
    let flags = format!(
        "{SECURED} -s listeners=SASL_PLAINTEXT://127.0.0.1:0 -s sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER \
         -s sasl.oauthbearer.jwks.endpoint.url=file:{KEYS} -s sasl.oauthbearer.expected.audience=kafka \
         -s registry.tls.enable=true -s listener.name.registry.ssl.client.auth=requested \
         -s listener.name.registry.ssl.keystore.location={0}/localhost.pem \
         -s listener.name.registry.ssl.truststore.location={0}/ca.pem",
        ca.display()
    );
    let (broker, mut proxy) = start("closed", &flags);
    until("the first user exists", || proxy.send("GET", "/topics", ROOT, "").status == 200);
    assert_eq!(proxy.send("GET", "/topics", WRONG, "").error(), (401, 40101));
    // The refusal arrives although the body is never sent.
    proxy.begin("POST", "/topics/t", "content-type: application/json\r\ncontent-length: 1000000\r\n");
    let refusal = proxy.answer();
    assert!(refusal.error() == (401, 40101) && refusal.head.contains("www-authenticate: basic"), "{refusal:?}");
    let (address, token) = (broker.banner["registry"].as_str().unwrap(), format!("Bearer {TOKEN}"));
    let cases =
        [(None, None, 401), (Some("shop"), None, 200), (None, Some(&*token), 200), (None, Some("Bearer x"), 401)];
    for (holder, authorization, expected) in cases {
        assert_eq!(
            status_at(address, &ca, holder, "/subjects", authorization),
            expected,
            "{holder:?} {authorization:?}"
        );
    }
    fs::remove_dir_all(ca).unwrap();
}
