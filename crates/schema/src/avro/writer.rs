//! Writes JSON as binary Avro.
//!
//! The value of a union is first read as `{"tag": value}`, and then as a bare value of each branch
//! in turn. A failed attempt is undone, but its steps count.

use super::logical::{LogicalBytes, bytes_of};
use super::reader::deeper;
use super::types::{AvroField, AvroKind, AvroRecord, AvroType, AvroTypes};
use crate::budget::InputBudget;
use crate::bytes::push_zigzag;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::format::ValueNotation;
use crate::limits::{avro_steps_max, output_bytes_max};
use crate::logical::{Decimal, LogicalType, parse_uuid};
use crate::text::JsonTree;

/// The steps as which a failed attempt counts, because it builds a message.
const FAILURE_STEPS: usize = 8;

/// The bytes of a string that count as one step.
const STEP_BYTES: usize = 32;

/// Returns the payload for the value in `json`. Without a `notation`, both are accepted.
pub(super) fn write(types: &AvroTypes, json: &str, notation: Option<ValueNotation>) -> Checked<Vec<u8>> {
    let value = JsonTree::parse_data(json)?;
    match (types[types.root].logical, value.as_str()) {
        (Some(logical), _) if types.is_raw() => return LogicalBytes { logical, size: None }.content(&value, notation),
        (None, Some(text)) if types.is_raw() => return bytes_of(text),
        _ => {}
    }
    let steps = InputBudget::new(avro_steps_max(json.len()), "steps for a value of this size");
    let out_bytes_max = output_bytes_max(json.len());
    let mut writer = AvroWriter { types, notation, is_in_default: false, out: Vec::new(), out_bytes_max, steps };
    writer.value(types.root, &value, 0)?;
    Ok(writer.out)
}

struct AvroWriter<'a> {
    types: &'a AvroTypes,
    notation: Option<ValueNotation>,
    /// A default is in the standard notation, and is written even if its logical type forbids it.
    is_in_default: bool,
    out: Vec<u8>,
    out_bytes_max: usize,
    steps: InputBudget,
}

impl AvroWriter<'_> {
    fn value(&mut self, id: usize, value: &JsonTree, depth: usize) -> Checked<()> {
        self.steps.spend(1 + value.as_str().map_or(0, str::len) / STEP_BYTES)?;
        if let Some(logical) = self.types[id].logical.filter(|_| !self.is_in_default)
            && self.logical(&self.types[id], logical, value)?
        {
            return self.check_output();
        }
        match (&self.types[id].kind, value) {
            (AvroKind::Union(branches), _) => self.union(branches, value, depth),
            (AvroKind::Array(id), JsonTree::Array(items)) => self.array(*id, items, deeper(depth)?),
            (AvroKind::Map(id), JsonTree::Object(members)) => self.map(*id, members, deeper(depth)?),
            (AvroKind::Record(record), JsonTree::Object(members)) => self.record(record, members, deeper(depth)?),
            _ => self.scalar(&self.types[id], value),
        }?;
        self.check_output()
    }

    /// Checks a value of a logical type. Returns whether it has also been written.
    fn logical(&mut self, expected: &AvroType, logical: LogicalType, value: &JsonTree) -> Checked<bool> {
        let takes_readable = self.notation != Some(ValueNotation::Standard);
        match (logical, &expected.kind, value) {
            (_, AvroKind::Bytes, _) => {
                self.push_with_length(&LogicalBytes { logical, size: None }.content(value, self.notation)?);
            }
            (_, AvroKind::Fixed(size), _) => {
                self.out.extend(LogicalBytes { logical, size: Some(*size) }.content(value, self.notation)?);
            }
            (LogicalType::Time(time), _, JsonTree::Text(text)) if takes_readable => {
                self.scalar(expected, &time.parse(text)?.into())?;
            }
            (LogicalType::Time(time), ..) => return value.as_i64().map_or(Ok(()), |it| time.check(it)).map(|()| false),
            (LogicalType::Uuid, ..) => return value.as_str().map(parse_uuid).transpose().map(|_| false),
            (LogicalType::ScaledRecord, ..) if takes_readable && !matches!(value, JsonTree::Object(_)) => {
                let decimal = Decimal::of_json(value)?;
                push_zigzag(&mut self.out, decimal.scale().into());
                self.push_with_length(&decimal.to_bytes());
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn check_output(&self) -> Checked<()> {
        if self.out.len() > self.out_bytes_max {
            refuse!("the limit of {} bytes for a value of this size is exceeded", self.out_bytes_max);
        }
        Ok(())
    }

    fn scalar(&mut self, expected: &AvroType, value: &JsonTree) -> Checked<()> {
        let mismatch =
            || InputFault::new(format!("expected `{}`, but found {}", excerpt(&expected.name), value.describe()));
        match (&expected.kind, value) {
            (AvroKind::Null, JsonTree::Null) => {}
            (AvroKind::Boolean, JsonTree::Bool(value)) => self.out.push(u8::from(*value)),
            (AvroKind::Int, JsonTree::Number(number)) => {
                let number = number.as_i64().filter(|number| i32::try_from(*number).is_ok());
                push_zigzag(&mut self.out, number.ok_or_else(mismatch)?);
            }
            (AvroKind::Long, JsonTree::Number(number)) => {
                push_zigzag(&mut self.out, number.as_i64().ok_or_else(mismatch)?)
            }
            (AvroKind::Float, _) => {
                let number = float_of(value).filter(|number| (*number as f32).is_finite() == number.is_finite());
                self.out.extend((number.ok_or_else(mismatch)? as f32).to_le_bytes());
            }
            (AvroKind::Double, _) => self.out.extend(float_of(value).ok_or_else(mismatch)?.to_le_bytes()),
            (AvroKind::String, _) => self.push_with_length(value.as_str().ok_or_else(mismatch)?.as_bytes()),
            (AvroKind::Bytes, _) => self.push_with_length(&bytes_of(value.as_str().ok_or_else(mismatch)?)?),
            (AvroKind::Fixed(size), _) => match bytes_of(value.as_str().ok_or_else(mismatch)?)? {
                bytes if bytes.len() as u64 == *size => self.out.extend(bytes),
                bytes => refuse!("expected {size} bytes, but found {}", bytes.len()),
            },
            (AvroKind::Enum(declared), JsonTree::Text(symbol) | JsonTree::Escaped(symbol)) => {
                push_zigzag(&mut self.out, *declared.positions.get(symbol).ok_or_else(mismatch)? as i64);
            }
            _ => return Err(mismatch()),
        }
        Ok(())
    }

    fn array(&mut self, id: usize, items: &[JsonTree], depth: usize) -> Checked<()> {
        self.start_block(items.len());
        for (index, item) in items.iter().enumerate() {
            self.value(id, item, depth).map_err(|fault| fault.at_index(index))?;
        }
        self.out.push(0);
        Ok(())
    }

    fn map(&mut self, id: usize, members: &[(String, JsonTree)], depth: usize) -> Checked<()> {
        self.start_block(members.len());
        for (key, value) in members {
            self.steps.spend(key.len() / STEP_BYTES)?;
            self.push_with_length(key.as_bytes());
            self.value(id, value, depth).map_err(|fault| fault.inside(key))?;
        }
        self.out.push(0);
        Ok(())
    }

    fn record(&mut self, record: &AvroRecord, members: &[(String, JsonTree)], depth: usize) -> Checked<()> {
        self.steps.spend(record.fields.len())?;
        let mut given = vec![None; record.fields.len()];
        for (key, value) in members {
            let Some(position) = record.positions.get(key) else {
                refuse!("the record has no field `{}`", excerpt(key))
            };
            given[*position] = Some(value);
        }
        for (field, value) in record.fields.iter().zip(given) {
            self.field(field, value, depth).map_err(|fault| fault.inside(&field.name))?;
        }
        Ok(())
    }

    fn field(&mut self, field: &AvroField, given: Option<&JsonTree>, depth: usize) -> Checked<()> {
        match (given, &field.default) {
            (Some(value), _) => self.value(field.type_id, value, depth),
            (None, Some(default)) => {
                let was_in_default = std::mem::replace(&mut self.is_in_default, true);
                let written = self.value(field.type_id, default, depth);
                self.is_in_default = was_in_default;
                written.map_err(|fault| fault.inside("[default]"))
            }
            (None, None) => refuse!("the field is missing, and has no default"),
        }
    }

    fn union(&mut self, branches: &[usize], value: &JsonTree, depth: usize) -> Checked<()> {
        self.steps.spend(branches.len() / 4)?;
        let (types, start, mut first_fault) = (self.types, self.out.len(), None);
        let depth = if *value == JsonTree::Null { depth } else { deeper(depth)? };
        for (index, content) in readings(types, branches, value) {
            push_zigzag(&mut self.out, index as i64);
            // Only Avro's JSON encoding puts a tag around a string of bytes.
            let (notation, is_tagged) = (self.notation, content.as_str().is_some() && value.as_str().is_none());
            self.notation = notation.or(is_tagged.then_some(ValueNotation::MostlyStandard));
            let written = self.value(branches[index], content, depth);
            self.notation = notation;
            let Err(fault) = written else { return Ok(()) };
            self.steps.spend(FAILURE_STEPS)?;
            self.check_output()?;
            self.out.truncate(start);
            first_fault.get_or_insert(fault);
        }
        Err(first_fault.unwrap_or_else(|| InputFault::new(format!("the union has no branch for {}", value.describe()))))
    }

    fn start_block(&mut self, count: usize) {
        if count > 0 {
            push_zigzag(&mut self.out, count as i64);
        }
    }

    fn push_with_length(&mut self, bytes: &[u8]) {
        push_zigzag(&mut self.out, bytes.len() as i64);
        self.out.extend_from_slice(bytes);
    }
}

/// Returns the branches that `value` may belong to, the best first, each with the value for it.
fn readings<'a>(types: &AvroTypes, ids: &[usize], value: &'a JsonTree) -> Vec<(usize, &'a JsonTree)> {
    let branches = || ids.iter().map(|id| &types[*id]).enumerate();
    let mut readings = Vec::new();
    if let [(tag, inner)] = value.members() {
        readings.extend(branches().find(|(_, branch)| branch.name == *tag).map(|(index, _)| (index, inner)));
    }
    readings
        .extend(branches().filter(|(_, branch)| is_written_as(&branch.kind, value)).map(|(index, _)| (index, value)));
    let is_readable_as = |branch: &AvroType| match branch.logical {
        Some(LogicalType::Time(_)) => value.as_str().is_some(),
        Some(LogicalType::Decimal(_) | LogicalType::BigDecimal) => value.as_f64().is_some(),
        Some(LogicalType::ScaledRecord) => value.as_f64().is_some() || value.as_str().is_some(),
        _ => false,
    };
    readings.extend(branches().filter(|(_, branch)| is_readable_as(branch)).map(|(index, _)| (index, value)));
    readings.sort_by_key(|(index, _)| rounds(&types[ids[*index]].kind, value));
    // A string such as "NaN" is a number only if no branch takes it as a string.
    if value.as_str().is_some() && float_of(value).is_some() {
        let floats = branches().filter(|(_, branch)| matches!(branch.kind, AvroKind::Float | AvroKind::Double));
        readings.extend(floats.map(|(index, _)| (index, value)));
    }
    readings
}

/// Returns whether a type would give back another number.
fn rounds(kind: &AvroKind, number: &JsonTree) -> bool {
    let Some(double) = number.as_f64() else { return false };
    let changes_whole = |stored: f64| number.as_i64().is_some_and(|whole| stored as i128 != i128::from(whole));
    let changes_digits = || {
        let digits = |text: &str| Decimal::parse(text).map(|it| it.significant_digits().to_owned());
        digits(&number.compact()) != digits(&format!("{double:e}"))
    };
    match kind {
        AvroKind::Float => {
            changes_whole(f64::from(double as f32))
                || (double as f32).to_string().parse() != Ok(double)
                || rounds(&AvroKind::Double, number)
        }
        AvroKind::Double => changes_whole(double) || (number.as_i64().is_none() && changes_digits()),
        _ => false,
    }
}

fn is_written_as(kind: &AvroKind, value: &JsonTree) -> bool {
    match value {
        JsonTree::Null => matches!(kind, AvroKind::Null),
        JsonTree::Bool(_) => matches!(kind, AvroKind::Boolean),
        JsonTree::Number(_) | JsonTree::Digits(_) => {
            matches!(kind, AvroKind::Int | AvroKind::Long | AvroKind::Float | AvroKind::Double)
        }
        JsonTree::Text(_) | JsonTree::Escaped(_) => {
            matches!(kind, AvroKind::String | AvroKind::Bytes | AvroKind::Fixed(_) | AvroKind::Enum(_))
        }
        JsonTree::Array(_) => matches!(kind, AvroKind::Array(_)),
        JsonTree::Object(_) => matches!(kind, AvroKind::Map(_) | AvroKind::Record(_)),
    }
}

fn float_of(value: &JsonTree) -> Option<f64> {
    match value.as_str() {
        Some("NaN") => Some(f64::NAN),
        Some("Infinity") => Some(f64::INFINITY),
        Some("-Infinity") => Some(f64::NEG_INFINITY),
        _ => value.as_f64(),
    }
}
