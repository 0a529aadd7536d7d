//! Predicts which records a change of settings lets retention or compaction delete.
//!
//! Only reads are sent. A prediction that fails is a warning, and never prevents the change.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, DescribedConfig, DescribedSource, Resource};
use ailurus_client::{Client, ClientError, Isolation, PartitionMetadata, TopicMetadata, TopicPartition};
use ailurus_rt as rt;
use ailurus_settings::Texts;

use crate::args::position::Position;
use crate::args::resolve::{Offsets, bounds, resolve};
use crate::args::units::{counted, show_bytes, show_span};
use crate::output::activity;
use crate::output::report::tell;

/// The settings of a topic that decide what it keeps. With `log.`, they are those of a broker.
const SETTINGS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];

const TIERED_SETTING: &str = "remote.storage.enable";

/// Time limit of the prediction for one topic.
const PREDICTION_TIME: Duration = Duration::from_secs(5);

/// The values of [`SETTINGS`]. A limit of `i64::MAX` is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeepingRules {
    pub(super) deletes: bool,
    pub(super) compacts: bool,
    pub(super) ms: i64,
    pub(super) bytes: i64,
}

/// Warns of the records that `changes` let the brokers delete, and returns the topics concerned.
pub(super) async fn warn_of_losses(client: &Client, resource: &Resource, changes: &[ConfigUpdate]) -> Vec<String> {
    let only = match resource {
        Resource::Topic(name) => Some(std::slice::from_ref(name)),
        Resource::Broker(_) | Resource::Brokers => None,
        Resource::Group(_) | Resource::Loggers(_) => return Vec::new(),
    };
    let changes: Vec<ConfigUpdate> = changes.iter().filter_map(|it| for_topics(it, only.is_none())).collect();
    if changes.is_empty() {
        return Vec::new();
    }
    // DescribeConfigs does not show the value that a broker's own one hides.
    if only.is_none() && changes.iter().any(|it| matches!(it, ConfigUpdate::Delete(_))) {
        tell(
            &"warning: the configured or default retention applies again, and may delete records; this was not checked",
        );
    }
    // The change itself reports a cluster that cannot be reached, and a topic that does not exist.
    let Ok(Ok(metadata)) = rt::timeout(time_limit(client), client.metadata(only, false)).await else {
        return Vec::new();
    };
    let mut concerned = Vec::new();
    for topic in metadata.topics.iter().filter(|topic| topic.error.is_none() && (only.is_some() || !topic.internal)) {
        activity::set(format!("checking what topic {} would lose", topic.name));
        let why = match rt::timeout(time_limit(client), losses(client, topic, &changes, only.is_none())).await {
            Ok(Ok(losses)) => {
                losses.iter().for_each(|loss| tell(&format!("warning: with this change, {loss}")));
                concerned.extend((!losses.is_empty()).then(|| topic.name.clone()));
                continue;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the brokers do not answer in time".to_owned(),
        };
        tell(&format!("warning: it was not checked which records this change deletes: {why}"));
        break;
    }
    concerned
}

pub(super) fn time_limit(client: &Client) -> Duration {
    PREDICTION_TIME.min(client.config().timeout)
}

/// Returns a change that may delete records, under the name that topics have for its setting.
fn for_topics(change: &ConfigUpdate, is_of_broker: bool) -> Option<ConfigUpdate> {
    let mut change = change.clone();
    let (ConfigUpdate::Set(name, _)
    | ConfigUpdate::Append(name, _)
    | ConfigUpdate::Subtract(name, _)
    | ConfigUpdate::Delete(name)) = &mut change;
    if is_of_broker {
        *name = name.strip_prefix("log.")?.to_owned();
    }
    (SETTINGS.contains(&&name[..]) || *name == TIERED_SETTING).then_some(change)
}

/// Returns a sentence for each way in which a topic loses records. The changes of a broker concern
/// only the settings that the topic does not have itself.
async fn losses(
    client: &Client,
    topic: &TopicMetadata,
    changes: &[ConfigUpdate],
    is_of_broker: bool,
) -> Result<Vec<String>, ClientError> {
    let entries = client.describe_configs(&Resource::Topic(topic.name.clone()), false).await?;
    let is_own = |name: &str| entries.iter().any(|it| it.name == name && it.source == DescribedSource::Topic);
    let mut before = KeepingRules { deletes: true, compacts: false, ms: i64::MAX, bytes: i64::MAX };
    for name in SETTINGS {
        before.set(name, value_of(&entries, name).unwrap_or("-1"));
    }
    let (mut after, mut is_local) = (before, false);
    for change in changes {
        match change {
            ConfigUpdate::Set(name, value) if name == TIERED_SETTING => {
                is_local = value.trim().eq_ignore_ascii_case("false");
            }
            ConfigUpdate::Delete(name) if name == TIERED_SETTING => is_local = true,
            ConfigUpdate::Set(name, value) if !(is_of_broker && is_own(name)) => after.set(name, value),
            ConfigUpdate::Append(name, policy) if !(is_of_broker && is_own(name)) => {
                after.deletes |= policy.contains("delete");
                after.compacts |= policy.contains("compact");
            }
            ConfigUpdate::Subtract(name, policy) if !(is_of_broker && is_own(name)) => {
                after.deletes &= !policy.contains("delete");
                after.compacts &= !policy.contains("compact");
            }
            ConfigUpdate::Delete(name) if !is_of_broker && is_own(name) => {
                let Some(default) = topic_defaults(client).await?.remove(name) else {
                    let topic = &topic.name;
                    return Ok(vec![format!(
                        "topic {topic} may lose records, because the default of {name} is hidden"
                    )]);
                };
                after.set(name, &default);
            }
            _ => {}
        }
    }
    let mut losses = count_losses(client, topic, before, after).await?;
    if is_local && value_of(&entries, TIERED_SETTING) == Some("true") {
        losses.push(format!("topic {} loses all records that are only in the object store", topic.name));
    }
    Ok(losses)
}

/// Returns a sentence for each way in which new rules delete records of a topic at once.
pub(super) async fn count_losses(
    client: &Client,
    topic: &TopicMetadata,
    before: KeepingRules,
    after: KeepingRules,
) -> Result<Vec<String>, ClientError> {
    let (ms, bytes) = (after.limit(after.ms), after.limit(after.bytes));
    let (is_shorter, is_smaller) = (ms < before.limit(before.ms), bytes < before.limit(before.bytes));
    let begins_to_compact = after.compacts && !before.compacts;
    if !(is_shorter || is_smaller || begins_to_compact) {
        return Ok(Vec::new());
    }
    let (name, isolation, mut losses) = (&topic.name, Isolation::ReadUncommitted, Vec::new());
    let led = topic.partitions.iter().filter(|partition| partition.leader >= 0);
    let partitions: Vec<TopicPartition> = led.map(|partition| (name.clone(), partition.partition)).collect();
    let bounds = bounds(client, &partitions, isolation).await?;
    let total = bounds.records_before(&bounds.end);
    if total == 0 {
        return Ok(losses);
    }
    let all = counted(total, "record");
    if is_shorter {
        let oldest = Position::Time(rt::unix_ms().saturating_sub(ms).max(0));
        let old = bounds.records_before(&resolve(client, &bounds, oldest, &Offsets::new(), isolation).await?);
        let age = show_span(ms);
        losses.extend(
            (old > 0)
                .then(|| format!("retention deletes {old} of the {all} of topic {name}, to keep only the last {age}")),
        );
    }
    if is_smaller {
        let kept = show_bytes(bytes.unsigned_abs());
        let effect = match partition_sizes(client, std::slice::from_ref(topic)).await.remove(0) {
            Some(sizes) => {
                let excess: i64 = sizes.iter().map(|size| (size - bytes).max(0)).sum();
                let [lost, size] = [excess, sizes.iter().sum()].map(|bytes: i64| show_bytes(bytes.unsigned_abs()));
                (excess > 0).then(|| format!("deletes about {lost} of the {size} ({all}) of topic {name}"))
            }
            None => Some(format!("may delete up to {all} of topic {name}, whose size is unknown")),
        };
        losses.extend(effect.map(|effect| format!("retention {effect}, to keep {kept} per partition")));
    }
    if begins_to_compact {
        losses.push(format!("compaction deletes all but the last record of each key among the {all} of topic {name}"));
    }
    Ok(losses)
}

/// Returns for each topic the sizes of its partitions in bytes, including the records that are only
/// in an object store. `None` if a size is unknown.
pub(super) async fn partition_sizes(client: &Client, topics: &[TopicMetadata]) -> Vec<Option<Vec<i64>>> {
    let alone = |topic: &TopicMetadata, partition: &PartitionMetadata| TopicMetadata {
        name: topic.name.clone(),
        partitions: vec![partition.clone()],
        ..*topic
    };
    let parts: Vec<_> =
        topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| alone(topic, it))).collect();
    let mut on_disks = client.topic_sizes(&parts).await.into_iter().map(Result::ok);
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let settings = BTreeMap::from_iter(client.topic_overrides(&names).await.unwrap_or_default());
    let mut all = Vec::new();
    for topic in topics {
        let local: Vec<Option<i64>> = on_disks.by_ref().take(topic.partitions.len()).collect();
        let own = settings.get(&topic.name).and_then(|own| own.as_ref().ok());
        all.push(match own.map(|own| own.get(TIERED_SETTING).and_then(Option::as_deref)) {
            Some(Some("true")) => tiered_sizes(client, topic).await,
            Some(_) => local.into_iter().collect(),
            None => None,
        });
    }
    all
}

/// Returns the sizes of a tiered topic's partitions. A record in both tiers counts once.
async fn tiered_sizes(client: &Client, topic: &TopicMetadata) -> Option<Vec<i64>> {
    // Kafka does not tell the sizes of its tiers.
    if !client.is_ailurus().await.ok()? {
        return None;
    }
    let tiers = client.describe_health(Some(&topic.name)).await.ok()??.tiers;
    let tiers = Some(tiers).filter(|tiers| tiers.len() == topic.partitions.len())?;
    let places: Vec<TopicPartition> = tiers.iter().map(|tier| (topic.name.clone(), tier.partition_index)).collect();
    let ends = bounds(client, &places, Isolation::ReadUncommitted).await.ok()?.end;
    let sizes = tiers.iter().zip(&places).map(|(tier, place)| {
        let local_offsets = (ends.get(place)? - tier.local_start_offset).max(1);
        let pending_bytes = (tier.local_bytes / local_offsets).saturating_mul(tier.pending_offsets);
        Some(tier.local_bytes.max(tier.remote_bytes.saturating_add(pending_bytes)))
    });
    sizes.collect()
}

fn value_of<'a>(entries: &'a [DescribedConfig], name: &str) -> Option<&'a str> {
    entries.iter().find(|entry| entry.name == name)?.value.as_deref()
}

/// Returns the settings that decide what a topic keeps if it has none of its own. A value that the
/// brokers hide, because it comes from a config provider, is left out.
pub(super) async fn topic_defaults(client: &Client) -> Result<Texts, ClientError> {
    let controller = client.metadata(Some(&[]), false).await?.controller;
    let entries = client.describe_configs(&Resource::Broker(controller), false).await?;
    let value = |name: &str| value_of(&entries, name).map(str::to_owned);
    let is_set = |name: &str| entries.iter().any(|it| it.name == name && (it.sensitive || it.value.is_some()));
    let in_ms =
        |(name, ms): (&str, i64)| Some(value(name)?.parse::<i64>().ok()?.saturating_mul(ms).max(-1).to_string());
    let times = [("log.retention.ms", 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)];
    let all = [
        ("retention.ms", times.into_iter().find(|(name, _)| is_set(name)).and_then(in_ms)),
        ("retention.bytes", value("log.retention.bytes")),
        ("cleanup.policy", value("log.cleanup.policy")),
        ("min.compaction.lag.ms", value("log.cleaner.min.compaction.lag.ms")),
        ("delete.retention.ms", value("log.cleaner.delete.retention.ms")),
    ];
    Ok(all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
}

impl KeepingRules {
    /// Applies a value. An invalid one, which the broker will refuse, deletes nothing.
    fn set(&mut self, name: &str, value: &str) {
        let limit = value.trim().parse().ok().filter(|limit| *limit >= 0).unwrap_or(i64::MAX);
        match name {
            "retention.ms" => self.ms = limit,
            "retention.bytes" => self.bytes = limit,
            _ => (self.deletes, self.compacts) = (value.contains("delete"), value.contains("compact")),
        }
    }

    /// Returns one of the limits as it applies under the policy.
    fn limit(self, limit: i64) -> i64 {
        if self.deletes { limit } else { i64::MAX }
    }
}
