//! The columns for a writer's schema, and the way of its values into them.

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField};
use ailurus_schema::{TypedField, TypedKind, TypedValue};

use super::fixed::TableLayout;
use super::names::{field_from, portable};
use super::wanted::WantedColumns;

/// The columns that engines add to each table. Spark refuses a table that has one of these names.
const METADATA_COLUMNS: [&str; 10] = [
    "_file",
    "_pos",
    "_deleted",
    "_spec_id",
    "_partition",
    "_row_id",
    "_last_updated_sequence_number",
    "_change_type",
    "_change_ordinal",
    "_commit_snapshot_id",
];

/// The columns of a row, and a target for each of its values.
pub(super) struct RowPlan {
    pub(super) wanted: WantedColumns,
    /// The targets of the fixed columns, followed by those for [`RootShape::flatten`].
    pub(super) targets: Vec<ValueTarget>,
}

/// The id of the wanted field for a value, and the targets of the value's parts.
pub(super) struct ValueTarget {
    pub(super) id: i32,
    pub(super) parts: Vec<ValueTarget>,
}

/// The way in which a decoded value is spread over top-level columns.
#[derive(Clone, Copy)]
pub(super) enum RootShape {
    /// The value is one column.
    Single,
    /// Each field is a column.
    Fields,
    /// Debezium's envelope. Each field of the part `after` is a column, and the rest is one more.
    ChangeEvent { after: usize, columns: usize },
}

impl RootShape {
    pub(super) fn of(root: &TypedField) -> RootShape {
        let find = |name: &str, kind| root.parts.iter().position(|part| part.name == name && part.kind == kind);
        match (["after", "before", "source"].map(|name| find(name, TypedKind::Struct)), find("op", TypedKind::Text)) {
            ([Some(after), Some(_), Some(_)], Some(_)) => {
                RootShape::ChangeEvent { after, columns: root.parts[after].parts.len() }
            }
            _ if matches!(root.kind, TypedKind::Struct | TypedKind::Null) => RootShape::Fields,
            _ => RootShape::Single,
        }
    }

    /// Returns the values of the columns, and whether `value` stands for a deletion.
    pub(super) fn flatten(self, value: TypedValue<'_>) -> (Vec<TypedValue<'_>>, bool) {
        match (self, value) {
            (RootShape::ChangeEvent { after, columns }, TypedValue::Struct(mut event)) => {
                let (mut values, is_deletion) = match event.remove(after) {
                    TypedValue::Struct(values) => (values, false),
                    _ => (vec![TypedValue::Null; columns], true),
                };
                values.push(TypedValue::Struct(event));
                (values, is_deletion)
            }
            (_, TypedValue::Struct(values)) => (values, false),
            (_, value) => (vec![value], false),
        }
    }
}

impl RowPlan {
    pub(super) fn fixed(layout: TableLayout) -> RowPlan {
        let wanted = WantedColumns::fixed(layout);
        RowPlan { targets: wanted.0.fields.iter().map(ValueTarget::of).collect(), wanted }
    }

    /// Returns the plan for values of `root`. The columns for undeclared members of JSON objects
    /// are wanted only `with_undeclared`, which changes no target.
    pub(super) fn of(root: &TypedField, with_undeclared: bool) -> RowPlan {
        let mut plan = RowPlan::fixed(TableLayout::Schema);
        let mut planner = ColumnPlanner { last_id: plan.wanted.0.highest_field_id(), with_undeclared };
        match RootShape::of(root) {
            RootShape::Single => {
                plan.add_whole(&format!("decoded value{}", notation(root)), "value", planner.column(root))
            }
            RootShape::Fields => plan.add_fields(planner.fields(&root.parts)),
            RootShape::ChangeEvent { after, .. } => {
                let mut event = root.clone();
                plan.add_fields(planner.fields(&event.parts.remove(after).parts));
                plan.add_whole("change event", "debezium", planner.column(&event));
            }
        }
        plan
    }

    fn add_whole(&mut self, origin: &str, name: &str, (kind, target): (ColumnType, ValueTarget)) {
        self.wanted.0.fields.push(field_from(origin, target.id, name, kind));
        self.targets.push(target);
    }

    fn add_fields(&mut self, (fields, targets): (Vec<TableField>, Vec<ValueTarget>)) {
        for mut field in fields {
            let mut reserved = TableLayout::Schema.columns().iter().map(|it| it.name()).chain(METADATA_COLUMNS);
            if reserved.any(|name| name == field.name.to_lowercase()) {
                field.name.insert_str(0, "value_");
            }
            self.wanted.0.fields.push(field);
        }
        self.targets.extend(targets);
    }
}

impl ValueTarget {
    fn of(field: &TableField) -> ValueTarget {
        ValueTarget { id: field.id, parts: field.kind.children().into_iter().map(ValueTarget::of).collect() }
    }
}

/// Returns the end of a field's origin, which keeps JSON and plain texts in separate columns.
fn notation(typed: &TypedField) -> &'static str {
    match (typed.kind, typed.parts.last()) {
        (TypedKind::Json, _) => " as JSON",
        (TypedKind::List | TypedKind::Map, Some(item)) => notation(item),
        _ => "",
    }
}

struct ColumnPlanner {
    last_id: i32,
    with_undeclared: bool,
}

impl ColumnPlanner {
    fn fields(&mut self, parts: &[TypedField]) -> (Vec<TableField>, Vec<ValueTarget>) {
        let (mut fields, mut targets) = (Vec::new(), Vec::new());
        for part in parts {
            let (kind, target) = self.column(part);
            let origin = match part.kind {
                _ if part.is_undeclared => self.with_undeclared.then(|| "undeclared members".to_owned()),
                TypedKind::Null => None,
                _ => Some(format!("field {}{}", serde_json::Value::from(part.name.as_str()), notation(part))),
            };
            fields.extend(origin.map(|origin| field_from(&origin, target.id, &portable(&part.name), kind)));
            targets.push(target);
        }
        (fields, targets)
    }

    fn column(&mut self, typed: &TypedField) -> (ColumnType, ValueTarget) {
        self.last_id += 1;
        let mut target = ValueTarget { id: self.last_id, parts: Vec::new() };
        let mut part = |position: usize, name: &str| {
            let (kind, inner) = self.column(&typed.parts[position]);
            let field = TableField { required: name == "key", ..TableField::optional(inner.id, name, kind) };
            target.parts.push(inner);
            Box::new(field)
        };
        let kind = match typed.kind {
            TypedKind::Struct => {
                let (fields, parts) = self.fields(&typed.parts);
                target.parts = parts;
                ColumnType::Struct(fields)
            }
            TypedKind::List => ColumnType::List(part(0, "element")),
            TypedKind::Map => ColumnType::Map { key: part(0, "key"), value: part(1, "value") },
            TypedKind::Boolean => PrimitiveType::Boolean.into(),
            TypedKind::Int => PrimitiveType::Int.into(),
            TypedKind::Long => PrimitiveType::Long.into(),
            TypedKind::Float => PrimitiveType::Float.into(),
            TypedKind::Double => PrimitiveType::Double.into(),
            TypedKind::Decimal(precision, scale) => PrimitiveType::Decimal { precision, scale }.into(),
            TypedKind::Date => PrimitiveType::Date.into(),
            TypedKind::Time => PrimitiveType::Time.into(),
            TypedKind::LocalTimestamp => PrimitiveType::Timestamp.into(),
            TypedKind::Timestamp => PrimitiveType::Timestamptz.into(),
            TypedKind::Uuid => PrimitiveType::Uuid.into(),
            TypedKind::Null | TypedKind::Text | TypedKind::Json => PrimitiveType::String.into(),
            TypedKind::Bytes => PrimitiveType::Binary.into(),
        };
        (kind, target)
    }
}
