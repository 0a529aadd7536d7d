//! Assigns rows to the files of their table partitions, and decides when a row group ends.

use std::collections::BTreeMap;

use ailurus_iceberg::{Datum, PartitionField, PartitionSpec, PartitionValues, Transform};
use parquet::errors::ParquetError;

use super::buffer::{LeafBuffer, split_values};
use super::file::{EncodedFile, OpenDataFile};
use super::layout::ParquetLayout;
use crate::error::{ColumnsError, ColumnsResult};

/// The buffered bytes at which a row group always ends. They bound the memory of readers, and the
/// time for which one row occupies the thread pool.
const ROW_GROUP_BYTES_MAX: usize = 16 << 20;

/// The buffered bytes per leaf below which a row group is not worth its metadata.
const CHUNK_BYTES_MIN: usize = 8 << 10;

/// The maximum size of a partition value, because manifests and their lists repeat it in full.
const PARTITION_VALUE_BYTES_MAX: usize = 16 << 10;

/// The open files of a writer.
pub(super) struct PartitionedFiles {
    spec_id: i32,
    /// The leaf and the transform of each partition field, unless the field is always null.
    sources: Vec<Option<(usize, Transform)>>,
    /// The table partition of the latest row.
    partition: PartitionValues,
    files: BTreeMap<PartitionValues, OpenDataFile>,
    rows: u64,
    /// The memory of the rows that are not encoded yet.
    buffered_bytes: usize,
    /// The memory of encoded row groups and of metadata.
    settled_bytes: usize,
    memory_max: usize,
}

impl PartitionedFiles {
    pub(super) fn new(layout: &ParquetLayout, spec: &PartitionSpec, memory_max: usize) -> ColumnsResult<Self> {
        Ok(PartitionedFiles {
            spec_id: spec.id,
            sources: spec.fields.iter().map(|field| source(layout, field)).collect::<ColumnsResult<_>>()?,
            partition: vec![None; spec.fields.len()],
            files: BTreeMap::new(),
            rows: 0,
            buffered_bytes: 0,
            settled_bytes: 0,
            // The metadata of a very wide table must leave room for rows.
            memory_max: memory_max.max(2 * OpenDataFile::metadata_bytes(layout)),
        })
    }

    pub(super) fn rows(&self) -> u64 {
        self.rows
    }

    pub(super) fn is_full(&self) -> bool {
        self.buffered_bytes + self.settled_bytes >= self.memory_max
    }

    /// Adds a complete row.
    pub(super) fn append(&mut self, layout: &ParquetLayout, row: &[LeafBuffer]) -> ColumnsResult<()> {
        self.find_partition(layout, row)?;
        let file = match self.files.get_mut(&self.partition) {
            Some(file) => file,
            None => {
                self.settled_bytes += OpenDataFile::metadata_bytes(layout);
                self.settled_bytes += self.partition.iter().map(variable_bytes).sum::<usize>();
                self.files.entry(self.partition.clone()).or_insert(OpenDataFile::new(layout))
            }
        };
        self.buffered_bytes += file.append(row);
        self.rows += 1;
        let (bytes, is_tight) = (file.buffered_bytes(), self.buffered_bytes >= self.memory_max / 3);
        if bytes >= ROW_GROUP_BYTES_MAX || (is_tight && bytes >= CHUNK_BYTES_MIN * layout.leaves.len()) {
            self.buffered_bytes -= bytes;
            self.settled_bytes += file.end_row_group(layout).map_err(failed)? + OpenDataFile::metadata_bytes(layout);
        }
        Ok(())
    }

    fn find_partition(&mut self, layout: &ParquetLayout, row: &[LeafBuffer]) -> ColumnsResult<()> {
        for (value, source) in self.partition.iter_mut().zip(&self.sources) {
            let Some((leaf, transform)) = source else { continue };
            let kind = layout.leaves[*leaf].kind;
            let datum = split_values(kind, &row[*leaf].values).next().and_then(|bytes| Datum::from_bytes(kind, bytes));
            *value = datum.and_then(|datum| transform.apply(&datum));
            if variable_bytes(value) > PARTITION_VALUE_BYTES_MAX {
                return Err(ColumnsError::Row(format!("a partition value exceeds {PARTITION_VALUE_BYTES_MAX} bytes")));
            }
        }
        Ok(())
    }

    pub(super) fn finish(self, layout: &ParquetLayout) -> ColumnsResult<Vec<EncodedFile>> {
        self.files
            .into_iter()
            .map(|(partition, file)| file.finish(layout, self.spec_id, partition).map_err(failed))
            .collect()
    }
}

fn source(layout: &ParquetLayout, field: &PartitionField) -> ColumnsResult<Option<(usize, Transform)>> {
    if field.transform == Transform::Void {
        return Ok(None);
    }
    let leaf = layout.leaves.iter().position(|leaf| {
        leaf.field_id == field.source_id && !leaf.is_repeated && field.transform.result_type(leaf.kind).is_some()
    });
    let unfit = || ColumnsError::Schema(format!("no column fits the partition field {:?}", field.name));
    Ok(Some((leaf.ok_or_else(unfit)?, field.transform.clone())))
}

fn variable_bytes(value: &Option<Datum>) -> usize {
    match value {
        Some(Datum::String(text)) => text.len(),
        Some(Datum::Bytes(bytes)) => bytes.len(),
        _ => 0,
    }
}

fn failed(error: ParquetError) -> ColumnsError {
    ColumnsError::Encode(error.to_string())
}
