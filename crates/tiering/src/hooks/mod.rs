//! Tiered storage as a service of the broker: its requests (`store`, `upload`), its `health`, its
//! `memory` and its `metrics`.

mod health;
mod memory;
mod metrics;
mod store;
mod upload;

use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::Command;
use ailurus_cluster::controller::restore::RestoreOrder;
use ailurus_cluster::health::Finding;
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_cluster::upgrade::status::LevelGain;
use ailurus_coordinator::Groups;
use ailurus_model::{FormatLevel, Offset, TopicIdPartition};
use ailurus_rt::{BorrowingFuture, Lane, LocalBoxFuture, Sharded};
use ailurus_security::acl::CLUSTER_NAME;
use ailurus_security::audit::AuditedChange;
use ailurus_service::audit::{change, created};
use ailurus_service::metric::Family;
use ailurus_service::{Answering, HealthInquiry, MemoryPart, Service, ServiceRequest, SkippedDamage, answer};
use ailurus_wire::ApiKey;
use ailurus_wire::skip_damage::Damage;
use serde_json::{Value, json};

use crate::damage::repair::{self, RepairMode, TierDamage};
use crate::lifecycle;
use crate::shard::TieringShard;

const GAINS: &[LevelGain] = &[
    (FormatLevel::SECOND, "topics can keep their records in an object store"),
    (
        FormatLevel::THIRD,
        "the byte rates of the store, and remote.storage.new.topics.enable, can be set while brokers run",
    ),
    (FormatLevel::THIRD, "remote.delete.delay.ms can be set while brokers run"),
    (FormatLevel::THIRD, "`ailurus storage restore` can bring deleted topics back, and works on a read-only store"),
    (FormatLevel::THIRD, "the delay of deletions in the object store continues when the controller changes"),
    (FormatLevel::THIRD, "damage in the object store stays known when a leader changes"),
];

/// A handle to the tiered storage of the whole broker. It can be used on any shard.
#[derive(Clone, Copy)]
pub struct TieredStorage(Sharded<TieringShard>);

impl TieredStorage {
    /// Starts tiered storage on all shards. Must be called on shard 0.
    pub fn start(cluster: Sharded<ClusterShard>, groups: Groups) -> LocalBoxFuture<Self> {
        Box::pin(async move { TieredStorage(lifecycle::start(cluster, groups).await) })
    }

    /// Returns this shard's part.
    pub fn local(&self) -> Rc<TieringShard> {
        self.0.local()
    }
}

impl Service for TieredStorage {
    fn stop(&self) -> LocalBoxFuture<()> {
        lifecycle::stop(self.0)
    }

    fn memory() -> Option<MemoryPart> {
        Some(memory::PART)
    }

    fn gains(&self) -> &'static [LevelGain] {
        GAINS
    }

    fn metrics(&self) -> LocalBoxFuture<Vec<Family>> {
        let shards = self.0;
        Box::pin(async move { metrics::families(shards.map_async(Lane::Admin, metrics::of_shard).await) })
    }

    fn example_metrics() -> Vec<Family> {
        metrics::examples()
    }

    fn findings<'a>(&'a self, inquiry: HealthInquiry<'a>) -> BorrowingFuture<'a, Vec<Finding>> {
        Box::pin(async move { health::inquire(&self.local(), inquiry).await })
    }

    fn serve<'a>(&self, api: ApiKey, request: &'a mut dyn ServiceRequest) -> Option<Answering<'a>> {
        match api {
            ApiKey::UploadStore => Some(answer(self.local(), request, upload::upload_store)),
            ApiKey::VerifyStore => Some(answer(self.local(), request, store::verify_store)),
            ApiKey::RestoreStore => Some(answer(self.local(), request, store::restore_store)),
            _ => None,
        }
    }

    fn describe(&self, command: &Command, _: usize, _: &ClusterState) -> Option<AuditedChange> {
        let Command::Restore(order) = command else { return None };
        Some(match order {
            RestoreOrder::View(topic, ..) => AuditedChange { operation: "Restore", ..created(topic) },
            RestoreOrder::Topic(topic, _, _, until_ms) | RestoreOrder::Undelete(topic, _, _, until_ms) => {
                let mut restored = AuditedChange { operation: "Restore", ..created(topic) };
                restored.details["until_ms"] = json!(until_ms);
                restored
            }
            RestoreOrder::Begin { .. } => change("BeginRestore", "Cluster", CLUSTER_NAME, Value::Null),
            RestoreOrder::End => change("FinishRestore", "Cluster", CLUSTER_NAME, Value::Null),
        })
    }

    fn skip_damage(&self, partition: TopicIdPartition, at: Option<Offset>, only_lists: bool) -> SkippedDamage {
        let (local, mode) = (self.local(), if only_lists { RepairMode::Plan } else { RepairMode::Skip });
        let described = |TierDamage { name, what, offsets, .. }: TierDamage| {
            let reason = format!("the object {name} {what}").into();
            Damage { first_offset: offsets.start.0, end_offset: offsets.end.0, reason }
        };
        Box::pin(
            async move { Ok(repair::skip(&local, partition, at, mode).await?.into_iter().map(described).collect()) },
        )
    }
}
