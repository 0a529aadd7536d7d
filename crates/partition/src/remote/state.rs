//! The in-memory state of a partition's remote tier.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_rt as rt;
use ailurus_storage::segment::compaction::plan::SkipProgress;
use ailurus_tier::{ObjectName, SectionCache, TierCompaction, TierError, TierRoot, TierRow};

use super::damage::DamageList;
use super::entry::TierEntry;

/// The reads and the upload of a partition that are under way.
pub(crate) struct RemoteState {
    pub(super) cache: Rc<SectionCache>,
    /// The offsets whose blocks are being loaded for fetches.
    pub(super) loading: RefCell<Vec<Offset>>,
    /// The rows of the blocks that were loaded last, the latest one at the end. Each has the number
    /// of compaction steps of its root.
    pub(super) loaded: RefCell<Vec<(u64, TierRow)>>,
    /// The offsets whose blocks could not be loaded recently, with the time and the reason.
    pub(super) failed: RefCell<Vec<(Offset, rt::Instant, TierError)>>,
    /// When a failed read was last logged.
    pub(super) logged_at: Cell<Option<rt::Instant>>,
    /// The first segment that retention last kept: its offset, and the bytes uploaded before it.
    pub(super) deleted_bytes: Cell<(Offset, u64)>,
    /// An offset before which some records are not uploaded, and since when this is known.
    pub(super) pending_since: Cell<Option<(Offset, rt::Instant)>>,
    /// When a rewrite first met a damaged shared object. A complete rewrite resets this time.
    pub(super) damaged_since: Cell<Option<rt::Instant>>,
    /// An offset that the last pass of compaction could not read.
    pub(super) damaged_at: Cell<Option<Offset>>,
    /// The progress of compaction beyond a batch that it could not rewrite, with the state that the
    /// last pass has left in the root.
    pub(super) skip_progress: Cell<Option<(SkipProgress, TierCompaction)>>,
    /// The offset from which the disk has a whole copy of the schema registry.
    pub(super) copied_from: Cell<Offset>,
    /// The damaged objects that this replica has met as the leader.
    pub(super) damage: RefCell<DamageList>,
    /// The local start that is wanted in this term, once the objects before it are checked.
    pub(super) wanted_start: Cell<(Term, Offset)>,
    /// The objects before this offset were checked in this term.
    pub(super) checked_below: Cell<(Term, Offset)>,
    /// Compaction has removed no tombstone or marker from this offset on. Known in this term.
    pub(super) unexpired_from: Cell<Option<(Term, Offset)>>,
    /// Whether this replica's list is known not to be older than the one in the store.
    pub(super) is_admitted: Cell<bool>,
    pub(super) is_uploading: Cell<bool>,
    /// Whether compaction waits for the end of the upload. No further one begins meanwhile.
    pub(super) is_reserved: Cell<bool>,
    /// The list that this replica has last saved in a manifest, with the term in which it led.
    pub(super) saved: RefCell<Option<(Term, TierEntry)>>,
    /// Like `saved`, for a manifest that is being written.
    pub(super) saving: RefCell<Option<(Term, TierEntry)>>,
    /// The object that the upload has begun to write.
    pub(super) writing: Cell<Option<ObjectName>>,
}

impl RemoteState {
    pub(crate) fn new(cache: Rc<SectionCache>) -> RemoteState {
        RemoteState {
            cache,
            loading: RefCell::default(),
            loaded: RefCell::default(),
            failed: RefCell::default(),
            logged_at: Cell::default(),
            deleted_bytes: Cell::default(),
            pending_since: Cell::default(),
            damaged_since: Cell::default(),
            damaged_at: Cell::default(),
            skip_progress: Cell::default(),
            copied_from: Cell::new(Offset::ZERO),
            damage: RefCell::default(),
            wanted_start: Cell::default(),
            checked_below: Cell::default(),
            unexpired_from: Cell::default(),
            is_admitted: Cell::default(),
            is_uploading: Cell::default(),
            is_reserved: Cell::default(),
            saved: RefCell::default(),
            saving: RefCell::default(),
            writing: Cell::default(),
        }
    }

    /// Returns the progress beyond a skipped batch, if no object was replaced since it was made.
    pub(super) fn skip_progress_at(&self, state: TierCompaction) -> Option<SkipProgress> {
        self.skip_progress.get().filter(|(_, known)| *known == state).map(|(progress, _)| progress)
    }

    /// Returns the row of a recently loaded block that contains `offset`. A block from before a
    /// compaction could have values whose tombstones `root` lacks.
    pub(super) fn loaded_row(&self, root: &TierRoot, offset: Offset) -> Option<TierRow> {
        let fits =
            |(steps, row): &&(u64, TierRow)| *steps == root.compaction().steps && (row.base..row.end).contains(&offset);
        self.loaded.borrow().iter().rfind(fits).map(|(_, row)| *row)
    }
}
