//! Appends records to a writer, or says what it needs first.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use ailurus_iceberg::TableSchema;
use ailurus_schema::{DataError, Schema, SchemaKey, TypedSchema, TypedValue};

use super::evolution::SchemaMerge;
use super::fixed::TableLayout;
use super::plan::{RootShape, RowPlan, ValueTarget};
use super::record::TopicRecord;
use super::wanted::WantedColumns;
use crate::cell::Scalar;
use crate::error::{ColumnsError, ColumnsResult};
use crate::write::{FieldSlot, ParquetWriter, RowBuilder};

/// The fields in the plans that a mapper keeps. Beyond this limit it forgets all of them.
const CACHED_FIELDS_MAX: usize = 50_000;

/// The schemas that a mapper keeps. Each damaged record can name another one.
pub(super) const CACHED_SCHEMAS_MAX: usize = 1000;

/// The outcome of appending a record. Only `Written` has changed the writer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MappedRecord {
    /// The writer has the row.
    Written,
    /// The record cannot become a row, for this reason.
    Rejected(String),
    /// The caller must pass this schema to [`RecordMapper::add_schema`], and append again.
    NeedsSchema(SchemaKey),
    /// The caller must evolve the table, and append again with a new mapper and a new writer.
    NeedsColumns(WantedColumns),
}

/// A converter of records to the rows of one schema of a table. Each writer that it gets must have
/// that schema.
pub struct RecordMapper {
    layout: TableLayout,
    table: TableSchema,
    schemas: BTreeMap<SchemaKey, Result<Schema, String>>,
    /// The plan for records that are not decoded.
    fixed: Option<BoundPlan>,
    /// The plan for each schema and Protobuf message.
    decoded: BTreeMap<(SchemaKey, usize), (TypedSchema, RootShape, BoundPlan)>,
    cached_fields: usize,
}

impl RecordMapper {
    /// Returns a mapper that knows no writer's schema yet.
    pub fn new(layout: TableLayout, schema: &TableSchema) -> RecordMapper {
        let (schemas, decoded) = (BTreeMap::new(), BTreeMap::new());
        RecordMapper { layout, table: schema.clone(), schemas, fixed: None, decoded, cached_fields: 0 }
    }

    /// Adds a schema of the registry, or the reason to reject the records that name it. The mapper
    /// may forget the other schemas, and ask for them again.
    pub fn add_schema(&mut self, key: SchemaKey, schema: Result<Schema, String>) {
        if self.schemas.len() == CACHED_SCHEMAS_MAX {
            (self.schemas, self.decoded, self.cached_fields) = Default::default();
        }
        self.schemas.insert(key, schema);
    }

    /// Appends the row for `record`. After an error, the writer must be dropped.
    pub fn append(&mut self, record: &TopicRecord, writer: &mut ParquetWriter) -> ColumnsResult<MappedRecord> {
        let payload = if self.layout == TableLayout::Schema { record.payload() } else { Ok(None) };
        or_rejected(match payload {
            Ok(Some((key, payload))) => self.append_decoded(record, key, &payload, writer),
            Ok(None) => self.append_fixed(record, "", writer),
            Err(reason) => Ok(MappedRecord::Rejected(reason)),
        })
    }

    /// Appends `record` to a table of rejected records. The result is `Rejected` only if the row
    /// exceeds a limit of the writer.
    pub fn append_rejected(
        &mut self,
        record: &TopicRecord,
        reason: &str,
        writer: &mut ParquetWriter,
    ) -> ColumnsResult<MappedRecord> {
        or_rejected(self.append_fixed(record, reason, writer))
    }

    fn append_fixed(
        &mut self,
        record: &TopicRecord,
        reason: &str,
        writer: &mut ParquetWriter,
    ) -> ColumnsResult<MappedRecord> {
        let plan = self.fixed.get_or_insert_with(|| {
            BoundPlan::new(RowPlan::fixed(self.layout), WantedColumns::fixed(self.layout), &self.table, writer)
        });
        plan.append(&mut self.layout.columns().iter().map(|it| record.column(*it, false, reason)), writer)
    }

    fn append_decoded(
        &mut self,
        record: &TopicRecord,
        key: SchemaKey,
        payload: &[u8],
        writer: &mut ParquetWriter,
    ) -> ColumnsResult<MappedRecord> {
        let schema = match self.schemas.get(&key) {
            Some(Ok(schema)) => schema,
            Some(Err(reason)) => return Ok(MappedRecord::Rejected(reason.clone())),
            None => return Ok(MappedRecord::NeedsSchema(key)),
        };
        if self.cached_fields > CACHED_FIELDS_MAX {
            (self.decoded, self.cached_fields) = (BTreeMap::new(), 0);
        }
        let unreadable = |error| unreadable(key, &error);
        let (typed, shape, plan) = match self.decoded.entry((key, schema.message_of(payload).map_err(unreadable)?)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let typed = schema.typed(payload).map_err(unreadable)?;
                let (shape, declared) = (RootShape::of(typed.root()), RowPlan::of(typed.root(), false).wanted);
                let plan = BoundPlan::new(RowPlan::of(typed.root(), true), declared, &self.table, writer);
                self.cached_fields += plan.slots.len();
                place.insert((typed, shape, plan))
            }
        };
        // Decoding comes before the request for columns, so that a damaged record adds none.
        let (values, is_deletion) = shape.flatten(typed.decode(payload).map_err(unreadable)?);
        plan.append(
            &mut self.layout.columns().iter().map(|it| record.column(*it, is_deletion, "")).chain(values),
            writer,
        )
    }
}

fn unreadable(key: SchemaKey, error: &DataError) -> ColumnsError {
    let name = match key {
        SchemaKey::Id(id) => id.to_string(),
        SchemaKey::Guid(guid) => format!("{:032x}", u128::from_be_bytes(guid)),
    };
    ColumnsError::Row(format!("the value cannot be decoded with the schema {name}: {error}"))
}

fn or_rejected(result: ColumnsResult<MappedRecord>) -> ColumnsResult<MappedRecord> {
    match result {
        Err(ColumnsError::Row(reason)) => Ok(MappedRecord::Rejected(reason)),
        other => other,
    }
}

/// A plan with the places of its columns in one schema of a table.
struct BoundPlan {
    targets: Vec<ValueTarget>,
    /// The slot for the id of each wanted field that the table has.
    slots: Vec<Option<FieldSlot>>,
    /// The outcome for each record, if the table lacks a declared column.
    without_declared: Option<MappedRecord>,
    /// The outcome for a record that has a value without a slot.
    without_slot: Option<MappedRecord>,
}

impl BoundPlan {
    fn new(plan: RowPlan, declared: WantedColumns, table: &TableSchema, writer: &ParquetWriter) -> BoundPlan {
        let (_, table_ids) = SchemaMerge::run(table, &plan.wanted.0.fields, 0, &[]);
        let slots = (0..=plan.wanted.0.highest_field_id()).map(|id| writer.slot(*table_ids.get(&id)?)).collect();
        let outcome = |wanted: WantedColumns| match wanted.evolve(table, 0, &[]) {
            Ok(evolved) => evolved.map(|_| MappedRecord::NeedsColumns(wanted)),
            Err(error) => Some(MappedRecord::Rejected(error.to_string())),
        };
        BoundPlan {
            targets: plan.targets,
            slots,
            without_declared: outcome(declared),
            without_slot: outcome(plan.wanted),
        }
    }

    fn append(
        &self,
        values: &mut dyn Iterator<Item = TypedValue<'_>>,
        writer: &mut ParquetWriter,
    ) -> ColumnsResult<MappedRecord> {
        if let Some(outcome) = &self.without_declared {
            return Ok(outcome.clone());
        }
        let mut row = TargetedRow { row: writer.row(), slots: &self.slots, lacks_slot: false };
        self.targets.iter().zip(values).try_for_each(|(target, value)| row.write(target, &value))?;
        if row.lacks_slot {
            let mismatch = || ColumnsError::Schema("the writer has another schema than the mapper".to_owned());
            return self.without_slot.clone().ok_or_else(mismatch);
        }
        row.row.finish().map(|()| MappedRecord::Written)
    }
}

/// A row that takes typed values.
struct TargetedRow<'a> {
    row: RowBuilder<'a>,
    slots: &'a [Option<FieldSlot>],
    /// Whether a value was left out, so that the row must be dropped.
    lacks_slot: bool,
}

impl TargetedRow<'_> {
    fn write(&mut self, target: &ValueTarget, value: &TypedValue<'_>) -> ColumnsResult<()> {
        let Some(&Some(slot)) = self.slots.get(target.id as usize) else {
            self.lacks_slot |= !matches!(value, TypedValue::Null);
            return Ok(());
        };
        match value {
            TypedValue::Null => self.row.null(slot),
            TypedValue::Boolean(value) => self.row.value(slot, Scalar::Boolean(*value)),
            TypedValue::Int(value) => self.row.value(slot, Scalar::Int(*value)),
            TypedValue::Long(value) => self.row.value(slot, Scalar::Long(*value)),
            TypedValue::Float(value) => self.row.value(slot, Scalar::Float(*value)),
            TypedValue::Double(value) => self.row.value(slot, Scalar::Double(*value)),
            TypedValue::Decimal(value) => self.row.value(slot, Scalar::Decimal(*value)),
            TypedValue::Text(value) => self.row.value(slot, Scalar::String(value)),
            TypedValue::Bytes(value) => self.row.value(slot, Scalar::Bytes(value)),
            TypedValue::Struct(values) => {
                self.row.begin(slot)?;
                self.parts(target, values)?;
                self.row.end()
            }
            TypedValue::List(items) => self.collection(slot, target, items),
            TypedValue::Map(entries) => self.collection(slot, target, entries.as_flattened()),
        }
    }

    /// Writes the items of a list, or the alternating keys and values of a map.
    fn collection(&mut self, slot: FieldSlot, target: &ValueTarget, values: &[TypedValue<'_>]) -> ColumnsResult<()> {
        self.row.begin(slot)?;
        for item in values.chunks(target.parts.len()) {
            self.row.item()?;
            self.parts(target, item)?;
        }
        self.row.end()
    }

    fn parts(&mut self, target: &ValueTarget, values: &[TypedValue<'_>]) -> ColumnsResult<()> {
        target.parts.iter().zip(values).try_for_each(|(part, value)| self.write(part, value))
    }
}
