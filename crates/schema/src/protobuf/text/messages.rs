//! Parses messages, fields and extensions. Like `protoc`, it declares a message for each map and
//! each group, and a oneof for each optional field of proto3.

use std::collections::BTreeSet;

use prost_reflect::prost_types::descriptor_proto::{ExtensionRange, ReservedRange};
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, FieldDescriptorProto, FileDescriptorProto, MessageOptions, OneofDescriptorProto,
    UninterpretedOption,
};

use super::constants::integer;
use super::parser::{ProtoParser, add_options};
use super::tokens::TokenKind;
use crate::error::Checked;
use crate::limits::MESSAGE_LEVELS_MAX;
use crate::protobuf::names::entry_name;
use crate::protobuf::options::quoted;
use crate::protobuf::syntax::{FIELD_NUMBER_MAX, ProtoSyntax};

/// The lists of a file or a message to which a field adds, each with its number in the descriptor.
pub(super) struct DeclarationScope<'a> {
    fields: (usize, &'a mut Vec<FieldDescriptorProto>),
    messages: (usize, &'a mut Vec<DescriptorProto>),
}

impl<'a> DeclarationScope<'a> {
    pub(super) fn of_file(file: &'a mut FileDescriptorProto) -> Self {
        Self { fields: (7, &mut file.extension), messages: (4, &mut file.message_type) }
    }

    fn of_extensions(message: &'a mut DescriptorProto) -> Self {
        Self { fields: (6, &mut message.extension), messages: (3, &mut message.nested_type) }
    }

    fn of_fields(message: &'a mut DescriptorProto) -> Self {
        Self { fields: (2, &mut message.field), messages: (3, &mut message.nested_type) }
    }
}

/// The statement that contains a field.
#[derive(Clone, Copy)]
enum FieldOwner<'a> {
    Message,
    Oneof(i32),
    Extend(&'a str),
}

impl ProtoParser<'_> {
    pub(super) fn message(&mut self) -> Checked<DescriptorProto> {
        let name = self.declared_name()?;
        self.message_body(name)
    }

    fn message_body(&mut self, name: Option<String>) -> Checked<DescriptorProto> {
        if self.path.len() > 2 * MESSAGE_LEVELS_MAX {
            return Err(self.tokens.next.fault(format_args!("messages nest deeper than {MESSAGE_LEVELS_MAX} levels")));
        }
        let mut message = DescriptorProto { name, ..DescriptorProto::default() };
        self.block(&mut |parser| parser.member(&mut message))?;
        add_optional_oneofs(&mut message);
        Ok(message)
    }

    fn member(&mut self, message: &mut DescriptorProto) -> Checked<()> {
        self.skip_visibility();
        match self.tokens.next.text {
            "message" => message.nested_type.push(self.located([3, message.nested_type.len()], Self::message)?),
            "enum" => message.enum_type.push(self.located([4, message.enum_type.len()], Self::enumeration)?),
            "extend" => self.extend(DeclarationScope::of_extensions(message))?,
            "option" => add_options!(message, [self.option_statement()?]),
            "oneof" => self.oneof(message)?,
            "extensions" => self.extension_ranges(message)?,
            "reserved" => {
                let ranges = self.reserved(&mut message.reserved_name, 1, FIELD_NUMBER_MAX)?.into_iter();
                let range = |(start, last): (i32, i32)| ReservedRange { start: Some(start), end: Some(last + 1) };
                message.reserved_range.extend(ranges.map(range));
            }
            _ => self.field(&mut DeclarationScope::of_fields(message), FieldOwner::Message)?,
        }
        Ok(())
    }

    fn extension_ranges(&mut self, message: &mut DescriptorProto) -> Checked<()> {
        self.tokens.take();
        let (ranges, options) = (self.ranges(1, FIELD_NUMBER_MAX)?, self.bracketed_options()?);
        for (start, last) in ranges {
            let mut range = ExtensionRange { start: Some(start), end: Some(last + 1), options: None };
            add_options!(range, options.clone());
            message.extension_range.push(range);
        }
        self.tokens.expect(";")
    }

    fn oneof(&mut self, message: &mut DescriptorProto) -> Checked<()> {
        let (start, fields_before) = (self.tokens.next, message.field.len());
        let mut oneof = OneofDescriptorProto { name: self.declared_name()?, options: None };
        let owner = FieldOwner::Oneof(message.oneof_decl.len() as i32);
        self.block(&mut |parser| {
            match parser.tokens.next.text {
                "option" => add_options!(oneof, [parser.option_statement()?]),
                _ => parser.field(&mut DeclarationScope::of_fields(message), owner)?,
            }
            Ok(())
        })?;
        message.oneof_decl.push(oneof);
        if message.field.len() == fields_before { Err(start.fault("a oneof has no fields")) } else { Ok(()) }
    }

    pub(super) fn extend(&mut self, mut scope: DeclarationScope<'_>) -> Checked<()> {
        self.tokens.take();
        let extendee = self.tokens.dotted_name()?;
        self.block(&mut |parser| parser.field(&mut scope, FieldOwner::Extend(&extendee)))
    }

    fn field(&mut self, scope: &mut DeclarationScope<'_>, owner: FieldOwner<'_>) -> Checked<()> {
        let place = [scope.fields.0, scope.fields.1.len()];
        let (mut field, entry) = self.located(place, |parser| parser.field_head(owner))?;
        if field.r#type == Some(Type::Group.into()) {
            let name = field.name.replace(field.name().to_lowercase());
            field.type_name.clone_from(&name);
            let place = [scope.messages.0, scope.messages.1.len()];
            scope.messages.1.push(self.located(place, |parser| parser.message_body(name))?);
        } else {
            self.tokens.expect(";")?;
        }
        scope.messages.1.extend(entry);
        scope.fields.1.push(field);
        Ok(())
    }

    /// Reads a field up to its options. Returns it, and the message for its entries if it is a map.
    fn field_head(&mut self, owner: FieldOwner<'_>) -> Checked<(FieldDescriptorProto, Option<DescriptorProto>)> {
        let mut field = FieldDescriptorProto::default();
        let is_map = self.tokens.next.text == "map" && self.tokens.second().text == "<";
        let parts = match (is_map, owner) {
            (true, FieldOwner::Message) => Some(self.map_types()?),
            (true, _) => return Err(self.tokens.next.fault("a map cannot be in a oneof or an extension")),
            (false, _) => self.label(&mut field, owner).and_then(|()| self.field_type(&mut field)).map(|()| None)?,
        };
        field.name = Some(self.tokens.word()?);
        self.tokens.expect("=")?;
        self.note_position(Some(3));
        field.number = Some(integer(&mut self.tokens, 1..=i32::MAX)?);
        self.field_options(&mut field)?;
        match owner {
            FieldOwner::Message => {}
            FieldOwner::Oneof(index) => field.oneof_index = Some(index),
            FieldOwner::Extend(extendee) => field.extendee = Some(extendee.to_owned()),
        }
        let entry = parts.map(|parts| {
            field.set_label(Label::Repeated);
            field.type_name = Some(entry_name(field.name()));
            let options = Some(MessageOptions { map_entry: Some(true), ..MessageOptions::default() });
            DescriptorProto { name: field.type_name.clone(), field: parts, options, ..DescriptorProto::default() }
        });
        Ok((field, entry))
    }

    fn label(&mut self, field: &mut FieldDescriptorProto, owner: FieldOwner<'_>) -> Checked<()> {
        let start = self.tokens.next;
        let labels = [("optional", Label::Optional), ("required", Label::Required), ("repeated", Label::Repeated)];
        let label = labels.into_iter().find(|(word, _)| self.tokens.skip(word)).map(|(_, label)| label);
        let problem = match (label, self.syntax, owner) {
            (Some(_), _, FieldOwner::Oneof(_)) => "a field of a oneof cannot have a label",
            (None, ProtoSyntax::Proto2, FieldOwner::Message | FieldOwner::Extend(_)) => {
                "a field of proto2 needs the label optional, required or repeated"
            }
            (Some(Label::Required), _, FieldOwner::Extend(_)) => "an extension cannot be required",
            (Some(Label::Required), ProtoSyntax::Proto3, _) => "proto3 has no required fields",
            (Some(Label::Optional | Label::Required), syntax, _) if syntax.is_edition() => {
                "editions have `features.field_presence` instead of this label"
            }
            _ => {
                field.set_label(label.unwrap_or(Label::Optional));
                field.proto3_optional =
                    (label == Some(Label::Optional) && self.syntax == ProtoSyntax::Proto3).then_some(true);
                return Ok(());
            }
        };
        Err(start.fault(problem))
    }

    fn field_type(&mut self, field: &mut FieldDescriptorProto) -> Checked<()> {
        self.note_position(Some(6));
        let start = self.tokens.next;
        let is_keyword = start.kind == TokenKind::Word && start.text.bytes().all(|byte| !byte.is_ascii_uppercase());
        match Type::from_str_name(&format!("TYPE_{}", start.text.to_uppercase())).filter(|_| is_keyword) {
            None | Some(Type::Message | Type::Enum) => field.type_name = Some(self.tokens.dotted_name()?),
            Some(Type::Group) if self.syntax != ProtoSyntax::Proto2 => {
                return Err(start.fault("only proto2 has groups"));
            }
            Some(scalar) => {
                self.tokens.take();
                field.set_type(scalar);
            }
        }
        Ok(())
    }

    fn map_types(&mut self) -> Checked<Vec<FieldDescriptorProto>> {
        self.tokens.take();
        let mut parts = Vec::new();
        for (before, name, number) in [("<", "key", 1), (",", "value", 2)] {
            self.tokens.expect(before)?;
            let (name, label) = (Some(name.to_owned()), Some(Label::Optional.into()));
            let mut part =
                FieldDescriptorProto { name, number: Some(number), label, ..FieldDescriptorProto::default() };
            self.field_type(&mut part)?;
            parts.push(part);
        }
        self.tokens.expect(">").map(|()| parts)
    }

    /// `default` and `json_name` are written like options, but belong to the field itself.
    fn field_options(&mut self, field: &mut FieldDescriptorProto) -> Checked<()> {
        let start = self.tokens.next;
        for option in self.bracketed_options()? {
            let name = if let [part] = &option.name[..]
                && !part.is_extension
            {
                part.name_part.as_str()
            } else {
                ""
            };
            let (place, value) = match name {
                "default" if self.syntax == ProtoSyntax::Proto3 || field.label() == Label::Repeated => {
                    return Err(start.fault("this field cannot have a default"));
                }
                "default" => (&mut field.default_value, default_text(field.r#type, &option)),
                "json_name" => (&mut field.json_name, option.string_value.and_then(|it| String::from_utf8(it).ok())),
                _ => {
                    add_options!(field, [option]);
                    continue;
                }
            };
            if value.is_none() || std::mem::replace(place, value).is_some() {
                return Err(start.fault(format_args!("the option `{name}` is repeated, or has the wrong type,")));
            }
        }
        Ok(())
    }
}

/// Returns a default as a descriptor has it. `kind` is the type, unless the field names one.
fn default_text(kind: Option<i32>, option: &UninterpretedOption) -> Option<String> {
    let string = option.string_value.as_deref();
    match kind.and_then(|kind| Type::try_from(kind).ok()) {
        Some(Type::String) => Some(String::from_utf8_lossy(string?).into_owned()),
        Some(Type::Bytes) => Some(quoted(string?)).map(|literal| literal[1..literal.len() - 1].to_owned()),
        Some(Type::Float | Type::Double) if option.negative_int_value == Some(0) => Some("-0".to_owned()),
        _ => {
            let whole = option.positive_int_value.map(i128::from).or(option.negative_int_value.map(i128::from));
            let number =
                whole.map(|it| it.to_string()).or(option.double_value.map(|it| format!("{it:?}").to_lowercase()));
            number.or(option.identifier_value.clone())
        }
    }
}

/// Gives each optional field of proto3 its own oneof, whose name is not in use.
fn add_optional_oneofs(message: &mut DescriptorProto) {
    let names = message.field.iter().map(|it| it.name()).chain(message.oneof_decl.iter().map(|it| it.name()));
    let mut names: BTreeSet<String> = names.map(str::to_owned).collect();
    for field in message.field.iter_mut().filter(|field| field.proto3_optional()) {
        let mut name =
            if field.name().starts_with('_') { field.name().to_owned() } else { format!("_{}", field.name()) };
        while !names.insert(name.clone()) {
            name.insert(0, 'X');
        }
        field.oneof_index = Some(message.oneof_decl.len() as i32);
        message.oneof_decl.push(OneofDescriptorProto { name: Some(name), options: None });
    }
}
