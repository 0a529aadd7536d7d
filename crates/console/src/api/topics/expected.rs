//! Keeps a deletion from hitting a new topic that has the name of the one that was shown.

use ailurus_client::Client;
use serde::Deserialize;

use crate::http::ApiError;

/// The topic that the caller means.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct ExpectedTopic {
    /// If set, the request is refused unless the topic has this id.
    topic_id: Option<String>,
}

impl ExpectedTopic {
    pub(super) async fn check(&self, client: &Client, name: &str) -> Result<(), ApiError> {
        match &self.topic_id {
            Some(id) if client.topic(name, false).await?.id.to_string() != *id => {
                Err(ApiError::conflict(format!("topic {name} has been deleted and created again")))
            }
            _ => Ok(()),
        }
    }
}
