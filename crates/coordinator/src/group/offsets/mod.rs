//! The committed offsets of a group: stores, returns, deletes and expires them. The members of the
//! group decide who may commit, and which offsets are in use.
//!
//! Reading order: this file; `pending`: offsets in open transactions; `lag`: consumer lag.

pub(crate) mod lag;
pub(crate) mod pending;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_model::TopicId;

use crate::codec::string_fits;
use crate::error::CoordinatorError;
use crate::group::effects::Cx;
use crate::group::format::{CommittedOffset, GroupRecord};
use crate::group::offsets::lag::{Readable, TopicLag};
use crate::group::request::{CommitPartition, CommitRequest, FetchRequest, FetchedPartition, FetchedTopics};
use crate::group::request::{MirroredCommit, OffsetDeleteRequest, PartitionErrors};

/// The leader epoch that marks an offset as copied by a mirror. Clients get -1 in its place,
/// because the epochs of another cluster mean nothing here.
const MIRRORED_EPOCH: i32 = -2;

/// The committed offsets of a group.
pub(crate) struct CommittedOffsets {
    group_id: Rc<str>,
    topics: BTreeMap<String, BTreeMap<i32, OffsetEntry>>,
    /// Memory used by the offsets, in bytes.
    bytes: u64,
}

/// A committed offset in memory.
struct OffsetEntry {
    stored: CommittedOffset,
    /// Sequence number of the offset within its state machine, in the order of commits.
    place: u64,
}

/// The offsets that the members of a group use. These neither expire nor can be deleted.
pub(crate) enum InUse {
    /// The group has no members.
    Nothing {
        /// Time at which the last member left, in milliseconds since 1970, if there was one.
        since: Option<i64>,
    },
    /// The offsets of the topics to which the members have subscribed.
    Topics(BTreeSet<String>),
    /// All offsets, because the subscriptions are not known.
    Everything,
}

impl InUse {
    fn contains(&self, topic: &str) -> bool {
        match self {
            InUse::Nothing { .. } => false,
            InUse::Topics(topics) => topics.contains(topic),
            InUse::Everything => true,
        }
    }
}

/// Returns the memory used for a topic in addition to its offsets, in bytes. The map of a topic has
/// space for eleven offsets from the start.
fn topic_bytes(topic: &str) -> u64 {
    1024 + topic.len() as u64
}

/// Returns the memory used for a committed offset, in bytes: an entry of a map that may be half
/// empty, and the client's text.
fn offset_bytes(metadata: &str) -> u64 {
    160 + metadata.len() as u64
}

impl CommittedOffsets {
    pub(crate) fn new(group_id: Rc<str>) -> Self {
        CommittedOffsets { group_id, topics: BTreeMap::new(), bytes: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// Returns the number of offsets.
    pub(crate) fn count(&self) -> usize {
        self.topics.values().map(BTreeMap::len).sum()
    }

    /// Returns the memory that the offsets use, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Applies a committed offset, or the removal of one (`None`). `place` is its sequence number,
    /// which increases with each call.
    pub(crate) fn replay(&mut self, topic: &str, partition: i32, stored: Option<&CommittedOffset>, place: u64) {
        match stored {
            Some(offset) => {
                // Looks up the topic twice in order to copy its name only for a new topic.
                let partitions = match self.topics.get_mut(topic) {
                    Some(partitions) => partitions,
                    None => {
                        self.bytes += topic_bytes(topic);
                        self.topics.entry(topic.to_owned()).or_default()
                    }
                };
                self.bytes += offset_bytes(&offset.metadata);
                if let Some(before) = partitions.insert(partition, OffsetEntry { stored: offset.clone(), place }) {
                    self.bytes -= offset_bytes(&before.stored.metadata);
                }
            }
            None => {
                let Some(partitions) = self.topics.get_mut(topic) else { return };
                if let Some(before) = partitions.remove(&partition) {
                    self.bytes -= offset_bytes(&before.stored.metadata);
                }
                if partitions.is_empty() {
                    self.topics.remove(topic);
                    self.bytes -= topic_bytes(topic);
                }
            }
        }
    }

    /// Returns the sequence number of a partition's offset.
    pub(crate) fn place(&self, topic: &str, partition: i32) -> Option<u64> {
        Some(self.topics.get(topic)?.get(&partition)?.place)
    }

    /// Returns the memory that the offsets in this request add to the group, in bytes.
    pub(crate) fn commit_bytes_added(&self, request: &CommitRequest) -> u64 {
        let topic = |(topic, partitions): &(String, Vec<CommitPartition>)| {
            let known = self.topics.get(topic);
            let added = |commit: &CommitPartition| {
                let before = known.and_then(|known| known.get(&commit.partition));
                let before = before.map_or(0, |kept| offset_bytes(&kept.stored.metadata));
                offset_bytes(&commit.metadata).saturating_sub(before)
            };
            let of_topic = if known.is_none() { topic_bytes(topic) } else { 0 };
            of_topic + partitions.iter().map(added).sum::<u64>()
        };
        request.topics.iter().map(topic).sum()
    }

    /// Creates the records of those offsets that can be stored.
    pub(crate) fn commit(&self, cx: &mut Cx<'_>, request: CommitRequest) -> PartitionErrors {
        let expire_timestamp = request.retention_ms.map(|keep| cx.now.unix_ms.saturating_add(keep));
        let mut answer = PartitionErrors::with_capacity(request.topics.len());
        for (topic, partitions) in request.topics {
            let mut results = Vec::with_capacity(partitions.len());
            if !string_fits(&topic) {
                let refuse = |partition: CommitPartition| (partition.partition, Some(CoordinatorError::InvalidRequest));
                answer.push((topic, partitions.into_iter().map(refuse).collect()));
                continue;
            }
            let topic_id = request.topic_ids.get(&topic).copied();
            if topic_id == Some(None) {
                let refuse =
                    |partition: CommitPartition| (partition.partition, Some(CoordinatorError::UnknownTopicOrPartition));
                answer.push((topic, partitions.into_iter().map(refuse).collect()));
                continue;
            }
            let topic_id = topic_id.flatten().unwrap_or(TopicId::NONE);
            for CommitPartition { partition, offset, leader_epoch, metadata } in partitions {
                if metadata.encode_utf16().count() > cx.config.offset_metadata_max || !string_fits(&metadata) {
                    results.push((partition, Some(CoordinatorError::OffsetMetadataTooLarge)));
                    continue;
                }
                let commit_timestamp = cx.now.unix_ms;
                // A record with its own expiry time has no field for the leader epoch. Neither do
                // the request versions with a retention time.
                let leader_epoch = if expire_timestamp.is_some() { -1 } else { leader_epoch };
                let value =
                    CommittedOffset { offset, leader_epoch, metadata, commit_timestamp, expire_timestamp, topic_id };
                let value = match &request.mirrored {
                    None => Some(value),
                    Some(commit) => Some(CommittedOffset { leader_epoch: MIRRORED_EPOCH, ..value }).filter(|copy| {
                        let retention_ms = cx.config.offsets_retention_ms;
                        let own = self.offset(&topic, partition);
                        own.is_none_or(|own| replaces(copy, own, (commit, &topic, partition), retention_ms))
                    }),
                };
                if value.is_some() {
                    cx.effects.records.push(self.offset_record(&topic, partition, value));
                }
                results.push((partition, None));
            }
            answer.push((topic, results));
        }
        answer
    }

    fn offset_record(&self, topic: &str, partition: i32, value: Option<CommittedOffset>) -> GroupRecord {
        GroupRecord::Offset { group: self.group_id.to_string(), topic: topic.to_owned(), partition, value }
    }

    /// Returns the committed offsets, and -1 for partitions without one. Offsets count only if
    /// `there` returns true for the name and id of their topic.
    pub(crate) fn fetch(&self, request: &FetchRequest, there: impl Fn(&str, TopicId) -> bool) -> FetchedTopics {
        match &request.topics {
            Some(topics) => {
                let fetch = |topic: &str, partition: i32| match self.offset(topic, partition) {
                    Some(stored) if there(topic, stored.topic_id) => fetched(partition, stored),
                    _ => FetchedPartition::missing(partition),
                };
                let fetch = |(topic, partitions): &(String, Vec<i32>)| {
                    (topic.clone(), partitions.iter().map(|partition| fetch(topic, *partition)).collect())
                };
                topics.iter().map(fetch).collect()
            }
            None => {
                let all = |(topic, partitions): (&String, &BTreeMap<i32, OffsetEntry>)| {
                    let current = partitions.iter().filter(|(_, kept)| there(topic, kept.stored.topic_id));
                    let fetched: Vec<_> = current.map(|(partition, kept)| fetched(*partition, &kept.stored)).collect();
                    (!fetched.is_empty()).then(|| (topic.clone(), fetched))
                };
                self.topics.iter().filter_map(all).collect()
            }
        }
    }

    /// Compares the committed offsets with the offsets that consumers can read.
    pub(crate) fn lag(&self, readable: &Readable) -> Vec<TopicLag> {
        let topics = self.topics.iter().filter_map(|(topic, partitions)| {
            let offsets = partitions.iter().map(|(partition, kept)| (*partition, kept.stored.offset));
            TopicLag::of(topic, offsets, readable.get(topic)?)
        });
        topics.collect()
    }

    fn offset(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.topics.get(topic)?.get(&partition).map(|kept| &kept.stored)
    }

    /// Handles OffsetDelete. Offsets of topics that members consume are kept.
    pub(crate) fn delete(&self, cx: &mut Cx<'_>, request: OffsetDeleteRequest, in_use: &InUse) -> PartitionErrors {
        let mut answer = PartitionErrors::with_capacity(request.topics.len());
        for (topic, partitions) in request.topics {
            let error = in_use.contains(&topic).then_some(CoordinatorError::GroupSubscribedToTopic);
            for partition in
                partitions.iter().filter(|partition| error.is_none() && self.offset(&topic, **partition).is_some())
            {
                cx.effects.records.push(self.offset_record(&topic, *partition, None));
            }
            answer.push((topic, partitions.into_iter().map(|partition| (partition, error)).collect()));
        }
        answer
    }

    /// Writes tombstones for all offsets.
    pub(crate) fn delete_all(&self, cx: &mut Cx<'_>) {
        self.remove_offsets(cx, |_, _| true);
    }

    /// Returns whether there is an offset of a topic for which `topics` returns true.
    pub(crate) fn has_offsets_of(&self, topics: impl Fn(&str, TopicId) -> bool) -> bool {
        self.topics.iter().any(|(topic, kept)| kept.values().any(|kept| topics(topic, kept.stored.topic_id)))
    }

    /// Writes tombstones for the offsets of topics that were `deleted`. Offsets without a topic id
    /// are removed only if their sequence number is below `before(name)`: later ones belong to a
    /// new topic with the same name.
    pub(crate) fn forget_topics(
        &self,
        cx: &mut Cx<'_>,
        deleted: impl Fn(&str, TopicId) -> bool,
        before: impl Fn(&str) -> u64,
    ) {
        self.remove_offsets(cx, |topic, kept| {
            let id = kept.stored.topic_id;
            (id != TopicId::NONE || kept.place < before(topic)) && deleted(topic, id)
        });
    }

    /// Writes tombstones for offsets that have not been used for `offsets.retention.minutes`.
    /// Returns the number of remaining offsets.
    ///
    /// The retention time starts at the commit, or when the last member left if that was later. An
    /// unused offset with its own expiry time expires at that time instead.
    pub(crate) fn expire(&self, cx: &mut Cx<'_>, in_use: &InUse) -> usize {
        let (now, retention) = (cx.now.unix_ms, cx.config.offsets_retention_ms);
        let empty_since = match in_use {
            InUse::Nothing { since: Some(since) } => *since,
            _ => i64::MIN,
        };
        let is_old = |stored: &CommittedOffset| match stored.expire_timestamp {
            Some(expires) => now >= expires,
            None => now.saturating_sub(stored.commit_timestamp.max(empty_since)) >= retention,
        };
        self.remove_offsets(cx, |topic, kept| !in_use.contains(topic) && is_old(&kept.stored))
    }

    /// Writes tombstones for the offsets for which `gone` returns true. Returns the number of
    /// remaining offsets.
    fn remove_offsets(&self, cx: &mut Cx<'_>, gone: impl Fn(&str, &OffsetEntry) -> bool) -> usize {
        let mut kept = 0;
        for (topic, partitions) in &self.topics {
            for (partition, kept_here) in partitions {
                if gone(topic, kept_here) {
                    cx.effects.records.push(self.offset_record(topic, *partition, None));
                } else {
                    kept += 1;
                }
            }
        }
        kept
    }
}

/// Returns whether the `copy` of an offset takes the place of the `stored` one.
fn replaces(
    copy: &CommittedOffset,
    stored: &CommittedOffset,
    (commit, topic, partition): (&MirroredCommit, &str, i32),
    retention_ms: i64,
) -> bool {
    if stored.topic_id != copy.topic_id {
        return true;
    }
    match stored.leader_epoch {
        MIRRORED_EPOCH => {
            let may_expire = copy.commit_timestamp.saturating_sub(stored.commit_timestamp) > retention_ms / 16;
            may_expire || (copy.offset, &copy.metadata) != (stored.offset, &stored.metadata)
        }
        _ => {
            let received_after_ms = commit.received_after_ms.get(&(topic.to_owned(), partition));
            let is_later = received_after_ms.is_some_and(|time| stored.commit_timestamp < *time);
            stored.commit_timestamp < commit.since_ms || (is_later && stored.offset < copy.offset)
        }
    }
}

fn fetched(partition: i32, stored: &CommittedOffset) -> FetchedPartition {
    FetchedPartition {
        partition,
        offset: stored.offset,
        leader_epoch: if stored.leader_epoch == MIRRORED_EPOCH { -1 } else { stored.leader_epoch },
        metadata: stored.metadata.clone(),
        is_unstable: false,
        is_mirrored: stored.leader_epoch == MIRRORED_EPOCH,
    }
}
