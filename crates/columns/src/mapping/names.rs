//! The names and the origins of columns.

use std::collections::BTreeMap;

use ailurus_iceberg::{ColumnType, TableField};

/// The start of each comment that is an origin.
const ORIGIN_PREFIX: &str = "Kafka: ";

/// The length of a name before its suffixes. Some catalogs allow only 255 characters.
const NAME_CHARS_MAX: usize = 200;

/// Returns an optional field whose values come from `origin`.
pub(super) fn field_from(origin: &str, id: i32, name: &str, kind: ColumnType) -> TableField {
    TableField { doc: Some(format!("{ORIGIN_PREFIX}{origin}")), ..TableField::optional(id, name, kind) }
}

/// Returns the origin of a field, unless another engine has added it or has replaced its comment.
pub(super) fn origin(field: &TableField) -> Option<&str> {
    field.doc.as_deref()?.strip_prefix(ORIGIN_PREFIX)
}

/// Returns `name` with only letters, digits and underscores. Engines take a dot for a path, and
/// differ in how they quote other characters. ClickHouse cannot open a table in which a struct has
/// a field called `null`.
pub(super) fn portable(name: &str) -> String {
    let replaced = name.chars().take(NAME_CHARS_MAX).map(|it| if it.is_alphanumeric() { it } else { '_' });
    replaced.chain(matches!(name, "" | "null").then_some('_')).collect()
}

/// The names in one struct in lower case, each with the last number that was appended to it.
pub(super) struct TakenNames(BTreeMap<String, usize>);

impl TakenNames {
    pub(super) fn new(fields: &[TableField], reserved: &[&str]) -> Self {
        let names = fields.iter().map(|field| field.name.as_str()).chain(reserved.iter().copied());
        Self(names.map(|name| (name.to_lowercase(), 1)).collect())
    }

    /// Takes `stem`, or else the first free one of `stem_2`, `stem_3` and so on.
    pub(super) fn take(&mut self, stem: &str) -> String {
        let mut name = stem.to_owned();
        while self.0.contains_key(&name.to_lowercase()) {
            let number = self.0.entry(stem.to_lowercase()).or_default();
            *number += 1;
            name = format!("{stem}_{number}");
        }
        self.0.insert(name.to_lowercase(), 1);
        name
    }
}

/// Returns the suffix of a column whose field has changed to the type `kind`.
pub(super) fn type_suffix(kind: &ColumnType) -> String {
    match kind {
        ColumnType::Primitive(primitive) => {
            primitive.to_string().chars().take_while(char::is_ascii_alphabetic).collect()
        }
        ColumnType::Struct(_) => "struct".to_owned(),
        ColumnType::List(_) => "list".to_owned(),
        ColumnType::Map { .. } => "map".to_owned(),
    }
}
