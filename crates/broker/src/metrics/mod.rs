//! The metrics of the broker, under names that monitoring tools know.
//!
//! Every crate keeps plain numbers per shard. A scrape collects them through [`rt::Outside`], and
//! this module names them: metrics that Kafka also has as jmx_exporter commonly names them, all
//! others with the prefix `ailurus_`. Topics are labels, but partitions are not, so that a scrape
//! of a thousand partitions stays small.

mod acls;
mod audit;
mod cluster;
mod lag;
mod listeners;
mod quotas;
mod sasl;
mod telemetry;

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::{Family, Histogram, Source, Sources};
use ailurus_cluster::Cluster;
use ailurus_cluster::damage::LocatedDamage;
use ailurus_coordinator::transaction::TransactionCounts;
use ailurus_kafka::KafkaShard;
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Outside, ShardStats, Sharded};
use ailurus_storage::StorageStats;
use ailurus_wire::ApiKey;

use crate::admin::gather::gather;
use crate::admin::{guard, probes};
use crate::listen::certificates::Certificates;

/// The first bucket of a histogram of times, up to 2^10 ns, about a microsecond.
const BUCKET_FIRST: usize = 9;
/// The last bucket, up to 2^34 ns, about 17 s. Every second power of two is a bound.
const BUCKET_LAST: usize = 33;

/// Clock ticks per second, the unit of CPU times in `/proc`. The kernel's interface fixes this
/// value on all supported machines.
const TICKS_PER_SECOND: f64 = 100.0;

/// Time in milliseconds beyond `transaction.max.timeout.ms` after which an open transaction counts
/// as late. It is five minutes, as in Kafka (KIP-664).
const LATE_AFTER_MS: i64 = 5 * 60 * 1000;

/// The numbers of one shard.
#[derive(Default)]
struct Shard {
    reactor: ShardStats,
    storage: StorageStats,
    /// Per topic: partitions on this shard; appended records, bytes and batches; bytes on disk.
    topics: BTreeMap<String, TopicCounts>,
    leaders: u64,
    /// Number of partitions that this shard leads and that have a late transaction.
    late_transactions: u64,
    view: View,
    damages: Vec<Damaged>,
}

/// A damaged range of offsets in a partition.
#[derive(Default)]
struct Damaged {
    topic: String,
    partition: i32,
    from: i64,
    count: i64,
}

/// Numbers about the whole cluster. They are the same on every shard, so only the first shard
/// reports them.
#[derive(Clone, Copy, Default)]
struct View {
    topics: u64,
    partitions: u64,
    without_leader: u64,
}

#[derive(Default)]
struct TopicCounts {
    partitions: u64,
    records: u64,
    bytes: u64,
    batches: u64,
    size: u64,
    /// Number of offsets between the last stable offsets and the high watermarks.
    unstable: u64,
}

/// The numbers of the Kafka API on one shard.
struct KafkaMetrics {
    requests: BTreeMap<ApiKey, rt::Histogram>,
    bytes_in: u64,
    bytes_fetched: u64,
    refused: u64,
    turned_away: u64,
    turned_away_per_ip: u64,
    turned_away_by_rate: u64,
    moved: u64,
    connections: u64,
    group_loaded_bytes: u64,
    transactions: TransactionCounts,
    memory_free: [(&'static str, u64); 7],
}

/// Returns all data sources of the admin HTTP server. Must be called on a shard.
pub(crate) fn sources(cluster: Sharded<Cluster>, kafka: Sharded<KafkaShard>, certificates: &Certificates) -> Sources {
    let outside = Outside::get();
    let clients = outside.clone();
    let rights = outside.clone();
    let handshakes = outside.clone();
    let quotas = outside.clone();
    let sessions = outside.clone();
    let (shards, requests, groups, health) = (outside.clone(), outside.clone(), outside.clone(), outside);
    let process: Source =
        Box::new(|| Box::pin(async { Ok(process_families(&proc_file("stat"), &proc_file("status"))) }));
    Sources {
        metrics: vec![
            ("process", process),
            ("certificates", certificates.metrics()),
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
            ("audit", audit::source(kafka)),
            ("kafka", Box::new(move || gather(requests.clone(), kafka, async |part| ask_kafka(&part), kafka_families))),
        ],
        health: probes::serving(cluster, kafka),
        liveness: probes::liveness(cluster),
        restart: probes::restart(cluster, kafka),
        guard: guard::guard(kafka),
    }
}

async fn ask_shard(cluster: &Rc<Cluster>) -> Shard {
    let mut topics: BTreeMap<String, TopicCounts> = BTreeMap::new();
    let (mut leaders, mut late_transactions) = (0, 0);
    let late_before_ms = rt::unix_ms() - i64::from(cluster.settings().transaction_max_timeout_ms) - LATE_AFTER_MS;
    for partition in cluster.partitions() {
        rt::yield_if_needed().await;
        let state = cluster.state();
        // The topic is being deleted: it is no longer in the cluster state, but its partition is
        // not closed yet.
        let Some(topic) = state.topic_by_id(partition.id().topic) else { continue };
        let counts = topics.entry(topic.name.to_string()).or_default();
        let stats = partition.stats();
        counts.partitions += 1;
        counts.records += stats.records_in;
        counts.bytes += stats.bytes_in;
        counts.batches += stats.batches_in;
        counts.size += partition.size_bytes();
        if let Some(high_watermark) = partition.high_watermark() {
            leaders += 1;
            counts.unstable += (high_watermark.0 - partition.stable_below(high_watermark).0).unsigned_abs();
            late_transactions += u64::from(partition.oldest_transaction_ms().is_some_and(|ms| ms < late_before_ms));
        }
    }
    // Every shard has the same view of the cluster, so only one reports it.
    let view = if rt::this_shard() == ShardId(0) { view(cluster).await } else { View::default() };
    let damaged = |located: LocatedDamage| Damaged {
        topic: located.topic.as_deref().unwrap_or_default().to_owned(),
        partition: located.partition.partition.0,
        from: located.damage.from.0,
        count: located.damage.to.0 - located.damage.from.0,
    };
    let damages = cluster.damages().into_iter().map(damaged).collect();
    Shard {
        reactor: rt::stats(),
        storage: cluster.storage().stats(),
        topics,
        leaders,
        late_transactions,
        view,
        damages,
    }
}

async fn view(cluster: &Rc<Cluster>) -> View {
    let topics = cluster.state().topics().len() as u64;
    let partitions: Vec<_> =
        cluster.state().topics().flat_map(|topic| topic.iter()).map(|(partition, _)| partition).collect();
    let mut view = View { topics, partitions: partitions.len() as u64, without_leader: 0 };
    for partition in partitions {
        rt::yield_if_needed().await;
        view.without_leader += u64::from(cluster.leader(partition).is_none());
    }
    view
}

fn ask_kafka(kafka: &Rc<KafkaShard>) -> KafkaMetrics {
    let stats = kafka.stats();
    KafkaMetrics {
        requests: stats.requests(),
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

fn kafka_families(shards: Vec<KafkaMetrics>) -> Vec<Family> {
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

/// Returns the second name of the connections. It has no type, because Prometheus reserves the
/// ending `_count` for histograms, and `promtool` refuses a gauge that has it.
fn connection_count(count: u64) -> Family {
    let help = "Another name of `kafka_server_socket_server_metrics_connections`.";
    let gauge = Family::gauge("kafka_server_socket_server_metrics_connection_count", help).level(&[], count as f64);
    Family { kind: ailurus_admin::Kind::Untyped, ..gauge }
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

fn shard_families(shards: Vec<Shard>) -> Vec<Family> {
    let mut families = topic_families(&shards);
    families.extend(transaction_families(&shards));
    families.extend(reactor_families(&shards));
    families.extend(waiting_families(&shards));
    families.extend(disk_families(&shards));
    families.extend(storage_families(&shards));
    families.extend(scrub_families(&shards));
    families.push(damage_family(&shards));
    families
}

/// Returns one sample for each damaged range of offsets, until its records are removed or deleted.
fn damage_family(shards: &[Shard]) -> Family {
    let family = Family::gauge(
        "ailurus_damaged_offsets",
        "Number of consecutive damaged offsets that begin with the offset in the label. Only damage that a reader or \
         the scrubber has found is included.",
    );
    shards.iter().flat_map(|shard| &shard.damages).fold(family, |family, damage| {
        let Damaged { topic, partition, from, count } = damage;
        family.level(&[("topic", topic), ("partition", partition), ("offset", from)], *count as f64)
    })
}

fn topic_families(shards: &[Shard]) -> Vec<Family> {
    let mut topics: BTreeMap<&str, TopicCounts> = BTreeMap::new();
    for (name, counts) in shards.iter().flat_map(|shard| &shard.topics) {
        let sum = topics.entry(name).or_default();
        sum.partitions += counts.partitions;
        sum.records += counts.records;
        sum.bytes += counts.bytes;
        sum.batches += counts.batches;
        sum.size += counts.size;
    }
    let mut messages =
        Family::counter("kafka_server_brokertopicmetrics_messagesin_total", "Records appended, by topic.");
    let mut bytes =
        Family::counter("kafka_server_brokertopicmetrics_bytesin_total", "Bytes of batches appended, by topic.");
    let mut batches = Family::counter("ailurus_topic_batches_in_total", "Batches appended, by topic.");
    let mut size = Family::gauge("kafka_log_log_size", "Bytes on disk, by topic.");
    for (topic, counts) in &topics {
        messages = messages.count(&[("topic", topic)], counts.records);
        bytes = bytes.count(&[("topic", topic)], counts.bytes);
        batches = batches.count(&[("topic", topic)], counts.batches);
        size = size.level(&[("topic", topic)], counts.size as f64);
    }
    let partitions: u64 = topics.values().map(|counts| counts.partitions).sum();
    let view = shards.first().map_or(View::default(), |shard| shard.view);
    let leaders: u64 = shards.iter().map(|shard| shard.leaders).sum();
    let gauge = |name, help, value: u64| Family::gauge(name, help).level(&[], value as f64);
    vec![
        messages,
        bytes,
        batches,
        size,
        gauge("kafka_server_replicamanager_partitioncount", "Partitions on this broker.", partitions),
        gauge("kafka_server_replicamanager_leadercount", "Partitions that this broker leads.", leaders),
        gauge("kafka_controller_kafkacontroller_globaltopiccount", "Topics of the cluster.", view.topics),
        gauge("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions of the cluster.", view.partitions),
        gauge(
            "kafka_controller_kafkacontroller_offlinepartitionscount",
            "Partitions of the cluster without a leader.",
            view.without_leader,
        ),
    ]
}

fn transaction_families(shards: &[Shard]) -> [Family; 2] {
    let mut unstable: BTreeMap<&str, u64> = BTreeMap::new();
    for (topic, counts) in shards.iter().flat_map(|shard| &shard.topics) {
        *unstable.entry(topic).or_default() += counts.unstable;
    }
    let lag = Family::gauge(
        "kafka_cluster_partition_laststableoffsetlag",
        "Offsets that open transactions hide from consumers with read_committed, by topic, in the partitions that this \
         broker leads.",
    );
    let late = Family::gauge(
        "kafka_server_replicamanager_partitionswithlatetransactionscount",
        "Partitions that this broker leads with a transaction that has been open for five minutes longer than \
         transaction.max.timeout.ms.",
    );
    [
        unstable.iter().fold(lag, |lag, (topic, offsets)| lag.level(&[("topic", topic)], *offsets as f64)),
        late.level(&[], shards.iter().map(|shard| shard.late_transactions).sum::<u64>() as f64),
    ]
}

/// Returns a family with one counter per shard.
fn counters(shards: &[Shard], name: &'static str, help: &'static str, of: fn(&Shard) -> u64) -> Family {
    let numbered = shards.iter().enumerate();
    numbered.fold(Family::counter(name, help), |family, (shard, stats)| family.count(&[("shard", &shard)], of(stats)))
}

/// Returns a family with one fractional counter per shard.
fn amounts(shards: &[Shard], name: &'static str, help: &'static str, of: fn(&Shard) -> f64) -> Family {
    let numbered = shards.iter().enumerate();
    numbered.fold(Family::counter(name, help), |family, (shard, stats)| family.amount(&[("shard", &shard)], of(stats)))
}

/// Returns a family with one gauge per shard.
fn gauges(shards: &[Shard], name: &'static str, help: &'static str, of: fn(&Shard) -> f64) -> Family {
    let numbered = shards.iter().enumerate();
    numbered.fold(Family::gauge(name, help), |family, (shard, stats)| family.level(&[("shard", &shard)], of(stats)))
}

/// Returns the families about the CPU of each shard, and about its waits for work.
fn waiting_families(shards: &[Shard]) -> Vec<Family> {
    vec![
        gauges(shards, "ailurus_shard_pinned", "1 while the shard is pinned to a CPU, otherwise 0.", |s| {
            s.reactor.is_pinned_now.into()
        }),
        counters(shards, "ailurus_parks_total", "How often the shard slept.", |s| s.reactor.parks),
        amounts(
            shards,
            "ailurus_parked_seconds_total",
            "Seconds that the shard slept because it had nothing to do.",
            |s| s.reactor.park_ns as f64 / 1e9,
        ),
        counters(
            shards,
            "ailurus_spin_hits_total",
            "Times that a shard polled for I/O before sleeping and found completed I/O.",
            |s| s.reactor.spin_hits,
        ),
        counters(
            shards,
            "ailurus_spin_misses_total",
            "Times that a shard polled for I/O before sleeping and found none.",
            |s| s.reactor.spin_misses,
        ),
    ]
}

fn reactor_families(shards: &[Shard]) -> Vec<Family> {
    let mut run = Family::counter("ailurus_group_run_seconds_total", "Seconds that tasks of a task class have run.");
    let mut crossings = Family::counter("ailurus_crossings_total", "Calls to other shards, by lane.");
    for (shard, stats) in shards.iter().enumerate() {
        for class in rt::TaskClass::ALL {
            let (_, nanoseconds) = stats.reactor.class(class);
            run = run.amount(&[("shard", &shard), ("group", &format!("{class:?}"))], nanoseconds as f64 / 1e9);
        }
        for (lane, calls) in ["kafka", "raft", "cluster", "admin"].iter().zip(stats.reactor.crossings) {
            crossings = crossings.count(&[("shard", &shard), ("lane", lane)], calls);
        }
    }
    vec![
        run,
        crossings,
        counters(
            shards,
            "ailurus_credit_waits_total",
            "Calls to other shards that waited because too many were in progress.",
            |s| s.reactor.credit_waits,
        ),
        counters(shards, "ailurus_stalls_total", "Tasks that used the shard's CPU for too long.", |s| s.reactor.stalls),
        gauges(shards, "ailurus_stall_worst_seconds", "The longest CPU time that a task used without yielding.", |s| {
            s.reactor.stall_worst_ns as f64 / 1e9
        }),
        counters(shards, "ailurus_pauses_total", "Times that the system did not run the shard for too long.", |s| {
            s.reactor.pauses
        }),
        gauges(shards, "ailurus_pause_worst_seconds", "The longest time that the system did not run the shard.", |s| {
            s.reactor.pause_worst_ns as f64 / 1e9
        }),
        gauges(shards, "ailurus_tasks", "Tasks that have not ended.", |s| s.reactor.tasks_now as f64),
        counters(shards, "ailurus_connections_accepted_total", "Connections accepted.", |s| s.reactor.accepted),
        counters(shards, "ailurus_accepts_failed_total", "Accepts that failed and were tried again.", |s| {
            s.reactor.accepts_failed
        }),
        gauges(shards, "ailurus_connections", "All connections, of clients and others.", |s| {
            s.reactor.connections_now as f64
        }),
        counters(shards, "ailurus_network_received_bytes_total", "Bytes received.", |s| s.reactor.bytes_received),
        counters(shards, "ailurus_network_sent_bytes_total", "Bytes sent.", |s| s.reactor.bytes_sent),
        gauges(
            shards,
            "ailurus_decompression_memory_free_bytes",
            "Memory for decompressing records that is not in use.",
            |s| s.reactor.decompression_memory_free_now as f64,
        ),
        gauges(shards, "ailurus_slab_kept_bytes", "Memory of free buffers that are kept for the next requests.", |s| {
            s.reactor.slab_kept_now as f64
        }),
    ]
}

fn disk_families(shards: &[Shard]) -> Vec<Family> {
    let mut operations = Family::counter("ailurus_disk_operations_total", "Disk operations, by class and kind.");
    let mut bytes = Family::counter("ailurus_disk_bytes_total", "Bytes read and written, by class and kind.");
    let mut errors = Family::counter("ailurus_disk_errors_total", "Disk operations that failed, by class.");
    let mut depth = Family::gauge("ailurus_disk_queue_depth", "Disk operations in progress or waiting, by class.");
    let mut time =
        Family::histogram("ailurus_disk_seconds", "Duration of disk operations of all shards, by class and kind.");
    for class in rt::IoClass::ALL {
        let name = class.name();
        let (mut reads, mut writes, mut flushes) = <(rt::Histogram, rt::Histogram, rt::Histogram)>::default();
        for (shard, stats) in shards.iter().enumerate() {
            let disk = stats.reactor.disk(class);
            for (kind, count) in [("read", disk.reads), ("write", disk.writes), ("flush", disk.flushes)] {
                operations = operations.count(&[("shard", &shard), ("class", &name), ("kind", &kind)], count);
            }
            for (kind, count) in [("read", disk.read_bytes), ("write", disk.write_bytes)] {
                bytes = bytes.count(&[("shard", &shard), ("class", &name), ("kind", &kind)], count);
            }
            errors = errors.count(&[("shard", &shard), ("class", &name)], disk.errors);
            depth = depth.level(&[("shard", &shard), ("class", &name)], disk.in_flight_now as f64);
            reads.merge(&disk.read_ns);
            writes.merge(&disk.write_ns);
            flushes.merge(&disk.flush_ns);
        }
        for (kind, times) in [("read", &reads), ("write", &writes), ("flush", &flushes)] {
            // Leave out empty histograms: most task classes never perform most kinds of operations.
            if times.count > 0 {
                time = time.spread(&[("class", &name), ("kind", &kind)], seconds(times));
            }
        }
    }
    vec![operations, bytes, errors, depth, time]
}

fn storage_families(shards: &[Shard]) -> Vec<Family> {
    vec![
        counters(shards, "ailurus_journal_commits_total", "Commits written to the journal.", |s| {
            s.storage.journal.commits
        }),
        counters(shards, "ailurus_journal_flushes_total", "Flushes of the journal.", |s| s.storage.journal.flushes),
        counters(shards, "ailurus_journal_entries_total", "Entries written to the journal.", |s| {
            s.storage.journal.entries
        }),
        counters(shards, "ailurus_journal_bytes_total", "Bytes written to the journal.", |s| s.storage.journal.bytes),
        counters(shards, "ailurus_journal_recycled_total", "Journal files that were freed for reuse.", |s| {
            s.storage.journal.recycled
        }),
        gauges(shards, "ailurus_journal_unflushed_bytes", "Bytes of entries that are not flushed.", |s| {
            s.storage.journal.unflushed_bytes as f64
        }),
        gauges(shards, "ailurus_journal_file_bytes", "Size of all journal files.", |s| {
            s.storage.journal.file_bytes as f64
        }),
        gauges(shards, "ailurus_journal_live_files", "Journal files that hold part of the journal.", |s| {
            s.storage.journal.live_files as f64
        }),
        counters(
            shards,
            "ailurus_drains_total",
            "Times that entries of a log were moved from the journal to its segment.",
            |s| s.storage.drain.logs,
        ),
        counters(shards, "ailurus_drained_bytes_total", "Bytes moved to segments.", |s| s.storage.drain.bytes),
        counters(shards, "ailurus_segment_flushes_total", "Flushes of single segments.", |s| s.storage.drain.flushes),
        counters(shards, "ailurus_filesystem_flushes_total", "Flushes of the whole file system for many logs.", |s| {
            s.storage.drain.fs_flushes
        }),
        counters(
            shards,
            "ailurus_carried_bytes_total",
            "Bytes copied to the newest journal file to free an old file, because they were too few for a segment.",
            |s| s.storage.drain.carried_bytes,
        ),
        counters(shards, "ailurus_cache_hits_total", "Reads that were served from the batch cache.", |s| {
            s.storage.cache.hits
        }),
        counters(shards, "ailurus_cache_misses_total", "Reads that were served from the disk.", |s| {
            s.storage.cache.misses
        }),
        gauges(shards, "ailurus_cache_bytes", "Bytes in the batch cache.", |s| s.storage.cache.bytes as f64),
        gauges(shards, "ailurus_tail_bytes", "Bytes of appends not yet moved to segments.", |s| {
            s.storage.tail_bytes as f64
        }),
        counters(
            shards,
            "ailurus_compaction_unread_batches_total",
            "Batches that compaction copied unchanged because reading them takes too much memory.",
            |s| s.storage.unread_batches,
        ),
        gauges(shards, "ailurus_logs", "Logs of this shard.", |s| s.storage.logs as f64),
        gauges(shards, "ailurus_logs_offline", "Logs whose files failed.", |s| s.storage.logs_offline as f64),
        gauges(shards, "ailurus_segment_handles", "Segment files that are open.", |s| s.storage.segment_handles as f64),
        gauges(shards, "ailurus_disk_full", "1 while appends are refused for lack of disk space.", |s| {
            s.storage.disk_full as f64
        }),
    ]
}

fn scrub_families(shards: &[Shard]) -> Vec<Family> {
    vec![
        counters(shards, "ailurus_scrub_passes_total", "Completed passes of the scrubber over all segments.", |s| {
            s.storage.scrub.passes
        }),
        counters(shards, "ailurus_scrub_bytes_total", "Bytes of segments that the scrubber has checked.", |s| {
            s.storage.scrub.bytes
        }),
        counters(
            shards,
            "ailurus_scrub_errors_total",
            "Times that the scrubber could not read a segment, or found damage outside of its records.",
            |s| s.storage.scrub.errors,
        ),
    ]
}

fn proc_file(name: &str) -> String {
    #[allow(clippy::disallowed_methods, reason = "on the admin thread; the kernel makes this file up in memory")]
    std::fs::read_to_string(format!("/proc/self/{name}")).unwrap_or_default()
}

/// Returns the process metrics that every Prometheus client library has. They are absent on systems
/// without `/proc`.
fn process_families(stat: &str, status: &str) -> Vec<Family> {
    let version = Family::gauge("ailurus_info", "Always 1. The label contains the version of the broker.");
    let mut families = vec![version.level(&[("version", &env!("CARGO_PKG_VERSION"))], 1.0)];
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    if let Some(kib) = resident.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok()) {
        let memory = Family::gauge("process_resident_memory_bytes", "Memory of the process that is not swapped out.");
        families.push(memory.level(&[], (kib << 10) as f64));
    }
    // The program's name in parentheses may contain spaces, so fields are counted from the last
    // parenthesis. User and system time are fields 14 and 15, counted from 1.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    let ticks = |field: usize| fields.get(field - 3).and_then(|text| text.parse::<u64>().ok());
    if let Some(busy) = ticks(14).zip(ticks(15)).map(|(user, system)| user + system) {
        let seconds = Family::counter("process_cpu_seconds_total", "CPU time of all threads, in user and kernel mode.");
        families.push(seconds.amount(&[], busy as f64 / TICKS_PER_SECOND));
    }
    families
}

/// Converts a histogram of nanoseconds with a bucket per power of two to one of seconds with a
/// bucket per second power of two.
fn seconds(times: &rt::Histogram) -> Histogram {
    let bound = |bucket: usize| (2u64 << bucket) as f64 / 1e9;
    let mut buckets = Vec::new();
    let mut from = 0;
    for last in (BUCKET_FIRST..=BUCKET_LAST).step_by(2) {
        buckets.push((bound(last), times.buckets[from..=last].iter().sum()));
        from = last + 1;
    }
    Histogram { buckets, above: times.buckets[from..].iter().sum(), sum: times.sum as f64 / 1e9 }
}

#[cfg(test)]
#[path = "../../../ailurus/tests/support/interface.rs"]
#[allow(dead_code, reason = "the binary checks the other entries")]
mod list;
#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ailurus_kafka::sasl::Counted;

    use ailurus_admin::Kind;
    use ailurus_cluster::health::Health;
    use ailurus_coordinator::{GroupLag, TopicLag};
    use ailurus_model::NodeId;

    use super::*;

    #[test]
    fn the_process_is_read_from_proc() {
        let stat = "42 (a b) c) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0 20 0 5 0 99";
        let families = process_families(stat, "Name:\tx\nVmRSS:\t  2048 kB\n");
        let levels: Vec<_> = families.iter().map(|family| (&*family.name, family.samples[0].number.clone())).collect();
        assert_eq!(levels[1], ("process_resident_memory_bytes", ailurus_admin::Number::Level(2097152.0)));
        assert_eq!(levels[2], ("process_cpu_seconds_total", ailurus_admin::Number::Amount(2.0)));
        assert_eq!(process_families("", "").len(), 1);
    }

    /// Returns every family, with a sample for each kind of label.
    fn all_families() -> Vec<Family> {
        let api = (ApiKey::Produce, rt::Histogram::default());
        let metrics = KafkaMetrics {
            requests: [api].into(),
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
        let audited = audit::Shard { outputs: vec![("topic", Default::default())], refused: 0 };
        families.extend(audit::families(vec![Some(audited)]));
        let ended = vec![("SSL".to_owned(), ailurus_kafka::stats::Handshake::Succeeded, 0)];
        families.extend(listeners::families(vec![listeners::Handshakes { in_progress: 0, ended }]));
        let authentication = Counted::Authentication { mechanism: None, is_repeated: false, succeeded: false };
        let events = [authentication, Counted::Expiry, Counted::KeyLoad { succeeded: true }];
        families.extend(sasl::families(vec![events.map(|event| ("SASL".to_owned(), event, 0)).into()]));
        let mut shard = Shard { topics: [("t".to_owned(), TopicCounts::default())].into(), ..Shard::default() };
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
            relays: Default::default(),
            controller: None,
            voters: Vec::new(),
            partitions: Vec::new(),
        };
        families.extend(cluster::health_families(&health));
        families.extend(cluster::balance_families(0, 1, 0));
        families.extend(cluster::counter_families(Vec::new()));
        let scrape = ailurus_kafka::telemetry::Scrape { pushes: [(0, 0)].into(), ..Default::default() };
        families.extend(telemetry::own_families(&scrape));
        families.extend(crate::listen::certificates::families([("SSL", 0, false)]));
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
`AILURUS_WRITE_PAGES=1 cargo test -p ailurus-broker --lib`. The texts are in `crates/broker/src/metrics`.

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
                Kind::Histogram => {
                    ["_bucket", "_sum", "_count"].iter().any(|end| name.strip_suffix(end) == Some(&family.name))
                }
                Kind::Counter | Kind::Gauge | Kind::Untyped => name == family.name,
            })
        };
        let mut found = 0;
        for file in ["alerts.yml", "grafana.json"] {
            let path = format!("{}/../../docs/operations/{file}", env!("CARGO_MANIFEST_DIR"));
            let text = std::fs::read_to_string(&path).unwrap();
            let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            let is_metric =
                |word: &&str| ["ailurus_", "kafka_", "process_"].iter().any(|start| word.starts_with(start));
            for name in words.filter(is_metric) {
                assert!(exists(name), "{file} asks for {name}, which the broker does not have");
                found += 1;
            }
        }
        assert!(found > 20, "only {found} metrics were found in the queries");
    }

    #[test]
    fn converted_histograms_keep_their_counts() {
        let mut times = rt::Histogram::default();
        for nanoseconds in [1, 900, 1_500_000, 3_000_000_000, u64::MAX / 4] {
            times.record(nanoseconds);
        }
        let seconds = seconds(&times);
        assert_eq!(seconds.count(), 5);
        assert_eq!(seconds.above, 1);
        let below = |bound: f64| seconds.buckets.iter().filter(|(b, _)| *b <= bound).map(|(_, n)| n).sum::<u64>();
        assert_eq!(below(0.000_002), 2);
        assert_eq!(below(0.005), 3);
        assert_eq!(below(5.0), 4);
        assert!(seconds.buckets.is_sorted_by(|a, b| a.0 < b.0));
    }
}
