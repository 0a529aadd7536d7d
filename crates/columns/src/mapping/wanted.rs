//! The request for columns, which the leader of a partition sends to the committer.

use ailurus_iceberg::{DELETE_POSITION_FIELD_ID, TableSchema};

use super::evolution::SchemaMerge;
use super::fixed::TableLayout;
use crate::error::{ColumnsError, ColumnsResult};

/// The fields on all levels up to which a table grows. Each one takes memory in each open file.
pub(super) const TABLE_FIELDS_MAX: usize = 20_000;

/// The size of its JSON up to which a schema grows. The schema must fit a message between brokers.
const SCHEMA_BYTES_MAX: usize = 1_500_000;

/// The highest id of a field. Iceberg reserves the 200 ids above it.
const FIELD_ID_MAX: i32 = i32::MAX - 200;
const _: () = assert!(FIELD_ID_MAX < DELETE_POSITION_FIELD_ID);

/// The columns that a record needs, with their origins and preferred names. Their ids have no
/// meaning for a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedColumns(pub(super) TableSchema);

impl WantedColumns {
    /// Returns the columns that each table with this layout has.
    pub fn fixed(layout: TableLayout) -> WantedColumns {
        WantedColumns(layout.schema())
    }

    /// Returns the columns as the JSON of an Iceberg schema.
    pub fn encode(&self) -> String {
        self.0.to_json().to_string()
    }

    /// Reads the result of [`WantedColumns::encode`].
    pub fn decode(text: &str) -> ColumnsResult<WantedColumns> {
        let invalid = |reason: String| ColumnsError::Schema(format!("the request for columns is not valid: {reason}"));
        let json = serde_json::from_str(text).map_err(|error| invalid(error.to_string()))?;
        TableSchema::from_json(&json).map(WantedColumns).map_err(|error| invalid(error.to_string()))
    }

    /// Returns `schema` with these columns, or `None` if it has them. The caller sets its id.
    ///
    /// New fields get the ids after `last_column_id`. `reserved` has the names of the table's
    /// partition fields, which a new column must not take.
    pub fn evolve(
        &self,
        schema: &TableSchema,
        last_column_id: i32,
        reserved: &[&str],
    ) -> ColumnsResult<Option<TableSchema>> {
        let (merged, _) = SchemaMerge::run(schema, &self.0.fields, last_column_id, reserved);
        let count = merged.all_fields().len();
        if count > TABLE_FIELDS_MAX.max(schema.all_fields().len()) {
            return Err(ColumnsError::Schema(format!(
                "the table would have {count} fields, and the limit is {TABLE_FIELDS_MAX}"
            )));
        }
        if merged.highest_field_id() > FIELD_ID_MAX {
            return Err(ColumnsError::Schema("the table has no field ids left".to_owned()));
        }
        if merged != *schema && merged.to_json().to_string().len() > SCHEMA_BYTES_MAX {
            return Err(ColumnsError::Schema(format!("the table's schema would exceed {SCHEMA_BYTES_MAX} bytes")));
        }
        Ok((merged != *schema).then_some(merged))
    }
}
