//! Reads a whole segment only to check its checksums.
//!
//! The check takes no lock, so it delays neither compaction nor removal. It ends when its file no
//! longer belongs to the log, and discards what it has read last.

use ailurus_model::Offset;
use ailurus_rt::IoClass;

use super::SegmentError;
use super::format::header::{FILE_HEADER_LEN, FileHeader};
use super::read::reader::{Seek, SegmentLocation};
use super::read::walker::{FrameOrDamage, read_head};
use super::set::SegmentSet;

/// A segment file that belonged to a log when it was listed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListedSegment {
    id: u64,
    base: Offset,
    /// Size in bytes at that time.
    pub(crate) bytes: u64,
}

impl SegmentSet {
    /// Returns all segments in ascending order, including the growing one.
    pub(crate) fn list_for_scrub(&self) -> Vec<ListedSegment> {
        let state = self.state.borrow();
        let closed = state.closed().iter().map(|closed| (closed.id, closed.name.base, closed.bytes));
        let growing = state.growing().map(|growing| (growing.id(), growing.name().base, growing.summary().bytes));
        closed.chain(growing).map(|(id, base, bytes)| ListedSegment { id, base, bytes }).collect()
    }

    /// Checks the header and all frames of a segment, without the batch cache, and records damaged
    /// records as a reader does. Calls `pace` with the number of bytes after each frame.
    ///
    /// # Errors
    /// An error of the disk. [`SegmentError::Corrupt`], after the whole file was checked, for
    /// damage that affects no record: in the file header or in a control entry.
    pub(crate) async fn scrub(&self, segment: ListedSegment, pace: impl AsyncFnMut(u64)) -> Result<(), SegmentError> {
        if !self.still_has(segment) {
            return Ok(());
        }
        let checked = match self.source(segment.base, Seek::Start).await {
            Ok(Some(source)) => {
                let header = self.scrub_header(&source).await;
                self.scrub_frames(segment, source, pace).await.and(header)
            }
            // The segment is empty, or is recorded as damaged as a whole.
            Ok(None) | Err(SegmentError::Damaged(_)) => Ok(()),
            Err(error) => Err(error),
        };
        if self.still_has(segment) { checked } else { Ok(()) }
    }

    async fn scrub_header(&self, source: &SegmentLocation) -> Result<(), SegmentError> {
        let path = &source.path;
        let file = match &source.pinned {
            Some(file) => file.clone(),
            None => self.shard.file(source.id, path).await.map_err(SegmentError::io("open", path))?,
        };
        let head = read_head(&file, path, FILE_HEADER_LEN, IoClass::Background).await?;
        FileHeader::parse(&head, self.replica).map(drop).map_err(|what| SegmentError::corrupt(path, 0, what))
    }

    async fn scrub_frames(
        &self,
        segment: ListedSegment,
        source: SegmentLocation,
        mut pace: impl AsyncFnMut(u64),
    ) -> Result<(), SegmentError> {
        // Small reads keep the disk free for commits.
        let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.0).await?;
        let (mut paced, mut checked) = (0, Ok(()));
        while let Some(met) = walker.meet(|_| true).await?
            && self.still_has(segment)
        {
            match met {
                FrameOrDamage::Frame(_) => {}
                FrameOrDamage::Damage(damage) if damage.from == damage.to => {
                    checked = Err(SegmentError::corrupt(&damage.path, damage.position, damage.what));
                }
                FrameOrDamage::Damage(damage) => self.shard.damages.note(self.replica, &damage),
            }
            pace(walker.position() - paced).await;
            paced = walker.position();
        }
        checked
    }

    /// Returns whether the log is online and `segment` was neither removed nor replaced.
    fn still_has(&self, segment: ListedSegment) -> bool {
        let state = self.state.borrow();
        let id = match state.closed().binary_search_by_key(&segment.base, |closed| closed.name.base) {
            Ok(place) => Some(state.closed()[place].id),
            Err(_) => state.growing().map(|growing| growing.id()),
        };
        !state.failed() && id == Some(segment.id)
    }
}
