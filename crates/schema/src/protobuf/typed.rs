//! Reads binary Protobuf as typed values.

use prost_reflect::{Cardinality, Kind};

use super::layout::{FieldEncoding, FieldLayout, MessageLayout, MessageLayouts};
use super::{mapping, wire};
use crate::bytes::{UnreadBytes, utf8};
use crate::error::{Checked, refuse};
use crate::format::JsonStyle;
use crate::logical::TimeUnit::Nanos;
use crate::logical::{DecimalType, LogicalType, TimeType, WrittenTime};
use crate::typed::{TypeExpansion, TypedBudget, TypedField, TypedKind, TypedValue, scalars};

/// The kind that holds each unsigned integer of 64 bits.
const UNSIGNED_LONG: TypedKind = TypedKind::Decimal(20, 0);

const SECOND_NANOS: i128 = 1_000_000_000;

/// Returns the type of the message `id`.
pub(super) fn root(layouts: &MessageLayouts, id: usize) -> TypedField {
    TypeExpansion::deepest(&mut |expansion| expand_message(layouts, id, None, expansion))
}

fn expand_message(
    layouts: &MessageLayouts,
    id: usize,
    decimal: Option<DecimalType>,
    expansion: &mut TypeExpansion,
) -> TypedField {
    match well_known_kind(&layouts.all[id], decimal) {
        Some(kind) => TypedField::scalar(kind),
        None => expansion.nested(id, TypedKind::Struct, &mut |it| expand_fields(layouts, &layouts.all[id], it)),
    }
}

fn expand_fields(layouts: &MessageLayouts, layout: &MessageLayout, expansion: &mut TypeExpansion) -> Vec<TypedField> {
    let expand = |field: &FieldLayout| {
        let is_repeated = field.cardinality == Cardinality::Repeated;
        let single = match field.message() {
            Some(id) if is_repeated && is_entry(&layouts.all[id]) => {
                TypedField::new(TypedKind::Map, expand_fields(layouts, &layouts.all[id], expansion))
            }
            Some(id) => {
                let decimal = layouts.decimals.get(&format!("{}.{}", layout.descriptor.full_name(), field.name));
                expand_message(layouts, id, decimal.copied(), expansion)
            }
            None => TypedField::scalar(scalar_kind(&field.kind)),
        };
        let is_list = is_repeated && single.kind != TypedKind::Map;
        let whole = if is_list { TypedField::new(TypedKind::List, vec![single]) } else { single };
        // The simple name of an extension can equal that of a field.
        let extension = layout.descriptor.get_extension(field.number);
        TypedField { name: extension.map_or_else(|| field.name.clone(), |it| it.full_name().to_owned()), ..whole }
    };
    layout.fields.iter().map(expand).collect()
}

/// Returns whether a message is the entry of a map. A descriptor can claim that for any message.
fn is_entry(layout: &MessageLayout) -> bool {
    let is_key = |it: &FieldLayout| !matches!(it.kind, Kind::Message(_) | Kind::Float | Kind::Double);
    layout.is_map_entry && matches!(&layout.fields[..], [key, _] if is_key(key)) && has_no_list(layout)
}

fn has_no_list(layout: &MessageLayout) -> bool {
    layout.fields.iter().all(|field| field.cardinality != Cardinality::Repeated)
}

fn scalar_kind(kind: &Kind) -> TypedKind {
    match kind {
        Kind::Bool => TypedKind::Boolean,
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => TypedKind::Int,
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 | Kind::Uint32 | Kind::Fixed32 => TypedKind::Long,
        Kind::Uint64 | Kind::Fixed64 => UNSIGNED_LONG,
        Kind::Float => TypedKind::Float,
        Kind::Double => TypedKind::Double,
        Kind::String | Kind::Enum(_) => TypedKind::Text,
        Kind::Bytes => TypedKind::Bytes,
        Kind::Message(_) => TypedKind::Struct,
    }
}

/// Returns the kind of a message that stands for one value. The fields are compared too, because a
/// schema can declare another message with a well-known name.
fn well_known_kind(layout: &MessageLayout, decimal: Option<DecimalType>) -> Option<TypedKind> {
    use TypedKind::{Bytes, Date, Int, Json, Long, Struct, Text, Time, Timestamp};
    // No well-known message has five fields.
    let kinds: Vec<TypedKind> = layout.fields.iter().take(5).map(|field| scalar_kind(&field.kind)).collect();
    let (package, name) = layout.descriptor.full_name().rsplit_once('.')?;
    let kind = match (package, name, &kinds[..]) {
        ("google.protobuf", "Struct" | "Value" | "ListValue", _) => return Some(Json),
        ("google.protobuf", "Timestamp", [Long, Int]) => Timestamp,
        ("google.protobuf", "Duration", [Long, Int]) => Long,
        ("google.protobuf", _, [wrapped]) if name.ends_with("Value") && *wrapped != Struct => *wrapped,
        ("google.type", "Date", [Int, Int, Int]) => Date,
        ("google.type", "TimeOfDay", [Int, Int, Int, Int]) => Time,
        ("google.type", "Decimal", [Text]) => Text,
        ("confluent.type", "Decimal", [Bytes, Long, Int]) => {
            decimal.map_or(Text, |it| scalars::kind_of(LogicalType::Decimal(it)))
        }
        _ => return None,
    };
    has_no_list(layout).then_some(kind)
}

/// Converts the `fields` of a message for which [`well_known_kind`] has returned `kind`.
fn well_known_value(kind: TypedKind, mut fields: Vec<TypedValue<'_>>) -> Checked<TypedValue<'_>> {
    use TypedValue::{Bytes, Int, Long};
    match fields[..] {
        [Long(seconds), Int(nanos)] => {
            scalars::time(TimeType::Elapsed(Nanos), i128::from(seconds) * SECOND_NANOS + i128::from(nanos))
        }
        [Int(0), Int(0), Int(0)] => Ok(TypedValue::Null),
        [Int(year), Int(month), Int(day)] => match WrittenTime::date([year, month, day].map(i64::from)) {
            Some(date) => Ok(Int((date - jiff::civil::date(1970, 1, 1)).get_days())),
            None => refuse!("the year {year}, the month {month} and the day {day} are not a date"),
        },
        [Int(hours), Int(minutes), Int(seconds), Int(nanos)] => {
            let [hours, minutes, seconds, nanos] = [hours, minutes, seconds, nanos].map(i128::from);
            scalars::time(TimeType::OfDay(Nanos), ((hours * 60 + minutes) * 60 + seconds) * SECOND_NANOS + nanos)
        }
        [Bytes(ref unscaled), _, Int(scale)] => {
            scalars::decimal_of_bytes(kind, if unscaled.is_empty() { &[0] } else { unscaled }, scale)
        }
        _ => Ok(fields.swap_remove(0)),
    }
}

/// Returns the value of the message `id`. `root` is the result of [`root`].
pub(super) fn decode<'a>(
    layouts: &MessageLayouts,
    id: usize,
    root: &TypedField,
    message: &'a [u8],
) -> Checked<TypedValue<'a>> {
    wire::check(layouts, id, message, 0)?;
    TypedProtobufReader { layouts, budget: TypedBudget::new(message) }.message(id, root, &[message])
}

/// A reader of messages whose wire types have been checked.
struct TypedProtobufReader<'s> {
    layouts: &'s MessageLayouts,
    budget: TypedBudget,
}

impl<'a> TypedProtobufReader<'_> {
    /// Reads a message. If a single field occurs several times, its message has several `pieces`.
    fn message(&mut self, id: usize, typed: &TypedField, pieces: &[&'a [u8]]) -> Checked<TypedValue<'a>> {
        match typed.kind {
            TypedKind::Json => {
                self.budget.text(mapping::decode(self.layouts, id, &pieces.concat(), JsonStyle::Readable)?)
            }
            TypedKind::Struct => self.fields(id, typed, pieces).map(TypedValue::Struct),
            kind => well_known_value(kind, self.fields(id, typed, pieces)?),
        }
    }

    /// Returns one value for each field of a message.
    fn fields(&mut self, id: usize, typed: &TypedField, pieces: &[&'a [u8]]) -> Checked<Vec<TypedValue<'a>>> {
        let layout = &self.layouts.all[id];
        self.budget.values.spend(layout.fields.len())?;
        let mut values = Vec::with_capacity(layout.fields.len());
        for (field, found) in layout.fields.iter().zip(wire::field_values(layout, pieces)?) {
            let part = || &typed.parts[values.len()];
            let value = match field.message() {
                _ if field.cardinality == Cardinality::Repeated => self.repeated(field, part(), &found),
                // The fields of entries and of well-known messages always have a value.
                _ if found.is_empty() && field.has_presence && typed.kind == TypedKind::Struct => Ok(TypedValue::Null),
                Some(id) => self.message(id, part(), &found),
                None => self.scalar(field, &mut UnreadBytes(found.last().copied().unwrap_or(default_bytes(field)))),
            };
            values.push(value.map_err(|fault| fault.inside(&field.name))?);
        }
        Ok(values)
    }

    fn repeated(&mut self, field: &FieldLayout, typed: &TypedField, found: &[&'a [u8]]) -> Checked<TypedValue<'a>> {
        if let (TypedKind::Map, Some(id)) = (typed.kind, field.message()) {
            let entry = |bytes| Ok(self.fields(id, typed, &[bytes])?.try_into().expect("an entry has two fields"));
            return found.iter().copied().map(entry).collect::<Checked<_>>().map(TypedValue::map);
        }
        let is_number = matches!(field.encoding, FieldEncoding::Varint | FieldEncoding::Fixed(_));
        let mut items = Vec::new();
        for mut input in found.iter().copied().map(UnreadBytes) {
            // One occurrence has any count of packed numbers, or exactly one other value.
            let start = items.len();
            while if is_number { !input.0.is_empty() } else { items.len() == start } {
                self.budget.values.spend(1)?;
                let item = match field.message() {
                    Some(id) => self.message(id, &typed.parts[0], &[input.0]),
                    None => self.scalar(field, &mut input),
                };
                items.push(item.map_err(|fault| fault.at_index(items.len()))?);
            }
        }
        Ok(TypedValue::List(items))
    }

    /// Reads a scalar. As Protobuf specifies, a varint is cut to the width of its type.
    fn scalar(&mut self, field: &FieldLayout, input: &mut UnreadBytes<'a>) -> Checked<TypedValue<'a>> {
        Ok(match &field.kind {
            Kind::Bool => TypedValue::Boolean(input.varint()? != 0),
            Kind::Int32 => TypedValue::Int(input.varint()? as i32),
            Kind::Sint32 => TypedValue::Int(input.varint().map(|it| (it as u32 >> 1) as i32 ^ -((it & 1) as i32))?),
            Kind::Sfixed32 => TypedValue::Int(i32::from_le_bytes(input.array()?)),
            Kind::Int64 => TypedValue::Long(input.varint()? as i64),
            Kind::Sint64 => TypedValue::Long(input.zigzag()?),
            Kind::Sfixed64 => TypedValue::Long(i64::from_le_bytes(input.array()?)),
            Kind::Uint32 => TypedValue::Long((input.varint()? as u32).into()),
            Kind::Fixed32 => TypedValue::Long(u32::from_le_bytes(input.array()?).into()),
            Kind::Uint64 => TypedValue::Decimal(input.varint()?.into()),
            Kind::Fixed64 => TypedValue::Decimal(u64::from_le_bytes(input.array()?).into()),
            Kind::Float => TypedValue::Float(f32::from_le_bytes(input.array()?)),
            Kind::Double => TypedValue::Double(f64::from_le_bytes(input.array()?)),
            Kind::String => TypedValue::Text(utf8(input.0)?.into()),
            Kind::Bytes | Kind::Message(_) => TypedValue::Bytes(input.0.into()),
            Kind::Enum(declared) => {
                let number = input.varint()? as i32;
                self.budget
                    .text(declared.get_value(number).map_or_else(|| number.to_string(), |it| it.name().into()))?
            }
        })
    }
}

/// Returns bytes that decode to the default of a scalar field.
fn default_bytes(field: &FieldLayout) -> &'static [u8] {
    if matches!(field.encoding, FieldEncoding::Text | FieldEncoding::Bytes) { &[] } else { &[0; 8] }
}
