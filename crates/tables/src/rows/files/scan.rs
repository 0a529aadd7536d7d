//! Reads some columns of a Parquet file in the store, one row group at a time.
//!
//! One changed bit could delete the wrong row for good. The reader verifies the checksums in the
//! files of the brokers, and the files of other engines are read twice.

use std::ops::Range;

use ailurus_base::crc::crc32c_append;
use ailurus_columns::{ParquetReader, RowGroupReader, TableCell, footer_bytes};
use ailurus_iceberg::{DataFile, TableField};
use bytes::Bytes;

use crate::error::TableError;
use crate::pool::WorkPool;
use crate::store::{TableStore, created_ms};

/// The end of a file that is fetched first. It has most footers, and all of a small file.
const TAIL_BYTES: u64 = 256 << 10;
/// The decoded bytes after which other work gets its turn on the thread pool.
const STEP_BYTES: u64 = 4 << 20;

/// A function that gets the position and the cells of a row, and returns whether to continue.
pub(crate) type RowVisitor<S> = fn(&mut S, u64, &[TableCell]) -> Result<bool, TableError>;

/// A position in the rows of a file, including deleted rows.
pub(crate) struct FileScan {
    source: StoredFile,
    reader: ParquetReader,
    whole: Option<Bytes>,
    unread_groups: Range<usize>,
    open_group: Option<RowGroupReader>,
}

struct StoredFile {
    store: TableStore,
    pool: WorkPool,
    path: String,
}

impl FileScan {
    pub(super) async fn open(
        store: &TableStore,
        pool: &WorkPool,
        file: &DataFile,
        fields: Vec<TableField>,
    ) -> Result<FileScan, TableError> {
        let (path, size) = (&file.path, file.size_bytes);
        if file.other_format.is_some() {
            return Err(TableError::Stopped(format!("{path:?} is no Parquet file: rewrite it with another engine")));
        }
        let source = StoredFile { store: store.clone(), pool: pool.clone(), path: path.clone() };
        let tail = source.tail(size).await?;
        let whole = (tail.len() as u64 == size).then(|| tail.clone());
        let reader = pool.run(move || ParquetReader::new(&tail, size, &fields)).await;
        let reader = reader.map_err(|error| source.name_in(error.into()))?;
        if reader.rows() != file.record_count {
            let (found, listed) = (reader.rows(), file.record_count);
            return Err(TableError::Stopped(format!("{path:?} has {found} rows, and its manifest says {listed}")));
        }
        Ok(FileScan { source, unread_groups: 0..reader.row_groups(), reader, whole, open_group: None })
    }

    pub(crate) fn is_done(&self) -> bool {
        self.open_group.is_none() && self.unread_groups.is_empty()
    }

    /// Visits the next rows on the thread pool, until the visitor declines or the file ends.
    pub(crate) async fn fold<S: Send + 'static>(
        &mut self,
        mut state: S,
        visit: RowVisitor<S>,
    ) -> Result<S, TableError> {
        let mut continues = true;
        while continues && let Some(rows) = Box::pin(self.take_group()).await? {
            let job = move || (step(rows, &mut |position, cells| visit(&mut state, position, cells)), state);
            let outcome;
            (outcome, state) = self.source.pool.run(job).await;
            (self.open_group, continues) = outcome.map_err(|error| self.source.name_in(error))?;
        }
        Ok(state)
    }

    async fn take_group(&mut self) -> Result<Option<RowGroupReader>, TableError> {
        if self.open_group.is_some() {
            return Ok(self.open_group.take());
        }
        let Some(group) = self.unread_groups.next() else { return Ok(None) };
        let (reader, mut fetched) = (self.reader.clone(), Vec::new());
        for range in reader.ranges(group) {
            fetched.push(match &self.whole {
                Some(whole) => whole.slice(range.start as usize..range.end as usize),
                None => self.source.read(range).await?,
            });
        }
        let rows = self.source.pool.run(move || reader.read(group, &fetched)).await;
        rows.map(Some).map_err(|error| self.source.name_in(error.into()))
    }
}

/// Visits some rows. Returns the reader unless it has ended, and whether the visitor continues.
fn step(
    mut rows: RowGroupReader,
    visit: &mut impl FnMut(u64, &[TableCell]) -> Result<bool, TableError>,
) -> Result<(Option<RowGroupReader>, bool), TableError> {
    let (end, mut continues) = (rows.decoded_bytes() + STEP_BYTES, true);
    while continues && rows.decoded_bytes() < end {
        let Some((position, cells)) = rows.next().transpose()? else { return Ok((None, true)) };
        continues = visit(position, &cells)?;
    }
    Ok((Some(rows), continues))
}

impl StoredFile {
    /// Returns an end of the file that contains the footer.
    async fn tail(&self, size: u64) -> Result<Bytes, TableError> {
        let tail = self.read(size.saturating_sub(TAIL_BYTES)..size).await?;
        match footer_bytes(&tail).map_err(|error| self.name_in(error.into()))? as u64 {
            ..=TAIL_BYTES => Ok(tail),
            footer => self.read(size.saturating_sub(footer)..size).await,
        }
    }

    async fn read(&self, range: Range<u64>) -> Result<Bytes, TableError> {
        let first = self.store.read_range(&self.path, range.clone()).await?;
        if created_ms(&self.path).is_some() {
            return Ok(first);
        }
        let checksum = self.pool.run(move || crc32c_append(0, &first)).await;
        let second = self.store.read_range(&self.path, range).await?;
        let confirmed = self.pool.run(move || (crc32c_append(0, &second) == checksum).then_some(second)).await;
        confirmed.ok_or_else(|| TableError::Unavailable(format!("two reads of {:?} differ", self.path)))
    }

    fn name_in(&self, mut error: TableError) -> TableError {
        if let TableError::Unavailable(text) | TableError::Stopped(text) = &mut error {
            *text = format!("{:?}: {text}", self.path);
        }
        error
    }
}
