//! Compares the metrics with the reference page, the list of the interface, and the alert rules.

#[path = "../../../ailurus/tests/support/interface.rs"]
#[allow(dead_code, reason = "the binary checks the other entries")]
mod list;

use std::collections::{BTreeMap, BTreeSet};

use ailurus_admin::MetricKind;
use ailurus_cluster::health::Health;
use ailurus_coordinator::transaction::TransactionCounts;
use ailurus_coordinator::{GroupLag, TopicLag};
use ailurus_kafka::sasl::Counted;
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_wire::ApiKey;

use super::clients::kafka::KafkaMetrics;
use super::shard::{Damaged, TopicCounts};
use super::*;

/// Returns every family, with a sample for each kind of label.
fn all_families() -> Vec<Family> {
    let api = (ApiKey::Produce, rt::Histogram::default());
    let metrics = KafkaMetrics {
        requests: [api].into(),
        slow_requests: Default::default(),
        bytes_in: 0,
        bytes_fetched: 0,
        refused: 0,
        turned_away: 0,
        turned_away_per_ip: 0,
        turned_away_by_rate: 0,
        moved: 0,
        connections: 0,
        group_loaded_bytes: 0,
        transactions: TransactionCounts::default(),
        memory_free: [("answers", 0); 7],
    };
    let stat = "1 (x) S 1 2 3 4 5 6 7 8 9 10 1 1";
    let mut families = process_families(stat, "VmRSS: 1 kB");
    families.extend(kafka_families(vec![metrics]));
    families.extend(acls::families(Vec::new()));
    let audited = audit::ShardAuditMetrics { outputs: vec![("topic", Default::default())], refused: 0 };
    families.extend(audit::families(vec![Some(audited)]));
    families.extend(crate::services::built_in().iter().flat_map(|row| (row.example_metrics)()));
    let ended = vec![("SSL".to_owned(), ailurus_kafka::stats::Handshake::Succeeded, 0)];
    families.extend(listeners::families(vec![listeners::Handshakes { in_progress: 0, ended }]));
    let authentication = Counted::Authentication { mechanism: None, is_repeated: false, succeeded: false };
    let events = [authentication, Counted::Expiry, Counted::KeyLoad { succeeded: true }];
    families.extend(sasl::families(vec![events.map(|event| ("SASL".to_owned(), event, 0)).into()]));
    let mut shard =
        ShardMetrics { topics: [("t".to_owned(), TopicCounts::default())].into(), ..ShardMetrics::default() };
    shard.reactor.disk[0].flush_ns.record(1);
    shard.damages.push(Damaged::default());
    families.extend(shard_families(vec![shard]));
    let topic = TopicLag { topic: "t".to_owned(), committed: 0, lag: 0 };
    families.extend(lag::families(vec![GroupLag { group: "g".to_owned(), members: 1, topics: vec![topic] }]));
    let (own, brokers) = (NodeId(1), BTreeMap::new());
    let health = Health {
        own,
        brokers,
        modes: Default::default(),
        emptied: Default::default(),
        delays: Default::default(),
        intermediaries: Default::default(),
        controller: None,
        voters: Vec::new(),
        partitions: Vec::new(),
        upgrade: ailurus_cluster::upgrade::status::UpgradeStatus::new(&Default::default(), &Default::default()),
    };
    families.extend(cluster::health_families(&health));
    families.push(cluster::release_family(&Default::default()));
    families.extend(cluster::balance_families(0, 1, 0));
    families.extend(cluster::counter_families(Vec::new()));
    let scrape = ailurus_kafka::telemetry::Scrape { pushes: [(0, 0)].into(), ..Default::default() };
    families.extend(telemetry::own_families(&scrape));
    families.extend(certificates::families([("SSL", 0, false)]));
    families.extend(clients::http::families(&vec![("proxy", Default::default())]));
    families.extend(quotas::families(&Default::default()));
    families.sort_by_key(|family| family.name.clone());
    families
}

#[test]
fn metrics_are_listed_with_their_labels() {
    let mut entries = BTreeSet::new();
    for family in all_families() {
        let start = format!("metric {} {}", family.name, format!("{:?}", family.kind).to_lowercase());
        for sample in &family.samples {
            let labels: BTreeSet<&str> = sample.labels.iter().map(|(name, _)| &**name).collect();
            entries.insert(format!("{start} {{{}}}", Vec::from_iter(labels).join(",")));
        }
        entries.extend(family.samples.is_empty().then_some(start));
    }
    list::check(&["metric "], &entries);
}

/// Generates the reference page, which lists every family with its description.
fn page() -> String {
    let mut page = String::from(PAGE_HEAD);
    for family in all_families() {
        let labels: Vec<&str> =
            family.samples.iter().flat_map(|sample| sample.labels.iter().map(|(name, _)| &**name)).collect();
        let mut labels: Vec<String> = labels.iter().map(|label| format!("`{label}`")).collect();
        labels.dedup();
        labels.sort();
        labels.dedup();
        let kind = format!("{:?}", family.kind).to_lowercase();
        page += &format!("| `{}` | {kind} | {} | {} |\n", family.name, labels.join(" "), family.help);
    }
    page
}

const PAGE_HEAD: &str = "\
# Metrics

The broker serves all metrics at `http://<admin address>/metrics`, in the text format of Prometheus or, if a client asks for it, of
OpenMetrics. Metrics that Kafka has, too, have the names that jmx_exporter commonly gives them, and metrics of consumer groups have those
of kafka_exporter. All other names begin with `ailurus_`. Counters begin at 0 when the process starts. This page is written by
`AILURUS_WRITE_PAGES=1 cargo test -p ailurus-broker --lib`. The texts are in `crates/broker/src/metrics` and in the services.

| name | kind | labels | what it says |
|---|---|---|---|
";

#[test]
#[allow(clippy::disallowed_methods, reason = "a page of this repository")]
fn the_reference_page_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.md");
    if std::env::var_os("AILURUS_WRITE_PAGES").is_some() {
        std::fs::write(path, page()).unwrap();
    }
    assert_eq!(std::fs::read_to_string(path).unwrap_or_default(), page(), "AILURUS_WRITE_PAGES=1 writes it anew");
}

/// Alert rules and the dashboard show no error for a metric that does not exist, so this test
/// checks the names.
#[test]
#[allow(clippy::disallowed_methods, reason = "files of this repository")]
fn alert_rules_and_dashboard_use_existing_metrics() {
    let families = all_families();
    let exists = |name: &str| {
        families.iter().any(|family| match family.kind {
            MetricKind::Histogram => {
                ["_bucket", "_sum", "_count"].iter().any(|end| name.strip_suffix(end) == Some(&family.name))
            }
            MetricKind::Counter | MetricKind::Gauge | MetricKind::Untyped => name == family.name,
        })
    };
    let mut found = 0;
    for file in ["alerts.yml", "grafana.json"] {
        let path = format!("{}/../../docs/operations/{file}", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(&path).unwrap();
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let is_metric = |word: &&str| ["ailurus_", "kafka_", "process_"].iter().any(|start| word.starts_with(start));
        for name in words.filter(is_metric) {
            assert!(exists(name), "{file} asks for {name}, which the broker does not have");
            found += 1;
        }
    }
    assert!(found > 20, "only {found} metrics were found in the queries");
}
