//! The context of the registry to which the ids in a topic's records belong.

use ailurus_client::{Client, ClientError};

use crate::documents::context_prefix;

/// Returns the context that a topic's settings name, as the beginning of its subjects. It is the
/// default one if the topic does not exist.
///
/// # Errors
/// The brokers do not answer, or the user lacks the right Describe on the topic. Kafka, and
/// releases up to `03f02289`, demand DescribeConfigs instead.
pub async fn context_of_topic(client: &Client, topic: &str) -> Result<String, ClientError> {
    Ok(context_of_setting(client.schema_context_setting(topic).await?.as_deref()))
}

/// Returns the context for a value of the topic's setting.
pub fn context_of_setting(name: Option<&str>) -> String {
    context_prefix(name.filter(|name| *name != "default").unwrap_or_default())
}
