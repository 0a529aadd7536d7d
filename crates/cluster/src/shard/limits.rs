//! Memory limits for the state that a shard keeps about its clients.

use ailurus_security::{Capacity, NameLimit};
use ailurus_settings::BrokerConfig;

/// The ACLs and roles may use `memory.bytes` divided by this number.
const ACLS_PART: u64 = 8;
/// Memory of one copy of the ACLs and roles that is sufficient for the default of `max.acls`,
/// unless many of them name a host.
const ACL_COPY_BYTES: u64 = 64 << 20;
/// Copies of the ACLs besides that of each shard: the controller's applied state, its head, and a
/// snapshot that is being written or read.
const ACL_COPIES_OF_CONTROLLER: u64 = 3;

/// Returns the memory that a broker plans for all of its copies of the ACLs and roles, in bytes.
pub fn acl_bytes(config: &BrokerConfig, memory_bytes: u64, shards: u64) -> u64 {
    let copy_bytes = ACL_COPY_BYTES.max(ACL_COPY_BYTES * config.max_acls as u64 / Capacity::default().acls as u64);
    (memory_bytes / ACLS_PART).min(copy_bytes * (shards + ACL_COPIES_OF_CONTROLLER))
}

/// Returns the limits for the ACLs, users and quotas of a controller with these settings.
pub fn security_capacity(config: &BrokerConfig) -> Capacity {
    let memory_bytes = config.memory_bytes.map_or(u64::MAX, |bytes| bytes as u64);
    let shards = config.shards.max(config.shards_max.unwrap_or(1)) as u64;
    Capacity {
        acls: config.max_acls as usize,
        acl_memory_bytes: (acl_bytes(config, memory_bytes, shards) / (shards + ACL_COPIES_OF_CONTROLLER)) as usize,
        users: config.max_users as usize,
        quota_entities: config.max_quota_entities as usize,
        principal_roles: config.max_principal_roles as usize,
        names: name_limit(config),
    }
}

/// Returns the limit for names in the rules of security.
pub fn name_limit(config: &BrokerConfig) -> NameLimit {
    NameLimit(config.max_name_bytes as usize)
}

/// Memory of one shard for state whose size clients decide, in bytes. The broker derives these
/// limits from `memory.bytes`. The default is for a broker with plenty of memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClientLimits {
    /// Members of consumer groups, and committed offsets.
    pub group_bytes: u64,
    /// Partitions in fetch sessions.
    pub session_bytes: u64,
    /// Sequence numbers of idempotent producers.
    pub producer_bytes: u64,
    /// Transactional ids and the partitions of their transactions.
    pub transaction_bytes: u64,
}

impl Default for ClientLimits {
    fn default() -> Self {
        ClientLimits {
            group_bytes: 128 << 20,
            session_bytes: 48 << 20,
            producer_bytes: 64 << 20,
            transaction_bytes: 64 << 20,
        }
    }
}
