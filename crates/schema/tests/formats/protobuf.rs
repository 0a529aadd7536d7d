//! Protobuf: texts, descriptors, verdicts and data.

use ailurus_schema::JsonStyle::{Plain, Tagged};
use ailurus_schema::Schema;
use ailurus_schema::SchemaFormat::Protobuf;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use crate::calls::{assert_refused, assert_verdict, parse, round_trip, stable, try_parse};

/// Canonical texts with each kind of declaration.
const PROTO2: &str = include_str!("proto2.proto");
const PROTO3: &str = include_str!("proto3.proto");

pub(crate) fn proto3(declarations: &str) -> Schema {
    parse(Protobuf, &format!("syntax = \"proto3\"; {declarations}"))
}

#[test]
fn canonical_texts_are_printed_as_they_are() {
    for text in [PROTO2, PROTO3] {
        assert_eq!(stable(Protobuf, text, &[]).text(), text);
    }
    assert_eq!(
        parse(Protobuf, PROTO3).record_names(),
        ["shop.Order", "shop.Order.Line", "shop.Order.shop", "shop.Line"]
    );
}

#[test]
fn only_the_spelling_does_not_count() {
    let saved = "\u{feff}/* a /* b */\r\nsyntax='proto3'; // \"\r\npackage p;\r\nmessage M{.p.M m=0x1[json_name='m'];}";
    assert_eq!(parse(Protobuf, saved).identity(), proto3("package p; message M { M m = 1; }").identity());
    let explicit_entry = "message M { repeated M.KvEntry kv = 1;
        message KvEntry { option map_entry = true; string key = 1; int32 value = 2; } }";
    assert_eq!(proto3(explicit_entry).identity(), proto3("message M { map<string, int32> kv = 1; }").identity());
    let [first, second] =
        ["int32 a = 1; int32 b = 2;", "int32 b = 2; int32 a = 1;"].map(|it| proto3(&format!("message M {{ {it} }}")));
    assert_ne!(first.identity(), second.identity());
    assert_eq!(first.normalized_text(), second.normalized_text());
}

#[test]
fn the_name_of_a_descriptor_and_its_default_json_names_do_not_count() {
    let schema = proto3("message M { int32 first_name = 1; }");
    let mut file = FileDescriptorProto::decode(&STANDARD.decode(schema.serialized().unwrap()).unwrap()[..]).unwrap();
    assert_eq!((file.name(), file.message_type[0].field[0].json_name()), ("default", "firstName"));
    (file.name, file.message_type[0].field[0].json_name) = (Some("app/m.proto".into()), None);
    assert_eq!(parse(Protobuf, &STANDARD.encode(file.encode_to_vec())).identity(), schema.identity());
    file.syntax = Some("editions".into());
    assert_refused(try_parse(Protobuf, &STANDARD.encode(file.encode_to_vec()), &[]), "edition with the number 0");
}

#[test]
fn imports_are_references_or_built_in() {
    let types = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text \
        money month phone_number postal_address quaternion timeofday";
    let imports: String = types.split(' ').map(|name| format!("import 'google/type/{name}.proto';")).collect();
    let confluent = "import 'confluent/types/decimal.proto'; import 'confluent/type/variant.proto';";
    proto3(&format!("{imports} {confluent} message M {{ confluent.type.Decimal d = 1; google.type.Date e = 2; }}"));

    let own_date = ("google/type/date.proto", "package google.type; message Date { optional string iso = 1; }");
    let references = [own_date, ("b", "import public 'google/type/date.proto';"), ("c", "import public 'b';")];
    let schema = stable(Protobuf, "import 'c'; message M { optional google.type.Date d = 1; }", &references);
    assert_eq!(round_trip(&schema, r#"{"d":{"iso":"x"}}"#, Plain), r#"{"d":{"iso":"x"}}"#);
    assert_refused(try_parse(Protobuf, "import 'a';", &[("a", "import 'b';"), ("b", "import 'a';")]), "imports itself");
    assert_refused(try_parse(Protobuf, "import 'a';", &[("a", "message {")]), "in the reference `a`");
}

#[test]
fn invalid_schemas_are_refused() {
    for (text, part) in [
        ("message M {\n  optional int32 = 1; }", "at line 2 column 18"),
        ("message M {\n  optional N n = 1; }", "name 'N' is not defined at line 2 column 12"),
        ("edition = \"2077\";", "the edition `2077` is unknown"),
        ("import other;", "at line 1 column 8"),
        ("import \"other.proto\";", "the import `other.proto` is neither a reference nor built in"),
        ("enum E {}", "has no values"),
        ("message M { reserved 1 to 5, 5; }", "overlap"),
        ("nonsense", "neither a .proto file nor a descriptor"),
    ] {
        assert_refused(try_parse(Protobuf, text, &[]), part);
    }
}

#[test]
fn verdicts_follow_the_encoding_of_fields() {
    let schema = |fields| parse(Protobuf, &format!("message M {{ {fields} }} message N {{}} enum E {{ A = 0; }}"));
    for (reader, writer, part) in [
        ("optional int64 b = 1;", "optional bool a = 1; optional N n = 2;", ""),
        ("optional E a = 1;", "optional int32 a = 1;", ""),
        ("optional sint32 a = 1;", "optional int32 a = 1;", "At M.a, the reader expects the type `sint32`, but"),
        ("repeated bytes a = 1;", "optional string a = 1;", ""),
        ("optional string a = 1;", "optional bytes a = 1;", "the writer has the type `bytes`"),
        ("optional int32 a = 1;", "repeated int32 a = 1;", "repeated in only one"),
        ("optional M a = 1;", "optional N a = 1;", "the writer has the message `N`"),
        ("map<int64, N> b = 1;", "map<int32, N> a = 1;", ""),
        ("map<string, N> a = 1;", "map<int32, N> a = 1;", "At M.AEntry.key,"),
        ("required int32 a = 1;", "optional int32 a = 1;", "the reader requires the field"),
        ("", "required int32 a = 1;", "lacks this required field"),
        ("", "message Inner {}", "At M.Inner, the reader lacks this message"),
        ("oneof o { N a = 1; N b = 2; }", "optional N a = 1;", ""),
        ("oneof o { N a = 1; N b = 2; }", "optional N a = 1; optional N b = 2;", "the writer can set both"),
        ("oneof o { N a = 1; N b = 2; }", "oneof o { N a = 1; } optional N b = 2;", "the writer can set both"),
        ("oneof o { N a = 1; }", "oneof o { N a = 1; N b = 2; }", "lacks this field of the writer's oneof"),
    ] {
        assert_verdict(&schema(reader), &schema(writer), part);
    }
    assert_verdict(&proto3("package a;"), &proto3("package b;"), "the package `b`");
    assert_verdict(&proto3("message M {}"), &proto3("message M { optional int32 a = 1; }"), "");
}

#[test]
fn extensions_are_compared_like_fields() {
    let extended =
        |kind| parse(Protobuf, &format!("message M {{ extensions 9; }} extend M {{ optional {kind} a = 9; }}"));
    assert_verdict(&extended("int64"), &extended("int32"), "");
    assert_verdict(&extended("string"), &extended("int32"), "At a, the reader expects the type `string`");
    assert_verdict(&parse(Protobuf, "message M { optional string a = 9; }"), &extended("int32"), "At M.a,");
}

#[test]
fn imported_messages_are_compared() {
    let with = |text| try_parse(Protobuf, "import 'n'; message M { optional N n = 1; }", &[("n", text)]).unwrap();
    assert_verdict(
        &with("message N { optional float a = 1; }"),
        &with("message N { optional int32 a = 1; }"),
        "At N.a,",
    );
}

#[test]
fn payloads_begin_with_the_indexes_of_their_message() {
    let schema =
        proto3("package p; message A { int32 a = 1; } message B { map<int32, A> m = 1; message C { bool c = 1; } }");
    for (message, json, payload) in [
        (None, r#"{"a":150}"#, &b"\0\x08\x96\x01"[..]),
        (Some("p.B"), r#"{"m":{}}"#, b"\x02\x02"),
        (Some("B.C"), r#"{"c":true}"#, b"\x04\x02\x02\x08\x01"),
    ] {
        assert_eq!(schema.encode(json, message).unwrap(), payload);
        assert_eq!(schema.decode(payload, Plain).unwrap(), json);
    }
    assert_refused(schema.encode("{}", Some("D")), "no message `D`");
    assert_refused(schema.check(b"\x02\x04"), "index 2 is out of range for 2 messages");
    assert_refused(schema.check(b""), "message indexes");
}

#[test]
fn json_and_bytes_have_a_fixed_order() {
    let schema = proto3(
        "import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
        import 'google/protobuf/timestamp.proto';
        message M { int64 z = 5; google.protobuf.Timestamp at_time = 4; google.protobuf.Any any = 3;
          google.protobuf.Struct s = 2; }
        message N { map<string, bytes> m = 2; bool b = 1; }",
    );
    let json = concat!(
        r#"{"z":"0","atTime":"2024-02-29T12:00:00Z","any":{"@type":"x/N","m":{"a":"AA==","b":"","c":"","d":""},"#,
        r#""b":false},"s":{"a":[1.5],"b":null,"c":{"x":"1","y":"2"},"d":true}}"#
    );
    assert_eq!(round_trip(&schema, json, Tagged), json);
    assert_eq!(round_trip(&schema, r#"{"z":"9007199254740993"}"#, Plain), r#"{"z":9007199254740993}"#);
    assert!((0..5).all(|_| schema.encode(json, None) == schema.encode(json, None)));
    assert_refused(schema.encode(r#"{"other":1}"#, None), "unrecognized field name 'other'");
    assert_refused(schema.decode(b"\0\x1a\x05\x0a\x03x/X", Plain), "lacks the type `x/X`");
}

#[test]
fn payloads_must_match_the_types_of_known_fields() {
    let text = "message M { optional N n = 1; repeated fixed32 f = 2; optional group G = 3 { optional string s = 1; } }
        message N { required int32 id = 1; }";
    let schema = parse(Protobuf, text);
    let with_unknown_fields = b"\0\x1b\x0a\x01x\x1c\x48\x01\x53\x08\x01\x54\x12\x04\x01\0\0\0\x15\x02\0\0\0";
    assert_eq!(schema.decode(with_unknown_fields, Plain).unwrap(), r#"{"f":[1,2],"g":{"s":"x"}}"#);
    for (payload, part) in [
        (&b"\0\x0a\0"[..], "at n: the required field `id` is missing"),
        (b"\0\x08\x01", "at n: the wire type 0"),
        (b"\0\x12\x03abc", "not a list of numbers"),
        (b"\0\x1b\x0a\x01\xff\x1c", "at g.s: a text is not UTF-8"),
        (b"\0\x1b\x24", "wire type 4"),
        (b"\0\x0a\x05", "only 0 remain"),
        (b"\0\0", "not the tag of a field"),
    ] {
        assert_refused(schema.check(payload), part);
    }
    assert_refused(schema.encode(r#"{"n":{}}"#, None), "the required field `id`");
}
