//! Background tasks of one shard: they log partitions that go offline and damaged records, forget
//! inactive producers and expired tokens, exchange the status of replicas, and perform the duties
//! of leaders. Each task runs until it is dropped.

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::delegation::DelegationCommand;
use ailurus_storage::{OfflineLog, Storage};

use crate::balancing::{balancer, cores, members};
use crate::controller::command::Command;
use crate::health::delay_reports;
use crate::metadata::change::CONTROLLER;
use crate::metadata::state::ClusterState;
use crate::peers::{gossip, invitations};
use crate::shard::ClusterShard;
use crate::shard::{damage, leading};
use crate::upgrade;

/// The longest interval between two searches for expired delegation tokens.
const TOKEN_CHECK_INTERVAL_MAX: Duration = Duration::from_secs(86_400);

/// Starts the tasks of this shard. Shard 0 also has those of the broker as a whole.
pub(crate) fn start(cluster: &Rc<ClusterShard>) -> Vec<rt::Task<()>> {
    let mut tasks = vec![
        rt::spawn(rt::TaskClass::Admin, forget_producers(cluster.clone())),
        rt::spawn(rt::TaskClass::Admin, report_offline(cluster.clone())),
        rt::spawn(rt::TaskClass::Admin, damage::report(cluster.clone())),
        rt::spawn(rt::TaskClass::Cluster, cluster.reconciler().clone().report_leaders()),
        rt::spawn(rt::TaskClass::Cluster, members::run(cluster.clone())),
        rt::spawn(rt::TaskClass::Cluster, leading::run(cluster.clone())),
        rt::spawn(rt::TaskClass::Admin, leading::renew_offline(cluster.clone())),
        rt::spawn(rt::TaskClass::Recovery, repair_damage(cluster.clone())),
    ];
    if let Some(gateway) = cluster.gateway() {
        tasks.extend([
            rt::spawn(rt::TaskClass::Cluster, gossip::collect(cluster.views(), gateway.addresses.clone())),
            rt::spawn(rt::TaskClass::Cluster, invitations::invite_missing(gateway.clone(), cluster.views().local())),
            rt::spawn(rt::TaskClass::Cluster, invitations::check_membership(gateway.clone(), cluster.views().local())),
            rt::spawn(rt::TaskClass::Cluster, balancer::run(cluster.clone())),
            rt::spawn(rt::TaskClass::Cluster, cores::run(cluster.clone())),
            rt::spawn(rt::TaskClass::Cluster, delay_reports::run(cluster.clone())),
            rt::spawn(rt::TaskClass::Cluster, upgrade::write_versions(cluster.clone())),
            rt::spawn(rt::TaskClass::Cluster, upgrade::undo_preparations(cluster.clone())),
        ]);
        let has_tokens = cluster.state().delegation_tokens().iter().next().is_some();
        if has_tokens || cluster.settings().delegation_token_secret_key.is_some() {
            tasks.push(rt::spawn(rt::TaskClass::Admin, remove_expired_tokens(cluster.clone())));
        }
    }
    tasks
}

async fn repair_damage(cluster: Rc<ClusterShard>) {
    cluster.host().repair_damage(cluster.storage()).await;
}

/// Logs partitions as they go offline.
async fn report_offline(cluster: Rc<ClusterShard>) {
    loop {
        cluster.storage().until_offline().await;
        log_offline(cluster.storage(), &cluster.state());
    }
}

/// Logs which partitions of this shard went offline since the last call, and why.
pub(crate) fn log_offline(storage: &Storage, state: &ClusterState) {
    for OfflineLog { id, reason } in storage.take_offline() {
        let topic = match state.topic_by_id(id.topic.topic) {
            Some(topic) => &*topic.name,
            None if id.topic == CONTROLLER => "(controller)",
            None => "(deleted)",
        };
        let partition = id.topic.partition;
        tracing::error!(%topic, %partition, reason, "partition is offline until the next start; its journal is kept");
    }
}

/// Forgets idempotent producers that have been inactive for `producer.id.expiration.ms`.
async fn forget_producers(cluster: Rc<ClusterShard>) {
    loop {
        let expiration_ms = i64::from(cluster.settings().producer_id_expiration_ms);
        // Check every ten minutes, as Kafka does, or more often if the expiration time is shorter.
        rt::sleep_coarse(Duration::from_millis(expiration_ms.clamp(1000, 600_000) as u64)).await;
        for partition in cluster.partitions() {
            partition.expire_producers(rt::unix_ms(), expiration_ms);
            rt::yield_if_needed().await;
        }
    }
}

/// Removes the delegation tokens that have expired, while this broker is the controller.
async fn remove_expired_tokens(cluster: Rc<ClusterShard>) {
    let interval = Duration::from_millis(cluster.settings().delegation_token_expiry_check_interval_ms.unsigned_abs());
    loop {
        rt::sleep_coarse(interval.min(TOKEN_CHECK_INTERVAL_MAX)).await;
        let now_ms = rt::unix_ms();
        let is_due = cluster.controller_id() == Some(cluster.node())
            && cluster.state().delegation_tokens().iter().any(|token| token.is_expired(now_ms));
        if is_due {
            let command = Command::Delegation(DelegationCommand::RemoveExpired, now_ms);
            let _the_next_round_tries_again = cluster.submit(command).await;
        }
    }
}
