//! The state of balancing on one shard. None of it is stored.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::sync::{Notify, Semaphore, Watch};
use ailurus_model::TopicIdPartition;
use ailurus_replica::ReplicaHost;
use ailurus_rt as rt;
use ailurus_storage::Arrival;

use crate::planner::load::{LoadReport, Meters};
use crate::planner::pace::SLOW_PART;
use crate::shard::view::View;

/// The lowest rate to which moves can be throttled. A copy notices a new rate only after its
/// present piece.
pub(crate) const THROTTLE_MIN: u64 = 256 << 10;

/// The state of balancing on one shard.
pub(crate) struct Balancing {
    pub(crate) meters: RefCell<Meters>,
    /// The partitions that this shard leads and whose members must change.
    pub(crate) pending: RefCell<BTreeSet<TopicIdPartition>>,
    /// Notified when `pending` has grown.
    pub(crate) more_pending: Notify,
    /// The partition whose requests wait, because it is between two shards.
    pub(crate) paused: Watch<Option<TopicIdPartition>>,
    /// The number of relocations on this broker so far.
    pub(crate) relocations: Cell<u64>,
    /// The segments of the log that is about to arrive here.
    pub(crate) arrival: Cell<Option<Arrival>>,
    /// The bytes per second at which moves copy to this broker, once the controller has said so.
    pub(crate) pace: Cell<Option<u64>>,
    /// On shard 0: the latest load of this broker, and when it was measured.
    pub(crate) report: RefCell<Option<(rt::Instant, Arc<LoadReport>)>>,
    /// On shard 0: held for a whole relocation, and from the beginning of a stop.
    pub(crate) relocating: Rc<Semaphore>,
    /// On shard 0: held while a delta is applied, while the planner's facts are gathered, and while
    /// a partition is between two shards.
    pub(crate) placing: Rc<Semaphore>,
}

impl Balancing {
    pub(crate) fn new() -> Balancing {
        Balancing {
            meters: RefCell::new(Meters::new(rt::now(), rt::cpu_time())),
            pending: RefCell::default(),
            more_pending: Notify::new(),
            paused: Watch::new(None),
            relocations: Cell::new(0),
            arrival: Cell::new(None),
            pace: Cell::new(None),
            report: RefCell::new(None),
            relocating: Semaphore::new(1),
            placing: Semaphore::new(1),
        }
    }

    /// Gives this shard its part of the pace. The shards that receive replicas have equal parts.
    pub(crate) fn share_pace(&self, view: &View, host: &ReplicaHost) {
        let (state, settings) = (view.state(), view.settings());
        let arriving = state.plan().moves.iter().filter(|(_, it)| it.added().any(|broker| broker == view.node()));
        let arriving: Vec<_> = arriving.filter_map(|(id, _)| view.shard_of(*id).zip(view.replica_here(*id))).collect();
        if arriving.is_empty() {
            self.pace.take();
        }
        let throttle =
            settings.follower_replication_throttled_rate.map_or(u64::MAX, |rate| THROTTLE_MIN.max(rate as u64));
        let rate = self.pace.get().unwrap_or(settings.raft_catch_up_bytes_per_second as u64 / SLOW_PART).min(throttle);
        let shards = arriving.iter().map(|(shard, _)| shard).collect::<BTreeSet<_>>().len().max(1);
        host.pace_moves(arriving.iter().map(|(_, replica)| *replica).collect(), rate / shards as u64);
    }
}
