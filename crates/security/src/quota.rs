//! Quotas: limits for the clients of a broker.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::refusal::Refusal;

/// The clients to which a quota applies: pairs of a type and a name. `None` is the default.
pub type Entity = Vec<(String, Option<String>)>;

/// A request to replace the quotas of one entity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(pub Change);

/// The new quotas of one entity. An empty list removes the entity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change(pub Entity, pub Vec<(String, u64)>);

/// All quotas of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quotas {
    all: BTreeMap<Entity, Vec<(String, u64)>>,
}

impl Quotas {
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
