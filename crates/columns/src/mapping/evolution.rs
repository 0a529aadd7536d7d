//! Finds the column of a table for each wanted field, and changes the table where there is none.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField, TableSchema};

use super::names::{TakenNames, field_from, origin, type_suffix};

/// The merging of wanted fields into a schema. A second merge of the same fields changes nothing.
pub(super) struct SchemaMerge {
    last_id: i32,
    /// The id in the table for the id of each wanted field.
    table_ids: BTreeMap<i32, i32>,
}

impl SchemaMerge {
    /// Returns the merged schema, and its id for the id of each wanted field. New fields get the
    /// ids after `last_id`, and none of the `reserved` names at the top level.
    pub(super) fn run(
        schema: &TableSchema,
        wanted: &[TableField],
        last_id: i32,
        reserved: &[&str],
    ) -> (TableSchema, BTreeMap<i32, i32>) {
        let mut merge = SchemaMerge { last_id: last_id.max(schema.highest_field_id()), table_ids: BTreeMap::new() };
        let mut merged = schema.clone();
        merge.fields(&mut merged.fields, wanted, reserved);
        // Catalogs refuse an identifier that may be null.
        if !merged.identifier_field_ids.iter().all(|id| merged.fields.iter().any(|it| it.id == *id && it.required)) {
            merged.identifier_field_ids.clear();
        }
        (merged, merge.table_ids)
    }

    fn fields(&mut self, fields: &mut Vec<TableField>, wanted: &[TableField], reserved: &[&str]) {
        let (mut index, mut names) = (UnclaimedColumns::new(fields), TakenNames::new(fields, reserved));
        for wanted in wanted {
            if let Some(position) = index.claim(fields, wanted) {
                self.widen(&mut fields[position], wanted);
                continue;
            }
            let name = match index.candidates(wanted).next() {
                Some(_) => names.take(&format!("{}_{}", wanted.name, type_suffix(&wanted.kind))),
                None => names.take(&wanted.name),
            };
            // Existing rows have no value for the new field.
            fields.push(TableField { name, required: false, ..self.create(wanted) });
        }
        index.unclaimed.into_iter().for_each(|position| fields[position].required = false);
    }

    /// Makes `field` hold all values of `wanted`, whose type [`fits`].
    fn widen(&mut self, field: &mut TableField, wanted: &TableField) {
        self.table_ids.insert(wanted.id, field.id);
        field.required &= wanted.required;
        match (&mut field.kind, &wanted.kind) {
            (ColumnType::Primitive(own), ColumnType::Primitive(wanted)) if own.promotes_to(*wanted) => *own = *wanted,
            (ColumnType::Struct(own), ColumnType::Struct(wanted)) => self.fields(own, wanted, &[]),
            (ColumnType::List(own), ColumnType::List(wanted)) => self.widen(own, wanted),
            (ColumnType::Map { key, value }, ColumnType::Map { key: wanted_key, value: wanted_value }) => {
                self.widen(key, wanted_key);
                self.widen(value, wanted_value);
            }
            _ => {}
        }
    }

    fn create(&mut self, wanted: &TableField) -> TableField {
        let id = self.next_id();
        self.table_ids.insert(wanted.id, id);
        let kind = match &wanted.kind {
            ColumnType::Primitive(primitive) => ColumnType::Primitive(*primitive),
            // Parquet has no struct without fields.
            ColumnType::Struct(wanted) if wanted.is_empty() => ColumnType::Struct(vec![field_from(
                "placeholder",
                self.next_id(),
                "_empty",
                PrimitiveType::Boolean.into(),
            )]),
            ColumnType::Struct(wanted) => {
                let mut fields = Vec::new();
                self.fields(&mut fields, wanted, &[]);
                ColumnType::Struct(fields)
            }
            ColumnType::List(element) => ColumnType::List(self.create(element).into()),
            ColumnType::Map { key, value } => {
                ColumnType::Map { key: self.create(key).into(), value: self.create(value).into() }
            }
        };
        TableField { id, name: wanted.name.clone(), required: wanted.required, kind, doc: wanted.doc.clone() }
    }

    fn next_id(&mut self) -> i32 {
        self.last_id = self.last_id.saturating_add(1);
        self.last_id
    }
}

/// The positions of the fields of one struct. Each field serves at most one wanted field.
pub(super) struct UnclaimedColumns {
    by_origin: BTreeMap<String, Vec<usize>>,
    /// The fields without an origin, by their names in lower case.
    by_name: BTreeMap<String, Vec<usize>>,
    unclaimed: BTreeSet<usize>,
}

impl UnclaimedColumns {
    pub(super) fn new(fields: &[TableField]) -> Self {
        let mut index =
            Self { by_origin: BTreeMap::new(), by_name: BTreeMap::new(), unclaimed: (0..fields.len()).collect() };
        for (position, field) in fields.iter().enumerate() {
            match origin(field) {
                Some(origin) => index.by_origin.entry(origin.to_owned()).or_default().push(position),
                None => index.by_name.entry(field.name.to_lowercase()).or_default().push(position),
            }
        }
        index
    }

    /// Returns the position of the field that takes the values of `wanted`.
    pub(super) fn claim(&mut self, fields: &[TableField], wanted: &TableField) -> Option<usize> {
        let position = self.candidates(wanted).find(|at| fits(&fields[*at].kind, &wanted.kind))?;
        self.unclaimed.take(&position)
    }

    fn candidates(&self, wanted: &TableField) -> impl Iterator<Item = usize> {
        let lists =
            [origin(wanted).and_then(|it| self.by_origin.get(it)), self.by_name.get(&wanted.name.to_lowercase())];
        lists.into_iter().flatten().flatten().copied().filter(|position| self.unclaimed.contains(position))
    }
}

/// Returns whether a column can hold the values of `wanted` after changes that Iceberg allows.
fn fits(own: &ColumnType, wanted: &ColumnType) -> bool {
    match (own, wanted) {
        (ColumnType::Primitive(_), _) => holds(own, wanted) || holds(wanted, own),
        (ColumnType::Struct(_), ColumnType::Struct(_)) => true,
        (ColumnType::List(own), ColumnType::List(wanted)) => fits(&own.kind, &wanted.kind),
        // The key of a map never changes.
        (ColumnType::Map { key, value }, ColumnType::Map { key: wanted_key, value: wanted_value }) => {
            holds(&key.kind, &wanted_key.kind) && fits(&value.kind, &wanted_value.kind)
        }
        _ => false,
    }
}

fn holds(wide: &ColumnType, narrow: &ColumnType) -> bool {
    wide.as_primitive()
        .zip(narrow.as_primitive())
        .is_some_and(|(wide, narrow)| narrow == wide || narrow.promotes_to(wide))
}
