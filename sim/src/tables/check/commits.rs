//! The checks of the offsets that the brokers' commits record.

use crate::tables::history::{Author, PROGRESS, SeenVersion, TableHistory};

pub(super) fn lowered_offset(table: &TableHistory, index: usize) -> Option<String> {
    let (before, after) = step_of_brokers(table, index).filter(|_| !table.is_rejected)?;
    let is_lowered = (0..).zip(&before.covered).any(|(partition, next)| !after.covers((partition, next - 1)));
    is_lowered.then(|| format!("{:?} follows {:?}", after.covered, before.covered))
}

/// Each snapshot needs its offsets for a rollback, and the properties need them for an expiry.
pub(super) fn missing_copy(table: &TableHistory, index: usize) -> Option<String> {
    let (before, after) = step_of_brokers(table, index)?;
    let snapshot = after.metadata.current_snapshot().filter(|it| Some(it.id) != before.snapshot_id())?;
    let (stated, copy) = (snapshot.summary.get(PROGRESS), after.metadata.properties.get(PROGRESS));
    (stated.is_none() || stated != copy).then(|| format!("the snapshot has {stated:?}, and the property {copy:?}"))
}

/// A commit without a snapshot still meets its requirements when it arrives for a second time.
pub(super) fn offsets_without_snapshot(table: &TableHistory, index: usize) -> Option<String> {
    let (before, after) = step_of_brokers(table, index)?;
    let [old, new] = [before, after].map(|version| version.metadata.properties.get(PROGRESS));
    (old != new && before.snapshot_id() == after.snapshot_id()).then(|| format!("{new:?} follows {old:?}"))
}

/// Returns the previous version and this one, if the brokers have made the change.
fn step_of_brokers(table: &TableHistory, index: usize) -> Option<(&SeenVersion, &SeenVersion)> {
    table.versions[..index].last().zip(table.versions.get(index).filter(|it| it.author == Author::Brokers))
}
