//! Applies the subschemas of a schema to a value, within limits for steps and depth.
//!
//! The library tests the assertions of each subschema, but does not get the whole schema. It has no
//! such limits, and some small schemas take it exponential time to compile or to explain a failure.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::assertions::CompiledAssertions;
use super::graph::{Subschema, SubschemaEdge, SubschemaGraph};
use super::mismatch::{Matched, MismatchReason, SchemaMismatch, ValueStep, demand, require};
use super::patterns::CompiledPatterns;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault};
use crate::limits::{VALIDATION_DEPTH_MAX, VALUES_MAX, validation_steps_max};

/// A schema that is ready to validate.
pub(super) struct CompiledSchema {
    pub(super) graph: SubschemaGraph,
    pub(super) patterns: CompiledPatterns,
    assertions: CompiledAssertions,
}

impl CompiledSchema {
    pub(super) fn new(graph: SubschemaGraph) -> Checked<Self> {
        Ok(Self { patterns: CompiledPatterns::new(&graph)?, assertions: CompiledAssertions::new(&graph)?, graph })
    }

    /// Checks `value`, whose text has `bytes`.
    pub(super) fn validate(&self, value: &Value, bytes: usize) -> Checked<()> {
        let steps = InputBudget::new(validation_steps_max(bytes), "steps for the validation of a value of this size");
        let mut run =
            ValidationRun { schema: self, steps, scope: Vec::new(), choices: 0, known: BTreeMap::new(), ended: None };
        let result = run.apply(0, value, &mut []);
        run.ended.map_or_else(|| result.map_err(|mismatch| mismatch.into_fault()), Err)
    }
}

/// The state of one validation.
///
/// The `marks` of a function have one flag for each member or item, which says that a subschema has
/// evaluated it. They are empty unless an `unevaluated` keyword needs them.
struct ValidationRun<'a> {
    schema: &'a CompiledSchema,
    steps: InputBudget,
    /// The resource of each subschema that is being applied, from the root.
    scope: Vec<usize>,
    /// The number of `anyOf` and `oneOf` keywords that are being applied.
    choices: usize,
    /// The results of references inside those keywords, where branches would repeat them.
    known: BTreeMap<(usize, *const Value), bool>,
    /// The limit that has been exceeded. Each further subschema then fails at once.
    ended: Option<InputFault>,
}

impl<'a> ValidationRun<'a> {
    fn apply(&mut self, id: usize, value: &'a Value, marks: &mut [bool]) -> Matched<'a> {
        let node = &self.schema.graph.nodes[id];
        self.test(id, node, value)?;
        if node.edges.is_empty() {
            return Ok(());
        }
        let (count, unevaluated) = match value {
            Value::Array(items) => (items.len(), node.child("unevaluatedItems")),
            Value::Object(members) => (members.len(), node.child("unevaluatedProperties")),
            _ => (0, None),
        };
        // The marks of a subschema count only if it matches.
        let mut own = vec![false; if marks.is_empty() && unevaluated.is_none() { 0 } else { count }];
        self.spend(own.len() / 8)?;
        self.scope.push(node.resource);
        let result = self.subschemas(node, value, &mut own, unevaluated);
        self.scope.pop();
        result.map(|()| marks.iter_mut().zip(own).for_each(|(mark, own)| *mark |= own))
    }

    /// Applies the keywords that have no subschemas.
    fn test(&mut self, id: usize, node: &'a Subschema, value: &'a Value) -> Matched<'a> {
        let assertions = self.schema.assertions.of(id);
        self.spend(1 + assertions.map_or(0, |assertions| assertions.steps(value)))?;
        if self.scope.len() >= VALIDATION_DEPTH_MAX {
            let reason = format!("the limit of {VALIDATION_DEPTH_MAX} nested subschemas for a value is exceeded");
            self.within_limit::<()>(Err(InputFault::new(reason)))?;
        }
        demand(!node.is_false, "the schema allows no value here")?;
        if let Some(validator) = assertions.map(|assertions| &assertions.validator) {
            require(validator.is_valid(value), MismatchReason::Assertions(validator, value))?;
        }
        match node.get("pattern").and_then(Value::as_str).filter(|_| value.is_string()) {
            Some(pattern) => require(self.matches(pattern, value)?, MismatchReason::Pattern(pattern)),
            None => Ok(()),
        }
    }

    fn subschemas(
        &mut self,
        node: &'a Subschema,
        value: &'a Value,
        marks: &mut [bool],
        rest: Option<usize>,
    ) -> Matched<'a> {
        for edges in node.runs().filter(|edges| edges[0].is_in_place) {
            self.in_place(node, edges, value, marks)?;
        }
        match value {
            Value::Array(items) => self.items(node, items, marks, rest),
            Value::Object(members) => self.members(node, members, marks, rest),
            _ => Ok(()),
        }
    }

    /// Applies the subschemas of one keyword to the same value as their parent.
    fn in_place(
        &mut self,
        node: &Subschema,
        edges: &[SubschemaEdge],
        value: &'a Value,
        marks: &mut [bool],
    ) -> Matched<'a> {
        let first = edges[0].target;
        match edges[0].keyword {
            "$ref" => self.reference(first, value, marks),
            "$dynamicRef" | "$recursiveRef" => self.dynamic_target(edges).and_then(|id| self.apply(id, value, marks)),
            "allOf" => edges.iter().try_for_each(|edge| self.apply(edge.target, value, marks)),
            "anyOf" | "oneOf" => self.choice(edges, value, marks),
            "not" => demand(self.apply(first, value, &mut []).is_err(), "the value matches the schema of `not`"),
            "if" => {
                let branch = if self.apply(first, value, marks).is_ok() { "then" } else { "else" };
                node.child(branch).map_or(Ok(()), |id| self.apply(id, value, marks))
            }
            "then" | "else" => Ok(()),
            _ => {
                self.spend(edges.len())?;
                let mut present = edges.iter().filter(|edge| value.get(&edge.key).is_some());
                present.try_for_each(|edge| self.apply(edge.target, value, marks))
            }
        }
    }

    fn reference(&mut self, id: usize, value: &'a Value, marks: &mut [bool]) -> Matched<'a> {
        let is_repeatable = self.choices > 0 && marks.is_empty() && !self.schema.graph.has_dynamic_targets;
        if !is_repeatable || !(value.is_array() || value.is_object()) {
            return self.apply(id, value, marks);
        }
        if let Some(matched) = self.known.get(&(id, value)).copied() {
            self.spend(1)?;
            return demand(matched, "the value does not match the target of `$ref`");
        }
        let result = self.apply(id, value, marks);
        if self.known.len() < VALUES_MAX {
            self.known.insert((id, value), result.is_ok());
        }
        result
    }

    /// Returns the anchor of the outermost resource that has one, or else the written target.
    fn dynamic_target(&mut self, edges: &[SubschemaEdge]) -> Matched<'a, usize> {
        self.spend(self.scope.len() * edges.len() / 16)?;
        let nodes = &self.schema.graph.nodes;
        let anchor = |resource: &usize| edges[1..].iter().find(|edge| nodes[edge.target].resource == *resource);
        Ok(self.scope.iter().find_map(anchor).unwrap_or(&edges[0]).target)
    }

    /// Applies `anyOf` or `oneOf`. If no branch matches, it reports the one that got furthest.
    fn choice(&mut self, edges: &[SubschemaEdge], value: &'a Value, marks: &mut [bool]) -> Matched<'a> {
        let (is_exclusive, mut matches, mut furthest) =
            (edges[0].keyword == "oneOf", 0, None::<Box<SchemaMismatch<'a>>>);
        self.choices += 1;
        for edge in edges {
            match self.apply(edge.target, value, marks) {
                Ok(()) => matches += 1,
                Err(mismatch) if mismatch.path.len() > furthest.as_ref().map_or(0, |it| it.path.len()) => {
                    furthest = Some(mismatch)
                }
                Err(_) => {}
            }
            if self.ended.is_some() || (matches > 0 && !is_exclusive && marks.is_empty()) {
                break;
            }
        }
        self.choices -= 1;
        match furthest.filter(|_| matches == 0) {
            Some(mismatch) => Err(mismatch),
            None if is_exclusive => demand(matches == 1, "the value does not match exactly one branch of `oneOf`"),
            None => demand(matches > 0, "the value matches no branch of `anyOf`"),
        }
    }

    fn items(&mut self, node: &Subschema, items: &'a [Value], marks: &mut [bool], rest: Option<usize>) -> Matched<'a> {
        let (tuple, others, contains) = (node.edges_of("prefixItems"), node.child("items"), node.child("contains"));
        let mut contained = 0;
        for (index, item) in items.iter().enumerate() {
            self.spend(1)?;
            let is_contained = contains.is_some_and(|id| self.apply(id, item, &mut []).is_ok());
            contained += usize::from(is_contained);
            let is_marked = marks.get(index) == Some(&true) || (is_contained && node.contains_evaluates());
            let applied = tuple.get(index).map(|edge| edge.target).or(others).or(rest.filter(|_| !is_marked));
            applied.map_or(Ok(()), |id| self.child(id, item, ValueStep::Index(index)))?;
            mark(marks, index, is_marked || applied.is_some());
        }
        let bound = |keyword, default| node.get(keyword).and_then(Value::as_f64).unwrap_or(default);
        let allowed = bound("minContains", 1.0)..=bound("maxContains", f64::INFINITY);
        demand(
            contains.is_none() || allowed.contains(&(contained as f64)),
            "too few or too many items match `contains`",
        )
    }

    fn members(
        &mut self,
        node: &Subschema,
        members: &'a Map<String, Value>,
        marks: &mut [bool],
        rest: Option<usize>,
    ) -> Matched<'a> {
        let others = node.child("additionalProperties");
        for (index, (key, member)) in members.iter().enumerate() {
            self.spend(1 + key.len() / 16)?;
            let (named, is_marked) = (node.property(key), marks.get(index) == Some(&true));
            let has_pattern = self.by_key(node, key, member)?;
            let applied = named.or(others.or(rest.filter(|_| !is_marked)).filter(|_| !has_pattern));
            applied.map_or(Ok(()), |id| self.child(id, member, ValueStep::Key(key)))?;
            mark(marks, index, has_pattern || applied.is_some());
        }
        Ok(())
    }

    /// Applies `propertyNames` and `patternProperties`, and returns whether a pattern has matched.
    fn by_key(&mut self, node: &Subschema, key: &'a str, member: &'a Value) -> Matched<'a, bool> {
        if node.child("propertyNames").is_some_and(|id| !self.allows_key(id, key)) {
            let reason = MismatchReason::Other("the key does not match `propertyNames`");
            return Err(Box::new(SchemaMismatch { reason, path: vec![ValueStep::Key(key)] }));
        }
        let mut has_pattern = false;
        for edge in node.edges_of("patternProperties") {
            if self.matches(&edge.key, &key.into())? {
                has_pattern = true;
                self.child(edge.target, member, ValueStep::Key(key))?;
            }
        }
        Ok(has_pattern)
    }

    /// Applies a subschema to a key. The string lives only for this call, so it gets its own run.
    fn allows_key(&mut self, id: usize, key: &str) -> bool {
        let (key, scope) = (Value::from(key), std::mem::take(&mut self.scope));
        let (steps, ended) = (self.steps.clone(), self.ended.take());
        let mut run = ValidationRun { schema: self.schema, steps, scope, choices: 0, known: BTreeMap::new(), ended };
        let is_allowed = run.apply(id, &key, &mut []).is_ok();
        (self.steps, self.scope, self.ended) = (run.steps, run.scope, run.ended);
        is_allowed
    }

    fn child(&mut self, id: usize, value: &'a Value, step: ValueStep<'a>) -> Matched<'a> {
        let mut result = self.apply(id, value, &mut []);
        if let Err(mismatch) = &mut result {
            mismatch.path.push(step);
        }
        result
    }

    fn matches(&mut self, pattern: &str, text: &Value) -> Matched<'a, bool> {
        let pattern = self.schema.patterns.get(pattern);
        self.spend(pattern.steps(text.as_str().map_or(0, str::len)))?;
        self.within_limit(pattern.matches(text))
    }

    fn spend(&mut self, steps: usize) -> Matched<'a> {
        demand(self.ended.is_none(), "the validation has ended")?;
        let result = self.steps.spend(steps);
        self.within_limit(result)
    }

    /// Ends the validation if `result` is the refusal of a limit.
    fn within_limit<T>(&mut self, result: Checked<T>) -> Matched<'a, T> {
        result.map_err(|fault| {
            self.ended.get_or_insert(fault);
            Box::new(SchemaMismatch { reason: MismatchReason::Other("the validation has ended"), path: Vec::new() })
        })
    }
}

fn mark(marks: &mut [bool], index: usize, is_evaluated: bool) {
    if let Some(mark) = marks.get_mut(index) {
        *mark |= is_evaluated;
    }
}
