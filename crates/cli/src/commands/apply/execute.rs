//! Sends the changes of a plan, many in each request where the protocol allows that.
//!
//! Invariant: a change that destroys is only sent while nothing has gone wrong.

use std::collections::BTreeMap;
use std::mem::discriminant;

use ailurus_client::ClientError;
use ailurus_client::admin::{ConfigUpdate, NamedResult, Resource, TopicSpec};
use ailurus_content::{ChangeOperation, ChangeVerb, ContentPlan, MirrorContent, PlannedChange, SettingContent};
use ailurus_registry_client::{RegistryFailure, RegistrySetting};
use ailurus_settings::registry;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, MirrorSetting};
use ailurus_wire::{ErrorCode, Str};

use super::files::LoadedContent;
use super::observe::{TargetCluster, is_forbidden};
use crate::args::units::counted;
use crate::output::error::CommandError;
use crate::output::report::tell;

/// The maximum number of topics or groups in one request. Each request is a step of the progress.
const TOPICS_PER_REQUEST: usize = 200;
/// The number of new partitions at which a request is full. Kafka refuses more than 10,000 records
/// of metadata in one.
const PARTITIONS_PER_REQUEST: i64 = 2000;
/// The maximum number of ACLs in one request.
const ACLS_PER_REQUEST: usize = 1000;

/// The reason why a change was not made.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct ChangeFailure(RegistryFailure);

/// The outcome of one change.
#[derive(Clone, Debug)]
pub(super) enum ChangeStatus {
    /// It was not sent.
    Planned,
    Done,
    Failed(ChangeFailure),
}

impl ChangeFailure {
    pub(super) fn code(&self) -> Option<ErrorCode> {
        if let RegistryFailure::Client(error) = &self.0 { error.code() } else { None }
    }

    /// Returns whether the cluster has not answered, so that further changes would fail as well.
    pub(super) fn is_outage(&self) -> bool {
        match &self.0 {
            RegistryFailure::Client(ClientError::Unsupported { .. }) => false,
            RegistryFailure::Client(error) => matches!(error.code(), None | Some(ErrorCode::RequestTimedOut)),
            failure => failure.status() >= 500,
        }
    }

    /// Returns the error for the user, which begins with the line that asks for the change.
    pub(super) fn error(&self, change: &PlannedChange) -> CommandError {
        let error = CommandError::from(self.0.clone());
        let (place, object) =
            (change.place.iter().map(|place| format!("{place}: ")).collect::<String>(), change.object());
        let named = if error.sentence().starts_with(&object) { String::new() } else { format!("{object}: ") };
        error.prefixed(&format!("{place}{named}"))
    }
}

impl From<Result<(), RegistryFailure>> for ChangeStatus {
    fn from(outcome: Result<(), RegistryFailure>) -> Self {
        outcome.map_or_else(|failure| ChangeStatus::Failed(ChangeFailure(failure)), |()| ChangeStatus::Done)
    }
}

impl ChangeStatus {
    pub(super) fn failure(&self) -> Option<&ChangeFailure> {
        if let ChangeStatus::Failed(failure) = self { Some(failure) } else { None }
    }
}

/// The requests for one plan.
pub(super) struct PlanExecution<'a> {
    pub(super) target: &'a TargetCluster,
    pub(super) files: &'a LoadedContent,
    pub(super) plan: &'a ContentPlan,
}

impl PlanExecution<'_> {
    /// Makes the changes, and returns the status of each. `advance` gets each number of changes
    /// sent.
    pub(super) async fn run(&self, advance: &dyn Fn(usize)) -> Vec<ChangeStatus> {
        let (mut statuses, mut has_failed) = (Vec::new(), !self.plan.obstacles.is_empty());
        while let Some(step) = self.step_at(statuses.len()) {
            let ended = match step[0].destroys && has_failed {
                true => vec![ChangeStatus::Planned; step.len()],
                false => Box::pin(self.send(step, false)).await,
            };
            advance(step.len());
            has_failed |= ended.iter().any(|status| status.failure().is_some());
            let is_outage = ended.iter().filter_map(ChangeStatus::failure).any(ChangeFailure::is_outage);
            statuses.extend(ended);
            if is_outage {
                break;
            }
        }
        statuses.resize(self.plan.changes.len(), ChangeStatus::Planned);
        statuses
    }

    /// Lets the brokers check the changes of topics and settings without making them. A caller who
    /// may only read gets no answer, which is no fault of the files.
    pub(super) async fn validate(&self) -> Vec<ChangeStatus> {
        use ChangeOperation::{AddPartitions, CreateTopic, GroupSettings, Settings, TopicSettings};
        // New rules or defaults may allow a change that the present ones refuse.
        let changes_rules = self.plan.changes.iter().any(|change| {
            matches!(&change.operation, Settings(updates) if updates.iter().any(|(name, _)| affects_rules(name)))
        });
        let (mut statuses, mut excused) = (Vec::new(), Vec::new());
        while let Some(step) = self.step_at(statuses.len()) {
            let checked = match step[0].operation {
                Settings(_) | CreateTopic(_) | AddPartitions(..) | TopicSettings(..) | GroupSettings(..) => {
                    Box::pin(self.send(step, true)).await
                }
                _ => vec![ChangeStatus::Planned; step.len()],
            };
            statuses.extend(checked.into_iter().zip(step).map(|(status, change)| match status.failure() {
                Some(ChangeFailure(RegistryFailure::Client(error))) if is_forbidden(error) => ChangeStatus::Planned,
                Some(failure)
                    if changes_rules
                        && !matches!(change.operation, Settings(_))
                        && failure.code() == Some(ErrorCode::PolicyViolation) =>
                {
                    excused.push(failure.error(change));
                    ChangeStatus::Planned
                }
                Some(_) => status,
                None => ChangeStatus::Planned,
            }));
        }
        if let Some(first) = excused.first() {
            let (count, first) = (counted(excused.len() as i64, "change"), first.sentence());
            tell(&format!(
                "note: the present rules refuse {count}, and a dry run cannot check the new settings: {first}"
            ));
        }
        statuses
    }

    /// Returns the changes from this index on that are sent together.
    fn step_at(&self, index: usize) -> Option<&[PlannedChange]> {
        let rest = &self.plan.changes[index..];
        let (first, mut partitions) = (rest.first()?, 0);
        let limit = match first.operation {
            ChangeOperation::CreateTopic(_)
            | ChangeOperation::AddPartitions(..)
            | ChangeOperation::TopicSettings(..)
            | ChangeOperation::GroupSettings(..)
            | ChangeOperation::DeleteTopic(_) => TOPICS_PER_REQUEST,
            ChangeOperation::Acl(_) => ACLS_PER_REQUEST,
            ChangeOperation::DeleteSubject(_) => usize::MAX,
            _ => 1,
        };
        let key = |change: &PlannedChange| (discriminant(&change.operation), change.verb, change.destroys);
        let joins = |change: &&PlannedChange| {
            partitions += i64::from(match &change.operation {
                ChangeOperation::CreateTopic(name) => self.files.content.topics[name].value.partitions.unwrap_or(1),
                ChangeOperation::AddPartitions(_, total) => *total,
                _ => 0,
            });
            key(change) == key(first) && partitions <= PARTITIONS_PER_REQUEST
        };
        Some(&rest[..rest.iter().take(limit).take_while(joins).count().max(1)])
    }

    async fn send(&self, step: &[PlannedChange], validate_only: bool) -> Vec<ChangeStatus> {
        let (client, mut batch) = (&self.target.client, ChangeBatch::default());
        step.iter().for_each(|change| batch.add(change, self.files));
        let of_topics = match &step[0].operation {
            ChangeOperation::CreateTopic(_) => {
                let created = client.create_topics(&batch.new_topics, validate_only).await;
                created.map(|all| all.into_iter().map(|(name, outcome)| (name, outcome.map(drop))).collect())
            }
            ChangeOperation::AddPartitions(..) => client.create_partitions(&batch.totals, validate_only).await,
            ChangeOperation::TopicSettings(..) => client.alter_topic_configs(&batch.updates, validate_only).await,
            ChangeOperation::GroupSettings(..) => client.alter_group_configs(&batch.updates, validate_only).await,
            ChangeOperation::DeleteTopic(_) => client.delete_topics(&batch.names).await,
            ChangeOperation::DeleteSubject(_) => return self.delete_subjects(&batch.names).await,
            ChangeOperation::Acl(_) => {
                let outcome = match step[0].verb {
                    ChangeVerb::Delete => client.delete_acls(&batch.acls).await,
                    _ => client.create_acls(&batch.acls).await,
                };
                return vec![outcome.map_err(RegistryFailure::from).into(); step.len()];
            }
            _ => return vec![Box::pin(self.send_one(&step[0], validate_only)).await.into()],
        };
        topic_statuses(step, of_topics)
    }

    /// Deletes subjects in rounds, because one that others refer to can only go after them.
    async fn delete_subjects(&self, subjects: &[String]) -> Vec<ChangeStatus> {
        let mut statuses = vec![ChangeStatus::Planned; subjects.len()];
        let mut advances = true;
        while std::mem::take(&mut advances) {
            for (subject, status) in
                subjects.iter().zip(&mut statuses).filter(|(_, it)| !matches!(it, ChangeStatus::Done))
            {
                *status = self.target.registry.delete(subject, None, false).await.into();
                advances |= status.failure().is_none();
                if status.failure().is_some_and(ChangeFailure::is_outage) {
                    advances = false;
                    break;
                }
            }
        }
        statuses
    }

    async fn send_one(&self, change: &PlannedChange, validate_only: bool) -> Result<(), RegistryFailure> {
        let (TargetCluster { client, registry, .. }, files) = (self.target, self.files);
        match &change.operation {
            ChangeOperation::Settings(updates) => {
                let update = |(name, value): &(String, Option<SettingContent>)| match value {
                    Some(SettingContent::Plain(text)) => ConfigUpdate::Set(name.clone(), text.clone()),
                    Some(SettingContent::Hidden(_)) => {
                        ConfigUpdate::Set(name.clone(), files.secret_settings[name].clone())
                    }
                    None => ConfigUpdate::Delete(name.clone()),
                };
                client
                    .alter_configs(&Resource::Brokers, &Vec::from_iter(updates.iter().map(update)), validate_only)
                    .await?;
            }
            ChangeOperation::SetPassword(user, credentials) => {
                for (hash, iterations) in credentials {
                    client.set_password(user, (*hash, *iterations), &files.passwords[user]).await?;
                }
            }
            ChangeOperation::DeleteUser(user, hashes) => {
                for hash in hashes {
                    client.delete_credential(user, *hash).await?;
                }
            }
            ChangeOperation::Member(it) => {
                client
                    .alter_role(&it.role, std::slice::from_ref(&it.member), change.verb != ChangeVerb::Delete)
                    .await?;
            }
            ChangeOperation::Quota(clients, values) => {
                client
                    .alter_quotas(clients, &Vec::from_iter(values.iter().map(|(key, value)| (&key[..], *value))))
                    .await?;
            }
            ChangeOperation::Compatibility(subject, level) => {
                registry.set(RegistrySetting::Compatibility, subject.as_deref(), level, false).await?;
            }
            ChangeOperation::RegisterSchema(index) => {
                let schema = &files.content.schemas[*index].value;
                let source = self.target.source(schema, &files.schema_texts[*index]).await?;
                registry.add(&schema.subject, &source, false).await?;
            }
            ChangeOperation::CreateMirror(name) => {
                let mirror = &files.content.mirrors[name].value;
                client.alter_mirror(&self.mirror_request("create", name, mirror, true)).await?;
            }
            ChangeOperation::AlterMirror(name, mirror, with_source) => {
                client.alter_mirror(&self.mirror_request("alter", name, mirror, *with_source)).await?;
            }
            other => unreachable!("{other:?} is sent in a batch"),
        }
        Ok(())
    }

    fn mirror_request(
        &self,
        action: &str,
        name: &str,
        mirror: &MirrorContent,
        with_source: bool,
    ) -> AlterMirrorRequest {
        let texts = |all: &[String]| Some(all.iter().map(Str::from).collect::<Vec<_>>());
        let setting = |(name, value): (&String, &String)| MirrorSetting { name: name.into(), value: value.into() };
        AlterMirrorRequest {
            action: action.into(),
            name: name.into(),
            addresses: texts(&mirror.from).filter(|_| with_source),
            credentials: self.files.credentials.get(name).filter(|_| with_source).cloned().unwrap_or_default(),
            topics: texts(&mirror.topics),
            excluded: texts(&mirror.exclude),
            settings: mirror.settings.iter().map(setting).collect(),
            bytes_per_second: mirror.limit,
            skips_groups: !mirror.copies_groups,
            skips_acls: !mirror.copies_acls,
            skips_schemas: !mirror.copies_schemas,
            ..Default::default()
        }
    }
}

/// Returns whether a setting of brokers is a rule for topics, or a default that rules may judge.
fn affects_rules(name: &str) -> bool {
    name.starts_with("topic.rules.")
        || matches!(name, "num.partitions" | "default.replication.factor" | "remote.storage.new.topics.enable")
        || registry::topic_settings().flat_map(|row| row.broker).any(|(default, _)| *default == name)
}

/// The arguments of a request with several changes. Only the list of their operation is filled.
#[derive(Default)]
struct ChangeBatch {
    new_topics: Vec<TopicSpec>,
    totals: Vec<(String, i32)>,
    updates: Vec<(String, Vec<ConfigUpdate>)>,
    names: Vec<String>,
    acls: Vec<ailurus_security::acl::Acl>,
}

impl ChangeBatch {
    fn add(&mut self, change: &PlannedChange, files: &LoadedContent) {
        match change.operation.clone() {
            ChangeOperation::CreateTopic(name) => {
                let topic = files.content.topics[&name].value.clone();
                let (partitions, replicas) = (topic.partitions.unwrap_or(-1), topic.replicas.unwrap_or(-1));
                self.new_topics.push(TopicSpec {
                    name,
                    partitions,
                    replicas,
                    configs: topic.settings.into_iter().collect(),
                });
            }
            ChangeOperation::AddPartitions(name, total) => self.totals.push((name, total)),
            ChangeOperation::TopicSettings(owner, updates) | ChangeOperation::GroupSettings(owner, updates) => {
                let update = |(name, value)| match value {
                    Some(value) => ConfigUpdate::Set(name, value),
                    None => ConfigUpdate::Delete(name),
                };
                self.updates.push((owner, updates.into_iter().map(update).collect()));
            }
            ChangeOperation::DeleteTopic(name) | ChangeOperation::DeleteSubject(name) => self.names.push(name),
            ChangeOperation::Acl(acl) => self.acls.push(acl),
            _ => {}
        }
    }
}

/// Returns the status of each change in a request for topics, in the order of the changes.
fn topic_statuses(step: &[PlannedChange], response: Result<Vec<NamedResult<()>>, ClientError>) -> Vec<ChangeStatus> {
    let outcomes = response.map(BTreeMap::from_iter);
    let status = |change: &PlannedChange| {
        let lacking =
            || Err(ClientError::refused(change.object(), ErrorCode::UnknownServerError, Some("the response lacks it")));
        let outcome = outcomes
            .as_ref()
            .map_err(Clone::clone)
            .and_then(|all| all.get(&change.name).cloned().unwrap_or_else(lacking));
        match outcome {
            // An attempt whose response was lost may have deleted the topic.
            Err(error) if change.verb == ChangeVerb::Delete && error.missing_topic().is_some() => ChangeStatus::Done,
            outcome => outcome.map_err(RegistryFailure::from).into(),
        }
    };
    step.iter().map(status).collect()
}
