//! The assignors of consumer groups: pure functions that give each partition to one subscriber.
//!
//! Topics and members are numbered from 0. Members with the same subscription form a *class*, so
//! that the work depends on the number of different subscriptions, which is usually one.

mod problem;
mod range;
mod uniform;

pub(crate) use crate::group::assignor::problem::{AssignablePartition, Problem};

/// A strategy for assigning partitions, which members choose with `group.remote.assignor`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Assignor {
    /// Members get equally many partitions, and keep as many of them as possible.
    Uniform,
    /// Members get the same partition numbers of topics with equally many partitions.
    Range,
}

impl Assignor {
    /// Returns the assignor with this name.
    pub fn named(name: &str) -> Option<Assignor> {
        [Assignor::Uniform, Assignor::Range].into_iter().find(|assignor| assignor.name() == name)
    }

    /// Returns Kafka's name of the assignor.
    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    /// Returns the partitions of each member. `previous` has those of the last assignment. They may
    /// overlap, and need not exist any more.
    pub(crate) fn assign(
        self,
        problem: &Problem,
        previous: Vec<Vec<AssignablePartition>>,
    ) -> Vec<Vec<AssignablePartition>> {
        match self {
            Assignor::Uniform => uniform::assign(problem, previous),
            Assignor::Range => range::assign(problem),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;

    const TOPICS: usize = 5;

    fn problems(classes_max: usize) -> impl Strategy<Value = Problem> {
        let classes = vec(btree_set(0..TOPICS, 0..=TOPICS).prop_map(Vec::from_iter), 1..=classes_max);
        (vec(1..20usize, TOPICS), classes, vec(0..100usize, 1..12)).prop_map(|(partitions, classes, members)| {
            let members = members.into_iter().map(|class| class % classes.len()).collect();
            Problem { partitions, classes, members }
        })
    }

    fn subscribes(problem: &Problem, member: usize, topic: usize) -> bool {
        problem.classes[problem.members[member]].contains(&topic)
    }

    fn assert_complete(problem: &Problem, assigned: &[Vec<AssignablePartition>]) {
        let mut all = assigned.concat();
        all.sort();
        let wanted = |topic: &usize| (0..assigned.len()).any(|member| subscribes(problem, member, *topic));
        let places =
            |topic| (0..problem.partitions[topic]).map(move |partition| AssignablePartition { partition, topic });
        let expected: BTreeSet<AssignablePartition> = (0..TOPICS).filter(wanted).flat_map(places).collect();
        assert_eq!(all, Vec::from_iter(expected), "each partition has one owner");
        for (member, places) in assigned.iter().enumerate() {
            assert!(places.iter().all(|place| subscribes(problem, member, place.topic)));
        }
    }

    fn fresh(problem: &Problem) -> Vec<Vec<AssignablePartition>> {
        Assignor::Uniform.assign(problem, vec![Vec::new(); problem.members.len()])
    }

    fn keeps(before: &[AssignablePartition], after: &[AssignablePartition]) -> bool {
        before.iter().all(|place| after.contains(place))
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn uniform_balances_any_previous_assignment_and_then_keeps_it(
            problem in problems(6),
            previous in vec(vec((0..25usize, 0..TOPICS), 0..40), 12),
        ) {
            let places = |pairs: &Vec<_>| pairs.iter().map(|&(partition, topic)| AssignablePartition { partition, topic }).collect();
            let previous = previous[..problem.members.len()].iter().map(places).collect();
            let assigned = Assignor::Uniform.assign(&problem, previous);
            assert_complete(&problem, &assigned);
            for places in &assigned {
                for poorer in (0..assigned.len()).filter(|other| assigned[*other].len() + 1 < places.len()) {
                    assert!(!places.iter().any(|place| subscribes(&problem, poorer, place.topic)));
                }
            }
            let again = Assignor::Uniform.assign(&problem, assigned.clone());
            assert!(assigned.iter().zip(&again).all(|(before, after)| keeps(before, after)));
        }

        #[test]
        fn uniform_moves_only_the_partitions_of_the_member_that_joins_or_leaves(mut problem in problems(1)) {
            let mut before = fresh(&problem);
            problem.members.push(0);
            before.push(Vec::new());
            let mut joined = Assignor::Uniform.assign(&problem, before.clone());
            assert_eq!(joined[joined.len() - 1].len(), joined.concat().len() / joined.len());
            assert!(joined.iter().zip(&before).rev().skip(1).all(|(after, before)| keeps(after, before)));
            problem.members.remove(0);
            joined.remove(0);
            let left = Assignor::Uniform.assign(&problem, joined.clone());
            assert_complete(&problem, &left);
            assert!(joined.iter().zip(&left).all(|(before, after)| keeps(before, after)));
        }

        #[test]
        fn range_assigns_every_partition(problem in problems(6)) {
            assert_complete(&problem, &Assignor::Range.assign(&problem, Vec::new()));
        }

        #[test]
        fn range_keeps_equal_partition_numbers_together(mut problem in problems(1), partitions in 1..30usize) {
            problem.partitions.fill(partitions);
            for places in Assignor::Range.assign(&problem, Vec::new()) {
                let numbers: BTreeSet<usize> = places.iter().map(|place| place.partition).collect();
                assert_eq!(places.len(), numbers.len() * problem.classes[0].len());
                assert!(numbers.len() <= partitions.div_ceil(problem.members.len()));
            }
        }
    }
}
