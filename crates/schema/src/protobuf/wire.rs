//! Reads binary Protobuf without building a tree.
//!
//! A message is a sequence of *occurrences*. Each one is a tag, with the number of a field and a
//! wire type, and a value whose end the wire type determines.

use std::collections::BTreeMap;

use prost_reflect::Cardinality;

use super::layout::{FieldEncoding, FieldLayout, MessageLayout, MessageLayouts};
use crate::bytes::{UnreadBytes, utf8};
use crate::error::{Checked, excerpt, refuse};
use crate::limits::{DEPTH_MAX, OBJECT_VALUES, WRAPPERS_MAX};

/// The fields of `google.protobuf.Any`.
pub(super) const ANY_URL_FIELD: u32 = 1;
pub(super) const ANY_VALUE_FIELD: u32 = 2;

const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const DELIMITED: u64 = 2;
const GROUP_START: u64 = 3;
const GROUP_END: u64 = 4;
const FIXED_32: u64 = 5;

/// The size of the tree that a message would be.
#[derive(Default)]
pub(super) struct MessageSize {
    pub(super) values: usize,
    pub(super) unknown_bytes: usize,
}

struct FieldOccurrence<'a> {
    number: u32,
    wire_type: u64,
    /// The tag, and the length if there is one.
    head: &'a [u8],
    value: &'a [u8],
    /// The tag that ends a group.
    tail: &'a [u8],
}

impl<'a> FieldOccurrence<'a> {
    /// Reads the next occurrence, which is inside `groups` groups.
    fn read(input: &mut UnreadBytes<'a>, groups: usize) -> Checked<Self> {
        let (start, tag) = (input.0, input.varint()?);
        let (number @ 1..0x2000_0000, wire_type) = (tag >> 3, tag & 7) else {
            refuse!("{tag} is not the tag of a field")
        };
        let length = match wire_type {
            VARINT => {
                let mut ahead = *input;
                ahead.varint().map(|_| (input.0.len() - ahead.0.len()) as u64)?
            }
            FIXED_64 => 8,
            FIXED_32 => 4,
            DELIMITED => input.varint()?,
            GROUP_START => group_length(*input, number, groups + 1)?,
            _ => refuse!("the field {number} has the unexpected wire type {wire_type}"),
        };
        let (head, value, rest) = (&start[..start.len() - input.0.len()], input.take(length)?, input.0);
        if wire_type == GROUP_START {
            input.varint()?;
        }
        Ok(Self { number: number as u32, wire_type, head, value, tail: &rest[..rest.len() - input.0.len()] })
    }
}

fn group_length(mut input: UnreadBytes<'_>, number: u64, groups: usize) -> Checked<u64> {
    if groups > WRAPPERS_MAX {
        refuse!("the limit of {WRAPPERS_MAX} levels of groups is exceeded");
    }
    let bytes = input.0.len();
    while { input }.varint()? != (number << 3 | GROUP_END) {
        FieldOccurrence::read(&mut input, groups)?;
    }
    Ok((bytes - input.0.len()) as u64)
}

/// Returns the occurrences of a message. A caller must stop at the first error.
fn occurrences(message: &[u8]) -> impl Iterator<Item = Checked<FieldOccurrence<'_>>> {
    let mut input = UnreadBytes(message);
    std::iter::from_fn(move || (!input.0.is_empty()).then(|| FieldOccurrence::read(&mut input, 0)))
}

/// Checks that `message`, inside `depth` levels of JSON, is a value of the message `id`. Unknown
/// fields are allowed, and the content of an `Any` is not read.
pub(super) fn check(layouts: &MessageLayouts, id: usize, message: &[u8], depth: usize) -> Checked<MessageSize> {
    let mut size = MessageSize::default();
    check_message(layouts, &layouts.all[id], message, depth, &mut size).map(|()| size)
}

fn check_message(
    layouts: &MessageLayouts,
    layout: &MessageLayout,
    message: &[u8],
    depth: usize,
    size: &mut MessageSize,
) -> Checked<()> {
    // The conversion to JSON also visits the fields that are absent.
    size.values += if layout.is_map_entry { 0 } else { OBJECT_VALUES + layout.fields.len() / 16 };
    let mut present = Vec::new();
    for occurrence in occurrences(message) {
        let occurrence = occurrence?;
        let Some(field) = layout.field(occurrence.number) else {
            // A decoder builds a tree for an unknown group.
            let content = if occurrence.wire_type == GROUP_START { occurrence.value.len() } else { 0 };
            size.values += OBJECT_VALUES * (1 + content / 2);
            size.unknown_bytes += occurrence.value.len();
            continue;
        };
        present.extend((field.cardinality == Cardinality::Required).then_some(field.number));
        check_field(layouts, field, &occurrence, depth + 1, size).map_err(|fault| fault.inside(&field.name))?;
    }
    present.sort_unstable();
    match layout.required.iter().find(|number| present.binary_search(number).is_err()).and_then(|it| layout.field(*it))
    {
        Some(field) => refuse!("the required field `{}` is missing", excerpt(&field.name)),
        None => Ok(()),
    }
}

fn check_field(
    layouts: &MessageLayouts,
    field: &FieldLayout,
    occurrence: &FieldOccurrence<'_>,
    depth: usize,
    size: &mut MessageSize,
) -> Checked<()> {
    let (value, is_repeated) = (occurrence.value, field.cardinality == Cardinality::Repeated);
    size.values += field.weight;
    match (field.encoding, occurrence.wire_type) {
        (FieldEncoding::Varint, VARINT) | (FieldEncoding::Bytes, DELIMITED) => {}
        (FieldEncoding::Fixed(4), FIXED_32) | (FieldEncoding::Fixed(8), FIXED_64) => {}
        (FieldEncoding::Text, DELIMITED) => utf8(value).map(drop)?,
        (FieldEncoding::Message(id), DELIMITED) | (FieldEncoding::Group(id), GROUP_START) => {
            let layout = &layouts.all[id];
            // A list is a level of JSON. For a map, its entry is that level.
            let depth = depth + usize::from(is_repeated && !layout.is_map_entry);
            if depth >= DEPTH_MAX {
                refuse!("the limit of {DEPTH_MAX} levels of nesting is exceeded");
            }
            check_message(layouts, layout, value, depth, size)?;
        }
        (FieldEncoding::Varint, DELIMITED) if is_repeated => {
            let mut packed = UnreadBytes(value);
            while !packed.0.is_empty() {
                size.values += packed.varint().map(|_| 1)?;
            }
        }
        (FieldEncoding::Fixed(bytes), DELIMITED) if is_repeated => {
            if !value.len().is_multiple_of(bytes) {
                refuse!("{} bytes are not a list of numbers of {bytes} bytes", value.len());
            }
            size.values += value.len() / bytes;
        }
        (_, wire_type) => refuse!("the wire type {wire_type} does not match the type of the field"),
    }
    Ok(())
}

/// Returns the values of each field of a message that consists of `pieces`. A field of a oneof
/// removes the values of the other fields before it.
pub(super) fn field_values<'a>(layout: &MessageLayout, pieces: &[&'a [u8]]) -> Checked<Vec<Vec<&'a [u8]>>> {
    let (mut values, mut chosen) = (vec![Vec::new(); layout.fields.len()], BTreeMap::new());
    for occurrence in pieces.iter().flat_map(|piece| occurrences(piece)) {
        let FieldOccurrence { number, value, .. } = occurrence?;
        let Ok(position) = layout.fields.binary_search_by_key(&number, |field| field.number) else { continue };
        let previous = layout.fields[position].oneof.and_then(|oneof| chosen.insert(oneof, position));
        if let Some(previous) = previous.filter(|previous| *previous != position) {
            values[previous].clear();
        }
        values[position].push(value);
    }
    Ok(values)
}

/// Returns the last value of a field with a varint.
pub(super) fn varint_field(message: &[u8], number: u32) -> Option<u64> {
    let values = occurrences(message).map_while(Result::ok).filter(|it| it.number == number && it.wire_type == VARINT);
    UnreadBytes(values.last()?.value).varint().ok()
}

/// Returns `message` without the fields that have these numbers.
pub(super) fn without_fields(message: &[u8], numbers: &[u32]) -> Checked<Vec<u8>> {
    let mut rest = Vec::with_capacity(message.len());
    for occurrence in occurrences(message) {
        let FieldOccurrence { number, head, value, tail, .. } = occurrence?;
        if !numbers.contains(&number) {
            [head, value, tail].iter().for_each(|part| rest.extend_from_slice(part));
        }
    }
    Ok(rest)
}

/// Returns a message that prost-reflect has encoded, with the entries of each map in the order of
/// their bytes. The library writes them in a random order. No length changes.
pub(super) fn with_sorted_maps(layouts: &MessageLayouts, id: usize, message: &[u8]) -> Vec<u8> {
    sorted_at(layouts, id, message, 0)
}

fn sorted_at(layouts: &MessageLayouts, id: usize, message: &[u8], depth: usize) -> Vec<u8> {
    let layout = &layouts.all[id];
    // The bytes of an `Any` in an option are given as they are, and can be anything.
    let all = occurrences(message).collect::<Checked<Vec<_>>>().ok().filter(|_| depth <= DEPTH_MAX);
    let Some(all) = all else { return message.to_vec() };
    let url = all.iter().find(|occurrence| occurrence.number == ANY_URL_FIELD && layout.is_any());
    let content = url.and_then(|url| layouts.of_type_url(str::from_utf8(url.value).ok()?));
    let mut sorted = Vec::with_capacity(message.len());
    for run in all.chunk_by(|left, right| left.number == right.number) {
        let inner = match layout.field(run[0].number).map(|field| field.encoding) {
            Some(FieldEncoding::Message(id) | FieldEncoding::Group(id)) => Some(id),
            _ => content.filter(|_| run[0].number == ANY_VALUE_FIELD),
        };
        let rewrite = |it: &FieldOccurrence<'_>| match inner {
            Some(id) => [it.head, &sorted_at(layouts, id, it.value, depth + 1), it.tail].concat(),
            None => [it.head, it.value, it.tail].concat(),
        };
        let mut parts: Vec<Vec<u8>> = run.iter().map(rewrite).collect();
        if inner.is_some_and(|id| layouts.all[id].is_map_entry) {
            parts.sort_unstable();
        }
        sorted.extend(parts.concat());
    }
    sorted
}
