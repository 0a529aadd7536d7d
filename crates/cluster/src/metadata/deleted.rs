//! The tiered topics that were deleted. An entry is the evidence that this cluster has deleted the
//! topic, without which its objects stay in the store. It also has what a restore needs to create
//! the topic again.
//!
//! Below format level 3, snapshots lack the entries, so brokers may differ in which ones they know.

use std::collections::BTreeMap;

use ailurus_model::TopicId;
use ailurus_settings::TopicOverrides;
use serde::{Deserialize, Serialize};

/// The setting that turning tiering off requires.
const DELETION_SETTING: &str = "remote.log.delete.on.disable";

/// A deleted topic whose objects may still be in the store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeletedTopic {
    /// The topic's name, which another topic may have taken.
    pub name: String,
    /// The number of partitions.
    pub partitions: u32,
    /// The replication factor.
    pub factor: u16,
    /// The topic's own settings.
    pub configs: BTreeMap<String, String>,
    /// The highest number of refoundings among the partitions.
    pub refoundings: u16,
    /// Whether the topic's delay has passed, so that sweeps delete its objects.
    pub is_expired: bool,
}

/// One step in the life of a [`DeletedTopic`], as the controller's log stores it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum DeletedTopicChange {
    /// The topic cannot be restored any more. The number is its [`DeletedTopic::refoundings`], so
    /// that the change does not apply to a topic that was restored and deleted again.
    Expired(TopicId, u16),
    /// The store has no object of the expired topic.
    Forgotten(TopicId),
}

impl DeletedTopic {
    /// Parses the topic's own settings, without those that this version does not support.
    pub fn overrides(&self) -> TopicOverrides {
        let mut overrides = TopicOverrides::default();
        self.configs.iter().for_each(|(name, value)| _ = overrides.set(name, value));
        overrides
    }
}

impl DeletedTopicChange {
    /// Applies the change, unless `topics` lacks its topic.
    pub(super) fn apply(self, topics: &mut BTreeMap<TopicId, DeletedTopic>) {
        match self {
            DeletedTopicChange::Expired(id, refoundings) => {
                if let Some(topic) = topics.get_mut(&id).filter(|topic| topic.refoundings == refoundings) {
                    topic.is_expired = true;
                }
            }
            DeletedTopicChange::Forgotten(id) => {
                if topics.get(&id).is_some_and(|topic| topic.is_expired) {
                    topics.remove(&id);
                }
            }
        }
    }
}

/// Returns whether a topic with these own settings may have objects in the store.
pub fn may_have_objects(configs: &BTreeMap<String, String>) -> bool {
    configs.contains_key("remote.storage.enable") || configs.contains_key(DELETION_SETTING)
}

/// Returns whether a topic with these own settings gives up its objects while it is not tiered.
pub fn permits_deletion(configs: &BTreeMap<String, String>) -> bool {
    configs.get(DELETION_SETTING).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}
