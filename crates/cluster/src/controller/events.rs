//! Log lines about changes of topics, partitions and settings.
//!
//! The controller's shard writes them, once for the whole broker, when a change is committed. A
//! restart replays the controller's log without repeating them.

use std::collections::BTreeMap;

use ailurus_base::HashMap;
use ailurus_model::{NodeId, TopicId};
use ailurus_settings::{BrokerSettings, ConfigEntry, NoEffect, TopicOverrides, describe_broker, describe_topic};

use crate::controller::emptied;
use crate::metadata::brokers::KnownBroker;
use crate::metadata::change::{Change, Delta};
use crate::metadata::mirrors::MirrorChange;
use crate::metadata::moves::{BrokerMode, PlanChange};
use crate::metadata::resource_configs::NamedKind;
use crate::metadata::restore::RestoreChange;
use crate::metadata::state::{ClusterState, is_internal};

/// A log line about one change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Event {
    TopicCreated { topic: String, partitions: usize, settings: String },
    TopicDeleted { topic: String, partitions: usize },
    PartitionsAdded { topic: String, before: usize, now: usize },
    TopicSetting { topic: String, setting: String, old: String, new: String },
    BrokerSetting { broker: String, setting: String, old: String, new: String },
    NamedSettings { kind: &'static str, name: String, settings: String },
    WithoutEffect { kind: &'static str, name: String, warning: NoEffect },
    FeatureLevel { feature: String, level: i16 },
    RestoreBegun,
    RestoreEnded,
    Mirror { mirror: String, state: &'static str },
    MirroredTopic { topic: String, state: &'static str },
    BrokerJoined { broker: NodeId },
    DirectoryReplaced { broker: NodeId },
    BrokerRemoved { broker: NodeId },
    BrokerMode { broker: NodeId, mode: Option<BrokerMode> },
    Moves { reason: String, partitions: usize },
    PartitionsRefounded { partitions: usize, emptied: Vec<String> },
}

impl Event {
    pub(crate) fn log(&self) {
        match self {
            Event::WithoutEffect { kind, name, warning } => tracing::warn!(kind, ?name, "{warning}"),
            Event::FeatureLevel { feature, level } => tracing::info!(%feature, level, "level of a feature finalized"),
            Event::RestoreBegun => tracing::warn!("a restore takes over the object store of another cluster"),
            Event::RestoreEnded => tracing::info!("the restore is finished, so unneeded objects are deleted"),
            Event::Mirror { mirror, state } => tracing::info!(%mirror, "mirror is {state}"),
            Event::MirroredTopic { topic, state } => tracing::info!(%topic, "mirrored topic is {state}"),
            Event::BrokerJoined { broker } => tracing::info!(%broker, "broker has joined the cluster"),
            Event::BrokerRemoved { broker } => tracing::info!(%broker, "broker has left the cluster"),
            Event::BrokerMode { broker, mode: Some(mode) } => {
                tracing::info!(%broker, %mode, "broker leaves normal service")
            }
            Event::BrokerMode { broker, mode: None } => tracing::info!(%broker, "broker returns to normal service"),
            Event::Moves { reason, partitions } => tracing::info!(partitions, reason, "partitions move"),
            Event::DirectoryReplaced { broker } => {
                tracing::warn!(%broker, "broker has lost its data directory; its replicas are replaced by new ones");
            }
            Event::PartitionsRefounded { partitions, emptied } if emptied.is_empty() => {
                tracing::warn!(partitions, "partitions have lost their majority and continue with one replica");
            }
            Event::PartitionsRefounded { partitions, emptied } => {
                tracing::error!(
                    partitions,
                    emptied = emptied.len(),
                    "partitions have lost their majority; those without any replica begin empty"
                );
                emptied::log(emptied);
            }
            Event::TopicCreated { topic, partitions, settings } if settings.is_empty() => {
                tracing::info!(%topic, partitions, "topic created");
            }
            Event::TopicCreated { topic, partitions, settings } => {
                tracing::info!(%topic, partitions, settings, "topic created");
            }
            Event::TopicDeleted { topic, partitions } => tracing::info!(%topic, partitions, "topic deleted"),
            Event::PartitionsAdded { topic, before, now } => {
                tracing::info!(%topic, before, now, "partitions added");
            }
            Event::TopicSetting { topic, setting, old, new } => {
                tracing::info!(%topic, %setting, %old, %new, "topic setting changed");
            }
            Event::BrokerSetting { broker, setting, old, new } => {
                tracing::info!(%broker, %setting, %old, %new, "broker setting changed");
            }
            Event::NamedSettings { kind, name, settings } => tracing::info!(?name, settings, "{kind} settings changed"),
        }
    }
}

/// Returns the events in `delta`. `state` and `layers` are the cluster's state and the settings of
/// this broker, `node`, before `delta` is applied.
pub(crate) fn events(state: &ClusterState, layers: &BrokerSettings, node: NodeId, delta: &Delta) -> Vec<Event> {
    let mut added = added_partitions(delta);
    let mut events = [of_brokers(state, delta), of_plan(state, delta)].concat();
    for change in &delta.changes {
        match change {
            Change::TopicCreated { id, name, configs, .. } => {
                let partitions = added.remove(id).unwrap_or_default();
                events.push(Event::TopicCreated { topic: name.clone(), partitions, settings: settings(configs) });
            }
            Change::TopicDeleted { id } => {
                let Some(topic) = state.topic_by_id(TopicId(*id)) else { continue };
                events.push(Event::TopicDeleted { topic: topic.name.to_string(), partitions: topic.partitions.len() });
            }
            // The event of a new topic includes its partitions and has removed them from `added`.
            Change::PartitionCreated { topic: id, .. } => {
                let (Some(topic), Some(added)) = (state.topic_by_id(TopicId(*id)), added.remove(id)) else { continue };
                let before = topic.partitions.len();
                events.push(Event::PartitionsAdded { topic: topic.name.to_string(), before, now: before + added });
            }
            Change::TopicConfigSet { topic: id, name, value } => {
                let Some(topic) = state.topic_by_id(TopicId(*id)) else { continue };
                let overrides = topic.overrides();
                let old = topic_value(&overrides, layers, name);
                let new = topic_value(&with_setting(overrides, name, value.as_deref()), layers, name);
                events.push(Event::TopicSetting { topic: topic.name.to_string(), setting: name.clone(), old, new });
            }
            Change::BrokerConfigSet { broker: of, name, value } => {
                let of = of.map(NodeId);
                let mut texts = state.broker_configs(of);
                let old = broker_value(layers, &texts, name);
                match value {
                    Some(value) => texts.insert(name.clone(), value.clone()),
                    None => texts.remove(name),
                };
                let mut after = layers.clone();
                // Values that this broker refuses are logged when they are applied.
                let _refused = match of {
                    None => after.set_dynamic(&texts, &state.broker_configs(Some(node))),
                    Some(_) => after.set_dynamic(&state.broker_configs(None), &texts),
                };
                let new = broker_value(&after, &texts, name);
                let broker = of.map_or_else(|| "all".to_owned(), |node| node.0.to_string());
                events.push(Event::BrokerSetting { broker, setting: name.clone(), old, new });
            }
            Change::NamedConfigSet(named) => {
                let settings = settings(&named.configs.clone().into_iter().collect::<Vec<_>>());
                events.push(Event::NamedSettings { kind: named.kind.noun(), name: named.name.clone(), settings });
            }
            Change::FeatureSet { name, level } => {
                events.push(Event::FeatureLevel { feature: name.clone(), level: *level })
            }
            Change::Mirror(change) => events.extend(of_mirror(state, change)),
            Change::Restore(RestoreChange::Begun(_)) => events.push(Event::RestoreBegun),
            Change::Restore(RestoreChange::Ended) => events.push(Event::RestoreEnded),
            Change::BrokerRegistered(_)
            | Change::PartitionRefounded { .. }
            | Change::ReplicasChanged { .. }
            | Change::ProducerIdsReserved { .. }
            | Change::Plan(_)
            | Change::Security(_)
            | Change::Delegation(_)
            | Change::StoreOwnerSet(_)
            | Change::DeletedTopic(_)
            | Change::ShardsPinned(..)
            | Change::Restore(RestoreChange::Partition(..))
            | Change::BrokerRemoved(_)
            | Change::Snapshot(_) => {}
        }
        events.extend(without_effect(state, change));
    }
    events
}

/// Returns the number of partitions that `delta` adds to each topic.
fn added_partitions(delta: &Delta) -> HashMap<u128, usize> {
    let mut added = HashMap::default();
    for change in &delta.changes {
        if let Change::PartitionCreated { topic, .. } = change {
            *added.entry(*topic).or_default() += 1;
        }
    }
    added
}

/// Returns the events in `delta` about brokers that join or lose their data.
fn of_brokers(state: &ClusterState, delta: &Delta) -> Vec<Event> {
    let event = |known: KnownBroker| match state.controller_replica(known.broker) {
        None => Some(Event::BrokerJoined { broker: known.broker }),
        Some(replica) => (replica != known.replica).then_some(Event::DirectoryReplaced { broker: known.broker }),
    };
    let partitions = delta.changes.iter().filter(|change| matches!(change, Change::PartitionRefounded { .. })).count();
    let emptied = emptied::names(state, emptied::emptied_by(state, delta));
    let refounded =
        (partitions > 0 && !emptied::is_recopy(delta)).then_some(Event::PartitionsRefounded { partitions, emptied });
    delta.known_brokers().filter_map(event).chain(refounded).collect()
}

/// Returns the event for a change of the mirrors.
fn of_mirror(state: &ClusterState, change: &MirrorChange) -> Option<Event> {
    let of_topic = |id, now| Some(Event::MirroredTopic { topic: state.topic_by_id(id)?.name.to_string(), state: now });
    match change {
        MirrorChange::Defined(_, definition) => {
            Some(Event::Mirror { mirror: definition.name.clone(), state: definition.state() })
        }
        MirrorChange::Removed(id) => {
            Some(Event::Mirror { mirror: state.mirrors().get(*id)?.definition.name.clone(), state: "removed" })
        }
        MirrorChange::Linked(id, link) => of_topic(*id, if link.is_promoted { "promoted" } else { "adopted" }),
        MirrorChange::Recopied(partition) => of_topic(partition.topic, "copied again in one partition"),
        MirrorChange::Noted(..) | MirrorChange::AclCopied(..) | MirrorChange::ProducerIdsFrom(_) => None,
    }
}

/// Returns the events in `delta` about the plan. Moves with the same reason share one event.
fn of_plan(state: &ClusterState, delta: &Delta) -> Vec<Event> {
    let (mut events, mut moves) = (Vec::new(), BTreeMap::<String, usize>::new());
    for change in &delta.changes {
        match change {
            Change::BrokerRemoved(broker) => events.push(Event::BrokerRemoved { broker: *broker }),
            &Change::Plan(PlanChange::Mode(broker, mode)) => events.push(Event::BrokerMode { broker, mode }),
            Change::Plan(PlanChange::MoveBegun(_, begun)) => *moves.entry(begun.reason.to_string()).or_default() += 1,
            Change::Plan(PlanChange::MoveEnded(partition, past)) if !state.plan().moves.contains_key(partition) => {
                *moves.entry(past.reason.to_string()).or_default() += 1;
            }
            _ => {}
        }
    }
    events.extend(moves.into_iter().map(|(reason, partitions)| Event::Moves { reason, partitions }));
    events
}

/// Returns an event for each setting that `change` sets, and that has no effect.
fn without_effect(state: &ClusterState, change: &Change) -> Vec<Event> {
    let (kind, name, warnings): (_, _, Vec<NoEffect>) = match change {
        Change::TopicCreated { name, configs, .. } if !is_internal(name) => {
            ("topic", name.clone(), configs.iter().filter_map(|(setting, _)| NoEffect::of_topic(setting)).collect())
        }
        Change::TopicConfigSet { topic, name, value: Some(_) } => {
            let topic = state.topic_by_id(TopicId(*topic)).map(|topic| topic.name.to_string());
            ("topic", topic.unwrap_or_default(), NoEffect::of_topic(name).into_iter().collect())
        }
        Change::BrokerConfigSet { broker, name, value: Some(_) } => {
            let broker = broker.map_or_else(|| "all".to_owned(), |broker| broker.to_string());
            ("broker", broker, NoEffect::of_broker(name).into_iter().collect())
        }
        Change::NamedConfigSet(named) if named.kind == NamedKind::Group => {
            let before = state.named_configs(named.kind).get(&named.name);
            let set = named.configs.iter().filter(|(setting, value)| before.get(*setting) != Some(value));
            ("group", named.name.clone(), set.filter_map(|(setting, _)| NoEffect::of_group(setting)).collect())
        }
        _ => return Vec::new(),
    };
    warnings.into_iter().map(|warning| Event::WithoutEffect { kind, name: name.clone(), warning }).collect()
}

fn settings(configs: &[(String, String)]) -> String {
    let pairs: Vec<String> = configs.iter().map(|(name, value)| format!("{name}={value}")).collect();
    pairs.join(" ")
}

fn with_setting(mut overrides: TopicOverrides, name: &str, value: Option<&str>) -> TopicOverrides {
    match value {
        // The value was checked when the change was decided.
        Some(value) => drop(overrides.set(name, value)),
        None => overrides.remove(name),
    }
    overrides
}

/// Returns the value that applies to a topic: its own or the broker's.
fn topic_value(overrides: &TopicOverrides, layers: &BrokerSettings, name: &str) -> String {
    shown(describe_topic(overrides, layers, Some(&[name])).pop(), None)
}

/// Returns the value that was set at run time, or else the one that applies without it.
fn broker_value(layers: &BrokerSettings, texts: &BTreeMap<String, String>, name: &str) -> String {
    shown(describe_broker(layers, Some(&[name])).pop(), texts.get(name))
}

/// Formats the value of a setting for the log. Values of sensitive settings are hidden.
fn shown(entry: Option<ConfigEntry>, text: Option<&String>) -> String {
    match entry {
        Some(entry) if entry.sensitive => "[hidden]".to_owned(),
        Some(entry) => text.cloned().or(entry.value).unwrap_or_else(|| "none".to_owned()),
        None => "[unknown]".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::change::StoredReplica;

    const NODE: NodeId = NodeId(1);

    /// Applies `changes` and returns their events.
    fn apply(state: &mut ClusterState, changes: Vec<Change>) -> Vec<Event> {
        let delta = Delta { changes };
        let mut layers = BrokerSettings::default();
        layers.set_dynamic(&state.broker_configs(None), &state.broker_configs(Some(NODE)));
        let events = events(state, &layers, NODE, &delta);
        state.apply(&delta);
        events
    }

    fn partition(partition: i32) -> Change {
        let replicas = vec![StoredReplica { broker: 1, id: 16 + partition as u64 }];
        Change::PartitionCreated { topic: 7, partition, replicas }
    }

    fn text(text: &str) -> String {
        text.to_owned()
    }

    #[test]
    fn each_change_is_one_event_with_the_old_and_the_new_value() {
        let mut state = ClusterState::default();
        let configs = vec![(text("retention.ms"), text("5")), (text("cleanup.policy"), text("compact"))];
        let topic = Change::TopicCreated { id: 7, name: text("a"), replication_factor: None, configs };
        let created = vec![topic, partition(0), partition(1)];
        let settings = text("retention.ms=5 cleanup.policy=compact");
        assert_eq!(apply(&mut state, created), [Event::TopicCreated { topic: text("a"), partitions: 2, settings }]);
        let added = vec![partition(2), partition(3)];
        assert_eq!(apply(&mut state, added), [Event::PartitionsAdded { topic: text("a"), before: 2, now: 4 }]);
        let mut set = |value: Option<&str>| {
            let value = value.map(text);
            apply(&mut state, vec![Change::TopicConfigSet { topic: 7, name: text("retention.ms"), value }])
        };
        let changed = |old: &str, new: &str| {
            let (old, new) = (text(old), text(new));
            [Event::TopicSetting { topic: text("a"), setting: text("retention.ms"), old, new }]
        };
        assert_eq!(set(Some("6")), changed("5", "6"));
        assert_eq!(set(None), changed("6", "604800000"), "the broker's value applies again");
        let deleted = apply(&mut state, vec![Change::TopicDeleted { id: 7 }]);
        assert_eq!(deleted, [Event::TopicDeleted { topic: text("a"), partitions: 4 }]);
    }

    #[test]
    fn a_deleted_broker_setting_falls_back_to_the_next_layer() {
        let mut state = ClusterState::default();
        let mut set = |broker: Option<i32>, value: Option<&str>| {
            let (name, value) = (text("message.max.bytes"), value.map(text));
            apply(&mut state, vec![Change::BrokerConfigSet { broker, name, value }])
        };
        let changed = |broker: &str, old: &str, new: &str| {
            let (old, new) = (text(old), text(new));
            [Event::BrokerSetting { broker: text(broker), setting: text("message.max.bytes"), old, new }]
        };
        assert_eq!(set(None, Some("2000")), changed("all", "1048588", "2000"));
        assert_eq!(set(Some(1), Some("3000")), changed("1", "2000", "3000"));
        assert_eq!(set(Some(1), None), changed("1", "3000", "2000"));
        assert_eq!(set(None, None), changed("all", "2000", "1048588"));
    }
}
