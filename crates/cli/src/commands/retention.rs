//! Predicts which records a change of settings lets retention or compaction delete.
//!
//! Only reads are sent. A prediction that fails is a warning, and never prevents the change.

use std::time::Duration;

use ailurus_client::admin::{ConfigUpdate, DescribedConfig, DescribedSource, Resource};
use ailurus_client::{Client, ClientError, Isolation, TopicMetadata, TopicPartition};
use ailurus_rt as rt;

use crate::args::position::Position;
use crate::args::resolve::{Offsets, bounds, resolve};
use crate::args::units::{counted, show_bytes, show_span};
use crate::output::activity;
use crate::output::report::tell;

/// The settings of a topic that decide what it keeps. With `log.`, they are those of a broker.
const SETTINGS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];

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

/// Returns a change of one of [`SETTINGS`] under the name that topics have for it.
fn for_topics(change: &ConfigUpdate, is_of_broker: bool) -> Option<ConfigUpdate> {
    let mut change = change.clone();
    let (ConfigUpdate::Set(name, _)
    | ConfigUpdate::Append(name, _)
    | ConfigUpdate::Subtract(name, _)
    | ConfigUpdate::Delete(name)) = &mut change;
    if is_of_broker {
        *name = name.strip_prefix("log.")?.to_owned();
    }
    SETTINGS.contains(&&name[..]).then_some(change)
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
    let mut after = before;
    for change in changes {
        match change {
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
                after.set(name, &default_of(client, name).await?);
            }
            _ => {}
        }
    }
    count_losses(client, topic, before, after).await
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
        let size = client.topic_sizes(std::slice::from_ref(topic)).await.remove(0)?;
        let excess = size.saturating_sub(bytes.saturating_mul(topic.partitions.len() as i64));
        let [lost, size, kept] = [excess, size, bytes].map(|bytes| show_bytes(bytes.unsigned_abs()));
        losses.extend((excess > 0).then(|| {
            format!(
                "retention deletes about {lost} of the {size} ({all}) of topic {name}, to keep {kept} per partition"
            )
        }));
    }
    if begins_to_compact {
        losses.push(format!("compaction deletes all but the last record of each key among the {all} of topic {name}"));
    }
    Ok(losses)
}

fn value_of<'a>(entries: &'a [DescribedConfig], name: &str) -> Option<&'a str> {
    entries.iter().find(|entry| entry.name == name)?.value.as_deref()
}

/// Returns the value that the brokers give a topic without its own value for `name`.
async fn default_of(client: &Client, name: &str) -> Result<String, ClientError> {
    let controller = client.metadata(Some(&[]), false).await?.controller;
    let entries = client.describe_configs(&Resource::Broker(controller), false).await?;
    let coarser = [("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)];
    let in_ms = |(name, ms): (&str, i64)| Some(value_of(&entries, name)?.parse::<i64>().ok()?.saturating_mul(ms));
    let own = value_of(&entries, &format!("log.{name}")).map(str::to_owned);
    let coarser = coarser.into_iter().filter(|_| name == "retention.ms").find_map(in_ms);
    Ok(own.unwrap_or_else(|| coarser.unwrap_or(-1).to_string()))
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
