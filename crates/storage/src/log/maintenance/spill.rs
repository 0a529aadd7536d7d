//! Moves committed entries from the tail to [extents](crate::spill).

use std::rc::Rc;

use ailurus_base::sync::Units;
use ailurus_model::Index;

use crate::log::budget::Hold;
use crate::log::replica_log::Log;
use crate::log::spilled::ExtentSpan;
use crate::log::state::LogStatus;
use crate::log::tail::TailEntry;
use crate::spill::{OwnedExtent, SpillEntry};

/// The first entries of a tail, up to this many, show whether its batches are worth keeping.
const SAMPLE_LEN: usize = 64;

/// The entries of one log that are being spilled. Holds the maintenance lock.
pub(crate) struct Spilling {
    log: Rc<Log>,
    upto: Index,
    /// Whether the batches stay in the journal.
    keeps: bool,
    _maintenance: Units,
}

/// Spills the tail of one log.
#[derive(Clone, Copy)]
pub(crate) struct Spiller<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations on spilled entries.
    pub(crate) fn spiller(self: &Rc<Self>) -> Spiller<'_> {
        Spiller { log: self }
    }
}

impl Spiller<'_> {
    /// Returns the extents that a drain moves to the segments: all of them, or of a
    /// [backlog](Log::has_backlog) those with `step_bytes`. That is at least one, unless it is 0.
    pub(crate) fn next_to_drain(self, step_bytes: u64) -> Option<ExtentSpan> {
        let bytes = if self.log.has_backlog() { Some(step_bytes).filter(|bytes| *bytes > 0)? } else { u64::MAX };
        self.log.state().spilled.span(0, bytes)
    }

    /// Returns about how many bytes [`Spiller::next_to_drain`] has.
    pub(crate) fn bytes_to_drain(self, step_bytes: u64) -> u64 {
        let state = self.log.state();
        let first = state.spilled.extents().next().filter(|_| step_bytes > 0).map_or(0, |first| first.bytes.into());
        if self.log.has_backlog() { step_bytes.max(first).min(state.spilled.bytes()) } else { state.spilled.bytes() }
    }

    /// Returns the bytes of the entries in extents.
    pub(crate) fn spilled_bytes(self) -> u64 {
        self.log.state().spilled.bytes()
    }

    /// Returns the number of the oldest file in which the log has an extent.
    pub(crate) fn oldest_file(self) -> Option<u64> {
        self.log.state().spilled.extents().next().map(|held| held.file_number())
    }

    /// Returns the cost of the entries that may leave the tail, in bytes.
    pub(crate) fn movable_bytes(self, hold: Hold) -> u64 {
        let state = self.log.state();
        state.tail.cost() - state.tail.cost_after(self.log.budget().drain_limit(&state, hold))
    }

    /// Returns whether the batches of the tail are worth staying in the journal: most of them have
    /// a place there, and in runs of `run_bytes_min` on average. Half of this is enough if the
    /// batches would otherwise be copied to a spill file.
    pub(crate) fn is_worth_keeping(self, run_bytes_min: u64) -> bool {
        let (state, shared) = (self.log.state(), self.log.shared());
        if !self.log.may_keep() || !self.may_spill() || self.log.early_writer().has_frames() {
            return false;
        }
        let (sample, oldest) = (|| state.tail.entries().iter().take(SAMPLE_LEN), shared.journal.oldest_file());
        let (mut batches, mut runs, mut kept_bytes, mut last) = (0, 0, 0, None);
        for place in sample().filter_map(|entry| entry.place).filter(|place| place.file_seq >= oldest) {
            runs += u64::from(last.replace(place).is_none_or(|last| !last.is_followed_by(place)));
            batches += 1;
        }
        let mut bytes = 0;
        for entry in sample().take_while(|entry| entry.last <= state.frontiers.durable) {
            let is_placed = entry.place.is_some_and(|place| place.file_seq >= oldest);
            bytes += entry.frame.encoded_len();
            kept_bytes += if is_placed { entry.frame.encoded_len() } else { 0 };
        }
        let is_copied_otherwise = !state.spilled.is_empty() || state.tail.cost() < shared.config.spill_tail_bytes_max;
        let run_bytes_min = if is_copied_otherwise { run_bytes_min / 2 } else { run_bytes_min };
        let is_written_early = kept_bytes >= batches * shared.config.kept_batch_bytes_max && !self.log.has_backlog();
        runs > 0 && 2 * kept_bytes >= bytes && kept_bytes >= runs * run_bytes_min && !is_written_early
    }

    /// Returns the bytes that a spill of a slow log would copy; 0 if the tail is to be drained.
    pub(crate) fn copyable_bytes(self, hold: Hold) -> u64 {
        let (state, config) = (self.log.state(), &self.log.shared().config);
        let is_slow =
            state.tail.cost() < config.spill_tail_bytes_max && state.spilled.bytes() < config.slow_log_bytes_max();
        if !is_slow || !self.may_spill() {
            return 0;
        }
        let upto = self.log.budget().drain_limit(&state, hold);
        state.tail.entries().iter().take_while(|entry| entry.last <= upto).map(|entry| entry.frame.encoded_len()).sum()
    }

    /// The broker's own logs are always drained, so that a rescue needs only their segments.
    fn may_spill(self) -> bool {
        let state = self.log.state();
        state.status == LogStatus::Open && !state.spilled.is_listed() && !self.log.borrow_config().internal
    }

    /// Begins a spill of the [movable bytes](Spiller::movable_bytes), which `keeps` the batches in
    /// the journal or copies them. Returns `None` if another task works on the log, or if its
    /// segments have entries of the tail already.
    pub(crate) fn begin(self, hold: Hold, keeps: bool) -> Option<Spilling> {
        let maintenance = self.log.maintenance().try_lock().filter(|_| !self.log.maintenance().is_frozen())?;
        let upto = self.log.budget().drain_limit(&self.log.state(), hold);
        let written = self.log.segments().end();
        let is_continued = written == self.log.segments_end() || written.index < self.log.drained().index;
        (self.may_spill() && is_continued && self.log.early_writer().try_block()).then(|| Spilling {
            log: self.log.clone(),
            upto,
            keeps,
            _maintenance: maintenance,
        })
    }
}

impl Spilling {
    pub(crate) fn log(&self) -> &Rc<Log> {
        &self.log
    }

    /// Returns the number of the file with the log's last extent.
    pub(crate) fn previous_file(&self) -> Option<u64> {
        self.log.state().spilled.extents().next_back().map(|held| held.file_number())
    }

    /// Returns the entries to write. There are none if the log was removed meanwhile.
    pub(crate) fn entries(&self) -> Vec<SpillEntry> {
        let of = |entry: &TailEntry| SpillEntry {
            frame: entry.frame.clone(),
            max_timestamp: entry.max_timestamp,
            place: entry.place.filter(|_| self.keeps),
        };
        self.log.state().tail.entries().iter().take_while(|entry| entry.last <= self.upto).map(of).collect()
    }

    /// Removes the entries from the tail, which are durable in `extents`, and writes a checkpoint.
    pub(crate) fn finish(self, extents: Vec<OwnedExtent>) {
        let Some(end) = extents.last().map(|last| last.end) else { return };
        if self.log.failed() {
            // These copies are younger than the deadline of a log that was removed meanwhile.
            drop(extents);
            return self.log.erasure().erase_from_journal_soon();
        }
        let (start, frames) = (self.log.drained().offset, self.log.state().tail.frames_until(end.index.plus(-1)));
        self.log.segments().reader().cache_spilled(start, &frames);
        {
            let mut state = self.log.state_mut();
            state.on_spilled(extents);
            self.log.charge(&state);
        }
        self.log.checkpointer().repeat_checkpoint();
        self.log.request_gathering_if_compacted();
    }
}
