//! Reaches a share session from the shard of a connection.
//!
//! A client may use several connections for one session, and they may be on different shards. So
//! each session has a *home* shard, which its key determines. In shard-direct mode each shard is a
//! node, and keeps the sessions of that node. Shard 0 counts the sessions of the whole broker.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;

use ailurus_cluster::metadata::features::Feature;
use ailurus_coordinator::share::LockHolder;
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Foreign, Lane, Sharded};
use ailurus_security::acl::Operation;
use ailurus_wire::{ErrorCode, Str};

use super::table::{OPEN, SessionKey, SessionOpening, SessionPartition, Update};
use crate::errors::{self, Explained};
use crate::request::RequestContext;
use crate::shard::KafkaShard;

/// A share session, as one request uses it.
pub(super) struct ShareSessionHandle {
    shards: Sharded<KafkaShard>,
    home: ShardId,
    key: SessionKey,
    opening: SessionOpening,
}

/// Returns the key of the session that a request names, if the client may read its group. The key
/// keeps nothing of the request's frame.
pub(super) fn key_of(
    request: &RequestContext,
    group_id: Option<&Str>,
    member_id: Option<&Str>,
) -> Result<SessionKey, Explained> {
    request.check_enabled(Feature::Share)?;
    let name = |name: Option<&Str>, what: &str| {
        let name = name.filter(|name| (1..=i16::MAX as usize).contains(&name.len()));
        name.map(|name| Arc::from(name.as_str()))
            .ok_or_else(|| (ErrorCode::InvalidRequest, format!("the {what} must have 1 to 32767 bytes")))
    };
    let group_id: Arc<str> = name(group_id, "group id")?;
    request.check_group(Operation::Read, &group_id).map_err(errors::explained)?;
    Ok(SessionKey {
        group_id,
        member_id: name(member_id, "member id")?,
        principal: request.client().principal().clone(),
    })
}

impl ShareSessionHandle {
    /// Applies a request to its session, and returns the session's partitions if there is an
    /// `update`. The epoch 0 opens the session.
    pub(super) async fn enter(
        request: &RequestContext,
        key: SessionKey,
        epoch: i32,
        update: Option<Update>,
    ) -> Result<(ShareSessionHandle, Vec<SessionPartition>), Explained> {
        let shards = request.shard().sharded();
        let home = if request.nodes().is_direct() { rt::this_shard() } else { home_of(&key) };
        let take_place = |first: &Rc<KafkaShard>| first.share_session_places().try_acquire(1).map(Foreign::new);
        let opens = match epoch {
            OPEN => Some((request.client().draw_share_tag(), shards.on(ShardId(0), Lane::Kafka, take_place).await)),
            _ => None,
        };
        let at_home = key.clone();
        let enter = move |home: &Rc<KafkaShard>| {
            let mut table = home.share_sessions();
            if let Some((connection, place)) = opens {
                table.open(&at_home, connection, LockHolder(rt::random_u64()), place)?;
            }
            table.advance(&at_home, epoch, update)
        };
        let entered = shards.on(home, Lane::Kafka, enter).await;
        let (opening, wanted) = entered.map_err(errors::explained)?;
        Ok((ShareSessionHandle { shards, home, key, opening }, wanted))
    }

    pub(super) fn group_id(&self) -> &Arc<str> {
        &self.key.group_id
    }

    pub(super) fn holder(&self) -> LockHolder {
        self.opening.holder
    }

    /// Returns whether the session was neither closed nor opened again since this request began.
    pub(super) async fn is_current(&self) -> bool {
        self.current_opening().await == Some(self.opening)
    }

    /// Releases the records that this request has acquired after another one closed the session.
    /// Returns whether the session has ended.
    pub(super) async fn release_if_ended(&self) -> bool {
        let holder = self.current_opening().await.map(|opening| opening.holder);
        let has_ended = holder != Some(self.holder());
        if has_ended {
            release(self.shards, self.group_id().clone(), self.holder()).await;
        }
        has_ended
    }

    /// Closes the session, and makes its records available to other members.
    pub(super) async fn close(&self) {
        let (key, opening) = (self.key.clone(), self.opening);
        let close = move |home: &Rc<KafkaShard>| home.share_sessions().close(&key, opening);
        if self.shards.on(self.home, Lane::Kafka, close).await {
            release(self.shards, self.group_id().clone(), self.holder()).await;
        }
    }

    async fn current_opening(&self) -> Option<SessionOpening> {
        let key = self.key.clone();
        self.shards.on(self.home, Lane::Kafka, move |home: &Rc<KafkaShard>| home.share_sessions().opening(&key)).await
    }
}

/// Closes the sessions that a connection has opened, after the connection has ended.
pub(crate) async fn close_all_of(shards: Sharded<KafkaShard>, connection: u64) {
    let close = move |home: &Rc<KafkaShard>| home.share_sessions().close_all_of(connection);
    for (group_id, holder) in shards.map(Lane::Kafka, close).await.into_iter().flatten() {
        release(shards, group_id, holder).await;
    }
}

/// Asks all shards, because a session may hold records of partitions that it has forgotten.
async fn release(shards: Sharded<KafkaShard>, group_id: Arc<str>, holder: LockHolder) {
    shards.map(Lane::Kafka, move |owner: &Rc<KafkaShard>| owner.share_partitions().release(&group_id, holder)).await;
}

fn home_of(key: &SessionKey) -> ShardId {
    let mut hasher = DefaultHasher::new();
    (&key.group_id, &key.member_id).hash(&mut hasher);
    ShardId((hasher.finish() % u64::from(rt::shard_count())) as u16)
}
