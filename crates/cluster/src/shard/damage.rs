//! Damaged records in the logs of a shard, together with the names of their topics.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_model::{Offset, TopicIdPartition};
use ailurus_storage::DamagedRange;

use crate::shard::ClusterShard;

/// A range of damaged records and the partition that contains it.
#[derive(Clone, Debug)]
pub struct LocatedDamage {
    /// Name of the topic. `None` for the controller's log.
    pub topic: Option<Rc<str>>,
    /// The partition that contains the records.
    pub partition: TopicIdPartition,
    /// The range of offsets, and its position in a file.
    pub damage: DamagedRange,
}

impl ClusterShard {
    /// Returns the damage that readers on this shard have found and that still exists.
    pub fn damages(&self) -> Vec<LocatedDamage> {
        let state = self.state();
        let name = |partition: TopicIdPartition| Some(state.topic_by_id(partition.topic)?.name.clone());
        let located = |(partition, damage): (TopicIdPartition, DamagedRange)| LocatedDamage {
            topic: name(partition),
            partition,
            damage,
        };
        self.storage().damages().into_iter().map(located).collect()
    }
}

/// Logs each damaged range once, however often it is read. Runs until the future is dropped.
pub(crate) async fn report(cluster: Rc<ClusterShard>) {
    let mut told: BTreeSet<(TopicIdPartition, Offset)> = BTreeSet::new();
    loop {
        let noted = cluster.storage().damage_noted().notified();
        let damages = cluster.damages();
        for LocatedDamage { topic, partition, damage } in &damages {
            if told.insert((*partition, damage.from)) {
                let topic = topic.as_deref().unwrap_or("(cluster metadata)");
                let (partition, offset, next) = (partition.partition, damage.from, damage.to);
                tracing::error!(
                    %topic, %partition, %offset, %next, path = %damage.path.display(), position = damage.position,
                    reason = damage.what,
                    "damaged records cannot be read; `ailurus topic skip-damage` removes them if no replica has them"
                );
            }
        }
        // Forget ranges that were removed, so that new damage in the same place is logged again.
        told.retain(|(partition, from)| {
            damages.iter().any(|known| known.partition == *partition && known.damage.from == *from)
        });
        noted.await;
    }
}
