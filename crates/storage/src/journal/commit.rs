//! Writes the commits of a journal, one at a time.
//!
//! A commit is *durable* when its blocks and the batches behind its references are flushed. From
//! [`PROVISIONAL_VERSION`] on, these flushes run at the same time:
//!
//! ```text
//! early writes | flushes of the segments        | durable
//!              | write of the commit | flush    |
//! ```
//! Such a commit is marked as *provisional*, because a crash can leave it without its batches.
//! These rules make that the same as an incomplete write of the commit itself:
//!
//! 1. No log is told of the commit before the segments are flushed, and no block of a later commit
//!    or file is written before the commit is durable. So only the last commit can lack batches,
//!    and no task has relied on it then.
//! 2. If the flush of a segment fails, the commit is *revoked*: its first block is durably
//!    overwritten with zeros. Then it is written again, with the batches of this segment.
//! 3. A start revokes a last commit that lacks batches, before it changes a segment. Otherwise it
//!    writes and flushes the batches again, so rule 1 holds for the commits of the new process too.
//!
//! Damage to the batches of the last commit would pass as an incomplete write, as damage to its
//! own blocks does. So another commit follows within [`PROOF_AFTER`], and proves the flush.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, File, IoClass};

use super::Journal;
use super::deferred::DeferredBatches;
use super::format::{BLOCK, PROVISIONAL_VERSION};
use super::open_commit::{Due, OpenCommit};
use super::rewrite::BlocksToRewrite;
use super::synchronous::{self, SynchronousHead};
use crate::disk_error::is_full;
use crate::pages::Pages;

/// The mean size of commits covers about this many of the latest ones.
const MEAN_COMMITS: u64 = 16;
/// The time after a provisional commit at which the next commit is due, even an empty one. With a
/// much shorter time, a slow producer of large batches would cause twice as many commits.
const PROOF_AFTER: Duration = Duration::from_secs(1);
/// The time that a sound disk may need for each byte of a commit, which is a rate of 50 MB/s.
const TRANSFER_NS_PER_BYTE: u64 = 20;

/// The task that writes the commits of a journal. There is one per journal.
pub(crate) struct CommitWriter {
    journal: Rc<Journal>,
    /// When the next commit is due at the latest, if the last one is provisional.
    proof_due: Option<Due>,
    synchronous: SynchronousHead,
    /// The recovered blocks for which the start had no disk space. They are stored before the first
    /// commit, because that commit states that they were flushed.
    to_rewrite: Vec<BlocksToRewrite>,
}

/// The place of a commit in the journal's files.
struct CommitPlace {
    file: File,
    file_seq: u64,
    at: u64,
}

impl CommitWriter {
    /// Creates the writer of `journal`, whose last commit may be provisional.
    pub(crate) fn new(journal: Rc<Journal>, is_last_provisional: bool, to_rewrite: Vec<BlocksToRewrite>) -> Self {
        CommitWriter {
            journal,
            proof_due: is_last_provisional.then(proof_due),
            synchronous: SynchronousHead::default(),
            to_rewrite,
        }
    }

    /// Writes commits until the journal is closed.
    pub(crate) async fn run(mut self) {
        let journal = self.journal.clone();
        loop {
            self.until_due().await;
            // Tasks that are ready to run now can still add entries to this commit.
            rt::yield_now().await;
            while let Some(commit) = self.take_due() {
                let (begun, transfer_ns) = (rt::now(), commit.length() * TRANSFER_NS_PER_BYTE);
                journal.writing_since.set(Some(begun));
                let is_written = self.commit(commit).await;
                // The last progress of the disk is the end of the flush.
                let ended = journal.writing_since.take().unwrap_or(begun);
                let time_ns = (ended.as_nanos() - begun.as_nanos()).saturating_sub(transfer_ns);
                journal.commit_times.borrow_mut().add(ended, time_ns);
                if !is_written {
                    return;
                }
                let delay = journal.delay.left();
                if !delay.is_zero() {
                    rt::rare!("storage: a commit waits for the drain");
                    rt::sleep(delay).await;
                }
            }
            if journal.closing.get() {
                let mut last = journal.next_commit(Due::Now);
                last.flags.clean = true;
                self.commit(last).await;
                return;
            }
        }
    }

    /// Waits until a commit is due or the journal is closed.
    async fn until_due(&self) {
        loop {
            let hastened = self.journal.hastened.notified();
            match self.due() {
                Some(Due::Now) => return,
                Some(Due::By(at)) => match at - rt::now() {
                    Duration::ZERO => return,
                    // After the timeout or the notification, the loop checks again what is due.
                    left => _ = rt::timeout(left, hastened).await,
                },
                None => hastened.await,
            }
        }
    }

    /// Returns the time at which the next commit is due, or `None` if none is needed.
    fn due(&self) -> Option<Due> {
        let queue = self.journal.open.borrow();
        match queue.front() {
            _ if self.journal.closing.get() => Some(Due::Now),
            Some(first) if queue.len() > 1 || self.journal.is_large(first.length()) => Some(Due::Now),
            Some(first) => Some(self.proof_due.map_or(first.due, |proof| proof.min(first.due))),
            None => self.proof_due,
        }
    }

    fn take_due(&self) -> Option<OpenCommit> {
        if matches!(self.due()?, Due::By(at) if at > rt::now()) {
            return None;
        }
        let first = self.journal.open.borrow_mut().pop_front();
        if first.is_some() || self.journal.closing.get() {
            return first;
        }
        rt::rare!("storage: an empty commit proves the flush of a provisional one");
        Some(self.journal.next_commit(Due::Now))
    }

    /// Makes a commit durable. Returns false if the journal is closed and the disk has no space for
    /// it. No commit may follow then, because its number would leave a gap.
    async fn commit(&mut self, mut commit: OpenCommit) -> bool {
        if !self.to_rewrite.is_empty() && Box::pin(self.rewrite_recovered()).await.is_none() {
            return false;
        }
        let (number, length) = (commit.number, commit.length());
        let place = match commit.has_deferred() {
            true => Box::pin(self.store_with_deferred(&mut commit)).await,
            false => self.store(&mut commit).await,
        };
        let Some(place) = place else { return false };
        self.proof_due = commit.flags.provisional.then(proof_due);
        let (journal, size) = (&self.journal, commit.size());
        journal.count(|stats| {
            stats.commits += 1;
            stats.flushes += 1;
            stats.bytes += size;
        });
        let had_space = journal.has_space();
        journal.unflushed_bytes.set(journal.unflushed_bytes.get() - length);
        if !had_space && journal.has_space() {
            journal.space_freed.notify_all();
        }
        journal.pace.on_commit();
        if commit.has_placed() {
            journal.commit_bytes_mean.update(|mean| mean - mean / MEAN_COMMITS + size / MEAN_COMMITS);
        }
        commit.report_durable(place.file_seq, place.at);
        assert_eq!(number, journal.flushed.get() + 1, "commits become durable in order");
        journal.flushed.set(number);
        journal.recycle(number).await;
        self.on_head_flushed();
        true
    }

    /// Stores the recovered blocks. Returns `None` if the journal is closed and the disk is full.
    async fn rewrite_recovered(&mut self) -> Option<()> {
        for mut blocks in std::mem::take(&mut self.to_rewrite) {
            self.write(&mut blocks.pages, &blocks.file, blocks.at).await?;
            flush(&self.journal, &blocks.file).await;
        }
        Some(())
    }

    fn on_head_flushed(&mut self) {
        self.synchronous.on_flushed(self.journal.files.borrow().head().expect("a commit is in the head"));
    }

    /// Writes and flushes a commit whose references, if it has any, point to flushed batches.
    async fn store(&mut self, commit: &mut OpenCommit) -> Option<CommitPlace> {
        let (place, mut pages) = self.seal(commit).await?;
        if synchronous::is_premature() {
            self.on_head_flushed();
        }
        let is_allowed = commit.number > self.journal.write_awaited.get() && !is_flush_omitted();
        if let Some(file) = self.synchronous.of(place.file_seq).await.filter(|_| is_allowed) {
            rt::rare!("storage: a commit is written and flushed in one operation");
            self.write_durably(&mut pages, &file, &place).await?;
            commit.report_written();
            return Some(place);
        }
        self.write(&mut pages, &place.file, place.at).await?;
        commit.report_written();
        flush(&self.journal, &place.file).await;
        Some(place)
    }

    /// Writes `pages` to `place` through the `synchronous` handle. Returns `None` if the journal is
    /// closed and the disk is full.
    async fn write_durably(&self, pages: &mut Pages, synchronous: &File, place: &CommitPlace) -> Option<()> {
        match pages.write(synchronous, IoClass::Produce, place.at).await {
            Ok(()) => self.journal.on_disk_progress(),
            Err(error) => Box::pin(self.write_separately(error, pages, place)).await?,
        }
        Some(())
    }

    /// Handles the `error` of a synchronous write. It counts as that of the flush, which ends the
    /// process, unless a write without a flush lacks disk space too. All blocks are then written
    /// again when there is space.
    async fn write_separately(&self, error: io::Error, pages: &mut Pages, place: &CommitPlace) -> Option<()> {
        let journal = &self.journal;
        if !is_full(&error) {
            journal.fail("write or flush", &error);
        }
        let Err(of_write) = pages.write(&place.file, IoClass::Produce, place.at).await else {
            journal.fail("flush", &error)
        };
        journal.write_again(of_write, pages, &place.file, place.at).await.then_some(())?;
        flush(journal, &place.file).await;
        Some(())
    }

    /// Chooses the place of each deferred batch of `commit`, and stores the batches and the commit.
    async fn store_with_deferred(&mut self, commit: &mut OpenCommit) -> Option<CommitPlace> {
        let journal = self.journal.clone();
        let mut deferred = DeferredBatches::write_early(commit, &journal.config).await;
        let version = journal.version.get();
        if version < PROVISIONAL_VERSION {
            deferred.until_flushed().await;
        }
        deferred.add_to(commit).await;
        if deferred.has_references() && journal.files.borrow().head().is_some_and(|head| head.version < version) {
            journal.files.borrow_mut().end_head();
        }
        let place = match deferred.is_flushing() {
            true => self.store_provisional(commit, &mut deferred).await,
            false => self.store(commit).await,
        };
        journal.count(|stats| stats.referenced_bytes += deferred.referenced_bytes());
        place
    }

    /// Writes and flushes a commit while the segments behind its references are flushed.
    async fn store_provisional(
        &mut self,
        commit: &mut OpenCommit,
        deferred: &mut DeferredBatches<'_>,
    ) -> Option<CommitPlace> {
        commit.flags.provisional = true;
        let (place, mut pages) = self.seal(commit).await?;
        let blocks = pages.freeze();
        self.write(&mut pages, &place.file, place.at).await?;
        let (journal, file) = (self.journal.clone(), place.file.clone());
        let flushed = rt::spawn(rt::TaskClass::Raft, async move { flush(&journal, &file).await });
        let failed = deferred.until_flushed().await;
        if failed.is_empty() {
            commit.report_written();
            flushed.await;
            return Some(place);
        }
        flushed.await;
        self.revoke(&place, commit.size()).await?;
        commit.reopen(&blocks);
        commit.flags.provisional = false;
        deferred.add_again(&failed, commit);
        self.store(commit).await
    }

    /// Makes the commit of `size` bytes at `place` unreadable, durably. Recovery reads no further
    /// in this file, so the next commit begins another one.
    async fn revoke(&self, place: &CommitPlace, size: u64) -> Option<()> {
        rt::rare!("storage: a commit is revoked after a failed early write");
        if !rt::planted!("write a commit again without revoking it") {
            let mut zeros = Pages::default();
            zeros.copy(&[0; BLOCK], 0);
            self.write(&mut zeros, &place.file, place.at).await?;
            flush(&self.journal, &place.file).await;
        }
        self.journal.files.borrow_mut().end_head();
        self.journal.count(|stats| {
            stats.flushes += 2;
            stats.bytes += size + BLOCK as u64;
        });
        Some(())
    }

    /// Finds a place for `commit`, and returns it with the blocks to write there.
    async fn seal(&self, commit: &mut OpenCommit) -> Option<(CommitPlace, Pages)> {
        if !self.journal.make_space(commit.number, commit.size()).await {
            return None;
        }
        let mut files = self.journal.files.borrow_mut();
        let file_seq = files.head().expect("there is space, so there is a head").file_seq;
        let pages = commit.seal(file_seq, self.journal.flushed.get(), files.oldest());
        let (file, at) = files.allocate(commit.size());
        Some((CommitPlace { file, file_seq, at }, pages))
    }

    /// Writes `pages` to `file`. Returns `None` if the journal is closed and the disk is full.
    async fn write(&self, pages: &mut Pages, file: &File, at: u64) -> Option<()> {
        if let Err(error) = pages.write(file, IoClass::Produce, at).await
            && !Box::pin(self.journal.write_again(error, pages, file, at)).await
        {
            return None;
        }
        self.journal.on_disk_progress();
        Some(())
    }
}

/// Returns when the commit after a provisional one is due.
fn proof_due() -> Due {
    Due::By(rt::now() + PROOF_AFTER)
}

/// Flushes a file of `journal`. A failure ends the process.
async fn flush(journal: &Journal, file: &File) {
    if !is_flush_omitted() {
        file.sync_data(IoClass::Produce).await.unwrap_or_else(|error| journal.fail("flush", &error));
    }
    journal.on_disk_progress();
}

fn is_flush_omitted() -> bool {
    rt::planted!("omit every flush of the journal") || rt::planted!("forget to flush the journal")
}
