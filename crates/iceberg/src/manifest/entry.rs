//! The entries of manifests, and how they are read.

use std::collections::BTreeMap;

use super::fields;
use super::list::{ManifestFile, refuse_encryption};
use crate::avro::container::read_container;
use crate::avro::value::{AvroNode, bad_field};
use crate::error::{IcebergResult, invalid};
use crate::model::data_file::{ColumnMetrics, DataFile, FileContent, PartitionValues};
use crate::model::datum::Datum;

pub(super) const PARQUET: &str = "PARQUET";

/// A file in a manifest, with the values that it inherits from the manifest list.
#[derive(Clone, Debug, PartialEq)]
pub struct FileEntry {
    /// The change by the snapshot that wrote the manifest.
    pub status: EntryStatus,
    /// The snapshot that added the file, or that removed it.
    pub snapshot_id: i64,
    /// The age of the rows. Position deletes apply to data files with at most their own number.
    pub sequence_number: i64,
    /// The sequence number of the snapshot that added the file.
    pub file_sequence_number: i64,
    /// The file.
    pub file: DataFile,
}

/// The change of a file by a snapshot, with its number in manifests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryStatus {
    /// The snapshot kept the file.
    Existing = 0,
    /// The snapshot added the file.
    Added = 1,
    /// The snapshot removed the file.
    Deleted = 2,
}

/// Reads a manifest of any engine, and passes each entry to `visit`.
pub fn decode_manifest(
    bytes: &[u8],
    manifest: &ManifestFile,
    visit: &mut dyn FnMut(FileEntry) -> IcebergResult<()>,
) -> IcebergResult<()> {
    let mut live_files = 0;
    read_container(bytes, &mut |record| {
        let entry = FileEntry::read(record, manifest)?;
        live_files += u64::from(entry.is_live());
        visit(entry)
    })?;
    // A container that is cut off after a block is still valid Avro.
    if live_files < manifest.live_files() {
        return Err(invalid(format!("the manifest ends after {live_files} of {} files", manifest.live_files())));
    }
    Ok(())
}

impl FileEntry {
    /// Returns whether the file belongs to the snapshots that list the manifest.
    pub fn is_live(&self) -> bool {
        self.status != EntryStatus::Deleted
    }

    fn read(record: &AvroNode<'_>, manifest: &ManifestFile) -> IcebergResult<FileEntry> {
        let status = match record.required(fields::STATUS, AvroNode::as_int)? {
            0 => EntryStatus::Existing,
            1 => EntryStatus::Added,
            2 => EntryStatus::Deleted,
            _ => return Err(bad_field(fields::STATUS)),
        };
        let long = |id| record.optional(id, AvroNode::as_long);
        // A kept file is older than its manifest. With the manifest's number, it would escape its
        // deletes. Only in version 1 are all numbers 0.
        let may_inherit = status != EntryStatus::Existing || manifest.sequence_number == 0;
        let inherited = may_inherit.then_some(manifest.sequence_number);
        let sequence_number =
            long(fields::SEQUENCE_NUMBER)?.or(inherited).ok_or_else(|| bad_field(fields::SEQUENCE_NUMBER))?;
        Ok(FileEntry {
            status,
            snapshot_id: long(fields::SNAPSHOT_ID)?.unwrap_or(manifest.added_snapshot_id),
            sequence_number,
            file_sequence_number: long(fields::FILE_SEQUENCE_NUMBER)?.or(inherited).unwrap_or(sequence_number),
            file: read_file(record.field(fields::DATA_FILE), manifest)?,
        })
    }
}

fn read_file(record: &AvroNode<'_>, manifest: &ManifestFile) -> IcebergResult<DataFile> {
    refuse_encryption(record, fields::KEY_METADATA)?;
    let content = match (record.optional(fields::CONTENT, AvroNode::as_int)?, manifest.has_deletes) {
        (None | Some(0), false) => FileContent::Data,
        (Some(1), true) => FileContent::PositionDeletes,
        (Some(2), true) => FileContent::EqualityDeletes,
        _ => return Err(bad_field(fields::CONTENT)),
    };
    let format = record.required(fields::FILE_FORMAT, AvroNode::as_text)?;
    Ok(DataFile {
        content,
        path: record.required(fields::FILE_PATH, AvroNode::as_text)?.to_owned(),
        other_format: (!format.eq_ignore_ascii_case(PARQUET)).then(|| format.to_owned()),
        spec_id: manifest.spec_id,
        partition: record.optional(fields::PARTITION, as_partition)?.unwrap_or_default(),
        record_count: record.required(fields::RECORD_COUNT, AvroNode::as_count)?,
        size_bytes: record.required(fields::FILE_SIZE_IN_BYTES, AvroNode::as_count)?,
        columns: read_metrics(record)?,
        split_offsets: record.list(fields::SPLIT_OFFSETS, AvroNode::as_long)?,
        referenced_data_file: record.optional(fields::REFERENCED_DATA_FILE, AvroNode::as_text)?.map(str::to_owned),
        equality_ids: record.list(fields::EQUALITY_IDS, AvroNode::as_int)?,
        sort_order_id: record.optional(fields::SORT_ORDER_ID, AvroNode::as_int)?,
    })
}

/// Converts the record of partition values, whose fields have the order of the spec.
fn as_partition(record: &AvroNode<'_>) -> Option<PartitionValues> {
    let AvroNode::Record(fields) = record else { return None };
    let mut values = Vec::with_capacity(fields.len());
    for (_, value) in fields {
        values.push(match *value {
            AvroNode::Null => None,
            AvroNode::Boolean(value) => Some(Datum::Boolean(value)),
            AvroNode::Int(value) => Some(Datum::Int(value)),
            AvroNode::Long(value) => Some(Datum::Long(value)),
            AvroNode::Float(value) => Some(Datum::Float(value)),
            AvroNode::Double(value) => Some(Datum::Double(value)),
            AvroNode::String(text) => Some(Datum::String(text.to_owned())),
            AvroNode::Bytes(bytes) => Some(Datum::Bytes(bytes.to_vec())),
            AvroNode::Decimal(bytes) => Some(Datum::decimal(bytes)?),
            AvroNode::Array(_) | AvroNode::Record(_) => return None,
        });
    }
    Some(values)
}

/// Joins the six maps of metrics. A null or a negative count means that a metric is unknown.
fn read_metrics(record: &AvroNode<'_>) -> IcebergResult<Vec<ColumnMetrics>> {
    let mut columns = BTreeMap::new();
    let mut read = |id, set: fn(&mut ColumnMetrics, &AvroNode<'_>)| {
        for (key, value) in record.list(id, AvroNode::as_pair)? {
            let field_id = key.as_int().ok_or_else(|| bad_field(id))?;
            set(columns.entry(field_id).or_insert_with(|| ColumnMetrics { field_id, ..Default::default() }), value);
        }
        IcebergResult::Ok(())
    };
    read(fields::COLUMN_SIZES, |column, value| column.size_bytes = value.as_count())?;
    read(fields::VALUE_COUNTS, |column, value| column.value_count = value.as_count())?;
    read(fields::NULL_VALUE_COUNTS, |column, value| column.null_count = value.as_count())?;
    read(fields::NAN_VALUE_COUNTS, |column, value| column.nan_count = value.as_count())?;
    read(fields::LOWER_BOUNDS, |column, value| column.lower_bound = value.as_bytes().map(Vec::from))?;
    read(fields::UPPER_BOUNDS, |column, value| column.upper_bound = value.as_bytes().map(Vec::from))?;
    Ok(columns.into_values().collect())
}
