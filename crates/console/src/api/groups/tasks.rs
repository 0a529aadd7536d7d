//! The tasks and processes in the description of a streams group.

use std::cmp::Reverse;

use ailurus_client::TopicPartition;
use ailurus_client::admin::groups::streams::{PlacedTask, StreamThread, StreamsLayout};
use serde::Serialize;

/// Maximum number of tasks in the description of a group. Those with the most lag are kept.
const TASKS_MAX: usize = 2_000;

/// The part of a description that only a streams group has.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct StreamsDetails {
    topology_epoch: Option<i32>,
    /// The source topics that do not exist.
    missing_topics: Vec<String>,
    process_count: usize,
    task_count: usize,
    /// The 2,000 tasks with the most lag, in the order of falling lag.
    tasks: Vec<TaskDetails>,
}

/// A task. Members are given by their indexes in the group's `members`.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TaskDetails {
    /// `SUBTOPOLOGY_PARTITION`.
    id: String,
    /// `assigned`, `moving` or `unassigned`.
    state: &'static str,
    /// The topics of which the task reads one partition.
    topics: Vec<String>,
    /// The unread records in these partitions. Null without any offset.
    lag: Option<i64>,
    /// The member on which the task is active.
    active: Option<usize>,
    /// The member on which the task is to be active.
    target: Option<usize>,
    standbys: Vec<StandbyDetails>,
}

/// A standby of a task.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct StandbyDetails {
    member: usize,
    /// The changelog records that the standby lacks, if the member reports them.
    lag: Option<i64>,
}

/// The process and the tasks of a member of a streams group.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct StreamThreadDetails {
    process_id: String,
    /// The address for interactive queries.
    endpoint: Option<String>,
    active_tasks: Vec<String>,
    standby_tasks: Vec<String>,
}

impl StreamsDetails {
    pub(super) fn new(layout: &StreamsLayout, lag_in: &dyn Fn(&TopicPartition) -> Option<i64>) -> Self {
        let mut tasks = Vec::from_iter(layout.tasks.iter().map(|task| (task, task.lag(lag_in))));
        tasks.sort_by_key(|(_, lag)| Reverse(*lag));
        StreamsDetails {
            topology_epoch: layout.topology_epoch,
            missing_topics: layout.missing_topics.clone(),
            process_count: layout.process_count(),
            task_count: tasks.len(),
            tasks: tasks.into_iter().take(TASKS_MAX).map(|(task, lag)| TaskDetails::new(task, lag)).collect(),
        }
    }
}

impl TaskDetails {
    fn new(task: &PlacedTask, lag: Option<i64>) -> Self {
        TaskDetails {
            id: task.id.clone(),
            state: task.state(),
            topics: task.inputs.iter().map(|(topic, _)| topic.clone()).collect(),
            lag,
            active: task.active,
            target: task.target,
            standbys: task.standbys.iter().map(|&(member, lag)| StandbyDetails { member, lag }).collect(),
        }
    }
}

impl From<StreamThread> for StreamThreadDetails {
    fn from(StreamThread { process_id, endpoint, active_tasks, standby_tasks }: StreamThread) -> Self {
        StreamThreadDetails { process_id, endpoint, active_tasks, standby_tasks }
    }
}
