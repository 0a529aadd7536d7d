//! Avro: texts, verdicts and data. `compat/schemas/avro` compares many more verdicts with Java's.

use ailurus_schema::JsonStyle::{Plain, Tagged};
use ailurus_schema::SchemaFormat::Avro;

use crate::calls::{assert_refused, assert_verdict, parse, round_trip, stable, try_parse};

fn record(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#)
}

#[test]
fn the_text_is_canonical() {
    for (given, expected) in [
        (r#"{"type": "string"}"#, r#""string""#),
        (r#"{"avro.java.string":"String","type":"string"}"#, r#"{"type":"string","avro.java.string":"String"}"#),
        (r#"{"logicalType":"new","type":"long","doc":"x"}"#, r#"{"type":"long","logicalType":"new"}"#),
        (
            r#"{"aliases":["a.Old","b.Old"],"z":1,"size":2,"name":"a.Größe","type":"fixed"}"#,
            r#"{"type":"fixed","name":"Größe","namespace":"a","size":2,"z":1,"aliases":["Old","b.Old"]}"#,
        ),
        (
            r#"{"fields":[{"default":7,"order":"ascending","type":["null","db-1.R"],"name":"next"},
                {"name":"e","type":{"default":"A","symbols":["A"],"namespace":"db-1","name":"E","type":"enum"}}],
                "connect.name":"x","name":"db-1.R","type":"record"}"#,
            concat!(
                r#"{"type":"record","name":"R","namespace":"db-1","fields":[{"name":"next","type":["null","R"],"#,
                r#""default":7},{"name":"e","type":{"type":"enum","name":"E","symbols":["A"],"default":"A"}}],"#,
                r#""connect.name":"x"}"#
            ),
        ),
    ] {
        assert_eq!(stable(Avro, given, &[]).text(), expected);
    }
}

#[test]
fn only_the_spelling_does_not_count() {
    let identity = |text: &str| stable(Avro, text, &[]).identity();
    let plain = record(r#"{"name":"a","type":"int","x":{"p":1,"q":"//"},"y":2}"#);
    let saved = "\u{feff}// A record.\r\n{\"fields\": [{\"y\":2, \"x\":{\"q\":\"//\",\"p\":1}, /* \" */\r\n\
        \"type\": {\"type\":\"int\"}, \"name\":\"\\u0061\"}], \"name\":\"R\", \"type\":\"record\"}\r\n";
    assert_eq!(identity(saved), identity(&plain));
    for attribute in [r#""default":1"#, r#""doc":"d""#, r#""aliases":["b"]"#, r#""order":"ignore""#, r#""z":null"#] {
        assert_ne!(identity(&plain.replace(r#""y":2"#, &format!(r#""y":2,{attribute}"#))), identity(&plain));
    }
}

#[test]
fn referenced_types_stay_names() {
    let id = ("s.Id", r#"{"type":"fixed","name":"s.Id","size":1}"#);
    let order = ("s.Order", r#"{"type":"record","name":"s.Order","fields":[{"name":"id","type":"Id"}]}"#);
    let schema = stable(Avro, r#"[ "s.Order", "s.Id" ]"#, &[id, order]);
    assert_eq!(schema.text(), r#"["s.Order","s.Id"]"#);
    assert_eq!(schema.record_names(), ["s.Order", "s.Id"]);
    assert_eq!(round_trip(&schema, r#"{"id":"x"}"#, Tagged), r#"{"s.Order":{"id":"x"}}"#);
    assert_refused(try_parse(Avro, r#""s.Order""#, &[order]), "in the reference `s.Order`: the type `s.Id` is not");
}

#[test]
fn names_are_found_without_a_namespace_and_before_their_definition() {
    let text = r#"{"type":"record","name":"n.R","fields":[{"name":"a","type":"Later"},
        {"name":"b","type":{"type":"fixed","name":"F","namespace":"","size":1}},{"name":"c","type":"F"},
        {"name":"d","type":{"type":"enum","name":"Later","symbols":["X"]}}]}"#;
    let json = r#"{"a":"X","b":"1","c":"2","d":"X"}"#;
    assert_eq!(round_trip(&stable(Avro, text, &[]), json, Plain), json);
}

#[test]
fn invalid_schemas_are_refused() {
    for (text, part) in [
        ("{\n\"type\" 1}", "line 2 column 8"),
        ("/* x", "the comment in line 1 has no end"),
        ("7", "a type must be a name"),
        (r#"["int",["long"]]"#, "a union is a branch"),
        (r#"["int",{"type":"int","logicalType":"date"}]"#, "the branch `int` twice"),
        (r#"{"type":"fixed","name":"a-b","size":1}"#, "`a-b` is not a name"),
        (r#"{"type":"fixed","name":"int","size":1}"#, "primitive"),
        (r#"{"type":"fixed","name":"F","size":-1}"#, "at F: `size` must be"),
        (r#"{"type":"enum","name":"E","symbols":["A","A"]}"#, "declared twice"),
        (r#"{"type":"enum","name":"E","symbols":["A"],"default":"B"}"#, "not a symbol"),
        (&record(r#"{"name":"a"}"#), "at R.a: the attribute `type` is missing"),
        (&record(r#"{"name":"a","type":"int"},{"name":"a","type":"int"}"#), "declared twice"),
        (&record(&format!(r#"{{"name":"a","type":{}}}"#, record(""))), "`R` is defined twice"),
    ] {
        assert_refused(try_parse(Avro, text, &[]), part);
    }
}

#[test]
fn verdicts_follow_the_rules_of_resolution() {
    let [empty, int, long] = ["", r#"{"name":"a","type":"int"}"#, r#"{"name":"a","type":"long"}"#].map(record);
    let list = |item| record(&format!(r#"{{"name":"next","type":["null","R"]}},{{"name":"v","type":"{item}"}}"#));
    let symbols = |rest| format!(r#"{{"type":"enum","name":"E","symbols":{rest}}}"#);
    let fixed = |rest| format!(r#"{{"type":"fixed","size":1,"name":{rest}}}"#);
    for (reader, writer, part) in [
        (&long[..], &int[..], ""),
        (&int, &long, "At a, the reader expects the type `int`, but the writer has the type `long`."),
        (&empty, &int, ""),
        (&int, &empty, "At a, the reader's field has no default"),
        (&record(r#"{"name":"a","type":"int","default":1}"#), &empty, ""),
        (&record(r#"{"name":"b","type":"int","aliases":["a"]}"#), &int, ""),
        (&record(r#"{"name":"v","type":"int","aliases":["next"]}"#), &list("int"), "more than one"),
        (r#""bytes""#, r#"{"type":"string","logicalType":"uuid"}"#, ""),
        (r#"["null","double"]"#, r#"["int","float"]"#, ""),
        (r#"["int"]"#, r#"["int","null"]"#, "no branch for the type `null`"),
        (&list("long"), &list("int"), ""),
        (&list("int"), &list("long"), "At v,"),
        (&symbols(r#"["A"]"#), &symbols(r#"["A","B"]"#), "neither the symbol `B` nor a default"),
        (&symbols(r#"["A"],"default":"A""#), &symbols(r#"["A","B"]"#), ""),
        (&fixed(r#""a.F""#), &fixed(r#""b.F""#), ""),
        (&fixed(r#""a.G","aliases":["b.F"]"#), &fixed(r#""b.F""#), ""),
        (&fixed(r#""a.G","aliases":["F"]"#), &fixed(r#""b.F""#), "the fixed type `a.G`"),
    ] {
        assert_verdict(&parse(Avro, reader), &parse(Avro, writer), part);
    }
}

#[test]
fn values_have_the_binary_encoding() {
    for (schema, json, payload) in [
        (r#""null""#, "null", &b""[..]),
        (r#""boolean""#, "true", b"\x01"),
        (r#""int""#, "-65", b"\x81\x01"),
        (r#""long""#, "-9223372036854775808", b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        (r#""float""#, "0.1", b"\xcd\xcc\xcc\x3d"),
        (r#""double""#, r#""-Infinity""#, b"\0\0\0\0\0\0\xf0\xff"),
        (r#""string""#, r#""é\n""#, b"\x06\xc3\xa9\n"),
        (r#"["bytes"]"#, r#"{"bytes":"ÿ\u0000"}"#, b"\0\x04\xff\0"),
        (r#""bytes""#, r#""raw""#, b"raw"),
        (r#"{"type":"array","items":["null","int"]}"#, r#"[null,{"int":1}]"#, b"\x04\0\x02\x02\0"),
        (r#"{"type":"map","values":"int"}"#, r#"{"b":1,"a":2}"#, b"\x04\x02b\x02\x02a\x04\0"),
    ] {
        let schema = parse(Avro, schema);
        assert_eq!(schema.encode(json, None).unwrap(), payload);
        assert_eq!(schema.decode(payload, Tagged).unwrap(), json);
    }
    let blocks_with_sizes = parse(Avro, r#"{"type":"array","items":"int"}"#).decode(b"\x01\x02\x02\x02\x04\0", Plain);
    assert_eq!(blocks_with_sizes.unwrap(), "[1,2]");
}

#[test]
fn unions_are_tagged_or_bare_and_defaults_are_filled_in() {
    let fields = r#"{"name":"u","type":["null","int","double",{"type":"map","values":"string"}]},
        {"name":"d","type":["null","string"],"default":"second branch"}"#;
    let schema = parse(Avro, &record(fields));
    for (given, tagged) in [
        ("1", r#"{"int":1}"#),
        ("1.5", r#"{"double":1.5}"#),
        (r#"{"double":1}"#, r#"{"double":1.0}"#),
        (r#"{"int":"x"}"#, r#"{"map":{"int":"x"}}"#),
    ] {
        let expected = format!(r#"{{"u":{tagged},"d":{{"string":"second branch"}}}}"#);
        assert_eq!(round_trip(&schema, &format!(r#"{{"u":{given}}}"#), Tagged), expected);
    }
    assert_eq!(round_trip(&schema, r#"{"d":null,"u":{"int":3}}"#, Plain), r#"{"u":3,"d":null}"#);
    assert_refused(schema.encode("{}", None), "at u: the field is missing");
    assert_refused(schema.encode(r#"{"u":null,"x":1}"#, None), "no field `x`");
    assert_refused(schema.encode(r#"{"u":true}"#, None), "at u: the union has no branch for true");
    assert_refused(schema.encode(r#"{"u":{"k":1}}"#, None), "at u.k: expected `string`, but found 1");
}

#[test]
fn bare_unions_keep_their_branch_and_their_number() {
    let events = r#"[{"type":"record","name":"A","fields":[]},{"type":"record","name":"B","fields":[]}]"#;
    for (schema, json) in [
        (events, r#"{"B":{}}"#),
        (r#"["null","string",{"type":"map","values":"string"}]"#, r#"{"map":{"string":"x"}}"#),
        (r#"["null",{"type":"map","values":"string"}]"#, r#"{"k":"x"}"#),
        (r#"["float","double","long"]"#, "0.123456789012"),
        (r#"["float","long"]"#, "123456790"),
        (r#"["float","double","long"]"#, "9007199254740993"),
    ] {
        assert_eq!(round_trip(&parse(Avro, schema), json, Plain), json);
    }
}

#[test]
fn invalid_payloads_are_refused() {
    let schema = parse(Avro, &record(r#"{"name":"a","type":{"type":"array","items":["int","string","boolean"]}}"#));
    for (payload, part) in [
        (&b"\0\0"[..], "1 bytes remain"),
        (b"\x02\0", "at a[0]: the data ends"),
        (b"\x02\x06", "the index 3 is out of range for 3 branches"),
        (b"\x02\0\x80\x80\x80\x80\x10\0", "out of range for an int"),
        (b"\x02\x02\x02\xff\0", "not UTF-8"),
        (b"\x02\x02\x01", "negative"),
        (b"\x02\x04\x02\0", "must be 0 or 1"),
        (&[0xff; 11], "more than 64 bits"),
    ] {
        assert_refused(schema.check(payload), part);
        assert_refused(schema.decode(payload, Plain), part);
    }
}
