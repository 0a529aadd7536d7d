//! Restores a cluster from the manifests in its object store.
//!
//! A restore takes the store over, and creates each tiered topic with its former id. The partitions
//! begin with their saved roots, so no record is copied. Each step may be repeated, and leaves
//! alone what exists. The client commits the offsets of groups between the steps.
//!
//! Invariant: until the restore is finished, no object of the former owner is deleted. So a topic
//! can be deleted, and restored to another time.
//!
//! The owner of a store restores the topics that it has deleted in the same way, and a read-only
//! cluster those of the owner. Neither takes anything over.
//!
//! `report` has the request and its results. `sources` and `deleted` choose the topics, `forecast`
//! measures them, and `topics` restores one. This file has the steps.

mod deleted;
mod forecast;
mod present;
mod report;
mod sources;
mod topics;

use ailurus_base::HashMap;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, ConfigChange, ConfigResource, HowToAlter, Reply};
use ailurus_cluster::controller::restore::{OWNS_STORE, RestoreOrder, UNDELETE_LEVEL, VIEW_LEVEL};
use ailurus_model::{FormatLevel, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_security::{SecurityChange, SecurityCommand, acl, users};
use ailurus_settings::{AlterOperation, Alteration, Texts};
use ailurus_tier::OWNER_FOLDER;

pub use report::{
    CommandSender, RestoreError, RestoreKind, RestoreReport, RestoreRequest, RestoreStep, RestoredOffset,
    RestoredTopic, RestoredTopicStatus,
};

use self::sources::RestoreSources;
use self::topics::TopicRestorer;
use super::manifests::catalog::ManifestCatalog;
use super::ownership;
use crate::shard::{Tiering, TieringShard};

/// Producer ids that are skipped, because the former cluster may have given them out after it last
/// saved its state.
const PRODUCER_IDS_SKIPPED: i64 = 1 << 32;
/// Periods without a manifest after which the former cluster counts as stopped.
const SILENT_PERIODS: u64 = 3;
/// Rules of security in one command.
const RULES_MAX: usize = 1000;

/// The reason why a former read-only cluster does not take the store over.
const HAS_VIEWS: &str =
    "the cluster has topics from a read-only restore, which lack the later records; delete them first";

/// Performs one step of a restore.
///
/// # Errors
/// [`RestoreError`]. The step may be done in part.
pub async fn run<'a>(
    cluster: &'a TieringShard,
    request: &RestoreRequest,
    submit: CommandSender<'a>,
) -> Result<RestoreReport, RestoreError> {
    let tiering = cluster.tiering().ok_or_else(|| RestoreError::refused("the broker has no remote.storage.url"))?;
    if !cluster.catch_up().await {
        return Err(Unavailable.into());
    }
    cluster.state().format_level().allows(FormatLevel::SECOND, "a restore").map_err(RestoreError::Refused)?;
    if request.new_name.is_some() && request.topics.as_ref().is_none_or(|names| names.len() != 1) {
        return Err(RestoreError::refused("a new name needs exactly one topic"));
    }
    let _patient = tiering.cache.load_patiently();
    let is_owner = match tiering.store().is_read_only() {
        true => ownership::confirmed_owner(cluster).is_some(),
        false => ownership::is_owner(cluster, tiering).await,
    };
    let restorer = ClusterRestorer { cluster, tiering, submit };
    if tiering.store().is_read_only() {
        restorer.view(request, is_owner).await
    } else if is_owner && !cluster.state().is_restoring() {
        restorer.undelete(request).await
    } else {
        restorer.replace_owner(request, is_owner).await
    }
}

/// The parts that all steps need.
struct ClusterRestorer<'a> {
    cluster: &'a ClusterShard,
    tiering: &'a Tiering,
    submit: CommandSender<'a>,
}

impl ClusterRestorer<'_> {
    /// Performs a step of a restore that takes the store over.
    async fn replace_owner(&self, request: &RestoreRequest, is_owner: bool) -> Result<RestoreReport, RestoreError> {
        let (cluster, tiering) = (self.cluster, self.tiering);
        if cluster.state().restore().is_some_and(|restore| restore.points.values().any(|point| point.is_view())) {
            return Err(RestoreError::refused(HAS_VIEWS));
        }
        let owners = tiering.store().patient().list_all(OWNER_FOLDER).await?;
        let mut catalog = self.catalog(is_owner).await?;
        let mut report = ClusterRestorer::describe(&catalog, is_owner);
        match request.step {
            RestoreStep::Plan => {}
            _ if is_owner => {
                ownership::check_patiently(cluster, tiering).await.map_err(|error| RestoreError::refused(&error))?
            }
            RestoreStep::Topics => {
                // Nothing is taken over for a request that is refused.
                let named = sources::named_topics(&catalog, request.discards_unfinished);
                if named.is_empty() || request.topics.iter().flatten().any(|name| !named.contains_key(name.as_str())) {
                    RestoreSources::of_cluster(cluster, tiering, &catalog, request).await?;
                }
                if report.silent_in_ms > 0 && !request.is_forced {
                    return Err(RestoreError::OwnerRuns);
                }
                self.take_over(&catalog, owners).await?;
                catalog = self.catalog(true).await?;
            }
            RestoreStep::Rules | RestoreStep::Finish => {
                return Err(RestoreError::refused("the cluster has no open restore"));
            }
        }
        match request.step {
            RestoreStep::Plan | RestoreStep::Topics => self.restore_cluster(&catalog, request, &mut report).await?,
            RestoreStep::Rules => report.problems = self.restore_rules(&catalog).await?,
            RestoreStep::Finish => self.order(RestoreOrder::End).await?,
        }
        Ok(report)
    }

    /// Performs a step in a cluster that only reads the store.
    async fn view(&self, request: &RestoreRequest, is_owner: bool) -> Result<RestoreReport, RestoreError> {
        self.cluster.state().format_level().allows(VIEW_LEVEL.0, VIEW_LEVEL.1).map_err(RestoreError::Refused)?;
        let refused = |what| Err(RestoreError::refused(format_args!("with remote.storage.read.only=true, {what}")));
        match request.step {
            _ if is_owner => return refused("the owner of the store restores nothing"),
            RestoreStep::Finish => return refused("a restore is never open"),
            RestoreStep::Topics if request.until_ms.is_some() || request.discards_unfinished => {
                return refused("--to and --discard-unfinished work only with --dry-run, because they write objects");
            }
            RestoreStep::Plan | RestoreStep::Topics | RestoreStep::Rules => {}
        }
        let catalog = self.catalog(false).await?;
        let mut report = ClusterRestorer::describe(&catalog, false);
        (report.kind, report.silent_in_ms) = (RestoreKind::ReadOnly, 0);
        match request.step {
            RestoreStep::Rules => report.problems = self.restore_rules(&catalog).await?,
            _ => self.restore_cluster(&catalog, request, &mut report).await?,
        }
        Ok(report)
    }

    /// Performs a step in the owner of the store, which has no open restore.
    async fn undelete(&self, request: &RestoreRequest) -> Result<RestoreReport, RestoreError> {
        let (cluster, tiering) = (self.cluster, self.tiering);
        match request.step {
            // A client that has not got the answer repeats the last step.
            RestoreStep::Finish if cluster.state().restore().is_some() => return Ok(RestoreReport::default()),
            RestoreStep::Rules | RestoreStep::Finish => return Err(RestoreError::refused(OWNS_STORE)),
            RestoreStep::Plan | RestoreStep::Topics => {}
        }
        let topics = deleted::chosen(&cluster.state(), request)?;
        cluster.state().format_level().allows(UNDELETE_LEVEL.0, UNDELETE_LEVEL.1).map_err(RestoreError::Refused)?;
        ownership::check_patiently(cluster, tiering).await.map_err(|error| RestoreError::refused(&error))?;
        let catalog = self.catalog(false).await?;
        let mut sources = RestoreSources::find(cluster, tiering, &catalog, topics, &|_| false, request).await?;
        sources.found.others.clear();
        let mut report = RestoreReport { kind: RestoreKind::Undelete, ..RestoreReport::default() };
        self.restore_topics(&catalog, &sources, request, &mut report).await?;
        Ok(report)
    }

    /// Reads the manifests, without this cluster's own ones if it has taken the store over.
    async fn catalog(&self, has_taken_over: bool) -> Result<ManifestCatalog, RestoreError> {
        let own = self.cluster.state().restore().filter(|_| has_taken_over).map(|restore| restore.generation);
        Ok(ManifestCatalog::read_intact(self.tiering.store(), own).await?)
    }

    /// Returns a report of everything but topics and offsets.
    fn describe(catalog: &ManifestCatalog, is_owner: bool) -> RestoreReport {
        let (clusters, mut report) = (catalog.clusters(), RestoreReport { is_open: is_owner, ..Default::default() });
        for error in catalog.unreadable() {
            report.caution(format!(
                "{error}; committed offsets and recent settings that only this manifest has are lost"
            ));
        }
        let Some(latest) = clusters.first() else {
            report.caution(
                "no manifest has the state of the cluster, so names, settings, users and ACLs are lost, and deleted \
                 topics may return; make sure that the former cluster does not run"
                    .to_owned(),
            );
            return report;
        };
        let silent_ms = latest.saved_ms.saturating_add_unsigned(latest.period_ms.saturating_mul(SILENT_PERIODS));
        let rules = || clusters.iter().flat_map(|saving| &saving.cluster.security);
        let count = |is_counted: fn(&SecurityChange) -> bool| rules().filter(|rule| is_counted(rule)).count();
        RestoreReport {
            cluster_id: latest.cluster.cluster_id.clone(),
            saved_ms: latest.saved_ms,
            silent_in_ms: if is_owner { 0 } else { silent_ms.saturating_sub(rt::unix_ms()).max(0) },
            was_restoring: latest.cluster.is_restoring,
            users: count(|rule| matches!(rule, SecurityChange::User(users::UserChange::Credentials(..)))),
            acls: count(|rule| matches!(rule, SecurityChange::Acl(acl::AclChange::Added(_)))),
            quotas: count(|rule| matches!(rule, SecurityChange::Quota(_))),
            ..report
        }
    }

    async fn take_over(&self, catalog: &ManifestCatalog, owners: Vec<String>) -> Result<(), RestoreError> {
        let used = catalog.clusters().iter().map(|saving| saving.cluster.next_producer_id).max().unwrap_or(0);
        let generation = catalog.generation().unwrap_or(0).saturating_add(1);
        if let Some(lost) = ownership::confirmed_owner(self.cluster) {
            self.cluster.submit(Command::RenounceStore(lost)).await?;
        }
        self.order(RestoreOrder::Begin { generation, next_producer_id: used + PRODUCER_IDS_SKIPPED }).await?;
        ownership::take_over(self.cluster, self.tiering, owners).await.map_err(|error| RestoreError::refused(&error))
    }

    async fn order(&self, order: RestoreOrder) -> Result<(), RestoreError> {
        topics::outcome((self.submit)(Command::Restore(order)).await)
    }

    /// Plans or restores the topics of a former cluster, with the defaults that they inherit.
    async fn restore_cluster(
        &self,
        catalog: &ManifestCatalog,
        request: &RestoreRequest,
        report: &mut RestoreReport,
    ) -> Result<(), RestoreError> {
        let sources = RestoreSources::of_cluster(self.cluster, self.tiering, catalog, request).await?;
        if request.step != RestoreStep::Plan && request.topics.is_none() {
            for saving in catalog.clusters() {
                let (saved, present) = (&saving.cluster.broker_configs, self.cluster.state().broker_configs(None));
                report.problems.extend(self.add_settings(ConfigResource::Broker(None), saved, &present).await?);
            }
        }
        self.restore_topics(catalog, &sources, request, report).await
    }

    /// Plans or restores the topics, and adds them to `report` with their committed offsets.
    async fn restore_topics(
        &self,
        catalog: &ManifestCatalog,
        sources: &RestoreSources,
        request: &RestoreRequest,
        report: &mut RestoreReport,
    ) -> Result<(), RestoreError> {
        let (cluster, tiering, kind) = (self.cluster, self.tiering, report.kind);
        let restorer = TopicRestorer { cluster, tiering, catalog, sources, request, kind };
        for saved in &sources.topics {
            restorer.restore(saved, (request.step != RestoreStep::Plan).then_some(self.submit), report).await?;
        }
        sources.report_unlisted(report);
        // The offsets of an abandoned restore end where it has cut the records.
        let latest = |id| Some((id, catalog.restorable_root(id, request.discards_unfinished)?.generation));
        let generations: HashMap<TopicIdPartition, u32> = catalog.partitions().filter_map(latest).collect();
        let by_id: HashMap<TopicId, &RestoredTopic> = report.topics.iter().map(|it| (it.id, it)).collect();
        let is_wanted = |id: TopicIdPartition, generation| {
            by_id.contains_key(&id.topic) && generations.get(&id).is_none_or(|latest| generation <= *latest)
        };
        for ((group, partition), (offset, metadata)) in catalog.offsets(is_wanted) {
            let (topic, partition) = (by_id[&partition.topic], partition.partition.0);
            if let Some(end) = usize::try_from(partition).ok().and_then(|number| topic.ends.get(number)) {
                let (group, topic, metadata) = (group.to_owned(), topic.name.clone(), metadata.to_owned());
                report.offsets.push(RestoredOffset { group, topic, partition, offset: offset.min(*end), metadata });
            }
        }
        Ok(())
    }

    /// Restores users, ACLs, roles, quotas and the settings of groups. Returns the refusals.
    async fn restore_rules(&self, catalog: &ManifestCatalog) -> Result<Vec<String>, RestoreError> {
        let mut problems = Vec::new();
        for saving in catalog.clusters() {
            for named in &saving.cluster.named_configs {
                let present = self.cluster.state().named_configs(named.kind).get(&named.name).clone();
                let resource = ConfigResource::Named(named.kind, named.name.clone());
                problems.extend(self.add_settings(resource, &named.configs, &present).await?);
            }
            let mut commands = self.cluster.state().security().commands_to_add(saving.cluster.security.clone());
            // Denials are added first, so that a grant never applies without them.
            commands.sort_by_key(|command| matches!(command, SecurityCommand::Acl(acl) if acl.grants()));
            for part in commands.chunks(RULES_MAX) {
                let Reply::Security(results) = (self.submit)(Command::Security(part.to_vec())).await? else {
                    return Err(Unavailable.into());
                };
                problems
                    .extend(results.into_iter().filter_map(Result::err).map(|why| format!("a rule is refused: {why}")));
            }
        }
        problems.dedup();
        Ok(problems)
    }

    /// Sets those `saved` settings that are not `present`. Returns the refusal, if there is one.
    async fn add_settings(
        &self,
        resource: ConfigResource,
        saved: &Texts,
        present: &Texts,
    ) -> Result<Option<String>, RestoreError> {
        let set = |(name, value): (&String, &String)| Alteration {
            name: name.clone(),
            operation: AlterOperation::Set,
            value: Some(value.clone()),
        };
        let missing: Vec<_> = saved.iter().filter(|(name, _)| !present.contains_key(*name)).map(set).collect();
        if missing.is_empty() {
            return Ok(None);
        }
        let owner = match &resource {
            ConfigResource::Named(kind, name) => format!("{} {name}", kind.noun()),
            ConfigResource::Broker(_) | ConfigResource::Topic(_) => "the brokers".to_owned(),
        };
        let change = ConfigChange { resource, how: HowToAlter::Incremental(missing) };
        let Reply::Configs(mut results) = (self.submit)(Command::AlterConfigs(vec![change])).await? else {
            return Err(Unavailable.into());
        };
        Ok(results.pop().and_then(Result::err).map(|why| format!("the settings of {owner} are refused: {why}")))
    }
}
