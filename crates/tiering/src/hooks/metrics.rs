//! The metrics of tiered storage. A broker without `remote.storage.url` has none.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_rt as rt;
use ailurus_service::metric::Family;

use crate::damage::report;
use crate::shard::{TieringShard, TieringStats};
use crate::status;

/// The numbers of one shard.
#[derive(Default)]
pub(super) struct ShardTierMetrics {
    stats: TieringStats,
    /// The tiered topics of which the shard leads partitions.
    topics: BTreeMap<String, TopicTier>,
}

/// The remote tier of the partitions of one topic.
#[derive(Default)]
struct TopicTier {
    bytes: u64,
    pending_offsets: u64,
    pending_ms: i64,
    late_partitions: u64,
    damaged_objects: u64,
    damaged_offsets: u64,
}

impl TopicTier {
    fn add(&mut self, other: &TopicTier) {
        self.bytes += other.bytes;
        self.pending_offsets += other.pending_offsets;
        self.late_partitions += other.late_partitions;
        self.damaged_objects += other.damaged_objects;
        self.damaged_offsets += other.damaged_offsets;
        self.pending_ms = self.pending_ms.max(other.pending_ms);
    }
}

pub(super) fn examples() -> Vec<Family> {
    let topics = [("t".to_owned(), TopicTier::default())].into();
    families(vec![Some(ShardTierMetrics { topics, ..Default::default() })])
}

pub(super) async fn of_shard(cluster: Rc<TieringShard>) -> Option<ShardTierMetrics> {
    let mut metrics = ShardTierMetrics { stats: cluster.stats()?, topics: BTreeMap::new() };
    for partition in cluster.partitions() {
        rt::yield_if_needed().await;
        let Some(status) = status::of_partition(&cluster, &partition) else { continue };
        let Some(name) = cluster.state().topic_by_id(partition.id().topic).map(|it| it.name.to_string()) else {
            continue;
        };
        let (damaged_objects, damaged_offsets) =
            report::of_partition(&partition).map_or((0, 0), |damage| (damage.objects, damage.offsets));
        let tier = TopicTier {
            damaged_objects,
            damaged_offsets,
            bytes: status.remote_bytes,
            pending_offsets: status.pending_offsets,
            pending_ms: status.pending_ms as i64,
            late_partitions: status.is_late.into(),
        };
        metrics.topics.entry(name).or_default().add(&tier);
    }
    Some(metrics)
}

/// Sums up the numbers of the shards.
pub(super) fn families(shards: Vec<Option<ShardTierMetrics>>) -> Vec<Family> {
    let shards: Vec<ShardTierMetrics> = shards.into_iter().flatten().collect();
    if shards.is_empty() {
        return Vec::new();
    }
    let mut topics = BTreeMap::<&String, TopicTier>::new();
    shards.iter().flat_map(|shard| &shard.topics).for_each(|(name, tier)| topics.entry(name).or_default().add(tier));
    let by_topic = |family: Family, value: fn(&TopicTier) -> f64| {
        topics.iter().fold(family, |family, (name, tier)| family.level(&[("topic", name)], value(tier)))
    };
    let total = |family: Family, value: fn(&TieringStats) -> u64| {
        family.count(&[], shards.iter().map(|shard| value(&shard.stats)).sum())
    };
    let mut families = vec![
        by_topic(
            Family::gauge(
                "ailurus_remote_size_bytes",
                "Size of the records in the object store, of the partitions that this broker leads.",
            ),
            |tier| tier.bytes as f64,
        ),
        by_topic(
            Family::gauge(
                "ailurus_remote_pending_offsets",
                "Offsets that are not in the object store, of the tiered partitions that this broker leads.",
            ),
            |tier| tier.pending_offsets as f64,
        ),
        by_topic(
            Family::gauge(
                "ailurus_remote_pending_seconds",
                "The longest time for which this broker has seen a tiered partition with records that await their upload.",
            ),
            |tier| tier.pending_ms as f64 / 1000.0,
        ),
        by_topic(
            Family::gauge(
                "ailurus_remote_late_partitions",
                "Tiered partitions that this broker leads, and whose records await their upload for longer than the settings allow.",
            ),
            |tier| tier.late_partitions as f64,
        ),
        total(Family::counter("ailurus_remote_uploads_total", "Objects written to the object store."), |it| it.uploads),
        total(Family::counter("ailurus_remote_uploaded_bytes_total", "Bytes written to the object store."), |it| {
            it.uploaded_bytes
        }),
        total(Family::counter("ailurus_remote_read_bytes_total", "Bytes read from the object store."), |it| {
            it.read_bytes
        }),
        total(Family::counter("ailurus_remote_deletions_total", "Objects deleted from the object store."), |it| {
            it.deletions
        }),
        total(
            Family::counter(
                "ailurus_remote_failures_total",
                "Uploads, sweeps and other background work on the object store that failed, and is repeated.",
            ),
            |it| it.failures,
        ),
    ];
    families.extend(damage_families(by_topic, total));
    families.extend(standing_families(&shards));
    families
}

/// Returns the metrics of a store that is ahead of the cluster's state, or foreign to it.
fn standing_families(shards: &[ShardTierMetrics]) -> [Family; 2] {
    let refused = Family::gauge(
        "ailurus_remote_refused",
        "1 if this broker leaves the object store alone, because it is another cluster's or newer than this one.",
    );
    let unknown = Family::gauge(
        "ailurus_remote_unknown_objects",
        "Objects that the cluster neither needs nor has retired. Only the controller counts them.",
    );
    [
        refused.level(&[], f64::from(u8::from(shards.iter().any(|shard| shard.stats.is_refused)))),
        unknown.level(&[], shards.iter().map(|shard| shard.stats.unknown_objects).sum::<u64>() as f64),
    ]
}

/// Returns the metrics of damaged objects, and of their checks and repairs.
fn damage_families(
    by_topic: impl Fn(Family, fn(&TopicTier) -> f64) -> Family,
    total: impl Fn(Family, fn(&TieringStats) -> u64) -> Family,
) -> [Family; 5] {
    let objects = Family::gauge(
        "ailurus_remote_damaged_objects",
        "Objects that are known to be missing or damaged, of the partitions that this broker leads.",
    );
    let offsets = Family::gauge(
        "ailurus_remote_damaged_offsets",
        "Offsets that cannot be read from the object store because of these objects.",
    );
    let repairs =
        Family::counter("ailurus_remote_repairs_total", "Damaged objects that were replaced from good copies.");
    let bytes = Family::counter(
        "ailurus_remote_scrub_bytes_total",
        "Bytes downloaded to check objects, by the scrubber or before their records leave the disk.",
    );
    let passes = Family::counter(
        "ailurus_remote_scrub_passes_total",
        "Passes of the scrubber over all objects of one partition that have ended.",
    );
    [
        by_topic(objects, |tier| tier.damaged_objects as f64),
        by_topic(offsets, |tier| tier.damaged_offsets as f64),
        total(repairs, |it| it.repairs),
        total(bytes, |it| it.scrubbed_bytes),
        total(passes, |it| it.scrub_passes),
    ]
}
