//! The journal of a shard, in which the entries of all logs of the shard become durable together.
//!
//! One commit is written at a time: its entries are collected, then written, then flushed.
//! Meanwhile, the next commit collects entries. So the number of flushes depends on the speed of
//! the disk and never on the number of partitions. If no task waits for an entry of a commit, the
//! commit collects entries until it is due: when the delay of one of its entries has passed, when a
//! task asks for a flush, or when the commit is large.
//!
//! Invariants:
//! - Commits are numbered without gaps, and commit n+1 is written only after commit n was flushed.
//!   So at most one commit can be incomplete after a crash, and a readable later commit proves that
//!   an unreadable one is damaged and not just incomplete.
//! - A write or flush that fails ends the process. The content of the disk is unknown then, and a
//!   repeated flush could report success although data is lost. Only a write for which the disk has
//!   no space is repeated, because a copy-on-write file system needs space for every write.
//! - A file is reused only after a flushed commit has recorded that it is no longer needed. A kept
//!   file is never reused.
//!
//! Modules in reading order: [`format`] is the file format; [`journaled_log`] is the interface to a
//! log; [`open_commit`] is a commit that collects entries; `deferred` orders its batches or
//! replaces them by a [`mod@reference`], and [`commit`] writes and flushes it, if possible in one
//! `synchronous` write; [`files`] has the files, and [`remnants`] their old content; `delay` slows
//! producers, and [`pace`] background work; [`recent`] keeps the times of commits. After a restart,
//! [`crate::recovery`] reads the journal, and [`rewrite`] stores its end again.

pub(crate) mod commit;
mod deferred;
mod delay;
pub(crate) mod files;
pub(crate) mod format;
pub(crate) mod journaled_log;
pub(crate) mod open_commit;
pub(crate) mod pace;
pub(crate) mod recent;
pub(crate) mod reference;
pub(crate) mod remnants;
pub(crate) mod rewrite;
mod synchronous;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::{Notify, Watch};
use ailurus_model::{Format, FormatLevel};
use ailurus_rt::{self as rt, File, IoClass};

use crate::config::StorageConfig;
use crate::disk_error::{disk_failed, is_full, is_out_of_handles};
use crate::error::StorageError;
use crate::pages::Pages;
use delay::CommitDelay;
use files::{GROWTH, JournalFile, JournalFiles, PREPARE_BYTES, ReleasedFile, create_file};
use format::{BLOCK, EntryHead, FileHead, REFERENCES_VERSION, WRITTEN_VERSION_MIN};
use journaled_log::{CommitMark, JournaledLog};
use open_commit::{Due, OpenCommit, Payload};
use pace::DiskPace;

/// Time between two attempts to create a file when the disk is full.
const SPACE_RETRY: Duration = Duration::from_millis(100);
/// Maximum number of these attempts after the journal was closed. At that time, only an
/// administrator can free disk space.
const LAST_RETRIES: u32 = 50;
/// A first commit within this time after the journal was opened is a part of the start. A shard
/// without partitions may write its first commit much later.
const START_MAX: Duration = Duration::from_secs(30);
/// Maximum number of full commits in memory: one is written while the next one is filled. More
/// would not make the disk faster.
const COMMITS_IN_MEMORY: u64 = 2;
const _: () = assert!(COMMITS_IN_MEMORY >= 2, "no entry could be added during a write");

/// The journal may grow to this many times the live bytes: those that must be written again when
/// its files are recycled. With a smaller factor it would spend most of its writes on copying live
/// bytes.
pub(crate) const BYTES_PER_LIVE: u64 = 4;

/// Statistics of one journal. Counters begin at the start of the process.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct JournalStats {
    /// Number of commits written.
    pub commits: u64,
    /// Number of flushes of journal files for commits.
    pub flushes: u64,
    /// Number of entries written.
    pub entries: u64,
    /// Bytes written, in whole blocks.
    pub bytes: u64,
    /// Bytes of batches that were written only to their segments.
    pub referenced_bytes: u64,
    /// Number of times a file became free for reuse.
    pub recycled: u64,
    /// Bytes of entries that are not flushed at the moment.
    pub unflushed_bytes: u64,
    /// Current size of all journal files in bytes.
    pub file_bytes: u64,
    /// Current number of files that hold a part of the journal.
    pub live_files: u64,
}

/// The journal of a shard.
pub(crate) struct Journal {
    config: Rc<StorageConfig>,
    dir: PathBuf,
    salt: u64,
    /// The version of the format that new files get.
    version: Cell<u32>,
    open: RefCell<VecDeque<OpenCommit>>,
    next_number: Cell<u64>,
    flushed: Watch<u64>,
    /// Commits up to this number get a separate flush, because `acks=1` waits for their write.
    write_awaited: Cell<u64>,
    files: RefCell<JournalFiles>,
    /// Bytes of entries that are not flushed yet, including those that are being written.
    unflushed_bytes: Cell<u64>,
    /// Live bytes: those that must be written again when all files are recycled once.
    live_bytes: Cell<u64>,
    /// The mean size of the latest commits with deferred batches, in bytes.
    commit_bytes_mean: Cell<u64>,
    /// Notified when a commit is due, or due earlier than before, and when the journal is closed.
    hastened: Notify,
    /// Notified when the journal or the tails have space again, so that waiting producers can
    /// continue.
    space_freed: Notify,
    /// Notified when a file becomes the head, is retired or becomes a spare file, and when a log
    /// may need draining.
    turned: Notify,
    /// Whether entries are added to the last commit even if it becomes too large.
    in_one_commit: Cell<bool>,
    /// The time at which the commit that is being written has begun, or has last made progress.
    writing_since: Cell<Option<rt::Instant>>,
    /// See [`crate::Storage::commit_times`].
    pub(crate) commit_times: RefCell<recent::RecentSums>,
    pub(crate) delay: CommitDelay,
    pub(crate) pace: DiskPace,
    opened: rt::Instant,
    closing: Cell<bool>,
    out_of_space: Cell<bool>,
    /// Whether the spare files were deleted to make space for commits on a full disk.
    gave_up_spares: Cell<bool>,
    /// Whether a file is about to be retired that can be the next spare file.
    expects_spare: Cell<bool>,
    /// Whether a commit waits for disk space to overwrite a part of a file.
    is_blocked: Cell<bool>,
    stats: Cell<JournalStats>,
}

impl Journal {
    /// Creates a journal that continues after commit `last` in `files`, on one of `shards` shards.
    pub(crate) fn new(
        config: Rc<StorageConfig>,
        dir: PathBuf,
        shards: u16,
        salt: u64,
        files: JournalFiles,
        last: u64,
    ) -> Rc<Self> {
        Rc::new(Journal {
            config,
            dir,
            salt,
            version: Cell::new(WRITTEN_VERSION_MIN),
            open: RefCell::default(),
            next_number: Cell::new(last + 1),
            flushed: Watch::new(last),
            write_awaited: Cell::new(0),
            files: RefCell::new(files),
            unflushed_bytes: Cell::new(0),
            live_bytes: Cell::new(0),
            commit_bytes_mean: Cell::new(0),
            hastened: Notify::new(),
            space_freed: Notify::new(),
            turned: Notify::new(),
            in_one_commit: Cell::new(false),
            writing_since: Cell::new(None),
            commit_times: RefCell::default(),
            delay: CommitDelay::new(),
            pace: DiskPace::new(shards),
            opened: rt::now(),
            closing: Cell::new(false),
            out_of_space: Cell::new(false),
            gave_up_spares: Cell::new(false),
            expects_spare: Cell::new(false),
            is_blocked: Cell::new(false),
            stats: Cell::default(),
        })
    }

    /// Allows the format of `level`.
    pub(crate) fn set_level(&self, level: FormatLevel) {
        self.version.update(|version| version.max(Format::Journal.version_at(level)));
    }

    /// Returns whether [`Payload::Deferred`] may be used.
    pub(crate) fn has_references(&self) -> bool {
        self.version.get() >= REFERENCES_VERSION
    }

    /// Adds an entry of `log` to the next commit. The write of this commit begins when the entry is
    /// `due`, or earlier.
    ///
    /// Does nothing once the journal is closed. The entry then never becomes durable, as if the
    /// process had ended before the call.
    pub(crate) fn append<L: JournaledLog + 'static>(
        &self,
        log: &Rc<L>,
        head: &EntryHead,
        payload: Payload<'_>,
        mark: CommitMark,
        due: Due,
    ) {
        if self.closing.get() {
            return;
        }
        let mut queue = self.open.borrow_mut();
        let full = queue.back().is_none_or(|commit| {
            let too_long = commit.length() + u64::from(head.len) > self.config.commit_bytes_max;
            commit.length() > 0 && too_long && !self.in_one_commit.get()
        });
        if full {
            queue.push_back(self.next_commit(due));
        }
        let commit = queue.back_mut().expect("there is one now");
        let before = commit.length();
        commit.add(log, head, payload, mark);
        let grown = commit.length() - before;
        self.unflushed_bytes.set(self.unflushed_bytes.get() + grown);
        let became_large = !self.is_large(before) && self.is_large(commit.length());
        let hastened = full || became_large || due < commit.due;
        commit.due = commit.due.min(due);
        drop(queue);
        self.count(|stats| stats.entries += 1);
        if hastened {
            self.hastened.notify_all();
        }
    }

    /// Puts all entries that `append` adds into one commit, whatever its size. After a crash,
    /// either all of them are there or none.
    pub(crate) fn in_one_commit(&self, append: impl FnOnce()) {
        self.in_one_commit.set(true);
        append();
        self.in_one_commit.set(false);
    }

    /// Makes all appended entries due now, so that they are written and flushed as soon as
    /// possible.
    pub(crate) fn flush_now(&self) {
        if let Some(commit) = self.open.borrow_mut().back_mut() {
            commit.due = Due::Now;
        }
        self.hastened.notify_all();
    }

    /// Gives each pending commit a separate flush, so that its write is reported earlier.
    pub(crate) fn report_write_first(&self) {
        self.write_awaited.set(self.next_number.get() - 1);
    }

    /// Returns the bytes of entries that are not flushed yet.
    pub(crate) fn unflushed_bytes(&self) -> u64 {
        self.unflushed_bytes.get()
    }

    /// Records that the disk has completed an operation of the current commit.
    pub(crate) fn on_disk_progress(&self) {
        self.writing_since.update(|since| since.map(|_| rt::now()));
    }

    /// Returns for how long the current commit has made no progress.
    pub(crate) fn disk_wait(&self) -> Duration {
        self.writing_since.get().map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Returns whether there is memory for more entries in addition to the unflushed ones.
    pub(crate) fn has_space(&self) -> bool {
        self.unflushed_bytes.get() < COMMITS_IN_MEMORY * self.config.commit_bytes_max
    }

    /// Notified when the journal or the tails have space again.
    pub(crate) fn space_freed(&self) -> &Notify {
        &self.space_freed
    }

    /// Waits until everything that was appended before the call is flushed.
    pub(crate) async fn flush_all(&self) {
        self.flush_now();
        let last = self.next_number.get() - 1;
        self.flushed.until(|flushed| flushed >= last).await;
    }

    /// Like [`Journal::flush_all`], but returns at once if the commits before `commit` are flushed.
    /// Later ones may wait for the disk space that the caller is about to free.
    pub(crate) async fn flush_before(&self, commit: u64) {
        self.flush_now();
        let last = commit.min(self.next_number.get()).saturating_sub(1);
        self.flushed.until(|flushed| flushed >= last).await;
    }

    /// Returns the counters and the state of the files.
    pub(crate) fn stats(&self) -> JournalStats {
        let files = self.files.borrow();
        JournalStats {
            unflushed_bytes: self.unflushed_bytes.get(),
            file_bytes: files.bytes(),
            live_files: files.live_count() as u64,
            ..self.stats.get()
        }
    }

    /// Returns the size in bytes of the next file if it does not exist yet, otherwise 0.
    pub(crate) fn unprepared_bytes(&self) -> u64 {
        let files = self.files.borrow();
        if files.has_spare() { 0 } else { self.next_file_bytes(&files) }
    }

    /// Returns whether the journal needs a file or a write for which the disk has no space.
    pub(crate) fn out_of_space(&self) -> bool {
        self.out_of_space.get() || self.is_blocked.get()
    }

    /// Records that the disk has space for another file beyond its reserve.
    pub(crate) fn on_enough_space(&self) {
        if !self.is_blocked.get() && self.gave_up_spares.replace(false) {
            self.turned.notify_all();
        }
    }

    /// Returns the number of the last commit that is flushed.
    pub(crate) fn last_flushed(&self) -> u64 {
        self.flushed.get()
    }

    /// Returns the number of the next commit that begins to collect entries.
    pub(crate) fn next_commit_number(&self) -> u64 {
        self.next_number.get()
    }

    /// Returns the sequence number of the last live file that has commits before `commit`.
    pub(crate) fn last_file_before(&self, commit: u64) -> Option<u64> {
        self.files.borrow().last_before(commit)
    }

    /// Returns the sequence number of the oldest file that can still be kept.
    pub(crate) fn oldest_file(&self) -> u64 {
        self.files.borrow().oldest()
    }

    /// Returns the mean size of the latest commits with deferred batches, in bytes.
    pub(crate) fn commit_bytes_mean(&self) -> u64 {
        self.commit_bytes_mean.get()
    }

    /// Keeps the file `file_seq` from being reused. Returns the number in its name, its handle and
    /// the number of its first commit.
    ///
    /// # Panics
    /// If the file is before [`Journal::oldest_file`].
    pub(crate) fn keep(&self, file_seq: u64) -> (u64, File, u64) {
        let mut files = self.files.borrow_mut();
        let kept = files.keep(file_seq).expect("only live files are kept");
        (kept.inner.number, kept.inner.file.clone(), kept.first_commit)
    }

    /// Keeps the files that spill files of an earlier process refer to; see
    /// [`JournalFiles::keep_found`].
    pub(crate) fn keep_found(&self, wanted: impl Fn(u64) -> bool) -> Vec<(u64, File)> {
        self.files.borrow_mut().keep_found(wanted)
    }

    /// Returns the kept files that have left the journal since the last call.
    pub(crate) fn take_released(&self) -> Vec<ReleasedFile> {
        self.files.borrow_mut().take_released()
    }

    /// Creates the first file of an empty journal. It is small, so that the start is fast.
    ///
    /// # Errors
    /// [`StorageError::Full`], or an error of the disk.
    pub(crate) async fn create_first_file(&self) -> Result<(), StorageError> {
        if self.newest_file() > 0 || self.files.borrow().has_spare() {
            return Ok(());
        }
        let made = self.create(self.config.journal_first_file_bytes, async |_| true).await;
        let file = made.map_err(|error| match is_full(&error) {
            true => StorageError::Full,
            false => StorageError::io("a creation", &self.dir)(error),
        })?;
        self.files.borrow_mut().add_spare(file);
        Ok(())
    }

    /// Continues in another file, so that the head `file_seq` can be retired. No spare file is
    /// prepared until [`Journal::resume_spares`], because the old head can become one.
    ///
    /// # Errors
    /// There is no spare file, and none can be created.
    pub(crate) async fn leave_file(&self, file_seq: u64) -> io::Result<()> {
        if self.gave_up_spares.get() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        if !self.files.borrow().has_spare() {
            let file = self.create(self.config.journal_first_file_bytes, async |_| true).await?;
            self.files.borrow_mut().add_spare(file);
        }
        if self.newest_file() == file_seq {
            self.expects_spare.set(true);
            self.files.borrow_mut().end_head();
            self.nudge();
            self.flush_all().await;
        }
        Ok(())
    }

    /// Ends the pause that [`Journal::leave_file`] has begun.
    pub(crate) fn resume_spares(&self) {
        if self.expects_spare.replace(false) {
            self.turned.notify_all();
        }
    }

    /// Overwrites what files that are no longer live have left of the commits before `commit`.
    /// Gives way to producers until `hurry_at`.
    ///
    /// # Errors
    /// An error of the disk. The call can be repeated.
    pub(crate) async fn erase_remnants(&self, commit: u64, hurry_at: rt::Instant) -> io::Result<()> {
        let all = self.files.borrow().remnants();
        for remnants in all {
            remnants.erase_before(commit, &self.pace, hurry_at).await?;
        }
        Ok(())
    }

    /// Sets the live bytes: those that must be written again when all files are recycled once. The
    /// limit for the size of the journal follows from them.
    pub(crate) fn set_live_bytes(&self, bytes: u64) {
        let before = self.bytes_max();
        self.live_bytes.set(bytes);
        if self.bytes_max() > before {
            // This is logged once, and not each time the sum has grown a little.
            if before == self.config.journal_bytes_max {
                tracing::warn!(
                    live_bytes = bytes,
                    limit = before,
                    "checkpoints and uncommitted records take more than a quarter of journal.max.bytes: the journal may become larger than that"
                );
            }
            // There may be space for a spare file now.
            self.turned.notify_all();
        }
    }

    /// Returns whether the live bytes decide the limit for the size of the journal.
    pub(crate) fn is_enlarged_by_live_bytes(&self) -> bool {
        self.bytes_max() > self.config.journal_bytes_max
    }

    /// Returns the maximum size of all files in bytes.
    fn bytes_max(&self) -> u64 {
        self.config.journal_bytes_max.max(BYTES_PER_LIVE * self.live_bytes.get())
    }

    /// Returns the sequence number of the oldest file if it must be freed: the files have reached
    /// their maximum size and there is no spare file, or that size has fallen below theirs.
    pub(crate) fn wants_space(&self) -> Option<u64> {
        let files = self.files.borrow();
        let needed = files.bytes() + if files.has_spare() { 0 } else { self.next_file_bytes(&files) };
        (needed > self.bytes_max() && files.live_count() > 1).then(|| files.oldest())
    }

    /// Returns the sequence number of the newest file; 0 if there is none yet.
    pub(crate) fn newest_file(&self) -> u64 {
        self.files.borrow().head().map_or(0, |head| head.file_seq)
    }

    /// Retires the files before the sequence number `file_seq`, which are no longer needed. They
    /// are free as soon as the next commit, which records this, is flushed.
    pub(crate) fn retire_before(&self, file_seq: u64) {
        // Commits that still collect entries are sealed later. So the first of them, or the next
        // commit, records the retirement.
        let carrier = self.open.borrow().front().map_or(self.next_number.get(), |commit| commit.number);
        self.files.borrow_mut().retire_before(file_seq, carrier);
    }

    /// Notified when the journal changes files and when a log may need draining.
    pub(crate) fn turned(&self) -> &Notify {
        &self.turned
    }

    /// Writes an empty commit if no other commit is pending. This makes the result of
    /// `retire_before` durable.
    pub(crate) fn nudge(&self) {
        let mut queue = self.open.borrow_mut();
        if queue.is_empty() && !self.closing.get() {
            queue.push_back(self.next_commit(Due::Now));
            drop(queue);
            self.hastened.notify_all();
        }
    }

    /// Returns whether the journal is closed. It then accepts no more entries.
    pub(crate) fn is_closed(&self) -> bool {
        self.closing.get()
    }

    /// Closes the journal: it accepts no more entries. Its writer commits the pending entries,
    /// then writes the mark of a clean shutdown and returns.
    pub(crate) fn close(&self) {
        self.closing.set(true);
        self.hastened.notify_all();
    }

    /// Returns whether a commit of `length` bytes is written without waiting for more entries.
    /// Entries that logs with `write.caching` acknowledge during the write need space after this
    /// commit, so the limit is a fraction of the memory limits.
    fn is_large(&self, length: u64) -> bool {
        let most = self.config.write_caching_bytes_max.min(self.config.tail_bytes_max);
        length >= (most / 4).min(self.config.commit_bytes_max)
    }

    fn next_commit(&self, due: Due) -> OpenCommit {
        let number = self.next_number.get();
        self.next_number.set(number + 1);
        OpenCommit::new(number, self.salt, due)
    }

    /// Keeps a spare file ready as long as the size limit allows one. There is one such task per
    /// journal.
    pub(crate) async fn prepare_spares(self: Rc<Self>) {
        let mut told = false;
        loop {
            let turned = self.turned.notified();
            if self.may_prepare() {
                let bytes = self.next_file_bytes(&self.files.borrow());
                match self.create(bytes, async |begun| self.fills_more(begun).await).await {
                    Ok(file) => {
                        told = false;
                        self.out_of_space.set(false);
                        self.files.borrow_mut().add_spare(file);
                        self.turned.notify_all();
                        continue;
                    }
                    // A file was recycled meanwhile, so the journal lacks none.
                    Err(_) if !self.may_prepare() => {}
                    Err(error) if is_full(&error) => self.lacks_a_file(&error),
                    // The journal does not need this file yet, so a warning is enough.
                    Err(error) if !told => tracing::warn!(%error, "no spare journal file could be prepared"),
                    Err(_) => {}
                }
                told = true;
                rt::sleep(SPACE_RETRY).await;
                continue;
            }
            turned.await;
        }
    }

    /// Rests after the piece of a spare file that was `begun`, and returns whether to fill another.
    async fn fills_more(&self, begun: Option<rt::Instant>) -> bool {
        if let Some(begun) = begun {
            self.pace.rest_after_zeros(begun, PREPARE_BYTES as u64).await;
        }
        self.files.borrow().has_time_to_fill()
    }

    fn may_prepare(&self) -> bool {
        let files = self.files.borrow();
        let is_wanted = !files.has_spare() && !self.expects_spare.get() && !self.gave_up_spares.get();
        is_wanted && files.bytes() + self.next_file_bytes(&files) <= self.bytes_max()
    }

    /// Returns the size of the next file in bytes. Files grow with use up to the configured size,
    /// so that an idle broker uses little disk space.
    fn next_file_bytes(&self, files: &JournalFiles) -> u64 {
        let wanted = files.next_bytes().unwrap_or(GROWTH * self.config.journal_first_file_bytes);
        wanted.min(self.config.journal_file_bytes)
    }

    /// Ensures that the head has space for commit `number` with `size` bytes. Returns false if
    /// there is no file for the mark of a clean shutdown.
    async fn make_space(&self, number: u64, size: u64) -> bool {
        if self.files.borrow().has_space(size) {
            return true;
        }
        let needed = BLOCK as u64 + size;
        let spare = self.files.borrow_mut().take_spare(needed);
        let next = match spare {
            Some(spare) => spare,
            None => {
                let usual = self.next_file_bytes(&self.files.borrow());
                let Some(file) = self.create_at_last(needed, usual).await else { return false };
                file
            }
        };
        let file_seq = self.files.borrow().next_file_seq();
        let mut block = Pages::default();
        block.copy(&[0; BLOCK], 0);
        let head = FileHead { version: self.version.get(), salt: self.salt, file_seq, first_commit: number };
        head.encode(block.front_mut());
        // This block needs no flush of its own: the flush of the first commit covers it, because
        // both are in the same file.
        if let Err(error) = block.write(&next.file, IoClass::Produce, 0).await
            && !Box::pin(self.write_again(error, &mut block, &next.file, 0)).await
        {
            return false;
        }
        self.files.borrow_mut().push_head(next, head, BLOCK as u64);
        self.turned.notify_all();
        true
    }

    /// Repeats a write that has failed with `error` until the disk has space for it. Any other
    /// error ends the process, and so does a start that cannot write its first commit. Returns
    /// false if there is no space for the mark of a clean shutdown.
    async fn write_again(&self, mut error: io::Error, pages: &mut Pages, file: &File, at: u64) -> bool {
        let (is_first, mut last_retries) = (self.stats.get().commits == 0 && self.opened.elapsed() < START_MAX, 0);
        while is_full(&error) && !(is_first && last_retries > LAST_RETRIES && !self.closing.get()) {
            if last_retries > LAST_RETRIES {
                self.end_without_space("write", &error);
                return false;
            }
            if !self.is_blocked.replace(true) {
                rt::rare!("storage: no disk space to overwrite a journal file");
                tracing::warn!(%error, "no disk space for a write to the journal; all changes wait for free space");
                self.turned.notify_all();
            }
            self.give_up_spares().await;
            rt::sleep(SPACE_RETRY).await;
            last_retries += u32::from(is_first || self.closing.get());
            let Err(next) = pages.write(file, IoClass::Produce, at).await else {
                self.is_blocked.set(false);
                self.turned.notify_all();
                return true;
            };
            error = next;
        }
        self.fail("write", &error)
    }

    /// Deletes the spare files. Their space is enough for the commits that retention and the
    /// deletion of topics need before they can free more.
    async fn give_up_spares(&self) {
        self.gave_up_spares.set(true);
        let spares = self.files.borrow_mut().take_spares();
        for file in spares {
            self.discard(file).await;
        }
    }

    /// Deletes a file that is free. If that fails, the file becomes a spare one.
    async fn discard(&self, file: JournalFile) {
        match rt::fs::remove_file(&file.path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                if !self.is_blocked.get() {
                    tracing::warn!(%error, path = %file.path.display(), "a journal file could not be removed");
                }
                self.files.borrow_mut().add_spare(file);
            }
            _ => file.remnants.forget(),
        }
    }

    /// Creates a file because no spare file is ready. Writing to a new file is slower, but better
    /// than waiting for a spare one. On a full disk, waits until a file is recycled or disk space
    /// is freed. Returns `None` if the journal is closed and the maximum number of attempts was
    /// reached.
    async fn create_at_last(&self, needed: u64, usual: u64) -> Option<JournalFile> {
        let (mut bytes, mut last_retries) = (needed.max(usual), 0);
        loop {
            match self.create(bytes, async |_| false).await {
                Ok(file) => {
                    self.out_of_space.set(false);
                    return Some(file);
                }
                // A smaller file may still fit. Its commits allow logs to be drained and files to
                // be freed, which is the fastest way to gain disk space.
                Err(error) if is_full(&error) && bytes > needed => bytes = needed,
                Err(error) if is_full(&error) || is_out_of_handles(&error) => {
                    self.lacks_a_file(&error);
                    rt::sleep(SPACE_RETRY).await;
                    last_retries += u32::from(self.closing.get());
                    if last_retries > LAST_RETRIES {
                        self.end_without_space("create", &error);
                        return None;
                    }
                    if let Some(spare) = self.files.borrow_mut().take_spare(needed) {
                        self.out_of_space.set(false);
                        return Some(spare);
                    }
                }
                Err(error) => self.fail("create", &error),
            }
        }
    }

    /// Records that the journal has no space for a file, until it gets one. Logs this once, and
    /// wakes the free-space check.
    fn lacks_a_file(&self, error: &io::Error) {
        if !self.out_of_space.replace(true) {
            rt::rare!("storage: no disk space for another journal file");
            tracing::warn!(%error, "no disk space for another journal file");
            self.turned.notify_all();
        }
    }

    /// Handles the lack of space for the last commit. Ends the process if unflushed entries would
    /// be lost.
    fn end_without_space(&self, doing: &str, error: &io::Error) {
        rt::rare!("storage: no disk space to record the clean stop");
        let bytes = self.unflushed_bytes.get();
        if bytes > 0 {
            tracing::error!(
                bytes,
                "entries that are not flushed are lost, including records that topics with write.caching have acknowledged"
            );
            self.fail(doing, error);
        }
        tracing::warn!("no disk space to record the clean stop: the next start recovers as after a crash");
    }

    async fn create(&self, bytes: u64, fills: impl AsyncFn(Option<rt::Instant>) -> bool) -> io::Result<JournalFile> {
        let number = self.files.borrow_mut().take_number();
        create_file(&self.dir, number, bytes, self.config.direct_io, fills).await
    }

    /// Reuses or deletes the retired files that are free after commit `flushed`. A file becomes a
    /// spare file only if one is needed and its size fits.
    async fn recycle(&self, flushed: u64) {
        let free = self.files.borrow_mut().take_free(flushed);
        if self.files.borrow().has_released() {
            self.turned.notify_all();
        }
        for file in free {
            self.count(|stats| stats.recycled += 1);
            let keep = {
                let files = self.files.borrow();
                (self.next_file_bytes(&files)..=self.config.journal_file_bytes).contains(&file.bytes)
                    && !files.has_spare()
                    && !self.gave_up_spares.get()
                    && files.bytes() + file.bytes <= self.bytes_max()
            };
            if keep {
                self.files.borrow_mut().add_spare(file);
                // The journal has a file again, so the one that could not be created is not needed.
                self.out_of_space.set(false);
            } else {
                self.discard(file).await;
            }
            self.turned.notify_all();
        }
    }

    fn fail(&self, doing: &str, error: &io::Error) -> ! {
        disk_failed(doing, &self.dir, error)
    }

    fn count(&self, change: impl FnOnce(&mut JournalStats)) {
        let mut stats = self.stats.get();
        change(&mut stats);
        self.stats.set(stats);
    }
}
