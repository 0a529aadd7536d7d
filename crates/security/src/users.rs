//! The users of the cluster, and their credentials.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::refusal::Refusal;

/// The parameters of a SCRAM credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    /// Number of iterations of the hash function.
    pub iterations: u32,
}

/// A request to replace the credentials of one user.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(pub Change);

/// The new credentials of one user. An empty list removes the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change(pub String, pub Vec<Credential>);

/// All credentials of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Users {
    all: BTreeMap<String, Vec<Credential>>,
}

impl Users {
    pub(crate) fn decide(&self, Command(change): Command) -> Result<Vec<Change>, Refusal> {
        Ok(if self.all.get(&change.0) == Some(&change.1) { Vec::new() } else { vec![change] })
    }

    pub(crate) fn apply(&mut self, Change(key, values): &Change) {
        match values.is_empty() {
            true => self.all.remove(key),
            false => self.all.insert(key.clone(), values.clone()),
        };
    }

    pub(crate) fn snapshot(&self) -> impl Iterator<Item = Change> {
        self.all.iter().map(|(key, values)| Change(key.clone(), values.clone()))
    }
}
