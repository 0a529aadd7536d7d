//! Derives the numbers of partitions of repartition topics. Pure.
//!
//! Unless the topology fixes its number, a topic gets as many partitions as the largest input of
//! the subtopology that writes it. Topologies can have loops, for example for a join by foreign
//! key. So, as in Kafka, the subtopologies are visited in rounds, and each one decides as soon as
//! one of its inputs is known.
//!
//! The result can therefore depend on the order of the visits, which in Kafka is that of a hash
//! map. In that case, an existing topic keeps its number, because Kafka may have created it.

use std::collections::{BTreeMap, BTreeSet};

use crate::group::topology::GroupTopology;

/// Returns the number of partitions of each repartition topic for which one follows, before
/// copartitioning. `existing` returns the number of partitions of a topic that exists.
pub(super) fn partition_counts(
    topology: &GroupTopology,
    existing: impl Fn(&str) -> Option<i32>,
) -> BTreeMap<&str, i32> {
    let mut subtopologies = Vec::from_iter(topology.subtopologies());
    // Kafka Streams numbers its subtopologies, and this orders the numbers by value.
    subtopologies.sort_by_key(|it| it.id.len());
    let mut counts = BTreeMap::new();
    let mut readers: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, subtopology) in subtopologies.iter().enumerate() {
        for topic in &subtopology.repartition_sources {
            readers.entry(&topic.name).or_default().push(index);
            counts.extend((topic.partitions > 0).then_some((topic.name.as_str(), topic.partitions)));
        }
    }
    let (mut ambiguous, mut has_decided) = (BTreeSet::new(), vec![false; subtopologies.len()]);
    // Pairs of round and subtopology. A later round visits only the readers of new numbers.
    let mut visits: BTreeSet<(usize, usize)> = (0..subtopologies.len()).map(|index| (0, index)).collect();
    while let Some((round, index)) = visits.pop_first() {
        if has_decided[index] {
            continue;
        }
        let writer = subtopologies[index];
        let mut repartitioned = writer.repartition_sources.iter().map(|topic| topic.name.as_str());
        let known = repartitioned.clone().filter_map(|name| counts.get(name).copied());
        let Some(largest) = writer.sources.iter().filter_map(|name| existing(name)).chain(known).max() else {
            continue;
        };
        has_decided[index] = true;
        let has_several_inputs = writer.inputs().nth(1).is_some();
        let depends_on_order = repartitioned.any(|name| has_several_inputs || ambiguous.contains(name));
        for sink in writer.repartition_sinks.iter().map(String::as_str) {
            if counts.contains_key(sink) {
                continue;
            }
            counts.insert(sink, existing(sink).filter(|_| depends_on_order).unwrap_or(largest));
            ambiguous.extend(depends_on_order.then_some(sink));
            let next_visit = |reader: &usize| (round + usize::from(*reader <= index), *reader);
            visits.extend(readers.get(sink).into_iter().flatten().map(next_visit));
        }
    }
    counts
}
