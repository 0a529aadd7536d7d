//! Converts valid JSON to typed values.

use crate::error::{Checked, refuse};
use crate::logical::connect::from_base64;
use crate::logical::{Decimal, LogicalType};
use crate::text::JsonTree;
use crate::typed::{TypedBudget, TypedField, TypedKind, TypedValue, scalars};

/// Returns `json` as a value of `field`.
pub(super) fn convert(field: &TypedField, json: JsonTree, budget: &mut TypedBudget) -> Checked<TypedValue<'static>> {
    use JsonTree::{Array, Bool, Escaped, Null, Object, Text};
    Ok(match (field.kind, field.logical, json) {
        (.., Null) => TypedValue::Null,
        (kind, Some(LogicalType::Decimal(stored)), json @ (Text(_) | Escaped(_))) => {
            scalars::decimal_of_bytes(kind, &bytes(&json)?, stored.scale)?
        }
        (kind, Some(LogicalType::Decimal(_)), json) | (kind @ TypedKind::Decimal(..), _, json) => {
            scalars::decimal(kind, Decimal::of_json(&json)?)?
        }
        (kind, Some(LogicalType::ScaledRecord), json) => {
            let scale = json.get("scale").and_then(|scale| scale.as_i64()?.try_into().ok());
            let Some((scale, value)) = scale.zip(json.get("value")) else {
                refuse!("a decimal lacks its scale or its value")
            };
            scalars::decimal_of_bytes(kind, &bytes(value)?, scale)?
        }
        (_, Some(LogicalType::Time(time)), json) => scalars::time(time, long(&json)?.into())?,
        (TypedKind::Json, _, json) => budget.text(json.compact())?,
        (TypedKind::Boolean, _, Bool(value)) => TypedValue::Boolean(value),
        (TypedKind::Long, _, json) => TypedValue::Long(long(&json)?),
        (TypedKind::Double, _, json) if let Some(number) = json.as_f64() => TypedValue::Double(number),
        (TypedKind::Text, _, Text(text) | Escaped(text)) => TypedValue::Text(text.into()),
        (TypedKind::Bytes, _, json) => TypedValue::Bytes(bytes(&json)?.into()),
        (TypedKind::Date | TypedKind::Timestamp | TypedKind::Uuid, _, Text(text) | Escaped(text)) => {
            scalars::parsed(field.kind, &text)?
        }
        (TypedKind::Struct, _, Object(members)) => object(&field.parts, members, budget)?,
        (TypedKind::List, _, Array(items)) => {
            let item = |(index, item)| convert(&field.parts[0], item, budget).map_err(|fault| fault.at_index(index));
            TypedValue::List(items.into_iter().enumerate().map(item).collect::<Checked<_>>()?)
        }
        (TypedKind::Map, _, Object(members)) => {
            let entry = |(key, value): (String, _)| {
                let value = convert(&field.parts[1], value, budget).map_err(|fault| fault.inside(&key))?;
                Ok([TypedValue::Text(key.into()), value])
            };
            TypedValue::map(members.into_iter().map(entry).collect::<Checked<_>>()?)
        }
        (.., json) => refuse!("{} does not have the type that the schema declares for this place", json.describe()),
    })
}

fn object(
    parts: &[TypedField],
    members: Vec<(String, JsonTree)>,
    budget: &mut TypedBudget,
) -> Checked<TypedValue<'static>> {
    budget.values.spend(parts.len())?;
    let declared = &parts[..parts.partition_point(|part| !part.is_undeclared)];
    let (mut values, mut others) = (vec![TypedValue::Null; parts.len()], Vec::new());
    for (key, value) in members {
        match declared.binary_search_by(|part| part.name.cmp(&key)) {
            Ok(at) => values[at] = convert(&parts[at], value, budget).map_err(|fault| fault.inside(&key))?,
            Err(_) => others.push((key, value)),
        }
    }
    if !others.is_empty() {
        let Some(last) = values.get_mut(declared.len()) else { refuse!("a closed object has undeclared members") };
        *last = budget.text(JsonTree::Object(others).compact())?;
    }
    Ok(TypedValue::Struct(values))
}

/// Reads an integer, which may be written as `1.0` or `1e3`.
fn long(json: &JsonTree) -> Checked<i64> {
    let spelled =
        || scalars::unscaled(Decimal::parse(&json.compact())?, scalars::PRECISION_MAX, 0).ok()?.try_into().ok();
    match json.as_i64().or_else(spelled) {
        Some(number) => Ok(number),
        None => refuse!("{} is not a signed integer of 64 bits", json.describe()),
    }
}

fn bytes(json: &JsonTree) -> Checked<Vec<u8>> {
    match from_base64(json) {
        Some(bytes) => Ok(bytes),
        None => refuse!("expected bytes in base64, but found {}", json.describe()),
    }
}
