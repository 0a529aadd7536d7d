//! The command lines of other tools. `crates/cli/src/habits/cases.txt` has the single habits.

use std::process::Command;

use super::{text, words};
use crate::support::{BINARY, Broker, failed_start, fresh};

#[test]
fn a_habit_gets_its_own_tip_instead_of_a_similar_flag() {
    let output = Command::new(BINARY).args(words("consume orders --from-beginning")).output().unwrap();
    let said = text(&output.stderr);
    assert!(output.status.code() == Some(2) && said.starts_with("error: unexpected argument"), "{said}");
    assert!(said.ends_with("try: ailurus consume orders --offset earliest\n") && !said.contains("similar"), "{said}");
}

#[test]
fn the_start_command_of_redpanda_runs_a_broker() {
    let (log, mut command) = (fresh("habits-redpanda.log"), Command::new(BINARY));
    command.args(words("start redpanda start --ephemeral --format json --overprovisioned --check=false")).args([
        "--smp 1",
        "--memory 512M",
        "--reserve-memory 0M",
        "--node-id 0",
        "--mode dev-container",
        "--kafka-addr internal://127.0.0.1:0,external://127.0.0.1:0",
        "--pandaproxy-addr internal://127.0.0.1:0,external://127.0.0.1:0",
        "--advertise-pandaproxy-addr internal://127.0.0.1:8082",
        "--schema-registry-addr internal://127.0.0.1:0",
        "--rpc-addr 127.0.0.1:0",
        "--default-log-level=info",
        "--set redpanda.default_topic_partitions=3",
    ]);
    let broker = Broker::of(command.env_clear().stderr(std::fs::File::create(&log).unwrap()));
    assert_eq!(broker.banner["shards"], 1);
    assert_eq!(broker.out(&words("topic create t")), "created topic t with 3 partitions\n");
    assert_eq!(broker.out(&words("schema list --format json")), "[]\n");
    assert!(broker.end("-TERM").success());
    let log = std::fs::read_to_string(log).unwrap();
    assert!(log.contains("--rpc-addr is read as --cluster-addr") && log.contains("is not opened"), "{log}");
}

#[test]
fn a_start_never_drops_the_protection_that_redpanda_would_have() {
    let (code, said) = failed_start(&fresh("habits-sasl"), &["--set", "redpanda.enable_sasl=true"]);
    assert!(code == 64 && said.contains("securing-a-cluster.md"), "{code} {said}");
    let line = "start --smp 1 --ephemeral --stop-with-stdin --kafka-addr external://127.0.0.1:0";
    let mut command = Command::new(BINARY);
    let output =
        command.args(words(line)).env("AILURUS_LISTENER_SECURITY_PROTOCOL_MAP", "EXTERNAL:SSL").output().unwrap();
    assert!(output.status.code() == Some(64) && text(&output.stderr).contains("ssl."), "{output:?}");
}
