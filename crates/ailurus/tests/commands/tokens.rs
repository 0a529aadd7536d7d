//! Tests of `ailurus token`, and of commands that log in with a delegation token.

use super::secured::{Home, PASSWORD};
use super::{text, words};
use crate::support::interface::check_json;

#[test]
fn a_token_is_created_used_renewed_and_expired() {
    let home = Home::new("tokens");
    let (broker, secured) = home.start_broker(&["--set=delegation.token.secret.key=XYZZY-key"]);
    let as_root = |line: &str| format!("AILURUS_SASL_PASSWORD={PASSWORD} {line} -b {secured} --sasl-user root");
    assert!(broker.fault(&words("token create")).1.contains("log in with a password"));
    home.says(&as_root("token create --renewer cron"), 2, "write User:NAME");
    home.says(&as_root("token create --max-lifetime 0s"), 2, "above zero");

    let created = home.json(&as_root("token create --owner User:etl --renewer User:root --max-lifetime 2d"));
    let (id, hmac) = (created["token"].as_str().unwrap(), created["hmac"].as_str().unwrap());
    let hours = |field: &str| (created[field].as_i64().unwrap() - created["issued_ms"].as_i64().unwrap()) / 3_600_000;
    assert_eq!((hours("expiry_ms"), hours("renewable_until_ms")), (24, 48));
    home.says(&as_root("token create"), 0, "User:root");
    let listed = home.json(&as_root("token list --owner User:etl --show-hmac"));
    assert_eq!(listed, serde_json::json!([created]));
    for line in ["token list", "token list --format json"] {
        let printed = home.run(&as_root(line), "").stdout;
        assert!(text(&printed).contains(id) && !text(&printed).contains(hmac), "{line}");
    }

    let properties = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
         username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";\n"
    );
    std::fs::write(home.dir.join("token.properties"), properties).unwrap();
    let with_token = |line: &str| format!("{line} -b {secured} --command-config token.properties");
    broker.out(&words("acl add --allow User:etl --operation all --topic own"));
    home.says(&with_token("topic create own"), 0, "own");
    home.says(&with_token("topic create other"), 1, "missing right");
    home.says(&with_token("token list"), 1, "not with a delegation token");

    let renewed = home.json(&as_root(&format!("token renew {id} --period 1h")));
    assert!(renewed["expiry_ms"].as_i64() < created["expiry_ms"].as_i64());
    home.says(&as_root(&format!("token expire {id} --after 10m")), 0, "expires at");
    let expired = home.json(&as_root(&format!("token expire {id}")));
    home.says(&with_token("topic list"), 1, "invalid credentials");
    home.says(&as_root(&format!("token renew {id}")), 1, "no token");
    for (command, value) in [("create", &created), ("list", &listed), ("renew", &renewed), ("expire", &expired)] {
        check_json(&format!("token {command}"), &[value]);
    }

    let rights = "--operation create-tokens,describe --user-principal User:etl --delegation-token *";
    assert_eq!(broker.json(&words(&format!("acl add --allow User:cron {rights}"))).as_array().unwrap().len(), 2);
    home.says(&as_root("config describe broker 1 delegation.token.secret.key"), 0, "delegation.token.secret.key");
    let log = std::fs::read_to_string(home.dir.join("broker.log")).unwrap();
    assert!(!log.contains(hmac) && !log.contains("XYZZY"));
}
