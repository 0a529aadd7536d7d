//! All rules that the cluster stores. Commands are decided against the state, and only the
//! resulting changes alter it.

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
