//! Tells who is throttled on which broker, and by which rule.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ailurus_security::acl::Operation::DescribeConfigs;
use ailurus_wire::describe_throttling::ThrottledClient;
use serde::Serialize;

use super::refusals::needs;
use crate::api::each_node::{NodeAnswers, gather, nodes};
use crate::http::{ApiCaller, ApiError, Json, Paging, Query};
use crate::shard::WorkContext;

/// A page of the clients that have waited within the last 30 seconds, longest waits first.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct ThrottlingList {
    /// The number of entries that match the search.
    total: usize,
    clients: Vec<ThrottlingEntry>,
    /// A sentence for each broker that is left out.
    notes: Vec<String>,
}

/// The waits of one client for one quota on one broker.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ThrottlingEntry {
    broker: i32,
    /// The clients that share the budget, like `user=alice`. Empty for all clients of the broker.
    client: String,
    /// The kind of quota, like `producer_byte_rate`.
    quota: String,
    /// The entity or the setting that sets the limit.
    rule: String,
    limit: f64,
    /// Whether the client exceeds the quota with the first requests of its connections alone.
    new_connections: bool,
    /// The time of the first wait.
    since_ms: i64,
    /// The rest of the current wait.
    throttle_ms: i64,
    /// The number of waits.
    count: i64,
    /// The sum of the waits.
    waited_ms: i64,
}

/// Lists the throttled clients of all brokers. Needs DescribeConfigs on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/security/throttling", tag = "security",
    operation_id = "list_throttled_clients", params(Paging),
    responses((status = 200, description = "A page of throttled clients.", body = ThrottlingList))))]
pub(super) async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<ThrottlingList>, ApiError> {
    let list = async move |WorkContext { client, .. }: WorkContext| {
        let ask = |node| {
            let client = client.clone();
            (node, async move { client.describe_throttling(node).await })
        };
        let NodeAnswers { answers, notes } =
            gather(nodes(&client).await?.into_iter().map(ask)).await.map_err(needs(DescribeConfigs))?;
        // With `shard.direct`, several nodes answer for the same broker.
        let by_broker: BTreeMap<_, _> = answers.iter().map(|answer| (answer.broker_id, &answer.clients)).collect();
        let all = by_broker.into_iter().flat_map(|(broker, clients)| clients.iter().map(move |it| (broker, it)));
        let mut matching: Vec<_> = all.filter(|(_, it)| paging.matches(&it.client)).collect();
        matching.sort_by_key(|(_, it)| Reverse(it.waited_ms));
        let (total, page) = paging.cut(matching);
        Ok(ThrottlingList { total, clients: page.into_iter().map(entry).collect(), notes })
    };
    caller.run(list).await.map(Json)
}

fn entry((broker, throttled): (i32, &ThrottledClient)) -> ThrottlingEntry {
    ThrottlingEntry {
        broker,
        client: throttled.client.to_string(),
        quota: throttled.quota.to_string(),
        rule: throttled.rule.to_string(),
        limit: throttled.limit,
        new_connections: throttled.is_for_new_connections,
        since_ms: throttled.since_ms,
        throttle_ms: throttled.remaining_ms,
        count: throttled.count,
        waited_ms: throttled.waited_ms,
    }
}
