//! Handles UpdateFeatures (KIP-584), and DescribeUpgrade, which only Ailurus has.

use std::collections::BTreeMap;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::features::{FeatureRefusal, FeatureUpdate};
use ailurus_cluster::metadata::brokers::BrokerRegistration;
use ailurus_cluster::metadata::features::Feature;
use ailurus_cluster::upgrade::status::UpgradeStatus;
use ailurus_security::acl::Operation;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_upgrade::{BrokerRelease, DescribeUpgradeRequest, DescribeUpgradeResponse};
use ailurus_wire::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::request::RequestContext;

pub(crate) async fn update_features(
    request: &mut RequestContext,
    body: UpdateFeaturesRequest,
) -> UpdateFeaturesResponse {
    if let Err((error_code, message)) = update(request, &body).await {
        return UpdateFeaturesResponse { error_code, error_message: Some(message.into()), ..Default::default() };
    }
    let (error_code, updates) = (ErrorCode::None, body.feature_updates.into_iter());
    let results =
        updates.map(|it| UpdatableFeatureResult { feature: it.feature, error_code, error_message: None }).collect();
    UpdateFeaturesResponse { results, error_message: None, ..Default::default() }
}

async fn update(request: &RequestContext, body: &UpdateFeaturesRequest) -> Result<(), Explained> {
    request.check_cluster(Operation::Alter).map_err(errors::explained)?;
    // As in Kafka, only the last entry of a feature counts.
    let last: BTreeMap<&str, &FeatureUpdateKey> = body.feature_updates.iter().map(|it| (&*it.feature, it)).collect();
    // One entry more than there are features includes an unknown one, which refuses the request.
    let updates = last.into_values().take(Feature::ALL.len() + 1).map(translated).collect::<Result<Vec<_>, _>>()?;
    let is_current = request.cluster().catch_up().await;
    // The controller may run a release that does not know the command. It is then an obstacle
    // itself, and this check names it.
    let has_changes = request.cluster().check_features(&updates).map_err(errors::of_features)?;
    // This broker's state may be old. That suffices for a dry run, but only a controller can
    // confirm that nothing needs a change.
    if body.validate_only || !has_changes && is_current {
        return Ok(());
    }
    match request.submit(Command::UpdateFeatures(updates)).await {
        Ok(Reply::Features(outcome)) => outcome.map_err(errors::of_features),
        _ => Err((ErrorCode::RequestTimedOut, "the controller has not confirmed the change; repeat it".to_owned())),
    }
}

fn translated(update: &FeatureUpdateKey) -> Result<FeatureUpdate, Explained> {
    // The name is repeated in refusals. Those of features are far shorter.
    let name = update.feature[..update.feature.floor_char_boundary(255)].to_owned();
    let is_downgrade = match update.upgrade_type {
        1 => false,
        2 | 3 => true,
        other => {
            let why = format!("`{name}` has the upgrade type {other}; the types are 1, 2 and 3");
            return Err(errors::of_features(FeatureRefusal::Invalid(why)));
        }
    };
    Ok(FeatureUpdate { name, level: update.max_version_level, is_downgrade })
}

pub(crate) async fn describe_upgrade(
    request: &mut RequestContext,
    _: DescribeUpgradeRequest,
) -> DescribeUpgradeResponse {
    if let Err(error_code) = request.check_cluster(Operation::Describe) {
        return DescribeUpgradeResponse { error_code, ..Default::default() };
    }
    let (cluster, state) = (request.cluster(), request.cluster().state());
    let broker = |broker: &BrokerRegistration| BrokerRelease {
        broker_id: broker.broker.0,
        release: broker.release().map(|release| release.name.into()),
        min_level: broker.levels().start().0 as i16,
        max_level: broker.levels().end().0 as i16,
        is_running: cluster.reaches(broker.broker),
    };
    let status = UpgradeStatus::new(&state, cluster.release());
    let of_services = request.shard().services().iter().flat_map(|service| service.gains());
    DescribeUpgradeResponse {
        level: status.level.0 as i16,
        newest_level: status.newest.0 as i16,
        gains: status.gains(of_services).into_iter().map(Into::into).collect(),
        obstacles: status.obstacles.into_iter().map(Into::into).collect(),
        brokers: state.brokers().map(broker).collect(),
        ..Default::default()
    }
}
