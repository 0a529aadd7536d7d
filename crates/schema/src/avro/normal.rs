//! The normal form of a canonical text: its properties and aliases are sorted.

use crate::text::JsonTree;

/// The attributes that have a fixed position, in their order. Types and fields each use a part.
const TYPE_ORDER: [&str; 9] = ["type", "name", "namespace", "doc", "fields", "symbols", "size", "items", "values"];
const FIELD_ORDER: [&str; 5] = ["name", "type", "doc", "default", "order"];

/// Returns the normal form of a type in canonical form.
pub(super) fn normalized(mut schema: JsonTree) -> JsonTree {
    normalize_type(&mut schema);
    schema
}

fn normalize_type(schema: &mut JsonTree) {
    let is_enum = schema.get("symbols").is_some();
    match schema {
        JsonTree::Array(branches) => branches.iter_mut().for_each(normalize_type),
        JsonTree::Object(members) => {
            // The aliases of a type follow its properties, and an enum's default precedes them.
            sort_attributes(members, |key| match key {
                "aliases" => usize::MAX,
                "default" if is_enum => TYPE_ORDER.len(),
                _ => rank(&TYPE_ORDER, key),
            });
            for (key, value) in members {
                match (key.as_str(), value) {
                    ("fields", JsonTree::Array(fields)) => fields.iter_mut().for_each(normalize_field),
                    ("items" | "values", inner) => normalize_type(inner),
                    (key, value) => normalize_attribute(key, value),
                }
            }
        }
        _ => {}
    }
}

fn normalize_field(field: &mut JsonTree) {
    let JsonTree::Object(members) = field else { return };
    sort_attributes(members, |key| if key == "aliases" { FIELD_ORDER.len() } else { rank(&FIELD_ORDER, key) });
    for (key, value) in members {
        if key == "type" { normalize_type(value) } else { normalize_attribute(key, value) }
    }
}

fn normalize_attribute(key: &str, value: &mut JsonTree) {
    match value {
        JsonTree::Array(aliases) if key == "aliases" => {
            aliases.sort_by(|left, right| left.as_str().cmp(&right.as_str()))
        }
        other => other.sort(),
    }
}

/// Returns the position of `key` in `order`. All other keys share one position after these.
fn rank(order: &[&str], key: &str) -> usize {
    order.iter().position(|known| *known == key).unwrap_or(order.len() + 1)
}

fn sort_attributes(members: &mut [(String, JsonTree)], rank: impl Fn(&str) -> usize) {
    members.sort_by(|left, right| (rank(&left.0), &left.0).cmp(&(rank(&right.0), &right.0)));
}
