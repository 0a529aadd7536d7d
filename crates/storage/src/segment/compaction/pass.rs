//! Runs a compaction pass: reads the keys, and writes the new segment files.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt::IoClass;

use super::keys::KeyMap;
use super::plan;
use super::plan::{CompactionFacts, CompactionPlan, SkipProgress};
use super::sieve::{Sieve, Sieved, TransactionOutcomes, Unread};
use crate::config::LogConfig;
use crate::segment::dir::remove_file;
use crate::segment::files::SegmentFiles;
use crate::segment::format::frame::{FrameBody, Seal, SegmentFrame};
use crate::segment::format::header::FileHeader;
use crate::segment::format::summary::Summary;
use crate::segment::index_files::IndexFiles;
use crate::segment::list::Segment;
use crate::segment::markers::Markers;
use crate::segment::read::source::{LocalSource, Seek, bad_payload};
use crate::segment::read::walker::StoredFrame;
use crate::segment::rewrite::install::{RewriteInstaller, Rewritten};
use crate::segment::scrub::SegmentChecker;
use crate::segment::write::blocks::BlockWriter;
use crate::segment::{LogPosition, SegmentError};

/// The result of a compaction pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CompactionReport {
    /// Number of distinct keys in the dirty part that the pass read.
    pub keys: u64,
    /// Number of segments that were rewritten, and number of resulting files.
    pub segments: (u64, u64),
    /// Total size in bytes of these segments before and after.
    pub bytes: (u64, u64),
    /// Number of batches that were copied unchanged, because they could not be read or rewritten.
    pub unread: u64,
}

/// Compacts the closed segments of one log.
pub(crate) struct SegmentCompactor<'a> {
    files: &'a SegmentFiles,
    source: &'a LocalSource,
    markers: &'a Markers,
    checker: SegmentChecker<'a>,
    installer: RewriteInstaller<'a>,
    indexes: IndexFiles<'a>,
}

impl<'a> SegmentCompactor<'a> {
    pub(in crate::segment) fn new(
        files: &'a SegmentFiles,
        source: &'a LocalSource,
        markers: &'a Markers,
        checker: SegmentChecker<'a>,
        installer: RewriteInstaller<'a>,
    ) -> Self {
        SegmentCompactor { files, source, markers, checker, installer, indexes: IndexFiles::new(files) }
    }

    /// Returns the share of the closed segments, in thousandths and rounded up, that was not
    /// compacted against older records. Segments whose state is not known yet count as not
    /// compacted. Returns 0 for a log without compaction.
    pub(crate) fn dirty_permille(&self) -> u64 {
        let (list, progress) = (self.files.list(), self.markers.skip_progress());
        let is_clean = |known: Summary| self.markers.passed_below(&known, progress) >= known.end.offset;
        let dirty = list.closed().iter().filter(|segment| !segment.summary().is_some_and(is_clean));
        let dirty: u64 = dirty.map(|segment| segment.bytes).sum();
        if list.config().compact { (dirty * 1000).div_ceil(list.closed_bytes().max(1)) } else { 0 }
    }

    /// Runs one compaction pass if it is worthwhile now. `below` is the last stable offset. `live`
    /// returns the last offset of the last batch of each active producer; this batch is kept.
    ///
    /// Housekeeping calls `SegmentWriter::roll_if_due`, flushes, writes the checkpoint to the
    /// journal, and then calls this method until it returns `None`.
    ///
    /// # Errors
    /// [`SegmentError::Full`] leaves the log unchanged. After [`SegmentError::Io`] it may be
    /// offline (`SegmentSet::failed`). Damaged segments are left unchanged. The pass fails if
    /// damage hides the outcome of a transaction.
    pub(crate) async fn compact(
        &self,
        below: Offset,
        live: &dyn Fn(i64) -> Option<Offset>,
        outcomes: &dyn TransactionOutcomes,
    ) -> Result<Option<CompactionReport>, SegmentError> {
        // Acquire the semaphore before entering the gate: while this task waits for the pass of
        // another log, this log can be removed.
        let (turns, map_bytes) = self.files.compaction_lane();
        let _turn = turns.acquire(1).await;
        let is_internal = self.files.list().config().internal;
        let map = if is_internal { None } else { self.files.shard().key_map.try_acquire(1) };
        if !is_internal && map.is_none() {
            return Ok(None);
        }
        let Some(_pass) = self.files.enter() else { return Ok(None) };
        self.files.check_online()?;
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
            Err(SegmentError::Offline { .. }) if self.files.is_closing() => Ok(None),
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
            let list = self.files.list();
            (list.config().clone(), list.closed().to_vec(), list.checkpointed())
        };
        if !config.compact {
            return Ok(None);
        }
        let progress = self.markers.skip_progress();
        let facts = self.compaction_facts(&closed, progress).await?;
        let now_ms = ailurus_rt::unix_ms();
        let Some(plan) = plan::plan(&facts, &config, below.min(checkpointed), now_ms) else { return Ok(None) };
        let (newest, pass_end) = self.map_keys(&closed, &facts, &plan, outcomes, map_bytes).await?;
        let (delete_retention_ms, batch_bytes_max) = (config.delete_retention_ms, config.max_message_bytes);
        let damaged = facts.iter().filter(|segment| segment.is_damaged).map(|segment| segment.base);
        let skipped_from = damaged.chain(progress.map(|progress| progress.skipped_from)).min();
        let unread = Unread::default();
        let sieve = Sieve {
            newest: &newest,
            below: pass_end,
            now_ms,
            skipped_from,
            has_changed_skipped: Cell::default(),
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
        let (batches, dir) = (unread.count(), self.files.dir().path().display());
        self.files.shard().unread_batches.set(self.files.shard().unread_batches.get() + batches);
        tracing::warn!(%dir, batches, first_offset = %offset, %reason, "compaction copied batches that it could not read");
    }

    /// Returns whether a pass is worthwhile now for the segments below the last stable offset.
    ///
    /// # Errors
    /// As [`SegmentCompactor::compact`].
    pub(crate) async fn compaction_pays(&self, below: Offset, now_ms: i64) -> Result<bool, SegmentError> {
        let Some(_pass) = self.files.enter() else { return Ok(false) };
        let pays = async || {
            let (config, closed) = {
                let list = self.files.list();
                (list.config().clone(), list.closed().to_vec())
            };
            if !config.compact {
                return Ok(false);
            }
            let facts = self.compaction_facts(&closed, self.markers.skip_progress()).await?;
            Ok(plan::plan(&facts, &config, below, now_ms).is_some())
        };
        self.files.retry_if_changed(pays).await
    }

    /// Marks the closed segment at `path` as damaged, so that compaction skips it, and records the
    /// damage. Returns false if it was marked already, or if `path` is not a closed segment.
    async fn exclude_damaged(&self, path: &Path) -> Result<bool, SegmentError> {
        let closed = self.files.list().closed().to_vec();
        let Some(segment) = closed.iter().find(|segment| segment.path() == path) else { return Ok(false) };
        let known = segment.mark_damaged();
        tracing::warn!(path = %path.display(), "compaction skips a segment, because a part of it cannot be read");
        self.checker.damage_around(segment.name.base).await?;
        Ok(!known)
    }

    async fn compaction_facts(
        &self,
        closed: &[Rc<Segment>],
        progress: Option<SkipProgress>,
    ) -> Result<Vec<CompactionFacts>, SegmentError> {
        let mut facts = Vec::with_capacity(closed.len());
        for (place, segment) in closed.iter().enumerate() {
            let end = closed.get(place + 1).map(|next| next.name.base);
            let summary = match self.indexes.summary(segment).await {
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
                cleaned_below: self.markers.passed_below(&summary, progress),
                max_timestamp: summary.max_timestamp,
                created_ms: summary.created_ms,
                is_damaged: false,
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
        for place in plan.dirty.clone().filter(|place| !facts[*place].is_damaged) {
            let location =
                self.source.locate_closed(&closed[place], facts[place].end, Seek::Offset(plan.dirty_from)).await?;
            let mut walker =
                self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.1).await?;
            while let Some(walked) = walker.next().await? {
                self.files.pause().await?;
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
                if walked.header.batch.is_none_or(|batch| batch.is_control()) {
                    continue;
                }
                match newest.note_batch(&walked.payload, plan.dirty_from).await {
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
        let is_damaged = |place: usize| facts[place].is_damaged;
        for group in plan::merge_groups(&sizes, config.segment_bytes, is_damaged) {
            let before: u64 = sizes[group.clone()].iter().sum();
            let Some(rewritten) = self.rewrite_group(&closed[group.clone()], &facts[group.clone()], sieve).await?
            else {
                clean_bytes += before;
                continue;
            };
            let bytes = rewritten.summary.bytes;
            let replaced = self.installer.put_in_place(&closed[group.clone()], rewritten).await;
            if replaced.is_err() {
                // After any failure it is not known which files exist.
                self.files.list_mut().fail();
            }
            if !self.files.fail_on_error(replaced)? {
                self.files.list_mut().set_clean_bytes(clean_bytes);
                return Ok(report);
            }
            clean_bytes += bytes;
            report.segments = (report.segments.0 + group.len() as u64, report.segments.1 + 1);
            report.bytes = (report.bytes.0 + before, report.bytes.1 + bytes);
        }
        self.files.list_mut().set_clean_bytes(clean_bytes);
        self.record_end(sieve).await?;
        Ok(report)
    }

    /// Records how far a complete pass has come.
    async fn record_end(&self, sieve: &Sieve<'_>) -> Result<(), SegmentError> {
        let (skipped_from, passed_below, batch_bytes_max) = (sieve.first_skipped(), sieve.below, sieve.batch_bytes_max);
        self.markers.on_compacted(skipped_from.unwrap_or(passed_below)).await?;
        let progress = skipped_from.map(|skipped_from| SkipProgress { skipped_from, passed_below, batch_bytes_max });
        self.markers.set_skip_progress(progress.filter(|_| !sieve.has_changed_skipped.get()));
        Ok(())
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
        let temporary = self.files.dir().path_of(&group[0].name.temporary());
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
        let location = self.source.locate_closed(segment, facts.end, Seek::Start).await?;
        let mut walker =
            self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.1).await?;
        while let Some(walked) = walker.next().await? {
            if !walked.header.payload_ok(&walked.payload) {
                return Err(bad_payload(&walker, &walked));
            }
            if sift(sieve, &walked).await? != Sieved::Whole {
                return Ok(true);
            }
            self.files.pause().await?;
        }
        Ok(false)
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
        let file = self.files.shard().create_unlisted(temporary).await.map_err(io("create"))?;
        let expected = facts.iter().map(|segment| segment.bytes).sum();
        let mut writer = BlockWriter::new(0, &[], expected, self.files.shard().limits.write_bytes, IoClass::Background);
        writer.put(&header.encode());
        let (mut summary, mut index) = (Summary::of_empty(&header), self.files.new_index());
        for (segment, facts) in group.iter().zip(facts) {
            let location = self.source.locate_closed(segment, facts.end, Seek::Start).await?;
            let mut walker =
                self.source.walk(location, IoClass::Background, self.files.shard().limits.read_bytes.1).await?;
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
                self.files.pause().await?;
            }
        }
        writer.finish(&file).await.map_err(io("write"))?;
        file.set_len(summary.bytes).await.map_err(io("cut"))?;
        file.sync_data(IoClass::Background).await.map_err(io("flush"))?;
        self.markers.record_expiry(sieve.expired_below.take()).await?;
        if let Some(first) = sieve.first_skipped().filter(|first| *first < end.offset) {
            // The header of the new file marks its records as clean.
            self.markers.record_skip(first).await?;
        }
        summary.end = end;
        Ok(Rewritten { temporary: temporary.to_owned(), file, name: group[0].name, end: end.offset, summary, index })
    }

    async fn header_of(
        &self,
        group: &[Rc<Segment>],
        facts: &[CompactionFacts],
        sieve: &Sieve<'_>,
    ) -> Result<(FileHeader, LogPosition), SegmentError> {
        let base = self.indexes.summary(&group[0]).await?.base;
        let end = self.indexes.summary(&group[group.len() - 1]).await?.end;
        let header = FileHeader {
            seal: Seal { replica: self.files.replica(), salt: ailurus_rt::random_u64() },
            base,
            created_ms: facts.iter().map(|segment| segment.created_ms).min().unwrap_or_default(),
            // No segment above the end of the pass was clean before, because dirty segments are
            // between them.
            cleaned_below: end.offset.min(sieve.below),
            end: Some(end),
        };
        Ok((header, end))
    }
}

async fn sift(sieve: &Sieve<'_>, walked: &StoredFrame) -> Result<Sieved, SegmentError> {
    match &walked.header.batch {
        Some(batch) => sieve.sift(batch, &walked.payload).await,
        None => Ok(Sieved::Whole),
    }
}

fn frame_of(walked: StoredFrame, sieved: Sieved) -> Option<SegmentFrame> {
    let StoredFrame { header, payload, .. } = walked;
    let body = match sieved {
        Sieved::Whole => header.body(payload),
        Sieved::Part(part) => FrameBody::Batch(part),
        Sieved::Gone => return None,
    };
    Some(SegmentFrame { term: header.term, index: header.index, body })
}
