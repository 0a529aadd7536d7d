//! Limits the rate of new connections (KIP-612).
//!
//! A connection above the quota of its address is closed after a delay, so that the client does not
//! come back at once. A connection above the rate of its listener or of the broker is delayed.

use std::net::IpAddr;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_rt as rt;
use ailurus_security::quota::QuotaBudget;

use super::accounts::Accounts;

/// The longest delay before a connection above the quota of its address is closed, as in Kafka.
const CLOSE_DELAY_MAX: Duration = Duration::from_secs(1);

/// A connection that would be delayed for longer is closed. Clients give up after about this time.
const DELAY_MAX: Duration = Duration::from_secs(10);

/// The most connections that wait on a shard. Each has a file descriptor, so further ones are
/// closed.
const WAITING_MAX: usize = 512;

/// Refused connections wait only while fewer than this many connections do, so that they leave
/// space for those that will be served.
const REFUSED_WAITING_MAX: usize = WAITING_MAX / 4;

const SETTING: &str = "max.connection.creation.rate";

/// Waits until a new connection may be served.
///
/// # Errors
/// The reason for which the connection must be closed.
pub(crate) async fn admit(
    accounts: &Accounts,
    cluster: &ClusterShard,
    listener: &str,
    address: IpAddr,
) -> Result<(), &'static str> {
    let own = accounts.rules().address_budget(address);
    if let Some(own) = &own {
        let wait = accounts.note_wait(own, wait_for_one(accounts, own).min(CLOSE_DELAY_MAX));
        if !wait.is_zero() {
            if accounts.arrivals_waiting.get() < REFUSED_WAITING_MAX {
                delay(accounts, wait).await;
            }
            return Err("its address connects more often than connection_creation_rate allows");
        }
        accounts.charge(own, 1.0);
    }
    let shared = shared_budgets(accounts, cluster, listener);
    let waits = shared.iter().map(|budget| accounts.note_wait(budget, wait_for_one(accounts, budget)));
    let wait = waits.max().unwrap_or_default();
    if wait > DELAY_MAX || (!wait.is_zero() && accounts.arrivals_waiting.get() >= WAITING_MAX) {
        return Err("clients connect far more often than max.connection.creation.rate allows");
    }
    shared.iter().for_each(|budget| accounts.charge(budget, 1.0));
    if !wait.is_zero() {
        delay(accounts, wait).await;
    }
    Ok(())
}

/// Returns the budgets of the broker and of the listener.
fn shared_budgets(accounts: &Accounts, cluster: &ClusterShard, listener: &str) -> Vec<QuotaBudget> {
    let rules = accounts.rules();
    let of_broker = rules.connections_budget(None, cluster.settings().max_connection_creation_rate);
    let rate = cluster.layers().listener_value(listener, SETTING).and_then(|rate| rate.trim().parse().ok());
    of_broker.into_iter().chain(rate.and_then(|rate| rules.connections_budget(Some(listener), rate))).collect()
}

/// Returns the time until one more connection fits into the burst of `budget`.
fn wait_for_one(accounts: &Accounts, budget: &QuotaBudget) -> Duration {
    accounts.debt(&QuotaBudget { burst: budget.burst - 1.0, ..budget.clone() })
}

async fn delay(accounts: &Accounts, time: Duration) {
    // The task of a connection is dropped only when its shard stops.
    accounts.arrivals_waiting.update(|count| count + 1);
    rt::sleep(time).await;
    accounts.arrivals_waiting.update(|count| count - 1);
}
