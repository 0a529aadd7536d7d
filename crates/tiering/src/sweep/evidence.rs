//! Looks for the evidence that this cluster has retired an object that no leader needs.
//!
//! That no partition knows an object is no evidence: the state may be older than the store. These
//! facts are:
//!
//! - The saved list of the partition starts after the object, or has compacted its offsets.
//! - A saved list has named the object.
//! - The saved list has the same batches in other objects, as after an abandoned upload.
//! - The topic was deleted, or its tiering was turned off.
//! - An operator has finished a restore that left the object out.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::deleted::permits_deletion;
use ailurus_model::{Offset, TopicId, TopicIdPartition};
use ailurus_rt::ObjectStoreError;
use ailurus_tier::{ObjectName, SegmentContainment, TierRoot, TierRow, TierTree, containment, read_directory};

use super::retired::Retired;
use crate::manifests::format::{Manifest, ManifestError, ManifestName};
use crate::manifests::index::{ManifestIndex, SavedList};
use crate::ownership;
use crate::shard::Tiering;

/// Segments of a shared object whose batches are compared. One cluster has written all of them, so
/// a few show whose the object is.
const COMPARED_SEGMENTS_MAX: usize = 3;

/// What the evidence says about an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Judgement {
    /// The object is deleted after the delay of its topic.
    Retired(Retired),
    /// The topic was deleted, and its delay has passed.
    Expired,
    /// A restore of this deleted topic needs the object.
    KeptFor(TopicId),
    /// A list has yet to be saved, or to pass the object.
    Undecided,
    /// Another state of this cluster, or another cluster, has written the object.
    Unknown,
}

/// What the cluster's state says about a partition.
#[derive(Clone, Copy)]
enum PartitionFate {
    Tiered(Option<SavedList>),
    /// Tiering was turned off, or a finished restore has left the partition out.
    GivenUp,
    Deleted(Option<SavedList>),
    Expired,
    Unknown,
}

/// The facts of one sweep.
pub(super) struct Evidence<'a> {
    cluster: &'a ClusterShard,
    tiering: &'a Tiering,
    index: &'a ManifestIndex,
    /// The deleted topics whose delay has passed.
    expired: &'a BTreeSet<TopicId>,
    /// Whether the manifests of a former owner are left, so that the restore has not been tidied
    /// up.
    follows_restore: bool,
    /// Whether an object was retired only because the restore has left it out.
    has_leftovers: bool,
    /// The roots of the manifest that was read last.
    roots: Option<(ManifestName, BTreeMap<TopicIdPartition, TierRoot>)>,
}

impl<'a> Evidence<'a> {
    /// Collects the facts. No restore may be open.
    pub(super) fn new(
        cluster: &'a ClusterShard,
        tiering: &'a Tiering,
        index: &'a ManifestIndex,
        expired: &'a BTreeSet<TopicId>,
    ) -> Evidence<'a> {
        let follows_restore = index.names().any(|name| name.generation < ownership::generation(cluster));
        Evidence { cluster, tiering, index, expired, follows_restore, has_leftovers: false, roots: None }
    }

    /// Returns whether the manifests of the former owner are still the evidence for an object.
    pub(super) fn has_leftovers(&self) -> bool {
        self.has_leftovers
    }

    /// Returns whether an earlier `judgement` of an object is still true, as far as the state
    /// tells.
    pub(super) fn still_holds(&self, judgement: Judgement) -> bool {
        let Judgement::KeptFor(topic) = judgement else { return true };
        self.cluster.state().deleted_topics().contains_key(&topic) && !self.expired.contains(&topic)
    }

    /// Returns the number of replacements in the saved list that a partition's own object is
    /// compared with. A further one may explain the object.
    pub(super) fn steps(&self, name: ObjectName) -> u64 {
        let ObjectName::Own { partition, .. } = name else { return 0 };
        self.index.list(partition).map_or(0, |saved| saved.position.steps)
    }

    fn fate(&mut self, partition: TopicIdPartition) -> PartitionFate {
        let (state, saved) = (self.cluster.state(), self.index.list(partition));
        let topic = state.topic_by_id(partition.topic).filter(|_| state.partition(partition).is_some());
        let is_saved_here = saved.is_some_and(|saved| saved.manifest.generation == ownership::generation(self.cluster));
        match topic {
            // The list of a former owner says nothing about this one's.
            Some(topic) if self.cluster.topic_config(topic).remote_storage_enable => {
                let mut saved = saved.filter(|_| is_saved_here);
                // The list does not show a first pass of compaction before its end.
                let is_compacted = self.cluster.topic_config(topic).cleanup_policy.compact;
                if let Some(SavedList { position, .. }) =
                    saved.as_mut().filter(|it| is_compacted && it.position.steps > 0)
                {
                    position.rewritten_below = position.rewritten_below.max(position.own_end);
                }
                PartitionFate::Tiered(saved)
            }
            Some(topic) if is_saved_here || permits_deletion(&topic.configs) => PartitionFate::GivenUp,
            None if state.deleted_topics().contains_key(&partition.topic) => {
                let is_expired = self.expired.contains(&partition.topic);
                if is_expired { PartitionFate::Expired } else { PartitionFate::Deleted(saved) }
            }
            _ if self.follows_restore => {
                self.has_leftovers = true;
                PartitionFate::GivenUp
            }
            _ => PartitionFate::Unknown,
        }
    }

    /// Judges an object. `was_listed` says that a saved list has named it and has passed it, and
    /// `delay_of` returns the delay of a topic.
    pub(super) async fn judge(
        &mut self,
        name: ObjectName,
        was_listed: bool,
        delay_of: &mut dyn FnMut(TopicId) -> i64,
    ) -> Result<Judgement, ObjectStoreError> {
        let judged = match name {
            ObjectName::Own { partition, base, .. } => self.judge_own(name, partition, base, was_listed).await,
            ObjectName::Shared(_) => self.judge_shared(name, was_listed, delay_of).await,
        };
        // The object, or the manifest, has disappeared since the listing.
        if judged == Err(ObjectStoreError::NotFound) { Ok(Judgement::Undecided) } else { judged }
    }

    async fn judge_own(
        &mut self,
        name: ObjectName,
        partition: TopicIdPartition,
        base: Offset,
        was_listed: bool,
    ) -> Result<Judgement, ObjectStoreError> {
        let saved = match self.fate(partition) {
            PartitionFate::Tiered(Some(saved)) if base >= saved.position.start => saved,
            PartitionFate::Tiered(Some(_)) | PartitionFate::GivenUp => {
                return Ok(Judgement::Retired(Retired::UpTo(partition, base)));
            }
            PartitionFate::Tiered(None) => return Ok(Judgement::Undecided),
            PartitionFate::Deleted(Some(saved)) if was_listed && base < saved.position.start => {
                return Ok(Judgement::Retired(Retired::UpTo(partition, base)));
            }
            PartitionFate::Deleted(_) => return Ok(Judgement::KeptFor(partition.topic)),
            PartitionFate::Expired => return Ok(Judgement::Expired),
            PartitionFate::Unknown => return Ok(Judgement::Unknown),
        };
        let retired = Judgement::Retired(Retired::Object(name.id(), partition.topic));
        let restored_as = self.cluster.state().restore_point(partition).map_or(0, |point| point.refoundings);
        if base < saved.position.rewritten_below || name.refoundings() < restored_as {
            return Ok(retired);
        }
        if base >= saved.position.end {
            return Ok(Judgement::Undecided);
        }
        let Some((_, segment)) = read_directory(self.tiering.store(), name).await?.and_then(|mut all| all.pop()) else {
            let may_be_repaired = saved.position.steps > 0 && base < saved.position.own_end;
            return Ok(match may_be_repaired {
                true => retired,
                // The leader may have saved its repair after this sweep has read the manifests.
                false if self.may_list(partition, saved, name).await? => Judgement::Undecided,
                false => Judgement::Unknown,
            });
        };
        Ok(match self.compare(partition, saved, segment).await? {
            SegmentContainment::Contained => retired,
            SegmentContainment::Undecided => Judgement::Undecided,
            SegmentContainment::Different => Judgement::Unknown,
        })
    }

    async fn judge_shared(
        &mut self,
        name: ObjectName,
        was_listed: bool,
        delay_of: &mut dyn FnMut(TopicId) -> i64,
    ) -> Result<Judgement, ObjectStoreError> {
        let Some(segments) = read_directory(self.tiering.store(), name).await? else {
            let retired = Judgement::Retired(Retired::Object(name.id(), TopicId::NONE));
            return Ok(if was_listed { retired } else { Judgement::Unknown });
        };
        let (mut doubt, mut comparable) = (None, Vec::new());
        for (partition, segment) in &segments {
            let is_restored = self.follows_restore && self.cluster.state().restore_point(*partition).is_some();
            match self.fate(*partition) {
                PartitionFate::Deleted(saved) if saved.is_none_or(|saved| segment.end > saved.position.own_end) => {
                    return Ok(Judgement::KeptFor(partition.topic));
                }
                PartitionFate::Deleted(_) | PartitionFate::GivenUp | PartitionFate::Expired => {}
                PartitionFate::Tiered(Some(saved)) if segment.end <= saved.position.rewritten_below => {}
                PartitionFate::Tiered(Some(_)) if is_restored => self.has_leftovers = true,
                PartitionFate::Tiered(Some(saved)) if segment.end <= saved.position.end => {
                    comparable.push((*partition, saved, *segment));
                }
                PartitionFate::Tiered(_) => doubt = doubt.or(Some(Judgement::Undecided)),
                PartitionFate::Unknown => doubt = Some(Judgement::Unknown),
            }
        }
        if !was_listed {
            for (partition, saved, segment) in comparable.into_iter().take(COMPARED_SEGMENTS_MAX) {
                match self.compare(partition, saved, segment).await? {
                    SegmentContainment::Contained => {}
                    SegmentContainment::Undecided => doubt = doubt.or(Some(Judgement::Undecided)),
                    SegmentContainment::Different => doubt = Some(Judgement::Unknown),
                }
            }
            if let Some(doubt) = doubt {
                return Ok(doubt);
            }
        }
        // A deleted topic has had its delay, and no other topic needs these records any more.
        let topics = || segments.iter().map(|(partition, _)| partition.topic);
        Ok(match topics().any(|topic| self.expired.contains(&topic)) {
            true => Judgement::Expired,
            false => {
                let topic = topics().min_by_key(|topic| delay_of(*topic)).unwrap_or(TopicId::NONE);
                Judgement::Retired(Retired::Object(name.id(), topic))
            }
        })
    }

    async fn compare(
        &mut self,
        partition: TopicIdPartition,
        saved: SavedList,
        segment: TierRow,
    ) -> Result<SegmentContainment, ObjectStoreError> {
        match self.root(partition, saved).await? {
            Some(root) => containment(&root, segment, &self.tiering.cache).await,
            None => Ok(SegmentContainment::Undecided),
        }
    }

    /// Returns false if the `saved` list is known to lack the object `name`.
    async fn may_list(
        &mut self,
        partition: TopicIdPartition,
        saved: SavedList,
        name: ObjectName,
    ) -> Result<bool, ObjectStoreError> {
        let Some(root) = self.root(partition, saved).await? else { return Ok(true) };
        TierTree::new(&root, &self.tiering.cache).needs(name).await.or_else(|error| error.into_damage().map(|_| true))
    }

    /// Returns the root of a `saved` list, unless its manifest is damaged.
    async fn root(
        &mut self,
        partition: TopicIdPartition,
        saved: SavedList,
    ) -> Result<Option<TierRoot>, ObjectStoreError> {
        if self.roots.as_ref().is_none_or(|(name, _)| *name != saved.manifest) {
            let entries = match Manifest::read(self.tiering.store(), saved.manifest).await {
                Ok(Manifest(entries)) => entries,
                Err(ManifestError::Store(error)) => return Err(error),
                Err(_) => Vec::new(),
            };
            let roots = entries.iter().filter_map(|entry| Some((entry.partition, entry.root()?)));
            self.roots = Some((saved.manifest, roots.collect()));
        }
        Ok(self.roots.as_ref().and_then(|(_, roots)| roots.get(&partition)).cloned())
    }
}
