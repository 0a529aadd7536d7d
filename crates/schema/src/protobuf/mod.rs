//! Protobuf: `.proto` texts and file descriptors. prost-reflect resolves their names.
//!
//! `source` reads one file, with the parser in `text` and its `syntax`. `guard` refuses what the
//! library cannot handle, and `linker` adds the imports, some of which are `builtin`, if need be as
//! an `adaptation`. `printer` writes the canonical text, with `options` and `names`. For data,
//! `layout` is a table of the messages, `wire` reads binary messages, `mapping` converts them to
//! and from JSON, and `readable` converts logical types. `compatibility` compares two schemas.
//! `typed` decodes data for tables.

mod adaptation;
mod builtin;
mod compatibility;
mod guard;
mod layout;
mod linker;
mod mapping;
mod names;
mod options;
mod printer;
mod readable;
mod source;
mod syntax;
mod text;
mod typed;
mod wire;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use self::layout::MessageLayouts;
use self::linker::LinkedFile;
use self::printer::DeclarationOrder;
use crate::error::{Checked, InputFault, refuse};
use crate::format::{JsonStyle, ReferencedText, ValueNotation};
use crate::limits::TEXT_BYTES_MAX;
use crate::typed::{TypedField, TypedValue};

/// A valid Protobuf file with its imports.
pub(crate) struct ProtobufSchema {
    linked: LinkedFile,
    layouts: MessageLayouts,
    text: String,
}

impl ProtobufSchema {
    pub(crate) fn parse(text: &str, references: &[ReferencedText]) -> Checked<Self> {
        let mut linked = linker::link(text, references)?;
        let mut printed = canonical_text(&linked)?;
        // A descriptor can have content that no text has. The schema is what its stored text says.
        if printed != text && printed.len() <= TEXT_BYTES_MAX && (linked.is_exact() || linked.text.is_none()) {
            drop(linked);
            let in_text = |fault| InputFault::new(format!("in the canonical text: {fault}"));
            linked = linker::link(&printed, references).map_err(in_text)?;
            printed = canonical_text(&linked)?;
        }
        linked.text = None;
        Ok(Self { layouts: MessageLayouts::new(&linked.file), linked, text: printed })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn normalized_text(&self) -> String {
        let sorted = self.linked.is_exact().then(|| printer::print(&self.linked, DeclarationOrder::Sorted).ok());
        sorted.flatten().unwrap_or_else(|| self.text.clone())
    }

    pub(crate) fn has_logical_types(&self) -> bool {
        readable::has_logical_types(&self.layouts)
    }

    pub(crate) fn serialized(&self) -> String {
        let encoded = self.linked.encode();
        // Only custom options have maps. Without this message, a file has no such options.
        STANDARD.encode(match self.layouts.named("google.protobuf.FileDescriptorProto") {
            Some(id) => wire::with_sorted_maps(&self.layouts, id, &encoded),
            None => encoded,
        })
    }

    pub(crate) fn record_names(&self) -> Vec<String> {
        self.layouts.declared().map(|message| message.descriptor.full_name().to_owned()).collect()
    }

    pub(crate) fn problems_reading(&self, writer: &ProtobufSchema) -> Vec<String> {
        compatibility::problems(&self.linked.file, &writer.linked.file)
    }

    pub(crate) fn check(&self, payload: &[u8]) -> Checked<()> {
        let (id, message) = self.layouts.split_indexes(payload)?;
        wire::check(&self.layouts, id, message, 0).map(drop)
    }

    pub(crate) fn decode(&self, payload: &[u8], style: JsonStyle) -> Checked<String> {
        let (id, message) = self.layouts.split_indexes(payload)?;
        mapping::decode(&self.layouts, id, message, style)
    }

    pub(crate) fn split_indexes<'a>(&self, payload: &'a [u8]) -> Checked<(usize, &'a [u8])> {
        self.layouts.split_indexes(payload)
    }

    pub(crate) fn typed_root(&self, id: usize) -> TypedField {
        typed::root(&self.layouts, id)
    }

    pub(crate) fn decode_typed<'a>(&self, id: usize, root: &TypedField, payload: &'a [u8]) -> Checked<TypedValue<'a>> {
        match self.layouts.split_indexes(payload)? {
            (named, message) if named == id => typed::decode(&self.layouts, id, root, message),
            _ => refuse!("the payload names another message of the schema"),
        }
    }

    pub(crate) fn encode(
        &self,
        json: &str,
        message: Option<&str>,
        notation: Option<ValueNotation>,
    ) -> Checked<Vec<u8>> {
        let id = self.layouts.find(message)?;
        Ok([self.layouts.indexes(id), mapping::encode(&self.layouts, id, json, notation)?].concat())
    }
}

/// Returns the text that is stored. It is printed from the descriptor, unless that would lose a
/// part of a given text.
fn canonical_text(linked: &LinkedFile) -> Checked<String> {
    let printed = || printer::print(linked, DeclarationOrder::Declared);
    match &linked.text {
        Some(given) if linked.is_exact() => Ok(printed().unwrap_or_else(|_| text::laid_out(given))),
        Some(given) => Ok(text::laid_out(given)),
        None => printed(),
    }
}
