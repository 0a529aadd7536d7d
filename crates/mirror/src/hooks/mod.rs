//! The mirrors as a service of the broker: their start and stop, their `requests`, their `metrics`,
//! and their orders in the `audit` log.

mod audit;
mod metrics;
mod requests;

use std::rc::Rc;

use ailurus_client::BearerEffects;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::Command;
use ailurus_cluster::health::Finding;
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_cluster::upgrade::status::LevelGain;
use ailurus_coordinator::Groups;
use ailurus_model::FormatLevel;
use ailurus_rt::{BorrowingFuture, Lane, LocalBoxFuture, Sharded};
use ailurus_security::audit::AuditedChange;
use ailurus_service::metric::Family;
use ailurus_service::{
    Answering, CommitCheck, HealthInquiry, Service, ServiceRequest, answer, answer_after_catch_up, routing,
};
use ailurus_wire::ApiKey;

use crate::service::MirrorService;
use crate::{check, follow, status};

/// A handle to the mirrors of the whole broker. It can be copied freely and used on any shard.
#[derive(Clone, Copy)]
pub struct Mirrors {
    parts: Sharded<MirrorService>,
}

impl Mirrors {
    /// Starts the mirrors on every shard. Must be called on shard 0.
    #[inline(never)]
    pub fn start(cluster: Sharded<ClusterShard>, groups: Groups, effects: BearerEffects) -> LocalBoxFuture<Self> {
        Box::pin(async move {
            let parts = Sharded::start(move |_| MirrorService::new(cluster.local(), groups, effects)).await;
            let start = move |part: &Rc<MirrorService>| {
                part.start(parts);
                part.spawn(check::run(part.clone()));
            };
            parts.map(Lane::Cluster, start).await;
            parts.local().spawn(follow::run(parts.local()));
            Mirrors { parts }
        })
    }
}

impl Service for Mirrors {
    fn stop(&self) -> LocalBoxFuture<()> {
        let parts = self.parts;
        Box::pin(async move {
            parts.map_async(Lane::Cluster, async |part: Rc<MirrorService>| part.close().await).await;
            routing::stop(parts).await;
        })
    }

    fn gains(&self) -> &'static [LevelGain] {
        &[
            (FormatLevel::SECOND, "mirrors can copy the topics of another cluster"),
            (FormatLevel::THIRD, "mirrors can renew their tokens, and log in with IAM or a delegation token"),
        ]
    }

    fn metrics(&self) -> LocalBoxFuture<Vec<Family>> {
        let parts = self.parts;
        Box::pin(async move { metrics::families(parts.map_async(Lane::Admin, metrics::of_shard).await) })
    }

    fn example_metrics() -> Vec<Family> {
        metrics::examples()
    }

    fn findings<'a>(&'a self, _: HealthInquiry<'a>) -> BorrowingFuture<'a, Vec<Finding>> {
        Box::pin(async move {
            let (service, mut findings) = (self.parts.local(), Vec::new());
            for id in service.ids(None) {
                findings.extend(status::findings(&service, id).await);
            }
            findings
        })
    }

    fn serve<'a>(&self, api: ApiKey, request: &'a mut dyn ServiceRequest) -> Option<Answering<'a>> {
        match api {
            ApiKey::AlterMirror => Some(answer_after_catch_up(self.parts, request, requests::alter_mirror)),
            ApiKey::DescribeMirrors => Some(answer_after_catch_up(self.parts, request, requests::describe_mirrors)),
            ApiKey::VerifyMirror => Some(answer(self.parts, request, requests::verify_mirror)),
            _ => None,
        }
    }

    fn describe(&self, command: &Command, place: usize, state: &ClusterState) -> Option<AuditedChange> {
        let Command::Mirror(orders) = command else { return None };
        Some(audit::describe(&orders[place], state))
    }

    /// Refuses a commit that the commits of the group's members on a source would undo.
    fn commit_check(&self, group: &str, topics: &mut dyn Iterator<Item = &str>) -> Option<CommitCheck> {
        let (parts, service) = (self.parts, self.parts.local());
        let mirrors = Some(service.mirrors_of(topics)).filter(|all| !all.is_empty())?;
        let (owner, group) = (service.cluster.shard_of(service.groups.partition_of(group)?)?, group.to_owned());
        let ask = async move |part: Rc<MirrorService>| mirrors.iter().any(|id| part.is_active_on_source(*id, &group));
        Some(Box::pin(async move {
            match parts.on_async(owner, Lane::Kafka, ask).await {
                true => Err("the group has members on the source of a mirror"),
                false => Ok(()),
            }
        }))
    }
}
