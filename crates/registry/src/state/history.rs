//! The facts about the records that a state was built from, which decide whether it is copied.

use ailurus_stm::Loaded;

use crate::stored::record::{CopyMark, RegistryRecord};

/// The kinds of records that were loaded or appended.
#[derive(Default, PartialEq, Debug)]
pub(crate) struct RegistryHistory {
    has_begun_copy: bool,
    /// Whether there was a copy of the whole state, from its beginning to its end.
    pub(crate) has_whole_copy: bool,
    /// The number of tombstones.
    pub(crate) removals: u64,
    /// Whether a record could not be read.
    pub(crate) has_losses: bool,
}

impl RegistryHistory {
    pub(crate) fn note_loaded(&mut self, loaded: &Loaded<RegistryRecord>) {
        match loaded {
            Loaded::Record(record) | Loaded::Pending(_, record) => self.note(record),
            Loaded::Lost(_) => self.has_losses = true,
            Loaded::Marker(..) => {}
        }
    }

    pub(crate) fn note(&mut self, record: &RegistryRecord) {
        match record {
            RegistryRecord::Copy(CopyMark::Begin) => self.has_begun_copy = true,
            RegistryRecord::Copy(CopyMark::End) => self.has_whole_copy |= self.has_begun_copy,
            record => self.removals += u64::from(record.is_tombstone()),
        }
    }
}
