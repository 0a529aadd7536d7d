//! The partitions that have lost all their replicas and have begun empty.
//!
//! The cluster's state does not have this fact. Each broker derives it from the records of the
//! controller's log, also when it replays them at its start. A snapshot replaces the records before
//! it, so a broker that starts after a snapshot does not learn of earlier losses.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_model::{PartitionId, TopicId, TopicIdPartition};

use crate::metadata::change::{Change, Delta};
use crate::metadata::mirrors::MirrorChange;
use crate::metadata::state::ClusterState;

/// Time for which a loss is reported. It outlasts a long weekend.
const REPORTED_FOR: Duration = Duration::from_secs(7 * 24 * 3600);
/// Maximum number of partitions that one line of the log names.
const NAMES_PER_LINE: usize = 100;

/// The latest loss of each partition, in milliseconds since 1970.
#[derive(Clone, Default, Debug)]
pub(crate) struct Emptied(BTreeMap<TopicIdPartition, i64>);

impl Emptied {
    /// Notes the losses in `delta`, which was decided at `time_ms`. `state` is the state before it.
    pub(crate) fn note(&mut self, state: &ClusterState, delta: &Delta, time_ms: i64) {
        let before = self.0.len();
        self.0.extend(emptied_by(state, delta).map(|partition| (partition, time_ms)));
        if self.0.len() > before {
            self.0.retain(|partition, _| state.partition(*partition).is_some());
        }
    }

    /// Returns the losses that are still reported, each with its age.
    pub(crate) fn recent(&self, now_ms: i64) -> BTreeMap<TopicIdPartition, Duration> {
        let ages = self.0.iter().map(|(partition, at)| (*partition, Duration::from_millis(now_ms.abs_diff(*at))));
        ages.filter(|(_, age)| *age < REPORTED_FOR).collect()
    }
}

/// Returns the partitions that `delta` refounds with a new replica. `state` is the state before it.
pub(crate) fn emptied_by(state: &ClusterState, delta: &Delta) -> impl Iterator<Item = TopicIdPartition> {
    let changes = if is_recopy(delta) { &[] } else { &delta.changes[..] };
    changes.iter().filter_map(|change| match change {
        Change::PartitionRefounded { topic, partition, founder } if founder.id > state.last_replica().0 => {
            Some(TopicIdPartition { topic: TopicId(*topic), partition: PartitionId(*partition) })
        }
        _ => None,
    })
}

/// Returns whether `delta` empties partitions on purpose, so that a mirror copies them again.
pub(crate) fn is_recopy(delta: &Delta) -> bool {
    matches!(delta.changes.first(), Some(Change::Mirror(MirrorChange::Recopied(_))))
}

/// Returns the names of those `partitions` that exist, as `TOPIC:NUMBER`.
pub(crate) fn names(state: &ClusterState, partitions: impl Iterator<Item = TopicIdPartition>) -> Vec<String> {
    partitions.filter_map(|id| Some(format!("{}:{}", state.topic_by_id(id.topic)?.name, id.partition.0))).collect()
}

/// Logs the names of emptied partitions.
pub(crate) fn log(names: &[String]) {
    for part in names.chunks(NAMES_PER_LINE) {
        tracing::error!(partitions = %part.join(","), "partitions have lost all their replicas and have begun empty, or with their uploaded records");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::change::StoredReplica;

    #[test]
    fn only_a_partition_without_a_survivor_is_reported_and_only_for_a_week() {
        let on = |id| StoredReplica { broker: 1, id };
        let created = |partition, id| Change::PartitionCreated { topic: 7, partition, replicas: vec![on(id)] };
        let topic = Change::TopicCreated { id: 7, name: "t".into(), replication_factor: None, configs: vec![] };
        let (mut state, mut emptied) = (ClusterState::default(), Emptied::default());
        state.apply(&Delta { changes: vec![topic, created(0, 16), created(1, 17)] });
        let refounded = |partition, id| Change::PartitionRefounded { topic: 7, partition, founder: on(id) };
        emptied.note(&state, &Delta { changes: vec![refounded(0, 16), refounded(1, 18)] }, 1000);
        let week_ms = REPORTED_FOR.as_millis() as i64;
        assert_eq!(names(&state, emptied.recent(week_ms).into_keys()), ["t:1"]);
        assert_eq!(emptied.recent(week_ms + 1000), BTreeMap::new());
    }
}
