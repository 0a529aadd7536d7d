//! Requests about the format level of an Ailurus cluster. During an upgrade, only some brokers may
//! know them, so they go to any broker that advertises UpdateFeatures.

use ailurus_wire::ApiKey;
use ailurus_wire::describe_upgrade::{DescribeUpgradeRequest, DescribeUpgradeResponse};
use ailurus_wire::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::error::check;
use crate::{Client, ClientError, Target};

/// The feature whose level is the format level.
const FEATURE: &str = "ailurus.version";

impl Client {
    /// Returns the format level and the releases of the brokers. Returns `None` if no broker that
    /// serves clients knows format levels.
    pub async fn describe_upgrade(&self) -> Result<Option<DescribeUpgradeResponse>, ClientError> {
        let what = || "the upgrade of the cluster".to_owned();
        let ask = async |node| {
            let response = self.call_unadvertised(Target::Node(node), 0, &DescribeUpgradeRequest {}).await?;
            check(what, response.error_code, None).map(|()| response)
        };
        let attempt = async || {
            let Some(node) = self.node_with_features().await? else { return Ok(None) };
            let first = ask(node).await?;
            // A broker of the previous release does not know what the newest level allows.
            if first.level < first.newest_level && first.gains.is_empty() {
                for broker in self.metadata(Some(&[]), false).await?.brokers {
                    if let Ok(other) = ask(broker.id).await
                        && !other.gains.is_empty()
                    {
                        return Ok(Some(other));
                    }
                }
            }
            Ok(Some(first))
        };
        self.retry(&what(), attempt).await
    }

    /// Raises the format level, or with `validate_only` checks that it could be raised.
    pub async fn finalize_upgrade(&self, level: i16, validate_only: bool) -> Result<(), ClientError> {
        let update = FeatureUpdateKey { feature: FEATURE.into(), max_version_level: level, ..Default::default() };
        let timeout_ms = self.config().timeout_ms();
        let request = UpdateFeaturesRequest { timeout_ms, feature_updates: vec![update], validate_only };
        let what = || "finalizing the upgrade".to_owned();
        let attempt = async || {
            let target = self.node_with_features().await?.map_or(Target::Controller, Target::Node);
            let response = self.call(target, &request).await?;
            check(what, response.error_code, response.error_message.as_deref())
        };
        self.retry(&what(), attempt).await
    }

    /// Returns a node that advertises UpdateFeatures.
    ///
    /// # Errors
    /// There is no such node among those that answer, and another one does not answer.
    async fn node_with_features(&self) -> Result<Option<i32>, ClientError> {
        let mut none = Ok(None);
        for broker in self.metadata(Some(&[]), false).await?.brokers {
            match self.connection(Target::Node(broker.id)).await {
                Ok(connection) if connection.version(ApiKey::UpdateFeatures, &(1..=2)).is_ok() => {
                    return Ok(Some(broker.id));
                }
                Ok(_) => {}
                Err(error) => none = Err(error),
            }
        }
        none
    }
}
