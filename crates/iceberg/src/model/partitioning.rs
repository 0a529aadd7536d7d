//! A user's partitioning, such as `day(timestamp), bucket(16, id)`.
//!
//! The syntax is that of Spark's `PARTITIONED BY`. Trino's order of arguments and parentheses
//! around the whole list are accepted too. Backticks quote a name.

use super::datum::Datum;
use super::schema::{PrimitiveType, TableSchema};
use super::spec::{NO_PARTITION_FIELD_ID, PartitionField, PartitionSpec};
use super::transform::{Transform, positive};
use crate::error::{IcebergResult, invalid};

/// The maximum number of terms. Each term multiplies the number of files.
const TERMS_MAX: usize = 16;

/// A partitioning that names its columns, and so belongs to no table yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partitioning {
    /// The transform and the column's path for each part of a partition.
    pub terms: Vec<(Transform, String)>,
}

impl Partitioning {
    /// Reads a list of terms. An empty list means a single partition.
    pub fn parse(text: &str) -> IcebergResult<Partitioning> {
        let text = text.trim();
        let text = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(text).trim();
        let terms = if text.is_empty() { Vec::new() } else { split(text) };
        if terms.len() > TERMS_MAX {
            return Err(invalid(format!("a partitioning has at most {TERMS_MAX} terms")));
        }
        let mut partitioning = Partitioning::default();
        for text in terms {
            let (transform, column) = parse_term(text).ok_or_else(|| {
                invalid(format!(
                    "{text:?} is none of COLUMN, year(COLUMN), month(COLUMN), day(COLUMN), hour(COLUMN), \
                     bucket(N, COLUMN) and truncate(N, COLUMN), with N of at least 1"
                ))
            })?;
            let is_same_column = |other: &str| other.to_lowercase() == column.to_lowercase();
            if partitioning.terms.iter().any(|(other, of)| is_same_column(of) && is_redundant(other, &transform)) {
                return Err(invalid(format!("{text:?} is redundant beside another term for the same column")));
            }
            partitioning.terms.push((transform, column));
        }
        Ok(partitioning)
    }

    /// Returns the spec for a table with `schema` and `specs`: one of them, or a new one.
    ///
    /// # Errors
    /// A column is missing, or its transform does not take its type.
    pub fn bind(&self, schema: &TableSchema, specs: &[PartitionSpec]) -> IcebergResult<PartitionSpec> {
        let mut known: Vec<PartitionField> = specs.iter().flat_map(|spec| spec.fields.clone()).collect();
        let mut fields = Vec::new();
        for (transform, column) in &self.terms {
            let source_id = source_id(schema, transform, column)?;
            let same = known.iter().rfind(|field| field.source_id == source_id && field.transform == *transform);
            let field = same.cloned().unwrap_or_else(|| new_field(schema, &known, source_id, transform, column));
            known.push(field.clone());
            fields.push(field);
        }
        let next_id = specs.iter().map(|spec| spec.id.saturating_add(1)).max().unwrap_or(0);
        let id = specs.iter().find(|spec| spec.fields == fields).map_or(next_id, |spec| spec.id);
        Ok(PartitionSpec { id, fields })
    }
}

/// Splits at the commas outside parentheses and backticks.
fn split(text: &str) -> Vec<&str> {
    let (mut depth, mut is_quoted) = (0i64, false);
    let is_separator = |letter| {
        match letter {
            '`' => is_quoted = !is_quoted,
            '(' if !is_quoted => depth += 1,
            ')' if !is_quoted => depth -= 1,
            _ => {}
        }
        letter == ',' && depth == 0 && !is_quoted
    };
    text.split(is_separator).map(str::trim).collect()
}

fn parse_term(text: &str) -> Option<(Transform, String)> {
    let Some(call) = text.strip_suffix(')') else { return Some((Transform::Identity, parse_column(text)?)) };
    let (function, arguments) = call.split_once('(')?;
    let (number, column) = match split(arguments)[..] {
        [column] => (None, column),
        [number, column] if positive(number).is_some() => (positive(number), column),
        [column, number] => (Some(positive(number)?), column),
        _ => return None,
    };
    let transform = match (function.trim().to_ascii_lowercase().as_str(), number) {
        ("identity", None) => Transform::Identity,
        ("year" | "years", None) => Transform::Year,
        ("month" | "months", None) => Transform::Month,
        ("day" | "days", None) => Transform::Day,
        ("hour" | "hours", None) => Transform::Hour,
        ("bucket", Some(count)) => Transform::Bucket(count),
        ("truncate", Some(width)) => Transform::Truncate(width),
        _ => return None,
    };
    Some((transform, parse_column(column)?))
}

fn parse_column(text: &str) -> Option<String> {
    // Every second piece is quoted.
    let pieces: Vec<&str> = text.split('`').collect();
    let is_plain = |piece: &&str| piece.chars().all(|letter| letter.is_alphanumeric() || "_.-@$".contains(letter));
    let path = pieces.concat();
    (pieces.len() % 2 == 1 && pieces.iter().step_by(2).all(is_plain) && !path.is_empty()).then_some(path)
}

/// Returns whether catalogs refuse these two transforms of one column.
fn is_redundant(first: &Transform, second: &Transform) -> bool {
    let is_time = |it: &Transform| matches!(it, Transform::Year | Transform::Month | Transform::Day | Transform::Hour);
    first == second || (is_time(first) && is_time(second))
}

fn source_id(schema: &TableSchema, transform: &Transform, column: &str) -> IcebergResult<i32> {
    let refused = |reason: &str| invalid(format!("the table cannot be partitioned by {column:?}: {reason}"));
    let field = schema.field_by_name(column).ok_or_else(|| refused("there is no such column"))?;
    let kind = field.kind.as_primitive().ok_or_else(|| refused("the column is a struct, a list or a map"))?;
    transform.result_type(kind).ok_or_else(|| refused(&format!("{transform} does not take the type {kind}")))?;
    if let (Transform::Truncate(_), PrimitiveType::Decimal { precision, .. }) = (transform, kind) {
        let least = transform.apply(&Datum::Decimal(1 - 10i128.pow(precision.into())));
        if least.is_some_and(|least| least.to_bytes().len() > PrimitiveType::decimal_bytes(precision)) {
            return Err(refused(&format!("{transform} is too wide for the type {kind}")));
        }
    }
    Ok(field.id)
}

/// Returns a field whose id and name no `known` field has. Only an identity may have the name of
/// a column, and only that of its source.
fn new_field(
    schema: &TableSchema,
    known: &[PartitionField],
    source_id: i32,
    transform: &Transform,
    column: &str,
) -> PartitionField {
    let source = schema.fields.iter().find(|field| field.id == source_id);
    let stem = source.map_or_else(|| column.replace('.', "_"), |field| field.name.clone());
    let mut name = match transform {
        Transform::Identity => stem,
        Transform::Bucket(count) => format!("{stem}_bucket_{count}"),
        Transform::Truncate(width) => format!("{stem}_trunc_{width}"),
        time => format!("{stem}_{time}"),
    };
    while known.iter().any(|field| field.name == name)
        || schema.field_by_name(&name).is_some_and(|it| it.id != source_id)
    {
        name.push('_');
    }
    let field_id = known.iter().map(|field| field.field_id).fold(NO_PARTITION_FIELD_ID, i32::max).saturating_add(1);
    PartitionField { source_id, field_id, name, transform: transform.clone() }
}
