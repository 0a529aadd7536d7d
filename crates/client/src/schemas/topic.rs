//! The context of the registry to which the ids in a topic's records belong.

use ailurus_wire::ErrorCode;
use ailurus_wire::describe_configs::DescribeConfigsRequest;

use super::documents::context_prefix;
use crate::admin::Resource;
use crate::client::Client;
use crate::error::ClientError;

const SETTING: &str = "confluent.schema.validation.context.name";

/// Returns the context that a topic's settings name, as the beginning of its subjects. It is the
/// default one if the topic does not exist.
///
/// # Errors
/// The brokers do not answer, or the user lacks the right Describe on the topic. Kafka, and
/// releases up to `03f02289`, demand DescribeConfigs instead.
pub async fn context_of_topic(client: &Client, topic: &str) -> Result<String, ClientError> {
    let options = DescribeConfigsRequest { schema_context_only: true, ..Default::default() };
    let settings = match Box::pin(client.ask_for_configs(&Resource::Topic(topic.to_owned()), options)).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Vec::new(),
        settings => settings?,
    };
    let name = settings.into_iter().find(|setting| setting.name == SETTING).and_then(|setting| setting.value);
    Ok(context_of_setting(name.as_deref()))
}

/// Returns the context for a value of the topic's setting.
pub fn context_of_setting(name: Option<&str>) -> String {
    context_prefix(name.filter(|name| *name != "default").unwrap_or_default())
}
