//! Reads a whole segment only to check its checksums.
//!
//! The check takes no lock, so it delays neither compaction nor removal. It ends when its file no
//! longer belongs to the log, and discards what it has read last.

use ailurus_model::Offset;
use ailurus_rt::IoClass;

use super::SegmentError;
use super::damage::DamagedRange;
use super::files::SegmentFiles;
use super::format::frame::SegmentFrame;
use super::format::header::{FILE_HEADER_LEN, FileHeader};
use super::read::source::{LocalSource, Seek, SegmentLocation};
use super::read::walker::{FrameOrDamage, read_head};

/// A segment file that belonged to a log when it was listed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListedSegment {
    id: u64,
    base: Offset,
    /// Size in bytes at that time.
    pub(crate) bytes: u64,
}

/// Searches the segments of one log for damage.
pub(crate) struct SegmentChecker<'a> {
    files: &'a SegmentFiles,
    source: &'a LocalSource,
}

impl<'a> SegmentChecker<'a> {
    pub(in crate::segment) fn new(files: &'a SegmentFiles, source: &'a LocalSource) -> Self {
        SegmentChecker { files, source }
    }

    /// Returns all segments in ascending order, including the growing one.
    pub(crate) fn list(&self) -> Vec<ListedSegment> {
        let list = self.files.list();
        let closed = list.closed().iter().map(|closed| (closed.id, closed.name.base, closed.bytes));
        let growing = list.growing().map(|growing| (growing.id(), growing.name().base, growing.summary().bytes));
        closed.chain(growing).map(|(id, base, bytes)| ListedSegment { id, base, bytes }).collect()
    }

    /// Checks the header and all frames of a segment, without the batch cache, and records damaged
    /// records as a reader does. Calls `pace` with the number of bytes after each frame. The caller
    /// must not hold the writer lock.
    ///
    /// # Errors
    /// An error of the disk. [`SegmentError::Corrupt`], after the whole file was checked, for
    /// damage that affects no record: in the file header or in a control entry.
    pub(crate) async fn scrub(&self, segment: ListedSegment, pace: impl AsyncFnMut(u64)) -> Result<(), SegmentError> {
        if !self.still_has(segment) {
            return Ok(());
        }
        let checked = match self.source.locate(segment.base, Seek::Start).await {
            Ok(Some(location)) => {
                let header = self.scrub_header(&location).await;
                self.scrub_frames(segment, location, pace).await.and(header)
            }
            // The segment is empty, or is recorded as damaged as a whole.
            Ok(None) | Err(SegmentError::Damaged(_)) => Ok(()),
            Err(error) => Err(error),
        };
        if checked.is_err() && self.still_has(segment) {
            // An extension replaces the file of a growing segment without records before it changes
            // the list. Wait for the lock, which it holds during both steps.
            drop(self.files.lock().await);
        }
        if self.still_has(segment) { checked } else { Ok(()) }
    }

    async fn scrub_header(&self, location: &SegmentLocation) -> Result<(), SegmentError> {
        let path = &location.path;
        let file = match &location.pinned {
            Some(file) => file.clone(),
            None => self.files.open_to_read(location.id, location.base.offset, path).await?,
        };
        let head = read_head(&file, path, FILE_HEADER_LEN, IoClass::Background).await?;
        FileHeader::parse(&head, self.files.replica()).map(drop).map_err(|what| SegmentError::corrupt(path, 0, what))
    }

    async fn scrub_frames(
        &self,
        segment: ListedSegment,
        location: SegmentLocation,
        mut pace: impl AsyncFnMut(u64),
    ) -> Result<(), SegmentError> {
        // Small reads keep the disk free for commits.
        let mut walker =
            self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.0).await?;
        let (mut paced, mut checked) = (0, Ok(()));
        while let Some(met) = walker.meet(|_| true).await?
            && self.still_has(segment)
        {
            match met {
                FrameOrDamage::Frame(_) => {}
                FrameOrDamage::Damage(damage) if damage.from == damage.to => {
                    checked = Err(SegmentError::corrupt(&damage.path, damage.position, damage.what));
                }
                FrameOrDamage::Damage(damage) => self.files.shard().damages.note(self.files.replica(), &damage),
            }
            pace(walker.position() - paced).await;
            paced = walker.position();
        }
        checked
    }

    /// Returns whether the log is online and `segment` was neither removed nor replaced.
    fn still_has(&self, segment: ListedSegment) -> bool {
        let list = self.files.list();
        let id = match list.closed().binary_search_by_key(&segment.base, |closed| closed.name.base) {
            Ok(place) => Some(list.closed()[place].id),
            Err(_) => list.growing().map(|growing| growing.id()),
        };
        !list.failed() && id == Some(segment.id)
    }

    /// Returns all damage in the segment that contains `offset`, in order. Recorded damage that is
    /// readable now is removed from the list, because the disk may have failed to read it only
    /// once.
    ///
    /// # Errors
    /// An error of the disk. Damage is not an error here.
    pub(crate) async fn damage_around(&self, offset: Offset) -> Result<Vec<DamagedRange>, SegmentError> {
        self.files
            .retry_if_changed(async || {
                let location = match self.source.locate(offset, Seek::Start).await {
                    Ok(Some(location)) => location,
                    Ok(None) => return Ok(Vec::new()),
                    Err(SegmentError::Damaged(damage)) => return Ok(vec![*damage]),
                    Err(other) => return Err(other),
                };
                let (id, from, to) = (location.id, location.span.from, location.end);
                let mut damages = Vec::new();
                self.each_sound(location, &mut damages, async |_| Ok(())).await?;
                if self.files.list().has_id(id) {
                    self.files.shard().damages.forget(self.files.replica(), from, to);
                    damages.iter().for_each(|damage| self.files.shard().damages.note(self.files.replica(), damage));
                }
                Ok(damages)
            })
            .await
    }

    /// Calls `take` with each undamaged frame of a segment, and adds the damage to `damages`.
    pub(super) async fn each_sound(
        &self,
        location: SegmentLocation,
        damages: &mut Vec<DamagedRange>,
        mut take: impl AsyncFnMut(SegmentFrame) -> Result<(), SegmentError>,
    ) -> Result<(), SegmentError> {
        let mut walker =
            self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.1).await?;
        while let Some(met) = walker.meet(|_| true).await? {
            ailurus_rt::yield_if_needed().await;
            match met {
                FrameOrDamage::Frame(walked) => {
                    let (header, payload) = (walked.header, walked.payload);
                    take(SegmentFrame { term: header.term, index: header.index, body: header.body(payload) }).await?;
                }
                // A control entry has no records that could be lost.
                FrameOrDamage::Damage(damage) if damage.from == damage.to => {}
                FrameOrDamage::Damage(damage) => damages.push(damage),
            }
        }
        Ok(())
    }
}
