//! The metrics of mirrors. A cluster without one has none.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::{Family, Source};
use ailurus_kafka::KafkaShard;
use ailurus_mirror::TopicCopyMetrics;
use ailurus_rt::{Outside, Sharded};
use ailurus_wire::describe_mirrors::CopyFigures;

use crate::admin::gather::gather;

/// The numbers of one shard.
#[derive(Default)]
pub(crate) struct ShardMirrorMetrics {
    /// The partitions that the shard leads, by the names of mirror and topic.
    pub(crate) topics: BTreeMap<(String, String), TopicCopyMetrics>,
    /// The bytes that the shard has copied, by mirror.
    pub(crate) bytes: BTreeMap<String, u64>,
    /// Whether each mirror of the cluster is paused, and its number of problems.
    pub(crate) states: BTreeMap<String, (bool, usize)>,
}

/// The name and the description of a gauge of each topic, and the function for its value.
type TopicGauge = (&'static str, &'static str, fn(&CopyFigures) -> f64);

const GAUGES: [TopicGauge; 7] = [
    (
        "ailurus_mirror_lag_records",
        "Offsets that only the source is known to have, of the mirrored partitions that this broker leads.",
        |it| it.lag_offsets as f64,
    ),
    (
        "ailurus_mirror_lag_seconds",
        "The longest time by which such a partition is behind its source, or has not heard from it.",
        |it| it.lag_ms as f64 / 1000.0,
    ),
    (
        "ailurus_mirror_copied_records",
        "Retained offsets of these partitions. With the lag, they give the progress.",
        |it| it.copied_offsets as f64,
    ),
    (
        "ailurus_mirror_remaining_seconds",
        "The expected time until these partitions have no lag; -1 if it does not shrink.",
        |it| if it.remaining_ms < 0 { -1.0 } else { it.remaining_ms as f64 / 1000.0 },
    ),
    ("ailurus_mirror_stopped_partitions", "The number of these partitions that a fault has stopped.", |it| {
        it.stopped_partitions.into()
    }),
    (
        "ailurus_mirror_unchecked_partitions",
        "The number of these partitions that may differ from their source, and wait for a comparison with it.",
        |it| it.unchecked_partitions.into(),
    ),
    (
        "ailurus_mirror_missed_records",
        "Offsets that the source has deleted before they were copied to these partitions.",
        |it| it.skipped_offsets as f64,
    ),
];

/// Returns the source of these metrics. Must be called on a shard.
pub(crate) fn source(kafka: Sharded<KafkaShard>) -> Source {
    let outside = Outside::get();
    Box::new(move || gather(outside.clone(), kafka, ask, families))
}

async fn ask(shard: Rc<KafkaShard>) -> ShardMirrorMetrics {
    let (bytes, states) = (shard.mirrors().copied_bytes_here(), shard.mirrors().states());
    ShardMirrorMetrics { topics: shard.mirrors().metrics_here().await, bytes, states }
}

/// Sums up the numbers of the shards.
pub(crate) fn families(shards: Vec<ShardMirrorMetrics>) -> Vec<Family> {
    let mut all = ShardMirrorMetrics::default();
    for shard in shards {
        shard.topics.into_iter().for_each(|(names, sums)| all.topics.entry(names).or_default().join(&sums));
        shard.bytes.into_iter().for_each(|(name, bytes)| *all.bytes.entry(name).or_default() += bytes);
        all.states = shard.states;
    }
    if all.states.is_empty() {
        return Vec::new();
    }
    let gauge = |(name, help, value): TopicGauge| {
        all.topics.iter().fold(Family::gauge(name, help), |family, ((mirror, topic), sums)| {
            family.level(&[("mirror", mirror), ("topic", topic)], value(&sums.figures()))
        })
    };
    let copied = Family::counter("ailurus_mirror_copied_bytes_total", "Bytes that this broker has copied.");
    let copied = all.bytes.iter().fold(copied, |family, (name, bytes)| family.count(&[("mirror", name)], *bytes));
    let mut paused = Family::gauge("ailurus_mirror_paused", "1 if an operator has paused the mirror.");
    let mut problems = Family::gauge(
        "ailurus_mirror_problems",
        "The number of reasons why topics, offsets or ACLs of the source are missing.",
    );
    for (name, (is_paused, count)) in &all.states {
        paused = paused.level(&[("mirror", name)], f64::from(*is_paused));
        problems = problems.level(&[("mirror", name)], *count as f64);
    }
    GAUGES.into_iter().map(gauge).chain([copied, paused, problems]).collect()
}
