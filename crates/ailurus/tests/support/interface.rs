//! Compares what the program offers with the list `docs/reference/interface.txt`.
//!
//! Each test observes the entries that begin with certain words, and answers for all of them.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "a file of this repository")]

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Seek, Write};

use serde_json::Value;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/interface.txt");

/// The type of a JSON field that was null. Whether a field is null may depend on timing, so this
/// type matches every other.
const UNKNOWN: &str = " ?";

/// Fails unless `observed` are exactly the listed entries that begin with one of `starts`. With
/// `AILURUS_WRITE_PAGES`, new entries are added to the list first. No entry is ever removed.
#[track_caller]
pub(crate) fn check(starts: &[&str], observed: &BTreeSet<String>) {
    let is_covered = |entry: &String| starts.iter().any(|start| entry.starts_with(start));
    assert!(!observed.is_empty() && observed.iter().all(is_covered), "{starts:?} {observed:#?}");
    let may_add = std::env::var_os("AILURUS_WRITE_PAGES").is_some();
    let mut file = File::options().read(true).write(may_add).open(PATH).unwrap();
    file.lock().unwrap();
    let mut text = String::new();
    file.read_to_string(&mut text).unwrap();
    let mut all: BTreeSet<String> = text.lines().map(str::to_owned).collect();
    let listed = all.iter().filter(|entry| is_covered(entry)).cloned().collect();
    let (gone, mut new) = (lacking(&listed, observed), lacking(observed, &listed));
    if may_add {
        all.extend(new.drain(..));
        let text: String = all.iter().map(|entry| format!("{entry}\n")).collect();
        file.rewind().and_then(|()| file.write_all(text.as_bytes())).unwrap();
        file.set_len(text.len() as u64).unwrap();
    }
    assert!(gone.is_empty(), "programs rely on these entries, which have disappeared or changed: {gone:#?}");
    assert!(new.is_empty(), "`AILURUS_WRITE_PAGES=1 cargo test` adds these entries to the list: {new:#?}");
}

/// Returns the `entries` that are not `among` the others.
pub(crate) fn lacking(entries: &BTreeSet<String>, among: &BTreeSet<String>) -> Vec<String> {
    let field = |entry: &str| entry.rsplit_once(' ').map(|(field, _type)| field.to_owned());
    let matches = |one: &str, other: &str| {
        (one.ends_with(UNKNOWN) || other.ends_with(UNKNOWN)) && one.starts_with("json ") && field(one) == field(other)
    };
    entries.difference(among).filter(|entry| !among.iter().any(|other| matches(entry, other))).cloned().collect()
}

/// Checks the fields of the values that a command has printed or a route has served.
#[track_caller]
pub(crate) fn check_json(source: &str, values: &[&Value]) {
    let (start, mut observed) = (format!("json {source}: "), BTreeSet::new());
    values.iter().for_each(|value| add_fields(&format!("{start}$"), value, &mut observed));
    let typed: BTreeSet<String> = observed.iter().filter(|entry| !entry.ends_with(UNKNOWN)).cloned().collect();
    let untyped = lacking(&observed, &typed);
    check(&[&start], &typed.into_iter().chain(untyped).collect());
}

fn add_fields(path: &str, value: &Value, entries: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => UNKNOWN,
        Value::Bool(_) => " boolean",
        Value::Number(_) => " number",
        Value::String(_) => " string",
        Value::Array(items) => {
            // The items of a list of numbers or texts are no fields, and the list may be empty.
            let objects = items.iter().filter(|item| item.is_object());
            objects.for_each(|item| add_fields(&format!("{path}[]"), item, entries));
            " array"
        }
        Value::Object(fields) => {
            fields.iter().for_each(|(name, field)| add_fields(&format!("{path}.{name}"), field, entries));
            " object"
        }
    };
    entries.insert(format!("{path}{kind}"));
}
