//! JSON Schema, from draft 4 to 2020-12, validated by the `jsonschema` crate.
//!
//! `documents` prepares a schema and its references for the library. `graph` resolves them into a
//! table of subschemas, on which `cost` checks the limits before the library compiles or validates.
//! For a comparison, `shape` reduces that table to a few kinds of nodes with `constraints`, and
//! `compatibility` and `structures` have the rules.

mod compatibility;
mod constraints;
mod cost;
mod documents;
mod graph;
mod patterns;
mod shape;
mod structures;

use jsonschema::{ValidationError, Validator};
use serde_json::Value;

use self::cost::ValidationCost;
use self::documents::SchemaDocuments;
use self::graph::SubschemaGraph;
use self::patterns::PatternSettings;
use crate::budget::Allowance;
use crate::bytes::utf8;
use crate::error::{Checked, InputFault};
use crate::format::ReferencedText;
use crate::text::{CommentSyntax, JsonTree, check_json_size, minified, without_comments};

/// A valid JSON Schema with its references.
pub(crate) struct JsonSchema {
    text: String,
    title: Option<String>,
    graph: SubschemaGraph,
    cost: ValidationCost,
    patterns: PatternSettings,
    validator: Validator,
}

impl JsonSchema {
    pub(crate) fn parse(text: &str, references: &[ReferencedText]) -> Checked<Self> {
        let (text, mut values) = (without_comments(text, CommentSyntax::Json)?, Allowance::of_values());
        let tree = JsonTree::parse(&text, &mut values)?;
        let title = tree.get("title").and_then(JsonTree::as_str).map(str::to_owned);
        let documents = SchemaDocuments::new(tree, references, &mut values)?;
        let registry = documents.registry()?;
        let graph = SubschemaGraph::new(&registry, &documents.base)?;
        let patterns = PatternSettings::new(&graph)?;
        let cost = ValidationCost::new(&graph, patterns.backtracks())?;
        let options = patterns.options().with_registry(&registry).with_base_uri(documents.base.as_str());
        let validator = options.build(&documents.root).map_err(|error| fault_of(&error))?;
        Ok(Self { text: minified(&text), title, graph, cost, patterns, validator })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        self.title.iter().cloned().collect()
    }

    pub(crate) fn problems_reading(&self, writer: &JsonSchema) -> Vec<String> {
        compatibility::problems([&self.graph, &writer.graph], [self.patterns, writer.patterns])
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Checked<()> {
        let json = utf8(payload)?;
        check_json_size(json, self.cost.depth_max, &mut Allowance::of_values())?;
        let invalid = |error| InputFault::reported(format_args!("invalid JSON: {error}"));
        let mut value: Value = serde_json::from_str(json).map_err(invalid)?;
        // The first error must not depend on whether `serde_json` keeps the order of keys.
        value.sort_all_objects();
        self.cost.check(&self.graph, &value, json.len())?;
        if self.validator.is_valid(&value) {
            return Ok(());
        }
        self.validator.validate(&value).map_err(|error| fault_of(&error))
    }

    /// Checks `payload`, and returns it on one line.
    pub(crate) fn minified(&self, payload: &[u8]) -> Checked<String> {
        self.check(payload)?;
        utf8(payload).map(minified)
    }
}

fn fault_of(error: &ValidationError<'_>) -> InputFault {
    let pointer = error.instance_path().as_str();
    pointer.split('/').skip(1).collect::<Vec<_>>().iter().rfold(InputFault::reported(error), |fault, step| {
        match step.parse() {
            Ok(index) => fault.at_index(index),
            Err(_) => fault.inside(&step.replace("~1", "/").replace("~0", "~")),
        }
    })
}
