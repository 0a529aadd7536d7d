//! Runs command lines against a broker, and checks their output.

use serde_json::Value;

use crate::support::Broker;
use crate::support::interface::check_json;

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Runs a command that must succeed, and checks that its output contains each of `texts`.
#[track_caller]
pub(crate) fn says(broker: &Broker, line: &str, texts: &[&str]) {
    let said = broker.out(&words(line));
    assert!(texts.iter().all(|text| said.contains(text)), "{line}: {said}");
}

/// Runs a command that must end with `code`, and checks that its output contains `text`.
#[track_caller]
pub(crate) fn fails(broker: &Broker, line: &str, code: i32, text: &str) {
    let output = broker.run(&words(line), "");
    let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("the output is text");
    assert!(output.status.code() == Some(code) && said.contains(text), "{line}: {}: {said}", output.status);
}

/// Runs `command` with the arguments `rest`, and compares the fields of its JSON with the list.
#[track_caller]
pub(crate) fn listed_json(broker: &Broker, command: &str, rest: &str) -> Value {
    let value = broker.json(&words(&format!("{command} {rest}")));
    check_json(command, &[&value]);
    value
}
