//! Refuses files that would make prost-reflect panic, recurse deeply, or use quadratic time or
//! memory. It sees each file before its names are resolved.

use std::collections::BTreeSet;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};
use prost_reflect::{DescriptorPool, Kind, MessageDescriptor};

use super::names::{is_identifier, scoped};
use crate::budget::InputBudget;
use crate::error::{Checked, excerpt, refuse};
use crate::limits::{LIST_ITEMS_MAX, NAME_BYTES_MAX, PACKAGE_PARTS_MAX, PARTS_MAX};
use crate::text::string_end;

/// The numbers below this one are for the standard options.
const FIRST_CUSTOM_OPTION: i32 = 900;

/// Returns the options of a declaration that are still text. Each kind has its own type of options.
macro_rules! uninterpreted {
    ($declaration:expr) => {
        $declaration.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

/// The resources that the files of one schema have used so far.
pub(super) struct DescriptorGuard {
    pub(super) names: InputBudget,
    extensions: InputBudget,
    enum_defaults: InputBudget,
    /// The custom options, by the simple name of the message that they extend and their number.
    custom_options: BTreeSet<(String, i32)>,
}

impl DescriptorGuard {
    pub(super) fn new() -> Self {
        let extensions = InputBudget::new(LIST_ITEMS_MAX, "extensions");
        let enum_defaults = InputBudget::new(LIST_ITEMS_MAX, "defaults of fields with an enum");
        Self { names: InputBudget::of_names(), extensions, enum_defaults, custom_options: BTreeSet::new() }
    }

    /// Returns whether a file has declared a custom option with this number.
    pub(super) fn has_option_number(&self, number: i32) -> bool {
        self.custom_options.iter().any(|(_, declared)| *declared == number)
    }

    pub(super) fn file(&mut self, file: &FileDescriptorProto) -> Checked<()> {
        let package = file.package();
        if package.len() > NAME_BYTES_MAX || package.split('.').count() > PACKAGE_PARTS_MAX {
            refuse!("the name of the package exceeds the limit of {NAME_BYTES_MAX} bytes or {PACKAGE_PARTS_MAX} parts");
        }
        if !package.is_empty() {
            package.split('.').try_for_each(check_identifier)?;
        }
        check_options(uninterpreted!(file))?;
        file.message_type.iter().try_for_each(|message| self.message(package, message))?;
        file.enum_type.iter().try_for_each(|declared| self.enumeration(package, declared))?;
        file.extension.iter().try_for_each(|field| self.extension(package, field))?;
        file.service.iter().try_for_each(|service| self.service(package, service))
    }

    fn message(&mut self, scope: &str, message: &DescriptorProto) -> Checked<()> {
        let name = self.declare(scope, message.name(), uninterpreted!(message))?;
        check_message(&name, message).map_err(|fault| fault.inside(&name))?;
        message.field.iter().try_for_each(|field| self.field(&name, field))?;
        for oneof in &message.oneof_decl {
            self.declare(&name, oneof.name(), uninterpreted!(oneof))?;
        }
        message.nested_type.iter().try_for_each(|nested| self.message(&name, nested))?;
        message.enum_type.iter().try_for_each(|declared| self.enumeration(&name, declared))?;
        message.extension.iter().try_for_each(|field| self.extension(&name, field))
    }

    fn field(&mut self, scope: &str, field: &FieldDescriptorProto) -> Checked<()> {
        if field.type_name().len().max(field.json_name().len()).max(field.extendee().len()) > NAME_BYTES_MAX {
            refuse!("a name in the field `{}` exceeds the limit of {NAME_BYTES_MAX} bytes", excerpt(field.name()));
        }
        self.enum_defaults.spend(usize::from(field.default_value.is_some() && field.type_name.is_some()))?;
        self.declare(scope, field.name(), uninterpreted!(field)).map(drop)
    }

    fn extension(&mut self, scope: &str, field: &FieldDescriptorProto) -> Checked<()> {
        self.extensions.spend(1)?;
        let (extended, number) = (field.extendee().rsplit('.').next().unwrap_or_default(), field.number());
        let is_option = standard_options(&scoped("google.protobuf", extended)).is_some();
        if is_option && !self.custom_options.insert((extended.to_owned(), number)) {
            refuse!("two extensions of {extended} have the number {number}");
        }
        self.field(scope, field)
    }

    fn enumeration(&mut self, scope: &str, declared: &EnumDescriptorProto) -> Checked<()> {
        let name = self.declare(scope, declared.name(), uninterpreted!(declared))?;
        if declared.value.is_empty() {
            refuse!("the enum `{}` has no values", excerpt(&name));
        }
        let ranges = declared.reserved_range.iter().map(|range| (range.start().into(), i64::from(range.end()) + 1));
        check_ranges(ranges.collect()).map_err(|fault| fault.inside(&name))?;
        declared.value.iter().try_for_each(|value| self.declare(scope, value.name(), uninterpreted!(value)).map(drop))
    }

    fn service(&mut self, scope: &str, service: &ServiceDescriptorProto) -> Checked<()> {
        let name = self.declare(scope, service.name(), uninterpreted!(service))?;
        service
            .method
            .iter()
            .try_for_each(|method| self.declare(&name, method.name(), uninterpreted!(method)).map(drop))
    }

    /// Checks the name and the options of a declaration, and returns its full name.
    fn declare(&mut self, scope: &str, name: &str, options: &[UninterpretedOption]) -> Checked<String> {
        check_identifier(name)?;
        let full_name = scoped(scope, name);
        if full_name.len() > NAME_BYTES_MAX {
            refuse!("the full name of `{}` exceeds the limit of {NAME_BYTES_MAX} bytes", excerpt(name));
        }
        // The library keeps several copies of each name.
        self.names.spend(4 * full_name.len())?;
        check_options(options).map_err(|fault| fault.inside(&full_name))?;
        Ok(full_name)
    }
}

fn check_message(name: &str, message: &DescriptorProto) -> Checked<()> {
    let reserved = message.reserved_range.iter().map(|range| (range.start(), range.end()));
    let ranges = reserved.chain(message.extension_range.iter().map(|range| (range.start(), range.end())));
    check_ranges(ranges.map(|(start, end)| (start.into(), end.into())).collect())?;
    message.extension_range.iter().try_for_each(|range| check_options(uninterpreted!(range)))?;
    let mut members: Vec<i32> = message.field.iter().filter_map(|field| field.oneof_index).collect();
    members.sort_unstable();
    if members.chunk_by(i32::eq).any(|oneof| oneof.len() > LIST_ITEMS_MAX) {
        refuse!("a oneof exceeds the limit of {LIST_ITEMS_MAX} fields");
    }
    if is_map_entry(message) && !has_key_and_value(message) {
        refuse!("the entry of a map must have exactly an integer, bool or string `key = 1` and a `value = 2`");
    }
    match standard_options(name) {
        Some(standard) if !agrees_with(message, &standard) => refuse!("the message differs from the standard options"),
        _ => Ok(()),
    }
}

/// Checks ranges whose ends are exclusive.
fn check_ranges(mut ranges: Vec<(i64, i64)>) -> Checked<()> {
    InputBudget::new(LIST_ITEMS_MAX, "ranges of numbers").spend(ranges.len())?;
    ranges.sort_unstable();
    if ranges.iter().any(|(start, end)| start >= end) || ranges.windows(2).any(|pair| pair[0].1 > pair[1].0) {
        refuse!("ranges of numbers must not be empty or overlap");
    }
    Ok(())
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    let sets_it = |option: &UninterpretedOption| {
        option.name.iter().any(|part| part.name_part == "map_entry") && option.identifier_value() != "false"
    };
    message.options.as_ref().is_some_and(|options| options.map_entry()) || uninterpreted!(message).iter().any(sets_it)
}

fn has_key_and_value(entry: &DescriptorProto) -> bool {
    let [key, value] = &entry.field[..] else { return false };
    let is_key_type = key.type_name.is_none() && !matches!(key.r#type(), Type::Double | Type::Float | Type::Bytes);
    let are_single = entry.field.iter().all(|field| field.label() == Label::Optional && field.oneof_index.is_none());
    (key.number(), value.number()) == (1, 2) && is_key_type && are_single && value.r#type() != Type::Group
}

/// Returns the built-in message with this full name, if it holds the options of declarations.
fn standard_options(full_name: &str) -> Option<MessageDescriptor> {
    full_name.ends_with("Options").then(|| DescriptorPool::global().get_message_by_name(full_name))?
}

/// Returns whether the options that are encoded with `message` can be decoded with `standard`.
fn agrees_with(message: &DescriptorProto, standard: &MessageDescriptor) -> bool {
    let agrees = |field: &FieldDescriptorProto| {
        let Some(known) = standard.get_field(field.number() as u32) else { return true };
        let has_type = match known.kind() {
            Kind::Message(_) => true,
            Kind::Enum(known) => {
                let is_named = [known.name(), &format!(".{}", known.full_name())].contains(&field.type_name());
                is_named && message.enum_type.iter().any(|declared| declared.name() == known.name())
            }
            _ => field.type_name.is_none() && field.r#type == known.field_descriptor_proto().r#type,
        };
        has_type && field.label() == known.field_descriptor_proto().label()
    };
    message.field.iter().all(agrees) && message.extension_range.iter().all(|range| range.start() >= FIRST_CUSTOM_OPTION)
}

fn check_identifier(name: &str) -> Checked<()> {
    if !is_identifier(name) {
        refuse!("`{}` is not an identifier", excerpt(name));
    }
    Ok(())
}

fn check_options(options: &[UninterpretedOption]) -> Checked<()> {
    if options.iter().any(|option| option.name.len() > PARTS_MAX || depth(option.aggregate_value()) > PARTS_MAX) {
        refuse!("an option exceeds the limit of {PARTS_MAX} parts of its name or levels of its value");
    }
    Ok(())
}

/// Returns the levels of messages in a value in the text format. Its parser stops at the first
/// error, so a bracket that closes nothing cannot hide later levels.
fn depth(value: &str) -> usize {
    let (bytes, mut at, mut depth, mut deepest) = (value.as_bytes(), 0, 0_usize, 0);
    while let Some(&byte) = bytes.get(at) {
        match byte {
            // A descriptor can have comments here, which could hide brackets. A text has none left.
            b'#' => return usize::MAX,
            b'{' | b'<' => depth += 1,
            b'}' | b'>' => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
        at = if matches!(byte, b'"' | b'\'') { string_end(bytes, at) } else { at + 1 };
    }
    deepest
}
