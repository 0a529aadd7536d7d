//! The checks of a promoted partition, after new producers have written to it.

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_client::admin::mirrors::PartitionComparison;
use ailurus_client::{ClientError, Fetcher, FetcherConfig, Isolation, TopicPartition, When};

use super::logs::{ServedBatch, ServedLog};
use super::plan::{COMPACTED, FRAGILE, MirrorEnding, TRANSACTIONAL};
use super::settling::verify;
use super::sites::MirrorSite;

/// A promoted partition and its former source.
pub(super) struct PromotedPair<'a> {
    sites: [&'a MirrorSite; 2],
    partition: &'a TopicPartition,
    pub(super) source: ServedLog,
    promoted: ServedLog,
}

impl<'a> PromotedPair<'a> {
    /// Reads both sides, once no transaction is open. The faults and the clients must have ended.
    pub(super) async fn read(sites: [&'a MirrorSite; 2], partition: &'a TopicPartition) -> Result<Self, String> {
        let read = async |site: &MirrorSite| {
            let attempt = async || {
                let partitions = std::slice::from_ref(partition);
                let stable = site.client.list_offsets(partitions, When::Latest, Isolation::ReadCommitted).await;
                let stable = stable.map_err(|error| error.to_string())?[partition].offset;
                let log = ServedLog::read(&site.client, partition).await?;
                if stable == log.end { Ok(log) } else { Err(format!("it is stable up to {stable} of {}", log.end)) }
            };
            site.board.persist(&format!("{partition:?} of cluster {} is stable", site.place), attempt).await
        };
        Ok(PromotedPair { sites, partition, source: read(sites[0]).await?, promoted: read(sites[1]).await? })
    }

    /// Checks all properties. Returns whether the copy got the whole log of the source.
    pub(super) async fn check(&self) -> Result<bool, String> {
        let sealed = self.promoted.before(self.first_new_offset());
        // Markers and a gap follow the copied batches, so the log alone does not show their end.
        let PartitionComparison { end, differences, .. } = verify(self.sites[1], self.partition).await?;
        let copied = sealed.before(end.min(sealed.end));
        let added = sealed.batches.range(copied.end..).find(|(_, batch)| !batch.is_abort());
        self.require("a promotion only aborts", added.map(|(offset, _)| format!("at offset {offset}")))?;
        let known = self.sites[1].source_ends.borrow().get(self.partition).copied().filter(|end| *end > sealed.end);
        let reused = known.map(|known| format!("continues at {}, and its source had reached {known}", sealed.end));
        self.require("no offset of the source is given out again", reused)?;
        self.check_records(&copied, &sealed)?;
        self.check_group(copied.end).await?;
        if self.partition.0 == TRANSACTIONAL {
            self.check_isolation().await?;
        }
        let is_whole = copied.end == self.source.end;
        let found =
            || format!("has {} of {} offsets, and the differences {differences:?}", copied.end, self.source.end);
        self.require("verify agrees", (differences.is_empty() != is_whole).then(found)).map(|()| is_whole)
    }

    /// Returns the offset of the first record that a client has written after the promotion.
    fn first_new_offset(&self) -> i64 {
        let is_new = |key: &[u8]| key[0] == self.sites[1].place;
        let stored = self.promoted.records().into_iter().find(|(_, (key, _))| key.as_deref().is_some_and(is_new));
        let acknowledged =
            self.sites[1].acknowledged.borrow().get(self.partition).and_then(|it| it.keys().next().copied());
        acknowledged.into_iter().chain(stored.map(|(offset, _)| offset)).min().unwrap_or(self.promoted.end)
    }

    fn check_records(&self, copied: &ServedLog, sealed: &ServedLog) -> Result<(), String> {
        let (source, is_compacted) = (&self.source, self.partition.0 == COMPACTED);
        let at = |offset: i64| format!("at offset {offset}");
        self.require("the copy is a prefix", copied.first_difference(source, is_compacted).map(at))?;
        self.require("only the source deletes records", (copied.start > source.start).then(|| at(source.start)))?;
        self.require("a promotion ends all transactions", sealed.committed_and_open().1.pop_first().map(at))?;
        if self.is_planned() {
            // A coordinator that has recovered may repeat a marker at any time.
            let is_missed = |batch: &&ServedBatch| !batch.header.is_control();
            let missed = source.batches.range(copied.end..).map(|(_, batch)| batch).find(is_missed);
            let missed = missed.map(|batch| batch.header.base_offset).or(copied.committed_and_open().1.pop_first());
            let trimmed = (source.start > copied.end).then_some(copied.end);
            self.require("a planned promotion misses nothing", missed.or(trimmed).map(at))?;
        }
        let (stored, acknowledged) = (self.promoted.records(), self.sites[1].acknowledged.borrow());
        let lost = acknowledged.get(self.partition).into_iter().flatten().find(|(offset, record)| {
            let is_replaced = || is_compacted && stored.range(**offset..).any(|(_, later)| later.0 == record.0);
            stored.get(*offset).map_or_else(|| !is_replaced(), |found| found != *record)
        });
        self.require("no acknowledged record of a new producer is lost", lost.map(|(offset, _)| at(*offset)))
    }

    async fn check_group(&self, copied_end: i64) -> Result<(), String> {
        let offset_in = async |site: &MirrorSite| {
            let offsets = site.board.persist("the offsets are read", async || site.group_offsets().await).await;
            offsets.map(|offsets| offsets.get(self.partition).copied())
        };
        let (source, copy) = (offset_in(self.sites[0]).await?, offset_in(self.sites[1]).await?);
        let found = || format!("was copied up to {copied_end}, and the group is at {copy:?} for {source:?}");
        self.require("copied offsets never exceed the end", (copy > Some(copied_end)).then(found))?;
        let is_missed = self.is_planned() && self.partition.0 != FRAGILE && copy != source;
        self.require("a planned promotion keeps the offset of each group", is_missed.then(found))
    }

    /// Checks that a consumer of committed records gets those that the markers commit.
    async fn check_isolation(&self) -> Result<(), String> {
        let attempt = async || {
            let config =
                FetcherConfig { isolation: Isolation::ReadCommitted, max_wait: Duration::ZERO, ..Default::default() };
            let (mut fetcher, mut offsets) = (Fetcher::new(self.sites[1].client.clone(), config), BTreeSet::new());
            fetcher.seek(&self.partition.0, self.partition.1, self.promoted.start);
            while fetcher.positions()[self.partition] < self.promoted.end {
                offsets.extend(fetcher.poll().await?.iter().flat_map(|it| &it.records).map(|record| record.offset.0));
            }
            Ok::<_, ClientError>(offsets)
        };
        let received = self.sites[1].board.persist("the committed records are read", attempt).await?;
        let wrong = received.symmetric_difference(&self.promoted.committed_and_open().0).next().copied();
        self.require("consumers get the committed records", wrong.map(|offset| format!("at offset {offset}")))
    }

    fn is_planned(&self) -> bool {
        self.sites[1].plan.ending == MirrorEnding::Planned
    }

    fn require(&self, property: &str, problem: Option<String>) -> Result<(), String> {
        problem.map_or(Ok(()), |problem| Err(format!("violated: {property}: {:?} {problem}", self.partition)))
    }
}
