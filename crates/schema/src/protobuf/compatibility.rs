//! The rules by which one Protobuf file can read the data of another.
//!
//! Messages are matched by their full name, and fields by their number. Imported messages are
//! compared where a field uses them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::{Cardinality, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor};

use super::layout::declared_oneof;
use crate::error::{InputFault, excerpt};
use crate::limits::REASONS_MAX;

/// Returns the reasons why `reader` cannot read all data of `writer`.
pub(super) fn problems(reader: &FileDescriptor, writer: &FileDescriptor) -> Vec<String> {
    if reader.package_name() != writer.package_name() {
        let (reader, writer) = (excerpt(reader.package_name()), excerpt(writer.package_name()));
        return vec![format!("The reader has the package `{reader}`, but the writer has the package `{writer}`.")];
    }
    let mut comparison = MessageComparison::default();
    let declared = writer.parent_pool().all_messages().filter(|it| it.parent_file() == *writer && !it.is_map_entry());
    for written in declared {
        match reader.parent_pool().get_message_by_name(written.full_name()) {
            Some(expected) => comparison.enqueue(expected, written),
            None => comparison.report(written.full_name(), "the reader lacks this message of the writer".to_owned()),
        }
    }
    while let Some((expected, written)) = comparison.queue.pop_front() {
        comparison.fields(&expected, &written);
        comparison.oneofs(&expected, &written);
    }
    comparison.reasons
}

/// The properties of a field or an extension that decide its encoding.
struct FieldShape {
    name: String,
    kind: Kind,
    is_repeated: bool,
    is_group: bool,
}

impl From<&FieldDescriptor> for FieldShape {
    fn from(it: &FieldDescriptor) -> Self {
        let is_repeated = it.cardinality() == Cardinality::Repeated;
        FieldShape { name: it.full_name().to_owned(), kind: it.kind(), is_repeated, is_group: it.is_group() }
    }
}

impl From<&ExtensionDescriptor> for FieldShape {
    fn from(it: &ExtensionDescriptor) -> Self {
        let is_repeated = it.cardinality() == Cardinality::Repeated;
        FieldShape { name: it.full_name().to_owned(), kind: it.kind(), is_repeated, is_group: it.is_group() }
    }
}

/// Returns the fields and the extensions of a message by their numbers.
fn shapes(message: &MessageDescriptor) -> BTreeMap<u32, FieldShape> {
    let extensions = message.extensions().map(|it| (it.number(), FieldShape::from(&it)));
    message.fields().map(|it| (it.number(), FieldShape::from(&it))).chain(extensions).collect()
}

#[derive(Default)]
struct MessageComparison {
    /// The pairs of a reader's and a writer's message that remain to be compared.
    queue: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    seen: BTreeSet<(String, String)>,
    reasons: Vec<String>,
}

impl MessageComparison {
    fn enqueue(&mut self, reader: MessageDescriptor, writer: MessageDescriptor) {
        if self.seen.insert((reader.full_name().to_owned(), writer.full_name().to_owned())) {
            self.queue.push_back((reader, writer));
        }
    }

    fn report(&mut self, place: &str, reason: String) {
        if self.reasons.len() < REASONS_MAX {
            self.reasons.push(InputFault::new(reason).inside(place).sentence());
        }
    }

    fn fields(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        for expected in reader.fields() {
            let written = writer.get_field(expected.number());
            if is_required(&expected) && !written.as_ref().is_some_and(is_required) {
                self.report(expected.full_name(), "the reader requires the field, but the writer does not".to_owned());
            }
        }
        let written = shapes(writer);
        for (number, expected) in shapes(reader) {
            written.get(&number).into_iter().for_each(|written| self.field(&expected, written));
        }
        for written in writer.fields().filter(|field| reader.get_field(field.number()).is_none()) {
            if is_required(&written) {
                self.report(written.full_name(), "the reader lacks this required field of the writer".to_owned());
            } else if declared_oneof(&written).is_some() {
                self.report(written.full_name(), "the reader lacks this field of the writer's oneof".to_owned());
            }
        }
    }

    fn field(&mut self, reader: &FieldShape, writer: &FieldShape) {
        if !can_read(&reader.kind, &writer.kind) || reader.is_group != writer.is_group {
            let (expected, written) = (describe(reader), describe(writer));
            self.report(&reader.name, format!("the reader expects {expected}, but the writer has {written}"));
        } else if let (Kind::Message(expected), Kind::Message(written)) = (&reader.kind, &writer.kind) {
            self.enqueue(expected.clone(), written.clone());
        } else if reader.is_repeated != writer.is_repeated && !matches!(reader.kind, Kind::String | Kind::Bytes) {
            self.report(&reader.name, "a field with numbers is repeated in only one of the schemas".to_owned());
        }
    }

    /// Checks that the writer never sets two fields of which the reader keeps only one.
    fn oneofs(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        let oneof_index = |field: &FieldDescriptor| field.field_descriptor_proto().oneof_index;
        let mut first_members = BTreeMap::new();
        for expected in reader.fields() {
            let (Some(oneof), Some(written)) = (oneof_index(&expected), writer.get_field(expected.number())) else {
                continue;
            };
            let first = first_members.entry(oneof).or_insert_with(|| written.clone());
            if *first != written && (oneof_index(first).is_none() || oneof_index(first) != oneof_index(&written)) {
                let other = excerpt(first.name());
                let reason = format!("the reader has the field in a oneof with `{other}`, but the writer can set both");
                self.report(expected.full_name(), reason);
            }
        }
    }
}

fn is_required(field: &FieldDescriptor) -> bool {
    field.cardinality() == Cardinality::Required
}

/// Returns whether two types have the same encoding. The fields of messages are not compared.
fn can_read(reader: &Kind, writer: &Kind) -> bool {
    use Kind::{Bool, Bytes, Enum, Fixed32, Fixed64, Int32, Int64, Sfixed32, Sfixed64, Sint32, Sint64, Uint32, Uint64};
    match (reader, writer) {
        (Kind::Message(reader), Kind::Message(writer)) => {
            // The name of an entry comes from the name of its field, which may change.
            reader.full_name() == writer.full_name() || (reader.is_map_entry() && writer.is_map_entry())
        }
        (Enum(reader), Enum(writer)) => reader.full_name() == writer.full_name(),
        (Int32 | Int64 | Uint32 | Uint64, Int32 | Int64 | Uint32 | Uint64 | Bool | Enum(_)) => true,
        (Bool | Enum(_), Int32 | Int64 | Uint32 | Uint64) | (Sint32 | Sint64, Sint32 | Sint64) => true,
        (Fixed32 | Sfixed32, Fixed32 | Sfixed32) | (Fixed64 | Sfixed64, Fixed64 | Sfixed64) => true,
        // The reverse fails for bytes that are not UTF-8.
        (Bytes, Kind::String) => true,
        _ => reader == writer,
    }
}

fn describe(field: &FieldShape) -> String {
    match &field.kind {
        Kind::Message(entry) if entry.is_map_entry() => "a map".to_owned(),
        Kind::Message(group) if field.is_group => format!("the group `{}`", excerpt(group.full_name())),
        Kind::Message(message) => format!("the message `{}`", excerpt(message.full_name())),
        Kind::Enum(declared) => format!("the enum `{}`", excerpt(declared.full_name())),
        scalar => format!("the type `{scalar:?}`"),
    }
}
