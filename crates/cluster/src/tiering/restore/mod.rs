//! Restores a cluster from the manifests in its object store.
//!
//! A restore takes the store over, and creates each tiered topic with its former id. The partitions
//! begin with their saved roots, so no record is copied. Each step may be repeated, and leaves
//! alone what exists. The client commits the offsets of groups between the steps.
//!
//! Invariant: until the restore is finished, no object of the former owner is deleted. So a topic
//! can be deleted, and restored to another time.
//!
//! `report` has the request and its results, and `topics` restores one topic. This file has the
//! steps.

mod report;
mod topics;

use ailurus_base::HashMap;
use ailurus_model::{FormatLevel, TopicId};
use ailurus_rt as rt;
use ailurus_security::{SecurityChange, SecurityCommand, acl, users};
use ailurus_settings::{AlterOperation, Alteration, Texts};
use ailurus_tier::OWNER_FOLDER;

pub use report::{
    CommandSender, RestoreError, RestoreReport, RestoreRequest, RestoreStep, RestoredOffset, RestoredTopic,
    RestoredTopicStatus,
};

use self::topics::TopicRestorer;
use super::claim;
use super::manifests::catalog::ManifestCatalog;
use super::manifests::format::SavedTopic;
use super::shard::Tiering;
use crate::controller::Unavailable;
use crate::controller::command::{Command, ConfigChange, ConfigResource, HowToAlter, Reply};
use crate::controller::restore::{OWNS_STORE, RestoreOrder};
use crate::shard::ClusterShard;

/// Producer ids that are skipped, because the former cluster may have given them out after it last
/// saved its state.
const PRODUCER_IDS_SKIPPED: i64 = 1 << 32;
/// Periods without a manifest after which the former cluster counts as stopped.
const SILENT_PERIODS: u64 = 3;
/// Rules of security in one command.
const RULES_MAX: usize = 1000;

/// Performs one step of a restore.
///
/// # Errors
/// [`RestoreError`]. The step may be done in part.
pub async fn run<'a>(
    cluster: &'a ClusterShard,
    request: &RestoreRequest,
    submit: CommandSender<'a>,
) -> Result<RestoreReport, RestoreError> {
    let tiering = cluster.tiering().ok_or_else(|| RestoreError::refused("the broker has no remote.storage.url"))?;
    if !cluster.catch_up().await {
        return Err(Unavailable.into());
    }
    cluster.state().format_level().allows(FormatLevel::SECOND, "a restore").map_err(RestoreError::Refused)?;
    let is_owner = cluster.state().store_owner().is_some_and(|owner| owner.is_confirmed);
    if is_owner && !cluster.state().is_restoring() {
        // A client that has not got the answer repeats the last step.
        let is_repeated = request.step == RestoreStep::Finish && cluster.state().restore().is_some();
        return if is_repeated { Ok(RestoreReport::default()) } else { Err(RestoreError::refused(OWNS_STORE)) };
    }
    let restorer = ClusterRestorer { cluster, tiering, submit };
    let owners = tiering.store().list_all(OWNER_FOLDER).await?;
    let mut catalog = restorer.catalog(is_owner).await?;
    let mut report = restorer.describe(&catalog, is_owner)?;
    chosen(&catalog, request)?;
    match request.step {
        RestoreStep::Plan => {}
        _ if is_owner => claim::check(cluster, tiering).await.map_err(|error| RestoreError::refused(&error))?,
        RestoreStep::Topics if report.silent_in_ms > 0 && !request.is_forced => return Err(RestoreError::OwnerRuns),
        RestoreStep::Topics => {
            restorer.take_over(&catalog, owners).await?;
            catalog = restorer.catalog(true).await?;
        }
        RestoreStep::Rules | RestoreStep::Finish => {
            return Err(RestoreError::refused("the cluster has no open restore"));
        }
    }
    match request.step {
        RestoreStep::Plan | RestoreStep::Topics => restorer.restore_topics(&catalog, request, &mut report).await?,
        RestoreStep::Rules => report.problems = restorer.restore_rules(&catalog).await?,
        RestoreStep::Finish => restorer.order(RestoreOrder::End).await?,
    }
    Ok(report)
}

/// Returns the topics that `request` asks for.
fn chosen<'c>(catalog: &'c ManifestCatalog, request: &RestoreRequest) -> Result<Vec<&'c SavedTopic>, RestoreError> {
    let mut topics = catalog.topics();
    if let Some(names) = &request.topics {
        if let Some(unknown) = names.iter().find(|name| !topics.contains_key(name.as_str())) {
            return Err(RestoreError::refused(format_args!("the store has no topic `{}`", rt::log_excerpt(unknown))));
        }
        topics.retain(|name, _| names.iter().any(|wanted| wanted == name));
    }
    Ok(topics.into_values().collect())
}

/// The parts that all steps need.
struct ClusterRestorer<'a> {
    cluster: &'a ClusterShard,
    tiering: &'a Tiering,
    submit: CommandSender<'a>,
}

impl ClusterRestorer<'_> {
    /// Reads the manifests of the former owners.
    async fn catalog(&self, is_owner: bool) -> Result<ManifestCatalog, RestoreError> {
        let own = self.cluster.state().restore().filter(|_| is_owner).map(|restore| restore.generation);
        Ok(ManifestCatalog::read(self.tiering.store(), own).await?)
    }

    /// Returns a report of everything but topics and offsets.
    fn describe(&self, catalog: &ManifestCatalog, is_owner: bool) -> Result<RestoreReport, RestoreError> {
        let clusters = catalog.clusters();
        let nothing = "the store has no saved cluster: remote.storage.url must be that of the lost cluster";
        let latest = clusters.first().ok_or_else(|| RestoreError::refused(nothing))?;
        let silent_ms = latest.saved_ms.saturating_add_unsigned(latest.period_ms.saturating_mul(SILENT_PERIODS));
        let rules = || clusters.iter().flat_map(|saving| &saving.cluster.security);
        let count = |is_counted: fn(&SecurityChange) -> bool| rules().filter(|rule| is_counted(rule)).count();
        Ok(RestoreReport {
            cluster_id: latest.cluster.cluster_id.clone(),
            saved_ms: latest.saved_ms,
            silent_in_ms: if is_owner { 0 } else { silent_ms.saturating_sub(rt::unix_ms()).max(0) },
            is_open: is_owner,
            was_restoring: latest.cluster.is_restoring,
            users: count(|rule| matches!(rule, SecurityChange::User(users::UserChange::Credentials(..)))),
            acls: count(|rule| matches!(rule, SecurityChange::Acl(acl::AclChange::Added(_)))),
            quotas: count(|rule| matches!(rule, SecurityChange::Quota(_))),
            ..RestoreReport::default()
        })
    }

    async fn take_over(&self, catalog: &ManifestCatalog, owners: Vec<String>) -> Result<(), RestoreError> {
        let used = catalog.clusters().iter().map(|saving| saving.cluster.next_producer_id).max().unwrap_or(0);
        let generation = catalog.generation().map_or(0, |latest| latest.saturating_add(1));
        self.order(RestoreOrder::Begin { generation, next_producer_id: used + PRODUCER_IDS_SKIPPED }).await?;
        claim::take_over(self.cluster, self.tiering, owners).await.map_err(|error| RestoreError::refused(&error))
    }

    async fn order(&self, order: RestoreOrder) -> Result<(), RestoreError> {
        topics::outcome((self.submit)(Command::Restore(order)).await)
    }

    /// Plans or restores the topics, and adds them to `report` with their committed offsets.
    async fn restore_topics(
        &self,
        catalog: &ManifestCatalog,
        request: &RestoreRequest,
        report: &mut RestoreReport,
    ) -> Result<(), RestoreError> {
        let is_plan = request.step == RestoreStep::Plan;
        if !is_plan && request.topics.is_none() {
            // Topics inherit these settings.
            for saving in catalog.clusters() {
                let (saved, present) = (&saving.cluster.broker_configs, self.cluster.state().broker_configs(None));
                report.problems.extend(self.add_settings(ConfigResource::Broker(None), saved, &present).await?);
            }
        }
        let restorer =
            TopicRestorer { cluster: self.cluster, tiering: self.tiering, catalog, until_ms: request.until_ms };
        for saved in chosen(catalog, request)? {
            report.topics.push(restorer.restore(saved, Some(self.submit).filter(|_| !is_plan)).await?);
        }
        for topic in report.topics.iter().filter(|topic| topic.unsaved_partitions > 0) {
            let (count, name) = (topic.unsaved_partitions, &topic.name);
            report.problems.push(format!(
                "no manifest lists the objects of {count} of the partitions of {name}, so their records are not restored"
            ));
        }
        let by_id: HashMap<TopicId, &RestoredTopic> = report.topics.iter().map(|it| (it.id, it)).collect();
        for ((group, partition), (offset, metadata)) in catalog.offsets(|id| by_id.contains_key(&id)) {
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
