//! Finds the shard to which an open connection should move. There are two reasons: the number of
//! active shards has changed, or the connection's requests suggest a move (see `affinity`). In
//! shard-direct mode, connections never move.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Instant, Lane};

use crate::connection::affinity::Suggestion;
use crate::connection::client_context::ClientContext;
use crate::shard::KafkaShard;

/// The delay before another attempt, if the responses were not sent in time for a move. Each
/// attempt may delay a request.
const RETRY: Duration = Duration::from_secs(30);

/// The state of one connection's search for a better shard.
pub(crate) struct MovePlanner {
    /// The number of active shards for which the connection's place was last found to be good.
    active_shards: u16,
    retry_at: Instant,
}

/// A move that waits for the connection's outstanding responses.
#[derive(Clone, Copy)]
pub(crate) enum ConnectionMove {
    /// To the shard that owns the connection's partitions.
    ToOwner(ShardId),
    /// To the active shard with the fewest connections.
    ToFewest,
}

impl MovePlanner {
    pub(crate) fn new() -> Self {
        MovePlanner { active_shards: rt::active_shards(), retry_at: Instant::ZERO }
    }

    /// Returns whether [`MovePlanner::plan`] should be called. It is checked for each request.
    pub(crate) fn is_due(&self, client: &ClientContext) -> bool {
        (rt::active_shards() != self.active_shards || client.affinity().is_due()) && rt::now() >= self.retry_at
    }

    /// Returns the move that the connection should make now.
    pub(crate) async fn plan(&mut self, shard: &KafkaShard, client: &ClientContext) -> Option<ConnectionMove> {
        let (is_fixed, has_better) = (shard.nodes().is_direct(), rt::net::better_shard().is_some());
        if rt::active_shards() != self.active_shards {
            if has_better && !is_fixed {
                return Some(ConnectionMove::ToFewest);
            }
            self.active_shards = rt::active_shards();
            return None;
        }
        let suggestion = client.affinity().review(rt::this_shard(), rt::now());
        // If the client left during a move, nothing would close its share sessions.
        match suggestion.filter(|_| !is_fixed && client.share_tag().is_none())? {
            Suggestion::Join(owner) => {
                let admit = |owner: &Rc<KafkaShard>| owner.load().admit(rt::now(), rt::cpu_time());
                let planned = ConnectionMove::ToOwner(owner);
                (planned.target().is_some() && shard.sharded().on(owner, Lane::Kafka, admit).await).then_some(planned)
            }
            Suggestion::LeaveIfOverloaded => (has_better && shard.load().is_overloaded(rt::now(), rt::cpu_time()))
                .then_some(ConnectionMove::ToFewest),
        }
    }

    /// Delays further moves, because this one was not possible in time.
    pub(crate) fn postpone(&mut self) {
        self.retry_at = rt::now() + RETRY;
    }
}

impl ConnectionMove {
    /// Returns the shard to which the connection moves now. Returns `None` if the owner is a spare
    /// shard, or if other connections have made the move unnecessary.
    pub(crate) fn target(self) -> Option<ShardId> {
        match self {
            ConnectionMove::ToOwner(owner) => (owner.0 < rt::active_shards()).then_some(owner),
            ConnectionMove::ToFewest => rt::net::better_shard(),
        }
    }
}
