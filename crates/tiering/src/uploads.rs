//! The uploads of a shard. One task looks at the tiered partitions that the shard leads, and starts
//! a task for each object that is due.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::rules;
use ailurus_partition::{Partition, PartitionUpload, UploadError};
use ailurus_rt as rt;
use ailurus_tier::{ObjectName, ObjectSizes, SharedObject, TierRoot, UploadFacts, UploadKind, own_object};
use bytes::Bytes;

use super::shard::{RETRY_MAX, Tiering};
use super::{ownership, rates, status};

/// The longest time between two looks at the partitions.
const TICK_MAX: Duration = Duration::from_secs(1);

/// The parts that the upload tasks of a shard share.
struct Uploader {
    cluster: Rc<ClusterShard>,
    tiering: Rc<Tiering>,
}

/// Uploads the records of this shard's tiered partitions, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>, tiering: Rc<Tiering>) {
    let uploader = Rc::new(Uploader { cluster: cluster.clone(), tiering });
    let (mut tasks, mut round_at) = (Vec::<rt::Task<()>>::new(), rt::now());
    loop {
        let interval = rules::upload_interval(&cluster.settings());
        rt::sleep(TICK_MAX.min(interval / 2)).await;
        tasks.retain(|task| !task.is_finished());
        uploader.tiering.urgent.borrow_mut().retain(|_, until| *until > rt::now());
        let mut partitions = cluster.partitions();
        partitions.retain(|partition| partition.is_leader() && partition.config().remote_storage_enable);
        if partitions.is_empty() {
            continue;
        }
        let is_round = round_at.elapsed() >= interval;
        if is_round {
            round_at = rt::now();
        }
        // A shared object has one delay of deletion, so only partitions with the same one share it.
        let (mut slow, missed) = (BTreeMap::<i64, Vec<_>>::new(), uploader.tiering.missed_round.take());
        for partition in partitions {
            match uploader.due(&partition, is_round || missed.contains(&partition.id())) {
                Some((upload, UploadKind::Shared)) => {
                    slow.entry(partition.config().remote_delete_delay_ms).or_default().push(upload)
                }
                Some((upload, kind)) => {
                    tasks.push(rt::spawn(rt::TaskClass::Compaction, uploader.clone().upload_own(upload, kind)));
                }
                None => {}
            }
            rt::yield_if_needed().await;
        }
        for sharing in slow.into_values() {
            tasks.push(rt::spawn(rt::TaskClass::Compaction, uploader.clone().upload_shared(sharing)));
        }
    }
}

/// Returns whether an upload of `partition` is due.
pub(super) fn is_waiting(cluster: &ClusterShard, tiering: &Tiering, partition: &Partition) -> bool {
    let is_round = tiering.missed_round.borrow().contains(&partition.id());
    partition.remote().root().is_some_and(|root| decide(cluster, tiering, partition, &root, is_round).is_some())
}

fn decide(
    cluster: &ClusterShard,
    tiering: &Tiering,
    partition: &Partition,
    root: &TierRoot,
    is_round: bool,
) -> Option<UploadKind> {
    let mut rules = rules::upload_rules(&partition.config(), sizes(cluster, tiering));
    let is_urgent = tiering.urgent.borrow().contains_key(&partition.id());
    if is_urgent {
        rules.lag_ms = 0;
    }
    let pending_bytes = partition.remote().pending_upload_bytes();
    rules.decide(root, UploadFacts { pending_bytes, is_round: is_round || is_urgent, now_ms: rt::unix_ms() })
}

fn sizes(cluster: &ClusterShard, tiering: &Tiering) -> ObjectSizes {
    let [rate, _] = rates::limits(&cluster.settings());
    tiering.upload_sizes(rate)
}

impl Uploader {
    /// Begins the upload that is due for `partition`, unless it has one.
    fn due(&self, partition: &Rc<Partition>, is_round: bool) -> Option<(PartitionUpload, UploadKind)> {
        // An idle partition looks at its list only once in a round.
        let upload =
            (partition.remote().pending_upload_bytes() > 0 || is_round).then(|| PartitionUpload::begin(partition))?;
        if upload.is_none() && is_round && partition.config().cleanup_policy.compact {
            self.tiering.missed_round.borrow_mut().insert(partition.id());
        }
        let upload = upload?;
        let kind = decide(&self.cluster, &self.tiering, partition, upload.root(), is_round)?;
        Some((upload, kind))
    }

    /// Writes objects of one partition for as long as it fills them.
    async fn upload_own(self: Rc<Self>, mut upload: PartitionUpload, mut kind: UploadKind) {
        loop {
            match self.write_own(&upload, kind).await {
                Ok(()) => {}
                Err(UploadError::Outdated) => return,
                Err(UploadError::Tier(error)) if upload.partition().remote().is_outdated(&error).await => return,
                Err(error) => {
                    self.note_unreadable(&upload, &error);
                    return rt::sleep(RETRY_MAX).await;
                }
            }
            let partition = upload.partition().clone();
            drop(upload);
            let Some(next) = self.next_own(&partition).await else { return };
            (upload, kind) = next;
        }
    }

    /// Begins the next upload of a partition that has just written an object. A busy partition does
    /// not wait for the next look at all partitions, because its records would leave the memory.
    async fn next_own(&self, partition: &Rc<Partition>) -> Option<(PartitionUpload, UploadKind)> {
        let own = || self.due(partition, false).filter(|(_, kind)| *kind != UploadKind::Shared);
        if let Some(next) = own() {
            return Some(next);
        }
        let object_bytes = sizes(&self.cluster, &self.tiering).object_bytes as u64;
        rt::timeout(TICK_MAX, partition.remote().until_pending(object_bytes)).await.ok()?;
        let next = own()?;
        rt::rare!("tiering: a busy partition uploads an object as soon as it is full");
        Some(next)
    }

    async fn write_own(&self, upload: &PartitionUpload, kind: UploadKind) -> Result<(), UploadError> {
        let turn = self.tiering.upload_turn().await;
        let sizes = sizes(&self.cluster, &self.tiering);
        let segment = upload.collect(kind, sizes).await?;
        if segment.is_empty() {
            return Err(UploadError::Outdated);
        }
        let (name, parts, root) = own_object(upload.root(), segment, upload.new_object_id(), self.tiering.sizes);
        upload.announce(name);
        self.put(name, parts, sizes, || upload.partition().is_leader()).await?;
        drop(turn);
        upload.until_listed(upload.list(root)?).await
    }

    /// Writes the recent records of slow partitions into as few objects as possible.
    async fn upload_shared(self: Rc<Self>, mut waiting: Vec<PartitionUpload>) {
        while !waiting.is_empty() {
            let turn = self.tiering.upload_turn().await;
            let sizes = sizes(&self.cluster, &self.tiering);
            let (mut object, mut added) = (SharedObject::new(rt::random_u128()), Vec::new());
            while object.bytes() < sizes.object_bytes
                && let Some(upload) = waiting.pop()
            {
                match upload.collect(UploadKind::Shared, sizes).await {
                    Ok(segment) if !segment.is_empty() => {
                        upload.announce(object.name());
                        added.push((object.add(upload.root(), segment), upload));
                    }
                    Ok(_) | Err(UploadError::Outdated) => {}
                    Err(error) => self.note_unreadable(&upload, &error),
                }
            }
            let is_wanted = || added.iter().any(|(_, upload)| upload.partition().is_leader());
            if self.put(object.name(), object.finish(), sizes, is_wanted).await.is_err() {
                continue;
            }
            drop(turn);
            // All entries are appended first, so that they share a flush. The next upload of a
            // partition begins only after its entry is committed.
            for (root, upload) in added {
                let _outdated_or_appended = upload.list(root);
                rt::yield_if_needed().await;
            }
        }
    }

    /// Writes an object that was built with these sizes. Gives it up once the link needs much
    /// smaller ones, so that its records are collected again.
    async fn put(
        &self,
        name: ObjectName,
        parts: Vec<Bytes>,
        built: ObjectSizes,
        is_led: impl Fn() -> bool,
    ) -> Result<(), UploadError> {
        let bytes: usize = parts.iter().map(Bytes::len).sum();
        self.tiering.upload_quota.take(bytes as u64).await;
        let fits = || bytes.min(built.object_bytes) <= 2 * self.tiering.upload_sizes(None).object_bytes;
        let is_wanted = || is_led() && fits();
        let is_written = ownership::put(&self.cluster, &self.tiering, &name.to_string(), parts, &is_wanted).await;
        if is_written { Ok(()) } else { Err(UploadError::Outdated) }
    }

    fn note_unreadable(&self, upload: &PartitionUpload, error: &UploadError) {
        self.tiering.note_failure(
            "an upload",
            &format_args!("{}: {error}", status::name_of(&self.cluster, upload.partition().id())),
        );
    }
}
