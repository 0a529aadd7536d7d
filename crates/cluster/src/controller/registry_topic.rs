//! The controller's rules for the topic of the schema registry. They keep retention and clients
//! from removing its records.
//!
//! `_schemas` is an ordinary topic, which an outside registry may use, unless it has the setting
//! [`MANAGED`]. The settings in [`FIXED`] come with that one.

use std::collections::BTreeMap;

use crate::SCHEMAS_TOPIC;
use crate::metadata::state::{REGISTRY_SETTING as MANAGED, Topic, is_registry, is_set};

/// The settings that the topic does not take from clients or from the broker's defaults.
const FIXED: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    // 100 years, so that a reader of the topic misses no deletion, however far behind it is.
    ("delete.retention.ms", "3153600000000"),
    // The largest schema with its data contract, its references and the escapes of JSON.
    ("max.message.bytes", "16777216"),
    ("write.caching", "false"),
];

/// The setting that makes a topic tiered.
const IS_TIERED: &str = "remote.storage.enable";

/// The settings that the topic begins with if the brokers have an object store, so that a restore
/// brings the schemas back.
const TIERED: [(&str, &str); 3] = [(IS_TIERED, "true"), ("local.retention.bytes", "-2"), ("local.retention.ms", "-2")];

/// Checks the settings that a topic is to get, and adds those that the registry needs. `old` are
/// its present settings.
///
/// # Errors
/// A sentence for users.
pub(crate) fn settle(
    name: &str,
    partitions: usize,
    has_store: bool,
    old: &BTreeMap<String, String>,
    mut new: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    if name != SCHEMAS_TOPIC {
        return if new.contains_key(MANAGED) {
            Err(format!("only the topic {SCHEMAS_TOPIC} can have {MANAGED}"))
        } else {
            Ok(new)
        };
    }
    let was_managed = is_registry(name, old);
    if was_managed && !new.contains_key(MANAGED) {
        return Err(format!("{MANAGED} cannot be removed: set it to false to leave {name} to another registry"));
    }
    if !is_registry(name, &new) {
        return Ok(new);
    }
    if partitions != 1 {
        return Err(format!("the schema registry needs a topic with one partition, and {name} has {partitions}"));
    }
    for (setting, value) in FIXED {
        if new.insert(setting.to_owned(), value.to_owned()).is_some_and(|wanted| was_managed && wanted != value) {
            return Err(format!("{setting} of {name} must be {value}, because the topic holds the schema registry"));
        }
    }
    if has_store && !was_managed {
        TIERED.into_iter().for_each(|(setting, value)| _ = new.entry(setting.to_owned()).or_insert(value.to_owned()));
    }
    for (setting, value) in &TIERED[1..] {
        if was_managed && new.get(*setting).is_some_and(|wanted| wanted != value && old.get(*setting) != Some(wanted)) {
            return Err(format!("{setting} of {name} must be {value}, because the registry loads from the disk"));
        }
    }
    if is_set(old, IS_TIERED) && !is_set(&new, IS_TIERED) {
        return Err(format!("{IS_TIERED} of {name} must stay true, because some schemas may be only in the store"));
    }
    Ok(new)
}

/// Refuses to delete the topic while it holds the registry, unless it is only a copy.
pub(crate) fn check_deletion(topic: &Topic) -> Result<(), String> {
    match topic.is_registry() && !topic.is_mirrored() {
        true => Err(format!(
            "{SCHEMAS_TOPIC} holds the schema registry: to delete all schemas, first set {MANAGED} to false"
        )),
        false => Ok(()),
    }
}
