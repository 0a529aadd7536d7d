//! Translates the settings of topics into the configuration of their logs.

use std::time::Duration;

use ailurus_settings::{BrokerConfig, IcebergMode, TopicConfig};
use ailurus_storage::{LogConfig, WriteCaching};

use crate::metadata::state::Topic;
use crate::store::rules;

/// Returns the storage configuration for the logs of `topic`, whose settings are `config`.
pub(crate) fn log_config(topic: &Topic, config: &TopicConfig, broker: &BrokerConfig) -> LogConfig {
    let (is_uploaded, (retention_ms, retention_bytes)) = (rules::copies(config), rules::local_retention(config));
    let writes_tables = broker.iceberg_storage_url.is_some() && !broker.remote_storage_read_only;
    LogConfig {
        segment_bytes: config.segment_bytes as u64,
        segment_ms: config.segment_ms,
        retention_bytes,
        retention_ms,
        erase_within: Duration::from_millis(config.file_delete_delay_ms.unsigned_abs()),
        index_interval_bytes: config.index_interval_bytes as u64,
        // A tiered topic is compacted in the object store.
        compact: config.cleanup_policy.compact && broker.log_cleaner_enable && !config.remote_storage_enable,
        delete: config.cleanup_policy.delete || is_uploaded,
        delete_retention_ms: config.delete_retention_ms,
        min_compaction_lag_ms: config.min_compaction_lag_ms,
        max_compaction_lag_ms: config.max_compaction_lag_ms,
        min_cleanable_dirty_permille: (config.min_cleanable_dirty_ratio * 1000.0) as u32,
        max_message_bytes: config.max_message_bytes as u32,
        flush_records: config.flush_messages.unsigned_abs(),
        // With `flush.messages=1`, the followers must flush before they answer, too.
        write_caching: (config.write_caching && config.flush_messages > 1).then(|| write_caching(config)),
        // Clients cause audit records and schemas, so these must not use the reserve of a full
        // disk.
        internal: topic.is_internal() && *topic.name != *ailurus_security::audit::TOPIC && !topic.is_registry(),
        shares_start: true,
        is_uploaded,
        is_held: config.iceberg_mode != IcebergMode::None && writes_tables,
    }
}

/// Translates `flush.ms` for a topic with `write.caching`.
fn write_caching(config: &TopicConfig) -> WriteCaching {
    let flush_after = match config.flush_ms {
        // Kafka's default leaves flushes to the operating system. Here the delay is bounded.
        i64::MAX => WriteCaching::FLUSH_AFTER,
        ms => Duration::from_millis(ms.unsigned_abs()),
    };
    WriteCaching { flush_after }
}
