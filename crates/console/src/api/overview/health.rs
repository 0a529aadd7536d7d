//! The health of the cluster in sentences, as `ailurus cluster health` reports it.

use ailurus_cluster::ClusterShard;
use ailurus_wire::describe_health::{BrokerHealth, DescribeHealthResponse, Finding};
use serde::Serialize;

use crate::api::offsets::viewer::Viewer;
use crate::http::{ApiCaller, ApiError, Json};
use crate::shard::WorkContext;

/// Maximum number of findings in an answer. Problems come first.
const FINDINGS_MAX: usize = 50;

/// The cluster as the broker that answers sees it.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ClusterOverview {
    cluster_id: String,
    /// The release of the broker that answers.
    release: String,
    /// The broker that answers.
    seen_by: i32,
    controller: Option<i32>,
    /// Whether no finding is a problem.
    healthy: bool,
    /// The first 50 problems and risks.
    findings: Vec<HealthFinding>,
    findings_total: usize,
    brokers: Vec<OverviewBroker>,
    /// The number of topics, without the internal ones.
    topics: usize,
    /// The number of partitions of these topics.
    partitions: usize,
    /// The number of these topics that the user may not describe, and that lists leave out.
    hidden_topics: usize,
    /// The number of internal topics.
    internal_topics: usize,
    /// The number of their partitions. The leaders and replicas of the brokers include them.
    internal_partitions: usize,
    /// The number of partitions that move between brokers.
    moving_partitions: usize,
}

/// A problem, or a risk in a cluster that is healthy.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct HealthFinding {
    problem: bool,
    /// The effect.
    what: String,
    /// The cause.
    why: String,
    /// What happens next, or what an operator must do.
    next: String,
    age_ms: Option<u64>,
    partition_count: i32,
    /// The first of the affected partitions, as `TOPIC:NUMBER`.
    partitions: Vec<String>,
}

/// A member of the cluster.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct OverviewBroker {
    id: i32,
    /// `starting`, `serving`, `out of disk space`, `stopping` or `unreachable`.
    state: String,
    /// The time for which the broker has been in this state.
    age_ms: i64,
    /// `drained` or `decommissioning`.
    mode: Option<String>,
    cluster_address: Option<String>,
    leaders: i32,
    replicas: i32,
}

/// Describes the health of the cluster. Needs the right Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/overview", tag = "overview", operation_id = "describe_overview",
    responses((status = 200, body = ClusterOverview))))]
pub(super) async fn describe(caller: ApiCaller) -> Result<Json<ClusterOverview>, ApiError> {
    let describe = async move |context: WorkContext| {
        let health = context.client.describe_health(None).await?;
        let health = health.ok_or_else(|| ApiError::unavailable("the broker did not report its health"))?;
        Ok(overview(&context.shard.cluster(), &Viewer::of(&context), &health))
    };
    caller.run(describe).await.map(Json)
}

fn overview(cluster: &ClusterShard, viewer: &Viewer<'_>, health: &DescribeHealthResponse) -> ClusterOverview {
    let state = cluster.state();
    let topics = |is_internal| state.topics().filter(move |topic| topic.is_internal() == is_internal);
    let sizes = |is_internal| topics(is_internal).map(|topic| topic.partitions.len());
    let (problems, risks): (Vec<_>, Vec<_>) = health.findings.iter().partition(|finding| finding.is_problem);
    ClusterOverview {
        cluster_id: cluster.cluster_id().to_owned(),
        release: cluster.release().name.to_string(),
        seen_by: health.broker_id,
        controller: Some(health.controller_id).filter(|id| *id >= 0),
        healthy: problems.is_empty(),
        findings: problems.into_iter().chain(risks).take(FINDINGS_MAX).map(finding).collect(),
        findings_total: health.findings.len(),
        brokers: health.brokers.iter().map(broker).collect(),
        topics: sizes(false).count(),
        partitions: sizes(false).sum(),
        hidden_topics: topics(false).filter(|topic| !viewer.sees_topic(&topic.name)).count(),
        internal_topics: sizes(true).count(),
        internal_partitions: sizes(true).sum(),
        moving_partitions: state.plan().moves.len(),
    }
}

fn finding(finding: &Finding) -> HealthFinding {
    HealthFinding {
        problem: finding.is_problem,
        what: finding.what.to_string(),
        why: finding.why.to_string(),
        next: finding.next.to_string(),
        age_ms: u64::try_from(finding.age_ms).ok(),
        partition_count: finding.partition_count,
        partitions: finding.partitions.iter().map(ToString::to_string).collect(),
    }
}

fn broker(broker: &BrokerHealth) -> OverviewBroker {
    OverviewBroker {
        id: broker.broker_id,
        state: broker.presence.to_string(),
        age_ms: broker.age_ms,
        mode: broker.mode.as_deref().map(str::to_owned),
        cluster_address: broker.cluster_address.as_deref().map(str::to_owned),
        leaders: broker.leaders,
        replicas: broker.replicas,
    }
}
