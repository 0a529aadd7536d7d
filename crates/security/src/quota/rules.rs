//! Finds the budgets of a client, by Kafka's order of precedence.
//!
//! For each key, the first of these entities that has a quota applies. The components of that
//! entity also decide who shares the budget: a quota for the default user gives each user one
//! budget for all of its client ids.
//!
//! | | user | client id |
//! |---|---|---|
//! | 1, 2, 3 | exact | exact, default, none |
//! | 4, 5, 6 | default | exact, default, none |
//! | 7, 8 | none | exact, default |

use std::net::IpAddr;
use std::time::Duration;

use super::budget::{BudgetSource, QuotaBudget};
use super::entity::{Entity, NAME_BYTES, Name, address_name};
use super::stored::{Key, Quotas};
use crate::capacity::NameLimit;
use crate::principal::Principal;

/// The burst of the limits for the whole broker, in seconds of their rate. These limits protect the
/// machine, so their burst is short.
const BROKER_BURST_SECONDS: f64 = 1.0;

/// The quotas of the cluster, and the settings of one broker that concern them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rules {
    /// The stored quotas.
    pub quotas: Quotas,
    /// The time for which a client may save up its rate.
    pub burst: Duration,
    /// Like `burst`, for [`Key::ControllerMutationRate`].
    pub mutation_burst: Duration,
    /// Bytes per second that all clients together may produce.
    pub broker_in: Option<f64>,
    /// Bytes per second that all clients together may fetch.
    pub broker_out: Option<f64>,
    /// The limit for the names in quotas.
    pub names: NameLimit,
}

/// The budgets to which the requests of one client are charged.
#[derive(Debug, Default, PartialEq)]
pub struct Budgets {
    /// For the bytes of Produce requests: the client's quota and the broker's limit.
    pub produce: Vec<QuotaBudget>,
    /// For the bytes of responses with records: the client's quota and the broker's limit.
    pub fetch: Vec<QuotaBudget>,
    /// For CPU time.
    pub time: Option<QuotaBudget>,
    /// For partitions that are created or deleted.
    pub mutations: Option<QuotaBudget>,
}

impl Rules {
    /// Returns whether no client has a budget.
    pub fn is_empty(&self) -> bool {
        self.quotas.is_empty() && self.broker_in.is_none() && self.broker_out.is_none()
    }

    /// Returns the part of a client's name that affects its budgets. A name that is too long for a
    /// quota is shortened, but stays too long, so that it equals no name in a quota.
    pub fn significant<'a>(&self, name: &'a str) -> &'a str {
        &name[..name.ceil_char_boundary(name.len().min(self.names.at_least(NAME_BYTES) + 1))]
    }

    /// Returns the budgets of a client.
    pub fn budgets(&self, principal: &Principal, client_id: &str) -> Budgets {
        let exact = |name| Some(Name::Exact(self.significant(name).to_owned()));
        let (user, client_id) = (exact(principal.name()), exact(client_id));
        let client = Entity { user: user.clone(), client_id: client_id.clone(), ip: None };
        let mut candidates = Vec::new();
        for user in [&user, &Some(Name::Default), &None] {
            for client_id in [&client_id, &Some(Name::Default), &None] {
                candidates.push(Entity { user: user.clone(), client_id: client_id.clone(), ip: None });
            }
        }
        let quota = |key| self.first_quota(key, &candidates, &client);
        // A user gets one share of the broker, however many client ids it uses.
        let holder = match principal.is_anonymous() {
            true => Entity { client_id, ..Entity::default() },
            false => Entity { user, ..Entity::default() },
        };
        let share =
            |limit, rate: Option<f64>| Some(QuotaBudget::new(limit, holder.clone(), rate?, BROKER_BURST_SECONDS));
        Budgets {
            produce: quota(Key::ProducerByteRate)
                .into_iter()
                .chain(share(BudgetSource::BrokerIn, self.broker_in))
                .collect(),
            fetch: quota(Key::ConsumerByteRate)
                .into_iter()
                .chain(share(BudgetSource::BrokerOut, self.broker_out))
                .collect(),
            time: quota(Key::RequestPercentage),
            mutations: quota(Key::ControllerMutationRate),
        }
    }

    /// Returns the budget for new connections from `address`.
    pub fn address_budget(&self, address: IpAddr) -> Option<QuotaBudget> {
        if self.quotas.is_empty() {
            return None;
        }
        let entity = |name| Entity { ip: Some(name), ..Entity::default() };
        let candidates = [entity(Name::Exact(address_name(address))), entity(Name::Default)];
        self.first_quota(Key::ConnectionCreationRate, &candidates, &candidates[0])
    }

    /// Returns the budget for `rate` new connections per second, of a listener or of the broker. As
    /// in Kafka, a rate of 0 still admits one connection per second.
    pub fn connections_budget(&self, listener: Option<&str>, rate: i32) -> Option<QuotaBudget> {
        let limit = || BudgetSource::Connections(listener.map(str::to_owned));
        (rate < i32::MAX)
            .then(|| QuotaBudget::new(limit(), Entity::default(), rate.max(1).into(), self.burst.as_secs_f64()))
    }

    /// Returns whether `limit` exists. The rules do not know the settings for new connections, so
    /// these always count as existing.
    pub fn has(&self, limit: &BudgetSource) -> bool {
        match limit {
            BudgetSource::Quota(key, entity) => {
                self.quotas.of(entity).is_some_and(|(_, values)| values.contains_key(key))
            }
            BudgetSource::BrokerIn => self.broker_in.is_some(),
            BudgetSource::BrokerOut => self.broker_out.is_some(),
            BudgetSource::Connections(_) => true,
        }
    }

    /// Returns the budget of `client` under the first of `candidates` that has a quota for `key`.
    fn first_quota(&self, key: Key, candidates: &[Entity], client: &Entity) -> Option<QuotaBudget> {
        let mut stored = candidates.iter().filter_map(|candidate| self.quotas.of(candidate));
        let (entity, rate) = stored.find_map(|(entity, values)| Some((entity, values.get(&key)?.get())))?;
        let holder = Entity {
            user: entity.user.as_ref().and(client.user.as_ref()).cloned(),
            client_id: entity.client_id.as_ref().and(client.client_id.as_ref()).cloned(),
            ip: client.ip.clone(),
        };
        let (rate, burst) = match key {
            Key::RequestPercentage => ((rate / 100.0).max(f64::MIN_POSITIVE), self.burst),
            Key::ControllerMutationRate => (rate, self.mutation_burst),
            _ => (rate, self.burst),
        };
        Some(QuotaBudget::new(BudgetSource::Quota(key, entity.clone()), holder, rate, burst.as_secs_f64()))
    }
}
