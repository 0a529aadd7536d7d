//! JSON Schema: texts, references, verdicts and data.

use ailurus_schema::JsonStyle::Plain;
use ailurus_schema::Schema;
use ailurus_schema::SchemaFormat::Json;

use crate::calls::{assert_refused, assert_verdict, parse, stable, try_parse};

const DRAFT_4: &str = r#""$schema":"http://json-schema.org/draft-04/schema#""#;
const DRAFT_2019: &str = r#""$schema":"https://json-schema.org/draft/2019-09/schema""#;
pub(crate) const DRAFT_2020: &str = r#""$schema":"https://json-schema.org/draft/2020-12/schema""#;

fn with(keywords: &str) -> Schema {
    parse(Json, &format!("{{{keywords}}}"))
}

#[test]
fn the_text_is_minified_and_the_order_of_keys_does_not_count() {
    let schema =
        stable(Json, "\u{feff}{ \"title\": \"A b\", // x\r\n \"maximum\": 1.50, \"$comment\": \"/* */\" }", &[]);
    assert_eq!(schema.text(), r#"{"title":"A b","maximum":1.50,"$comment":"/* */"}"#);
    assert_eq!(schema.identity(), r#"{"$comment":"/* */","maximum":1.5,"title":"A b"}"#);
    assert_eq!(schema.record_names(), ["A b"]);
    assert_eq!(with(r#""enum":[1,{}]"#).pretty_text(), "{\n  \"enum\": [\n    1,\n    {}\n  ]\n}\n");
}

#[test]
fn each_draft_has_its_own_keywords() {
    let tree = |anchor: &str, reference: &str| {
        let open = format!(r#""open":{{"$id":"open",{anchor},"properties":{{"child":{{{reference}}}}}}}"#);
        format!(r#"{anchor},"$ref":"open","unevaluatedProperties":false,"$defs":{{{open}}}"#)
    };
    for (keywords, valid, invalid) in [
        (format!(r#"{DRAFT_4},"minimum":1,"exclusiveMinimum":true,"const":9"#), "2", "1"),
        (r##""$ref":"#/definitions/a","type":"null","definitions":{"a":{"type":"integer"}}"##.into(), "1.0", "null"),
        (r#""$schema":"https://example.org/own","items":[true],"additionalItems":false"#.into(), "[1]", "[1,2]"),
        (r#""format":"email","pattern":"^(?!x)\\w+$""#.into(), r#""a""#, r#""x""#),
        (r#""pattern":"^[\\w-.]+@([\\w-]+\\.)+[\\w-]{2,4}$""#.into(), r#""a-b@c.de""#, r#""a,b@c.de""#),
        (r#""pattern":"^{[^]{2}}$""#.into(), r#""{a\n}""#, r#""{a}""#),
        (r#""dependencies":{"a":["b"],"b":{"required":["c"]}}"#.into(), r#"{"b":1,"c":1}"#, r#"{"a":1}"#),
        (
            format!(r#"{DRAFT_2020},"prefixItems":[true],"contains":{{"const":2}},"unevaluatedItems":false"#),
            "[1,2]",
            "[1,2,3]",
        ),
        (
            format!("{DRAFT_2019},{}", tree(r#""$recursiveAnchor":true"#, r##""$recursiveRef":"#""##)),
            r#"{"child":{}}"#,
            r#"{"child":{"x":1}}"#,
        ),
        (
            format!("{DRAFT_2020},{}", tree(r#""$dynamicAnchor":"n""#, r##""$dynamicRef":"#n""##)),
            r#"{"child":{}}"#,
            r#"{"child":{"x":1}}"#,
        ),
    ] {
        let schema = with(&keywords);
        assert_eq!(schema.check(valid.as_bytes()), Ok(()), "{keywords}");
        assert!(schema.check(invalid.as_bytes()).is_err(), "{keywords}");
    }
}

#[test]
fn references_are_found_by_their_name() {
    let id = r#"{"definitions":{"Id<T>":{"type":"integer"}}}"#;
    for (own_id, name, written) in [
        ("", "id.json", "id.json"),
        ("", "my id", "./my id"),
        ("https://example.org/a/order.json", "../id.json", "https://example.org/id.json"),
        ("https://example.org/a/order.json", "https://example.org/a/id.json", "id.json"),
        ("urn:example:order", "id.json", "id.json"),
    ] {
        let text = format!(r#"{{"$id":"{own_id}","items":{{"$ref":"{written}#/definitions/Id<T>"}}}}"#);
        let schema = stable(Json, &text, &[(name, id)]);
        assert_eq!(schema.check(b"[1]"), Ok(()));
        assert_refused(schema.check(b"[1,null]"), "at [1]: null is not of type \"integer\"");
    }
    let references =
        [("id.json", r#"{"type":"null"}"#), ("dir/user.json", r#"{"$id":"urn:user","items":{"$ref":"id.json"}}"#)];
    assert_refused(stable(Json, r#"{"$ref":"dir/user.json"}"#, &references).check(b"[1]"), "at [0]");
}

#[test]
fn invalid_schemas_are_refused() {
    for (text, part) in [
        ("[]", "must be an object or a boolean"),
        ("{,}", "line 1 column 2"),
        (r#"{"properties":{"a":{"type":"text"}}}"#, "at properties.a.type:"),
        (r#"{"properties":{"a":{"type":"int"}}}"#, "expected null, boolean, integer"),
        (r#"{"pattern":"("}"#, "the pattern `(` is invalid"),
        (r##"{"$ref":"#/nothing"}"##, "/nothing"),
        (r#"{"$ref":"other.json"}"#, "refers to `other.json`, which is not among its references"),
        (r#"{"$ref":"https://schemas.invalid/a.json"}"#, "not among its references"),
        (
            &format!(r#"{{"$ref":"file://{}/tests/formats/true.json"}}"#, env!("CARGO_MANIFEST_DIR")),
            "not among its references",
        ),
    ] {
        assert_refused(try_parse(Json, text, &[]), part);
    }
}

#[test]
fn data_is_validated_and_minified() {
    let schema = with(r#""properties":{"a":{"oneOf":[{"type":"null"},{"type":"array","items":{"maximum":9}}]}}"#);
    assert_eq!(schema.decode(b"{ \"z\": 1.10,\n \"a\": null }", Plain).unwrap(), r#"{"z":1.10,"a":null}"#);
    assert_eq!(schema.encode("{ \"a\": [ 1 ] }", None).unwrap(), br#"{"a":[1]}"#);
    assert_refused(schema.encode(r#"{"a":[1,10]}"#, None), "at a[1]: 10 is greater than the maximum of 9");
    assert_refused(schema.check(br#"{"a":1}"#), "at a: the value does not match exactly one branch");
    assert_refused(schema.check(b"{} {}"), "trailing characters");
    assert_refused(schema.check(b"\"\xff\""), "not UTF-8");
}

#[test]
fn verdicts_on_values() {
    for (reader, writer, part) in [
        (r#""type":"number""#, r#""type":"integer","description":"d""#, ""),
        (r#""type":"integer""#, r#""type":"number""#, "the writer allows the type `number`, but the reader does not"),
        (r#""enum":[1,2,"a"]"#, r#""const":2.0"#, ""),
        (r#""enum":["a"]"#, r#""enum":["a","b"]"#, r#"the value "b""#),
        (r#""type":"string","maxLength":2"#, r#""enum":["a","bc"]"#, ""),
        (r#""minimum":1"#, r#""exclusiveMinimum":1"#, ""),
        (r#""maximum":9007199254740992"#, r#""maximum":9007199254740993"#, "`maximum` is stricter"),
        (r#""minLength":1"#, r#""type":"integer""#, ""),
        (r#""multipleOf":2"#, r#""multipleOf":6"#, ""),
        (r#""multipleOf":4"#, r#""multipleOf":6"#, "`multipleOf`"),
        (r#""pattern":"a""#, r#""pattern":"b""#, "`pattern`"),
        (r#""items":{"type":"null"}"#, r#""items":[{"type":"null"}],"additionalItems":false"#, ""),
        (r#""items":{"type":"null"}"#, r#""items":[{"type":"null"}]"#, "At [], the writer allows any value"),
    ] {
        assert_verdict(&with(reader), &with(writer), part);
    }
}

#[test]
fn verdicts_on_objects() {
    let (a, closed) = (r#""properties":{"a":{"type":"string"}}"#, r#""additionalProperties":false"#);
    let list = |item| format!(r##""properties":{{"next":{{"$ref":"#"}},"v":{{"type":"{item}"}}}}"##);
    for (reader, writer, part) in [
        (a, "", "At a, the reader restricts a property for which the writer's open object allows any value."),
        ("", a, ""),
        (r#""properties":{"a":{"title":"any"}}"#, "", ""),
        (&format!("{a},{closed}"), closed, ""),
        (closed, &format!("{a},{closed}"), "At a, the reader's closed object lacks this property"),
        (closed, "", "At [additionalProperties],"),
        (&format!(r#"{a},"required":["a"]"#), a, "At a, the reader requires the property"),
        (a, r#""additionalProperties":{"type":"string"}"#, ""),
        (a, r#""patternProperties":{"^a":{"type":"string"}}"#, ""),
        (a, r#""patternProperties":{"^b":{"type":"string"}}"#, "At a,"),
        (r#""dependencies":{"a":["b"]}"#, r#""required":["b"]"#, ""),
        (r#""dependencies":{"a":["b"]}"#, "", "requires `b` with this property"),
        (&list("number"), &list("integer"), ""),
        (&list("null"), &list("integer"), "At v,"),
        (&format!(r#"{DRAFT_2020},{a},"unevaluatedProperties":false"#), closed, ""),
    ] {
        assert_verdict(&with(reader), &with(writer), part);
    }
}

#[test]
fn verdicts_on_combinations() {
    let event = |kind| format!(r#"{{"type":"object","properties":{{"kind":{{"const":{kind}}}}},"required":["kind"]}}"#);
    let events = |count| format!(r#""oneOf":[{}]"#, (0..count).map(event).collect::<Vec<_>>().join(","));
    let nullable = |item| format!(r#""oneOf":[{{"type":"null"}},{{"items":{{"type":"{item}"}},"type":"array"}}]"#);
    let condition = |then| format!(r#""if":{{"type":"string"}},"then":{{"maxLength":{then}}}"#);
    let sealed = |rest| format!(r#"{DRAFT_2020},"items":{{"allOf":[true],"unevaluatedProperties":false}}{rest}"#);
    let overlapping = r#""oneOf":[{"required":["a"]},{"required":["b"]}]"#;
    for (reader, writer, part) in [
        (&events(30)[..], &events(29)[..], ""),
        (&events(2), &events(3), "no branch of the reader"),
        (&nullable("number"), &nullable("integer"), ""),
        (&nullable("null"), &nullable("integer"), "At [], the writer allows the type `integer`"),
        (&nullable("null"), r#""type":["null","array"],"maxItems":0"#, ""),
        (overlapping, &format!(r#"{overlapping},"type":"object""#), ""),
        (overlapping, r#""required":["a"]"#, "branch"),
        (r#""anyOf":[{"required":["a"]},{"required":["b"]}]"#, r#""required":["b"]"#, ""),
        (r#""allOf":[{"minimum":1}]"#, r#""allOf":[{"maximum":5},{"minimum":2}]"#, ""),
        (r#""not":{"enum":[1]}"#, r#""not":{"enum":[1,2]}"#, ""),
        (r#""not":{"enum":[1,2]}"#, r#""not":{"enum":[1]}"#, "`not` excludes more"),
        (&condition(5), &condition(4), ""),
        (&condition(4), &condition(5), "At [then],"),
        (&sealed(""), &sealed(r#","minItems":1"#), ""),
        (&sealed(""), "", "`unevaluated`"),
    ] {
        assert_verdict(&with(reader), &with(writer), part);
    }
}
