//! Keeps the watchlists of a fetch session up to date, on the shard of the session.
//!
//! An incremental fetch sends the owners only the partitions that the request names or forgets, and
//! those that the previous response has reported.
//!
//! A watcher is a cache: the session alone has the client's state. A fetch takes the watcher, and
//! returns it in the step in which it builds its response. The next fetch uses it only if it has
//! the next epoch and the same [`WatchBasis`]. After anything else, such as a throttled or dropped
//! request or a move of the connection, a new watcher begins with all partitions due.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::Duration;

use ailurus_base::HashMap;
use ailurus_model::{Revision, ShardId, TopicIdPartition};
use ailurus_rt::{self as rt, Instant, Memory, Permit};

use super::item::{FetchItem, OwnedPartitions};
use super::session::{FetchSession, Fetchable, PartitionFetch, PartitionKey, WantedPartition, next_epoch};
use super::watchlist::WatchlistUpdate;

/// A watcher that no fetch uses is dropped after this time at the earliest, and after twice this
/// time at the latest.
pub(crate) const WATCHER_KEPT: Duration = Duration::from_secs(1);

/// Bytes for one watched partition: its entries in the watcher and the watchlist, its watch, and
/// its result.
const WATCHED_PARTITION_BYTES: u64 = 1024;
/// Bytes for the name of a topic with watched partitions.
const WATCHED_TOPIC_BYTES: u64 = 256;

/// The facts on which the targets, the owners and the quietness of partitions depend, apart from
/// the partitions themselves and the client's rights.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct WatchBasis {
    pub(super) revision: Revision,
    pub(super) relocations: u64,
    pub(super) version: i16,
    pub(super) read_committed: bool,
}

/// The watchlists of one session.
pub(super) struct SessionWatcher {
    session: i32,
    /// The epoch of the next request.
    epoch: i32,
    basis: WatchBasis,
    /// The pending update of each watchlist, and its number of partitions, which is not 0.
    lists: BTreeMap<ShardId, (WatchlistUpdate, usize)>,
    /// The owner of each watched partition, and the turn under which the owner knows it.
    placed: HashMap<PartitionKey, (ShardId, u64)>,
    /// The partitions that the last response has reported. `None` before the first response.
    reported: Option<Vec<PartitionKey>>,
    memory: Option<Permit>,
}

/// The watchers of a shard that are between two fetches.
#[derive(Default)]
pub(crate) struct SessionWatchers {
    by_session: RefCell<HashMap<i32, (Instant, SessionWatcher)>>,
    /// The task that drops unused watchers.
    expiry: RefCell<Option<rt::Task<()>>>,
}

impl SessionWatcher {
    /// Returns the watcher for an incremental fetch, which is `earlier` if that is still valid.
    pub(super) fn of(fetchable: &Fetchable, basis: WatchBasis, earlier: Option<Self>) -> Self {
        let epoch = next_epoch(fetchable.epoch);
        match earlier.filter(|earlier| earlier.epoch == fetchable.epoch && earlier.basis == basis) {
            Some(earlier) => SessionWatcher { epoch, ..earlier },
            None => {
                let (lists, placed) = Default::default();
                SessionWatcher { session: fetchable.session, epoch, basis, lists, placed, reported: None, memory: None }
            }
        }
    }

    /// Takes the memory for all partitions of `session`. Returns `None` if too little would be left
    /// for other fetches, which need it to wait at all.
    pub(super) fn with_memory(mut self, memory: &Rc<Memory>, session: &FetchSession) -> Option<Self> {
        self.memory = None;
        let bytes =
            WATCHED_PARTITION_BYTES * session.len() as u64 + WATCHED_TOPIC_BYTES * session.topics().len() as u64;
        let is_spare = memory.free() >= bytes + memory.largest() / 2;
        self.memory = Some(is_spare.then(|| memory.try_acquire(bytes))??);
        Some(self)
    }

    /// Removes the forgotten partitions, and returns those whose owners must be updated.
    pub(super) fn outdated(
        &mut self,
        session: &FetchSession,
        named: &[(PartitionKey, PartitionFetch)],
        forgotten: &[PartitionKey],
    ) -> Vec<WantedPartition> {
        let Some(reported) = self.reported.take() else {
            // An earlier request may still change what the client was told.
            let mut all = session.all();
            all.iter_mut().for_each(|wanted| wanted.told = None);
            return all;
        };
        forgotten.iter().for_each(|key| self.remove(key));
        session.select(reported.iter().chain(named.iter().map(|(key, _)| key)))
    }

    /// Moves `items` into the watchlists of their owners, and leaves those that have no owner.
    /// Returns the updates, which the owners must apply before the next call of this function.
    pub(super) fn place(
        &mut self,
        items: &mut Vec<FetchItem>,
        owner_of: impl Fn(TopicIdPartition) -> Option<ShardId>,
    ) -> BTreeMap<ShardId, OwnedPartitions> {
        for item in std::mem::take(items) {
            self.remove(&item.wanted.key);
            let Some((target, owner)) = item.target.ok().and_then(|target| Some((target, owner_of(target)?))) else {
                items.push(item);
                continue;
            };
            self.placed.insert(item.wanted.key.clone(), (owner, item.wanted.turn));
            let (update, count) = self.lists.entry(owner).or_default();
            update.added.push((target, item.wanted));
            *count += 1;
        }
        self.lists.retain(|_, (_, count)| *count > 0);
        let owned = |(owner, (update, count)): (&ShardId, &mut (WatchlistUpdate, usize))| {
            (*owner, OwnedPartitions { watchlist: Some(update.take()), count: *count, ..Default::default() })
        };
        self.lists.iter_mut().map(owned).collect()
    }

    fn remove(&mut self, key: &PartitionKey) {
        if let Some((owner, turn)) = self.placed.remove(key) {
            let (update, count) = self.lists.get_mut(&owner).expect("a watchlist with partitions is kept");
            update.removed.push(turn);
            *count -= 1;
        }
    }
}

impl SessionWatchers {
    /// Removes the watcher of a session and returns it.
    pub(super) fn take(&self, session: i32) -> Option<SessionWatcher> {
        self.by_session.borrow_mut().remove(&session).map(|(_, watcher)| watcher)
    }

    /// Keeps `watcher` for the fetch after the response that has `reported` these partitions.
    pub(super) fn keep(self: &Rc<Self>, mut watcher: SessionWatcher, reported: Vec<PartitionKey>) {
        watcher.reported = Some(reported);
        self.by_session.borrow_mut().insert(watcher.session, (rt::now(), watcher));
        let mut expiry = self.expiry.borrow_mut();
        if expiry.as_ref().is_none_or(rt::Task::is_finished) {
            *expiry = Some(rt::spawn(rt::TaskClass::Kafka, expire(Rc::downgrade(self))));
        }
    }
}

/// Drops the watchers that are not used, until none is left.
async fn expire(watchers: Weak<SessionWatchers>) {
    loop {
        rt::sleep(WATCHER_KEPT).await;
        let Some(watchers) = watchers.upgrade() else { return };
        let mut by_session = watchers.by_session.borrow_mut();
        by_session.retain(|_, (kept_at, _)| kept_at.elapsed() < WATCHER_KEPT);
        if by_session.is_empty() {
            return;
        }
    }
}
