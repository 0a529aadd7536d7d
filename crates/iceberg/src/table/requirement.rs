//! The conditions under which a catalog accepts a commit.

use serde_json::{Value, json};

use super::metadata::TableMetadata;
use crate::error::{IcebergError, IcebergResult};
use crate::json::JsonMembers;

/// A statement about the table that a commit changes.
#[derive(Clone, Debug, PartialEq)]
pub enum TableRequirement {
    /// The table has this UUID.
    Uuid(String),
    /// A branch or tag has not moved.
    Ref {
        /// The name of the reference.
        name: String,
        /// The expected snapshot, or `None` if the reference must not exist.
        snapshot_id: Option<i64>,
    },
    /// This is the highest field id.
    LastColumnId(i32),
    /// This is the current schema.
    CurrentSchemaId(i32),
    /// This is the highest partition field id.
    LastPartitionId(i32),
    /// This is the default spec.
    DefaultSpecId(i32),
}

impl TableRequirement {
    pub(super) fn holds(&self, table: &TableMetadata) -> bool {
        match self {
            Self::Uuid(uuid) => table.uuid.eq_ignore_ascii_case(uuid),
            Self::Ref { name, snapshot_id } => table.snapshot_id_of(name) == *snapshot_id,
            Self::LastColumnId(id) => table.last_column_id == *id,
            Self::CurrentSchemaId(id) => table.current_schema_id == *id,
            Self::LastPartitionId(id) => table.last_partition_id == *id,
            Self::DefaultSpecId(id) => table.default_spec_id == *id,
        }
    }

    pub(super) fn from_json(json: &Value) -> IcebergResult<TableRequirement> {
        let members = JsonMembers(json);
        Ok(match members.text("type")?.as_str() {
            "assert-table-uuid" => Self::Uuid(members.text("uuid")?),
            "assert-ref-snapshot-id" => Self::Ref {
                name: members.text("ref")?,
                snapshot_id: members.optional("snapshot-id", JsonMembers::long)?,
            },
            "assert-last-assigned-field-id" => Self::LastColumnId(members.int("last-assigned-field-id")?),
            "assert-current-schema-id" => Self::CurrentSchemaId(members.int("current-schema-id")?),
            "assert-last-assigned-partition-id" => Self::LastPartitionId(members.int("last-assigned-partition-id")?),
            "assert-default-spec-id" => Self::DefaultSpecId(members.int("default-spec-id")?),
            other => return Err(IcebergError::Unsupported(format!("the requirement {other:?}"))),
        })
    }

    pub(super) fn to_json(&self) -> Value {
        let of_id = |member: &str, id: &i32| json!({"type": format!("assert-{member}"), member: id});
        match self {
            Self::Uuid(uuid) => json!({"type": "assert-table-uuid", "uuid": uuid}),
            Self::Ref { name, snapshot_id } => {
                json!({"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": snapshot_id})
            }
            Self::LastColumnId(id) => of_id("last-assigned-field-id", id),
            Self::CurrentSchemaId(id) => of_id("current-schema-id", id),
            Self::LastPartitionId(id) => of_id("last-assigned-partition-id", id),
            Self::DefaultSpecId(id) => of_id("default-spec-id", id),
        }
    }
}
