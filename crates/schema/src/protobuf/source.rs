//! Reads one Protobuf file from a `.proto` text or from a descriptor in base64.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost_reflect::DescriptorPool;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use super::adaptation::is_of_confluent;
use super::builtin::DESCRIPTOR_FILE;
use super::layout::MessageLayouts;
use super::syntax::ProtoSyntax;
use super::text::{ParsedFile, parse};
use super::wire;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::limits::{NAME_BYTES_MAX, SHARING_RANGES_MAX};
use crate::text::{CommentSyntax, string_end, without_comments};

/// The field of a descriptor with its comments and positions.
const SOURCE_INFO_FIELD: u32 = 9;

/// The field of a descriptor with its edition.
pub(super) const EDITION_FIELD: u32 = 14;

/// The tag of Confluent's options, which have the number 1088.
const CONFLUENT_TAG: [u8; 2] = [0x82, 0x44];

/// A file whose names are not resolved yet.
pub(super) struct ProtoSource {
    pub(super) descriptor: FileDescriptorProto,
    pub(super) syntax: ProtoSyntax,
    pub(super) form: SourceForm,
    /// Whether the file may have custom options, and whether Confluent's may be among them.
    pub(super) has_custom_options: bool,
    pub(super) has_confluent_options: bool,
}

/// The form in which a file was given.
pub(super) enum SourceForm {
    /// The text without its comments.
    Text(String),
    /// The descriptor. Only these bytes have its custom options.
    Encoded(Vec<u8>),
    BuiltIn,
}

impl ProtoSource {
    pub(super) fn built_in(descriptor: FileDescriptorProto) -> Self {
        let syntax = if descriptor.syntax() == "proto3" { ProtoSyntax::Proto3 } else { ProtoSyntax::Proto2 };
        Self { descriptor, syntax, form: SourceForm::BuiltIn, has_custom_options: false, has_confluent_options: false }
    }
}

/// Reads `text`, and spends its declarations before a library builds them.
pub(super) fn read(text: &str, declarations: &mut InputBudget) -> Checked<ProtoSource> {
    let content = text.trim_start_matches('\u{feff}').trim();
    // Each statement of a text has a `;` or a `{`. No descriptor begins like a comment.
    let is_text = content.is_empty() || content.starts_with("//");
    if !is_text && content.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte)) {
        read_base64(content, declarations)
    } else {
        read_text(without_comments(text, CommentSyntax::Protobuf)?, declarations)
    }
}

fn read_text(text: String, declarations: &mut InputBudget) -> Checked<ProtoSource> {
    scan(text.as_bytes(), declarations)?;
    let ParsedFile { mut descriptor, syntax, custom_options } = parse(&text)?;
    descriptor.syntax = syntax.fields().0.map(str::to_owned);
    Ok(ProtoSource {
        descriptor,
        syntax,
        form: SourceForm::Text(text),
        has_custom_options: !custom_options.is_empty(),
        has_confluent_options: custom_options.iter().any(|name| is_of_confluent(name)),
    })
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
    let fields =
        (descriptor.syntax.as_deref().filter(|it| *it != "proto2"), wire::varint_field(&encoded, EDITION_FIELD));
    // Some compilers also give proto2 and proto3 a number as an edition.
    let is_meant = |it: &ProtoSyntax| it.fields().0 == fields.0 && (!it.is_edition() || it.fields().1 == fields.1);
    let syntax = match (ProtoSyntax::EACH.into_iter().find(is_meant), fields) {
        (Some(syntax), _) => syntax,
        (None, (Some("editions"), edition)) => {
            refuse!("the edition with the number {} is unknown", edition.unwrap_or(0))
        }
        (None, _) => refuse!("the syntax `{}` is unknown", excerpt(descriptor.syntax())),
    };
    let (has_custom_options, has_tag) = (size.unknown_bytes > 0, encoded.windows(2).any(|tag| tag == CONFLUENT_TAG));
    let (form, has_confluent_options) = (SourceForm::Encoded(encoded), has_custom_options && has_tag);
    Ok(ProtoSource { descriptor, syntax, form, has_custom_options, has_confluent_options })
}
