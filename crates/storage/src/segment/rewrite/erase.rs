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

use crate::Background;
use crate::segment::compaction::Rewritten;
use crate::segment::compaction::sieve::Sieved;
use crate::segment::format::frame::{Body, Frame};
use crate::segment::format::summary::Summary;
use crate::segment::list::Segment;
use crate::segment::read::reader::Seek;
use crate::segment::read::walker::{FrameOrDamage, StoredFrame};
use crate::segment::set::SegmentSet;
use crate::segment::write::blocks::BlockWriter;
use crate::segment::{Position, SegmentError};

impl SegmentSet {
    /// Returns about how many bytes [`SegmentSet::erase_before`] would copy, or `None` if no
    /// segment has records before `start`.
    pub(crate) async fn bytes_to_erase_before(&self, start: Position) -> Result<Option<u64>, SegmentError> {
        self.retry_if_changed(async || {
            let base = self.start_offset();
            if base >= start.offset.min(self.end().offset) || !self.begins_with_deleted(base, start).await? {
                return Ok(None);
            }
            let source = self.source(base, Seek::Index(start.index)).await?;
            Ok(source.map(|source| source.limit - source.position))
        })
        .await
    }

    /// Returns whether the first records of the segment at `base` are before `start`.
    async fn begins_with_deleted(&self, base: Offset, start: Position) -> Result<bool, SegmentError> {
        let Some(source) = self.source(base, Seek::Start).await? else { return Ok(false) };
        let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.0).await?;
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
    pub(crate) async fn erase_before(&self, start: Position) -> Result<bool, SegmentError> {
        // Compaction of this log writes the same temporary file, so the two must not overlap.
        let (turns, _) = self.shard.compaction_lane(self.state.borrow().config().internal);
        let _turn = turns.acquire(1).await;
        let Ok(_pass) = self.gate.enter() else { return Ok(false) };
        self.check_online()?;
        let base = self.start_offset();
        if base >= start.offset {
            return Ok(true);
        }
        let Some((segment, end)) = self.closed_at(base).filter(|_| self.is_checkpointed(base)) else {
            return Ok(false);
        };
        rt::rare!("storage: the beginning of a segment is erased");
        let temporary = self.path_of(&segment.name.temporary());
        let written = self.write_from(&segment, end, start, &temporary).await;
        let is_interrupted = self.gate.is_closed() || !self.state.borrow().has_segment(segment.id, base);
        match self.replace_by(&segment, written, &temporary).await {
            Err(_) if is_interrupted && !self.failed() => Ok(false),
            replaced => replaced.map(|()| true),
        }
    }

    async fn write_from(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
        start: Position,
        temporary: &Path,
    ) -> Result<Rewritten, SegmentError> {
        let header = self.header_without_damage(segment, end).await?;
        let source = self.closed_source(segment, end, Seek::Index(start.index)).await?;
        let io = |doing| SegmentError::io(doing, temporary);
        let file = self.shard.create_unlisted(temporary).await.map_err(io("create"))?;
        let expected = source.limit - source.position;
        let mut writer = BlockWriter::new(0, &[], expected, self.shard.limits.write_bytes, IoClass::Background);
        writer.put(&header.encode());
        let (mut summary, mut index) = (Summary::of_empty(&header), self.new_index());
        let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.1).await?;
        while let Some(met) = walker.meet(|_| true).await? {
            self.pause().await?;
            let walked = match met {
                FrameOrDamage::Frame(walked) => walked,
                FrameOrDamage::Damage(damage) if damage.to <= start.offset.max(damage.from) => continue,
                FrameOrDamage::Damage(damage) => return Err(self.damaged(damage)),
            };
            let body = match self.sift_before(&walked, start).await {
                Sieved::Whole => walked.header.body(walked.payload),
                Sieved::Part(part) => Body::Batch(part),
                Sieved::Gone => continue,
            };
            let frame = Frame { term: walked.header.term, index: walked.header.index, body };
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
    async fn sift_before(&self, StoredFrame { header, payload, .. }: &StoredFrame, start: Position) -> Sieved {
        if header.end().index <= start.index && header.end().offset <= start.offset {
            return Sieved::Gone;
        }
        if header.batch.is_none() || header.offset >= start.offset {
            return Sieved::Whole;
        }
        let bytes_max = self.state.borrow().config().max_message_bytes;
        match retain(payload, &Limits::STORED, &Background, 0, bytes_max, &mut KeepFrom(start.offset)).await {
            Ok(Retained::Unchanged) => Sieved::Whole,
            // An empty batch stays, because it may be the last one of its producer.
            Ok(Retained::Emptied(empty)) if empty == *payload => Sieved::Whole,
            Ok(Retained::Rewritten(part) | Retained::Emptied(part)) => Sieved::Part(part),
            Err(error) => {
                let (dir, offset) = (self.dir.display(), header.offset);
                tracing::warn!(%dir, %offset, %error, "deleted records stay in a batch that could not be rewritten");
                Sieved::Whole
            }
        }
    }

    /// Returns whether a segment with offsets from `from` on may have lost records since it was
    /// appended to, for example by compaction.
    pub(crate) async fn is_rewritten_from(&self, from: Offset) -> bool {
        let closed = {
            let state = self.state.borrow();
            let later = (0..state.closed().len()).filter(|place| state.end_of(*place) > from);
            later.map(|place| state.closed()[place].clone()).collect::<Vec<_>>()
        };
        for segment in closed {
            if !self.summary(&segment).await.is_ok_and(|summary| !summary.gaps) {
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
