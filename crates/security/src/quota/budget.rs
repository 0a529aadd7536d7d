//! Budgets: the rate at which a group of clients may use one resource of a broker.

use std::sync::Arc;

use super::entity::Entity;
use super::stored::Key;

/// The first requests of connections may exceed the burst by one request of the size that Kafka's
/// producers send at most by default.
const FIRST_BYTES_EXTRA: f64 = (1 << 20) as f64;
/// The corresponding excess in seconds of CPU time, enough for thousands of connections.
const FIRST_SECONDS_EXTRA: f64 = 0.25;
/// The corresponding excess in partitions, enough for one large topic.
const FIRST_PARTITIONS_EXTRA: f64 = 1000.0;

/// The quota or the setting from which a budget comes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BudgetSource {
    /// The quota of an entity.
    Quota(Key, Arc<Entity>),
    /// The bytes that all clients together produce.
    BrokerIn,
    /// The bytes that all clients together fetch.
    BrokerOut,
    /// The new connections of the broker, or of the listener with this name.
    Connections(Option<String>),
}

impl BudgetSource {
    /// Returns all results of [`BudgetSource::name`].
    pub fn names() -> impl Iterator<Item = &'static str> {
        let settings = [BudgetSource::BrokerIn, BudgetSource::BrokerOut, BudgetSource::Connections(None)]
            .map(|limit| limit.name());
        Key::ALL.map(Key::name).into_iter().chain(settings)
    }

    /// Returns the name of the quota's key, or of the setting.
    pub fn name(&self) -> &'static str {
        match self {
            BudgetSource::Quota(key, _) => key.name(),
            BudgetSource::BrokerIn => "quota.broker.in.bytes.per.second",
            BudgetSource::BrokerOut => "quota.broker.out.bytes.per.second",
            BudgetSource::Connections(_) => "max.connection.creation.rate",
        }
    }

    /// Describes for operators to whom the limit applies.
    pub fn scope(&self) -> String {
        match self {
            BudgetSource::Quota(_, entity) => entity.to_string(),
            BudgetSource::Connections(Some(listener)) => format!("listener {listener}"),
            BudgetSource::BrokerIn | BudgetSource::BrokerOut | BudgetSource::Connections(None) => "broker".to_owned(),
        }
    }
}

/// Identifies a budget in the ledger.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Account {
    /// The source of the budget.
    pub limit: BudgetSource,
    /// The clients that share the budget. An empty entity means all clients.
    pub holder: Entity,
    /// See [`QuotaBudget::for_first_requests`].
    pub is_for_first_requests: bool,
}

/// An account with its terms. The unit is that of the limit, with seconds for CPU time.
#[derive(Clone, Debug, PartialEq)]
pub struct QuotaBudget {
    /// The account.
    pub account: Arc<Account>,
    /// Units per second, above 0.
    pub rate: f64,
    /// Units that may be spent at once, after a pause, without any wait.
    pub burst: f64,
}

impl QuotaBudget {
    pub(super) fn new(limit: BudgetSource, holder: Entity, rate: f64, burst_seconds: f64) -> QuotaBudget {
        assert!(rate > 0.0, "a debt is repaid eventually");
        let account = Arc::new(Account { limit, holder, is_for_first_requests: false });
        QuotaBudget { account, rate, burst: rate * burst_seconds }
    }

    /// Returns a second budget of the same rate, to which the first request of each connection is
    /// charged. So is a large Produce request after a pause or after a much smaller one.
    ///
    /// A client waits after its request, so it could avoid all waits by using a new connection each
    /// time. New connections therefore wait before their request while this budget is in debt. They
    /// cannot wait for the main budget, because busy connections keep that one in debt forever.
    pub fn for_first_requests(&self) -> QuotaBudget {
        let extra = match self.account.limit {
            BudgetSource::Quota(Key::RequestPercentage, _) => FIRST_SECONDS_EXTRA,
            BudgetSource::Quota(Key::ControllerMutationRate, _) => FIRST_PARTITIONS_EXTRA,
            _ => FIRST_BYTES_EXTRA,
        };
        let account = Arc::new(Account { is_for_first_requests: true, ..Account::clone(&self.account) });
        QuotaBudget { account, rate: self.rate, burst: self.burst + extra }
    }

    /// Returns the rate in the unit in which operators configure it.
    pub fn configured_rate(&self) -> f64 {
        match self.account.limit {
            BudgetSource::Quota(Key::RequestPercentage, _) => self.rate * 100.0,
            _ => self.rate,
        }
    }
}
