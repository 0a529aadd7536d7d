//! Decides which snapshots and references have expired.
//!
//! A retention that a user has stated in the table, on a reference or in a property, always wins.
//! Otherwise the main branch has the caller's short retention. The work of other engines has
//! Iceberg's default: their branches, staged snapshots, and snapshots with statistics.

use std::collections::BTreeSet;

use super::metadata::{STATISTICS_MEMBERS, TableMetadata};
use super::snapshot::{MAIN_BRANCH, SnapshotRef, TableSnapshot};

const AGE_PROPERTY: &str = "history.expire.max-snapshot-age-ms";
const COUNT_PROPERTY: &str = "history.expire.min-snapshots-to-keep";
const REF_AGE_PROPERTY: &str = "history.expire.max-ref-age-ms";

/// Iceberg's default for the age of snapshots.
const DEFAULT_AGE_MS: i64 = 5 * 24 * 3_600_000;

/// The maximum size of the main branch's summaries. Each commit writes all of them again, and a
/// summary with the offsets of many partitions is large.
const SUMMARY_BYTES_MAX: usize = 256 << 10;

/// The history that the main branch keeps. A snapshot expires when it exceeds either limit.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotRetention {
    /// The maximum age of a snapshot other than the current one.
    pub age_ms: i64,
    /// The maximum number of snapshots.
    pub count_max: usize,
}

/// Returns whether a branch or tag is older than its user wants to keep it.
pub(super) fn is_ref_expired(table: &TableMetadata, name: &str, reference: &SnapshotRef, now_ms: i64) -> bool {
    let Some(age_ms) = reference.max_ref_age_ms.or(table.number_property(REF_AGE_PROPERTY)) else { return false };
    name != MAIN_BRANCH && table.snapshot(reference.snapshot_id).is_some_and(|it| is_older(it, age_ms, now_ms))
}

/// Returns the ids of the expired snapshots, oldest first.
pub(super) fn expired_snapshots(table: &TableMetadata, retention: &SnapshotRetention, now_ms: i64) -> Vec<i64> {
    let (mut kept, mut in_branch) = (BTreeSet::new(), BTreeSet::new());
    for (name, reference) in &table.refs {
        kept.insert(reference.snapshot_id);
        if !reference.is_tag {
            let history: Vec<&TableSnapshot> = table.ancestors(reference.snapshot_id).collect();
            let count = kept_count(table, reference, &history, (name == MAIN_BRANCH).then_some(retention), now_ms);
            kept.extend(history.iter().take(count).map(|snapshot| snapshot.id));
            in_branch.extend(history.iter().map(|snapshot| snapshot.id));
        }
    }
    let stated_age_ms = table.number_property(AGE_PROPERTY);
    let is_expired = |snapshot: &TableSnapshot| {
        if snapshot.summary.contains_key("wap.id") || has_statistics(table, snapshot.id) {
            return is_older(snapshot, stated_age_ms.unwrap_or(DEFAULT_AGE_MS), now_ms);
        }
        in_branch.contains(&snapshot.id) || is_older(snapshot, stated_age_ms.unwrap_or(retention.age_ms), now_ms)
    };
    let expired = table.snapshots.iter().filter(|snapshot| !kept.contains(&snapshot.id) && is_expired(snapshot));
    let ordered: BTreeSet<(i64, i64)> = expired.map(|snapshot| (snapshot.sequence_number, snapshot.id)).collect();
    ordered.into_iter().map(|(_, id)| id).collect()
}

/// Returns how many snapshots of its `history` a branch keeps, from the newest on.
fn kept_count(
    table: &TableMetadata,
    branch: &SnapshotRef,
    history: &[&TableSnapshot],
    retention: Option<&SnapshotRetention>,
    now_ms: i64,
) -> usize {
    let count_within = |age_ms| history.iter().take_while(|snapshot| !is_older(snapshot, age_ms, now_ms)).count();
    let count = match (branch.max_snapshot_age_ms.or(table.number_property(AGE_PROPERTY)), retention) {
        (None, Some(retention)) => {
            count_within(retention.age_ms).min(retention.count_max).min(count_that_fits(history))
        }
        (stated_age_ms, _) => count_within(stated_age_ms.unwrap_or(DEFAULT_AGE_MS)),
    };
    let count_min = branch.min_snapshots_to_keep.or(table.number_property(COUNT_PROPERTY));
    count.max(count_min.and_then(|count| count.try_into().ok()).unwrap_or(1))
}

fn count_that_fits(history: &[&TableSnapshot]) -> usize {
    let mut bytes = 0;
    let fitting = history.iter().take_while(|snapshot| {
        bytes += snapshot.summary.values().map(String::len).sum::<usize>();
        bytes <= SUMMARY_BYTES_MAX
    });
    fitting.count()
}

fn has_statistics(table: &TableMetadata, snapshot_id: i64) -> bool {
    let lists = STATISTICS_MEMBERS.iter().filter_map(|member| table.other.get(*member)?.as_array());
    lists.flatten().any(|file| file["snapshot-id"] == snapshot_id)
}

fn is_older(snapshot: &TableSnapshot, age_ms: i64, now_ms: i64) -> bool {
    now_ms.saturating_sub(snapshot.timestamp_ms) > age_ms
}
