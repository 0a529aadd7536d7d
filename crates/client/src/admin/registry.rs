//! Requests to the schema registry of an Ailurus cluster. Brokers do not advertise them.

use ailurus_rt::BorrowingFuture;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_configs::DescribeConfigsRequest;
use ailurus_wire::schema_registry::SchemaRegistryRequest;
use bytes::Bytes;

use super::Resource;
use crate::error::check;
use crate::{Client, ClientError, Target};

const CONTEXT_SETTING: &str = "confluent.schema.validation.context.name";

/// A response of the registry's REST API.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RegistryResponse {
    /// The HTTP status.
    pub status: u16,
    /// The body. Unless the status is 200, it is `{"error_code", "message"}`.
    pub body: Bytes,
}

impl Client {
    /// Sends a request of the registry's REST API to the broker that leads the registry. `target`
    /// is the path with the query. A change whose answer is lost is sent again.
    ///
    /// # Errors
    /// No broker answers in time, or [`ClientError::Lost`] if it does not know the request.
    pub fn call_registry<'a>(
        &'a self,
        method: &str,
        target: &str,
        body: Bytes,
    ) -> BorrowingFuture<'a, Result<RegistryResponse, ClientError>> {
        let request =
            SchemaRegistryRequest { method: method.to_owned().into(), target: target.to_owned().into(), body };
        let versions = versions_before_deletion(method, target);
        Box::pin(async move {
            let Some((versions, query)) = versions else { return self.send_to_registry(request).await };
            // A second attempt to delete the latest version would delete another one.
            let has_deleted = query.to_ascii_lowercase().contains("permanent=true");
            let listed = self.call_registry("GET", &format!("{versions}?deleted={has_deleted}"), Bytes::new()).await?;
            let numbers: Vec<i32> = serde_json::from_slice(&listed.body).unwrap_or_default();
            let Some(latest) = numbers.last() else { return Ok(listed) };
            self.send_to_registry(SchemaRegistryRequest {
                target: format!("{versions}/{latest}?{query}").into(),
                ..request
            })
            .await
        })
    }

    /// Returns the setting that names the context of a topic's schemas, or `None` if the topic or
    /// the setting does not exist.
    ///
    /// # Errors
    /// The brokers do not answer, or refuse to describe the topic.
    pub async fn schema_context_setting(&self, topic: &str) -> Result<Option<String>, ClientError> {
        let options = DescribeConfigsRequest { schema_context_only: true, ..Default::default() };
        let settings = match Box::pin(self.ask_for_configs(&Resource::Topic(topic.to_owned()), options)).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Vec::new(),
            settings => settings?,
        };
        Ok(settings.into_iter().find(|setting| setting.name == CONTEXT_SETTING).and_then(|setting| setting.value))
    }

    fn send_to_registry(
        &self,
        request: SchemaRegistryRequest,
    ) -> BorrowingFuture<'_, Result<RegistryResponse, ClientError>> {
        Box::pin(async move {
            let what = || "the schema registry".to_owned();
            let attempt = async || {
                let mut response = self.call_unadvertised(Target::Any, 0, &request).await?;
                if response.error_code == ErrorCode::NotCoordinator && response.leader_id >= 0 {
                    response = self.call_unadvertised(Target::Node(response.leader_id), 0, &request).await?;
                }
                check(what, response.error_code, response.error_message.as_deref())?;
                Ok(RegistryResponse { status: response.status.cast_unsigned(), body: response.body })
            };
            self.retry(&what(), attempt).await
        })
    }
}

/// If a request deletes the latest version of a subject, returns the path of its versions, and the
/// query.
fn versions_before_deletion(method: &str, target: &str) -> Option<(String, String)> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let (versions, version) = path.trim_end_matches('/').rsplit_once('/')?;
    let is_latest = version.eq_ignore_ascii_case("latest") || version == "-1";
    let is_version = versions.rsplit('/').step_by(2).take(2).eq(["versions", "subjects"]);
    (method == "DELETE" && is_latest && is_version).then(|| (versions.to_owned(), query.to_owned()))
}
