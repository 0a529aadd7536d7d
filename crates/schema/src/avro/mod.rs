//! Avro, as Apache Avro's Java library reads, prints and compares it.
//!
//! `parser` turns JSON into a table of `types` and into the canonical text, with the rules of
//! `names` and `defaults`. `normal` sorts that text, and `resolution` writes its references out.
//! `compatibility` compares two tables, `reader` checks and decodes data, and `writer` encodes it.
//! Both use `logical`. `typed` decodes data for tables.

mod compatibility;
mod defaults;
mod logical;
mod names;
mod normal;
mod parser;
mod reader;
mod resolution;
mod typed;
mod types;
mod writer;

use std::collections::BTreeSet;

use self::parser::AvroParser;
use self::types::{AvroKind, AvroTypes};
use crate::budget::InputBudget;
use crate::error::Checked;
use crate::format::{JsonStyle, ReferencedText, ValueNotation};
use crate::limits::DEPTH_MAX;
use crate::text::{CommentSyntax, JsonTree, check_json_size, without_comments};
use crate::typed::{TypedField, TypedValue};

/// A valid Avro schema.
pub(crate) struct AvroSchema {
    types: AvroTypes,
    text: String,
    /// The canonical texts of the references.
    references: Vec<String>,
}

impl AvroSchema {
    pub(crate) fn parse(text: &str, references: &[ReferencedText]) -> Checked<Self> {
        let (mut parser, mut values) = (AvroParser::new(), InputBudget::of_values());
        let mut read =
            |text: &str| parser.schema(&JsonTree::parse(&without_comments(text, CommentSyntax::Json)?, &mut values)?);
        // Two references can name two types of the same schema.
        let (mut seen, mut texts) = (BTreeSet::new(), Vec::new());
        for reference in references.iter().filter(|reference| seen.insert(&reference.text)) {
            texts.push(read(&reference.text).map_err(|fault| fault.in_reference(&reference.name))?.1.compact());
        }
        let (root, canonical) = read(text)?;
        let text = canonical.compact();
        check_json_size(&text, DEPTH_MAX, &mut InputBudget::of_values())?;
        Ok(Self { types: parser.finish(root), text, references: texts })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn normalized_text(&self) -> String {
        normal::normalized(JsonTree::of_own_text(&self.text)).compact()
    }

    pub(crate) fn resolved_text(&self) -> Checked<String> {
        let references: Vec<JsonTree> = self.references.iter().map(|text| JsonTree::of_own_text(text)).collect();
        resolution::resolved(&JsonTree::of_own_text(&self.text), &references).map(|tree| tree.compact())
    }

    pub(crate) fn has_logical_types(&self) -> bool {
        self.types.has_logical
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        let root = [self.types.root];
        let candidates = if let AvroKind::Union(branches) = &self.types[root[0]].kind { &branches[..] } else { &root };
        let named = candidates.iter().map(|id| &self.types[*id]).filter(|it| it.is_named());
        named.map(|it| it.name.clone()).collect()
    }

    pub(crate) fn problems_reading(&self, writer: &AvroSchema) -> Vec<String> {
        compatibility::problems(&self.types, &writer.types)
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Checked<()> {
        reader::read(&self.types, payload, None).map(drop)
    }

    pub(crate) fn decode(&self, payload: &[u8], style: JsonStyle) -> Checked<String> {
        reader::read(&self.types, payload, Some(style))
    }

    pub(crate) fn typed_root(&self) -> TypedField {
        typed::root(&self.types)
    }

    pub(crate) fn decode_typed<'a>(&'a self, root: &TypedField, payload: &'a [u8]) -> Checked<TypedValue<'a>> {
        typed::decode(&self.types, root, payload)
    }

    pub(crate) fn encode(&self, json: &str, notation: Option<ValueNotation>) -> Checked<Vec<u8>> {
        writer::write(&self.types, json, notation)
    }
}
