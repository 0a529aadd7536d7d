//! The layout of a streams group: its tasks and the sizes of its internal topics, as they follow
//! from the topology and the existing topics. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use siphasher::sip::SipHasher13;

use crate::group::catalog::Catalog;
use crate::group::request::streams::StreamsStatus;
use crate::group::streams::repartition;
use crate::group::streams::validation::check_topology;
use crate::group::tasks::StreamsTaskId;
use crate::group::topology::{CopartitionedTopics, GroupSubtopology, GroupTopology, InternalTopicSpec};

/// Number of topics that a status names. Further ones are only counted.
const NAMED_TOPICS_MAX: usize = 5;

/// The reason why a group is not ready, with its explanation.
type LayoutProblem = (StreamsStatus, String);

/// Numbers of partitions by topic.
type CountsByTopic<'a> = BTreeMap<&'a str, i32>;

/// The layout, as described in the [module documentation](self).
pub(super) struct TaskLayout {
    topology: Arc<GroupTopology>,
    /// The number of tasks of each subtopology.
    tasks: Result<Vec<i32>, LayoutProblem>,
    missing: Vec<InternalTopicSpec>,
    fingerprint: u64,
}

impl TaskLayout {
    pub(super) fn new(topology: &Arc<GroupTopology>, catalog: &dyn Catalog) -> Self {
        let (mut existing, mut hasher) = (CountsByTopic::new(), SipHasher13::new());
        for name in topology.topics() {
            let topic = catalog.topic(name).map(|topic| (topic.id.0, topic.partitions));
            topic.hash(&mut hasher);
            existing.extend(topic.map(|(_, partitions)| (name.as_str(), partitions)));
        }
        let (tasks, missing) = match derive(topology, &existing) {
            Ok((tasks, missing)) if missing.is_empty() => (Ok(tasks), missing),
            Ok((_, missing)) => {
                let why = format!("internal topics do not exist yet: {}", listed(missing.iter().map(|it| &it.name)));
                (Err((StreamsStatus::MissingInternalTopics, why)), missing)
            }
            Err(problem) => (Err(problem), Vec::new()),
        };
        TaskLayout { topology: topology.clone(), tasks, missing, fingerprint: hasher.finish() }
    }

    pub(super) fn topology(&self) -> &Arc<GroupTopology> {
        &self.topology
    }

    /// Returns a hash of the ids and the sizes of the topics.
    pub(super) fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// Returns true if all topics exist and have the right numbers of partitions.
    pub(super) fn is_ready(&self) -> bool {
        self.tasks.is_ok()
    }

    pub(super) fn problem(&self) -> Option<&LayoutProblem> {
        self.tasks.as_ref().err()
    }

    /// Returns the internal topics that must be created, with their numbers of partitions.
    pub(super) fn missing(&self) -> &[InternalTopicSpec] {
        &self.missing
    }

    /// Iterates over the subtopologies with their numbers of tasks. A layout that is not ready has
    /// none.
    pub(super) fn subtopologies(&self) -> impl Iterator<Item = (&GroupSubtopology, i32)> {
        self.topology.subtopologies().iter().zip(self.tasks.iter().flatten().copied())
    }

    pub(super) fn has_task(&self, task: &StreamsTaskId) -> bool {
        let found = self.tasks.as_ref().ok().zip(self.topology.index_of(&task.subtopology));
        found.is_some_and(|(tasks, index)| (0..tasks[index]).contains(&task.partition))
    }
}

/// Returns the number of tasks of each subtopology, and the internal topics that are missing.
fn derive(
    topology: &GroupTopology,
    existing: &CountsByTopic<'_>,
) -> Result<(Vec<i32>, Vec<InternalTopicSpec>), LayoutProblem> {
    let incorrect = |why| (StreamsStatus::IncorrectlyPartitionedTopics, why);
    // Members cannot join with an invalid topology, but another program may have stored one.
    check_topology(topology).map_err(incorrect)?;
    let subtopologies = topology.subtopologies();
    let sources = subtopologies.iter().flat_map(|it| &it.sources);
    let absent: BTreeSet<&String> = sources.filter(|name| !existing.contains_key(name.as_str())).collect();
    if !absent.is_empty() {
        let why = format!("source topics do not exist: {}", listed(absent.into_iter()));
        return Err((StreamsStatus::MissingSourceTopics, why));
    }
    let mut derived = repartition::partition_counts(topology, |name| existing.get(name).copied());
    for subtopology in subtopologies {
        for topics in &subtopology.copartitions {
            copartition(subtopology, topics, existing, &mut derived).map_err(incorrect)?;
        }
    }
    let (mut tasks, mut missing) = (Vec::new(), BTreeMap::new());
    for subtopology in subtopologies {
        let count = subtopology.inputs().map(|name| count_of(name, existing, &derived)).fold(0, i32::max);
        tasks.push(count);
        let repartitioned = subtopology.repartition_sources.iter().map(|topic| (topic, derived[topic.name.as_str()]));
        for (topic, partitions) in repartitioned.chain(subtopology.changelogs.iter().map(|topic| (topic, count))) {
            let name = topic.name.as_str();
            match existing.get(name) {
                None => _ = missing.insert(name, InternalTopicSpec { partitions, ..topic.clone() }),
                Some(has) if *has == partitions => {}
                Some(has) => {
                    return Err(incorrect(format!("topic {name} has {has} partitions, and needs {partitions}")));
                }
            }
        }
    }
    Ok((tasks, missing.into_values().collect()))
}

/// Returns the number of partitions that an input has, or will have when it is created.
fn count_of(name: &str, existing: &CountsByTopic<'_>, derived: &CountsByTopic<'_>) -> i32 {
    existing.get(name).copied().unwrap_or_else(|| derived[name])
}

/// Gives the repartition topics among `topics` the number of partitions of the other ones.
fn copartition<'a>(
    subtopology: &'a GroupSubtopology,
    topics: &CopartitionedTopics,
    existing: &CountsByTopic<'_>,
    derived: &mut CountsByTopic<'a>,
) -> Result<(), String> {
    let repartitioned = topics.repartition_sources.iter().map(|at| &subtopology.repartition_sources[*at as usize]);
    let (fixed, flexible): (Vec<&InternalTopicSpec>, Vec<_>) = repartitioned.partition(|topic| topic.partitions > 0);
    let sources = topics.sources.iter().map(|at| subtopology.sources[*at as usize].as_str());
    let is_repartitioned = |name: &str| fixed.iter().any(|topic| topic.name == name);
    let fixed_counts = fixed.iter().map(|topic| (topic.name.as_str(), topic.partitions));
    let mut given = sources.map(|name| (name, existing[name])).chain(fixed_counts);
    let count = match given.next() {
        None => flexible.iter().map(|topic| count_of(&topic.name, existing, derived)).fold(0, i32::max),
        Some((one, count)) => match given.find(|(_, has)| *has != count) {
            None => count,
            // Applications get this text from Kafka with both protocols, and tests look for it.
            Some((other, has)) if is_repartitioned(other) && !is_repartitioned(one) => {
                return Err(format!(
                    "Number of partitions [{has}] of repartition topic [{other}] doesn't match number of partitions \
                     [{count}] of the source topic."
                ));
            }
            Some((other, has)) => {
                return Err(format!("joined topics differ in their partitions: {one} has {count}, {other} has {has}"));
            }
        },
    };
    derived.extend(flexible.into_iter().map(|topic| (topic.name.as_str(), count)));
    Ok(())
}

fn listed<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = names.len().saturating_sub(NAMED_TOPICS_MAX);
    let named = Vec::from_iter(names.take(NAMED_TOPICS_MAX).map(String::as_str)).join(", ");
    if more == 0 { named } else { format!("{named} and {more} more") }
}
