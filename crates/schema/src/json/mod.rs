//! JSON Schema, from draft 4 to 2020-12, on top of the `jsonschema` crate.
//!
//! `documents` prepares a schema and its references, `metaschemas` checks it, and `graph` resolves
//! it into a table of subschemas. `validation` applies that table to data, with compiled
//! `assertions` and `patterns`, and reports a `mismatch`. For a comparison, `shape` reduces two
//! tables to a few kinds of nodes with `constraints`. `compatibility` and `structures` have the
//! rules.

mod assertions;
mod compatibility;
mod constraints;

mod documents;
mod graph;
mod metaschemas;
mod mismatch;
mod patterns;
mod shape;
mod structures;
mod validation;

use serde_json::Value;

use self::documents::SchemaDocuments;
use self::graph::SubschemaGraph;
use self::validation::CompiledSchema;
use crate::budget::InputBudget;
use crate::bytes::utf8;
use crate::error::{Checked, InputFault};
use crate::format::ReferencedText;
use crate::limits::DEPTH_MAX;
use crate::text::{CommentSyntax, JsonTree, check_json_size, minified, without_comments};

/// A valid JSON Schema with its references.
pub(crate) struct JsonSchema {
    text: String,
    title: Option<String>,
    compiled: CompiledSchema,
}

impl JsonSchema {
    pub(crate) fn parse(text: &str, references: &[ReferencedText]) -> Checked<Self> {
        let (text, mut values) = (without_comments(text, CommentSyntax::Json)?, InputBudget::of_values());
        let tree = JsonTree::parse(&text, &mut values)?;
        let title = tree.get("title").and_then(JsonTree::as_str).map(str::to_owned);
        let documents = SchemaDocuments::new(tree, references, &mut values)?;
        metaschemas::check(&documents.root, text.len())?;
        let graph = SubschemaGraph::new(&documents.registry()?, &documents.base)?;
        drop(documents);
        Ok(Self { text: minified(&text), title, compiled: CompiledSchema::new(graph)? })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        self.title.iter().cloned().collect()
    }

    pub(crate) fn problems_reading(&self, writer: &JsonSchema) -> Vec<String> {
        compatibility::problems(&self.compiled, &writer.compiled)
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Checked<()> {
        let json = utf8(payload)?;
        check_json_size(json, DEPTH_MAX, &mut InputBudget::of_values())?;
        let invalid = |error| InputFault::reported(format_args!("invalid JSON: {error}"));
        let mut value: Value = serde_json::from_str(json).map_err(invalid)?;
        // The first error must not depend on whether `serde_json` keeps the order of keys.
        value.sort_all_objects();
        self.compiled.validate(&value, json.len())
    }

    /// Checks `payload`, and returns it on one line.
    pub(crate) fn minified(&self, payload: &[u8]) -> Checked<String> {
        self.check(payload)?;
        utf8(payload).map(minified)
    }
}
