//! Commands to the controller, and its replies.

use ailurus_model::{Index, NodeId, TopicId, TopicIdPartition};
use ailurus_settings::{AlterError, Alteration, BrokerSettings, Brokers, Texts};

use crate::brokers::BrokerRegistration;
use crate::change::Change;
use crate::plan::{self, Defaults, NewTopic, TopicRefusal};
use crate::replica_ids::ReplicaIds;
use crate::state::{ClusterState, Topic};

/// A request to the controller. Plain data, because it may come from another shard and, later, from
/// another broker.
#[derive(Clone, Debug)]
pub enum Command {
    /// Register a broker that has started.
    RegisterBroker(BrokerRegistration),
    /// Create topics. Each topic succeeds or fails on its own.
    CreateTopics(Vec<NewTopic>),
    /// Delete topics. Each topic succeeds or fails on its own.
    DeleteTopics(Vec<TopicRef>),
    /// Add partitions to topics. Each topic succeeds or fails on its own.
    CreatePartitions(Vec<MorePartitions>),
    /// Place the replicas of partitions on other brokers. Each partition succeeds or fails on its
    /// own. New replicas start empty: without another replica, the records are lost.
    PlaceReplicas(Vec<ReplicaPlacement>),
    /// Alter settings. Each resource succeeds or fails on its own, with all of its settings.
    AlterConfigs(Vec<ConfigChange>),
    /// Reserve this number of producer ids.
    ReserveProducerIds(i64),
}

/// A reference to a topic, by name or by id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicRef {
    /// The topic's name.
    Name(String),
    /// The topic's id.
    Id(TopicId),
}

/// A request to add partitions to a topic.
#[derive(Clone, Debug)]
pub struct MorePartitions {
    /// The topic's name.
    pub name: String,
    /// Total number of partitions that the topic has afterwards.
    pub count: i32,
    /// The replicas of each new partition. `None` lets the broker choose.
    pub assignments: Option<Vec<Vec<i32>>>,
}

/// A request to place the replicas of one partition.
#[derive(Clone, Debug)]
pub struct ReplicaPlacement {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The brokers that hold a replica from now on. The first one is the preferred leader.
    pub brokers: Vec<i32>,
}

/// A request to alter the settings of one resource.
#[derive(Clone, Debug)]
pub struct ConfigChange {
    /// The resource that has the settings.
    pub resource: ConfigResource,
    /// The alteration.
    pub how: HowToAlter,
}

/// The two kinds of requests with which clients alter settings.
#[derive(Clone, Debug)]
pub enum HowToAlter {
    /// IncrementalAlterConfigs: settings that are not named keep their values.
    Incremental(Vec<Alteration>),
    /// AlterConfigs: settings that are not named are reset to their defaults.
    Replace(Vec<(String, Option<String>)>),
}

/// A resource that has settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigResource {
    /// A topic.
    Topic(String),
    /// A broker. `None` for the default of all brokers.
    Broker(Option<NodeId>),
}

/// The reply to a [`Command`]. Lists have the order of the command's items.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// Reply to `RegisterBroker`.
    Done,
    /// Reply to the commands about topics and partitions: the topic's id, or the reason for the
    /// refusal.
    Topics(Vec<Result<TopicId, TopicRefusal>>),
    /// Reply to `AlterConfigs`.
    Configs(Vec<Result<(), ConfigRefusal>>),
    /// Reply to `ReserveProducerIds`: the first reserved id.
    ProducerIds(i64),
}

/// The reason why settings were not altered.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConfigRefusal {
    /// The topic does not exist (Kafka: UNKNOWN_TOPIC_OR_PARTITION).
    UnknownTopic,
    /// A setting does not exist, or its value is invalid.
    Refused(AlterError),
    /// The controller could not write to its log. The client may retry.
    Unavailable,
}

/// Decides `command` against `head` and applies the resulting changes to it. The changes are
/// written to the controller's log at `index`.
///
/// Returns the reply and the changes. If the changes cannot be written to the log, the caller must
/// discard `head`.
pub fn decide(
    head: &mut ClusterState,
    command: Command,
    settings: &BrokerSettings,
    index: Index,
    new_id: &mut dyn FnMut() -> TopicId,
) -> (Reply, Vec<Change>) {
    let mut ids = ReplicaIds::at(index);
    let mut changes = Vec::new();
    let mut take = |head: &mut ClusterState, new: Vec<Change>| {
        head.stage(&new);
        changes.extend(new);
    };
    let reply = match command {
        Command::RegisterBroker(broker) => {
            let registered = plan::register_broker(head, broker, &mut ids);
            take(head, registered);
            Reply::Done
        }
        Command::CreateTopics(topics) => {
            let defaults = Defaults::new(settings);
            each_topic(topics, |topic| {
                let id = new_id();
                let created = plan::create_topic(head, &topic, id, &mut ids, &defaults)?;
                take(head, created);
                Ok(id)
            })
        }
        Command::DeleteTopics(topics) => each_topic(topics, |topic| {
            let topic = find(head, &topic)?;
            let (id, deleted) = (topic.id, plan::delete_topic(topic));
            take(head, deleted);
            Ok(id)
        }),
        Command::CreatePartitions(topics) => {
            let defaults = Defaults::new(settings);
            each_topic(topics, |more| {
                let sets = more.assignments.as_deref();
                let created = plan::create_partitions(head, &more.name, more.count, sets, &mut ids, &defaults)?;
                take(head, created);
                Ok(head.topic(&more.name).expect("the topic was just extended").id)
            })
        }
        Command::PlaceReplicas(partitions) => each_topic(partitions, |ReplicaPlacement { partition, brokers }| {
            let placed = plan::place_replicas(head, partition, &brokers, &mut ids)?;
            take(head, placed);
            Ok(partition.topic)
        }),
        Command::AlterConfigs(resources) => {
            let mut alter = |change| {
                let altered = alter_configs(head, settings, change)?;
                take(head, altered);
                Ok(())
            };
            Reply::Configs(resources.into_iter().map(&mut alter).collect())
        }
        Command::ReserveProducerIds(count) => {
            let (first, reserved) = plan::reserve_producer_ids(head, count);
            take(head, reserved);
            Reply::ProducerIds(first)
        }
    };
    if !changes.is_empty() {
        head.seal();
    }
    (reply, changes)
}

fn each_topic<T>(items: Vec<T>, decide: impl FnMut(T) -> Result<TopicId, TopicRefusal>) -> Reply {
    Reply::Topics(items.into_iter().map(decide).collect())
}

fn find<'a>(state: &'a ClusterState, topic: &TopicRef) -> Result<&'a Topic, TopicRefusal> {
    match topic {
        TopicRef::Name(name) => state.topic(name).ok_or(TopicRefusal::UnknownTopic),
        TopicRef::Id(id) => state.topic_by_id(*id).ok_or(TopicRefusal::UnknownTopicId),
    }
}

/// Returns the changes that alter one resource. Settings that already have the requested value
/// cause no change, so repeating an alteration writes nothing.
///
/// # Errors
/// [`ConfigRefusal`].
pub fn alter_configs(
    state: &ClusterState,
    settings: &BrokerSettings,
    change: ConfigChange,
) -> Result<Vec<Change>, ConfigRefusal> {
    match change.resource {
        ConfigResource::Topic(name) => {
            let topic = state.topic(&name).ok_or(ConfigRefusal::UnknownTopic)?;
            let altered = match &change.how {
                HowToAlter::Incremental(changes) => {
                    ailurus_settings::alter_topic(&topic.overrides(), changes, settings)
                }
                HowToAlter::Replace(pairs) => ailurus_settings::replace_topic(pairs, settings),
            };
            let altered = altered.map_err(ConfigRefusal::Refused)?;
            let change = |(name, value)| Change::TopicConfigSet { topic: topic.id.0, name, value };
            Ok(differences(&topic.configs, altered.texts()).map(change).collect())
        }
        ConfigResource::Broker(node) => {
            let now = state.broker_configs(node);
            let brokers = if node.is_some() { Brokers::This } else { Brokers::All };
            let altered = match &change.how {
                HowToAlter::Incremental(changes) => ailurus_settings::alter_broker(brokers, &now, changes, settings),
                HowToAlter::Replace(pairs) => ailurus_settings::replace_broker(brokers, pairs, settings),
            };
            let altered = altered.map_err(ConfigRefusal::Refused)?;
            let change = |(name, value)| Change::BrokerConfigSet { broker: node.map(|node| node.0), name, value };
            Ok(differences(&now, &altered).map(change).collect())
        }
    }
}

/// Returns the settings to set (`Some`) and to remove (`None`) to get from `now` to `then`.
fn differences<'a>(now: &'a Texts, then: &'a Texts) -> impl Iterator<Item = (String, Option<String>)> + 'a {
    let set = then.iter().filter(|(name, value)| now.get(*name) != Some(value));
    let gone = now.keys().filter(|name| !then.contains_key(*name));
    let set = set.map(|(name, value)| (name.clone(), Some(value.clone())));
    set.chain(gone.map(|name| (name.clone(), None)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_settings::Operation;

    fn decided(head: &mut ClusterState, command: Command) -> (Reply, usize) {
        let mut next = head.topics().len() as u128;
        let mut new_id = || {
            next += 1;
            TopicId(next)
        };
        let index = Index(head.revision().0 as i64 + 1);
        let (reply, changes) = decide(head, command, &BrokerSettings::default(), index, &mut new_id);
        (reply, changes.len())
    }

    fn head() -> ClusterState {
        let mut head = ClusterState::default();
        assert_eq!(decided(&mut head, register()), (Reply::Done, 1));
        head
    }

    fn register() -> Command {
        let broker = NodeId(1);
        Command::RegisterBroker(BrokerRegistration { broker, directory: None, endpoints: vec![], rack: None })
    }

    fn topic(name: &str) -> NewTopic {
        NewTopic { name: name.into(), ..NewTopic::default() }
    }

    #[test]
    fn each_topic_of_a_command_is_decided_separately() {
        let mut head = head();
        let create = Command::CreateTopics(vec![topic("a"), topic("a"), topic("b")]);
        let ok = |id| Ok(TopicId(id));
        let expected = Reply::Topics(vec![ok(1), Err(TopicRefusal::Exists), ok(3)]);
        assert_eq!(decided(&mut head, create), (expected, 4));
        let delete = Command::DeleteTopics(vec![TopicRef::Name("a".into()), TopicRef::Id(TopicId(9))]);
        let expected = Reply::Topics(vec![ok(1), Err(TopicRefusal::UnknownTopicId)]);
        assert_eq!(decided(&mut head, delete), (expected, 1));
    }

    #[test]
    fn a_command_without_changes_writes_no_delta() {
        let mut head = head();
        let revision = head.revision();
        assert_eq!(decided(&mut head, register()), (Reply::Done, 0));
        assert_eq!(head.revision(), revision);
    }

    #[test]
    fn setting_the_same_value_is_no_change() {
        let mut head = head();
        decided(&mut head, Command::CreateTopics(vec![topic("a")]));
        let alter = |operation, value: Option<&str>| {
            let name = "retention.ms".to_string();
            let alteration = Alteration { name, operation, value: value.map(Into::into) };
            Command::AlterConfigs(vec![ConfigChange {
                resource: ConfigResource::Topic("a".into()),
                how: HowToAlter::Incremental(vec![alteration]),
            }])
        };
        let ok = Reply::Configs(vec![Ok(())]);
        assert_eq!(decided(&mut head, alter(Operation::Set, Some("5"))), (ok.clone(), 1));
        assert_eq!(decided(&mut head, alter(Operation::Set, Some("5"))), (ok.clone(), 0));
        assert_eq!(decided(&mut head, alter(Operation::Delete, None)), (ok, 1));
        let (reply, count) = decided(&mut head, alter(Operation::Set, Some("soon")));
        assert!(matches!(reply, Reply::Configs(results) if matches!(results[0], Err(ConfigRefusal::Refused(_)))));
        assert_eq!(count, 0);
    }

    #[test]
    fn replacing_removes_settings_that_are_not_named() {
        let mut head = head();
        let configs = [("retention.ms", "5"), ("segment.bytes", "1000")];
        let configs = configs.map(|(name, value)| (name.to_string(), value.to_string())).into();
        decided(&mut head, Command::CreateTopics(vec![NewTopic { configs, ..topic("a") }]));
        let replace = Command::AlterConfigs(vec![ConfigChange {
            resource: ConfigResource::Topic("a".into()),
            how: HowToAlter::Replace(vec![("retention.ms".into(), Some("6".into()))]),
        }]);
        decided(&mut head, replace);
        let configs = &head.topic("a").expect("created").configs;
        assert_eq!(configs.iter().collect::<Vec<_>>(), [(&"retention.ms".to_string(), &"6".to_string())]);
    }
}
