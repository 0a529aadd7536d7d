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
}
