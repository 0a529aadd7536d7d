//! The subschemas that the root of a schema can reach, with all references resolved.
//!
//! A subschema has only the keywords that take part in validation under its draft. Annotations are
//! kept apart, and the siblings of a `$ref` are left out before draft 2019-09.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use jsonschema::{Draft, Registry, Uri};
use serde_json::{Map, Value};

use super::documents::reference_fault;
use crate::error::{Checked, refuse};
use crate::limits::{CHAIN_MAX, DYNAMIC_LOOKUPS_MAX, SUBSCHEMAS_MAX};
use crate::logical::LogicalType;
use crate::logical::connect::{ZONED_TIMESTAMP, logical_type_with};
use crate::typed::TypedKind;

/// The keywords that have no subschemas.
const ASSERTIONS: &str = "const dependentRequired enum exclusiveMaximum exclusiveMinimum maxContains maxItems \
    maxLength maxProperties maximum minContains minItems minLength minProperties minimum multipleOf pattern \
    required type uniqueItems";

/// The keywords whose subschemas apply to the same value as their parent.
const IN_PLACE: &str =
    "$dynamicRef $recursiveRef $ref allOf anyOf dependencies dependentSchemas else if not oneOf then";

/// The keywords whose subschemas apply to the keys, members or items of a value.
const DESCENDING: &str = "additionalItems additionalProperties contains items patternProperties prefixItems \
    properties propertyNames unevaluatedItems unevaluatedProperties";

/// The subschemas of a schema. The first one is the root.
pub(super) struct SubschemaGraph {
    pub(super) nodes: Vec<Subschema>,
    /// Whether the result of a subschema can depend on the path that led to it.
    pub(super) has_dynamic_targets: bool,
    /// The annotations of each of the `nodes`.
    pub(super) annotations: Vec<SubschemaAnnotations>,
}

/// The annotations that have an effect outside of validation.
pub(super) struct SubschemaAnnotations {
    pub(super) has_default: bool,
    /// The type that Confluent's `JsonSchemaConverter` names in `title`.
    pub(super) logical: Option<LogicalType>,
    /// The kind of the typed value for a string that is more than a text.
    pub(super) string_kind: Option<TypedKind>,
}

#[derive(Default, PartialEq)]
pub(super) struct Subschema {
    /// Whether this is the schema `false`.
    pub(super) is_false: bool,
    pub(super) draft: Draft,
    /// The number of the document, or of the part with its own `$id`, that has the subschema.
    pub(super) resource: usize,
    pub(super) assertions: Vec<(&'static str, Value)>,
    /// Ordered by keyword, and then by key or index.
    pub(super) edges: Vec<SubschemaEdge>,
    /// The edges of each keyword.
    runs: Vec<Range<usize>>,
}

#[derive(PartialEq)]
pub(super) struct SubschemaEdge {
    pub(super) keyword: &'static str,
    /// The name or the pattern of a property, the fragment of a dynamic reference, or empty.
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
        self.runs().find(|edges| edges[0].keyword == keyword).unwrap_or_default()
    }

    /// Returns the edges of each keyword. A dynamic reference has its written target first, and
    /// then each anchor that can replace it.
    pub(super) fn runs(&self) -> impl Iterator<Item = &[SubschemaEdge]> {
        self.runs.iter().map(|run| &self.edges[run.clone()])
    }

    pub(super) fn child(&self, keyword: &str) -> Option<usize> {
        self.edges_of(keyword).first().map(|edge| edge.target)
    }

    pub(super) fn property(&self, name: &str) -> Option<usize> {
        let properties = self.edges_of("properties");
        properties.binary_search_by(|edge| edge.key.as_str().cmp(name)).ok().map(|at| properties[at].target)
    }

    /// Returns whether the items that match `contains` count as evaluated.
    pub(super) fn contains_evaluates(&self) -> bool {
        self.draft >= Draft::Draft202012
    }

    fn order_edges(&mut self) {
        self.edges.sort_by(|left, right| (left.keyword, &left.key).cmp(&(right.keyword, &right.key)));
        let mut start = 0;
        for run in self.edges.chunk_by(|left, right| left.keyword == right.keyword) {
            self.runs.push(start..start + run.len());
            start += run.len();
        }
    }

    /// Returns whether a target of this subschema depends on the path that led to it.
    pub(super) fn is_dynamic(&self) -> bool {
        self.child("$dynamicRef").or(self.child("$recursiveRef")).is_some()
    }
}

impl SubschemaAnnotations {
    fn of(schema: &Value) -> Self {
        let named = |title| logical_type_with(title, |key| schema["connect.parameters"][key].as_str());
        let string_kind = match ["format", "title", "connect.type"].map(|keyword| schema[keyword].as_str()) {
            [Some("date-time"), ..] | [_, Some(ZONED_TIMESTAMP), _] => Some(TypedKind::Timestamp),
            [Some("date"), ..] => Some(TypedKind::Date),
            [.., Some("bytes")] => Some(TypedKind::Bytes),
            _ => None,
        };
        Self {
            has_default: schema.get("default").is_some(),
            logical: schema["title"].as_str().and_then(named),
            string_kind,
        }
    }
}

impl SubschemaEdge {
    fn is_dynamic(&self) -> bool {
        matches!(self.keyword, "$dynamicRef" | "$recursiveRef")
    }
}

impl SubschemaGraph {
    pub(super) fn new(registry: &Registry<'_>, base: &Uri<String>) -> Checked<Self> {
        let (ids, resources, anchors) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let mut builder = GraphBuilder { registry, ids, places: Vec::new(), resources, anchors };
        builder.follow(&Arc::new(base.clone()), "#")?;
        let mut nodes = Vec::new();
        while nodes.len() < builder.places.len() {
            while let Some(place) = builder.places.get(nodes.len()).cloned() {
                nodes.push(builder.subschema(&place)?);
            }
            builder.find_anchors(&nodes)?;
        }
        for node in &mut nodes {
            builder.add_dynamic_targets(node);
            node.order_edges();
        }
        let mut chains = vec![0; nodes.len()];
        (0..nodes.len()).try_for_each(|id| chain(&nodes, id, 1, &mut chains).map(drop))?;
        let annotations = builder.places.iter().map(|place| SubschemaAnnotations::of(place.value)).collect();
        Ok(Self { nodes, has_dynamic_targets: builder.anchors.values().any(Option::is_some), annotations })
    }
}

/// Returns the length of the longest chain of subschemas that apply to the same value, from `id`,
/// which is at `position` in such a chain. `known` has the lengths that have been found, or 0.
fn chain(nodes: &[Subschema], id: usize, position: usize, known: &mut [usize]) -> Checked<usize> {
    // A cycle is a chain without an end.
    if position + known[id].saturating_sub(1) > CHAIN_MAX {
        refuse!(
            "subschemas that apply to the same value, through `$ref` or similar keywords, form a cycle or exceed the \
             limit of {CHAIN_MAX} levels"
        );
    }
    if known[id] == 0 {
        let mut longest = 0;
        for edge in nodes[id].edges.iter().filter(|edge| edge.is_in_place) {
            longest = longest.max(chain(nodes, edge.target, position + 1, known)?);
        }
        known[id] = 1 + longest;
    }
    Ok(known[id])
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
    resources: BTreeMap<Arc<Uri<String>>, usize>,
    /// For the fragment of each dynamic reference and each resource, its anchor if it has one.
    anchors: BTreeMap<(String, usize), Option<usize>>,
}

impl<'a> GraphBuilder<'a> {
    fn subschema(&mut self, place: &SubschemaPlace<'a>) -> Checked<Subschema> {
        let Value::Object(keywords) = place.value else {
            return Ok(Subschema { is_false: *place.value == false, ..Subschema::default() });
        };
        let count = self.resources.len();
        let resource = *self.resources.entry(place.base.clone()).or_insert(count);
        let mut node = Subschema { draft: place.draft, resource, ..Subschema::default() };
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
            ("$ref", Value::String(target)) => add("", self.follow(&place.base, target)?),
            ("$dynamicRef" | "$recursiveRef", Value::String(target)) => {
                add(target.split_once('#').map_or("", |(_, fragment)| fragment), self.follow(&place.base, target)?);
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

    /// Looks for the anchors of all dynamic references in all resources.
    fn find_anchors(&mut self, nodes: &[Subschema]) -> Checked<()> {
        let edges = nodes.iter().flat_map(|node| &node.edges).filter(|edge| edge.is_dynamic());
        let names: BTreeSet<&String> = edges.map(|edge| &edge.key).collect();
        if names.len() * self.resources.len() > DYNAMIC_LOOKUPS_MAX {
            refuse!("the names of dynamic anchors times the resources exceed the limit of {DYNAMIC_LOOKUPS_MAX}");
        }
        for (base, resource) in self.resources.clone() {
            for name in &names {
                let target = format!("#{name}");
                let found =
                    self.registry.resolver(Uri::clone(&base)).lookup(&target).ok().map(|found| found.contents());
                let is_anchor = found.is_some_and(|found| match name.as_str() {
                    "" => found["$recursiveAnchor"] == true,
                    name => found["$dynamicAnchor"] == name,
                });
                let anchor = is_anchor.then(|| self.follow(&base, &target)).transpose()?;
                self.anchors.insert(((*name).clone(), resource), anchor);
            }
        }
        Ok(())
    }

    /// Gives a dynamic reference whose written target is an anchor an edge to each such anchor.
    fn add_dynamic_targets(&self, node: &mut Subschema) {
        let mut added = Vec::new();
        for edge in node.edges.iter().filter(|edge| edge.is_dynamic()) {
            let anchors = self.anchors.iter().filter(|((name, _), _)| *name == edge.key).filter_map(|(_, id)| *id);
            if anchors.clone().any(|id| id == edge.target) {
                added.extend(anchors.map(|target| SubschemaEdge { key: edge.key.clone(), target, ..*edge }));
            }
        }
        node.edges.extend(added);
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
