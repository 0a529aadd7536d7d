//! The metrics of quotas. Clients are no labels, because they choose their own names.

use std::rc::Rc;

use ailurus_admin::{Family, Gather};
use ailurus_kafka::KafkaShard;
use ailurus_rt::{Outside, Sharded};
use ailurus_security::quota::{BudgetSource, Ledger};

use crate::admin::gather::ask_first;

/// Returns the families of quotas. The ledger of each shard covers the whole broker.
pub(crate) fn gather_all(outside: Outside, kafka: Sharded<KafkaShard>) -> Gather<Vec<Family>> {
    ask_first(outside, kafka, async |shard: Rc<KafkaShard>| families(&shard.quota_ledger()))
}

pub(crate) fn families(ledger: &Ledger) -> Vec<Family> {
    let mut waits = Family::counter("ailurus_quota_throttles_total", "Times that a quota made a client wait.");
    let mut time =
        Family::counter("ailurus_quota_throttle_seconds_total", "The time for which quotas made clients wait.");
    let mut clients = Family::gauge(
        "ailurus_quota_throttled_clients",
        "Users, client ids and addresses that have waited within the last 30 seconds.",
    );
    for name in BudgetSource::names() {
        let total = ledger.total(name);
        let throttled = ledger.throttled().filter(|(budget, _)| budget.account.limit.name() == name).count();
        waits = waits.count(&[("quota", &name)], total.map_or(0, |total| total.count));
        time = time.amount(&[("quota", &name)], total.map_or(0.0, |total| total.time.as_secs_f64()));
        clients = clients.level(&[("quota", &name)], throttled as f64);
    }
    let accounts = Family::gauge("ailurus_quota_accounts", "Budgets of clients whose spending is not yet repaid.");
    vec![waits, time, clients, accounts.level(&[], ledger.accounts() as f64)]
}
