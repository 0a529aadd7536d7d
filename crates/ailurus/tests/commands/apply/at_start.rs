//! Tests that brokers apply content before they are ready.

use super::{CONTENT, MATCHES, topics, write};
use crate::commands::secured::Home;
use crate::commands::words;
use crate::support::{BINARY, Broker, failed_start};

#[test]
fn brokers_that_start_together_apply_one_file_without_a_login() {
    let home = Home::new("apply-start-cluster");
    write(&home, "a.yaml", &CONTENT.replace("replicas: 1", "replicas: 3"));
    let mut command = home.command(BINARY);
    command.args(words(
        "start --mode dev --ephemeral --brokers 3 --format json --kafka-addr SASL_PLAINTEXT://127.0.0.1:0",
    ));
    command.arg("--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    command.args(["--set=super.users=User:shop", "--stop-with-stdin"]).stderr(std::process::Stdio::inherit());
    let cluster = Broker::of(command.env("AILURUS_APPLY", "a.yaml").env("SHOP", "XYZZY"));
    for broker in cluster.banner["brokers"].as_array().unwrap() {
        let login = format!(
            "--only settings,topics,roles,acls,quotas,schemas --sasl-user shop -b {}",
            broker["kafka"].as_str().unwrap()
        );
        home.says(&format!("SHOP=XYZZY AILURUS_SASL_PASSWORD=XYZZY apply -f a.yaml --dry-run {login}"), 0, MATCHES);
    }
    assert!(cluster.end("-TERM").success());
}

#[test]
fn a_wrong_file_ends_the_start_before_the_data_directory_exists() {
    let home = Home::new("apply-start-wrong");
    let data = home.dir.join("data");
    for (flag, part) in [
        ("--apply-text=topics: [{name: a, partitons: 1}]", "AILURUS_APPLY_TEXT:1: a topic has no field `partitons`"),
        ("--apply-text=topics: [{name: a, settings: {retention.sm: 1}}]", "did you mean `retention.ms`?"),
        ("--apply=/no/such.yaml", "cannot read /no/such.yaml"),
    ] {
        let (code, said) = failed_start(&data, &[flag]);
        assert!(code == 64 && said.contains(part) && !data.exists(), "{code}: {said}");
    }
}

#[test]
fn only_a_first_start_fails_for_a_refusal_and_no_start_destroys() {
    let home = Home::new("apply-start-again");
    let (data, log) = (home.dir.join("data"), home.dir.join("log"));
    let (code, said) = failed_start(&data, &["--apply-text=topics: [{name: a}, {name: wide, replicas: 3}]"]);
    assert!(code == 64 && said.contains("AILURUS_APPLY_TEXT:1: topic wide: "), "{code}: {said}");
    let broker =
        Broker::with_environment(&[("AILURUS_APPLY_TEXT", "topics: [{name: b}]"), ("AILURUS_APPLY", "")], &data, &[]);
    assert_eq!(topics(&broker), ["a", "b"]);
    assert!(broker.get("/readyz").starts_with("HTTP/1.1 200") && broker.end("-TERM").success());

    let shorter = "--apply-text=topics: [{name: a, settings: {retention.ms: 1h}}, {name: wide, replicas: 3}]";
    let broker = Broker::with_log("warn", &log, &data, &[shorter]);
    assert_eq!(topics(&broker), ["a", "b"]);
    assert!(!broker.out(&words("export")).contains("retention.ms"));
    let log = std::fs::read_to_string(log).unwrap();
    assert!(
        log.contains("a start does not change the topic a") && log.contains("the broker serves without it"),
        "{log}"
    );
}
