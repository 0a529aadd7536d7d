//! The conditions under which a broker serves streams groups.

use ailurus_cluster::metadata::features::Feature;
use ailurus_model::FormatLevel;
use ailurus_wire::ErrorCode;

use ailurus_kafka::errors::Explained;
use ailurus_kafka::request::RequestContext;

/// Checks the format level, `streams.version` and `group.coordinator.rebalance.protocols`.
pub(super) fn check_available(request: &RequestContext) -> Result<(), Explained> {
    let (level, settings) = (request.cluster().state().format_level(), request.cluster().settings());
    level.allows(FormatLevel::THIRD, "a streams group").map_err(|why| (ErrorCode::UnsupportedVersion, why))?;
    request.check_enabled(Feature::Streams)?;
    if settings.group_coordinator_rebalance_protocols.iter().any(|name| name.eq_ignore_ascii_case("streams")) {
        return Ok(());
    }
    Err((ErrorCode::UnsupportedVersion, "group.coordinator.rebalance.protocols does not include streams".to_owned()))
}
