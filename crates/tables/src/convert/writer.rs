//! The rows that are on their way into one table.

use std::collections::VecDeque;

use ailurus_columns::mapping::{RecordMapper, TableLayout};
use ailurus_columns::{EncodedFile, ParquetWriter};
use ailurus_iceberg::{DataFile, PartitionSpec, TableSchema};
use ailurus_rt as rt;

use crate::error::TableError;
use crate::pool::WorkPool;
use crate::store::TableStore;

/// The files that one writer uploads at a time. A finely partitioned table has thousands.
const UPLOADS_MAX: usize = 16;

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
        let mut encoded = pool.run(move || self.writer.finish()).await?.into_iter();
        let upload = |EncodedFile { parts, file }| {
            let (store, location) = (store.clone(), location.to_owned());
            rt::spawn(rt::TaskClass::Compaction, async move {
                store.create_from(&location, "data", "parquet", parts).await.map(|path| DataFile { path, ..file })
            })
        };
        let (mut files, mut uploads) =
            (Vec::new(), VecDeque::from_iter(encoded.by_ref().take(UPLOADS_MAX).map(upload)));
        while let Some(oldest) = uploads.pop_front() {
            files.push(oldest.await?);
            uploads.extend(encoded.next().map(upload));
        }
        Ok(files)
    }
}
