//! The requests that create and change a table.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::expiry::{SnapshotRetention, expired_snapshots, is_ref_expired};
use super::metadata::{FORMAT_VERSION, TableMetadata};
use super::requirement::TableRequirement;
use super::snapshot::{MAIN_BRANCH, SnapshotRef, TableSnapshot};
use super::update::{self, LAST_ADDED_ID, TableUpdate};
use crate::error::{IcebergError, IcebergResult};
use crate::json::{JsonMembers, text_item, without_nulls};
use crate::model::schema::TableSchema;
use crate::model::spec::PartitionSpec;

/// The property that limits the number of previous metadata files that a table lists.
pub const METADATA_LOG_PROPERTY: &str = "write.metadata.previous-versions-max";

/// Iceberg's default for [`METADATA_LOG_PROPERTY`].
const METADATA_LOG_DEFAULT: i64 = 100;

/// The maximum number of snapshots that expire in one commit, which limits the request's size.
const EXPIRED_MAX: usize = 256;

/// An atomic change of a table: all updates take effect if all requirements hold.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableCommit {
    /// The facts on which the updates rely.
    pub requirements: Vec<TableRequirement>,
    /// The changes, in their order.
    pub updates: Vec<TableUpdate>,
}

impl TableCommit {
    /// Returns an empty commit that requires the UUID and the current snapshot of `base`.
    pub fn based_on(base: &TableMetadata) -> TableCommit {
        let mut commit = TableCommit::default();
        commit.require(TableRequirement::Uuid(base.uuid.clone()));
        commit.require_ref(base, MAIN_BRANCH);
        commit
    }

    /// Makes `schema` the current schema.
    pub fn set_schema(&mut self, base: &TableMetadata, schema: TableSchema) {
        self.require(TableRequirement::CurrentSchemaId(base.current_schema_id));
        self.require(TableRequirement::LastColumnId(base.last_column_id));
        let id = update::schema_id(base, &schema);
        // The reference catalog does not count a schema or spec that it already has as added.
        if base.schema_by_id(id).is_some() {
            self.updates.push(TableUpdate::SetCurrentSchema(id));
        } else {
            self.updates.push(TableUpdate::AddSchema(TableSchema { id, ..schema }));
            self.updates.push(TableUpdate::SetCurrentSchema(LAST_ADDED_ID));
        }
    }

    /// Makes `spec` the spec for new data files.
    pub fn set_spec(&mut self, base: &TableMetadata, spec: PartitionSpec) {
        self.require(TableRequirement::CurrentSchemaId(base.current_schema_id));
        self.require(TableRequirement::DefaultSpecId(base.default_spec_id));
        self.require(TableRequirement::LastPartitionId(base.last_partition_id));
        match base.specs.iter().find(|known| known.fields == spec.fields) {
            Some(known) => self.updates.push(TableUpdate::SetDefaultSpec(known.id)),
            None => self.updates.extend([TableUpdate::AddSpec(spec), TableUpdate::SetDefaultSpec(LAST_ADDED_ID)]),
        }
    }

    /// Adds `snapshot` and moves the main branch to it. The branch keeps its retention.
    pub fn add_snapshot(&mut self, base: &TableMetadata, snapshot: TableSnapshot) {
        self.require_ref(base, MAIN_BRANCH);
        let reference =
            SnapshotRef { snapshot_id: snapshot.id, ..base.refs.get(MAIN_BRANCH).cloned().unwrap_or_default() };
        self.updates.push(TableUpdate::AddSnapshot(snapshot));
        self.updates.push(TableUpdate::SetRef { name: MAIN_BRANCH.to_owned(), reference });
    }

    /// Removes the expired references and snapshots of `base`, provided that no reference moves
    /// meanwhile. The protocol cannot require that no reference is created.
    pub fn expire(&mut self, base: &TableMetadata, retention: &SnapshotRetention, now_ms: i64) {
        if !base.allows_deletion() {
            return;
        }
        let count_before = self.updates.len();
        let refs = base.refs.iter().filter(|(name, reference)| is_ref_expired(base, name, reference, now_ms));
        self.updates.extend(refs.map(|(name, _)| TableUpdate::RemoveRef(name.clone())));
        // Older releases of the reference catalog take only one id in each update.
        let ids = expired_snapshots(base, retention, now_ms).into_iter().take(EXPIRED_MAX);
        self.updates.extend(ids.map(|id| TableUpdate::RemoveSnapshots(vec![id])));
        if self.updates.len() > count_before {
            base.refs.keys().for_each(|name| self.require_ref(base, name));
        }
    }

    /// Returns the version of the table after `base`, whose file is at `base_location`.
    ///
    /// # Errors
    /// [`IcebergError::Conflict`] if the commit was made for another version, and another error if
    /// the result would not be a valid table.
    pub fn apply(
        &self,
        base: &TableMetadata,
        base_location: Option<&str>,
        now_ms: i64,
    ) -> IcebergResult<TableMetadata> {
        if let Some(failed) = self.requirements.iter().find(|requirement| !requirement.holds(base)) {
            return Err(IcebergError::Conflict(format!("the requirement {failed:?} does not hold")));
        }
        let mut table = base.clone();
        update::apply(&mut table, &self.updates, now_ms)?;
        table.spec_with_schema(table.default_spec_id)?;
        table.metadata_log.extend(base_location.map(|location| (base.last_updated_ms, location.to_owned())));
        let length_max = table.number_property(METADATA_LOG_PROPERTY).unwrap_or(METADATA_LOG_DEFAULT).max(1);
        table.metadata_log.drain(..table.metadata_log.len().saturating_sub(length_max as usize));
        Ok(table)
    }

    /// Reads the body of the request.
    pub fn from_json(json: &Value) -> IcebergResult<TableCommit> {
        Ok(TableCommit {
            requirements: JsonMembers(json).list("requirements", TableRequirement::from_json)?,
            updates: JsonMembers(json).list("updates", TableUpdate::from_json)?,
        })
    }

    /// Returns the body of the request.
    pub fn to_json(&self) -> Value {
        json!({
            "requirements": Value::from_iter(self.requirements.iter().map(TableRequirement::to_json)),
            "updates": Value::from_iter(self.updates.iter().map(TableUpdate::to_json)),
        })
    }

    fn require_ref(&mut self, base: &TableMetadata, name: &str) {
        self.require(TableRequirement::Ref { name: name.to_owned(), snapshot_id: base.snapshot_id_of(name) });
    }

    fn require(&mut self, requirement: TableRequirement) {
        if !self.requirements.contains(&requirement) {
            self.requirements.push(requirement);
        }
    }
}

/// The request for a new table. A catalog may choose other field ids and another location.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableCreation {
    /// The name within the namespace.
    pub name: String,
    /// The proposed URI of the table's folder.
    pub location: Option<String>,
    /// The first schema.
    pub schema: TableSchema,
    /// The first spec.
    pub spec: PartitionSpec,
    /// The first properties.
    pub properties: BTreeMap<String, String>,
}

impl TableCreation {
    /// Reads the body of the request.
    pub fn from_json(json: &Value) -> IcebergResult<TableCreation> {
        let members = JsonMembers(json);
        let mut properties = members.map("properties", text_item)?;
        if let Some(version) = properties.remove("format-version").filter(|it| it.parse() != Ok(FORMAT_VERSION)) {
            return Err(IcebergError::Unsupported(format!("version {version:?} of the table format")));
        }
        Ok(TableCreation {
            name: members.text("name")?,
            location: members.optional("location", JsonMembers::text)?,
            schema: TableSchema::from_json(&json["schema"])?,
            spec: PartitionSpec::from_json(&json["partition-spec"])?,
            properties,
        })
    }

    /// Returns the body of the request, which also asks for this crate's version of the format.
    pub fn to_json(&self) -> Value {
        let mut json = json!({
            "name": self.name,
            "location": self.location,
            "schema": self.schema.to_json(),
            "partition-spec": self.spec.to_json(),
            "stage-create": false,
            "properties": self.properties,
        });
        json["properties"]["format-version"] = FORMAT_VERSION.to_string().into();
        without_nulls(json)
    }
}
