//! The settings of tiered topics: which combinations are accepted, and what they mean.

use std::time::Duration;

use ailurus_model::FormatLevel;
use ailurus_settings::{BrokerConfig, TopicConfig};
use ailurus_tier::{CompactionRules, ObjectSizes, SHARED_TIME_MAX_MS, UploadRules};

use crate::metadata::state::is_internal;

/// The value of a local retention that stands for the retention of the whole topic.
const AS_WHOLE_TOPIC: i64 = -2;

/// Returns whether the records of a topic are uploaded.
pub fn copies(config: &TopicConfig) -> bool {
    config.remote_storage_enable && !config.remote_log_copy_disable
}

/// Returns the retention on the disk in milliseconds and in bytes. `None` means no limit.
pub fn local_retention(config: &TopicConfig) -> (Option<i64>, Option<u64>) {
    // The schema registry must load without the store.
    if config.registry_managed {
        return (None, None);
    }
    let limit = |local: i64, whole: i64| {
        let whole = (whole >= 0 && config.cleanup_policy.delete).then_some(whole);
        // The defaults of brokers can change after a topic's settings were checked.
        whole.into_iter().chain((local >= 0 && copies(config)).then_some(local)).min()
    };
    let bytes = limit(config.local_retention_bytes, config.retention_bytes);
    (limit(config.local_retention_ms, config.retention_ms), bytes.map(i64::unsigned_abs))
}

/// Returns the rules for the uploads of a topic's partitions.
pub fn upload_rules(config: &TopicConfig, sizes: ObjectSizes) -> UploadRules {
    let (local_ms, local_bytes) = local_retention(config);
    let lag_ms = if config.remote_copy_lag_ms < 0 { local_ms } else { Some(config.remote_copy_lag_ms) };
    let lag_bytes = u64::try_from(config.remote_copy_lag_bytes).ok().or(local_bytes);
    // Only a partition's own objects are compacted, like only closed segments on the disk.
    let closed_ms =
        if config.cleanup_policy.compact { config.segment_ms.min(config.max_compaction_lag_ms) } else { i64::MAX };
    UploadRules {
        sizes,
        shared_ms: closed_ms.min(SHARED_TIME_MAX_MS),
        copies: copies(config),
        segment_bytes: config.segment_bytes as u64,
        segment_ms: config.segment_ms,
        lag_ms: lag_ms.unwrap_or(i64::MAX),
        lag_bytes: lag_bytes.unwrap_or(u64::MAX),
    }
}

/// Returns the rules for the compaction of a topic's objects, if they are compacted.
pub fn compaction_rules(config: &TopicConfig, broker: &BrokerConfig) -> Option<CompactionRules> {
    (config.remote_storage_enable && config.cleanup_policy.compact && broker.log_cleaner_enable).then_some(
        CompactionRules {
            dirty_ratio_min: config.min_cleanable_dirty_ratio,
            lag_ms_min: config.min_compaction_lag_ms,
            lag_ms_max: config.max_compaction_lag_ms,
        },
    )
}

/// Returns the longest time for which records usually await their upload.
pub fn upload_interval(broker: &BrokerConfig) -> Duration {
    Duration::from_millis(broker.remote_storage_upload_interval_ms.unsigned_abs())
}

/// Checks the settings that a topic is about to get. `was_tiered` is false for a new topic.
///
/// # Errors
/// A sentence for the client.
pub fn check(
    topic: &str,
    was_tiered: bool,
    config: &TopicConfig,
    broker: &BrokerConfig,
    level: FormatLevel,
) -> Result<(), String> {
    if !config.remote_storage_enable {
        return match was_tiered && !config.remote_log_delete_on_disable {
            true => Err("turning remote.storage.enable off deletes the records in the object store: also set \
                         remote.log.delete.on.disable=true, or keep them with remote.log.copy.disable=true and \
                         a local retention of -2"
                .to_owned()),
            false => Ok(()),
        };
    }
    if broker.remote_storage_url.is_none() {
        return Err("remote.storage.enable must be false, because the brokers have no remote.storage.url".to_owned());
    }
    level.allows(FormatLevel::SECOND, "remote.storage.enable")?;
    if is_internal(topic) {
        return Err(format!("remote.storage.enable must be false for the internal topic {topic}"));
    }
    check_local("retention.ms", config.local_retention_ms, config.retention_ms, config)?;
    check_local("retention.bytes", config.local_retention_bytes, config.retention_bytes, config)?;
    let (local_ms, local_bytes) = local_retention(config);
    check_lag("ms", config.remote_copy_lag_ms, local_ms)?;
    check_lag("bytes", config.remote_copy_lag_bytes, local_bytes.map(u64::cast_signed))
}

fn check_lag(unit: &str, lag: i64, local: Option<i64>) -> Result<(), String> {
    match local.filter(|local| lag > *local) {
        Some(local) => {
            Err(format!("remote.copy.lag.{unit} is {lag}, which is more than the local retention ({local})"))
        }
        None => Ok(()),
    }
}

fn check_local(name: &str, local: i64, whole: i64, config: &TopicConfig) -> Result<(), String> {
    if local == AS_WHOLE_TOPIC || local == whole {
        Ok(())
    } else if whole >= 0 && !(0..=whole).contains(&local) {
        Err(format!("local.{name} is {local}, which keeps more than {name} ({whole})"))
    } else if config.remote_log_copy_disable {
        Err(format!("with remote.log.copy.disable=true, local.{name} must be -2 or equal to {name} ({whole})"))
    } else {
        Ok(())
    }
}
