//! Filters and the records that they select.
#![allow(clippy::unwrap_used, reason = "tests")]

use ailurus_filter::Filter;
use ailurus_filter::limits::{CONDITIONS_MAX, DEPTH_MAX, FILTER_BYTES_MAX, PATH_STEPS_MAX, REGEXES_MAX};
use ailurus_record::{BatchBuilder, Limits, Record, records};
use proptest::prelude::*;

/// Returns a record at offset 0 and 2023-11-14T22:13:20Z, with four headers.
fn record(key: Option<&[u8]>, value: Option<&[u8]>) -> Record {
    let headers: [(&[u8], Option<&[u8]>); 4] =
        [(b"trace.id", Some(b"abc")), (b"try", Some(b"1")), (b"try", Some(b"12")), (b"no value", None)];
    let mut batch = BatchBuilder::new();
    batch.push(1_700_000_000_000, key, value, &headers);
    records(&batch.build(), &Limits::default()).unwrap().next().unwrap().unwrap()
}

fn selects(filter: &str, record: &Record) -> bool {
    Filter::parse(filter).unwrap_or_else(|error| panic!("{filter}: {error}")).matches(3, record)
}

/// Checks filters that begin with `+` if they select the record, and with `-` if not.
fn check(record: &Record, cases: &str) {
    for case in cases.lines().flat_map(|line| line.split(" ; ")).map(str::trim).filter(|case| !case.is_empty()) {
        assert_eq!(selects(&case[1..], record), case.starts_with('+'), "{case}");
    }
}

#[test]
fn whole_parts_and_coordinates() {
    let cases = r#"
        + key = "k-1" ; - key = "k" ; + key != 'k' ; + key > "k" ; + KEY Starts With "k-" ; + key ends with "1"
        + key exists ; - key is null ; + key is not null ; - key = 1 ; + key != 1 ; - key < 1
        + value contains "é\n" ; + value contains "\u{e9}" ; - value contains "CAF" ; + value matches "(?i)^CAF"
        + key matches "^\w-\d$" ; - key matches "\"" ; - key matches '\'' ; - value.a exists ; - value.a != 1
        + header trace.id = "abc" ; + header.trace.id exists ; - header trace exists ; - header other != "x"
        + header try = 1 ; + header try > 9 ; - header try > 12 ; + header "no value" = null
        + "k-1" ; + "caf" ; + "trace" ; + "abc" ; - "abd"
        + partition = 3 ; + offset<=0 ; - offset > 0 ; + timestamp == 1700000000000
        + timestamp = "2023-11-14T23:13:20+01:00" ; + timestamp = "2023-11-14 22:13:20" ; + timestamp > "2023-11-14"
        + "abc" or "x" and "z" ; - ("abc" or "x") and "z" ; - not "abc" and "x" ; + not ("abc" and "x")
    "#;
    check(&record(Some(b"k-1"), Some("café\n".as_bytes())), cases);
    check(&record(None, None), r#"+ key = null ; - value exists ; - key contains "" ; + key != "a" ; - key.a = null"#);
    assert!(selects("\u{feff}offset = 0\r\nand partition = 3\r\n", &record(None, None)));
}

#[test]
fn plain_words_are_searched_in_any_spelling() {
    let value = r#"{"city":"Z\u00fcrich \ud83d\ude00","url":"a\/b","why":"key not found","doc":"{\"n\":\"\\u00e9\"}"}"#;
    let cases = r#"
        + Zürich ; - Zurich ; + "Zürich 😀" ; + value contains "Zürich" ; + value matches "Z.rich" ; + a/b ; + "u00fc"
        + é ; + value.doc contains "é" ; + key ; - header ; + not "Bern" ; + (Bern or Zürich) and offset = 0
        + Zürich 😀 ; - Zürich Bern ; + k-1 and trace.id ; + "not found"
    "#;
    check(&record(Some(b"k-1"), Some(value.as_bytes())), cases);
}

#[test]
fn logical_types_are_compared_in_either_notation() {
    let standard = r#"{"sum":"OK","at":1500,"day":1,"id":"ABCD","for":"90s","n":7,"s":"1970-01-02","land":"CZ"}"#;
    let readable = r#"{"sum":202.99,"at":"1970-01-01T00:00:01.500Z","day":"1970-01-02","id":"4a-4b","for":"90s","n":7,"s":"1970-01-02","land":"CZ"}"#;
    let cases = r#"
        + value.sum > 100 ; + value.sum = "202.990" ; + value.sum = "OK" ; - value.sum != "OK" ; - value.sum != 202.99
        - value.sum < 100 ; + value.at = 1500 ; + value.at = "1970-01-01 01:00:01.5+01:00" ; - value.at > "1970-01-02"
        + value.day >= "1970-01-02" ; - value.day != 1 ; + value.id = "4A-4B" ; + value.for = "1m30s" ; - value.for > "100s"
        - value.land = "cz" ; - value.n = "7" ; - value.s = "1970-01-02T00:00Z" ; - value.none != 1 ; + 202.99 ; + key = "k" ; + key = '"k"'
    "#;
    let record = record(Some(br#""k""#), Some(standard.as_bytes()));
    for case in cases.trim().lines().flat_map(|line| line.split(" ; ")).map(str::trim) {
        let is_match = Filter::parse(&case[1..]).unwrap().matches_decoded(0, &record, [Some(r#""k""#), Some(readable)]);
        assert_eq!(is_match, case.starts_with('+'), "{case}");
    }
}

#[test]
fn times_durations_and_uuids_are_not_compared_as_texts() {
    let (zoned, uuid) = (r#""2026-01-31T12:00:00+02:00""#, r#""123e4567-e89b-12d3-a456-426614174000""#);
    for (standard, readable, filter) in [
        (zoned, zoned, "value < '2026-01-31T11:00Z' and value = '2026-01-31T10:00Z'"),
        (uuid, uuid, "value = '123E4567-E89B-12D3-A456-426614174000'"),
        ("1", r#""10:00:00.000""#, "value > '9:00'"),
        ("1", r#""P12M""#, "value = 'P1Y' and value > 'P2M' and value > 'P2D'"),
    ] {
        let record = record(None, Some(standard.as_bytes()));
        assert!(Filter::parse(filter).unwrap().matches_decoded(0, &record, [None, Some(readable)]), "{filter}");
    }
}

#[test]
fn the_tag_of_a_logical_type_in_a_union_is_optional() {
    let (amount, day) = ([r#""OK""#, r#"{"bytes":1.50}"#], ["1", r#"{"int":"1970-01-02"}"#]);
    for (notations, filter) in [
        (amount, "@ = 1.5 and @ > 1 and @ = '1.5' and @ != 2 and not @ != 1.5"),
        (amount, "@.bytes = 1.5 and @ contains 'bytes'"),
        (day, "@ = 1 and @ = '1970-01-02T00:00Z' and @ matches '^1970' and @.int = '1970-01-02'"),
        // This is a record with one field.
        ([r#"{"bytes":"OK"}"#, amount[1]], "not @ = 1.5 and @.bytes = 1.5"),
    ] {
        for (path, around) in [("value.v", r#"{"v":@}"#), ("value", "@")] {
            let [standard, readable] = notations.map(|it| around.replace('@', it));
            let (record, filter) = (record(None, Some(standard.as_bytes())), filter.replace('@', path));
            assert!(Filter::parse(&filter).unwrap().matches_decoded(0, &record, [None, Some(&readable)]), "{filter}");
        }
    }
}

#[test]
fn json_fields() {
    let value = r#" {"user": {"id": 7, "name": "Zo\u00eb"}, "items": [{"sku": "a-1"}, 5], "a.b": null, "ok": true,
        "big": 18446744073709551615, "price": 1.50, "twice": {"x": 1}, "twice": {"y": 2}, "\u006e": "7"} "#;
    let cases = r#"
        + value.user.id = 7 ; + value.user.id = 0.7e1 ; - value.user.id = "7" ; - value.n = 7 ; + value.n = "7"
        + value.user.name = "Zoë" ; + value.user.name ends with "ë" ; + value.user.name matches "^Zo.$"
        + value.items[0].sku = "a-1" ; + value.items[1] >= 5 ; - value.items[2] exists ; - value.items[1].x exists
        + value["a.b"] = null ; + value."a.b" exists ; - value.a.b exists ; - value.none = null ; - value.none != 1
        + value.ok = true ; - value.ok = false ; - value.ok = "true" ; + not value.none = 1
        + value.big = 18446744073709551615 ; + value.big > 18446744073709551614 ; + value.price = 1.5
        - value.twice.x exists ; + value.twice.y = 2 ; + value.items contains "a-1" ; - value.user[0] exists
        + value.user exists and value.user.id > 6 and value.user.id < 8 and key[0] = "k"
        + value.ok.x exists or value.price.x exists or value.n.x exists or value["a.b"].x exists or value.ok = true
    "#;
    check(&record(Some("\u{feff}[\"k\"]".as_bytes()), Some(value.as_bytes())), cases);
}

#[test]
fn bytes_that_are_not_json_have_no_fields() {
    for value in [&b"{\"a\":1"[..], b"{\"a\":1} x", b"{\"a\":1,\"b\":\"\xff\"}", b"", b"1"] {
        check(&record(None, Some(value)), "- value.a = 1 ; - value.a != 1 ; - value.a exists");
    }
    check(&record(None, Some(b"\xffabc")), r#"+ value contains "abc" ; - value matches "abc" ; - value > "a""#);
}

#[test]
fn a_deep_document_needs_no_deep_stack() {
    let value = format!(r#"{{"deep":{}{},"a":1}}"#, "[".repeat(200_000), "]".repeat(200_000));
    check(&record(None, Some(value.as_bytes())), "+ value.a = 1 and value.deep[0][0] exists");
}

#[test]
fn errors_name_the_position_and_what_was_expected() {
    for (filter, position, reason) in [
        ("", 1, "or a text in quotes, found the end"),
        ("user.id = 7", 1, "or a text in quotes, found `user.id`"),
        ("name contains x", 1, "or a text in quotes, found `name`"),
        ("value.user", 11, "contains, starts with"),
        ("'é' 'b'", 5, "expected `and`, `or` or the end, found `'b'`"),
        ("key = abc", 7, "expected a number, a text in quotes, true, false or null"),
        ("key < null", 7, "expected a number or a text in quotes"),
        ("key like 'a'", 5, "contains, starts with"),
        ("key starts 'a'", 12, "expected `with`"),
        ("key = \"a", 7, "expected a closing \""),
        ("key = 'a\\d'", 9, "one of the escapes"),
        ("not found", 1, "in quotes"),
        ("vlaue.a exists", 1, "found `vlaue.a`"),
        ("(key exists", 12, "`)`"),
        ("value.= 1", 7, "the name of a field"),
        ("value[-1] = 1", 7, "an index from 0"),
        ("header = 1", 8, "the name of a header"),
        ("offset = 1.5", 10, "an integer"),
        ("timestamp > 'noon'", 13, "milliseconds since 1970"),
        ("key matches '('", 13, "a regular expression"),
        ("key matches '(a{99}){99}'", 13, "size limit"),
        ("\u{1b}[2J=", 1, "found `\\u{1b}[2J=`"),
    ] {
        let error = Filter::parse(filter).unwrap_err();
        assert!(error.position == position && error.reason.contains(reason), "{filter}: {error}");
    }
}

#[test]
fn each_limit_can_be_reached_but_not_exceeded() {
    type FilterOfSize = fn(usize) -> String;
    let limits: [(usize, FilterOfSize); 6] = [
        (FILTER_BYTES_MAX, |n| format!("'{}'", "a".repeat(n - 2))),
        (CONDITIONS_MAX, |n| (0..n).map(|n| format!("value[{n}] = 1")).collect::<Vec<_>>().join(" or ")),
        (DEPTH_MAX, |n| format!("{}'x'{}", "(".repeat(n), ")".repeat(n))),
        (DEPTH_MAX, |n| format!("{}'x'", "not ".repeat(n))),
        (PATH_STEPS_MAX, |n| format!("value{} exists", ".a".repeat(n))),
        (REGEXES_MAX, |n| vec!["key matches 'a'"; n].join(" or ")),
    ];
    for (limit, filter) in limits {
        assert!(!selects(&filter(limit), &record(None, Some(b"[]"))));
        assert!(Filter::parse(&filter(limit + 1)).unwrap_err().reason.contains(&format!("at most {limit} ")));
    }
}

#[test]
fn a_filter_can_be_used_on_other_threads() {
    fn shared(filter: impl Send + Sync + Clone + Into<Filter>) -> Filter {
        filter.into()
    }
    assert!(shared(Filter::parse("key matches 'a'").unwrap()).has_regex());
    assert!(!Filter::parse("key contains 'a'").unwrap().has_regex());
}

/// Returns JSON texts in which the same few names appear as members and as strings, at all depths.
fn documents() -> impl Strategy<Value = String> {
    let name = || prop::sample::select(vec![r#""a""#, r#"",""#, r#"":""#, r#""""#, r#""\u0061""#]);
    let scalar = prop::sample::select(vec!["1", "1.0", "10E-1", "-2", "true", "null"]);
    prop_oneof![scalar, name()].prop_map(str::to_owned).prop_recursive(3, 16, 4, move |inner| {
        let member = (name(), "[ \t\r\n]?", inner.clone());
        let member = member.prop_map(|(name, space, value)| format!("{name}{space}:{space}{value}{space}"));
        prop_oneof![
            3 => prop::collection::vec(member, 0..4).prop_map(|members| format!("{{{}}}", members.join(","))),
            1 => prop::collection::vec(inner, 0..3).prop_map(|elements| format!("[{}]", elements.join(","))),
        ]
    })
}

proptest! {
    /// A document with an escape is always parsed, so its result is the reference.
    #[test]
    fn a_document_is_skipped_only_if_it_cannot_match(document in documents()) {
        let with = |other: &str| record(None, Some(format!("[{document},{other}]").as_bytes()));
        let (plain, escaped) = (with("0"), with(r#""\n""#));
        for path in [".a", ".a.a", r#"[","]"#, r#"[":"]"#, r#"[""]"#, ".a[0]"] {
            for test in ["= 1", "!= 1", "< 0", "= true", "= null", "= 'a'", "> ','", "exists", "contains ','"] {
                let filter = format!("value[0]{path} {test}");
                prop_assert_eq!(selects(&filter, &plain), selects(&filter, &escaped), "{}", filter);
            }
        }
    }

    #[test]
    fn numbers_compare_exactly(a in prop_oneof![any::<i64>(), -200..200i64], step in -2..3i128, shift in 0..25usize) {
        // The same number, with its point moved to the left.
        let digits = format!("{:025}", a.unsigned_abs());
        let (whole, fraction) = digits.split_at(digits.len() - shift);
        let moved = format!("{}{whole}.{fraction}0E+{shift}", if a < 0 { "-" } else { "" });
        let (a, b) = (i128::from(a), i128::from(a) + step);
        let record = record(Some(moved.as_bytes()), Some(format!("[{a}]").as_bytes()));
        for (operator, expected) in [("<", a < b), ("=", a == b), (">", a > b)] {
            prop_assert_eq!(selects(&format!("key {operator} {b}"), &record), expected);
            prop_assert_eq!(selects(&format!("value[0] {operator} {b}"), &record), expected);
        }
    }

    #[test]
    fn an_error_points_into_its_filter(text in r#"(key|value|header|not|or|matches|[ .()\[\]"'\\=<u{}é0e-]){0,12}"#) {
        if let Err(error) = Filter::parse(&text) {
            prop_assert!((1..=text.chars().count() + 1).contains(&error.position));
        }
    }
}
