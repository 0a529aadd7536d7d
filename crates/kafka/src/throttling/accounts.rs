//! The rules and the ledger of one shard, and the tasks that keep them up to date.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_cluster::ClusterShard;
use ailurus_model::{Revision, ShardId};
use ailurus_rt::{self as rt, Lane, Sharded};
use ailurus_security::quota::{Ledger, QuotaBudget, Rules, Usage};

/// The pause after a report to the other shards. The charges of that time form the next report.
const REPORT_PAUSE: Duration = Duration::from_millis(25);

/// The interval at which accounts without debt are forgotten.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The budgets that pay for the CPU time of a request.
pub(crate) struct Payer {
    pub(super) accounts: Sharded<Accounts>,
    pub(super) budgets: Vec<QuotaBudget>,
}

/// The state of quotas on one shard.
#[derive(Default)]
pub struct Accounts {
    is_active: Cell<bool>,
    rules: RefCell<Rules>,
    /// The revision of the cluster's state at which `rules` last changed.
    revision: Cell<Revision>,
    rules_changed: Notify,
    ledger: RefCell<Ledger>,
    ledger_changed: Notify,
    /// The payer of the code that runs right now.
    payer: RefCell<Option<Arc<Payer>>>,
    /// Number of new connections that wait because of a rate.
    pub(super) arrivals_waiting: Cell<usize>,
    tasks: RefCell<Vec<rt::Task<()>>>,
}

/// Returns the time for the ledger.
pub fn ledger_time() -> Duration {
    rt::now() - rt::Instant::ZERO
}

impl Accounts {
    /// Starts to follow the rules of `cluster`, and to report to the other shards of `all`.
    pub(crate) fn start(self: &Rc<Self>, cluster: Rc<ClusterShard>, all: Sharded<Accounts>) {
        self.read_rules(&cluster);
        let follow = rt::spawn(rt::TaskClass::Cluster, self.clone().follow(cluster));
        self.tasks.replace(vec![follow, rt::spawn(rt::TaskClass::Cluster, self.clone().report(all))]);
    }

    /// Ends the tasks. The shard makes no further call to other shards.
    pub(crate) fn stop(&self) {
        self.tasks.take();
    }

    /// Returns whether any client may have a budget.
    pub(crate) fn is_active(&self) -> bool {
        self.is_active.get()
    }

    pub(super) fn rules(&self) -> Ref<'_, Rules> {
        self.rules.borrow()
    }

    /// Returns a number that is equal only for equal rules, also between shards.
    pub(super) fn revision(&self) -> Revision {
        self.revision.get()
    }

    /// Sleeps for `time`, or until the rules change.
    pub(super) async fn sleep(&self, time: Duration) {
        let _either_is_fine = rt::timeout(time, self.rules_changed.notified()).await;
    }

    /// Borrows the ledger. The borrow must not be held across an await.
    pub fn ledger(&self) -> RefMut<'_, Ledger> {
        self.ledger.borrow_mut()
    }

    /// Returns the time until `budget` is out of debt.
    pub(super) fn debt(&self, budget: &QuotaBudget) -> Duration {
        self.ledger().debt(budget, ledger_time())
    }

    pub(super) fn charge(&self, budget: &QuotaBudget, amount: f64) {
        self.wake_reporter();
        self.ledger().charge(budget, amount, ledger_time());
    }

    /// Records that a client waits because of `budget`, unless `wait` is zero. Returns `wait`.
    pub(super) fn note_wait(&self, budget: &QuotaBudget, wait: Duration) -> Duration {
        if !wait.is_zero() {
            self.wake_reporter();
            self.ledger().note_wait(budget, wait, ledger_time());
        }
        wait
    }

    /// Returns the longest debt of `budgets`, and records it as a wait.
    pub(super) fn wait_for(&self, budgets: &[QuotaBudget]) -> Duration {
        let longest = budgets.iter().map(|budget| (budget, self.debt(budget))).max_by_key(|(_, debt)| *debt);
        longest.map_or(Duration::ZERO, |(budget, debt)| self.note_wait(budget, debt))
    }

    /// Returns the payer of the running request, for its work on other shards.
    pub(crate) fn payer(&self) -> Option<Arc<Payer>> {
        self.payer.borrow().clone()
    }

    pub(super) fn set_payer(&self, payer: Option<Arc<Payer>>) {
        self.payer.replace(payer);
    }

    /// Must be called before each charge or wait. The reporter sleeps only without a report.
    fn wake_reporter(&self) {
        if !self.ledger().has_report() {
            self.ledger_changed.notify_all();
        }
    }

    async fn follow(self: Rc<Self>, cluster: Rc<ClusterShard>) {
        loop {
            self.read_rules(&cluster);
            cluster.changed().notified().await;
        }
    }

    fn read_rules(&self, cluster: &ClusterShard) {
        let settings = cluster.settings();
        let windows = |count: i32, seconds: i32| Duration::from_secs((i64::from(count) * i64::from(seconds)) as u64);
        let rules = Rules {
            quotas: cluster.state().security().quotas().clone(),
            // Kafka measures a rate over all windows but the one that has just begun.
            burst: windows((settings.quota_window_num - 1).max(1), settings.quota_window_size_seconds),
            mutation_burst: windows(
                settings.controller_quota_window_num,
                settings.controller_quota_window_size_seconds,
            ),
            broker_in: settings.quota_broker_in_bytes_per_second.map(|rate| rate as f64),
            broker_out: settings.quota_broker_out_bytes_per_second.map(|rate| rate as f64),
            names: ailurus_cluster::name_limit(&settings),
        };
        if self.rules.replace(rules.clone()) != rules {
            self.is_active.set(!rules.is_empty());
            self.revision.set(cluster.state().revision());
            self.ledger().retain(|limit| rules.has(limit));
            self.rules_changed.notify_all();
        }
    }

    /// Reports this shard's charges to the other shards, and sweeps the ledger.
    async fn report(self: Rc<Self>, all: Sharded<Accounts>) {
        let mut sweep_at = rt::now();
        loop {
            self.ledger_changed.until(|| (!self.ledger().is_empty()).then_some(())).await;
            let has_report = self.ledger_changed.until(|| self.ledger().has_report().then_some(()));
            if rt::timeout(sweep_at - rt::now(), has_report).await.is_ok() {
                let report = self.ledger().take_report();
                send_to_others(all, report.into()).await;
                rt::sleep(REPORT_PAUSE).await;
            }
            if rt::now() >= sweep_at {
                sweep_at = rt::now() + SWEEP_INTERVAL;
                self.ledger().sweep(ledger_time());
            }
        }
    }

    fn merge(&self, report: &[Usage]) {
        if self.ledger().is_empty() {
            self.ledger_changed.notify_all();
        }
        self.ledger().merge(report, ledger_time());
    }
}

/// Waits until all other shards have merged `report`, so that a shard has one report on its way.
async fn send_to_others(all: Sharded<Accounts>, report: Arc<[Usage]>) {
    let others = (0..rt::shard_count()).map(ShardId).filter(|shard| *shard != rt::this_shard());
    let send = |shard| {
        let report = report.clone();
        all.on(shard, Lane::Kafka, move |accounts: &Rc<Accounts>| accounts.merge(&report))
    };
    for call in others.map(send).collect::<Vec<_>>() {
        call.await;
    }
}
