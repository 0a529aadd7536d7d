//! One pass of compaction over a partition's objects. The caller writes the new objects.
//!
//! A pass reads the keys of the dirty part, and then rewrites the objects from the start on. Each
//! step replaces some of them by one, so uploads continue between the steps.
//!
//! Invariants:
//! - The oldest objects are rewritten first, and only the last step raises `clean_below`. So a
//!   tombstone expires only after a whole pass has removed the values before it.
//! - `clean_below` does not rise beyond a batch that a pass could not rewrite. Further passes
//!   continue with new records, and the next leader tries the batch again.
//! - The last batch of a pass stays, if necessary without records, so consumers reach the end.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, Term};
use ailurus_record::{BatchHeader, Judge, Limits, RecordFacts, Retained, retain};
use ailurus_rt as rt;
use ailurus_settings::TopicConfig;
use ailurus_storage::segment::compaction::TransactionOutcomes;
use ailurus_storage::segment::compaction::keys::KeyMap;
use ailurus_storage::segment::compaction::plan::SkipProgress;
use ailurus_storage::segment::compaction::sieve::{Sieve, Sieved, Unread};
use ailurus_storage::{Background, SegmentError};
use ailurus_tier::{
    CompactionRules, ObjectName, ObjectSizes, RemoteBatch, RemoteSegmentBuilder, TierCompaction, TierError, TierRoot,
    TierRow, TierTree, replacing_object,
};
use bytes::Bytes;

use super::RemoteTier;
use super::state::RemoteState;
use super::upload::{PartitionUpload, UploadError};
use crate::Partition;

/// The interval at which a step checks whether the partition's upload has ended.
pub(super) const UPLOAD_POLL: Duration = Duration::from_millis(20);
/// Time for which a step waits for that upload, after which its pass ends.
const UPLOAD_TIME_MAX: Duration = Duration::from_secs(120);

/// A pass that has read its keys.
pub struct RemoteCompaction {
    partition: Rc<Partition>,
    remote: Rc<RemoteState>,
    term: Term,
    /// The state in the root, according to the steps so far.
    state: TierCompaction,
    newest: KeyMap,
    /// The first offset of the list when the pass began.
    start: Offset,
    /// The keys were read up to this offset.
    below: Offset,
    /// The offset from which the next step continues.
    next: Offset,
    begun_ms: i64,
    /// `max.message.bytes` when the pass began.
    batch_bytes_max: u32,
    /// The latest time at which a tombstone that was kept may expire, or 0.
    expiry_ms: i64,
    /// See [`Sieve::awaiting_marker`].
    awaiting_marker: BTreeSet<i64>,
    unread: Unread,
    /// The first offset that this pass or the passes that it continues have skipped.
    skipped_from: Option<Offset>,
    /// See [`Sieve::has_changed_skipped`].
    has_changed_skipped: bool,
}

/// The result of a step, which is not in the list yet.
pub struct CompactedSegment {
    /// The upload that keeps other writers from the list. It has announced the object.
    pub upload: PartitionUpload,
    /// The name of the object.
    pub name: ObjectName,
    /// Its content.
    pub parts: Vec<Bytes>,
    /// The root that lists it.
    pub root: TierRoot,
}

/// Keeps further uploads of a partition from beginning, until it is dropped.
pub(super) struct UploadReservation<'a>(pub(super) &'a RemoteState);

impl Drop for UploadReservation<'_> {
    fn drop(&mut self) {
        self.0.is_reserved.set(false);
    }
}

/// Whether the current batch was aborted. Blocks store this flag for each batch.
struct KnownOutcome(Cell<bool>);

impl TransactionOutcomes for KnownOutcome {
    fn is_aborted(&self, _: BatchHeader) -> Pin<Box<dyn Future<Output = Result<bool, SegmentError>> + '_>> {
        Box::pin(async { Ok(self.0.get()) })
    }
}

impl RemoteTier<'_> {
    /// Returns the offsets whose keys a pass should read now, if one is due.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn due_compaction(self, rules: CompactionRules) -> Result<Option<Range<Offset>>, TierError> {
        let Ok((remote, root)) = self.readable() else { return Ok(None) };
        let tree = TierTree::new(&root, &remote.cache);
        if let Some(offset) = remote.damaged_at.get().filter(|offset| (root.start()..root.end()).contains(offset)) {
            tree.next_block(offset, offset).await?;
        }
        remote.damaged_at.set(None);
        let passed_below = self.skip_progress(&root).map_or(Offset::ZERO, |progress| progress.passed_below);
        let due = rules.decide(tree, passed_below, rt::unix_ms()).await;
        if let Err(error) = &due {
            self.note_unless_outdated(error).await;
        }
        Ok(due?.and_then(|dirty| self.without_held(dirty)))
    }

    /// Returns the progress beyond a skipped batch, unless a pass may be able to compact the batch,
    /// or another writer has replaced objects since.
    fn skip_progress(self, root: &TierRoot) -> Option<SkipProgress> {
        let progress = self.state()?.skip_progress_at(root.compaction())?;
        let is_unchanged = root.start() <= progress.skipped_from
            && self.partition.config().max_message_bytes as u32 == progress.batch_bytes_max;
        is_unchanged.then_some(progress)
    }

    /// Returns the part of `dirty` before the held records, or `None` if the pass must wait.
    fn without_held(self, dirty: Range<Offset>) -> Option<Range<Offset>> {
        let end = dirty.end.min(self.replica().log().retention().held_from());
        (end == dirty.end || end > dirty.start).then_some(dirty.start..end)
    }
}

impl RemoteCompaction {
    /// Begins a pass if one is due, and reads as many keys as fit into `map_bytes`.
    ///
    /// # Errors
    /// [`UploadError`].
    pub async fn begin(
        partition: &Rc<Partition>,
        rules: CompactionRules,
        map_bytes: u64,
    ) -> Result<RemoteCompaction, UploadError> {
        let ((remote, root), term) =
            (partition.remote().readable().map_err(|_| UploadError::Outdated)?, partition.leader_epoch());
        let (begun_ms, progress) = (rt::unix_ms(), partition.remote().skip_progress(&root));
        let passed_below = progress.map_or(Offset::ZERO, |progress| progress.passed_below);
        let dirty = rules.decide(TierTree::new(&root, &remote.cache), passed_below, begun_ms).await?;
        let dirty = dirty.and_then(|dirty| partition.remote().without_held(dirty)).ok_or(UploadError::Outdated)?;
        remote.unexpired_from.set(Some((term, partition.remote().unexpired_from(&root))));
        let mut pass = RemoteCompaction {
            partition: partition.clone(),
            remote: remote.clone(),
            term,
            state: root.compaction(),
            newest: KeyMap::new(map_bytes, dirty.end.since(dirty.start).unsigned_abs()),
            start: root.start(),
            below: dirty.end,
            next: root.start(),
            begun_ms,
            expiry_ms: 0,
            awaiting_marker: BTreeSet::new(),
            unread: Unread::default(),
            skipped_from: progress.map(|progress| progress.skipped_from),
            has_changed_skipped: false,
            batch_bytes_max: partition.config().max_message_bytes as u32,
        };
        let read = pass.read_keys(dirty.start).await;
        pass.note_damage(read).await?;
        Ok(pass)
    }

    /// Lets later passes begin only after the damage in `result` is gone. Otherwise each pass would
    /// rewrite all objects before the damaged one.
    async fn note_damage<T>(&self, result: Result<T, UploadError>) -> Result<T, UploadError> {
        if let Err(UploadError::Tier(error @ TierError::Damaged { offsets, .. })) = &result {
            self.partition.remote().note_unless_outdated(error).await;
            self.remote.damaged_at.set(Some(offsets.end.plus(-1)));
        }
        result
    }

    /// Returns whether all objects of the pass were rewritten.
    pub fn is_complete(&self) -> bool {
        self.next >= self.below
    }

    /// Returns the current list. Fails if anything other than an upload or a deletion has changed
    /// it.
    fn root(&self) -> Result<TierRoot, UploadError> {
        let (_, root) = self.partition.remote().readable().map_err(|_| UploadError::Outdated)?;
        let is_current = self.partition.leader_epoch() == self.term
            && self.partition.config().cleanup_policy.compact
            && root.compaction() == self.state
            && (root.start().next()..=root.own_end()).contains(&self.below);
        if is_current { Ok(root) } else { Err(UploadError::Outdated) }
    }

    /// Notes the newest offset of each key from `from` on. Ends the pass where the map is full.
    async fn read_keys(&mut self, mut from: Offset) -> Result<(), UploadError> {
        while from < self.below {
            let root = self.root()?;
            from = from.max(root.start());
            let (row, block) = TierTree::new(&root, &self.remote.cache).next_block(from, self.below).await?;
            // Held records may begin within a block, and even within a batch.
            let below = self.below;
            let dirty = block.batches().filter(|batch| batch.header.base_offset < below.0);
            for batch in dirty.filter(|batch| !batch.is_aborted && !batch.header.is_control()) {
                // The sieve keeps a batch that cannot be read, and every tombstone after it.
                if let Ok(Some(full_at)) = self.newest.note_batch(&batch.bytes, from).await {
                    self.below = below.min(full_at);
                    return Ok(());
                }
                rt::yield_if_needed().await;
            }
            from = row.end;
        }
        Ok(())
    }

    /// Compacts the next objects into one.
    ///
    /// # Errors
    /// [`UploadError`]. The pass cannot continue.
    pub async fn step(&mut self, sizes: ObjectSizes) -> Result<CompactedSegment, UploadError> {
        let sifted = self.sift(sizes).await;
        let segment = self.note_damage(sifted).await?;
        let upload = self.until_upload().await?;
        let root = Some(upload.root()).filter(|root| root.start() < segment.end()).ok_or(UploadError::Outdated)?;
        let ends = [segment.base().max(root.start()), segment.end()];
        let root = TierTree::new(root, &self.remote.cache).unfolded(&ends).await?;
        (self.next, self.state.steps) = (segment.end(), self.state.steps + 1);
        if self.is_complete() {
            self.record_end();
        }
        let (name, parts, root) = replacing_object(&root, segment, upload.new_object_id(), sizes);
        upload.announce(name);
        Ok(CompactedSegment { upload, name, parts, root: root.with_compaction(self.state) })
    }

    /// Records how far the complete pass has come, for the root of its last step.
    fn record_end(&mut self) {
        // `TierRoot::position` takes a `clean_below` of 0 to mean that compaction has removed
        // nothing. The value 1 is safe, because no record is older than the one at offset 0.
        let clean_below = self.skipped_from.map_or(self.below, |first| first.max(Offset(1)));
        (self.state.clean_below, self.state.expiry_ms) = (clean_below.max(self.state.clean_below), self.expiry_ms);
        let (passed_below, batch_bytes_max) = (self.below, self.batch_bytes_max);
        let progress =
            self.skipped_from.map(|skipped_from| SkipProgress { skipped_from, passed_below, batch_bytes_max });
        self.remote
            .skip_progress
            .set(progress.filter(|_| !self.has_changed_skipped).map(|progress| (progress, self.state)));
        if let Some((first_offset, reason)) = self.unread.first() {
            let (partition, batches) = (self.partition.id(), self.unread.count());
            tracing::warn!(%partition, batches, %first_offset, %reason, "compaction copied batches that it could not read");
        }
    }

    /// Collects the remaining records of as many whole objects as fit into one.
    async fn sift(&mut self, sizes: ObjectSizes) -> Result<RemoteSegmentBuilder, UploadError> {
        let (root, config) = (self.root()?, self.partition.config());
        let (tree, outcome) = (TierTree::new(&root, &self.remote.cache), KnownOutcome(Cell::new(false)));
        let sieve = Sieve {
            newest: &self.newest,
            below: self.below,
            now_ms: self.begun_ms,
            skipped_from: self.skipped_from,
            has_changed_skipped: self.has_changed_skipped.into(),
            clean_below: self.state.clean_below,
            expired_below: Cell::default(),
            delete_retention_ms: config.delete_retention_ms,
            batch_bytes_max: self.batch_bytes_max,
            // The state of producers does not depend on the store.
            live: &|_| None,
            outcomes: &outcome,
            awaiting_marker: std::mem::take(&mut self.awaiting_marker).into(),
            unread: std::mem::take(&mut self.unread),
        };
        let mut segment = RemoteSegmentBuilder::new(self.next.max(root.start()), sizes.block_bytes, 0);
        let mut oldest_ms = i64::MAX;
        while segment.end() < self.below {
            let old = tree.find_segment(segment.end(), &|_| true).await?.expect("the pass ends within the list");
            if !is_merged(&segment, oldest_ms, &old, &config, sizes) {
                break;
            }

            segment.inherit_age(&old);
            let last_end = (old.end >= self.below).then_some(old.end);
            while segment.end() < old.end {
                let (from, (row, block)) =
                    (segment.end(), tree.next_block(segment.end(), self.below.max(old.end)).await?);
                for batch in block.batches().filter(|batch| batch.header.next_offset() > from) {
                    outcome.0.set(batch.is_aborted);
                    let Some(kept) = sifted(&sieve, batch, last_end).await else { continue };
                    if !sieve.follows_skipped(&kept.header) {
                        self.expiry_ms = self.expiry_ms.max(self.expiry_of(&kept.header));
                    }
                    if kept.header.max_timestamp >= 0 {
                        oldest_ms = oldest_ms.min(kept.header.max_timestamp);
                    }
                    segment.push(&kept);
                }
                segment.skip_to(row.end);
            }
        }
        let raised = |(term, from): (Term, Offset)| (term, from.max(sieve.expired_below.get()));
        self.remote.unexpired_from.update(|known| known.map(raised));
        // The log start may divide the skipped batch.
        self.skipped_from = sieve.first_skipped().map(|first| first.max(self.start));
        self.has_changed_skipped = sieve.has_changed_skipped.get();
        (self.awaiting_marker, self.unread) = (sieve.awaiting_marker.into_inner(), sieve.unread);
        Ok(segment)
    }

    /// Returns when a further pass could remove tombstones or a marker from a batch, or 0.
    fn expiry_of(&self, header: &BatchHeader) -> i64 {
        let was_dirty = header.next_offset().min(self.below) > self.state.clean_below;
        let horizon = header.delete_horizon().filter(|horizon| was_dirty || *horizon >= self.begun_ms);
        horizon.filter(|_| header.base_offset < self.below.0).map_or(0, |horizon| horizon.saturating_add(1))
    }

    /// Waits until the partition's upload has ended, and takes its place.
    async fn until_upload(&self) -> Result<PartitionUpload, UploadError> {
        self.remote.is_reserved.set(true);
        let _reservation = UploadReservation(&self.remote);
        let since = rt::now();
        while since.elapsed() < UPLOAD_TIME_MAX {
            self.root()?;
            match PartitionUpload::take(&self.partition) {
                Some(upload) => return Ok(upload),
                None => rt::sleep(UPLOAD_POLL).await,
            }
        }
        Err(UploadError::Outdated)
    }
}

/// Returns whether `old` is compacted into `segment`, whose records are from `oldest_ms` on.
/// Retention deletes only whole objects, so these must not become too large or cover too much time.
fn is_merged(
    segment: &RemoteSegmentBuilder,
    oldest_ms: i64,
    old: &TierRow,
    config: &TopicConfig,
    sizes: ObjectSizes,
) -> bool {
    let bytes = segment.bytes() as u64 + old.bytes;
    let is_long = config.retention_ms >= 0 && old.youngest_ms.saturating_sub(oldest_ms) > config.retention_ms / 4;
    let hinders_retention = config.cleanup_policy.delete && (is_long || bytes > config.segment_bytes as u64);
    segment.bytes() == 0 || (bytes <= sizes.object_bytes as u64 && !hinders_retention)
}

/// Returns the part of `batch` that stays. A batch that ends at `last_end` is always kept, if
/// necessary without records.
async fn sifted(sieve: &Sieve<'_>, batch: RemoteBatch, last_end: Option<Offset>) -> Option<RemoteBatch> {
    rt::yield_if_needed().await;
    let bytes = match sieve.sift(&batch.header, &batch.bytes).await.expect("the outcome is known") {
        Sieved::Whole => return Some(batch),
        Sieved::Part(bytes) => bytes,
        Sieved::Gone if last_end != Some(batch.header.next_offset()) => return None,
        Sieved::Gone if batch.header.is_control() => return Some(batch),
        Sieved::Gone => match retain(&batch.bytes, &Limits::STORED, &Background, 0, 0, &mut KeepNothing).await {
            Ok(Retained::Emptied(bytes)) => bytes,
            _ => return Some(batch),
        },
    };
    Some(RemoteBatch { header: BatchHeader::parse(&bytes).expect("the batch was just built"), bytes, ..batch })
}

/// Removes all records of a batch.
struct KeepNothing;

impl Judge for KeepNothing {
    fn key(&mut self, _: &[u8]) {}

    fn keeps(&mut self, _: &RecordFacts) -> bool {
        false
    }
}
