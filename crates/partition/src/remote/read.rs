//! Reads batches from the remote tier. A fetch never waits for the store here: it begins to load a
//! block, and the partition's waiters are notified when the block has arrived. So the partitions of
//! a fetch load in parallel, and a slow store delays no records that are on the disk.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_record::clear_codec_if_empty;
use ailurus_rt as rt;
use ailurus_settings::IsolationLevel;
use ailurus_tier::{RemoteBatch, TierError, TierRoot, TierTree};
use bytes::Bytes;

use super::RemoteTier;
use super::confirmation::confirm_leadership;
use super::entry::TierEntry;
use super::state::RemoteState;
use crate::{AbortedTransaction, BatchesRead, PartitionReadError, ReadOutcome};

/// Offsets of one partition that are loaded at the same time. Further readers wait for their turn.
const LOADS_MAX: usize = 16;
/// Time for which a failed load answers the reads of its offset, instead of being repeated.
const FAILURE_TIME: Duration = Duration::from_secs(2);
/// The least time between two log lines about failed reads of a partition.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The batches of one read, and the transactions among them that were aborted.
#[derive(Default)]
struct RemoteRead {
    batches: Vec<Bytes>,
    aborted: Vec<AbortedTransaction>,
    bytes: usize,
    /// The producers whose entry in `aborted` has not been ended by a marker.
    aborting: ailurus_base::HashSet<i64>,
}

impl RemoteRead {
    /// Returns whether a consumer would take `batch` for a part of an aborted transaction, because
    /// the marker between them was skipped as damaged. The batch must begin the next read then.
    fn would_hide(&self, RemoteBatch { header, is_aborted, .. }: &RemoteBatch) -> bool {
        header.is_transactional() && !header.is_control() && !is_aborted && self.aborting.contains(&header.producer_id)
    }

    fn push(&mut self, RemoteBatch { header, mut bytes, is_aborted }: RemoteBatch) {
        clear_codec_if_empty(&mut bytes);
        if header.is_control() {
            self.aborting.remove(&header.producer_id);
        } else if is_aborted && self.aborting.insert(header.producer_id) {
            let first_offset = Offset(header.base_offset);
            self.aborted.push(AbortedTransaction { producer_id: header.producer_id, first_offset });
        }
        self.bytes += bytes.len();
        self.batches.push(bytes);
    }
}

impl<'a> RemoteTier<'a> {
    /// Like [`crate::Partition::read`], from an offset before the local start.
    pub(crate) async fn read(
        self,
        from: Offset,
        isolation: IsolationLevel,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<ReadOutcome, PartitionReadError> {
        let partition = self.partition;
        let (log_start, high_watermark) = (partition.log_start(), partition.readable_end()?);
        if from < log_start {
            return Err(PartitionReadError::OutOfRange);
        }
        let last_stable = partition.stable_below(high_watermark);
        match self.read_cached(from, max_bytes, at_least_one)? {
            ReadOutcome::Waiting => Ok(ReadOutcome::Waiting),
            ReadOutcome::Batches(None) => {
                let local = partition.local_start()..Offset(i64::MAX);
                partition.read_disk(local, isolation, max_bytes, at_least_one).await.map(ReadOutcome::Batches)
            }
            ReadOutcome::Batches(Some(RemoteRead { batches, aborted, bytes, .. })) => {
                partition.count_read(bytes);
                let aborted = if isolation == IsolationLevel::ReadCommitted { aborted } else { Vec::new() };
                let read = BatchesRead { batches, bytes, aborted, high_watermark, last_stable, log_start, next: from };
                Ok(ReadOutcome::Batches(read))
            }
        }
    }

    /// Returns whether a read from `from` waits for the store.
    pub fn awaits_store(self, from: Offset) -> bool {
        self.state().filter(|_| from < self.partition.local_start()).is_some_and(|remote| {
            let loading = remote.loading.borrow();
            !loading.is_empty() && (loading.contains(&from) || loading.len() >= LOADS_MAX || self.is_in_gap(from))
        })
    }

    /// Returns whether a read from `from` skips offsets without records, and loads a later block.
    fn is_in_gap(self, from: Offset) -> bool {
        let Some((remote, root)) = self.state().zip(self.root()) else { return false };
        let next =
            TierTree::new(&root, &remote.cache).cached_block(from, remote.loaded_row(&root, from)).ok().flatten();
        next.is_some_and(|(_, block)| block.batches().all(|batch| batch.header.next_offset() <= from))
    }

    /// Reads batches from `from` on, which is before the local start. Returns `None` if the store
    /// has no record from there on, so that the read continues on the disk.
    fn read_cached(
        self,
        mut from: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<ReadOutcome<Option<RemoteRead>>, PartitionReadError> {
        let (remote, root) = self.readable()?;
        let (tree, mut read) = (TierTree::new(&root, &remote.cache), RemoteRead::default());
        if max_bytes == 0 && !at_least_one {
            return Ok(ReadOutcome::Batches(Some(read)));
        }
        let mut pinned_bytes = 0;
        while from < root.end().min(self.partition.local_start()) {
            let cached = tree.cached_block(from, remote.loaded_row(&root, from));
            let Some((row, block)) = cached.map_err(|error| self.read_error(&error))? else {
                if read.batches.is_empty() {
                    return self.begin_load(remote, root, from).map(|()| ReadOutcome::Waiting);
                }
                break;
            };
            let fits = |read: &RemoteRead, batch: &RemoteBatch| {
                read.bytes + batch.bytes.len() <= max_bytes || (at_least_one && read.batches.is_empty())
            };
            let bytes_before = read.bytes;
            let mut wanted = block.batches().filter(|batch| batch.header.next_offset() > from).peekable();
            while let Some(batch) = wanted.next_if(|batch| fits(&read, batch) && !read.would_hide(batch)) {
                read.push(batch);
            }
            if read.bytes > bytes_before {
                pinned_bytes += row.bytes as usize;
            }
            if wanted.peek().is_some() {
                return Ok(ReadOutcome::Batches(Some(detached(read, pinned_bytes))));
            }
            drop(wanted);
            from = row.end;
            // A reader that has reached the end of a block is likely to continue.
            tree.continue_after(&row, self.partition.local_start());
        }
        Ok(ReadOutcome::Batches((!read.batches.is_empty()).then(|| detached(read, pinned_bytes))))
    }

    /// Returns the state and the committed list of a partition that may read from the store.
    pub(super) fn readable(self) -> Result<(&'a Rc<RemoteState>, TierRoot), PartitionReadError> {
        let root = self.root().filter(|_| self.partition.is_leader()).ok_or(PartitionReadError::NotLeader)?;
        // The cluster service logs once that this broker has no `remote.storage.url`.
        Ok((self.state().ok_or(PartitionReadError::Storage)?, root))
    }

    /// Begins to load the block of `offset`. Returns the error of a recent load that has failed.
    fn begin_load(self, remote: &Rc<RemoteState>, root: TierRoot, offset: Offset) -> Result<(), PartitionReadError> {
        remote.failed.borrow_mut().retain(|(_, at, _)| at.elapsed() < FAILURE_TIME);
        if let Some((_, _, error)) = remote.failed.borrow().iter().find(|(failed, ..)| *failed == offset) {
            return Err(self.read_error(error));
        }
        let mut loading = remote.loading.borrow_mut();
        if !loading.contains(&offset) && loading.len() < LOADS_MAX {
            loading.push(offset);
            let (remote, replica) = (remote.clone(), self.replica().clone());
            let (entry, term) = (TierEntry::committed(&replica), replica.term());
            let load = async move {
                let loaded = TierTree::new(&root, &remote.cache).load(offset).await;
                // The object may have left this list or a new leader's, and was deleted then.
                let is_outdated = matches!(loaded, Err(TierError::Damaged { .. }))
                    && (!confirm_leadership(&replica, term).await || TierEntry::committed(&replica) != entry);
                remote.loading.borrow_mut().retain(|other| *other != offset);
                match loaded {
                    Ok(row) => {
                        let mut loaded = remote.loaded.borrow_mut();
                        loaded.extend(row.map(|row| (root.compaction().steps, row)));
                        if loaded.len() > LOADS_MAX {
                            loaded.remove(0);
                        }
                    }
                    Err(_) if is_outdated => {}
                    Err(error) => {
                        remote.damage.borrow_mut().note_error(root.partition(), term, &error);
                        remote.failed.borrow_mut().push((offset, rt::now(), error));
                    }
                }
                replica.notify_readers();
            };
            rt::spawn(rt::TaskClass::Fetch, load).detach();
        }
        Ok(())
    }

    /// Logs a failed read from time to time, and returns the answer for the reader.
    pub(super) fn read_error(self, error: &TierError) -> PartitionReadError {
        self.note_error(error);
        let logged_at = self.state().map(|remote| &remote.logged_at);
        if let Some(logged_at) = logged_at.filter(|at| at.get().is_none_or(|at| at.elapsed() >= LOG_INTERVAL)) {
            logged_at.set(Some(rt::now()));
            tracing::error!(partition = %self.partition.id(), %error, "a read from the object store failed");
        }
        match error {
            TierError::Damaged { offsets, .. } => PartitionReadError::Damaged { from: offsets.start, to: offsets.end },
            TierError::Store(_) => PartitionReadError::Storage,
        }
    }
}

/// Copies the batches of a read that would keep far larger blocks in memory.
fn detached(mut read: RemoteRead, pinned_bytes: usize) -> RemoteRead {
    if 2 * read.bytes < pinned_bytes {
        read.batches.iter_mut().for_each(|batch| *batch = Bytes::copy_from_slice(batch));
    }
    read
}
