//! Random Avro schemas, and a direct resolution of their values as the reference.

use ailurus_schema::JsonStyle::{Plain, Tagged};
use ailurus_schema::SchemaFormat::Avro;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Value, json};

use crate::calls::{round_trip, stable};

#[derive(Clone, Debug)]
enum Kind {
    Primitive(&'static str),
    Enum(Vec<&'static str>),
    Array(Box<Kind>),
    Union(Vec<Kind>),
    /// Each field has its type, and whether it has a default.
    Record(Vec<(&'static str, (Kind, bool))>),
}

fn kinds() -> impl Strategy<Value = Kind> {
    let primitives = select(&["null", "int", "long", "double", "string"][..]).prop_map(Kind::Primitive);
    prop_oneof![3 => primitives, 1 => subsequence(&["X", "Y"][..], 1..=2).prop_map(Kind::Enum)].prop_recursive(
        3,
        8,
        3,
        |inner| {
            let fields = btree_map(select(&["a", "b", "c"][..]), (inner.clone(), any::<bool>()), 0..3);
            prop_oneof![
                inner.clone().prop_map(|items| Kind::Array(items.into())),
                fields.prop_map(|fields| Kind::Record(fields.into_iter().collect())),
                vec(inner, 1..4).prop_map(|mut branches| {
                    branches.retain(|branch| !matches!(branch, Kind::Union(_)));
                    branches.push(Kind::Primitive("null"));
                    branches.sort_by_key(Kind::tag);
                    branches.dedup_by_key(|branch| branch.tag());
                    Kind::Union(branches)
                }),
            ]
        },
    )
}

impl Kind {
    fn tag(&self) -> &'static str {
        match self {
            Kind::Primitive(name) => name,
            Kind::Enum(_) => "E",
            Kind::Array(_) => "array",
            Kind::Union(_) => "union",
            Kind::Record(_) => "R",
        }
    }

    /// Returns the schema. Named types are unique by their `path`, which resolution ignores.
    fn schema(&self, path: &str) -> Value {
        let (name, inner) = (format!("{path}.{}", self.tag()), format!("{path}.{}", self.tag().to_lowercase()));
        let field = |(name, (kind, has_default)): &(&str, (Kind, bool))| {
            let mut field = json!({"name": name, "type": kind.schema(&format!("{inner}.{name}"))});
            if *has_default {
                field["default"] = kind.values().remove(0);
            }
            field
        };
        match self {
            Kind::Primitive(name) => json!({"type": name}),
            Kind::Enum(symbols) => json!({"type": "enum", "name": name, "symbols": symbols}),
            Kind::Array(items) => json!({"type": "array", "items": items.schema(&inner)}),
            Kind::Union(branches) => branches.iter().map(|branch| branch.schema(&inner)).collect(),
            Kind::Record(fields) => {
                json!({"type": "record", "name": name, "fields": Vec::from_iter(fields.iter().map(field))})
            }
        }
    }

    /// Returns bare values that together use each branch and each symbol.
    fn values(&self) -> Vec<Value> {
        match self {
            Kind::Primitive("int") => vec![json!(-3)],
            Kind::Primitive("long") => vec![json!(1_i64 << 40)],
            Kind::Primitive("double") => vec![json!(0.5)],
            Kind::Primitive("string") => vec![json!("é\"")],
            Kind::Primitive(_) => vec![Value::Null],
            Kind::Enum(symbols) => symbols.iter().map(|symbol| json!(symbol)).collect(),
            Kind::Array(items) => vec![items.values().into()],
            Kind::Union(branches) => branches.iter().flat_map(Kind::values).collect(),
            Kind::Record(fields) => {
                let lists: Vec<_> = fields.iter().map(|(name, (kind, _))| (*name, kind.values())).collect();
                let value =
                    |at: usize| lists.iter().map(|(name, list)| (*name, list[at % list.len()].clone())).collect();
                (0..lists.iter().map(|(_, list)| list.len()).max().unwrap_or(1)).map(value).collect()
            }
        }
    }

    /// Returns `value` without the fields that this reader skips.
    fn projected(&self, value: &Value) -> Value {
        match (self, value) {
            (Kind::Array(kind), Value::Array(items)) => items.iter().map(|item| kind.projected(item)).collect(),
            (Kind::Union(branches), _) => branches.iter().fold(value.clone(), |value, branch| branch.projected(&value)),
            (Kind::Record(fields), Value::Object(members)) => fields
                .iter()
                .filter_map(|(name, (kind, _))| Some((*name, kind.projected(members.get(*name)?))))
                .collect(),
            _ => value.clone(),
        }
    }
}

proptest! {
    #![proptest_config(super::config(100))]

    #[test]
    fn compatible_readers_read_all_values(kinds in vec(kinds(), 5)) {
        let schemas: Vec<_> = kinds.iter().map(|kind| stable(Avro, &kind.schema("n").to_string(), &[])).collect();
        for (written, writer) in kinds.iter().zip(&schemas) {
            for value in written.values() {
                let (json, tagged) = (value.to_string(), round_trip(writer, &value.to_string(), Tagged));
                prop_assert_eq!(writer.encode(&tagged, None), writer.encode(&json, None));
                prop_assert_eq!(writer.encode(&round_trip(writer, &json, Plain), None), writer.encode(&json, None));
                let readers = kinds.iter().zip(&schemas).filter(|(_, it)| it.problems_reading(writer).is_empty());
                for (expected, reader) in readers {
                    round_trip(reader, &expected.projected(&value).to_string(), Plain);
                }
            }
        }
    }
}
