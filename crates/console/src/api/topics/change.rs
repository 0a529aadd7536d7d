//! Creates and deletes topics, and adds partitions.

use std::collections::BTreeMap;

use ailurus_client::admin::{NamedResult, TopicSpec};
use ailurus_cluster::controller::topics::check_name;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::expected::ExpectedTopic;
use super::settings::{check_count, plain_value};
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Path, Query};
use crate::shard::WorkContext;

/// A topic to create.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct TopicToCreate {
    #[cfg_attr(test, schema(min_length = 1, max_length = 249, pattern = "^[A-Za-z0-9._-]+$"))]
    name: String,
    /// The number of partitions. The default is the broker's `num.partitions`.
    #[cfg_attr(test, schema(minimum = 1))]
    partitions: Option<i32>,
    /// The replicas of each partition. The default is the broker's `default.replication.factor`.
    #[cfg_attr(test, schema(minimum = 1, maximum = 32767))]
    replicas: Option<i16>,
    /// At most 200 values by name. Times and sizes may have a unit: `7d`, `64MiB`.
    #[serde(default)]
    settings: BTreeMap<String, String>,
}

/// A topic that was created.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct CreatedTopic {
    name: String,
    /// Null without the right DescribeConfigs on the topic.
    partitions: Option<i32>,
    /// Null without the right DescribeConfigs on the topic.
    replicas: Option<i16>,
}

/// The growth of a topic.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct TopicGrowth {
    /// The number of partitions afterwards. It must be larger than before.
    #[cfg_attr(test, schema(minimum = 1))]
    total: i32,
}

/// Creates a topic.
#[cfg_attr(test, utoipa::path(post, path = "/topics", tag = "topics", operation_id = "create_topic",
    request_body = TopicToCreate, responses((status = 201, body = CreatedTopic))))]
pub(super) async fn create(
    caller: ApiCaller,
    JsonBody(topic): JsonBody<TopicToCreate>,
) -> Result<(StatusCode, Json<CreatedTopic>), ApiError> {
    let spec = topic.into_spec()?;
    let work = async move |context: WorkContext| {
        let name = spec.name.clone();
        let created = only(context.client.create_topics(&[spec], false).await?)?;
        let partitions = Some(created.partitions).filter(|count| *count > 0);
        Ok(CreatedTopic { name, partitions, replicas: Some(created.replicas).filter(|count| *count > 0) })
    };
    caller.run(work).await.map(|created| (StatusCode::CREATED, Json(created)))
}

impl TopicToCreate {
    fn into_spec(self) -> Result<TopicSpec, ApiError> {
        check_name(&self.name).map_err(ApiError::invalid)?;
        check_count(self.settings.len())?;
        if self.partitions.is_some_and(|count| count < 1) || self.replicas.is_some_and(|count| count < 1) {
            return Err(ApiError::invalid("a topic has at least one partition and one replica"));
        }
        let plain = |(name, value): (String, String)| plain_value(&name, &value).map(|value| (name, value));
        Ok(TopicSpec {
            name: self.name,
            partitions: self.partitions.unwrap_or(-1),
            replicas: self.replicas.unwrap_or(-1),
            configs: self.settings.into_iter().map(plain).collect::<Result<_, _>>()?,
        })
    }
}

/// Deletes a topic with all its records.
#[cfg_attr(test, utoipa::path(delete, path = "/topics/{name}", tag = "topics", operation_id = "delete_topic",
    params(("name" = String, Path), ExpectedTopic), responses((status = 204))))]
pub(super) async fn delete(
    caller: ApiCaller,
    Path(name): Path<String>,
    Query(expected): Query<ExpectedTopic>,
) -> Result<StatusCode, ApiError> {
    check_name(&name).map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        expected.check(&context.client, &name).await?;
        only(context.client.delete_topics(&[name]).await?)
    };
    caller.run(work).await.map(|()| StatusCode::NO_CONTENT)
}

/// Adds partitions to a topic.
#[cfg_attr(test, utoipa::path(post, path = "/topics/{name}/partitions", tag = "topics",
    operation_id = "add_topic_partitions", params(("name" = String, Path)), request_body = TopicGrowth,
    responses((status = 204))))]
pub(super) async fn add_partitions(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(growth): JsonBody<TopicGrowth>,
) -> Result<StatusCode, ApiError> {
    check_name(&name).map_err(ApiError::invalid)?;
    let work =
        async move |context: WorkContext| only(context.client.create_partitions(&[(name, growth.total)], false).await?);
    caller.run(work).await.map(|()| StatusCode::NO_CONTENT)
}

/// Returns the result of a request about one topic.
fn only<T>(mut results: Vec<NamedResult<T>>) -> Result<T, ApiError> {
    let (_, result) = results.pop().ok_or_else(|| ApiError::unavailable("the broker's answer lacks the topic"))?;
    Ok(result?)
}
