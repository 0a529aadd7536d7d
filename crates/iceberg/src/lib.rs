//! Version 2 of Apache Iceberg's table format, without I/O.
//!
//! ```text
//! catalog -> table metadata (JSON) -> snapshot -> manifest list (Avro) -> manifests (Avro) -> files
//! ```
//!
//! Other engines may change a table too. This crate therefore keeps the metadata that it does not
//! interpret, finds the fields of manifests by their ids, and trusts no length in a file.
//!
//! Read `model` first, then `table` for metadata and commits, and `manifest` for the files of a
//! snapshot. `avro` has the container format of these files.

mod avro;
mod error;
mod json;
mod manifest;
mod model;
mod table;
#[cfg(test)]
mod tests;

pub use error::IcebergError;
pub use manifest::builder::SnapshotBuilder;
pub use manifest::change::{SnapshotChange, SnapshotOperation};
pub use manifest::entry::{EntryStatus, FileEntry, decode_manifest};
pub use manifest::list::{EntryCounts, FieldSummary, ManifestFile, decode_manifest_list};
pub use model::data_file::{
    ColumnMetrics, DELETE_PATH_FIELD_ID, DELETE_POSITION_FIELD_ID, DataFile, FileContent, PartitionValues,
};
pub use model::datum::Datum;
pub use model::partitioning::Partitioning;
pub use model::schema::{ColumnType, DECIMAL_PRECISION_MAX, PrimitiveType, TableField, TableSchema};
pub use model::spec::{PartitionField, PartitionSpec};
pub use model::transform::Transform;
pub use table::commit::{METADATA_LOG_PROPERTY, TableCommit, TableCreation};
pub use table::expiry::SnapshotRetention;
pub use table::metadata::{TableMetadata, uuid_text};
pub use table::requirement::TableRequirement;
pub use table::snapshot::{MAIN_BRANCH, SnapshotRef, TableSnapshot};
pub use table::update::TableUpdate;
