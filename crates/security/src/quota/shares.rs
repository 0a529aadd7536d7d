//! Divides one rate fairly among the accounts that use it.
//!
//! Each account has a backlog: the part of its spending that is not yet repaid. The rate repays all
//! backlogs at the same speed, as in fair queueing. An account that uses less than an equal share
//! has almost no backlog and never waits, and the others divide the remainder equally.
//!
//! The backlogs are stored as positions on one growing scale, so that the passing of time touches
//! only the accounts whose backlog ends.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::HashMap;

use super::budget::Account;

/// The backlogs of all accounts under one limit.
#[derive(Default)]
pub(super) struct Shares {
    rate: f64,
    /// The time up to which the backlogs are repaid.
    at: Duration,
    /// The amount by which each backlog was reduced since there last was none.
    repaid: f64,
    /// The sum of all backlogs.
    total: f64,
    /// The value of `repaid` at which the backlog of each account ends.
    ends: HashMap<Arc<Account>, f64>,
    /// The entries of `ends`, sorted. The bits of positive numbers have the order of the numbers.
    order: BTreeSet<(u64, Arc<Account>)>,
}

impl Shares {
    /// Returns the number of accounts that have a backlog.
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn contains(&self, account: &Account) -> bool {
        self.ends.contains_key(account)
    }

    /// Repays the backlogs up to `now`.
    pub(super) fn advance(&mut self, now: Duration) {
        let mut left = self.rate * now.saturating_sub(self.at).as_secs_f64();
        self.at = now;
        self.total = (self.total - left).max(0.0);
        while let Some((bits, account)) = self.order.first() {
            let (end, count) = (f64::from_bits(*bits), self.order.len() as f64);
            let needed = (end - self.repaid) * count;
            if needed > left {
                self.repaid += left / count;
                return;
            }
            (left, self.repaid) = (left - needed, end);
            self.ends.remove(account);
            self.order.pop_first();
        }
        (self.repaid, self.total) = (0.0, 0.0);
    }

    /// Adds `amount` to the backlog of `account`, and repays at `rate` from now on.
    pub(super) fn add(&mut self, account: &Arc<Account>, amount: f64, rate: f64, now: Duration) {
        self.advance(now);
        (self.rate, self.total) = (rate, self.total + amount);
        let end = self.ends.entry(account.clone()).or_insert(self.repaid);
        self.order.remove(&(end.to_bits(), account.clone()));
        *end += amount;
        self.order.insert((end.to_bits(), account.clone()));
    }

    /// Returns an upper bound for the amount that all accounts together repay before the backlog of
    /// `account` ends. It assumes that nothing is added.
    pub(super) fn level(&mut self, account: &Account, now: Duration) -> f64 {
        self.advance(now);
        self.ends.get(account).map_or(0.0, |end| ((end - self.repaid) * self.len() as f64).min(self.total))
    }
}
