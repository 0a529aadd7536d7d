//! Access to the mirrors from any shard, for the Kafka API and the metrics.
//!
//! All futures are boxed, so that the crates above do not compile the client of the source again.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::health::Finding;
use ailurus_cluster::metadata::mirrors::{Mirror, MirrorId};
use ailurus_coordinator::{CommitRequest, Groups};
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_rt::{self as rt, BorrowingFuture, Lane, LocalBoxFuture, Sharded};
use ailurus_service::routing::{self, LeaderService};
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterMirrorResponse};
use ailurus_wire::describe_mirrors::DescribedMirror;
use ailurus_wire::verify_mirror::VerifyMirrorResponse;

use crate::actions::{self, MirrorActionError, OrderSender};
use crate::service::MirrorService;
use crate::status::{self, TopicCopyMetrics};
use crate::{check, follow, verify};

/// A handle to the mirrors of the whole broker. It can be copied freely and used on any shard.
#[derive(Clone, Copy)]
pub struct Mirrors {
    parts: Sharded<MirrorService>,
}

impl Mirrors {
    /// Starts the mirrors on every shard. Must be called on shard 0.
    #[inline(never)]
    pub fn start(cluster: Sharded<ClusterShard>, groups: Groups) -> LocalBoxFuture<Self> {
        Box::pin(async move {
            let parts = Sharded::start(move |_| MirrorService::new(cluster.local(), groups)).await;
            let start = move |part: &Rc<MirrorService>| {
                part.start(parts);
                part.spawn(check::run(part.clone()));
            };
            parts.map(Lane::Cluster, start).await;
            parts.local().spawn(follow::run(parts.local()));
            Mirrors { parts }
        })
    }

    /// Stops the mirrors. Must be called before the group coordinator is stopped.
    #[inline(never)]
    pub fn stop(self) -> LocalBoxFuture<()> {
        Box::pin(async move {
            self.parts.map_async(Lane::Cluster, async |part: Rc<MirrorService>| part.close().await).await;
            routing::stop(self.parts).await;
        })
    }

    /// Carries out the request of an operator, whose right the caller has checked.
    ///
    /// # Errors
    /// [`MirrorActionError`].
    #[inline(never)]
    pub fn alter<'a>(
        self,
        request: &'a AlterMirrorRequest,
        submit: OrderSender<'a>,
    ) -> BorrowingFuture<'a, Result<AlterMirrorResponse, MirrorActionError>> {
        Box::pin(async move { actions::run(&self.parts.local(), request, &|command| submit(command)).await })
    }

    /// Describes the mirror with this name, or all mirrors.
    #[inline(never)]
    pub fn describe(self, name: Option<String>, with_partitions: bool) -> LocalBoxFuture<Vec<DescribedMirror>> {
        Box::pin(async move {
            let mut described = Vec::new();
            for id in self.ids(name.as_deref()) {
                described.extend(status::describe(&self.parts.local(), id, with_partitions).await);
            }
            described
        })
    }

    /// Returns the problems and risks of all mirrors.
    #[inline(never)]
    pub fn findings(self) -> LocalBoxFuture<Vec<Finding>> {
        Box::pin(async move {
            let mut findings = Vec::new();
            for id in self.ids(None) {
                findings.extend(status::findings(&self.parts.local(), id).await);
            }
            findings
        })
    }

    /// Compares a part of a partition that this broker leads with its source.
    ///
    /// # Errors
    /// The code for the client, and the reason.
    #[inline(never)]
    pub fn verify(
        self,
        partition: TopicIdPartition,
        from: Offset,
        wants_keys: bool,
        starts_check: bool,
    ) -> LocalBoxFuture<Result<VerifyMirrorResponse, (ErrorCode, String)>> {
        let compare = async move |part: Rc<MirrorService>| {
            let _pass = part.gate().enter().map_err(|_| verify::not_leader())?;
            rt::spawn(rt::TaskClass::Admin, async move {
                verify::answer(&part, partition, from, wants_keys, starts_check).await
            })
            .await
        };
        Box::pin(async move {
            let owner = self.parts.local().cluster.shard_of(partition).ok_or_else(verify::not_leader)?;
            self.parts.on_async(owner, Lane::Kafka, compare).await
        })
    }

    /// Returns whether the group of a commit has members on a source, whose commits would undo it.
    /// Returns `None` unless the commit is for mirrored topics, and comes from no member.
    #[inline(never)]
    pub fn undoes(self, commit: &CommitRequest) -> Option<LocalBoxFuture<bool>> {
        let service = Some(self.parts.local()).filter(|_| commit.generation < 0)?;
        let topics = commit.topics.iter().filter(|(_, partitions)| !partitions.is_empty());
        let mirrors = Some(service.mirrors_of(topics.map(|(name, _)| &**name))).filter(|all| !all.is_empty())?;
        let (owner, group) =
            (service.cluster.shard_of(service.groups.partition_of(&commit.group_id)?)?, commit.group_id.clone());
        let ask = async move |part: Rc<MirrorService>| mirrors.iter().any(|id| part.is_active_on_source(*id, &group));
        Some(Box::pin(async move { self.parts.on_async(owner, Lane::Kafka, ask).await }))
    }

    /// Returns the sums for the partitions that this shard leads, by the names of mirror and topic.
    #[inline(never)]
    pub fn metrics_here(self) -> LocalBoxFuture<BTreeMap<(String, String), TopicCopyMetrics>> {
        let service = self.parts.local();
        Box::pin(async move { status::metrics(&service).await })
    }

    /// Returns the bytes that this shard has copied since the broker started, by mirror.
    pub fn copied_bytes_here(self) -> BTreeMap<String, u64> {
        self.parts.local().copiers.borrow().totals()
    }

    /// Returns whether each mirror is paused, and the number of its problems, by its name.
    pub fn states(self) -> BTreeMap<String, (bool, usize)> {
        let service = self.parts.local();
        let state = service.cluster.state();
        let of_mirror = |(_, Mirror { definition, notes, .. }): (_, &Mirror)| {
            (definition.name.clone(), (definition.is_paused, notes.iter().filter(|note| note.is_problem).count()))
        };
        state.mirrors().iter().map(of_mirror).collect()
    }

    fn ids(self, name: Option<&str>) -> Vec<MirrorId> {
        let service = self.parts.local();
        let state = service.cluster.state();
        let wanted = state.mirrors().iter().filter(|(_, it)| name.is_none_or(|name| it.definition.name == name));
        wanted.map(|(id, _)| id).collect()
    }
}
