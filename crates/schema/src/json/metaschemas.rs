//! The metaschemas of the drafts. They come from the library, and are applied like any other
//! schema, because the library's own check has no limits.

use std::sync::OnceLock;

use jsonschema::Draft;
use serde_json::Value;

use super::documents::SchemaDocuments;
use super::graph::SubschemaGraph;
use super::validation::CompiledSchema;
use crate::budget::InputBudget;
use crate::error::Checked;
use crate::text::JsonTree;

const DRAFTS: [(Draft, &str); 5] = [
    (Draft::Draft4, "http://json-schema.org/draft-04/schema#"),
    (Draft::Draft6, "http://json-schema.org/draft-06/schema#"),
    (Draft::Draft7, "http://json-schema.org/draft-07/schema#"),
    (Draft::Draft201909, "https://json-schema.org/draft/2019-09/schema"),
    (Draft::Draft202012, "https://json-schema.org/draft/2020-12/schema"),
];

/// Checks a prepared `document`, whose text has `bytes`, with the metaschema of its draft.
pub(super) fn check(document: &Value, bytes: usize) -> Checked<()> {
    static COMPILED: [OnceLock<CompiledSchema>; DRAFTS.len()] = [const { OnceLock::new() }; DRAFTS.len()];
    let draft = Draft::Draft7.detect(document);
    let position = DRAFTS.iter().position(|(known, _)| *known == draft).expect("a prepared document has a known draft");
    let metaschema = COMPILED[position].get_or_init(|| compile(DRAFTS[position].1).expect("a metaschema is valid"));
    const TYPES: &str = "expected null, boolean, integer, number, string, array or object, or a list of these";
    metaschema.validate(document, bytes).map_err(|fault| fault.reworded("type", "`anyOf`", TYPES))
}

fn compile(uri: &str) -> Checked<CompiledSchema> {
    let reference = JsonTree::Object(["$schema", "$ref"].map(|keyword| (keyword.to_owned(), uri.into())).into());
    let documents = SchemaDocuments::new(reference, &[], &mut InputBudget::of_values())?;
    CompiledSchema::new(SubschemaGraph::new(&documents.registry()?, &documents.base)?)
}
