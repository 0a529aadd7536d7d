//! The reads of deferring work on a shard with active producers. They take turns, and leave the
//! disk alone in between.

use crate::reactor::shard::Shard;
use crate::time::sleep;
use ailurus_base::sync::Units;
use std::rc::Rc;

/// Returns whether the caller is deferring work on a shard with active producers.
pub fn has_rationed_reads() -> bool {
    Shard::with(|shard| shard.deferral.woken_ns.get().is_some_and(|now_ns| shard.deferral.has_producers(now_ns)))
}

/// The right to make one rationed read. When it is dropped, the disk's rest begins.
pub(crate) struct RationedRead {
    shard: Rc<Shard>,
    begun_ns: u64,
    _turn: Units,
}

impl RationedRead {
    /// Waits until the previous rationed read and the rest after it have ended.
    pub(crate) async fn begin() -> RationedRead {
        let shard = Shard::current();
        let turn = shard.deferral.read_turn().await;
        if let Some(rest) = shard.deferral.rest_left(shard.now_ns()) {
            sleep(rest).await;
        }
        RationedRead { begun_ns: shard.now_ns(), shard, _turn: turn }
    }
}

impl Drop for RationedRead {
    fn drop(&mut self) {
        self.shard.deferral.end_read(self.begun_ns);
    }
}
