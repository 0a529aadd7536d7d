//! Changes of one broker: drain, resume, decommission, and the number of its active shards.

use ailurus_model::NodeId;
use ailurus_security::acl::Operation;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use serde::{Deserialize, Serialize};

use super::forecast::{self, ChangePlan};
use super::rights;
use crate::http::{ApiCaller, ApiError, Json, JsonBody, Path};
use crate::shard::WorkContext;

/// A change of one broker.
#[derive(Clone, Copy, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct BrokerChange {
    action: BrokerAction,
    /// Only for the action `shards`, which needs it: the number of active shards, or 0 to follow
    /// the broker's setting `shards` again.
    #[cfg_attr(test, schema(maximum = 65535))]
    shards: Option<u16>,
}

/// The kind of a change.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum BrokerAction {
    Drain,
    Resume,
    Decommission,
    Shards,
}

/// Returns what a change of a broker would do. Changes nothing.
#[cfg_attr(test, utoipa::path(post, path = "/cores/brokers/{id}/change/preview", tag = "cores",
    operation_id = "preview_broker_change", params(("id" = i32, Path, minimum = 0)), request_body = BrokerChange,
    responses((status = 200, body = ChangePlan))))]
pub(super) async fn preview(
    caller: ApiCaller,
    Path(id): Path<i32>,
    JsonBody(change): JsonBody<BrokerChange>,
) -> Result<Json<ChangePlan>, ApiError> {
    let (broker, shards) = (NodeId(id), change.shard_count()?);
    let preview = async move |context: WorkContext| {
        check_broker(&context, broker).await?;
        match change.action {
            BrokerAction::Drain => forecast::drain(&context.shard.cluster(), broker).await,
            BrokerAction::Resume => Ok(forecast::resume(&context.shard.cluster(), broker).await),
            BrokerAction::Decommission => forecast::decommission(&context, broker).await,
            BrokerAction::Shards => forecast::shards(&context.shard.cluster(), broker, shards).await,
        }
    };
    caller.run(preview).await.map(Json)
}

/// Stores a change of a broker, and returns it. The cluster then carries it out by itself. Needs
/// the right Alter on the cluster.
#[cfg_attr(test, utoipa::path(post, path = "/cores/brokers/{id}/change", tag = "cores", operation_id = "change_broker",
    params(("id" = i32, Path, minimum = 0)), request_body = BrokerChange,
    responses((status = 200, body = BrokerChange))))]
pub(super) async fn apply(
    caller: ApiCaller,
    Path(id): Path<i32>,
    JsonBody(change): JsonBody<BrokerChange>,
) -> Result<Json<BrokerChange>, ApiError> {
    let shards = change.shard_count()?.into();
    let apply = async move |context: WorkContext| {
        // A user without the right gets the refusal of the request itself, which is audited.
        if rights::may(&context, Operation::Alter) {
            check_broker(&context, NodeId(id)).await?;
        }
        let action = change.action.name().into();
        context
            .client
            .alter_balance(&AlterBalanceRequest { action, broker_id: id, shards, ..Default::default() })
            .await?;
        Ok(change)
    };
    caller.run(apply).await.map(Json)
}

async fn check_broker(context: &WorkContext, broker: NodeId) -> Result<(), ApiError> {
    rights::require(context, Operation::Describe).await?;
    let exists = context.shard.cluster().state().broker(broker).is_some();
    exists.then_some(()).ok_or_else(|| ApiError::not_found(format!("there is no broker {broker}")))
}

impl BrokerChange {
    /// Returns the number of shards, which is 0 for other actions than `shards`.
    fn shard_count(self) -> Result<u16, ApiError> {
        match (self.action, self.shards) {
            (BrokerAction::Shards, Some(count)) => Ok(count),
            (BrokerAction::Shards, None) => Err(ApiError::invalid("the action `shards` needs the field `shards`")),
            (_, Some(_)) => Err(ApiError::invalid("only the action `shards` takes the field `shards`")),
            (_, None) => Ok(0),
        }
    }
}

impl BrokerAction {
    /// Returns the name of the action in an AlterBalance request.
    fn name(self) -> &'static str {
        match self {
            BrokerAction::Drain => "drain",
            BrokerAction::Resume => "resume",
            BrokerAction::Decommission => "decommission",
            BrokerAction::Shards => "shards",
        }
    }
}
