//! Chooses the topics of a restore, and finds the lists of their partitions.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_cluster::ClusterShard;
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_settings::Texts;

use super::report::{RestoreError, RestoreReport, RestoreRequest};
use crate::lists::{FoundLists, ListSearch};
use crate::manifests::catalog::ManifestCatalog;
use crate::manifests::format::{PARTITIONS_MAX, SavedTopic};
use crate::shard::Tiering;

/// The beginning of the name that stands for a topic id.
const GENERATED_PREFIX: &str = "restored-";
/// The settings of a topic whose own ones are lost. They keep all records.
const KEEPING_ALL: [(&str, &str); 4] = [
    ("remote.storage.enable", "true"),
    ("cleanup.policy", "delete"),
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
];
/// Names of unlisted objects in a report.
const UNLISTED_MAX: usize = 1000;

/// The topics of a restore, with the lists of those that the cluster lacks.
pub(super) struct RestoreSources {
    pub(super) topics: Vec<SavedTopic>,
    /// The topics that no manifest names.
    pub(super) unnamed: BTreeSet<TopicId>,
    pub(super) found: FoundLists,
}

/// Returns the name by which a restore can ask for the topic with this id.
pub(super) fn generated_name(id: TopicId) -> String {
    format!("{GENERATED_PREFIX}{:032x}", id.0)
}

/// Returns the id for a name from [`generated_name`].
pub(super) fn generated_id(name: &str) -> Option<TopicId> {
    let id = TopicId(u128::from_str_radix(name.strip_prefix(GENERATED_PREFIX)?, 16).ok()?);
    (generated_name(id) == name).then_some(id)
}

/// Returns the partitions of a topic.
pub(super) fn partitions(saved: &SavedTopic) -> impl Iterator<Item = TopicIdPartition> {
    (0..saved.partitions as i32).map(|number| TopicIdPartition { topic: saved.id, partition: PartitionId(number) })
}

/// Returns the refusal for a name that is unknown.
pub(super) fn no_such_topic(name: &str) -> RestoreError {
    RestoreError::refused(format_args!("the store has no topic `{}`", rt::log_excerpt(name)))
}

/// Returns the topics of a former cluster by name. A cluster with an open restore decides the name
/// and the settings of a tiered topic only if the restore continues one of its lists.
pub(super) fn named_topics(catalog: &ManifestCatalog, discards_unfinished: bool) -> BTreeMap<String, SavedTopic> {
    let (mut tiered, mut others) = (Vec::<&SavedTopic>::new(), Vec::new());
    let mut places = BTreeMap::<TopicId, usize>::new();
    for saving in catalog.clusters().iter().rev() {
        let is_continued = |id| {
            catalog.restorable_root(id, discards_unfinished).is_some_and(|root| root.generation == saving.generation)
        };
        for topic in &saving.cluster.topics {
            match places.get(&topic.id) {
                _ if topic.retention.is_none() => others.push(topic),
                Some(place) if partitions(topic).any(is_continued) => tiered[*place] = topic,
                Some(_) => {}
                None => {
                    places.insert(topic.id, tiered.len());
                    tiered.push(topic);
                }
            }
        }
    }
    let mut named = BTreeMap::new();
    for topic in tiered {
        let name = if named.contains_key(&topic.name) { generated_name(topic.id) } else { topic.name.clone() };
        named.insert(name.clone(), SavedTopic { name, ..topic.clone() });
    }
    for topic in others.into_iter().rev().filter(|topic| !places.contains_key(&topic.id)) {
        named.entry(topic.name.clone()).or_insert_with(|| topic.clone());
    }
    named
}

impl RestoreSources {
    /// Returns the topics of a former cluster that `request` asks for. A topic that no manifest
    /// names may have been deleted, so it is included unasked only if no state can be read.
    pub(super) async fn of_cluster(
        cluster: &ClusterShard,
        tiering: &Tiering,
        catalog: &ManifestCatalog,
        request: &RestoreRequest,
    ) -> Result<RestoreSources, RestoreError> {
        let (mut named, mut asked) = (named_topics(catalog, request.discards_unfinished), BTreeSet::new());
        let known: BTreeSet<TopicId> = named.values().map(|topic| topic.id).collect();
        if let Some(names) = &request.topics {
            for name in names.iter().filter(|name| !named.contains_key(name.as_str())) {
                asked.insert(generated_id(name).filter(|id| !known.contains(id)).ok_or_else(|| no_such_topic(name))?);
            }
            named.retain(|name, _| names.iter().any(|wanted| wanted == name));
        }
        let takes_all = request.topics.is_none() && catalog.clusters().is_empty();
        let is_unnamed = |id: TopicId| asked.contains(&id) || takes_all;
        let topics = named.into_values().collect();
        let mut sources = RestoreSources::find(cluster, tiering, catalog, topics, &is_unnamed, request).await?;
        sources.found.others.retain(|id, _| !known.contains(id) && cluster.state().topic_by_id(*id).is_none());
        match asked.iter().find(|id| !sources.unnamed.contains(id)) {
            Some(unknown) => Err(no_such_topic(&generated_name(*unknown))),
            None if takes_all && sources.topics.is_empty() => Err(RestoreError::refused(
                "the store has no saved cluster: remote.storage.url must be that of the lost cluster",
            )),
            None => Ok(sources),
        }
    }

    /// Finds the lists of `topics`, and of those further topics in the store that are `is_unnamed`.
    pub(super) async fn find(
        cluster: &ClusterShard,
        tiering: &Tiering,
        catalog: &ManifestCatalog,
        mut topics: Vec<SavedTopic>,
        is_unnamed: &dyn Fn(TopicId) -> bool,
        request: &RestoreRequest,
    ) -> Result<RestoreSources, RestoreError> {
        let is_absent =
            |topic: &&SavedTopic| topic.retention.is_some() && cluster.state().topic_by_id(topic.id).is_none();
        let absent: BTreeSet<TopicId> = topics.iter().filter(is_absent).map(|topic| topic.id).collect();
        let is_wanted = |id: TopicIdPartition| {
            (absent.contains(&id.topic) || is_unnamed(id.topic)) && id.partition.0.unsigned_abs() < PARTITIONS_MAX
        };
        let root = |id| Some((id, catalog.restorable_root(id, request.discards_unfinished)?));
        let roots = catalog.partitions().filter(|id| is_wanted(*id)).filter_map(root).collect();
        let found = ListSearch {
            topics: None,
            roots,
            // The root after a refounding may be lost, while an older one is left.
            follows_refoundings: catalog.clusters().first().is_some_and(|latest| !latest.cluster.is_restoring),
            is_wanted: &is_wanted,
        }
        .run(&tiering.cache)
        .await?;
        let mut counts: BTreeMap<TopicId, u32> =
            found.lists.keys().map(|id| (id.topic, id.partition.0.unsigned_abs() + 1)).collect();
        // The latest state of the cluster may be lost, and with it some partitions.
        topics
            .iter_mut()
            .for_each(|topic| topic.partitions = topic.partitions.max(counts.remove(&topic.id).unwrap_or(0)));
        let unnamed = counts.keys().copied().collect();
        let factor = u16::try_from(cluster.settings().default_replication_factor).unwrap_or(1);
        for (id, partitions) in counts {
            let configs = KEEPING_ALL.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            let name =
                cluster.state().topic_by_id(id).map_or_else(|| generated_name(id), |topic| topic.name.to_string());
            topics.push(SavedTopic { id, name, partitions, factor, configs, retention: Some(Texts::new()) });
        }
        Ok(RestoreSources { topics, unnamed, found })
    }

    /// Adds the objects that the restore leaves out to `report`.
    pub(super) fn report_unlisted(&self, report: &mut RestoreReport) {
        let later: BTreeSet<_> = self.found.lists.values().flat_map(|list| &list.unlisted).collect();
        if let Some(first) = later.first() {
            report.caution(format!(
                "objects that no manifest lists have later offsets, but continue no list, so they are not restored: {}, \
                 such as {first}",
                later.len()
            ));
        }
        if let Some(first) = self.found.damaged.first() {
            report.caution(format!(
                "objects have a damaged end, so their records are restored only if a manifest lists them: {}, such as {first}",
                self.found.damaged.len()
            ));
        }
        let names = later.into_iter().chain(&self.found.damaged);
        report.unlisted_objects = names.take(UNLISTED_MAX).map(ToString::to_string).collect();
        for (id, count) in &self.found.others {
            report.warnings.push(format!(
                "no manifest names the topic of {count} uploads, which was probably deleted; `ailurus storage \
                 restore {}` restores it",
                generated_name(*id)
            ));
        }
    }
}
