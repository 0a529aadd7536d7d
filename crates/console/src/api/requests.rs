//! The slow and the sampled requests of all brokers.

use std::cmp::Reverse;

use ailurus_wire::ErrorCode;
use ailurus_wire::describe_slow_requests::{
    DescribeSlowRequestsRequest, DescribeSlowRequestsResponse, RequestStage, TimedRequest,
};
use serde::{Deserialize, Serialize};

use super::brokers::first_node;
use super::each_node::{NodeAnswers, gather};
use crate::http::{ApiCaller, ApiError, ApiRoute, Json, Paging, Query, route_table};
use crate::shard::WorkContext;

/// The requests that each broker is asked for. A search covers only these.
const REQUESTS_PER_BROKER: i32 = 200;

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/requests" => list,
    }
}

/// The requests to list.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
struct RequestChoice {
    /// Whether the random samples of all requests are listed instead of the slow ones.
    #[serde(default)]
    sampled: bool,
    /// Only the requests that ended within so many minutes. 0 stands for any time.
    #[serde(default)]
    minutes: u32,
}

/// A page of requests, the slowest first. Each broker contributes its 200 slowest.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TimedRequestList {
    /// The number of requests that match the search.
    total: usize,
    requests: Vec<ListedRequest>,
    /// A sentence for each broker that is left out, or that records no requests.
    notes: Vec<String>,
}

/// A request with its stages. Names that the caller may not see are null.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedRequest {
    broker: i32,
    /// The name of the API, such as `Produce`.
    api: String,
    /// The start, in microseconds since 1970.
    start_us: i64,
    /// The time until the response was sent. The stages divide this time.
    duration_us: i64,
    /// The time for which a quota makes the client wait after the response.
    throttle_us: i64,
    /// The duration without requested waits, plus `throttle_us`.
    delay_us: i64,
    /// The stage with the greatest part of the delay.
    cause: String,
    /// The follower, if that is the cause.
    cause_broker: Option<i32>,
    /// Whether the connection ended before the response was sent.
    abandoned: bool,
    client_id: Option<String>,
    principal: Option<String>,
    client_address: Option<String>,
    /// The topic that took longest.
    topic: Option<String>,
    partition: Option<i32>,
    /// The number of partitions that the request has written or read.
    partition_count: i32,
    /// The followers that had not confirmed the batch when it was acknowledged.
    lagging_brokers: Vec<i32>,
    stages: Vec<ListedStage>,
}

/// A part of the duration of a request.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ListedStage {
    /// The name, such as `flush`.
    stage: String,
    /// The follower in the stage `follower`.
    broker: Option<i32>,
    offset_us: i64,
    duration_us: i64,
}

/// Lists the slow or the sampled requests of all brokers. The search covers the API, the cause, the
/// topic, the client id and the user. Needs the right Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/requests", tag = "requests", operation_id = "list_slow_requests",
    params(Paging, RequestChoice), responses((status = 200, body = TimedRequestList))))]
async fn list(
    caller: ApiCaller,
    Query(paging): Query<Paging>,
    Query(choice): Query<RequestChoice>,
) -> Result<Json<TimedRequestList>, ApiError> {
    let list = async move |WorkContext { client, shard, .. }: WorkContext| {
        let request = DescribeSlowRequestsRequest {
            is_sampled: choice.sampled,
            topic: None,
            max_age_ms: if choice.minutes == 0 { -1 } else { i64::from(choice.minutes) * 60_000 },
            max_count: REQUESTS_PER_BROKER,
        };
        let cluster = shard.cluster();
        let ask = |broker: i32| {
            let (client, request, node) = (client.clone(), request.clone(), first_node(&cluster, broker)?);
            Some((broker, async move { client.describe_slow_requests(node, &request).await }))
        };
        let brokers: Vec<_> = cluster.state().nodes().map(|node| node.0).collect();
        let gathered = gather(brokers.into_iter().filter_map(ask)).await.map_err(|error| match error.code() {
            Some(ErrorCode::ClusterAuthorizationFailed) => {
                ApiError::forbidden("this needs the right Describe on the cluster")
            }
            _ => error.into(),
        });
        Ok(page(&paging, gathered?))
    };
    caller.run(list).await.map(Json)
}

fn page(paging: &Paging, gathered: NodeAnswers<DescribeSlowRequestsResponse>) -> TimedRequestList {
    let NodeAnswers { answers, mut notes } = gathered;
    let silent = answers.iter().filter(|answer| !answer.is_enabled).map(|answer| answer.broker_id);
    notes.extend(silent.map(|id| format!("Broker {id} records no requests, because slow.request.enable is false.")));
    let is_found = |it: &TimedRequest| {
        let names = [Some(&it.api), Some(&it.cause), it.topic.as_ref(), it.client_id.as_ref(), it.principal.as_ref()];
        names.into_iter().flatten().any(|name| paging.matches(name))
    };
    let all = answers.iter().flat_map(|answer| answer.requests.iter().map(|it| (answer.broker_id, it)));
    let mut matching: Vec<_> = all.filter(|(_, it)| is_found(it)).collect();
    matching.sort_by_key(|(_, it)| Reverse(it.delay_us));
    let (total, page) = paging.cut(matching);
    TimedRequestList { total, requests: page.into_iter().map(listed).collect(), notes }
}

fn listed((broker, it): (i32, &TimedRequest)) -> ListedRequest {
    let known = |id: i32| (id >= 0).then_some(id);
    let stage = |stage: &RequestStage| ListedStage {
        stage: stage.name.to_string(),
        broker: known(stage.broker_id),
        offset_us: stage.offset_us,
        duration_us: stage.duration_us,
    };
    ListedRequest {
        broker,
        api: it.api.to_string(),
        start_us: it.start_us,
        duration_us: it.duration_us,
        throttle_us: it.throttle_us,
        delay_us: it.delay_us,
        cause: it.cause.to_string(),
        cause_broker: known(it.cause_broker_id),
        abandoned: it.is_abandoned,
        client_id: it.client_id.as_deref().map(str::to_owned),
        principal: it.principal.as_deref().map(str::to_owned),
        client_address: it.client_address.as_deref().map(str::to_owned),
        topic: it.topic.as_deref().map(str::to_owned),
        partition: known(it.partition_index),
        partition_count: it.partition_count,
        lagging_brokers: it.lagging_ids.clone(),
        stages: it.stages.iter().map(stage).collect(),
    }
}
