//! Commands that take long: their progress on a terminal, their time limit and their summary.

use std::net::TcpListener;
use std::process::{Command, Stdio};

use super::{start, text, words};
use crate::open_transaction;
use crate::support::BINARY;
use crate::support::client::Client;

/// Runs a command on a terminal of `script`, and returns its exit code and the screen.
fn on_terminal(line: &str, address: &str) -> (Option<i32>, String) {
    let mut command = Command::new("script");
    command.args(["-qec", &format!("'{BINARY}' {line} -b {address}"), "/dev/null"]);
    let output = command.env("AILURUS_PROFILE", "none").stdin(Stdio::null()).output().unwrap();
    (output.status.code(), text(&output.stdout).to_owned())
}

#[test]
fn a_wait_shows_its_reason_and_ends_at_the_timeout() {
    let (old, new) = (start("waits-old"), start("waits-new"));
    old.feed(&words("produce t"), "a\nb\n");
    open_transaction(&mut Client::connect(old.address()), "x");
    new.out(&["mirror", "create", "m", "--from", old.address()]);
    let (code, screen) = on_terminal("mirror promote m --quiet 100ms --timeout 4s", new.address());
    assert!(code == Some(4) && screen.contains(" s] waiting: ") && screen.contains("not promoted after"), "{screen}");
    let (code, said) = new.fault(&words("mirror promote m --quiet 100ms --timeout 2s"));
    assert!(code == 4 && !said.contains('\r'), "{said}");
}

#[test]
fn a_command_shows_that_its_broker_is_silent() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let (_, screen) = on_terminal("topic list --timeout 2s", &silent.local_addr().unwrap().to_string());
    assert!(screen.contains(" s] waiting for an answer") && screen.contains(" \rerror: "), "{screen:?}");
}

#[test]
fn a_terminal_gets_a_summary_and_a_question() {
    let broker = start("waits-summary");
    broker.feed(&words("produce t"), "a\nb\n");
    for (line, code, part) in [
        ("consume t -e", 0, "read 2 records"),
        ("consume t -e --filter b", 0, "read 2 records, of which 1 matched"),
        ("topic create a b c t", 1, "3 succeeded, 1 failed"),
        ("topic alter t --set retention.ms=1", 1, "Let the brokers delete records of 1 topic? [y/N]"),
    ] {
        let (found, screen) = on_terminal(line, broker.address());
        assert!(found == Some(code) && screen.contains(part), "{line}: {found:?} {screen}");
    }
    assert_eq!(broker.json(&words("topic describe t"))[0]["configs"], serde_json::json!({}));
}
