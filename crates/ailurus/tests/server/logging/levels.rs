//! Log levels that change while the broker runs.

use std::path::Path;

use ailurus_wire::ErrorCode;
use ailurus_wire::alter_configs::{self, AlterConfigsRequest};
use ailurus_wire::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use serde_json::{Value, json};

use crate::support::client::Client;
use crate::support::{Broker, fresh, until};

const BROKER_LOGGER: i8 = 8;
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;

/// A logger, an operation and a level.
type Change<'a> = (&'a str, i8, Option<&'a str>);

fn alter(broker: &Broker, id: &str, changes: &[Change<'_>], validate_only: bool) -> ErrorCode {
    let config = |&(name, config_operation, value): &Change<'_>| AlterableConfig {
        name: name.into(),
        config_operation,
        value: value.map(Into::into),
    };
    let configs = changes.iter().map(config).collect();
    let resources = vec![AlterConfigsResource { resource_type: BROKER_LOGGER, resource_name: id.into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only };
    Client::connect(broker.address()).call(0, &request).responses[0].error_code
}

fn level(broker: &Broker, logger: &str) -> Value {
    broker.json(&["log-level", "--logger", logger])[0]["level"].clone()
}

#[test]
fn a_level_applies_at_once_and_until_the_restart() {
    let (dir, log) = (fresh("log-levels"), fresh("log-levels.log"));
    let broker = Broker::with_log("warn", &log, &dir, &[]);
    for (topic, change) in [
        ("a", "warn"),
        ("b", "info"),
        ("c", "error --logger ailurus_cluster"),
        ("d", "--reset --logger ailurus_cluster"),
        ("e", "off"),
    ] {
        broker.out(&["log-level"].into_iter().chain(change.split(' ')).collect::<Vec<_>>());
        broker.out(&["topic", "create", topic]);
    }
    assert_eq!(level(&broker, "ailurus_rt"), "FATAL");
    assert!(broker.end("-TERM").success());
    let lines = super::lines(&log);
    let created = super::starting_with(&lines, "INFO topic created topic=");
    assert_eq!(created.iter().map(|rest| &rest[..1]).collect::<Vec<_>>(), ["b", "d"]);
    assert!(lines.contains(&"WARN log level changed logger=root new=INFO".to_owned()), "{lines:?}");
    assert!(lines.contains(&"WARN log level changed logger=root new=FATAL".to_owned()), "{lines:?}");
    assert_eq!(level(&Broker::with_log("warn", &log, &dir, &[]), "root"), "WARN");
}

#[test]
fn refused_changes_get_the_errors_of_kafka_and_change_nothing() {
    let broker = Broker::start(&fresh("log-refusals"), &["--set=node.id=4"]);
    let valid = ("ailurus_rt", SET, Some("ERROR"));
    let long = "x".repeat(i16::MAX as usize);
    for (id, change, error) in [
        ("4", ("missing", SET, Some("INFO")), ErrorCode::InvalidConfig),
        ("4", (&long, DELETE, None), ErrorCode::InvalidConfig),
        ("4", ("root", SET, Some("info")), ErrorCode::InvalidConfig),
        ("4", ("root", SET, None), ErrorCode::InvalidRequest),
        ("4", ("root", DELETE, None), ErrorCode::InvalidRequest),
        ("4", ("root", APPEND, Some("INFO")), ErrorCode::InvalidRequest),
        ("4", ("root", 9, Some("INFO")), ErrorCode::InvalidRequest),
        ("4", valid, ErrorCode::InvalidRequest),
        ("5", ("root", SET, Some("INFO")), ErrorCode::InvalidRequest),
        ("", ("root", SET, Some("INFO")), ErrorCode::InvalidRequest),
    ] {
        assert_eq!(alter(&broker, id, &[valid, change], false), error, "{id} {change:?}");
    }
    assert_eq!(alter(&broker, "4", &[valid], true), ErrorCode::None);

    let mut client = Client::connect(broker.address());
    let (resource_type, resource_name) = (BROKER_LOGGER, "4".into());
    let resources = vec![alter_configs::AlterConfigsResource { resource_type, resource_name, configs: Vec::new() }];
    let replaced = client.call(2, &AlterConfigsRequest { resources, validate_only: false });
    assert_eq!(replaced.responses[0].error_code, ErrorCode::InvalidRequest);

    let resource = |id: &str| DescribeConfigsResource {
        resource_type,
        resource_name: id.into(),
        configuration_keys: Some(vec!["ailurus_rt".into()]),
    };
    let request = DescribeConfigsRequest { resources: ["4", "5", ""].map(resource).into(), ..Default::default() };
    let results = client.call(4, &request).results;
    let entries: Vec<_> = results[0].configs.iter().map(|it| (it.value.as_deref(), it.config_source)).collect();
    assert_eq!(entries, [(Some("WARN"), 6)]);
    assert!(results[1..].iter().all(|result| result.error_code == ErrorCode::InvalidRequest));

    for (words, code, text) in [
        (&["log-level", "loud"][..], 2, "write fatal, error"),
        (&["log-level", "--broker", "5"], 1, "broker 5 does not exist"),
        (&["log-level", "--logger", "x"], 1, "has no logger `x`"),
        (&["log-level", "info", "--logger", "x"], 1, "there are root, ailurus_admin"),
    ] {
        let fault = broker.fault(words);
        assert!(fault.0 == code && fault.1.contains(text), "{fault:?}");
    }
}

#[test]
fn levels_need_rights_on_the_cluster() {
    let authorizer = "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let broker = Broker::start(&fresh("log-rights"), &["--set=node.id=4", authorizer]);
    assert_eq!(alter(&broker, "4", &[("root", SET, Some("INFO"))], false), ErrorCode::ClusterAuthorizationFailed);
    let resource =
        DescribeConfigsResource { resource_type: BROKER_LOGGER, resource_name: "4".into(), configuration_keys: None };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let described = Client::connect(broker.address()).call(4, &request);
    assert_eq!(described.results[0].error_code, ErrorCode::ClusterAuthorizationFailed);
}

#[test]
fn a_change_is_audited() {
    let broker = Broker::start(&fresh("log-audit"), &["--set=node.id=4", "--set=audit.enable=true"]);
    let changes = [("root", SET, Some("ERROR")), ("ailurus_rt", DELETE, None)];
    assert_eq!(alter(&broker, "4", &changes, false), ErrorCode::None);
    let mut events: Vec<Value> = Vec::new();
    until("the change and its outcome are recorded", || {
        let text = String::from_utf8(broker.run(&["consume", "__audit_log", "-e"], "").stdout).unwrap();
        let about = text.lines().filter(|line| line.contains("BrokerLogger"));
        events = about.map(|line| serde_json::from_str(line).unwrap()).collect();
        events.len() == 2
    });
    assert_eq!((&events[0]["operation"], &events[0]["resource"]), (&json!("AlterConfigs"), &json!("4")));
    assert_eq!(events[0]["details"], json!({ "set": { "root": "ERROR" }, "delete": { "ailurus_rt": null } }));
    assert_ne!(events[0]["outcome"], events[1]["outcome"]);
}

#[test]
fn each_library_that_logs_is_a_logger() {
    let loggers = Broker::start(&fresh("log-crates"), &[]).out(&["log-level"]);
    for folder in std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("..")).unwrap().map(Result::unwrap) {
        let name = folder.file_name().into_string().unwrap();
        let logs = std::fs::read_to_string(folder.path().join("Cargo.toml")).unwrap().contains("\ntracing.");
        let is_listed = loggers.contains(&format!("ailurus_{} ", name.replace('-', "_")));
        assert!(name == "cli" || logs == is_listed, "CRATES in crates/cli/src/logging.rs is wrong about {name}");
    }
}
