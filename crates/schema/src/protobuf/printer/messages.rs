//! Prints messages, fields and extensions.
//!
//! A map or a group declares a message where its field is. That message counts in the indexes of
//! the messages beside it, so those are printed between the fields where their order requires it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor,
    Value,
};

use super::output::{ProtoOutput, bracketed};
use crate::error::{Checked, refuse};
use crate::protobuf::layout::declared_oneof;
use crate::protobuf::names::{default_json_name, entry_name};
use crate::protobuf::options::{constants, quoted};
use crate::protobuf::syntax::{FIELD_NUMBER_MAX, ProtoSyntax};

/// The declarations of a file or a message, in their order.
pub(super) struct ScopeContent {
    name: String,
    fields: Vec<FieldDescriptor>,
    extensions: Vec<ExtensionDescriptor>,
    messages: Vec<MessageDescriptor>,
    enums: Vec<EnumDescriptor>,
}

impl ScopeContent {
    pub(super) fn of_file(file: &FileDescriptor) -> Self {
        let (extensions, messages, enums) =
            (file.extensions().collect(), file.messages().collect(), file.enums().collect());
        Self { name: file.package_name().to_owned(), fields: Vec::new(), extensions, messages, enums }
    }

    fn of_message(message: &MessageDescriptor) -> Self {
        let fields =
            message.descriptor_proto().field.iter().filter_map(|field| message.get_field(field.number() as u32));
        Self {
            name: message.full_name().to_owned(),
            fields: fields.collect(),
            extensions: message.child_extensions().collect(),
            messages: message.child_messages().collect(),
            enums: message.child_enums().collect(),
        }
    }
}

/// The properties that fields and extensions share.
struct PrintedField<'a> {
    proto: &'a FieldDescriptorProto,
    kind: Kind,
    options: DynamicMessage,
    default: Value,
}

/// Prints the fields and the extensions of one scope, and its messages in their order.
struct ScopePrinter<'a> {
    out: &'a mut ProtoOutput,
    scope: &'a str,
    /// The positions of the messages that fields declare, by the full name of the field.
    implied: BTreeMap<String, usize>,
    /// The other messages that have not been printed yet, with their positions.
    explicit: VecDeque<(usize, MessageDescriptor)>,
}

pub(super) fn print_scope(out: &mut ProtoOutput, mut content: ScopeContent) -> Checked<()> {
    if out.is_sorted() {
        content.fields.sort_by_key(FieldDescriptor::number);
    }
    let members = members(&content.fields);
    let implied = implied_messages(&content, &members);
    let taken: BTreeSet<&usize> = implied.values().collect();
    let explicit = content.messages.iter().cloned().enumerate().filter(|(at, _)| !taken.contains(at)).collect();
    let mut printer = ScopePrinter { out, scope: &content.name, implied, explicit };
    members.iter().try_for_each(|fields| printer.member(fields))?;
    for extensions in content.extensions.chunk_by(|left, right| left.containing_message() == right.containing_message())
    {
        printer.extend(extensions)?;
    }
    printer.messages_before(usize::MAX)?;
    content.enums.iter().try_for_each(|declared| out.enumeration(declared))
}

/// Returns each field outside of a oneof by itself, and the fields of each oneof together.
fn members(fields: &[FieldDescriptor]) -> Vec<Vec<FieldDescriptor>> {
    let (mut members, mut oneofs) = (Vec::<Vec<FieldDescriptor>>::new(), BTreeMap::new());
    for field in fields {
        let oneof = declared_oneof(field).and(field.field_descriptor_proto().oneof_index);
        let position = oneof.map_or(members.len(), |oneof| *oneofs.entry(oneof).or_insert(members.len()));
        match members.get_mut(position) {
            Some(member) => member.push(field.clone()),
            None => members.push(vec![field.clone()]),
        }
    }
    members
}

/// Finds the groups and the entries of maps. An entry is printed as a message if `map` would move
/// it past a message that a record can name.
fn implied_messages(content: &ScopeContent, members: &[Vec<FieldDescriptor>]) -> BTreeMap<String, usize> {
    let positions: BTreeMap<&str, usize> = content.messages.iter().map(MessageDescriptor::full_name).zip(0..).collect();
    let position = |kind: Kind| positions.get(kind.as_message()?.full_name()).copied();
    let (mut implied, mut taken, mut last) = (BTreeMap::new(), BTreeSet::new(), None);
    let last_explicit = content.messages.iter().rposition(|message| !message.is_map_entry());
    for field in members.iter().flatten() {
        let Some(at) = position(field.kind()) else { continue };
        let is_in_order = Some(at) > last || (Some(at) > last_explicit && last > last_explicit);
        let is_map = field.is_map() && content.messages[at].name() == entry_name(field.name()) && is_in_order;
        if (is_map || field.is_group()) && taken.insert(at) {
            implied.insert(field.full_name().to_owned(), at);
            last = last.max(Some(at));
        }
    }
    for extension in content.extensions.iter().filter(|extension| extension.is_group()) {
        let at = position(extension.kind()).filter(|at| taken.insert(*at));
        implied.extend(at.map(|at| (extension.full_name().to_owned(), at)));
    }
    implied
}

impl ScopePrinter<'_> {
    fn member(&mut self, fields: &[FieldDescriptor]) -> Checked<()> {
        self.messages_before_fields(&mut fields.iter().map(FieldDescriptor::full_name))?;
        let oneof = declared_oneof(&fields[0]);
        if let Some(oneof) = &oneof {
            self.out.open(&format!("oneof {}", oneof.name()))?;
            self.out.option_lines(&oneof.options(), self.scope)?;
        }
        for field in fields {
            let (proto, default) = (field.field_descriptor_proto(), field.default_value());
            self.field(
                field.full_name(),
                &PrintedField { proto, kind: field.kind(), options: field.options(), default },
            )?;
        }
        if oneof.is_some() { self.out.close() } else { Ok(()) }
    }

    /// Prints extensions of the same message.
    fn extend(&mut self, extensions: &[ExtensionDescriptor]) -> Checked<()> {
        self.messages_before_fields(&mut extensions.iter().map(ExtensionDescriptor::full_name))?;
        let extended = self.out.names.of_symbol(extensions[0].containing_message().full_name(), [self.scope; 2]);
        self.out.open(&format!("extend {extended}"))?;
        for field in extensions {
            let (proto, default) = (field.field_descriptor_proto(), field.default_value());
            self.field(
                field.full_name(),
                &PrintedField { proto, kind: field.kind(), options: field.options(), default },
            )?;
        }
        self.out.close()
    }

    fn field(&mut self, full_name: &str, field: &PrintedField<'_>) -> Checked<()> {
        let (proto, label) = (field.proto, self.label(field.proto));
        let number = format!("{}{}", proto.number(), bracketed(&self.field_options(field)?));
        let implied = field.kind.as_message().filter(|_| self.implied.contains_key(full_name));
        match (implied, proto.r#type() == Type::Group) {
            (Some(group), true) => print_message(self.out, &format!("{label}group {} = {number}", group.name()), group),
            (None, true) => refuse!("the group `{}` is not declared beside its field", proto.name()),
            (Some(entry), false) => {
                let [key, value] = [entry.map_entry_key_field(), entry.map_entry_value_field()]
                    .map(|part| self.type_name(part.field_descriptor_proto()));
                self.out.line(&format!("map<{key}, {value}> {} = {number};", proto.name()))
            }
            (None, false) => self.out.line(&format!("{label}{} {} = {number};", self.type_name(proto), proto.name())),
        }
    }

    fn label(&self, field: &FieldDescriptorProto) -> &'static str {
        match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.proto3_optional() => "optional ",
            Label::Optional if self.out.syntax != ProtoSyntax::Proto2 || field.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        }
    }

    fn type_name(&self, field: &FieldDescriptorProto) -> String {
        match field.type_name() {
            "" => field.r#type().as_str_name().trim_start_matches("TYPE_").to_lowercase(),
            name => self.out.names.relative(name, self.scope),
        }
    }

    fn field_options(&self, field: &PrintedField<'_>) -> Checked<Vec<String>> {
        let (proto, mut options) = (field.proto, Vec::new());
        match (&proto.default_value, &field.kind) {
            (None, _) => {}
            // The number alone would not tell aliases apart.
            (Some(name), Kind::Enum(_)) => options.push(format!("default = {name}")),
            (Some(_), kind) => options.push(format!("default = {}", constants(&field.default, kind)?.concat())),
        }
        let json_name = proto.json_name.as_ref().filter(|name| **name != default_json_name(proto.name()));
        options.extend(json_name.map(|name| format!("json_name = {}", quoted(name.as_bytes()))));
        options.extend(self.out.assignments(&field.options, self.scope)?);
        Ok(options)
    }

    /// Prints the messages that precede those which the fields with these full names declare.
    fn messages_before_fields(&mut self, fields: &mut dyn Iterator<Item = &str>) -> Checked<()> {
        let first = fields.filter_map(|name| self.implied.get(name)).min().copied();
        first.map_or(Ok(()), |position| self.messages_before(position))
    }

    fn messages_before(&mut self, end: usize) -> Checked<()> {
        while let Some((_, message)) = self.explicit.pop_front_if(|(position, _)| *position < end) {
            print_message(self.out, &format!("message {}", message.name()), &message)?;
        }
        Ok(())
    }
}

fn print_message(out: &mut ProtoOutput, head: &str, message: &MessageDescriptor) -> Checked<()> {
    let proto = message.descriptor_proto();
    out.open(head)?;
    out.own_option_lines(&message.options(), message.full_name())?;
    let reserved = proto.reserved_range.iter().map(|range| (range.start(), range.end() - 1));
    out.ranges("reserved", reserved.collect(), FIELD_NUMBER_MAX)?;
    out.reserved_names(&proto.reserved_name)?;
    let extensions = proto.extension_range.iter().map(|range| (range.start(), range.end() - 1));
    out.ranges("extensions", extensions.collect(), FIELD_NUMBER_MAX)?;
    print_scope(out, ScopeContent::of_message(message))?;
    out.close()
}
