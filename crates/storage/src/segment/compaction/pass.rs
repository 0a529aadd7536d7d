//! Runs a compaction pass, and replaces old segment files by new ones.
//!
//! ```text
//! write <name>.log.tmp, flush it               after a crash, the file is deleted
//! rename to <name>.<end>.merged, flush dir     <- the commit: after a crash, opening the log completes the next steps
//! remove all old files of the range except the one whose name the new file takes, flush dir
//! rename to <name>.log, flush dir
//! write <name>.index
//! ```

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_record::{Limits, RecordError, RecordStream};
use ailurus_rt::{File, IoClass, fs};

use super::keys::KeyMap;
use super::plan::{self, CompactionFacts, CompactionPlan};
use super::sieve::{Sieve, Sieved, TransactionOutcomes, Unread};
use crate::Background;
use crate::config::LogConfig;
use crate::segment::SegmentError;
use crate::segment::format::frame::{Body, Frame, Seal};
use crate::segment::format::header::FileHeader;
use crate::segment::format::index::SparseIndex;
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::Summary;
use crate::segment::list::Segment;
use crate::segment::read::reader::{Seek, bad_payload};
use crate::segment::read::walker::StoredFrame;
use crate::segment::set::{SegmentSet, remove_file};
use crate::segment::write::blocks::BlockWriter;

/// Time to wait for a free file handle in a step that must be completed.
pub(crate) const HANDLE_RETRY: Duration = Duration::from_millis(200);

/// The result of a compaction pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CompactionReport {
    /// Number of distinct keys in the dirty part that the pass read.
    pub keys: u64,
    /// Number of segments that were rewritten, and number of resulting files.
    pub segments: (u64, u64),
    /// Total size in bytes of these segments before and after.
    pub bytes: (u64, u64),
    /// Number of batches that were copied unchanged, because reading them takes more memory than is
    /// available for it.
    pub unread: u64,
}

/// A new segment file that a pass has written.
pub(crate) struct Rewritten {
    pub(crate) temporary: PathBuf,
    pub(crate) file: File,
    pub(crate) name: SegmentName,
    pub(crate) end: Offset,
    pub(crate) summary: Summary,
    pub(crate) index: SparseIndex,
}

impl SegmentSet {
    /// Runs one compaction pass if it is worthwhile now. `below` is the last stable offset. `live`
    /// returns the last offset of the last batch of each active producer; this batch is kept.
    ///
    /// Housekeeping calls [`SegmentSet::roll_if_due`], flushes, writes the checkpoint to the
    /// journal, and then calls this method until it returns `None`.
    ///
    /// # Errors
    /// [`SegmentError::Full`] leaves the log unchanged. After [`SegmentError::Io`] it may be
    /// offline ([`SegmentSet::failed`]). Damaged segments are left unchanged. The pass fails if
    /// damage hides the outcome of a transaction.
    pub async fn compact(
        &self,
        below: Offset,
        live: &dyn Fn(i64) -> Option<Offset>,
        outcomes: &dyn TransactionOutcomes,
    ) -> Result<Option<CompactionReport>, SegmentError> {
        // Acquire the semaphore before entering the gate: while this task waits for the pass of
        // another log, this log can be removed.
        let (turns, map_bytes) = self.shard.compaction_lane(self.state.borrow().config().internal);
        let _turn = turns.acquire(1).await;
        let Ok(_pass) = self.gate.enter() else { return Ok(None) };
        self.check_online()?;
        let outcome = loop {
            match self.try_compact(below, live, outcomes, map_bytes).await {
                Err(SegmentError::Corrupt { path, .. }) if self.exclude_damaged(&path).await? => {}
                // The header and the index file were lost after the pass began, or after the
                // summary was read.
                Err(SegmentError::Damaged(damage)) if self.exclude_damaged(&damage.path).await? => {}
                other => break other,
            }
        };
        match outcome {
            // The log is being removed or closed.
            Err(SegmentError::Offline { .. }) if self.gate.is_closed() => Ok(None),
            // Retention removed a segment while it was read. A later pass will compact the log.
            Err(SegmentError::Io { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => Ok(None),
            other => other,
        }
    }

    async fn try_compact(
        &self,
        below: Offset,
        live: &dyn Fn(i64) -> Option<Offset>,
        outcomes: &dyn TransactionOutcomes,
        map_bytes: u64,
    ) -> Result<Option<CompactionReport>, SegmentError> {
        let (config, closed, checkpointed) = {
            let state = self.state.borrow();
            (state.config().clone(), state.closed().to_vec(), state.checkpointed())
        };
        if !config.compact {
            return Ok(None);
        }
        let facts = self.compaction_facts(&closed).await?;
        let now_ms = ailurus_rt::unix_ms();
        let Some(plan) = plan::plan(&facts, &config, below.min(checkpointed), now_ms) else { return Ok(None) };
        let (newest, pass_end) = self.map_keys(&closed, &facts, &plan, outcomes, map_bytes).await?;
        let (delete_retention_ms, batch_bytes_max) = (config.delete_retention_ms, config.max_message_bytes);
        let damaged = closed.iter().find(|segment| segment.is_damaged());
        let damaged_from = damaged.map_or(Offset(i64::MAX), |segment| segment.name.base);
        let unread = Unread::default();
        let sieve = Sieve {
            newest: &newest,
            below: pass_end,
            now_ms,
            damaged_from,
            clean_below: plan.dirty_from,
            expired_below: Cell::default(),
            delete_retention_ms,
            batch_bytes_max,
            live,
            outcomes,
            awaiting_marker: RefCell::default(),
            unread,
        };
        let report = self.rewrite_below(&closed, &facts, &config, &sieve).await?;
        self.report_unread(&sieve.unread);
        Ok(Some(CompactionReport { keys: newest.count() as u64, unread: sieve.unread.count(), ..report }))
    }

    fn report_unread(&self, unread: &Unread) {
        let Some((offset, reason)) = unread.first() else { return };
        let (batches, dir) = (unread.count(), self.dir.display());
        self.shard.unread_batches.set(self.shard.unread_batches.get() + batches);
        tracing::warn!(%dir, batches, first_offset = %offset, %reason, "compaction copied batches that it could not read");
    }

    /// Returns whether a pass is worthwhile now for the segments below the last stable offset.
    ///
    /// # Errors
    /// As [`SegmentSet::compact`].
    pub async fn compaction_pays(&self, below: Offset, now_ms: i64) -> Result<bool, SegmentError> {
        let Ok(_pass) = self.gate.enter() else { return Ok(false) };
        let (config, closed) = {
            let state = self.state.borrow();
            (state.config().clone(), state.closed().to_vec())
        };
        let facts = self.compaction_facts(&closed).await?;
        Ok(config.compact && plan::plan(&facts, &config, below, now_ms).is_some())
    }

    /// Marks the closed segment at `path` as damaged, so that compaction skips it, and records the
    /// damage. Returns false if it was marked already, or if `path` is not a closed segment.
    async fn exclude_damaged(&self, path: &Path) -> Result<bool, SegmentError> {
        let closed = self.state.borrow().closed().to_vec();
        let Some(segment) = closed.iter().find(|segment| segment.path() == path) else { return Ok(false) };
        let known = segment.mark_damaged();
        tracing::warn!(path = %path.display(), "compaction skips a segment, because a part of it cannot be read");
        self.damage_around(segment.name.base).await?;
        Ok(!known)
    }

    async fn compaction_facts(&self, closed: &[Rc<Segment>]) -> Result<Vec<CompactionFacts>, SegmentError> {
        let mut facts = Vec::with_capacity(closed.len());
        for (place, segment) in closed.iter().enumerate() {
            let end = closed.get(place + 1).map(|next| next.name.base);
            let summary = match self.summary(segment).await {
                // If segments were merged across missing offsets, the gap would look like one that
                // compaction left.
                Ok(summary) if end.is_none_or(|end| end == summary.end.offset) && !segment.is_damaged() => summary,
                Ok(_) | Err(SegmentError::Corrupt { .. }) => {
                    segment.mark_damaged();
                    facts.push(CompactionFacts::unreadable(segment.name.base, end, segment.bytes));
                    continue;
                }
                Err(other) => return Err(other),
            };
            facts.push(CompactionFacts {
                base: summary.base.offset,
                end: summary.end.offset,
                bytes: summary.bytes,
                cleaned_below: self.state.borrow().cleaned_below(&summary),
                max_timestamp: summary.max_timestamp,
                created_ms: summary.created_ms,
            });
        }
        Ok(facts)
    }

    /// Maps every key to its newest offset, from the start of the dirty part until the map is full.
    /// The map has space for at least one record.
    async fn map_keys(
        &self,
        closed: &[Rc<Segment>],
        facts: &[CompactionFacts],
        plan: &CompactionPlan,
        outcomes: &dyn TransactionOutcomes,
        map_bytes: u64,
    ) -> Result<(KeyMap, Offset), SegmentError> {
        let offsets = facts[plan.dirty.end - 1].end.0 - plan.dirty_from.0;
        let mut newest = KeyMap::new(map_bytes, offsets.unsigned_abs());
        for place in plan.dirty.clone().filter(|place| !closed[*place].is_damaged()) {
            let source = self.closed_source(&closed[place], facts[place].end, Seek::Offset(plan.dirty_from)).await?;
            let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.1).await?;
            while let Some(walked) = walker.next().await? {
                self.pause().await?;
                if walked.header.end().offset <= plan.dirty_from {
                    continue;
                }
                if !walked.header.payload_ok(&walked.payload) {
                    return Err(bad_payload(&walker, &walked));
                }
                if let Some(batch) = walked.header.batch.filter(|batch| batch.is_transactional() && !batch.is_control())
                    && outcomes.is_aborted(batch).await?
                {
                    continue;
                }
                match note_keys(&mut newest, &walked, plan.dirty_from).await {
                    Ok(None) => {}
                    Ok(Some(full_at)) => return Ok((newest, full_at)),
                    // The sieve cannot read this batch either. It copies the batch unchanged and
                    // reports it.
                    Err(_) => {}
                }
            }
        }
        Ok((newest, facts[plan.dirty.end - 1].end))
    }

    /// Rewrites all segments with records below the end of the pass, oldest first.
    async fn rewrite_below(
        &self,
        closed: &[Rc<Segment>],
        facts: &[CompactionFacts],
        config: &LogConfig,
        sieve: &Sieve<'_>,
    ) -> Result<CompactionReport, SegmentError> {
        let count = facts.partition_point(|segment| segment.base < sieve.below);
        let sizes: Vec<u64> = facts[..count].iter().map(|segment| segment.bytes).collect();
        let mut report = CompactionReport::default();
        let mut clean_bytes = 0;
        let is_damaged = |place: usize| closed[place].is_damaged();
        for group in plan::merge_groups(&sizes, config.segment_bytes, is_damaged) {
            let before: u64 = sizes[group.clone()].iter().sum();
            let Some(rewritten) = self.rewrite_group(&closed[group.clone()], &facts[group.clone()], sieve).await?
            else {
                clean_bytes += before;
                continue;
            };
            let bytes = rewritten.summary.bytes;
            let replaced = self.put_in_place(&closed[group.clone()], rewritten).await;
            if replaced.is_err() {
                // After any failure it is not known which files exist.
                self.state.borrow_mut().fail();
            }
            if !self.fail_on_error(replaced)? {
                self.state.borrow_mut().set_clean_bytes(clean_bytes);
                return Ok(report);
            }
            clean_bytes += bytes;
            report.segments = (report.segments.0 + group.len() as u64, report.segments.1 + 1);
            report.bytes = (report.bytes.0 + before, report.bytes.1 + bytes);
        }
        self.state.borrow_mut().set_clean_bytes(clean_bytes);
        self.on_compacted(sieve.below).await?;
        Ok(report)
    }

    /// Writes the new file for neighbouring segments. Returns `None` if there is only one segment
    /// and it would not change.
    async fn rewrite_group(
        &self,
        group: &[Rc<Segment>],
        facts: &[CompactionFacts],
        sieve: &Sieve<'_>,
    ) -> Result<Option<Rewritten>, SegmentError> {
        let was_clean = facts.iter().all(|segment| segment.cleaned_below >= segment.end);
        if group.len() == 1 && was_clean {
            let awaiting_marker = sieve.awaiting_marker.borrow().clone();
            if !self.would_change(&group[0], &facts[0], sieve).await? {
                return Ok(None);
            }
            // The sieve sees the segment again.
            sieve.awaiting_marker.replace(awaiting_marker);
        }
        let temporary = self.path_of(&group[0].name.temporary());
        let written = self.write_group(group, facts, sieve, &temporary).await;
        if written.is_err() {
            remove_file(&temporary).await?;
        }
        written.map(Some)
    }

    async fn would_change(
        &self,
        segment: &Rc<Segment>,
        facts: &CompactionFacts,
        sieve: &Sieve<'_>,
    ) -> Result<bool, SegmentError> {
        let source = self.closed_source(segment, facts.end, Seek::Start).await?;
        let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.1).await?;
        while let Some(walked) = walker.next().await? {
            if !walked.header.payload_ok(&walked.payload) {
                return Err(bad_payload(&walker, &walked));
            }
            if sift(sieve, &walked).await? != Sieved::Whole {
                return Ok(true);
            }
            self.pause().await?;
        }
        Ok(false)
    }

    /// Yields to other tasks. Returns an error if the log is being removed or closed, because that
    /// waits for the end of the pass.
    pub(crate) async fn pause(&self) -> Result<(), SegmentError> {
        ailurus_rt::yield_if_needed().await;
        match self.gate.is_closed() {
            true => Err(SegmentError::Offline { path: self.dir.clone() }),
            false => Ok(()),
        }
    }

    async fn write_group(
        &self,
        group: &[Rc<Segment>],
        facts: &[CompactionFacts],
        sieve: &Sieve<'_>,
        temporary: &Path,
    ) -> Result<Rewritten, SegmentError> {
        let (header, end) = self.header_of(group, facts, sieve).await?;
        let io = |doing| SegmentError::io(doing, temporary);
        let file = self.shard.create_unlisted(temporary).await.map_err(io("create"))?;
        let expected = facts.iter().map(|segment| segment.bytes).sum();
        let mut writer = BlockWriter::new(0, &[], expected, self.shard.limits.write_bytes, IoClass::Background);
        writer.put(&header.encode());
        let (mut summary, mut index) = (Summary::of_empty(&header), self.new_index());
        for (segment, facts) in group.iter().zip(facts) {
            let source = self.closed_source(segment, facts.end, Seek::Start).await?;
            let mut walker = self.walk(source, IoClass::Background, self.shard.limits.read_bytes.1).await?;
            while let Some(walked) = walker.next().await? {
                if !walked.header.payload_ok(&walked.payload) {
                    return Err(bad_payload(&walker, &walked));
                }
                let sieved = sift(sieve, &walked).await?;
                if let Some(frame) = frame_of(walked, sieved) {
                    let header = frame.header();
                    index.note(&header, summary.bytes, summary.max_timestamp);
                    summary.push(&header);
                    frame.encode(summary.seal, |piece| writer.put(piece));
                    writer.write_full(&file).await.map_err(io("write"))?;
                }
                self.pause().await?;
            }
        }
        writer.finish(&file).await.map_err(io("write"))?;
        file.set_len(summary.bytes).await.map_err(io("cut"))?;
        file.sync_data(IoClass::Background).await.map_err(io("flush"))?;
        self.record_expiry(sieve.expired_below.take()).await?;
        summary.end = end;
        Ok(Rewritten { temporary: temporary.to_owned(), file, name: group[0].name, end: end.offset, summary, index })
    }

    async fn header_of(
        &self,
        group: &[Rc<Segment>],
        facts: &[CompactionFacts],
        sieve: &Sieve<'_>,
    ) -> Result<(FileHeader, crate::segment::Position), SegmentError> {
        let base = self.summary(&group[0]).await?.base;
        let end = self.summary(&group[group.len() - 1]).await?.end;
        let header = FileHeader {
            seal: Seal { replica: self.replica, salt: ailurus_rt::random_u64() },
            base,
            created_ms: facts.iter().map(|segment| segment.created_ms).min().unwrap_or_default(),
            // No segment above the end of the pass was clean before, because dirty segments are
            // between them.
            cleaned_below: end.offset.min(sieve.below),
            end: Some(end),
        };
        Ok((header, end))
    }

    /// Replaces the old files by the new one. Returns false if retention removed the old files in
    /// the meantime.
    pub(crate) async fn put_in_place(&self, old: &[Rc<Segment>], new: Rewritten) -> Result<bool, SegmentError> {
        let _lock = self.lock().await?;
        let places = self.state.borrow().places_of(old);
        let Some(places) = places else {
            remove_file(&new.temporary).await?;
            return Ok(false);
        };
        let merged = self.path_of(&new.name.merged(new.end));
        rename(&new.temporary, &merged).await?;
        self.sync_names().await?;
        let segment = self.adopt(places, old, &new, merged.clone());
        for old in old {
            self.shard.forget(old.id);
            if old.name != new.name {
                self.remove_file(&old.name.log()).await?;
            }
            self.remove_file(&old.name.index()).await?;
        }
        // Only the merged file's name contains the range. So the file may be renamed only after the
        // removal of the old files is durable.
        self.sync_names().await?;
        let path = self.path_of(&new.name.log());
        rename(&merged, &path).await?;
        segment.renamed(path);
        self.sync_names().await?;
        self.write_index_file(new.name, &new.summary, &new.index).await;
        Ok(true)
    }

    /// Flushes the directory while only some of the files are renamed. If there is no free file
    /// handle, the shard closes one of its open files, and this method tries again after a pause.
    /// If the log is being closed, it returns the error: the next opening completes the
    /// replacement.
    pub(crate) async fn sync_names(&self) -> Result<(), SegmentError> {
        loop {
            match self.sync_dir().await {
                Err(SegmentError::NoHandles { .. }) if !self.gate.is_closed() => {
                    self.shard.close_oldest();
                    ailurus_rt::sleep(HANDLE_RETRY).await;
                }
                other => return other,
            }
        }
    }

    /// Replaces the old segments by the new one, whose file is at `path` for now.
    fn adopt(&self, places: Range<usize>, old: &[Rc<Segment>], new: &Rewritten, path: PathBuf) -> Rc<Segment> {
        let segment = Segment::known(self.shard.new_id(), new.name, path, new.summary);
        segment.pin(new.file.clone());
        self.shard.keep(segment.id, new.file.clone());
        let index = Rc::new(new.index.clone());
        self.shard.indexes.borrow_mut().put(segment.id, index.clone(), index.memory() as u64);
        self.state.borrow_mut().replace(places, segment.clone());
        self.shard.cache.borrow_mut().forget(self.replica, old[0].name.base, new.end);
        self.readers.forget_cursors();
        segment
    }
}

async fn rename(from: &Path, to: &Path) -> Result<(), SegmentError> {
    fs::rename(from, to).await.map_err(SegmentError::io("rename", from))
}

/// Adds the keys of a batch from offset `from` on. Returns the offset of the first record for which
/// the map is full.
async fn note_keys(newest: &mut KeyMap, walked: &StoredFrame, from: Offset) -> Result<Option<Offset>, RecordError> {
    let Some(batch) = walked.header.batch.filter(|batch| !batch.is_control()) else {
        return Ok(None);
    };
    debug_assert!(batch.records_count >= 0);
    let mut records = RecordStream::open(&walked.payload, &Limits::STORED, &Background).await?;
    let mut digester = newest.digester();
    while let Some(record) = records.next(&mut |piece| digester.write(piece)).await? {
        let key = digester.finish();
        if record.has_key && record.offset >= from && !newest.note(key, record.offset) {
            return Ok(Some(record.offset));
        }
    }
    Ok(None)
}

async fn sift(sieve: &Sieve<'_>, walked: &StoredFrame) -> Result<Sieved, SegmentError> {
    match &walked.header.batch {
        Some(batch) => sieve.sift(batch, &walked.payload).await,
        None => Ok(Sieved::Whole),
    }
}

fn frame_of(walked: StoredFrame, sieved: Sieved) -> Option<Frame> {
    let StoredFrame { header, payload, .. } = walked;
    let body = match sieved {
        Sieved::Whole => header.body(payload),
        Sieved::Part(part) => Body::Batch(part),
        Sieved::Gone => return None,
    };
    Some(Frame { term: header.term, index: header.index, body })
}
