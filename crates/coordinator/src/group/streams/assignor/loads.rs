//! The number of tasks of each member, ordered so that the least loaded member is found quickly.

use std::collections::BTreeSet;

/// The average load of a process is compared in these fractions of a task.
const AVERAGE_SCALE: usize = 1024;

/// A member's load, a number that breaks ties, and the member, in this order of significance.
/// They are packed into one integer, because comparing ranks is most of the assignor's work.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct LoadRank(u128);

impl LoadRank {
    fn new(load: usize, tie: usize, member: usize) -> Self {
        LoadRank(((load as u128) << 96) | ((tie as u128) << 32) | member as u128)
    }

    fn load(self) -> usize {
        (self.0 >> 96) as usize
    }

    fn member(self) -> usize {
        self.0 as u32 as usize
    }
}

/// The loads of all members. Each change takes logarithmic time.
pub(super) struct MemberLoads<'a> {
    /// For each member, the number of its process.
    processes: &'a [usize],
    loads: Vec<usize>,
    by_process: Vec<ProcessLoad>,
    /// The rank of each process.
    ranks: BTreeSet<LoadRank>,
}

#[derive(Clone, Default)]
struct ProcessLoad {
    members: BTreeSet<LoadRank>,
    total: usize,
    rank: LoadRank,
}

impl ProcessLoad {
    /// Ranks the process by its least loaded member. The average load breaks ties, which spreads
    /// tasks over the processes if there are more members than tasks.
    fn update_rank(&mut self) -> LoadRank {
        let first = *self.members.first().expect("a process has a member");
        self.rank = LoadRank::new(first.load(), self.total * AVERAGE_SCALE / self.members.len(), first.member());
        self.rank
    }
}

impl<'a> MemberLoads<'a> {
    pub(super) fn new(processes: &'a [usize], loads: Vec<usize>) -> Self {
        let mut by_process = vec![ProcessLoad::default(); processes.iter().max().map_or(0, |last| last + 1)];
        for (member, (process, load)) in processes.iter().zip(&loads).enumerate() {
            by_process[*process].members.insert(LoadRank::new(*load, 0, member));
            by_process[*process].total += load;
        }
        MemberLoads {
            processes,
            loads,
            ranks: by_process.iter_mut().map(ProcessLoad::update_rank).collect(),
            by_process,
        }
    }

    pub(super) fn of(&self, member: usize) -> usize {
        self.loads[member]
    }

    /// Iterates over the least loaded member of each process, from the lowest load on.
    pub(super) fn lightest(&self) -> impl Iterator<Item = usize> {
        self.ranks.iter().map(|rank| rank.member())
    }

    /// Returns the least loaded member in the process of `member`.
    pub(super) fn lightest_beside(&self, member: usize) -> usize {
        self.by_process[self.processes[member]].rank.member()
    }

    pub(super) fn add(&mut self, member: usize) {
        self.set(member, self.loads[member] + 1);
    }

    pub(super) fn set(&mut self, member: usize, load: usize) {
        let process = &mut self.by_process[self.processes[member]];
        let before = std::mem::replace(&mut self.loads[member], load);
        self.ranks.remove(&process.rank);
        process.members.remove(&LoadRank::new(before, 0, member));
        process.members.insert(LoadRank::new(load, 0, member));
        process.total = process.total + load - before;
        self.ranks.insert(process.update_rank());
    }
}
