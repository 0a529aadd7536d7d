//! Rewrites a valid file that prost-reflect refuses into one that it accepts, and that has the same
//! binary data. The library knows no editions, demands that each option is declared, and has
//! stricter rules for the names of fields than `protoc`.

use std::collections::BTreeSet;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use prost_reflect::{DynamicMessage, Value};

use super::names::default_json_name;
use super::syntax::{FIELD_NUMBER_MAX, ProtoSyntax};

/// The options that decide what data a file has.
const STRUCTURAL_OPTIONS: [&str; 3] = ["allow_alias", "map_entry", "packed"];

/// The features that the library's `descriptor.proto` has.
const FEATURES: [&str; 6] =
    ["field_presence", "enum_type", "repeated_field_encoding", "utf8_validation", "message_encoding", "json_format"];

/// The options that remain in a file. Each variant keeps fewer than the one before.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeptOptions {
    All,
    /// The structural ones, features, and Confluent's, which have the scale of a decimal.
    Meaningful,
    /// The structural ones and features.
    Structural,
}

/// Changes the options of a declaration that are still text.
macro_rules! keep_options {
    ($declaration:expr, $kept:expr) => {
        if let Some(options) = &mut $declaration.options {
            $kept.apply(&mut options.uninterpreted_option);
        }
    };
}

impl KeptOptions {
    /// Removes the other options from `file`.
    pub(super) fn in_file(self, file: &mut FileDescriptorProto) {
        keep_options!(file, self);
        file.extension.iter_mut().for_each(|field| keep_options!(field, self));
        file.enum_type.iter_mut().for_each(|declared| self.in_enum(declared));
        for service in &mut file.service {
            keep_options!(service, self);
            service.method.iter_mut().for_each(|method| keep_options!(method, self));
        }
        each_message(&mut file.message_type, &mut |message| {
            keep_options!(message, self);
            message.field.iter_mut().chain(&mut message.extension).for_each(|field| keep_options!(field, self));
            message.oneof_decl.iter_mut().for_each(|oneof| keep_options!(oneof, self));
            message.extension_range.iter_mut().for_each(|range| keep_options!(range, self));
            message.enum_type.iter_mut().for_each(|declared| self.in_enum(declared));
        });
    }

    fn in_enum(self, declared: &mut EnumDescriptorProto) {
        keep_options!(declared, self);
        declared.value.iter_mut().for_each(|value| keep_options!(value, self));
    }

    fn apply(self, options: &mut Vec<UninterpretedOption>) {
        if self == KeptOptions::All {
            return;
        }
        let assignment = |name: &str| {
            let parts = ["features", name].map(|part| NamePart { name_part: part.to_owned(), is_extension: false });
            let identifier_value = Some(feature(options, name)?.to_owned());
            Some(UninterpretedOption { name: parts.into(), identifier_value, ..UninterpretedOption::default() })
        };
        let features: Vec<UninterpretedOption> = FEATURES.into_iter().filter_map(assignment).collect();
        options.retain(|option| match &option.name[..] {
            [first, ..] if first.is_extension => self == KeptOptions::Meaningful && is_of_confluent(&first.name_part),
            [only] => STRUCTURAL_OPTIONS.contains(&only.name_part.as_str()),
            _ => false,
        });
        options.extend(features);
    }
}

/// Returns whether an option with this name is declared in `confluent/meta.proto`.
pub(super) fn is_of_confluent(name: &str) -> bool {
    name.trim_start_matches('.').starts_with("confluent.")
}

/// Returns the value of `features.NAME = VALUE`, or of `features = { NAME: VALUE }`.
fn feature<'a>(options: &'a [UninterpretedOption], name: &str) -> Option<&'a str> {
    options.iter().find_map(|option| match &option.name[..] {
        [first, ..] if first.is_extension || first.name_part != "features" => None,
        [_] => option.aggregate_value().split(' ').skip_while(|word| *word != name).nth(2),
        [_, second] if second.name_part == name => option.identifier_value.as_deref(),
        _ => None,
    })
}

fn each_message(messages: &mut [DescriptorProto], visit: &mut dyn FnMut(&mut DescriptorProto)) {
    for message in messages {
        visit(message);
        each_message(&mut message.nested_type, visit);
    }
}

/// Makes `file` acceptable as proto2, with as few changes as possible.
pub(super) fn describe(file: &mut FileDescriptorProto) {
    file.syntax = None;
    // Only the extensions of a MessageSet have higher numbers. They are unknown fields in its data.
    file.extension.retain(|field| field.number() <= FIELD_NUMBER_MAX);
    each_message(&mut file.message_type, &mut |message| {
        message.extension.retain(|field| field.number() <= FIELD_NUMBER_MAX);
        for (position, name) in separate_json_names(&message.field) {
            message.field[position].json_name = Some(name);
        }
    });
}

/// Does to the JSON names in an encoded `FileDescriptorProto` or `DescriptorProto` what
/// [`describe`] does. `messages` are those that `encoded` has in the field `list`.
pub(super) fn describe_encoded(encoded: &mut DynamicMessage, list: &str, messages: &[DescriptorProto]) {
    let Some(Value::List(items)) = encoded.get_field_by_name_mut(list) else { return };
    for (item, message) in items.iter_mut().filter_map(Value::as_message_mut).zip(messages) {
        for (position, name) in separate_json_names(&message.field) {
            let field = item.get_field_by_name_mut("field").and_then(|it| it.as_list_mut()?[position].as_message_mut());
            field.into_iter().for_each(|field| field.set_field_by_name("json_name", Value::String(name.clone())));
        }
        describe_encoded(item, "nested_type", &message.nested_type);
    }
}

/// Returns the positions of the fields whose JSON name an earlier one has, each with an unused
/// name.
fn separate_json_names(fields: &[FieldDescriptorProto]) -> Vec<(usize, String)> {
    let mut taken: BTreeSet<String> = fields.iter().map(json_name).collect();
    let mut seen = BTreeSet::new();
    let repeated = fields.iter().enumerate().filter(|(_, field)| !seen.insert(json_name(field)));
    let unused =
        |field: &FieldDescriptorProto| [field.name().to_owned(), format!("{}_{}", field.name(), field.number())];
    repeated
        .filter_map(|(at, field)| Some((at, unused(field).into_iter().find(|it| taken.insert(it.clone()))?)))
        .collect()
}

fn json_name(field: &FieldDescriptorProto) -> String {
    field.json_name.clone().unwrap_or_else(|| default_json_name(field.name()))
}

/// Gives a file from [`describe`] the data of its `syntax`, in the terms of proto2 or proto3.
pub(super) fn lower(file: &mut FileDescriptorProto, syntax: ProtoSyntax) {
    // The library allows only enums that begin with 0 in proto3. A file with another enum becomes
    // proto2, so its fields with implicit presence are left out of JSON unless they are stored.
    let begin_with_zero = |all: &mut [EnumDescriptorProto]| {
        // The default of proto3 is 0, wherever that value is declared.
        for declared in all.iter_mut().filter(|_| syntax == ProtoSyntax::Proto3) {
            let zero = declared.value.iter().position(|value| value.number() == 0);
            declared.value[..=zero.unwrap_or(0)].rotate_right(1);
        }
        all.iter().all(|it| it.value.first().is_some_and(|it| it.number() == 0))
    };
    let mut is_proto3 = syntax != ProtoSyntax::Proto2 && begin_with_zero(&mut file.enum_type);
    let defaults = file.options.clone().unwrap_or_default().uninterpreted_option;
    let defaults = FEATURES.map(|name| feature(&defaults, name));
    each_message(&mut file.message_type, &mut |message| {
        is_proto3 &= begin_with_zero(&mut message.enum_type);
        separate_similar_names(&mut message.field);
        if syntax.is_edition() && !message.options.as_ref().is_some_and(|options| options.map_entry()) {
            let entries = message.nested_type.iter().filter(|it| it.options.as_ref().is_some_and(|it| it.map_entry()));
            let entries: BTreeSet<&str> = entries.map(|entry| entry.name()).collect();
            let fields = message.field.iter_mut().filter(|field| !entries.contains(field.type_name()));
            fields.chain(&mut message.extension).for_each(|field| apply_features(field, &defaults));
        }
    });
    file.extension.iter_mut().filter(|_| syntax.is_edition()).for_each(|field| apply_features(field, &defaults));
    file.syntax = is_proto3.then(|| "proto3".to_owned());
}

/// `defaults` are the file's values of the [`FEATURES`].
fn apply_features(field: &mut FieldDescriptorProto, defaults: &[Option<&str>; FEATURES.len()]) {
    let own = field.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option).to_vec();
    let [presence, _, repeated, _, encoding, _] =
        std::array::from_fn(|at| feature(&own, FEATURES[at]).or(defaults[at]));
    match (field.label(), presence) {
        (Label::Repeated, _) => field.options.get_or_insert_default().packed = Some(repeated != Some("EXPANDED")),
        (_, Some("LEGACY_REQUIRED")) => field.set_label(Label::Required),
        _ => {}
    }
    let is_explicit = field.label() != Label::Repeated && field.oneof_index.is_none() && presence != Some("IMPLICIT");
    field.proto3_optional = is_explicit.then_some(true);
    // The library ignores this type if the name is that of an enum.
    if encoding == Some("DELIMITED") && field.type_name.is_some() {
        field.set_type(Type::Group);
    }
}

/// Renames fields whose names differ only in case and underscores. They keep their JSON names.
fn separate_similar_names(fields: &mut [FieldDescriptorProto]) {
    let mut seen = BTreeSet::new();
    // JSON may use both names of a field, so those with two different ones are not renamed.
    let mut ordered: Vec<&mut FieldDescriptorProto> = fields.iter_mut().collect();
    ordered.sort_by_key(|field| json_name(field) == field.name());
    for field in ordered {
        field.json_name = Some(json_name(field));
        while !seen.insert(field.name().replace('_', "").to_lowercase()) {
            field.name = Some(format!("{}_{}", field.name(), field.number()));
        }
    }
}
