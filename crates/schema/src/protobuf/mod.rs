//! Protobuf: `.proto` texts and file descriptors, compiled by protox and prost-reflect.
//!
//! `source` reads one file, `guard` refuses what the libraries cannot handle, and `linker` adds the
//! imports, some of which are `builtin`. `printer` writes the canonical text, with `options` and
//! `names`. For data, `layout` is a table of the messages, `wire` reads binary messages, and
//! `mapping` converts them to and from JSON. `compatibility` compares two schemas.

mod builtin;
mod compatibility;
mod guard;
mod layout;
mod linker;
mod mapping;
mod names;
mod options;
mod printer;
mod source;
mod wire;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use self::layout::MessageLayouts;
use self::linker::LinkedFile;
use self::printer::DeclarationOrder;
use crate::error::{Checked, InputFault};
use crate::format::{JsonStyle, ReferencedText};
use crate::limits::TEXT_BYTES_MAX;

/// A valid Protobuf file with its imports.
pub(crate) struct ProtobufSchema {
    linked: LinkedFile,
    layouts: MessageLayouts,
    text: String,
}

impl ProtobufSchema {
    pub(crate) fn parse(text: &str, references: &[ReferencedText]) -> Checked<Self> {
        let mut linked = linker::link(text, references)?;
        let mut printed = printer::print(&linked, DeclarationOrder::Declared)?;
        // A descriptor can have content that no text has. The schema is what its stored text says.
        if printed != text && printed.len() <= TEXT_BYTES_MAX {
            drop(linked);
            let in_text = |fault| InputFault::new(format!("in the canonical text: {fault}"));
            linked = linker::link(&printed, references).map_err(in_text)?;
            printed = printer::print(&linked, DeclarationOrder::Declared)?;
        }
        Ok(Self { layouts: MessageLayouts::new(&linked.file), linked, text: printed })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn normalized_text(&self) -> String {
        printer::print(&self.linked, DeclarationOrder::Sorted).expect("the same declarations have been printed before")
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

    pub(crate) fn encode(&self, json: &str, message: Option<&str>) -> Checked<Vec<u8>> {
        let id = self.layouts.find(message)?;
        Ok([self.layouts.indexes(id), mapping::encode(&self.layouts, id, json)?].concat())
    }
}
