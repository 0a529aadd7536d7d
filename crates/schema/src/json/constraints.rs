//! The constraints of a subschema on a value itself: types, allowed values, and bounds.

use std::collections::{BTreeMap, BTreeSet};

use jsonschema::Draft;
use serde_json::Value;

use super::graph::Subschema;
use crate::error::excerpt;

/// A set of JSON types. Each value has exactly one of them.
pub(super) type TypeMask = u8;

pub(super) const NULL: TypeMask = 1;
pub(super) const BOOLEAN: TypeMask = 1 << 1;
const INTEGER: TypeMask = 1 << 2;
/// A number such as `1.0`, which is an integer after draft 4.
const WHOLE_FLOAT: TypeMask = 1 << 3;
pub(super) const FRACTION: TypeMask = 1 << 4;
pub(super) const STRING: TypeMask = 1 << 5;
pub(super) const ARRAY: TypeMask = 1 << 6;
pub(super) const OBJECT: TypeMask = 1 << 7;
pub(super) const ALL_TYPES: TypeMask = TypeMask::MAX;
pub(super) const NUMBER: TypeMask = INTEGER | WHOLE_FLOAT | FRACTION;

const TYPE_NAMES: [(&str, TypeMask); 7] = [
    ("null", NULL),
    ("boolean", BOOLEAN),
    ("integer", INTEGER | WHOLE_FLOAT),
    ("number", NUMBER),
    ("string", STRING),
    ("array", ARRAY),
    ("object", OBJECT),
];

/// The keywords that bound a number or a size, for one type: the lower and the upper bound.
const BOUNDS: [(TypeMask, [&str; 2]); 4] = [
    (NUMBER, ["minimum", "maximum"]),
    (STRING, ["minLength", "maxLength"]),
    (ARRAY, ["minItems", "maxItems"]),
    (OBJECT, ["minProperties", "maxProperties"]),
];

/// The keywords that can be compared only for equality, and the types to which they apply.
const EQUAL_ONLY: [(&str, TypeMask); 2] = [("pattern", STRING), ("uniqueItems", ARRAY)];

/// The strength of a bound: the number as a float, the digits that a float would round, and whether
/// the bound is exclusive. An upper bound is negated, so a greater bound always allows less.
type BoundStrength = (f64, i128, bool);

const UNBOUNDED: BoundStrength = (f64::NEG_INFINITY, 0, false);

/// The assertions of one subschema.
pub(super) struct ValueConstraints<'a> {
    pub(super) node: &'a Subschema,
    pub(super) types: TypeMask,
    /// The values of `enum` and `const` by their text, with their types.
    values: Option<BTreeMap<String, TypeMask>>,
    /// The lower and the upper bound for each entry of [`BOUNDS`].
    bounds: [[BoundStrength; 2]; 4],
    pub(super) required: BTreeSet<&'a str>,
    /// The steps for reading the listed values.
    pub(super) value_steps: usize,
}

impl<'a> ValueConstraints<'a> {
    pub(super) fn new(node: &'a Subschema) -> Self {
        let bounds =
            BOUNDS.map(|(types, keywords)| [0, 1].map(|side| declared_bound(node, types, keywords[side], side)));
        let required = node.get("required").map(texts).unwrap_or_default().into_iter().collect();
        let mut constraints =
            Self { node, types: declared_types(node), values: None, bounds, required, value_steps: 0 };
        if let Some(Value::Array(values)) = node.get("enum") {
            constraints.restrict(values);
        }
        if let Some(value) = node.get("const") {
            constraints.restrict(std::slice::from_ref(value));
        }
        constraints
    }

    /// Allows only `values`. Their types and extremes become constraints too.
    fn restrict(&mut self, values: &[Value]) {
        let mut allowed: BTreeMap<String, TypeMask> = values.iter().map(|it| (text_of(it), types_of(it))).collect();
        allowed.retain(|text, types| {
            *types & self.types != 0 && self.values.as_ref().is_none_or(|it| it.contains_key(text))
        });
        self.types &= allowed.values().fold(0, |all, types| all | types);
        self.value_steps = allowed.keys().map(|text| text_steps(text)).sum();
        self.values = Some(allowed);
    }

    /// Returns the reasons why these constraints refuse values of `types` that `writer` allows.
    pub(super) fn problems(&self, writer: &Self, types: TypeMask) -> Vec<String> {
        let mut problems = Vec::new();
        if types == ALL_TYPES && self.types != ALL_TYPES {
            problems.push("the writer allows any value, but the reader does not".to_owned());
        } else if types & !self.types != 0 {
            problems.push(format!("the writer allows {}, but the reader does not", describe(types & !self.types)));
        }
        let types = types & self.types;
        problems.extend(self.missing_value(writer, types));
        for (index, (_, keywords)) in BOUNDS.iter().enumerate().filter(|(_, bound)| bound.0 & types != 0) {
            let is_stricter = |side: &usize| self.bounds[index][*side] > writer.effective_bound(index, *side);
            let stricter = [0, 1].into_iter().filter(is_stricter).map(|side| keywords[side]);
            problems.extend(stricter.map(|keyword| format!("the reader's `{keyword}` is stricter than the writer's")));
        }
        for (keyword, _) in EQUAL_ONLY.iter().filter(|(_, applies_to)| applies_to & types != 0) {
            if self.node.get(keyword).is_some_and(|value| *value != false && Some(value) != writer.node.get(keyword)) {
                problems.push(format!("the reader has a `{keyword}` that the writer does not have"));
            }
        }
        if types & NUMBER != 0 && !self.divides(writer, types) {
            problems.push("the reader's `multipleOf` does not divide the writer's".to_owned());
        }
        problems
    }

    /// Returns the work for one comparison with these constraints.
    pub(super) fn size(&self) -> usize {
        let names = self.required.iter().copied().chain(self.node.edges.iter().map(|edge| edge.key.as_str()));
        1 + self.value_steps + names.map(text_steps).sum::<usize>()
    }

    /// Returns whether both list their values, and no value of `types` is in both lists.
    pub(super) fn shares_no_value(&self, other: &Self, types: TypeMask) -> bool {
        let (Some(own), Some(other)) = (&self.values, &other.values) else { return false };
        // The text of an array or an object can spell the same numbers in different ways.
        types & (ARRAY | OBJECT) == 0 && !own.iter().any(|(text, own)| own & types != 0 && other.contains_key(text))
    }

    /// Returns the greatest number of items that an array may have.
    pub(super) fn items_max(&self) -> usize {
        -self.bounds[2][1].0 as usize
    }

    fn missing_value(&self, writer: &Self, types: TypeMask) -> Option<String> {
        let allowed = self.values.as_ref().filter(|_| types != 0)?;
        let few = [("null", NULL), ("true", BOOLEAN), ("false", BOOLEAN)];
        let is_missing = |(text, own): &(&str, TypeMask)| own & types != 0 && !allowed.contains_key(*text);
        let missing = match &writer.values {
            Some(written) => written.iter().map(|(text, types)| (text.as_str(), *types)).find(is_missing),
            None if types & !(NULL | BOOLEAN) == 0 => few.into_iter().find(is_missing),
            None => return Some("the reader allows only listed values, but the writer allows others".to_owned()),
        };
        missing.map(|(text, _)| format!("the writer allows the value {}, but the reader does not", excerpt(text)))
    }

    /// Returns the declared bound, or the extreme of the listed numbers or strings if it is
    /// tighter.
    fn effective_bound(&self, index: usize, side: usize) -> BoundStrength {
        let declared = self.bounds[index][side];
        let Some(values) = self.values.as_ref().filter(|_| index < 2) else { return declared };
        let listed = values.iter().filter(|(_, types)| **types & BOUNDS[index].0 != 0);
        let measures = listed.filter_map(|(text, _)| match serde_json::from_str(text).ok()? {
            Value::String(text) => strength(&text.chars().count().into(), side, false),
            number => strength(&number, side, false),
        });
        stronger(declared, measures.reduce(|left, right| if left < right { left } else { right }))
    }

    fn divides(&self, writer: &Self, types: TypeMask) -> bool {
        let Some(divisor) = self.node.get("multipleOf") else { return true };
        let written = writer.node.get("multipleOf");
        let step = written.and_then(Value::as_u64).or((types & FRACTION == 0).then_some(1));
        written == Some(divisor)
            || step.zip(divisor.as_u64()).is_some_and(|(step, divisor)| step.is_multiple_of(divisor))
    }
}

fn text_steps(text: &str) -> usize {
    1 + text.len() / 64
}

fn declared_types(node: &Subschema) -> TypeMask {
    let of_name = |name: &str| match TYPE_NAMES.iter().find(|(known, _)| *known == name) {
        Some(("integer", _)) if node.draft == Draft::Draft4 => INTEGER,
        found => found.map_or(0, |(_, types)| *types),
    };
    match node.get("type") {
        _ if node.is_false => 0,
        Some(names) => texts(names).into_iter().fold(0, |all, name| all | of_name(name)),
        None => ALL_TYPES,
    }
}

fn declared_bound(node: &Subschema, types: TypeMask, keyword: &str, side: usize) -> BoundStrength {
    if types != NUMBER {
        let implicit = if side == 0 { (0.0, 0, false) } else { UNBOUNDED };
        return stronger(implicit, node.get(keyword).and_then(|size| strength(size, side, false)));
    }
    // In draft 4, the exclusive keyword is a flag of the other one.
    let exclusive = node.get(["exclusiveMinimum", "exclusiveMaximum"][side]);
    let plain = node.get(keyword).and_then(|bound| strength(bound, side, exclusive.is_some_and(|flag| *flag == true)));
    stronger(plain.unwrap_or(UNBOUNDED), exclusive.and_then(|bound| strength(bound, side, true)))
}

fn strength(bound: &Value, side: usize, is_exclusive: bool) -> Option<BoundStrength> {
    let float = bound.as_f64()?;
    let digits = bound.as_number()?.as_i128().unwrap_or(float as i128);
    Some(if side == 0 { (float, digits, is_exclusive) } else { (-float, digits.saturating_neg(), is_exclusive) })
}

fn stronger(bound: BoundStrength, other: Option<BoundStrength>) -> BoundStrength {
    other.filter(|other| *other > bound).unwrap_or(bound)
}

/// Returns one string, or the strings of an array.
pub(super) fn texts(value: &Value) -> Vec<&str> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(Value::as_str).collect()
}

/// Returns the text of a value. A whole number has the same text with and without a fraction.
fn text_of(value: &Value) -> String {
    match value.as_f64() {
        Some(float) if value.is_f64() && float.fract() == 0.0 && float.abs() < 1e20 => (float as i128).to_string(),
        _ => value.to_string(),
    }
}

/// Returns the types of the values that are equal to `value`.
fn types_of(value: &Value) -> TypeMask {
    match value {
        Value::Null => NULL,
        Value::Bool(_) => BOOLEAN,
        Value::Number(number) if number.as_f64().is_some_and(|float| float.fract() != 0.0) => FRACTION,
        Value::Number(_) => INTEGER | WHOLE_FLOAT,
        Value::String(_) => STRING,
        Value::Array(_) => ARRAY,
        Value::Object(_) => OBJECT,
    }
}

/// Names one of `types`, which must not be empty.
pub(super) fn describe(types: TypeMask) -> String {
    match TYPE_NAMES.iter().find(|(_, named)| named & types != 0) {
        _ if types == ALL_TYPES => "any value".to_owned(),
        _ if types == WHOLE_FLOAT => "integers that are written with a fraction".to_owned(),
        Some(("integer", _)) if types & FRACTION != 0 => "the type `number`".to_owned(),
        found => format!("the type `{}`", found.map_or("", |(name, _)| name)),
    }
}
