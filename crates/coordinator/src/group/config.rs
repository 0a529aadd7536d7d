//! The settings on which group decisions depend, already parsed.

use ailurus_rt::Limit;
use ailurus_settings::MigrationPolicy;

use crate::group::assignor::Assignor;

/// Settings of the group coordinator. Fields are named after Kafka's settings, and `Default` has
/// Kafka's defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupCoordinatorConfig {
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`: how long the first rebalance of an empty group waits for
    /// more members. 0 disables the delay.
    pub initial_rebalance_delay_ms: u64,
    /// `group.max.size`: maximum number of members per classic group.
    pub max_size: usize,
    /// `group.consumer.max.size`: maximum number of members per consumer group.
    pub consumer_max_size: usize,
    /// `group.streams.max.size`: maximum number of members per streams group.
    pub streams_max_size: usize,
    /// `group.max.member.bytes`: maximum size of the subscription of a member. It stays in memory
    /// as long as the member.
    pub member_bytes_max: usize,
    /// `group.max.member.protocols`. The cost of comparing protocols grows with their number.
    pub protocols_max: usize,
    /// `max.regex.bytes`: maximum compiled size of the expression in a subscription.
    pub regex_bytes_max: usize,
    /// `group.max.write.bytes`: maximum size of the records that one request causes. Each record
    /// repeats the names of its group and topic, however few bytes the request needs for the entry.
    pub write_bytes_max: usize,
    /// `group.consumer.max.subscribed.topics`, summed over the different subscriptions of a group.
    /// The time and the temporary memory for an assignment are proportional to it.
    pub subscribed_topics_max: usize,
    /// A consumer group with up to this many members gets a new assignment with each change.
    pub prompt_members_max: usize,
    /// A larger group pauses after each assignment, for this many microseconds for each member.
    pub member_pause_us: u64,
    /// `group.consumer.assignors`. There is at least one, and the first one is the default.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`.
    pub migration_policy: MigrationPolicy,
    /// Memory limit for all groups of a shard, in bytes. Requests that would exceed it are refused.
    pub group_bytes_max: u64,
    /// Maximum time for which the JoinGroup request of a new member may stay parked, in
    /// milliseconds. Such a member does not know its id yet and cannot send heartbeats, and each
    /// retry of its client adds another member.
    pub new_member_join_timeout_ms: u64,
    /// `offset.metadata.max.bytes`: maximum length of the string that a client stores with an
    /// offset, counted in UTF-16 units as in Kafka.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
    /// `offsets.retention.check.interval.ms`: interval between two searches for expired offsets.
    pub offsets_retention_check_interval_ms: u64,
}

/// Returns whether a member's subscription of `bytes` is within `group.max.member.bytes`.
pub(crate) fn admits_subscription(bytes: usize, bytes_max: usize) -> bool {
    Limit::MemberBytes.admits(bytes <= bytes_max, format_args!("the subscription of a member has {bytes} bytes"))
}

/// Returns whether records of `bytes` are within `group.max.write.bytes`.
pub(crate) fn admits_write(bytes: usize, bytes_max: usize) -> bool {
    Limit::GroupWriteBytes.admits(bytes <= bytes_max, format_args!("the records for a group have {bytes} bytes"))
}

/// Returns `fits`, which says whether the shard's memory for groups suffices for a request.
pub(crate) fn admits_memory(fits: bool) -> bool {
    Limit::GroupMemory.admits(fits, "the memory for members, offsets and share sessions is used up")
}

impl Default for GroupCoordinatorConfig {
    fn default() -> Self {
        GroupCoordinatorConfig {
            min_session_timeout_ms: 6_000,
            max_session_timeout_ms: 1_800_000,
            initial_rebalance_delay_ms: 3_000,
            max_size: i32::MAX as usize,
            consumer_max_size: i32::MAX as usize,
            streams_max_size: i32::MAX as usize,
            member_bytes_max: 1 << 20,
            protocols_max: 100,
            regex_bytes_max: 256 << 10,
            write_bytes_max: 32 << 20,
            subscribed_topics_max: 2_000_000,
            prompt_members_max: 128,
            member_pause_us: 100,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            migration_policy: MigrationPolicy::Bidirectional,
            group_bytes_max: 256 << 20,
            new_member_join_timeout_ms: 300_000,
            offset_metadata_max: 4096,
            offsets_retention_ms: 7 * 24 * 3600 * 1000,
            offsets_retention_check_interval_ms: 600_000,
        }
    }
}
