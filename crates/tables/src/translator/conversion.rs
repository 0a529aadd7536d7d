//! Converts batches to the rows of both tables. Everything here runs on the thread pool.

use std::collections::VecDeque;

use ailurus_columns::mapping::{MappedRecord, TableLayout, TopicRecord};
use ailurus_iceberg::{PartitionSpec, TableSchema};
use ailurus_model::Offset;
use ailurus_record::{
    BatchHeader, Limits, OversizedRecord, Record, RecordStream, Unlimited, at_once, read_fitting_records,
};
use ailurus_schema::SchemaKey;
use ailurus_tier::RemoteBatch;
use bytes::Bytes;

use crate::convert::writer::RowWriter;
use crate::error::TableError;
use crate::messages::{DeliveredRange, TableShape, TableShapes};

/// A compressed record may have this size, or that of `max.message.bytes` if it is larger.
const RECORD_BYTES_MAX: usize = 16 << 20;
/// The headers of a record. An empty one has two bytes in the log, and about 200 in memory.
const HEADERS_MAX: usize = 65_536;
/// The rejected records get the memory of a conversion divided by this number.
const REJECTED_PART: usize = 8;
/// The reason of a replayed record that can be converted.
const REPLAY_REASON: &str = "the record was in neither table after a rollback or a drop: a retry converts it";

/// The rows of one delivery.
pub(super) struct BatchConversion {
    pub rows: RowWriter,
    pub rejected: RowWriter,
    record_bytes_max: usize,
    /// Whether the log may lack offsets that it has never had, as the copy of a compacted one does.
    pub is_sparse: bool,
    /// Whether only the table of rejected records catches up. No other row is committed then.
    pub is_replay: bool,
    /// The first absent offset that a backfill has passed after a record of the current partition.
    pub first_gap: Option<Offset>,
}

/// The reason why a conversion has ended before a record.
pub(super) enum Interruption {
    Full,
    NeedsSchema(SchemaKey),
    /// The main table or the table of rejected records lacks these encoded columns.
    NeedsColumns([Option<String>; 2]),
    Failed(TableError),
}

/// A second reader of a batch, for the keys of records that are too large. In a compacted topic,
/// such a record must still remove the old row of its key.
struct OversizedKeys<'a> {
    batch: &'a Bytes,
    bytes_max: usize,
    stream: Option<RecordStream<'a, Unlimited>>,
}

impl BatchConversion {
    pub(super) fn new(shapes: &TableShapes, bytes: usize, batch_bytes_max: usize) -> Result<Self, TableError> {
        let layout = if shapes.has_schema_mode { TableLayout::Schema } else { TableLayout::Raw };
        Ok(BatchConversion {
            rows: writer_for(layout, &shapes.tables[0], bytes - bytes / REJECTED_PART)?,
            rejected: writer_for(TableLayout::Rejected, &shapes.tables[1], bytes / REJECTED_PART)?,
            record_bytes_max: RECORD_BYTES_MAX.max(batch_bytes_max),
            is_sparse: false,
            is_replay: false,
            first_gap: None,
        })
    }

    /// Converts the records of `batches` that follow `range`, and extends it. Removes each batch
    /// that it has completed.
    pub(super) fn convert(
        &mut self,
        batches: &mut VecDeque<RemoteBatch>,
        range: &mut DeliveredRange,
    ) -> Result<(), Interruption> {
        while let Some(batch @ RemoteBatch { header, .. }) = batches.front() {
            self.skip(range, Offset(header.base_offset));
            if batch.is_aborted && !ailurus_rt::planted!("translate aborted records") || header.is_control() {
                range.extend(header.next_offset(), checksum_of(header));
            } else {
                self.convert_batch(batch, range)?;
                self.skip(range, header.next_offset());
            }
            batches.pop_front();
        }
        Ok(())
    }

    /// Extends `range` over offsets before `end` that were compacted or lost.
    pub(super) fn skip(&mut self, range: &mut DeliveredRange, end: Offset) {
        let may_have_rows = range.from.backfill_end.is_some() || range.to.rows > range.log_start;
        if range.to.rows < end.min(range.to.backfill_end.unwrap_or_default()) && may_have_rows {
            self.first_gap.get_or_insert(range.to.rows);
        }
        range.skip(end, range.to.backfill_end.filter(|_| !self.is_sparse).unwrap_or(end));
    }

    fn convert_batch(&mut self, batch: &RemoteBatch, range: &mut DeliveredRange) -> Result<(), Interruption> {
        let (header, bytes_max, mut outcome) = (&batch.header, self.record_bytes_max, Ok(()));
        let mut keys = OversizedKeys { batch: &batch.bytes, bytes_max, stream: None };
        let visit = |record: Result<Record, OversizedRecord>| {
            if outcome.is_ok() {
                let record = record.map_err(|it| {
                    (it.offset, keys.at(it.offset), format!("the record has more than {bytes_max} bytes"))
                });
                outcome = self.convert_record(header, record, range);
            }
        };
        let read = at_once(read_fitting_records(&batch.bytes, &Limits::STORED, bytes_max, &Unlimited, visit));
        outcome?;
        match read {
            // One rejected row names the cause. The other offsets of the batch count as missed.
            Err(error) if range.to.next() < header.next_offset() => self.convert_record(
                header,
                Err((range.to.next(), None, format!("the batch is unreadable: {error}"))),
                range,
            ),
            _ => Ok(()),
        }
    }

    /// Converts a record, or rejects the offset and the key of an unreadable one.
    fn convert_record(
        &mut self,
        header: &BatchHeader,
        record: Result<Record, (Offset, Option<Bytes>, String)>,
        range: &mut DeliveredRange,
    ) -> Result<(), Interruption> {
        let (Record { offset, timestamp, key, value, headers }, unreadable) = match record {
            Ok(record) if record.headers.len() > HEADERS_MAX => {
                let reason = format!("the record has more than {HEADERS_MAX} headers");
                (Record { value: None, headers: Default::default(), ..record }, Some(reason))
            }
            Ok(record) => (record, None),
            Err((offset, key, reason)) => {
                let (value, headers) = Default::default();
                (Record { offset, timestamp: header.max_timestamp, key, value, headers }, Some(reason))
            }
        };
        if offset < range.to.next() {
            return Ok(());
        }
        self.skip(range, offset);
        if self.is_replay && offset >= range.from.rows {
            return Err(Interruption::Full);
        }
        let (partition, headers) = (range.partition.0, headers.iter().collect());
        let record = TopicRecord { partition, offset: offset.0, timestamp, key, value, headers };
        let reason = if unreadable.is_some() { unreadable } else { self.append(&record)? };
        // A replay rejects every record. The committer keeps only those that the main table lacks.
        if let Some(reason) = reason.as_deref().or(self.is_replay.then_some(REPLAY_REASON)) {
            self.reject(&record, reason)?;
            range.rejected_end = offset.next();
        }
        range.extend(offset.next(), checksum_of(header));
        if self.rows.writer.is_full() || self.rejected.writer.is_full() { Err(Interruption::Full) } else { Ok(()) }
    }

    /// Adds the row of a record, or returns the reason for its rejection.
    fn append(&mut self, record: &TopicRecord) -> Result<Option<String>, Interruption> {
        match self.rows.mapper.append(record, &mut self.rows.writer).map_err(TableError::from)? {
            MappedRecord::Written => Ok(None),
            MappedRecord::Rejected(reason) => Ok(Some(reason)),
            MappedRecord::NeedsSchema(key) => Err(Interruption::NeedsSchema(key)),
            MappedRecord::NeedsColumns(wanted) => Err(Interruption::NeedsColumns([Some(wanted.encode()), None])),
        }
    }

    fn reject(&mut self, record: &TopicRecord, reason: &str) -> Result<(), Interruption> {
        match self
            .rejected
            .mapper
            .append_rejected(record, reason, &mut self.rejected.writer)
            .map_err(TableError::from)?
        {
            MappedRecord::Written => Ok(()),
            MappedRecord::NeedsColumns(wanted) => Err(Interruption::NeedsColumns([None, Some(wanted.encode())])),
            // A record that exceeds the limit of a row loses its value and headers, then its key.
            MappedRecord::Rejected(_)
                if record.value.is_some() || record.key.is_some() || !record.headers.is_empty() =>
            {
                let key = record.key.clone().filter(|_| record.value.is_some() || !record.headers.is_empty());
                self.reject(&TopicRecord { key, value: None, headers: Vec::new(), ..*record }, reason)
            }
            MappedRecord::Rejected(_) | MappedRecord::NeedsSchema(_) => {
                Err(TableError::Stopped("the columns of the table of rejected records do not fit".to_owned()).into())
            }
        }
    }
}

impl OversizedKeys<'_> {
    /// Returns the key at `offset`, unless the key alone is too large for a row. The offsets
    /// ascend, and the first reader has passed them without an error.
    fn at(&mut self, offset: Offset) -> Option<Bytes> {
        if self.stream.is_none() {
            self.stream = at_once(RecordStream::open(self.batch, &Limits::STORED, &Unlimited)).ok();
        }
        loop {
            let mut key = Vec::new();
            let mut collect = |piece: &[u8]| {
                if key.len() <= self.bytes_max {
                    key.extend_from_slice(piece);
                }
            };
            let record = at_once(self.stream.as_mut()?.next(&mut collect)).ok()??;
            if record.offset == offset {
                return (record.has_key && key.len() <= self.bytes_max).then(|| key.into());
            }
        }
    }
}

impl From<TableError> for Interruption {
    fn from(error: TableError) -> Self {
        Interruption::Failed(error)
    }
}

/// Returns the checksum by which a table recognizes a batch, or 0 if compaction has changed it.
pub(super) fn checksum_of(header: &BatchHeader) -> u16 {
    let is_original = header.offsets_count() == i64::from(header.records_count) && header.delete_horizon().is_none();
    if is_original { header.crc as u16 } else { 0 }
}

fn writer_for(layout: TableLayout, shape: &TableShape, bytes: usize) -> Result<RowWriter, TableError> {
    let parse = |text| serde_json::from_str(text).map_err(|error| TableError::Stopped(format!("the schema: {error}")));
    let schema = TableSchema::from_json(&parse(&shape.schema)?)?;
    RowWriter::new(layout, &schema, &PartitionSpec::from_json(&parse(&shape.spec)?)?, bytes)
}
