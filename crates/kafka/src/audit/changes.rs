//! Describes the items of a command to the controller, and their outcomes, without secrets.

use ailurus_cluster::controller::command::{Command, ConfigChange, ConfigResource, HowToAlter, Reply, TopicRef};
use ailurus_cluster::controller::mirrors::{MirrorAlteration, MirrorOrder};
use ailurus_cluster::controller::orders::Order;
use ailurus_cluster::controller::restore::RestoreOrder;
use ailurus_cluster::controller::topics::NewTopic;
use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_cluster::metadata::moves::BrokerMode;
use ailurus_cluster::metadata::resource_configs::NamedKind;
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_model::{NodeId, TopicId, TopicIdPartition};
use ailurus_security::acl::{self, Acl};
use ailurus_security::audit::AuditedChange;
use ailurus_security::{self as security, quota, users};
use ailurus_settings::{AlterOperation, Setting, registry};
use serde_json::{Map, Value, json};

use crate::errors;
use crate::loggers::{LogLevel, LogLevelChange};

/// The part of a setting's value that is recorded, in bytes. A long value must not crowd out the
/// other settings of its change.
const VALUE_BYTES_MAX: usize = 1024;

/// A copy of a command. Its items are described one at a time, which takes far less memory.
pub(super) struct CommandItems(Command);

impl CommandItems {
    pub(super) fn of(command: &Command, state: &ClusterState) -> CommandItems {
        let mut copy = command.clone();
        // After the deletion, the names can no longer be looked up.
        if let Command::DeleteTopics(topics) = &mut copy {
            topics.iter_mut().for_each(|topic| *topic = TopicRef::Name(name_of(topic, state)));
        }
        CommandItems(copy)
    }

    pub(super) fn len(&self) -> usize {
        match &self.0 {
            Command::CreateTopics(all) => all.len(),
            Command::DeleteTopics(all) => all.len(),
            Command::CreatePartitions(all) => all.len(),
            Command::AlterConfigs(all) => all.len(),
            Command::Orders(all, _) => all.len(),
            Command::RecoverPartitions(all) => all.len(),
            Command::Security(all) => all.len(),
            Command::UpdateFeatures(all) => all.len(),
            Command::Mirror(all) => all.len(),
            Command::Restore(_) => 1,
            Command::RegisterBroker(_)
            | Command::ReserveProducerIds(_)
            | Command::Found(..)
            | Command::Admit(_)
            | Command::RenewReplicas(_)
            | Command::KeepOnly(_)
            | Command::ClaimStore { .. }
            | Command::RenounceStore(_)
            | Command::DeletedTopics(_)
            | Command::CatchUp => 0,
        }
    }

    pub(super) fn describe(&self, place: usize, state: &ClusterState) -> AuditedChange {
        match &self.0 {
            Command::CreateTopics(all) => created(&all[place]),
            Command::DeleteTopics(all) => change("Delete", "Topic", name_of(&all[place], state), Value::Null),
            Command::CreatePartitions(all) => {
                change("AddPartitions", "Topic", &all[place].name, json!({ "partitions": all[place].count }))
            }
            Command::AlterConfigs(all) => configured(&all[place]),
            Command::Orders(all, _) => ordered(&all[place], state),
            Command::RecoverPartitions(all) => of_partition("Recover", all[place].0, &[all[place].1], state),
            Command::Security(all) => secured(&all[place]),
            Command::UpdateFeatures(all) => {
                change("UpdateFeature", "Feature", &all[place].name, json!({ "level": all[place].level }))
            }
            Command::Restore(RestoreOrder::View(topic, ..)) => AuditedChange { operation: "Restore", ..created(topic) },
            Command::Restore(
                RestoreOrder::Topic(topic, _, _, until_ms) | RestoreOrder::Undelete(topic, _, _, until_ms),
            ) => {
                let mut restored = AuditedChange { operation: "Restore", ..created(topic) };
                restored.details["until_ms"] = json!(until_ms);
                restored
            }
            Command::Restore(RestoreOrder::Begin { .. }) => {
                change("BeginRestore", "Cluster", acl::CLUSTER_NAME, Value::Null)
            }
            Command::Restore(RestoreOrder::End) => change("FinishRestore", "Cluster", acl::CLUSTER_NAME, Value::Null),
            Command::Mirror(all) => mirrored(&all[place], state),
            _ => unreachable!("only brokers send the other commands, which have no items"),
        }
    }
}

/// Returns whether an item has succeeded, or the reason why not. `None` if this is not known.
pub(super) fn outcome(reply: &Reply, place: usize) -> Option<Result<(), String>> {
    let explained = |refusal| {
        let (code, text) = errors::of_topic(refusal);
        text.unwrap_or_else(|| code.message().to_owned())
    };
    Some(match reply {
        Reply::Topics(all) => all.get(place)?.as_ref().map(drop).map_err(explained),
        Reply::Orders(all) => all.get(place)?.as_ref().map(drop).map_err(explained),
        Reply::Configs(all) => all.get(place)?.clone().map_err(|refusal| errors::of_config(refusal).1),
        Reply::Security(all) => all.get(place)?.as_ref().map(drop).map_err(ToString::to_string),
        Reply::Features(outcome) => outcome.clone().map_err(|refusal| errors::of_features(refusal).1),
        _ => return None,
    })
}

fn change(operation: &'static str, resource_type: &'static str, name: impl ToString, details: Value) -> AuditedChange {
    AuditedChange { operation, resource_type, resource: name.to_string(), details }
}

fn name_of(topic: &TopicRef, state: &ClusterState) -> String {
    match topic {
        TopicRef::Name(name) => name.clone(),
        TopicRef::Id(id) => name_by_id(*id, state),
    }
}

fn name_by_id(id: TopicId, state: &ClusterState) -> String {
    state.topic_by_id(id).map_or_else(|| id.to_string(), |topic| topic.name.to_string())
}

fn created(topic: &NewTopic) -> AuditedChange {
    let partitions = topic.partitions.or((!topic.assignments.is_empty()).then_some(topic.assignments.len() as i32));
    let shown = |(name, value): (&String, &String)| (name.clone(), shown(registry::topic(name), Some(value)));
    let settings: Map<_, _> = topic.configs.iter().map(shown).collect();
    let details = json!({ "partitions": partitions, "replication_factor": topic.replication_factor, "set": settings });
    change("Create", "Topic", &topic.name, details)
}

fn configured(ConfigChange { resource, how }: &ConfigChange) -> AuditedChange {
    let (resource_type, name, row): (_, _, fn(&str) -> Option<&'static Setting>) = match resource {
        ConfigResource::Topic(name) => ("Topic", name.clone(), registry::topic),
        ConfigResource::Broker(id) => ("Broker", id.map_or("*".to_owned(), |id| id.to_string()), registry::broker),
        ConfigResource::Named(NamedKind::Group, name) => ("Group", name.clone(), registry::group),
        ConfigResource::Named(NamedKind::Subscription, name) => ("Subscription", name.clone(), registry::subscription),
    };
    let mut details = json!({});
    let mut add =
        |verb: &str, name: &str, value: &Option<String>| details[verb][name] = shown(row(name), value.as_ref());
    let operation = match how {
        HowToAlter::Incremental(all) => {
            all.iter().for_each(|it| add(verb(it.operation), &it.name, &it.value));
            "AlterConfigs"
        }
        HowToAlter::Replace(all) => {
            all.iter().for_each(|(name, value)| add("set", name, value));
            "ReplaceConfigs"
        }
    };
    change(operation, resource_type, name, details)
}

/// Describes changes of log levels like those of settings.
pub(super) fn of_loggers(broker: NodeId, changes: &[LogLevelChange]) -> AuditedChange {
    let mut details = json!({});
    for LogLevelChange { logger, level } in changes {
        details[if level.is_some() { "set" } else { "delete" }][logger] = level.map(LogLevel::name).into();
    }
    change("AlterConfigs", "BrokerLogger", broker, details)
}

fn verb(operation: AlterOperation) -> &'static str {
    match operation {
        AlterOperation::Set => "set",
        AlterOperation::Delete => "delete",
        AlterOperation::Append => "append",
        AlterOperation::Subtract => "subtract",
    }
}

/// Returns the value of a setting as it is recorded. An unknown name may be that of a secret with a
/// typing error, or of a secret of Kafka.
fn shown(row: Option<&Setting>, value: Option<&String>) -> Value {
    match (value, row) {
        (None, _) => Value::Null,
        (Some(value), Some(row)) if !row.is_sensitive() => value[..value.floor_char_boundary(VALUE_BYTES_MAX)].into(),
        (Some(_), _) => "[hidden]".into(),
    }
}

fn ordered(order: &Order, state: &ClusterState) -> AuditedChange {
    let of_broker = |operation, broker: &NodeId| change(operation, "Broker", broker, Value::Null);
    match order {
        Order::Begin(step) => of_partition("Move", step.partition, &step.target, state),
        Order::Place(partition, brokers) => of_partition("Move", *partition, brokers, state),
        Order::Cancel(partition) => of_partition("CancelMove", *partition, &[], state),
        Order::Release(partition) => of_partition("Release", *partition, &[], state),
        Order::End(partition, _) => of_partition("EndMove", *partition, &[], state),
        Order::Recover(partition, _, broker) => of_partition("Recover", *partition, &[*broker], state),
        Order::SetMode(broker, Some(BrokerMode::Drained)) => of_broker("Drain", broker),
        Order::SetMode(broker, Some(BrokerMode::Decommissioning)) => of_broker("Decommission", broker),
        Order::SetMode(broker, None) => of_broker("Resume", broker),
        Order::CountShards(broker, _) => of_broker("CountShards", broker),
        Order::Remove(broker) => of_broker("Remove", broker),
    }
}

fn mirrored(order: &MirrorOrder, state: &ClusterState) -> AuditedChange {
    let of_mirror = |operation, id: &MirrorId, details| match state.mirrors().get(*id) {
        Some(mirror) => change(operation, "Mirror", &mirror.definition.name, details),
        None => change(operation, "Mirror", id.0, details),
    };
    match order {
        MirrorOrder::Create(mirror) => {
            let details = json!({ "source": mirror.source.addresses, "topics": mirror.selection.included });
            change("Create", "Mirror", &mirror.name, details)
        }
        MirrorOrder::Alter(id, alteration) => {
            let details = match alteration {
                MirrorAlteration::Source(source) => json!({ "source": source.addresses }),
                MirrorAlteration::Selection(it) => json!({ "topics": it.included, "excluded": it.excluded }),
                MirrorAlteration::Limit(bytes_per_second) => json!({ "limit": bytes_per_second }),
                MirrorAlteration::Paused(is_paused) => json!({ "paused": is_paused }),
            };
            of_mirror("Alter", id, details)
        }
        MirrorOrder::Follow(_, followed) => AuditedChange { operation: "Mirror", ..created(&followed.topic) },
        MirrorOrder::FollowAcl(_, acl, is_present) => of_acl(if *is_present { "Create" } else { "Delete" }, acl),
        MirrorOrder::Note(id, _) => of_mirror("Alter", id, Value::Null),
        MirrorOrder::Promote(id, promotion) => {
            let topics: Vec<_> = promotion.topics.iter().map(|(topic, _)| name_by_id(*topic, state)).collect();
            of_mirror("Promote", id, json!({ "forced": promotion.is_forced, "topics": topics }))
        }
        MirrorOrder::Recopy(_, partition) => of_partition("Recopy", *partition, &[], state),
        MirrorOrder::Remove { name, deletes_topics, .. } => {
            change("Delete", "Mirror", name, json!({ "deletes_topics": deletes_topics }))
        }
    }
}

fn of_partition(
    operation: &'static str,
    at: TopicIdPartition,
    brokers: &[NodeId],
    state: &ClusterState,
) -> AuditedChange {
    let brokers: Vec<i32> = brokers.iter().map(|broker| broker.0).collect();
    change(operation, "Topic", name_by_id(at.topic, state), json!({ "partition": at.partition.0, "brokers": brokers }))
}

fn secured(command: &security::SecurityCommand) -> AuditedChange {
    match command {
        security::SecurityCommand::Acl(command) => match command {
            acl::AclAlteration::Create(acl) => of_acl("Create", acl),
            acl::AclAlteration::Delete(acl) => of_acl("Delete", acl),
            acl::AclAlteration::Join(it) => change("AddMember", "Role", &it.role, json!({ "member": it.member })),
            acl::AclAlteration::Leave(it) => change("RemoveMember", "Role", &it.role, json!({ "member": it.member })),
        },
        security::SecurityCommand::User(command) => of_user(command),
        security::SecurityCommand::Quota(command) => of_quota(command),
    }
}

fn of_acl(operation: &'static str, acl: &Acl) -> AuditedChange {
    let details = json!({
        "permission": if acl.allows { "Allow" } else { "Deny" },
        "principal": acl.principal,
        "host": acl.host,
        "operation": acl.operation,
        "resource_type": acl.resource_type,
        "pattern_type": if acl.is_prefix { "Prefixed" } else { "Literal" },
    });
    change(operation, "Acl", &acl.name, details)
}

fn of_user(command: &users::UserAlteration) -> AuditedChange {
    let set: Map<_, _> =
        command.set.iter().map(|it| (it.hash().name().to_owned(), json!({ "iterations": it.iterations() }))).collect();
    let deleted: Vec<_> = command.remove.iter().map(|hash| hash.name()).collect();
    change("Alter", "User", &command.user, json!({ "set": set, "delete": deleted }))
}

fn of_quota(command: &quota::QuotaAlteration) -> AuditedChange {
    let values = || command.values().iter();
    let set: Map<_, _> =
        values().filter_map(|(key, rate)| Some((key.name().to_owned(), (*rate)?.get().into()))).collect();
    let deleted: Vec<_> = values().filter(|(_, rate)| rate.is_none()).map(|(key, _)| key.name()).collect();
    change("Alter", "Quota", command.entity(), json!({ "set": set, "delete": deleted }))
}
