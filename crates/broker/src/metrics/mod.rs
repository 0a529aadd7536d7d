//! The metrics of the broker, under names that monitoring tools know.
//!
//! Every crate keeps plain numbers per shard. A scrape collects them through [`Outside`], and
//! this module names them: metrics that Kafka also has as jmx_exporter commonly names them, all
//! others with the prefix `ailurus_`. Topics are labels, but partitions are not, so that a scrape
//! of a thousand partitions stays small.
//!
//! Reading order: [`sources`] lists all subjects, and each subject has one file. `shard` has
//! topics, runtime and storage, which are collected together. `clients` and `security` group the
//! subjects that concern clients and their access. Services name their own metrics.

mod clients;
mod cluster;
mod histogram;
mod process;
mod security;
mod shard;
#[cfg(all(test, feature = "rest"))]
mod tests;

use std::rc::Rc;

use ailurus_admin::{Family, Source, Sources};
use ailurus_cluster::ClusterShard;
use ailurus_kafka::KafkaShard;
use ailurus_rt::{Outside, Sharded};

use self::clients::kafka::{ask_kafka, kafka_families};
use self::clients::{lag, quotas, telemetry};
use self::process::{proc_file, process_families};
use self::security::{acls, audit, certificates, listeners, sasl};
use self::shard::runtime::{disk_families, reactor_families, waiting_families};
use self::shard::storage::{journal_families, log_families, scrub_families};
use self::shard::topics::{damage_family, topic_families, transaction_families};
use self::shard::{ShardMetrics, ask_shard};
use crate::admin::gather::{ask_first, gather};
use crate::admin::{RestListeners, guard, probes};
use crate::listen::certificates::Certificates;

/// Returns all data sources of the admin HTTP server. Must be called on a shard.
pub(crate) fn sources(
    cluster: Sharded<ClusterShard>,
    kafka: Sharded<KafkaShard>,
    certificates: &Certificates,
    #[cfg_attr(not(feature = "rest"), expect(unused_variables))] rest: &RestListeners,
) -> Sources {
    let outside = Outside::get();
    let clients = outside.clone();
    let rights = outside.clone();
    let handshakes = outside.clone();
    let quotas = outside.clone();
    let sessions = outside.clone();
    let (shards, requests, groups, health) = (outside.clone(), outside.clone(), outside.clone(), outside);
    let process: Source =
        Box::new(|| Box::pin(async { Ok(process_families(&proc_file("stat"), &proc_file("status"))) }));
    let mut sources = Sources {
        metrics: vec![
            ("process", process),
            ("certificates", certificates::source(certificates)),
            (
                "shards",
                Box::new(move || gather(shards.clone(), cluster, async |part| ask_shard(&part).await, shard_families)),
            ),
            ("cluster", Box::new(move || cluster::gather_all(health.clone(), cluster))),
            ("acls", Box::new(move || acls::gather_all(rights.clone(), cluster, kafka))),
            ("groups", Box::new(move || lag::gather_lag(groups.clone(), cluster, kafka))),
            ("telemetry", Box::new(move || telemetry::gather_all(clients.clone(), kafka))),
            ("listeners", Box::new(move || listeners::gather_all(handshakes.clone(), kafka))),
            ("quotas", Box::new(move || quotas::gather_all(quotas.clone(), kafka))),
            ("sasl", Box::new(move || sasl::gather_all(sessions.clone(), kafka))),
            #[cfg(feature = "rest")]
            ("http", clients::http::source(rest.counts())),
            ("audit", audit::source(kafka)),
            ("kafka", Box::new(move || gather(requests.clone(), kafka, async |part| ask_kafka(&part), kafka_families))),
        ],
        health: probes::serving(cluster, kafka),
        readiness: probes::readiness(cluster),
        liveness: probes::liveness(cluster),
        restart: probes::restart(cluster, kafka),
        guard: guard::guard(kafka),
    };
    sources.metrics.extend(of_services(kafka));
    sources
}

/// Returns one source for each service. The admin thread asks them in turn, so a scrape that it has
/// given up calls no further service, which may have stopped by then.
fn of_services(kafka: Sharded<KafkaShard>) -> impl Iterator<Item = (&'static str, Source)> {
    (0..kafka.local().services().iter().len()).map(move |place| {
        let ask = async move |shard: Rc<KafkaShard>| shard.services().iter().as_slice()[place].metrics().await;
        let outside = Outside::get();
        ("services", Box::new(move || ask_first(outside.clone(), kafka, ask)) as Source)
    })
}

fn shard_families(shards: Vec<ShardMetrics>) -> Vec<Family> {
    let mut families = topic_families(&shards);
    families.extend(transaction_families(&shards));
    families.extend(reactor_families(&shards));
    families.extend(waiting_families(&shards));
    families.extend(disk_families(&shards));
    families.extend(journal_families(&shards));
    families.extend(log_families(&shards));
    families.extend(scrub_families(&shards));
    families.push(damage_family(&shards));
    families
}
