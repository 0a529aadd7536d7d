//! JSON Schema, from draft 4 to 2020-12, on top of the `jsonschema` crate.
//!
//! `documents` prepares a schema and its references, `metaschemas` checks it, and `graph` resolves
//! it into a table of subschemas. `validation` applies that table to data, with compiled
//! `assertions` and `patterns`, and reports a `mismatch`. For a comparison, `shape` reduces two
//! tables to a few kinds of nodes with `constraints`. `compatibility` and `structures` have the
//! rules. `repair` removes harmless faults, and `dialects` translates patterns. `logical` finds the
//! types of Kafka Connect. For tables, `typing` derives types, and `typed` converts data to them.

mod assertions;
mod compatibility;
mod constraints;
mod dialects;
mod documents;
mod graph;
mod logical;
mod metaschemas;
mod mismatch;
mod patterns;
mod repair;
mod shape;
mod structures;
mod typed;
mod typing;
mod validation;

use serde_json::Value;

use self::documents::SchemaDocuments;
use self::graph::SubschemaGraph;
use self::validation::CompiledSchema;
use crate::budget::InputBudget;
use crate::bytes::utf8;
use crate::error::{Checked, InputFault};
use crate::format::{CompatibilityPolicy, JsonStyle, ReferencedText, ValueNotation};
use crate::limits::DEPTH_MAX;
use crate::logical::connect::LogicalPlaces;
use crate::text::{CommentSyntax, JsonTree, check_json_size, minified, without_comments};
use crate::typed::{TypedBudget, TypedField, TypedValue};

/// A valid JSON Schema with its references.
pub(crate) struct JsonSchema {
    text: String,
    title: Option<String>,
    compiled: CompiledSchema,
    logical: Option<LogicalPlaces>,
}

impl JsonSchema {
    pub(crate) fn parse(text: &str, references: &[ReferencedText]) -> Checked<Self> {
        let (text, mut values) = (without_comments(text, CommentSyntax::Json)?, InputBudget::of_values());
        let tree = JsonTree::parse(&text, &mut values)?;
        let title = tree.get("title").and_then(JsonTree::as_str).map(str::to_owned);
        let mut documents = SchemaDocuments::new(tree, references, &mut values)?;
        let compile = |documents: &SchemaDocuments| {
            metaschemas::check(&documents.root, text.len())?;
            CompiledSchema::new(SubschemaGraph::new(&documents.registry()?, &documents.base)?)
        };
        let compiled = compile(&documents).or_else(|fault| match repair::repair(&mut documents) {
            true => compile(&documents),
            false => Err(fault),
        })?;
        let logical = logical::places(&compiled.graph);
        Ok(Self { text: minified(&text), title, compiled, logical })
    }

    pub(crate) fn has_logical_types(&self) -> bool {
        self.logical.is_some()
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        self.title.iter().cloned().collect()
    }

    pub(crate) fn problems_reading(&self, writer: &JsonSchema, policy: CompatibilityPolicy) -> Vec<String> {
        compatibility::problems(&self.compiled, &writer.compiled, policy)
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
    pub(crate) fn decode(&self, payload: &[u8], style: JsonStyle) -> Checked<String> {
        self.check(payload)?;
        let Some(logical) = self.logical.as_ref().filter(|_| style == JsonStyle::Readable) else {
            return utf8(payload).map(minified);
        };
        let mut json = JsonTree::parse_data(utf8(payload)?)?;
        logical.make_readable(&mut json);
        Ok(json.compact())
    }

    pub(crate) fn typed_root(&self) -> TypedField {
        typing::root(&self.compiled.graph)
    }

    pub(crate) fn decode_typed(&self, root: &TypedField, payload: &[u8]) -> Checked<TypedValue<'static>> {
        self.check(payload)?;
        typed::convert(root, JsonTree::parse_data(utf8(payload)?)?, &mut TypedBudget::new(payload))
    }

    pub(crate) fn encode(&self, json: &str, notation: Option<ValueNotation>) -> Checked<Vec<u8>> {
        let mut payload = minified(json);
        if let Some(logical) = &self.logical {
            let given = JsonTree::parse_data(json)?;
            let mut standard = given.clone();
            logical.make_standard(&mut standard, notation, InputBudget::of_replacements(json))?;
            if standard != given && notation != Some(ValueNotation::Standard) {
                payload = standard.compact();
                return self.check(payload.as_bytes()).map(|()| payload.into_bytes());
            }
        }
        self.check(json.as_bytes()).map(|()| payload.into_bytes())
    }
}
