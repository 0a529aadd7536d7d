//! Finds the logical types of Kafka Connect among the subschemas of a schema.

use std::iter::successors;

use super::graph::{Subschema, SubschemaGraph};
use crate::logical::connect::{LogicalPlace, LogicalPlaces};

/// Returns one place for each subschema, or `None` if the schema has no logical types.
pub(super) fn places(graph: &SubschemaGraph) -> Option<LogicalPlaces> {
    graph.annotations.iter().find_map(|it| it.logical)?;
    let nodes = &graph.nodes;
    let bases: Vec<_> = nodes.iter().map(|node| referenced(node).or_else(|| optional(nodes, node))).collect();
    let place = |(id, node): (usize, &Subschema)| {
        let is_map = node.child("properties").or(node.child("patternProperties")).is_none();
        let types = successors(Some(id), |id| bases[*id]).find_map(|id| nodes[id].get("type"));
        let types = types.map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice));
        // With several branches, the stored type of a value is unknown.
        let is_union = types.is_none() && node.child("oneOf").or(node.child("anyOf")).is_some();
        LogicalPlace {
            own: graph.annotations[id].logical.filter(|_| !is_union),
            is_numeric: types.unwrap_or_default().iter().any(|it| it == "number"),
            base: bases[id],
            members: node.edges_of("properties").iter().map(|edge| (edge.key.clone(), edge.target)).collect(),
            tuple: node.edges_of("prefixItems").iter().map(|edge| edge.target).collect(),
            others: node.child("items").or(node.child("additionalProperties").filter(|_| is_map)),
        }
    };
    LogicalPlaces::new(nodes.iter().enumerate().map(place).collect())
}

/// Returns the target of a `$ref`, or the only branch of an `allOf`.
fn referenced(node: &Subschema) -> Option<usize> {
    node.child("$ref").or(node.child("allOf").filter(|_| node.edges_of("allOf").len() == 1))
}

/// Returns the only branch of a `oneOf` or an `anyOf` that is not null.
fn optional(nodes: &[Subschema], node: &Subschema) -> Option<usize> {
    let is_null = |id: usize| {
        successors(Some(id), |id| referenced(&nodes[*id]))
            .any(|id| nodes[id].get("type").is_some_and(|it| it == "null"))
    };
    ["oneOf", "anyOf"].into_iter().find_map(|keyword| {
        let mut others = node.edges_of(keyword).iter().map(|edge| edge.target).filter(|id| !is_null(*id));
        others.next().filter(|_| others.next().is_none())
    })
}
