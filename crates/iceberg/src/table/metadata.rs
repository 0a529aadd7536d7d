//! The content of a table's metadata file.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::snapshot::{MAIN_BRANCH, SnapshotRef, TableSnapshot};
use crate::error::{IcebergError, IcebergResult, invalid};
use crate::json::{JsonMembers, text_item, with_members};
use crate::model::schema::{PrimitiveType, TableSchema};
use crate::model::spec::{PartitionField, PartitionSpec};

/// The version of the table format.
pub(crate) const FORMAT_VERSION: i32 = 2;

/// The members that list statistics files, each with the id of its snapshot.
pub(super) const STATISTICS_MEMBERS: [&str; 2] = ["statistics", "partition-statistics"];

/// The `current-snapshot-id` of an empty table.
const NO_SNAPSHOT_ID: i64 = -1;

const KNOWN_MEMBERS: [&str; 17] = [
    "format-version",
    "table-uuid",
    "location",
    "last-sequence-number",
    "last-updated-ms",
    "last-column-id",
    "schemas",
    "current-schema-id",
    "partition-specs",
    "default-spec-id",
    "last-partition-id",
    "properties",
    "current-snapshot-id",
    "snapshots",
    "refs",
    "snapshot-log",
    "metadata-log",
];

/// One version of a table.
///
/// Invariant: the current schema, the default spec and the snapshot of each reference exist.
#[derive(Clone, Debug, PartialEq)]
pub struct TableMetadata {
    /// The id that tells this table from others of the same name.
    pub uuid: String,
    /// The URI of the folder for new files.
    pub location: String,
    /// The highest sequence number that was ever assigned.
    pub last_sequence_number: i64,
    /// The time of the last commit.
    pub last_updated_ms: i64,
    /// The highest field id that was ever assigned.
    pub last_column_id: i32,
    /// The current schema and older ones.
    pub schemas: Vec<TableSchema>,
    /// The schema for new files and for queries.
    pub current_schema_id: i32,
    /// The default spec and older ones.
    pub specs: Vec<PartitionSpec>,
    /// The spec for new data files.
    pub default_spec_id: i32,
    /// The highest partition field id that was ever assigned.
    pub last_partition_id: i32,
    /// Settings and notes of all engines.
    pub properties: BTreeMap<String, String>,
    /// The snapshots that have not expired, in any order.
    pub snapshots: Vec<TableSnapshot>,
    /// Branches and tags by name.
    pub refs: BTreeMap<String, SnapshotRef>,
    /// The time and the new snapshot of each change of the main branch, oldest first.
    pub snapshot_log: Vec<(i64, i64)>,
    /// The times and URIs of previous metadata files, oldest first.
    pub metadata_log: Vec<(i64, String)>,
    /// The members that this crate only passes on, such as sort orders and statistics.
    pub other: Map<String, Value>,
}

impl TableMetadata {
    /// Returns an empty and unsorted table, which keeps all ids of `schema` and `spec`.
    pub fn new(
        uuid: String,
        location: String,
        schema: TableSchema,
        spec: PartitionSpec,
        properties: BTreeMap<String, String>,
        now_ms: i64,
    ) -> TableMetadata {
        let mut other = Map::new();
        other.insert("default-sort-order-id".to_owned(), 0.into());
        other.insert("sort-orders".to_owned(), json!([{"order-id": 0, "fields": []}]));
        TableMetadata {
            uuid,
            location,
            last_sequence_number: 0,
            last_updated_ms: now_ms,
            last_column_id: schema.highest_field_id(),
            current_schema_id: schema.id,
            schemas: vec![schema],
            default_spec_id: spec.id,
            last_partition_id: spec.highest_field_id(),
            specs: vec![spec],
            properties,
            snapshots: Vec::new(),
            refs: BTreeMap::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
            other,
        }
    }

    /// Reads a metadata file.
    pub fn parse(bytes: &[u8]) -> IcebergResult<TableMetadata> {
        let json =
            serde_json::from_slice(bytes).map_err(|error| invalid(format!("the metadata is not JSON: {error}")))?;
        TableMetadata::from_json(&json)
    }

    /// Reads the JSON form, and refuses other versions of the format.
    pub fn from_json(json: &Value) -> IcebergResult<TableMetadata> {
        let members = JsonMembers(json);
        let version = members.int("format-version")?;
        if version != FORMAT_VERSION {
            return Err(IcebergError::Unsupported(format!("version {version} of the table format")));
        }
        let metadata = TableMetadata {
            uuid: members.text("table-uuid")?,
            location: members.text("location")?,
            last_sequence_number: members.long("last-sequence-number")?,
            last_updated_ms: members.long("last-updated-ms")?,
            last_column_id: members.int("last-column-id")?,
            schemas: members.list("schemas", TableSchema::from_json)?,
            current_schema_id: members.int("current-schema-id")?,
            specs: members.list("partition-specs", PartitionSpec::from_json)?,
            default_spec_id: members.int("default-spec-id")?,
            last_partition_id: members.int("last-partition-id")?,
            properties: members.map("properties", text_item)?,
            snapshots: members.list("snapshots", TableSnapshot::from_json)?,
            refs: read_refs(members)?,
            snapshot_log: members.list("snapshot-log", |entry| {
                Ok((JsonMembers(entry).long("timestamp-ms")?, JsonMembers(entry).long("snapshot-id")?))
            })?,
            metadata_log: members.list("metadata-log", |entry| {
                Ok((JsonMembers(entry).long("timestamp-ms")?, JsonMembers(entry).text("metadata-file")?))
            })?,
            other: members.except(&KNOWN_MEMBERS),
        };
        metadata.check()?;
        Ok(metadata)
    }

    /// Returns the JSON form.
    pub fn to_json(&self) -> Value {
        let mut json = json!({
            "format-version": FORMAT_VERSION,
            "table-uuid": self.uuid,
            "location": self.location,
            "last-sequence-number": self.last_sequence_number,
            "last-updated-ms": self.last_updated_ms,
            "last-column-id": self.last_column_id,
            "current-schema-id": self.current_schema_id,
            "default-spec-id": self.default_spec_id,
            "last-partition-id": self.last_partition_id,
            "properties": self.properties,
            "current-snapshot-id": self.snapshot_id_of(MAIN_BRANCH).unwrap_or(NO_SNAPSHOT_ID),
        });
        json["schemas"] = self.schemas.iter().map(TableSchema::to_json).collect();
        json["partition-specs"] = self.specs.iter().map(PartitionSpec::to_json).collect();
        json["refs"] = self.refs.iter().map(|(name, reference)| (name.clone(), reference.to_json())).collect();
        json["snapshots"] = self.snapshots.iter().map(TableSnapshot::to_json).collect();
        json["snapshot-log"] =
            self.snapshot_log.iter().map(|(ms, id)| json!({"timestamp-ms": ms, "snapshot-id": id})).collect();
        json["metadata-log"] =
            self.metadata_log.iter().map(|(ms, uri)| json!({"timestamp-ms": ms, "metadata-file": uri})).collect();
        with_members(json, &self.other)
    }

    /// Returns the content of the metadata file.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.to_json().to_string().into_bytes()
    }

    /// Returns the current schema.
    pub fn schema(&self) -> &TableSchema {
        self.schema_by_id(self.current_schema_id).expect("the current schema exists")
    }

    /// Returns the spec for new data files.
    pub fn spec(&self) -> &PartitionSpec {
        self.spec_by_id(self.default_spec_id).expect("the default spec exists")
    }

    /// Returns the schema with `id`.
    pub fn schema_by_id(&self, id: i32) -> Option<&TableSchema> {
        self.schemas.iter().find(|schema| schema.id == id)
    }

    /// Returns the spec with `id`.
    pub fn spec_by_id(&self, id: i32) -> Option<&PartitionSpec> {
        self.specs.iter().find(|spec| spec.id == id)
    }

    /// Returns the snapshot with `id`, unless it has expired.
    pub fn snapshot(&self, id: i64) -> Option<&TableSnapshot> {
        self.snapshots.iter().rfind(|snapshot| snapshot.id == id)
    }

    /// Returns the newest snapshot of the main branch.
    pub fn current_snapshot(&self) -> Option<&TableSnapshot> {
        self.snapshot(self.snapshot_id_of(MAIN_BRANCH)?)
    }

    /// Returns the snapshot with `id` and then its ancestors, up to the first that has expired.
    pub fn ancestors(&self, id: i64) -> impl Iterator<Item = &TableSnapshot> {
        // A visited snapshot leaves the map, so that a circle of parents ends.
        let mut by_id: BTreeMap<i64, &TableSnapshot> = self.snapshots.iter().map(|it| (it.id, it)).collect();
        std::iter::successors(by_id.remove(&id), move |child| by_id.remove(&child.parent_id?))
    }

    /// Returns whether snapshots may expire and files may be deleted. The property `gc.enabled`
    /// forbids both when tables share files.
    pub fn allows_deletion(&self) -> bool {
        self.properties.get("gc.enabled").is_none_or(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns the types of the partition values of a spec.
    pub fn partition_types(&self, spec_id: i32) -> IcebergResult<Vec<PrimitiveType>> {
        let (spec, schema) = self.spec_with_schema(spec_id)?;
        let result_type = |field: &PartitionField| {
            let source = schema.field_by_id(field.source_id).and_then(|source| source.kind.as_primitive());
            source.and_then(|source| field.transform.result_type(source)).ok_or_else(|| {
                IcebergError::Unsupported(format!(
                    "the transform {:?} of {:?}",
                    field.transform.to_string(),
                    field.name
                ))
            })
        };
        spec.fields.iter().map(result_type).collect()
    }

    /// Returns a spec, and the newest schema that has all its source columns.
    pub(crate) fn spec_with_schema(&self, spec_id: i32) -> IcebergResult<(&PartitionSpec, &TableSchema)> {
        let spec = self.spec_by_id(spec_id).ok_or_else(|| invalid(format!("the table has no spec {spec_id}")))?;
        let fits =
            |schema: &&TableSchema| spec.fields.iter().all(|field| schema.field_by_id(field.source_id).is_some());
        let schema =
            Some(self.schema()).filter(fits).or_else(|| self.schemas.iter().filter(fits).max_by_key(|it| it.id));
        Ok((spec, schema.ok_or_else(|| invalid(format!("no schema has the columns of spec {spec_id}")))?))
    }

    pub(super) fn snapshot_id_of(&self, name: &str) -> Option<i64> {
        self.refs.get(name).map(|reference| reference.snapshot_id)
    }

    /// Returns a property that is a number and not negative.
    pub(super) fn number_property(&self, name: &str) -> Option<i64> {
        self.properties.get(name)?.trim().parse().ok().filter(|number| *number >= 0)
    }

    /// Checks the invariant.
    pub(super) fn check(&self) -> IcebergResult<()> {
        let missing = |part: &str| invalid(format!("the table lacks {part}"));
        self.schema_by_id(self.current_schema_id).ok_or_else(|| missing("its current schema"))?;
        self.spec_by_id(self.default_spec_id).ok_or_else(|| missing("its default spec"))?;
        for (name, reference) in &self.refs {
            self.snapshot(reference.snapshot_id).ok_or_else(|| missing(&format!("the snapshot of {name:?}")))?;
        }
        Ok(())
    }
}

/// Reads the references. Some writers state the main branch only as `current-snapshot-id`.
fn read_refs(members: JsonMembers<'_>) -> IcebergResult<BTreeMap<String, SnapshotRef>> {
    let mut refs = members.map("refs", SnapshotRef::from_json)?;
    if let Some(id) = members.optional("current-snapshot-id", JsonMembers::long)?.filter(|id| *id != NO_SNAPSHOT_ID)
        && refs.entry(MAIN_BRANCH.to_owned()).or_insert(SnapshotRef::branch(id)).snapshot_id != id
    {
        return Err(invalid("the current snapshot is not that of the main branch"));
    }
    Ok(refs)
}

/// Formats random bits as a UUID of version 4.
pub fn uuid_text(random: u128) -> String {
    let hex = format!("{random:032x}");
    format!("{}-{}-4{}-a{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
