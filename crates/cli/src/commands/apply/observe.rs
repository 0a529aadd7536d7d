//! Reads the state of a cluster that a plan or an export needs. No request changes it.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_client::admin::{DescribedSource, Resource};
use ailurus_client::{Client, ClientError};
use ailurus_content::{
    ContentKind, MirrorContent, ObservedCluster, ObservedMirror, ObservedTopic, ObservedUser, ReferenceContent,
    SchemaContent, SchemaOrigin, SchemaStanding,
};
use ailurus_registry_client::{
    Registry, RegistryFailure, RegistrySetting, SchemaReference, SchemaSource, SoftDeleted, context_of, qualified,
};
use ailurus_schema::SchemaFormat;
use ailurus_security::acl::RoleMembership;
use ailurus_settings::Texts;
use ailurus_wire::describe_mirrors::DescribedMirror;
use ailurus_wire::{ErrorCode, Str};

use super::files::LoadedContent;
use crate::args::registry::RegistryFlags;
use crate::commands::retention::topic_defaults;
use crate::output::activity;
use crate::output::error::CommandError;
use crate::session::Session;

/// A cluster with its schema registry.
pub(super) struct TargetCluster {
    pub(super) client: Client,
    pub(super) registry: Registry,
    /// Whether the registry is not that of the brokers.
    pub(super) has_other_registry: bool,
}

impl TargetCluster {
    pub(super) fn of(session: &Session, flags: &RegistryFlags) -> Result<TargetCluster, CommandError> {
        Ok(TargetCluster {
            client: session.client.clone(),
            registry: flags.open(session)?,
            has_other_registry: flags.is_given(),
        })
    }

    /// Returns the state that the plan for these files depends on.
    pub(super) async fn observe(&self, files: &LoadedContent, prunes: bool) -> Result<ObservedCluster, CommandError> {
        let declared = files.content.kinds();
        let has = |kind| declared.contains(&kind);
        let mut kinds = declared.clone();
        if prunes && (has(ContentKind::Acls) || has(ContentKind::Roles)) {
            kinds.extend([ContentKind::Acls, ContentKind::Roles]);
        }
        // The defaults of the brokers apply to all topics.
        kinds.extend(has(ContentKind::Settings).then_some(ContentKind::Topics));
        let is_wanted = |topic: &str| has(ContentKind::Settings) || files.content.topics.contains_key(topic);
        let mut cluster = self.read(&kinds, &is_wanted, prunes).await?;
        if has(ContentKind::Users) || has(ContentKind::Roles) || has(ContentKind::Acls) {
            let identity = self.client.identity().await?;
            (cluster.caller, cluster.token_requester) = (identity.user, identity.token_requester);
        }
        if !cluster.topics.is_empty() || has(ContentKind::Settings) {
            // Without the defaults, a plan assumes the worst.
            cluster.topic_defaults = topic_defaults(&self.client).await.unwrap_or_default();
        }
        for (name, password) in &files.passwords {
            let Some(user) = cluster.users.get_mut(name) else { continue };
            activity::set(format!("comparing the password of user {name}"));
            user.has_password = self.has_password(name, user, password, cluster.is_ailurus).await?;
        }
        if has(ContentKind::Schemas) && !cluster.unsupported.contains_key(&ContentKind::Schemas) {
            self.read_levels(files.content.compatibility.keys().cloned().collect(), &mut cluster).await?;
            for (schema, text) in files.content.schemas.iter().zip(&files.schema_texts) {
                activity::set(format!("comparing subject {}", schema.value.subject));
                let exists = cluster.subjects.contains(&schema.value.subject);
                cluster.standings.push(self.standing(&schema.value, text, exists).await?);
            }
        }
        Ok(cluster)
    }

    /// Returns everything of these kinds.
    pub(super) async fn observe_all(&self, kinds: &BTreeSet<ContentKind>) -> Result<ObservedCluster, CommandError> {
        let mut cluster = self.read(kinds, &|_| true, false).await?;
        if !kinds.contains(&ContentKind::Schemas) || cluster.unsupported.contains_key(&ContentKind::Schemas) {
            return Ok(cluster);
        }
        self.read_levels(cluster.subjects.iter().cloned().map(Some).chain([None]).collect(), &mut cluster).await?;
        let mut versions: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for subject in &cluster.subjects {
            activity::set(format!("reading subject {subject}"));
            for (version, _) in self.registry.versions(subject).await?.into_iter().filter(|(_, is_deleted)| !is_deleted)
            {
                versions.entry(subject.clone()).or_default().push(version);
                let SchemaSource { format, text, references, contract } =
                    self.registry.stored(subject, Some(version)).await?.source;
                cluster.with_contracts.extend((!contract.is_empty()).then(|| subject.clone()));
                let reference = |SchemaReference { name, subject, version }| ReferenceContent {
                    name,
                    subject,
                    version: Some(version),
                };
                cluster.schemas.push(SchemaContent {
                    subject: subject.clone(),
                    format: format.name().to_lowercase(),
                    origin: SchemaOrigin::Text(text),
                    references: references.into_iter().map(reference).collect(),
                });
            }
        }
        unpin_references(&mut cluster, &versions);
        Ok(cluster)
    }

    /// Reads the objects of some kinds, and the settings of the wanted topics. Mirrors own topics,
    /// ACLs and schemas, so they are read too. Only pruning fails if the caller may not see them.
    async fn read(
        &self,
        kinds: &BTreeSet<ContentKind>,
        is_wanted: &dyn Fn(&str) -> bool,
        prunes: bool,
    ) -> Result<ObservedCluster, CommandError> {
        let is_ailurus = self.client.is_ailurus().await?;
        let mut cluster = ObservedCluster { is_ailurus, ..ObservedCluster::default() };
        let owned = [ContentKind::Topics, ContentKind::Acls, ContentKind::Schemas];
        let has_owners = owned.iter().any(|kind| kinds.contains(kind));
        for kind in reading_order() {
            if !(kinds.contains(&kind) || (kind == ContentKind::Mirrors && has_owners)) {
                continue;
            }
            activity::set(format!("reading the {}", kind.name()));
            let why = match kind {
                ContentKind::Roles | ContentKind::Mirrors if !is_ailurus => "only Ailurus has them".to_owned(),
                ContentKind::Schemas if !is_ailurus && !self.has_other_registry => {
                    "these brokers have no schema registry; --registry names one".to_owned()
                }
                _ => match Box::pin(self.read_kind(kind, is_wanted, &mut cluster)).await {
                    Ok(()) => continue,
                    Err(RegistryFailure::Client(error))
                        if is_forbidden(&error) && !prunes && !kinds.contains(&kind) =>
                    {
                        continue;
                    }
                    Err(failure) => lacking_feature(kind, &failure).ok_or(failure)?,
                },
            };
            cluster.unsupported.insert(kind, why);
        }
        Ok(cluster)
    }

    async fn read_kind(
        &self,
        kind: ContentKind,
        is_wanted: &dyn Fn(&str) -> bool,
        cluster: &mut ObservedCluster,
    ) -> Result<(), RegistryFailure> {
        let client = &self.client;
        match kind {
            ContentKind::Settings => {
                let entries = client.describe_configs(&Resource::Brokers, false).await?.into_iter();
                let dynamic = entries.filter(|entry| entry.source == DescribedSource::DynamicDefault);
                cluster.settings = dynamic.map(|it| (it.name, it.value.filter(|_| !it.sensitive))).collect();
            }
            ContentKind::Users => {
                let user = |credentials: Vec<_>| ObservedUser {
                    credentials: credentials.into_iter().collect(),
                    has_password: None,
                };
                cluster.users =
                    client.users(None).await?.into_iter().map(|it| (it.name, user(it.credentials))).collect();
            }
            ContentKind::Roles => {
                for role in client.describe_roles(None).await? {
                    let membership =
                        |member: &Str| RoleMembership { role: role.name.to_string(), member: member.to_string() };
                    cluster.roles.extend(role.members.iter().map(membership));
                }
            }
            ContentKind::Acls => cluster.acls = client.all_acls().await?.into_iter().collect(),
            ContentKind::Quotas => cluster.quotas = client.describe_quotas().await?,
            ContentKind::Schemas => {
                for context in [String::new()].into_iter().chain(self.registry.contexts().await?) {
                    cluster.subjects.extend(self.registry.subjects(&context, SoftDeleted::Hidden).await?);
                }
            }
            ContentKind::Groups => cluster.groups = client.group_overrides().await?,
            ContentKind::Topics => self.read_topics(is_wanted, cluster).await?,
            ContentKind::Mirrors => {
                let mirrors = client.describe_mirrors(None, false).await?;
                cluster.mirrors = mirrors.iter().map(|it| (it.name.to_string(), observed_mirror(it))).collect();
                for mirror in &mirrors {
                    let promoted = mirror.topics.iter().filter(|topic| topic.is_promoted);
                    cluster.promoted.extend(promoted.map(|topic| (topic.name.to_string(), mirror.name.to_string())));
                }
            }
        }
        Ok(())
    }

    async fn read_topics(
        &self,
        is_wanted: &dyn Fn(&str) -> bool,
        cluster: &mut ObservedCluster,
    ) -> Result<(), ClientError> {
        for topic in self.client.metadata(None, false).await?.topics {
            let Some(replicas) = topic.partitions.iter().map(|partition| partition.replicas.len()).min() else {
                return Err(ClientError::refused(format!("the partitions of topic {}", topic.name), topic.error, None));
            };
            let (partitions, replicas) = (topic.partitions.len() as i32, replicas as i16);
            let observed = ObservedTopic { partitions, replicas, settings: Texts::new(), is_internal: topic.internal };
            cluster.topics.insert(topic.name, observed);
        }
        let wanted = cluster.topics.iter().filter(|(name, topic)| !topic.is_internal && is_wanted(name));
        let names: Vec<String> = wanted.map(|(name, _)| name.clone()).collect();
        for (name, settings) in self.client.topic_overrides(&names).await? {
            match (settings, cluster.topics.get_mut(&name)) {
                (Err(error), _) if error.missing_topic().is_some() => _ = cluster.topics.remove(&name),
                (settings, Some(topic)) => {
                    topic.settings = settings?.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
                }
                (_, None) => {}
            }
        }
        Ok(())
    }

    async fn has_password(
        &self,
        name: &str,
        user: &ObservedUser,
        password: &str,
        is_ailurus: bool,
    ) -> Result<Option<bool>, ClientError> {
        if is_ailurus {
            return self.client.has_password(name, password).await;
        }
        let mut verdict = None;
        for hash in user.credentials.keys() {
            verdict = Box::pin(self.client.accepts_login(name, *hash, password)).await?.or(verdict);
            if verdict == Some(false) {
                break;
            }
        }
        Ok(verdict)
    }

    async fn read_levels(
        &self,
        subjects: Vec<Option<String>>,
        cluster: &mut ObservedCluster,
    ) -> Result<(), RegistryFailure> {
        for subject in subjects {
            let level = match &subject {
                Some(subject) => self.registry.own(RegistrySetting::Compatibility, subject).await?,
                None => Some(self.registry.global(RegistrySetting::Compatibility).await?),
            };
            cluster.compatibility.extend(level.map(|level| (subject, level)));
        }
        Ok(())
    }

    /// Returns a schema as the registry takes it, with the present versions of its references.
    pub(super) async fn source(&self, schema: &SchemaContent, text: &str) -> Result<SchemaSource, RegistryFailure> {
        let mut references = Vec::new();
        for ReferenceContent { name, subject, version } in schema.references.iter().cloned() {
            let stored = self.registry.stored(&qualified(context_of(&schema.subject), &subject), version).await;
            let version = stored.map_err(|failure| failure.about(&format!("the reference {name}")))?.version;
            references.push(SchemaReference { name, subject, version });
        }
        let format = SchemaFormat::named(&schema.format).expect("the reader has checked the format");
        Ok(SchemaSource::new(format, text.to_owned(), references))
    }

    async fn standing(
        &self,
        schema: &SchemaContent,
        text: &str,
        exists: bool,
    ) -> Result<SchemaStanding, RegistryFailure> {
        let (registry, subject) = (&self.registry, &schema.subject);
        let source = match self.source(schema, text).await {
            // A missing reference is no error yet, because this run may register it.
            Err(failure) if failure.status() == 404 => return Ok(SchemaStanding::Missing),
            source => source?,
        };
        let compared = async {
            if exists && registry.look_up(subject, &source, false).await?.is_some() {
                return Ok(SchemaStanding::Registered);
            }
            registry.parse(context_of(subject), &source).await?;
            let reasons = if exists { registry.incompatibilities(subject, None, &source).await? } else { Vec::new() };
            Ok(reasons.into_iter().next().map_or(SchemaStanding::Missing, SchemaStanding::Incompatible))
        };
        compared.await.or_else(|failure: RegistryFailure| match failure.status() {
            422 => Ok(SchemaStanding::Invalid(failure.to_string())),
            _ => Err(failure),
        })
    }
}

/// Finds the references to versions that get another number in an empty cluster. One to the latest
/// version loses its number, and the others are recorded. `versions` lacks the deleted ones.
fn unpin_references(cluster: &mut ObservedCluster, versions: &BTreeMap<String, Vec<i32>>) {
    for SchemaContent { subject, references, .. } in &mut cluster.schemas {
        for reference in references {
            let target = qualified(context_of(subject), &reference.subject);
            let live = versions.get(&target).map_or(&[][..], Vec::as_slice);
            let keeps_number = |version: &i32| live.binary_search(version).is_ok_and(|at| at as i32 + 1 == *version);
            match reference.version.filter(|version| !keeps_number(version)) {
                Some(version) if live.last() == Some(&version) => reference.version = None,
                Some(version) => _ = cluster.renumbered.insert((target, version)),
                None => {}
            }
        }
    }
}

pub(super) fn is_forbidden(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::ClusterAuthorizationFailed
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::TopicAuthorizationFailed
        )
    )
}

/// Returns the reason if a failure means that the cluster cannot have objects of a kind. Every
/// cluster has topics and settings.
fn lacking_feature(kind: ContentKind, failure: &RegistryFailure) -> Option<String> {
    match failure {
        _ if matches!(kind, ContentKind::Topics | ContentKind::Settings) => None,
        RegistryFailure::Client(error @ ClientError::Unsupported { .. }) => Some(error.to_string()),
        RegistryFailure::Client(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
            Some("the brokers have no authorizer.class.name".to_owned())
        }
        failure => failure.is_off().then(|| failure.to_string()),
    }
}

/// Returns the kinds in the reverse order of a concurrent apply, so that topics precede settings.
/// Mirrors are last, so that each copy that was seen is known as a copy, and is not pruned.
fn reading_order() -> impl Iterator<Item = ContentKind> {
    ContentKind::ALL.into_iter().rev().filter(|kind| *kind != ContentKind::Mirrors).chain([ContentKind::Mirrors])
}

fn observed_mirror(mirror: &DescribedMirror) -> ObservedMirror {
    let texts = |all: &[Str]| all.iter().map(ToString::to_string).collect();
    ObservedMirror {
        definition: MirrorContent {
            from: texts(&mirror.addresses),
            client_properties: None,
            topics: texts(&mirror.included),
            exclude: texts(&mirror.excluded),
            limit: mirror.bytes_per_second,
            settings: mirror.settings.iter().map(|it| (it.name.to_string(), it.value.to_string())).collect(),
            copies_groups: !mirror.skips_groups,
            copies_acls: !mirror.skips_acls,
            copies_schemas: !mirror.skips_schemas,
            omitted: Vec::new(),
        },
        copies: mirror.topics.iter().filter(|topic| !topic.is_promoted).map(|topic| topic.name.to_string()).collect(),
        is_promoted: &*mirror.state == "promoted",
        has_acls: mirror.acls > 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirrors_are_read_after_everything_that_they_may_own() {
        let order: Vec<_> = reading_order().collect();
        assert_eq!(order.last(), Some(&ContentKind::Mirrors));
        assert_eq!(order.iter().collect::<BTreeSet<_>>().len(), ContentKind::ALL.len());
    }
}
