//! Selects rows by their partition, offset and key. This is a pure computation.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::ops::Bound;

use ailurus_columns::TableCell;
use ailurus_columns::mapping::FixedColumn;
use ailurus_iceberg::{DataFile, Datum, PrimitiveType, TableField, TableSchema};

use super::files::bounds;
use crate::error::TableError;

/// The memory of an entry of [`NewestOffsets`] besides the bytes of its key.
const ENTRY_BYTES: u64 = 64;

/// The partition and the offset of a record.
pub(super) type RowId = (i64, i64);

/// Rows that are searched in a table.
pub(super) enum RowSelection {
    /// Tombstones, and rows whose key has a newer record.
    Replaced(NewestOffsets),
    Records(BTreeSet<RowId>),
}

/// For some keys of each partition, the offset before which their rows are replaced.
#[derive(Default)]
pub(super) struct NewestOffsets {
    partitions: BTreeMap<i64, BTreeMap<Box<[u8]>, i64>>,
    bytes: u64,
}

/// Returns the columns whose cells this module takes: the partition, the offset, the key, and the
/// flag of tombstones if the table has it.
pub(super) fn identity_fields(schema: &TableSchema) -> Result<Vec<TableField>, TableError> {
    let required = [FixedColumn::Partition, FixedColumn::Offset, FixedColumn::Key].map(|column| {
        column.find(schema).ok_or_else(|| TableError::Stopped(format!("the table lacks the column {}", column.name())))
    });
    required.into_iter().chain(FixedColumn::Tombstone.find(schema).map(Ok)).map(|field| field.cloned()).collect()
}

/// Returns the record of a row. A row that another engine has inserted may have none.
pub(super) fn id_of(cells: &[TableCell]) -> Option<RowId> {
    cells[0].as_long().zip(cells[1].as_long())
}

impl NewestOffsets {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Notes that the record of a row exists. A row without a key replaces nothing.
    pub(super) fn insert(&mut self, cells: &[TableCell]) {
        let Some(((partition, offset), key)) = id_of(cells).zip(cells[2].as_bytes()) else { return };
        let is_tombstone = matches!(cells.get(3), Some(TableCell::Value(Datum::Boolean(true))));
        let newest = self.partitions.entry(partition).or_default().entry(key.into()).or_insert_with(|| {
            self.bytes += ENTRY_BYTES + key.len() as u64;
            offset
        });
        *newest = offset.saturating_add(is_tombstone.into()).max(*newest);
    }
}

impl RowSelection {
    pub(super) fn contains(&self, cells: &[TableCell]) -> bool {
        id_of(cells).is_some_and(|(partition, offset)| match self {
            RowSelection::Replaced(keys) => {
                let newest = cells[2].as_bytes().and_then(|key| keys.partitions.get(&partition)?.get(key));
                newest.is_some_and(|newest| offset < *newest)
            }
            RowSelection::Records(ids) => ids.contains(&(partition, offset)),
        })
    }

    /// Returns false if the bounds of the [`identity_fields`] prove that `file` has no such row.
    pub(super) fn may_be_in(&self, file: &DataFile, fields: &[TableField]) -> bool {
        let (first, last) = integer_bounds(file, &fields[0]);
        match self {
            RowSelection::Replaced(keys) => {
                let mut partitions = keys.partitions.range(first..).take_while(|(partition, _)| **partition <= last);
                let Some((lower, upper)) = bounds(file, fields[2].id) else { return partitions.next().is_some() };
                let from_lower = (Bound::Included(lower), Bound::Unbounded);
                partitions
                    .any(|(_, keys)| keys.range::<[u8], _>(from_lower).next().is_some_and(|(key, _)| **key <= *upper))
            }
            RowSelection::Records(ids) => {
                let (lower, upper) = integer_bounds(file, &fields[1]);
                let from = |id: RowId| ids.range(id..).next().copied();
                successors(from((first, i64::MIN)), |(partition, _)| from((partition.checked_add(1)?, i64::MIN)))
                    .take_while(|(partition, _)| *partition <= last)
                    .any(|(partition, _)| from((partition, lower)).is_some_and(|id| id <= (partition, upper)))
            }
        }
    }
}

fn integer_bounds(file: &DataFile, field: &TableField) -> (i64, i64) {
    let read = |bytes| TableCell::Value(Datum::from_bytes(PrimitiveType::Long, bytes)?).as_long();
    bounds(file, field.id).and_then(|(lower, upper)| read(lower).zip(read(upper))).unwrap_or((i64::MIN, i64::MAX))
}
