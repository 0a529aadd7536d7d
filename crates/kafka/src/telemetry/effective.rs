//! The combined demands of all subscriptions that match a client.

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_base::crc::{crc32c, crc32c_append};
use ailurus_settings::SubscriptionConfig;

/// The interval at which a client without a subscription asks again, as in Kafka.
const IDLE_INTERVAL_MS: i32 = 300_000;

/// The prefix that stands for all metrics.
const ALL: &str = "*";

/// The metrics that a client should send, and the interval.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct EffectiveSubscription {
    /// Prefixes of the names of metrics, in order. None of them begins with another one.
    prefixes: Vec<String>,
    interval_ms: i32,
}

impl EffectiveSubscription {
    /// Combines subscriptions: all of their metrics, at the shortest of their intervals.
    pub(crate) fn of(subscriptions: &[&SubscriptionConfig]) -> EffectiveSubscription {
        let all: BTreeSet<&str> = subscriptions.iter().flat_map(|each| &each.metrics).map(String::as_str).collect();
        let mut prefixes = if all.contains(ALL) { vec![ALL] } else { Vec::from_iter(all) };
        prefixes.dedup_by(|later, earlier| later.starts_with(*earlier));
        let interval_ms = subscriptions.iter().map(|each| each.interval_ms).min().unwrap_or(IDLE_INTERVAL_MS);
        EffectiveSubscription { prefixes: prefixes.into_iter().map(str::to_owned).collect(), interval_ms }
    }

    pub(crate) fn prefixes(&self) -> &[String] {
        &self.prefixes
    }

    pub(crate) fn interval(&self) -> Duration {
        Duration::from_millis(self.interval_ms as u64)
    }

    /// Returns whether the client was asked for the metric with this name.
    pub(crate) fn wants(&self, name: &str) -> bool {
        let before = &self.prefixes[..self.prefixes.partition_point(|prefix| prefix.as_str() <= name)];
        self.prefixes == [ALL] || before.last().is_some_and(|prefix| name.starts_with(prefix))
    }

    /// Returns the subscription id for one client instance. All brokers compute the
    /// same id, so a client can send its metrics to a broker that it has not asked.
    pub(crate) fn id(&self, instance: u128) -> i32 {
        let start = crc32c_append(crc32c(&instance.to_be_bytes()), &self.interval_ms.to_be_bytes());
        crc32c_append(start, self.prefixes.join(",").as_bytes()) as i32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subscription(metrics: &[&str], interval_ms: i32) -> SubscriptionConfig {
        SubscriptionConfig {
            metrics: metrics.iter().map(|&name| name.into()).collect(),
            interval_ms,
            conditions: vec![],
        }
    }

    #[test]
    fn subscriptions_are_combined() {
        let (first, second) = (subscription(&["b.c", "a."], 900), subscription(&["b.", "b.d"], 500));
        let effective = EffectiveSubscription::of(&[&first, &second]);
        assert_eq!(effective.prefixes(), ["a.", "b."]);
        assert_eq!(effective.interval(), Duration::from_millis(500));
        assert_eq!(["a.x", "b.e", "a", "c", ""].map(|name| effective.wants(name)), [true, true, false, false, false]);
        assert_eq!(effective.id(7), EffectiveSubscription::of(&[&second, &first]).id(7));
        assert_ne!(effective.id(7), EffectiveSubscription::of(&[&first]).id(7));

        let all = EffectiveSubscription::of(&[&first, &subscription(&["*"], 900)]);
        assert!(all.prefixes() == ["*"] && all.wants("c"));
        assert!(!EffectiveSubscription::of(&[]).wants("c"));
    }
}
