//! Reads binary Avro as typed values.

use std::collections::BTreeMap;

use super::logical::big_decimal;
use super::names::split;
use super::reader::read_part;
use super::types::{AvroKind, AvroType, AvroTypes};
use crate::bytes::{UnreadBytes, utf8};
use crate::error::{Checked, refuse};
use crate::logical::LogicalType;
use crate::typed::{TypeExpansion, TypedBudget, TypedField, TypedKind, TypedValue, scalars};

const DURATION_FIELDS: [&str; 3] = ["months", "days", "millis"];

/// Returns the type of the schema's values.
pub(super) fn root(types: &AvroTypes) -> TypedField {
    TypeExpansion::deepest(&mut |expansion| expand(types, types.root, "", expansion))
}

fn expand(types: &AvroTypes, id: usize, name: &str, expansion: &mut TypeExpansion) -> TypedField {
    let field = match (&types[id].kind, types[id].logical) {
        (_, Some(LogicalType::Duration)) => {
            let part = |name: &str| TypedField { name: name.to_owned(), ..TypedField::scalar(TypedKind::Long) };
            TypedField::new(TypedKind::Struct, DURATION_FIELDS.map(part).into())
        }
        (_, Some(logical)) => TypedField::scalar(scalars::kind_of(logical)),
        (AvroKind::Array(items), _) => {
            expansion.nested(id, TypedKind::List, &mut |it| vec![expand(types, *items, "", it)])
        }
        (AvroKind::Map(values), _) => expansion.nested(id, TypedKind::Map, &mut |it| {
            vec![TypedField::scalar(TypedKind::Text), expand(types, *values, "", it)]
        }),
        (AvroKind::Record(record), _) => expansion.nested(id, TypedKind::Struct, &mut |it| {
            record.fields.iter().map(|field| expand(types, field.type_id, &field.name, it)).collect()
        }),
        (AvroKind::Union(branches), _) => {
            let values = || branches.iter().copied().filter(|id| !matches!(types[*id].kind, AvroKind::Null));
            match (values().next(), values().nth(1)) {
                (None, _) => TypedField::scalar(TypedKind::Null),
                (Some(only), None) => return expand(types, only, name, expansion),
                _ => expansion.nested(id, TypedKind::Struct, &mut |it| expand_branches(types, branches, it)),
            }
        }
        (AvroKind::Null, _) => TypedField::scalar(TypedKind::Null),
        (AvroKind::Boolean, _) => TypedField::scalar(TypedKind::Boolean),
        (AvroKind::Int, _) => TypedField::scalar(TypedKind::Int),
        (AvroKind::Long, _) => TypedField::scalar(TypedKind::Long),
        (AvroKind::Float, _) => TypedField::scalar(TypedKind::Float),
        (AvroKind::Double, _) => TypedField::scalar(TypedKind::Double),
        (AvroKind::Bytes | AvroKind::Fixed(_), _) => TypedField::scalar(TypedKind::Bytes),
        (AvroKind::String, _) if types[id].is_zoned_timestamp => TypedField::scalar(TypedKind::Timestamp),
        (AvroKind::String | AvroKind::Enum(_), _) => TypedField::scalar(TypedKind::Text),
    };
    TypedField { name: name.to_owned(), source: id, ..field }
}

/// Returns one field for each branch. A name has a namespace only if it would be ambiguous without.
fn expand_branches(types: &AvroTypes, branches: &[usize], expansion: &mut TypeExpansion) -> Vec<TypedField> {
    let (simple, mut uses) = (|id: usize| split(&types[id].name).1, BTreeMap::<&str, usize>::new());
    branches.iter().for_each(|id| *uses.entry(simple(*id)).or_default() += 1);
    let name = |id: usize| if uses[simple(id)] == 1 { simple(id) } else { &types[id].name };
    branches.iter().map(|id| expand(types, *id, name(*id), expansion)).collect()
}

/// Returns the value in `payload`. `root` is the result of [`root`].
pub(super) fn decode<'a>(types: &'a AvroTypes, root: &TypedField, payload: &'a [u8]) -> Checked<TypedValue<'a>> {
    if types.is_raw() {
        return of_bytes(&types[types.root], root.kind, payload);
    }
    let mut reader = TypedAvroReader { types, input: UnreadBytes(payload), budget: TypedBudget::new(payload) };
    let value = reader.value(types.root, root)?;
    match reader.input.0.len() {
        0 => Ok(value),
        count => refuse!("{count} bytes remain after the value"),
    }
}

struct TypedAvroReader<'a> {
    types: &'a AvroTypes,
    input: UnreadBytes<'a>,
    budget: TypedBudget,
}

impl<'a> TypedAvroReader<'a> {
    /// Reads a value of the type `id`, which is the source of `field` or a union of it with null.
    fn value(&mut self, id: usize, field: &TypedField) -> Checked<TypedValue<'a>> {
        let written = &self.types[id];
        if field.kind == TypedKind::Json && field.source == id {
            let json = read_part(self.types, id, &mut self.input, &mut self.budget.values)?;
            return if json == "null" { Ok(TypedValue::Null) } else { self.budget.text(json) };
        }
        Ok(match &written.kind {
            AvroKind::Null => TypedValue::Null,
            AvroKind::Boolean => TypedValue::Boolean(self.input.boolean()?),
            AvroKind::Int | AvroKind::Long if let Some(LogicalType::Time(time)) = written.logical => {
                scalars::time(time, self.input.zigzag()?.into())?
            }
            AvroKind::Int => TypedValue::Int(self.input.int()?),
            AvroKind::Long => TypedValue::Long(self.input.zigzag()?),
            AvroKind::Float => TypedValue::Float(f32::from_le_bytes(self.input.array()?)),
            AvroKind::Double => TypedValue::Double(f64::from_le_bytes(self.input.array()?)),
            AvroKind::Bytes => of_bytes(written, field.kind, self.bytes()?)?,
            AvroKind::Fixed(size) => of_bytes(written, field.kind, self.input.take(*size)?)?,
            AvroKind::String if field.kind == TypedKind::Text => TypedValue::Text(utf8(self.bytes()?)?.into()),
            AvroKind::String => scalars::parsed(field.kind, utf8(self.bytes()?)?)?,
            AvroKind::Enum(declared) => TypedValue::Text(
                declared.symbols[self.input.position(declared.symbols.len(), "symbols")?].as_str().into(),
            ),
            AvroKind::Record(_) if written.logical.is_some() => {
                let scale = self.input.int()?;
                scalars::decimal_of_bytes(field.kind, self.bytes()?, scale)?
            }
            AvroKind::Record(record) => {
                self.budget.values.spend(field.parts.len())?;
                let mut values = Vec::with_capacity(field.parts.len());
                for (declared, part) in record.fields.iter().zip(&field.parts) {
                    values.push(self.value(declared.type_id, part).map_err(|fault| fault.inside(&part.name))?);
                }
                TypedValue::Struct(values)
            }
            AvroKind::Array(items) => self.list(*items, &field.parts[0])?,
            AvroKind::Map(values) => self.map(*values, &field.parts[1])?,
            AvroKind::Union(branches) => self.union(id, branches, field)?,
        })
    }

    fn union(&mut self, id: usize, branches: &[usize], field: &TypedField) -> Checked<TypedValue<'a>> {
        let position = self.input.position(branches.len(), "branches")?;
        let branch = branches[position];
        if field.source != id || matches!(self.types[branch].kind, AvroKind::Null) {
            return self.value(branch, field);
        }
        self.budget.values.spend(branches.len())?;
        let mut values = vec![TypedValue::Null; branches.len()];
        values[position] = self.value(branch, &field.parts[position])?;
        Ok(TypedValue::Struct(values))
    }

    fn list(&mut self, id: usize, item: &TypedField) -> Checked<TypedValue<'a>> {
        let mut items = Vec::new();
        while let count @ 1.. = self.input.block()? {
            for _ in 0..count {
                self.budget.values.spend(1)?;
                items.push(self.value(id, item).map_err(|fault| fault.at_index(items.len()))?);
            }
        }
        Ok(TypedValue::List(items))
    }

    fn map(&mut self, id: usize, value: &TypedField) -> Checked<TypedValue<'a>> {
        let mut entries = Vec::new();
        while let count @ 1.. = self.input.block()? {
            for _ in 0..count {
                self.budget.values.spend(2)?;
                let key = utf8(self.bytes()?)?;
                entries.push([TypedValue::Text(key.into()), self.value(id, value).map_err(|fault| fault.inside(key))?]);
            }
        }
        Ok(TypedValue::map(entries))
    }

    fn bytes(&mut self) -> Checked<&'a [u8]> {
        let length = self.input.length()?;
        self.input.take(length)
    }
}

/// Converts the content of a `bytes` or a `fixed`.
fn of_bytes<'a>(written: &AvroType, kind: TypedKind, bytes: &'a [u8]) -> Checked<TypedValue<'a>> {
    match written.logical {
        Some(LogicalType::Decimal(stored)) => scalars::decimal_of_bytes(kind, bytes, stored.scale),
        Some(LogicalType::BigDecimal) => match big_decimal(bytes) {
            Some(number) => scalars::decimal(kind, number),
            None => refuse!("the bytes are not a big-decimal"),
        },
        Some(LogicalType::Duration) => Ok(TypedValue::Struct(
            bytes.as_chunks().0.iter().map(|it| TypedValue::Long(u32::from_le_bytes(*it).into())).collect(),
        )),
        _ => Ok(TypedValue::Bytes(bytes.into())),
    }
}
