//! The amount of history that a table keeps in its metadata, all of which each commit writes again.

use std::collections::BTreeMap;

use ailurus_iceberg::{METADATA_LOG_PROPERTY, SnapshotRetention, TableCommit, TableMetadata};
use ailurus_settings::TopicConfig;

use crate::progress::has_current_copy;

/// The maximum number of snapshots before the one that a commit adds.
const SNAPSHOTS_MAX: usize = 100;

/// The maximum number of previous metadata files.
const METADATA_FILES_MAX: usize = 20;

/// Returns the retention of the snapshots in a topic's tables.
pub(crate) fn snapshot_retention(config: &TopicConfig) -> SnapshotRetention {
    SnapshotRetention { age_ms: config.iceberg_snapshot_retention_ms, count_max: SNAPSHOTS_MAX }
}

/// Returns the commit that only expires snapshots, if one is due. After a change by another engine
/// none is, because an old snapshot may be the only one with the table's offsets.
pub(super) fn idle_expiry(metadata: &TableMetadata, retention: &SnapshotRetention, now_ms: i64) -> Option<TableCommit> {
    let mut commit = TableCommit::based_on(metadata);
    commit.expire(metadata, retention, now_ms);
    (has_current_copy(metadata) && !commit.updates.is_empty()).then_some(commit)
}

/// Returns the properties of a new table. An external catalog writes the metadata files, so it is
/// asked to delete them too.
pub(crate) fn table_properties() -> BTreeMap<String, String> {
    BTreeMap::from([
        (METADATA_LOG_PROPERTY.to_owned(), METADATA_FILES_MAX.to_string()),
        ("write.metadata.delete-after-commit.enabled".to_owned(), true.to_string()),
    ])
}
