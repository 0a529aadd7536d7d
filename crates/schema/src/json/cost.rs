//! Bounds the stack and the time that the library needs to compile a schema and to validate data.
//!
//! The library applies a subschema to a value at most once, but has no limits of its own. Its
//! recursion is bounded by the depth of the data times the longest *chain* of subschemas that apply
//! to the same value. Its time is bounded by a walk that counts the subschemas for each value.

use std::collections::BTreeSet;

use serde_json::Value;

use super::graph::{Subschema, SubschemaGraph};
use crate::budget::Allowance;
use crate::error::{Checked, refuse};
use crate::limits::{BACKTRACKS_MAX, CHAIN_MAX, DEPTH_MAX, VALIDATION_DEPTH_MAX, validation_steps_max};

/// What the validation of data with one schema may cost.
pub(super) struct ValidationCost {
    /// The levels of nesting that data may have.
    pub(super) depth_max: usize,
    /// For each subschema, the steps for one value, apart from those that depend on its size.
    weights: Vec<usize>,
    total_weight: usize,
    backtracks: bool,
}

impl ValidationCost {
    pub(super) fn new(graph: &SubschemaGraph, backtracks: bool) -> Checked<Self> {
        let mut chains = vec![0; graph.nodes.len()];
        let longest =
            (0..graph.nodes.len()).try_fold(1, |longest, id| Ok(chain(graph, id, 1, &mut chains)?.max(longest)))?;
        let weights: Vec<usize> = graph.nodes.iter().map(weight).collect();
        let total_weight =
            weights.iter().sum::<usize>() + graph.nodes.iter().map(|node| node.edges.len()).sum::<usize>();
        Ok(Self { depth_max: DEPTH_MAX.min(VALIDATION_DEPTH_MAX / longest), weights, total_weight, backtracks })
    }

    /// Checks that the validation of `value`, whose text has `bytes`, is within its limit.
    pub(super) fn check(&self, graph: &SubschemaGraph, value: &Value, bytes: usize) -> Checked<()> {
        let steps_max = validation_steps_max(bytes);
        // Most schemas are so small that each subschema could apply to each byte.
        if !self.backtracks && self.total_weight.saturating_mul(bytes) <= steps_max {
            return Ok(());
        }
        let steps = Allowance::new(steps_max, "steps for the validation of a value of this size");
        CostWalk { graph, cost: self, steps }.value(value, vec![0]).map(drop)
    }
}

/// Returns the length of the longest chain from `id`, which is at `position` in another chain.
/// `known` has the lengths that have been found, and 0 otherwise.
fn chain(graph: &SubschemaGraph, id: usize, position: usize, known: &mut [usize]) -> Checked<usize> {
    // A cycle is a chain without an end.
    if position + known[id].saturating_sub(1) > CHAIN_MAX {
        refuse!(
            "subschemas that apply to the same value, through `$ref` or similar keywords, form a cycle or exceed the \
             limit of {CHAIN_MAX} levels"
        );
    }
    if known[id] == 0 {
        let mut inner = graph.nodes[id].edges.iter().filter(|edge| edge.is_in_place);
        known[id] =
            1 + inner.try_fold(0, |longest, edge| Ok(chain(graph, edge.target, position + 1, known)?.max(longest)))?;
    }
    Ok(known[id])
}

fn weight(node: &Subschema) -> usize {
    let of_assertion = |(keyword, value): &(&str, Value)| match value {
        // The library looks a string up in a set.
        Value::Array(options) if *keyword == "enum" && options.iter().all(Value::is_string) => 0,
        other => count_values(other) / 4,
    };
    1 + node.edges.iter().filter(|edge| edge.is_in_place).count()
        + node.assertions.iter().map(of_assertion).sum::<usize>()
}

fn count_values(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(count_values).sum::<usize>(),
        Value::Object(members) => 1 + members.values().map(count_values).sum::<usize>(),
        _ => 1,
    }
}

/// Counts steps as if each branch of a schema were followed, and each pattern matched each key.
struct CostWalk<'a> {
    graph: &'a SubschemaGraph,
    cost: &'a ValidationCost,
    steps: Allowance,
}

impl<'a> CostWalk<'a> {
    /// Spends the steps for `value` under the subschemas `applied`, and returns its size.
    fn value(&mut self, value: &Value, applied: Vec<usize>) -> Checked<usize> {
        let nodes = self.closure(applied)?;
        let mut size = 1;
        match value {
            Value::String(text) => {
                size += text.len() / 16;
                for node in &nodes {
                    self.steps.spend(if node.get("pattern").is_some() { self.match_steps(text) } else { size })?;
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.steps.spend(nodes.len())?;
                    size += self.value(item, nodes.iter().flat_map(|node| for_item(node, index)).collect())?;
                }
            }
            Value::Object(members) => {
                for (key, member) in members {
                    size += self.member(&nodes, key, member)?;
                }
            }
            _ => {}
        }
        self.steps.spend(size * nodes.iter().filter(|node| node.get("uniqueItems").is_some()).count())?;
        Ok(size)
    }

    fn member(&mut self, nodes: &[&Subschema], key: &str, member: &Value) -> Checked<usize> {
        let (mut applied, mut for_key) = (Vec::new(), Vec::new());
        for node in nodes {
            let patterns = node.edges_of("patternProperties");
            self.steps.spend(1 + key.len() / 16 + patterns.len().saturating_mul(self.match_steps(key)))?;
            applied.extend(patterns.iter().map(|edge| edge.target));
            applied.extend(node.property(key).or(node.child("additionalProperties")));
            applied.extend(node.child("unevaluatedProperties"));
            for_key.extend(node.child("propertyNames"));
        }
        if !for_key.is_empty() {
            self.value(&key.into(), for_key)?;
        }
        Ok(key.len() / 16 + self.value(member, applied)?)
    }

    /// Returns the subschemas `open` and all that they apply to the same value.
    fn closure(&mut self, mut open: Vec<usize>) -> Checked<Vec<&'a Subschema>> {
        let (mut seen, mut nodes) = (BTreeSet::new(), Vec::new());
        while let Some(id) = open.pop() {
            if seen.insert(id) {
                self.steps.spend(self.cost.weights[id])?;
                let node = &self.graph.nodes[id];
                // Sorted by keyword, the edges to properties are one run, which can be long.
                let mut rest = &node.edges[..];
                while let Some(first) = rest.first() {
                    let (run, after) = rest.split_at(node.edges_of(first.keyword).len());
                    open.extend(run.iter().take_while(|edge| edge.is_in_place).map(|edge| edge.target));
                    rest = after;
                }
                nodes.push(node);
            }
        }
        Ok(nodes)
    }

    /// A lookaround can read the rest of the text at each position.
    fn match_steps(&self, text: &str) -> usize {
        let backtracking = BACKTRACKS_MAX / 8 + text.len() * text.len().min(BACKTRACKS_MAX) / 256;
        1 + text.len() / 4 + if self.cost.backtracks { backtracking } else { 0 }
    }
}

fn for_item(node: &Subschema, index: usize) -> impl Iterator<Item = usize> {
    let own = node.edges_of("prefixItems").get(index).map(|edge| edge.target).or(node.child("items"));
    [own, node.child("contains"), node.child("unevaluatedItems")].into_iter().flatten()
}
