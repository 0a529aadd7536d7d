//! The share sessions that one shard keeps.
//!
//! A share session has the partitions from which one member fetches at one node. Its requests are
//! numbered by an epoch. A member that opens its session again keeps its acquisition locks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ailurus_base::sync::Units;
use ailurus_coordinator::share::{Charge, GroupBudget, LockHolder};
use ailurus_model::TopicIdPartition;
use ailurus_rt::Foreign;
use ailurus_rt::Limit;
use ailurus_security::Principal;
use ailurus_wire::ErrorCode;

/// The epoch of the request that opens a session.
pub(super) const OPEN: i32 = 0;
/// The epoch of the request that closes a session.
pub(super) const CLOSE: i32 = -1;

/// Memory of a session without its names, and of each of its partitions, in bytes.
const SESSION_BYTES: u64 = 512;
const PARTITION_BYTES: u64 = 64;

/// Identifies a session at a node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct SessionKey {
    pub(super) group_id: Arc<str>,
    pub(super) member_id: Arc<str>,
    /// Part of the key, so that nobody can use or close the session of another principal.
    pub(super) principal: Principal,
}

/// The changes of a session's partitions that a ShareFetch asks for.
pub(super) struct Update {
    /// The session may not grow beyond this number of partitions.
    pub(super) partitions_max: usize,
    pub(super) added: Vec<TopicIdPartition>,
    pub(super) forgotten: Vec<TopicIdPartition>,
}

/// A partition of a session.
#[derive(Clone, Copy, Debug)]
pub(super) struct SessionPartition {
    pub(super) id: TopicIdPartition,
    /// Whether the current request has added the partition.
    pub(super) is_new: bool,
}

/// One opening of a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SessionOpening {
    pub(super) holder: LockHolder,
    /// How often the holder has opened the session before.
    count: u64,
}

struct CachedShareSession {
    opening: SessionOpening,
    /// The epoch of the next request.
    epoch: i32,
    /// The tag of the connection that opened the session.
    connection: u64,
    partitions: BTreeSet<TopicIdPartition>,
    charge: Charge,
    /// The session's part of `group.share.max.share.sessions`.
    _place: Foreign<Units>,
}

/// The share sessions of one shard.
pub(crate) struct SessionTable {
    budget: GroupBudget,
    sessions: BTreeMap<SessionKey, CachedShareSession>,
}

fn bytes(key: &SessionKey, partitions: usize) -> u64 {
    let names = key.group_id.len() + key.member_id.len() + key.principal.as_str().len();
    SESSION_BYTES + names as u64 + partitions as u64 * PARTITION_BYTES
}

impl SessionTable {
    pub(crate) fn new(budget: GroupBudget) -> Self {
        SessionTable { budget, sessions: BTreeMap::new() }
    }

    /// Opens a session without partitions. `holder` and `place` are used unless the member has a
    /// session already.
    pub(super) fn open(
        &mut self,
        key: &SessionKey,
        connection: u64,
        holder: LockHolder,
        place: Option<Foreign<Units>>,
    ) -> Result<(), ErrorCode> {
        if let Some(session) = self.sessions.get_mut(key) {
            session.opening.count += 1;
            session.partitions.clear();
            (session.epoch, session.connection) = (OPEN, connection);
            return Ok(());
        }
        if place.is_none() {
            Limit::ShareSessions.reached("a new share session is refused");
        }
        let place =
            place.filter(|_| self.budget.has_space(bytes(key, 0))).ok_or(ErrorCode::ShareSessionLimitReached)?;
        let (opening, charge) = (SessionOpening { holder, count: 0 }, self.budget.charge(bytes(key, 0)));
        let session =
            CachedShareSession { opening, epoch: OPEN, connection, partitions: BTreeSet::new(), charge, _place: place };
        self.sessions.insert(key.clone(), session);
        Ok(())
    }

    /// Checks the epoch of a request, and applies its update. Returns the partitions of the session
    /// if there is an update. Each request begins with another partition, so that none starves.
    pub(super) fn advance(
        &mut self,
        key: &SessionKey,
        epoch: i32,
        update: Option<Update>,
    ) -> Result<(SessionOpening, Vec<SessionPartition>), ErrorCode> {
        let session = self.sessions.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch == CLOSE {
            return Ok((session.opening, Vec::new()));
        }
        if epoch != session.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        let mut wanted = update.map_or(Ok(Vec::new()), |update| session.apply(key, update))?;
        session.epoch = epoch.checked_add(1).unwrap_or(1);
        let first = (epoch.unsigned_abs() as usize).checked_rem(wanted.len()).unwrap_or(0);
        wanted.rotate_left(first);
        Ok((session.opening, wanted))
    }

    /// Returns the current opening of a session.
    pub(super) fn opening(&self, key: &SessionKey) -> Option<SessionOpening> {
        self.sessions.get(key).map(|session| session.opening)
    }

    /// Removes a session, unless it was opened again. Returns whether it did.
    pub(super) fn close(&mut self, key: &SessionKey, opening: SessionOpening) -> bool {
        self.opening(key) == Some(opening) && self.sessions.remove(key).is_some()
    }

    /// Removes the sessions of a connection, and returns their groups and holders.
    pub(super) fn close_all_of(&mut self, connection: u64) -> Vec<(Arc<str>, LockHolder)> {
        let closed = self.sessions.extract_if(.., |_, session| session.connection == connection);
        closed.map(|(key, session)| (key.group_id, session.opening.holder)).collect()
    }
}

impl CachedShareSession {
    fn apply(&mut self, key: &SessionKey, update: Update) -> Result<Vec<SessionPartition>, ErrorCode> {
        let new: BTreeSet<_> = update.added.into_iter().filter(|id| !self.partitions.contains(id)).collect();
        let count = self.partitions.len() + new.len();
        let why = "a share session has many more partitions than there are";
        let is_known = || Limit::UnknownPartitions.admits(count <= update.partitions_max, why);
        if !new.is_empty() && (!is_known() || !self.charge.may_become(bytes(key, count))) {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        self.partitions.extend(&new);
        for forgotten in &update.forgotten {
            self.partitions.remove(forgotten);
        }
        self.charge.set(bytes(key, self.partitions.len()));
        Ok(self.partitions.iter().map(|id| SessionPartition { id: *id, is_new: new.contains(id) }).collect())
    }
}
