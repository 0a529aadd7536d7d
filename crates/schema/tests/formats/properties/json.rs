//! Random JSON Schemas, and a fixed set of small values. The library's own validator, which is safe
//! for schemas this small, is the reference for the validation.

use ailurus_schema::SchemaFormat::Json;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

use crate::calls::{parse, stable};

const SCALARS: &str = r#"[null, true, false, -1, 0, 1, 2, 2.0, 2.5, 4, "", "a", "b", "ab"]"#;

const ASSERTIONS: &str = r#"[{"type":"null"}, {"type":"integer"}, {"type":"number"}, {"type":"string"},
    {"type":"array"}, {"type":"object"}, {"type":["string","null"]}, {"type":"boolean"}, {"const":2}, {"const":"a"},
    {"enum":[null,true,false]}, {"enum":[1,2,"a","ab"]}, {"minimum":1}, {"exclusiveMinimum":1}, {"maximum":2},
    {"exclusiveMaximum":2}, {"multipleOf":2}, {"multipleOf":1}, {"minLength":1}, {"maxLength":1}, {"pattern":"^a"},
    {"minItems":1}, {"maxItems":1}, {"uniqueItems":true}, {"minContains":0}, {"maxContains":1}, {"required":["a"]},
    {"required":["b"]}, {"maxProperties":1}, {"dependentRequired":{"a":["b"]}}, {"additionalProperties":false}]"#;

/// The keywords with one subschema, and those with several.
const SINGLE: &str = "additionalProperties contains else if items not propertyNames then unevaluatedItems \
    unevaluatedProperties";
const LISTS: &str = "allOf anyOf oneOf oneOf prefixItems";

fn list(json: &str) -> Vec<Value> {
    serde_json::from_str(json).expect("the list is valid")
}

fn values() -> Vec<Value> {
    let few = list(r#"[null, 2, "a", {}]"#);
    let mut values = [list(SCALARS), list("[[], {}]")].concat();
    for first in list(SCALARS).iter().chain([&json!({"a": 2}), &json!([2])]) {
        values.extend([json!([first]), json!({"a": first}), json!({"b": first}), json!({"ab": first})]);
    }
    for first in &few {
        values.extend(few.iter().flat_map(|second| [json!([first, second]), json!({"a": first, "b": second})]));
    }
    values
}

fn merged(parts: Vec<Value>) -> Value {
    parts.iter().filter_map(Value::as_object).flatten().map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// Returns objects with one keyword each.
fn keywords() -> impl Strategy<Value = Value> {
    select(list(ASSERTIONS)).prop_recursive(3, 12, 3, |keyword| {
        let inner = prop_oneof![8 => vec(keyword, 1..3).prop_map(merged), 1 => any::<bool>().prop_map(Value::from)];
        let keyed = [("properties", "a"), ("properties", "b"), ("patternProperties", "^a"), ("dependentSchemas", "a")];
        let words = |list: &'static str| select(Vec::from_iter(list.split(' ')));
        prop_oneof![
            (words(SINGLE), inner.clone()).prop_map(|(keyword, inner)| json!({keyword: inner})),
            (words(LISTS), vec(inner.clone(), 1..4)).prop_map(|(keyword, inner)| json!({keyword: inner})),
            (select(keyed.to_vec()), inner).prop_map(|((keyword, key), inner)| json!({keyword: {key: inner}})),
            Just(json!({"properties": {"a": {"$ref": "#"}}})),
        ]
    })
}

/// Returns `schema` with `added` merged into the object that `choices` lead to.
fn changed(schema: &Value, choices: &[usize], added: &Value) -> Value {
    let mut schema = schema.clone();
    let mut place = &mut schema;
    for choice in choices {
        let children = |(key, value): (&String, &Value)| match value {
            _ if SINGLE.split(' ').any(|it| it == key) => vec![format!("/{key}")],
            Value::Array(items) if LISTS.contains(key.as_str()) => {
                (0..items.len()).map(|at| format!("/{key}/{at}")).collect()
            }
            Value::Object(members) if key != "dependentRequired" => {
                members.keys().map(|it| format!("/{key}/{it}")).collect()
            }
            _ => Vec::new(),
        };
        let paths: Vec<String> = place.as_object().into_iter().flatten().flat_map(children).collect();
        if !paths.is_empty() {
            place = place.pointer_mut(&paths[choice % paths.len()]).expect("the path exists");
        }
    }
    *place = merged(vec![place.clone(), added.clone()]);
    schema
}

proptest! {
    #![proptest_config(super::config(40))]

    #[test]
    fn compatible_readers_allow_all_values(
        first in vec(keywords(), 1..4).prop_map(merged),
        changes in vec((vec(0..12_usize, 0..3), keywords()), 3),
    ) {
        let mut versions = Vec::from_iter(changes.iter().map(|(choices, added)| changed(&first, choices, added)));
        versions.extend([first, changes[0].1.clone()]);
        versions.iter_mut().for_each(|it| it["$schema"] = "https://json-schema.org/draft/2020-12/schema".into());
        stable(Json, &versions[0].to_string(), &[]);
        let (schemas, values) = (Vec::from_iter(versions.iter().map(|it| parse(Json, &it.to_string()))), values());
        for (version, writer) in versions.iter().zip(&schemas) {
            let reference = jsonschema::validator_for(version)?;
            let readers = Vec::from_iter(schemas.iter().filter(|reader| reader.problems_reading(writer).is_empty()));
            for (value, json) in values.iter().map(|value| (value, value.to_string())) {
                let is_valid = writer.check(json.as_bytes()).is_ok();
                prop_assert_eq!(is_valid, reference.is_valid(value), "{} under {}", json, version);
                for reader in readers.iter().filter(|_| is_valid) {
                    prop_assert!(reader.check(json.as_bytes()).is_ok(), "{json} of {version} under {}", reader.text());
                }
            }
        }
    }
}
