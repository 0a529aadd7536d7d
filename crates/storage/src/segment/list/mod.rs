//! The state of a log's segments in memory: the list of files, their positions, and the files that
//! are not flushed.
//!
//! Invariants, which the methods keep:
//! - Closed segments are contiguous and in ascending order. The growing segment, if there is one,
//!   begins where the last closed one ends, and ends at `end`.
//! - `checkpointed <= flushed <= end`. None of these positions decreases.

mod closed;
mod growing;

use std::ops::Range;
use std::path::PathBuf;
use std::rc::Rc;

use ailurus_model::Offset;

use super::format::checkpoint::{GrowingCheckpoint, SegmentCheckpoint};
use super::format::frame::FrameHeader;
use super::format::header::FILE_HEADER_LEN;
use super::format::index::CHECKPOINT_ROWS_MAX;
use super::format::name::SegmentName;
use crate::config::LogConfig;
use crate::position::LogPosition;
pub(crate) use closed::Segment;
pub(crate) use growing::{EarlyEnd, Growing};

/// The list of a log's segments, their positions, and the files that are not flushed.
pub(crate) struct SegmentList {
    config: LogConfig,
    closed: Vec<Rc<Segment>>,
    /// Total size of `closed` in bytes. It is stored because appends and fetches read it much more
    /// often than `closed` changes.
    closed_bytes: u64,
    growing: Option<Growing>,
    /// The position after the last entry that was written to a segment.
    end: LogPosition,
    /// The position up to which all entries are flushed.
    flushed: LogPosition,
    /// Everything below this offset is in segments that the last durable checkpoint lists as
    /// closed.
    checkpointed: Offset,
    /// Size of the compacted segments in bytes after the last compaction; 0 if there was none since
    /// the log was opened.
    clean_bytes: u64,
    /// Number of times that files were removed or replaced. When it changes, a reader must discard
    /// what it read from the state before.
    revision: u64,
    names: DirState,
    /// Id and path of the segments that were closed but not flushed since, in ascending order of
    /// id.
    closed_unflushed: Vec<(u64, PathBuf)>,
    failed: bool,
}

/// The directory of a log, and whether its entries are flushed.
struct DirState {
    dir_exists: bool,
    /// Whether the directory itself was created since its parent was last flushed.
    dir_unflushed: bool,
    /// Whether files were created or renamed since the directory was last flushed.
    unflushed: bool,
    /// Number of times that a file or the directory was created.
    created: u64,
}

/// A flush in progress; see `SegmentFlusher::begin_flush`.
pub struct PendingFlush {
    revision: u64,
    names_created: u64,
    /// The id of the last segment that was closed before the flush began.
    last_closed: Option<u64>,
    checkpoint: SegmentCheckpoint,
}

/// The files and directories that a flush must cover.
pub(crate) struct Unflushed {
    /// Id and path of each file.
    pub(crate) files: Vec<(u64, PathBuf)>,
    /// Whether the directory of the log has unflushed names.
    pub(crate) names: bool,
    /// Whether the directory of the log is new.
    pub(crate) dir: bool,
}

impl SegmentList {
    /// Returns the state of a log that continues at `end`, before its files are read. The last
    /// durable checkpoint lists the segments below `checkpointed` as closed.
    pub(crate) fn new(config: LogConfig, end: LogPosition, checkpointed: Offset, dir_exists: bool) -> Self {
        assert!(checkpointed <= end.offset, "segments are closed up to {checkpointed}, but the log ends at {end}");
        SegmentList {
            config,
            closed: Vec::new(),
            closed_bytes: 0,
            growing: None,
            end,
            flushed: end,
            checkpointed,
            clean_bytes: 0,
            revision: 0,
            // The files may be only in the disk's cache, if the previous process did not flush
            // them.
            names: DirState { dir_exists, dir_unflushed: dir_exists, unflushed: dir_exists, created: 0 },
            closed_unflushed: Vec::new(),
            failed: false,
        }
    }

    pub(crate) fn config(&self) -> &LogConfig {
        &self.config
    }

    pub(crate) fn set_config(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// Returns the closed segments in ascending order.
    pub(crate) fn closed(&self) -> &[Rc<Segment>] {
        &self.closed
    }

    /// Returns the total size of the closed segments in bytes.
    pub(crate) fn closed_bytes(&self) -> u64 {
        self.closed_bytes
    }

    pub(crate) fn growing(&self) -> Option<&Growing> {
        self.growing.as_ref()
    }

    pub(crate) fn growing_mut(&mut self) -> Option<&mut Growing> {
        self.growing.as_mut()
    }

    /// Returns the position after the last entry that was written to a segment.
    pub(crate) fn end(&self) -> LogPosition {
        self.end
    }

    /// Returns the position up to which all entries are flushed.
    pub(crate) fn flushed(&self) -> LogPosition {
        self.flushed
    }

    /// Returns the offset below which the last durable checkpoint lists all segments as closed.
    pub(crate) fn checkpointed(&self) -> Offset {
        self.checkpointed
    }

    /// Returns the number of times that files were removed or replaced.
    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the size of the compacted segments in bytes after the last compaction.
    pub(crate) fn clean_bytes(&self) -> u64 {
        self.clean_bytes
    }

    pub(crate) fn set_clean_bytes(&mut self, bytes: u64) {
        self.clean_bytes = bytes;
    }

    /// Returns whether a write or flush failed, or the files were closed.
    pub(crate) fn failed(&self) -> bool {
        self.failed
    }

    /// Takes the log offline until it is opened again.
    pub(crate) fn fail(&mut self) {
        self.failed = true;
    }

    pub(crate) fn dir_exists(&self) -> bool {
        self.names.dir_exists
    }

    /// Returns the lowest offset that the files can contain, or the end offset if there are no
    /// files.
    pub(crate) fn start_offset(&self) -> Offset {
        self.closed.first().map_or_else(|| self.closed_end(), |first| first.name.base)
    }

    /// Returns the offset at which the closed segments end.
    fn closed_end(&self) -> Offset {
        self.growing.as_ref().map_or(self.end.offset, |growing| growing.name().base)
    }

    /// Returns the end offset of the closed segment at `place`, which is where the next one begins.
    pub(crate) fn end_of(&self, place: usize) -> Offset {
        self.closed.get(place + 1).map_or_else(|| self.closed_end(), |next| next.name.base)
    }

    /// Returns the total size of all segments in bytes, without space that is reserved for appends.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.closed_bytes + self.growing.as_ref().map_or(0, |growing| growing.summary().bytes)
    }

    /// Returns the number of segments, including the growing one.
    pub(crate) fn segments_count(&self) -> usize {
        self.closed().len() + usize::from(self.growing().is_some())
    }

    /// Returns an upper bound for the number of bytes from the record at `offset` to the end. For
    /// an offset in a closed segment, this is the size of all segments. In the growing segment, the
    /// result is too large by at most the distance between two rows of the index.
    pub(crate) fn bytes_from(&self, offset: Offset) -> u64 {
        match self.growing().filter(|growing| growing.name().base <= offset) {
            Some(growing) => {
                let from = growing.index().by_offset(offset).map_or(FILE_HEADER_LEN as u64, |row| row.position);
                growing.summary().bytes - from
            }
            None => self.size_bytes(),
        }
    }

    /// Returns the checkpoint that describes the current state.
    pub(crate) fn checkpoint(&self) -> SegmentCheckpoint {
        // The header of a segment without frames may not have been written yet.
        let growing = self.growing.as_ref().filter(|growing| !growing.summary().is_empty());
        let growing = growing.map(|growing| GrowingCheckpoint {
            name: growing.name(),
            summary: *growing.summary(),
            rows: growing.index().sample(CHECKPOINT_ROWS_MAX),
        });
        SegmentCheckpoint { end: self.end, growing }
    }
}

/// Writing.
impl SegmentList {
    /// Makes `growing` the growing segment. It has only frames that this state knows.
    pub(crate) fn begin_segment(&mut self, growing: Growing) {
        assert!(self.growing.is_none(), "a log has one growing segment");
        assert_eq!(growing.summary().end, self.end, "the growing segment ends at the end of the log");
        self.growing = Some(growing);
    }

    /// Adds a frame that was written at the end.
    pub(crate) fn push(&mut self, header: &FrameHeader) {
        let (end, base) = (self.end, header.base(self.end.term));
        assert_eq!(
            (base.index, base.offset),
            (end.index, end.offset),
            "an entry does not follow the end of the segments"
        );
        assert!(header.term >= end.term, "term {} after {}", header.term, end.term);
        self.growing.as_mut().expect("frames are written to it").push(header);
        self.end = header.end();
        assert!(self.end.index > end.index && self.end.offset >= end.offset, "{} does not follow {end}", self.end);
    }

    /// Adds the first early frame, which is flushed already.
    pub(crate) fn push_early(&mut self, header: &FrameHeader) {
        let was_flushed = self.flushed == self.end;
        self.push(header);
        if was_flushed {
            self.flushed = self.end;
        }
    }

    /// Closes the growing segment. Its file has its exact size and is not flushed.
    pub(crate) fn close_segment(&mut self) {
        let growing = self.growing.take().expect("there is a segment to close");
        assert!(growing.has_records(), "the segment after {} would get the same name", growing.name().log());
        assert_eq!(growing.allocated(), growing.summary().bytes, "a closed segment has no reserved space");
        let (id, path) = (growing.id(), growing.path().to_owned());
        self.closed_unflushed.push((id, path.clone()));
        self.closed.push(Segment::known(id, growing.name(), path, *growing.summary()));
        self.on_closed_changed();
    }

    /// Removes the growing segment if it has no frames. Returns the id and the name of its file.
    pub(crate) fn drop_empty(&mut self) -> Option<(u64, SegmentName)> {
        let empty = self.growing.take_if(|growing| growing.summary().is_empty())?;
        Some((empty.id(), empty.name()))
    }

    /// Records that a file was created whose directory entry is not flushed yet.
    pub(crate) fn on_name_created(&mut self) {
        self.names.unflushed = true;
        self.names.created += 1;
    }

    /// Records that the directory of the log was created.
    pub(crate) fn on_dir_created(&mut self) {
        (self.names.dir_exists, self.names.dir_unflushed) = (true, true);
        self.on_name_created();
    }

    fn on_closed_changed(&mut self) {
        self.closed_bytes = self.closed.iter().map(|segment| segment.bytes).sum();
        let rises = self.closed.windows(2).all(|pair| pair[0].name.base < pair[1].name.base);
        assert!(rises && self.closed.last().is_none_or(|last| last.name.base < self.closed_end()), "segments overlap");
    }
}

/// Flushing.
impl SegmentList {
    /// Returns whether all files and their names would survive a crash now. True if there are no
    /// files.
    pub(crate) fn is_flushed(&self) -> bool {
        let has_files = self.growing.is_some() || !self.closed.is_empty();
        let names_flushed = !self.names.unflushed && !self.names.dir_unflushed;
        self.flushed == self.end && self.closed_unflushed.is_empty() && (names_flushed || !has_files)
    }

    /// Returns what a flush has to cover now.
    pub(crate) fn unflushed(&self) -> Unflushed {
        let growing = self.growing.as_ref().filter(|_| self.flushed.index < self.end.index);
        let growing = growing.map(|growing| (growing.id(), growing.path().to_owned()));
        Unflushed {
            files: self.closed_unflushed.iter().cloned().chain(growing).collect(),
            names: self.names.unflushed,
            dir: self.names.dir_unflushed,
        }
    }

    /// Returns the number of files that a flush has to cover now.
    pub(crate) fn unflushed_files(&self) -> usize {
        self.closed_unflushed.len() + usize::from(self.growing.is_some() && self.flushed.index < self.end.index)
    }

    /// Notes what a flush that begins now will cover.
    pub(crate) fn begin_flush(&self) -> PendingFlush {
        PendingFlush {
            revision: self.revision,
            names_created: self.names.created,
            last_closed: self.closed_unflushed.last().map(|(id, _)| *id),
            checkpoint: self.checkpoint(),
        }
    }

    /// Records that a flush has ended without an error. Returns `None` if files were removed or
    /// replaced since it began, or the log is offline, because it proves nothing then.
    pub(crate) fn end_flush(&mut self, pending: PendingFlush) -> Option<SegmentCheckpoint> {
        if pending.revision != self.revision || self.failed() {
            return None;
        }
        let end = pending.checkpoint.end;
        assert!(end.index <= self.end.index, "flushed up to {end}, but the segments end at {}", self.end);
        if end.index > self.flushed.index {
            self.flushed = end;
        }
        self.closed_unflushed.retain(|(id, _)| Some(*id) > pending.last_closed);
        // A file that was created during the flush may not be covered by it, even if nothing has
        // been written to the file yet.
        if pending.names_created == self.names.created {
            self.trust_names();
        }
        Some(pending.checkpoint)
    }

    /// Records that the names of all files and of the directory are flushed.
    pub(crate) fn trust_names(&mut self) {
        (self.names.unflushed, self.names.dir_unflushed) = (false, false);
    }

    /// Records that `checkpoint` is durable in the journal.
    pub(crate) fn on_checkpoint_durable(&mut self, checkpoint: &SegmentCheckpoint) {
        let closed = checkpoint.closed_below();
        assert!(closed <= self.flushed.offset, "closed up to {closed}, but flushed up to {}", self.flushed);
        assert!(closed >= self.checkpointed, "a checkpoint is older than the one before it");
        self.checkpointed = closed;
        if let (Some(growing), Some(listed)) = (&mut self.growing, &checkpoint.growing)
            && growing.summary().seal == listed.summary.seal
        {
            growing.on_listed();
        }
    }
}

/// Removing and replacing files.
impl SegmentList {
    /// Adds the closed segments that were found on the disk, in ascending order.
    pub(crate) fn adopt_closed(&mut self, closed: Vec<Rc<Segment>>) {
        assert!(self.closed.is_empty() && self.growing.is_none(), "segments are adopted when the log is opened");
        self.closed = closed;
        self.on_closed_changed();
    }

    /// Removes the first `count` closed segments, which end before `to`. If `to` is at or after the
    /// end, removes all segments, and the log continues at `to`. Returns the id and the name of
    /// each removed file.
    pub(crate) fn remove_before(&mut self, to: LogPosition, count: usize) -> Vec<(u64, SegmentName)> {
        let all = to.index >= self.end.index;
        let count = if all { self.closed.len() } else { count };
        let mut removed: Vec<_> = self.closed.drain(..count).map(|segment| (segment.id, segment.name)).collect();
        if all {
            assert!(self.growing.as_ref().and_then(Growing::early).is_none(), "the journal refers to a removed file");
            removed.extend(self.growing.take().map(|growing| (growing.id(), growing.name())));
            assert!(to.offset >= self.end.offset, "the log would continue at {to}, before its end {}", self.end);
            (self.end, self.flushed) = (to, to);
        }
        self.on_closed_changed();
        assert!(removed.is_empty() || self.start_offset() <= to.offset, "records after {to} were removed");
        self.revision += u64::from(!removed.is_empty());
        removed
    }

    /// Removes all segments, because the log is deleted. Returns the ids of the files.
    pub(crate) fn remove_all(&mut self) -> Vec<u64> {
        self.fail();
        self.revision += 1;
        let growing = self.growing.take().map(|growing| growing.id());
        let removed = self.closed.drain(..).map(|segment| segment.id).chain(growing).collect();
        self.on_closed_changed();
        removed
    }

    /// Records that the file `id` is about to be removed, so that it need not be flushed.
    pub(crate) fn forget_unflushed(&mut self, id: u64) {
        self.closed_unflushed.retain(|(unflushed, _)| *unflushed != id);
    }

    /// Returns whether the file `id`, which begins at the offset `base`, is still a segment.
    pub(crate) fn has_segment(&self, id: u64, base: Offset) -> bool {
        match self.closed.binary_search_by_key(&base, |segment| segment.name.base) {
            Ok(place) => self.closed[place].id == id,
            Err(_) => self.growing.as_ref().is_some_and(|growing| growing.id() == id),
        }
    }

    /// Returns whether the file `id` is still a segment. Takes linear time.
    pub(crate) fn has_id(&self, id: u64) -> bool {
        self.growing.iter().map(Growing::id).chain(self.closed.iter().map(|segment| segment.id)).any(|own| own == id)
    }

    /// Returns the places of neighbouring segments in the list of closed segments, if all of them
    /// still exist.
    pub(crate) fn places_of(&self, segments: &[Rc<Segment>]) -> Option<Range<usize>> {
        let first = self.closed.iter().position(|segment| segment.id == segments[0].id)?;
        let range = first..first + segments.len();
        let there = self.closed.get(range.clone())?;
        there.iter().zip(segments).all(|(there, wanted)| there.id == wanted.id).then_some(range)
    }

    /// Adds a flushed copy as the last segment, which is closed if it has records. Returns the id
    /// of the growing segment whose control entries and name the copy has taken over.
    pub(crate) fn extend(&mut self, copy: Growing) -> Option<u64> {
        let (id, old) = (copy.id(), self.growing.take());
        assert_eq!(copy.name().base, self.end.offset, "a copy continues the segments");
        assert!(old.as_ref().is_none_or(|old| old.name() == copy.name()), "a copy follows a growing segment");
        assert_eq!(self.flushed, self.end, "the segments before a copy are flushed");
        (self.end, self.flushed) = (copy.summary().end, copy.summary().end);
        if self.growing.insert(copy).has_records() {
            self.close_segment();
            self.forget_unflushed(id);
        }
        self.revision += 1;
        old.map(|old| old.id())
    }

    /// Replaces the closed segments at `places` by one segment with the remaining entries.
    pub(crate) fn replace(&mut self, places: Range<usize>, segment: Rc<Segment>) {
        assert_eq!(self.closed[places.start].name, segment.name, "the new file takes the first name");
        assert!(self.end_of(places.end - 1) <= self.checkpointed, "a restart would look for the old files");
        self.closed.splice(places, [segment]);
        self.on_closed_changed();
        self.revision += 1;
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{ReplicaId, Term};
    use ailurus_record::BatchBuilder;
    use bytes::Bytes;

    use super::*;
    use crate::segment::format::frame::{FrameBody, Seal, SegmentFrame};
    use crate::segment::format::header::FileHeader;
    use crate::segment::format::index::SparseIndex;

    /// Returns the state of a log whose growing segment has no frames yet.
    fn begun() -> SegmentList {
        let mut state = SegmentList::new(LogConfig::default(), LogPosition::START, Offset(0), true);
        let seal = Seal { replica: ReplicaId(1), salt: 2 };
        let header = FileHeader { seal, base: state.end(), created_ms: 0, cleaned_below: Offset(0), end: None };
        let name = SegmentName { base: Offset(0), term: Term(1) };
        state.begin_segment(Growing::create(1, name, name.log().into(), &header, SparseIndex::new(1, 8)));
        state
    }

    fn push(state: &mut SegmentList, body: FrameBody) {
        state.push(&SegmentFrame { term: Term(1), index: state.end().index, body }.header());
    }

    fn push_record(state: &mut SegmentList) {
        let mut batch = BatchBuilder::new().at(state.end().offset, Term(1));
        batch.push(0, None, Some(b"value"), &[]);
        push(state, FrameBody::Batch(batch.build()));
    }

    fn close(state: &mut SegmentList) {
        let growing = state.growing_mut().expect("it was begun");
        growing.on_resized(growing.summary().bytes);
        state.close_segment();
    }

    #[test]
    fn a_flush_covers_only_earlier_writes() {
        let mut state = begun();
        push_record(&mut state);
        let pending = state.begin_flush();
        push_record(&mut state);
        let checkpoint = state.end_flush(pending).expect("no file was removed");
        assert_eq!(
            (checkpoint.end.offset, state.flushed().offset, state.end().offset),
            (Offset(1), Offset(1), Offset(2))
        );
        assert_eq!((state.is_flushed(), state.unflushed_files()), (false, 1));
        let pending = state.begin_flush();
        close(&mut state);
        state.end_flush(pending).expect("no file was removed");
        assert_eq!(state.unflushed_files(), 1, "the segment was closed during the flush");
    }

    #[test]
    fn a_flush_is_ignored_once_files_are_removed() {
        let mut state = begun();
        push_record(&mut state);
        close(&mut state);
        let pending = state.begin_flush();
        let removed = state.remove_before(state.end(), 0);
        assert_eq!(removed.iter().map(|(id, _)| *id).collect::<Vec<_>>(), [1]);
        assert_eq!(state.end_flush(pending), None);
    }

    #[test]
    #[should_panic(expected = "would get the same name")]
    fn a_segment_without_records_is_not_closed() {
        let mut state = begun();
        push(&mut state, FrameBody::Control { offset: Offset(0), payload: Bytes::new() });
        close(&mut state);
    }

    #[test]
    #[should_panic(expected = "but flushed up to")]
    fn no_checkpoint_is_ahead_of_the_flush() {
        let mut state = begun();
        push_record(&mut state);
        close(&mut state);
        state.on_checkpoint_durable(&state.checkpoint());
    }
}
