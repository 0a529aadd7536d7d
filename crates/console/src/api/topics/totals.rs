//! The figures of a topic, summed over its partitions.

use ailurus_client::{PartitionMetadata, TopicMetadata};
use ailurus_cluster::ClusterShard;
use serde::Serialize;

use crate::api::offsets::logs::LedLog;
use crate::api::offsets::viewer::Viewer;

/// The contents and the traffic of one or more logs. A figure is null if no leader has told it.
#[derive(Debug, Default, PartialEq, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct LogFigures {
    /// The offsets between start and end. Compaction and transaction markers make this more than
    /// the number of records.
    pub(super) records: Option<i64>,
    /// The size of one replica on its disk. Null without the right Describe on the cluster.
    pub(super) size_bytes: Option<u64>,
    /// The size of one replica on its disk and in the object store. A record in both places counts
    /// once. Null without the right Describe on the cluster.
    pub(super) total_bytes: Option<u64>,
    /// The size in the object store. Null unless the topic is tiered, and without the right
    /// Describe on the cluster.
    pub(super) remote_bytes: Option<u64>,
    /// The longest time for which records have awaited their upload. Null unless the topic is
    /// tiered.
    pub(super) upload_pending_ms: Option<u64>,
    /// Records appended per second, since a reading that is at most 90 s old. The first request
    /// after a longer pause may get null.
    pub(super) records_per_second: Option<f64>,
    /// Bytes appended per second. Null without the right Describe on the cluster.
    pub(super) bytes_per_second: Option<f64>,
}

impl LogFigures {
    pub(super) fn of<'a>(logs: impl Iterator<Item = &'a LedLog> + Clone, with_sizes: bool) -> LogFigures {
        if logs.clone().next().is_none() {
            return LogFigures::default();
        }
        let rate = |pick: fn((f32, f32)) -> f32| {
            let sum: Option<f64> = logs.clone().map(|log| log.rates.map(|rates| f64::from(pick(rates)))).sum();
            sum.map(|sum| (sum * 100.0).round() / 100.0)
        };
        let tiers = logs.clone().filter_map(|log| log.tier);
        let upload_pending_ms = tiers.clone().map(|(_, pending_ms)| pending_ms).max();
        LogFigures {
            remote_bytes: upload_pending_ms.filter(|_| with_sizes).map(|_| tiers.map(|(bytes, _)| bytes).sum()),
            upload_pending_ms,
            records: Some(logs.clone().map(|log| (log.end - log.start).max(0)).sum()),
            size_bytes: with_sizes.then(|| logs.clone().map(|log| log.size_bytes).sum()),
            total_bytes: with_sizes.then(|| logs.clone().map(LedLog::total_bytes).sum()),
            records_per_second: rate(|rates| rates.0),
            bytes_per_second: rate(|rates| rates.1).filter(|_| with_sizes),
        }
    }
}

/// The ways in which a topic differs from a plain log.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TopicMarks {
    /// Whether a mirror copies it, so that clients cannot write to it.
    mirrored: bool,
    /// Whether it keeps records in the object store.
    tiered: bool,
    /// Whether compaction removes the older records of each key. Null without the right
    /// DescribeConfigs on the topic.
    compacted: Option<bool>,
}

impl TopicMarks {
    /// A topic that has just been deleted has no marks.
    pub(super) fn of(cluster: &ClusterShard, viewer: &Viewer<'_>, name: &str) -> TopicMarks {
        let state = cluster.state();
        let Some(topic) = state.topic(name) else { return TopicMarks::default() };
        let config = cluster.topic_config(topic);
        let compacted = viewer.sees_settings(name).then_some(config.cleanup_policy.compact);
        TopicMarks { mirrored: topic.is_mirrored(), tiered: config.remote_storage_enable, compacted }
    }
}

/// The partitions of a topic, counted.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct PartitionCounts {
    /// The number of partitions.
    pub(super) partition_count: usize,
    /// The replicas of the partition that has the fewest. A partition that moves has more.
    pub(super) replicas: usize,
    /// Partitions without a leader.
    leaderless: usize,
    /// Partitions with a leader, and with a replica that is not in sync.
    under_replicated: usize,
}

impl PartitionCounts {
    pub(super) fn of(topic: &TopicMetadata) -> PartitionCounts {
        let count = |test: fn(&PartitionMetadata) -> bool| topic.partitions.iter().filter(|it| test(it)).count();
        PartitionCounts {
            partition_count: topic.partitions.len(),
            replicas: topic.partitions.iter().map(|it| it.replicas.len()).min().unwrap_or(0),
            leaderless: count(|it| it.leader < 0),
            under_replicated: count(|it| it.leader >= 0 && it.isr.len() < it.replicas.len()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_figures_are_not_zero() {
        let log = |rates| LedLog { start: 5, end: 15, size_bytes: 100, rates, tier: None, pending_bytes: 0 };
        assert_eq!(LogFigures::of([].iter(), true), LogFigures::default());
        let known = [log(Some((1.5, 10.0))), log(Some((2.0, 20.0)))];
        let all = LogFigures::of(known.iter(), true);
        assert_eq!((all.records, all.size_bytes), (Some(20), Some(200)));
        assert_eq!((all.records_per_second, all.bytes_per_second), (Some(3.5), Some(30.0)));
        assert_eq!((all.remote_bytes, all.upload_pending_ms), (None, None));
        let tiered = [(7, 30), (8, 20)].map(|tier| LedLog { tier: Some(tier), ..known[0] });
        let shown = [true, false].map(|with_sizes| LogFigures::of(tiered.iter(), with_sizes));
        assert_eq!(shown.map(|it| (it.remote_bytes, it.upload_pending_ms)), [(Some(15), Some(30)), (None, Some(30))]);
        // The first log is mostly in the store, and the second one is wholly on its disk.
        let split = [(900, 40), (60, 30)].map(|(stored, pending_bytes)| LedLog {
            tier: Some((stored, 0)),
            pending_bytes,
            ..known[0]
        });
        assert_eq!(LogFigures::of(split.iter(), true).total_bytes, Some(940 + 100));
        let hidden = LogFigures::of(known.iter(), false);
        assert_eq!((hidden.size_bytes, hidden.bytes_per_second), (None, None));
        assert_eq!(LogFigures::of([known[0], log(None)].iter(), true).records_per_second, None);
    }
}
