//! The subschemas of two schemas as *shapes*, each of which says only one kind of thing.
//!
//! A subschema with several kinds of keywords becomes the conjunction of one shape for each kind.

use std::collections::BTreeSet;

use super::constraints::{ALL_TYPES, OBJECT, TypeMask, ValueConstraints};
use super::graph::{Subschema, SubschemaGraph};
use crate::limits::COMPARISON_STEPS_MAX;

/// The shape that allows each value.
pub(super) const ANYTHING: usize = 0;

/// The levels of properties in which a proof that two shapes share no value is searched.
const DISJOINT_DEPTH_MAX: usize = 2;

pub(super) enum SchemaShape<'a> {
    /// The assertions of a subschema, and its subschemas for members and items.
    Plain(Box<PlainShape<'a>>),
    All(Vec<usize>),
    Any(Vec<usize>),
    One(Vec<usize>),
    Not(usize),
    /// The shapes of `if`, `then` and `else`.
    Conditional([usize; 3]),
    /// The keywords of this subschema that are compared only for equality.
    Opaque(usize),
}

pub(super) struct PlainShape<'a> {
    pub(super) constraints: ValueConstraints<'a>,
    /// The shape of the first subschema of the same schema. Edges count from it.
    pub(super) first: usize,
    /// The shapes of the properties and the items that the subschema does not name.
    pub(super) other_properties: usize,
    pub(super) other_items: usize,
}

/// The shapes of a reader and a writer. They begin with [`ANYTHING`], and one for each subschema.
pub(super) struct SchemaShapes<'a> {
    pub(super) all: Vec<SchemaShape<'a>>,
    /// For each shape, the types that its values can have.
    pub(super) types: Vec<TypeMask>,
    graphs: [&'a SubschemaGraph; 2],
}

impl<'a> SchemaShapes<'a> {
    /// `empty` is a subschema without keywords.
    pub(super) fn new(graphs: [&'a SubschemaGraph; 2], empty: &'a Subschema) -> Self {
        let mut shapes = Self { all: vec![plain(empty, 0, false)], types: Vec::new(), graphs };
        let count = 1 + graphs[0].nodes.len() + graphs[1].nodes.len();
        shapes.all.resize_with(count, || SchemaShape::All(Vec::new()));
        for id in 1..count {
            let (node, first) = shapes.subschema(id);
            shapes.all[id] = shapes.conjunction(id, node, first);
        }
        let mut types = vec![None; shapes.all.len()];
        shapes.types = (0..shapes.all.len()).map(|id| shapes.find_types(id, &mut types)).collect();
        shapes
    }

    /// Returns the shapes of the reader's and the writer's root.
    pub(super) fn roots(&self) -> [usize; 2] {
        [1, 1 + self.graphs[0].nodes.len()]
    }

    /// Returns the subschema of the shape `id`, and the shape of the root of its schema.
    pub(super) fn subschema(&self, id: usize) -> (&'a Subschema, usize) {
        let side = usize::from(id >= self.roots()[1]);
        (&self.graphs[side].nodes[id - self.roots()[side]], self.roots()[side])
    }

    /// Returns whether the subschema of the shape `id` has a `default`.
    pub(super) fn has_default(&self, id: usize) -> bool {
        let side = usize::from(id >= self.roots()[1]);
        self.graphs[side].annotations[id - self.roots()[side]].has_default
    }

    /// Skips the conjunctions that have at most one part, such as references.
    pub(super) fn resolved(&self, mut id: usize) -> usize {
        while let SchemaShape::All(parts) = &self.all[id]
            && parts.len() <= 1
        {
            id = parts.first().copied().unwrap_or(ANYTHING);
        }
        id
    }

    /// Returns `true` only if no value of `types` has both shapes. It adds its work to `steps`.
    pub(super) fn are_disjoint(&self, pair: [usize; 2], types: TypeMask, steps: &mut usize) -> bool {
        self.are_disjoint_at(pair, types, 0, steps)
    }

    fn are_disjoint_at(&self, [left, right]: [usize; 2], types: TypeMask, depth: usize, steps: &mut usize) -> bool {
        let types = types & self.types[left] & self.types[right];
        if types == 0 || depth > DISJOINT_DEPTH_MAX || *steps > COMPARISON_STEPS_MAX {
            return types == 0;
        }
        let (left, right) = (self.plain_parts(left, steps), self.plain_parts(right, steps));
        left.iter().flat_map(|left| right.iter().map(move |right| [*left, *right])).any(|[left, right]| {
            *steps += 1 + left.constraints.value_steps;
            let mut required = left.constraints.required.union(&right.constraints.required);
            let differ = |name: &&str| {
                let pair = [left, right].map(|shape| shape.known_property(name));
                *steps += 1 + name.len() / 64;
                self.are_disjoint_at(pair, ALL_TYPES, depth + 1, steps)
            };
            left.constraints.shares_no_value(&right.constraints, types) || (types == OBJECT && required.any(differ))
        })
    }

    /// Returns some of the plain shapes that each value of the shape `id` has.
    fn plain_parts(&self, id: usize, steps: &mut usize) -> Vec<&PlainShape<'a>> {
        const SEARCHED_MAX: usize = 32;
        let (mut open, mut seen, mut found) = (vec![id], BTreeSet::new(), Vec::new());
        while let Some(id) = open.pop().filter(|_| seen.len() < SEARCHED_MAX) {
            match &self.all[id] {
                _ if !seen.insert(id) => {}
                SchemaShape::Plain(shape) => found.push(&**shape),
                SchemaShape::All(parts) => open.extend(parts.iter().take(SEARCHED_MAX)),
                _ => {}
            }
            *steps += 1;
        }
        found
    }

    fn conjunction(&mut self, id: usize, node: &'a Subschema, first: usize) -> SchemaShape<'a> {
        let targets = |keyword| node.edges_of(keyword).iter().map(|edge| first + edge.target).collect::<Vec<_>>();
        let child = |keyword| node.child(keyword).map(|target| first + target);
        // Without other subschemas for the same value, `unevaluated` means the same as
        // `additional`.
        let is_alone = !node.edges.iter().any(|edge| edge.is_in_place || edge.keyword == "contains");
        let has_unevaluated = child("unevaluatedItems").or(child("unevaluatedProperties")).is_some();
        let is_plain = |keyword: &str| keyword.starts_with("depende");
        let has_plain = node.is_false
            || !node.assertions.is_empty()
            || node.edges.iter().any(|edge| !edge.is_in_place || is_plain(edge.keyword));
        let own = [
            has_plain.then(|| plain(node, first, is_alone)),
            child("anyOf").map(|_| SchemaShape::Any(targets("anyOf"))),
            child("oneOf").map(|_| SchemaShape::One(targets("oneOf"))),
            child("not").map(SchemaShape::Not),
            child("if")
                .map(|_| SchemaShape::Conditional(["if", "then", "else"].map(|it| child(it).unwrap_or(ANYTHING)))),
            (node.is_dynamic() || (has_unevaluated && !is_alone)).then_some(SchemaShape::Opaque(id)),
        ];
        let start = self.all.len();
        self.all.extend(own.into_iter().flatten());
        SchemaShape::All((start..self.all.len()).chain(targets("$ref")).chain(targets("allOf")).collect())
    }

    /// The depth of the recursion is bounded by the longest chain of subschemas.
    fn find_types(&self, id: usize, known: &mut [Option<TypeMask>]) -> TypeMask {
        if let Some(types) = known[id] {
            return types;
        }
        let types = match &self.all[id] {
            SchemaShape::Plain(shape) => shape.constraints.types,
            SchemaShape::All(parts) => parts.iter().fold(ALL_TYPES, |all, part| all & self.find_types(*part, known)),
            SchemaShape::Any(parts) | SchemaShape::One(parts) => {
                parts.iter().fold(0, |all, part| all | self.find_types(*part, known))
            }
            SchemaShape::Not(inner) if self.resolved(*inner) == ANYTHING => 0,
            _ => ALL_TYPES,
        };
        *known[id].insert(types)
    }
}

impl PlainShape<'_> {
    /// Returns the shape of the subschema for `keyword`.
    pub(super) fn child(&self, keyword: &str) -> Option<usize> {
        self.constraints.node.child(keyword).map(|target| self.first + target)
    }

    /// Returns the keys and the shapes of the subschemas for `keyword`.
    pub(super) fn children(&self, keyword: &str) -> impl Iterator<Item = (&str, usize)> {
        self.constraints.node.edges_of(keyword).iter().map(|edge| (edge.key.as_str(), self.first + edge.target))
    }

    /// Returns the shape of the subschema that `keyword` has for `key`.
    pub(super) fn keyed(&self, keyword: &str, key: &str) -> Option<usize> {
        let edges = self.constraints.node.edges_of(keyword);
        edges.binary_search_by(|edge| edge.key.as_str().cmp(key)).ok().map(|at| self.first + edges[at].target)
    }

    /// Returns a shape that the property `name` has, without matching patterns.
    fn known_property(&self, name: &str) -> usize {
        let other = if self.child("patternProperties").is_some() { ANYTHING } else { self.other_properties };
        self.keyed("properties", name).unwrap_or(other)
    }
}

fn plain(node: &Subschema, first: usize, is_alone: bool) -> SchemaShape<'_> {
    let other = |keyword, unevaluated| {
        node.child(keyword).or(node.child(unevaluated).filter(|_| is_alone)).map_or(ANYTHING, |target| first + target)
    };
    SchemaShape::Plain(Box::new(PlainShape {
        constraints: ValueConstraints::new(node),
        first,
        other_properties: other("additionalProperties", "unevaluatedProperties"),
        other_items: other("items", "unevaluatedItems"),
    }))
}
