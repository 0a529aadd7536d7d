//! Settings of a topic.

use ailurus_model::TimestampType;

use super::settings;
use crate::schema::setting::Scope;
use crate::schema::setting::Unit::*;
use crate::schema::setting::Valid::*;
use crate::schema::value::{CleanupPolicy, CompressionType, IcebergMode};

const HOUR: i64 = 3_600_000;
const MINUTE: i64 = 60_000;

/// The ways to name the subject of a schema, with and without the package of Confluent's classes.
const NAME_STRATEGIES: &[&str] = &[
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

settings! {
    /// The configuration of one topic: its overrides combined with the broker's defaults. Values
    /// are within the bounds of their rows.
    TopicConfig, TOPIC, Scope::Topic;

    "How old records are removed: `delete` removes them by age and size, `compact` keeps the last record of each key. Both can be combined. An empty list keeps all records."
    cleanup_policy: CleanupPolicy = "cleanup.policy" {
        default: Some("delete"), valid: OneOf(&["compact", "delete"]), broker: &[("log.cleanup.policy", 1)], example: "compact,delete",
    }
    "Minimum time that a record is kept, counted from its timestamp, if the policy includes `delete`. -1 keeps records for ever."
    retention_ms: i64 = "retention.ms" {
        unit: Milliseconds, default: Some("604800000"), valid: AtLeast(-1), example: "86400000",
        broker: &[("log.retention.ms", 1), ("log.retention.minutes", MINUTE), ("log.retention.hours", HOUR)],
    }
    "Size of a partition above which its oldest segments are deleted, if the policy includes `delete`. -1 means no limit."
    retention_bytes: i64 = "retention.bytes" {
        unit: Bytes, default: Some("-1"), valid: AtLeast(-1), broker: &[("log.retention.bytes", 1)], example: "10737418240",
    }
    "Size at which a segment file is closed and a new one begins. Only closed segments are deleted and compacted. Kafka 4 requires at least 1 MiB; smaller values are allowed here, as in Kafka 3."
    segment_bytes: i32 = "segment.bytes" {
        unit: Bytes, default: Some("1073741824"), valid: AtLeast(14), broker: &[("log.segment.bytes", 1)], example: "268435456",
    }
    "Age at which a segment is closed even if it is not full, so that it can be deleted or compacted."
    segment_ms: i64 = "segment.ms" {
        unit: Milliseconds, default: Some("604800000"), valid: AtLeast(1), example: "86400000",
        broker: &[("log.roll.ms", 1), ("log.roll.hours", HOUR)],
    }
    "Time within which deleted records are erased from all files, the journal included: records before the log start, compacted records, and those of deleted topics. At least one second and at most one day apply. Internal topics, and segments of which more than 64 MiB must be copied, take up to five times as long. Lower values cost more writes. It does not apply to an object store."
    file_delete_delay_ms: i64 = "file.delete.delay.ms" {
        unit: Milliseconds, default: Some("60000"), valid: AtLeast(0), broker: &[("log.segment.delete.delay.ms", 1)], example: "60000",
    }
    "Minimum number of bytes between two entries of the offset index."
    index_interval_bytes: i32 = "index.interval.bytes" {
        unit: Bytes, default: Some("4096"), valid: AtLeast(0), broker: &[("log.index.interval.bytes", 1)], example: "32768",
    }
    "Size of the largest batch that is accepted, with compression and header."
    max_message_bytes: i32 = "max.message.bytes" {
        unit: Bytes, default: Some("1048588"), valid: AtLeast(0), broker: &[("message.max.bytes", 1)], example: "10485760",
    }
    "Size of the largest record that is accepted in a compressed batch, after decompression. With a value below the default, each compressed batch is decompressed twice. Stored records stay readable whatever the value is."
    max_decompressed_message_bytes: i32 = "max.decompressed.message.bytes" {
        unit: Bytes, default: Some("2147483639"), valid: AtLeast(1), broker: &[("max.decompressed.message.bytes", 1)], example: "16777216",
    }
    "Codec with which new batches are stored. The broker compresses a batch again if it has another codec; `producer` keeps all batches as they were sent. `max.message.bytes` applies both before and after. With `zstd`, consumers need Fetch version 10 or above. Does not apply to internal topics."
    compression_type: CompressionType = "compression.type" {
        default: Some("producer"), valid: OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), broker: &[("compression.type", 1)], example: "zstd",
    }
    "Level with which the broker compresses batches if `compression.type` is `gzip`. -1 means 6."
    compression_gzip_level: i32 = "compression.gzip.level" {
        default: Some("-1"), valid: ExactlyOrBetween(-1, 1, 9), broker: &[("compression.gzip.level", 1)], example: "6",
    }
    "Level with which the broker compresses batches if `compression.type` is `lz4`. As in Kafka, 9 selects the fast encoder, and all other levels the one for high compression. Levels below 3 mean 3, and levels above 12 mean 12."
    compression_lz4_level: i32 = "compression.lz4.level" {
        default: Some("9"), valid: Between(1, 17), broker: &[("compression.lz4.level", 1)], example: "12",
    }
    "Level with which the broker compresses batches if `compression.type` is `zstd`. The window has at most 1 MiB at every level."
    compression_zstd_level: i32 = "compression.zstd.level" {
        default: Some("3"), valid: Between(-131_072, 22), broker: &[("compression.zstd.level", 1)], example: "9",
    }
    "Origin of the timestamps: the producer (CreateTime), or the broker's clock when it appends the record (LogAppendTime)."
    message_timestamp_type: TimestampType = "message.timestamp.type" {
        default: Some("CreateTime"), valid: OneOf(&["CreateTime", "LogAppendTime"]), broker: &[("log.message.timestamp.type", 1)], example: "LogAppendTime",
    }
    "Maximum time by which a producer's timestamp may be earlier than the broker's clock. Ignored with LogAppendTime."
    message_timestamp_before_max_ms: i64 = "message.timestamp.before.max.ms" {
        unit: Milliseconds, default: Some("9223372036854775807"), valid: AtLeast(0), broker: &[("log.message.timestamp.before.max.ms", 1)], example: "86400000",
    }
    "Maximum time by which a producer's timestamp may be later than the broker's clock. Ignored with LogAppendTime."
    message_timestamp_after_max_ms: i64 = "message.timestamp.after.max.ms" {
        unit: Milliseconds, default: Some("3600000"), valid: AtLeast(0), broker: &[("log.message.timestamp.after.max.ms", 1)], example: "9223372036854775807",
    }
    "Kafka 3's limit for both directions. It replaces `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms` where these are not set, or are set to 9223372036854775807."
    message_timestamp_difference_max_ms: Option<i64> = "message.timestamp.difference.max.ms" {
        unit: Milliseconds, valid: AtLeast(0), unlisted: true, broker: &[("log.message.timestamp.difference.max.ms", 1)], example: "3600000",
    }
    "Number of replicas that must be in sync for a produce request with acks=all to be accepted. A partition with fewer replicas needs all of them. Acknowledged records are on a majority in any case."
    min_insync_replicas: i32 = "min.insync.replicas" {
        default: Some("1"), valid: AtLeast(1), broker: &[("min.insync.replicas", 1)], example: "2",
    }
    "Time that a tombstone (a record with a null value) is kept after compaction, so that slow consumers can still read it."
    delete_retention_ms: i64 = "delete.retention.ms" {
        unit: Milliseconds, default: Some("86400000"), valid: AtLeast(0), broker: &[("log.cleaner.delete.retention.ms", 1)], example: "3600000",
    }
    "Minimum age at which a record can be compacted."
    min_compaction_lag_ms: i64 = "min.compaction.lag.ms" {
        unit: Milliseconds, default: Some("0"), valid: AtLeast(0), broker: &[("log.cleaner.min.compaction.lag.ms", 1)], example: "60000",
    }
    "Age at which a record is compacted even if only a small share of the log is new."
    max_compaction_lag_ms: i64 = "max.compaction.lag.ms" {
        unit: Milliseconds, default: Some("9223372036854775807"), valid: AtLeast(1), broker: &[("log.cleaner.max.compaction.lag.ms", 1)], example: "604800000",
    }
    "Share of the log that must be new since the last compaction for the next one to start."
    min_cleanable_dirty_ratio: f64 = "min.cleanable.dirty.ratio" {
        default: Some("0.5"), valid: Between(0, 1), broker: &[("log.cleaner.min.cleanable.ratio", 1)], example: "0.1",
    }
    "Whether appends are acknowledged (acks=1 and acks=all) and visible to consumers as soon as they are in the memory of a majority. They are flushed in the background. A power cut, a crash of the system, or an abrupt end of the broker's process (kill -9, a second signal during the stop, a failed disk) then loses the last acknowledged records: those that were acknowledged within `flush.ms` and the duration of up to two flushes, but never more than `storage.write.caching.max.bytes` of a shard. The lost records are always the last ones of a log. Committed offsets of groups may then be after the end of the log. Idempotent producers continue without duplicates and in order. An orderly stop loses nothing if the disk has enough space. When the value is set to false, the records in memory are flushed at once, and the next acknowledgement waits for this flush. Has no effect on `__consumer_offsets` and other internal topics. Kafka does not have this setting, but Redpanda does."
    write_caching: bool = "write.caching" {
        default: Some("false"), broker: &[("write.caching", 1)], example: "true",
    }
    "Maximum time between an append and the start of its flush, if `write.caching` is true and the disk is fast enough. Kafka's default, which leaves flushes to the operating system, means 100 ms. Has no effect if `write.caching` is false, because the flush of every append then begins at once."
    flush_ms: i64 = "flush.ms" {
        unit: Milliseconds, default: Some("9223372036854775807"), valid: AtLeast(0), example: "1000",
        broker: &[("log.flush.interval.ms", 1), ("log.flush.scheduler.interval.ms", 1)],
    }
    "Number of unflushed records of a partition from which an append is flushed before it is acknowledged. 1 flushes every append, also with acks=1, and turns `write.caching` off. Without `write.caching`, acks=all waits for the flush in any case."
    flush_messages: i64 = "flush.messages" {
        default: Some("9223372036854775807"), valid: AtLeast(1), broker: &[("log.flush.interval.messages", 1)], example: "10000",
    }
    "Whether records are uploaded to the object store of `remote.storage.url`. `retention.ms` and `retention.bytes` then cover both tiers. A compacted topic is then compacted in the store."
    remote_storage_enable: bool = "remote.storage.enable" { default: Some("false"), example: "true" }
    "Whether the uploads of a tiered topic are paused. Its objects stay readable, and the disk keeps all further records for the whole retention."
    remote_log_copy_disable: bool = "remote.log.copy.disable" { default: Some("false"), example: "true" }
    "Must be true to turn `remote.storage.enable` off, which deletes the records that are only in the object store."
    remote_log_delete_on_disable: bool = "remote.log.delete.on.disable" { default: Some("false"), example: "true" }
    "Time for which the objects of a tiered topic stay in the store after their records or the topic were deleted. A deleted topic can be restored during this time."
    remote_delete_delay_ms: i64 = "remote.delete.delay.ms" {
        unit: Milliseconds, default: Some("86400000"), valid: AtLeast(0), unlisted: true, broker: &[("log.remote.delete.delay.ms", 1)], example: "3600000",
    }
    "Time for which uploaded records of a tiered topic also stay on the disk. -2 stands for `retention.ms`. They leave sooner if the disk is nearly full, or after about a thousand further uploads."
    local_retention_ms: i64 = "local.retention.ms" {
        unit: Milliseconds, default: Some("-2"), valid: AtLeast(-2), broker: &[("log.local.retention.ms", 1)], example: "3600000",
    }
    "Size of a tiered partition on the disk above which its oldest uploaded segments are deleted there. -2 stands for `retention.bytes`."
    local_retention_bytes: i64 = "local.retention.bytes" {
        unit: Bytes, default: Some("-2"), valid: AtLeast(-2), broker: &[("log.local.retention.bytes", 1)], example: "1073741824",
    }
    "Time for which a tiered partition collects records before it uploads them, unless `remote.copy.lag.bytes` is reached first. -1 stands for the local retention."
    remote_copy_lag_ms: i64 = "remote.copy.lag.ms" {
        unit: Milliseconds, default: Some("0"), valid: AtLeast(-1), broker: &[("log.remote.copy.lag.ms", 1)], example: "600000",
    }
    "Size of the records that a tiered partition collects before it uploads them, unless `remote.copy.lag.ms` is reached first. -1 stands for the local retention."
    remote_copy_lag_bytes: i64 = "remote.copy.lag.bytes" {
        unit: Bytes, default: Some("-1"), valid: AtLeast(-1), broker: &[("log.remote.copy.lag.bytes", 1)], example: "104857600",
    }
    "Number of replicas of each partition. If it is set, replicas are added or removed accordingly. If unset, partitions keep at least the number with which the topic was created."
    replication_factor: Option<i32> = "replication.factor" { valid: Between(1, 32767), example: "3" }
    "Racks in which the leaders should be. A partition without a replica in one of them may have its leader anywhere."
    preferred_leader_racks: Vec<String> = "preferred.leader.racks" { default: Some(""), broker: &[("preferred.leader.racks", 1)], example: "eu-west-1a,eu-west-1b" }
    "Whether share groups may use the topic as their [dead-letter queue](../operations/dead-letters.md)."
    dead_letter_enable: bool = "errors.deadletterqueue.group.enable" { default: Some("false"), example: "true" }
    "Whether each key that is not null must carry the id of a schema of its subject."
    key_schema_validation: bool = "confluent.key.schema.validation" { default: Some("false"), unlisted: true, example: "true" }
    "Whether each value that is not null must carry the id of a schema of its subject."
    value_schema_validation: bool = "confluent.value.schema.validation" { default: Some("false"), unlisted: true, example: "true" }
    "The subject of keys: `<topic>-key`, the name of the schema's record, or `<topic>-<name of the record>`."
    key_subject_name_strategy: String = "confluent.key.subject.name.strategy" { default: Some("TopicNameStrategy"), valid: OneOf(NAME_STRATEGIES), unlisted: true, example: "RecordNameStrategy" }
    "The subject of values: `<topic>-value`, the name of the schema's record, or `<topic>-<name of the record>`."
    value_subject_name_strategy: String = "confluent.value.subject.name.strategy" { default: Some("TopicNameStrategy"), valid: OneOf(NAME_STRATEGIES), unlisted: true, example: "TopicRecordNameStrategy" }
    "The context of these subjects in the schema registry. If unset, the default context."
    schema_validation_context: Option<String> = "confluent.schema.validation.context.name" { unlisted: true, example: "payments" }
    "Whether the keys and values that must carry a schema must also decode with it."
    schema_validation_decode: bool = "schema.validation.decode" { default: Some("false"), unlisted: true, example: "true" }
    "Whether the topic is also [an Iceberg table](../operations/tables.md). With `raw` the value is one column of bytes. With `schema` its schema in the registry determines the columns. With `none` an existing table stays, and gets no further rows."
    iceberg_mode: IcebergMode = "iceberg.mode" { default: Some("none"), valid: OneOf(&["none", "raw", "schema"]), unlisted: true, example: "schema" }
    "Time within which a record should be in the table. A lower value causes more commits and smaller files."
    iceberg_target_lag_ms: i64 = "iceberg.target.lag.ms" { unit: Milliseconds, default: Some("10000"), valid: Between(10, 900_000), unlisted: true, example: "60000" }
    "The partitioning of the table: a list of columns, each alone or in `year()`, `month()`, `day()`, `hour()`, `bucket(N, column)` or `truncate(N, column)`. A change applies to new files."
    iceberg_partition_by: String = "iceberg.partition.by" { default: Some(""), unlisted: true, example: "day(timestamp),region" }
    "Longest time for which retention and compaction wait until a record is in the table. On a nearly full disk they wait for 30 s at most."
    iceberg_hold_max_ms: i64 = "iceberg.hold.max.ms" { unit: Milliseconds, default: Some("604800000"), valid: AtLeast(0), unlisted: true, example: "86400000" }
    "Whether the brokers merge the table's small files, expire its snapshots and delete its unused files. Turn it off if the catalog does this."
    iceberg_maintenance_enable: bool = "iceberg.maintenance.enable" { default: Some("true"), unlisted: true, example: "false" }
    "Size up to which the data files of the table are merged, as far as `iceberg.memory.bytes` allows."
    iceberg_target_file_bytes: i64 = "iceberg.target.file.bytes" { unit: Bytes, default: Some("134217728"), valid: Between(1024, 1 << 30), unlisted: true, example: "67108864" }
    "Time after which a replaced snapshot of the table expires."
    iceberg_snapshot_retention_ms: i64 = "iceberg.snapshot.retention.ms" { unit: Milliseconds, default: Some("3600000"), valid: AtLeast(0), unlisted: true, example: "600000" }
    "Time for which a file of the table stays in the store after no snapshot needs it any more."
    iceberg_delete_delay_ms: i64 = "iceberg.delete.delay.ms" { unit: Milliseconds, default: Some("86400000"), valid: AtLeast(0), unlisted: true, example: "3600000" }
    "Whether the topic `_schemas` holds the brokers' own schema registry. Clients can then neither write to it nor delete it. No other topic can have this setting."
    registry_managed: bool = "registry.managed" { default: Some("false"), unlisted: true, example: "true" }
}
