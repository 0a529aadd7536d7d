//! One upload of a partition: collects stable records for an object, and lists the object once the
//! store has it. The caller writes the object.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, Term};
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_rt as rt;
use ailurus_tier::{
    ObjectName, ObjectSizes, RemoteBatch, RemoteSegmentBuilder, TierDamage, TierError, TierRoot, TierTree, UploadKind,
};

use super::RemoteTier;
use super::state::RemoteState;
use crate::{Partition, PartitionReadError, ReadOutcome};

/// Time for which a shared object must stay damaged before uploads continue without its records.
const DAMAGE_TIME: Duration = Duration::from_secs(60);

/// The reason why an upload has ended without a new entry. It is tried again.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// The partition no longer leads, or its records were deleted.
    #[error("the partition has changed")]
    Outdated,
    /// The records cannot be read from the disk.
    #[error("the records from offset {0} on cannot be read from the disk")]
    Unreadable(Offset),
    /// A repair would leave no room for uploads in the root.
    #[error("the root of the list of objects would have more than {0} rows")]
    LongRoot(usize),
    /// The store has failed.
    #[error(transparent)]
    Tier(#[from] TierError),
}

/// The only upload of a partition. It ends when this value is dropped.
pub struct PartitionUpload {
    partition: Rc<Partition>,
    remote: Rc<RemoteState>,
    term: Term,
    root: TierRoot,
}

impl RemoteTier<'_> {
    /// Returns the size of the stable records that are not uploaded. It may be too high, but is 0
    /// only if there are none.
    pub fn pending_upload_bytes(self) -> u64 {
        let from = self.uploaded_end();
        match self.partition.committed_stable_end() {
            end if from < end => self.replica().log().reader().bytes_between(from, end).max(1),
            _ => 0,
        }
    }

    /// Waits until [`RemoteTier::pending_upload_bytes`] has reached `bytes`.
    pub async fn until_pending(self, bytes: u64) {
        self.replica().moved().until(|| (self.pending_upload_bytes() >= bytes).then_some(())).await;
    }

    /// Returns for how long stable records have awaited their upload. The time counts from the
    /// first call that saw them, so the leader calls this regularly.
    pub fn pending_upload_age(self) -> Duration {
        let Some((remote, offsets)) = self.state().zip(self.offsets()) else { return Duration::ZERO };
        let since = match remote.pending_since.get() {
            _ if offsets.end.max(self.partition.local_start()) >= self.partition.committed_stable_end() => None,
            Some((end, since)) if offsets.end < end => Some((end, since)),
            Some(_) | None => Some((self.partition.committed_stable_end(), rt::now())),
        };
        remote.pending_since.set(since);
        since.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

impl PartitionUpload {
    /// Begins an upload, unless the partition has one, has no list, or does not lead.
    pub fn begin(partition: &Rc<Partition>) -> Option<PartitionUpload> {
        partition.remote.get().filter(|remote| !remote.is_reserved.get()).and_then(|_| PartitionUpload::take(partition))
    }

    /// Like [`PartitionUpload::begin`], for the holder of the reservation.
    pub(super) fn take(partition: &Rc<Partition>) -> Option<PartitionUpload> {
        let (tier, term) = (partition.remote(), partition.leader_epoch());
        let remote = tier.state().filter(|remote| !remote.is_uploading.get() && partition.replica().accepts())?;
        let root = tier
            .logged_root()
            .filter(|root| remote.is_admitted.get() && tier.root().as_ref() == Some(root) && tier.may_continue(root))?;
        remote.is_uploading.set(true);
        Some(PartitionUpload { partition: partition.clone(), remote: remote.clone(), term, root })
    }

    /// Returns the partition.
    pub fn partition(&self) -> &Rc<Partition> {
        &self.partition
    }

    /// Returns the list that the upload continues.
    pub fn root(&self) -> &TierRoot {
        &self.root
    }

    /// Collects the records for an upload of this kind. The segment may be empty.
    ///
    /// # Errors
    /// [`UploadError`].
    pub async fn collect(&self, kind: UploadKind, sizes: ObjectSizes) -> Result<RemoteSegmentBuilder, UploadError> {
        let (listed_end, stable_end, now_ms) = (self.root.end(), self.partition.committed_stable_end(), rt::unix_ms());
        let (base, end, block_bytes, full_bytes) = match kind {
            UploadKind::Own => (self.root.own_end(), stable_end, sizes.block_bytes, sizes.object_bytes),
            UploadKind::Rewrite => (self.root.own_end(), listed_end, sizes.block_bytes, 0),
            UploadKind::Shared => (listed_end, stable_end, usize::MAX, sizes.block_bytes),
        };
        let mut segment = RemoteSegmentBuilder::new(base, block_bytes, now_ms);
        while segment.end() < listed_end || (segment.end() < end && segment.bytes() < full_bytes) {
            match segment.end() {
                // This replica may have removed tombstones that another one has uploaded.
                from if from < listed_end.min(self.root.compaction().diverse_below) && !self.root.is_tentative() => {
                    self.add_remote(&mut segment).await?
                }
                from if from >= self.partition.local_start() => {
                    self.add_local(&mut segment, end.max(listed_end), sizes.block_bytes).await?;
                    self.note_read(from.max(listed_end), segment.end());
                }
                from if from < listed_end => self.add_remote(&mut segment).await?,
                // These records were deleted meanwhile, or were lost with a majority.
                _ => segment.skip_to(self.partition.local_start()),
            }
            rt::yield_if_needed().await;
        }
        if base < listed_end {
            self.remote.damaged_since.set(None);
        }
        if segment.end() >= stable_end {
            segment.note_caught_up();
        }
        Ok(segment)
    }

    /// Lets a small cache treat the uploads as a consumer: it keeps the batches from `to` on, and
    /// releases earlier ones. Otherwise uploads would read from the disk, and evict other batches.
    fn note_read(&self, from: Offset, to: Offset) {
        if from < to {
            self.partition.replica().log().reader().note_upload(from, to);
        }
    }

    /// Adds the next batches before `below`. The segment must not end before the local start.
    pub(super) async fn add_local(
        &self,
        segment: &mut RemoteSegmentBuilder,
        below: Offset,
        max_bytes: usize,
    ) -> Result<(), UploadError> {
        let mut cursor = self.partition.follow(segment.end()..below);
        let batches = match cursor.advance(max_bytes).await {
            Ok(ReadOutcome::Batches(batches)) => batches,
            Ok(ReadOutcome::Waiting) => unreachable!("the caller has found the offset on the disk"),
            // The records were deleted meanwhile, which the next step notices.
            Err(PartitionReadError::OutOfRange) if segment.end() < self.partition.local_start() => return Ok(()),
            Err(PartitionReadError::NotLeader | PartitionReadError::OutOfRange) => return Err(UploadError::Outdated),
            Err(_) => return Err(UploadError::Unreadable(segment.end())),
        };
        for batch in batches {
            let is_aborted = batch.is_aborted && !rt::planted!("upload aborted batches like committed ones");
            segment.push(&RemoteBatch { is_aborted, ..batch });
        }
        segment.skip_to(cursor.remaining().start);
        Ok(())
    }

    async fn add_remote(&self, segment: &mut RemoteSegmentBuilder) -> Result<(), UploadError> {
        let (tree, from) = (TierTree::new(&self.root, &self.remote.cache), segment.end());
        let row = tree.find_block(from, &|_| true).await?.expect("the list has each offset before its end");
        tree.read_ahead(row.end, self.partition.local_start());
        let block = match tree.block(&row).await {
            Err(error) if self.partition.remote().is_outdated(&error).await => return Err(UploadError::Outdated),
            Err(error @ TierError::Damaged { what, .. }) => {
                self.partition.remote().note_error(&error);
                let since = self.remote.damaged_since.get().unwrap_or_else(rt::now);
                self.remote.damaged_since.set(Some(since));
                // A repair that is still to come may find intact batches, or a copy.
                let awaits_repair = |(damage, is_beyond_repair): &(TierDamage, bool)| {
                    !is_beyond_repair && damage.offsets.start < row.end && damage.offsets.end > from
                };
                let may_return = since.elapsed() < DAMAGE_TIME || what == TierDamage::REFUSED;
                if may_return || self.partition.remote().damage().iter().any(awaits_repair) {
                    return Err(error.into());
                }
                tracing::error!(partition = %self.partition.id(), %error, "records in a shared object are lost");
                segment.push_lost(&row);
                return Ok(());
            }
            block => block?,
        };
        block.batches().filter(|batch| batch.header.next_offset() > from).for_each(|batch| segment.push(&batch));
        segment.skip_to(row.end);
        Ok(())
    }

    /// Returns a new id for an object of this partition alone.
    pub fn new_object_id(&self) -> u128 {
        let random = if rt::planted!("use the name of an object again") { 0 } else { rt::random_u128() };
        ObjectName::own_id(ailurus_replica::refoundings(self.partition.replica().log()), random)
    }

    /// Protects the object `name` from sweeps until the upload ends. Must be called before the
    /// object is written.
    pub fn announce(&self, name: ObjectName) {
        self.remote.writing.set(Some(name));
    }

    /// Appends the entry for `root`, whose objects the store has confirmed.
    ///
    /// # Errors
    /// [`UploadError::Outdated`].
    pub fn list(&self, root: TierRoot) -> Result<Receipt, UploadError> {
        let (tier, term) = (self.partition.remote(), self.partition.leader_epoch());
        // Within one term, other changes only raise the start, or end the tier.
        let current = tier.logged_root().filter(|_| term == self.term && tier.is_admitted());
        let current = current.filter(|current| *current == self.root.clone().trimmed(current.start()));
        let start = current.ok_or(UploadError::Outdated)?.start();
        let start = if rt::planted!("list an upload with the start at its beginning") { root.start() } else { start };
        tier.propose_root(&root.trimmed(start)).map_err(|_| UploadError::Outdated)
    }

    /// Waits until the entry of [`PartitionUpload::list`] is committed.
    ///
    /// # Errors
    /// [`UploadError::Outdated`].
    pub async fn until_listed(&self, entry: Receipt) -> Result<(), UploadError> {
        match self.partition.replica().until_flushed_by_majority(entry).await {
            AckOutcome::Acked => Ok(()),
            AckOutcome::Truncated | AckOutcome::Unknown => Err(UploadError::Outdated),
        }
    }
}

impl Drop for PartitionUpload {
    fn drop(&mut self) {
        self.remote.is_uploading.set(false);
        self.remote.writing.set(None);
    }
}
