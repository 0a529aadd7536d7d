//! Random Protobuf messages with four field numbers.

use ailurus_schema::JsonStyle::Plain;
use ailurus_schema::SchemaFormat::Protobuf;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::Value;

use crate::calls::stable;

/// The types of fields, each with a value that is not its default.
const TYPES: [(&str, &str); 10] = [
    ("int32", "-1"),
    ("uint64", "\"1099511627777\""),
    ("bool", "true"),
    ("E", "\"B\""),
    ("sint32", "-1"),
    ("fixed32", "7"),
    ("float", "0.5"),
    ("string", "\"é\""),
    ("bytes", "\"/w==\""),
    ("N", "{}"),
];

const LABELS: [&str; 7] = ["optional", "optional", "optional", "repeated", "required", "oneof", "oneof"];

/// The number of a field, its label, and its type with a value.
type Field = (u8, (&'static str, (&'static str, &'static str)));

fn messages() -> impl Strategy<Value = Vec<Field>> {
    btree_map(1..5_u8, (select(&LABELS[..]), select(&TYPES[..])), 0..4).prop_map(Vec::from_iter).prop_shuffle()
}

fn text(fields: &[Field]) -> String {
    let (mut single, mut oneof) = (String::new(), String::new());
    for (number, (label, (kind, _))) in fields {
        match *label {
            "oneof" => oneof += &format!("{kind} f{number} = {number};"),
            _ => single += &format!("{label} {kind} f{number} = {number};"),
        }
    }
    let oneof = if oneof.is_empty() { oneof } else { format!("oneof o {{ {oneof} }}") };
    format!("message M {{ {oneof} {single} }} message N {{}} enum E {{ A = 0; B = 1; }}")
}

/// Returns a value with only the required fields, and for each field the fullest value with it.
fn values(fields: &[Field]) -> Vec<String> {
    let object = |is_set: &dyn Fn(u8, &str) -> bool| {
        let set = fields.iter().filter(|(number, (label, _))| is_set(*number, label));
        let members = set.map(|(number, (label, (_, value)))| match *label {
            "repeated" => format!("\"f{number}\":[{value},{value}]"),
            _ => format!("\"f{number}\":{value}"),
        });
        format!("{{{}}}", members.collect::<Vec<_>>().join(","))
    };
    let full = fields.iter().map(|(chosen, _)| object(&|number, label| label != "oneof" || number == *chosen));
    full.chain([object(&|_, label| label == "required")]).collect()
}

proptest! {
    #![proptest_config(super::config(30))]

    #[test]
    fn compatible_readers_keep_all_fields_that_they_know(messages in vec(messages(), 6)) {
        let schemas: Vec<_> = messages.iter().map(|fields| stable(Protobuf, &text(fields), &[])).collect();
        for (written, writer) in messages.iter().zip(&schemas) {
            for json in values(written) {
                let (payload, given) = (writer.encode(&json, None)?, serde_json::from_str::<Value>(&json)?);
                prop_assert_eq!(&writer.encode(&writer.decode(&payload, Plain)?, None)?, &payload);
                let readers = messages.iter().zip(&schemas).filter(|(_, it)| it.problems_reading(writer).is_empty());
                for (known, reader) in readers {
                    let read: Value = serde_json::from_str(&reader.decode(&payload, Plain)?)?;
                    for name in known.iter().map(|(number, _)| format!("f{number}")) {
                        prop_assert!(given.get(&name).is_none() || read.get(&name).is_some(), "{name} is lost");
                    }
                }
            }
        }
    }
}
