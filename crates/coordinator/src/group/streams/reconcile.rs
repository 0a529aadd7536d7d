//! Reconciliation: moves a member's current tasks towards its target assignment.
//!
//! The states are those of a consumer group. A member first gives up tasks and keeps its epoch.
//! Then it takes the target's epoch and all tasks that are free, and waits for the other ones.
//!
//! A task that only changes its role stays on its member all the time, because state in memory
//! would be lost if the task were closed in between.

use std::collections::BTreeMap;

use crate::group::format::consumer::MemberState;
use crate::group::format::streams::{CurrentTasks, HeldTasks};
use crate::group::streams::stored::{StoredStreamsGroup, StoredStreamsMember};
use crate::group::tasks::StreamsRole::{Active, Standby};
use crate::group::tasks::{StreamsRole, StreamsTaskId, TaskRoles};

/// Returns whether a member with the `current` tasks may still run a task in this role. A standby
/// may not know yet that it has become active.
pub(super) fn may_run(current: &CurrentTasks, task: &StreamsTaskId, role: StreamsRole) -> bool {
    current.held_since(task, role).or(current.held_since(task, Active)).is_some()
}

/// Returns the next current tasks of a member, or `None` if they stay the same. `owned` has the
/// tasks that the member reports, if it reports them.
pub(super) fn next(
    stored: &StoredStreamsGroup,
    member: &StoredStreamsMember,
    owned: Option<&TaskRoles>,
) -> Option<CurrentTasks> {
    let (current, target, epoch) = (member.current(), member.target(), stored.target_epoch().epoch);
    if member.has_reached(epoch) || is_unrevoked(&current.revoking, &current.assigned, owned) {
        return None;
    }
    let (kept, revoking) = split(&current.assigned, target);
    if is_unrevoked(&revoking, &kept, owned) {
        return Some(CurrentTasks { progress: MemberState::Revoking, assigned: kept, revoking, ..*current });
    }
    let lacks = |(task, role): &(&StreamsTaskId, &StreamsRole)| kept.get(task).is_none_or(|(has, _)| has != *role);
    let mut granted: BTreeMap<_, _> = target.iter().filter(lacks).collect();
    let wanted = granted.len();
    retain_free(stored, member, &mut granted);
    let held = |task: &StreamsTaskId| match granted.get(task) {
        Some(Active) => Some((Active, epoch)),
        Some(Standby) => Some((Standby, 0)),
        None => kept.get(task).copied(),
    };
    let next = CurrentTasks {
        epoch,
        previous_epoch: if epoch == current.epoch { current.previous_epoch } else { current.epoch },
        progress: if granted.len() == wanted { MemberState::Stable } else { MemberState::Waiting },
        assigned: target.keys().filter_map(|task| Some((task.clone(), held(task)?))).collect(),
        revoking: HeldTasks::new(),
    };
    (next != *current).then_some(next)
}

/// Returns the tasks that a member keeps on its way to `target`, and those that it must give up.
fn split(assigned: &HeldTasks, target: &TaskRoles) -> (HeldTasks, HeldTasks) {
    let (mut kept, mut revoking) = (Vec::new(), Vec::new());
    for (task, held) in assigned {
        match (held.0, target.get(task)) {
            (_, None) => revoking.push((task.clone(), *held)),
            (Active, Some(Standby)) => {
                revoking.push((task.clone(), *held));
                kept.push((task.clone(), (Standby, 0)));
            }
            (_, Some(_)) => kept.push((task.clone(), *held)),
        }
    }
    (kept.into_iter().collect(), revoking.into_iter().collect())
}

/// Returns whether the member may still run a task of `revoking`, except as a standby of `kept`.
fn is_unrevoked(revoking: &HeldTasks, kept: &HeldTasks, owned: Option<&TaskRoles>) -> bool {
    let Some(owned) = owned else { return !revoking.is_empty() };
    revoking.keys().any(|task| owned.get(task).is_some_and(|role| *role == Active || !kept.contains_key(task)))
}

/// Removes the tasks that `member` cannot have yet, because other members have not given them up.
///
/// This reads the tasks of all members. Only members that gain tasks need it, so an index of the
/// owners would not be worth its memory.
fn retain_free(
    stored: &StoredStreamsGroup,
    member: &StoredStreamsMember,
    wanted: &mut BTreeMap<&StreamsTaskId, &StreamsRole>,
) {
    if wanted.is_empty() || ailurus_rt::planted!("give a task away before it is revoked") {
        return;
    }
    for (_, other) in stored.members().filter(|(_, other)| !std::ptr::eq(*other, member)) {
        let shares_process = other.profile().process_id == member.profile().process_id;
        for (task, (role, _)) in other.current().assigned.iter().chain(&other.current().revoking) {
            if shares_process || (*role == Active && wanted.get(task) == Some(&&Active)) {
                wanted.remove(task);
            }
        }
    }
}
