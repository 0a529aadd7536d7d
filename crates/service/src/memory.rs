//! A service's part of the memory plan.

use ailurus_settings::BrokerSettings;

/// A service's part of `memory.bytes`.
#[derive(Clone, Copy)]
pub struct MemoryPart {
    /// The name of the part in reports and in JSON output.
    pub name: &'static str,
    /// The rule for its size.
    pub rule: MemoryRule,
    /// The setting from which the running service learns its size.
    pub setting: &'static str,
    /// Returns the default of that setting after the division, or `None` to leave it as it is.
    pub default: fn(&BrokerSettings, MemoryGrant) -> Option<u64>,
}

/// A function that returns the size of a part in bytes for all shards together, or `None` if the
/// settings turn the service off. `limit` is `memory.bytes`.
#[derive(Clone, Copy)]
pub enum MemoryRule {
    /// A size without which the broker does not start.
    Required(fn(settings: &BrokerSettings, limit: u64, shards: u64) -> Option<u64>),
    /// A size that depends on the `spare` bytes, which the required and the least sizes of all
    /// other parts leave. All parts with this rule share these bytes.
    OfSpare(fn(settings: &BrokerSettings, limit: u64, spare: u64) -> Option<u64>),
}

/// The result of the division for one part.
#[derive(Clone, Copy, Debug)]
pub struct MemoryGrant {
    /// The size of the part in bytes, for all shards together.
    pub bytes: u64,
    /// The limit of the whole process in bytes.
    pub limit: u64,
    /// The number of shards.
    pub shards: u64,
}
