//! The checks of a streams group: no task is active twice, or twice in one process.
//!
//! Two members may believe that they have the same task, because a fenced member learns of its
//! removal late. A successful heartbeat does not rule this out, since a deposed coordinator may
//! have answered it. A successful commit does, since a majority has stored it. So a *tenure* begins
//! when a member receives a task, and ends when it sends its last successful commit with that task.
//! Tenures must not overlap, whatever the timeouts are. They also overlap if a fenced member can
//! still commit.

use std::collections::BTreeMap;

use ailurus_rt::Instant;

/// A subtopology and a partition.
pub(super) type TaskName = (String, i32);

/// The way in which a member has a task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TaskRole {
    Active,
    Standby,
    Warmup,
}

/// A time during which a member had a task, and certainly belonged to the group.
#[derive(Debug)]
pub(super) struct Tenure {
    pub(super) member: String,
    pub(super) process: String,
    pub(super) role: TaskRole,
    pub(super) from: Instant,
    pub(super) until: Instant,
}

/// All tenures of a run.
#[derive(Default)]
pub(super) struct Tenures(BTreeMap<TaskName, Vec<Tenure>>);

impl Tenures {
    /// Adds a tenure, or extends it.
    pub(super) fn record(&mut self, task: &TaskName, tenure: Tenure) {
        let tenures = self.0.entry(task.clone()).or_default();
        tenures.retain(|known| known.from != tenure.from || known.member != tenure.member);
        tenures.push(tenure);
    }

    /// Returns a sentence about two tenures that exclude each other.
    pub(super) fn violation(&self) -> Option<String> {
        let mut overlaps = self.pairs().filter(|(_, one, other)| one.from < other.until && other.from < one.until);
        overlaps.find_map(|(task, one, other)| {
            let property = match (one.role, other.role) {
                (TaskRole::Active, TaskRole::Active) => "no task is active twice",
                _ if one.process == other.process => "no process has a task twice",
                _ => return None,
            };
            Some(format!("violated: {property}: {task:?} has {one:?} and {other:?}"))
        })
    }

    /// Returns whether an active task has moved from one process to another.
    pub(super) fn has_handover(&self) -> bool {
        self.pairs()
            .any(|(_, one, other)| [one.role, other.role] == [TaskRole::Active; 2] && one.process != other.process)
    }

    /// Returns the number of tenures of a task in a role that have lasted beyond `time`.
    pub(super) fn count_after(&self, time: Instant, task: &TaskName, role: TaskRole) -> usize {
        self.0.get(task).into_iter().flatten().filter(|tenure| tenure.role == role && tenure.until > time).count()
    }

    fn pairs(&self) -> impl Iterator<Item = (&TaskName, &Tenure, &Tenure)> {
        self.0.iter().flat_map(|(task, tenures)| {
            let numbered = tenures.iter().enumerate();
            numbered.flat_map(move |(place, one)| tenures[..place].iter().map(move |other| (task, one, other)))
        })
    }
}
