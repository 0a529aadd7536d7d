//! Schemas and types, with their JSON form.

use std::fmt;

use serde_json::{Value, json};

use crate::error::{IcebergError, IcebergResult, invalid};
use crate::json::{JsonMembers, as_int, without_nulls};

/// The maximum number of digits of a decimal.
pub const DECIMAL_PRECISION_MAX: u8 = 38;

/// The columns of a table at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableSchema {
    /// The id among the schemas of the table.
    pub id: i32,
    /// The top-level columns.
    pub fields: Vec<TableField>,
    /// The fields that identify a row.
    pub identifier_field_ids: Vec<i32>,
}

/// A column, a field of a struct, the element of a list, or the key or value of a map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableField {
    /// The id by which readers find the field in files. A table never reuses an id.
    pub id: i32,
    /// The name, which is `element` in a list, and `key` or `value` in a map.
    pub name: String,
    /// Whether null is forbidden.
    pub required: bool,
    /// The type of the values.
    pub kind: ColumnType,
    /// The comment that engines show.
    pub doc: Option<String>,
}

/// The type of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// A single value.
    Primitive(PrimitiveType),
    /// Named fields.
    Struct(Vec<TableField>),
    /// Any number of elements.
    List(Box<TableField>),
    /// Pairs of a key and a value.
    Map {
        /// The key, which is always required.
        key: Box<TableField>,
        /// The value.
        value: Box<TableField>,
    },
}

/// A type without fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrimitiveType {
    /// True or false.
    Boolean,
    /// A signed integer of 32 bits.
    Int,
    /// A signed integer of 64 bits.
    Long,
    /// A floating-point number of 32 bits.
    Float,
    /// A floating-point number of 64 bits.
    Double,
    /// A fixed-point number.
    Decimal {
        /// The number of digits, from 1 to [`DECIMAL_PRECISION_MAX`].
        precision: u8,
        /// The number of digits after the point.
        scale: u8,
    },
    /// Days since 1970.
    Date,
    /// Microseconds since midnight.
    Time,
    /// Microseconds since 1970, without a time zone.
    Timestamp,
    /// Microseconds since 1970 in UTC.
    Timestamptz,
    /// Text in UTF-8.
    String,
    /// A UUID of 16 bytes.
    Uuid,
    /// The given number of bytes.
    Fixed(u32),
    /// Any number of bytes.
    Binary,
}

impl TableSchema {
    /// Returns a schema with id 0 and no identifier fields.
    pub fn new(fields: Vec<TableField>) -> TableSchema {
        TableSchema { fields, ..TableSchema::default() }
    }

    /// Returns the fields of all depths, level by level.
    pub fn all_fields(&self) -> Vec<&TableField> {
        let mut fields: Vec<&TableField> = self.fields.iter().collect();
        let mut next = 0;
        while let Some(&field) = fields.get(next) {
            fields.extend(field.kind.children());
            next += 1;
        }
        fields
    }

    /// Returns the field with `id`, at any depth.
    pub fn field_by_id(&self, id: i32) -> Option<&TableField> {
        self.all_fields().into_iter().find(|field| field.id == id)
    }

    /// Returns the field with a path such as `address.city`, which may lead through structs only.
    /// Case matters only between names that differ in nothing else.
    pub fn field_by_name(&self, path: &str) -> Option<&TableField> {
        find(&self.fields, path, str::to_owned).or_else(|| find(&self.fields, &path.to_lowercase(), str::to_lowercase))
    }

    /// Returns the highest field id, or 0 without fields.
    pub fn highest_field_id(&self) -> i32 {
        self.all_fields().iter().map(|field| field.id).max().unwrap_or(0)
    }

    /// Reads the JSON form, and refuses repeated field ids.
    pub fn from_json(json: &Value) -> IcebergResult<TableSchema> {
        let members = JsonMembers(json);
        let field_id = |id: &Value| as_int(id).ok_or_else(|| invalid("a field id must be an integer"));
        let schema = TableSchema {
            id: members.optional("schema-id", JsonMembers::int)?.unwrap_or(0),
            fields: members.list("fields", TableField::from_json)?,
            identifier_field_ids: members.list("identifier-field-ids", field_id)?,
        };
        schema.check_ids()?;
        Ok(schema)
    }

    /// Returns the JSON form.
    pub fn to_json(&self) -> Value {
        let mut json = struct_json(&self.fields);
        json["schema-id"] = self.id.into();
        if !self.identifier_field_ids.is_empty() {
            json["identifier-field-ids"] = json!(self.identifier_field_ids);
        }
        json
    }

    pub(crate) fn check_ids(&self) -> IcebergResult<()> {
        let mut ids = std::collections::BTreeSet::new();
        match self.all_fields().iter().find(|field| !ids.insert(field.id)) {
            Some(field) => Err(invalid(format!("two fields of a schema have the id {}", field.id))),
            None => Ok(()),
        }
    }
}

fn find<'a>(fields: &'a [TableField], path: &str, fold: fn(&str) -> String) -> Option<&'a TableField> {
    fields.iter().find_map(|field| match (path.strip_prefix(&fold(&field.name))?, &field.kind) {
        ("", _) => Some(field),
        (rest, ColumnType::Struct(inner)) => find(inner, rest.strip_prefix('.')?, fold),
        _ => None,
    })
}

fn struct_json(fields: &[TableField]) -> Value {
    json!({"type": "struct", "fields": Value::from_iter(fields.iter().map(TableField::to_json))})
}

impl TableField {
    /// Returns a field that may be null.
    pub fn optional(id: i32, name: &str, kind: ColumnType) -> TableField {
        TableField { id, name: name.to_owned(), required: false, kind, doc: None }
    }

    /// Returns a field that is never null.
    pub fn required(id: i32, name: &str, kind: ColumnType) -> TableField {
        TableField { required: true, ..TableField::optional(id, name, kind) }
    }

    fn from_json(json: &Value) -> IcebergResult<TableField> {
        let members = JsonMembers(json);
        Ok(TableField {
            id: members.int("id")?,
            name: members.text("name")?,
            required: members.boolean("required")?,
            kind: ColumnType::from_json(&json["type"])?,
            doc: members.optional("doc", JsonMembers::text)?,
        })
    }

    /// Reads the element of a list, or the key or value of a map.
    fn from_collection(json: &Value, name: &str) -> IcebergResult<Box<TableField>> {
        let id = JsonMembers(json).int(&format!("{name}-id"))?;
        let required = name == "key" || JsonMembers(json).boolean(&format!("{name}-required"))?;
        Ok(Box::new(TableField { required, ..TableField::optional(id, name, ColumnType::from_json(&json[name])?) }))
    }

    fn to_json(&self) -> Value {
        let TableField { id, name, required, kind, doc } = self;
        without_nulls(json!({"id": id, "name": name, "required": required, "type": kind.to_json(), "doc": doc}))
    }
}

impl ColumnType {
    /// Returns the type if it has no fields.
    pub fn as_primitive(&self) -> Option<PrimitiveType> {
        if let ColumnType::Primitive(primitive) = self { Some(*primitive) } else { None }
    }

    /// Returns the fields directly inside this type.
    pub fn children(&self) -> Vec<&TableField> {
        match self {
            ColumnType::Primitive(_) => Vec::new(),
            ColumnType::Struct(fields) => fields.iter().collect(),
            ColumnType::List(element) => vec![element],
            ColumnType::Map { key, value } => vec![key, value],
        }
    }

    fn from_json(json: &Value) -> IcebergResult<ColumnType> {
        let unsupported = |name: &str| IcebergError::Unsupported(format!("the type {name:?}"));
        if let Some(name) = json.as_str() {
            return PrimitiveType::parse(name).map(ColumnType::Primitive).ok_or_else(|| unsupported(name));
        }
        let part = |name| TableField::from_collection(json, name);
        match JsonMembers(json).text("type")?.as_str() {
            "struct" => Ok(ColumnType::Struct(JsonMembers(json).list("fields", TableField::from_json)?)),
            "list" => Ok(ColumnType::List(part("element")?)),
            "map" => Ok(ColumnType::Map { key: part("key")?, value: part("value")? }),
            other => Err(unsupported(other)),
        }
    }

    fn to_json(&self) -> Value {
        match self {
            ColumnType::Primitive(primitive) => primitive.to_string().into(),
            ColumnType::Struct(fields) => struct_json(fields),
            ColumnType::List(element) => json!({
                "type": "list",
                "element-id": element.id, "element": element.kind.to_json(), "element-required": element.required,
            }),
            ColumnType::Map { key, value } => json!({
                "type": "map",
                "key-id": key.id, "key": key.kind.to_json(),
                "value-id": value.id, "value": value.kind.to_json(), "value-required": value.required,
            }),
        }
    }
}

impl From<PrimitiveType> for ColumnType {
    fn from(primitive: PrimitiveType) -> ColumnType {
        ColumnType::Primitive(primitive)
    }
}

impl PrimitiveType {
    /// Returns whether a column of this type may change to the different type `wider`.
    pub fn promotes_to(self, wider: PrimitiveType) -> bool {
        match (self, wider) {
            (Self::Int, Self::Long) | (Self::Float, Self::Double) => true,
            (Self::Decimal { precision, scale }, Self::Decimal { precision: new_precision, scale: new_scale }) => {
                precision < new_precision && scale == new_scale
            }
            _ => false,
        }
    }

    /// Returns the least number of bytes that hold every decimal of `precision` digits.
    pub fn decimal_bytes(precision: u8) -> usize {
        let bits = 10u128.pow(precision.min(DECIMAL_PRECISION_MAX).into()).ilog2() + 2;
        bits.div_ceil(8) as usize
    }

    fn parse(name: &str) -> Option<PrimitiveType> {
        if let Some(length) = name.strip_prefix("fixed[") {
            return length.strip_suffix(']')?.trim().parse().ok().map(Self::Fixed);
        }
        if let Some(arguments) = name.strip_prefix("decimal(") {
            let (precision, scale) = arguments.strip_suffix(')')?.split_once(',')?;
            let (precision, scale) = (precision.trim().parse().ok()?, scale.trim().parse().ok()?);
            return (1..=DECIMAL_PRECISION_MAX).contains(&precision).then_some(Self::Decimal { precision, scale });
        }
        PLAIN_TYPES.iter().find(|(_, known)| *known == name).map(|(primitive, _)| *primitive)
    }
}

/// The names of the types without parameters.
const PLAIN_TYPES: [(PrimitiveType, &str); 12] = [
    (PrimitiveType::Boolean, "boolean"),
    (PrimitiveType::Int, "int"),
    (PrimitiveType::Long, "long"),
    (PrimitiveType::Float, "float"),
    (PrimitiveType::Double, "double"),
    (PrimitiveType::Date, "date"),
    (PrimitiveType::Time, "time"),
    (PrimitiveType::Timestamp, "timestamp"),
    (PrimitiveType::Timestamptz, "timestamptz"),
    (PrimitiveType::String, "string"),
    (PrimitiveType::Uuid, "uuid"),
    (PrimitiveType::Binary, "binary"),
];

impl fmt::Display for PrimitiveType {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal { precision, scale } => write!(out, "decimal({precision}, {scale})"),
            Self::Fixed(length) => write!(out, "fixed[{length}]"),
            plain => out.write_str(PLAIN_TYPES.iter().find(|(it, _)| it == plain).expect("each type has a name").1),
        }
    }
}
