//! The subschemas that the root of a schema can reach, with all references resolved.
//!
//! A subschema has only the keywords that take part in validation under its draft. Annotations are
//! left out, and so are the siblings of a `$ref` before draft 2019-09.

use std::collections::BTreeMap;
use std::sync::Arc;

use jsonschema::{Draft, Registry, Uri};
use serde_json::{Map, Value};

use super::documents::reference_fault;
use crate::error::{Checked, refuse};
use crate::limits::{DYNAMIC_ANCHORS_MAX, SUBSCHEMAS_MAX};

/// The keywords that have no subschemas.
const ASSERTIONS: &str = "const contentEncoding contentMediaType dependentRequired enum exclusiveMaximum \
    exclusiveMinimum maxContains maxItems maxLength maxProperties maximum minContains minItems minLength \
    minProperties minimum multipleOf pattern required type uniqueItems $dynamicAnchor $recursiveAnchor";

/// The keywords whose subschemas apply to the same value as their parent.
const IN_PLACE: &str =
    "$dynamicRef $recursiveRef $ref allOf anyOf dependencies dependentSchemas else if not oneOf then";

/// The keywords whose subschemas apply to the keys, members or items of a value.
const DESCENDING: &str = "additionalItems additionalProperties contains items patternProperties prefixItems \
    properties propertyNames unevaluatedItems unevaluatedProperties";

/// The subschemas of a schema. The first one is the root.
#[derive(PartialEq)]
pub(super) struct SubschemaGraph {
    pub(super) nodes: Vec<Subschema>,
}

#[derive(Default, PartialEq)]
pub(super) struct Subschema {
    /// Whether this is the schema `false`.
    pub(super) is_false: bool,
    /// In draft 4, `1.0` is not an integer.
    pub(super) is_draft_4: bool,
    pub(super) assertions: Vec<(&'static str, Value)>,
    /// Ordered by keyword, and then by key or index.
    pub(super) edges: Vec<SubschemaEdge>,
}

#[derive(PartialEq)]
pub(super) struct SubschemaEdge {
    pub(super) keyword: &'static str,
    /// The name or the pattern of a property, or an empty text.
    pub(super) key: String,
    pub(super) is_in_place: bool,
    pub(super) target: usize,
}

impl Subschema {
    pub(super) fn get(&self, keyword: &str) -> Option<&Value> {
        self.assertions.iter().find(|(name, _)| *name == keyword).map(|(_, value)| value)
    }

    /// Returns the edges of `keyword`. Tuples of all drafts have the keyword `prefixItems`, and the
    /// items after them have `items`.
    pub(super) fn edges_of(&self, keyword: &str) -> &[SubschemaEdge] {
        let start = self.edges.partition_point(|edge| edge.keyword < keyword);
        &self.edges[start..self.edges.partition_point(|edge| edge.keyword <= keyword)]
    }

    pub(super) fn child(&self, keyword: &str) -> Option<usize> {
        self.edges_of(keyword).first().map(|edge| edge.target)
    }

    pub(super) fn property(&self, name: &str) -> Option<usize> {
        let properties = self.edges_of("properties");
        properties.binary_search_by(|edge| edge.key.as_str().cmp(name)).ok().map(|at| properties[at].target)
    }

    /// Returns whether a target of this subschema depends on the path that led to it.
    pub(super) fn is_dynamic(&self) -> bool {
        self.child("$dynamicRef").or(self.child("$recursiveRef")).is_some()
    }
}

impl SubschemaGraph {
    pub(super) fn new(registry: &Registry<'_>, base: &Uri<String>) -> Checked<Self> {
        let mut builder = GraphBuilder { registry, ids: BTreeMap::new(), places: Vec::new() };
        builder.follow(&Arc::new(base.clone()), "#")?;
        let mut nodes = Vec::new();
        while let Some(place) = builder.places.get(nodes.len()).cloned() {
            nodes.push(builder.subschema(&place)?);
        }
        add_dynamic_targets(&mut nodes)?;
        Ok(Self { nodes })
    }
}

/// A subschema in its document.
#[derive(Clone)]
struct SubschemaPlace<'a> {
    value: &'a Value,
    base: Arc<Uri<String>>,
    draft: Draft,
}

struct GraphBuilder<'a> {
    registry: &'a Registry<'a>,
    /// The ids of the subschemas by their address.
    ids: BTreeMap<*const Value, usize>,
    places: Vec<SubschemaPlace<'a>>,
}

impl<'a> GraphBuilder<'a> {
    fn subschema(&mut self, place: &SubschemaPlace<'a>) -> Checked<Subschema> {
        let Value::Object(keywords) = place.value else {
            return Ok(Subschema { is_false: *place.value == false, ..Subschema::default() });
        };
        let mut node = Subschema { is_draft_4: place.draft == Draft::Draft4, ..Subschema::default() };
        let is_only_reference = place.draft <= Draft::Draft7 && keywords.get("$ref").is_some_and(Value::is_string);
        let applies = |key: &str| if is_only_reference { key == "$ref" } else { place.draft.is_known_keyword(key) };
        for (key, value) in keywords.iter().filter(|(key, _)| applies(key)) {
            let find = |list: &'static str| list.split(' ').find(|keyword| keyword == key);
            if let Some(keyword) = find(ASSERTIONS) {
                node.assertions.push((keyword, value.clone()));
            } else if let Some(keyword) = find(IN_PLACE) {
                self.add_edges(&mut node, place, keyword, true, value)?;
            } else if let Some(keyword) = find(DESCENDING).and_then(|keyword| uniform_keyword(keyword, keywords)) {
                self.add_edges(&mut node, place, keyword, false, value)?;
            }
        }
        node.edges.sort_by(|left, right| (left.keyword, &left.key).cmp(&(right.keyword, &right.key)));
        Ok(node)
    }

    fn add_edges(
        &mut self,
        node: &mut Subschema,
        place: &SubschemaPlace<'a>,
        keyword: &'static str,
        is_in_place: bool,
        value: &'a Value,
    ) -> Checked<()> {
        let mut add =
            |key: &str, target| node.edges.push(SubschemaEdge { keyword, key: key.to_owned(), is_in_place, target });
        match (keyword, value) {
            ("$ref" | "$dynamicRef" | "$recursiveRef", Value::String(target)) => {
                add("", self.follow(&place.base, target)?)
            }
            ("dependencies" | "dependentSchemas" | "patternProperties" | "properties", Value::Object(members)) => {
                for (key, member) in members.iter().filter(|(_, member)| !member.is_array()) {
                    add(key, self.descend(place, member)?);
                }
                let lists = members.iter().filter(|(_, member)| member.is_array());
                let lists: Map<String, Value> = lists.map(|(key, names)| (key.clone(), names.clone())).collect();
                node.assertions.extend((!lists.is_empty()).then_some(("dependencies", Value::Object(lists))));
            }
            (_, Value::Array(items)) => {
                for item in items {
                    add("", self.descend(place, item)?);
                }
            }
            _ => add("", self.descend(place, value)?),
        }
        Ok(())
    }

    fn follow(&mut self, base: &Arc<Uri<String>>, target: &str) -> Checked<usize> {
        let found = self.registry.resolver(Uri::clone(base)).lookup(target).map_err(reference_fault)?;
        let (value, resolver, draft) = found.into_inner();
        self.id(SubschemaPlace { value, base: resolver.base_uri(), draft: draft.detect(value) })
    }

    fn descend(&mut self, parent: &SubschemaPlace<'a>, value: &'a Value) -> Checked<usize> {
        let draft = parent.draft.detect(value);
        let resource = draft.create_resource_ref(value);
        let base = match resource.id() {
            Some(id) => self.registry.resolve_uri(&Uri::borrow(&parent.base), id).map_err(reference_fault)?,
            None => parent.base.clone(),
        };
        self.id(SubschemaPlace { value, base, draft })
    }

    fn id(&mut self, place: SubschemaPlace<'a>) -> Checked<usize> {
        let id = *self.ids.entry(place.value).or_insert(self.places.len());
        if id == SUBSCHEMAS_MAX {
            refuse!("the limit of {SUBSCHEMAS_MAX} subschemas is exceeded");
        }
        self.places.extend((id == self.places.len()).then_some(place));
        Ok(id)
    }
}

/// Returns the name that `keyword` has in draft 2020-12, or `None` if it has no effect.
fn uniform_keyword(keyword: &'static str, siblings: &Map<String, Value>) -> Option<&'static str> {
    let has_tuple = siblings.get("items").is_some_and(Value::is_array);
    match keyword {
        "items" if has_tuple => Some("prefixItems"),
        "additionalItems" => has_tuple.then_some("items"),
        other => Some(other),
    }
}

/// Gives each dynamic reference an edge to each anchor that can replace its target.
fn add_dynamic_targets(nodes: &mut [Subschema]) -> Checked<()> {
    let anchor = |node: &Subschema| node.get("$dynamicAnchor").or(node.get("$recursiveAnchor")).cloned();
    let anchors: Vec<(usize, Value)> =
        nodes.iter().enumerate().filter_map(|(id, it)| Some((id, anchor(it)?))).collect();
    if anchors.len() > DYNAMIC_ANCHORS_MAX {
        refuse!("the limit of {DYNAMIC_ANCHORS_MAX} dynamic anchors is exceeded");
    }
    for node in nodes {
        for keyword in ["$dynamicRef", "$recursiveRef"] {
            let Some((first, name)) = anchors.iter().find(|(id, _)| Some(*id) == node.child(keyword)) else { continue };
            for (target, _) in anchors.iter().filter(|(id, other)| id != first && other == name) {
                let at = node.edges.partition_point(|edge| edge.keyword <= keyword);
                node.edges
                    .insert(at, SubschemaEdge { keyword, key: String::new(), is_in_place: true, target: *target });
            }
        }
    }
    Ok(())
}
