//! Memory limits for the state that a shard keeps about its clients.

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
