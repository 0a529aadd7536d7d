//! Avro's names. A full name is a simple name, after its namespace and a dot if it has one.

use super::types::PRIMITIVES;
use crate::error::{Checked, excerpt, refuse};
use crate::limits::NAME_BYTES_MAX;

/// Returns the namespace, which may be empty, and the simple name.
pub(super) fn split(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

/// Returns the full name that `name` means inside `namespace`.
pub(super) fn qualified(name: &str, namespace: &str) -> Checked<String> {
    let (namespace, simple) = name.rsplit_once('.').unwrap_or((namespace, name));
    if namespace.len() + simple.len() >= NAME_BYTES_MAX {
        refuse!("the full name of `{}` exceeds the limit of {NAME_BYTES_MAX} bytes", excerpt(simple));
    }
    Ok(if namespace.is_empty() { simple.to_owned() } else { format!("{namespace}.{simple}") })
}

/// Returns the shortest name that means `full_name` inside `namespace`.
pub(super) fn relative(full_name: &str, namespace: &str) -> String {
    let (own_namespace, simple) = split(full_name);
    if own_namespace == namespace && PRIMITIVES.iter().all(|(primitive, _)| *primitive != simple) {
        simple.to_owned()
    } else if own_namespace.is_empty() && !namespace.is_empty() {
        format!(".{simple}")
    } else {
        full_name.to_owned()
    }
}

/// Checks the simple name of a type, a field or a symbol. As in Java, all alphabets are allowed.
/// Namespaces are not checked, because connectors derive them from host names with hyphens.
pub(super) fn check_simple(name: &str) -> Checked<()> {
    let starts_well = name.starts_with(|first: char| first.is_alphabetic() || first == '_');
    if !starts_well || !name.chars().all(|letter| letter.is_alphanumeric() || letter == '_') {
        refuse!("`{}` is not a name: it must be a letter or `_`, followed by letters, digits or `_`", excerpt(name));
    }
    if name.len() > NAME_BYTES_MAX {
        refuse!("the name `{}` exceeds the limit of {NAME_BYTES_MAX} bytes", excerpt(name));
    }
    Ok(())
}
