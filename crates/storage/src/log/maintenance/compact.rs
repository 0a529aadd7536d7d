//! Compacts a log: gives the compaction of its segments the facts about producers and transactions.

use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::Offset;

use crate::log::aborts::Decided;
use crate::log::read::outcomes::LogOutcomes;
use crate::log::replica_log::Log;
use crate::segment::SegmentError;

/// Compacts one log.
#[derive(Clone, Copy)]
pub(crate) struct LogCompactor<'a> {
    log: &'a Rc<Log>,
}

/// A guard that pauses the compaction of a log until the guard is dropped.
#[must_use]
pub struct CompactionPause {
    log: Rc<Log>,
}

impl Drop for CompactionPause {
    fn drop(&mut self) {
        self.log.maintenance().compaction_pauses.update(|pauses| pauses - 1);
        // Another replica may be waiting until this log is compacted, and the next pause may begin
        // soon.
        self.log.compact_soon();
    }
}

impl Log {
    /// Puts compaction off until the result is dropped. A pass that has begun or waits for its
    /// turn continues.
    pub fn pause_compaction(self: &Rc<Self>) -> CompactionPause {
        self.maintenance().compaction_pauses.update(|pauses| pauses + 1);
        CompactionPause { log: self.clone() }
    }

    /// Returns the operations of the compaction tasks.
    pub(crate) fn compactor(self: &Rc<Self>) -> LogCompactor<'_> {
        LogCompactor { log: self }
    }
}

impl LogCompactor<'_> {
    /// Returns the uncompacted share of the records that compaction may rewrite, in thousandths.
    pub(crate) fn dirty_permille(self) -> u64 {
        if self.log.failed() { 0 } else { self.log.segments().compactor().dirty_permille() }
    }

    /// Runs one pass of compaction if it is worth its cost. Returns false if it is not; nothing was
    /// written then.
    ///
    /// # Errors
    /// [`SegmentError`]. The log is offline if its files are in an uncertain state afterwards.
    pub(crate) async fn compact_if_it_pays(self, now_ms: i64) -> Result<bool, SegmentError> {
        let pays = self.log.segments().compactor().compaction_pays(self.decided().below, now_ms).await;
        if self.log.failed() || !pays.map_err(|error| self.log.failed_with_segments(error))? {
            return Ok(false);
        }
        self.compact().await
    }

    /// Runs one pass of compaction. Returns false if nothing was compacted.
    ///
    /// # Errors
    /// [`SegmentError`]. The log is offline if its files are in an uncertain state afterwards.
    pub(crate) async fn compact(self) -> Result<bool, SegmentError> {
        let source = self.log.hooks().producer_source();
        let is_paused = self.log.maintenance().compaction_pauses.get() > 0;
        let Some(source) = source.filter(|_| !self.log.failed() && !is_paused) else { return Ok(false) };
        self.log.checkpointer().checkpoint_closed().await?;
        let Decided { below, aborts } = self.decided();
        let outcomes = LogOutcomes::new(self.log, aborts);
        let producers: HashMap<i64, Offset> = source(self.log.committed_end()).into_iter().collect();
        let segments = self.log.segments();
        let revision = segments.revision();
        let report =
            segments.compactor().compact(below, &|producer| producers.get(&producer).copied(), &outcomes).await;
        if segments.revision() != revision {
            self.log.erasure().erase_from_journal_soon();
        }
        Ok(report.map_err(|error| self.log.failed_with_segments(error))?.is_some())
    }

    /// Returns the part of the log whose transactions are decided, without held records.
    fn decided(self) -> Decided {
        let decided = self.log.hooks().decided(self.log.committed_end());
        Decided { below: decided.below.min(self.log.retention().held_from()), ..decided }
    }
}
