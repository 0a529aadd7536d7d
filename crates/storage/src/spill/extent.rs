//! An extent in memory, as its log owns it and as a reader holds it.

use std::ops::Deref;
use std::path::PathBuf;
use std::rc::Rc;

use super::file::{SpillFile, SpillKind};
use super::format::{Extent, ListedExtent};

/// An extent that keeps its files from being removed. Its bytes may be erased once its log has
/// dropped it, so a reader asks [`HeldExtent::is_owned`] after the read.
#[derive(Clone)]
pub(crate) struct HeldExtent {
    extent: Extent,
    pub(super) spill: Rc<SpillFile>,
    /// The place in [`SpillFile::owned`].
    row: u32,
}

impl Deref for HeldExtent {
    type Target = Extent;

    fn deref(&self) -> &Extent {
        &self.extent
    }
}

impl HeldExtent {
    /// Returns the number of the spill file.
    pub(crate) fn file_number(&self) -> u64 {
        self.spill.file.number
    }

    /// Returns the path of the spill file.
    pub(crate) fn path(&self) -> PathBuf {
        self.spill.file.path()
    }

    /// Returns a time after the append of all entries, in ms since 1970.
    pub(crate) fn spilled_ms(&self) -> i64 {
        self.spill.created_ms
    }

    /// Returns whether the log still has this extent.
    pub(crate) fn is_owned(&self) -> bool {
        self.spill.owned.borrow()[self.row as usize]
    }

    /// Returns the extent as a checkpoint lists it, if it is one of format level 2. The term of its
    /// end is not known then.
    pub(crate) fn listed(&self) -> Option<ListedExtent> {
        let Extent { end, position, frames_len: len, .. } = self.extent;
        let listed =
            ListedExtent { file: self.file_number(), position, len, end_index: end.index, end_offset: end.offset };
        (self.spill.kind == SpillKind::Listed).then_some(listed)
    }
}

/// An extent of a log. When it is dropped, its bytes become garbage. The log adds a checkpoint
/// without it to the journal in the same step.
pub(crate) struct OwnedExtent(HeldExtent);

impl OwnedExtent {
    /// Takes the extent in `row` of the file.
    pub(super) fn new(spill: &Rc<SpillFile>, row: usize, extent: Extent) -> Self {
        let (mut owned, usage) = (spill.owned.borrow_mut(), &spill.usage);
        let rows = owned.len().max(row + 1);
        owned.resize(rows, false);
        assert!(!std::mem::replace(&mut owned[row], true), "an extent has one owner");
        usage.extents.update(|count| count + 1);
        usage.kept_bytes.update(|bytes| bytes + extent.kept_bytes());
        usage.copied_bytes.update(|bytes| bytes + u64::from(extent.frames_len));
        OwnedExtent(HeldExtent { extent, spill: spill.clone(), row: row as u32 })
    }
}

impl Deref for OwnedExtent {
    type Target = HeldExtent;

    fn deref(&self) -> &HeldExtent {
        &self.0
    }
}

impl Drop for OwnedExtent {
    fn drop(&mut self) {
        let HeldExtent { extent, spill, row } = &self.0;
        let usage = &spill.usage;
        spill.owned.borrow_mut()[*row as usize] = false;
        usage.extents.update(|count| count - 1);
        usage.kept_bytes.update(|bytes| bytes - extent.kept_bytes());
        usage.copied_bytes.update(|bytes| bytes - u64::from(extent.frames_len));
        let Some(journal) = usage.journal.borrow().upgrade() else { return };
        let commit = journal.next_commit_number();
        if extent.frames_len > 0 && spill.kind == SpillKind::Indexed {
            spill.file.on_dropped(commit);
        }
        if extent.runs > 0 {
            spill.kept.borrow().iter().for_each(|kept| kept.on_dropped(commit));
        }
        if !usage.has_dropped.replace(true) {
            journal.turned().notify_all();
        }
    }
}
