//! Joins the entries of leaves to nested rows.

use std::ops::Range;
use std::sync::Arc;

use super::leaf::LeafCursor;
use super::projection::{FileProjection, ProjectedContent, ProjectedField};
use crate::cell::TableCell;
use crate::error::{ColumnsResult, contained, damaged};
use crate::write::ROW_BYTES_MAX;

/// The largest row that is read. Unlike the writer's limit, this one also counts numbers.
const DECODED_BYTES_MAX: usize = 2 * ROW_BYTES_MAX;

/// The rows of one row group, each with its position in the file. An error ends the iteration.
pub struct RowGroupReader {
    projection: Arc<FileProjection>,
    leaves: Vec<LeafCursor>,
    positions: Range<u64>,
    decoded_bytes: u64,
}

impl RowGroupReader {
    pub(super) fn new(projection: Arc<FileProjection>, leaves: Vec<LeafCursor>, positions: Range<u64>) -> Self {
        RowGroupReader { projection, leaves, positions, decoded_bytes: 0 }
    }

    /// Returns about the memory of all rows so far, by which a caller can limit a step of work.
    pub fn decoded_bytes(&self) -> u64 {
        self.decoded_bytes
    }

    fn read_row(&mut self) -> ColumnsResult<Vec<TableCell>> {
        let mut bytes = 0;
        for leaf in &mut self.leaves {
            bytes += leaf.next_row()?.ok_or_else(|| damaged("a column has fewer rows than its row group"))?;
            if bytes > DECODED_BYTES_MAX {
                return Err(damaged(format!("a row is larger than {DECODED_BYTES_MAX} bytes")));
            }
        }
        self.decoded_bytes += bytes as u64;
        let row = read_fields(&self.projection.fields, &mut self.leaves)?;
        for leaf in &mut self.leaves {
            if leaf.repetition().is_some() || (self.positions.is_empty() && leaf.next_row()?.is_some()) {
                return Err(damaged("a column has values that belong to no row"));
            }
        }
        Ok(row)
    }
}

impl Iterator for RowGroupReader {
    type Item = ColumnsResult<(u64, Vec<TableCell>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let position = self.positions.next()?;
        let row = contained(|| self.read_row()).inspect_err(|_| self.positions = 0..0);
        Some(row.map(|row| (position, row)))
    }
}

fn read_fields(fields: &[Option<ProjectedField>], leaves: &mut [LeafCursor]) -> ColumnsResult<Vec<TableCell>> {
    let mut cells = Vec::with_capacity(fields.len());
    for field in fields {
        cells.push(field.as_ref().map_or(Ok(TableCell::Null), |field| read_field(field, leaves))?);
    }
    Ok(cells)
}

fn read_field(field: &ProjectedField, leaves: &mut [LeafCursor]) -> ColumnsResult<TableCell> {
    let first = &mut leaves[field.leaves.start];
    if first.definition()? < field.definition {
        return skip_absent(field, leaves).map(|()| TableCell::Null);
    }
    Ok(match &field.content {
        ProjectedContent::Primitive(kind) => TableCell::Value(first.take(*kind)?),
        ProjectedContent::Struct(fields) => TableCell::Struct(read_fields(fields, leaves)?),
        ProjectedContent::StructOfNulls(count) => {
            first.skip();
            while first.repetition() > Some(field.repetition) {
                first.skip();
            }
            TableCell::Struct(vec![TableCell::Null; *count])
        }
        ProjectedContent::List(element) => {
            TableCell::List(read_items(field, leaves, |leaves| read_field(element, leaves))?)
        }
        ProjectedContent::Map(entry) => TableCell::Map(read_items(field, leaves, |leaves| {
            Ok((read_field(&entry[0], leaves)?, read_field(&entry[1], leaves)?))
        })?),
    })
}

/// Reads the items of a collection that is not null.
fn read_items<T>(
    field: &ProjectedField,
    leaves: &mut [LeafCursor],
    read_item: impl Fn(&mut [LeafCursor]) -> ColumnsResult<T>,
) -> ColumnsResult<Vec<T>> {
    if leaves[field.leaves.start].definition()? == field.definition {
        return skip_absent(field, leaves).map(|()| Vec::new());
    }
    let mut items = vec![read_item(leaves)?];
    while leaves[field.leaves.start].repetition() == Some(field.repetition + 1) {
        items.push(read_item(leaves)?);
    }
    Ok(items)
}

/// Passes over a null field or an empty collection, which has the same entry in each leaf.
fn skip_absent(field: &ProjectedField, leaves: &mut [LeafCursor]) -> ColumnsResult<()> {
    let definition = leaves[field.leaves.start].definition()?;
    for leaf in &mut leaves[field.leaves.clone()] {
        if leaf.definition()? != definition {
            return Err(damaged("two columns disagree on whether a field is null"));
        }
        leaf.skip();
    }
    Ok(())
}
