//! A schema and its references in the form that the library needs.
//!
//! Each reference gets an absolute URI: its name, resolved against the `$id` of the schema. A
//! `$ref` that spells such a name is replaced by that URI, so that it finds the reference from any
//! document. Each document also gets a `$schema` that the library knows.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Write;

use jsonschema::{Draft, ReferencingError, Registry, Retrieve, Uri, uri};
use serde_json::{Map, Value};

use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::format::ReferencedText;
use crate::limits::{LITERAL_OBJECTS_MAX, NAME_BYTES_MAX};
use crate::text::{CommentSyntax, JsonTree, without_comments};

/// The URI of a schema without an `$id`.
const DEFAULT_BASE: &str = "json-schema:///";

/// The draft of a document that names no known one.
const DEFAULT_DRAFT: &str = "http://json-schema.org/draft-07/schema#";

/// The keywords whose values are data.
const DATA_KEYWORDS: [&str; 4] = ["const", "default", "enum", "examples"];

/// The keywords whose values have names as their keys.
const MAP_KEYWORDS: [&str; 7] = [
    "$defs",
    "definitions",
    "dependencies",
    "dependentRequired",
    "dependentSchemas",
    "patternProperties",
    "properties",
];

/// A schema and its references. All keys are sorted.
pub(super) struct SchemaDocuments {
    pub(super) root: Value,
    pub(super) base: Uri<String>,
    pub(super) references: Vec<(String, Value)>,
}

impl SchemaDocuments {
    pub(super) fn new(root: JsonTree, references: &[ReferencedText], values: &mut InputBudget) -> Checked<Self> {
        let default_base = uri::from_str(DEFAULT_BASE).expect("the default base is a URI");
        let id = root.get("$id").or(root.get("id")).and_then(JsonTree::as_str).filter(|id| id.len() <= NAME_BYTES_MAX);
        let own_uri = id.and_then(|id| resolved(&default_base, id)).unwrap_or_else(|| default_base.clone());
        let literals = InputBudget::new(LITERAL_OBJECTS_MAX, "objects in literal values");
        let mut converter = DocumentConverter { uris: BTreeMap::new(), paths: InputBudget::of_names(), literals };
        for ReferencedText { name, .. } in references {
            let Some(uri) = resolved(&own_uri, name).or_else(|| resolved(&default_base, name)) else {
                refuse!("the name `{}` of a reference is not a URL", excerpt(name));
            };
            converter.uris.insert(name.trim_end_matches('#'), uri.into_string());
        }
        let mut convert = |ReferencedText { name, text }: &ReferencedText| {
            let uri = converter.uris[name.trim_end_matches('#')].clone();
            let tree = JsonTree::parse(&without_comments(text, CommentSyntax::Json)?, values)?;
            converter.document(tree, uri.len()).map(|document| (uri, document))
        };
        let converted = references.iter().map(|it| convert(it).map_err(|fault| fault.in_reference(&it.name)));
        let references = converted.collect::<Checked<_>>()?;
        Ok(Self { root: converter.document(root, 0)?, base: default_base, references })
    }

    /// Returns the index of all documents. It knows the metaschemas, and retrieves nothing.
    pub(super) fn registry(&self) -> Checked<Registry<'_>> {
        let documents = self.references.iter().map(|(uri, document)| (uri.as_str(), document));
        let builder = Registry::new().retriever(NoRetrieval).extend(documents.chain([(DEFAULT_BASE, &self.root)]));
        builder.and_then(|builder| builder.prepare()).map_err(reference_fault)
    }
}

/// Returns the fault of a `$ref` that cannot be resolved.
pub(super) fn reference_fault(error: ReferencingError) -> InputFault {
    match error {
        ReferencingError::Unretrievable { uri, .. } => {
            let name = excerpt(uri.strip_prefix(DEFAULT_BASE).unwrap_or(&uri));
            InputFault::new(format!("the schema refers to `{name}`, which is not among its references"))
        }
        other => InputFault::reported(other),
    }
}

struct NoRetrieval;

impl Retrieve for NoRetrieval {
    fn retrieve(&self, _: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        Err("only references are used".into())
    }
}

/// What a JSON value is in a schema.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DocumentPart {
    Schema,
    /// An object whose keys are names, and whose values are schemas.
    Map,
    Data,
}

struct DocumentConverter<'a> {
    /// The URIs of the references by their name.
    uris: BTreeMap<&'a str, String>,
    /// The library builds the paths and the URIs of subschemas.
    paths: InputBudget,
    literals: InputBudget,
}

impl DocumentConverter<'_> {
    fn document(&mut self, tree: JsonTree, uri_bytes: usize) -> Checked<Value> {
        let mut document = self.value(tree, DocumentPart::Schema, uri_bytes)?;
        match &mut document {
            Value::Object(keywords) => drop(keywords.entry("$schema").or_insert_with(|| DEFAULT_DRAFT.into())),
            Value::Bool(_) => {}
            _ => refuse!("a schema must be an object or a boolean"),
        }
        document.sort_all_objects();
        Ok(document)
    }

    fn value(&mut self, tree: JsonTree, part: DocumentPart, path_bytes: usize) -> Checked<Value> {
        let id_bytes = tree.get("$id").or(tree.get("id")).and_then(JsonTree::as_str).map_or(0, str::len);
        Ok(match tree {
            JsonTree::Null => Value::Null,
            JsonTree::Bool(value) => Value::Bool(value),
            JsonTree::Number(number) => Value::Number(number),
            JsonTree::Text(text) => Value::String(text),
            JsonTree::Digits(_) | JsonTree::Escaped(_) => unreachable!("only data has these variants"),
            JsonTree::Array(items) => {
                self.paths.spend(if part == DocumentPart::Data { 0 } else { items.len() * path_bytes })?;
                let items = items.into_iter().map(|item| self.value(item, part, path_bytes));
                Value::Array(items.collect::<Checked<_>>()?)
            }
            JsonTree::Object(members) => Value::Object(self.object(members, part, path_bytes + id_bytes)?),
        })
    }

    fn object(
        &mut self,
        members: Vec<(String, JsonTree)>,
        part: DocumentPart,
        path_bytes: usize,
    ) -> Checked<Map<String, Value>> {
        self.literals.spend(usize::from(part == DocumentPart::Data))?;
        let mut object = Map::new();
        for (key, value) in members {
            let inner = match part {
                DocumentPart::Schema if MAP_KEYWORDS.contains(&key.as_str()) => DocumentPart::Map,
                DocumentPart::Schema if !DATA_KEYWORDS.contains(&key.as_str()) => DocumentPart::Schema,
                DocumentPart::Map => DocumentPart::Schema,
                _ => DocumentPart::Data,
            };
            let value = match (part, key.as_str(), value) {
                (DocumentPart::Schema, "$ref", JsonTree::Text(target)) => JsonTree::Text(self.target(&target)?),
                (DocumentPart::Schema, "$schema", JsonTree::Text(uri)) if !names_draft(&uri) => DEFAULT_DRAFT.into(),
                (_, _, value) => value,
            };
            // A `$ref` can point into data, which then is a schema.
            self.paths.spend(path_bytes + key.len())?;
            let value = self.value(value, inner, path_bytes + key.len())?;
            object.insert(key, value);
        }
        Ok(object)
    }

    fn target(&mut self, written: &str) -> Checked<String> {
        let (name, fragment) = written.split_at(written.find('#').unwrap_or(written.len()));
        let target = self.uris.get(name).cloned().unwrap_or_else(|| escaped(name)) + &escaped(fragment);
        self.paths.spend(target.len()).map(|()| target)
    }
}

fn names_draft(uri: &str) -> bool {
    uri.contains("/draft") && Draft::from_schema_uri(uri) != Draft::Unknown
}

/// Returns the URI that `name` means in the document `base`, without a fragment.
fn resolved(base: &Uri<String>, name: &str) -> Option<Uri<String>> {
    let name = name.split('#').next().filter(|name| !name.is_empty())?;
    uri::resolve_against(&base.borrow(), &escaped(name)).ok()
}

/// Escapes the characters that a URI cannot have. Generators write them in the names of types.
fn escaped(text: &str) -> String {
    let mut out = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_graphic() && !b"\"<>[\\]^`{|}".contains(&byte) {
            out.push(byte.into());
        } else {
            write!(out, "%{byte:02X}").expect("a string accepts all text");
        }
    }
    out
}
