//! Handles UploadStore, a request that only Ailurus has.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_cluster::{ClusterShard, OFFSETS_TOPIC};
use ailurus_model::{Revision, TopicId};
use ailurus_security::acl::Operation;
use ailurus_service::ServiceRequest;
use ailurus_wire::upload_store::{UploadPartition, UploadStoreRequest, UploadStoreResponse, UploadTopic};
use ailurus_wire::{ErrorCode, Str};

use crate::pending::{self, PartitionProgress};
use crate::shard::TieringShard;

pub(super) async fn upload_store(
    cluster: Rc<TieringShard>,
    request: &mut dyn ServiceRequest,
    body: UploadStoreRequest,
) -> UploadStoreResponse {
    if let Err(error_code) = request.check_cluster(Operation::Alter) {
        return UploadStoreResponse { error_code, ..Default::default() };
    }
    let refused = |error_code, why: &str| UploadStoreResponse {
        error_code,
        error_message: Some(why.into()),
        ..Default::default()
    };
    if cluster.stats().is_none() {
        return refused(ErrorCode::InvalidRequest, "the broker has no remote.storage.url");
    }
    if cluster.settings().remote_storage_read_only {
        return refused(
            ErrorCode::InvalidRequest,
            "the broker only reads the store, because of remote.storage.read.only",
        );
    }
    let revision = match u64::try_from(body.revision) {
        Ok(revision) => Revision(revision),
        Err(_) if cluster.catch_up().await => cluster.state().revision(),
        Err(_) => return refused(ErrorCode::RequestTimedOut, "there is no controller"),
    };
    if cluster.state().revision() < revision {
        return refused(ErrorCode::RequestTimedOut, "the broker has not yet applied the latest state of the cluster");
    }
    let mut topics = wanted(&cluster, body.topics.as_deref());
    let progress = pending::upload_now(&cluster, topics.keys().copied().collect(), revision).await;
    for partition in &progress.partitions {
        topics.entry(partition.id.topic).and_modify(|topic| topic.partitions.push(described(partition)));
    }
    UploadStoreResponse {
        revision: revision.0.cast_signed(),
        is_cluster_saved: progress.is_cluster_saved,
        failure: progress.failure.map(Into::into),
        topics: topics.into_values().collect(),
        error_message: None,
        ..Default::default()
    }
}

/// Returns those of the topics with these `names` that the store has a part of.
fn wanted(cluster: &ClusterShard, names: Option<&[Str]>) -> BTreeMap<TopicId, UploadTopic> {
    let state = cluster.state();
    let named: Vec<_> = match names {
        Some(names) => names.iter().filter_map(|name| state.topic(name)).collect(),
        None => state.topics().collect(),
    };
    let stored =
        named.into_iter().filter(|it| *it.name == *OFFSETS_TOPIC || cluster.topic_config(it).remote_storage_enable);
    stored
        .map(|it| {
            (
                it.id,
                UploadTopic {
                    name: (&*it.name).into(),
                    partitions_count: it.partitions.len() as i32,
                    partitions: Vec::new(),
                },
            )
        })
        .collect()
}

fn described(partition: &PartitionProgress) -> UploadPartition {
    UploadPartition {
        partition_index: partition.id.partition.0,
        end_offset: partition.end.0,
        stable_offset: partition.stable_end.0,
        saved_offset: partition.saved_end.map_or(-1, |end| end.0),
        pending_bytes: partition.pending_bytes.cast_signed(),
        is_paused: partition.is_paused,
    }
}
