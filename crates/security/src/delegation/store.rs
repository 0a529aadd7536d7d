//! All delegation tokens of a cluster. Commands are decided against them, and only the resulting
//! changes alter them.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::key::digest;
use super::token::{DelegationToken, DelegationTokenId};

/// A request to change the tokens. New variants are only added at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum DelegationCommand {
    /// Add a token, whose parties are checked.
    Create(Box<DelegationToken>),
    /// Let a valid token expire at another time, but not after its end.
    SetExpiry {
        /// The token.
        id: DelegationTokenId,
        /// The user who asks for it.
        user: String,
        /// The time in milliseconds since 1970.
        expiry_ms: i64,
    },
    /// Remove a token, whether it has expired or not.
    Remove {
        /// The token.
        id: DelegationTokenId,
        /// The user who asks for it.
        user: String,
    },
    /// Remove the tokens that have expired.
    RemoveExpired,
}

/// A change of the tokens, as the controller's log stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DelegationChange {
    /// A token was created, or has a new expiry. The states of all shards share this copy.
    Set(#[serde(with = "shared")] Arc<DelegationToken>),
    /// A token was removed.
    Removed(DelegationTokenId),
}

/// The reason why a command changed nothing. The text is meant for the operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum DelegationRefusal {
    /// The token does not exist.
    #[error("the delegation token does not exist")]
    NotFound,
    /// The user may not change the token.
    #[error("the user is neither the owner nor a renewer of the delegation token")]
    NotRenewer,
    /// The token has expired.
    #[error("the delegation token has expired")]
    Expired,
    /// The limit for all tokens is reached.
    #[error("the cluster has too many delegation tokens; raise max.delegation.tokens")]
    ClusterFull,
    /// The limit for the tokens of one requester is reached.
    #[error("one user may request only half of max.delegation.tokens; raise this setting")]
    RequesterFull,
    /// The format level of the cluster is too low.
    #[error("{0}")]
    Level(String),
}

/// All tokens of the cluster, including those that have expired and are not removed yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DelegationTokens(BTreeMap<DelegationTokenId, Arc<DelegationToken>>);

impl DelegationTokens {
    /// Returns the tokens in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<DelegationToken>> {
        self.0.values()
    }

    /// Returns the token with this id.
    pub fn get(&self, id: DelegationTokenId) -> Option<&Arc<DelegationToken>> {
        self.0.get(&id)
    }

    /// Returns the token with this HMAC. Digests are compared, so the time reveals no HMAC.
    pub fn find(&self, hmac: &[u8]) -> Option<&Arc<DelegationToken>> {
        let wanted = digest(hmac);
        self.iter().find(|token| token.verifiers.digest == wanted)
    }

    /// Returns the changes that carry out `command`. `tokens_max` is `max.delegation.tokens`.
    ///
    /// # Errors
    /// [`DelegationRefusal`].
    pub fn decide(
        &self,
        command: DelegationCommand,
        now_ms: i64,
        tokens_max: usize,
    ) -> Result<Vec<DelegationChange>, DelegationRefusal> {
        match command {
            DelegationCommand::Create(token) => {
                let mut changes = self.make_room(&token, now_ms, tokens_max)?;
                changes.push(DelegationChange::Set(token.into()));
                Ok(changes)
            }
            DelegationCommand::SetExpiry { id, user, expiry_ms } => {
                let token = self.renewable(id, &user)?;
                if token.is_expired(now_ms) {
                    return Err(DelegationRefusal::Expired);
                }
                let changed = DelegationToken { expiry_ms: expiry_ms.min(token.max_timestamp_ms), ..token.clone() };
                Ok(vec![DelegationChange::Set(Arc::new(changed))])
            }
            DelegationCommand::Remove { id, user } => {
                self.renewable(id, &user).map(|_| vec![DelegationChange::Removed(id)])
            }
            DelegationCommand::RemoveExpired => Ok(self.remove_if(|token| token.is_expired(now_ms))),
        }
    }

    /// Returns the changes that remove the tokens that `is_removed` selects.
    pub fn remove_if(&self, is_removed: impl Fn(&DelegationToken) -> bool) -> Vec<DelegationChange> {
        self.iter().filter(|token| is_removed(token)).map(|token| DelegationChange::Removed(token.id)).collect()
    }

    /// Applies one change.
    pub fn apply(&mut self, change: &DelegationChange) {
        match change {
            DelegationChange::Set(token) => self.0.insert(token.id, token.clone()),
            DelegationChange::Removed(id) => self.0.remove(id),
        };
    }

    /// Returns the changes that turn an empty set into this one.
    pub fn snapshot(&self) -> Vec<DelegationChange> {
        self.iter().cloned().map(DelegationChange::Set).collect()
    }

    fn renewable(&self, id: DelegationTokenId, user: &str) -> Result<&DelegationToken, DelegationRefusal> {
        let token = self.get(id).ok_or(DelegationRefusal::NotFound)?;
        if token.parties.may_renew(user) { Ok(token) } else { Err(DelegationRefusal::NotRenewer) }
    }

    /// Checks the limits for a new token. Returns the removal of the expired tokens if it needs
    /// their room. One requester gets half of the room, so that a faulty job cannot take it all.
    fn make_room(
        &self,
        new: &DelegationToken,
        now_ms: i64,
        tokens_max: usize,
    ) -> Result<Vec<DelegationChange>, DelegationRefusal> {
        let (mut own, mut others, mut expired) = (new.parties.weight(), 0, 0);
        for token in self.iter() {
            match token.parties.weight() {
                weight if token.is_expired(now_ms) => expired += weight,
                weight if token.parties.requester == new.parties.requester => own += weight,
                weight => others += weight,
            }
        }
        if own > tokens_max.div_ceil(2) {
            Err(DelegationRefusal::RequesterFull)
        } else if own + others > tokens_max {
            Err(DelegationRefusal::ClusterFull)
        } else if own + others + expired > tokens_max {
            Ok(self.remove_if(|token| token.is_expired(now_ms)))
        } else {
            Ok(Vec::new())
        }
    }
}

/// Encodes a shared token like the token itself.
mod shared {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{Arc, DelegationToken};

    pub(super) fn serialize<S: Serializer>(token: &DelegationToken, to: S) -> Result<S::Ok, S::Error> {
        token.serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<DelegationToken>, D::Error> {
        DelegationToken::deserialize(from).map(Arc::new)
    }
}
