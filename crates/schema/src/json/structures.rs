//! The rules for the members of objects and the items of arrays.

use std::collections::BTreeSet;

use serde_json::Value;

use super::constraints::{ALL_TYPES, OBJECT, STRING, TypeMask, texts};
use super::patterns::CompiledPatterns;
use super::shape::{ANYTHING, PlainShape, SchemaShapes};
use crate::comparison::GoalSearch;
use crate::error::excerpt;
use crate::format::CompatibilityPolicy;

/// A statement about shapes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ShapeGoal {
    /// Each value of these types that has the second shape also has the first one.
    Reads(usize, usize, TypeMask),
    /// Each value of the writer has this branch of the reader's `oneOf`, and no other. If `written`
    /// is given, the writer is a `oneOf` too, and only the values of that branch are meant.
    ReadsOnly { reader: usize, branch: usize, writer: usize, written: Option<usize>, types: TypeMask },
    /// Two subschemas have the same keywords, and so have their subschemas.
    Same(usize, usize),
}

/// Compares plain shapes.
pub(super) struct StructureRules<'a> {
    shapes: &'a SchemaShapes<'a>,
    /// The patterns of the reader and of the writer.
    patterns: [&'a CompiledPatterns; 2],
    pub(super) is_lenient: bool,
}

/// Returns the goal that `reader` reads all values of `writer`.
pub(super) fn reads(reader: usize, writer: usize) -> ShapeGoal {
    ShapeGoal::Reads(reader, writer, ALL_TYPES)
}

impl<'a> StructureRules<'a> {
    pub(super) fn new(
        shapes: &'a SchemaShapes<'a>,
        patterns: [&'a CompiledPatterns; 2],
        policy: CompatibilityPolicy,
    ) -> Self {
        Self { shapes, patterns, is_lenient: policy == CompatibilityPolicy::Lenient }
    }

    pub(super) fn objects(&self, reader: &PlainShape<'_>, writer: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) {
        for name in reader.constraints.required.difference(&writer.constraints.required) {
            if !(self.is_lenient && reader.keyed("properties", name).is_some_and(|it| self.shapes.has_default(it))) {
                search.fail(name, "the reader requires the property, but the writer does not".to_owned());
            }
        }
        let names = [reader, writer].into_iter().flat_map(|shape| shape.children("properties").map(|(name, _)| name));
        for name in names.collect::<BTreeSet<_>>() {
            self.property(name, reader, writer, search);
        }
        // Leniently, a writer has other properties only if it says what they are.
        let declares_others = writer.children("patternProperties").next().is_some()
            || self.shapes.resolved(writer.other_properties) != ANYTHING;
        if !self.is_lenient || declares_others {
            pattern_properties(reader, writer, search);
        }
        // Leniently, a closed reader ignores the properties that it lacks.
        if !self.is_lenient || (declares_others && self.shapes.types[reader.other_properties] != 0) {
            other_properties(reader, writer, search);
        }
        if let Some(expected) = reader.child("propertyNames") {
            let written = writer.child("propertyNames").unwrap_or(ANYTHING);
            search.need("[propertyNames]", ShapeGoal::Reads(expected, written, STRING));
        }
        self.dependencies(reader, writer, search);
    }

    fn property(
        &self,
        name: &str,
        reader: &PlainShape<'_>,
        writer: &PlainShape<'_>,
        search: &mut GoalSearch<ShapeGoal>,
    ) {
        let (Some(expected), Some(written)) =
            (self.shapes_of(name, reader, search), self.shapes_of(name, writer, search))
        else {
            return search.fail(name, "the name cannot be matched with the patterns for properties".to_owned());
        };
        let is_undeclared = |shape: &PlainShape<'_>| shape.keyed("properties", name).is_none();
        let is_open = is_undeclared(writer) && written.iter().all(|it| self.shapes.resolved(*it) == ANYTHING);
        let is_dropped = expected == [reader.other_properties] && self.shapes.types[reader.other_properties] == 0;
        if self.is_lenient && (is_open || is_dropped) {
            return;
        }
        for expected in expected {
            let options: Vec<ShapeGoal> = written.iter().map(|written| reads(expected, *written)).collect();
            if is_open {
                let reason = "the reader restricts a property for which the writer's open object allows any value";
                search.need_any(name, &options, reason.to_owned());
            } else if is_undeclared(reader) && self.shapes.types[expected] == 0 {
                search.need_any(
                    name,
                    &options,
                    "the reader's closed object lacks this property of the writer".to_owned(),
                );
            } else {
                search.need_any_like_first(name, &options);
            }
        }
    }

    /// Returns all shapes that apply to the property `name`. There is at least one.
    fn shapes_of(&self, name: &str, object: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) -> Option<Vec<usize>> {
        let mut shapes = Vec::from_iter(object.keyed("properties", name));
        let patterns = self.patterns[usize::from(object.first == self.shapes.roots()[1])];
        for (text, shape) in object.children("patternProperties") {
            let pattern = patterns.get(text);
            search.spend(pattern.steps(name.len())).then_some(())?;
            shapes.extend(pattern.matches(&name.into()).ok()?.then_some(shape));
        }
        Some(if shapes.is_empty() { vec![object.other_properties] } else { shapes })
    }

    fn dependencies(&self, reader: &PlainShape<'_>, writer: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) {
        let is_possible = |name: &str, search: &mut GoalSearch<ShapeGoal>| {
            let types = &self.shapes.types;
            self.shapes_of(name, writer, search).is_none_or(|shapes| shapes.iter().all(|shape| types[*shape] != 0))
        };
        let (expected, written) = (dependent_names(reader), dependent_names(writer));
        search.spend(expected.len() + written.len());
        for (name, other) in expected.difference(&written) {
            if !writer.constraints.required.contains(other) && is_possible(name, search) {
                let reason =
                    format!("the reader requires `{}` with this property, but the writer does not", excerpt(other));
                search.fail(name, reason);
            }
        }
        for keyword in ["dependencies", "dependentSchemas"] {
            for (name, expected) in reader.children(keyword) {
                let written = writer.keyed("dependencies", name).or(writer.keyed("dependentSchemas", name));
                if is_possible(name, search) {
                    let goal = ShapeGoal::Reads(expected, written.unwrap_or(ANYTHING), OBJECT);
                    search.need(&format!("[dependency of {}]", excerpt(name)), goal);
                }
            }
        }
    }

    pub(super) fn arrays(&self, reader: &PlainShape<'_>, writer: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) {
        let [expected, written] =
            [reader, writer].map(|it| Vec::from_iter(it.children("prefixItems").map(|(_, id)| id)));
        let tuple_length = expected.len().max(written.len());
        for index in (0..=tuple_length).take(writer.constraints.items_max()) {
            let written = *written.get(index).unwrap_or(&writer.other_items);
            // An array cannot have items after one that has no possible value.
            if self.shapes.types[written] == 0 {
                break;
            }
            let step = if index < tuple_length { format!("[{index}]") } else { "[]".to_owned() };
            search.need(&step, reads(*expected.get(index).unwrap_or(&reader.other_items), written));
        }
        contained_items(reader, writer, search);
    }
}

/// Compares the reader's patterns for properties. Two different patterns are assumed to overlap.
fn pattern_properties(reader: &PlainShape<'_>, writer: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) {
    for (pattern, expected) in reader.children("patternProperties") {
        let step = format!("[pattern {}]", excerpt(pattern));
        if let Some(written) = writer.keyed("patternProperties", pattern) {
            search.need(&step, reads(expected, written));
            continue;
        }
        let written = writer.children("patternProperties").map(|(_, shape)| shape).chain([writer.other_properties]);
        written.for_each(|written| search.need(&step, reads(expected, written)));
    }
}

/// Compares the rules for the properties that have neither a name nor a pattern in the reader.
fn other_properties(reader: &PlainShape<'_>, writer: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) {
    let unmatched = writer.children("patternProperties").filter(|it| reader.keyed("patternProperties", it.0).is_none());
    for written in unmatched.map(|(_, shape)| shape).chain([writer.other_properties]) {
        search.need("[additionalProperties]", reads(reader.other_properties, written));
    }
}

/// Returns each pair of a property and another one that it requires.
fn dependent_names<'a>(object: &PlainShape<'a>) -> BTreeSet<(&'a str, &'a str)> {
    let lists = ["dependencies", "dependentRequired"].map(|keyword| object.constraints.node.get(keyword));
    let lists = lists.into_iter().flatten().filter_map(Value::as_object).flatten();
    lists.flat_map(|(name, others)| texts(others).into_iter().map(move |other| (name.as_str(), other))).collect()
}

fn contained_items(reader: &PlainShape<'_>, writer: &PlainShape<'_>, search: &mut GoalSearch<ShapeGoal>) {
    let Some(expected) = reader.child("contains") else { return };
    let count = |shape: &PlainShape<'_>, keyword| shape.constraints.node.get(keyword).and_then(Value::as_f64);
    let [fewest, fewest_written] = [reader, writer].map(|shape| count(shape, "minContains").unwrap_or(1.0));
    let [most, most_written] = [reader, writer].map(|shape| count(shape, "maxContains").unwrap_or(f64::INFINITY));
    let Some(written) = writer.child("contains").filter(|_| fewest <= fewest_written && most >= most_written) else {
        return search.fail("", "the reader's `contains` is stricter than the writer's".to_owned());
    };
    search.need("[contains]", reads(expected, written));
    if most.is_finite() {
        let reason = "the reader's `contains` counts more items than the writer's";
        search.need_any("", &[reads(written, expected)], reason.to_owned());
    }
}
