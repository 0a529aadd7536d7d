//! The changes that a commit makes to table metadata, and their application by a catalog.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::metadata::{STATISTICS_MEMBERS, TableMetadata};
use super::snapshot::{MAIN_BRANCH, SnapshotRef, TableSnapshot};
use crate::error::{IcebergError, IcebergResult, invalid};
use crate::json::{JsonMembers, text_item};
use crate::model::schema::TableSchema;
use crate::model::spec::PartitionSpec;

/// Stands for the schema or spec that the same commit has added last.
pub(super) const LAST_ADDED_ID: i32 = -1;

/// One change of table metadata.
#[derive(Clone, Debug, PartialEq)]
pub enum TableUpdate {
    /// Adds a schema unless the table has an equal one. The catalog chooses the id.
    AddSchema(TableSchema),
    /// Selects the schema with this id, or with -1 the one that was added last.
    SetCurrentSchema(i32),
    /// Adds a spec unless the table has an equal one. The catalog chooses the id.
    AddSpec(PartitionSpec),
    /// Selects the spec with this id, or with -1 the one that was added last.
    SetDefaultSpec(i32),
    /// Adds a snapshot, and moves no branch.
    AddSnapshot(TableSnapshot),
    /// Creates or replaces a branch or a tag.
    SetRef {
        /// The name of the reference.
        name: String,
        /// The snapshot and the retention.
        reference: SnapshotRef,
    },
    /// Removes a branch or a tag.
    RemoveRef(String),
    /// Removes snapshots with their statistics and references.
    RemoveSnapshots(Vec<i64>),
    /// Adds or replaces properties.
    SetProperties(BTreeMap<String, String>),
    /// Removes properties.
    RemoveProperties(Vec<String>),
    /// Adds or replaces the description of a snapshot's statistics file.
    SetStatistics(Value),
}

impl TableUpdate {
    pub(super) fn from_json(json: &Value) -> IcebergResult<TableUpdate> {
        let members = JsonMembers(json);
        let snapshot_id = |id: &Value| id.as_i64().ok_or_else(|| invalid("a snapshot id must be an integer"));
        Ok(match members.text("action")?.as_str() {
            "add-schema" => Self::AddSchema(TableSchema::from_json(&json["schema"])?),
            "set-current-schema" => Self::SetCurrentSchema(members.int("schema-id")?),
            "add-spec" => Self::AddSpec(PartitionSpec::from_json(&json["spec"])?),
            "set-default-spec" => Self::SetDefaultSpec(members.int("spec-id")?),
            "add-snapshot" => Self::AddSnapshot(TableSnapshot::from_json(&json["snapshot"])?),
            "set-snapshot-ref" => {
                Self::SetRef { name: members.text("ref-name")?, reference: SnapshotRef::from_json(json)? }
            }
            "remove-snapshot-ref" => Self::RemoveRef(members.text("ref-name")?),
            "remove-snapshots" => Self::RemoveSnapshots(members.list("snapshot-ids", snapshot_id)?),
            "set-properties" => Self::SetProperties(members.map("updates", text_item)?),
            "remove-properties" => Self::RemoveProperties(members.list("removals", text_item)?),
            "set-statistics" => Self::SetStatistics(json["statistics"].clone()),
            other => return Err(IcebergError::Unsupported(format!("the update {other:?}"))),
        })
    }

    pub(super) fn to_json(&self) -> Value {
        match self {
            Self::AddSchema(schema) => json!({"action": "add-schema", "schema": schema.to_json()}),
            Self::SetCurrentSchema(id) => json!({"action": "set-current-schema", "schema-id": id}),
            Self::AddSpec(spec) => json!({"action": "add-spec", "spec": spec.to_json()}),
            Self::SetDefaultSpec(id) => json!({"action": "set-default-spec", "spec-id": id}),
            Self::AddSnapshot(snapshot) => json!({"action": "add-snapshot", "snapshot": snapshot.to_json()}),
            Self::SetRef { name, reference } => {
                let mut json = reference.to_json();
                json["action"] = "set-snapshot-ref".into();
                json["ref-name"] = name.as_str().into();
                json
            }
            Self::RemoveRef(name) => json!({"action": "remove-snapshot-ref", "ref-name": name}),
            Self::RemoveSnapshots(ids) => json!({"action": "remove-snapshots", "snapshot-ids": ids}),
            Self::SetProperties(properties) => json!({"action": "set-properties", "updates": properties}),
            Self::RemoveProperties(names) => json!({"action": "remove-properties", "removals": names}),
            Self::SetStatistics(file) => json!({"action": "set-statistics", "statistics": file}),
        }
    }
}

/// Applies the updates of one commit in their order.
pub(super) fn apply(table: &mut TableMetadata, updates: &[TableUpdate], now_ms: i64) -> IcebergResult<()> {
    let (mut added_schema_id, mut added_spec_id, mut changed_ms) = (LAST_ADDED_ID, LAST_ADDED_ID, now_ms);
    for update in updates {
        match update {
            TableUpdate::AddSchema(schema) => added_schema_id = add_schema(table, schema)?,
            TableUpdate::SetCurrentSchema(LAST_ADDED_ID) => table.current_schema_id = added_schema_id,
            TableUpdate::SetCurrentSchema(id) => table.current_schema_id = *id,
            TableUpdate::AddSpec(spec) => added_spec_id = add_spec(table, spec),
            TableUpdate::SetDefaultSpec(LAST_ADDED_ID) => table.default_spec_id = added_spec_id,
            TableUpdate::SetDefaultSpec(id) => table.default_spec_id = *id,
            TableUpdate::AddSnapshot(snapshot) => {
                add_snapshot(table, snapshot)?;
                changed_ms = snapshot.timestamp_ms;
            }
            TableUpdate::SetRef { name, reference } => set_ref(table, name, reference, changed_ms)?,
            TableUpdate::RemoveRef(name) => table.refs.retain(|other, _| other != name),
            TableUpdate::RemoveSnapshots(ids) => remove_snapshots(table, ids),
            TableUpdate::SetProperties(properties) => table.properties.extend(properties.clone()),
            TableUpdate::RemoveProperties(names) => table.properties.retain(|name, _| !names.contains(name)),
            TableUpdate::SetStatistics(file) => set_statistics(table, file)?,
        }
    }
    // Readers refuse a table whose times go back, and the clocks of committers differ.
    table.last_updated_ms = table.last_updated_ms.max(changed_ms);
    table.check()
}

fn add_schema(table: &mut TableMetadata, schema: &TableSchema) -> IcebergResult<i32> {
    schema.check_ids()?;
    let id = schema_id(table, schema);
    if table.schema_by_id(id).is_none() {
        table.last_column_id = table.last_column_id.max(schema.highest_field_id());
        table.schemas.push(TableSchema { id, ..schema.clone() });
    }
    Ok(id)
}

/// Returns the id of the table's schema that equals `schema`, or else the next id.
pub(super) fn schema_id(table: &TableMetadata, schema: &TableSchema) -> i32 {
    let is_equal =
        |it: &&TableSchema| it.fields == schema.fields && it.identifier_field_ids == schema.identifier_field_ids;
    let next_id = table.schemas.iter().map(|other| other.id.saturating_add(1)).fold(0, i32::max);
    table.schemas.iter().find(is_equal).map_or(next_id, |equal| equal.id)
}

fn add_spec(table: &mut TableMetadata, spec: &PartitionSpec) -> i32 {
    if let Some(equal) = table.specs.iter().find(|other| other.fields == spec.fields) {
        return equal.id;
    }
    let id = table.specs.iter().map(|other| other.id.saturating_add(1)).fold(0, i32::max);
    table.last_partition_id = table.last_partition_id.max(spec.highest_field_id());
    table.specs.push(PartitionSpec { id, fields: spec.fields.clone() });
    id
}

fn add_snapshot(table: &mut TableMetadata, snapshot: &TableSnapshot) -> IcebergResult<()> {
    if snapshot.sequence_number <= table.last_sequence_number {
        return Err(IcebergError::Conflict(format!("the sequence number {} is taken", snapshot.sequence_number)));
    }
    if table.snapshot(snapshot.id).is_some() {
        return Err(IcebergError::Conflict(format!("the snapshot id {} is taken", snapshot.id)));
    }
    table.last_sequence_number = snapshot.sequence_number;
    table.snapshots.push(snapshot.clone());
    Ok(())
}

fn set_ref(table: &mut TableMetadata, name: &str, reference: &SnapshotRef, changed_ms: i64) -> IcebergResult<()> {
    if name == MAIN_BRANCH && reference.is_tag {
        return Err(invalid("the main branch cannot become a tag"));
    }
    if name == MAIN_BRANCH && table.snapshot_id_of(name) != Some(reference.snapshot_id) {
        table.last_updated_ms = table.last_updated_ms.max(changed_ms);
        table.snapshot_log.push((table.last_updated_ms, reference.snapshot_id));
    }
    table.refs.insert(name.to_owned(), reference.clone());
    Ok(())
}

fn remove_snapshots(table: &mut TableMetadata, ids: &[i64]) {
    table.snapshots.retain(|snapshot| !ids.contains(&snapshot.id));
    table.refs.retain(|_, reference| !ids.contains(&reference.snapshot_id));
    // With a gap in the log, a query for a past time would get the wrong snapshot.
    if let Some(last) = table.snapshot_log.iter().rposition(|(_, id)| ids.contains(id)) {
        table.snapshot_log.drain(..=last);
    }
    for member in STATISTICS_MEMBERS {
        if let Some(Value::Array(files)) = table.other.get_mut(member) {
            files.retain(|file| file["snapshot-id"].as_i64().is_none_or(|id| !ids.contains(&id)));
        }
    }
}

fn set_statistics(table: &mut TableMetadata, file: &Value) -> IcebergResult<()> {
    let snapshot_id = JsonMembers(file).long("snapshot-id")?;
    let mut files = table.other.get("statistics").and_then(Value::as_array).cloned().unwrap_or_default();
    files.retain(|other| other["snapshot-id"] != snapshot_id);
    files.push(file.clone());
    table.other.insert("statistics".to_owned(), files.into());
    Ok(())
}
