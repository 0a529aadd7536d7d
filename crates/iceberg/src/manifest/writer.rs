//! Writes a manifest, and derives its description for the manifest list.

use super::entry::{EntryStatus, FileEntry, PARQUET};
use super::fields;
use super::list::{FieldSummary, ManifestFile};
use crate::avro::container::ContainerWriter;
use crate::avro::output::AvroSink;
use crate::error::{IcebergResult, invalid};
use crate::model::data_file::{ColumnMetrics, DataFile};
use crate::model::datum::Datum;
use crate::model::schema::PrimitiveType;
use crate::table::metadata::{FORMAT_VERSION, TableMetadata};

/// A manifest that is being written. Entries are held only in their compressed form.
pub(super) struct ManifestEncoder {
    container: ContainerWriter,
    manifest: ManifestFile,
    ranges: Vec<PartitionFieldRange>,
}

/// The values that one partition field has had so far.
struct PartitionFieldRange {
    kind: PrimitiveType,
    has_null: bool,
    has_nan: bool,
    bounds: Option<(Datum, Datum)>,
}

impl ManifestEncoder {
    /// Begins the manifest that `manifest` describes, which has no entries yet.
    pub(super) fn new(table: &TableMetadata, manifest: ManifestFile) -> IcebergResult<ManifestEncoder> {
        let (spec, schema) = table.spec_with_schema(manifest.spec_id)?;
        let types = table.partition_types(spec.id)?;
        let metadata = vec![
            ("format-version", FORMAT_VERSION.to_string()),
            ("content", if manifest.has_deletes { "deletes" } else { "data" }.to_owned()),
            ("schema", schema.to_json().to_string()),
            ("schema-id", schema.id.to_string()),
            ("partition-spec", spec.to_json()["fields"].to_string()),
            ("partition-spec-id", spec.id.to_string()),
        ];
        let container = ContainerWriter::new(fields::entry_schema(spec, &types), metadata);
        let range = |kind| PartitionFieldRange { kind, has_null: false, has_nan: false, bounds: None };
        Ok(ManifestEncoder { container, manifest, ranges: types.into_iter().map(range).collect() })
    }

    /// Adds an entry. After an error the manifest must be discarded.
    pub(super) fn push(&mut self, entry: &FileEntry) -> IcebergResult<()> {
        let file = &entry.file;
        assert_eq!((file.spec_id, file.has_deletes()), (self.manifest.spec_id, self.manifest.has_deletes));
        self.count(entry);
        let out = self.container.record();
        out.long(entry.status as i64);
        // A manifest serves one attempt to commit, so it need not leave numbers to inheritance.
        for number in [entry.snapshot_id, entry.sequence_number, entry.file_sequence_number] {
            out.optional(Some(number), AvroSink::long);
        }
        write_file(out, file, &mut self.ranges)
            .ok_or_else(|| invalid(format!("the partition of {:?} does not match spec {}", file.path, file.spec_id)))
    }

    pub(super) fn finish(self) -> (ManifestFile, Vec<u8>) {
        let bytes = self.container.finish();
        let partitions = Some(self.ranges.iter().map(PartitionFieldRange::summary).collect());
        (ManifestFile { length: bytes.len() as u64, partitions, ..self.manifest }, bytes)
    }

    fn count(&mut self, entry: &FileEntry) {
        let counts = match entry.status {
            EntryStatus::Existing => &mut self.manifest.existing,
            EntryStatus::Added => &mut self.manifest.added,
            EntryStatus::Deleted => &mut self.manifest.deleted,
        };
        counts.files += 1;
        counts.rows = counts.rows.saturating_add(entry.file.record_count);
        if entry.is_live() {
            self.manifest.min_sequence_number = self.manifest.min_sequence_number.min(entry.sequence_number);
        }
    }
}

impl PartitionFieldRange {
    fn include(&mut self, value: Option<Datum>) {
        match (value, &mut self.bounds) {
            (None, _) => self.has_null = true,
            (Some(value), _) if value.is_nan() => self.has_nan = true,
            (Some(value), None) => self.bounds = Some((value.clone(), value)),
            (Some(value), Some((lower, _))) if value < *lower => *lower = value,
            (Some(value), Some((_, upper))) if value > *upper => *upper = value,
            _ => {}
        }
    }

    fn summary(&self) -> FieldSummary {
        let (lower_bound, upper_bound) =
            self.bounds.as_ref().map(|(lower, upper)| (lower.to_bytes(), upper.to_bytes())).unzip();
        FieldSummary { contains_null: self.has_null, contains_nan: Some(self.has_nan), lower_bound, upper_bound }
    }
}

/// Writes a file's record. Returns `None` if its partition does not have the types of `ranges`.
fn write_file(out: &mut AvroSink, file: &DataFile, ranges: &mut [PartitionFieldRange]) -> Option<()> {
    if file.partition.len() != ranges.len() {
        return None;
    }
    out.long(file.content as i64);
    out.bytes(file.path.as_bytes());
    out.bytes(file.other_format.as_deref().unwrap_or(PARQUET).as_bytes());
    for (value, range) in file.partition.iter().zip(ranges) {
        let value = value.as_ref().map(|value| value.promoted_to(range.kind));
        write_partition_value(out, value.as_ref(), range.kind)?;
        range.include(value);
    }
    out.count(file.record_count);
    out.count(file.size_bytes);
    write_counts(out, file, |column| column.size_bytes);
    write_counts(out, file, |column| column.value_count);
    write_counts(out, file, |column| column.null_count);
    write_counts(out, file, |column| column.nan_count);
    write_bounds(out, file, |column| column.lower_bound.as_deref());
    write_bounds(out, file, |column| column.upper_bound.as_deref());
    // There is no encryption key.
    out.optional(None, AvroSink::bytes);
    out.array_or_null(&file.split_offsets, |out, offset| out.long(*offset));
    out.array_or_null(&file.equality_ids, |out, id| out.long((*id).into()));
    out.optional(file.sort_order_id.map(i64::from), AvroSink::long);
    out.optional(file.referenced_data_file.as_deref().map(str::as_bytes), AvroSink::bytes);
    Some(())
}

fn write_partition_value(out: &mut AvroSink, value: Option<&Datum>, kind: PrimitiveType) -> Option<()> {
    use PrimitiveType as Type;
    out.long(value.is_some().into());
    let Some(value) = value else { return Some(()) };
    match (value, kind) {
        (Datum::Boolean(value), Type::Boolean) => out.boolean(*value),
        (Datum::Int(number), Type::Int | Type::Date) => out.long((*number).into()),
        (Datum::Long(number), Type::Long | Type::Time | Type::Timestamp | Type::Timestamptz) => out.long(*number),
        (Datum::Float(_), Type::Float) | (Datum::Double(_), Type::Double) => out.fixed(&value.to_bytes()),
        (Datum::String(text), Type::String) => out.bytes(text.as_bytes()),
        (Datum::Bytes(bytes), Type::Binary) => out.bytes(bytes),
        (Datum::Bytes(bytes), Type::Uuid) if bytes.len() == 16 => out.fixed(bytes),
        (Datum::Bytes(bytes), Type::Fixed(length)) if bytes.len() == length as usize => out.fixed(bytes),
        (Datum::Decimal(number), Type::Decimal { precision, .. }) => {
            let length = Some(Type::decimal_bytes(precision)).filter(|length| *length >= value.to_bytes().len())?;
            out.fixed(&number.to_be_bytes()[16 - length..]);
        }
        _ => return None,
    }
    Some(())
}

fn write_counts(out: &mut AvroSink, file: &DataFile, metric: fn(&ColumnMetrics) -> Option<u64>) {
    let pairs: Vec<_> = file.columns.iter().filter_map(|column| Some((column.field_id, metric(column)?))).collect();
    out.array_or_null(&pairs, |out, &(field_id, count)| {
        out.long(field_id.into());
        out.count(count);
    });
}

fn write_bounds(out: &mut AvroSink, file: &DataFile, metric: fn(&ColumnMetrics) -> Option<&[u8]>) {
    let pairs: Vec<_> = file.columns.iter().filter_map(|column| Some((column.field_id, metric(column)?))).collect();
    out.array_or_null(&pairs, |out, &(field_id, bound)| {
        out.long(field_id.into());
        out.bytes(bound);
    });
}
