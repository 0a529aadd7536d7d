//! Moves committed entries from the tail to a [spill file](crate::spill).

use std::rc::Rc;

use ailurus_base::sync::Units;
use ailurus_model::Index;
use ailurus_rt as rt;

use crate::log::budget::Hold;
use crate::log::replica_log::Log;
use crate::log::state::LogStatus;
use crate::segment::SegmentFrame;
use crate::spill::HeldExtent;

/// A log spills no more once its extents have this many bytes, which are worth a drain.
const LOG_BYTES_MAX: u64 = 1 << 20;
/// A drain has all extents of a log in memory, so they also stay below the memory of the tails
/// divided by this number.
const LOG_SHARE: u64 = 8;

/// The entries of one log that are being spilled. Holds the maintenance lock.
pub(crate) struct Spilling {
    log: Rc<Log>,
    upto: Index,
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
    /// Returns the extents of the log.
    pub(crate) fn extents(self) -> Vec<HeldExtent> {
        self.log.state().spilled.extents().to_vec()
    }

    /// Returns the size of the extents in bytes.
    pub(crate) fn spilled_bytes(self) -> u64 {
        self.log.state().spilled.bytes()
    }

    /// Returns the number of the oldest file in which the log has an extent.
    pub(crate) fn oldest_file(self) -> Option<u64> {
        self.log.state().spilled.extents().first().map(|held| held.extent.file)
    }

    /// Returns the bytes that a spill would write; 0 if the tail is to be drained instead. The
    /// broker's own logs are always drained, so that a rescue needs only their segments.
    pub(crate) fn spillable_bytes(self, hold: Hold) -> u64 {
        let (state, config) = (self.log.state(), &self.log.shared().config);
        let is_slow = state.tail.cost() < config.spill_tail_bytes_max
            && state.spilled.bytes() < LOG_BYTES_MAX.min(config.tail_bytes_max / LOG_SHARE);
        if !is_slow || state.status != LogStatus::Open || self.log.borrow_config().internal {
            return 0;
        }
        let upto = self.log.budget().drain_limit(&state, hold);
        state.tail.entries().iter().take_while(|entry| entry.last <= upto).map(|entry| entry.frame.encoded_len()).sum()
    }

    /// Begins a spill of the [spillable bytes](Spiller::spillable_bytes). Returns `None` if another
    /// task works on the log, or if its segments have entries of the tail already.
    pub(crate) fn begin(self, hold: Hold) -> Option<Spilling> {
        let maintenance = self.log.maintenance().try_lock().filter(|_| !self.log.maintenance().is_frozen())?;
        let upto = self.log.budget().drain_limit(&self.log.state(), hold);
        (self.log.segments().end() == self.log.segments_end() && self.log.early_writer().try_block())
            .then(|| Spilling { log: self.log.clone(), upto, _maintenance: maintenance })
    }
}

impl Spilling {
    pub(crate) fn log(&self) -> &Rc<Log> {
        &self.log
    }

    /// Returns the entries to write. There are none if the log was removed meanwhile.
    pub(crate) fn frames(&self) -> Vec<SegmentFrame> {
        self.log.state().tail.frames_until(self.upto)
    }

    /// Removes the entries from the tail, which are durable in `extent`, and writes a checkpoint.
    pub(crate) fn finish(self, extent: HeldExtent) {
        if self.log.failed() {
            return;
        }
        {
            let mut state = self.log.state_mut();
            state.on_spilled(extent, rt::unix_ms());
            self.log.charge(&state);
        }
        self.log.checkpointer().repeat_checkpoint();
    }
}
