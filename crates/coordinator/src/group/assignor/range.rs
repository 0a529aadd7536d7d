//! The `range` assignor: divides each topic into consecutive ranges, one for each subscriber.
//!
//! The result depends only on the order of the members. Topics with the same subscribers and
//! equally many partitions are therefore divided alike, as joins of these topics require.

use crate::group::assignor::problem::{AssignablePartition, Problem};

pub(super) fn assign(problem: &Problem) -> Vec<Vec<AssignablePartition>> {
    let mut members_by_class = vec![Vec::new(); problem.classes.len()];
    for (member, class) in problem.members.iter().enumerate() {
        members_by_class[*class].push(member);
    }
    let mut assigned = vec![Vec::new(); problem.members.len()];
    for (topic, classes) in problem.classes_by_topic().into_iter().enumerate() {
        let count = problem.partitions[topic];
        // Subscribers beyond the number of partitions get nothing.
        let first = |class: &usize| members_by_class[*class].iter().copied().take(count);
        let mut subscribers: Vec<usize> = classes.iter().flat_map(first).collect();
        subscribers.sort_unstable();
        let mut places = (0..count).map(|partition| AssignablePartition { partition, topic });
        for (rank, member) in subscribers.iter().enumerate() {
            let length = count / subscribers.len() + usize::from(rank < count % subscribers.len());
            assigned[*member].extend(places.by_ref().take(length));
        }
    }
    assigned
}
