//! Predicts the refusals of requests that brokers cannot validate, so that a dry run fails if the
//! command would. Only reads are sent.
//!
//! If the client may not read a fact that a prediction needs, a warning says so.

use ailurus_client::admin::Resource;
use ailurus_client::{ClientError, Rights, TopicMetadata, TopicPartition};
use ailurus_security::acl::Operation;
use ailurus_security::audit;
use ailurus_wire::ErrorCode;

use crate::output::error::CommandError;
use crate::output::report::tell;
use crate::session::Session;

/// Predicts a request that needs the controller and the right Alter on the cluster.
pub(crate) async fn change_of_cluster(session: &Session) -> Result<(), CommandError> {
    session.client.require_majority().await?;
    let rights = session.client.cluster_rights().await?;
    require(rights, Operation::Alter, "the cluster", ErrorCode::ClusterAuthorizationFailed)
}

/// Predicts the deletion of `topics`, and removes those that would be refused. Returns their names
/// with the reasons.
pub(crate) async fn deletion_of_topics(
    session: &Session,
    topics: &mut Vec<TopicMetadata>,
) -> Result<Vec<(String, CommandError)>, CommandError> {
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    session.client.require_majority().await?;
    let controller = Resource::Broker(session.client.metadata(Some(&[]), false).await?.controller);
    let is_disabled = setting(session, &controller, "delete.topic.enable").await?.as_deref() == Some("false");
    // The right Delete on the cluster suffices. Brokers report it only as a part of All.
    let cluster = session.client.cluster_rights().await?;
    let all = [Operation::Create, Operation::Alter, Operation::AlterConfigs, Operation::ClusterAction];
    let has_all = all.into_iter().all(|operation| cluster.allow(operation) == Some(true));
    let mut refused = Vec::new();
    for topic in std::mem::take(topics) {
        let refusal = async {
            let what = format!("topic {}", topic.name);
            if is_disabled {
                return Err(ClientError::refused(what, ErrorCode::TopicDeletionDisabled, None).into());
            }
            if !has_all {
                require_on_topic(session, &topic.name, Operation::Delete).await?;
            }
            if topic.name == audit::TOPIC
                && setting(session, &controller, "audit.enable").await?.as_deref() == Some("true")
            {
                let why = "it cannot be deleted while audit.enable is true";
                return Err(ClientError::refused(what, ErrorCode::PolicyViolation, Some(why)).into());
            }
            Ok::<(), CommandError>(())
        };
        match refusal.await {
            Ok(()) => topics.push(topic),
            Err(fault) => refused.push((topic.name, fault)),
        }
    }
    Ok(refused)
}

/// Predicts the deletion of records of a topic.
pub(crate) async fn trim(session: &Session, topic: &str) -> Result<(), CommandError> {
    require_on_topic(session, topic, Operation::Delete).await?;
    let refuse = |code, why| Err(ClientError::refused(format!("topic {topic}"), code, Some(why)).into());
    if session.client.topic(topic, false).await?.internal {
        return refuse(ErrorCode::PolicyViolation, "an internal topic cannot be trimmed");
    }
    match setting(session, &Resource::Topic(topic.to_owned()), "cleanup.policy").await? {
        Some(policy) if !policy.contains("delete") => {
            refuse(ErrorCode::PolicyViolation, "records can be deleted only if cleanup.policy contains `delete`")
        }
        _ => Ok(()),
    }
}

/// Predicts the deletion of a group that exists and has no members.
pub(crate) async fn deletion_of_group(session: &Session, group: &str) -> Result<(), CommandError> {
    require_on_group(session, group, Operation::Delete).await
}

/// Predicts a commit of offsets for a group without members.
pub(crate) async fn commit<'a>(
    session: &Session,
    group: &str,
    partitions: impl Iterator<Item = &'a TopicPartition>,
) -> Result<(), CommandError> {
    session.client.require_majority().await?;
    require_on_group(session, group, Operation::Read).await?;
    for topic in topics_of(partitions) {
        require_on_topic(session, topic, Operation::Read).await?;
    }
    match session.client.describe_share_group(group).await {
        // The coordinator answers like this for a group of another type.
        Ok(_) => Err(ClientError::refused(format!("group {group}"), ErrorCode::GroupIdNotFound, None).into()),
        Err(error) if error.code().is_some() || matches!(error, ClientError::Unsupported { .. }) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Predicts the deletion of a group's committed offsets, and removes the `partitions` that would be
/// refused. The inner error is the refusal with which the command would end.
pub(crate) async fn deletion_of_offsets(
    session: &Session,
    group: &str,
    partitions: &mut Vec<TopicPartition>,
) -> Result<Result<(), CommandError>, CommandError> {
    require_on_group(session, group, Operation::Delete).await?;
    let unknown = || ClientError::refused(format!("deleting offsets of group {group}"), ErrorCode::NonEmptyGroup, None);
    let subscribed = session.client.subscribed_topics(group).await?.ok_or_else(unknown)?;
    let mut outcome = Ok(());
    for topic in topics_of(partitions.clone().iter()) {
        let in_use = || ClientError::refused(format!("topic {topic}"), ErrorCode::GroupSubscribedToTopic, None).into();
        let right = require_on_topic(session, topic, Operation::Read).await;
        if let Some(fault) = right.err().or_else(|| subscribed.contains(topic).then(in_use)) {
            partitions.retain(|(other, _)| other != topic);
            std::mem::replace(&mut outcome, Err(fault)).unwrap_or_else(|earlier| tell(&earlier));
        }
    }
    Ok(outcome)
}

fn topics_of<'a>(partitions: impl Iterator<Item = &'a TopicPartition>) -> std::collections::BTreeSet<&'a str> {
    partitions.map(|(topic, _)| &topic[..]).collect()
}

async fn require_on_topic(session: &Session, topic: &str, operation: Operation) -> Result<(), CommandError> {
    let rights = session.client.topic_rights(topic).await?;
    require(rights, operation, &format!("topic {topic}"), ErrorCode::TopicAuthorizationFailed)
}

async fn require_on_group(session: &Session, group: &str, operation: Operation) -> Result<(), CommandError> {
    let rights = session.client.group_rights(group).await?;
    require(rights, operation, &format!("group {}", group.escape_debug()), ErrorCode::GroupAuthorizationFailed)
}

fn require(rights: Rights, operation: Operation, resource: &str, denial: ErrorCode) -> Result<(), CommandError> {
    match rights.allow(operation) {
        Some(true) => Ok(()),
        Some(false) => {
            let error = ClientError::refused(resource, denial, Some(&format!("the right {operation} is missing")));
            Err(CommandError::from(error).hint("an administrator gives it with `ailurus acl add`"))
        }
        None => {
            tell(&format!("warning: the broker does not tell whether you have the right {operation} on {resource}"));
            Ok(())
        }
    }
}

/// Returns the value of a setting, unless the broker lacks it or does not tell it to this client.
async fn setting(session: &Session, of: &Resource, name: &str) -> Result<Option<String>, CommandError> {
    let rights = match of {
        Resource::Topic(topic) => session.client.topic_rights(topic).await?,
        _ => session.client.cluster_rights().await?,
    };
    if rights.allow(Operation::DescribeConfigs) == Some(false) {
        tell(&format!("warning: {name} is not checked, because you lack the right DescribeConfigs"));
        return Ok(None);
    }
    let entries = session.client.describe_configs(of, false).await?;
    Ok(entries.into_iter().find(|entry| entry.name == name).and_then(|entry| entry.value))
}
