//! Writes out the types that a schema takes from its references, as a generated class has them.

use std::collections::BTreeMap;

use super::names::{qualified, relative, split};
use super::types::PRIMITIVES;
use crate::error::{Checked, refuse};
use crate::limits::DEPTH_MAX;
use crate::text::JsonTree;

/// Returns `root` with each named type defined where it is first used. All trees are canonical.
pub(super) fn resolved(root: &JsonTree, references: &[JsonTree]) -> Checked<JsonTree> {
    let mut resolution = TypeResolution { definitions: BTreeMap::new() };
    references.iter().chain([root]).try_for_each(|schema| resolution.collect(schema, ""))?;
    resolution.write(root, ["", ""], 0)
}

/// Returns the part of a canonical definition that decides whether it repeats another one. As in
/// Java, documentation and aliases do not count. Nested definitions are replaced by their names.
pub(super) fn essence(definition: &JsonTree, namespace: &str) -> Checked<JsonTree> {
    let counts = |key: &str| !matches!(key, "doc" | "aliases" | "namespace");
    let mut members = Vec::new();
    for (key, value) in definition.members().iter().filter(|(key, _)| counts(key)) {
        members.push(match (key.as_str(), value) {
            ("fields", JsonTree::Array(fields)) => {
                let fields = fields.iter().map(|field| essence(field, namespace));
                (key.clone(), JsonTree::Array(fields.collect::<Checked<_>>()?))
            }
            ("type" | "items" | "values", inner) => (key.clone(), by_name(inner, namespace)?),
            _ => (key.clone(), value.clone()),
        });
    }
    Ok(JsonTree::Object(members).sorted())
}

fn by_name(schema: &JsonTree, namespace: &str) -> Checked<JsonTree> {
    match (schema, defined_name(schema, namespace)?) {
        (_, Some(full_name)) => Ok(JsonTree::Text(full_name)),
        (JsonTree::Text(name), _) => qualified(name, namespace).map(JsonTree::Text),
        (JsonTree::Array(branches), _) => {
            branches.iter().map(|branch| by_name(branch, namespace)).collect::<Checked<_>>().map(JsonTree::Array)
        }
        _ => essence(schema, namespace),
    }
}

/// Returns the full name that a canonical type defines inside `namespace`, if it defines one.
fn defined_name(schema: &JsonTree, namespace: &str) -> Checked<Option<String>> {
    let namespace = schema.get("namespace").and_then(JsonTree::as_str).unwrap_or(namespace);
    schema.get("name").and_then(JsonTree::as_str).map(|name| qualified(name, namespace)).transpose()
}

struct TypeResolution<'a> {
    /// The definitions by their full name. One that has been written is `None`.
    definitions: BTreeMap<String, Option<&'a JsonTree>>,
}

impl<'a> TypeResolution<'a> {
    fn collect(&mut self, schema: &'a JsonTree, outer: &str) -> Checked<()> {
        let name = defined_name(schema, outer)?;
        let namespace = name.as_deref().map_or(outer, |name| split(name).0);
        let inner: Vec<&JsonTree> = match (schema, schema.get("fields")) {
            (JsonTree::Array(branches), _) => branches.iter().collect(),
            (_, Some(JsonTree::Array(fields))) => fields.iter().filter_map(|field| field.get("type")).collect(),
            _ => schema.get("items").or(schema.get("values")).into_iter().collect(),
        };
        inner.into_iter().try_for_each(|inner| self.collect(inner, namespace))?;
        self.definitions.extend(name.map(|name| (name, Some(schema))));
        Ok(())
    }

    /// Returns `schema`, which was read inside the namespace `from`, as it is written inside `to`.
    fn write(&mut self, schema: &JsonTree, [from, to]: [&str; 2], depth: usize) -> Checked<JsonTree> {
        if depth > DEPTH_MAX {
            refuse!("with its references written out, the schema exceeds the limit of {DEPTH_MAX} levels of nesting");
        }
        let full_name = match schema {
            JsonTree::Text(name) if PRIMITIVES.iter().any(|(primitive, _)| primitive == name) => {
                return Ok(schema.clone());
            }
            // A simple name can also mean a type without a namespace.
            JsonTree::Text(name) => {
                Some(qualified(name, from)?).filter(|it| self.definitions.contains_key(it)).or(Some(name.clone()))
            }
            JsonTree::Array(branches) => {
                let branches = branches.iter().map(|branch| self.write(branch, [from, to], depth + 1));
                return branches.collect::<Checked<_>>().map(JsonTree::Array);
            }
            _ => defined_name(schema, from)?,
        };
        let Some(full_name) = full_name else { return self.content(schema, [from, to], depth).map(JsonTree::Object) };
        let Some(definition) = self.definitions.get_mut(&full_name).and_then(Option::take) else {
            return Ok(JsonTree::Text(relative(&full_name, to)));
        };
        let namespace = split(&full_name).0;
        let mut members = self.content(definition, [namespace, namespace], depth)?;
        members.retain(|(key, _)| key != "namespace");
        if namespace != to {
            // It follows `type` and `name`.
            members.insert(2, ("namespace".to_owned(), namespace.into()));
        }
        Ok(JsonTree::Object(members))
    }

    /// Returns the attributes of a type or a field, with the types in them written.
    fn content(&mut self, json: &JsonTree, namespaces: [&str; 2], depth: usize) -> Checked<Vec<(String, JsonTree)>> {
        let mut members = Vec::new();
        for (key, value) in json.members() {
            let value = match (key.as_str(), value) {
                ("items" | "values", inner) => self.write(inner, namespaces, depth + 1)?,
                ("fields", JsonTree::Array(fields)) => {
                    let fields = fields.iter().map(|field| self.field(field, namespaces, depth + 3));
                    JsonTree::Array(fields.collect::<Checked<_>>()?)
                }
                _ => value.clone(),
            };
            members.push((key.clone(), value));
        }
        Ok(members)
    }

    fn field(&mut self, field: &JsonTree, namespaces: [&str; 2], depth: usize) -> Checked<JsonTree> {
        let member = |(key, value): &(String, JsonTree)| match key.as_str() {
            "type" => self.write(value, namespaces, depth).map(|written| (key.clone(), written)),
            _ => Ok((key.clone(), value.clone())),
        };
        field.members().iter().map(member).collect::<Checked<_>>().map(JsonTree::Object)
    }
}
