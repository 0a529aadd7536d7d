//! The part of tiered storage in the memory plan.

use ailurus_service::{MemoryGrant, MemoryPart, MemoryRule};
use ailurus_settings::BrokerSettings;

/// By default, the shards share the limit divided by this number for the object store.
const TIERING_PART: u64 = 6;
/// The least memory of a shard for the object store, in bytes.
const TIERING_SHARD_MIN: u64 = 4 << 20;

/// Uploads, and what was read from the object store. Only a broker with `remote.storage.url` has
/// this part.
pub(super) const PART: MemoryPart = MemoryPart {
    name: "tiering",
    rule: MemoryRule::Required(tiering_part),
    setting: "remote.storage.memory.bytes",
    default: |settings, MemoryGrant { bytes, shards, .. }| settings.config().remote_storage_url.map(|_| bytes / shards),
};

/// Returns the memory for the object store if the broker has one.
fn tiering_part(settings: &BrokerSettings, limit: u64, shards: u64) -> Option<u64> {
    let config = settings.config();
    let each = match settings.chosen("remote.storage.memory.bytes") {
        Some(_) => config.remote_storage_memory_bytes as u64,
        None => (limit / TIERING_PART / shards).clamp(TIERING_SHARD_MIN, config.remote_storage_memory_bytes as u64),
    };
    config.remote_storage_url.map(|_| each.saturating_mul(shards))
}
