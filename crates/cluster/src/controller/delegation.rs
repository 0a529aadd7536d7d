//! Decisions about delegation tokens that depend on other parts of the cluster's state.

use std::collections::BTreeSet;

use ailurus_model::FormatLevel;
use ailurus_security::SecurityChange;
use ailurus_security::delegation::{DelegationCommand, DelegationRefusal};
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

fn deleted_user(change: &Change) -> Option<&String> {
    match change {
        Change::Security(SecurityChange::User(UserChange::Credentials(user, left))) if left.is_empty() => Some(user),
        _ => None,
    }
}
