//! The number of tasks of each member, ordered so that the least loaded member is found quickly.

/// The average load of a process is compared in these fractions of a task.
const AVERAGE_SCALE: usize = 1024;

/// A member's load, a number that breaks ties, and the member, in this order of significance.
/// They are packed into one integer, because comparing ranks is most of the assignor's work.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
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

/// A tournament tree over at least one rank. The second half of the nodes are the ranks, and each
/// node `n` from 1 on before them has the lower of the nodes `2n` and `2n + 1`.
struct RankTree(Vec<LoadRank>);

impl RankTree {
    fn new(ranks: &[LoadRank]) -> Self {
        let mut nodes = ranks.repeat(2);
        for node in (1..ranks.len()).rev() {
            nodes[node] = nodes[2 * node].min(nodes[2 * node + 1]);
        }
        RankTree(nodes)
    }

    fn len(&self) -> usize {
        self.0.len() / 2
    }

    fn lowest(&self) -> LoadRank {
        self.0[1]
    }

    /// Returns the lowest rank below `node` whose member is allowed.
    fn lowest_allowed(&self, mut node: usize, is_allowed: &impl Fn(usize) -> bool) -> Option<LoadRank> {
        let first = self.0[node];
        if is_allowed(first.member()) {
            return Some(first);
        }
        // All other ranks are in the subtrees beside the path to the refused one.
        let mut best: Option<LoadRank> = None;
        while node < self.len() {
            node = 2 * node + usize::from(self.0[2 * node] != first);
            if best.is_none_or(|best| self.0[node ^ 1] < best) {
                best = self.lowest_allowed(node ^ 1, is_allowed).into_iter().chain(best).min();
            }
        }
        best
    }

    fn set(&mut self, index: usize, mut rank: LoadRank) {
        let mut node = self.len() + index;
        while node > 0 {
            self.0[node] = rank;
            rank = rank.min(self.0[node ^ 1]);
            node /= 2;
        }
    }
}

/// The loads of all members, of which there is at least one. Each change takes logarithmic time.
pub(super) struct MemberLoads<'a> {
    /// For each member, the number of its process.
    processes: &'a [usize],
    /// For each member, its index among those of its process.
    indexes: Vec<usize>,
    loads: Vec<usize>,
    by_process: Vec<ProcessLoad>,
    /// The rank of each process.
    ranks: RankTree,
}

struct ProcessLoad {
    members: RankTree,
    total: usize,
}

impl ProcessLoad {
    fn new(members: &[LoadRank]) -> Self {
        ProcessLoad { members: RankTree::new(members), total: members.iter().map(|rank| rank.load()).sum() }
    }

    /// Ranks the process by its least loaded member. The average load breaks ties, which spreads
    /// tasks over the processes if there are more members than tasks.
    fn rank(&self) -> LoadRank {
        let first = self.members.lowest();
        LoadRank::new(first.load(), self.total * AVERAGE_SCALE / self.members.len(), first.member())
    }
}

impl<'a> MemberLoads<'a> {
    pub(super) fn new(processes: &'a [usize], loads: Vec<usize>) -> Self {
        let mut members = vec![Vec::new(); processes.iter().max().map_or(0, |last| last + 1)];
        let mut indexes = Vec::with_capacity(loads.len());
        for (member, (process, load)) in processes.iter().zip(&loads).enumerate() {
            indexes.push(members[*process].len());
            members[*process].push(LoadRank::new(*load, 0, member));
        }
        let by_process = Vec::from_iter(members.iter().map(|ranks| ProcessLoad::new(ranks)));
        let ranks = RankTree::new(&Vec::from_iter(by_process.iter().map(ProcessLoad::rank)));
        MemberLoads { processes, indexes, loads, by_process, ranks }
    }

    pub(super) fn of(&self, member: usize) -> usize {
        self.loads[member]
    }

    /// Returns the least loaded member.
    pub(super) fn lightest(&self) -> usize {
        self.ranks.lowest().member()
    }

    /// Returns the least loaded member that is allowed. Only the least loaded member of each
    /// process is asked about, and each refusal takes logarithmic time.
    pub(super) fn lightest_allowed(&self, is_allowed: impl Fn(usize) -> bool) -> Option<usize> {
        self.ranks.lowest_allowed(1, &is_allowed).map(LoadRank::member)
    }

    /// Returns the least loaded member in the process of `member`.
    pub(super) fn lightest_beside(&self, member: usize) -> usize {
        self.by_process[self.processes[member]].members.lowest().member()
    }

    pub(super) fn add(&mut self, member: usize) {
        self.set(member, self.loads[member] + 1);
    }

    pub(super) fn set(&mut self, member: usize, load: usize) {
        let process = &mut self.by_process[self.processes[member]];
        let before = std::mem::replace(&mut self.loads[member], load);
        process.members.set(self.indexes[member], LoadRank::new(load, 0, member));
        process.total = process.total + load - before;
        self.ranks.set(self.processes[member], process.rank());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tree_of_any_size_finds_the_lowest_allowed_rank() {
        for count in 1..20 {
            let mut ranks = Vec::from_iter((0..count).map(|member| LoadRank::new(member * 5 % 7, 0, member)));
            let mut tree = RankTree::new(&ranks);
            for step in 0..100 {
                let (member, is_allowed) = (step % count, |member: usize| member % 3 != step % 4);
                ranks[member] = LoadRank::new(step * 7 % 11, 0, member);
                tree.set(member, ranks[member]);
                let expected = ranks.iter().copied().filter(|rank| is_allowed(rank.member())).min();
                assert_eq!(tree.lowest_allowed(1, &is_allowed), expected);
            }
        }
    }
}
