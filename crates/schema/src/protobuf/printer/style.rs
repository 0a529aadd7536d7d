//! The style of names that `protoc` demands in edition 2024, unless a file has `STYLE_LEGACY`.

use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};

/// Returns whether all names that `file` declares have the style.
pub(super) fn file_conforms(file: &FileDescriptorProto) -> bool {
    (file.package().is_empty() || is_lower_case(file.package()))
        && file.message_type.iter().all(message_conforms)
        && file.enum_type.iter().all(enum_conforms)
        && file.extension.iter().all(|field| is_lower_case(field.name()))
        && file.service.iter().all(|it| is_title_case(it.name()) && it.method.iter().all(|it| is_title_case(it.name())))
}

fn message_conforms(message: &DescriptorProto) -> bool {
    is_title_case(message.name())
        && message.field.iter().chain(&message.extension).all(|field| is_lower_case(field.name()))
        && message.oneof_decl.iter().all(|oneof| is_lower_case(oneof.name()))
        && message.nested_type.iter().all(message_conforms)
        && message.enum_type.iter().all(enum_conforms)
}

fn enum_conforms(declared: &EnumDescriptorProto) -> bool {
    is_title_case(declared.name()) && declared.value.iter().all(|it| is_snake_case(it.name(), u8::is_ascii_uppercase))
}

fn is_title_case(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_uppercase()) && !name.contains('_')
}

fn is_lower_case(name: &str) -> bool {
    is_snake_case(name, u8::is_ascii_lowercase)
}

/// Returns whether each word begins with a letter, and all letters have one case.
fn is_snake_case(name: &str, has_case: fn(&u8) -> bool) -> bool {
    name.split('_').all(|word| word.as_bytes().first().is_some_and(has_case))
        && name.bytes().all(|byte| has_case(&byte) || !byte.is_ascii_alphabetic())
}
