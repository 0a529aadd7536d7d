//! The rows that are on their way into one table.

use ailurus_columns::mapping::{RecordMapper, TableLayout};
use ailurus_columns::{EncodedFile, ParquetWriter};
use ailurus_iceberg::{DataFile, PartitionSpec, TableSchema};

use crate::error::TableError;
use crate::pool::WorkPool;
use crate::store::TableStore;

/// A mapper with the writer for the same schema. Both are used on the thread pool.
pub(crate) struct RowWriter {
    pub mapper: RecordMapper,
    pub writer: ParquetWriter,
}

impl RowWriter {
    pub(crate) fn new(
        layout: TableLayout,
        schema: &TableSchema,
        spec: &PartitionSpec,
        bytes_max: usize,
    ) -> Result<Self, TableError> {
        Ok(RowWriter {
            mapper: RecordMapper::new(layout, schema),
            writer: ParquetWriter::new(schema, spec, bytes_max)?,
        })
    }

    /// Encodes the rows, and stores them as new files of the table at `location`.
    pub(crate) async fn store(
        self,
        store: &TableStore,
        pool: &WorkPool,
        location: &str,
    ) -> Result<Vec<DataFile>, TableError> {
        let mut files = Vec::new();
        for EncodedFile { parts, file } in pool.run(move || self.writer.finish()).await? {
            files.push(DataFile { path: store.create_from(location, "data", "parquet", parts).await?, ..file });
        }
        Ok(files)
    }
}
