//! The counts and bounds by which readers skip files.
//!
//! A wrong bound hides rows, while a missing one only costs time. So a column has no bounds where
//! engines disagree on the order: Iceberg's Java library compares UUIDs as signed numbers, and SQL
//! takes NaN as the greatest number although bounds leave it out.

use std::cmp::{Ordering, max_by, min_by};

use ailurus_iceberg::{ColumnMetrics, Datum, PrimitiveType};

use super::buffer::{LeafBuffer, split_values};
use super::layout::LeafColumn;

/// The length of the bounds of a string, as in Iceberg's library.
const TEXT_BOUND_CHARS: usize = 16;

/// The length of binary bounds. The keys of records often share a long prefix.
const BINARY_BOUND_BYTES: usize = 64;

/// The metrics of a leaf outside lists and maps.
pub(super) struct LeafMetrics {
    leaf: LeafColumn,
    entries: u64,
    values: u64,
    nans: u64,
    /// The least and the greatest value. Long values keep one element more than a bound, which
    /// shows that the bound is truncated.
    extremes: Option<(Datum, Datum)>,
}

impl LeafMetrics {
    pub(super) fn new(leaf: LeafColumn) -> LeafMetrics {
        LeafMetrics { leaf, entries: 0, values: 0, nans: 0, extremes: None }
    }

    /// Accounts for the entries of some rows.
    pub(super) fn add(&mut self, buffer: &LeafBuffer) {
        let LeafColumn { kind, definition, .. } = self.leaf;
        self.entries += buffer.levels.len() as u64;
        self.values += buffer.levels.iter().filter(|levels| levels.0 == definition).count() as u64;
        let values = || split_values(kind, &buffer.values);
        match kind {
            PrimitiveType::Uuid => {}
            // A truncated bound would be no value of this type.
            PrimitiveType::Fixed(length) if length as usize > BINARY_BOUND_BYTES => {}
            PrimitiveType::String | PrimitiveType::Binary | PrimitiveType::Fixed(_) => {
                // The first bytes decide most comparisons without a call of `memcmp`.
                let keys = values().map(|value| (value.first().copied(), value));
                extremes(keys, Ord::cmp).for_each(|(_, value)| self.observe(value));
            }
            PrimitiveType::Int | PrimitiveType::Date => {
                let numbers = buffer.values.as_chunks().0.iter().copied().map(i32::from_le_bytes);
                extremes(numbers, Ord::cmp).for_each(|it| self.observe(&it.to_le_bytes()));
            }
            PrimitiveType::Long | PrimitiveType::Time | PrimitiveType::Timestamp | PrimitiveType::Timestamptz => {
                let numbers = buffer.values.as_chunks().0.iter().copied().map(i64::from_le_bytes);
                extremes(numbers, Ord::cmp).for_each(|it| self.observe(&it.to_le_bytes()));
            }
            PrimitiveType::Double => {
                let numbers = buffer.values.as_chunks().0.iter().copied().map(f64::from_le_bytes);
                self.nans += numbers.clone().filter(|it| it.is_nan()).count() as u64;
                extremes(numbers.filter(|it| !it.is_nan()), f64::total_cmp)
                    .for_each(|it| self.observe(&it.to_le_bytes()));
            }
            PrimitiveType::Boolean => extremes(buffer.values.iter(), Ord::cmp).for_each(|it| self.observe(&[*it])),
            _ => values().for_each(|value| self.observe(value)),
        }
    }

    fn observe(&mut self, value: &[u8]) {
        let value = Datum::from_bytes(self.leaf.kind, value).expect("a buffered value has the type of its leaf");
        match (&value, &mut self.extremes) {
            (Datum::Float(number), _) if number.is_nan() => self.nans += 1,
            (_, None) => self.extremes = Some((prefix(&value, 1), prefix(&value, 1))),
            (_, Some((least, _))) if value < *least => *least = prefix(&value, 1),
            (_, Some((_, greatest))) if value > *greatest => *greatest = prefix(&value, 1),
            _ => {}
        }
    }

    /// Returns the metrics for a manifest.
    pub(super) fn describe(&self, size_bytes: u64) -> ColumnMetrics {
        let extremes = self.extremes.as_ref().filter(|_| self.nans == 0);
        let bounds = extremes.and_then(|(least, greatest)| Some((prefix(least, 0), upper_bound(greatest)?)));
        let (lower_bound, upper_bound) = bounds.map(|(lower, upper)| (lower.to_bytes(), upper.to_bytes())).unzip();
        ColumnMetrics {
            field_id: self.leaf.field_id,
            size_bytes: Some(size_bytes),
            value_count: Some(self.entries),
            null_count: Some(self.entries - self.values),
            nan_count: matches!(self.leaf.kind, PrimitiveType::Float | PrimitiveType::Double).then_some(self.nans),
            lower_bound,
            upper_bound,
        }
    }
}

/// Returns the least and the greatest of `values`, if there are any.
fn extremes<T: Copy>(values: impl Iterator<Item = T>, order: impl Fn(&T, &T) -> Ordering) -> impl Iterator<Item = T> {
    let widen =
        |[least, greatest]: [T; 2], [value, _]: [T; 2]| [min_by(least, value, &order), max_by(greatest, value, &order)];
    values.map(|value| [value; 2]).reduce(widen).into_iter().flatten()
}

/// Truncates a value to the length of a bound plus `extra` characters or bytes.
fn prefix(value: &Datum, extra: usize) -> Datum {
    match value {
        Datum::String(text) => Datum::String(text.chars().take(TEXT_BOUND_CHARS + extra).collect()),
        Datum::Bytes(bytes) => Datum::Bytes(bytes[..bytes.len().min(BINARY_BOUND_BYTES + extra)].to_vec()),
        _ => value.clone(),
    }
}

/// Returns a short value that is not less than `greatest`, if there is one.
fn upper_bound(greatest: &Datum) -> Option<Datum> {
    let bound = prefix(greatest, 0);
    let is_truncated = bound != *greatest;
    match bound {
        Datum::String(text) if is_truncated => text.char_indices().rev().find_map(|(index, last)| {
            (last..=char::MAX).nth(1).map(|next| Datum::String(format!("{}{next}", &text[..index])))
        }),
        Datum::Bytes(bytes) if is_truncated => {
            let index = bytes.iter().rposition(|byte| *byte < u8::MAX)?;
            Some(Datum::Bytes([&bytes[..index], &[bytes[index] + 1]].concat()))
        }
        // The sum turns -0 into 0. Iceberg orders the two, but in SQL `x = 0` matches both.
        Datum::Float(number) => Some(Datum::Float(number + 0.0)),
        Datum::Double(number) => Some(Datum::Double(number + 0.0)),
        exact => Some(exact),
    }
}
