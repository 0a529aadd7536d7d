//! Schemas as the tools of the Java world write them. `compat/run schemas-oracles` asks these
//! tools.

use ailurus_schema::JsonStyle::Plain;
use ailurus_schema::SchemaFormat::{Avro, Json, Protobuf};
use ailurus_schema::{CompatibilityPolicy, Schema};

use crate::calls::{References, assert_refused, assert_verdict, parse, round_trip, stable, try_parse};
use crate::protobuf::proto3;

const ADDRESS: &str =
    r#"{"type":"record","name":"Address","namespace":"geo","fields":[{"name":"city","type":"string"}]}"#;

fn order(to: &str, from: &str) -> String {
    let fields = format!(r#"{{"name":"to","type":{to}}},{{"name":"from","type":["null",{from}]}}"#);
    format!(r#"{{"type":"record","name":"Order","namespace":"shop","fields":[{fields}]}}"#)
}

#[test]
fn avro_references_can_be_written_out_and_repeated() {
    let (name, references) = (r#""geo.Address""#, [("geo.Address", ADDRESS)]);
    let resolved = stable(Avro, &order(name, name), &references).resolved().unwrap().unwrap();
    assert_eq!(resolved.text(), order(ADDRESS, name));
    let with_doc = ADDRESS.replace(r#""fields""#, r#""doc":"Where.","fields""#);
    stable(Avro, &order(&with_doc, name), &references);
    stable(Avro, r#"["shop.Order","geo.Address"]"#, &[references[0], ("shop.Order", resolved.text())]);
    let other = order(&ADDRESS.replace("string", "bytes"), name);
    assert_refused(try_parse(Avro, &other, &references), "defined twice, in different ways");
    assert_eq!(stable(Avro, &order(ADDRESS, ADDRESS), &[]).text(), resolved.text());
}

#[test]
fn only_a_valid_default_replaces_a_missing_field() {
    let record = |fields: &str| parse(Avro, &format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#));
    for (kind, valid, invalid) in [
        (r#""string""#, r#""""#, "null"),
        (r#""int""#, "-1", "2147483648"),
        (r#""double""#, r#""NaN""#, r#""many""#),
        (r#"["null","long"]"#, "1", r#"{"long":1}"#),
        (r#"{"type":"array","items":"boolean"}"#, "[true]", r#"["true"]"#),
        (r#"{"type":"enum","name":"E","symbols":["A"]}"#, r#""A""#, r#""B""#),
        (ADDRESS, r#"{"city":"","other":1}"#, "{}"),
    ] {
        let [valid, invalid] =
            [valid, invalid].map(|it| record(&format!(r#"{{"name":"a","type":{kind},"default":{it}}}"#)));
        assert_verdict(&valid, &record(""), "");
        assert_verdict(&invalid, &record(""), "is not a value of its type");
        assert_verdict(&invalid, &valid, "");
    }
}

/// Parses a file whose text is kept, and checks that its text and its descriptor are accepted
/// again.
fn kept(text: &str, references: References<'_>) -> Schema {
    let parse = |text: &str| try_parse(Protobuf, text, references).unwrap_or_else(|error| panic!("{error}: {text}"));
    let schema = parse(text);
    assert_eq!(parse(schema.text()).text(), schema.text());
    let words = |text: &str| text.split_whitespace().collect::<String>();
    assert_eq!(words(schema.text()), words(text));
    let described = parse(&schema.serialized().expect("Protobuf has descriptors"));
    assert_eq!(parse(described.text()).text(), described.text());
    assert_verdict(&described, &schema, "");
    schema
}

#[test]
fn protobuf_options_need_no_declaration() {
    let connect = r#"syntax = "proto3";

message Value {
  int32 shelf = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }];
}
"#;
    assert_eq!(kept(&connect.replace('\n', " "), &[]).text(), connect);
    let validated = r#"syntax = "proto3"; import "buf/validate/validate.proto"; option (a).b = [1, -2];
        message M { option (buf.validate.message).cel = { id: "a", expression: "this.n > " "0" };
          uint32 n = 1 [(buf.validate.field).uint32.lte = 150, feature_of_next_year = A.B]; .M m = 2; }"#;
    assert_eq!(round_trip(&kept(validated, &[]), "{}", Plain), r#"{"n":0}"#);
    let unresolved = validated.replace(".M m", "buf.Rule m");
    assert_refused(try_parse(Protobuf, &unresolved, &[]), "`buf/validate/validate.proto` is neither a reference");
}

#[test]
fn protobuf_that_protoc_compiles_is_accepted() {
    let similar = kept("syntax = 'proto3'; message Row { string userid = 2; string user_id = 1; }", &[]);
    assert_eq!(round_trip(&similar, r#"{"user_id":"a","userid":"b"}"#, Plain), r#"{"userid":"b","userId":"a"}"#);
    let same = kept("message Row { optional string foo_bar = 1; optional string fooBar = 2; }", &[]);
    assert_eq!(same.decode(b"\0\x0a\x01a\x12\x01b", Plain).unwrap(), r#"{"fooBar":"a","fooBar_2":"b"}"#);
    stable(Protobuf, "message Row { extensions 1000 [verification = UNVERIFIED]; }", &[]);
    let set = "message Row { option message_set_wire_format = true; extensions 4 to max; }";
    stable(Protobuf, set, &[]);
    kept(&format!("{} extend Row {{ optional Row a = 1000000000; }}", set.replace("max", "2000000000")), &[]);
    assert!(stable(Protobuf, "message Row { optional double a = 1 [default = -0]; }", &[]).text().contains("= -0"));
    kept("edition = '2023'; import 'google/protobuf/java_features.proto'; message Row {}", &[]);
    let go = "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FeatureSet { optional Go go = 1002; }";
    stable(Protobuf, &format!("{go} message Go {{}}"), &[]);
    stable(Protobuf, "import '../a.proto'; message M { optional A a = 1; }", &[("../a.proto", "message A {}")]);
}

#[test]
fn editions_have_the_data_of_their_features() {
    let text = r#"edition = "2024"; option features.field_presence = IMPLICIT;
        export message M { reserved old, older; int32 a = 1; int32 b = 2 [features.field_presence = EXPLICIT];
          int32 c = 3 [features = { field_presence: LEGACY_REQUIRED }]; M d = 4 [features.message_encoding = DELIMITED];
          repeated int32 e = 5 [features.repeated_field_encoding = EXPANDED]; repeated int32 f = 6;
          map<string, M> g = 7; }"#;
    let schema = kept(text, &[]);
    assert_eq!(round_trip(&schema, r#"{"c":0}"#, Plain), r#"{"a":0,"c":0,"e":[],"f":[],"g":{}}"#);
    let payload = schema.encode(r#"{"a":0,"b":0,"c":1,"d":{"c":1},"e":[1],"f":[1]}"#, None).unwrap();
    assert_eq!(payload, b"\0\x10\0\x18\x01\x23\x18\x01\x24\x28\x01\x32\x01\x01");
    assert_refused(schema.encode("{}", None), "the required field `c`");
    let user = stable(Protobuf, "import 'm'; message N { optional M m = 1; }", &[("m", text)]);
    assert_refused(user.encode(r#"{"m":{}}"#, None), "the required field `c`");
    assert_verdict(
        &kept("edition = '2023'; message M { int32 a = 1; }", &[]),
        &proto3("message M { int32 a = 1; }"),
        "",
    );
}

#[test]
fn stored_names_are_found_by_protoc() {
    let schema = proto3(
        "package shop; import 'google/protobuf/descriptor.proto';
        extend google.protobuf.FieldOptions { string tag = 50002; }
        message Order { option (Order.owner) = 'sales'; extend google.protobuf.MessageOptions { string owner = 50001; }
          string tag = 1 [(shop.tag) = 'x']; }
        message Line { string id = 1 [(shop.tag) = 'x']; }
        service S { rpc Order(.shop.Order) returns (.shop.Line); }",
    );
    for line in
        ["option (shop.Order.owner)", "tag = 1 [(shop.tag)", "id = 1 [(tag)", "rpc Order(shop.Order) returns (Line)"]
    {
        assert!(schema.text().contains(line), "{line} in {}", schema.text());
    }
}

#[test]
fn json_schemas_may_have_the_faults_that_everit_overlooks() {
    for (text, valid, invalid) in [
        (r#"{"$schema":"http://json-schema.org/draft-04/schema#","type":"object","required":[]}"#, "{}", "1"),
        (r#"{"required":["id","id"],"examples":"x"}"#, r#"{"id":1}"#, "{}"),
        (r#"{"properties":{"a":{"type":"string","required":true,"minLength":-1}}}"#, "{}", r#"{"a":1}"#),
        (
            r##"{"$ref":"#/definitions/a","definitions":{"a":{"enum":[1,1]},"b":{"$ref":"gone.json","type":"any"}}}"##,
            "1",
            "2",
        ),
        (r#"{"pattern":"(?i)^[\\w-.&&[^b]]$"}"#, r#""A""#, r#""B""#),
        (r##"{"id":"#id1","type":"object","properties":{"a":{"$ref":"#id1"}}}"##, r#"{"a":{}}"#, r#"{"a":1}"#),
        (r##"{"items":{"$ref":"#/$defs/a"},"definitions":{"a":{"type":"null"}}}"##, "[null]", "[1]"),
        (r#"{"allOf":[],"items":{"anyOf":[]}}"#, "[]", "[1]"),
        (r#"{"pattern":"^\\p{Alnum}+[\\p{Punct}\\h]$"}"#, r#""a1!""#, r#""é!""#),
        (r#"{"pattern":"\\A\\Q1.5\\E\\p{IsLatin}*+(?>x)\\z"}"#, r#""1.5éx""#, r#""125x""#),
    ] {
        let schema = stable(Json, text, &[]);
        assert_eq!(
            (schema.check(valid.as_bytes()), schema.check(invalid.as_bytes()).is_err()),
            (Ok(()), true),
            "{text}"
        );
    }
    assert_refused(try_parse(Json, r#"{"type":"object","required":true,"examples":1}"#, &[]), "required");
}

#[test]
fn the_lenient_policy_lets_open_objects_gain_properties() {
    let object =
        |rest: &str| parse(Json, &format!(r#"{{"type":"object","properties":{{"id":{{"type":"integer"}}{rest}}}"#));
    let (before, added) = (object("}"), r#","note":{"type":"string"}}"#);
    let is_lenient =
        |reader: &Schema, writer| reader.problems_reading_by(writer, CompatibilityPolicy::Lenient).is_empty();
    assert_verdict(&object(added), &before, "the writer's open object");
    assert!(is_lenient(&object(added), &before) && is_lenient(&object(r#"},"additionalProperties":false"#), &before));
    assert!(!is_lenient(&object(&format!(r#"{added},"required":["note"]"#)), &before));
    let with_integers = object(r#"},"additionalProperties":{"type":"integer"}"#);
    assert!(!is_lenient(&object(added), &with_integers));
    let with_text = object(added);
    assert!(!is_lenient(&object(&added.replace("string", "number")), &with_text));
}

#[test]
fn the_lenient_policy_allows_what_confluent_allows() {
    let closed = r#""additionalProperties":false"#;
    let required = r#""properties":{"a":{"type":"string","default":""}},"required":["a"]"#;
    let (both, integers) = (format!("{closed},{required}"), r#""additionalProperties":{"type":"integer"}"#);
    for (reader, writer, is_allowed) in [
        (closed, both.as_str(), true),
        (&both, closed, true),
        (required, r#""properties":{}"#, true),
        (required, r#""properties":{"a":{"type":"string"}}"#, true),
        (closed, integers, true),
        (&both.replace("default", "title"), closed, false),
        (required, r#""properties":{"a":{"type":"integer"}}"#, false),
        (integers, &both, false),
    ] {
        for around in ["@", r#"{"oneOf":[{"type":"null"},@]}"#, r#"{"anyOf":[{"type":"null"},@]}"#] {
            let [reader, writer] =
                [reader, writer].map(|it| parse(Json, &around.replace('@', &format!(r#"{{"type":"object",{it}}}"#))));
            let problems = reader.problems_reading_by(&writer, CompatibilityPolicy::Lenient);
            assert_eq!(problems.is_empty(), is_allowed, "{} reads {}: {problems:?}", reader.text(), writer.text());
            assert!(!reader.problems_reading(&writer).is_empty());
        }
    }
}

#[test]
fn protobuf_files_may_be_empty() {
    for text in ["// No types.", "//empty\n", "\u{feff}", "", " \n"] {
        assert_eq!(stable(Protobuf, text, &[]).text(), "syntax = \"proto2\";\n");
        stable(Protobuf, "import 'a'; message M {}", &[("a", text)]);
    }
}

#[test]
fn packages_have_as_many_parts_as_in_protoc() {
    proto3(&format!("package a{}; message M {{ M m = 1; }}", ".a".repeat(100)));
}

#[test]
fn enums_of_proto3_may_begin_with_any_number() {
    let late = kept("syntax = 'proto3'; message M { enum E { A = 1; B = 0; } E e = 1; int32 n = 2; }", &[]);
    assert_eq!(round_trip(&late, "{}", Plain), r#"{"e":"B","n":0}"#);
    let without = kept("syntax = 'proto3'; enum E { A = 1; } message M { E e = 1; optional int32 n = 2; }", &[]);
    assert_eq!(round_trip(&without, "{}", Plain), "{}");
    for schema in [late, without] {
        assert_eq!(schema.encode(r#"{"e":"A"}"#, None).unwrap(), b"\0\x08\x01");
        assert_eq!(round_trip(&schema, r#"{"e":7,"n":1}"#, Plain), r#"{"e":7,"n":1}"#);
    }
}

#[test]
fn a_descriptor_gets_the_naming_style_that_its_names_need() {
    let option = "option features.enforce_naming_style = STYLE_LEGACY;";
    let of_protoc = "CgFhIh0KA3JvdxIWCgZ1c2VySWQYASABKAVSBnVzZXJJZEIDkgMAYghlZGl0aW9uc3DpBw==";
    assert!(parse(Protobuf, of_protoc).text().contains(option));
    let has_option = |body: &str| {
        let descriptor = parse(Protobuf, &format!("edition = '2024'; {option} {body}")).serialized().unwrap();
        parse(Protobuf, &descriptor).text().contains(option)
    };
    for body in [
        "package a.B;",
        "message M { message A_B {} }",
        "message M { int32 a_1 = 1; }",
        "message M { oneof O { int32 a = 1; } }",
        "message M { extensions 1; } extend M { int32 a_ = 1; }",
        "enum E { a = 0; }",
        "message M {} service S { rpc get(M) returns (M); }",
    ] {
        assert!(has_option(body), "{body}");
    }
    assert!(!has_option("package a.v1; message M { map<int32, M> a1_b = 1; } enum E { A_B = 0; }"));
}
