//! The types that are encoded with postcard are formats: a new field or variant changes bytes on
//! disk or between brokers. `formats.txt` lists each of them with its format level, so that no such
//! change goes unnoticed.

use std::collections::BTreeSet;

use crate::repository::{files, no_complaints, read, root, short};
use crate::tokens::tokens;

/// The crates above the broker's core. They derive `Serialize` only for JSON.
const WITH_JSON: [&str; 3] = ["crates/cli/", "crates/admin/", "crates/broker/"];

/// Returns the parts of `body` between its outermost commas, without attributes and visibilities.
fn parts(body: &[&str]) -> Vec<String> {
    let (mut found, mut depth, mut rest) = (vec![String::new()], 0, body);
    while let [token, after @ ..] = rest {
        rest = after;
        match (*token, after.first().copied()) {
            ("#", _) | ("pub", Some("(")) => rest = &after[group(after).len() + 2..],
            ("pub", _) | (",", Some("}" | ")") | None) => {}
            (",", _) if depth == 0 => found.push(String::new()),
            _ => {
                depth += i32::from("({[<".contains(token)) - i32::from(")}]>".contains(token));
                found.last_mut().expect("there is a first part").push_str(token);
            }
        }
    }
    found
}

/// Returns the tokens within the bracket with which `tokens` begin.
fn group<'a>(tokens: &'a [&'a str]) -> &'a [&'a str] {
    let mut depth = 0;
    let end = tokens.iter().position(|token| {
        depth += i32::from(["(", "{", "["].contains(token)) - i32::from([")", "}", "]"].contains(token));
        depth == 0
    });
    &tokens[1..end.expect("a bracket is closed")]
}

/// Returns `TYPE NUMBER PART` for each field or variant of the types that are encoded.
fn shapes(text: &str) -> Vec<String> {
    let (tokens, mut found) = (tokens(text), Vec::new());
    for derive in
        (0..tokens.len()).filter(|at| tokens[*at] == "derive" && group(&tokens[at + 1..]).contains(&"Serialize"))
    {
        let item = &tokens[derive..];
        let name = item.iter().position(|token| ["struct", "enum"].contains(token)).expect("a type follows") + 1;
        let body = name + item[name..].iter().position(|token| ["(", "{", ";"].contains(token)).expect("a type ends");
        // `ToSchema` marks the JSON of the console's API. Other types are encoded with postcard.
        if item[body] == ";" || item[..name].contains(&"ToSchema") {
            continue;
        }
        let parts = parts(group(&item[body..])).into_iter().enumerate();
        found.extend(parts.map(|(number, part)| format!("{} {number} {part}", item[name])));
    }
    found
}

#[test]
fn each_encoded_type_is_listed_with_its_format_level() {
    let is_core = |path: &String| {
        path.starts_with("crates/")
            && path.contains("/src/")
            && !WITH_JSON.iter().any(|folder| path.starts_with(folder))
    };
    let sources = files(&[".rs"]).into_iter().filter(|path| is_core(&short(path)));
    let declared: BTreeSet<String> = sources.flat_map(|path| shapes(&read(&path))).collect();
    let list = read(&root().join("xtask/tests/codebase/formats.txt"));
    let without_level =
        |line: &str| Some(line.split_once(' ').filter(|(level, _)| level.parse::<u16>().is_ok())?.1.to_owned());
    let listed: BTreeSet<String> = list.lines().filter_map(without_level).collect();
    let new = declared.difference(&listed).map(|shape| format!("not listed: {shape}"));
    let gone = listed.difference(&declared).map(|shape| format!("not declared: {shape}"));
    no_complaints("follow \"Change a format\" in docs/developing.md", &new.chain(gone).collect::<Vec<_>>());
}

#[test]
fn fields_and_variants_are_found_in_their_order() {
    let text = "#[derive(Debug)] struct A(u8);
        #[derive(Serialize)] #[cfg_attr(test, derive(utoipa::ToSchema))] struct Json(u8);
        #[derive(Serialize)] struct Unit;
        #[cfg_attr(feature = \"serde\", derive(serde::Serialize))] pub struct B { pub(crate) b: Map<u8, u8>, }
        #[derive(Serialize)] #[other] enum C { #[serde(skip)] D, E { e: u8, f: (u8, u8), }, }";
    assert_eq!(shapes(text), ["B 0 b:Map<u8,u8>", "C 0 D", "C 1 E{e:u8,f:(u8,u8)}"]);
}
