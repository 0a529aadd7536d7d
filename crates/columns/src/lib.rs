//! The Parquet files of Iceberg tables, without I/O.
//!
//! ```text
//! record --mapping--> RowBuilder --> ParquetWriter --> a file for each table partition
//! byte ranges of a file --> ParquetReader --> RowGroupReader --> rows of TableCell
//! ```
//!
//! Columns are identified by their field ids, never by their names. The same rows always give the
//! same bytes. Most functions take too long for a shard, and belong on the thread pool.
//!
//! Read `write` first, then `read`. A merge appends the rows of readers to a writer. `deletes` has
//! the position delete files, and `mapping` turns the records of a topic into rows.

mod cell;
mod checksums;
mod deletes;
mod error;
pub mod mapping;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use cell::{Scalar, TableCell};
pub use deletes::{position_delete_fields, read_position_deletes, write_deletes_of};
pub use error::ColumnsError;
pub use read::{ParquetReader, RowGroupReader, footer_bytes, read_rows};
pub use write::{EncodedFile, FieldSlot, ParquetWriter, ROW_BYTES_MAX, RowBuilder};
