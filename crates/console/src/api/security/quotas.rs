//! Lists, sets and removes the quotas of users, client ids and addresses.

use ailurus_client::admin::access::quotas::{QuotaEntity, QuotaValues};
use ailurus_security::acl::Operation::{AlterConfigs, DescribeConfigs};
use ailurus_security::quota::{CLIENT_ID, Entity, IP, Key, USER};
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::creation::CreationChoice;
use super::refusals::needs;
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Paging, Query};
use crate::shard::WorkContext;

/// A page of entities with their quotas.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct QuotaList {
    /// The number of entities that match the search.
    total: usize,
    quotas: Vec<EntityQuotas>,
}

/// All quotas of one entity.
#[derive(Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct EntityQuotas {
    entity: QuotaClients,
    limits: QuotaLimits,
}

/// The clients to which quotas apply: a user, a client id, both of them, or an address.
#[derive(Default, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields, default)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct QuotaClients {
    /// The name of a user, without `User:`.
    user: Option<String>,
    /// Each user that has no quota of its own.
    default_user: bool,
    /// A client id.
    client_id: Option<String>,
    /// Each client id that has no quota of its own.
    default_client_id: bool,
    /// An IP address.
    ip: Option<String>,
    /// Each address that has no quota of its own.
    default_ip: bool,
}

/// The limits on each broker. Each is above 0, or null if there is none.
#[derive(Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct QuotaLimits {
    /// Bytes that are produced per second.
    producer_byte_rate: Option<f64>,
    /// Bytes that are fetched per second.
    consumer_byte_rate: Option<f64>,
    /// CPU time for requests. 100 is one CPU.
    request_percentage: Option<f64>,
    /// Partitions that are created or deleted per second.
    controller_mutation_rate: Option<f64>,
    /// New connections per second. Only addresses have this quota, and they have no other.
    connection_creation_rate: Option<f64>,
}

impl QuotaClients {
    fn of(entity: &QuotaEntity) -> QuotaClients {
        let name = |entity_type: &str| entity.get(entity_type).cloned().flatten();
        let is_default = |entity_type: &str| entity.get(entity_type) == Some(&None);
        QuotaClients {
            user: name(USER),
            default_user: is_default(USER),
            client_id: name(CLIENT_ID),
            default_client_id: is_default(CLIENT_ID),
            ip: name(IP),
            default_ip: is_default(IP),
        }
    }

    /// Returns the entity in the spelling in which brokers store it.
    fn entity(&self, context: &WorkContext) -> Result<QuotaEntity, ApiError> {
        let all = [
            (USER, &self.user, self.default_user),
            (CLIENT_ID, &self.client_id, self.default_client_id),
            (IP, &self.ip, self.default_ip),
        ];
        let components = all.into_iter().flat_map(|(entity_type, name, is_default)| {
            let names = name.as_deref().map(Some).into_iter().chain(is_default.then_some(None));
            names.map(move |name| (entity_type, name))
        });
        let limit = ailurus_cluster::name_limit(&context.shard.cluster().settings());
        let entity = Entity::parse(components, limit).map_err(|why| ApiError::invalid(why.to_string()))?;
        Ok(entity.components().map(|(entity_type, name)| (entity_type.to_owned(), name.map(str::to_owned))).collect())
    }
}

impl QuotaLimits {
    fn of(values: &QuotaValues) -> QuotaLimits {
        let value = |key: Key| values.get(key.name()).copied();
        QuotaLimits {
            producer_byte_rate: value(Key::ProducerByteRate),
            consumer_byte_rate: value(Key::ConsumerByteRate),
            request_percentage: value(Key::RequestPercentage),
            controller_mutation_rate: value(Key::ControllerMutationRate),
            connection_creation_rate: value(Key::ConnectionCreationRate),
        }
    }

    fn get(&self, key: Key) -> Option<f64> {
        match key {
            Key::ProducerByteRate => self.producer_byte_rate,
            Key::ConsumerByteRate => self.consumer_byte_rate,
            Key::RequestPercentage => self.request_percentage,
            Key::ControllerMutationRate => self.controller_mutation_rate,
            Key::ConnectionCreationRate => self.connection_creation_rate,
        }
    }
}

/// Lists the quotas. The search looks at names. Needs DescribeConfigs on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/security/quotas", tag = "security", operation_id = "list_quotas",
    params(Paging), responses((status = 200, description = "A page of quotas.", body = QuotaList))))]
pub(super) async fn list(caller: ApiCaller, Query(paging): Query<Paging>) -> Result<Json<QuotaList>, ApiError> {
    let list = async move |context: WorkContext| {
        let all = context.client.describe_quotas().await.map_err(needs(DescribeConfigs))?;
        let matches =
            |entity: &QuotaEntity| entity.values().any(|name| paging.matches(name.as_deref().unwrap_or("default")));
        let (total, page) = paging.cut(all.iter().filter(|(entity, _)| matches(entity)).collect());
        let quotas =
            |(entity, values)| EntityQuotas { entity: QuotaClients::of(entity), limits: QuotaLimits::of(values) };
        Ok(QuotaList { total, quotas: page.into_iter().map(quotas).collect() })
    };
    caller.run(list).await.map(Json)
}

/// Replaces all quotas of an entity. Needs AlterConfigs on the cluster.
#[cfg_attr(test, utoipa::path(put, path = "/security/quotas", tag = "security", operation_id = "set_quotas",
    params(CreationChoice), request_body = EntityQuotas,
    responses((status = 204, description = "The entity has exactly these quotas."))))]
pub(super) async fn set(
    caller: ApiCaller,
    Query(choice): Query<CreationChoice>,
    JsonBody(new): JsonBody<EntityQuotas>,
) -> Result<StatusCode, ApiError> {
    let values = Key::ALL.map(|key| (key.name(), new.limits.get(key)));
    if values.iter().all(|(_, value)| value.is_none()) {
        return Err(ApiError::invalid("set at least one limit"));
    }
    let set = async move |context: WorkContext| {
        let entity = new.entity.entity(&context)?;
        if choice.only_new
            && context.client.describe_quotas().await.map_err(needs(DescribeConfigs))?.contains_key(&entity)
        {
            return Err(ApiError::conflict("these clients have quotas already; edit them in the list"));
        }
        context.client.alter_quotas(&entity, &values).await.map_err(needs(AlterConfigs))
    };
    caller.run(set).await.map(|()| StatusCode::NO_CONTENT)
}

/// Removes all quotas of an entity. Needs AlterConfigs on the cluster.
#[cfg_attr(test, utoipa::path(delete, path = "/security/quotas", tag = "security", operation_id = "delete_quotas",
    params(QuotaClients), responses((status = 204, description = "The quotas were removed."))))]
pub(super) async fn delete(caller: ApiCaller, Query(clients): Query<QuotaClients>) -> Result<StatusCode, ApiError> {
    let delete = async move |context: WorkContext| {
        let entity = clients.entity(&context)?;
        let existing = context.client.describe_quotas().await.map_err(needs(AlterConfigs))?.remove(&entity);
        let existing = existing.ok_or_else(|| ApiError::not_found("these clients have no quotas"))?;
        let removals: Vec<_> = existing.keys().map(|key| (key.as_str(), None)).collect();
        context.client.alter_quotas(&entity, &removals).await.map_err(needs(AlterConfigs))
    };
    caller.run(delete).await.map(|()| StatusCode::NO_CONTENT)
}
