//! Quotas: limits for the share of a broker that its clients use.
//!
//! The controller stores [`Quotas`]. Together with the settings of a broker they form its
//! [`Rules`], which give each client its [`Budgets`]. A [`Ledger`] records what was spent from each
//! budget, and returns how long the client must wait.
//!
//! Reading order: `entity` (the clients that a quota names), `stored` (the quotas and their
//! changes), `filter` (DescribeClientQuotas), `budget`, `rules`, `ledger` with `bucket` and
//! `shares`.

mod bucket;
mod budget;
mod entity;
mod filter;
mod ledger;
mod rules;
mod shares;
mod stored;
#[cfg(test)]
mod tests;

pub use budget::{Account, BudgetSource, QuotaBudget};
pub use entity::{CLIENT_ID, Entity, IP, Name, USER};
pub use filter::{FilterError, Match, QuotaFilter};
pub use ledger::{ACCOUNTS_MAX, Ledger, Throttling, Usage};
pub use rules::{Budgets, Rules};
pub use stored::{Key, QuotaAlteration, QuotaChange, Quotas, Rate};
