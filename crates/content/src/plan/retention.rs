//! Decides whether new settings let a topic keep fewer records.

use ailurus_settings::Texts;

/// The settings of a topic that decide what it keeps. With `log.`, they are those of a broker.
pub(super) const KEEPING_SETTINGS: [&str; 3] = ["cleanup.policy", "retention.ms", "retention.bytes"];

/// The times for which compaction spares records, each with the effect of a shorter one. With
/// `log.cleaner.`, they are settings of a broker.
pub(super) const COMPACTION_DELAYS: [(&str, &str); 2] = [
    ("min.compaction.lag.ms", "compaction may remove the older records of a key sooner"),
    ("delete.retention.ms", "compaction may remove tombstones sooner"),
];

pub(super) const TIERED_SETTING: &str = "remote.storage.enable";

/// The records that a topic keeps. A limit of `i64::MAX` is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionRules {
    /// Whether the limits apply.
    pub deletes: bool,
    /// Whether only the last record of each key stays.
    pub compacts: bool,
    /// The age in milliseconds.
    pub ms: i64,
    /// The size of a partition in bytes.
    pub bytes: i64,
}

/// A way in which a plan may delete the records of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicLoss {
    /// The topic is deleted.
    Deleted(String),
    /// The topic keeps less with the second rules than with the first.
    Shortened(String, RetentionRules, RetentionRules),
    /// The topic may keep less, for this reason.
    Unknown(String, &'static str),
}

impl TopicLoss {
    /// Returns the name of the topic.
    pub fn topic(&self) -> &str {
        let (TopicLoss::Deleted(topic) | TopicLoss::Shortened(topic, ..) | TopicLoss::Unknown(topic, _)) = self;
        topic
    }
}

/// The settings of a topic at one moment.
#[derive(Clone, Copy)]
pub(super) struct SettingLayers<'a> {
    pub(super) own: &'a Texts,
    /// The defaults, as far as they are known.
    pub(super) defaults: &'a Texts,
}

impl SettingLayers<'_> {
    fn get(&self, name: &str) -> Option<&str> {
        self.own.get(name).or(self.defaults.get(name)).map(String::as_str)
    }

    /// Returns the rules. An unknown limit counts as none.
    fn rules(&self) -> RetentionRules {
        let limit = |name| self.get(name).and_then(|text| text.parse().ok()).filter(|it| *it >= 0).unwrap_or(i64::MAX);
        let policy = self.get("cleanup.policy").unwrap_or("delete");
        let (deletes, compacts) = (policy.contains("delete"), policy.contains("compact"));
        let limit = |name| if deletes { limit(name) } else { i64::MAX };
        RetentionRules { deletes, compacts, ms: limit("retention.ms"), bytes: limit("retention.bytes") }
    }
}

/// Returns how a topic may lose records if its settings change.
pub(super) fn loss(topic: &str, before: SettingLayers<'_>, after: SettingLayers<'_>) -> Option<TopicLoss> {
    let is_tiered = |layers: SettingLayers<'_>| layers.get(TIERED_SETTING) == Some("true");
    if is_tiered(before) && !is_tiered(after) {
        return Some(TopicLoss::Unknown(topic.to_owned(), "tiered storage is turned off"));
    }
    retention_loss(topic, before, after).or_else(|| compaction_loss(topic, before, after))
}

/// Returns whether new defaults let any topic keep less, including one that the caller cannot see.
pub(super) fn are_shorter(before: &Texts, after: &Texts) -> bool {
    // A default may only take effect together with a topic's own policy or limit.
    [None, Some(("cleanup.policy", "compact,delete")), Some(("retention.ms", "1"))].into_iter().any(|own| {
        let own = &Texts::from_iter(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        loss("", SettingLayers { own, defaults: before }, SettingLayers { own, defaults: after }).is_some()
    })
}

/// Finds a shorter delay of compaction. An unknown policy or delay counts as the worst one.
fn compaction_loss(topic: &str, before: SettingLayers<'_>, after: SettingLayers<'_>) -> Option<TopicLoss> {
    let compacts = after.get("cleanup.policy").is_none_or(|policy| policy.contains("compact"));
    let ms = |layers: SettingLayers<'_>, name| layers.get(name).and_then(|text| text.parse::<i64>().ok());
    let falls = |name| {
        before.get(name) != after.get(name) && ms(after, name).unwrap_or(0) < ms(before, name).unwrap_or(i64::MAX)
    };
    let (_, effect) = COMPACTION_DELAYS.into_iter().find(|(name, _)| compacts && falls(*name))?;
    Some(TopicLoss::Unknown(topic.to_owned(), effect))
}

fn retention_loss(topic: &str, before: SettingLayers<'_>, after: SettingLayers<'_>) -> Option<TopicLoss> {
    if KEEPING_SETTINGS.iter().all(|name| before.get(name) == after.get(name)) {
        return None;
    }
    let (old, new) = (before.rules(), after.rules());
    // A reference to a config provider is as unknown as a default that the brokers do not tell.
    let is_unknown = |name| after.get(name).is_none_or(|text| text.starts_with("${"));
    let matters = |name: &str| before.get(name) != after.get(name) || (new.deletes && !old.deletes);
    if KEEPING_SETTINGS.into_iter().any(|name| is_unknown(name) && matters(name)) {
        return Some(TopicLoss::Unknown(topic.to_owned(), "the retention that applies afterwards is unknown"));
    }
    // The topic may only have been compacted so far, so that no limit has applied.
    if new.deletes && before.get("cleanup.policy").is_none() && after.get("cleanup.policy").is_some() {
        return Some(TopicLoss::Unknown(topic.to_owned(), "its present cleanup.policy is unknown"));
    }
    let keeps_less = new.ms < old.ms || new.bytes < old.bytes || (new.compacts && !old.compacts);
    keeps_less.then(|| TopicLoss::Shortened(topic.to_owned(), old, new))
}
