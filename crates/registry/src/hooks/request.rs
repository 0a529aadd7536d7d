//! Handles SchemaRegistry, a request that only Ailurus has. It carries a request of the schema
//! registry's REST API, so that rights, quotas and the audit log apply as to any other request.
//!
//! Only the leader of `_schemas` answers; other brokers name it. The topic is created when the
//! first schema or setting is stored.

use std::time::Duration;

use ailurus_cluster::SCHEMAS_TOPIC;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::topics::TopicRefusal;
use ailurus_model::{FormatLevel, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_service::{ServiceRequest, protocol};
use ailurus_stm::StmError;
use ailurus_wire::ErrorCode;
use ailurus_wire::schema_registry::{SchemaRegistryRequest, SchemaRegistryResponse};
use bytes::Bytes;

use crate::api::call::{RegistryCall, Right};
use crate::error::RegistryRefusal;
use crate::handle::{RegistryAnswer, SchemaRegistry};
use crate::session::RegistryUser;

/// Longest time that a request waits for a leader of the topic. The client then asks again.
const LEADER_TIME_MAX: Duration = Duration::from_millis(500);

/// The reason why a request has no body of success.
enum RegistryObstacle {
    Refused(RegistryRefusal),
    /// The node with this id leads.
    Elsewhere(i32),
    Unavailable(StmError),
}

impl From<RegistryRefusal> for RegistryObstacle {
    fn from(refusal: RegistryRefusal) -> Self {
        RegistryObstacle::Refused(refusal)
    }
}

const UNAVAILABLE: RegistryObstacle = RegistryObstacle::Unavailable(StmError::Unavailable);

pub(super) async fn schema_registry(
    registry: SchemaRegistry,
    request: &mut dyn ServiceRequest,
    body: SchemaRegistryRequest,
) -> SchemaRegistryResponse {
    let answered =
        |status: u16, body| SchemaRegistryResponse { status: status.cast_signed(), body, ..Default::default() };
    match serve(registry, request, body).await {
        Ok(body) => answered(200, body),
        Err(RegistryObstacle::Refused(refusal)) => answered(refusal.status(), refusal.body()),
        Err(RegistryObstacle::Elsewhere(leader_id)) => {
            SchemaRegistryResponse { error_code: ErrorCode::NotCoordinator, leader_id, ..Default::default() }
        }
        Err(RegistryObstacle::Unavailable(error)) => {
            request.close_if_cut_off();
            let error_message = Some(error.to_string().into());
            SchemaRegistryResponse {
                error_code: ErrorCode::CoordinatorNotAvailable,
                error_message,
                ..Default::default()
            }
        }
    }
}

async fn serve(
    registry: SchemaRegistry,
    request: &dyn ServiceRequest,
    body: SchemaRegistryRequest,
) -> Result<Bytes, RegistryObstacle> {
    let call = RegistryCall::parse(&body.method, &body.target)?;
    if let Some(partition) = registry.partition() {
        // The leader checks the right, so that the decision is audited once.
        check_leading(request, partition).await?;
    }
    if let Some(right) = call.right().filter(|right| !has_right(request, right)) {
        return Err(right.refusal().into());
    }
    if !request.until_audited().await {
        return Err(UNAVAILABLE);
    }
    let partition = match registry.partition() {
        Some(partition) => Some(partition),
        None => find_or_create(registry, request, call.adds()).await?,
    };
    if let Some(partition) = partition {
        check_leading(request, partition).await?;
    }
    let (principal, host) = request.client();
    let answer = registry.call(partition, call, RegistryUser { principal, host }, body.body).await;
    let RegistryAnswer { result, read_subject } = answer.map_err(RegistryObstacle::Unavailable)?;
    // The registry has made this decision quietly. Here it is logged, counted and audited.
    let is_allowed = read_subject.is_none_or(|name| request.allows(Operation::Read, ResourceType::Subject, &name));
    if is_allowed || result.is_err() { Ok(result?) } else { Err(UNAVAILABLE) }
}

fn has_right(request: &dyn ServiceRequest, right: &Right<'_>) -> bool {
    let granted = right.alternative.filter(|other| request.is_granted(*other, right.resource_type, right.name));
    request.allows(granted.unwrap_or(right.operation), right.resource_type, right.name)
}

async fn check_leading(request: &dyn ServiceRequest, partition: TopicIdPartition) -> Result<(), RegistryObstacle> {
    let cluster = request.cluster();
    let leader = || cluster.leader(partition).map(|(broker, _)| broker);
    let leader = match leader() {
        Some(leader) => leader,
        None => rt::timeout(LEADER_TIME_MAX, cluster.changed().until(leader)).await.map_err(|_| UNAVAILABLE)?,
    };
    match leader == cluster.node() {
        true => Ok(()),
        false => Err(RegistryObstacle::Elsewhere(request.node_of(leader, partition))),
    }
}

/// Returns the partition of a registry that this broker has not known so far. Returns `None` if the
/// topic does not exist, unless `creates`.
async fn find_or_create(
    registry: SchemaRegistry,
    request: &dyn ServiceRequest,
    creates: bool,
) -> Result<Option<TopicIdPartition>, RegistryObstacle> {
    let cluster = request.cluster();
    // The client may have created the topic through another broker.
    if !cluster.catch_up().await {
        return Err(UNAVAILABLE);
    }
    if registry.partition().is_some() {
        return Ok(registry.partition());
    }
    check_may_begin(request).map_err(RegistryRefusal::off)?;
    if !creates {
        return Ok(None);
    }
    let Ok(Reply::Topics(mut results)) = request.submit(Command::CreateTopics(vec![cluster.schemas_topic()])).await
    else {
        return Err(UNAVAILABLE);
    };
    match results.pop() {
        Some(Ok(_) | Err(TopicRefusal::Exists | TopicRefusal::Unavailable)) | None => {
            registry.partition().map(Some).ok_or(UNAVAILABLE)
        }
        Some(Err(refusal)) => {
            let (code, reason) = protocol::of_topic(&refusal);
            let reason = reason.as_deref().unwrap_or(code.message());
            Err(RegistryRefusal::off(format_args!("The topic {SCHEMAS_TOPIC} cannot be created: {reason}.")).into())
        }
    }
}

/// Checks that this broker may begin a registry.
fn check_may_begin(request: &dyn ServiceRequest) -> Result<(), String> {
    let state = request.cluster().state();
    state.format_level().allows(FormatLevel::SECOND, "The schema registry")?;
    if state.topic(SCHEMAS_TOPIC).is_some() {
        return Err(format!(
            "The topic {SCHEMAS_TOPIC} belongs to another registry. To use its schemas here, stop that registry and \
             run `ailurus schema take-over`."
        ));
    }
    if state.is_restoring() {
        // The restore may still bring the topic, whose ids new schemas must not get.
        return Err("The schema registry waits until `ailurus storage restore --finish` has run.".to_owned());
    }
    match request.cluster().settings().registry_listener {
        Some(_) => Ok(()),
        None => Err("The schema registry is off. Start the brokers with the setting registry.listener.".to_owned()),
    }
}
