//! The numbers of open connections, per shard and of all shards together.

use crate::calls::hub::{Hub, Inbox};
use crate::reactor::shard::Shard;
use ailurus_model::ShardId;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Returns the number of connections of all shards, including those that are being moved to a
/// shard.
pub fn connection_count() -> usize {
    Shard::with(|shard| shard.hub.connections.load(Ordering::Relaxed))
}

/// Returns the shard to which a connection of this shard should move, if this shard is spare or has
/// at least two more connections than that shard.
pub fn better_shard() -> Option<ShardId> {
    Shard::with(|shard| {
        let (fewest, count) = (with_the_fewest(shard), |inbox: &Inbox| inbox.connections.load(Ordering::Relaxed));
        let is_spare = shard.id.0 >= shard.hub.active.load(Ordering::Relaxed);
        (is_spare || count(&shard.inbox) > count(fewest) + 1).then_some(fewest.id)
    })
}

/// Returns the inbox of the active shard with the fewest connections.
pub(super) fn with_the_fewest(shard: &Shard) -> &Arc<Inbox> {
    let active = &shard.hub.inboxes[..usize::from(shard.hub.active.load(Ordering::Relaxed))];
    let least = active.iter().min_by_key(|inbox| inbox.connections.load(Ordering::Relaxed));
    least.expect("there is at least one shard")
}

/// One connection in the connection counts of its shard and of all shards. Dropping this value
/// removes the connection from the counts.
pub(super) struct CountedConnection {
    pub(super) inbox: Arc<Inbox>,
    pub(super) hub: Arc<Hub>,
    /// Whether the connection was admitted.
    pub(super) admitted: Cell<bool>,
}

impl CountedConnection {
    /// Counts a connection. Returns `None` if all shards together already have `most` connections.
    /// A refused connection is never counted, so it does not use up the limit while it is being
    /// closed.
    pub(super) fn new(shard: &Shard, inbox: &Arc<Inbox>, most: usize) -> Option<CountedConnection> {
        take_place(&shard.hub.connections, most).then(|| {
            inbox.connections.fetch_add(1, Ordering::Relaxed);
            CountedConnection { inbox: inbox.clone(), hub: shard.hub.clone(), admitted: Cell::new(false) }
        })
    }

    /// Counts the connection on the shard `to` instead of its current one.
    pub(super) fn move_to(&mut self, to: ShardId) {
        let before = std::mem::replace(&mut self.inbox, self.hub.inbox(to).clone());
        self.inbox.connections.fetch_add(1, Ordering::Relaxed);
        before.connections.fetch_sub(1, Ordering::Relaxed);
    }

    /// Admits the connection, unless all shards together already have `most` admitted connections.
    pub(super) fn admit(&self, most: usize) -> bool {
        assert!(!self.admitted.get(), "a connection is admitted once");
        self.admitted.set(take_place(&self.hub.admitted, most));
        self.admitted.get()
    }
}

/// Increments `count`, unless it is `most` or more. This is one atomic step, so two shards cannot
/// both take the last place.
fn take_place(count: &AtomicUsize, most: usize) -> bool {
    count.try_update(Ordering::Relaxed, Ordering::Relaxed, |count| (count < most).then_some(count + 1)).is_ok()
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        self.inbox.connections.fetch_sub(1, Ordering::Relaxed);
        self.hub.connections.fetch_sub(1, Ordering::Relaxed);
        if self.admitted.get() {
            self.hub.admitted.fetch_sub(1, Ordering::Relaxed);
        }
    }
}
