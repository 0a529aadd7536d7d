//! The registry's part of the memory plan.

use ailurus_service::{MemoryGrant, MemoryPart, MemoryRule};
use ailurus_settings::BrokerSettings;

/// By default, `registry.memory.bytes` is at most the limit divided by this number.
const REGISTRY_PART: u64 = 16;
/// The least default of `registry.memory.bytes`. If nothing is spare, it comes out of the
/// allocator's share.
const REGISTRY_BYTES_MIN: u64 = 1 << 20;

/// The schemas of the registry, and those with which records are checked. Only a broker with
/// `registry.listener` has this part.
pub(super) const PART: MemoryPart = MemoryPart {
    name: "registry",
    rule: MemoryRule::OfSpare(|settings, limit, spare| {
        settings.config().registry_listener.map(|_| registry_part(settings, limit, spare))
    }),
    setting: "registry.memory.bytes",
    default: |settings, MemoryGrant { bytes, limit, .. }| {
        // A broker without a listener for the registry may still come to lead its topic.
        let has_part = settings.config().registry_listener.is_some();
        let bytes = if has_part { bytes } else { registry_part(settings, limit, limit) };
        Some((bytes / 5 * 4).max(REGISTRY_BYTES_MIN))
    },
};

/// Returns the memory for the registry: that for its state, and a quarter as much for the schemas
/// with which records are checked. By default it is at most a quarter of the `spare` memory.
fn registry_part(settings: &BrokerSettings, limit: u64, spare: u64) -> u64 {
    let with_checks = |bytes: u64| bytes + bytes / 4;
    let configured = settings.config().registry_memory_bytes as u64;
    match settings.chosen("registry.memory.bytes") {
        Some(_) => with_checks(configured),
        None => with_checks(configured.min(limit / REGISTRY_PART)).min(spare / 4),
    }
}
