//! Matches the fields of a table with those of a file, by their ids.
//!
//! A file that leaves any doubt is refused. Reading null instead would lose values in a merge.

use std::collections::BTreeMap;
use std::ops::Range;

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField};
use parquet::basic::{ConvertedType, LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::schema::types::Type;

use crate::error::{ColumnsError, ColumnsResult};

/// The plan for reading some top-level fields of one file.
pub(super) struct FileProjection {
    /// The wanted fields, with `None` for those that the file lacks.
    pub(super) fields: Vec<Option<ProjectedField>>,
    /// The index in the file of each leaf that is read.
    pub(super) columns: Vec<usize>,
}

/// A wanted field that the file has.
pub(super) struct ProjectedField {
    pub(super) content: ProjectedContent,
    /// The field's part of [`FileProjection::columns`], which is never empty.
    pub(super) leaves: Range<usize>,
    /// The definition level at which the field is not null.
    pub(super) definition: i16,
    /// The number of collections around the field.
    pub(super) repetition: i16,
}

pub(super) enum ProjectedContent {
    Primitive(PrimitiveType),
    Struct(Vec<Option<ProjectedField>>),
    /// A struct with this many fields, of which the file has none. The leaf of a dropped field
    /// shows whether the struct is null.
    StructOfNulls(usize),
    List(Box<ProjectedField>),
    Map(Box<[ProjectedField; 2]>),
}

/// A node of the file's schema.
#[derive(Clone, Copy)]
struct ParquetNode<'a> {
    stored: &'a Type,
    first_column: usize,
    definition: i16,
    repetition: i16,
}

impl FileProjection {
    pub(super) fn new(stored: &Type, fields: &[TableField]) -> ColumnsResult<FileProjection> {
        let mut columns = Vec::new();
        let root = ParquetNode { stored, first_column: 0, definition: 0, repetition: 0 };
        Ok(FileProjection { fields: root.project_struct(fields, &mut columns)?, columns })
    }
}

impl<'a> ParquetNode<'a> {
    fn project_struct(
        self,
        fields: &[TableField],
        columns: &mut Vec<usize>,
    ) -> ColumnsResult<Vec<Option<ProjectedField>>> {
        let mut by_id = BTreeMap::new();
        for child in self.children() {
            let info = child.stored.get_basic_info();
            if !info.has_id() || by_id.insert(info.id(), child).is_some() {
                return Err(mismatch(info.name(), "has no field id of its own"));
            }
        }
        let project = |field: &TableField| match by_id.get(&field.id) {
            Some(child) => child.project(field, columns).map(Some),
            None if field.required => Err(mismatch(&field.name, "is missing")),
            None => Ok(None),
        };
        fields.iter().map(project).collect()
    }

    fn project(self, field: &TableField, columns: &mut Vec<usize>) -> ColumnsResult<ProjectedField> {
        let (first_leaf, other_type) = (columns.len(), || mismatch(&field.name, "has another type than in the table"));
        if self.is_repeated() || column_count(self.stored) == 0 {
            return Err(other_type());
        }
        let content = match (&field.kind, self.item_fields().as_slice()) {
            (ColumnType::Primitive(kind), []) if is_readable_as(self.stored, *kind) => {
                ProjectedContent::Primitive(*kind)
            }
            (ColumnType::Struct(fields), []) if self.stored.is_group() => match self.project_struct(fields, columns)? {
                fields if fields.iter().all(Option::is_none) => ProjectedContent::StructOfNulls(fields.len()),
                fields => ProjectedContent::Struct(fields),
            },
            (ColumnType::List(element), [stored]) => {
                ProjectedContent::List(Box::new(stored.project(element, columns)?))
            }
            (ColumnType::Map { key, value }, [stored_key, stored_value]) => ProjectedContent::Map(Box::new([
                stored_key.project(key, columns)?,
                stored_value.project(value, columns)?,
            ])),
            _ => return Err(other_type()),
        };
        if columns.len() == first_leaf {
            columns.push(self.first_column);
        }
        let ParquetNode { definition, repetition, .. } = self;
        Ok(ProjectedField { content, leaves: first_leaf..columns.len(), definition, repetition })
    }

    /// Returns the element of a list, the key and the value of a map, and otherwise nothing.
    fn item_fields(self) -> Vec<ParquetNode<'a>> {
        match self.children().as_slice() {
            [item] if item.is_repeated() => item.children(),
            _ => Vec::new(),
        }
    }

    fn children(self) -> Vec<ParquetNode<'a>> {
        let Type::GroupType { fields, .. } = self.stored else { return Vec::new() };
        let (mut children, mut first_column) = (Vec::new(), self.first_column);
        for stored in fields {
            let occurrence = stored.get_basic_info().repetition();
            let definition = self.definition + i16::from(occurrence != Repetition::REQUIRED);
            let repetition = self.repetition + i16::from(occurrence == Repetition::REPEATED);
            children.push(ParquetNode { stored, first_column, definition, repetition });
            first_column += column_count(stored);
        }
        children
    }

    fn is_repeated(self) -> bool {
        self.stored.get_basic_info().repetition() == Repetition::REPEATED
    }
}

fn column_count(stored: &Type) -> usize {
    match stored {
        Type::PrimitiveType { .. } => 1,
        Type::GroupType { fields, .. } => fields.iter().map(|field| column_count(field)).sum(),
    }
}

/// Returns whether the stored values keep their meaning as values of `kind`.
fn is_readable_as(stored: &Type, kind: PrimitiveType) -> bool {
    use ConvertedType::{DECIMAL, TIME_MILLIS, TIMESTAMP_MILLIS, UINT_32, UINT_64};
    use PrimitiveType as Kind;
    let Type::PrimitiveType { basic_info, physical_type, type_length, scale: stored_scale, .. } = stored else {
        return false;
    };
    let needs_conversion = match basic_info.logical_type_ref() {
        Some(LogicalType::Time(time) | LogicalType::Timestamp(time)) => time.unit != TimeUnit::MICROS,
        _ => matches!(basic_info.converted_type(), DECIMAL | TIME_MILLIS | TIMESTAMP_MILLIS | UINT_32 | UINT_64),
    };
    match (kind, physical_type) {
        (Kind::Decimal { scale, .. }, _) => basic_info.converted_type() == DECIMAL && *stored_scale == i32::from(scale),
        _ if needs_conversion => false,
        (Kind::Uuid, Physical::FIXED_LEN_BYTE_ARRAY) => *type_length == 16,
        (Kind::Fixed(length), Physical::FIXED_LEN_BYTE_ARRAY) => type_length.cast_unsigned() == length,
        (Kind::Boolean, Physical::BOOLEAN)
        | (Kind::Int | Kind::Date | Kind::Long, Physical::INT32)
        | (Kind::Long | Kind::Time | Kind::Timestamp | Kind::Timestamptz, Physical::INT64)
        | (Kind::Float | Kind::Double, Physical::FLOAT)
        | (Kind::Double, Physical::DOUBLE)
        | (Kind::String | Kind::Binary, Physical::BYTE_ARRAY) => true,
        _ => false,
    }
}

fn mismatch(name: &str, complaint: &str) -> ColumnsError {
    ColumnsError::Schema(format!("in the Parquet file, the column {name:?} {complaint}"))
}
