//! Manifest lists, which name the manifests of one snapshot.

use super::fields;
use crate::avro::container::{ContainerWriter, read_container};
use crate::avro::output::AvroSink;
use crate::avro::value::AvroNode;
use crate::error::{IcebergError, IcebergResult, invalid};
use crate::table::metadata::FORMAT_VERSION;
use crate::table::snapshot::TableSnapshot;

/// The maximum number of manifests in a snapshot. A table that no engine maintains reaches it
/// after four weeks with a commit every 10 s.
const MANIFESTS_MAX: usize = 250_000;

/// The description of a manifest.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ManifestFile {
    /// The complete URI.
    pub path: String,
    /// The size in bytes.
    pub length: u64,
    /// The spec of all files in the manifest.
    pub spec_id: i32,
    /// Whether the manifest lists delete files instead of data files.
    pub has_deletes: bool,
    /// The sequence number of the snapshot that added the manifest.
    pub sequence_number: i64,
    /// The lowest sequence number of the live files.
    pub min_sequence_number: i64,
    /// The snapshot that added the manifest.
    pub added_snapshot_id: i64,
    /// The files that this snapshot added.
    pub added: EntryCounts,
    /// The files that this snapshot kept.
    pub existing: EntryCounts,
    /// The files that this snapshot removed.
    pub deleted: EntryCounts,
    /// The range of each partition field, if the writer has stated it.
    pub partitions: Option<Vec<FieldSummary>>,
}

/// The size of a set of files.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct EntryCounts {
    /// The number of files.
    pub files: u64,
    /// The number of their rows.
    pub rows: u64,
}

/// The values of one partition field in a manifest. Readers skip manifests by them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FieldSummary {
    /// Whether a value is null.
    pub contains_null: bool,
    /// Whether a value is NaN.
    pub contains_nan: Option<bool>,
    /// The least of the other values.
    pub lower_bound: Option<Vec<u8>>,
    /// The greatest of the other values.
    pub upper_bound: Option<Vec<u8>>,
}

/// Reads a manifest list of any engine.
pub fn decode_manifest_list(bytes: &[u8]) -> IcebergResult<Vec<ManifestFile>> {
    let mut manifests = Vec::new();
    read_container(bytes, &mut |record| {
        manifests.push(ManifestFile::read(record)?);
        check_count(&manifests)
    })?;
    Ok(manifests)
}

pub(super) fn encode_manifest_list(snapshot: &TableSnapshot, manifests: &[ManifestFile]) -> IcebergResult<Vec<u8>> {
    check_count(manifests)?;
    let metadata = vec![
        ("format-version", FORMAT_VERSION.to_string()),
        ("snapshot-id", snapshot.id.to_string()),
        ("parent-snapshot-id", snapshot.parent_id.map_or("null".to_owned(), |id| id.to_string())),
        ("sequence-number", snapshot.sequence_number.to_string()),
    ];
    let mut container = ContainerWriter::new(fields::list_schema(), metadata);
    manifests.iter().for_each(|manifest| manifest.write(container.record()));
    Ok(container.finish())
}

fn check_count(manifests: &[ManifestFile]) -> IcebergResult<()> {
    if manifests.len() > MANIFESTS_MAX {
        return Err(invalid(format!("a snapshot has more than {MANIFESTS_MAX} manifests, which must be merged")));
    }
    Ok(())
}

/// Refuses a record whose field `id` has a key, because a rewrite would lose it.
pub(super) fn refuse_encryption(record: &AvroNode<'_>, id: i32) -> IcebergResult<()> {
    match record.optional(id, AvroNode::as_bytes)? {
        Some([_, ..]) => Err(IcebergError::Unsupported("an encrypted table".to_owned())),
        _ => Ok(()),
    }
}

impl ManifestFile {
    /// Returns the number of files that belong to the table.
    pub fn live_files(&self) -> u64 {
        self.added.files.saturating_add(self.existing.files)
    }

    fn read(record: &AvroNode<'_>) -> IcebergResult<ManifestFile> {
        refuse_encryption(record, fields::MANIFEST_KEY_METADATA)?;
        let count = |id| record.required(id, AvroNode::as_count);
        let counts = |files, rows| IcebergResult::Ok(EntryCounts { files: count(files)?, rows: count(rows)? });
        // A list from before the table's upgrade to version 2 lacks these fields.
        let or_zero = |id| record.optional(id, AvroNode::as_long).map(Option::unwrap_or_default);
        let partitions = record.optional(fields::PARTITIONS, AvroNode::as_array)?;
        Ok(ManifestFile {
            path: record.required(fields::MANIFEST_PATH, AvroNode::as_text)?.to_owned(),
            length: count(fields::MANIFEST_LENGTH)?,
            spec_id: record.required(fields::PARTITION_SPEC_ID, AvroNode::as_int)?,
            has_deletes: or_zero(fields::MANIFEST_CONTENT)? != 0,
            sequence_number: or_zero(fields::MANIFEST_SEQUENCE_NUMBER)?,
            min_sequence_number: or_zero(fields::MIN_SEQUENCE_NUMBER)?,
            added_snapshot_id: record.required(fields::ADDED_SNAPSHOT_ID, AvroNode::as_long)?,
            added: counts(fields::ADDED_FILES_COUNT, fields::ADDED_ROWS_COUNT)?,
            existing: counts(fields::EXISTING_FILES_COUNT, fields::EXISTING_ROWS_COUNT)?,
            deleted: counts(fields::DELETED_FILES_COUNT, fields::DELETED_ROWS_COUNT)?,
            partitions: partitions.map(|all| all.iter().map(FieldSummary::read).collect()).transpose()?,
        })
    }

    fn write(&self, out: &mut AvroSink) {
        out.bytes(self.path.as_bytes());
        out.count(self.length);
        out.long(self.spec_id.into());
        out.long(self.has_deletes.into());
        out.long(self.sequence_number);
        out.long(self.min_sequence_number);
        out.long(self.added_snapshot_id);
        let counts = [self.added, self.existing, self.deleted];
        counts.iter().for_each(|counts| out.count(counts.files));
        counts.iter().for_each(|counts| out.count(counts.rows));
        out.optional(self.partitions.as_deref(), |out, all| out.array(all, |out, summary| summary.write(out)));
        // There is no encryption key.
        out.optional(None, AvroSink::bytes);
    }
}

impl FieldSummary {
    fn read(record: &AvroNode<'_>) -> IcebergResult<FieldSummary> {
        Ok(FieldSummary {
            contains_null: record.required(fields::CONTAINS_NULL, AvroNode::as_boolean)?,
            contains_nan: record.optional(fields::CONTAINS_NAN, AvroNode::as_boolean)?,
            lower_bound: record.optional(fields::LOWER_BOUND, AvroNode::as_bytes)?.map(Vec::from),
            upper_bound: record.optional(fields::UPPER_BOUND, AvroNode::as_bytes)?.map(Vec::from),
        })
    }

    fn write(&self, out: &mut AvroSink) {
        out.boolean(self.contains_null);
        out.optional(self.contains_nan, AvroSink::boolean);
        out.optional(self.lower_bound.as_deref(), AvroSink::bytes);
        out.optional(self.upper_bound.as_deref(), AvroSink::bytes);
    }
}
