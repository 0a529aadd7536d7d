//! Removes the faults of a schema that everit-json-schema, the library of Confluent's registry,
//! overlooks. It reads only the keywords and definitions that have an effect.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::documents::SchemaDocuments;

/// The keywords that apply only to values of one type.
const TYPED_KEYWORDS: [(&str, &str); 4] = [
    ("string", "minLength maxLength pattern format"),
    ("number", "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf"),
    ("array", "items additionalItems minItems maxItems uniqueItems contains"),
    (
        "object",
        "properties required additionalProperties patternProperties dependencies propertyNames minProperties maxProperties",
    ),
];

/// The annotations that are not read, or not in all drafts.
const ANNOTATIONS: &str = "$comment examples contentEncoding contentMediaType deprecated readOnly writeOnly";

/// The keywords with one subschema or a list of them, and those with named ones.
const SUBSCHEMAS: &str = "items prefixItems additionalItems contains additionalProperties propertyNames allOf anyOf oneOf \
    not if then else unevaluatedItems unevaluatedProperties";
const NAMED_SUBSCHEMAS: &str = "properties patternProperties dependencies dependentSchemas definitions $defs";
const DEFINITIONS: [&str; 2] = ["definitions", "$defs"];

/// Repairs all documents. Returns whether anything has changed.
pub(super) fn repair(documents: &mut SchemaDocuments) -> bool {
    let mut all: Vec<&mut Value> =
        documents.references.iter_mut().map(|it| &mut it.1).chain([&mut documents.root]).collect();
    let used = used_names(all.iter().map(|document| &**document));
    let mut has_changed = false;
    for document in &mut all {
        let before = (**document).clone();
        let ignores_siblings = document["$schema"].as_str().is_none_or(|uri| uri.contains("/draft-0"));
        SchemaRepair { original: &before, used: &used, ignores_siblings }.schema(document);
        has_changed |= **document != before;
    }
    has_changed
}

/// Returns the steps of all `$ref`s that are outside of definitions, or inside used ones.
fn used_names<'a>(documents: impl Iterator<Item = &'a Value>) -> BTreeSet<String> {
    let (mut stack, mut used): (Vec<&Value>, _) = (documents.collect(), BTreeSet::new());
    let mut waiting: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    while let Some(value) = stack.pop() {
        stack.extend(value.as_array().into_iter().flatten());
        for (key, member) in value.as_object().into_iter().flatten() {
            match member {
                Value::String(target) if key == "$ref" => {
                    for step in target.split('/').map(|step| step.replace("~1", "/").replace("~0", "~")) {
                        stack.extend(waiting.remove(step.as_str()).unwrap_or_default());
                        used.insert(step);
                    }
                }
                Value::Object(definitions) if DEFINITIONS.contains(&key.as_str()) => {
                    for (name, definition) in definitions {
                        match is_used(name, definition, &used) {
                            true => stack.push(definition),
                            false => waiting.entry(name).or_default().push(definition),
                        }
                    }
                }
                _ => stack.push(member),
            }
        }
    }
    used
}

/// A `$ref` can also name a definition by its id or an anchor, and escapes some characters.
fn is_used(name: &str, definition: &Value, used: &BTreeSet<String>) -> bool {
    let has_other_name = ["$id", "id", "$anchor", "$dynamicAnchor"].iter().any(|key| definition[key].is_string());
    used.contains(name)
        || has_other_name
        || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
}

struct SchemaRepair<'a> {
    /// The document before its repair.
    original: &'a Value,
    used: &'a BTreeSet<String>,
    /// Whether the draft ignores the keywords beside a `$ref`.
    ignores_siblings: bool,
}

impl SchemaRepair<'_> {
    fn schema(&self, schema: &mut Value) {
        let keywords = match schema {
            Value::Object(keywords) => keywords,
            Value::Array(items) => return items.iter_mut().for_each(|item| self.schema(item)),
            _ => return,
        };
        self.remove_unread(keywords);
        self.repair_targets(keywords);
        repair_lists(keywords);
        repair_numbers(keywords);
        for (key, value) in keywords {
            match value {
                Value::Object(named) if has(NAMED_SUBSCHEMAS, key) => {
                    named.retain(|name, it| !DEFINITIONS.contains(&key.as_str()) || is_used(name, it, self.used));
                    named.retain(|_, names| key != "dependencies" || names != &json!([]));
                    named.values_mut().for_each(|it| if it.is_array() { remove_repeats(it) } else { self.schema(it) });
                }
                _ if has(SUBSCHEMAS, key) => self.schema(value),
                _ => {}
            }
        }
    }

    /// Lets a `$ref` find the targets that have the keywords of an older draft.
    fn repair_targets(&self, keywords: &mut Map<String, Value>) {
        // Connect's converter names a recursive type with `id`, and declares no draft.
        if let Some(Value::String(id)) = keywords.get("id").cloned()
            && self.ignores_siblings
            && id.starts_with('#')
            && self.used.contains(&id)
        {
            keywords.entry("$id").or_insert(Value::String(id));
        }
        // Confluent's registry also offers the `definitions` of a document as its `$defs`.
        let exists = |target: &str| self.original.pointer(&target[1..]).is_some();
        if let Some(Value::String(target)) = keywords.get_mut("$ref")
            && let Some(older) = target.strip_prefix("#/$defs/").map(|path| format!("#/definitions/{path}"))
            && !exists(target)
            && exists(&older)
        {
            *target = older;
        }
    }

    fn remove_unread(&self, keywords: &mut Map<String, Value>) {
        let is_reference = self.ignores_siblings && keywords.get("$ref").is_some_and(Value::is_string);
        let types: Option<Vec<String>> = keywords.get("type").map(|it| match it {
            Value::Array(names) => names.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            other => other.as_str().map(str::to_owned).into_iter().collect(),
        });
        let is_possible =
            |kind: &str| types.as_ref().is_none_or(|all| all.iter().any(|it| it.replace("integer", "number") == kind));
        keywords.retain(|key, value| {
            // A `$ref` may point into such a keyword.
            let is_target = value.is_object() && self.used.contains(key);
            let is_unread = match TYPED_KEYWORDS.iter().find(|(_, list)| has(list, key)) {
                Some((kind, _)) => is_reference || !is_possible(kind),
                None => {
                    has(ANNOTATIONS, key)
                        || (is_reference && (has(SUBSCHEMAS, key) || has("type enum const title description", key)))
                }
            };
            (is_target || !is_unread) && (value.is_object() || !DEFINITIONS.contains(&key.as_str()))
        });
    }
}

fn repair_lists(keywords: &mut Map<String, Value>) {
    for key in ["required", "enum", "type"] {
        keywords.get_mut(key).into_iter().for_each(remove_repeats);
    }
    let is_empty = |value: &Value| value.as_array().is_some_and(Vec::is_empty);
    let allows_nothing = ["enum", "type", "anyOf", "oneOf"].iter().any(|key| keywords.get(*key).is_some_and(is_empty));
    if keywords.get("items").is_some_and(is_empty) {
        let others = keywords.remove("additionalItems").unwrap_or(json!({}));
        keywords.insert(
            "items".to_owned(),
            if others == false {
                json!({"not": {}})
            } else if others == true {
                json!({})
            } else {
                others
            },
        );
    }
    keywords.retain(|key, value| !has("required enum type allOf anyOf oneOf", key) || !is_empty(value));
    keywords.extend(allows_nothing.then(|| ("not".to_owned(), json!({}))));
}

/// Replaces the counts and factors that the metaschema forbids by equivalent ones.
fn repair_numbers(keywords: &mut Map<String, Value>) {
    let is_count = |key: &str| has("minLength maxLength minItems maxItems minProperties maxProperties", key);
    for (key, value) in keywords.iter_mut() {
        match value.as_f64() {
            Some(count) if count < 0.0 && is_count(key) => *value = json!(0),
            Some(factor) if factor < 0.0 && key == "multipleOf" => *value = json!(-factor),
            _ => {}
        }
    }
    keywords.retain(|key, value| key != "multipleOf" || value.as_f64() != Some(0.0));
    // In draft 4, these are flags of a bound.
    for (flag, bound) in [("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")] {
        if keywords.get(flag).is_some_and(Value::is_boolean) && !keywords.contains_key(bound) {
            keywords.remove(flag);
        }
    }
}

fn remove_repeats(list: &mut Value) {
    let mut seen = BTreeSet::new();
    list.as_array_mut().into_iter().for_each(|items| items.retain(|item| seen.insert(item.to_string())));
}

fn has(list: &str, keyword: &str) -> bool {
    list.split(' ').any(|known| known == keyword)
}
