//! The description of a data file or a delete file, as a manifest stores it.

use serde::{Deserialize, Serialize};

use super::datum::Datum;

/// The field id of the column `file_path` in a position delete file.
pub const DELETE_PATH_FIELD_ID: i32 = 2_147_483_546;

/// The field id of the column `pos` in a position delete file.
pub const DELETE_POSITION_FIELD_ID: i32 = 2_147_483_545;

/// A table partition: one value for each field of a partition spec.
pub type PartitionValues = Vec<Option<Datum>>;

/// A file with rows or with deletes. The default is an empty Parquet data file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DataFile {
    /// The meaning of the file's rows.
    pub content: FileContent,
    /// The complete URI.
    pub path: String,
    /// The name of the format if it is not Parquet.
    pub other_format: Option<String>,
    /// The partition spec to which `partition` belongs.
    pub spec_id: i32,
    /// The table partition of all rows.
    pub partition: PartitionValues,
    /// The number of rows.
    pub record_count: u64,
    /// The size of the file.
    pub size_bytes: u64,
    /// The metrics of primitive fields.
    pub columns: Vec<ColumnMetrics>,
    /// The positions at which row groups begin, in ascending order.
    pub split_offsets: Vec<i64>,
    /// The data file to which all position deletes refer, if there is only one.
    pub referenced_data_file: Option<String>,
    /// The fields that equality deletes compare. Only other engines set them.
    pub equality_ids: Vec<i32>,
    /// The order of the rows. Only other engines set it.
    pub sort_order_id: Option<i32>,
}

/// The meaning of a file's rows. The order of the variants gives their numbers in manifests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileContent {
    /// Rows of the table.
    #[default]
    Data,
    /// Paths and positions of deleted rows.
    PositionDeletes,
    /// Values of deleted rows. Only other engines write them.
    EqualityDeletes,
}

/// The metrics of one field in one file. Readers skip files by them, so each is exact or absent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ColumnMetrics {
    /// The id of the field.
    pub field_id: i32,
    /// The bytes that the field takes in the file.
    pub size_bytes: Option<u64>,
    /// The number of values, including nulls and NaNs.
    pub value_count: Option<u64>,
    /// The number of nulls.
    pub null_count: Option<u64>,
    /// The number of NaNs.
    pub nan_count: Option<u64>,
    /// A lower bound of the values other than null and NaN, from [`Datum::to_bytes`].
    pub lower_bound: Option<Vec<u8>>,
    /// An upper bound of the same values.
    pub upper_bound: Option<Vec<u8>>,
}

impl DataFile {
    /// Returns the metrics of a field.
    pub fn column(&self, field_id: i32) -> Option<&ColumnMetrics> {
        self.columns.iter().find(|column| column.field_id == field_id)
    }

    /// Returns whether this is a delete file of either kind.
    pub fn has_deletes(&self) -> bool {
        self.content != FileContent::Data
    }
}
