//! The progress of a table through its topic, as the table stores it.
//!
//! Each snapshot of the brokers has the progress in its summary, so a rollback takes the progress
//! back with the rows. A table property has a copy, because other engines may expire all these
//! snapshots. See docs/formats/tables.md.

use std::collections::BTreeMap;
use std::mem::take;

use ailurus_iceberg::{TableMetadata, TableSnapshot};
use ailurus_model::{Format, Offset};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::TableError;

/// The key of the progress, in summaries and in the properties.
pub(crate) const PROGRESS_KEY: &str = "ailurus.progress";
/// The property with the id, the sequence number and the rows of the snapshot of the copy.
const SNAPSHOT_PROPERTY: &str = "ailurus.progress.snapshot";
const VERSION: u32 = Format::TableProgress.only_version();
/// The number of changes of one kind that are told apart. Each snapshot repeats them.
const REVISIONS_MAX: usize = 4;

/// The part of a topic that a snapshot covers.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct TableProgress {
    /// The partitions by their index. `None` if the table has not begun one.
    pub partitions: Vec<Option<CoveredOffsets>>,
    /// The number of offsets that left the topic before they reached the table.
    pub missed: u64,
    /// The URI of the latest list of rejected files that this table has issued or received.
    pub handover: Option<String>,
    /// The `handover` that the table of rejected records must have to receive the issued one,
    /// or its UUID if it has none.
    pub handover_after: Option<String>,
    /// The moves of records to the main table by retries.
    pub retried: Revisions,
    /// The second translations of offsets that the table of rejected records had covered.
    pub retranslated: Revisions,
    /// The state of other work, which rolls back with the rows.
    pub marks: BTreeMap<String, String>,
}

/// The changes of one kind that may put old records into the other table. They advance no offset.
/// So both tables record them, and a difference shows that only one table was rolled back.
#[derive(Clone, Default, PartialEq, Eq, Debug, Deserialize)]
pub(crate) struct Revisions(Vec<TimedRevision>);

/// The time of a change in milliseconds since 1970, which each change raises, and the lowest offset
/// that it has concerned in each partition.
type TimedRevision = (i64, BTreeMap<i64, i64>);

/// The part of one partition that a snapshot covers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CoveredOffsets {
    /// The first offset that is not covered.
    pub next: Offset,
    /// A checksum of the batch with the offset before `next`, or 0.
    pub checksum: u16,
    /// The offset from which no record is rejected. The table of rejected records states it only
    /// while it is above `next`.
    pub rejected_end: Offset,
    /// The end that the partition had when the table began it, or 0 once `next` has reached it.
    pub backfill_end: Offset,
    /// During the backfill, the tables need no tombstone before this offset. Otherwise 0.
    pub compacted_below: Offset,
}

impl TableProgress {
    /// Returns the progress of the current snapshot.
    pub(crate) fn of(metadata: &TableMetadata) -> Result<TableProgress, TableError> {
        let line = Vec::from_iter(metadata.current_snapshot().into_iter().flat_map(|it| metadata.ancestors(it.id)));
        let text = match (line.iter().find_map(|it| it.summary.get(PROGRESS_KEY)), line.last()) {
            _ if ailurus_rt::planted!("keep the offsets after a rollback") => metadata.properties.get(PROGRESS_KEY),
            (Some(text), _) => Some(text),
            _ if ailurus_rt::planted!("forget the offsets of expired snapshots") => None,
            // Some engines remove the id of an expired parent, so only the number shows the first.
            (None, Some(oldest)) if oldest.sequence_number > 1 => copy_for(metadata, oldest)?,
            (None, _) => None,
        };
        let unreadable = || TableError::Stopped(format!("{PROGRESS_KEY} is damaged, or from a newer release"));
        text.map_or_else(|| Ok(TableProgress::default()), |text| TableProgress::parse(text).ok_or_else(unreadable))
    }

    pub(crate) fn partition(&self, index: usize) -> Option<CoveredOffsets> {
        self.partitions.get(index).copied().flatten()
    }

    pub(crate) fn to_text(&self) -> String {
        let partitions =
            Vec::from_iter(self.partitions.iter().map(|it| it.map_or_else(Vec::new, CoveredOffsets::to_numbers)));
        let progress = json!({
            "handover": self.handover,
            "handover-after": self.handover_after,
            "marks": self.marks,
            "missed": self.missed,
            "partitions": partitions,
            "retranslated": self.retranslated.0,
            "retried": self.retried.0,
            "version": VERSION,
        });
        progress.to_string()
    }

    fn parse(text: &str) -> Option<TableProgress> {
        let json = serde_json::from_str::<Value>(text).ok().filter(|json| json["version"] == VERSION)?;
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let partition = |value: &Value| match &value.as_array()?[..] {
            [] => Some(None),
            numbers => CoveredOffsets::from_numbers(numbers).map(Some),
        };
        let marks = json["marks"].as_object()?.iter().map(|(name, value)| Some((name.clone(), text(value)?)));
        Some(TableProgress {
            partitions: json["partitions"].as_array()?.iter().map(partition).collect::<Option<_>>()?,
            missed: json["missed"].as_u64()?,
            handover: text(&json["handover"]),
            handover_after: text(&json["handover-after"]),
            retried: Revisions::deserialize(&json["retried"]).ok()?,
            retranslated: Revisions::deserialize(&json["retranslated"]).ok()?,
            marks: marks.collect::<Option<_>>()?,
        })
    }
}

impl Revisions {
    /// Returns the time of the latest change, or 0.
    pub(crate) fn time(&self) -> i64 {
        self.0.last().map_or(0, |(time, _)| *time)
    }

    /// Records a change of the `records` with these partitions and offsets.
    pub(crate) fn add(&mut self, records: impl IntoIterator<Item = (i64, i64)>, now_ms: i64) {
        let time = now_ms.max(self.time().saturating_add(1));
        self.0.push((time, lowest_offsets(records)));
        if self.0.len() > REVISIONS_MAX {
            // The two changes that are closest for their age are joined. So the portions of a long
            // retry stay apart from older retries.
            let age = |place: usize| time.abs_diff(self.0[place].0) as f64;
            let closeness = |place: &usize| age(place + 1) / age(*place);
            let place = (0..REVISIONS_MAX).max_by(|a, b| closeness(a).total_cmp(&closeness(b))).unwrap_or(0);
            let ((_, older), (_, newer)) = (self.0.remove(place), &mut self.0[place]);
            *newer = lowest_offsets(older.into_iter().chain(take(newer)));
        }
    }

    /// Returns the lowest offsets of the changes after the last one that `other` has too.
    pub(crate) fn since(&self, other: &Revisions) -> BTreeMap<i64, i64> {
        let own = self.0.iter().rev().take_while(|(time, _)| other.0.iter().all(|(known, _)| known != time));
        lowest_offsets(own.flat_map(|(_, offsets)| offsets.clone()))
    }
}

fn lowest_offsets(records: impl IntoIterator<Item = (i64, i64)>) -> BTreeMap<i64, i64> {
    let mut lowest = BTreeMap::new();
    for (partition, offset) in records {
        lowest.entry(partition).and_modify(|it| *it = offset.min(*it)).or_insert(offset);
    }
    lowest
}

impl CoveredOffsets {
    pub(crate) fn before(next: Offset) -> Self {
        CoveredOffsets {
            next,
            checksum: 0,
            rejected_end: Offset::ZERO,
            backfill_end: Offset::ZERO,
            compacted_below: Offset::ZERO,
        }
    }

    /// Returns the offset from which a table of rejected records has no rows.
    pub(crate) fn rows_end(self) -> Offset {
        self.next.max(self.rejected_end)
    }

    /// Returns the offsets of a table of rejected records that continues at `next` with its rows.
    pub(crate) fn continued_at(self, next: Offset) -> Self {
        let rejected_end = if self.rows_end() > next { self.rows_end() } else { Offset::ZERO };
        CoveredOffsets { rejected_end, ..CoveredOffsets::before(next) }
    }

    /// Leaves out zeros at the end, because each snapshot repeats all partitions.
    fn to_numbers(self) -> Vec<i64> {
        let numbers =
            [self.next.0, self.checksum.into(), self.rejected_end.0, self.backfill_end.0, self.compacted_below.0];
        numbers[..=numbers.iter().rposition(|number| *number != 0).unwrap_or(0)].to_vec()
    }

    fn from_numbers(numbers: &[Value]) -> Option<Self> {
        let at = |place: usize| numbers.get(place).map_or(Some(0), Value::as_i64).filter(|number| *number >= 0);
        Some(CoveredOffsets {
            next: Offset(at(0)?),
            checksum: at(1)?.try_into().ok()?,
            rejected_end: Offset(at(2)?),
            backfill_end: Offset(at(3)?),
            compacted_below: Offset(at(4)?),
        })
    }
}

/// Returns the properties with the copy of the progress in a `snapshot` of the brokers.
pub(crate) fn copy_of(snapshot: &TableSnapshot) -> BTreeMap<String, String> {
    let progress = snapshot.summary[PROGRESS_KEY].clone();
    BTreeMap::from([(PROGRESS_KEY.to_owned(), progress), (SNAPSHOT_PROPERTY.to_owned(), describe(snapshot))])
}

/// Returns whether the copy is that of the current snapshot.
pub(crate) fn has_current_copy(metadata: &TableMetadata) -> bool {
    metadata.properties.get(SNAPSHOT_PROPERTY) == metadata.current_snapshot().map(describe).as_ref()
}

/// Returns the rows of a snapshot without the deleted ones, according to its summary.
pub(crate) fn live_rows(snapshot: &TableSnapshot) -> u64 {
    let total = |name| snapshot.total(name).unwrap_or(0);
    total("total-records").saturating_sub(total("total-position-deletes"))
}

fn describe(snapshot: &TableSnapshot) -> String {
    format!("{} {} {}", snapshot.id, snapshot.sequence_number, live_rows(snapshot))
}

/// Returns the copy of the progress, unless `oldest` may not descend from the snapshot of the copy.
fn copy_for<'a>(metadata: &'a TableMetadata, oldest: &TableSnapshot) -> Result<Option<&'a String>, TableError> {
    let copy = metadata.properties.get(PROGRESS_KEY);
    let Some(described) = metadata.properties.get(SNAPSHOT_PROPERTY) else { return Ok(copy) };
    let descends = match Vec::from_iter(described.split(' ').map_while(|it| it.parse::<i64>().ok()))[..] {
        [id, ..] if oldest.parent_id == Some(id) => true,
        // The snapshots in between have expired. A rollback among them would have removed rows.
        [_, sequence_number, rows] => {
            let has_rows = oldest.total("total-records").is_some_and(|total| total >= rows.unsigned_abs());
            has_rows && oldest.sequence_number > sequence_number.saturating_add(oldest.parent_id.is_some().into())
        }
        _ => false,
    };
    match descends && copy.is_some() {
        true => Ok(copy),
        false => Err(TableError::Stopped(format!(
            "the table may have been rolled back, and the snapshots with its offsets have expired: fill a new table \
             after `ailurus table drop`, or remove the property {SNAPSHOT_PROPERTY} to continue after the last commit"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use ailurus_iceberg::{MAIN_BRANCH, SnapshotRef};

    use super::*;

    const FIRST_VERSION: &str = r#"{"handover":"b","handover-after":"a","marks":{"m":"x"},"missed":3,"partitions":[[7,9,2,40,30],[],[0]],"retranslated":[],"retried":[[5,{"0":1}]],"version":1}"#;

    #[test]
    fn the_first_version_is_read_and_written() {
        let progress = TableProgress::parse(FIRST_VERSION).unwrap();
        let first = CoveredOffsets {
            next: Offset(7),
            checksum: 9,
            rejected_end: Offset(2),
            backfill_end: Offset(40),
            compacted_below: Offset(30),
        };
        assert_eq!(progress.partitions, [Some(first), None, Some(CoveredOffsets::before(Offset::ZERO))]);
        assert_eq!(progress.to_text(), FIRST_VERSION);
        for (good, bad) in [(":1}", ":2}"), ("[7", "[-7"), (",9,", ",65536,")] {
            assert_eq!(TableProgress::parse(&FIRST_VERSION.replace(good, bad)), None);
        }
    }

    #[test]
    fn a_long_retry_stays_apart_from_older_ones() {
        let mut old = Revisions::default();
        (1..10).for_each(|day| old.add([(0, day), (1, day)], day * 86_400_000));
        let mut new = old.clone();
        (100..200).for_each(|portion| new.add([(0, portion)], 864_000_000 + portion * 1000));
        assert_eq!(new.0.len(), REVISIONS_MAX);
        assert_eq!(new.since(&old), [(0, 100)].into());
        assert_eq!(new.since(&Revisions::default()), [(0, 1), (1, 1)].into());
        assert!(old.since(&new).is_empty());
    }

    fn foreign(id: i64, parent: i64, rows: i64) -> TableSnapshot {
        let summary = [("total-records".to_owned(), rows.to_string())].into();
        let (timestamp_ms, manifest_list, schema_id, other) = Default::default();
        let (parent_id, sequence_number) = (Some(parent), id);
        TableSnapshot { id, parent_id, sequence_number, timestamp_ms, manifest_list, summary, schema_id, other }
    }

    fn own(id: i64) -> TableSnapshot {
        let partitions = vec![Some(CoveredOffsets::before(Offset(10 * id)))];
        let mut snapshot = foreign(id, id - 1, 10 * id);
        snapshot.summary.insert(PROGRESS_KEY.into(), TableProgress { partitions, ..Default::default() }.to_text());
        snapshot
    }

    /// Returns the next offset of a table whose latest own snapshot was number 5.
    fn next_offset(snapshots: &[TableSnapshot]) -> Option<i64> {
        let (uuid, location, schema, spec) = Default::default();
        let mut metadata = TableMetadata::new(uuid, location, schema, spec, copy_of(&own(5)), 0);
        metadata.refs.insert(MAIN_BRANCH.into(), SnapshotRef::branch(snapshots.last().unwrap().id));
        metadata.snapshots = snapshots.to_vec();
        Some(TableProgress::of(&metadata).ok()?.partition(0).unwrap().next.0)
    }

    #[test]
    fn progress_follows_a_rollback_and_survives_expiry() {
        assert_eq!(next_offset(&[own(5), own(3)]), Some(30));
        assert_eq!(next_offset(&[own(3), own(5), foreign(6, 3, 30)]), Some(30));
        assert_eq!(next_offset(&[foreign(6, 5, 45)]), Some(50));
        assert_eq!(next_offset(&[foreign(8, 7, 50)]), Some(50));
    }

    #[test]
    fn a_rollback_whose_offsets_have_expired_stops_the_table() {
        for snapshot in [foreign(4, 3, 50), foreign(6, 3, 50), foreign(8, 7, 30)] {
            assert_eq!(next_offset(&[snapshot]), None);
        }
    }
}
