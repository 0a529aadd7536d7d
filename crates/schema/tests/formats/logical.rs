//! Logical types in both notations, and the formats that need no schema.

use ailurus_schema::JsonStyle::{Plain, Readable, Tagged};
use ailurus_schema::SchemaFormat::{Avro, Json};
use ailurus_schema::{PlainFormat, Schema, ValueNotation};
use proptest::prelude::*;

use crate::calls::{assert_refused, parse, round_trip, stable};
use crate::protobuf::proto3;

const PRICE: &str = r#""type":"bytes","logicalType":"decimal","precision":18,"scale":2"#;

/// Returns a record whose one field `v` has the type with these attributes.
fn avro(attributes: &str) -> Schema {
    parse(Avro, &format!(r#"{{"type":"record","name":"R","fields":[{{"name":"v","type":{{{attributes}}}}}]}}"#))
}

fn field(json: &str) -> String {
    format!(r#"{{"v":{json}}}"#)
}

/// Checks that a value is written from each of its three spellings, and shown in both notations.
#[track_caller]
fn assert_notations(schema: &Schema, [typed, readable, standard]: [&str; 3]) {
    for given in [typed, readable, standard].map(field) {
        assert_eq!(round_trip(schema, &given, Readable), field(readable), "{given}");
        assert_eq!(round_trip(schema, &given, Plain), field(standard), "{given}");
    }
}

#[test]
fn avro_has_both_notations() {
    let logical = |kind: &str, name: &str| format!(r#""type":"{kind}","logicalType":"{name}""#);
    let fixed = |size: usize, rest: &str| format!(r#""type":"fixed","name":"F","size":{size},"logicalType":{rest}"#);
    let connect = |kind: &str, name: &str| format!(r#""type":"{kind}","connect.name":"{name}""#);
    let scaled = r#""type":"record","name":"D","connect.name":"io.debezium.data.VariableScaleDecimal",
        "fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]"#;
    let (upper, lower) = (r#""41424344-4546-4748-E94A-4B4C4D4E4F50""#, r#""41424344-4546-4748-e94a-4b4c4d4e4f50""#);
    for (attributes, spellings) in [
        (PRICE.to_owned(), [r#""12.34""#, "12.34", r#""\u0004Ò""#]),
        (PRICE.to_owned(), ["2.0299e2", "202.99", r#""OK""#]),
        (PRICE.to_owned(), ["-1", "-1.00", "\"\u{9c}\""]),
        (PRICE.to_owned(), ["125.940", "125.94", r#""\u0031\u0032""#]),
        (PRICE.to_owned(), [r#""9999999999999999.99""#, "9999999999999999.99", "\"\\rà¶³§cÿÿ\""]),
        (fixed(3, r#""decimal","precision":5,"scale":1"#), [r#""-0.1""#, "-0.1", r#""ÿÿÿ""#]),
        (logical("bytes", "big-decimal"), [r#""0.065""#, "0.065", r#""\u0002A\u0006""#]),
        (scaled.to_owned(), [r#""6.5""#, "6.5", r#"{"scale":1,"value":"A"}"#]),
        (logical("int", "date"), [r#""+009999-12-31""#, r#""9999-12-31""#, "2932896"]),
        (logical("int", "time-millis"), [r#""00:01""#, r#""00:01:00.000""#, "60000"]),
        (logical("long", "time-micros"), [r#""00:00:01.5""#, r#""00:00:01.500000""#, "1500000"]),
        (
            logical("long", "timestamp-millis"),
            [r#""1970-01-01 00:59:59.999+01:00""#, r#""1969-12-31T23:59:59.999Z""#, "-1"],
        ),
        (
            logical("long", "timestamp-nanos"),
            [r#""1970-01-02""#, r#""1970-01-02T00:00:00.000000000Z""#, "86400000000000"],
        ),
        (
            logical("long", "local-timestamp-micros"),
            [r#""1970-01-01T00:00:01""#, r#""1970-01-01T00:00:01.000000""#, "1000000"],
        ),
        (logical("long", "timestamp-millis"), ["9223372036854775807"; 3]),
        (fixed(16, r#""uuid""#), [upper, lower, r#""ABCDEFGHéJKLMNOP""#]),
        (
            fixed(12, r#""duration""#),
            [
                r#""1y 2d 65ms""#,
                r#""P12M2DT0.065S""#,
                r#""\f\u0000\u0000\u0000\u0002\u0000\u0000\u0000A\u0000\u0000\u0000""#,
            ],
        ),
        (connect("int", "io.debezium.time.Date"), [r#""1970-01-02""#, r#""1970-01-02""#, "1"]),
        (connect("long", "io.debezium.time.MicroTime"), ["-5"; 3]),
        (connect("long", "io.debezium.time.MicroDuration"), [r#""90s""#, r#""PT1M30S""#, "90000000"]),
        // The specification says to ignore an annotation that does not fit.
        (logical("long", "date"), ["1"; 3]),
        (r#""type":"bytes","logicalType":"decimal","precision":1,"scale":2"#.to_owned(), [r#""12.34""#; 3]),
    ] {
        assert_notations(&avro(&attributes), spellings);
    }
}

#[test]
fn values_that_a_logical_type_does_not_allow_are_refused() {
    for (attributes, value, part) in [
        (PRICE, "12.345", "more decimal places than the scale 2"),
        (PRICE, "1e16", "19 digits with the scale 2, but 18 are allowed"),
        (PRICE, r#""1e2000000000""#, "are allowed"),
        (PRICE, r#""1,234,567.89""#, "expected a decimal such as 12.34"),
        (PRICE, r#""""#, "expected a decimal"),
        (PRICE, r#""\u0001\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0000""#, "18 are allowed"),
        (PRICE, r#""12,34""#, "expected a decimal"),
        (PRICE, r#""£9.99""#, "expected a decimal"),
        (PRICE, r#""1,50""#, "or bytes in Avro's JSON encoding"),
        (PRICE, r#""$5""#, "or bytes in Avro's JSON encoding"),
        (r#""type":"fixed","name":"F","size":16,"logicalType":"uuid""#, r#""not-a-uuid-12345""#, "or bytes"),
        (r#""type":"fixed","name":"F","size":12,"logicalType":"duration""#, r#""PT0.0000001S""#, "not a duration"),
        (r#""type":"long","logicalType":"timestamp-millis""#, r#""2016-12-31T23:59:60Z""#, "not a time"),
        (r#""type":"int","logicalType":"date""#, r#""2026-02-30""#, "not a date"),
        (r#""type":"int","logicalType":"date""#, r#""2026-01-31T12:00""#, "not a date"),
        (r#""type":"int","logicalType":"time-millis""#, "86400000", "from 0 to 86399999"),
        (r#""type":"int","logicalType":"time-millis""#, r#""12:00:00.0001""#, "more decimal places"),
        (r#""type":"long","logicalType":"local-timestamp-millis""#, r#""2026-01-31T12:00Z""#, "without a zone"),
        (r#""type":"long","logicalType":"timestamp-nanos""#, r#""2300-01-01""#, "out of range"),
        (r#""type":"string","logicalType":"uuid""#, r#""order-17""#, "not a UUID"),
    ] {
        assert_refused(avro(attributes).encode(&field(value), None), part);
    }
}

#[test]
fn a_string_in_both_notations_needs_the_name_of_one() {
    let (schema, twelve) = (avro(PRICE), field(r#""12""#));
    assert_refused(schema.encode(&twelve, None), "or bytes in Avro's JSON encoding");
    assert_refused(schema.encode_from(&field(r#""N/A""#), None, Some(ValueNotation::Readable)), "expected a decimal");
    for (notation, meant) in [
        (ValueNotation::Readable, "12.00"),
        (ValueNotation::Standard, "125.94"),
        (ValueNotation::MostlyStandard, "125.94"),
    ] {
        let payload = schema.encode_from(&twelve, None, Some(notation)).unwrap();
        assert_eq!(schema.decode(&payload, Readable).unwrap(), field(meant));
    }
    assert_refused(schema.encode_from(&field("12"), None, Some(ValueNotation::Standard)), "a string of bytes");
    for amount in [r#""12.5""#, r#""-1.5""#, r#""25000""#].map(field) {
        assert_refused(schema.encode_from(&amount, None, Some(ValueNotation::MostlyStandard)), "without quotes");
    }
}

#[test]
fn unions_and_defaults_have_logical_types() {
    let (date, uuid) = (r#"{"type":"int","logicalType":"date"}"#, r#"{"type":"string","logicalType":"uuid"}"#);
    let fields = format!(
        r#"{{"name":"a","type":["null",{{{PRICE}}}]}},{{"name":"b","type":["string",{date}]}},
        {{"name":"c","type":{uuid},"default":""}}"#
    );
    let schema = parse(Avro, &format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#));
    let shown = round_trip(&schema, r#"{"a":0.5,"b":{"int":"1970-01-02"}}"#, Readable);
    assert_eq!(shown, r#"{"a":0.50,"b":{"int":"1970-01-02"},"c":""}"#);
    let shown = round_trip(&schema, r#"{"a":{"bytes":"0.65"},"b":"1970-01-02"}"#, Tagged);
    assert_eq!(shown, r#"{"a":{"bytes":"A"},"b":{"string":"1970-01-02"},"c":""}"#);
    assert!(round_trip(&schema, r#"{"a":{"bytes":"2"},"b":""}"#, Readable).starts_with(r#"{"a":0.50,"#));
    let either = parse(Avro, &format!(r#"[{{{PRICE}}},"double"]"#));
    assert_eq!(round_trip(&either, "9999999999999999.99", Readable), r#"{"bytes":9999999999999999.99}"#);
    assert_eq!(round_trip(&either, "1.5", Tagged), r#"{"double":1.5}"#);
}

#[test]
fn a_large_scale_makes_no_large_result() {
    let decimal = r#""title":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"999"}"#;
    let schema = parse(Json, &format!(r#"{{"items":{{"type":"string",{decimal}}}}}"#));
    assert_eq!(schema.decode(br#"["AQ=="]"#, Readable).unwrap(), "[1e-999]");
    assert_refused(schema.encode(r#"["1000"]"#, None), "could be an amount, or base64");
    let ones = format!("[{}1]", "1,".repeat(5000));
    assert_refused(schema.encode(&ones, None), "bytes for a value of this size");
    let repeated = format!("repeated {}", CONNECT_PRICE.replace("\"4\"", "\"1000\"").replace("\"2\"", "\"999\""));
    assert_refused(protobuf(&repeated).encode(&field(&ones), None), "bytes for a value of this size");
}

proptest! {
    #[test]
    fn each_notation_of_a_decimal_is_read_back(bytes in "[0-9.,$e+-]{1,7}|[ -~]{1,7}") {
        let (schema, payload) = (avro(PRICE), [&[2 * bytes.len() as u8], bytes.as_bytes()].concat());
        for style in [Tagged, Plain, Readable] {
            prop_assert_eq!(&schema.encode(&schema.decode(&payload, style).unwrap(), None).unwrap(), &payload);
        }
    }
}

fn protobuf(declaration: &str) -> Schema {
    let files = "confluent/type/decimal google/type/decimal google/type/money google/type/date google/type/timeofday \
        google/type/datetime google/protobuf/timestamp google/protobuf/duration";
    let imports: String = files.split(' ').map(|file| format!("import '{file}.proto';")).collect();
    proto3(&format!("{imports} message M {{ {declaration}; }}"))
}

const CONNECT_PRICE: &str = r#"confluent.type.Decimal v = 1 [(confluent.field_meta) = {
    params: [{ key: "precision", value: "4" }, { key: "scale", value: "2" }] }]"#;

#[test]
fn protobuf_has_both_notations() {
    let noon = r#"{"year":2026,"month":1,"day":31,"hours":12,"minutes":0,"seconds":0,"nanos":0,"utcOffset":"3600s"}"#;
    let money = [r#"{"currencyCode":"EUR","amount":"-1.50"}"#, r#"{"currencyCode":"EUR","amount":-1.5}"#];
    for (declaration, spellings) in [
        (CONNECT_PRICE, [r#""12.3""#, "12.30", r#"{"value":"BM4=","precision":4,"scale":2}"#]),
        ("repeated google.type.Decimal v = 1", [r#"[".5"]"#, "[0.5]", r#"[{"value":"0.5"}]"#]),
        ("google.type.Money v = 1", [money[0], money[1], r#"{"currencyCode":"EUR","units":-1,"nanos":-500000000}"#]),
        (
            "map<string, google.type.Date> v = 1",
            [r#"{"k":"2026-01-31"}"#, r#"{"k":"2026-01-31"}"#, r#"{"k":{"year":2026,"month":1,"day":31}}"#],
        ),
        ("google.type.Date v = 1", [r#"{"year":0,"month":2,"day":29}"#; 3]),
        (
            "google.type.TimeOfDay v = 1",
            [r#""09:30""#, r#""09:30:00""#, r#"{"hours":9,"minutes":30,"seconds":0,"nanos":0}"#],
        ),
        ("google.type.DateTime v = 1", [r#""2026-01-31 12:00+01""#, r#""2026-01-31T12:00:00+01:00""#, noon]),
        (
            "google.protobuf.Timestamp v = 1",
            [r#""2026-01-31""#, r#""2026-01-31T00:00:00Z""#, r#""2026-01-31T00:00:00Z""#],
        ),
        ("google.protobuf.Duration v = 1", [r#""15m""#, r#""900s""#, r#""900s""#]),
    ] {
        assert_notations(&protobuf(declaration), spellings);
    }
    for (declaration, value, part) in [
        (CONNECT_PRICE, "123.45", "at v: 123.45 has 5 digits"),
        ("google.type.Date v = 1", r#"{"year":2026,"month":13,"day":1}"#, "does not exist"),
        ("google.type.TimeOfDay v = 1", r#"{"hours":25}"#, "does not exist"),
        ("google.type.Money v = 1", r#"{"units":1,"nanos":-1}"#, "the sign of the units"),
        ("google.type.Decimal v = 1", r#"{"value":"1,5"}"#, "not a decimal"),
    ] {
        assert_refused(protobuf(declaration).encode(&field(value), None), part);
    }
}

#[test]
fn json_of_kafka_connect_has_both_notations() {
    let decimal = r#""title":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}"#;
    let date = r#"{"oneOf":[{"type":"null"},{"type":"integer","title":"org.apache.kafka.connect.data.Date"}]}"#;
    for (property, spellings) in [
        (format!(r#"{{"type":"string",{decimal}}}"#), [r#""12.34""#, "12.34", r#""BNI=""#]),
        (format!(r#"{{"type":"number",{decimal}}}"#), [r#""12.3""#, "12.30", "12.30"]),
        (format!(r#"{{"type":["null","number"],{decimal}}}"#), [r#""12.3""#, "12.30", "12.30"]),
        (
            format!(r#"{{"additionalProperties":{{"type":"string",{decimal}}}}}"#),
            [r#"{"k":"12.34"}"#, r#"{"k":12.34}"#, r#"{"k":"BNI="}"#],
        ),
        (date.replace("oneOf", "anyOf"), [r#""1970-01-02""#, r#""1970-01-02""#, "1"]),
        (date.to_owned(), [r#""1970-01-02""#, r#""1970-01-02""#, "1"]),
    ] {
        assert_notations(&parse(Json, &format!(r#"{{"properties":{}}}"#, field(&property))), spellings);
    }
    let schema = parse(Json, &format!(r#"{{"type":"string",{decimal}}}"#));
    let standard = |json: &str| schema.encode_from(json, None, Some(ValueNotation::Standard));
    assert_eq!(standard(r#""1000""#).unwrap(), br#""1000""#);
    assert_refused(standard(r#""12.34""#), "in base64");
}

#[test]
fn types_of_kafka_connect_are_found_behind_references() {
    let title = r#""title":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}"#;
    let price = format!(r#"{{"type":"string",{title}}}"#);
    let schema = |property: &str| {
        let definitions = format!(r#"{{"price":{price},"none":{{"type":"null"}},"number":{{"type":"number"}}}}"#);
        let text =
            format!(r##"{{"properties":{{"v":{property},"next":{{"$ref":"#"}}}},"definitions":{definitions}}}"##);
        stable(Json, &text, &[("price.json", &price)])
    };
    for property in [
        r##"{"$ref":"#/definitions/price"}"##,
        r#"{"$ref":"price.json"}"#,
        r#"{"allOf":[{"$ref":"price.json"}]}"#,
        r##"{"oneOf":[{"$ref":"#/definitions/none"},{"$ref":"#/$defs/price"}]}"##,
    ] {
        let schema = schema(property);
        assert_notations(&schema, [r#""12.34""#, "12.34", r#""BNI=""#]);
        assert_eq!(round_trip(&schema, r#"{"next":{"next":{"v":12.34}}}"#, Plain), r#"{"next":{"next":{"v":"BNI="}}}"#);
        assert_refused(schema.encode(r#"{"next":{"v":"1.234"}}"#, None), "decimal places");
    }
    let numeric = schema(&format!(r##"{{"$ref":"#/definitions/number",{title}}}"##));
    assert_notations(&numeric, [r#""12.3""#, "12.30", "12.30"]);
}

#[test]
fn plain_formats_are_decoded() {
    let envelope = br#"{"schema":{"type":"struct","fields":[{"field":"v","type":"bytes",
        "name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}]},"payload":{"v":"BNI=","n":1.0}}"#;
    let pairs = br#"{"schema":{"type":"map","keys":{"type":"int32"},
        "values":{"type":"int32","name":"org.apache.kafka.connect.data.Date"}},"payload":[[1,1]]}"#;
    assert_eq!(PlainFormat::Connect.standard(pairs).unwrap(), "[[1,1]]");
    let packed = b"\x83\xa1a\x93\xc0\xc3\xcf\xff\xff\xff\xff\xff\xff\xff\xff\x01\xc4\x01\xff\xa1t\xd6\xff\0\0\0\x01";
    for (format, bytes, json) in [
        (PlainFormat::Short, &b"\xff\xfe"[..], "-2"),
        (PlainFormat::Int, b"\0\0\x01\0", "256"),
        (PlainFormat::Long, b"\x7f\xff\xff\xff\xff\xff\xff\xff", "9223372036854775807"),
        (PlainFormat::Float, b"\x3d\xcc\xcc\xcd", "0.1"),
        (PlainFormat::Double, b"\xff\xf0\0\0\0\0\0\0", r#""-Infinity""#),
        (
            PlainFormat::MessagePack,
            packed,
            r#"{"a":[null,true,18446744073709551615],"1":"/w==","t":"1970-01-01T00:00:01.000Z"}"#,
        ),
        (PlainFormat::Connect, pairs, r#"[[1,"1970-01-02"]]"#),
        (PlainFormat::Connect, envelope, r#"{"v":12.34,"n":1.0}"#),
    ] {
        assert_eq!(format.decode(bytes).unwrap(), json);
    }
    for (format, bytes, part) in [
        (PlainFormat::Long, &b"1234"[..], "expected 8 bytes, but found 4"),
        (PlainFormat::MessagePack, b"\x01\x02", "1 bytes remain"),
        (PlainFormat::MessagePack, b"\xdd\xff\xff\xff\xff", "invalid MessagePack"),
        (PlainFormat::MessagePack, &[0x91; 50_000], "invalid MessagePack"),
        (PlainFormat::Connect, b"{}", "a `schema` and a `payload`"),
    ] {
        assert_refused(format.decode(bytes), part);
    }
}
