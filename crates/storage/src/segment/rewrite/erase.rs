//! Erases the records before the log start from the first segment, by rewriting it without them.
//!
//! The new file keeps the name and the base of the old one, and begins with a gap like a compacted
//! file. It replaces the old file in the same way as in compaction. A batch that the log start
//! divides keeps its offsets and loses its first records.

use std::path::Path;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_record::{Judge, Limits, RecordFacts, Retained, retain};
use ailurus_rt::{self as rt, IoClass};

use super::install::{RewriteInstaller, Rewritten};
use crate::Background;
use crate::segment::compaction::sieve::Sieved;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{FrameBody, SegmentFrame};
use crate::segment::format::summary::Summary;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Segment;
use crate::segment::read::source::{LocalSource, Seek};
use crate::segment::read::walker::{FrameOrDamage, StoredFrame};
use crate::segment::write::blocks::BlockWriter;
use crate::segment::{LogPosition, SegmentError};

/// Erases deleted records from the first segment of one log.
pub(crate) struct PrefixEraser<'a> {
    files: &'a SegmentFiles,
    source: &'a LocalSource,
    installer: RewriteInstaller<'a>,
    indexes: IndexFiles<'a>,
}

impl<'a> PrefixEraser<'a> {
    pub(in crate::segment) fn new(
        files: &'a SegmentFiles,
        source: &'a LocalSource,
        installer: RewriteInstaller<'a>,
    ) -> Self {
        PrefixEraser { files, source, installer, indexes: IndexFiles::new(files) }
    }

    /// Returns about how many bytes [`PrefixEraser::erase_before`] would copy, or `None` if no
    /// segment has records before `start`.
    pub(crate) async fn bytes_to_erase_before(&self, start: LogPosition) -> Result<Option<u64>, SegmentError> {
        self.files
            .retry_if_changed(async || {
                let base = self.files.start_offset();
                if base >= start.offset.min(self.files.end().offset) || !self.begins_with_deleted(base, start).await? {
                    return Ok(None);
                }
                let location = self.source.locate(base, Seek::Index(start.index)).await?;
                Ok(location.map(|location| location.limit - location.position))
            })
            .await
    }

    /// Returns whether the first records of the segment at `base` are before `start`.
    async fn begins_with_deleted(&self, base: Offset, start: LogPosition) -> Result<bool, SegmentError> {
        let Some(location) = self.source.locate(base, Seek::Start).await? else { return Ok(false) };
        let mut walker =
            self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.0).await?;
        loop {
            match walker.meet(|_| true).await? {
                Some(FrameOrDamage::Frame(walked)) if walked.header.batch.is_none() => rt::yield_if_needed().await,
                Some(FrameOrDamage::Frame(walked)) => {
                    return Ok(self.sift_before(&walked, start).await != Sieved::Whole);
                }
                Some(FrameOrDamage::Damage(damage)) => return Ok(damage.from < start.offset),
                None => return Ok(false),
            }
        }
    }

    /// Rewrites the first segment without the records before `start`, which is a durable log start.
    /// Returns false if this must be tried again, because the last durable checkpoint does not list
    /// the segment as closed, or the log is being moved.
    ///
    /// # Errors
    /// [`SegmentError::Damaged`], for records from `start` on, and [`SegmentError::Full`] leave the
    /// log unchanged. After [`SegmentError::Io`] it may be offline.
    pub(crate) async fn erase_before(&self, start: LogPosition) -> Result<bool, SegmentError> {
        // Compaction of this log writes the same temporary file, so the two must not overlap.
        let (turns, _) = self.files.compaction_lane();
        let _turn = turns.acquire(1).await;
        let Some(_pass) = self.files.enter() else { return Ok(false) };
        self.files.check_online()?;
        let base = self.files.start_offset();
        if base >= start.offset {
            return Ok(true);
        }
        let Some((segment, end)) = self.files.closed_at(base).filter(|_| self.files.is_checkpointed(base)) else {
            return Ok(false);
        };
        rt::rare!("storage: the beginning of a segment is erased");
        let temporary = self.files.dir().path_of(&segment.name.temporary());
        let written = self.write_from(&segment, end, start, &temporary).await;
        let is_interrupted = self.files.is_closing() || !self.files.list().has_segment(segment.id, base);
        match self.installer.replace_by(&segment, written, &temporary).await {
            Err(_) if is_interrupted && !self.files.failed() => Ok(false),
            replaced => replaced.map(|()| true),
        }
    }

    async fn write_from(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
        start: LogPosition,
        temporary: &Path,
    ) -> Result<Rewritten, SegmentError> {
        let header = self.installer.header_without_damage(segment, end).await?;
        let location = self.source.locate_closed(segment, end, Seek::Index(start.index)).await?;
        let io = |doing| SegmentError::io(doing, temporary);
        let file = self.files.shard().create_unlisted(temporary).await.map_err(io("create"))?;
        let expected = location.limit - location.position;
        let mut writer = BlockWriter::new(0, &[], expected, self.files.shard().limits.write_bytes, IoClass::Background);
        writer.put(&header.encode());
        let (mut summary, mut index) = (Summary::of_empty(&header), self.files.new_index());
        let mut walker =
            self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.1).await?;
        while let Some(met) = walker.meet(|_| true).await? {
            self.files.pause().await?;
            let walked = match met {
                FrameOrDamage::Frame(walked) => walked,
                FrameOrDamage::Damage(damage) if damage.to <= start.offset.max(damage.from) => continue,
                FrameOrDamage::Damage(damage) => return Err(self.source.damaged(segment.id, damage)),
            };
            let body = match self.sift_before(&walked, start).await {
                Sieved::Whole => walked.header.body(walked.payload),
                Sieved::Part(part) => FrameBody::Batch(part),
                Sieved::Gone => continue,
            };
            let frame = SegmentFrame { term: walked.header.term, index: walked.header.index, body };
            let header = frame.header();
            index.note(&header, summary.bytes, summary.max_timestamp);
            summary.push(&header);
            frame.encode(summary.seal, |piece| writer.put(piece));
            writer.write_full(&file).await.map_err(io("write"))?;
        }
        writer.finish(&file).await.map_err(io("write"))?;
        file.set_len(summary.bytes).await.map_err(io("cut"))?;
        file.sync_data(IoClass::Background).await.map_err(io("flush"))?;
        summary.end = header.end.expect("the file is written whole");
        Ok(Rewritten { temporary: temporary.to_owned(), file, name: segment.name, end, summary, index })
    }

    /// Returns what is left of an entry without the records before `start`.
    async fn sift_before(&self, StoredFrame { header, payload, .. }: &StoredFrame, start: LogPosition) -> Sieved {
        if header.end().index <= start.index && header.end().offset <= start.offset {
            return Sieved::Gone;
        }
        if header.batch.is_none() || header.offset >= start.offset {
            return Sieved::Whole;
        }
        let bytes_max = self.files.list().config().max_message_bytes;
        match retain(payload, &Limits::STORED, &Background, 0, bytes_max, &mut KeepFrom(start.offset)).await {
            Ok(Retained::Unchanged) => Sieved::Whole,
            // An empty batch stays, because it may be the last one of its producer.
            Ok(Retained::Emptied(empty)) if empty == *payload => Sieved::Whole,
            Ok(Retained::Rewritten(part) | Retained::Emptied(part)) => Sieved::Part(part),
            Err(error) => {
                let (dir, offset) = (self.files.dir().path().display(), header.offset);
                tracing::warn!(%dir, %offset, %error, "deleted records stay in a batch that could not be rewritten");
                Sieved::Whole
            }
        }
    }

    /// Returns whether a segment with offsets from `from` on may have lost records since it was
    /// appended to, for example by compaction.
    pub(crate) async fn is_rewritten_from(&self, from: Offset) -> bool {
        let closed = {
            let list = self.files.list();
            let later = (0..list.closed().len()).filter(|place| list.end_of(*place) > from);
            later.map(|place| list.closed()[place].clone()).collect::<Vec<_>>()
        };
        for segment in closed {
            if !self.indexes.summary(&segment).await.is_ok_and(|summary| !summary.gaps) {
                return true;
            }
        }
        false
    }
}

/// Keeps the records from an offset on.
struct KeepFrom(Offset);

impl Judge for KeepFrom {
    fn key(&mut self, _: &[u8]) {}

    fn keeps(&mut self, record: &RecordFacts) -> bool {
        record.offset >= self.0
    }

    fn sets_delete_horizon(&self) -> bool {
        false
    }
}
