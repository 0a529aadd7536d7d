//! All rules that the cluster stores. Commands are decided against the state, and only the
//! resulting changes alter it.

use serde::{Deserialize, Serialize};

use crate::acl::{self, Acls};
use crate::capacity::Capacity;
use crate::quota::{self, Quotas};
use crate::refusal::Refusal;
use crate::users::{self, Users};

/// A request to change the rules. It is carried out as a whole or not at all. New variants are only
/// added at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Change ACLs or roles.
    Acl(acl::Command),
    /// Change the credentials of a user.
    User(users::Command),
    /// Change quotas.
    Quota(quota::Command),
}

/// One change of the rules, as the controller's log stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// An ACL or a role has changed.
    Acl(acl::Change),
    /// A credential has changed.
    User(users::Change),
    /// A quota has changed.
    Quota(quota::Change),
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
    /// [`Refusal`].
    pub fn decide(&self, command: Command, capacity: &Capacity) -> Result<Vec<Change>, Refusal> {
        Ok(match command {
            Command::Acl(command) => self.acls.decide(command, capacity)?.into_iter().map(Change::Acl).collect(),
            Command::User(command) => self.users.decide(command, capacity)?.into_iter().map(Change::User).collect(),
            Command::Quota(command) => {
                self.quotas.decide(command, capacity.quota_entities)?.into_iter().map(Change::Quota).collect()
            }
        })
    }

    /// Applies one change.
    pub fn apply(&mut self, change: &Change) {
        match change {
            Change::Acl(change) => self.acls.apply(change),
            Change::User(change) => self.users.apply(change),
            Change::Quota(change) => self.quotas.apply(change),
        }
    }

    /// Returns the changes that turn an empty state into this one.
    pub fn snapshot(&self) -> Vec<Change> {
        let acls = self.acls.snapshot().map(Change::Acl);
        acls.chain(self.users.snapshot().map(Change::User)).chain(self.quotas.snapshot().map(Change::Quota)).collect()
    }
}
