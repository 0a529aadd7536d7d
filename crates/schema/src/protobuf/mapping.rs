//! Protobuf's JSON mapping. prost-reflect converts, and this module adds limits and a fixed order.

use std::collections::BTreeMap;
use std::io;

use prost_reflect::bytes::Bytes;
use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor, ReflectMessage, SerializeOptions, Value};

use super::layout::MessageLayouts;
use super::readable::{self, TYPE_KEY};
use super::wire::{self, ANY_URL_FIELD, ANY_VALUE_FIELD};
use crate::budget::InputBudget;
use crate::bytes::utf8;
use crate::error::{Checked, InputFault, refuse};
use crate::format::{JsonStyle, ValueNotation};
use crate::limits::{DEPTH_MAX, WRAPPERS_MAX, output_bytes_max};
use crate::text::JsonTree;

/// Returns the JSON of the message `id`. It includes the fields that have their default value.
pub(super) fn decode(layouts: &MessageLayouts, id: usize, message: &[u8], style: JsonStyle) -> Checked<String> {
    let mut decoder = BoundedDecoder { layouts, values: InputBudget::of_values(), wrappers: 0 };
    let tree = decoder.decode(id, Bytes::copy_from_slice(message), 0)?;
    let bytes = InputBudget::new(output_bytes_max(message.len()), "bytes of JSON for a payload of this size");
    let mut out = BoundedJson { text: Vec::new(), bytes };
    let options =
        SerializeOptions::new().skip_default_fields(false).stringify_64_bit_integers(style == JsonStyle::Tagged);
    tree.serialize_with_options(&mut serde_json::Serializer::new(&mut out), &options).map_err(InputFault::reported)?;
    drop(tree);
    let mut json = JsonTree::parse(utf8(&out.text)?, &mut InputBudget::of_values())?;
    FieldOrder { layouts, positions: BTreeMap::new() }.message(&layouts.all[id].descriptor, &mut json);
    if style == JsonStyle::Readable {
        readable::make_readable(layouts, id, &mut json);
    }
    Ok(json.compact())
}

/// Returns the bytes of the message `id` that `json` describes.
pub(super) fn encode(
    layouts: &MessageLayouts,
    id: usize,
    json: &str,
    notation: Option<ValueNotation>,
) -> Checked<Vec<u8>> {
    let mut given = JsonTree::parse_data(json)?;
    if any_levels(&given) > WRAPPERS_MAX {
        refuse!("the limit of {WRAPPERS_MAX} levels of `Any` is exceeded");
    }
    let takes_readable = notation != Some(ValueNotation::Standard);
    let standard = match readable::has_logical_types(layouts) {
        true => readable::make_standard(layouts, id, &mut given, takes_readable, InputBudget::of_replacements(json))
            .map(|()| Some(given.compact()))?,
        false => None,
    };
    drop(given);
    let mut input = serde_json::Deserializer::from_str(standard.as_deref().unwrap_or(json));
    let tree = DynamicMessage::deserialize(layouts.all[id].descriptor.clone(), &mut input);
    let encoded = tree.map_err(InputFault::reported)?.encode_to_vec();
    // The library does not check required fields.
    BoundedDecoder { layouts, values: InputBudget::of_values(), wrappers: 0 }.decode(id, encoded.clone().into(), 0)?;
    Ok(wire::with_sorted_maps(layouts, id, &encoded))
}

fn any_levels(json: &JsonTree) -> usize {
    let inner = match json {
        JsonTree::Array(items) => items.iter().map(any_levels).max(),
        other => other.members().iter().map(|(_, value)| any_levels(value)).max(),
    };
    inner.unwrap_or(0) + usize::from(json.get(TYPE_KEY).is_some())
}

/// Decodes a message if it is within the limits, together with the content of each `Any`.
struct BoundedDecoder<'a> {
    layouts: &'a MessageLayouts,
    values: InputBudget,
    /// The `Any` messages around the current one.
    wrappers: usize,
}

impl BoundedDecoder<'_> {
    fn decode(&mut self, id: usize, message: Bytes, depth: usize) -> Checked<DynamicMessage> {
        self.values.spend(wire::check(self.layouts, id, &message, depth)?.values)?;
        let tree = DynamicMessage::decode(self.layouts.all[id].descriptor.clone(), message);
        let tree = tree.map_err(InputFault::reported)?;
        self.visit_message(&tree, depth).map(|()| tree)
    }

    /// Checks the content of each `Any`, which the library will decode without a limit.
    fn visit_message(&mut self, message: &DynamicMessage, depth: usize) -> Checked<()> {
        if message.descriptor().full_name() == "google.protobuf.Any" {
            return self.visit_any(message, depth + 1);
        }
        let mut values = message.fields().map(|(_, value)| value).chain(message.extensions().map(|(_, value)| value));
        values.try_for_each(|value| self.visit(value, depth + 1))
    }

    fn visit(&mut self, value: &Value, depth: usize) -> Checked<()> {
        match value {
            Value::Message(message) => self.visit_message(message, depth),
            Value::List(items) => items.iter().try_for_each(|item| self.visit(item, depth + 1)),
            Value::Map(map) => {
                let mut entries: Vec<_> = map.iter().collect();
                entries.sort_by_key(|(key, _)| *key);
                entries.into_iter().try_for_each(|(_, value)| self.visit(value, depth + 1))
            }
            _ => Ok(()),
        }
    }

    fn visit_any(&mut self, any: &DynamicMessage, depth: usize) -> Checked<()> {
        if self.wrappers == WRAPPERS_MAX || depth >= DEPTH_MAX {
            refuse!("the limit of {WRAPPERS_MAX} levels of `Any` or {DEPTH_MAX} levels of nesting is exceeded");
        }
        let (url, content) = (any.get_field_by_number(ANY_URL_FIELD), any.get_field_by_number(ANY_VALUE_FIELD));
        let (Some(Value::String(url)), Some(Value::Bytes(content))) = (url.as_deref(), content.as_deref()) else {
            refuse!("the schema declares `google.protobuf.Any` with other fields than the standard ones");
        };
        let Some(id) = self.layouts.of_type_url(url) else {
            return Err(InputFault::reported(format_args!("the schema lacks the type `{url}` of an `Any`")));
        };
        self.wrappers += 1;
        self.decode(id, content.clone(), depth)?;
        self.wrappers -= 1;
        Ok(())
    }
}

struct BoundedJson {
    text: Vec<u8>,
    bytes: InputBudget,
}

impl io::Write for BoundedJson {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes.spend(bytes.len()).map_err(|fault| io::Error::other(fault.to_string()))?;
        self.text.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Puts fields into the order of their declarations, and the keys of maps into ascending order.
struct FieldOrder<'a> {
    layouts: &'a MessageLayouts,
    /// For each message that has occurred, the position and the type of its fields by JSON name.
    positions: BTreeMap<String, BTreeMap<String, (usize, Kind)>>,
}

impl FieldOrder<'_> {
    fn message(&mut self, descriptor: &MessageDescriptor, json: &mut JsonTree) {
        let content = json.get(TYPE_KEY).and_then(JsonTree::as_str).and_then(|url| self.layouts.of_type_url(url));
        let descriptor = match (descriptor.full_name(), content) {
            ("google.protobuf.Struct" | "google.protobuf.Value" | "google.protobuf.ListValue", _) => {
                return json.sort();
            }
            ("google.protobuf.Any", Some(id)) => &self.layouts.all[id].descriptor,
            _ => descriptor,
        };
        let JsonTree::Object(members) = json else { return };
        let fields = self.positions.entry(descriptor.full_name().to_owned()).or_insert_with(|| positions(descriptor));
        // Extensions have no position. They follow the fields, and keep their order.
        members.sort_by_cached_key(|(key, _)| (key != TYPE_KEY, fields.get(key).map_or(usize::MAX, |field| field.0)));
        let kinds: Vec<Option<Kind>> = members.iter().map(|(key, _)| fields.get(key).map(|it| it.1.clone())).collect();
        for ((_, value), kind) in members.iter_mut().zip(kinds) {
            match kind {
                Some(kind) => self.value(&kind, value),
                None => value.sort(),
            }
        }
    }

    fn value(&mut self, kind: &Kind, json: &mut JsonTree) {
        match (kind, json) {
            (Kind::Message(_), JsonTree::Array(items)) => items.iter_mut().for_each(|item| self.value(kind, item)),
            (Kind::Message(entry), JsonTree::Object(members)) if entry.is_map_entry() => {
                members.sort_by(|left, right| left.0.cmp(&right.0));
                let kind = entry.map_entry_value_field().kind();
                members.iter_mut().for_each(|(_, value)| self.value(&kind, value));
            }
            (Kind::Message(message), json) => self.message(message, json),
            _ => {}
        }
    }
}

fn positions(message: &MessageDescriptor) -> BTreeMap<String, (usize, Kind)> {
    let declared = message.descriptor_proto().field.iter().filter_map(|field| message.get_field(field.number() as u32));
    declared.enumerate().map(|(position, field)| (field.json_name().to_owned(), (position, field.kind()))).collect()
}
