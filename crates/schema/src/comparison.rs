//! The comparison of two recursive schemas, without recursion.
//!
//! A *goal* is a statement such as "this type can read that type". It holds if all its *demands*
//! are met, and a demand is met if one of its options, which are goals again, holds. Each goal is
//! expanded once, and holds unless a failure reaches it. A goal that depends on itself therefore
//! holds, which is right for recursive types, because data is finite.

use std::collections::BTreeMap;

use crate::error::{InputFault, excerpt};
use crate::limits::{COMPARISON_STEPS_MAX, REASONS_MAX};

/// The steps as which a demand and each of its options count, because they stay in memory.
const STORED_STEPS: usize = 16;

/// The state of a comparison. The rules of a format add the demands of the current goal to it.
pub(crate) struct GoalSearch<G> {
    numbers: BTreeMap<G, usize>,
    /// The goals by their number, which is also the order in which they are expanded.
    goals: Vec<G>,
    graph: DemandGraph,
    steps: usize,
}

/// The demands of all goals. It knows goals only by their number.
#[derive(Default)]
struct DemandGraph {
    /// Ordered by their owner.
    demands: Vec<GoalDemand>,
    /// For each goal, the demands of which it is an option.
    users: Vec<Vec<usize>>,
    current: usize,
}

struct GoalDemand {
    owner: usize,
    /// The options that have not failed.
    options_left: usize,
    /// The field or item that the demand concerns, or an empty text.
    step: String,
    explanation: DemandExplanation,
}

/// What is reported if a demand is not met.
enum DemandExplanation {
    Reason(String),
    /// The reasons why this goal fails.
    Goal(usize),
}

impl<G: Copy + Ord> GoalSearch<G> {
    /// Returns the reasons why `root` does not hold. `expand` adds the demands of one goal.
    pub(crate) fn problems(root: G, mut expand: impl FnMut(G, &mut Self)) -> Vec<String> {
        let mut search = Self { numbers: BTreeMap::new(), goals: Vec::new(), graph: DemandGraph::default(), steps: 0 };
        search.number(root);
        while let Some(&goal) = search.goals.get(search.graph.current) {
            expand(goal, &mut search);
            if !search.spend(1) {
                return vec![format!("The schemas cannot be compared within {COMPARISON_STEPS_MAX} steps.")];
            }
            search.graph.current += 1;
        }
        search.graph.propagate_failures();
        search.graph.reasons()
    }

    /// Counts work. Returns `false` if the comparison has reached its limit, and will be ended.
    pub(crate) fn spend(&mut self, steps: usize) -> bool {
        self.steps = self.steps.saturating_add(steps);
        self.steps <= COMPARISON_STEPS_MAX
    }

    /// Makes the current goal fail.
    pub(crate) fn fail(&mut self, step: &str, reason: String) {
        self.demand(step, &[], DemandExplanation::Reason(reason));
    }

    /// Demands that `goal` holds.
    pub(crate) fn need(&mut self, step: &str, goal: G) {
        self.need_any_like_first(step, &[goal]);
    }

    /// Demands that one of `options` holds, and reports `reason` otherwise.
    pub(crate) fn need_any(&mut self, step: &str, options: &[G], reason: String) {
        self.demand(step, options, DemandExplanation::Reason(reason));
    }

    /// Demands that one of `options` holds, and reports the reasons of the first one otherwise.
    /// The demand fails only after that goal has failed, so its reasons never lead in a circle.
    pub(crate) fn need_any_like_first(&mut self, step: &str, options: &[G]) {
        let first = self.number(options[0]);
        self.demand(step, options, DemandExplanation::Goal(first));
    }

    fn demand(&mut self, step: &str, options: &[G], explanation: DemandExplanation) {
        if !self.spend(STORED_STEPS * (1 + options.len())) {
            return;
        }
        for option in options {
            let number = self.number(*option);
            self.graph.users[number].push(self.graph.demands.len());
        }
        let (owner, options_left) = (self.graph.current, options.len());
        self.graph.demands.push(GoalDemand { owner, options_left, step: excerpt(step), explanation });
    }

    fn number(&mut self, goal: G) -> usize {
        *self.numbers.entry(goal).or_insert_with(|| {
            self.goals.push(goal);
            self.graph.users.push(Vec::new());
            self.goals.len() - 1
        })
    }
}

impl DemandGraph {
    fn propagate_failures(&mut self) {
        let unmet = self.demands.iter().filter(|demand| demand.options_left == 0);
        let mut failed: Vec<usize> = unmet.map(|demand| demand.owner).collect();
        while let Some(goal) = failed.pop() {
            // The list is empty if the goal has failed before.
            for user in std::mem::take(&mut self.users[goal]) {
                let demand = &mut self.demands[user];
                demand.options_left -= 1;
                if demand.options_left == 0 {
                    failed.push(demand.owner);
                }
            }
        }
    }

    /// Follows the unmet demands from the root, so that each reason has its shortest path.
    fn reasons(&self) -> Vec<String> {
        // For each goal that was reached, the demand that led to it.
        let mut reached_by = vec![None; self.users.len()];
        let (mut queue, mut next, mut reasons) = (vec![0], 0, Vec::new());
        while let Some(&goal) = queue.get(next).filter(|_| reasons.len() < REASONS_MAX) {
            next += 1;
            let first = self.demands.partition_point(|demand| demand.owner < goal);
            let owned = self.demands[first..].iter().take_while(|demand| demand.owner == goal);
            for demand in owned.filter(|demand| demand.options_left == 0) {
                match demand.explanation {
                    DemandExplanation::Reason(ref reason) if reasons.len() < REASONS_MAX => {
                        reasons.push(sentence(demand, reason, &reached_by));
                    }
                    DemandExplanation::Goal(inner) if inner != 0 && reached_by[inner].is_none() => {
                        reached_by[inner] = Some(demand);
                        queue.push(inner);
                    }
                    _ => {}
                }
            }
        }
        reasons.dedup();
        reasons
    }
}

fn sentence(demand: &GoalDemand, reason: &str, reached_by: &[Option<&GoalDemand>]) -> String {
    let steps = std::iter::successors(Some(demand), |demand| reached_by[demand.owner]).map(|demand| &demand.step);
    steps.fold(InputFault::new(reason.to_owned()), |fault, step| fault.inside(step)).sentence()
}
