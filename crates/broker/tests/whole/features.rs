//! UpdateFeatures, ApiVersions 5, and the effects of Kafka's features.

use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use ailurus_wire::share_fetch::ShareFetchRequest;
use ailurus_wire::share_group_heartbeat::ShareGroupHeartbeatRequest;
use ailurus_wire::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::compression::once;
use super::*;

pub(super) const UPGRADE: i8 = 1;
pub(super) const DOWNGRADE: i8 = 2;

/// Returns a request for these features, each with its level and its upgrade type.
pub(super) fn update(updates: &[(&str, i16, i8)]) -> UpdateFeaturesRequest {
    let key = |&(name, max_version_level, upgrade_type): &(&str, i16, i8)| FeatureUpdateKey {
        feature: name.into(),
        max_version_level,
        upgrade_type,
        ..Default::default()
    };
    UpdateFeaturesRequest { feature_updates: updates.iter().map(key).collect(), ..Default::default() }
}

pub(super) fn versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest { client_software_name: "a".into(), client_software_version: "1".into(), ..Default::default() }
}

/// Returns the finalized level of a feature, and the epoch.
pub(super) async fn level(broker: Broker, name: &str) -> (i16, i64) {
    let answer = broker.call(4, &versions_request()).await;
    let feature = answer.finalized_features.iter().find(|feature| &*feature.name == name);
    (feature.map_or(0, |feature| feature.max_version_level), answer.finalized_features_epoch)
}

#[test]
fn an_invalid_update_refuses_the_whole_request() {
    once(&[], async |broker| {
        for (name, new, upgrade_type, part) in [
            ("unknown", 0, DOWNGRADE, "no such feature"),
            ("", 1, UPGRADE, "no such feature"),
            ("share.version", -1, DOWNGRADE, "the levels 0 to 2"),
            ("share.version", 3, UPGRADE, "the levels 0 to 2"),
            ("share.version", 0, UPGRADE, "ask for a downgrade"),
            ("share.version", 1, 4, "upgrade type 4"),
            ("streams.version", 2, UPGRADE, "the levels 0 to 1"),
            ("kraft.version", 1, UPGRADE, "only level 0"),
            ("metadata.version", 24, 3, "only level 25"),
            ("ailurus.version", 1, 3, "never lowered"),
            ("ailurus.version", 2, 3, "never lowered"),
            ("ailurus.version", 4, UPGRADE, "the levels 1 to 3"),
        ] {
            let answer = broker.call(1, &update(&[("group.version", 0, DOWNGRADE), (name, new, upgrade_type)])).await;
            let message = answer.error_message.unwrap();
            assert_eq!((answer.error_code, answer.results.len()), (ErrorCode::InvalidUpdateVersion, 0), "{message}");
            assert!(message.contains(name) && message.contains(part), "{message}");
        }
        assert_eq!(level(broker, "group.version").await.0, 1);
    });
}

#[test]
fn a_level_changes_with_a_new_epoch_and_overrides_the_setting() {
    once(&[("transaction.version", "1")], async |broker| {
        let (name, before) = ("transaction.version", level(broker, "transaction.version").await);
        let request = update(&[(name, 9, UPGRADE), (name, 2, UPGRADE)]);
        let checked = broker.call(1, &UpdateFeaturesRequest { validate_only: true, ..request.clone() }).await;
        assert_eq!((checked.error_code, checked.results.len()), (ErrorCode::None, 2));
        assert_eq!((before.0, level(broker, name).await), (1, before));
        let refused = broker.call(2, &update(&[(name, 2, DOWNGRADE)])).await;
        assert_eq!(refused.error_code, ErrorCode::InvalidUpdateVersion);
        assert_eq!(broker.call(2, &request).await.error_code, ErrorCode::None);
        assert_eq!(level(broker, name).await, (2, before.1 + 1));
    });
}

#[test]
fn groups_of_a_feature_at_level_0_are_refused() {
    once(&[], async |broker| {
        for (new, upgrade_type) in [(0, DOWNGRADE), (1, UPGRADE)] {
            let request = update(&[("group.version", new, upgrade_type), ("share.version", new, upgrade_type)]);
            assert_eq!(broker.call(2, &request).await.error_code, ErrorCode::None);
            let codes = [
                broker.call(1, &ConsumerGroupHeartbeatRequest::default()).await.error_code,
                broker.call(1, &ShareGroupHeartbeatRequest::default()).await.error_code,
                broker.call(1, &ShareFetchRequest::default()).await.error_code,
            ];
            assert_eq!(codes.map(|code| code == ErrorCode::UnsupportedVersion), [new == 0; 3], "{codes:?}");
        }
    });
}

#[test]
fn a_client_that_has_reached_another_broker_is_told_to_bootstrap_again() {
    once(&[("shard.direct", "true"), ("node.id", "4")], async |broker| {
        let own = broker.cluster.local().cluster_id().to_owned();
        for (cluster_id, node_id, expected) in [
            (None, -1, ErrorCode::None),
            (Some(&*own), 4000, ErrorCode::None),
            (Some(&*own), 4001, ErrorCode::None),
            (Some(&*own), 4002, ErrorCode::RebootstrapRequired),
            (Some("other"), 4000, ErrorCode::RebootstrapRequired),
            (Some(&*own), -1, ErrorCode::InvalidRequest),
            (None, 4000, ErrorCode::InvalidRequest),
        ] {
            let request = ApiVersionsRequest { cluster_id: cluster_id.map(Into::into), node_id, ..versions_request() };
            let answer = broker.call(5, &request).await;
            assert_eq!((answer.error_code, answer.api_keys.is_empty()), (expected, expected.is_error()), "{request:?}");
        }
    });
}
