//! Writes rows to Parquet files in memory.
//!
//! Parquet has a column for each primitive field, which this module calls a *leaf*. Each entry of a
//! leaf has two levels. The *definition level* counts the optional fields and collections on the
//! path that are present. The *repetition level* is the depth of the collection that gets another
//! item with this entry, or 0 at the start of a row.
//!
//! `layout` derives the leaves from a schema. `row` builds one row in buffers of its own, so that a
//! refused row leaves no trace. `fanout` adds each row to the `file` of its table partition,
//! which encodes row groups and collects `metrics`.

mod buffer;
mod encode;
mod fanout;
mod file;
mod layout;
mod message;
mod metrics;
mod row;

use ailurus_iceberg::{PartitionSpec, TableSchema};

use self::fanout::PartitionedFiles;
pub use self::file::EncodedFile;
pub use self::layout::FieldSlot;
use self::layout::ParquetLayout;
use self::row::RowDraft;
pub use self::row::{ROW_BYTES_MAX, RowBuilder};
use crate::cell::TableCell;
use crate::error::ColumnsResult;

/// A writer of one data file for each table partition. Each file keeps the order of its rows.
pub struct ParquetWriter {
    layout: ParquetLayout,
    draft: RowDraft,
    files: PartitionedFiles,
}

impl ParquetWriter {
    /// Returns a writer that is full when it takes `memory_max` bytes. The library needs about
    /// 2 MiB more while it encodes a row group.
    pub fn new(schema: &TableSchema, spec: &PartitionSpec, memory_max: usize) -> ColumnsResult<ParquetWriter> {
        let layout = ParquetLayout::new(&schema.fields)?;
        let files = PartitionedFiles::new(&layout, spec, memory_max)?;
        Ok(ParquetWriter { draft: RowDraft::new(&layout), layout, files })
    }

    /// Returns the slot of a field at any depth.
    pub fn slot(&self, field_id: i32) -> Option<FieldSlot> {
        self.layout.slot(field_id)
    }

    /// Begins a row, which counts only after [`RowBuilder::finish`].
    pub fn row(&mut self) -> RowBuilder<'_> {
        RowBuilder::new(&self.layout, &mut self.draft, &mut self.files)
    }

    /// Appends a row with one cell for each top-level field.
    pub fn append(&mut self, cells: &[TableCell]) -> ColumnsResult<()> {
        let mut row = self.row();
        row.fields(cells)?;
        row.finish()
    }

    /// Returns the number of rows in all files.
    pub fn rows(&self) -> u64 {
        self.files.rows()
    }

    /// Returns whether the caller should finish the writer. A full writer still takes rows.
    pub fn is_full(&self) -> bool {
        self.files.is_full()
    }

    /// Returns the files in the order of their table partitions.
    pub fn finish(self) -> ColumnsResult<Vec<EncodedFile>> {
        self.files.finish(&self.layout)
    }
}
