//! Committed offsets: checks commits, and returns, deletes and expires offsets.

use ailurus_model::TopicId;

use crate::error::GroupError;
use crate::format::{CommittedOffset, Record, string_fits};
use crate::group::{Cx, Group, Kept, Phase};
use crate::lag::{GroupLag, Readable, TopicLag};
use crate::request::{CommitPartition, CommitRequest, FetchRequest, FetchedPartition, FetchedTopics};
use crate::request::{OffsetDeleteRequest, PartitionErrors};
use crate::subscription;

/// Returns the memory used for a topic in addition to its offsets, in bytes. The map of a topic has
/// space for eleven offsets from the start.
pub(crate) fn topic_bytes(topic: &str) -> u64 {
    1024 + topic.len() as u64
}

/// Returns the memory used for a committed offset, in bytes: an entry of a map that may be half
/// empty, and the client's text.
pub(crate) fn offset_bytes(metadata: &str) -> u64 {
    160 + metadata.len() as u64
}

impl Group {
    /// Returns the memory that the offsets in this request add to the group, in bytes.
    pub(crate) fn commit_bytes_added(&self, request: &CommitRequest) -> u64 {
        let topic = |(topic, partitions): &(String, Vec<CommitPartition>)| {
            let known = self.offsets.get(topic);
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

    /// Checks whether this commit is allowed.
    ///
    /// Members commit with their id and generation. Clients without group membership (tools,
    /// consumers that assign partitions to themselves) commit without them, as long as the group
    /// has no members. Commits are allowed in Preparing, because members commit before they release
    /// their partitions. In Completing, the partitions may already belong to other members.
    pub(crate) fn check_commit(&self, request: &CommitRequest) -> Result<(), GroupError> {
        if request.generation < 0 && self.phase == Phase::Empty {
            return Ok(());
        }
        let names_member = request.generation >= 0 || !request.member_id.is_empty() || request.instance_id.is_some();
        if !names_member {
            return Err(GroupError::UnknownMemberId);
        }
        self.check_member(&request.member_id, request.instance_id.as_deref())?;
        self.check_generation(request.generation)?;
        if let Phase::Completing { .. } = self.phase {
            return Err(GroupError::RebalanceInProgress);
        }
        Ok(())
    }

    /// Creates the records of those offsets that can be stored. The request must have passed
    /// [`Group::check_commit`].
    pub(crate) fn commit(&mut self, cx: &mut Cx<'_>, request: CommitRequest) -> PartitionErrors {
        self.heard_of(cx, &request.member_id);
        let expire_timestamp = request.retention_ms.map(|keep| cx.now.unix_ms.saturating_add(keep));
        let mut answer = PartitionErrors::with_capacity(request.topics.len());
        for (topic, partitions) in request.topics {
            let mut results = Vec::with_capacity(partitions.len());
            if !string_fits(&topic) {
                let refuse = |partition: CommitPartition| (partition.partition, Some(GroupError::InvalidRequest));
                answer.push((topic, partitions.into_iter().map(refuse).collect()));
                continue;
            }
            let topic_id = request.topic_ids.get(&topic).copied();
            if topic_id == Some(None) {
                let refuse =
                    |partition: CommitPartition| (partition.partition, Some(GroupError::UnknownTopicOrPartition));
                answer.push((topic, partitions.into_iter().map(refuse).collect()));
                continue;
            }
            let topic_id = topic_id.flatten().unwrap_or(TopicId::NONE);
            for CommitPartition { partition, offset, leader_epoch, metadata } in partitions {
                if metadata.encode_utf16().count() > cx.config.offset_metadata_max || !string_fits(&metadata) {
                    results.push((partition, Some(GroupError::OffsetMetadataTooLarge)));
                    continue;
                }
                let commit_timestamp = cx.now.unix_ms;
                // A record with its own expiry time has no field for the leader epoch. Neither do
                // the request versions with a retention time.
                let leader_epoch = if expire_timestamp.is_some() { -1 } else { leader_epoch };
                let value =
                    CommittedOffset { offset, leader_epoch, metadata, commit_timestamp, expire_timestamp, topic_id };
                cx.effects.records.push(self.offset_record(&topic, partition, Some(value)));
                results.push((partition, None));
            }
            answer.push((topic, results));
        }
        answer
    }

    fn offset_record(&self, topic: &str, partition: i32, value: Option<CommittedOffset>) -> Record {
        Record::Offset { group: self.id.to_string(), topic: topic.to_owned(), partition, value }
    }

    /// Returns the committed offsets, and -1 for partitions without one. Offsets count only if
    /// `there` returns true for the name and id of their topic.
    pub(crate) fn fetch(&self, request: &FetchRequest, there: impl Fn(&str, TopicId) -> bool) -> FetchedTopics {
        match &request.topics {
            Some(topics) => {
                let fetch = |topic: &str, partition: i32| match self.offset(topic, partition) {
                    Some(stored) if there(topic, stored.topic_id) => fetched(partition, stored),
                    _ => missing(partition),
                };
                let fetch = |(topic, partitions): &(String, Vec<i32>)| {
                    (topic.clone(), partitions.iter().map(|partition| fetch(topic, *partition)).collect())
                };
                topics.iter().map(fetch).collect()
            }
            None => {
                let all = |(topic, partitions): (&String, &std::collections::BTreeMap<i32, Kept>)| {
                    let current = partitions.iter().filter(|(_, kept)| there(topic, kept.stored.topic_id));
                    let fetched: Vec<_> = current.map(|(partition, kept)| fetched(*partition, &kept.stored)).collect();
                    (!fetched.is_empty()).then(|| (topic.clone(), fetched))
                };
                self.offsets.iter().filter_map(all).collect()
            }
        }
    }

    /// Compares the committed offsets with the offsets that consumers can read.
    pub(crate) fn lag(&self, readable: &Readable) -> GroupLag {
        let topics = self.offsets.iter().filter_map(|(topic, partitions)| {
            let offsets = partitions.iter().map(|(partition, kept)| (*partition, kept.stored.offset));
            TopicLag::of(topic, offsets, readable.get(topic)?)
        });
        GroupLag { group: self.id.to_string(), members: self.members.len(), topics: topics.collect() }
    }

    fn offset(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.offsets.get(topic)?.get(&partition).map(|kept| &kept.stored)
    }

    /// Handles OffsetDelete. Offsets of topics that members consume are kept.
    pub(crate) fn delete_offsets(
        &self,
        cx: &mut Cx<'_>,
        request: OffsetDeleteRequest,
    ) -> Result<PartitionErrors, GroupError> {
        let consumers = self.protocol_type() == subscription::CONSUMER;
        if self.phase != Phase::Empty && !consumers {
            return Err(GroupError::NonEmptyGroup);
        }
        let subscribed = self.subscribed_topics();
        // If the subscriptions cannot be parsed, the members may consume any topic.
        let is_read =
            |topic: &str| self.phase != Phase::Empty && subscribed.as_ref().is_none_or(|topics| topics.contains(topic));
        let mut answer = PartitionErrors::with_capacity(request.topics.len());
        for (topic, partitions) in request.topics {
            let error = is_read(&topic).then_some(GroupError::GroupSubscribedToTopic);
            for partition in
                partitions.iter().filter(|partition| error.is_none() && self.offset(&topic, **partition).is_some())
            {
                cx.effects.records.push(self.offset_record(&topic, *partition, None));
            }
            answer.push((topic, partitions.into_iter().map(|partition| (partition, error)).collect()));
        }
        Ok(answer)
    }

    /// Handles DeleteGroups, by writing tombstones for all records of the group.
    pub(crate) fn delete(&self, cx: &mut Cx<'_>) -> Result<(), GroupError> {
        if self.phase != Phase::Empty {
            return Err(GroupError::NonEmptyGroup);
        }
        self.remove_offsets(cx, |_, _| true);
        if self.stored {
            cx.effects.records.push(Record::Group { group: self.id.to_string(), value: None });
        }
        Ok(())
    }

    /// Returns whether there is an offset of a topic for which `topics` returns true.
    pub(crate) fn has_offsets_of(&self, topics: impl Fn(&str, TopicId) -> bool) -> bool {
        self.offsets.iter().any(|(topic, kept)| kept.values().any(|kept| topics(topic, kept.stored.topic_id)))
    }

    /// Writes tombstones for the offsets of topics that were `deleted`. Offsets without a topic id
    /// are removed only if their sequence number is below `before`: later ones belong to a new
    /// topic with the same name.
    pub(crate) fn forget_topics(&self, cx: &mut Cx<'_>, deleted: impl Fn(&str, TopicId) -> bool, before: u64) {
        self.remove_offsets(cx, |topic, kept| {
            let id = kept.stored.topic_id;
            (id != TopicId::NONE || kept.place < before) && deleted(topic, id)
        });
    }

    /// Writes tombstones for offsets that have not been used for `offsets.retention.minutes`, and
    /// for the group itself once it is empty and has no offsets left.
    ///
    /// The retention time of an offset starts:
    ///
    /// - in a group without members: when the last member left, or at the commit if that was later;
    /// - for clients without group membership: at the commit;
    /// - for consumers in a stable group: at the commit, but only for topics to which they are no
    ///   longer subscribed.
    ///
    /// All other offsets are in use and do not expire. An unused offset with its own expiry time
    /// expires at that time instead.
    pub(crate) fn expire(&self, cx: &mut Cx<'_>) {
        let subscribed = matches!(self.phase, Phase::Stable { .. }).then(|| self.subscribed_topics()).flatten();
        let (now, retention) = (cx.now.unix_ms, cx.config.offsets_retention_ms);
        let is_old = |topic: &str, stored: &CommittedOffset| {
            let since = match (self.phase, &self.protocol_type) {
                (_, None) => stored.commit_timestamp,
                (Phase::Empty, Some(_)) => {
                    self.state_since.unwrap_or(stored.commit_timestamp).max(stored.commit_timestamp)
                }
                (Phase::Stable { .. }, Some(_)) => match &subscribed {
                    Some(topics) if !topics.contains(topic) => stored.commit_timestamp,
                    _ => return false,
                },
                (Phase::Preparing { .. } | Phase::Completing { .. }, Some(_)) => return false,
            };
            match stored.expire_timestamp {
                Some(expires) => now >= expires,
                None => now.saturating_sub(since) >= retention,
            }
        };
        let kept = self.remove_offsets(cx, |topic, kept| is_old(topic, &kept.stored));
        if kept == 0 && self.phase == Phase::Empty && self.stored && self.pending.is_empty() {
            cx.effects.records.push(Record::Group { group: self.id.to_string(), value: None });
        }
    }

    /// Writes tombstones for the offsets for which `gone` returns true. Returns the number of
    /// remaining offsets.
    fn remove_offsets(&self, cx: &mut Cx<'_>, gone: impl Fn(&str, &Kept) -> bool) -> usize {
        let mut kept = 0;
        for (topic, partitions) in &self.offsets {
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

fn fetched(partition: i32, stored: &CommittedOffset) -> FetchedPartition {
    FetchedPartition {
        partition,
        offset: stored.offset,
        leader_epoch: stored.leader_epoch,
        metadata: stored.metadata.clone(),
    }
}

fn missing(partition: i32) -> FetchedPartition {
    FetchedPartition { partition, offset: -1, leader_epoch: -1, metadata: String::new() }
}
