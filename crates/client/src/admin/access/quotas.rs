//! Reads and changes quotas, and asks brokers whom they throttle.

use std::collections::BTreeMap;

use ailurus_wire::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use ailurus_wire::describe_client_quotas::{self as describe, DescribeClientQuotasRequest};
use ailurus_wire::describe_throttling::{DescribeThrottlingRequest, DescribeThrottlingResponse};
use ailurus_wire::{ApiKey, Str};

use crate::client::{Client, Target, incomplete};
use crate::error::{ClientError, check};

/// The clients to which a quota applies: a name for each entity type. `None` is the default.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

/// The values of an entity's quotas, by their keys.
pub type QuotaValues = BTreeMap<String, f64>;

impl Client {
    /// Returns all quotas of the cluster.
    pub async fn describe_quotas(&self) -> Result<BTreeMap<QuotaEntity, QuotaValues>, ClientError> {
        let what = || "the quotas".to_owned();
        let attempt = async || {
            let response = self.call(Target::Any, &DescribeClientQuotasRequest::default()).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response.entries)
        };
        let entry = |describe::EntryData { entity, values }| {
            let component =
                |it: describe::EntityData| (it.entity_type.to_string(), it.entity_name.map(|name| name.to_string()));
            let values = values.into_iter().map(|value| (value.key.to_string(), value.value));
            (entity.into_iter().map(component).collect(), values.collect())
        };
        Ok(self.retry(&what(), attempt).await?.into_iter().flatten().map(entry).collect())
    }

    /// Sets quotas of an entity. A missing value removes the quota.
    pub async fn alter_quotas(&self, entity: &QuotaEntity, values: &[(&str, Option<f64>)]) -> Result<(), ClientError> {
        let component = |(entity_type, name): (&String, &Option<String>)| EntityData {
            entity_type: entity_type.as_str().into(),
            entity_name: name.as_deref().map(Str::from),
        };
        let operation = |&(key, value): &(&str, Option<f64>)| OpData {
            key: key.into(),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        };
        let (entity, ops) = (entity.iter().map(component).collect(), values.iter().map(operation).collect());
        let request = AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false };
        let what = || "the quota".to_owned();
        let attempt = async || {
            let response = self.call(Target::Any, &request).await?;
            let result = response.entries.first().ok_or_else(|| incomplete(ApiKey::AlterClientQuotas, "the entity"))?;
            check(what, result.error_code, result.error_message.as_deref())
        };
        self.retry(&what(), attempt).await
    }

    /// Returns the clients that the broker behind this node throttles. The request is not repeated.
    pub async fn describe_throttling(&self, node: i32) -> Result<DescribeThrottlingResponse, ClientError> {
        let attempt =
            async || self.call_unadvertised(Target::Node(node), 0, &DescribeThrottlingRequest::default()).await;
        let response = self.retry_if("asking for the throttled clients", |_| false, attempt).await?;
        check(|| "the throttled clients".to_owned(), response.error_code, None).map(|()| response)
    }
}
