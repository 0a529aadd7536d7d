//! The limits that a valid request can meet, and the log line that names them.
//!
//! `docs/reference/limits.md` has one row for each. The code that refuses something calls
//! [`Limit::reached`]. That call has no effect beyond the log, so pure decisions may make it too.

pub(crate) mod log_limit;

use std::cell::RefCell;
use std::fmt::Display;

use crate::limits::log_limit::LOG_WINDOW;
use crate::time::{Instant, now};

macro_rules! limits {
    ($($(#[$doc:meta])* $variant:ident = $name:literal, $setting:expr;)*) => {
        /// A limit of the broker.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Limit {
            $($(#[$doc])* $variant,)*
        }

        impl Limit {
            /// All limits.
            pub const ALL: &[Limit] = &[$(Limit::$variant),*];

            /// Returns the name of the limit in the log and in the reference.
            pub fn name(self) -> &'static str {
                match self {
                    $(Limit::$variant => $name,)*
                }
            }

            /// Returns the setting that raises the limit; `None` if the limit is fixed.
            pub fn setting(self) -> Option<&'static str> {
                match self {
                    $(Limit::$variant => $setting,)*
                }
            }
        }
    };
}

const MEMORY: Option<&str> = Some("memory.bytes");

limits! {
    /// The size of a request, by Kafka's setting.
    RequestBytes = "request-bytes", Some("socket.request.max.bytes");
    /// The memory for one request, as it was sent or decoded.
    RequestMemory = "request-memory", Some("queued.max.request.bytes");
    /// The size of a batch, by Kafka's setting.
    BatchBytes = "batch-bytes", Some("max.message.bytes");
    /// The size of a batch that can be stored and replicated.
    StoredBatchBytes = "stored-batch-bytes", None;
    /// The size of a record in a compressed batch.
    RecordBytes = "record-bytes", Some("max.decompressed.message.bytes");
    /// The memory for decompressing or compressing one batch.
    CompressionMemory = "compression-memory", MEMORY;
    /// The memory for the idempotent producers and open transactions of a shard's partitions.
    ProducerMemory = "producer-memory", MEMORY;
    /// The number of producers of one partition.
    PartitionProducers = "partition-producers", None;
    /// The memory for transactional ids and the partitions of their transactions.
    TransactionMemory = "transaction-memory", MEMORY;
    /// The memory for the members and offsets of groups.
    GroupMemory = "group-memory", MEMORY;
    /// The size of the subscription of one member.
    MemberBytes = "member-bytes", Some("group.max.member.bytes");
    /// The number of protocols of one member.
    MemberProtocols = "member-protocols", Some("group.max.member.protocols");
    /// The size of the records that one request writes for a group.
    GroupWriteBytes = "group-write-bytes", Some("group.max.write.bytes");
    /// The number of topics in the subscriptions of a consumer group.
    SubscribedTopics = "subscribed-topics", Some("group.consumer.max.subscribed.topics");
    /// The number of topics and partitions in a request beyond those that exist.
    UnknownPartitions = "unknown-partitions", None;
    /// The number of share sessions.
    ShareSessions = "share-sessions", Some("group.share.max.share.sessions");
    /// The number of partitions on a broker.
    Partitions = "partitions", Some("max.partitions");
    /// The number of partitions, ACLs or quotas that one request changes.
    RequestChanges = "request-changes", None;
    /// The number of groups and subscriptions whose settings one request names.
    RequestResources = "request-resources", Some("max.request.config.resources");
    /// The number and the size of the ACLs and members of roles.
    Acls = "acls", Some("max.acls");
    /// The memory for ACLs and members of roles.
    AclMemory = "acl-memory", MEMORY;
    /// The number of roles of one principal.
    MemberRoles = "principal-roles", Some("max.principal.roles");
    /// The number of users.
    Users = "users", Some("max.users");
    /// The number of entities with quotas.
    Quotas = "quotas", Some("max.quota.entities");
    /// The length of a name in an ACL, a role, a credential or a quota.
    NameBytes = "name-bytes", Some("max.name.bytes");
    /// The compiled size of a regular expression for topics or transactional ids.
    RegexBytes = "regex-bytes", Some("max.regex.bytes");
    /// The compiled size of a regular expression in a telemetry subscription.
    TelemetryRegexBytes = "telemetry-regex-bytes", Some("telemetry.max.regex.bytes");
    /// The number of settings of listeners that clients set.
    ListenerConfigs = "listener-configs", Some("max.listener.configs");
    /// The size of a TLS handshake.
    HandshakeBytes = "handshake-bytes", None;
    /// The number and the size of the settings of groups.
    GroupConfigs = "group-configs", Some("max.group.configs");
    /// The number and the size of the telemetry subscriptions.
    Subscriptions = "telemetry-subscriptions", Some("telemetry.max.subscriptions");
    /// The size of the metrics that a client sends at a time.
    TelemetryBytes = "telemetry-bytes", Some("telemetry.max.bytes");
    /// The memory for the metrics of all clients.
    TelemetryMemory = "telemetry-memory", Some("telemetry.memory.bytes");
    /// The memory for the schemas and subjects of the registry.
    RegistryMemory = "registry-memory", Some("registry.memory.bytes");
}

/// How often a shard has reached one limit.
#[derive(Clone, Copy)]
struct LimitHits {
    count: u64,
    /// The time of the last log line, and `count` at that time.
    logged: Option<(Instant, u64)>,
}

impl LimitHits {
    const ZERO: LimitHits = LimitHits { count: 0, logged: None };

    /// Counts one event. If a line is due, returns the number of events since the last line.
    fn add(&mut self, now: Instant) -> Option<u64> {
        self.count += 1;
        if self.logged.is_some_and(|(at, _)| (at..at + LOG_WINDOW).contains(&now)) {
            return None;
        }
        let before = self.logged.replace((now, self.count));
        Some(self.count - before.map_or(0, |(_, count)| count))
    }
}

thread_local! {
    static TALLIES: RefCell<[LimitHits; Limit::ALL.len()]> = const { RefCell::new([LimitHits::ZERO; Limit::ALL.len()]) };
}

impl Limit {
    /// Logs that this limit has refused or dropped something. Each shard writes at most one line
    /// per limit in a [`LOG_WINDOW`], which has the number of events since its last line.
    #[cold]
    #[inline(never)]
    pub fn reached(self, reason: impl Display) {
        if let Some(times) = TALLIES.with_borrow_mut(|tallies| tallies[self as usize].add(now())) {
            let reason = reason.to_string();
            tracing::warn!(limit = self.name(), raised_by = self.setting(), times, reason, "a limit is reached");
        }
    }

    /// Returns `fits`, and logs the limit if it is false.
    #[inline]
    pub fn admits(self, fits: bool, reason: impl Display) -> bool {
        if !fits {
            self.reached(reason);
        }
        fits
    }

    /// Returns how often the current thread has reached this limit.
    pub fn count(self) -> u64 {
        TALLIES.with_borrow(|tallies| tallies[self as usize].count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_is_written_per_window_and_counts_the_events_since_the_last_one() {
        let (mut tally, start) = (LimitHits::ZERO, now());
        let lines = [0, 0, 1, 2, 2, 9].map(|halves| tally.add(start + LOG_WINDOW / 2 * halves));
        assert_eq!(lines, [Some(1), None, None, Some(3), None, Some(2)]);
    }
}
