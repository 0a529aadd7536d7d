//! Reads binary Avro in one pass, and writes its JSON if that is wanted. It builds no tree.

use std::fmt::{self, Write};

use super::logical::{is_like_readable, readable};
use super::types::{AvroKind, AvroRecord, AvroType, AvroTypes};
use crate::budget::InputBudget;
use crate::bytes::{UnreadBytes, utf8};
use crate::error::{Checked, refuse};
use crate::format::JsonStyle;
use crate::limits::{DEPTH_MAX, avro_steps_max, output_bytes_max};
use crate::logical::{Decimal, LogicalType};
use crate::text::{JsonTree, push_quoted};

/// Checks `payload`, and returns its JSON. Without a `style`, the returned text is empty.
pub(super) fn read(types: &AvroTypes, payload: &[u8], style: Option<JsonStyle>) -> Checked<String> {
    let mut reader = AvroReader {
        types,
        input: UnreadBytes(payload),
        style,
        out: String::new(),
        out_bytes_max: output_bytes_max(payload.len()),
        steps: InputBudget::new(avro_steps_max(payload.len()), "values for a payload of this size"),
    };
    match types.is_raw() {
        true => reader.bytes(payload.len() as u64, types[types.root].logical),
        false => reader.value(types.root, 0),
    }?;
    reader.check_output(0)?;
    match reader.input.0.len() {
        0 => Ok(reader.out),
        count => refuse!("{count} bytes remain after the value"),
    }
}

/// Reads one value of the type `id` from `input`, and returns its readable JSON.
pub(super) fn read_part<'a>(
    types: &'a AvroTypes,
    id: usize,
    input: &mut UnreadBytes<'a>,
    steps: &mut InputBudget,
) -> Checked<String> {
    let (style, out_bytes_max) = (Some(JsonStyle::Readable), output_bytes_max(input.0.len()));
    let mut reader =
        AvroReader { types, input: *input, style, out: String::new(), out_bytes_max, steps: steps.clone() };
    reader.value(id, 0)?;
    (*input, *steps) = (reader.input, reader.steps);
    Ok(reader.out)
}

struct AvroReader<'a> {
    types: &'a AvroTypes,
    input: UnreadBytes<'a>,
    style: Option<JsonStyle>,
    out: String,
    out_bytes_max: usize,
    steps: InputBudget,
}

impl<'a> AvroReader<'a> {
    /// Reads one value that is inside `depth` levels of the tagged JSON form.
    fn value(&mut self, id: usize, depth: usize) -> Checked<()> {
        self.steps.spend(1)?;
        self.check_output(0)?;
        let expected = &self.types[id];
        if expected.logical == Some(LogicalType::ScaledRecord) && self.scaled_decimal().is_some() {
            return Ok(());
        }
        match &expected.kind {
            AvroKind::Array(items) => self.blocks(*items, false, deeper(depth)?),
            AvroKind::Map(values) => self.blocks(*values, true, deeper(depth)?),
            AvroKind::Record(record) => self.record(record, deeper(depth)?),
            AvroKind::Union(branches) => self.union(branches, depth),
            _ => self.scalar(expected),
        }
    }

    /// Reads a scale and an unscaled integer as one number, if the style and the data allow that.
    fn scaled_decimal(&mut self) -> Option<()> {
        let mut input = self.is_readable().then_some(self.input)?;
        let (scale, length) = (input.zigzag().ok()?.try_into().ok()?, input.zigzag().ok()?.try_into().ok()?);
        let decimal = Decimal::from_bytes(input.take(length).ok()?, scale)?;
        self.push_formatted(format_args!("{decimal}"));
        self.input = input;
        Some(())
    }

    fn is_readable(&self) -> bool {
        self.style == Some(JsonStyle::Readable)
    }

    fn scalar(&mut self, AvroType { kind, logical, .. }: &AvroType) -> Checked<()> {
        match kind {
            AvroKind::Boolean => self.input.boolean().map(|value| self.push(if value { "true" } else { "false" }))?,
            AvroKind::Int | AvroKind::Long => {
                let number =
                    if matches!(kind, AvroKind::Int) { self.input.int()?.into() } else { self.input.zigzag()? };
                match logical {
                    Some(LogicalType::Time(time))
                        if self.is_readable()
                            && let Some(text) = time.text(number) =>
                    {
                        self.push_quoted(&text);
                    }
                    _ => self.push_formatted(format_args!("{number}")),
                }
            }
            AvroKind::Float => {
                let number = f32::from_le_bytes(self.input.array()?);
                self.push_float(number.into(), &number);
            }
            AvroKind::Double => {
                let number = f64::from_le_bytes(self.input.array()?);
                self.push_float(number, &number);
            }
            AvroKind::Bytes => self.input.length().and_then(|length| self.bytes(length, *logical))?,
            AvroKind::Fixed(size) => self.bytes(*size, *logical)?,
            AvroKind::String => self.string().map(drop)?,
            AvroKind::Enum(declared) => {
                let position = self.input.position(declared.symbols.len(), "symbols")?;
                self.push_quoted(&declared.symbols[position]);
            }
            _ => self.push("null"),
        }
        Ok(())
    }

    fn record(&mut self, record: &AvroRecord, depth: usize) -> Checked<()> {
        self.push("{");
        for (index, field) in record.fields.iter().enumerate() {
            self.push(if index > 0 { "," } else { "" });
            self.push_quoted(&field.name);
            self.push(":");
            self.value(field.type_id, depth).map_err(|fault| fault.inside(&field.name))?;
        }
        self.push("}");
        Ok(())
    }

    fn union(&mut self, branches: &[usize], depth: usize) -> Checked<()> {
        let id = branches[self.input.position(branches.len(), "branches")?];
        let branch = &self.types[id];
        if matches!(branch.kind, AvroKind::Null) {
            return self.value(id, depth);
        }
        // Without its tag, an object could be taken for another branch, or for the tag of one. The
        // same holds for the readable notation beside other scalars.
        let is_ambiguous = || {
            use AvroKind::{Array, Boolean, Map, Null, Record};
            let mut others = branches.iter().filter(|other| **other != id).map(|other| &self.types[*other].kind);
            match branch.kind {
                Record(_) | Map(_) => others.any(|other| !matches!(other, Null)),
                _ if branch.logical.is_none() || !self.is_readable() => false,
                _ => others.any(|other| !matches!(other, Null | Boolean | Array(_) | Map(_) | Record(_))),
            }
        };
        let is_tagged = self.style.is_some_and(|style| style == JsonStyle::Tagged || is_ambiguous());
        if is_tagged {
            self.push("{");
            self.push_quoted(&branch.name);
            self.push(":");
        }
        self.value(id, deeper(depth)?)?;
        self.push(if is_tagged { "}" } else { "" });
        Ok(())
    }

    /// Reads an array or a map.
    fn blocks(&mut self, id: usize, is_map: bool, depth: usize) -> Checked<()> {
        self.push(if is_map { "{" } else { "[" });
        let mut index = 0;
        while let count @ 1.. = self.input.block()? {
            for _ in 0..count {
                self.push(if index > 0 { "," } else { "" });
                if is_map {
                    let key = self.string()?;
                    self.push(":");
                    self.value(id, depth).map_err(|fault| fault.inside(key))?;
                } else {
                    self.value(id, depth).map_err(|fault| fault.at_index(index))?;
                }
                index += 1;
            }
        }
        self.push(if is_map { "}" } else { "]" });
        Ok(())
    }

    fn string(&mut self) -> Checked<&'a str> {
        let length = self.input.length()?;
        let text = utf8(self.input.take(length)?)?;
        self.check_escaped(text.as_bytes())?;
        self.push_quoted(text);
        Ok(text)
    }

    /// Reads bytes. In the standard notation, each one is a character.
    fn bytes(&mut self, length: u64, logical: Option<LogicalType>) -> Checked<()> {
        let bytes = self.input.take(length)?;
        if self.style.is_none() {
            return Ok(());
        }
        self.check_escaped(bytes)?;
        let standard = || match bytes.iter().copied().map(char::from).collect::<String>() {
            // The escapes tell an encoder that these are bytes, and not the readable notation.
            text if logical.is_some_and(|it| is_like_readable(it, &text)) => JsonTree::Escaped(text),
            text => JsonTree::Text(text),
        };
        let json = logical.filter(|_| self.is_readable()).and_then(|it| readable(it, bytes)).unwrap_or_else(standard);
        json.write(&mut self.out, None);
        Ok(())
    }

    /// Checks that the output has room for `bytes` with their escapes, before it grows.
    fn check_escaped(&self, bytes: &[u8]) -> Checked<()> {
        match self.style {
            Some(_) => self.check_output(bytes.len() + 5 * bytes.iter().filter(|byte| **byte < b' ').count()),
            None => Ok(()),
        }
    }

    fn check_output(&self, more_bytes: usize) -> Checked<()> {
        if self.out.len() + more_bytes > self.out_bytes_max {
            refuse!("the limit of {} bytes of JSON for a payload of this size is exceeded", self.out_bytes_max);
        }
        Ok(())
    }

    /// `shortest` prints the fewest digits that identify the number in its own type.
    fn push_float(&mut self, number: f64, shortest: &dyn fmt::Debug) {
        match number {
            f64::INFINITY => self.push("\"Infinity\""),
            f64::NEG_INFINITY => self.push("\"-Infinity\""),
            _ if number.is_nan() => self.push("\"NaN\""),
            _ => self.push_formatted(format_args!("{shortest:?}")),
        }
    }

    fn push(&mut self, json: &str) {
        if self.style.is_some() {
            self.out.push_str(json);
        }
    }

    fn push_quoted(&mut self, text: &str) {
        if self.style.is_some() {
            push_quoted(&mut self.out, text);
        }
    }

    fn push_formatted(&mut self, json: fmt::Arguments<'_>) {
        if self.style.is_some() {
            self.out.write_fmt(json).expect("a string accepts all text");
        }
    }
}

/// Returns the depth inside one more record, array, map or union.
pub(super) fn deeper(depth: usize) -> Checked<usize> {
    if depth >= DEPTH_MAX {
        refuse!("the limit of {DEPTH_MAX} levels of nesting is exceeded");
    }
    Ok(depth + 1)
}
