//! The metrics of topics: their records, their open transactions and their damage.

use std::collections::BTreeMap;

use ailurus_admin::Family;

use super::{ClusterCounts, Damaged, ShardMetrics, TopicCounts};

pub(crate) fn topic_families(shards: &[ShardMetrics]) -> Vec<Family> {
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
    let view = shards.first().map_or(ClusterCounts::default(), |shard| shard.view);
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

pub(crate) fn transaction_families(shards: &[ShardMetrics]) -> [Family; 2] {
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

/// Returns one sample for each damaged range of offsets, until its records are removed or deleted.
pub(crate) fn damage_family(shards: &[ShardMetrics]) -> Family {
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
