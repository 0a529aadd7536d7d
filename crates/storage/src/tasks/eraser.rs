//! The background tasks that erase deleted records from files that are not deleted as a whole.
//!
//! Retention, compaction and the removal of a log delete whole files. Deleted records remain in
//! the journal, in shared files, and in the segment or the tail in which the log start lies. Within
//! [`crate::LogConfig::erase_within`], they are erased in two steps:
//!
//! 1. After a quarter of the time, the records before the log start leave the tail and the first
//!    segment. Truncated or lost records are cut from the end of the growing segment.
//! 2. After another half, the journal files that existed at the end of the first step are retired,
//!    and what is left of them is overwritten. A journal that gets many bytes has done both by
//!    itself until then. The [sweeper](super::sweeper) erases the garbage of spill files and kept
//!    files.
//!
//! Invariant: both tasks run only after a deletion or a start, and neither deletes a record itself.
//! So an idle shard comes to rest. The deadlines are only in memory: a start finds what is left to
//! erase, and does so at once.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;

use super::drain::retire_files;
use super::round::drain_first_extents;
use crate::Log;
use crate::logs::ShardLogs;
use crate::recovery::collect::Journaled;
use crate::shared::SharedStorage;

/// Maximum number of logs that are drained together. They share a flush, for which the drains of
/// all other logs wait.
const DRAINED_MAX: usize = 256;
/// A failed erasure of the journal is repeated after this many times
/// [`crate::StorageConfig::erase_within_min`].
const RETRY_FACTOR: u32 = 2;
/// A check of the logs is followed by a pause of [`crate::StorageConfig::erase_within_min`] divided
/// by this number, so that many logs share the next one.
const PAUSE_SHARE: u32 = 8;

/// The facts about an earlier process's journal that decide whether a start erases it.
pub(crate) struct InheritedJournal {
    /// The records of each log.
    pub(crate) journaled: Vec<Journaled>,
    /// Whether a commit ends with old content of its file, which may be any record.
    pub(crate) has_soiled_padding: bool,
}

/// Takes the first step for all logs of the shard, until the task is dropped.
pub(crate) async fn erase_in_logs(logs: Rc<ShardLogs>) {
    let shared = logs.shared().clone();
    loop {
        shared.erasures.until_logs_are_due().await;
        let mut due = logs.all();
        due.retain(|log| log.eraser().is_due_for_erasure());
        let mut undrained: Vec<Rc<Log>> = Vec::new();
        for log in &due {
            if log.eraser().drop_deleted().await {
                undrained.push(log.clone());
            }
            rt::yield_if_needed().await;
        }
        for part in undrained.chunks(DRAINED_MAX) {
            drain_first_extents(&shared, part).await;
        }
        // One large segment per round, so that other logs wait for one copy at most.
        let mut may_copy_large = true;
        for log in due {
            log.eraser().erase_before_start(&mut may_copy_large).await;
            rt::yield_if_needed().await;
        }
        rt::sleep(shared.config.erase_within_min / PAUSE_SHARE).await;
    }
}

/// Takes the second step, until the task is dropped. `inherited` is `None` if the journal is new.
pub(crate) async fn erase_in_journal(logs: Rc<ShardLogs>, inherited: Option<InheritedJournal>) {
    let shared = logs.shared().clone();
    if let Some(InheritedJournal { journaled, has_soiled_padding }) = inherited {
        let first_new = shared.journal.next_commit_number();
        rt::sleep(shared.config.erase_within_min).await;
        // Remnants of unknown age count as those of commit 0.
        let commit = if has_soiled_padding || has_deleted(&logs, journaled).await { first_new } else { 1 };
        shared.erasures.of_journal(commit, Duration::ZERO);
    }
    let mut is_reported = false;
    loop {
        let commit = shared.erasures.until_journal_is_due().await;
        let erased = erase_commits(&logs, commit, shared.erasures.take_hurry_at()).await;
        shared.journal.resume_spares();
        match erased {
            Ok(true) => is_reported = false,
            _ => shared.erasures.of_journal(commit, RETRY_FACTOR * shared.config.erase_within_min),
        }
        if let Err(error) = erased
            && !std::mem::replace(&mut is_reported, true)
        {
            tracing::warn!(%error, "deleted records could not be erased from the journal; trying again");
        }
    }
}

/// Returns whether some of the records in the journal may have been deleted.
async fn has_deleted(logs: &ShardLogs, journaled: Vec<Journaled>) -> bool {
    for Journaled { replica, from, has_dropped } in journaled {
        let Some(log) = logs.get(replica).filter(|_| !has_dropped) else { return true };
        if from < log.log_start().offset || log.segments().eraser().is_rewritten_from(from).await {
            return true;
        }
        rt::yield_if_needed().await;
    }
    false
}

/// Erases the commits before `commit` from all journal files. Returns false if a log still needs
/// some of them. Gives way to producers until `hurry_at`.
async fn erase_commits(logs: &ShardLogs, mut commit: u64, hurry_at: rt::Instant) -> io::Result<bool> {
    let (shared, journal) = (logs.shared(), &logs.shared().journal);
    erase_spilled(shared, commit, hurry_at);
    journal.flush_all().await;
    if let Some(last) = journal.last_file_before(commit) {
        if last == journal.newest_file() {
            rt::rare!("storage: the journal leaves a file to erase it");
            // All commits so far leave with the head, so later deadlines are met, too.
            commit = journal.last_flushed() + 1;
            erase_spilled(shared, commit, hurry_at);
            journal.leave_file(last).await?;
        }
        let turn = shared.retiring.acquire(1).await;
        if last == journal.newest_file() || !retire_files(logs, last, turn, hurry_at).await {
            return Ok(false);
        }
    }
    // A file that the drain task has just retired is free after the next flush.
    journal.flush_all().await;
    // The kept files among them have left the journal only now.
    erase_spilled(shared, commit, hurry_at);
    journal.erase_remnants(commit, hurry_at).await?;
    shared.erasures.on_journal_erased(commit);
    Ok(true)
}

/// Lets the sweeper erase the garbage that shared files had at the commit `commit`.
fn erase_spilled(shared: &SharedStorage, commit: u64, hurry_at: rt::Instant) {
    shared.erasures.erase_in_shared_files(commit, hurry_at);
    shared.wake_drain();
}
