//! The rules by which one JSON Schema allows all values that another one allows.
//!
//! The rules are sufficient, but not necessary: a pair for which they find no proof is reported as
//! incompatible. This module has those for `allOf`, `anyOf`, `oneOf`, `not` and `if`.

use super::constraints::{ARRAY, OBJECT, TypeMask, describe};
use super::graph::Subschema;

use super::shape::{ANYTHING, PlainShape, SchemaShape, SchemaShapes};
use super::structures::{ShapeGoal, StructureRules, reads};
use super::validation::CompiledSchema;
use crate::comparison::GoalSearch;
use crate::format::CompatibilityPolicy;

/// The branches of a `oneOf` that are all tried for one branch of the writer. Of more branches,
/// only those at the same position are tried.
const TRIED_BRANCHES_MAX: usize = 8;

type ShapeSearch = GoalSearch<ShapeGoal>;

/// Returns the reasons why `reader` may refuse a value that `writer` allows.
pub(super) fn problems(reader: &CompiledSchema, writer: &CompiledSchema, policy: CompatibilityPolicy) -> Vec<String> {
    let (graphs, patterns) = ([&reader.graph, &writer.graph], [&reader.patterns, &writer.patterns]);
    if graphs[0].nodes == graphs[1].nodes && graphs[0].has_dynamic_targets == graphs[1].has_dynamic_targets {
        return Vec::new();
    }
    let empty = Subschema::default();
    let shapes = SchemaShapes::new(graphs, &empty);
    let mut rules =
        ShapeRules { shapes: &shapes, structures: StructureRules::new(&shapes, patterns, policy), disjoint_steps: 0 };
    let [reader, writer] = shapes.roots();
    ShapeSearch::problems(reads(reader, writer), |goal, search| {
        let steps_before = rules.disjoint_steps;
        rules.expand(goal, search);
        search.spend(rules.disjoint_steps - steps_before);
    })
}

struct ShapeRules<'a> {
    shapes: &'a SchemaShapes<'a>,
    structures: StructureRules<'a>,
    disjoint_steps: usize,
}

impl<'a> ShapeRules<'a> {
    fn expand(&mut self, goal: ShapeGoal, search: &mut ShapeSearch) {
        match goal {
            ShapeGoal::Reads(reader, writer, types) => {
                let (reader, writer) = (self.shapes.resolved(reader), self.shapes.resolved(writer));
                let types = types & self.shapes.types[writer];
                if reader != ANYTHING && types != 0 {
                    self.reads(reader, writer, types, search);
                }
            }
            ShapeGoal::ReadsOnly { reader, branch, writer, written, types } => {
                self.reads_only((reader, branch), (writer, written), types, search);
            }
            ShapeGoal::Same(left, right) => self.same(left, right, search),
        }
    }

    fn reads(&mut self, reader: usize, writer: usize, types: TypeMask, search: &mut ShapeSearch) {
        use SchemaShape::{All, Any, Conditional, Not, One, Opaque, Plain};
        let goal = |reader: usize, writer: usize| ShapeGoal::Reads(reader, writer, types);
        let shapes = self.shapes;
        match (&shapes.all[reader], &shapes.all[writer]) {
            _ if types & shapes.types[reader] == 0 && !matches!(shapes.all[writer], Any(_) | One(_)) => {
                search.fail("", format!("the writer allows {}, but the reader does not", describe(types)));
            }
            (All(parts), _) => parts.iter().for_each(|part| search.need("", goal(*part, writer))),
            (One(_), One(written)) => {
                (0..written.len()).for_each(|at| self.one_of(reader, writer, Some(at), types, search))
            }
            (_, Any(written) | One(written)) => written.iter().for_each(|part| search.need("", goal(reader, *part))),
            (Any(_) | One(_), _) if types.count_ones() > 1 && self.splits(reader, types) => {
                let each_type = (0..TypeMask::BITS).map(|bit| types & (1 << bit)).filter(|single| *single != 0);
                each_type.for_each(|single| search.need("", ShapeGoal::Reads(reader, writer, single)));
            }
            (Any(parts), _) => {
                search.spend(parts.len());
                let possible = self.possible_branches(parts, writer, types);
                let options = possible.into_iter().map(|at| goal(parts[at], writer)).collect();
                self.any_branch(reader, writer, types, options, search);
            }
            (One(_), _) => self.one_of(reader, writer, None, types, search),
            (Not(excluded), _) if self.are_disjoint(*excluded, writer, types) => {}
            (_, All(_)) => search.need_any_like_first("", &self.by_parts(reader, writer, types)),
            (Not(expected), Not(written)) => {
                let reason = "the reader's `not` excludes more than the writer's";
                search.need_any("", &[goal(*written, *expected)], reason.to_owned());
            }
            (Conditional(expected), Conditional(written)) => {
                for condition in [goal(expected[0], written[0]), goal(written[0], expected[0])] {
                    search.need_any("", &[condition], "the reader's `if` differs from the writer's".to_owned());
                }
                search.need("[then]", goal(expected[1], written[1]));
                search.need("[else]", goal(expected[2], written[2]));
            }
            (Conditional([_, then, otherwise]), _) => {
                search.need("[then]", goal(*then, writer));
                search.need("[else]", goal(*otherwise, writer));
            }
            (Opaque(expected), Opaque(written)) => {
                search.need_any("", &[ShapeGoal::Same(*expected, *written)], opaque_reason())
            }
            (Opaque(_), _) => search.fail("", opaque_reason()),
            (Not(_), _) => search.fail("", "the reader's `not` may exclude values that the writer allows".to_owned()),
            (Plain(expected), Plain(written)) => self.plain(expected, written, types, search),
            (Plain(_), _) => search.need("", goal(reader, ANYTHING)),
        }
    }

    fn plain(&mut self, reader: &PlainShape<'_>, writer: &PlainShape<'_>, types: TypeMask, search: &mut ShapeSearch) {
        search.spend(reader.constraints.size() + writer.constraints.size());
        reader.constraints.problems(&writer.constraints, types).into_iter().for_each(|reason| search.fail("", reason));
        if types & reader.constraints.types & OBJECT != 0 {
            self.structures.objects(reader, writer, search);
        }
        if types & reader.constraints.types & ARRAY != 0 {
            self.structures.arrays(reader, writer, search);
        }
    }

    /// Returns whether the branches of `reader` do not each allow all `types` or none of them.
    fn splits(&self, reader: usize, types: TypeMask) -> bool {
        self.branches(reader).iter().any(|branch| ![0, types].contains(&(self.shapes.types[*branch] & types)))
    }

    /// Returns the goals that `reader` reads one part of the conjunction `writer`. Parts of the
    /// same kind as the reader come first.
    fn by_parts(&self, reader: usize, writer: usize, types: TypeMask) -> Vec<ShapeGoal> {
        let SchemaShape::All(parts) = &self.shapes.all[writer] else { return Vec::new() };
        let kind = |id: usize| std::mem::discriminant(&self.shapes.all[self.shapes.resolved(id)]);
        let (alike, others): (Vec<usize>, Vec<usize>) = parts.iter().partition(|part| kind(**part) == kind(reader));
        alike.into_iter().chain(others).map(|part| ShapeGoal::Reads(reader, part, types)).collect()
    }

    /// Demands that one of `options` holds, or that `reader` reads a part of `writer`.
    fn any_branch(
        &self,
        reader: usize,
        writer: usize,
        types: TypeMask,
        options: Vec<ShapeGoal>,
        search: &mut ShapeSearch,
    ) {
        match &[options, self.by_parts(reader, writer, types)].concat()[..] {
            [only] => search.need("", *only),
            options => {
                let reason =
                    format!("no branch of the reader accepts all that the writer allows for {}", describe(types));
                search.need_any("", options, reason);
            }
        }
    }

    /// Demands that exactly one branch of `reader` reads `writer`, or its branch `written`.
    fn one_of(
        &mut self,
        reader: usize,
        writer: usize,
        written: Option<usize>,
        types: TypeMask,
        search: &mut ShapeSearch,
    ) {
        let (branches, source) = (self.branches(reader), written.map_or(writer, |at| self.branches(writer)[at]));
        let types = types & self.shapes.types[source];
        if types == 0 || !search.spend(branches.len()) {
            return;
        }
        let mut possible = self.possible_branches(branches, source, types);
        if let Some(at) = written.filter(|_| possible.len() > TRIED_BRANCHES_MAX) {
            possible = self.counterparts(at, writer, reader).collect();
        }
        let mut options: Vec<ShapeGoal> = possible
            .into_iter()
            .map(|branch| ShapeGoal::ReadsOnly { reader, branch, writer, written, types })
            .collect();
        // A branch of the writer with several types can be read by several branches.
        options.extend((written.is_some() && options.len() > 1).then_some(ShapeGoal::Reads(reader, source, types)));
        self.any_branch(reader, writer, types, options, search);
    }

    /// Returns the positions of the `branches` that may read `writer`.
    fn possible_branches(&mut self, branches: &[usize], writer: usize, types: TypeMask) -> Vec<usize> {
        let mut possible: Vec<usize> =
            (0..branches.len()).filter(|at| !self.are_disjoint(branches[*at], writer, types)).collect();
        // Leniently, an object can read another one with which it shares no value.
        if possible.is_empty() && self.structures.is_lenient {
            possible.extend((0..branches.len()).filter(|at| self.shapes.types[branches[*at]] & types & OBJECT != 0));
        }
        possible
    }

    fn reads_only(
        &mut self,
        (reader, branch): (usize, usize),
        (writer, written): (usize, Option<usize>),
        types: TypeMask,
        search: &mut ShapeSearch,
    ) {
        let (branches, source) = (self.branches(reader), written.map_or(writer, |at| self.branches(writer)[at]));
        search.spend(branches.len());
        search.need("", ShapeGoal::Reads(branches[branch], source, types));
        for (at, other) in branches.iter().enumerate() {
            if at == branch || self.are_disjoint(*other, source, types) {
                continue;
            }
            // A value of one branch of the writer has no other branch of the writer.
            let rivals = self.counterparts(at, reader, writer).filter(|rival| written.is_some_and(|own| own != *rival));
            let options =
                Vec::from_iter(rivals.map(|rival| ShapeGoal::Reads(self.branches(writer)[rival], *other, types)));
            let reason = "a value of the writer may match more than one branch of the reader's `oneOf`";
            search.need_any("", &options, reason.to_owned());
        }
    }

    /// Returns the positions in the branches of `to` that may correspond to position `at` in those
    /// of `from`: all of a few, and otherwise the same one from the start and from the end.
    fn counterparts(&self, at: usize, from: usize, to: usize) -> impl Iterator<Item = usize> + use<> {
        let count = self.branches(to).len();
        let from_end = (at + count).checked_sub(self.branches(from).len()).filter(|other| *other != at);
        let positions = if count <= TRIED_BRANCHES_MAX {
            (0..count).collect()
        } else {
            Vec::from_iter(from_end.into_iter().chain([at]))
        };
        positions.into_iter().filter(move |position| *position < count)
    }

    fn same(&self, left: usize, right: usize, search: &mut ShapeSearch) {
        let ((left, left_first), (right, right_first)) = (self.shapes.subschema(left), self.shapes.subschema(right));
        let labels = |node: &'a Subschema| node.edges.iter().map(|edge| (edge.keyword, &edge.key));
        let keywords = |node: &'a Subschema| (node.is_false, node.draft, &node.assertions);
        search.spend(
            left.edges.len() + left.assertions.iter().filter_map(|it| it.1.as_array()).map(Vec::len).sum::<usize>(),
        );
        if left.is_dynamic() || keywords(left) != keywords(right) || !labels(left).eq(labels(right)) {
            return search.fail("", opaque_reason());
        }
        for (left, right) in left.edges.iter().zip(&right.edges) {
            search.need("", ShapeGoal::Same(left_first + left.target, right_first + right.target));
        }
    }

    fn are_disjoint(&mut self, left: usize, right: usize, types: TypeMask) -> bool {
        self.shapes.are_disjoint([left, right], types, &mut self.disjoint_steps)
    }

    fn branches(&self, id: usize) -> &'a [usize] {
        match &self.shapes.all[id] {
            SchemaShape::Any(branches) | SchemaShape::One(branches) => branches,
            _ => &[],
        }
    }
}

fn opaque_reason() -> String {
    "the reader has a dynamic reference or an `unevaluated` keyword, and the schemas differ".to_owned()
}
