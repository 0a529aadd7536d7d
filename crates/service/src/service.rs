//! The trait that a feature implements.

use std::any::Any;
use std::future::ready;

use ailurus_cluster::controller::command::Command;
use ailurus_cluster::health::{Finding, Health};
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_cluster::upgrade::status::LevelGain;
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt::{BorrowingFuture, LocalBoxFuture};
use ailurus_security::audit::AuditedChange;
use ailurus_settings::TopicConfig;
use ailurus_wire::ApiKey;
use ailurus_wire::describe_health::DescribeHealthResponse;
use ailurus_wire::skip_damage::Damage;

use crate::check::BatchCheck;
use crate::memory::MemoryPart;
use crate::metric::Family;
use crate::request::{Answering, ServiceRequest};

/// A running feature of the broker. The value is a handle: it can be used on any shard, and keeps
/// its state in an `rt::Sharded`. Except for the stop, each method has a default for a service that
/// has nothing to add.
pub trait Service: Any + Send + Sync {
    /// Stops the service on all shards. It is called once, on shard 0.
    fn stop(&self) -> LocalBoxFuture<()>;

    /// Returns the service's part of `memory.bytes`. The plan is made before any service starts.
    fn memory() -> Option<MemoryPart>
    where
        Self: Sized,
    {
        None
    }

    /// Returns the format levels that the service needs, for `ailurus cluster upgrade status`.
    fn gains(&self) -> &'static [LevelGain] {
        &[]
    }

    /// Returns the metrics of all shards of this broker.
    fn metrics(&self) -> LocalBoxFuture<Vec<Family>> {
        Box::pin(ready(Vec::new()))
    }

    /// Returns every family that [`Service::metrics`] can return, with a sample for each kind of
    /// label. The reference page of the metrics is generated from them.
    fn example_metrics() -> Vec<Family>
    where
        Self: Sized,
    {
        Vec::new()
    }

    /// Returns the problems and risks of the service in the whole cluster.
    fn findings<'a>(&'a self, _inquiry: HealthInquiry<'a>) -> BorrowingFuture<'a, Vec<Finding>> {
        Box::pin(ready(Vec::new()))
    }

    /// Serves a private request with [`answer`](crate::answer). Returns `None` if `api` is not one
    /// of this service.
    fn serve<'a>(&self, _api: ApiKey, _request: &'a mut dyn ServiceRequest) -> Option<Answering<'a>> {
        None
    }

    /// Describes the item at `place` of a command for the audit log. A service must describe its
    /// own commands that it passes to [`ServiceRequest::submit`].
    fn describe(&self, _command: &Command, _place: usize, _state: &ClusterState) -> Option<AuditedChange> {
        None
    }

    /// Returns the check for the batches of a topic that requires schemas.
    fn batch_check(&self, _topic: &str, _config: &TopicConfig) -> Option<Box<dyn BatchCheck>> {
        None
    }

    /// Returns the check for a commit of offsets in `topics` by a client that is no member of
    /// `group`. Returns `None` at once for topics that do not concern the service.
    fn commit_check(&self, _group: &str, _topics: &mut dyn Iterator<Item = &str>) -> Option<CommitCheck> {
        None
    }

    /// Lists or removes the damage in the records of `partition` that the service stores.
    fn skip_damage(&self, _partition: TopicIdPartition, _at: Option<Offset>, _only_lists: bool) -> SkippedDamage {
        Box::pin(ready(Ok(Vec::new())))
    }
}

/// An operator's question about the health of the cluster.
pub struct HealthInquiry<'a> {
    /// The health of the brokers and the replicas.
    pub health: &'a Health,
    /// The topic whose partitions the operator wants to see.
    pub topic: Option<&'a str>,
    /// The response, in which a service fills its own fields.
    pub response: &'a mut DescribeHealthResponse,
}

/// A check of a commit. An error is the reason for the log.
pub type CommitCheck = LocalBoxFuture<Result<(), &'static str>>;

/// The damage that was found or removed, or the reason of a failure.
pub type SkippedDamage = LocalBoxFuture<Result<Vec<Damage>, String>>;
