//! Snapshots, and the branches and tags that refer to them.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::error::IcebergResult;
use crate::json::{JsonMembers, text_item, with_members, without_nulls};

/// The branch whose snapshot is the current state of a table.
pub const MAIN_BRANCH: &str = "main";

const KNOWN_MEMBERS: [&str; 7] =
    ["snapshot-id", "parent-snapshot-id", "sequence-number", "timestamp-ms", "manifest-list", "summary", "schema-id"];

/// The set of a table's files after one commit.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableSnapshot {
    /// A random id.
    pub id: i64,
    /// The snapshot that the commit changed, which may have expired.
    pub parent_id: Option<i64>,
    /// The position among the table's commits.
    pub sequence_number: i64,
    /// The time of creation.
    pub timestamp_ms: i64,
    /// The URI of the manifest list.
    pub manifest_list: String,
    /// The `operation`, counters, and notes of the writer.
    pub summary: BTreeMap<String, String>,
    /// The schema that was current.
    pub schema_id: Option<i32>,
    /// The members that this crate does not interpret.
    pub other: Map<String, Value>,
}

/// A branch or a tag.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SnapshotRef {
    /// The tagged snapshot, or the newest one of the branch.
    pub snapshot_id: i64,
    /// Whether this is a tag.
    pub is_tag: bool,
    /// The number of the branch's snapshots that stay at any age.
    pub min_snapshots_to_keep: Option<i64>,
    /// The age at which the branch's other snapshots expire.
    pub max_snapshot_age_ms: Option<i64>,
    /// The age of the snapshot at which the reference itself expires.
    pub max_ref_age_ms: Option<i64>,
}

impl TableSnapshot {
    /// Returns a counter of the summary, such as `total-records`. Writers may omit any counter.
    pub fn total(&self, name: &str) -> Option<u64> {
        self.summary.get(name)?.parse().ok()
    }

    pub(super) fn from_json(json: &Value) -> IcebergResult<TableSnapshot> {
        let members = JsonMembers(json);
        Ok(TableSnapshot {
            id: members.long("snapshot-id")?,
            parent_id: members.optional("parent-snapshot-id", JsonMembers::long)?,
            sequence_number: members.optional("sequence-number", JsonMembers::long)?.unwrap_or(0),
            timestamp_ms: members.long("timestamp-ms")?,
            manifest_list: members.text("manifest-list")?,
            summary: members.map("summary", text_item)?,
            schema_id: members.optional("schema-id", JsonMembers::int)?,
            other: members.except(&KNOWN_MEMBERS),
        })
    }

    pub(super) fn to_json(&self) -> Value {
        let known = json!({
            "snapshot-id": self.id,
            "parent-snapshot-id": self.parent_id,
            "sequence-number": self.sequence_number,
            "timestamp-ms": self.timestamp_ms,
            "manifest-list": self.manifest_list,
            "summary": self.summary,
            "schema-id": self.schema_id,
        });
        with_members(without_nulls(known), &self.other)
    }
}

impl SnapshotRef {
    /// Returns a branch without a retention of its own.
    pub fn branch(snapshot_id: i64) -> SnapshotRef {
        SnapshotRef { snapshot_id, ..SnapshotRef::default() }
    }

    pub(super) fn from_json(json: &Value) -> IcebergResult<SnapshotRef> {
        let members = JsonMembers(json);
        Ok(SnapshotRef {
            snapshot_id: members.long("snapshot-id")?,
            is_tag: members.text("type")?.eq_ignore_ascii_case("tag"),
            min_snapshots_to_keep: members.optional("min-snapshots-to-keep", JsonMembers::long)?,
            max_snapshot_age_ms: members.optional("max-snapshot-age-ms", JsonMembers::long)?,
            max_ref_age_ms: members.optional("max-ref-age-ms", JsonMembers::long)?,
        })
    }

    pub(super) fn to_json(&self) -> Value {
        without_nulls(json!({
            "snapshot-id": self.snapshot_id,
            "type": if self.is_tag { "tag" } else { "branch" },
            "min-snapshots-to-keep": self.min_snapshots_to_keep,
            "max-snapshot-age-ms": self.max_snapshot_age_ms,
            "max-ref-age-ms": self.max_ref_age_ms,
        }))
    }
}
