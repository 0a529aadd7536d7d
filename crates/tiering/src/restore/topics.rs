//! Plans and performs the restore of one topic.

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::restore::RestoreOrder;
use ailurus_cluster::controller::topics::{NewTopic, PARTITIONS_PER_REQUEST_MAX, TopicRefusal};
use ailurus_cluster::metadata::restore::RestorePoint;
use ailurus_cluster::store::restore_point;
use ailurus_model::{Offset, TopicIdPartition};
use ailurus_partition::Background;
use ailurus_replica::REFOUNDINGS_MAX;
use ailurus_rt as rt;
use ailurus_settings::{TopicConfig, TopicOverrides};
use ailurus_tier::{ListDraft, ObjectName, TierCompaction, TierCut, TierError, TierRoot, TierTree};

use super::forecast::RestoreForecast;
use super::report::{
    CommandSender, RestoreError, RestoreKind, RestoreReport, RestoreRequest, RestoredTopic, RestoredTopicStatus,
};
use super::sources::{RestoreSources, generated_name, partitions};
use crate::lists::FoundList;
use crate::manifests::catalog::ManifestCatalog;
use crate::manifests::format::SavedTopic;
use crate::manifests::saving::retention_of;
use crate::shard::Tiering;

/// The note for a topic that is restored to a time before its last compaction.
const COMPACTED_NOTE: &str = "it was compacted after this time, so keys that have changed since may be missing";

/// The parts that the restore of each topic needs.
pub(super) struct TopicRestorer<'a> {
    pub(super) cluster: &'a ClusterShard,
    pub(super) tiering: &'a Tiering,
    pub(super) catalog: &'a ManifestCatalog,
    pub(super) sources: &'a RestoreSources,
    pub(super) request: &'a RestoreRequest,
    pub(super) kind: RestoreKind,
}

impl TopicRestorer<'_> {
    /// Creates the topic through `submit` unless it exists, and adds it to `report`. Without
    /// `submit`, only describes this.
    pub(super) async fn restore(
        &self,
        saved: &SavedTopic,
        submit: Option<CommandSender<'_>>,
        report: &mut RestoreReport,
    ) -> Result<(), RestoreError> {
        let mut topic = RestoredTopic {
            name: self.request.new_name.clone().unwrap_or_else(|| saved.name.clone()),
            id: saved.id,
            partitions: saved.partitions,
            is_tiered: saved.retention.is_some(),
            status: RestoredTopicStatus::New,
            ends: Vec::new(),
            records: 0,
            bytes: 0,
            expired_records: 0,
            rebuilt_partitions: 0,
            notes: Vec::new(),
        };
        let present = self.cluster.state().topic_by_id(saved.id).map(|present| present.name.to_string());
        let is_taken = self.cluster.state().topic(&topic.name).is_some();
        topic.status = match present {
            Some(name) => {
                topic.name = name;
                topic.ends =
                    partitions(saved).map_while(|id| Some(self.cluster.state().restore_point(id)?.end)).collect();
                let objection = match self.kind {
                    RestoreKind::Takeover => super::present::objection(self.cluster, self.catalog, saved).await?,
                    RestoreKind::Undelete | RestoreKind::ReadOnly => None,
                };
                topic.ends.retain(|_| objection.is_none());
                objection.map_or(RestoredTopicStatus::Present, RestoredTopicStatus::Failed)
            }
            None if is_taken && topic.is_tiered => {
                RestoredTopicStatus::Failed("another topic has this name; delete it first, or use --as".to_owned())
            }
            None if is_taken => RestoredTopicStatus::Present,
            None => match self.create(saved, submit, &mut topic).await {
                Ok(()) => {
                    self.explain(saved, &mut topic, report);
                    RestoredTopicStatus::New
                }
                Err(RestoreError::Refused(why)) => {
                    topic.ends.clear();
                    RestoredTopicStatus::Failed(why)
                }
                Err(error) => return Err(error),
            },
        };
        if self.sources.topics.iter().any(|other| other.name == saved.name && other.id != saved.id) {
            topic.notes.push(format!("ask for it as {}", generated_name(saved.id)));
        }
        report.topics.push(topic);
        Ok(())
    }

    async fn create(
        &self,
        saved: &SavedTopic,
        submit: Option<CommandSender<'_>>,
        report: &mut RestoredTopic,
    ) -> Result<(), RestoreError> {
        let topic = NewTopic { name: report.name.clone(), ..self.definition(saved, &mut report.notes) };
        let first =
            NewTopic { partitions: topic.partitions.min(Some(PARTITIONS_PER_REQUEST_MAX as i32)), ..topic.clone() };
        outcome(Ok(Reply::Topics(self.cluster.check_create(&[first]))))?;
        if !report.is_tiered {
            let Some(submit) = submit else { return Ok(()) };
            return outcome(submit(Command::CreateTopics(vec![topic])).await);
        }
        let config =
            TopicOverrides::parse(&topic.configs).map_err(RestoreError::refused)?.config(&self.cluster.layers());
        if !config.remote_storage_enable {
            return Err(RestoreError::refused(
                "remote.storage.enable must stay true, because the records stay in the store",
            ));
        }
        for partition in partitions(saved) {
            self.forecast(partition, &config, report).await?;
            rt::yield_if_needed().await;
        }
        if self.kind == RestoreKind::Undelete && self.request.until_ms.is_some() {
            self.check_cut(saved, &config, report).await?;
        }
        let Some(submit) = submit else { return Ok(()) };
        let (id, until_ms) = (saved.id, self.request.until_ms);
        let order = match self.kind {
            RestoreKind::Takeover => RestoreOrder::Topic(topic, id, self.write_restore_points(saved).await?, until_ms),
            RestoreKind::Undelete => {
                RestoreOrder::Undelete(topic, id, self.write_restore_points(saved).await?, until_ms)
            }
            RestoreKind::ReadOnly => {
                let view = |(id, end): (_, &i64)| RestorePoint::view(*end, self.refoundings(id) + 1);
                RestoreOrder::View(topic, id, partitions(saved).zip(&report.ends).map(view).collect())
            }
        };
        outcome(submit(Command::Restore(order)).await)
    }

    /// Refuses to cut a deleted topic unless the request is forced. No restore stays open here, so
    /// no later one can bring the other records back.
    async fn check_cut(
        &self,
        saved: &SavedTopic,
        config: &TopicConfig,
        report: &mut RestoredTopic,
    ) -> Result<(), RestoreError> {
        let mut count = -report.records;
        for list in partitions(saved).filter_map(|id| self.list(id)) {
            count +=
                RestoreForecast::of(&list.draft, &self.tiering.cache, None, config).await.map_err(unreadable)?.records;
        }
        if count > 0 {
            let loss = format!("--to gives up its {count} later records for good");
            if !self.request.is_forced {
                return Err(RestoreError::Refused(format!("{loss}; add --force to accept that")));
            }
            report.notes.push(loss);
        }
        Ok(())
    }

    /// Returns the topic to create. It keeps its retention, whatever the defaults of this cluster.
    fn definition(&self, saved: &SavedTopic, notes: &mut Vec<String>) -> NewTopic {
        let mut configs = saved.configs.clone();
        let here = retention_of(&TopicOverrides::default(), &self.cluster.layers());
        if saved.retention.is_some() {
            configs.extend(self.request.configs.clone());
        }
        for (name, value) in saved.retention.iter().flatten() {
            if !configs.contains_key(name) && here.get(name) != Some(value) {
                notes.push(format!("it keeps {name}={value}, which was a default of the former brokers"));
                configs.insert(name.clone(), value.clone());
            }
        }
        let brokers = self.cluster.state().staying().count();
        if brokers < saved.factor.into() {
            notes.push(format!("it has {brokers} of {} replicas until more brokers join", saved.factor));
        }
        NewTopic {
            name: saved.name.clone(),
            partitions: Some(saved.partitions as i32),
            replication_factor: Some(saved.factor as i16),
            allows_fewer_replicas: true,
            assignments: Vec::new(),
            configs,
        }
    }

    fn list(&self, partition: TopicIdPartition) -> Option<&FoundList> {
        self.sources.found.lists.get(&partition)
    }

    /// Returns the highest number of refoundings that the store shows for a partition.
    fn refoundings(&self, partition: TopicIdPartition) -> u16 {
        let saved = self.catalog.saved_roots(partition).map(|saved| saved.refoundings);
        let found = self.list(partition).map(|list| list.refoundings.max(list.named_refoundings));
        saved.chain(found).max().unwrap_or(0).min(REFOUNDINGS_MAX)
    }

    /// Adds the amounts of a partition to `report`.
    async fn forecast(
        &self,
        partition: TopicIdPartition,
        config: &TopicConfig,
        report: &mut RestoredTopic,
    ) -> Result<(), RestoreError> {
        let Some(list) = self.list(partition) else {
            report.ends.push(0);
            return Ok(());
        };
        let forecast = RestoreForecast::of(&list.draft, &self.tiering.cache, self.request.until_ms, config);
        let RestoreForecast { end, records, bytes, expired_records } = forecast.await.map_err(unreadable)?;
        report.bytes = report.bytes.saturating_add(bytes);
        report.records = report.records.saturating_add(records);
        report.expired_records = report.expired_records.saturating_add(expired_records);
        report.rebuilt_partitions += u32::from(list.saved_end.is_none());
        report.ends.push(end.0);
        if end < list.draft.compaction().clean_below && !report.notes.iter().any(|note| note == COMPACTED_NOTE) {
            report.notes.push(COMPACTED_NOTE.to_owned());
        }
        Ok(())
    }

    /// Says where the records of a new tiered topic may differ from the former ones.
    fn explain(&self, saved: &SavedTopic, topic: &mut RestoredTopic, report: &mut RestoreReport) {
        let lists = || partitions(saved).filter_map(|id| Some((id.partition, self.list(id)?)));
        let later: i64 = lists().filter_map(|(_, list)| Some(list.draft.end().since(list.saved_end?))).sum();
        if later > 0 {
            topic.notes.push(format!("its last {later} records are in objects that no manifest lists yet"));
        }
        let mut caution = |text: String| report.caution(format!("{}: {text}", topic.name));
        if self.sources.unnamed.contains(&saved.id) {
            caution(
                "no manifest has its name and settings, so it keeps all records; --as and --set change that".to_owned(),
            );
        }
        if let count @ 1.. = topic.rebuilt_partitions {
            caution(format!(
                "no manifest lists the objects of {count} of its partitions, so their lists are rebuilt from the objects; \
                 records that were deleted or left out by an earlier restore may return"
            ));
        }
        if let count @ 1.. = if topic.is_tiered { saved.partitions as usize - lists().count() } else { 0 } {
            caution(format!("the store has nothing of {count} of its partitions, so they begin empty"));
        }
        let mut gaps = lists().flat_map(|(number, list)| list.draft.gaps().map(move |gap| (number, gap)));
        if let Some((number, gap)) = gaps.next() {
            let (first, last, count) = (gap.start, gap.end.plus(-1), 1 + gaps.count());
            caution(format!(
                "no object has the offsets {first} to {last} of partition {number}; number of gaps: {count}"
            ));
        }
        if let Some(name) = lists().find_map(|(_, list)| list.missing) {
            caution(format!("the object {name} is missing; `ailurus storage verify` finds all such objects"));
        }
        if partitions(saved).any(|id| self.continues_unfinished(id)) {
            caution(
                "records were appended during an unfinished restore, and are restored; --discard-unfinished restores \
                 those of the cluster before it instead"
                    .to_owned(),
            );
        }
        if let count @ 1.. = topic.expired_records {
            caution(format!(
                "retention deletes {count} of its {} records right after the restore; to keep them, restore it with \
                 --set retention.ms=-1 --set retention.bytes=-1",
                topic.records
            ));
        }
    }

    /// Returns whether the list of a partition is that of a cluster with an open restore.
    fn continues_unfinished(&self, partition: TopicIdPartition) -> bool {
        let generation = |discards| self.catalog.restorable_root(partition, discards).map(|saved| saved.generation);
        generation(self.request.discards_unfinished) != generation(true)
    }

    /// Writes the roots with which the partitions of a topic begin, and returns their places.
    async fn write_restore_points(&self, saved: &SavedTopic) -> Result<Vec<RestorePoint>, RestoreError> {
        let mut roots = Vec::new();
        for partition in partitions(saved) {
            let (empty, refoundings) =
                (TierRoot::empty(partition, Offset::ZERO, rt::unix_ms()), self.refoundings(partition));
            let draft = self.list(partition).map_or_else(|| empty.into(), |list| list.draft.clone());
            roots.push((self.write_root(draft, refoundings + 1).await.map_err(unreadable)?, refoundings));
            rt::yield_if_needed().await;
        }
        let object = restore_point::new_id(saved.id);
        let (parts, points) = restore_point::encode(object, &roots);
        self.tiering.store().patient().put(restore_point::name_of(object), parts).await?;
        Ok(points)
    }

    /// Completes a list, and cuts it at the time of the request.
    async fn write_root(&self, draft: ListDraft, refoundings: u16) -> Result<TierRoot, TierError> {
        let (cache, sizes) = (&self.tiering.cache, self.tiering.sizes);
        let _turn = match draft.needs_objects() || self.request.until_ms.is_some() {
            true => Some(self.tiering.upload_turn().await),
            false => None,
        };
        let mut root = draft.write(cache, sizes, refoundings).await?;
        let tree = TierTree::new(&root, cache);
        if let Some(time_ms) = self.request.until_ms
            && let Some(cut) = TierCut::find(tree, time_ms, &Background).await?
        {
            let (shortened, object) =
                cut.apply(tree, ObjectName::own_id(refoundings, rt::random_u128()), sizes).await?;
            if let Some((name, parts)) = object {
                cache.store().patient().put(name.to_string(), parts).await?;
            }
            root = shortened;
        }
        // All replicas continue the same records, whichever replica has uploaded them.
        let TierCompaction { clean_below, expiry_ms, .. } = root.compaction();
        let state = TierCompaction { clean_below: clean_below.min(root.end()), expiry_ms, ..Default::default() };
        Ok(root.with_compaction(state))
    }
}

fn unreadable(error: TierError) -> RestoreError {
    match error {
        TierError::Store(error) => error.into(),
        TierError::Damaged { .. } => RestoreError::refused(error),
    }
}

/// Returns the outcome of a command with one item.
pub(super) fn outcome(reply: Result<Reply, Unavailable>) -> Result<(), RestoreError> {
    let Reply::Topics(mut results) = reply? else { return Err(RestoreError::NoController) };
    match results.pop() {
        Some(Ok(_)) => Ok(()),
        Some(Err(TopicRefusal::Exists)) => Err(RestoreError::refused("a topic with this name was just created")),
        Some(Err(
            TopicRefusal::InvalidName(why)
            | TopicRefusal::InvalidPartitions(why)
            | TopicRefusal::InvalidReplicationFactor(why)
            | TopicRefusal::InvalidAssignment(why)
            | TopicRefusal::InvalidConfig(why)
            | TopicRefusal::InvalidRequest(why)
            | TopicRefusal::PolicyViolation(why),
        )) => Err(RestoreError::Refused(why)),
        Some(Err(_)) | None => Err(RestoreError::NoController),
    }
}
