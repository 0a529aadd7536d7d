//! Handles ApiVersions: returns the APIs that this broker serves, and the levels of Kafka's
//! features (KIP-584). Every client may send this request at any time, so it must be cheap.

use ailurus_wire::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use ailurus_wire::{ApiKey, ErrorCode, Str};

use crate::connection::client_context::ClientContext;
use crate::request::RequestContext;
use crate::shard::KafkaShard;

/// Returns the APIs that the response lists. The requests that only Ailurus has are left out: only
/// Ailurus's own client knows their keys, and it sends them without asking for the versions.
fn served() -> Vec<ApiVersion> {
    let apis = ApiKey::ALL.iter().filter(|api| {
        !matches!(
            api,
            ApiKey::DescribeRoles
                | ApiKey::AlterRoles
                | ApiKey::ExplainAccess
                | ApiKey::SkipDamage
                | ApiKey::DescribeHealth
                | ApiKey::RecoverPartition
                | ApiKey::DescribeBalance
                | ApiKey::AlterBalance
                | ApiKey::DescribeThrottling
        )
    });
    let version = |api: &ApiKey| {
        let range = api.advertised();
        ApiVersion { api_key: api.code(), min_version: *range.start(), max_version: *range.end() }
    };
    apis.map(version).collect()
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

/// The level of `metadata.version` that Kafka calls 4.0-IV3. Tools derive the broker's version from
/// it. Kafka 4.0 is the latest release of which this broker serves all versions of the APIs that
/// producers, consumers and groups use. `inter.broker.protocol.version` names the same release.
const METADATA_VERSION: i16 = 25;

/// Kafka's features that are switched on by their level, each with the highest level that this
/// broker supports. The lowest one is 0.
const FEATURES: [(&str, i16); 6] = [
    ("eligible.leader.replicas.version", 0),
    ("group.version", 1),
    ("kraft.version", 0),
    ("share.version", 1),
    ("streams.version", 0),
    (TRANSACTION_VERSION, 2),
];

/// The only feature whose level is a setting.
const TRANSACTION_VERSION: &str = "transaction.version";

/// Returns the range of levels that this broker supports for each feature. Clients that use
/// ApiVersions below version 4 treat a lowest level of 0 as an error (KAFKA-17011), so features
/// with that level are left out for them.
fn supported_features(version: i16) -> Vec<SupportedFeatureKey> {
    let feature =
        |name, min_version, max_version| SupportedFeatureKey { name: Str::from_static(name), min_version, max_version };
    let mut features = vec![feature("metadata.version", METADATA_VERSION, METADATA_VERSION)];
    if version >= 4 {
        features.extend(FEATURES.map(|(name, level)| feature(name, 0, level)));
    }
    features
}

/// Returns the levels that are in force. As in Kafka, a feature at level 0 is left out.
fn finalized_features(transaction_version: i16) -> Vec<FinalizedFeatureKey> {
    let in_force =
        FEATURES.map(|(name, most)| (name, if name == TRANSACTION_VERSION { transaction_version } else { most }));
    let levels = [("metadata.version", METADATA_VERSION)].into_iter().chain(in_force).filter(|(_, level)| *level > 0);
    let feature = |(name, level)| FinalizedFeatureKey {
        name: Str::from_static(name),
        min_version_level: level,
        max_version_level: level,
    };
    levels.map(feature).collect()
}

pub(crate) async fn api_versions(request: &mut RequestContext, body: ApiVersionsRequest) -> ApiVersionsResponse {
    respond(request.shard(), request.origin(), request.version(), &body)
}

/// Answers a request, also one of a client that has not authenticated yet.
pub(crate) fn respond(
    shard: &KafkaShard,
    origin: &ClientContext,
    version: i16,
    body: &ApiVersionsRequest,
) -> ApiVersionsResponse {
    let named = |text: &str| is_software_name(text);
    if version >= 3 && !(named(&body.client_software_name) && named(&body.client_software_version)) {
        return ApiVersionsResponse { error_code: ErrorCode::InvalidRequest, ..Default::default() };
    }
    if version >= 3 {
        origin.set_software(&body.client_software_name, &body.client_software_version);
    }
    ApiVersionsResponse {
        api_keys: advertised(shard),
        supported_features: supported_features(version),
        // Clients keep the levels of the highest epoch that they have seen.
        finalized_features_epoch: shard.cluster().state().revision().0 as i64,
        finalized_features: finalized_features(shard.cluster().settings().transaction_version),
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
