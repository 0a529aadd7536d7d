//! Removes damaged records by rewriting their segment without them.
//!
//! All other records keep their bytes and offsets. The new file replaces the old one in the same
//! way as in compaction, so after a crash one of the two is complete.

use std::path::Path;
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_rt::IoClass;

use crate::segment::compaction::Rewritten;
use crate::segment::damage::Damage;
use crate::segment::format::frame::{Frame, Seal};
use crate::segment::format::header::FileHeader;
use crate::segment::format::summary::Summary;
use crate::segment::list::Segment;
use crate::segment::read::reader::{Seek, SegmentLocation};
use crate::segment::read::walker::FrameOrDamage;
use crate::segment::set::SegmentSet;
use crate::segment::write::blocks::BlockWriter;
use crate::segment::{Position, SegmentError};

impl SegmentSet {
    /// Returns all damage in the segment that contains `offset`, in order. Recorded damage that is
    /// readable now is removed from the list, because the disk may have failed to read it only
    /// once.
    ///
    /// # Errors
    /// An error of the disk. Damage is not an error here.
    pub async fn damage_around(&self, offset: Offset) -> Result<Vec<Damage>, SegmentError> {
        self.retry_if_changed(async || {
            let source = match self.source(offset, Seek::Start).await {
                Ok(Some(source)) => source,
                Ok(None) => return Ok(Vec::new()),
                Err(SegmentError::Damaged(damage)) => return Ok(vec![*damage]),
                Err(other) => return Err(other),
            };
            let (from, to) = (source.span.from, source.end);
            let mut damages = Vec::new();
            self.each_sound(source, &mut damages, async |_| Ok(())).await?;
            self.shard.damages.forget(self.replica, from, to);
            damages.iter().for_each(|damage| self.shard.damages.note(self.replica, damage));
            Ok(damages)
        })
        .await
    }

    /// Closes the growing segment if it contains `offset`, because only closed segments are
    /// rewritten.
    ///
    /// # Errors
    /// [`SegmentError::Io`] takes the log offline.
    pub async fn close_segment(&self, offset: Offset) -> Result<(), SegmentError> {
        let lock = self.lock().await?;
        if self.state.borrow().growing().is_some_and(|growing| growing.has_records() && growing.name().base <= offset) {
            let rolled = self.roll(&lock).await;
            self.fail_on_error(rolled)?;
        }
        Ok(())
    }

    /// Returns whether the last durable checkpoint lists the segment that contains `offset` as
    /// closed.
    pub fn is_checkpointed(&self, offset: Offset) -> bool {
        self.closed_at(offset).is_none_or(|(_, end)| end <= self.state.borrow().checkpointed())
    }

    /// Rewrites the segment that contains `offset` without its damaged records, and returns the
    /// damage. The last durable checkpoint must list the segment as closed
    /// ([`SegmentSet::is_checkpointed`]).
    ///
    /// # Errors
    /// [`SegmentError::Full`] leaves the log unchanged. After [`SegmentError::Io`] it may be
    /// offline ([`SegmentSet::failed`]).
    pub async fn skip_damage(&self, offset: Offset) -> Result<Vec<Damage>, SegmentError> {
        // Compaction of this log writes the same temporary file, so the two must not overlap.
        let (turns, _) = self.shard.compaction_lane(self.state.borrow().config().internal);
        let _turn = turns.acquire(1).await;
        let offline = || SegmentError::Offline { path: self.dir.clone() };
        let _pass = self.gate.enter().map_err(|_| offline())?;
        self.check_online()?;
        let damages = self.damage_around(offset).await?;
        let Some((segment, end)) = self.closed_at(offset).filter(|_| !damages.is_empty()) else {
            return Ok(Vec::new());
        };
        assert!(self.is_checkpointed(offset), "a segment is replaced only after the journal lists it as closed");
        let temporary = self.path_of(&segment.name.temporary());
        let written = self.write_sound(&segment, end, &temporary).await;
        self.replace_by(&segment, written, &temporary).await?;
        Ok(damages)
    }

    /// Replaces `segment` by the file that was written to `temporary`, or removes that file if its
    /// writing has failed.
    pub(crate) async fn replace_by(
        &self,
        segment: &Rc<Segment>,
        written: Result<Rewritten, SegmentError>,
        temporary: &Path,
    ) -> Result<(), SegmentError> {
        if written.is_err() {
            crate::segment::set::remove_file(temporary).await?;
        }
        let written = written?;
        let end = written.end;
        let replaced = self.put_in_place(std::slice::from_ref(segment), written).await;
        if replaced.is_err() {
            // After a failure it is not known which of the two files exists.
            self.state.borrow_mut().fail();
        }
        self.fail_on_error(replaced)?;
        self.shard.damages.forget(self.replica, segment.name.base, end);
        Ok(())
    }

    /// Returns the closed segment that contains `offset`, and the offset at which the next segment
    /// begins.
    pub(crate) fn closed_at(&self, offset: Offset) -> Option<(Rc<Segment>, Offset)> {
        let state = self.state.borrow();
        let place = state.closed().partition_point(|segment| segment.name.base <= offset).checked_sub(1)?;
        let end = state.end_of(place);
        (offset < end).then(|| (state.closed()[place].clone(), end))
    }

    /// Returns the position at which the segment with base offset `end` begins.
    async fn place_behind(&self, end: Offset) -> Result<Position, SegmentError> {
        let next = self.state.borrow().closed().iter().find(|segment| segment.name.base == end).cloned();
        if let Some(next) = next {
            return Ok(self.summary(&next).await?.base);
        }
        let state = self.state.borrow();
        Ok(state.growing().map_or(state.end(), |growing| growing.summary().base))
    }

    async fn write_sound(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
        temporary: &Path,
    ) -> Result<Rewritten, SegmentError> {
        let header = self.header_without_damage(segment, end).await?;
        let io = |doing| SegmentError::io(doing, temporary);
        let file = self.shard.create_unlisted(temporary).await.map_err(io("create"))?;
        let mut writer = BlockWriter::new(0, &[], segment.bytes, self.shard.limits.write_bytes, IoClass::Background);
        writer.put(&header.encode());
        let (mut summary, mut index) = (Summary::of_empty(&header), self.new_index());
        match self.closed_source(segment, end, Seek::Start).await {
            Ok(source) => {
                let copy = async |frame: Frame| {
                    let header = frame.header();
                    index.note(&header, summary.bytes, summary.max_timestamp);
                    summary.push(&header);
                    frame.encode(summary.seal, |piece| writer.put(piece));
                    writer.write_full(&file).await.map_err(io("write"))
                };
                self.each_sound(source, &mut Vec::new(), copy).await?;
            }
            // The whole segment is damaged, so the new one is empty.
            Err(SegmentError::Damaged(_)) => {}
            Err(other) => return Err(other),
        }
        writer.finish(&file).await.map_err(io("write"))?;
        file.set_len(summary.bytes).await.map_err(io("cut"))?;
        file.sync_data(IoClass::Background).await.map_err(io("flush"))?;
        summary.end = header.end.expect("the file is written whole");
        Ok(Rewritten { temporary: temporary.to_owned(), file, name: segment.name, end, summary, index })
    }

    /// Returns the header of the new file. If the old header is lost, its fields are derived from
    /// the next segment.
    pub(crate) async fn header_without_damage(
        &self,
        segment: &Rc<Segment>,
        end: Offset,
    ) -> Result<FileHeader, SegmentError> {
        let behind = self.place_behind(end).await?;
        let seal = Seal { replica: self.replica, salt: ailurus_rt::random_u64() };
        let (base, created_ms, cleaned_below) = match self.summary(segment).await {
            Ok(summary) => (summary.base, summary.created_ms, summary.cleaned_below),
            Err(SegmentError::Corrupt { .. }) => {
                let base = segment.name.base;
                let index = behind.index.plus(base.0 - end.0);
                let term = Term(segment.name.term.0.min(behind.term.0));
                (Position { index, offset: base, term }, ailurus_rt::unix_ms(), base)
            }
            Err(other) => return Err(other),
        };
        Ok(FileHeader { seal, base, created_ms, cleaned_below, end: Some(behind) })
    }

    /// Calls `take` with each undamaged frame of a segment, and adds the damage to `damages`.
    async fn each_sound(
        &self,
        source: SegmentLocation,
        damages: &mut Vec<Damage>,
        mut take: impl AsyncFnMut(Frame) -> Result<(), SegmentError>,
    ) -> Result<(), SegmentError> {
        let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.1).await?;
        while let Some(met) = walker.meet(|_| true).await? {
            ailurus_rt::yield_if_needed().await;
            match met {
                FrameOrDamage::Frame(walked) => {
                    let (header, payload) = (walked.header, walked.payload);
                    take(Frame { term: header.term, index: header.index, body: header.body(payload) }).await?;
                }
                // A control entry has no records that could be lost.
                FrameOrDamage::Damage(damage) if damage.from == damage.to => {}
                FrameOrDamage::Damage(damage) => damages.push(damage),
            }
        }
        Ok(())
    }
}
