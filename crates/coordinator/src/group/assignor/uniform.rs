//! The `uniform` assignor: gives members equally many partitions, and moves few of them.
//!
//! 1. Members keep their partitions, as far as they still subscribe to them.
//! 2. Each partition without an owner goes to the subscriber with the fewest partitions.
//! 3. The member with the most partitions passes one to a subscriber that has at least two fewer,
//!    until no such move is left.
//!
//! With equal subscriptions, members then differ by at most one partition, and no balanced
//! assignment needs fewer moves.

use std::collections::{BTreeSet, BinaryHeap};

use crate::group::assignor::problem::{AssignablePartition, Problem};

/// Maximum number of passes over all partitions in step 3. Equal subscriptions need one. A long
/// chain of overlapping subscriptions may need many, and is evened out further by later
/// assignments instead of occupying the shard.
const PASSES_MAX: usize = 16;

pub(super) fn assign(problem: &Problem, mut held: Vec<Vec<AssignablePartition>>) -> Vec<Vec<AssignablePartition>> {
    let owned = keep_valid(problem, &mut held);
    let mut board = Board::new(problem, held);
    board.hand_out(&owned);
    for _ in 0..PASSES_MAX {
        if !board.even_out() {
            break;
        }
    }
    board.held
}

/// Removes partitions that a member cannot keep. Returns whether each partition of each topic has
/// an owner.
fn keep_valid(problem: &Problem, held: &mut [Vec<AssignablePartition>]) -> Vec<Vec<bool>> {
    let mut owned: Vec<Vec<bool>> = problem.partitions.iter().map(|count| vec![false; *count]).collect();
    for (places, class) in held.iter_mut().zip(&problem.members) {
        places.retain(|place| {
            let subscribed = problem.classes[*class].binary_search(&place.topic).is_ok();
            subscribed && owned[place.topic].get_mut(place.partition).is_some_and(|has| !std::mem::replace(has, true))
        });
        // Members give up their last partitions first. This order spreads those over many topics.
        places.sort_unstable();
    }
    owned
}

/// A member with its number of partitions, ordered by that number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MemberLoad {
    partitions: usize,
    member: usize,
}

/// An assignment in progress.
struct Board<'a> {
    problem: &'a Problem,
    classes_by_topic: Vec<Vec<usize>>,
    /// The partitions of each member.
    held: Vec<Vec<AssignablePartition>>,
    /// The loads of the members of each class.
    loads: Vec<BTreeSet<MemberLoad>>,
    /// The first entry of each set in `loads`, which is read far more often than it changes.
    lightest: Vec<Option<MemberLoad>>,
}

impl<'a> Board<'a> {
    fn new(problem: &'a Problem, held: Vec<Vec<AssignablePartition>>) -> Self {
        let mut loads = vec![BTreeSet::new(); problem.classes.len()];
        for (member, places) in held.iter().enumerate() {
            loads[problem.members[member]].insert(MemberLoad { partitions: places.len(), member });
        }
        let lightest = loads.iter().map(|loads| loads.first().copied()).collect();
        Board { problem, classes_by_topic: problem.classes_by_topic(), held, loads, lightest }
    }

    fn load(&self, member: usize) -> MemberLoad {
        MemberLoad { partitions: self.held[member].len(), member }
    }

    /// Returns the subscriber of `topic` with the fewest partitions.
    fn lightest_of(&self, topic: usize) -> Option<MemberLoad> {
        self.classes_by_topic[topic].iter().filter_map(|class| self.lightest[*class]).min()
    }

    /// Changes the partitions of a member.
    fn change<R>(&mut self, member: usize, change: impl FnOnce(&mut Vec<AssignablePartition>) -> R) -> R {
        let (class, before) = (self.problem.members[member], self.load(member));
        let result = change(&mut self.held[member]);
        let after = self.load(member);
        self.loads[class].remove(&before);
        self.loads[class].insert(after);
        self.lightest[class] = self.loads[class].first().copied();
        result
    }

    /// Assigns the partitions that have no owner. Topics with few subscribers come first, because
    /// the remaining topics can then even out the loads.
    fn hand_out(&mut self, owned: &[Vec<bool>]) {
        let mut topics: Vec<usize> = (0..owned.len()).filter(|topic| owned[*topic].contains(&false)).collect();
        let subscribers = |topic: &usize| self.classes_by_topic[*topic].iter().map(|class| self.loads[*class].len());
        topics.sort_by_cached_key(|topic| subscribers(topic).sum::<usize>());
        for topic in topics {
            for partition in (0..owned[topic].len()).filter(|partition| !owned[topic][*partition]) {
                let Some(receiver) = self.lightest_of(topic) else { break };
                self.change(receiver.member, |places| places.push(AssignablePartition { partition, topic }));
            }
        }
    }

    /// Considers each partition once for a move, those of the heaviest member first. Returns
    /// whether any partition has moved.
    fn even_out(&mut self) -> bool {
        // The load of each topic's lightest subscriber when it was last looked up. It rules out
        // most partitions at once. In a pass without moves, it is exact.
        let floor = |topic| self.lightest_of(topic).map_or(0, |load| load.partitions);
        let mut floors: Vec<usize> = (0..self.classes_by_topic.len()).map(floor).collect();
        // Each member with the number of its partitions that have not been considered yet.
        let entry = |member| (self.load(member), self.held[member].len());
        let mut donors: BinaryHeap<(MemberLoad, usize)> = (0..self.held.len()).map(entry).collect();
        let mut moved = false;
        while let Some((MemberLoad { member: donor, .. }, unseen)) = donors.pop() {
            if let Some((at, receiver)) = self.next_move(donor, unseen, &mut floors) {
                let place = self.change(donor, |places| places.swap_remove(at));
                self.change(receiver, |places| places.push(place));
                donors.push((self.load(donor), at));
                moved = true;
            }
        }
        moved
    }

    /// Searches the first `unseen` partitions of `donor`, from the end, for one that another member
    /// should take. Returns its position and that member.
    fn next_move(&self, donor: usize, unseen: usize, floors: &mut [usize]) -> Option<(usize, usize)> {
        let places = &self.held[donor];
        let is_far_below = |partitions: usize| partitions + 2 <= places.len();
        places[..unseen].iter().enumerate().rev().find_map(|(at, place)| {
            let lightest = is_far_below(floors[place.topic]).then(|| self.lightest_of(place.topic))??;
            floors[place.topic] = lightest.partitions;
            is_far_below(lightest.partitions).then_some((at, lightest.member))
        })
    }
}
