//! The metrics of the Kafka API: requests, connections, and the memory for requests.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::Family;
use ailurus_coordinator::transaction::TransactionCounts;
use ailurus_kafka::KafkaShard;
use ailurus_kafka::slow::{self, Stage};
use ailurus_rt as rt;
use ailurus_wire::ApiKey;

use crate::metrics::histogram::seconds;

/// The numbers of the Kafka API on one shard.
pub(crate) struct KafkaMetrics {
    pub(crate) requests: BTreeMap<ApiKey, rt::Histogram>,
    pub(crate) slow_requests: [u64; Stage::ALL.len()],
    pub(crate) bytes_in: u64,
    pub(crate) bytes_fetched: u64,
    pub(crate) refused: u64,
    pub(crate) turned_away: u64,
    pub(crate) turned_away_per_ip: u64,
    pub(crate) turned_away_by_rate: u64,
    pub(crate) moved: u64,
    pub(crate) connections: u64,
    pub(crate) group_loaded_bytes: u64,
    pub(crate) transactions: TransactionCounts,
    pub(crate) memory_free: [(&'static str, u64); 7],
}

pub(crate) fn ask_kafka(kafka: &Rc<KafkaShard>) -> KafkaMetrics {
    let stats = kafka.stats();
    KafkaMetrics {
        requests: stats.requests(),
        slow_requests: slow::cause_counts(kafka),
        bytes_in: stats.bytes_in.get(),
        bytes_fetched: stats.bytes_fetched.get(),
        refused: stats.refused_connections.get(),
        turned_away: stats.turned_away.get(),
        turned_away_per_ip: stats.turned_away_per_ip.get(),
        turned_away_by_rate: stats.turned_away_by_rate.get(),
        moved: stats.moved_connections.get(),
        connections: kafka.connection_count() as u64,
        group_loaded_bytes: kafka.group_loaded_bytes(),
        transactions: kafka.transaction_counts(),
        memory_free: kafka.request_memory_free(),
    }
}

pub(crate) fn kafka_families(shards: Vec<KafkaMetrics>) -> Vec<Family> {
    let mut requests: BTreeMap<ApiKey, rt::Histogram> = BTreeMap::new();
    for metrics in &shards {
        for (api, times) in &metrics.requests {
            requests.entry(*api).or_default().merge(times);
        }
    }
    let sum = |of: fn(&KafkaMetrics) -> u64| shards.iter().map(of).sum::<u64>();
    let mut count = Family::counter("kafka_network_requestmetrics_requests_total", "Requests answered, by API.");
    let mut time = Family::histogram(
        "ailurus_request_seconds",
        "Time from receiving a request until its response is ready, by API.",
    );
    for (api, times) in &requests {
        count = count.count(&[("request", api)], times.count);
        time = time.spread(&[("request", api)], seconds(times));
    }
    let bytes_in = sum(|metrics| metrics.bytes_in);
    let bytes_out = sum(|metrics| metrics.bytes_fetched);
    let connections = Family::gauge("kafka_server_socket_server_metrics_connections", "Connections of Kafka clients.");
    let loaded = Family::gauge(
        "ailurus_group_loaded_bytes",
        "Bytes of `__consumer_offsets` read to load the groups that are served now.",
    );
    vec![
        count,
        time,
        slow_requests(&shards),
        Family::counter("ailurus_request_bytes_total", "Bytes of requests, including their length fields.")
            .count(&[], bytes_in),
        Family::counter("kafka_server_brokertopicmetrics_bytesout_total", "Bytes of records fetched.")
            .count(&[], bytes_out),
        Family::counter(
            "ailurus_connections_refused_total",
            "Connections closed because of an invalid or unsupported request.",
        )
        .count(&[], sum(|metrics| metrics.refused)),
        Family::counter("ailurus_connections_turned_away_total", "Connections closed because there were too many.")
            .count(&[("limit", &"max.connections")], sum(|metrics| metrics.turned_away))
            .count(&[("limit", &"max.connections.per.ip")], sum(|metrics| metrics.turned_away_per_ip))
            .count(&[("limit", &"connection.creation.rate")], sum(|metrics| metrics.turned_away_by_rate)),
        Family::counter("ailurus_connections_moved_total", "Client connections that have moved to another shard.")
            .count(&[], sum(|metrics| metrics.moved)),
        connections.level(&[], sum(|metrics| metrics.connections) as f64),
        connection_count(sum(|metrics| metrics.connections)),
        loaded.level(&[], sum(|metrics| metrics.group_loaded_bytes) as f64),
        memory_free(&shards),
        transactional_ids(&shards),
    ]
}

fn slow_requests(shards: &[KafkaMetrics]) -> Family {
    let help = "Requests whose delay has reached `slow.request.threshold.ms`, by the stage that took longest.";
    let causes = Stage::ALL.into_iter().filter(|stage| *stage != Stage::Wait);
    causes.fold(Family::counter("ailurus_slow_requests_total", help), |family, stage| {
        family.count(&[("cause", &stage.name())], shards.iter().map(|it| it.slow_requests[stage as usize]).sum())
    })
}

/// Returns the second name of the connections. It has no type, because Prometheus reserves the
/// ending `_count` for histograms, and `promtool` refuses a gauge that has it.
fn connection_count(count: u64) -> Family {
    let help = "Another name of `kafka_server_socket_server_metrics_connections`.";
    let gauge = Family::gauge("kafka_server_socket_server_metrics_connection_count", help).level(&[], count as f64);
    Family { kind: ailurus_admin::MetricKind::Untyped, ..gauge }
}

fn memory_free(shards: &[KafkaMetrics]) -> Family {
    let mut family = Family::gauge(
        "ailurus_memory_free_bytes",
        "Unused memory for requests, by the kind of request for which it is reserved.",
    );
    for (shard, metrics) in shards.iter().enumerate() {
        for (part, bytes) in metrics.memory_free {
            family = family.level(&[("shard", &shard), ("part", &part)], bytes as f64);
        }
    }
    family
}

fn transactional_ids(shards: &[KafkaMetrics]) -> Family {
    let sum = |count: fn(TransactionCounts) -> usize| {
        shards.iter().map(|metrics| count(metrics.transactions)).sum::<usize>() as f64
    };
    Family::gauge(
        "ailurus_transactional_ids",
        "Transactional ids that this broker coordinates: without a transaction, with an open one, or with one whose markers are being written.",
    )
    .level(&[("state", &"idle")], sum(|counts| counts.ids - counts.ongoing - counts.ending))
    .level(&[("state", &"ongoing")], sum(|counts| counts.ongoing))
    .level(&[("state", &"ending")], sum(|counts| counts.ending))
}
