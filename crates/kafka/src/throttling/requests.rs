//! Charges requests to the budgets of their clients, and decides how long the clients wait.
//!
//! - A Produce request is charged when it arrives, and is carried out even if it causes a debt.
//!   After its wait, the connection has a *turn*: for a second, a frame of up to twice the size is
//!   read whatever the debt is then. Other large frames count as first requests (see
//!   [`QuotaBudget::for_first_requests`]).
//! - A fetch is charged with its response. While its budget is in debt, it gets an empty response
//!   with the throttle time. After that time it gets records, even if others have caused a new
//!   debt.
//! - A request waits for the CPU time of the earlier ones, because its own is not known yet.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::quota::{Budgets, QuotaBudget};
use ailurus_wire::{ApiKey, LENGTH_BYTES, Response};

use super::accounts::{Accounts, Payer, ledger_time};
use super::throttle::{RequestKindsSeen, Throttled};
use crate::request::{Answer, RequestContext};

/// The CPU time that each request is charged for its socket and its task, which are not measured.
const REQUEST_OVERHEAD: Duration = Duration::from_micros(10);

impl RequestContext {
    /// Charges a request that has just arrived. Returns the payer of its CPU time.
    pub(crate) fn charge_arrival(&self, api: ApiKey) -> Option<Arc<Payer>> {
        let budgets = self.budgets();
        let throttle = self.client().throttle();
        let is_out_of_turn = throttle.release(self.accounts(), self.frame_bytes());
        if api == ApiKey::Produce {
            let bytes = (LENGTH_BYTES + self.frame_bytes()) as f64;
            let firsts = if is_out_of_turn {
                self.history().has_produced.set(true);
                budgets.produce.iter().map(QuotaBudget::for_first_requests).collect()
            } else {
                self.first_budgets(&budgets.produce, &self.history().has_produced)
            };
            budgets.produce.iter().chain(&firsts).for_each(|budget| self.accounts().charge(budget, bytes));
            let wait = self.accounts().wait_for(&budgets.produce);
            self.throttle_for(wait);
            throttle.grant_turn(self.frame_bytes(), wait);
        }
        let mut payers = self.first_budgets(budgets.time.as_slice(), &self.history().has_asked);
        let time = budgets.time.as_ref()?;
        // As in Kafka, `throttle_time_ms` is at most one window.
        let window = Duration::from_secs(self.shard().settings().quota_window_size_seconds as u64);
        let wait = self.accounts().ledger().paced_debt(time, window, ledger_time());
        self.throttle_for(self.accounts().note_wait(time, wait).min(window));
        self.client().throttle().mute_for(wait);
        payers.push(time.clone());
        payers.iter().for_each(|budget| self.accounts().charge(budget, REQUEST_OVERHEAD.as_secs_f64()));
        Some(Arc::new(Payer { accounts: self.shard().all_accounts(), budgets: payers }))
    }

    /// Returns how many bytes of records a fetch should read at most. Returns `None` if the fetch
    /// is throttled and must return no records. Call this when all earlier responses have been
    /// sent.
    pub(crate) fn fetch_allowance(&self) -> Option<usize> {
        if !self.accounts().is_active() {
            return Some(usize::MAX);
        }
        let (budgets, turn) = (self.budgets(), &self.history().fetch_turn);
        let has_waited = turn.take().is_some_and(|turn| self.received() >= turn);
        let wait = if has_waited { Duration::ZERO } else { self.accounts().wait_for(&budgets.fetch) };
        if !wait.is_zero() {
            turn.set(Some(rt::now() + wait));
            self.throttle_for(wait);
            return None;
        }
        let portions = budgets.fetch.iter().map(|budget| self.accounts().ledger().portion(budget) as usize);
        Some(portions.min().unwrap_or(usize::MAX).max(1))
    }

    /// Returns whether the client has a `controller_mutation_rate`.
    pub(crate) fn has_mutation_quota(&self) -> bool {
        self.accounts().is_active() && self.budgets().mutations.is_some()
    }

    /// Charges the partitions that each topic of a request creates or deletes (KIP-599). Returns
    /// for each topic whether it may be changed.
    ///
    /// Versions that know THROTTLING_QUOTA_EXCEEDED are refused while the budget is in debt. Older
    /// ones are carried out and wait afterwards, unless the client reconnects to avoid that.
    pub(crate) fn admit_mutations(&self, partitions: &[usize]) -> Vec<bool> {
        let (budgets, accounts) = (self.budgets(), self.accounts());
        let quota = budgets.mutations.as_slice();
        let is_strict = self.header().api().is_some_and(|api| refuses_mutations(api, self.version()));
        let firsts = if is_strict { Vec::new() } else { self.first_budgets(quota, &self.history().has_mutated) };
        let is_evading = firsts.iter().any(|first| !accounts.debt(first).is_zero());
        let admit = |count: &usize| {
            let is_in_debt = || quota.iter().any(|budget| !accounts.debt(budget).is_zero());
            let is_refused = *count > 0 && (is_evading || (is_strict && is_in_debt()));
            if !is_refused {
                quota.iter().chain(&firsts).for_each(|budget| accounts.charge(budget, *count as f64));
            }
            !is_refused
        };
        let admitted: Vec<bool> = partitions.iter().map(admit).collect();
        if !is_strict || admitted.contains(&false) {
            self.throttle_for(accounts.wait_for(quota));
        }
        admitted
    }

    /// Enters the throttle time in `response`.
    pub fn tell_throttle(&self, response: &mut impl Response) {
        if !self.throttled().get().told.is_zero() {
            response.set_throttle_time_ms(self.throttle_time_ms());
        }
    }

    pub(crate) fn throttle_time_ms(&self) -> i32 {
        i32::try_from(self.throttled().get().told.as_millis()).unwrap_or(i32::MAX)
    }

    /// Charges the response and ends the request. Returns when the response may be sent.
    pub(crate) async fn settle(self, api: ApiKey, answer: &Answer) {
        let Answer::Send(..) = answer else { return };
        if matches!(api, ApiKey::Fetch | ApiKey::ShareFetch) {
            self.budgets().fetch.iter().for_each(|budget| self.accounts().charge(budget, answer.len() as f64));
        }
        let Throttled { told, is_evading } = self.throttled().get();
        if told.is_zero() {
            return;
        }
        // A response that holds memory for records is never delayed.
        let holds_memory = matches!(answer, Answer::Send(_, held) if !held.is_empty());
        if holds_memory || (!is_evading && client_waits(api, self.version())) {
            return self.client().throttle().mute_for(told);
        }
        let (shard, client) = self.into_connection();
        let principal = client.principal().clone();
        client.throttle().until_unmuted(shard.accounts(), &principal, told).await;
    }

    fn accounts(&self) -> &Accounts {
        self.shard().accounts()
    }

    fn history(&self) -> &RequestKindsSeen {
        &self.client().throttle().history
    }

    fn budgets(&self) -> Arc<Budgets> {
        self.client().throttle().budgets(self.accounts(), &self.client().principal(), self.client_id())
    }

    /// Returns the additional budgets to charge if this is the connection's first request of its
    /// kind, and sets `is_done`. If one of them is in debt, marks the request as evading.
    fn first_budgets(&self, budgets: &[QuotaBudget], is_done: &Cell<bool>) -> Vec<QuotaBudget> {
        if is_done.replace(true) {
            return Vec::new();
        }
        let firsts: Vec<_> = budgets.iter().map(QuotaBudget::for_first_requests).collect();
        if firsts.iter().any(|first| !self.accounts().debt(first).is_zero()) {
            self.throttled().update(|throttled| Throttled { is_evading: true, ..throttled });
        }
        firsts
    }

    /// Mutes the connection for `wait`, rounded up to the unit of `throttle_time_ms`.
    fn throttle_for(&self, wait: Duration) {
        let wait = Duration::from_millis(wait.as_nanos().div_ceil(1_000_000) as u64);
        self.throttled().update(|throttled| Throttled { told: throttled.told.max(wait), ..throttled });
        self.client().throttle().mute_for(wait);
    }
}

/// Returns whether this version can report THROTTLING_QUOTA_EXCEEDED for a topic.
fn refuses_mutations(api: ApiKey, version: i16) -> bool {
    matches!(
        (api, version),
        (ApiKey::CreateTopics, 6..) | (ApiKey::DeleteTopics, 5..) | (ApiKey::CreatePartitions, 3..)
    )
}

/// Returns whether a client that sends this version waits for the throttle time by itself
/// (KIP-219). Older clients expect that the response has been delayed already.
fn client_waits(api: ApiKey, version: i16) -> bool {
    use ApiKey::*;
    let first = match api {
        Fetch => 8,
        Produce | Metadata => 6,
        OffsetCommit | OffsetFetch => 4,
        ListOffsets | JoinGroup | CreateTopics => 3,
        FindCoordinator | Heartbeat | LeaveGroup | SyncGroup | DescribeGroups | ListGroups => 2,
        ApiVersions | DeleteTopics | DescribeConfigs => 2,
        DeleteRecords | InitProducerId | AddPartitionsToTxn | AddOffsetsToTxn | EndTxn | TxnOffsetCommit => 1,
        AlterConfigs | CreatePartitions | DeleteGroups => 1,
        _ => 0,
    };
    version >= first
}
