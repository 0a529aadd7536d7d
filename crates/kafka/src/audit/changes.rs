//! Describes the items of a command to the controller, and their outcomes, without secrets.

use ailurus_cluster::controller::command::{Command, ConfigChange, ConfigResource, HowToAlter, Reply, TopicRef};
use ailurus_cluster::controller::orders::Order;
use ailurus_cluster::metadata::moves::BrokerMode;
use ailurus_cluster::metadata::resource_configs::NamedKind;
use ailurus_cluster::metadata::state::ClusterState;
use ailurus_model::NodeId;
use ailurus_security::acl;
use ailurus_security::audit::AuditedChange;
use ailurus_security::delegation::{DelegationCommand, DelegationParties};
use ailurus_security::{self as security, quota, users};
use ailurus_service::ServiceList;
use ailurus_service::audit::{change, created, name_by_id, of_acl, of_partition, shown};
use ailurus_settings::{AlterOperation, Setting, registry};
use serde_json::{Map, Value, json};

use crate::errors;
use crate::loggers::{LogLevel, LogLevelChange};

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
            Command::Restore(_) | Command::Delegation(..) => 1,
            Command::RegisterBroker(_)
            | Command::ReserveProducerIds(_)
            | Command::Found(..)
            | Command::Admit(_)
            | Command::RenewReplicas(_)
            | Command::KeepOnly(_)
            | Command::TakeStore { .. }
            | Command::RenounceStore(_)
            | Command::DeletedTopics(_)
            | Command::CatchUp => 0,
        }
    }

    pub(super) fn describe(&self, place: usize, state: &ClusterState, services: &ServiceList) -> AuditedChange {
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
            Command::Delegation(command, _) => of_token(command),
            Command::UpdateFeatures(all) => {
                change("UpdateFeature", "Feature", &all[place].name, json!({ "level": all[place].level }))
            }
            other => {
                let described = services.iter().find_map(|service| service.describe(other, place, state));
                described.expect("the other commands with items come from the services that describe them")
            }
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
        Reply::Delegation(outcome) => outcome.clone().map_err(|refusal| refusal.to_string()),
        Reply::Features(outcome) => outcome.clone().map_err(|refusal| errors::of_features(refusal).1),
        _ => return None,
    })
}

fn name_of(topic: &TopicRef, state: &ClusterState) -> String {
    match topic {
        TopicRef::Name(name) => name.clone(),
        TopicRef::Id(id) => name_by_id(*id, state),
    }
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

fn ordered(order: &Order, state: &ClusterState) -> AuditedChange {
    let of_broker = |operation, broker: &NodeId| change(operation, "Broker", broker, Value::Null);
    match order {
        Order::Begin(step) => of_partition("Move", step.partition, &step.target, state),
        Order::Place(partition, brokers) | Order::PlaceOnShards(partition, brokers, _) => {
            of_partition("Move", *partition, brokers, state)
        }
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

fn of_user(command: &users::UserAlteration) -> AuditedChange {
    let set: Map<_, _> =
        command.set.iter().map(|it| (it.hash().name().to_owned(), json!({ "iterations": it.iterations() }))).collect();
    let deleted: Vec<_> = command.remove.iter().map(|hash| hash.name()).collect();
    change("Alter", "User", &command.user, json!({ "set": set, "delete": deleted }))
}

fn of_token(command: &DelegationCommand) -> AuditedChange {
    const TYPE: &str = "DelegationToken";
    match command {
        DelegationCommand::Create(token) => {
            let DelegationParties { owner, renewers, .. } = &token.parties;
            let details = json!({ "owner": owner, "renewers": renewers, "expiry_ms": token.expiry_ms });
            change("Create", TYPE, token.id, details)
        }
        DelegationCommand::SetExpiry { id, expiry_ms, .. } => {
            change("SetExpiry", TYPE, id, json!({ "expiry_ms": expiry_ms }))
        }
        DelegationCommand::Remove { id, .. } => change("Delete", TYPE, id, Value::Null),
        DelegationCommand::RemoveExpired => change("DeleteExpired", TYPE, "*", Value::Null),
    }
}

fn of_quota(command: &quota::QuotaAlteration) -> AuditedChange {
    let values = || command.values().iter();
    let set: Map<_, _> =
        values().filter_map(|(key, rate)| Some((key.name().to_owned(), (*rate)?.get().into()))).collect();
    let deleted: Vec<_> = values().filter(|(_, rate)| rate.is_none()).map(|(key, _)| key.name()).collect();
    change("Alter", "Quota", command.entity(), json!({ "set": set, "delete": deleted }))
}
