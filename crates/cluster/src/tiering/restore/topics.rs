//! Plans and performs the restore of one topic.

use ailurus_model::{Offset, PartitionId, TopicIdPartition};
use ailurus_partition::Background;
use ailurus_rt as rt;
use ailurus_settings::TopicOverrides;
use ailurus_tier::{ObjectName, TierCompaction, TierCut, TierError, TierRoot, TierRow, TierTree};

use super::report::{CommandSender, RestoreError, RestoredTopic, RestoredTopicStatus};
use crate::controller::Unavailable;
use crate::controller::command::{Command, Reply};
use crate::controller::restore::RestoreOrder;
use crate::controller::topics::{NewTopic, PARTITIONS_PER_REQUEST_MAX, TopicRefusal};
use crate::shard::ClusterShard;
use crate::tiering::manifests::catalog::ManifestCatalog;
use crate::tiering::manifests::format::SavedTopic;
use crate::tiering::manifests::saving::retention_of;
use crate::tiering::origin;
use crate::tiering::shard::Tiering;

/// The note for a topic that is restored to a time before its last compaction.
const COMPACTED_NOTE: &str = "it was compacted after this time, so keys that have changed since may be missing";

/// The parts that the restore of each topic needs.
pub(super) struct TopicRestorer<'a> {
    pub(super) cluster: &'a ClusterShard,
    pub(super) tiering: &'a Tiering,
    pub(super) catalog: &'a ManifestCatalog,
    pub(super) until_ms: Option<i64>,
}

impl TopicRestorer<'_> {
    /// Creates the topic through `submit`, unless it exists. Without `submit`, only describes this.
    pub(super) async fn restore(
        &self,
        saved: &SavedTopic,
        submit: Option<CommandSender<'_>>,
    ) -> Result<RestoredTopic, RestoreError> {
        let mut report = RestoredTopic {
            name: saved.name.clone(),
            id: saved.id,
            partitions: saved.partitions,
            is_tiered: saved.retention.is_some(),
            status: RestoredTopicStatus::New,
            ends: Vec::new(),
            records: 0,
            bytes: 0,
            unsaved_partitions: 0,
            notes: Vec::new(),
        };
        let present = self.cluster.state().topic(&saved.name).map(|topic| topic.id);
        report.status = match present {
            Some(id) if id != saved.id && report.is_tiered => {
                RestoredTopicStatus::Failed("another topic has this name; delete it first".to_owned())
            }
            Some(_) => {
                report.ends = partitions(saved).map_while(|id| Some(self.cluster.state().origin(id)?.end)).collect();
                let is_unsaved = |id: &TopicIdPartition| report.is_tiered && matches!(self.catalog.root(*id), Ok(None));
                report.unsaved_partitions = partitions(saved).filter(is_unsaved).count() as u32;
                RestoredTopicStatus::Present
            }
            None => match self.create(saved, submit, &mut report).await {
                Ok(()) => RestoredTopicStatus::New,
                Err(RestoreError::Refused(why)) => {
                    report.ends.clear();
                    RestoredTopicStatus::Failed(why)
                }
                Err(error) => return Err(error),
            },
        };
        Ok(report)
    }

    async fn create(
        &self,
        saved: &SavedTopic,
        submit: Option<CommandSender<'_>>,
        report: &mut RestoredTopic,
    ) -> Result<(), RestoreError> {
        let topic = self.definition(saved, &mut report.notes);
        let first =
            NewTopic { partitions: topic.partitions.min(Some(PARTITIONS_PER_REQUEST_MAX as i32)), ..topic.clone() };
        outcome(Ok(Reply::Topics(self.cluster.check_create(&[first]))))?;
        let mut roots = Vec::new();
        for partition in partitions(saved).filter(|_| saved.retention.is_some()) {
            roots.push(self.root(partition, submit.is_some(), report).await?);
            rt::yield_if_needed().await;
        }
        let Some(submit) = submit else { return Ok(()) };
        if roots.is_empty() {
            return outcome(submit(Command::CreateTopics(vec![topic])).await);
        }
        let object = rt::random_u128();
        let (parts, origins) = origin::encode(object, &roots);
        self.tiering.store().put(origin::name_of(object), parts).await?;
        outcome(submit(Command::Restore(RestoreOrder::Topic(topic, saved.id, origins, self.until_ms))).await)
    }

    /// Returns the topic to create. It keeps its retention, whatever the defaults of this cluster.
    fn definition(&self, saved: &SavedTopic, notes: &mut Vec<String>) -> NewTopic {
        let mut configs = saved.configs.clone();
        let here = retention_of(&TopicOverrides::default(), &self.cluster.layers());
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

    /// Returns the root with which a partition begins, and the number of its refoundings so far.
    /// Without `writes`, only adds the partition to `report`.
    async fn root(
        &self,
        partition: TopicIdPartition,
        writes: bool,
        report: &mut RestoredTopic,
    ) -> Result<(TierRoot, u16), RestoreError> {
        let Some((mut root, version)) = self.catalog.root(partition)? else {
            report.unsaved_partitions += 1;
            report.ends.push(0);
            return Ok((TierRoot::empty(partition, Offset::ZERO, rt::unix_ms()), 0));
        };
        let (refoundings, tree) =
            (ailurus_replica::refoundings_before(version.term), TierTree::new(&root, &self.tiering.cache));
        let cut = match self.until_ms {
            Some(time_ms) => TierCut::find(tree, time_ms, &Background).await.map_err(unreadable)?,
            None => None,
        };
        let (end, state) = (cut.as_ref().map_or(root.end(), |cut| cut.end), root.compaction());
        let bytes = root.rows().iter().map(|row: &TierRow| row.bytes).sum::<u64>();
        report.bytes =
            report.bytes.saturating_add(bytes.saturating_sub(cut.as_ref().map_or(0, |cut| cut.dropped_bytes)));
        report.records = report.records.saturating_add(end.since(root.start()));
        report.ends.push(end.0);
        if end < state.clean_below && !report.notes.iter().any(|note| note == COMPACTED_NOTE) {
            report.notes.push(COMPACTED_NOTE.to_owned());
        }
        if let Some(cut) = cut.filter(|_| writes) {
            let _turn = self.tiering.upload_turns.acquire(1).await;
            let id = ObjectName::own_id(refoundings + 1, rt::random_u128());
            let (shortened, object) = cut.apply(tree, id, self.tiering.sizes).await.map_err(unreadable)?;
            if let Some((name, parts)) = object {
                self.tiering.store().put(name.to_string(), parts).await?;
            }
            root = shortened;
        }
        // All replicas continue the same records, whichever replica has uploaded them.
        let state = TierCompaction {
            clean_below: state.clean_below.min(end),
            expiry_ms: state.expiry_ms,
            ..Default::default()
        };
        Ok((root.with_compaction(state), refoundings))
    }
}

fn partitions(saved: &SavedTopic) -> impl Iterator<Item = TopicIdPartition> {
    (0..saved.partitions as i32).map(|number| TopicIdPartition { topic: saved.id, partition: PartitionId(number) })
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
