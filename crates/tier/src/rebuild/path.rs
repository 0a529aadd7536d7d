//! Chooses among overlapping segments. This is a pure computation.
//!
//! Compaction only removes records, so of all ways to cover the offsets, the one with the fewest
//! records is the latest state. Any other could have an old value without the tombstone that a
//! later pass has removed. Sizes cannot decide this, because compaction may enlarge a batch.

use std::ops::Range;

use ailurus_model::Offset;

use super::candidate::ListCandidate;

/// The offsets that a list takes from one candidate, or lacks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ListStep {
    pub(super) offsets: Range<Offset>,
    /// The place of the candidate, or `None` for a gap.
    pub(super) source: Option<usize>,
    /// Whether the candidate can be listed as it is. Otherwise its records must be copied.
    pub(super) is_whole: bool,
}

/// The cost of a path. Its fields are compared in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct PathCost {
    records: u128,
    copied_offsets: u128,
    shared_offsets: u128,
}

/// Returns the steps that lead from `from` to the end of the last candidate. No usable range may be
/// empty, or begin before `from`.
pub(super) fn choose(from: Offset, candidates: &[ListCandidate]) -> Vec<ListStep> {
    let mut points: Vec<Offset> = candidates.iter().flat_map(|it| [it.usable.start, it.usable.end]).collect();
    points.push(from);
    points.sort_unstable();
    points.dedup();
    let place = |offset: Offset| points.partition_point(|point| *point < offset);
    // The steps that end at each point. The first one begins at the point before.
    let gap = |pair: &[Offset]| vec![ListStep { offsets: pair[0]..pair[1], source: None, is_whole: false }];
    let mut arriving: Vec<Vec<ListStep>> = points.windows(2).map(gap).collect();
    for (number, candidate) in candidates.iter().enumerate() {
        let steps = &mut arriving[place(candidate.usable.start)..place(candidate.usable.end)];
        for copy in steps.iter_mut().map(|steps| &mut steps[0]).filter(|_| !candidate.is_damaged()) {
            if copy.source.is_none_or(|known| is_sparser(candidate, &candidates[known])) {
                copy.source = Some(number);
            }
        }
        if let Some(last) = steps.last_mut().filter(|_| candidate.usable.end == candidate.row.end) {
            last.push(ListStep { offsets: candidate.usable.clone(), source: Some(number), is_whole: true });
        }
    }
    let (mut costs, mut best) = (vec![PathCost::default()], Vec::new());
    for steps in arriving {
        let total = |step: ListStep| (add(costs[place(step.offsets.start)], &step, candidates), step);
        let (cost, step) = steps.into_iter().map(total).min_by_key(|(cost, _)| *cost).expect("a step is never removed");
        costs.push(cost);
        best.push(step);
    }
    let mut path: Vec<ListStep> = Vec::new();
    while let Some(step) = best.pop() {
        best.truncate(place(step.offsets.start));
        match path.last_mut() {
            Some(later) if later.source == step.source => later.offsets.start = step.offsets.start,
            _ => path.push(step),
        }
    }
    path.reverse();
    // A list has its shared rows at the end.
    let is_shared = |step: &ListStep| step.is_whole && step.source.is_some_and(|it| candidates[it].is_shared());
    let own = path.iter().rposition(|step| !is_shared(step)).unwrap_or(0);
    path[..own].iter_mut().for_each(|step| step.is_whole &= !is_shared(step));
    path
}

fn is_sparser(one: &ListCandidate, other: &ListCandidate) -> bool {
    let key = |it: &ListCandidate, against: &ListCandidate| {
        (u128::from(it.records()) * u128::from(against.span()), it.is_shared())
    };
    key(one, other) < key(other, one)
}

/// Returns the cost of a path that `step` continues.
fn add(mut cost: PathCost, step: &ListStep, candidates: &[ListCandidate]) -> PathCost {
    let span = u128::from(step.offsets.end.since(step.offsets.start).unsigned_abs());
    match step.source.map(|place| &candidates[place]) {
        // A damaged segment is worse than any other source, and better than none.
        None => cost.records += 3 * span,
        Some(source) if source.is_damaged() => cost.records += span + 1,
        Some(source) if step.is_whole => {
            cost.records += u128::from(source.records()).min(span);
            cost.shared_offsets += if source.is_shared() { span } else { 0 };
        }
        Some(_) => (cost.records, cost.copied_offsets) = (cost.records + span, cost.copied_offsets + span),
    }
    cost
}
