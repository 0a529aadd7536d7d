//! The sticky assignor of streams groups. Pure. Tasks, members and processes are numbers from 0.
//!
//! The assignor has these goals, from the most important one on:
//!
//! 1. Each task is active on one member, and no process has a task twice.
//! 2. The numbers of active tasks of any two members differ by at most one.
//! 3. As few active tasks as possible move.
//! 4. A task that moves goes to the process with its most recent state.
//! 5. Standbys even out the members' loads, and otherwise stay where their state is.
//!
//! Each step is a few passes over the tasks or the claims, so the time is `O(n log n)`.

mod loads;

use std::cmp::Reverse;

use loads::MemberLoads;

/// The name of the assignor in Kafka.
pub(super) const NAME: &str = "sticky";

/// The input of the assignor.
pub(super) struct StickyProblem {
    /// For each task, whether it has state. The tasks of a subtopology are consecutive.
    pub(super) is_stateful: Vec<bool>,
    /// For each member, the number of its process. No number is left out.
    pub(super) processes: Vec<usize>,
    /// Number of standbys of each stateful task. It is below the number of processes.
    pub(super) standbys: usize,
    pub(super) claims: Vec<TaskClaim>,
}

/// A reason to prefer a member for a task.
#[derive(Clone, Copy)]
pub(super) struct TaskClaim {
    pub(super) task: usize,
    pub(super) member: usize,
    pub(super) basis: ClaimBasis,
}

/// The basis of a claim, from the weakest to the strongest. The numbers are task offsets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClaimBasis {
    /// The task is a standby in the member's target assignment.
    PlannedStandby,
    /// The member's process has state of the task, which the member does not run.
    OnDisk(i64),
    /// The member runs the task as a standby.
    Standby(i64),
    /// The task is active in the member's target assignment.
    PlannedActive,
    /// The member runs the task.
    Active,
}

/// The members that get one task.
pub(super) struct TaskMembers {
    pub(super) active: usize,
    pub(super) standbys: Vec<usize>,
}

impl TaskMembers {
    /// Returns whether the process of `member` has the task.
    fn occupy(&self, processes: &[usize], member: usize) -> bool {
        self.standbys.iter().chain([&self.active]).any(|holder| processes[*holder] == processes[member])
    }
}

/// Returns the members of each task. The result is empty if there are no members.
pub(super) fn assign(mut problem: StickyProblem) -> Vec<TaskMembers> {
    if problem.processes.is_empty() {
        return Vec::new();
    }
    problem.claims = ordered(&problem.claims, problem.is_stateful.len());
    let mut actives = ActiveTasks::kept(&problem);
    actives.follow_state(&problem.claims);
    actives.release_surplus();
    let mut tasks = actives.complete();
    if problem.standbys > 0 {
        let mut loads = keep_standbys(&problem, &mut tasks);
        add_standbys(&problem, &mut tasks, &mut loads);
        balance_standbys(&problem.processes, &mut tasks, &mut loads);
    }
    tasks
}

/// Returns the claims ordered by task, with a counting sort, and then from the strongest one on.
fn ordered(claims: &[TaskClaim], tasks: usize) -> Vec<TaskClaim> {
    let mut ends = vec![0; tasks];
    claims.iter().for_each(|claim| ends[claim.task] += 1);
    (1..tasks).for_each(|task| ends[task] += ends[task - 1]);
    let mut ordered = claims.to_vec();
    for claim in claims {
        ends[claim.task] -= 1;
        ordered[ends[claim.task]] = *claim;
    }
    for of_task in ordered.chunk_by_mut(|one, next| one.task == next.task) {
        of_task.sort_unstable_by_key(|claim| (Reverse(claim.basis), claim.member));
    }
    ordered
}

/// The active tasks while they are being assigned.
struct ActiveTasks<'a> {
    owners: Vec<Option<usize>>,
    loads: MemberLoads<'a>,
    /// Number of tasks that each member gets at least.
    minimum: usize,
    /// Number of tasks that each member may have: `minimum` or one more.
    quotas: Vec<usize>,
    /// Number of quotas that have yet to be raised.
    spare: usize,
}

impl<'a> ActiveTasks<'a> {
    /// Leaves each task with its owner. The higher quotas go to members that can fill them.
    fn kept(problem: &'a StickyProblem) -> Self {
        let (tasks, members) = (problem.is_stateful.len(), problem.processes.len());
        let (mut owners, mut loads) = (vec![None; tasks], vec![0; members]);
        for claim in problem.claims.iter().filter(|claim| claim.basis >= ClaimBasis::PlannedActive) {
            if owners[claim.task].is_none() {
                owners[claim.task] = Some(claim.member);
                loads[claim.member] += 1;
            }
        }
        let (minimum, mut spare) = (tasks / members, tasks % members);
        let mut quotas = vec![minimum; members];
        for member in (0..members).filter(|member| loads[*member] > minimum).take(spare) {
            quotas[member] += 1;
            spare -= 1;
        }
        ActiveTasks { owners, loads: MemberLoads::new(&problem.processes, loads), minimum, quotas, spare }
    }

    /// Gives the tasks that must move to processes with their state. Tasks without an owner come
    /// first, because an owner above its quota can give up any of its tasks.
    fn follow_state(&mut self, claims: &[TaskClaim]) {
        let mut claims =
            Vec::from_iter(claims.iter().filter(|it| self.has_room(self.loads.lightest_beside(it.member))));
        // Any prefix of this order has tasks at even distances, and so a share of each subtopology.
        claims.sort_by_key(|claim| Reverse(claim.task.reverse_bits()));
        let strongest = claims.chunk_by(|one, next| one.task == next.task).map(|of_task| &of_task[0]);
        for claim in strongest.chain(&claims) {
            if self.owners[claim.task].is_none() {
                self.try_move(claim);
            }
        }
        for claim in claims {
            if self.owners[claim.task].is_some_and(|owner| self.loads.of(owner) > self.quotas[owner]) {
                self.try_move(claim);
            }
        }
    }

    fn has_room(&self, member: usize) -> bool {
        self.loads.of(member) < self.minimum + usize::from(self.spare > 0)
    }

    /// Moves a task to the member of the claim or to another one of its process, if one has room.
    fn try_move(&mut self, claim: &TaskClaim) {
        let has_room = |member: &usize| self.has_room(*member);
        let Some(member) = [claim.member, self.loads.lightest_beside(claim.member)].into_iter().find(has_room) else {
            return;
        };
        if self.loads.of(member) == self.minimum {
            self.quotas[member] += 1;
            self.spare -= 1;
        }
        self.loads.add(member);
        if let Some(before) = self.owners[claim.task].replace(member) {
            self.loads.set(before, self.loads.of(before) - 1);
        }
    }

    /// Takes tasks from the members above their quotas. It takes them at even distances, so that
    /// each subtopology stays spread over the members.
    fn release_surplus(&mut self) {
        // Each member begins at another position, or all would give up the same subtopology.
        let givers = Vec::from_iter((0..self.quotas.len()).filter(|it| self.loads.of(*it) > self.quotas[*it]));
        let mut credits = vec![0; self.quotas.len()];
        for (rank, member) in givers.iter().enumerate() {
            credits[*member] = rank * self.loads.of(*member) / givers.len();
        }
        for owner in &mut self.owners {
            let Some(member) = *owner else { continue };
            let load = self.loads.of(member);
            credits[member] += load.saturating_sub(self.quotas[member]);
            if credits[member] >= load {
                credits[member] -= load;
                *owner = None;
            }
        }
        for (member, quota) in self.quotas.iter().enumerate() {
            if self.loads.of(member) > *quota {
                self.loads.set(member, *quota);
            }
        }
    }

    /// Gives each remaining task to the least loaded member.
    fn complete(mut self) -> Vec<TaskMembers> {
        let mut lightest = || {
            let member = self.loads.lightest();
            self.loads.add(member);
            member
        };
        let owners = self.owners.into_iter().map(|owner| owner.unwrap_or_else(&mut lightest));
        owners.map(|active| TaskMembers { active, standbys: Vec::new() }).collect()
    }
}

/// Places standbys where the strongest claims are. Returns the loads with tasks of both roles.
fn keep_standbys<'a>(problem: &'a StickyProblem, tasks: &mut [TaskMembers]) -> MemberLoads<'a> {
    let mut loads = vec![0; problem.processes.len()];
    tasks.iter().for_each(|task| loads[task.active] += 1);
    for claim in problem.claims.iter().filter(|claim| problem.is_stateful[claim.task]) {
        let task = &mut tasks[claim.task];
        if task.standbys.len() < problem.standbys && !task.occupy(&problem.processes, claim.member) {
            task.standbys.push(claim.member);
            loads[claim.member] += 1;
        }
    }
    MemberLoads::new(&problem.processes, loads)
}

/// Gives the missing standbys to the least loaded members. The tasks of one member are handled
/// together, so their standbys are on different members, which can all take over at once.
fn add_standbys(problem: &StickyProblem, tasks: &mut [TaskMembers], loads: &mut MemberLoads<'_>) {
    let stateful = tasks.iter_mut().zip(&problem.is_stateful).filter_map(|(task, has_state)| has_state.then_some(task));
    let mut lacking = Vec::from_iter(stateful.filter(|task| task.standbys.len() < problem.standbys));
    lacking.sort_by_key(|task| (problem.processes[task.active], task.active));
    for task in lacking {
        while task.standbys.len() < problem.standbys {
            let member = loads.lightest_allowed(|member| !task.occupy(&problem.processes, member));
            let member = member.expect("there are more processes than standbys");
            task.standbys.push(member);
            loads.add(member);
        }
    }
}

/// Moves standbys to members that have at least two tasks less. Members above the average give up
/// theirs first, so that no member gives up one standby only to receive another one.
fn balance_standbys(processes: &[usize], tasks: &mut [TaskMembers], loads: &mut MemberLoads<'_>) {
    let average = tasks.iter().map(|task| 1 + task.standbys.len()).sum::<usize>() / processes.len();
    for threshold in [average + 1, average, 0] {
        let lowest = loads.of(loads.lightest());
        for task in tasks.iter_mut() {
            for index in 0..task.standbys.len() {
                let (from, load) = (task.standbys[index], loads.of(task.standbys[index]));
                let is_allowed = |to: usize| processes[to] == processes[from] || !task.occupy(processes, to);
                if load <= threshold.max(lowest + 1) {
                    continue;
                }
                let Some(to) = loads.lightest_allowed(is_allowed).filter(|to| loads.of(*to) + 1 < load) else {
                    continue;
                };
                // Within its process, a standby keeps its state.
                let beside = loads.lightest_beside(from);
                let to = if loads.of(beside) < average.min(load - 1) { beside } else { to };
                task.standbys[index] = to;
                loads.set(from, load - 1);
                loads.add(to);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Kafka's assignor makes this choice, and a test of Kafka Streams relies on it.
    #[test]
    fn a_second_member_gets_the_second_of_two_tasks() {
        for (processes, first) in [([0, 0], 0), ([0, 0], 1), ([0, 1], 0), ([0, 1], 1)] {
            let claims =
                Vec::from_iter((0..2).map(|task| TaskClaim { task, member: first, basis: ClaimBasis::Active }));
            let problem =
                StickyProblem { is_stateful: vec![false; 2], processes: processes.into(), standbys: 0, claims };
            let owners = Vec::from_iter(assign(problem).iter().map(|task| task.active));
            assert_eq!(owners, [first, 1 - first], "{processes:?}");
        }
    }
}
