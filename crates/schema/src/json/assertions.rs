//! The keywords that test a value without subschemas, compiled by the library.

use std::collections::BTreeMap;

use jsonschema::Validator;
use serde_json::{Map, Value};

use super::graph::{Subschema, SubschemaGraph};
use crate::error::{Checked, InputFault};

/// The assertions that the validation applies itself.
const SEPARATE: [&str; 3] = ["maxContains", "minContains", "pattern"];

/// The bytes of a value or of an assertion that count as one step.
const STEP_BYTES: usize = 16;

/// The assertions of all subschemas. Subschemas with the same ones share them.
pub(super) struct CompiledAssertions {
    distinct: Vec<AssertionSet>,
    /// For each subschema, the position of its assertions if it has any.
    positions: Vec<Option<usize>>,
}

pub(super) struct AssertionSet {
    pub(super) validator: Validator,
    steps: usize,
    compares_items: bool,
}

impl CompiledAssertions {
    pub(super) fn new(graph: &SubschemaGraph) -> Checked<Self> {
        let (mut compiled, mut known) = (Self { distinct: Vec::new(), positions: Vec::new() }, BTreeMap::new());
        for node in &graph.nodes {
            let own = node.assertions.iter().filter(|(keyword, _)| !SEPARATE.contains(keyword));
            let keywords: Map<String, Value> =
                own.map(|(keyword, value)| ((*keyword).to_owned(), value.clone())).collect();
            if keywords.is_empty() {
                compiled.positions.push(None);
                continue;
            }
            let schema = Value::Object(keywords);
            let position = *known.entry((node.draft, schema.to_string())).or_insert(compiled.distinct.len());
            if position == compiled.distinct.len() {
                compiled.distinct.push(AssertionSet::new(node, &schema)?);
            }
            compiled.positions.push(Some(position));
        }
        Ok(compiled)
    }

    pub(super) fn of(&self, id: usize) -> Option<&AssertionSet> {
        self.positions[id].map(|position| &self.distinct[position])
    }
}

impl AssertionSet {
    fn new(node: &Subschema, schema: &Value) -> Checked<Self> {
        let validator =
            jsonschema::options().offline().with_draft(node.draft).build(schema).map_err(InputFault::reported)?;
        let steps = |(keyword, value): &(&str, Value)| match value {
            // The library looks a string up in a set.
            Value::Array(options) if *keyword == "enum" && options.iter().all(Value::is_string) => 0,
            other => size(other) / 4,
        };
        let compares_items = node.get("uniqueItems").is_some_and(|value| *value == true);
        Ok(Self { validator, steps: node.assertions.iter().map(steps).sum(), compares_items })
    }

    /// Returns the steps as which the test of `value` counts.
    pub(super) fn steps(&self, value: &Value) -> usize {
        self.steps + if value.is_string() || self.compares_items { size(value) } else { 0 }
    }
}

/// Returns the steps for reading all of `value`.
fn size(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / STEP_BYTES,
        Value::Array(items) => items.iter().map(size).sum(),
        Value::Object(members) => members.iter().map(|(key, member)| key.len() / STEP_BYTES + size(member)).sum(),
        _ => 0,
    }
}
