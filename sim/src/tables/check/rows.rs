//! The comparison of a table's rows with the records that a `read_committed` consumer reads.
//!
//! Each version of a main table must be exact up to its offsets. Only the last versions must agree
//! on which of the two tables has a record, because no commit spans both.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value;

use crate::tables::history::{Author, TableHistory};
use crate::tables::records::{TopicRecords, is_garbage, may_be_rejected, row_of};

pub(super) fn repeated_record(table: &TableHistory, index: usize) -> Option<String> {
    let mut seen = BTreeSet::new();
    table.versions[index].rows().find(|row| !seen.insert(row.position)).map(|row| format!("{:?} twice", row.position))
}

pub(super) fn missing_row(table: &TableHistory, index: usize) -> Option<String> {
    let (records, topic) = (table.records.as_ref()?, &table.topic);
    let version = table.versions.get(index).filter(|version| version.failure.is_none())?;
    let (present, newest) = (BTreeSet::from_iter(version.rows().map(|row| row.position)), newest_offsets(records));
    let missing = records.iter().filter(|(position, _)| !present.contains(*position)).find(|&(&position, record)| {
        let is_current =
            !topic.is_compacted() || record.value.is_some() && newest[&(position.0, &record.key)] == position.1;
        let is_due = match is_final(table, index) {
            true => is_garbage(topic, record) == table.is_rejected,
            false => !table.is_rejected && version.covers(position) && !may_be_rejected(topic, record),
        };
        is_current && is_due
    });
    missing.map(|(position, record)| format!("{position:?} is missing: {record:?}"))
}

pub(super) fn surplus_row(table: &TableHistory, index: usize) -> Option<String> {
    let (records, topic, version) = (table.records.as_ref()?, &table.topic, &table.versions[index]);
    let (newest, is_final, mut keys) = (newest_offsets(records), is_final(table, index), BTreeSet::new());
    let is_rolled_back = table.versions[..index].iter().any(|version| version.author == Author::Rollback);
    let mut objection = |position @ (partition, offset): (i64, i64)| {
        let Some(record) = records.get(&position) else { return Some("is no committed record") };
        let is_undecided = !is_final && table.is_rejected && may_be_rejected(topic, record);
        let newest = newest[&(partition, &record.key)];
        if is_undecided {
            None
        } else if is_garbage(topic, record) != table.is_rejected {
            Some("belongs into the other table")
        } else if !table.is_rejected && !version.covers(position) {
            Some("is beyond the table's offsets")
        } else {
            // A rollback leaves rejected records in their table. A later commit applies their keys.
            let may_wait = is_rolled_back && may_be_rejected(topic, &records[&(partition, newest)]);
            let is_replaced = newest > offset && (is_final || version.covers((partition, newest)) && !may_wait);
            let is_stale = is_replaced || record.value.is_none() || !keys.insert((partition, &record.key));
            (topic.is_compacted() && is_stale).then_some("is not the one current row of its key")
        }
    };
    version.rows().find_map(|row| objection(row.position).map(|objection| format!("{} {objection}", row.json)))
}

pub(super) fn wrong_value(table: &TableHistory, index: usize) -> Option<String> {
    let records = table.records.as_ref()?;
    table.new_files(index).flat_map(|file| file.live_rows()).find_map(|row| {
        let expected = row_of(&table.topic, records.get(&row.position)?, table.is_rejected);
        let has_reason = row.json["reason"].as_str().is_some_and(|reason| !reason.is_empty());
        let is_right = compared_columns(&row.json) == compared_columns(&expected) && has_reason == table.is_rejected;
        (!is_right).then(|| format!("{} should be {expected}", row.json))
    })
}

fn compared_columns(row: &Value) -> BTreeMap<String, &Value> {
    let columns = row.as_object().into_iter().flatten().map(|(name, value)| (name.to_lowercase(), value));
    columns.filter(|(name, value)| !value.is_null() && !["partition", "offset", "reason"].contains(&&**name)).collect()
}

fn is_final(table: &TableHistory, index: usize) -> bool {
    table.is_settled && index + 1 == table.versions.len()
}

/// Returns the offset of the newest record for each partition and key.
fn newest_offsets(records: &TopicRecords) -> BTreeMap<(i64, &Option<Bytes>), i64> {
    records.iter().map(|((partition, offset), record)| ((*partition, &record.key), *offset)).collect()
}
