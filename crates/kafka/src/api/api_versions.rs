//! Handles ApiVersions: returns the APIs that this broker serves, and the levels of Kafka's
//! features (KIP-584). Every client may send this request at any time, so it must be cheap.

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::features::Feature;
use ailurus_wire::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use ailurus_wire::{ApiKey, ErrorCode, Str};

use crate::connection::client_context::ClientContext;
use crate::request::RequestContext;
use crate::shard::KafkaShard;

/// Returns the APIs that the response may list.
fn served() -> Vec<ApiVersion> {
    let version = |api: &ApiKey| {
        let range = api.advertised();
        ApiVersion { api_key: api.code(), min_version: *range.start(), max_version: *range.end() }
    };
    ApiKey::ALL.iter().filter(|api| !api.is_private()).map(version).collect()
}

/// Returns the APIs that this broker offers with its settings. Clients send telemetry to every
/// broker that advertises it.
fn advertised(shard: &KafkaShard) -> Vec<ApiVersion> {
    let mut apis = served();
    if !shard.settings().telemetry_enable {
        let telemetry = [ApiKey::GetTelemetrySubscriptions, ApiKey::PushTelemetry].map(ApiKey::code);
        apis.retain(|api| !telemetry.contains(&api.api_key));
    }
    apis
}

/// Returns the range of levels that this broker supports for each feature. Clients that use
/// ApiVersions below version 4 treat a lowest level of 0 as an error (KAFKA-17011), so features
/// with that level are left out for them.
fn supported_features(cluster: &ClusterShard, version: i16) -> Vec<SupportedFeatureKey> {
    let supported = |feature: Feature| {
        let (min_version, max_version) = feature.supported(cluster.release()).into_inner();
        SupportedFeatureKey { name: Str::from_static(feature.name()), min_version, max_version }
    };
    Feature::ALL.into_iter().map(supported).filter(|feature| version >= 4 || feature.min_version > 0).collect()
}

/// Returns the levels that are in force. As in Kafka, a feature at level 0 is left out.
fn finalized_features(cluster: &ClusterShard) -> Vec<FinalizedFeatureKey> {
    let finalized = |feature: Feature| {
        let (name, level) = (Str::from_static(feature.name()), cluster.feature_level(feature));
        (level > 0).then_some(FinalizedFeatureKey { name, min_version_level: level, max_version_level: level })
    };
    Feature::ALL.into_iter().filter_map(finalized).collect()
}

pub(crate) async fn api_versions(request: &mut RequestContext, body: ApiVersionsRequest) -> ApiVersionsResponse {
    let response = respond(request.shard(), request.client(), request.version(), &body);
    if response.error_code == ErrorCode::None && is_misdirected(request.shard(), &body) {
        return ApiVersionsResponse { error_code: ErrorCode::RebootstrapRequired, ..Default::default() };
    }
    response
}

/// Returns whether the client has reached another cluster or broker than it meant to (KIP-1242). As
/// in Kafka, a client learns this only after it has authenticated. Each node of this broker stands
/// in for the others.
fn is_misdirected(shard: &KafkaShard, body: &ApiVersionsRequest) -> bool {
    let is_here = || shard.nodes().ids().any(|id| id == body.node_id);
    body.cluster_id.as_ref().is_some_and(|id| **id != *shard.cluster().cluster_id() || !is_here())
}

/// Answers a request, also one of a client that has not authenticated yet.
pub(crate) fn respond(
    shard: &KafkaShard,
    client: &ClientContext,
    version: i16,
    body: &ApiVersionsRequest,
) -> ApiVersionsResponse {
    let is_named = is_software_name(&body.client_software_name) && is_software_name(&body.client_software_version);
    if version >= 3 && !is_named || body.cluster_id.is_some() != (body.node_id != -1) {
        return ApiVersionsResponse { error_code: ErrorCode::InvalidRequest, ..Default::default() };
    }
    if version >= 3 {
        client.set_software(&body.client_software_name, &body.client_software_version);
    }
    ApiVersionsResponse {
        api_keys: advertised(shard),
        supported_features: supported_features(shard.cluster(), version),
        // Clients keep the levels of the highest epoch that they have seen.
        finalized_features_epoch: shard.cluster().state().revision().0 as i64,
        finalized_features: finalized_features(shard.cluster()),
        ..Default::default()
    }
}

/// Returns the response to a request of an unknown version. It is sent in version 0 (KIP-511).
pub(crate) fn unsupported_version(shard: &KafkaShard) -> ApiVersionsResponse {
    ApiVersionsResponse { error_code: ErrorCode::UnsupportedVersion, api_keys: advertised(shard), ..Default::default() }
}

/// Returns whether `text` is a valid name or version of client software by Kafka's rule: letters,
/// digits, `-` and `.`, with a letter or digit at both ends.
fn is_software_name(text: &str) -> bool {
    let bytes = text.as_bytes();
    let (Some(first), Some(last)) = (bytes.first(), bytes.last()) else { return false };
    first.is_ascii_alphanumeric()
        && last.is_ascii_alphanumeric()
        && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_names_follow_kip_511() {
        for name in ["a", "librdkafka", "apache-kafka-java", "1.2.3-rc.1"] {
            assert!(is_software_name(name), "{name}");
        }
        for name in ["", "-a", "a-", ".a", "a b", "a_b", "ä"] {
            assert!(!is_software_name(name), "{name}");
        }
    }

    #[test]
    fn only_supported_versions_are_advertised() {
        let served = served();
        let advertised = |api: ApiKey| served.iter().find(|served| served.api_key == api.code());
        assert!(advertised(ApiKey::Produce).is_some_and(|api| api.min_version == 0));
        assert_eq!(advertised(ApiKey::DescribeHealth), None);
    }

    #[test]
    fn the_protocol_page_lists_the_supported_versions() {
        let page = include_str!("../../../../docs/protocol.md");
        let is_row = |line: &&str| line.starts_with("| ") && line.as_bytes()[2].is_ascii_digit();
        let listed: Vec<&str> = page.lines().filter(is_row).collect();
        let row = |api: &ApiVersion| {
            let name = ApiKey::from_code(api.api_key).map_or("", ApiKey::name);
            format!("| {} | {name} | {}-{} |", api.api_key, api.min_version, api.max_version)
        };
        let served: Vec<String> = served().iter().map(row).collect();
        assert_eq!(listed, served, "left: docs/protocol.md, right: the broker");
    }
}
