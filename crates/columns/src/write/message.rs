//! Maps Iceberg's types to Parquet's, as appendix A of Iceberg's specification says.

use std::sync::Arc;

use ailurus_iceberg::{ColumnType, PrimitiveType, TableField};
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::Result;
use parquet::schema::types::{PrimitiveTypeBuilder, Type, TypePtr};

/// Returns the Parquet schema for the columns of a table.
pub(super) fn message_type(fields: &[TableField]) -> Result<TypePtr> {
    Type::group_type_builder("table").with_fields(field_types(fields.iter().collect())?).build().map(Arc::new)
}

fn field_types(fields: Vec<&TableField>) -> Result<Vec<TypePtr>> {
    fields.into_iter().map(|field| field_type(field).map(Arc::new)).collect()
}

fn field_type(field: &TableField) -> Result<Type> {
    let repetition = if field.required { Repetition::REQUIRED } else { Repetition::OPTIONAL };
    let group = Type::group_type_builder(&field.name).with_id(Some(field.id)).with_repetition(repetition);
    let children = field_types(field.kind.children())?;
    let (logical, item_name) = match field.kind {
        ColumnType::Primitive(kind) => {
            return primitive_type(&field.name, kind)?.with_id(Some(field.id)).with_repetition(repetition).build();
        }
        ColumnType::Struct(_) => return group.with_fields(children).build(),
        ColumnType::List(_) => (LogicalType::List, "list"),
        ColumnType::Map { .. } => (LogicalType::Map, "key_value"),
    };
    let item = Type::group_type_builder(item_name).with_repetition(Repetition::REPEATED).with_fields(children);
    group.with_logical_type(Some(logical)).with_fields(vec![Arc::new(item.build()?)]).build()
}

fn primitive_type(name: &str, kind: PrimitiveType) -> Result<PrimitiveTypeBuilder<'_>> {
    let plain = |physical| Type::primitive_type_builder(name, physical);
    let annotated = |physical, logical| plain(physical).with_logical_type(Some(logical));
    Ok(match kind {
        PrimitiveType::Boolean => plain(Physical::BOOLEAN),
        PrimitiveType::Int => plain(Physical::INT32),
        PrimitiveType::Long => plain(Physical::INT64),
        PrimitiveType::Float => plain(Physical::FLOAT),
        PrimitiveType::Double => plain(Physical::DOUBLE),
        PrimitiveType::Date => annotated(Physical::INT32, LogicalType::Date),
        PrimitiveType::Time => annotated(Physical::INT64, LogicalType::time(false, TimeUnit::MICROS)),
        PrimitiveType::Timestamp => annotated(Physical::INT64, LogicalType::timestamp(false, TimeUnit::MICROS)),
        PrimitiveType::Timestamptz => annotated(Physical::INT64, LogicalType::timestamp(true, TimeUnit::MICROS)),
        PrimitiveType::String => annotated(Physical::BYTE_ARRAY, LogicalType::String),
        PrimitiveType::Uuid => annotated(Physical::FIXED_LEN_BYTE_ARRAY, LogicalType::Uuid).with_length(16),
        PrimitiveType::Fixed(length) => plain(Physical::FIXED_LEN_BYTE_ARRAY).with_length(length.try_into()?),
        PrimitiveType::Binary => plain(Physical::BYTE_ARRAY),
        PrimitiveType::Decimal { precision, scale } => {
            let number = match precision {
                ..=9 => plain(Physical::INT32),
                10..=18 => plain(Physical::INT64),
                _ => plain(Physical::FIXED_LEN_BYTE_ARRAY).with_length(PrimitiveType::decimal_bytes(precision) as i32),
            };
            let logical = LogicalType::decimal(scale.into(), precision.into());
            number.with_logical_type(Some(logical)).with_precision(precision.into()).with_scale(scale.into())
        }
    })
}
