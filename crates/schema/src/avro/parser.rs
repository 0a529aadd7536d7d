//! Reads the JSON of Avro schemas into a table of types, and builds their canonical form.
//!
//! The canonical form has its attributes in the order of Java's `Schema.toString`. A name may be
//! used before its definition, and a definition may be repeated. An invalid default is accepted,
//! because registries hold many, but it does not count in a comparison.

use std::collections::{BTreeMap, BTreeSet};

use super::defaults::check_defaults;
use super::logical::logical_type;
use super::names::{check_simple, qualified, relative, split};
use super::resolution::essence;
use super::types::{AvroEnum, AvroField, AvroKind, AvroRecord, AvroType, AvroTypes, PRIMITIVES};
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::logical::connect::ZONED_TIMESTAMP;
use crate::text::JsonTree;

/// The keys of a type that are never custom properties.
const TYPE_KEYS: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"];

/// The keys of a field that are never custom properties.
const FIELD_KEYS: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

/// The members of an object in canonical form.
type AvroAttributes = Vec<(String, JsonTree)>;

/// The types of the schemas that have been read so far.
pub(super) struct AvroParser {
    types: Vec<AvroType>,
    /// The positions of the named types by their full name.
    named: BTreeMap<String, usize>,
    /// The types that are used but not defined yet. Their entries have only a name.
    undefined: BTreeSet<usize>,
    /// The essence of each type whose definition is complete.
    essences: BTreeMap<usize, JsonTree>,
    /// The types whose definitions the current text has completed.
    current: BTreeSet<usize>,
    names: InputBudget,
}

impl AvroParser {
    pub(super) fn new() -> Self {
        let types = PRIMITIVES.into_iter().map(|(name, kind)| AvroType::new(name, kind)).collect();
        let (named, undefined, names) = (BTreeMap::new(), BTreeSet::new(), InputBudget::of_names());
        Self { types, named, undefined, essences: BTreeMap::new(), current: BTreeSet::new(), names }
    }

    /// Reads one schema, and returns the position of its type and its canonical form.
    pub(super) fn schema(&mut self, json: &JsonTree) -> Checked<(usize, JsonTree)> {
        let result = self.any_type(json, "")?;
        if let Some(id) = self.undefined.first() {
            refuse!("the type `{}` is not defined in the schema or in a reference", excerpt(&self.types[*id].name));
        }
        self.current.clear();
        Ok(result)
    }

    pub(super) fn finish(mut self, root: usize) -> AvroTypes {
        check_defaults(&mut self.types);
        AvroTypes { has_logical: self.types.iter().any(|it| it.logical.is_some()), all: self.types, root }
    }

    fn any_type(&mut self, json: &JsonTree, namespace: &str) -> Checked<(usize, JsonTree)> {
        match json {
            JsonTree::Text(name) => self.by_name(name, namespace),
            JsonTree::Array(branches) => self.union(branches, namespace),
            JsonTree::Object(_) => match text_of(json, "type")? {
                kind @ ("record" | "error" | "enum" | "fixed") => self.definition(json, kind, namespace),
                "array" => self.collection(json, ["array", "items"], AvroKind::Array, namespace),
                "map" => self.collection(json, ["map", "values"], AvroKind::Map, namespace),
                name => self.annotated(json, name, namespace),
            },
            other => refuse!("a type must be a name, an object or an array, but is {}", other.describe()),
        }
    }

    fn by_name(&mut self, name: &str, namespace: &str) -> Checked<(usize, JsonTree)> {
        if let Some(id) = self.types[..PRIMITIVES.len()].iter().position(|primitive| primitive.name == name) {
            return Ok((id, name.into()));
        }
        let mut full_name = qualified(name, namespace)?;
        // A simple name can also mean a known type without a namespace.
        if !self.named.contains_key(&full_name) && self.named.contains_key(name) {
            full_name = name.to_owned();
        }
        let mut written = relative(&full_name, namespace);
        let is_unambiguous = !self.named.contains_key(&qualified(&full_name, namespace)?);
        if written.starts_with('.') && self.named.contains_key(&full_name) && is_unambiguous {
            written = full_name.clone();
        }
        Ok((self.position_of(&full_name)?, JsonTree::Text(written)))
    }

    /// Reads an object that only names a type. A primitive type keeps its properties.
    fn annotated(&mut self, json: &JsonTree, name: &str, namespace: &str) -> Checked<(usize, JsonTree)> {
        let (id, written) = self.by_name(name, namespace)?;
        if id >= PRIMITIVES.len() || properties(json, &TYPE_KEYS).next().is_none() {
            return Ok((id, written));
        }
        let attributes = [("type".to_owned(), written)].into_iter().chain(properties(json, &TYPE_KEYS));
        let (name, kind) = PRIMITIVES.into_iter().nth(id).expect("the type is primitive");
        let is_zoned_timestamp = json.get("connect.name").and_then(JsonTree::as_str) == Some(ZONED_TIMESTAMP);
        let id = match logical_type(json, &kind) {
            None if !is_zoned_timestamp => id,
            logical => self.add(AvroType { logical, is_zoned_timestamp, ..AvroType::new(name, kind) }),
        };
        Ok((id, JsonTree::Object(attributes.collect())))
    }

    fn union(&mut self, branches: &[JsonTree], namespace: &str) -> Checked<(usize, JsonTree)> {
        let (mut ids, mut written, mut tags) = (Vec::new(), Vec::new(), BTreeSet::new());
        for branch in branches {
            if matches!(branch, JsonTree::Array(_)) {
                refuse!("a union is a branch of another union");
            }
            let (id, canonical) = self.any_type(branch, namespace)?;
            if !tags.insert(self.types[id].name.clone()) {
                refuse!("a union has the branch `{}` twice", excerpt(&self.types[id].name));
            }
            ids.push(id);
            written.push(canonical);
        }
        Ok((self.add(AvroType::new("union", AvroKind::Union(ids))), JsonTree::Array(written)))
    }

    fn collection(
        &mut self,
        json: &JsonTree,
        [name, key]: [&str; 2],
        kind: fn(usize) -> AvroKind,
        namespace: &str,
    ) -> Checked<(usize, JsonTree)> {
        let (inner, canonical) = self.any_type(required(json, key)?, namespace)?;
        let mut attributes = vec![attribute("type", name), attribute(key, canonical)];
        attributes.extend(properties(json, &TYPE_KEYS));
        Ok((self.add(AvroType::new(name, kind(inner))), JsonTree::Object(attributes)))
    }

    /// Reads the definition of a record, an enum or a fixed type.
    fn definition(&mut self, json: &JsonTree, kind: &str, outer: &str) -> Checked<(usize, JsonTree)> {
        let given_namespace = json.get("namespace").and_then(JsonTree::as_str);
        let full_name = qualified(text_of(json, "name")?, given_namespace.unwrap_or(outer))?;
        let (namespace, simple) = split(&full_name);
        let (id, repeated) = self.declare(&full_name)?;
        let mut attributes = vec![attribute("type", kind), attribute("name", simple)];
        attributes.extend((namespace != outer).then(|| attribute("namespace", namespace)));
        attributes.extend(documentation(json));
        let content = match kind {
            "enum" => enumeration(json, &mut attributes),
            "fixed" => fixed(json, &mut attributes),
            _ => self.record(json, namespace, &mut attributes),
        };
        self.types[id].kind = content.map_err(|fault| fault.inside(simple))?;
        attributes.extend(properties(json, &TYPE_KEYS).filter(|(key, _)| kind != "enum" || key != "default"));
        attributes.extend(self.aliases(json, id, namespace)?);
        self.types[id].logical = logical_type(json, &self.types[id].kind);
        let canonical = JsonTree::Object(attributes);
        let essence = essence(&canonical, namespace)?;
        if repeated.is_some_and(|earlier| earlier != essence) {
            refuse!("the type `{}` is defined twice, in different ways", excerpt(&full_name));
        }
        self.essences.insert(id, essence);
        // Most libraries refuse a text that has a definition twice.
        Ok((id, if self.current.insert(id) { canonical } else { JsonTree::Text(relative(&full_name, outer)) }))
    }

    /// Stores the aliases of the type `id`, and returns their attribute.
    fn aliases(&mut self, json: &JsonTree, id: usize, namespace: &str) -> Checked<Option<(String, JsonTree)>> {
        let mut written = Vec::new();
        self.types[id].aliases.clear();
        for alias in aliases_of(json)? {
            let alias = qualified(&alias, namespace)?;
            self.names.spend(alias.len())?;
            let name = relative(&alias, namespace);
            written.extend(self.types[id].aliases.insert(alias).then_some(name));
        }
        Ok(list_attribute("aliases", &written))
    }

    fn record(&mut self, json: &JsonTree, namespace: &str, attributes: &mut AvroAttributes) -> Checked<AvroKind> {
        let (mut record, mut written) = (AvroRecord { fields: Vec::new(), positions: BTreeMap::new() }, Vec::new());
        for field in array_of(json, "fields")? {
            let name = text_of(field, "name").map_err(|fault| fault.at_index(written.len()).inside("fields"))?;
            check_simple(name)?;
            if record.positions.insert(name.to_owned(), written.len()).is_some() {
                refuse!("the field `{}` is declared twice", excerpt(name));
            }
            let (field, canonical) = self.field(field, name, namespace).map_err(|fault| fault.inside(name))?;
            record.fields.push(field);
            written.push(canonical);
        }
        attributes.push(attribute("fields", JsonTree::Array(written)));
        Ok(AvroKind::Record(record))
    }

    fn field(&mut self, json: &JsonTree, name: &str, namespace: &str) -> Checked<(AvroField, JsonTree)> {
        let (type_id, canonical) = self.any_type(required(json, "type")?, namespace)?;
        let (default, aliases) = (json.get("default").cloned(), aliases_of(json)?);
        let mut attributes = vec![attribute("name", name), attribute("type", canonical)];
        attributes.extend(documentation(json));
        attributes.extend(default.clone().map(|default| attribute("default", default)));
        attributes.extend(sort_order(json)?);
        attributes.extend(list_attribute("aliases", &aliases));
        attributes.extend(properties(json, &FIELD_KEYS));
        let field = AvroField { name: name.to_owned(), aliases, type_id, default, has_valid_default: false };
        Ok((field, JsonTree::Object(attributes)))
    }

    /// Starts the definition of `full_name`, and returns its position. If the type has been
    /// defined before, it also returns the essence of that definition.
    fn declare(&mut self, full_name: &str) -> Checked<(usize, Option<JsonTree>)> {
        check_simple(split(full_name).1)?;
        if self.types[..PRIMITIVES.len()].iter().any(|primitive| primitive.name == full_name) {
            refuse!("`{full_name}` is the name of a primitive type, and cannot be defined");
        }
        let id = self.position_of(full_name)?;
        let repeated = self.essences.remove(&id);
        if !self.undefined.remove(&id) && repeated.is_none() {
            refuse!("the type `{}` is defined twice", excerpt(full_name));
        }
        Ok((id, repeated))
    }

    /// Returns the position of a named type. The first use of a name reserves it.
    fn position_of(&mut self, full_name: &str) -> Checked<usize> {
        self.names.spend(full_name.len())?;
        if let Some(id) = self.named.get(full_name) {
            return Ok(*id);
        }
        let id = self.add(AvroType::new(full_name, AvroKind::Null));
        self.named.insert(full_name.to_owned(), id);
        self.undefined.insert(id);
        Ok(id)
    }

    fn add(&mut self, new: AvroType) -> usize {
        self.types.push(new);
        self.types.len() - 1
    }
}

fn enumeration(json: &JsonTree, attributes: &mut AvroAttributes) -> Checked<AvroKind> {
    let (symbols, mut positions) = (texts_of(json, "symbols")?, BTreeMap::new());
    for (position, symbol) in symbols.iter().enumerate() {
        check_simple(symbol)?;
        if positions.insert(symbol.clone(), position).is_some() {
            refuse!("the symbol `{}` is declared twice", excerpt(symbol));
        }
    }
    attributes.push(attribute("symbols", required(json, "symbols")?.clone()));
    let default = json.get("default").and_then(JsonTree::as_str);
    if let Some(default) = default {
        if !positions.contains_key(default) {
            refuse!("the default `{}` is not a symbol of the enum", excerpt(default));
        }
        attributes.push(attribute("default", default));
    }
    Ok(AvroKind::Enum(AvroEnum { symbols, positions, has_default: default.is_some() }))
}

fn fixed(json: &JsonTree, attributes: &mut AvroAttributes) -> Checked<AvroKind> {
    let given = required(json, "size")?;
    let size = if let JsonTree::Number(size) = given { size.as_u64() } else { None };
    let Some(size) = size.filter(|size| i32::try_from(*size).is_ok()) else {
        refuse!("`size` must be an integer from 0 to {}, but is {}", i32::MAX, given.describe());
    };
    attributes.push(attribute("size", given.clone()));
    Ok(AvroKind::Fixed(size))
}

/// Returns the attribute `order` of a field, unless it has the default value.
fn sort_order(field: &JsonTree) -> Checked<Option<(String, JsonTree)>> {
    let Some(given) = field.get("order") else { return Ok(None) };
    match given.as_str().map(str::to_ascii_lowercase).as_deref() {
        Some("ascending") => Ok(None),
        Some(order @ ("descending" | "ignore")) => Ok(Some(attribute("order", order))),
        _ => refuse!("`order` must be ascending, descending or ignore, but is {}", given.describe()),
    }
}

/// Returns the aliases of a type or a field as they are written, each one once.
fn aliases_of(json: &JsonTree) -> Checked<Vec<String>> {
    let mut aliases = if json.get("aliases").is_some() { texts_of(json, "aliases")? } else { Vec::new() };
    let mut seen = BTreeSet::new();
    aliases.retain(|alias| seen.insert(alias.clone()));
    Ok(aliases)
}

fn documentation(json: &JsonTree) -> Option<(String, JsonTree)> {
    json.get("doc").and_then(JsonTree::as_str).map(|doc| attribute("doc", doc))
}

fn properties<'a>(json: &'a JsonTree, reserved: &'a [&str]) -> impl Iterator<Item = (String, JsonTree)> + 'a {
    json.members().iter().filter(|(key, _)| !reserved.contains(&key.as_str())).cloned()
}

fn attribute(key: &str, value: impl Into<JsonTree>) -> (String, JsonTree) {
    (key.to_owned(), value.into())
}

fn list_attribute(key: &str, texts: &[String]) -> Option<(String, JsonTree)> {
    (!texts.is_empty()).then(|| attribute(key, JsonTree::Array(texts.iter().cloned().map(JsonTree::Text).collect())))
}

fn required<'a>(json: &'a JsonTree, key: &str) -> Checked<&'a JsonTree> {
    json.get(key).ok_or_else(|| InputFault::new(format!("the attribute `{key}` is missing")))
}

fn text_of<'a>(json: &'a JsonTree, key: &str) -> Checked<&'a str> {
    match required(json, key)? {
        JsonTree::Text(text) => Ok(text),
        other => refuse!("`{key}` must be a string, but is {}", other.describe()),
    }
}

fn array_of<'a>(json: &'a JsonTree, key: &str) -> Checked<&'a [JsonTree]> {
    match required(json, key)? {
        JsonTree::Array(items) => Ok(items),
        other => refuse!("`{key}` must be an array, but is {}", other.describe()),
    }
}

fn texts_of(json: &JsonTree, key: &str) -> Checked<Vec<String>> {
    let text = |item: &JsonTree| match item {
        JsonTree::Text(text) => Ok(text.clone()),
        other => refuse!("`{key}` must have only strings, but has {}", other.describe()),
    };
    array_of(json, key)?.iter().map(text).collect()
}
