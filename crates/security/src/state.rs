//! All rules that the cluster stores. Commands are decided against the state, and only the
//! resulting changes alter it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::acl::{self, Acls};
use crate::capacity::Capacity;
use crate::quota::{self, Quotas};
use crate::refusal::SecurityRefusal;
use crate::users::{self, Users};

/// A request to change the rules. It is carried out as a whole or not at all. New variants are only
/// added at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SecurityCommand {
    /// Change ACLs or roles.
    Acl(acl::AclAlteration),
    /// Change the credentials of a user.
    User(users::UserAlteration),
    /// Change quotas.
    Quota(quota::QuotaAlteration),
}

/// One change of the rules, as the controller's log stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecurityChange {
    /// An ACL or a role has changed.
    Acl(acl::AclChange),
    /// A credential has changed.
    User(users::UserChange),
    /// A quota has changed.
    Quota(quota::QuotaChange),
}

/// The ACLs, roles, users and quotas of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecurityState {
    acls: Acls,
    users: Users,
    quotas: Quotas,
}

impl SecurityState {
    /// Returns the ACLs and roles.
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// Returns the users and their credentials.
    pub fn users(&self) -> &Users {
        &self.users
    }

    /// Returns the quotas.
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// Returns the changes that carry out `command` within `capacity`.
    ///
    /// # Errors
    /// [`SecurityRefusal`].
    pub fn decide(
        &self,
        command: SecurityCommand,
        capacity: &Capacity,
    ) -> Result<Vec<SecurityChange>, SecurityRefusal> {
        Ok(match command {
            SecurityCommand::Acl(command) => {
                self.acls.decide(command, capacity)?.into_iter().map(SecurityChange::Acl).collect()
            }
            SecurityCommand::User(command) => {
                self.users.decide(command, capacity)?.into_iter().map(SecurityChange::User).collect()
            }
            SecurityCommand::Quota(command) => {
                self.quotas.decide(command, capacity.quota_entities)?.into_iter().map(SecurityChange::Quota).collect()
            }
        })
    }

    /// Returns the commands that add the [`SecurityState::snapshot`] of another cluster to this
    /// state. Users and entities of quotas that exist here are left as they are.
    pub fn commands_to_add(&self, snapshot: Vec<SecurityChange>) -> Vec<SecurityCommand> {
        let mut key = None;
        let quotas: BTreeSet<_> = self.quotas.iter().map(|(entity, _)| entity).collect();
        let command = |change| match change {
            SecurityChange::Acl(acl::AclChange::Added(acl)) => {
                Some(SecurityCommand::Acl(acl::AclAlteration::Create(acl)))
            }
            SecurityChange::Acl(acl::AclChange::Joined(it)) => Some(SecurityCommand::Acl(acl::AclAlteration::Join(it))),
            SecurityChange::Acl(acl::AclChange::Removed(_) | acl::AclChange::Left(_)) => None,
            SecurityChange::User(users::UserChange::DecoyKey(decoy_key)) => {
                key = Some(decoy_key);
                None
            }
            SecurityChange::User(users::UserChange::Credentials(user, set)) => {
                let decoy_key = key.filter(|_| self.users.credentials(&user).is_empty())?;
                let alteration =
                    users::UserAlteration { user, set, remove: Vec::new(), only_as_first: false, decoy_key };
                Some(SecurityCommand::User(alteration))
            }
            SecurityChange::Quota(change) if quotas.contains(&change.entity) => None,
            SecurityChange::Quota(change) => Some(SecurityCommand::Quota(quota::QuotaAlteration::setting(change))),
        };
        snapshot.into_iter().filter_map(command).collect()
    }

    /// Applies one change.
    pub fn apply(&mut self, change: &SecurityChange) {
        match change {
            SecurityChange::Acl(change) => self.acls.apply(change),
            SecurityChange::User(change) => self.users.apply(change),
            SecurityChange::Quota(change) => self.quotas.apply(change),
        }
    }

    /// Returns the changes that turn an empty state into this one.
    pub fn snapshot(&self) -> Vec<SecurityChange> {
        let acls = self.acls.snapshot().map(SecurityChange::Acl);
        acls.chain(self.users.snapshot().map(SecurityChange::User))
            .chain(self.quotas.snapshot().map(SecurityChange::Quota))
            .collect()
    }
}
