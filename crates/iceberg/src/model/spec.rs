//! Partition specs, with their JSON form.

use serde_json::{Value, json};

use super::transform::Transform;
use crate::error::IcebergResult;
use crate::json::JsonMembers;

/// The last partition field id of a table that has never been partitioned.
pub(crate) const NO_PARTITION_FIELD_ID: i32 = 999;

/// The rule that assigns rows to table partitions. The default has a single partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionSpec {
    /// The id among the specs of the table.
    pub id: i32,
    /// The parts of a partition.
    pub fields: Vec<PartitionField>,
}

/// One part of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionField {
    /// The id of a primitive field outside lists and maps.
    pub source_id: i32,
    /// The id of this part. All specs of a table use one id for one source and transform.
    pub field_id: i32,
    /// The name that engines show.
    pub name: String,
    /// The function that is applied to the source.
    pub transform: Transform,
}

impl PartitionSpec {
    /// Reads the JSON form.
    pub fn from_json(json: &Value) -> IcebergResult<PartitionSpec> {
        let members = JsonMembers(json);
        let id = members.optional("spec-id", JsonMembers::int)?.unwrap_or(0);
        Ok(PartitionSpec { id, fields: members.list("fields", PartitionField::from_json)? })
    }

    /// Returns the JSON form.
    pub fn to_json(&self) -> Value {
        json!({"spec-id": self.id, "fields": Value::from_iter(self.fields.iter().map(PartitionField::to_json))})
    }

    pub(crate) fn highest_field_id(&self) -> i32 {
        self.fields.iter().map(|field| field.field_id).fold(NO_PARTITION_FIELD_ID, i32::max)
    }
}

impl PartitionField {
    fn from_json(json: &Value) -> IcebergResult<PartitionField> {
        let members = JsonMembers(json);
        Ok(PartitionField {
            source_id: members.int("source-id")?,
            field_id: members.int("field-id")?,
            name: members.text("name")?,
            transform: Transform::from_name(&members.text("transform")?),
        })
    }

    fn to_json(&self) -> Value {
        let transform = self.transform.to_string();
        json!({"source-id": self.source_id, "field-id": self.field_id, "name": self.name, "transform": transform})
    }
}
