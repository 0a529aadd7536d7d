//! Settings of a group.

use super::settings;
use crate::schema::setting::Unit::*;
use crate::schema::setting::Valid::{AtLeast, OneOf};
use crate::schema::setting::{Scope, Valid};
use crate::schema::value::{IsolationLevel, OffsetReset};

settings! {
    /// The configuration of one group: its overrides combined with the broker's defaults. Values
    /// are within the bounds of their rows and of the broker.
    GroupConfig, GROUP, Scope::Group;

    "Time without a heartbeat after which a member of a group with `group.protocol=consumer` is removed."
    consumer_session_timeout_ms: i32 = "consumer.session.timeout.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "60000", broker: &[("group.consumer.session.timeout.ms", 1)],
        min: Some("group.consumer.min.session.timeout.ms"), max: Some("group.consumer.max.session.timeout.ms"),
    }
    "Interval at which the members of a group with `group.protocol=consumer` send heartbeats. It must be shorter than the session timeout."
    consumer_heartbeat_interval_ms: i32 = "consumer.heartbeat.interval.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "10000", broker: &[("group.consumer.heartbeat.interval.ms", 1)],
        min: Some("group.consumer.min.heartbeat.interval.ms"), max: Some("group.consumer.max.heartbeat.interval.ms"),
    }
    "Time without a heartbeat after which a member of a streams group is removed."
    streams_session_timeout_ms: i32 = "streams.session.timeout.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "60000", broker: &[("group.streams.session.timeout.ms", 1)],
        min: Some("group.streams.min.session.timeout.ms"), max: Some("group.streams.max.session.timeout.ms"),
    }
    "Interval at which the members of a streams group send heartbeats. It must be shorter than the session timeout."
    streams_heartbeat_interval_ms: i32 = "streams.heartbeat.interval.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "10000", broker: &[("group.streams.heartbeat.interval.ms", 1)],
        min: Some("group.streams.min.heartbeat.interval.ms"), max: Some("group.streams.max.heartbeat.interval.ms"),
    }
    "Time for which a streams group waits for further members after the first one, before it assigns tasks."
    streams_initial_rebalance_delay_ms: i32 = "streams.initial.rebalance.delay.ms" {
        unit: Milliseconds, valid: AtLeast(0), example: "0", broker: &[("group.streams.initial.rebalance.delay.ms", 1)],
    }
    "Number of standbys of each task with state in a streams group. Each one needs another process."
    streams_num_standby_replicas: i32 = "streams.num.standby.replicas" {
        valid: AtLeast(0), example: "1", broker: &[("group.streams.num.standby.replicas", 1)],
        max: Some("group.streams.max.standby.replicas"),
    }
    "Interval at which the members of a streams group report the offsets of their state."
    streams_task_offset_interval_ms: i32 = "streams.task.offset.interval.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "30000", broker: &[("group.streams.task.offset.interval.ms", 1)],
        unlisted: true,
    }
    "Lag in records up to which the members of a streams group regard a copy of state as current. It is only passed on to them."
    streams_acceptable_recovery_lag: i64 = "streams.acceptable.recovery.lag" {
        valid: AtLeast(0), example: "1000", broker: &[("group.streams.acceptable.recovery.lag", 1)],
        unlisted: true,
    }
    "The client tags that each member of a streams group should have. A member without them gets a warning. As in Kafka, the assignor does not read them."
    streams_rack_aware_assignment_tags: Vec<String> = "streams.rack.aware.assignment.tags" {
        default: Some(""), example: "zone", broker: &[("group.streams.rack.aware.assignment.tags", 1)],
    }
    "Time without a heartbeat after which a member of a share group is removed."
    share_session_timeout_ms: i32 = "share.session.timeout.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "60000", broker: &[("group.share.session.timeout.ms", 1)],
        min: Some("group.share.min.session.timeout.ms"), max: Some("group.share.max.session.timeout.ms"),
    }
    "Interval at which the members of a share group send heartbeats. It must be shorter than the session timeout."
    share_heartbeat_interval_ms: i32 = "share.heartbeat.interval.ms" {
        unit: Milliseconds, valid: AtLeast(1), example: "10000", broker: &[("group.share.heartbeat.interval.ms", 1)],
        min: Some("group.share.min.heartbeat.interval.ms"), max: Some("group.share.max.heartbeat.interval.ms"),
    }
    "Time for which a member of a share group holds a record before the record is delivered again."
    share_record_lock_duration_ms: i32 = "share.record.lock.duration.ms" {
        unit: Milliseconds, valid: AtLeast(1000), example: "60000", broker: &[("group.share.record.lock.duration.ms", 1)],
        min: Some("group.share.min.record.lock.duration.ms"), max: Some("group.share.max.record.lock.duration.ms"),
    }
    "Number of times that a share group delivers a record before it gives the record up."
    share_delivery_count_limit: i32 = "share.delivery.count.limit" {
        valid: AtLeast(2), example: "3", broker: &[("group.share.delivery.count.limit", 1)],
        min: Some("group.share.min.delivery.count.limit"), max: Some("group.share.max.delivery.count.limit"),
    }
    "Maximum number of records of one partition that a share group has in delivery."
    share_partition_max_record_locks: i32 = "share.partition.max.record.locks" {
        valid: AtLeast(100), example: "500", broker: &[("group.share.partition.max.record.locks", 1)],
        min: Some("group.share.min.partition.max.record.locks"), max: Some("group.share.max.partition.max.record.locks"),
    }
    "Whether the members of a share group may renew the lock of a record."
    share_renew_acknowledge_enable: bool = "share.renew.acknowledge.enable" { default: Some("true"), example: "false" }
    "Position at which a share group begins to read a partition that it has not read before: the start of the log, its end, or the first record that is at most as old as a duration of ISO 8601."
    share_auto_offset_reset: OffsetReset = "share.auto.offset.reset" {
        default: Some("latest"), valid: Valid::OffsetReset, example: "by_duration:PT12H",
    }
    "Whether a share group receives all records, or only those outside transactions and those of committed transactions."
    share_isolation_level: IsolationLevel = "share.isolation.level" {
        default: Some("read_uncommitted"), valid: OneOf(&["read_committed", "read_uncommitted"]), example: "read_committed",
    }
    "Time for which a share group waits before it delivers a record a second time. It doubles with each further attempt. 0 means no delay."
    share_redelivery_delay_ms: i32 = "share.redelivery.delay.ms" {
        unit: Milliseconds, default: Some("0"), valid: Valid::Between(0, 86_400_000), unlisted: true, example: "1000",
    }
    "Time beyond which `share.redelivery.delay.ms` does not grow."
    share_redelivery_delay_max_ms: i32 = "share.redelivery.delay.max.ms" {
        unit: Milliseconds, default: Some("300000"), valid: Valid::Between(0, 86_400_000), unlisted: true, example: "60000",
    }
    "The topic that gets a [dead letter](../operations/dead-letters.md) for each record that a share group rejects or gives up. If empty, such records are skipped."
    dead_letter_topic: String = "errors.deadletterqueue.topic.name" { default: Some(""), example: "dlq.jobs" }
    "Whether a dead letter has the key, the value and the headers of its record, besides its position."
    dead_letter_copy_enable: bool = "errors.deadletterqueue.copy.record.enable" { default: Some("false"), example: "true" }
}
