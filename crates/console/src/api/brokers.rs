//! One broker: its addresses, its release and its settings.

use ailurus_client::admin::{DescribedConfig, DescribedSource, Resource};
use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::brokers::{Address, BrokerRegistration, RegisteredEndpoint};
use ailurus_kafka::routing::nodes::SHARDS_MAX;
use ailurus_model::NodeId;
use ailurus_settings::{Unit, registry};
use serde::{Deserialize, Serialize};

use crate::http::{ApiCaller, ApiError, ApiRoute, Json, Path, Query, route_table};
use crate::shard::WorkContext;

pub(super) fn routes() -> Vec<ApiRoute> {
    route_table! {
        GET "/brokers/{id}" => describe,
        GET "/brokers/{id}/settings" => settings,
    }
}

/// The meaning of the id in the path.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
struct BrokerIdKind {
    /// Whether it is the id of a node, as clients see it. With `shard.direct`, each shard is one.
    #[serde(default)]
    node: bool,
}

/// A broker, as the cluster's metadata has it. It need not be running.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct BrokerDetails {
    id: i32,
    /// `starting`, `serving`, `out of disk space`, `stopping` or `unreachable`.
    state: String,
    /// `drained` or `decommissioning`.
    mode: Option<String>,
    controller: bool,
    /// The release with which it has last started. Null if it has not announced one.
    release: Option<String>,
    rack: Option<String>,
    /// The address to which other brokers connect.
    cluster_address: Option<String>,
    /// The addresses that it advertises to Kafka clients.
    listeners: Vec<AdvertisedAddress>,
    /// The number of partitions that it leads, including those of internal topics.
    leaders: i32,
    /// The number of its replicas, including those of internal topics.
    replicas: i32,
}

/// An address for Kafka clients.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct AdvertisedAddress {
    /// The name of the listener.
    name: String,
    address: String,
    /// The shard that it belongs to, with `shard.direct`.
    shard: Option<u16>,
}

/// The settings of a broker, by name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct BrokerSettingList {
    settings: Vec<ShownBrokerSetting>,
}

/// A setting of a broker.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct ShownBrokerSetting {
    name: String,
    /// Null if it is unset or secret.
    value: Option<String>,
    secret: bool,
    /// Where the value is set: `broker` or `cluster` through the API, `start` in a file, the
    /// environment or a flag, or else `default`.
    source: &'static str,
    /// Whether it can be changed while the broker runs.
    live: bool,
    /// Whether it exists only for compatibility, and changes nothing.
    no_effect: bool,
    /// Sentences with names and values between backticks.
    help: String,
    /// `bytes` or `ms`.
    unit: Option<&'static str>,
}

/// Describes a broker. Needs the right Describe on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/brokers/{id}", tag = "brokers", operation_id = "describe_broker",
    params(("id" = i32, Path), BrokerIdKind), responses((status = 200, body = BrokerDetails))))]
async fn describe(
    caller: ApiCaller,
    Path(id): Path<i32>,
    Query(kind): Query<BrokerIdKind>,
) -> Result<Json<BrokerDetails>, ApiError> {
    let describe = async move |context: WorkContext| {
        let health = context.client.describe_health(None).await?;
        let health = health.ok_or_else(|| ApiError::unavailable("the broker did not report its health"))?;
        let cluster = context.shard.cluster();
        let id = if kind.node { broker_of_node(&cluster, id) } else { id };
        let member = health.brokers.iter().find(|member| member.broker_id == id).ok_or_else(|| missing(id))?;
        let registered = cluster.state().broker(NodeId(id)).cloned();
        let announced = registered.as_ref().and_then(BrokerRegistration::release);
        let release = if cluster.node().0 == id { Some(cluster.release().clone()) } else { announced };
        Ok(BrokerDetails {
            id,
            state: member.presence.to_string(),
            mode: member.mode.as_deref().map(str::to_owned),
            controller: health.controller_id == id,
            release: release.map(|release| release.name),
            cluster_address: member.cluster_address.as_deref().map(str::to_owned),
            listeners: registered.iter().flat_map(endpoints).map(advertised).collect(),
            rack: registered.and_then(|registered| registered.rack),
            leaders: member.leaders,
            replicas: member.replicas,
        })
    };
    caller.run(describe).await.map(Json)
}

/// Returns the settings of a running broker, without the values of secrets. Needs the right
/// DescribeConfigs on the cluster.
#[cfg_attr(test, utoipa::path(get, path = "/brokers/{id}/settings", tag = "brokers",
    operation_id = "describe_broker_settings", params(("id" = i32, Path)),
    responses((status = 200, body = BrokerSettingList))))]
async fn settings(caller: ApiCaller, Path(id): Path<i32>) -> Result<Json<BrokerSettingList>, ApiError> {
    let describe = async move |context: WorkContext| {
        let node = first_node(&context.shard.cluster(), id);
        let described =
            context.client.describe_configs(&Resource::Broker(node.ok_or_else(|| missing(id))?), false).await?;
        Ok(BrokerSettingList { settings: described.into_iter().map(setting).collect() })
    };
    caller.run(describe).await.map(Json)
}

fn missing(id: i32) -> ApiError {
    ApiError::not_found(format!("the cluster has no broker {id}"))
}

/// Returns the addresses of a broker, without the announcement of its release that follows them.
fn endpoints(broker: &BrokerRegistration) -> &[RegisteredEndpoint] {
    &broker.endpoints[..broker.endpoints.len() - usize::from(broker.release().is_some())]
}

/// Returns whether each shard of a broker is a node of its own.
fn is_direct(broker: &BrokerRegistration) -> bool {
    broker.endpoints.first().is_some_and(|endpoint| endpoint.listener.shard().is_some())
}

fn broker_of_node(cluster: &ClusterShard, node: i32) -> i32 {
    let owner = node / i32::from(SHARDS_MAX);
    if cluster.state().broker(NodeId(owner)).is_some_and(is_direct) { owner } else { node }
}

/// Returns a Kafka node of a broker.
pub(super) fn first_node(cluster: &ClusterShard, id: i32) -> Option<i32> {
    cluster.state().broker(NodeId(id)).map(|broker| if is_direct(broker) { id * i32::from(SHARDS_MAX) } else { id })
}

fn advertised(RegisteredEndpoint { listener, host, port }: &RegisteredEndpoint) -> AdvertisedAddress {
    let address = Address { host: host.clone(), port: *port }.to_string();
    AdvertisedAddress { name: listener.name().to_owned(), address, shard: listener.shard() }
}

fn setting(config: DescribedConfig) -> ShownBrokerSetting {
    let row = registry::broker(&config.name);
    ShownBrokerSetting {
        value: config.value.filter(|_| !config.sensitive),
        secret: config.sensitive,
        source: match config.source {
            DescribedSource::DynamicBroker => "broker",
            DescribedSource::DynamicDefault => "cluster",
            DescribedSource::Static => "start",
            _ => "default",
        },
        live: !config.read_only,
        no_effect: row.is_some_and(|row| !row.active),
        help: row.map_or("", |row| row.doc).to_owned(),
        unit: row.filter(|row| row.unit != Unit::None).map(|row| row.unit.name()),
        name: config.name,
    }
}
