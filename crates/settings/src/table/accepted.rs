//! Settings that Kafka's tools set and read, but that have no effect here. They are checked, stored
//! and shown.

use crate::Setting;
use crate::schema::setting::ConfigType::*;
use crate::schema::setting::Scope;
use crate::schema::setting::Unit::*;
use crate::schema::setting::Valid::*;

const TOPIC_ROW: Setting = Setting { active: false, ..Setting::blank(Scope::Topic) };
const LEGACY_ROW: Setting = Setting { active: false, unlisted: true, ..Setting::blank(Scope::Topic) };
const GROUP_ROW: Setting = Setting { active: false, ..Setting::blank(Scope::Group) };
const INTERNAL_ROW: Setting = Setting { unlisted: true, ..GROUP_ROW };
const LIVE_ROW: Setting = Setting { active: false, ..Setting::blank(Scope::BrokerDynamic) };
const FIXED_ROW: Setting = Setting { active: false, ..Setting::blank(Scope::BrokerStatic) };

const THROTTLE: &str = "Limits the bandwidth of replication in Kafka; the value is stored and has no effect.";

/// Topic settings without effect.
pub const TOPIC_ACCEPTED: &[Setting] = &[
    Setting {
        name: "preallocate",
        kind: Boolean,
        default: Some("false"),
        broker: &[("log.preallocate", 1)],
        example: "true",
        doc: "Segments grow in steps; the value is stored and has no effect.",
        ..TOPIC_ROW
    },
    Setting {
        name: "segment.jitter.ms",
        kind: Long,
        unit: Milliseconds,
        default: Some("0"),
        valid: AtLeast(0),
        broker: &[("log.roll.jitter.ms", 1), ("log.roll.jitter.hours", 3_600_000)],
        example: "0",
        doc: "This broker does not close the segments of many partitions at the same time; the value is stored and has no effect.",
        ..TOPIC_ROW
    },
    Setting {
        name: "segment.index.bytes",
        kind: Int,
        unit: Bytes,
        default: Some("10485760"),
        valid: AtLeast(4),
        broker: &[("log.index.size.max.bytes", 1)],
        example: "10485760",
        doc: "Indexes are as large as they need to be; the value is stored and has no effect.",
        ..TOPIC_ROW
    },
    Setting {
        name: "unclean.leader.election.enable",
        kind: Boolean,
        default: Some("false"),
        broker: &[("unclean.leader.election.enable", 1)],
        example: "false",
        doc: "Only a replica with all acknowledged records can become the leader. A partition that has lost the majority of its replicas has no leader until they return, or until an operator runs `ailurus partition recover`; the value is stored and has no effect.",
        ..TOPIC_ROW
    },
    Setting {
        name: "leader.replication.throttled.replicas",
        kind: List,
        default: Some(""),
        example: "0:1,1:2",
        doc: THROTTLE,
        ..TOPIC_ROW
    },
    Setting {
        name: "follower.replication.throttled.replicas",
        kind: List,
        default: Some(""),
        example: "0:1,1:2",
        doc: THROTTLE,
        ..TOPIC_ROW
    },
    Setting {
        name: "message.format.version",
        kind: String,
        example: "3.0",
        doc: "There is one message format, v2; the value is stored and has no effect.",
        ..LEGACY_ROW
    },
    Setting {
        name: "message.downconversion.enable",
        kind: Boolean,
        example: "true",
        doc: "There is one message format, v2; the value is stored and has no effect.",
        ..LEGACY_ROW
    },
];

const FOR_TOOLS: &str = "Each broker is also a controller; the value is only shown to tools, and has no effect.";
const THREADS: &str = "Work runs on shards, not on thread pools; the value is stored and has no effect.";
const OWN_PACE: &str = "The group's shard computes its assignments, and decides when; the value has no effect.";
const NO_WARMUP: &str = "The assignor uses no warm-up tasks, as in Kafka; the value has no effect.";
const KERBEROS: &str = "Brokers do not log in to each other with Kerberos; the value is stored and has no effect.";

/// Returns the row of a broker setting in milliseconds.
const fn fixed_ms(name: &'static str, default: &'static str, min: i64, doc: &'static str) -> Setting {
    Setting { name, kind: Int, unit: Milliseconds, default: Some(default), valid: AtLeast(min), doc, ..FIXED_ROW }
}

/// Broker settings without effect. The dynamic ones can be altered, because tools and the tests of
/// clients do so.
pub const BROKER_ACCEPTED: &[Setting] = &[
    Setting {
        name: "inter.broker.protocol.version",
        kind: String,
        default: Some("4.0-IV3"),
        example: "4.0-IV3",
        doc: "The version of Kafka whose protocol this broker supports. Only tools read this setting.",
        ..FIXED_ROW
    },
    Setting {
        name: "process.roles",
        kind: List,
        default: Some("broker,controller"),
        example: "broker,controller",
        doc: FOR_TOOLS,
        ..FIXED_ROW
    },
    Setting {
        name: "transaction.state.log.min.isr",
        kind: Int,
        default: Some("2"),
        valid: AtLeast(1),
        example: "2",
        doc: "The state of transactions is always written to a majority of its replicas; the value has no effect.",
        ..FIXED_ROW
    },
    Setting {
        name: "transaction.two.phase.commit.enable",
        kind: Boolean,
        default: Some("false"),
        valid: OneOf(&["false"]),
        example: "false",
        doc: "Two-phase commit (KIP-939) is not supported: only false is accepted.",
        ..FIXED_ROW
    },
    fixed_ms(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "10000",
        1,
        "Each transaction is aborted at its own timeout; the value has no effect.",
    ),
    fixed_ms("group.consumer.assignment.interval.ms", "1000", 0, OWN_PACE),
    fixed_ms("group.consumer.min.assignment.interval.ms", "0", 0, OWN_PACE),
    fixed_ms("group.consumer.max.assignment.interval.ms", "15000", 0, OWN_PACE),
    fixed_ms("group.share.assignment.interval.ms", "1000", 0, OWN_PACE),
    fixed_ms("group.share.min.assignment.interval.ms", "0", 0, OWN_PACE),
    fixed_ms("group.share.max.assignment.interval.ms", "15000", 0, OWN_PACE),
    fixed_ms("group.streams.assignment.interval.ms", "1000", 0, OWN_PACE),
    fixed_ms("group.streams.min.assignment.interval.ms", "0", 0, OWN_PACE),
    fixed_ms("group.streams.max.assignment.interval.ms", "15000", 0, OWN_PACE),
    Setting {
        name: "background.threads",
        kind: Int,
        default: Some("10"),
        valid: AtLeast(1),
        example: "10",
        doc: THREADS,
        ..LIVE_ROW
    },
    Setting {
        name: "log.cleaner.threads",
        kind: Int,
        default: Some("1"),
        valid: AtLeast(0),
        example: "1",
        doc: THREADS,
        ..LIVE_ROW
    },
    Setting {
        name: "num.io.threads",
        kind: Int,
        default: Some("8"),
        valid: AtLeast(1),
        example: "8",
        doc: THREADS,
        ..LIVE_ROW
    },
    Setting {
        name: "num.network.threads",
        kind: Int,
        default: Some("3"),
        valid: AtLeast(1),
        example: "3",
        doc: THREADS,
        ..LIVE_ROW
    },
    Setting {
        name: "num.recovery.threads.per.data.dir",
        kind: Int,
        default: Some("2"),
        valid: AtLeast(1),
        example: "2",
        doc: THREADS,
        ..LIVE_ROW
    },
    Setting {
        name: "num.replica.fetchers",
        kind: Int,
        default: Some("1"),
        valid: AtLeast(1),
        example: "1",
        doc: THREADS,
        ..LIVE_ROW
    },
    Setting {
        name: "leader.replication.throttled.rate",
        kind: Long,
        unit: Bytes,
        valid: AtLeast(0),
        example: "10485760",
        doc: THROTTLE,
        ..LIVE_ROW
    },
    Setting {
        name: "replica.alter.log.dirs.io.max.bytes.per.second",
        kind: Long,
        unit: Bytes,
        valid: AtLeast(0),
        example: "10485760",
        doc: THROTTLE,
        ..LIVE_ROW
    },
    Setting {
        name: "sasl.kerberos.min.time.before.relogin",
        kind: Long,
        unit: Milliseconds,
        default: Some("60000"),
        valid: AtLeast(0),
        example: "60000",
        doc: KERBEROS,
        ..LIVE_ROW
    },
    Setting {
        name: "sasl.kerberos.kinit.cmd",
        kind: String,
        default: Some("/usr/bin/kinit"),
        example: "/usr/bin/kinit",
        doc: KERBEROS,
        ..LIVE_ROW
    },
];

/// Group settings without effect.
pub const GROUP_ACCEPTED: &[Setting] = &[
    Setting {
        name: "consumer.assignment.interval.ms",
        kind: Int,
        unit: Milliseconds,
        valid: AtLeast(0),
        broker: &[("group.consumer.assignment.interval.ms", 1)],
        min: Some("group.consumer.min.assignment.interval.ms"),
        max: Some("group.consumer.max.assignment.interval.ms"),
        doc: OWN_PACE,
        ..GROUP_ROW
    },
    Setting {
        name: "share.assignment.interval.ms",
        kind: Int,
        unit: Milliseconds,
        valid: AtLeast(0),
        broker: &[("group.share.assignment.interval.ms", 1)],
        min: Some("group.share.min.assignment.interval.ms"),
        max: Some("group.share.max.assignment.interval.ms"),
        doc: OWN_PACE,
        ..GROUP_ROW
    },
    Setting {
        name: "streams.assignment.interval.ms",
        kind: Int,
        unit: Milliseconds,
        valid: AtLeast(0),
        broker: &[("group.streams.assignment.interval.ms", 1)],
        min: Some("group.streams.min.assignment.interval.ms"),
        max: Some("group.streams.max.assignment.interval.ms"),
        doc: OWN_PACE,
        ..GROUP_ROW
    },
    Setting {
        name: "streams.assignor.name",
        default: Some("sticky"),
        valid: OneOf(&["sticky"]),
        doc: "Streams groups have one assignor; the value has no effect.",
        ..GROUP_ROW
    },
    Setting { name: "consumer.assignor.offload.enable", kind: Boolean, doc: OWN_PACE, ..INTERNAL_ROW },
    Setting { name: "share.assignor.offload.enable", kind: Boolean, doc: OWN_PACE, ..INTERNAL_ROW },
    Setting { name: "streams.assignor.offload.enable", kind: Boolean, doc: OWN_PACE, ..INTERNAL_ROW },
    Setting { name: "streams.num.warmup.replicas", kind: Int, valid: AtLeast(0), doc: NO_WARMUP, ..INTERNAL_ROW },
];
