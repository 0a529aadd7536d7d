//! The ledger: the spending from each budget, and the waits of its clients.
//!
//! Each shard has a ledger for the whole broker. It enters its own charges at once, and collects
//! them in a report that all other ledgers merge. So the ledgers differ only by the reports that
//! are on their way. An amount that is overspent in that time becomes a debt, and is repaid by
//! waiting.
//!
//! Times are durations since any fixed moment, which is the same for all ledgers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::HashMap;

use super::bucket::Bucket;
use super::budget::{Account, BudgetSource, QuotaBudget};
use super::entity::{Entity, Name};
use super::shares::Shares;

/// With this many accounts, further client ids and addresses share one account for each quota and
/// user. With twice as many, further users share as well. An account exists only while it has
/// something to repay, so ordinary clients stay far below this number.
pub const ACCOUNTS_MAX: usize = 8192;

/// The longest wait, which is the largest `throttle_time_ms`.
const WAIT_MAX: Duration = Duration::from_millis(i32::MAX as u64);

/// An account counts as throttled until it has not waited for this time.
const THROTTLING_KEPT: Duration = Duration::from_secs(30);

/// A series of waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Throttling {
    /// The start of the first wait.
    pub since: Duration,
    /// The latest end of a wait.
    pub until: Duration,
    /// The number of waits.
    pub count: u64,
    /// The sum of their lengths.
    pub time: Duration,
}

impl Throttling {
    fn join(self, earlier: Option<Throttling>) -> Throttling {
        earlier.map_or(self, |earlier| Throttling {
            since: self.since.min(earlier.since),
            until: self.until.max(earlier.until),
            count: self.count + earlier.count,
            time: self.time.saturating_add(earlier.time),
        })
    }
}

/// One entry of a report: the use of one budget on one shard since its previous report.
#[derive(Clone, Debug)]
pub struct Usage {
    budget: QuotaBudget,
    amount: f64,
    throttling: Option<Throttling>,
}

/// The state of all budgets of a broker, as one shard knows it.
#[derive(Default)]
pub struct Ledger {
    buckets: HashMap<Arc<Account>, Bucket>,
    broker_in: Shares,
    broker_out: Shares,
    throttled: HashMap<Arc<Account>, (QuotaBudget, Throttling)>,
    /// All waits since the start, by the name of the limit.
    totals: BTreeMap<&'static str, Throttling>,
    unreported: HashMap<Arc<Account>, Usage>,
}

impl Ledger {
    /// Returns the time until `budget` is out of debt, which is zero within its burst.
    pub fn debt(&mut self, budget: &QuotaBudget, now: Duration) -> Duration {
        let account = self.account_for(budget);
        let level = match self.shares(&account) {
            Some(shares) => shares.level(&account, now),
            None => self.buckets.get(&account).map_or(0.0, |bucket| bucket.level(now)),
        };
        let seconds = (level - budget.burst).max(0.0) / budget.rate;
        Duration::try_from_secs_f64(seconds).map_or(WAIT_MAX, |wait| wait.min(WAIT_MAX))
    }

    /// Like [`Ledger::debt`], but the wait ends at most `step` after the budget's latest wait. Its
    /// clients together can therefore make one request per `step`, however small the budget is.
    pub fn paced_debt(&mut self, budget: &QuotaBudget, step: Duration, now: Duration) -> Duration {
        let others = self.throttled.get(&self.account_for(budget));
        let others = others.map_or(Duration::ZERO, |(_, throttling)| throttling.until.saturating_sub(now));
        self.debt(budget, now).min(others + step)
    }

    /// Returns the part of the burst that one request should spend at most.
    pub fn portion(&mut self, budget: &QuotaBudget) -> f64 {
        budget.burst / self.shares(&budget.account).map_or(1, |shares| shares.len().max(1)) as f64
    }

    /// Records that `amount` was spent.
    pub fn charge(&mut self, budget: &QuotaBudget, amount: f64, now: Duration) {
        let account = self.enter(budget, amount, None, now);
        self.unreported(account, budget).amount += amount;
    }

    /// Records that a client must wait because of `budget`.
    pub fn note_wait(&mut self, budget: &QuotaBudget, wait: Duration, now: Duration) {
        let throttling = Throttling { since: now, until: now + wait, count: 1, time: wait };
        let account = self.enter(budget, 0.0, Some(throttling), now);
        let usage = self.unreported(account, budget);
        usage.throttling = Some(throttling.join(usage.throttling));
    }

    /// Returns whether the other ledgers have something to learn.
    pub fn has_report(&self) -> bool {
        !self.unreported.is_empty()
    }

    /// Returns the charges and waits since the previous report.
    pub fn take_report(&mut self) -> Vec<Usage> {
        std::mem::take(&mut self.unreported).into_values().collect()
    }

    /// Enters the report of another ledger.
    pub fn merge(&mut self, report: &[Usage], now: Duration) {
        for usage in report {
            self.enter(&usage.budget, usage.amount, usage.throttling, now);
        }
    }

    /// Forgets the accounts that have nothing to repay, and the waits that ended long ago.
    pub fn sweep(&mut self, now: Duration) {
        self.buckets.retain(|_, bucket| bucket.level(now) > 0.0);
        self.broker_in.advance(now);
        self.broker_out.advance(now);
        self.throttled.retain(|_, (_, throttling)| now < throttling.until + THROTTLING_KEPT);
    }

    /// Forgets the debts and waits under all limits for which `exists` returns false. The debt
    /// under a tiny quota could otherwise occupy its account for years.
    pub fn retain(&mut self, exists: impl Fn(&BudgetSource) -> bool) {
        self.buckets.retain(|account, _| exists(&account.limit));
        self.throttled.retain(|account, _| exists(&account.limit));
        self.unreported.retain(|account, _| exists(&account.limit));
        for (limit, shares) in
            [(BudgetSource::BrokerIn, &mut self.broker_in), (BudgetSource::BrokerOut, &mut self.broker_out)]
        {
            if !exists(&limit) {
                *shares = Shares::default();
            }
        }
    }

    /// Returns whether the ledger has nothing to report, and [`Ledger::sweep`] nothing to forget.
    pub fn is_empty(&self) -> bool {
        self.accounts() == 0 && self.throttled.is_empty() && !self.has_report()
    }

    /// Returns the number of accounts that have something to repay.
    pub fn accounts(&self) -> usize {
        self.buckets.len() + self.broker_in.len() + self.broker_out.len()
    }

    /// Returns the budgets whose clients wait or have waited recently.
    pub fn throttled(&self) -> impl Iterator<Item = &(QuotaBudget, Throttling)> {
        self.throttled.values()
    }

    /// Returns all waits because of the limits with this name.
    pub fn total(&self, name: &str) -> Option<Throttling> {
        self.totals.get(name).copied()
    }

    /// Enters an amount and waits. Returns the account that got them.
    fn enter(&mut self, budget: &QuotaBudget, amount: f64, waits: Option<Throttling>, now: Duration) -> Arc<Account> {
        let account = self.account_for(budget);
        match self.shares(&account) {
            Some(shares) => shares.add(&account, amount, budget.rate, now),
            None => self.buckets.entry(account.clone()).or_default().add(amount, budget.rate, now),
        }
        if let Some(waits) = waits {
            let name = account.limit.name();
            self.totals.insert(name, waits.join(self.total(name)));
            let earlier = self.throttled.get(&account).map(|(_, earlier)| *earlier);
            if earlier.is_some() || self.throttled.len() < ACCOUNTS_MAX {
                let budget = QuotaBudget { account: account.clone(), ..*budget };
                self.throttled.insert(account.clone(), (budget, waits.join(earlier)));
            }
        }
        account
    }

    fn unreported(&mut self, account: Arc<Account>, budget: &QuotaBudget) -> &mut Usage {
        let blank = |account: &Arc<Account>| {
            let budget = QuotaBudget { account: account.clone(), ..*budget };
            Usage { budget, amount: 0.0, throttling: None }
        };
        self.unreported.entry(account).or_insert_with_key(blank)
    }

    fn shares(&mut self, account: &Account) -> Option<&mut Shares> {
        match account.limit {
            BudgetSource::BrokerIn if !account.is_for_first_requests => Some(&mut self.broker_in),
            BudgetSource::BrokerOut if !account.is_for_first_requests => Some(&mut self.broker_out),
            _ => None,
        }
    }

    /// Returns the account of `budget`, or a shared one if there is no space for it.
    fn account_for(&self, QuotaBudget { account, .. }: &QuotaBudget) -> Arc<Account> {
        let exists = || {
            self.buckets.contains_key(account) || self.broker_in.contains(account) || self.broker_out.contains(account)
        };
        if self.accounts() < ACCOUNTS_MAX || exists() {
            return account.clone();
        }
        let others = |name: &Option<Name>| name.as_ref().map(|_| Name::Default);
        let Entity { user, client_id, ip } = &account.holder;
        let user = if self.accounts() < 2 * ACCOUNTS_MAX { user.clone() } else { others(user) };
        let holder = Entity { user, client_id: others(client_id), ip: others(ip) };
        Arc::new(Account { limit: account.limit.clone(), holder, ..**account })
    }
}
