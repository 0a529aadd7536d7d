//! The members and tasks of a streams group (KIP-1071), as its description shows them.
//!
//! A task reads the partition with its number in each source topic of its subtopology. Offsets are
//! committed as in a consumer group, so the lag of a task is the lag in these partitions.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_wire::streams_group_describe::{DescribedGroup, Member, Subtopology, TaskIds, TaskOffset};

use crate::Metadata;
use crate::consumer::assignor::Assignment;
use crate::consumer::offsets::TopicPartition;

/// The part of a group's description that only a streams group has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsLayout {
    /// The epoch of the topology, if the group has one.
    pub topology_epoch: Option<i32>,
    /// The topics that the topology reads, including repartition topics.
    pub source_topics: BTreeSet<String>,
    /// The source topics that do not exist.
    pub missing_topics: Vec<String>,
    /// One entry for each member of the group, in the same order.
    pub members: Vec<StreamThread>,
    /// All tasks, sorted by subtopology and partition.
    pub tasks: Vec<PlacedTask>,
}

/// A member of a streams group, which is one thread of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamThread {
    /// The id of the process.
    pub process_id: String,
    /// The address of the process for interactive queries, as `host:port`.
    pub endpoint: Option<String>,
    /// The ids of the active tasks.
    pub active_tasks: Vec<String>,
    /// The ids of the standby tasks, including those that warm up.
    pub standby_tasks: Vec<String>,
}

/// A task with the members that have it. Members are given by their indexes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlacedTask {
    /// The id as Kafka Streams writes it: `SUBTOPOLOGY_PARTITION`.
    pub id: String,
    /// The partitions that the task reads.
    pub inputs: Vec<TopicPartition>,
    /// The member on which the task is active.
    pub active: Option<usize>,
    /// The member on which the task is to be active.
    pub target: Option<usize>,
    /// The members that keep a standby, each with the number of changelog records that it lacks,
    /// if it reports that.
    pub standbys: Vec<(usize, Option<i64>)>,
}

impl PlacedTask {
    /// Returns `assigned`, `moving` or `unassigned`.
    pub fn state(&self) -> &'static str {
        match (self.active, self.target) {
            (None, None) => "unassigned",
            (active, target) if active == target => "assigned",
            _ => "moving",
        }
    }

    /// Returns the sum of the known lags in the task's partitions.
    pub fn lag(&self, lag_in: impl Fn(&TopicPartition) -> Option<i64>) -> Option<i64> {
        self.inputs.iter().filter_map(lag_in).reduce(i64::saturating_add)
    }
}

impl StreamsLayout {
    /// Joins a description with the `metadata` of its [`source_topics`].
    pub(super) fn new(group: &DescribedGroup, metadata: &Metadata) -> Self {
        let counts: BTreeMap<&str, usize> = metadata.topics.iter().map(|it| (&*it.name, it.partitions.len())).collect();
        let count_of = |topic: &str| counts.get(topic).map_or(0, |count| *count as i32);
        let mut tasks = BTreeMap::<(&str, i32), PlacedTask>::new();
        for subtopology in subtopologies(group) {
            for topic in inputs(subtopology) {
                for partition in 0..count_of(topic) {
                    let task = tasks.entry((&*subtopology.subtopology_id, partition)).or_default();
                    task.inputs.push((topic.to_owned(), partition));
                }
            }
        }
        for (index, member) in group.members.iter().enumerate() {
            for task in each_task(&member.assignment.active_tasks) {
                tasks.entry(task).or_default().active = Some(index);
            }
            for task in each_task(&member.target_assignment.active_tasks) {
                tasks.entry(task).or_default().target = Some(index);
            }
            let (offsets, ends) = (by_task(&member.task_offsets), by_task(&member.task_end_offsets));
            for task in standbys(member) {
                let lag = offsets.get(&task).zip(ends.get(&task)).map(|(offset, end)| (end - offset).max(0));
                tasks.entry(task).or_default().standbys.push((index, lag));
            }
        }
        let mut tasks = Vec::from_iter(tasks);
        // The ids of subtopologies are usually numbers, and 10 belongs after 9.
        tasks.sort_by_key(|((subtopology, _), _)| subtopology.len());
        let source_topics = source_topics(group);
        StreamsLayout {
            topology_epoch: group.topology.as_ref().map(|topology| topology.epoch),
            missing_topics: source_topics.iter().filter(|topic| count_of(topic) == 0).cloned().collect(),
            source_topics,
            members: group.members.iter().map(thread).collect(),
            tasks: tasks.into_iter().map(|(id, task)| PlacedTask { id: task_id(id), ..task }).collect(),
        }
    }

    /// Returns the number of processes that have a member.
    pub fn process_count(&self) -> usize {
        BTreeSet::from_iter(self.members.iter().map(|member| &member.process_id)).len()
    }

    /// Returns for each member the partitions that its active tasks read.
    pub(super) fn assignments(&self) -> Vec<Assignment> {
        let mut assignments = vec![Assignment::new(); self.members.len()];
        for task in &self.tasks {
            let Some(member) = task.active else { continue };
            for (topic, partition) in &task.inputs {
                assignments[member].entry(topic.clone()).or_default().push(*partition);
            }
        }
        assignments
    }
}

/// Returns the topics that the topology of a group reads.
pub(super) fn source_topics(group: &DescribedGroup) -> BTreeSet<String> {
    subtopologies(group).flat_map(inputs).map(str::to_owned).collect()
}

fn subtopologies(group: &DescribedGroup) -> impl Iterator<Item = &Subtopology> {
    group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten())
}

fn inputs(subtopology: &Subtopology) -> BTreeSet<&str> {
    let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &*topic.name);
    subtopology.source_topics.iter().map(|topic| &**topic).chain(repartitioned).collect()
}

fn each_task(tasks: &[TaskIds]) -> impl Iterator<Item = (&str, i32)> {
    tasks.iter().flat_map(|ids| ids.partitions.iter().map(move |partition| (&*ids.subtopology_id, *partition)))
}

fn standbys(member: &Member) -> impl Iterator<Item = (&str, i32)> {
    each_task(&member.assignment.standby_tasks).chain(each_task(&member.assignment.warmup_tasks))
}

/// Leaves out the negative and the largest values, which stand for unknown offsets.
fn by_task(offsets: &[TaskOffset]) -> BTreeMap<(&str, i32), i64> {
    let known = offsets.iter().filter(|it| (0..i64::MAX).contains(&it.offset));
    known.map(|it| ((&*it.subtopology_id, it.partition), it.offset)).collect()
}

fn task_id((subtopology, partition): (&str, i32)) -> String {
    format!("{subtopology}_{partition}")
}

fn thread(member: &Member) -> StreamThread {
    StreamThread {
        process_id: member.process_id.to_string(),
        endpoint: member.user_endpoint.as_ref().map(|endpoint| format!("{}:{}", endpoint.host, endpoint.port)),
        active_tasks: each_task(&member.assignment.active_tasks).map(task_id).collect(),
        standby_tasks: standbys(member).map(task_id).collect(),
    }
}
