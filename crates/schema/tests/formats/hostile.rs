//! Input that is made to exhaust the stack, the memory or the time. Each test runs on a thread with
//! the default stack of 2 MiB, and would not end if its limit were missing.

use ailurus_schema::JsonStyle::{Plain, Tagged};
use ailurus_schema::SchemaFormat::{self, Avro, Json, Protobuf};
use ailurus_schema::limits::*;

use crate::calls::{assert_refused, assert_verdict, parse, round_trip, stable, try_parse};
use crate::json::DRAFT_2020;
use crate::protobuf::proto3;

const OPTIONS: &str = "import 'google/protobuf/descriptor.proto'; message O { optional O o = 1; }
    extend google.protobuf.FileOptions { optional O x = 5000; }";

fn nested(levels: usize, [open, inner, close]: [&str; 3]) -> String {
    open.repeat(levels) + inner + &close.repeat(levels)
}

fn joined(count: usize, separator: &str, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(separator)
}

/// Returns a field of Protobuf with a length.
fn delimited(number: u8, value: &[u8]) -> Vec<u8> {
    let mut field = vec![number << 3 | 2];
    prost_reflect::prost::encode_length_delimiter(value.len(), &mut field).expect("a vector grows");
    [field, value.to_vec()].concat()
}

/// Returns a record whose default has `2^levels` values of `leaf`, in a chain of named types.
fn avro_diamonds(levels: usize, leaf: &str, default: &str) -> String {
    let records = joined(levels, ",", |level| {
        let (inner, default) =
            if level + 1 < levels { (format!("R{}", level + 1), "{}") } else { (leaf.into(), default) };
        let [a, b] = ["a", "b"].map(|name| format!(r#"{{"name":"{name}","type":"{inner}","default":{default}}}"#));
        format!(r#"{{"type":"record","name":"R{level}","fields":[{a},{b}]}}"#)
    });
    format!("[{records}]")
}

/// Returns a schema whose definitions each have `template`, with `NEXT` referring to the next one.
fn json_chain(length: usize, template: &str, last: &str) -> String {
    let next = |at: usize| template.replace("NEXT", &format!(r##"{{"$ref":"#/$defs/{}"}}"##, at + 1));
    let definitions = joined(length, ",", |at| format!(r#""{at}":{}"#, next(at)));
    format!(r##"{{{DRAFT_2020},"$ref":"#/$defs/0","$defs":{{{definitions},"{length}":{last}}}}}"##)
}

#[test]
fn sizes_are_limited() {
    let (longest, name) = (" ".repeat(TEXT_BYTES_MAX), "n".repeat(NAME_BYTES_MAX + 1));
    for format in SchemaFormat::EACH {
        assert_refused(try_parse(format, &format!("{longest} "), &[]), "limit of 1048576 bytes");
        assert_refused(try_parse(format, "{}", &[("a", ""); REFERENCES_MAX + 1]), "the limit is 1000");
        assert_refused(try_parse(format, "{}", &[("a", &longest[..]); 8]), "limit of 8388608 bytes");
        assert_refused(try_parse(format, "{}", &[(&name, "")]), "limit of 1024 bytes");
    }
    for format in [Avro, Json] {
        assert_refused(try_parse(format, &"[".repeat(50_000), &[]), "100 levels");
        assert_refused(try_parse(format, &format!("[{}]", "{},".repeat(60_000)), &[]), "500000 values");
    }
}

#[test]
fn avro_names_and_chains_are_bounded() {
    let fixed = |namespace: usize, aliases| {
        let (namespace, aliases) = ("n".repeat(namespace), joined(aliases, ",", |at| format!("\"A{at}\"")));
        try_parse(Avro, &format!(r#"{{"type":"fixed","size":1,"name":"{namespace}.F","aliases":[{aliases}]}}"#), &[])
    };
    assert_refused(fixed(NAME_BYTES_MAX, 0), "limit of 1024 bytes");
    assert_refused(fixed(1000, 17_000), "bytes of full names");
    let record = |level| format!(r#"{{"type":"record","name":"R{level}","fields":[{{"name":"a","type":"#);
    stable(Avro, &(joined(33, "", record) + "\"int\"" + &"}]}".repeat(33)), &[]);
    let [reader, writer] = ["int", "long"].map(|leaf| parse(Avro, &avro_diamonds(500, leaf, "0")));
    assert_verdict(&writer, &reader, "");
    assert_eq!(reader.problems_reading(&writer).len(), 1);
}

#[test]
fn comparisons_have_limits_for_steps_and_reasons() {
    let record = |at| format!(r#"{{"type":"record","name":"n{at}.R","fields":[]}}"#);
    let same_names = parse(Avro, &format!("[{}]", joined(720, ",", record)));
    assert_verdict(&same_names, &same_names, "cannot be compared within");
    let required = parse(Json, &format!(r#"{{"required":[{}]}}"#, joined(50, ",", |at| format!("\"{at}\""))));
    assert_eq!(required.problems_reading(&parse(Json, "{}")).len(), REASONS_MAX);
}

#[test]
fn avro_data_is_bounded() {
    let huge = b"\xfe\xff\xff\xff\xff\xff\xff\xff\x7f";
    assert_refused(parse(Avro, r#"{"type":"array","items":"null"}"#).check(huge), "values for a payload");
    assert_refused(parse(Avro, r#""string""#).decode(huge, Plain), "only 0 remain");
    let diamonds = parse(Avro, &avro_diamonds(60, "null", "null"));
    assert_refused(diamonds.check(&[0]), "values for a payload");
    assert_refused(diamonds.encode("{}", None), "steps for a value");
    let long_defaults = parse(Avro, &avro_diamonds(12, "string", &format!("\"{}\"", "x".repeat(300))));
    assert_refused(long_defaults.encode("{}", None), "bytes for a value");
    let symbols =
        format!(r#"{{"type":"array","items":{{"type":"enum","name":"E","symbols":["{}"]}}}}"#, "S".repeat(1000));
    assert_refused(parse(Avro, &symbols).decode(&[&b"\xa0\x1f"[..], &[0; 2001]].concat(), Plain), "bytes of JSON");
}

#[test]
fn recursive_avro_data_is_bounded() {
    let list = parse(Avro, r#"{"type":"record","name":"L","fields":[{"name":"n","type":["null","L"],"default":{}}]}"#);
    let longest = nested(50, [r#"{"n":"#, "null", "}"]);
    assert_eq!(round_trip(&list, &round_trip(&list, &longest, Tagged), Plain), longest);
    assert_refused(list.check(&[2; 50_000]), "100 levels");
    assert_refused(list.encode("{}", None), "100 levels");
    let twin = |name| format!(r#"{{"type":"record","name":"{name}","fields":[{{"name":"n","type":["A","B"]}}]}}"#);
    let twins = parse(Avro, &format!("[{},{}]", twin("A"), twin("B")));
    assert_refused(twins.encode(&nested(40, [r#"{"n":"#, "1", "}"]), None), "steps for a value");
}

#[test]
fn protobuf_texts_are_bounded() {
    let oneof = joined(LIST_ITEMS_MAX + 1, "", |at| format!("bool f{at} = {};", at + 1));
    let extensions = joined(LIST_ITEMS_MAX + 1, "", |at| format!("optional bool f{at} = {};", at + 1));
    let defaults = joined(LIST_ITEMS_MAX + 1, "", |at| format!("optional E f{at} = {} [default = A];", at + 1));
    for (text, part) in [
        (nested(5000, ["message M {", "", "}"]), "nest"),
        ("message M {}".repeat(DECLARATIONS_MAX + 1), "30000 declarations"),
        (format!("extend {} {{}}", "a . ".repeat(600)), "limit of 1024 bytes"),
        (format!("package a{};", ".a".repeat(PACKAGE_PARTS_MAX)), "101 parts"),
        (format!("{OPTIONS} option (x) = {};", nested(5000, ["{ o ", "{}", "}"])), "levels of its value"),
        (format!("{OPTIONS} option (x){} = {{}};", ".o".repeat(200)), "parts of its name"),
        (format!("message M {{ reserved {}; }}", joined(1001, ",", |at| (at + 1).to_string())), "1000 ranges"),
        ("message M { extensions 1, 2, 3, 4, 5 to 6 [a = 1]; }".to_owned(), "share the options"),
        (format!("message M {{ oneof o {{ {oneof} }} }}"), "a oneof exceeds"),
        (format!("message M {{ extensions 1 to max; }} extend M {{ {extensions} }}"), "1000 extensions"),
        (format!("enum E {{ A = 0; }} message M {{ {defaults} }}"), "1000 defaults"),
    ] {
        assert_refused(try_parse(Protobuf, &text, &[]), part);
    }
    let deepest =
        format!("{OPTIONS} option (x) = {}; {}", nested(24, ["{ o ", "{}", "}"]), nested(31, ["message M {", "", "}"]));
    stable(Protobuf, &deepest, &[]);
    let content = (0..5000).fold(Vec::new(), |inner, _| delimited(1, &inner));
    let escaped: String = content.iter().map(|byte| format!("\\{byte:03o}")).collect();
    let any = "import 'google/protobuf/any.proto';
        extend google.protobuf.FileOptions { optional google.protobuf.Any y = 5001; }";
    parse(Protobuf, &format!("{OPTIONS} {any} option (y) = {{ type_url: 'x/O' value: '{escaped}' }};")).serialized();
}

#[test]
fn protobuf_files_cannot_make_the_library_panic() {
    for (text, part) in [
        ("message E { option map_entry = true; } message M { repeated E e = 1; }", "the entry of a map"),
        ("package google.protobuf; option a = 1; message FileOptions { optional int32 a = 1; }", "standard options"),
        (&format!("{OPTIONS} extend google.protobuf.FileOptions {{ optional bool y = 5000; }}"), "two extensions"),
    ] {
        assert_refused(try_parse(Protobuf, text, &[]), part);
    }
    let descriptor = |bytes: &[u8]| {
        try_parse(Protobuf, &base64::Engine::encode(&base64::engine::general_purpose::STANDARD, bytes), &[])
    };
    assert_refused(
        descriptor(&delimited(4, &(0..500).fold(Vec::new(), |inner, _| delimited(3, &inner)))),
        "100 levels",
    );
    assert_refused(descriptor(&b"\x22\0".repeat(60_000)), "30000 declarations");
    assert_refused(descriptor(&delimited(4, &delimited(1, b"M {} message N"))), "not an identifier");
    assert_refused(descriptor(b"\x50\x07"), "out of range");
    assert_refused(descriptor(&delimited(12, b"proto4")), "the syntax `proto4` is unknown");
}

#[test]
fn diamonds_of_public_imports_are_followed_once() {
    let imports = |at: usize| joined(at.min(2), "", |back| format!("import public 'f{}';", at - 1 - back));
    let files = Vec::from_iter((0..60).map(|at| (format!("f{at}"), format!("{} message T{at} {{}}", imports(at)))));
    let references = Vec::from_iter(files.iter().map(|(name, text)| (name.as_str(), text.as_str())));
    try_parse(Protobuf, "import 'f59'; message M { optional T0 t = 1; }", &references).unwrap();
}

#[test]
fn protobuf_data_is_bounded() {
    let schema = proto3(&format!(
        "import 'google/protobuf/any.proto'; message M {{ M m = 1; google.protobuf.Any a = 2; repeated W w = 3; }}
        message W {{ bool {} = 1; }}",
        "b".repeat(1000)
    ));
    let payload =
        |levels, wrap: &dyn Fn(&[u8]) -> Vec<u8>| [vec![0], (0..levels).fold(Vec::new(), |it, _| wrap(&it))].concat();
    let in_message = |inner: &[u8]| delimited(1, inner);
    let in_any = |inner: &[u8]| delimited(2, &[delimited(1, b"x/M"), delimited(2, inner)].concat());
    for deepest in [payload(DEPTH_MAX - 2, &in_message), payload(WRAPPERS_MAX, &in_any)] {
        let json = schema.decode(&deepest, Plain).unwrap();
        assert_eq!(round_trip(&schema, &json, Plain), json);
    }
    assert_refused(schema.check(&payload(1000, &in_message)), "100 levels");
    assert_refused(schema.decode(&payload(1000, &in_any), Plain), "8 levels of `Any`");
    assert_refused(schema.encode(&nested(9, [r#"{"a":{"@type":"x/M","m":"#, "{}", "}}"]), None), "8 levels of `Any`");
    assert_refused(schema.check(&[&[0][..], &[0x4b; 50_000]].concat()), "8 levels of groups");
    assert_refused(schema.check(b"\0\x0a\xff\xff\xff\xff\xff\xff\xff\xff\x7f"), "only 0 remain");
    assert_refused(schema.decode(&[&[0][..], &b"\x1a\0".repeat(2000)].concat(), Plain), "bytes of JSON");
    assert_refused(schema.decode(&[&[0][..], &b"\x1a\0".repeat(60_000)].concat(), Plain), "500000 values");
}

#[test]
fn json_schemas_are_bounded() {
    let patterns = joined(PATTERNS_MAX + 1, ",", |at| format!(r#""^{at}":true"#));
    let anchors = joined(DYNAMIC_LOOKUPS_MAX + 1, ",", |at| {
        format!(r##"{{"$dynamicAnchor":"a{at}","items":{{"$dynamicRef":"#a{at}"}}}}"##)
    });
    for (text, part) in [
        (r##"{"$ref":"#"}"##.to_owned(), "form a cycle"),
        (json_chain(2, r#"{"anyOf":[true,NEXT]}"#, r##"{"not":{"$ref":"#"}}"##), "form a cycle"),
        (json_chain(100, "NEXT", "true"), "32 levels"),
        (format!(r#"{{"allOf":[{}true]}}"#, "true,".repeat(SUBSCHEMAS_MAX)), "30000 subschemas"),
        (
            format!(r#"{{"properties":{{"{}":{{"allOf":[{}true]}}}}}}"#, "k".repeat(20_000), "true,".repeat(1000)),
            "paths",
        ),
        (format!(r#"{{"const":[{}1]}}"#, "{},".repeat(LITERAL_OBJECTS_MAX + 1)), "literal values"),
        (format!(r#"{{{DRAFT_2020},"allOf":[{anchors}]}}"#), "dynamic anchors"),
        (format!(r#"{{"patternProperties":{{{patterns}}}}}"#), "500 patterns"),
        (format!(r#"{{"pattern":"{}"}}"#, "a".repeat(9000)), "bytes for a pattern"),
        (format!(r#"{{"pattern":"{}"}}"#, nested(120, ["([)]", "a", ")*"])), "levels of groups"),
        (format!(r#"{{"pattern":"a{}"}}"#, "{1}".repeat(200)), "levels of groups"),
        (r#"{"pattern":"((a{100}){100}){100}"}"#.to_owned(), "compiled bytes"),
    ] {
        assert_refused(try_parse(Json, &text, &[]), part);
    }
    parse(Json, &format!(r#"{{"pattern":"{}"}}"#, nested(PATTERN_DEPTH_MAX, ["(a|b", "c", "d)+?"])));
    for draft in [DRAFT_2020, r#""title":"draft 7""#] {
        let deepest = |inner| format!(r#"{{{draft},"items":{}}}"#, nested(DEPTH_MAX - 2, [r#"{"items":"#, inner, "}"]));
        parse(Json, &deepest("{}"));
        assert_refused(try_parse(Json, &deepest(r#"{"type":1}"#), &[]), "items");
    }
}

#[test]
fn chains_and_diamonds_of_json_schemas_are_compared_once() {
    let template = r#"{"properties":{"a":NEXT,"b":NEXT}}"#;
    let [narrow, wide] =
        ["integer", "number"].map(|name| parse(Json, &json_chain(700, template, &format!(r#"{{"type":"{name}"}}"#))));
    assert_verdict(&wide, &narrow, "");
    assert_verdict(&narrow, &wide, "the type `number`");
}

#[test]
fn json_validation_is_bounded() {
    let (recursive, deep) = (r##"{"type":"array","items":{"$ref":"#"}}"##, nested(DEPTH_MAX, ["[", "1", "]"]));
    let check = |schema: &str, json: &str| parse(Json, schema).check(json.as_bytes());
    assert_refused(check(recursive, &"[".repeat(50_000)), "100 levels");
    assert_refused(check(&format!(r#"{{"anyOf":[{recursive},{recursive}]}}"#), &deep), "matches no branch");
    assert_refused(
        check(&format!(r#"{{"allOf":[{0},{0}]}}"#, r##"{"items":{"$ref":"#"}}"##), &deep),
        "steps for the validation",
    );
    for template in [r#"{"oneOf":[NEXT]}"#, r#"{"allOf":[NEXT]}"#, r#"{"not":NEXT}"#] {
        assert_refused(check(&json_chain(14, template, recursive), &deep), "600 nested subschemas");
    }
    let sealed = nested(28, [r#"{"unevaluatedProperties":false,"anyOf":["#, "true", "]}"]);
    assert_refused(check(&format!(r#"{{{DRAFT_2020},"allOf":[{sealed}]}}"#), r#"{"a":1}"#), "at a:");
    let letters = format!("\"{}!\"", "a".repeat(200));
    assert_refused(check(r#"{"pattern":"^(a+)+$"}"#, &letters), "does not match");
    assert_refused(check(r#"{"not":{"pattern":"^(a|a)*\\1(?=b)$"}}"#, &letters), "backtracking steps");
}
