//! The deadlines for erasing deleted records. Logs set them, and [`crate::tasks::eraser`] meets
//! them.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::Offset;
use ailurus_rt::{self as rt, Instant};

/// Maximum number of deadlines for the journal. A further one is merged with the last one, so its
/// commits are erased early.
const DEADLINES_MAX: usize = 64;
/// A request shares a deadline that is earlier by at most its wait divided by this number. So
/// frequent deletions need only a few deadlines.
const EARLY_SHARE: u32 = 8;
/// An erasure gives way to producers for its wait divided by this number. That is half of the time
/// between its deadline and the bound for users.
const SLACK_SHARE: u32 = 4;

/// The deadlines of one log for the records before its log start.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct LogErasure {
    /// When the records leave the tail and the segments.
    pub(crate) due: Option<Instant>,
    /// The base offset of a large first segment, and the time until which its copying is postponed.
    pub(crate) postponed: Option<(Offset, Instant)>,
    /// The first offset of an extent that a shared log start divides, and the time until which
    /// retention may drop it as a whole.
    pub(crate) divided: Option<(Offset, Instant)>,
    /// Whether the records may have been deleted before the log was opened, so that their time may
    /// be over already.
    pub(crate) is_overdue: bool,
    /// Whether the journal has yet to learn that it has deleted records of the log.
    pub(crate) in_journal: bool,
    /// Whether the last erasure had to leave deleted records in the tail.
    pub(crate) in_tail: bool,
}

/// The garbage in shared files that deadlines make due.
#[derive(Clone, Copy)]
pub(crate) struct SharedDeadlines {
    /// All garbage from before this commit of the journal is due.
    pub(crate) before: u64,
    /// So is that from before this commit, in files that have lost extents.
    pub(crate) dropped_before: u64,
    /// While due garbage is left, the time until which its erasure gives way to producers.
    pub(crate) hurry_at: Option<Instant>,
}

impl SharedDeadlines {
    /// Makes all garbage due.
    pub(crate) const ALL: Self = SharedDeadlines { before: u64::MAX, dropped_before: 0, hurry_at: None };
}

/// The deadlines of one shard.
#[derive(Default)]
pub(crate) struct Erasures {
    /// Each commit number with the time at which the commits before it are erased. Both rise.
    journal: RefCell<Vec<(u64, Instant)>>,
    /// The earliest [`LogErasure::due`] of all logs, or an earlier time.
    logs: Cell<Option<Instant>>,
    /// The time for which the erasure of the due commits may give way to producers.
    slack: Cell<Option<Duration>>,
    /// The arguments of [`Erasures::erase_in_shared_files`], while such garbage is left.
    shared_files: Cell<(u64, Option<Instant>)>,
    changed: Notify,
}

impl Erasures {
    /// Requests that the commits before `commit` are erased after `wait` at the latest.
    pub(crate) fn of_journal(&self, commit: u64, wait: Duration) {
        let (mut deadlines, due) = (self.journal.borrow_mut(), rt::now() + wait);
        self.slack.update(|slack| Some(slack.unwrap_or(Duration::MAX).min(wait / SLACK_SHARE)));
        let near = deadlines.iter().rfind(|(_, other)| *other <= due && due - *other <= wait / EARLY_SHARE);
        let due = near.map_or(due, |(_, other)| *other);
        let first = deadlines.first().map(|(_, due)| *due);
        if deadlines.iter().any(|other| other.0 >= commit && other.1 <= due) {
            return;
        }
        deadlines.retain(|other| other.0 > commit || other.1 < due);
        let place = deadlines.partition_point(|other| other.0 < commit);
        deadlines.insert(place, (commit, due));
        if deadlines.len() > DEADLINES_MAX {
            deadlines[DEADLINES_MAX - 1].0 = deadlines.remove(DEADLINES_MAX).0;
        }
        if first.is_none_or(|first| due < first) {
            self.changed.notify_all();
        }
    }

    /// Waits until commits are due, and returns the number of the first one that may stay.
    pub(crate) async fn until_journal_is_due(&self) -> u64 {
        self.until(|| self.journal.borrow().first().map(|(_, due)| *due)).await;
        let mut deadlines = self.journal.borrow_mut();
        let count = deadlines.partition_point(|(_, due)| *due <= rt::now());
        deadlines.drain(..count).next_back().expect("the first deadline has passed").0
    }

    /// Returns the time until which the erasure that has just become due gives way to producers.
    pub(crate) fn take_hurry_at(&self) -> Instant {
        let slack = if self.journal.borrow().is_empty() { self.slack.take() } else { self.slack.get() };
        rt::now() + slack.unwrap_or_default()
    }

    /// Requests that the garbage in shared files is erased that is as old as `commit` or older.
    pub(crate) fn erase_in_shared_files(&self, commit: u64, hurry_at: Instant) {
        self.shared_files
            .update(|(before, at)| (before.max(commit + 1), Some(at.map_or(hurry_at, |at| at.min(hurry_at)))));
    }

    /// Returns the deadlines for the garbage in shared files, if erasing their dropped extents may
    /// take the time `work`. The erasure begins, and ends its rests, that much earlier.
    pub(crate) fn of_shared_files(&self, work: Duration) -> SharedDeadlines {
        let ((before, hurry_at), deadlines) = (self.shared_files.get(), self.journal.borrow());
        let near = &deadlines[..deadlines.partition_point(|(_, due)| *due < rt::now() + work)];
        let next_hurry_at = near.first().map(|(_, due)| *due + self.slack.get().unwrap_or_default());
        let hurry_at = hurry_at.into_iter().chain(next_hurry_at).min();
        SharedDeadlines {
            before,
            dropped_before: near.last().map_or(0, |(commit, _)| commit + 1),
            hurry_at: hurry_at.map(|at| Instant::ZERO + (at - Instant::ZERO).saturating_sub(work)),
        }
    }

    /// Records that no garbage in shared files is due.
    pub(crate) fn on_shared_files_erased(&self) {
        self.shared_files.update(|(before, _)| (before, None));
    }

    /// Records that the commits before `commit` are erased.
    pub(crate) fn on_journal_erased(&self, commit: u64) {
        self.journal.borrow_mut().retain(|(before, _)| *before > commit);
    }

    /// Requests that the logs are checked at the time `due` at the latest.
    pub(crate) fn of_log(&self, due: Instant) {
        if self.logs.get().is_none_or(|first| due < first) {
            self.logs.set(Some(due));
            self.changed.notify_all();
        }
    }

    /// Waits until a log is due. The caller requests the next check for the logs that are not.
    pub(crate) async fn until_logs_are_due(&self) {
        self.until(|| self.logs.get()).await;
        self.logs.set(None);
    }

    async fn until(&self, due: impl Fn() -> Option<Instant>) {
        loop {
            let changed = self.changed.notified();
            match due() {
                Some(due) if due <= rt::now() => return,
                Some(due) => _ = rt::timeout(due - rt::now(), changed).await,
                None => changed.await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_rt::sim::{Sim, SimConfig};

    use super::*;

    /// A commit that is erased much too early may still be in a live file of a busy journal.
    #[test]
    fn frequent_deletions_are_erased_neither_late_nor_much_too_early() {
        const STEP: Duration = Duration::from_millis(10);
        let test = || async {
            let (erasures, mut erased) = (Erasures::default(), 0);
            for commit in 1..=2000 {
                erasures.of_journal(commit, 800 * STEP);
                erased = rt::timeout(STEP / 2, erasures.until_journal_is_due()).await.unwrap_or(erased);
                rt::sleep(STEP / 2).await;
                assert!(commit < 1000 || (650..=850).contains(&(commit - erased)), "{erased} at {commit}");
            }
        };
        Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(test).finished();
    }
}
