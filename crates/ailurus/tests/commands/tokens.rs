//! Tests of `ailurus token`, and of commands that log in with a delegation token.

use super::secured::{Home, PASSWORD};
use super::{text, words};
use crate::support::interface::check_json;

fn write_properties(home: &Home, id: &str, hmac: &str) {
    let properties = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n\
         sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
         username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";\n"
    );
    std::fs::write(home.dir.join("token.properties"), properties).unwrap();
}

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

    write_properties(&home, id, hmac);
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

#[test]
fn pruning_with_a_token_spares_its_owner_and_its_requester() {
    let home = Home::new("tokens-prune");
    let (broker, secured) = home.start_broker(&["--set=delegation.token.secret.key=XYZZY-key"]);
    for user in ["etl", "other", "listed"] {
        broker.feed(&words(&format!("user create {user} --password-stdin")), "secret");
        broker.out(&words(&format!("acl add --allow User:{user} --operation all --cluster --topic own")));
    }
    let create = format!("AILURUS_SASL_PASSWORD={PASSWORD} token create --owner User:etl --sasl-user root");
    let token = home.json(&format!("{create} -b {secured}"));
    write_properties(&home, token["token"].as_str().unwrap(), token["hmac"].as_str().unwrap());
    let content = "users: {name: listed}\nacls: {allow: User:listed, operations: all, cluster: true, topics: own}";
    std::fs::write(home.dir.join("a.yaml"), content).unwrap();
    let login = format!("-b {secured} --command-config token.properties");
    home.says(&format!("apply -f a.yaml --prune --yes {login}"), 0, "made 3 changes");
    let users = home.json(&format!("export --only users {login}"))["users"].to_string();
    assert!(users.contains("etl") && users.contains("root") && !users.contains("other"), "{users}");
    home.says(&format!("topic create own {login}"), 0, "own");
}
