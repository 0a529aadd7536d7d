//! The records of tiered partitions that are not in the object store yet.

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_rt as rt;
use serde::{Deserialize, Serialize};

use super::logs::ClusterLogs;
use super::notes::Notes;
use crate::reports::BrokerQuestion;
use crate::shard::{ConsoleShard, WorkContext};

/// Asks a broker for the bytes that await their upload in the partitions that it leads.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PendingUploads;

impl BrokerQuestion for PendingUploads {
    const NAME: &'static str = "pending-uploads";
    /// The topic, the partition and the bytes.
    type Answer = Vec<(String, i32, u64)>;

    async fn answer(self, shard: Rc<ConsoleShard>) -> Self::Answer {
        shard.on_all(|part| read_shard(part.cluster())).await.concat()
    }
}

async fn read_shard(cluster: Rc<ClusterShard>) -> Vec<(String, i32, u64)> {
    let mut pending = Vec::new();
    for partition in cluster.partitions() {
        rt::yield_if_needed().await;
        if partition.config().remote_storage_enable && partition.high_watermark().is_some() {
            let (id, bytes) = (partition.id(), partition.remote().pending_upload_bytes());
            let name = cluster.state().topic_by_id(id.topic).filter(|_| bytes > 0).map(|topic| topic.name.to_string());
            pending.extend(name.map(|name| (name, id.partition.0, bytes)));
        }
    }
    pending
}

/// Adds the bytes that await their upload to the tiered ones of `logs`.
pub(crate) async fn add_pending_uploads(context: &WorkContext, logs: &mut ClusterLogs, notes: &mut Notes) {
    if !logs.has_tiered() {
        return;
    }
    for (topic, partition, bytes) in notes.answers(context.ask_brokers(PendingUploads).await).into_iter().flatten() {
        if let Some(log) = logs.get_mut(&topic, partition) {
            log.pending_bytes = bytes;
        }
        rt::yield_if_needed().await;
    }
}
