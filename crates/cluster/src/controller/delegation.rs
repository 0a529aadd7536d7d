//! Decisions about delegation tokens that depend on other parts of the cluster's state.

use std::collections::BTreeSet;

use ailurus_model::FormatLevel;
use ailurus_security::SecurityChange;
use ailurus_security::delegation::{DelegationChange, DelegationCommand, DelegationRefusal, DelegationTokenId};
use ailurus_security::users::UserChange;
use ailurus_settings::BrokerConfig;

use crate::metadata::change::Change;
use crate::metadata::state::ClusterState;

/// Checks that the cluster can store tokens.
///
/// # Errors
/// [`DelegationRefusal::Level`].
pub fn check_level(state: &ClusterState) -> Result<(), DelegationRefusal> {
    state.format_level().allows(FormatLevel::THIRD, "a delegation token").map_err(DelegationRefusal::Level)
}

/// Returns the changes that carry out `command`.
pub(super) fn decide(
    state: &ClusterState,
    command: DelegationCommand,
    now_ms: i64,
    config: &BrokerConfig,
) -> Result<Vec<Change>, DelegationRefusal> {
    check_level(state)?;
    let changes = state.delegation_tokens().decide(command, now_ms, config.max_delegation_tokens as usize)?;
    Ok(changes.into_iter().map(Change::Delegation).collect())
}

/// Returns the removal of the tokens whose owners or requesters `changes` delete. Such a user would
/// otherwise keep its access, because no administrator can expire the token of another user.
pub(super) fn revoke_for_deleted_users(state: &ClusterState, changes: &[Change]) -> Vec<Change> {
    let deleted: BTreeSet<&String> = changes.iter().filter_map(deleted_user).collect();
    if deleted.is_empty() {
        return Vec::new();
    }
    let tokens = state.delegation_tokens();
    let removed = tokens.remove_if(|it| deleted.contains(&it.parties.owner) || deleted.contains(&it.parties.requester));
    removed.into_iter().map(Change::Delegation).collect()
}

/// The tokens that a delta removes for another reason than a request to expire them.
#[derive(Debug, Default)]
pub struct EndedTokens {
    /// The tokens whose time has passed.
    pub expired: Vec<DelegationTokenId>,
    /// The tokens whose owners or requesters are deleted.
    pub revoked: Vec<DelegationTokenId>,
}

impl EndedTokens {
    /// Returns the tokens that `changes` remove from `state`.
    pub(crate) fn of(state: &ClusterState, changes: &[Change], now_ms: i64) -> Self {
        let removed = changes.iter().filter_map(|change| match change {
            Change::Delegation(DelegationChange::Removed(id)) => Some(*id),
            _ => None,
        });
        if changes.iter().any(|change| deleted_user(change).is_some()) {
            return EndedTokens { revoked: removed.collect(), expired: Vec::new() };
        }
        // A request to expire a token causes one change, and has its own record.
        let is_expired = |id: &DelegationTokenId| {
            changes.len() > 1 || state.delegation_tokens().get(*id).is_some_and(|token| token.is_expired(now_ms))
        };
        EndedTokens { expired: removed.filter(is_expired).collect(), revoked: Vec::new() }
    }
}

fn deleted_user(change: &Change) -> Option<&String> {
    match change {
        Change::Security(SecurityChange::User(UserChange::Credentials(user, left))) if left.is_empty() => Some(user),
        _ => None,
    }
}
