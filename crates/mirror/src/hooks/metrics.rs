//! The metrics of mirrors. A cluster without one has none.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_cluster::metadata::mirrors::Mirror;
use ailurus_service::metric::Family;
use ailurus_wire::describe_mirrors::CopyFigures;

use crate::service::MirrorService;
use crate::status::{self, TopicCopyMetrics};

/// The numbers of one shard.
#[derive(Default)]
pub(super) struct ShardMirrorMetrics {
    /// The partitions that the shard leads, by the names of mirror and topic.
    topics: BTreeMap<(String, String), TopicCopyMetrics>,
    /// The bytes that the shard has copied, by mirror.
    bytes: BTreeMap<String, u64>,
    /// Whether each mirror of the cluster is paused, and its number of problems.
    states: BTreeMap<String, (bool, usize)>,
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

pub(super) async fn of_shard(service: Rc<MirrorService>) -> ShardMirrorMetrics {
    let of_mirror = |(_, Mirror { definition, notes, .. }): (_, &Mirror)| {
        (definition.name.clone(), (definition.is_paused, notes.iter().filter(|note| note.is_problem).count()))
    };
    let states = service.cluster.state().mirrors().iter().map(of_mirror).collect();
    let bytes = service.copiers.borrow().totals();
    ShardMirrorMetrics { topics: status::metrics(&service).await, bytes, states }
}

pub(super) fn examples() -> Vec<Family> {
    let (topics, bytes) = ([(("m".into(), "t".into()), Default::default())].into(), [("m".into(), 0)].into());
    families(vec![ShardMirrorMetrics { topics, bytes, states: [("m".into(), (false, 0))].into() }])
}

/// Sums up the numbers of the shards.
pub(super) fn families(shards: Vec<ShardMirrorMetrics>) -> Vec<Family> {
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
