//! The messages of a schema as a flat table, and the indexes by which a payload names one of them.
//!
//! The indexes are the path to the message: its position in the file, then in each outer message.
//! They follow their count, all as zigzag varints. A count of 0 means the first message.

use std::collections::BTreeMap;

use prost_reflect::{Cardinality, FieldDescriptor, FileDescriptor, Kind, MapKey, MessageDescriptor, OneofDescriptor};

use crate::bytes::{UnreadBytes, push_zigzag};
use crate::error::{Checked, excerpt, refuse};
use crate::logical::DecimalType;

/// All messages of a file and of its imports. The position of a message is its id.
pub(super) struct MessageLayouts {
    pub(super) all: Vec<MessageLayout>,
    /// The types of the fields that declare the scale of a decimal, by their full names.
    pub(super) decimals: BTreeMap<String, DecimalType>,
    ids: BTreeMap<String, usize>,
    file: FileDescriptor,
    /// The messages at the top level of the file.
    roots: Vec<usize>,
}

pub(super) struct MessageLayout {
    pub(super) descriptor: MessageDescriptor,
    /// The fields and the extensions, ordered by their number.
    pub(super) fields: Vec<FieldLayout>,
    /// The numbers of the required fields.
    pub(super) required: Vec<u32>,
    pub(super) is_map_entry: bool,
    nested: Vec<usize>,
}

pub(super) struct FieldLayout {
    pub(super) number: u32,
    pub(super) name: String,
    pub(super) encoding: FieldEncoding,
    pub(super) kind: Kind,
    pub(super) cardinality: Cardinality,
    /// Whether an absent field differs from one with the default value.
    pub(super) has_presence: bool,
    /// The position of the field's oneof in its message.
    pub(super) oneof: Option<i32>,
    /// The values as which one occurrence counts. A decoder clears the other fields of its oneof.
    pub(super) weight: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FieldEncoding {
    Varint,
    /// A number with this many bytes.
    Fixed(usize),
    Text,
    Bytes,
    Message(usize),
    Group(usize),
}

impl MessageLayouts {
    pub(super) fn new(file: &FileDescriptor) -> Self {
        let messages = || file.parent_pool().all_messages();
        let ids: BTreeMap<String, usize> = messages().map(|it| it.full_name().to_owned()).zip(0..).collect();
        let (all, roots) =
            (messages().map(|it| MessageLayout::new(it, &ids)), file.messages().map(|it| ids[it.full_name()]));
        let is_decimal = |it: &FieldDescriptor| it.kind().as_message().is_some_and(|it| it.name() == "Decimal");
        let fields = messages().flat_map(|it| it.fields().filter(is_decimal).collect::<Vec<_>>());
        let decimals = fields.filter_map(|it| Some((it.full_name().to_owned(), declared_decimal(&it)?))).collect();
        Self { all: all.collect(), decimals, roots: roots.collect(), file: file.clone(), ids }
    }

    pub(super) fn named(&self, full_name: &str) -> Option<usize> {
        self.ids.get(full_name).copied()
    }

    /// Returns the message that the URL of an `Any` names.
    pub(super) fn of_type_url(&self, url: &str) -> Option<usize> {
        self.named(url.rsplit_once('/')?.1)
    }

    /// Returns the messages of the file itself, without the entries of maps.
    pub(super) fn declared(&self) -> impl Iterator<Item = &MessageLayout> {
        self.all.iter().filter(|message| !message.is_map_entry && message.descriptor.parent_file() == self.file)
    }

    /// Returns the message of the file with this full or relative name, or the first one.
    pub(super) fn find(&self, name: Option<&str>) -> Checked<usize> {
        let Some(name) = name else { return self.child(&self.roots, 0) };
        let names = [name.trim_start_matches('.').to_owned(), format!("{}.{name}", self.file.package_name())];
        let mut found = names.iter().filter_map(|name| self.named(name));
        match found.find(|id| self.all[*id].descriptor.parent_file() == self.file) {
            Some(id) => Ok(id),
            None => refuse!("the schema has no message `{}`", excerpt(name)),
        }
    }

    /// Returns the message that the start of `payload` names, and the rest.
    pub(super) fn split_indexes<'a>(&self, payload: &'a [u8]) -> Checked<(usize, &'a [u8])> {
        let mut input = UnreadBytes(payload);
        let Ok(count @ 0..) = input.zigzag() else { refuse!("the payload does not begin with message indexes") };
        let mut id = self.child(&self.roots, if count == 0 { 0 } else { input.zigzag()? })?;
        for _ in 1..count {
            id = self.child(&self.all[id].nested, input.zigzag()?)?;
        }
        Ok((id, input.0))
    }

    /// Returns the encoded indexes of a message of the file.
    pub(super) fn indexes(&self, id: usize) -> Vec<u8> {
        // A descriptor's path alternates between the number of a list and a position in it.
        let path: Vec<i32> = self.all[id].descriptor.path().iter().skip(1).step_by(2).copied().collect();
        let path = if path == [0] { &[] } else { &path[..] };
        let mut encoded = Vec::new();
        push_zigzag(&mut encoded, path.len() as i64);
        path.iter().for_each(|index| push_zigzag(&mut encoded, (*index).into()));
        encoded
    }

    fn child(&self, messages: &[usize], index: i64) -> Checked<usize> {
        match usize::try_from(index).ok().and_then(|index| messages.get(index)) {
            Some(id) => Ok(*id),
            None => refuse!("the message index {index} is out of range for {} messages", messages.len()),
        }
    }
}

impl MessageLayout {
    fn new(descriptor: MessageDescriptor, ids: &BTreeMap<String, usize>) -> Self {
        let layout = |number, name: &str, kind: Kind, is_group, cardinality, oneof_fields: usize| {
            let encoding = FieldEncoding::of(&kind, is_group, ids);
            let (name, weight) = (name.to_owned(), 1 + oneof_fields / 16);
            FieldLayout { number, name, encoding, kind, cardinality, has_presence: true, oneof: None, weight }
        };
        let mut fields = Vec::new();
        for it in descriptor.fields() {
            let oneof_fields = it.containing_oneof().map_or(0, |oneof| oneof.fields().len());
            fields.push(FieldLayout {
                has_presence: it.supports_presence(),
                oneof: it.field_descriptor_proto().oneof_index,
                ..layout(it.number(), it.name(), it.kind(), it.is_group(), it.cardinality(), oneof_fields)
            });
        }
        for it in descriptor.extensions() {
            let searched = descriptor.extensions().len();
            fields.push(layout(it.number(), it.name(), it.kind(), it.is_group(), it.cardinality(), searched));
        }
        fields.sort_by_key(|field| field.number);
        fields.dedup_by_key(|field| field.number);
        let required = fields.iter().filter(|it| it.cardinality == Cardinality::Required).map(|it| it.number).collect();
        let nested = descriptor.child_messages().map(|nested| ids[nested.full_name()]).collect();
        Self { is_map_entry: descriptor.is_map_entry(), descriptor, fields, required, nested }
    }

    pub(super) fn field(&self, number: u32) -> Option<&FieldLayout> {
        self.fields.binary_search_by_key(&number, |field| field.number).ok().map(|position| &self.fields[position])
    }

    pub(super) fn is_any(&self) -> bool {
        self.descriptor.full_name() == "google.protobuf.Any"
    }
}

impl FieldLayout {
    /// Returns the id of the field's message, unless it is a scalar.
    pub(super) fn message(&self) -> Option<usize> {
        if let FieldEncoding::Message(id) | FieldEncoding::Group(id) = self.encoding { Some(id) } else { None }
    }
}

impl FieldEncoding {
    fn of(kind: &Kind, is_group: bool, ids: &BTreeMap<String, usize>) -> Self {
        match kind {
            Kind::Message(message) if is_group => FieldEncoding::Group(ids[message.full_name()]),
            Kind::Message(message) => FieldEncoding::Message(ids[message.full_name()]),
            Kind::String => FieldEncoding::Text,
            Kind::Bytes => FieldEncoding::Bytes,
            Kind::Float | Kind::Fixed32 | Kind::Sfixed32 => FieldEncoding::Fixed(4),
            Kind::Double | Kind::Fixed64 | Kind::Sfixed64 => FieldEncoding::Fixed(8),
            _ => FieldEncoding::Varint,
        }
    }
}

/// Returns the oneof of a field, unless the compiler has made it for the label `optional`.
pub(super) fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|_| !field.field_descriptor_proto().proto3_optional())
}

/// Returns the precision and the scale in a field's option `confluent.field_meta`.
fn declared_decimal(field: &FieldDescriptor) -> Option<DecimalType> {
    let (options, extension) = (field.options(), field.parent_pool().get_extension_by_name("confluent.field_meta")?);
    let meta = options.extensions().find(|(known, _)| *known == extension)?.1.as_message()?;
    let parameters = meta.get_field_by_name("params")?;
    let parameter =
        |name: &str| parameters.as_map()?.get(&MapKey::String(name.to_owned()))?.as_str()?.parse::<i32>().ok();
    Some(DecimalType {
        precision: parameter("precision").and_then(|it| it.try_into().ok()),
        scale: parameter("scale")?,
    })
}
