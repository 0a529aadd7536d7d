//! The sequential readers of a log: their positions, and the chunks that are being read ahead for
//! them.

use std::cell::RefCell;
use std::rc::Rc;

use ailurus_base::sync::Notify;
use ailurus_model::Offset;

/// Maximum number of sequential readers that are remembered per log.
const CURSORS_MAX: usize = 8;

/// The sequential readers of a log, and the reads ahead that are in progress.
#[derive(Default)]
pub(crate) struct Readers {
    cursors: RefCell<Vec<ReadCursor>>,
    /// The offsets at which a chunk is being read ahead.
    loading: RefCell<Vec<(Offset, Rc<Notify>)>>,
}

/// The position at which a read ended.
#[derive(Clone, Copy)]
pub(crate) struct ReadCursor {
    pub(crate) offset: Offset,
    pub(crate) segment: u64,
    pub(crate) position: u64,
    /// Number of consecutive reads that each continued where the previous one ended.
    pub(crate) streak: u32,
}

impl Readers {
    /// Returns the cursor of the reader that continues at `offset`.
    pub(crate) fn cursor(&self, offset: Offset) -> Option<ReadCursor> {
        self.cursors.borrow().iter().find(|cursor| cursor.offset == offset).copied()
    }

    /// Records that the reader that was at `from` is now at `cursor`.
    pub(crate) fn remember(&self, from: Offset, cursor: ReadCursor) {
        let mut cursors = self.cursors.borrow_mut();
        cursors.retain(|known| known.offset != from && known.offset != cursor.offset);
        if cursors.len() == CURSORS_MAX {
            cursors.remove(0);
        }
        cursors.push(cursor);
    }

    /// Returns a future that completes when the chunk at `from` has been read ahead. Returns `None`
    /// if it is not being read.
    pub(crate) fn loading(&self, from: Offset) -> Option<impl Future<Output = ()> + use<>> {
        let done = self.loading.borrow().iter().find(|(offset, _)| *offset == from).map(|(_, done)| done.clone());
        done.map(|done| async move { done.notified().await })
    }

    /// Records that the chunk at `at` is being read ahead.
    pub(crate) fn begin_loading(&self, at: Offset) {
        self.loading.borrow_mut().push((at, Rc::new(Notify::new())));
    }

    /// Records that the read of the chunk at `at` has ended, and wakes the readers that wait for
    /// it.
    pub(crate) fn end_loading(&self, at: Offset) {
        let ended: Vec<_> = self.loading.borrow_mut().extract_if(.., |(offset, _)| *offset == at).collect();
        ended.iter().for_each(|(_, done)| done.notify_all());
    }

    /// Forgets the positions of the readers, because their segments have changed.
    pub(crate) fn forget_cursors(&self) {
        self.cursors.borrow_mut().clear();
    }
}
