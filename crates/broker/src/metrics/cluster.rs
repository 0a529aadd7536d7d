//! The metrics of replication, of the controller, and of the connections between brokers.

use std::rc::Rc;

use ailurus_admin::{Family, Gather};
use ailurus_cluster::health::survey;
use ailurus_cluster::health::{Health, PartitionHealth};
use ailurus_cluster::shard::status::Presence;
use ailurus_cluster::{ClusterShard, Release};
use ailurus_rt::{Outside, Sharded};

use crate::admin::gather::{ask_first, gather};
use crate::admin::probes::stopping;

/// A counter that each shard has: its name, its description, and the function that reads it.
type CounterDefinition = (&'static str, &'static str, fn(&ClusterShard) -> u64);

const COUNTERS: [CounterDefinition; 10] = [
    ("ailurus_replication_copied_bytes_total", "Bytes copied from the segments of other brokers.", |c| {
        c.host().copied_bytes()
    }),
    ("ailurus_rpc_connections_opened_total", "Connections opened to other brokers.", |c| c.rpc().stats().opened.get()),
    ("ailurus_rpc_openings_failed_total", "Failed attempts to connect to other brokers.", |c| {
        c.rpc().stats().openings_failed.get()
    }),
    ("ailurus_rpc_connections_accepted_total", "Connections accepted on the cluster port.", |c| {
        c.rpc().stats().accepted.get()
    }),
    ("ailurus_rpc_connections_refused_total", "Connections refused on the cluster port.", |c| {
        c.rpc().stats().refused.get()
    }),
    ("ailurus_rpc_connections_ended_total", "Connections with other brokers that ended.", |c| {
        c.rpc().stats().ended.get()
    }),
    ("ailurus_rpc_frames_sent_total", "Frames sent to other brokers.", |c| c.rpc().stats().frames_sent.get()),
    ("ailurus_rpc_frames_received_total", "Frames received from other brokers.", |c| {
        c.rpc().stats().frames_received.get()
    }),
    ("ailurus_rpc_dropped_unconnected_total", "Messages dropped for lack of a connection.", |c| {
        c.rpc().stats().dropped_unconnected.get()
    }),
    ("ailurus_rpc_dropped_full_total", "Messages refused because their queue was full.", |c| {
        c.rpc().stats().dropped_full.get()
    }),
];

pub(crate) fn gather_all(outside: Outside, cluster: Sharded<ClusterShard>) -> Gather<Vec<Family>> {
    let judge = async |local: Rc<ClusterShard>| {
        let moves = if local.controller_id() == Some(local.node()) { local.state().plan().moves.len() } else { 0 };
        let balance = balance_families(moves, ailurus_rt::active_shards(), local.relocations());
        let release = release_family(local.release());
        survey::health(&local).await.map(|health| [health_families(&health), balance, vec![release]].concat())
    };
    let count = async |local: Rc<ClusterShard>| COUNTERS.map(|(_, _, read)| read(&local));
    let (gauges, counters) =
        (ask_first(outside.clone(), cluster, judge), gather(outside, cluster, count, counter_families));
    Box::pin(async { Ok([gauges.await?.map_err(|_| stopping())?, counters.await?].concat()) })
}

pub(crate) fn release_family(release: &Release) -> Family {
    let help = "Always 1. The label contains the version and the commit of the broker.";
    Family::gauge("ailurus_release_info", help).level(&[("release", &release.name)], 1.0)
}

pub(crate) fn counter_families(shards: Vec<[u64; COUNTERS.len()]>) -> Vec<Family> {
    let family = |(place, (name, help, _)): (usize, CounterDefinition)| {
        Family::counter(name, help).count(&[], shards.iter().map(|counts| counts[place]).sum())
    };
    COUNTERS.into_iter().enumerate().map(family).collect()
}

pub(crate) fn balance_families(moves: usize, active_shards: u16, relocations: u64) -> Vec<Family> {
    let moving = "Partitions that move between brokers. Only the controller counts them.";
    vec![
        Family::gauge("kafka_server_replicamanager_reassigningpartitions", moving).level(&[], moves as f64),
        Family::gauge("ailurus_active_shards", "Shards that take partitions and connections.")
            .level(&[], active_shards.into()),
        Family::counter("ailurus_relocations_total", "Replicas that have changed their shard.").count(&[], relocations),
    ]
}

/// As in Kafka, only its leader counts a partition, so that the values of all brokers can be added.
pub(crate) fn health_families(health: &Health) -> Vec<Family> {
    let led = |counts: fn(&PartitionHealth) -> bool| {
        health.partitions.iter().filter(|partition| partition.leader() == Some(health.own) && counts(partition)).count()
    };
    let is_absent = |presence| matches!(presence, Presence::Starting | Presence::Unreachable);
    let absent = health.brokers.values().filter(|(presence, _)| is_absent(*presence)).count();
    let gauge = |name, help, value: usize| Family::gauge(name, help).level(&[], value as f64);
    vec![
        gauge(
            "kafka_server_replicamanager_underreplicatedpartitions",
            "Partitions that this broker leads and that have a replica that is not in sync.",
            led(|partition| partition.in_sync().count() < partition.replicas.len()),
        ),
        gauge(
            "kafka_server_replicamanager_underminisrpartitioncount",
            "Partitions that this broker leads and that have fewer replicas in sync than `min.insync.replicas`.",
            led(|partition| partition.in_sync().count() < partition.in_sync_min),
        ),
        gauge(
            "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
            "Partitions that this broker leads although it is not their preferred leader.",
            led(|partition| partition.leader() != Some(partition.replicas[0].0)),
        ),
        gauge(
            "kafka_controller_kafkacontroller_activecontrollercount",
            "1 if this broker is the controller.",
            usize::from(health.controller == Some(health.own)),
        ),
        gauge(
            "kafka_controller_kafkacontroller_activebrokercount",
            "Brokers that serve clients, as this broker sees them.",
            health.brokers.len() - absent,
        ),
        gauge(
            "kafka_controller_kafkacontroller_fencedbrokercount",
            "Brokers that are starting, or that this broker does not reach.",
            absent,
        ),
        gauge("ailurus_format_level", "The format level of the cluster.", health.upgrade.level.0.into()),
        gauge(
            "ailurus_format_level_supported",
            "The highest format level that any broker supports. An upgrade is open while it exceeds that of the cluster.",
            health.upgrade.newest.0.into(),
        ),
        gauge(
            "ailurus_safe_to_restart",
            "1 if the probe `/safe-to-restart` succeeds.",
            usize::from(!health.against_restart().iter().any(|finding| finding.diagnosis.is_problem)),
        ),
    ]
}
