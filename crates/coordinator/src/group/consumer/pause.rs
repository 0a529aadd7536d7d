//! Lets the changes of a large consumer group share one target assignment.
//!
//! An assignment takes time in proportion to the members. With one for each join, the start of an
//! application would take time in proportion to their square. So a large group pauses after each
//! assignment, for a time that is also proportional to its members.
//!
//! None of this is stored. After a load, the first heartbeat finds the fingerprint outdated.

use ailurus_stm::Tick;

use crate::group::config::GroupCoordinatorConfig;

/// The pause of a group after its last assignment.
#[derive(Default)]
pub(super) struct AssignmentPause {
    resumes_at: Tick,
    /// Whether members have changed during the pause.
    is_behind: bool,
}

impl AssignmentPause {
    /// Returns the pause after an assignment for `members`.
    pub(super) fn after_assignment(now: Tick, members: usize, config: &GroupCoordinatorConfig) -> AssignmentPause {
        let pause_ms =
            if members > config.prompt_members_max { members as u64 * config.member_pause_us / 1000 } else { 0 };
        AssignmentPause { resumes_at: now.plus_ms(pause_ms), is_behind: false }
    }

    /// Returns whether the next assignment of a group with `members` has to wait.
    pub(super) fn lasts(&self, now: Tick, members: usize, config: &GroupCoordinatorConfig) -> bool {
        now < self.resumes_at && members > config.prompt_members_max
    }

    /// Notes a change of the members that the target assignment lacks.
    pub(super) fn fall_behind(&mut self) {
        self.is_behind = true;
    }

    /// Returns when the assignment for the noted changes is due, or `None` if there are none.
    pub(super) fn due(&self) -> Option<Tick> {
        self.is_behind.then_some(self.resumes_at)
    }
}
