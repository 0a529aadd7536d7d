//! The signals that stop a broker in an orderly way, and those that have no effect.

use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::support::{Broker, fresh, until};

/// Starts a broker with the signals that `env` is told to set up, whatever this process inherited.
fn command(option: &str, dir: &Path, more: &[&str]) -> Command {
    Broker::through(&["env", "--default-signal", option], dir, more)
}

/// Produces a record that is acknowledged from memory, and that only an orderly stop flushes.
fn produce_unflushed(broker: &Broker) {
    broker.out(&["topic", "create", "cached", "-c", "write.caching=true", "-c", "flush.ms=10000"]);
    broker.feed(&["produce", "cached"], "kept\n");
}

#[test]
fn a_closed_terminal_stops_the_broker_in_an_orderly_way() {
    let (dir, (reader, writer)) = (fresh("signals-hangup"), std::io::pipe().unwrap());
    // Nothing reads the log or the standard output, and the parent has blocked the signal.
    drop(reader);
    let broker = Broker::of(command("--block-signal=HUP", &dir, &[]).env("AILURUS_LOG", "info").stderr(writer));
    produce_unflushed(&broker);
    assert_eq!(broker.end("-HUP").code(), Some(0));
    assert_eq!(Broker::start(&dir, &[]).out(&["consume", "cached", "--exit-at-end"]), "kept\n");
}

#[test]
fn a_broker_under_nohup_survives_all_signals_that_ask_for_no_stop() {
    let (dir, log) = (fresh("signals-harmless"), fresh("signals-harmless.log"));
    let file = std::fs::File::create(&log).unwrap();
    let broker = Broker::of(command("--ignore-signal=HUP", &dir, &[]).env("AILURUS_LOG", "info").stderr(file));
    ["-HUP", "-QUIT", "-USR1", "-USR2", "-PIPE", "-XFSZ"].into_iter().for_each(|signal| broker.signal(signal));
    produce_unflushed(&broker);
    assert_eq!(broker.end("-INT").code(), Some(0));
    assert!(std::fs::read_to_string(log).unwrap().contains("signal=Interrupt"));
}

#[test]
fn repeated_hangups_stop_all_brokers_of_a_developer_in_an_orderly_way() {
    let (dir, log) = (fresh("signals-three"), fresh("signals-three.log"));
    let mut command = command("--default-signal", &dir, &["--brokers", "3", "--set", "shards=1"]);
    let mut parent = Broker::of(command.env("AILURUS_LOG", "info").stderr(std::fs::File::create(&log).unwrap()));
    let children = parent.banner["brokers"].as_array().unwrap().iter().map(|broker| broker["pid"].to_string());
    let all: Vec<String> = children.chain([parent.id().to_string()]).collect();
    let count = |text: &str| std::fs::read_to_string(&log).unwrap().matches(text).count();
    until("the brokers serve", || parent.run(&["cluster", "health"], "").status.success());
    // The stop of a cluster's member takes longer than the time in which signals count as one.
    until("the parent has ended", || {
        // Children are reaped only after they have stopped, so no id belongs to another process.
        if count(": stopped") == 0 {
            Command::new("kill").arg("-HUP").args(&all).output().unwrap();
        }
        std::thread::sleep(Duration::from_millis(10));
        parent.ended().is_some()
    });
    assert_eq!((parent.wait().code(), count(": stopped"), count("fatal")), (Some(0), 3, 0));
}

#[test]
fn a_consumer_whose_terminal_is_closed_reports_no_success() {
    let broker = Broker::start(&fresh("signals-consumer"), &[]);
    broker.feed(&["produce", "t"], "a\n");
    let words = ["--default-signal", env!("CARGO_BIN_EXE_ailurus"), "consume", "t", "-b", broker.address()];
    let mut child = Command::new("env").args(words).stdout(Stdio::piped()).spawn().unwrap();
    child.stdout.as_mut().unwrap().read_exact(&mut [0; 2]).unwrap();
    assert!(Command::new("kill").args(["-HUP", &child.id().to_string()]).status().unwrap().success());
    assert_eq!(child.wait().unwrap().code(), None);
}

#[test]
fn systemd_starts_a_broker_again_that_has_stopped_by_itself() {
    let unit = include_str!("../../../../../packaging/ailurus.service");
    let value = |name: &str| unit.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap();
    assert_eq!(value("Restart"), "always", "SIGHUP ends the broker with exit code 0");
    let decommissioned = ailurus_rt::Fatal::Decommissioned.exit_code().to_string();
    assert!(value("RestartPreventExitStatus").split(' ').any(|code| code == decommissioned));
}
