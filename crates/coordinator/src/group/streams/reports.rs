//! The task offsets that the members of a streams group have reported. They tell the assignor which
//! processes have state on their disks. Members send them again to a new coordinator.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::group::config::admits_memory;
use crate::group::tasks::TaskOffsetSums;

/// Memory used for one offset, without the text of its subtopology's id, in bytes.
const OFFSET_BYTES: usize = 64;

/// The latest offsets of one member.
#[derive(Clone, Default)]
pub(super) struct OffsetReport {
    pub(super) offsets: TaskOffsetSums,
    pub(super) end_offsets: TaskOffsetSums,
}

/// The latest offsets of all members.
#[derive(Default)]
pub(super) struct OffsetReports {
    by_member: BTreeMap<Rc<str>, OffsetReport>,
    bytes: u64,
}

impl OffsetReport {
    fn bytes(&self) -> u64 {
        let tasks = self.offsets.keys().chain(self.end_offsets.keys());
        tasks.map(|task| (OFFSET_BYTES + task.subtopology.len()) as u64).sum()
    }
}

impl OffsetReports {
    pub(super) fn get(&self, id: &str) -> Option<&OffsetReport> {
        self.by_member.get(id)
    }

    /// Returns the memory that the reports use, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Replaces the offsets that are given. `space` is the free memory for groups, in bytes.
    ///
    /// Reports are only hints, and must leave memory for members and commits. So a report is
    /// dropped if all reports together would take more memory than remains free.
    pub(super) fn update(
        &mut self,
        id: &Rc<str>,
        offsets: Option<TaskOffsetSums>,
        end_offsets: Option<TaskOffsetSums>,
        space: u64,
    ) {
        let bytes_max = self.bytes.saturating_add(space) / 2;
        let before = self.remove(id);
        let report = OffsetReport {
            offsets: offsets.unwrap_or(before.offsets),
            end_offsets: end_offsets.unwrap_or(before.end_offsets),
        };
        let bytes = report.bytes();
        if bytes > 0 && admits_memory(self.bytes + bytes <= bytes_max) {
            self.bytes += bytes;
            self.by_member.insert(id.clone(), report);
        }
    }

    /// Removes the report of a member and returns it. It is empty if there was none.
    pub(super) fn remove(&mut self, id: &str) -> OffsetReport {
        let report = self.by_member.remove(id).unwrap_or_default();
        self.bytes -= report.bytes();
        report
    }
}
