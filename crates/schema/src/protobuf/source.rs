//! Reads one Protobuf file from a `.proto` text or from a descriptor in base64.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost_reflect::DescriptorPool;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use super::builtin::DESCRIPTOR_FILE;
use super::layout::MessageLayouts;
use super::wire;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::limits::{NAME_BYTES_MAX, SHARING_RANGES_MAX};
use crate::text::{CommentSyntax, string_end, without_comments};

/// The name under which protox parses a text. Its messages begin with this name.
const PARSED_NAME: &str = "text";

/// The field of a descriptor with its comments and positions.
const SOURCE_INFO_FIELD: u32 = 9;

const NO_EDITIONS: &str = "Protobuf editions are not supported: use the syntax proto2 or proto3";

/// A file whose names are not resolved yet.
pub(super) struct ProtoSource {
    pub(super) descriptor: FileDescriptorProto,
    /// The descriptor as it was given. Only these bytes have its custom options.
    pub(super) encoded: Option<Vec<u8>>,
}

/// Reads `text`, and spends its declarations before a library builds them.
pub(super) fn read(text: &str, declarations: &mut InputBudget) -> Checked<ProtoSource> {
    let content = text.trim_start_matches('\u{feff}').trim();
    if content.is_empty() {
        refuse!("the text is empty");
    }
    // Each statement of a text has a `;` or a `{`.
    if content.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte)) {
        read_base64(content, declarations)
    } else {
        read_text(&without_comments(text, CommentSyntax::Protobuf)?, declarations)
    }
}

fn read_text(text: &str, declarations: &mut InputBudget) -> Checked<ProtoSource> {
    if text.trim_start().starts_with("edition") {
        refuse!("{NO_EDITIONS}");
    }
    scan(text.as_bytes(), declarations)?;
    let file = protox::file::File::from_source(PARSED_NAME, text).map_err(|error| {
        // Only the `Debug` form has the position, as `name:line:column: reason`.
        let message = format!("{error:?}");
        match message.splitn(4, ':').collect::<Vec<_>>()[..] {
            [PARSED_NAME, line, column, reason] => {
                InputFault::reported(format_args!("{} at line {line} column {column}", reason.trim()))
            }
            _ => InputFault::reported(error),
        }
    })?;
    Ok(ProtoSource { descriptor: file.into(), encoded: None })
}

/// Counts the declarations of a text, and refuses the parts that the parser would copy many times.
fn scan(text: &[u8], declarations: &mut InputBudget) -> Checked<()> {
    let (mut at, mut commas, mut name_bytes, mut previous) = (0, 0, 0, b' ');
    while let Some(&byte) = text.get(at) {
        let is_in_name = byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'.';
        if is_in_name {
            // Spaces end a name unless they are next to a dot.
            let continues = previous == b'.' || byte == b'.' || text[..at].last() == Some(&previous);
            name_bytes = if continues { name_bytes + 1 } else { 1 };
        } else if !byte.is_ascii_whitespace() && byte != 0x0b {
            name_bytes = 0;
        }
        if name_bytes > NAME_BYTES_MAX {
            refuse!("the name at byte {at} exceeds the limit of {NAME_BYTES_MAX} bytes");
        }
        match byte {
            b'[' if commas >= SHARING_RANGES_MAX => {
                refuse!("more than the limit of {SHARING_RANGES_MAX} ranges share the options at byte {at}")
            }
            b',' => commas += 1,
            b';' | b'{' | b'}' | b'=' | b':' | b'[' | b']' | b'<' => commas = 0,
            _ => {}
        }
        if matches!(byte, b';' | b'{' | b'[' | b'<' | b',' | b'(') {
            declarations.spend(1)?;
        }
        previous = if is_in_name { byte } else { previous };
        at = if matches!(byte, b'"' | b'\'') { string_end(text, at) } else { at + 1 };
    }
    Ok(())
}

fn read_base64(text: &str, declarations: &mut InputBudget) -> Checked<ProtoSource> {
    static LAYOUTS: LazyLock<MessageLayouts> = LazyLock::new(|| {
        MessageLayouts::new(&DescriptorPool::global().get_file_by_name(DESCRIPTOR_FILE).expect("the file is built in"))
    });
    let invalid = |reason: &dyn std::fmt::Display| {
        InputFault::reported(format_args!("the text is neither a .proto file nor a descriptor in base64: {reason}"))
    };
    let given =
        STANDARD_NO_PAD.decode(text.replace(['\r', '\n'], "").trim_end_matches('=')).map_err(|it| invalid(&it))?;
    let encoded = wire::without_fields(&given, &[SOURCE_INFO_FIELD]).map_err(|it| invalid(&it))?;
    let id = LAYOUTS.named("google.protobuf.FileDescriptorProto").expect("the message is built in");
    let size = wire::check(&LAYOUTS, id, &encoded, 0).map_err(|it| invalid(&it))?;
    // A field has up to 16 values. The unknown bytes are custom options, which are decoded later.
    declarations.spend(size.values / 16 + size.unknown_bytes / 8)?;
    let descriptor = FileDescriptorProto::decode(&encoded[..]).map_err(|it| invalid(&it))?;
    match descriptor.syntax.as_deref() {
        None | Some("proto2" | "proto3") => Ok(ProtoSource { descriptor, encoded: Some(encoded) }),
        Some("editions") => refuse!("{NO_EDITIONS}"),
        Some(other) => refuse!("the syntax `{}` is unknown", excerpt(other)),
    }
}
