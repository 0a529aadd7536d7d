//! The messages between the shards that have a topic's replicas and the committer of its table.
//!
//! Any message may be lost, late or repeated. A delivery names the positions at which it begins, so
//! it takes effect at most once.

use std::rc::Rc;

use ailurus_iceberg::{DataFile, TableMetadata};
use ailurus_model::{Offset, PartitionId};
use ailurus_rt::LocalBoxFuture;
use serde::{Deserialize, Serialize};

use crate::error::TableError;
use crate::status::{TableOrder, TableStatus};

/// Maximum size of an encoded [`TableAnswer`] in bytes.
pub(crate) const ANSWER_BYTES_MAX: u32 = 2 << 20;
/// Maximum size of the schemas in an answer. The remaining bytes suffice for 10,000 partitions.
pub(crate) const SCHEMAS_BYTES_MAX: usize = 3 << 19;

/// Sends a report to the committer of a topic's table.
pub(crate) type SendReport = Rc<dyn Fn(TranslatorReport) -> LocalBoxFuture<Option<TranslatorPlan>>>;

/// A request about the table of a topic.
#[derive(Serialize, Deserialize)]
pub(crate) enum TableCall {
    /// Asks the committer for a [`TranslatorPlan`].
    Report(Box<TranslatorReport>),
    /// Asks any shard for the partitions that it leads.
    Survey,
    /// Asks the committer for the status, with the results of a survey.
    Status(Vec<LedOffsets>),
    /// Passes an operator's order to the committer.
    Order(TableOrder),
}

/// The answer to a [`TableCall`].
#[derive(Serialize, Deserialize)]
pub(crate) enum TableAnswer {
    Plan(TranslatorPlan),
    Survey(Vec<LedOffsets>),
    Status(TableStatus),
    Done(Result<(), String>),
}

/// The state of one shard's translator.
#[derive(Serialize, Deserialize)]
pub(crate) struct TranslatorReport {
    /// The partitions of which the shard has a replica.
    pub replicas: Vec<PartitionId>,
    pub led: Vec<LedOffsets>,
    /// The [`TableShapes::id`] that the shard knows.
    pub shapes_id: Option<String>,
    pub delivery: Option<FileDelivery>,
    /// The encoded columns that the main table or the table of rejected records lacks.
    pub wanted_columns: [Option<String>; 2],
}

/// A partition as its leader sees it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct LedOffsets {
    pub partition: PartitionId,
    pub start: Offset,
    /// The end of the stable, committed records.
    pub end: Offset,
    /// A failure of the leader. Each shard reports only one.
    pub fault: Option<TableError>,
    /// Whether the table has records that the log has not.
    pub is_diverged: bool,
}

/// The committer's answer to a report.
#[derive(Serialize, Deserialize)]
pub(crate) struct TranslatorPlan {
    /// Set if the shard does not know the current shapes.
    pub shapes: Option<Box<TableShapes>>,
    /// For each reported replica: the offset before which the tables have all records, and the
    /// position at which the next delivery begins.
    pub partitions: Vec<(Offset, TablePosition)>,
    /// False while further files could not be committed.
    pub wants_files: bool,
}

/// The facts that a shard needs to write files for the main table and that of rejected records.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TableShapes {
    /// Changes whenever another field does.
    pub id: String,
    pub has_schema_mode: bool,
    pub tables: [TableShape; 2],
}

/// A table's identity, with the JSON of its schema and its partition spec.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TableShape {
    pub uuid: String,
    pub location: String,
    pub schema: String,
    pub spec: String,
}

/// The offsets of a partition at which the two tables continue. They differ only after a rollback.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct TablePosition {
    pub rows: Offset,
    pub rejected: Offset,
    /// A checksum of the batch with the offset before `rows`, or 0.
    pub checksum: u16,
    /// Offsets before this one may have been compacted before the table existed. `None` if the
    /// table has not begun the partition.
    pub backfill_end: Option<Offset>,
    /// During the backfill, the tables need no tombstone before this offset. Otherwise 0.
    pub compacted_below: Offset,
}

/// Files with the records of several partitions. They are committed together or not at all.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct FileDelivery {
    /// The UUIDs of the main table and of the table of rejected records.
    pub uuids: [String; 2],
    /// The new files of these two tables.
    pub files: [Vec<DataFile>; 2],
    /// Files with rows of a compacted topic that the main table has already. Only their keys are
    /// used, to remove the replayed rejected records that they replace.
    pub replayed: Vec<DataFile>,
    pub ranges: Vec<DeliveredRange>,
}

/// The records of one partition in a delivery.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct DeliveredRange {
    pub partition: PartitionId,
    pub from: TablePosition,
    pub to: TablePosition,
    /// The first offset that the log had.
    pub log_start: Offset,
    /// The offset after the last rejected record, or 0.
    pub rejected_end: Offset,
    /// The number of offsets that the log no longer had.
    pub missed: u64,
}

impl TableShape {
    pub(crate) fn of(metadata: &TableMetadata) -> Self {
        let (schema, spec) = (metadata.schema().to_json().to_string(), metadata.spec().to_json().to_string());
        TableShape { uuid: metadata.uuid.clone(), location: metadata.location.clone(), schema, spec }
    }
}

impl TablePosition {
    /// Returns the first offset that one of the tables lacks.
    pub(crate) fn next(&self) -> Offset {
        self.rows.min(self.rejected)
    }
}

impl DeliveredRange {
    /// Returns an empty range.
    pub(crate) fn at(partition: PartitionId, from: TablePosition) -> Self {
        DeliveredRange { partition, from, to: from, log_start: Offset::ZERO, rejected_end: Offset::ZERO, missed: 0 }
    }

    /// Extends the range up to `end`, the offset after one in a batch with `checksum`.
    pub(crate) fn extend(&mut self, end: Offset, checksum: u16) {
        if end > self.to.rows {
            (self.to.rows, self.to.checksum) = (end, checksum);
        }
        self.to.rejected = self.to.rejected.max(end);
        self.to.backfill_end = self.to.backfill_end.map(|it| if it > self.to.rows { it } else { Offset::ZERO });
    }

    /// Extends the range over absent offsets up to `end`. They count as missed from `owed_from` on.
    pub(crate) fn skip(&mut self, end: Offset, owed_from: Offset) {
        self.missed += (end.0 - self.to.rows.max(owed_from).0).max(0).unsigned_abs();
        self.extend(end, 0);
    }
}
