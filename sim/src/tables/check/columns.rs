//! The checks of a table's schemas.

use std::collections::BTreeSet;

use ailurus_iceberg::{PrimitiveType, TableField};

use crate::tables::engine::FOREIGN;
use crate::tables::history::TableHistory;

pub(super) fn reused_id(table: &TableHistory, index: usize) -> Option<String> {
    let (before, after) = (&table.versions[..index].last()?.metadata, &table.versions[index].metadata);
    let known = before.schema().all_fields();
    let is_known = |field: &TableField| known.iter().any(|it| it.id == field.id && it.name == field.name);
    let reused = after.schema().all_fields().into_iter().find(|it| it.id <= before.last_column_id && !is_known(it));
    reused.map(|field| format!("{} has the id {}", field.name, field.id))
}

pub(super) fn other_mapping(table: &TableHistory, index: usize) -> Option<String> {
    let metadata = &table.versions[index].metadata;
    match metadata.properties.get("ailurus.mapping").map(String::as_str) {
        Some("1") => {
            metadata.schema().fields.iter().find(|field| !is_as_in_version_1(field)).map(|it| format!("{it:?}"))
        }
        version => Some(format!("the version is {version:?}")),
    }
}

fn is_as_in_version_1(field: &TableField) -> bool {
    use PrimitiveType as Type;
    matches!(
        (field.name.to_lowercase().as_str(), field.kind.as_primitive()),
        ("partition" | "id", Some(Type::Int))
            | ("offset" | "id" | "score" | "extra" | FOREIGN, Some(Type::Long))
            | ("timestamp", Some(Type::Timestamptz))
            | ("key" | "value", Some(Type::Binary))
            | ("tombstone", Some(Type::Boolean))
            | ("reason" | "region" | "note", Some(Type::String))
            | ("headers" | "address", None)
    )
}

pub(super) fn repeated_name(table: &TableHistory, index: usize) -> Option<String> {
    let (fields, mut seen) = (&table.versions[index].metadata.schema().fields, BTreeSet::new());
    fields.iter().find(|field| !seen.insert(field.name.to_lowercase())).map(|field| field.name.clone())
}
