//! The settings of groups and of telemetry subscriptions. Unlike a topic or a broker, such a
//! resource is only a name: it exists as long as it has a setting.
//!
//! Clients choose the names, and every shard has a copy of all settings. Their number and size are
//! therefore limited.

use std::collections::BTreeMap;

use ailurus_rt::Limit;
use ailurus_settings::{BrokerConfig, Texts};
use serde::{Deserialize, Serialize};

/// Estimated memory for one setting or one name, in addition to its text.
const ENTRY_BYTES: usize = 64;

/// The kinds of resources that are only a name.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum NamedKind {
    /// A group.
    Group,
    /// A telemetry subscription.
    Subscription,
}

impl NamedKind {
    /// Returns the maximum number of resources.
    pub(crate) fn count_max(self, config: &BrokerConfig) -> usize {
        match self {
            NamedKind::Group => config.max_group_configs as usize,
            NamedKind::Subscription => config.telemetry_max_subscriptions as usize,
        }
    }

    /// Returns the maximum size of the names and settings of all resources, in bytes. It is enough
    /// for `count_max` resources with a few settings each.
    fn bytes_max(self, count_max: usize) -> usize {
        match self {
            NamedKind::Group => (420 * count_max).max(4 << 20),
            NamedKind::Subscription => (1311 * count_max).max(128 << 10),
        }
    }

    /// Returns the noun for messages.
    pub fn noun(self) -> &'static str {
        match self {
            NamedKind::Group => "group",
            NamedKind::Subscription => "subscription",
        }
    }
}

/// The settings of one resource, as they are stored.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NamedConfig {
    /// The kind of the resource.
    pub kind: NamedKind,
    /// The group id, or the name of the subscription.
    pub name: String,
    /// All settings of the resource. Without any, the resource does not exist.
    pub configs: Texts,
}

/// The settings of all resources of one kind.
///
/// Invariants: each resource has a setting, and `bytes` is the sum of their sizes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NamedConfigs {
    by_name: BTreeMap<String, Texts>,
    bytes: usize,
}

impl NamedConfigs {
    /// Returns the settings of a resource. They are empty if it does not exist.
    pub fn get(&self, name: &str) -> &Texts {
        static NONE: Texts = Texts::new();
        self.by_name.get(name).unwrap_or(&NONE)
    }

    /// Iterates over the resources with their settings, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Texts)> {
        self.by_name.iter().map(|(name, configs)| (name.as_str(), configs))
    }

    /// Checks that `new` is within the limits. A change that needs no more room always is.
    pub(crate) fn check_room(&self, new: &NamedConfig, count_max: usize) -> Result<(), String> {
        let (old_bytes, new_bytes) = (size(&new.name, self.get(&new.name)), size(&new.name, &new.configs));
        let (noun, bytes_max) = (new.kind.noun(), new.kind.bytes_max(count_max));
        let why = if new_bytes <= old_bytes {
            return Ok(());
        } else if old_bytes == 0 && self.by_name.len() >= count_max {
            format!("{count_max} {noun}s have settings, which is the limit")
        } else if self.bytes - old_bytes + new_bytes > bytes_max {
            format!("the settings of all {noun}s would take more than the limit of {bytes_max} bytes")
        } else {
            return Ok(());
        };
        let limit = if new.kind == NamedKind::Group { Limit::GroupConfigs } else { Limit::Subscriptions };
        limit.reached(&why);
        let setting = limit.setting().expect("both limits have a setting");
        Err(format!("{why}; raise {setting}, or delete the settings of another one"))
    }

    /// Replaces the settings of one resource.
    pub(crate) fn set(&mut self, new: &NamedConfig) {
        self.bytes = self.bytes - size(&new.name, self.get(&new.name)) + size(&new.name, &new.configs);
        match new.configs.is_empty() {
            true => self.by_name.remove(&new.name),
            false => self.by_name.insert(new.name.clone(), new.configs.clone()),
        };
    }
}

/// Returns the size of a resource. It is zero only if the resource does not exist.
fn size(name: &str, configs: &Texts) -> usize {
    let settings: usize = configs.iter().map(|(name, value)| ENTRY_BYTES + name.len() + value.len()).sum();
    if configs.is_empty() { 0 } else { ENTRY_BYTES + name.len() + settings }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subscription(name: usize, metrics: Option<&str>) -> NamedConfig {
        let configs = metrics.map(|metrics| ("metrics".to_owned(), metrics.to_owned())).into_iter().collect();
        NamedConfig { kind: NamedKind::Subscription, name: name.to_string(), configs }
    }

    /// Adds subscriptions until one is refused, and returns their number.
    fn fill(all: &mut NamedConfigs, metrics: &str) -> usize {
        let mut add = |new: NamedConfig| all.check_room(&new, 100).map(|()| all.set(&new)).is_ok();
        (0..).take_while(|name| add(subscription(*name, Some(metrics)))).count()
    }

    #[test]
    fn the_number_is_limited_and_a_deletion_makes_room() {
        let mut all = NamedConfigs::default();
        assert_eq!(fill(&mut all, "*"), 100);
        assert_eq!(all.check_room(&subscription(7, Some("longer")), 100), Ok(()));
        all.set(&subscription(7, None));
        assert_eq!(all.check_room(&subscription(100, Some("*")), 100), Ok(()));
    }

    #[test]
    fn the_size_is_limited_and_returns_to_zero() {
        let mut all = NamedConfigs::default();
        assert_eq!(fill(&mut all, &"m".repeat(30_000)), 4);
        (0..4).for_each(|name| all.set(&subscription(name, None)));
        assert_eq!(all, NamedConfigs::default());
    }
}
