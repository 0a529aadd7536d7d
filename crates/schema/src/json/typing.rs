//! Derives a tree of types from the subschemas of a schema.
//!
//! A schema constrains values, and declares no types. A value gets a type if the subschemas that
//! can apply to it allow only one besides null. All other values stay JSON.

use std::collections::BTreeMap;

use super::constraints::{ALL_TYPES, ARRAY, BOOLEAN, FRACTION, NULL, NUMBER, OBJECT, STRING, TypeMask};
use super::graph::{Subschema, SubschemaGraph};
use super::shape::SchemaShapes;
use crate::logical::LogicalType;
use crate::typed::{TypeExpansion, TypedField, TypedKind, scalars};

/// The name of the field for the members that an object does not declare.
const UNDECLARED_NAME: &str = "_other";

/// The subschemas and edges whose visit counts as one field.
const STEPS_PER_FIELD: usize = 256;

/// The subschemas for one value. Each has `true` if it always applies, and `false` if it is one of
/// several alternatives.
type ApplicableSubschemas = BTreeMap<usize, bool>;

/// Returns the type of the schema's values.
pub(super) fn root(graph: &SubschemaGraph) -> TypedField {
    let empty = Subschema::default();
    let shapes = SchemaShapes::new([graph, graph], &empty);
    let mut typing = JsonTyping { graph, masks: &shapes.types[shapes.roots()[0]..], containers: BTreeMap::new() };
    TypeExpansion::deepest(&mut |expansion| typing.expand([(0, true)].into(), expansion))
}

struct JsonTyping<'a> {
    graph: &'a SubschemaGraph,
    /// The types that each subschema allows.
    masks: &'a [TypeMask],
    /// An id for each set of subschemas that describes the parts of an object or an array.
    containers: BTreeMap<Vec<usize>, usize>,
}

impl JsonTyping<'_> {
    fn expand(&mut self, declared: ApplicableSubschemas, expansion: &mut TypeExpansion) -> TypedField {
        if expansion.is_exhausted() || declared.is_empty() {
            return TypedField::scalar(TypedKind::Json);
        }
        let (mask, all, nodes) = (self.mask(&declared), self.reached(&declared), &self.graph.nodes);
        expansion.spend(all.keys().map(|id| 1 + nodes[*id].edges.len()).sum::<usize>() / STEPS_PER_FIELD);
        if let Some((logical, kind)) = self.annotated(&all, mask & !NULL) {
            return TypedField { logical, ..TypedField::scalar(kind) };
        }
        // The largest long is rounded up to this bound, which an unsigned long still exceeds.
        let is_huge = |id: &usize| nodes[*id].get("maximum").and_then(|it| it.as_f64()) > Some(i64::MAX as f64);
        TypedField::scalar(match mask & !NULL {
            0 => TypedKind::Null,
            BOOLEAN => TypedKind::Boolean,
            STRING => TypedKind::Text,
            OBJECT => return self.object(&all, expansion),
            // Many schemas of objects leave `type` out.
            _ if mask == ALL_TYPES && self.children(&all, "properties").values().any(|always| *always) => {
                return self.object(&all, expansion);
            }
            ARRAY if self.children(&all, "prefixItems").is_empty() => {
                let id = self.container(&all);
                return expansion
                    .nested(id, TypedKind::List, &mut |it| vec![self.expand(self.rest(&all, "items"), it)]);
            }
            mask if mask & !NUMBER != 0 => TypedKind::Json,
            mask if mask & FRACTION != 0 => TypedKind::Double,
            _ if all.keys().any(is_huge) => TypedKind::Decimal(scalars::PRECISION_MAX, 0),
            _ => TypedKind::Long,
        })
    }

    fn object(&mut self, all: &ApplicableSubschemas, expansion: &mut TypeExpansion) -> TypedField {
        let (id, others) = (self.container(all), self.rest(all, "additionalProperties"));
        let has_patterns = !self.children(all, "patternProperties").is_empty();
        let is_closed = !has_patterns && self.mask(&others) == 0;
        if is_closed || !self.children(all, "properties").is_empty() {
            return expansion.nested(id, TypedKind::Struct, &mut |it| self.properties(all, is_closed, it));
        }
        if has_patterns || self.mask(&others) == ALL_TYPES {
            return TypedField::scalar(TypedKind::Json);
        }
        let key = || TypedField::scalar(TypedKind::Text);
        expansion.nested(id, TypedKind::Map, &mut |it| vec![key(), self.expand(others.clone(), it)])
    }

    /// Returns the fields of an object in the order of their names. The field for undeclared
    /// members is the last one.
    fn properties(
        &mut self,
        all: &ApplicableSubschemas,
        is_closed: bool,
        expansion: &mut TypeExpansion,
    ) -> Vec<TypedField> {
        let mut declared = BTreeMap::<&str, ApplicableSubschemas>::new();
        for (id, always) in all {
            for edge in self.graph.nodes[*id].edges_of("properties") {
                declared.entry(&edge.key).or_default().insert(edge.target, *always);
            }
        }
        let field =
            |(name, declared): (&str, _)| TypedField { name: name.to_owned(), ..self.expand(declared, expansion) };
        let undeclared =
            TypedField { name: UNDECLARED_NAME.to_owned(), is_undeclared: true, ..TypedField::scalar(TypedKind::Json) };
        declared.into_iter().map(field).chain((!is_closed).then_some(undeclared)).collect()
    }

    /// Returns the types that a value with these subschemas can have.
    fn mask(&self, declared: &ApplicableSubschemas) -> TypeMask {
        let masks = |always: bool| declared.iter().filter(move |it| *it.1 == always).map(|it| self.masks[*it.0]);
        match masks(true).fold(ALL_TYPES, |all, mask| all & mask) {
            ALL_TYPES => masks(false).reduce(|all, mask| all | mask).unwrap_or(ALL_TYPES),
            certain => certain,
        }
    }

    /// Returns `declared` and the subschemas that they apply to the same value, unless it is null.
    fn reached(&self, declared: &ApplicableSubschemas) -> ApplicableSubschemas {
        let mut open: Vec<_> = declared.iter().map(|(id, always)| (*id, *always || declared.len() == 1)).collect();
        let mut all = ApplicableSubschemas::new();
        while let Some((id, always)) = open.pop() {
            if all.get(&id) >= Some(&always) {
                continue;
            }
            all.insert(id, always);
            for edges in self.graph.nodes[id].runs() {
                let targets = || edges.iter().map(|edge| edge.target).filter(|id| self.masks[*id] & !NULL != 0);
                let is_certain = match edges[0].keyword {
                    "$ref" | "allOf" => true,
                    "anyOf" | "oneOf" => targets().count() == 1,
                    "then" | "else" | "dependencies" | "dependentSchemas" => false,
                    _ => continue,
                };
                open.extend(targets().map(|target| (target, always && is_certain)));
            }
        }
        all
    }

    fn children(&self, all: &ApplicableSubschemas, keyword: &str) -> ApplicableSubschemas {
        all.iter().filter_map(|(id, always)| Some((self.graph.nodes[*id].child(keyword)?, *always))).collect()
    }

    /// Returns the subschemas for all items or all other members. There are none if one alternative
    /// leaves these values free.
    fn rest(&self, all: &ApplicableSubschemas, keyword: &str) -> ApplicableSubschemas {
        let children = self.children(all, keyword);
        let is_covered = children.values().any(|always| *always)
            || self.alternatives(all).all(|id| self.graph.nodes[id].child(keyword).is_some());
        if is_covered { children } else { ApplicableSubschemas::new() }
    }

    /// Returns the subschemas that do not pass their value on to others.
    fn alternatives(&self, all: &ApplicableSubschemas) -> impl Iterator<Item = usize> {
        let passes_on =
            |id: usize| ["$ref", "allOf", "anyOf", "oneOf"].iter().any(|it| self.graph.nodes[id].child(it).is_some());
        all.keys().copied().filter(move |id| !passes_on(*id))
    }

    fn container(&mut self, all: &ApplicableSubschemas) -> usize {
        let has_parts = |id: &usize| self.graph.nodes[*id].edges.iter().any(|edge| !edge.is_in_place);
        let next = self.containers.len();
        *self.containers.entry(all.keys().copied().filter(has_parts).collect()).or_insert(next)
    }

    /// Returns the logical type and the kind of an annotation that holds for all values.
    fn annotated(&self, all: &ApplicableSubschemas, mask: TypeMask) -> Option<(Option<LogicalType>, TypedKind)> {
        let meaning = |id: usize| (self.graph.annotations[id].logical, self.graph.annotations[id].string_kind);
        let first = self.alternatives(all).next();
        let shared = first.filter(|first| self.alternatives(all).all(|id| meaning(id) == meaning(*first)));
        all.iter().filter(|it| *it.1).map(|it| *it.0).chain(shared).find_map(|id| {
            let (kind, stored) = match meaning(id) {
                (Some(logical @ LogicalType::Decimal(_)), _) => (scalars::kind_of(logical), STRING | NUMBER),
                (Some(logical @ LogicalType::Time(_)), _) => (scalars::kind_of(logical), NUMBER),
                (Some(logical @ LogicalType::ScaledRecord), _) => (scalars::kind_of(logical), OBJECT),
                (Some(logical), _) => (scalars::kind_of(logical), STRING),
                (None, kind) => (kind?, STRING),
            };
            (mask & !stored == 0).then_some((meaning(id).0, kind))
        })
    }
}
