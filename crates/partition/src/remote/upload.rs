//! One upload of a partition: collects stable records for an object, and lists the object once the
//! store has it. The caller writes the object.

use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashSet;
use ailurus_model::{Offset, Term};
use ailurus_record::BatchHeader;
use ailurus_replica::{AckOutcome, Receipt};
use ailurus_rt as rt;
use ailurus_tier::{
    ObjectName, ObjectSizes, RemoteBatch, RemoteSegmentBuilder, TierDamage, TierError, TierRoot, TierTree, UploadKind,
};

use super::state::RemoteState;
use crate::{CommittedRead, Partition, PartitionReadError};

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

impl Partition {
    /// Returns the size of the stable records that are not uploaded. It may be too high, but is 0
    /// only if there are none.
    pub fn pending_upload_bytes(&self) -> u64 {
        let from = self.uploaded_end();
        match self.uploadable_end() {
            end if from < end => self.replica().log().reader().bytes_between(from, end).max(1),
            _ => 0,
        }
    }

    /// Returns for how long stable records have awaited their upload. The time counts from the
    /// first call that saw them, so the leader calls this regularly.
    pub fn pending_upload_age(&self) -> Duration {
        let Some((remote, offsets)) = self.remote.get().zip(self.remote_offsets()) else { return Duration::ZERO };
        let since = match remote.pending_since.get() {
            _ if offsets.end.max(self.local_start()) >= self.uploadable_end() => None,
            Some((end, since)) if offsets.end < end => Some((end, since)),
            Some(_) | None => Some((self.uploadable_end(), rt::now())),
        };
        remote.pending_since.set(since);
        since.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// Begins an upload, unless the partition has one, has no list, or does not lead.
    pub fn begin_upload(self: &Rc<Self>) -> Option<PartitionUpload> {
        self.remote.get().filter(|remote| !remote.is_reserved.get()).and_then(|_| self.take_upload())
    }

    /// Like [`Partition::begin_upload`], for the holder of the reservation.
    pub(super) fn take_upload(self: &Rc<Self>) -> Option<PartitionUpload> {
        let remote = self.remote.get().filter(|remote| !remote.is_uploading.get() && self.replica().accepts())?;
        let root = self.logged_root().filter(|root| {
            remote.is_admitted.get() && self.remote_root().as_ref() == Some(root) && self.may_continue(root)
        })?;
        remote.is_uploading.set(true);
        Some(PartitionUpload { partition: self.clone(), remote: remote.clone(), term: self.leader_epoch(), root })
    }

    /// With `write.caching`, records may be visible that a failure can still take back.
    fn uploadable_end(&self) -> Offset {
        self.stable_below(self.replica().committed_end())
    }
}

impl PartitionUpload {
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
        let (listed_end, stable_end, now_ms) = (self.root.end(), self.partition.uploadable_end(), rt::unix_ms());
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

    /// Adds the next batches before `below` from the disk.
    pub(super) async fn add_local(
        &self,
        segment: &mut RemoteSegmentBuilder,
        below: Offset,
        max_bytes: usize,
    ) -> Result<(), UploadError> {
        let CommittedRead { read, last_stable, mut aborted } =
            match self.partition.read_local_committed(segment.end()..below, max_bytes, true).await {
                // The local start has moved, so the next step reads from the store.
                Err(PartitionReadError::OutOfRange) if segment.end() < self.partition.local_start() => return Ok(()),
                Err(PartitionReadError::NotLeader | PartitionReadError::OutOfRange) => {
                    return Err(UploadError::Outdated);
                }
                read => read.map_err(|_| UploadError::Unreadable(segment.end()))?,
            };
        if last_stable < below {
            return Err(UploadError::Outdated);
        }
        if read.batches.is_empty() {
            segment.skip_to(below);
        }
        aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        let mut aborting = HashSet::default();
        for bytes in read.batches {
            let header = BatchHeader::parse(&bytes).expect("the log returns whole batches");
            while let Some(begun) = aborted.pop_if(|transaction| transaction.first_offset <= header.last_offset()) {
                aborting.insert(begun.producer_id);
            }
            if header.is_control() {
                aborting.remove(&header.producer_id);
            }
            let is_aborted = header.is_transactional() && aborting.contains(&header.producer_id);
            let is_aborted = is_aborted && !rt::planted!("upload aborted batches like committed ones");
            segment.push(&RemoteBatch { header, bytes, is_aborted });
        }
        Ok(())
    }

    async fn add_remote(&self, segment: &mut RemoteSegmentBuilder) -> Result<(), UploadError> {
        let (tree, from) = (TierTree::new(&self.root, &self.remote.cache), segment.end());
        let row = tree.find_block(from, &|_| true).await?.expect("the list has each offset before its end");
        tree.read_ahead(row.end, self.partition.local_start());
        let block = match tree.block(&row).await {
            Err(error @ TierError::Damaged { what, .. }) => {
                self.partition.note_remote_error(&error);
                let since = self.remote.damaged_since.get().unwrap_or_else(rt::now);
                self.remote.damaged_since.set(Some(since));
                // A repair that is still to come may find intact batches, or a copy.
                let awaits_repair = |(damage, is_beyond_repair): &(TierDamage, bool)| {
                    !is_beyond_repair && damage.offsets.start < row.end && damage.offsets.end > from
                };
                let may_return = since.elapsed() < DAMAGE_TIME || what == TierDamage::REFUSED;
                if may_return || self.partition.remote_damage().iter().any(awaits_repair) {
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
        let partition = &self.partition;
        // Within one term, other changes only raise the start, or end the tier.
        let current =
            partition.logged_root().filter(|_| partition.leader_epoch() == self.term && partition.is_store_admitted());
        let current = current.filter(|current| *current == self.root.clone().trimmed(current.start()));
        let start = current.ok_or(UploadError::Outdated)?.start();
        let start = if rt::planted!("list an upload with the start at its beginning") { root.start() } else { start };
        partition.propose_root(&root.trimmed(start)).map_err(|_| UploadError::Outdated)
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
