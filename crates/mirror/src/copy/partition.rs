//! The copy of one partition in one term of its leader: where the next fetch begins, and what
//! becomes of the answer.
//!
//! The log cannot be truncated, so the copy must notice a source that has lost or replaced records.
//! After each interruption, it fetches its own last batch, the *anchor*, again and compares it.
//! This needs no leader epochs of the source, which the log does not keep.
//!
//! The source may also remove records before they are copied. A gap that may have held a marker is
//! examined before anything after it is stored. One that may have held a tombstone makes the copy
//! *unchecked*, until both sides were compared. The log records the outcome of both.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::mirrors::MirrorLink;
use ailurus_model::{Offset, Term};
use ailurus_partition::{AppendRefusal, CopyExactness, CopyStanding, Partition, ReadOutcome};
use ailurus_record::{BatchHeader, is_filler};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::fetch::PartitionData;
use ailurus_wire::{Records, Str};

use super::batches::{self, OFFSET_MAX, SourceBatch};
use super::gaps::GapWatch;
use super::markers::{self, EndedTransactions};
use super::progress::CopyProgress;
use super::reader::SourceReader;
use crate::messages::{self, CopyFault, CopyStatus, FaultKind};

/// The pause after a fault that usually passes.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The pause after any other fault.
const RETRY_LATER: Duration = Duration::from_secs(3);
/// Time for which a fault that usually passes is not reported. Elections take less.
const GRACE: Duration = Duration::from_secs(5);
/// Time for which the other partitions of a response wait for the followers of this one.
const STALL_TIME_MAX: Duration = Duration::from_millis(200);
/// Time without the expected records after which a partition is fetched alone.
const PROBE_AFTER: Duration = Duration::from_secs(1);
/// The number of such fetches without records that show that compaction has removed the anchor.
const PROBES_FOR_ANCHOR: u32 = 3;
/// The number of such fetches without records after which the end of the source is examined.
const PROBES_FOR_END: u32 = 10;
/// The number of such fetches without records after which operators are told.
const PROBES_FOR_FAULT: u32 = 30;
/// Time without an answer after which the end of the source is requested separately.
pub(super) const SILENCE: Duration = Duration::from_millis(1500);
/// The shortest time between two entries with an end of the source that the copy has not reached.
const END_ENTRY_INTERVAL: Duration = Duration::from_secs(2);

/// The last batch of the log.
#[derive(Clone, Copy)]
enum Anchor {
    /// It must be read from the log.
    Unread,
    /// The source must confirm it.
    Unconfirmed(BatchHeader),
    /// The source continues it. `None` if the log ends without a batch.
    Confirmed(Option<BatchHeader>),
    /// The source has another batch at this offset. No later answer changes this.
    Refuted(Offset),
}

/// One mirrored partition that this shard leads.
pub(crate) struct PartitionCopy {
    pub(crate) partition: Rc<Partition>,
    pub(crate) topic: Str,
    pub(crate) link: MirrorLink,
    /// The node that leads the partition in the source, and its epoch.
    pub(super) leader: Cell<Option<(i32, i32)>>,
    progress: RefCell<CopyProgress>,
    term: Term,
    anchor: Cell<Anchor>,
    /// The fault with the time of its beginning, and whether it was logged.
    fault: RefCell<Option<(CopyFault, Instant, bool)>>,
    retry_at: Cell<Instant>,
    /// When the partition is fetched alone, unless records arrive.
    pub(super) probe_at: Cell<Instant>,
    /// The number of such fetches in a row that have had no records.
    empty_probes: Cell<u32>,
    /// Whether the source has named an end before that of the copy. The next fetch begins at the
    /// end of the copy, which is out of range only if the source has lost records.
    is_source_short: Cell<bool>,
    /// Whether the last response has left the partition out because of a quota.
    is_throttled: Cell<bool>,
    gaps: RefCell<GapWatch>,
    /// Whether the open transactions were copied by a release that does not examine gaps.
    has_inherited_transactions: Cell<bool>,
    /// The end that an unchecked copy must reach before it is compared, once it is known.
    check_at: Cell<Option<Offset>>,
    /// The time from which the log may get another entry with the end of the source.
    end_entry_at: Cell<Instant>,
}

impl PartitionCopy {
    pub(crate) fn new(partition: Rc<Partition>, topic: Str, link: MirrorLink) -> Rc<PartitionCopy> {
        let is_inherited = partition.mirror().is_inherited() && partition.config().cleanup_policy.compact;
        Rc::new(PartitionCopy {
            term: partition.leader_epoch(),
            partition,
            topic,
            link,
            leader: Cell::new(None),
            progress: RefCell::new(CopyProgress::new(rt::now())),
            anchor: Cell::new(Anchor::Unread),
            fault: RefCell::default(),
            retry_at: Cell::new(Instant::ZERO),
            probe_at: Cell::new(rt::now() + PROBE_AFTER),
            empty_probes: Cell::new(0),
            is_source_short: Cell::new(false),
            is_throttled: Cell::new(false),
            gaps: RefCell::default(),
            has_inherited_transactions: Cell::new(is_inherited),
            check_at: Cell::new(None),
            end_entry_at: Cell::new(Instant::ZERO),
        })
    }

    /// Returns whether this is the copy of `partition` in its present term.
    pub(crate) fn serves(&self, partition: &Rc<Partition>, link: MirrorLink) -> bool {
        Rc::ptr_eq(&self.partition, partition) && self.link == link && self.leads()
    }

    pub(super) fn index(&self) -> i32 {
        self.partition.id().partition.0
    }

    pub(super) fn end(&self) -> Offset {
        self.partition.replica().next_offset()
    }

    fn leads(&self) -> bool {
        self.partition.is_leader() && self.partition.leader_epoch() == self.term
    }

    /// Returns the offset of the next fetch, or else the time for which there should be none.
    pub(super) fn fetch_offset(&self, now: Instant) -> Result<Offset, Duration> {
        if now < self.retry_at.get() {
            return Err(self.retry_at.get() - now);
        }
        if self.has_ended() {
            Err(RETRY_LATER)
        } else if !self.leads() {
            Err(RETRY_AFTER)
        } else if self.partition.replica().log().is_stalled() {
            Err(STALL_TIME_MAX / 10)
        } else {
            self.position().ok_or(RETRY_AFTER)
        }
    }

    /// Returns the offset from which the copy needs an answer, if it can use any.
    fn position(&self) -> Option<Offset> {
        let source_start = self.progress.borrow().source.map_or(Offset::ZERO, |(start, _)| start);
        match self.anchor.get() {
            Anchor::Refuted(_) | Anchor::Unread => None,
            _ if source_start >= self.end() => Some(source_start),
            Anchor::Unconfirmed(_) if !self.is_source_short.get() => Some(self.end().plus(-1)),
            Anchor::Unconfirmed(_) | Anchor::Confirmed(_) => Some(self.end()),
        }
    }

    fn expects_records(&self) -> bool {
        matches!(self.anchor.get(), Anchor::Unconfirmed(_)) || self.progress.borrow().is_behind(self.end())
    }

    /// Returns whether the partition should be fetched alone.
    pub(super) fn is_stuck(&self) -> bool {
        self.expects_records() && self.probe_at.get() <= rt::now()
    }

    /// Returns whether the last fetch of this partition alone has had no records.
    pub(super) fn was_probed(&self) -> bool {
        self.empty_probes.get() > 0
    }

    /// Counts a fetch of this partition alone, before its answer is handled.
    pub(super) fn on_probed(&self, is_empty: bool) {
        self.empty_probes.update(|count| count.saturating_add(is_empty.into()));
        self.probe_at.set(rt::now() + if self.empty_probes.get() < PROBES_FOR_FAULT { PROBE_AFTER } else { GRACE });
    }

    fn postpone_probe(&self) {
        self.empty_probes.set(0);
        self.probe_at.set(rt::now() + PROBE_AFTER);
    }

    /// Returns whether [`PartitionCopy::read_anchor`] must precede the next fetch.
    pub(super) fn lacks_anchor(&self, now: Instant) -> bool {
        matches!(self.anchor.get(), Anchor::Unread) && now >= self.retry_at.get()
    }

    /// Reads the last batch of the log.
    pub(super) async fn read_anchor(&self) {
        let (partition, end) = (&self.partition, self.end());
        let read = match end > partition.log_start() {
            true => partition.mirror().last_batch().await,
            false => Ok(ReadOutcome::Batches(None)),
        };
        match read {
            Ok(ReadOutcome::Batches(batch)) if end == self.end() => {
                let header = batch.filter(|batch| !is_filler(batch)).and_then(|it| BatchHeader::parse(&it).ok());
                self.progress.borrow_mut().last_timestamp = header.map_or(-1, |header| header.max_timestamp);
                self.anchor.set(header.map_or(Anchor::Confirmed(None), Anchor::Unconfirmed));
            }
            Ok(_) => self.retry_at.set(rt::now() + RETRY_AFTER),
            Err(_) => self.fail(FaultKind::Local.because("the last batch of the copy cannot be read")),
        }
    }

    /// Lets the source confirm the anchor again, because it may have changed unobserved.
    fn interrupt(&self) {
        self.gaps.borrow_mut().on_interrupted();
        if let Anchor::Confirmed(Some(header)) = self.anchor.get() {
            self.anchor.set(Anchor::Unconfirmed(header));
            self.postpone_probe();
        }
    }

    /// Sets the leader in the source. Another one may have another log.
    pub(super) fn set_leader(&self, leader: Option<(i32, i32)>) {
        if self.leader.replace(leader) != leader {
            self.interrupt();
        }
        // No fetch follows that would end the fault of a source which has not known the topic.
        if leader.is_some() && self.has_ended() {
            let refuted = if let Anchor::Refuted(at) = self.anchor.get() { Some(other_records(at)) } else { None };
            let mut known = self.fault.borrow_mut();
            if known.as_ref().map(|(fault, ..)| fault) != refuted.as_ref() {
                *known = refuted.map(|fault| (fault, rt::now(), true));
            }
        }
    }

    /// Returns whether only a recopy lets the partition be fetched again.
    fn has_ended(&self) -> bool {
        matches!(self.anchor.get(), Anchor::Refuted(_)) || self.differs()
    }

    /// Updates the rates, and makes the entries that are due.
    pub(super) fn on_tick(&self, cluster: &ClusterShard) {
        self.progress.borrow_mut().sample(self.end(), rt::now());
        self.follow_start();
        self.record_source_end();
        if self.gaps.borrow().has_relied_on_more(self.source_retention(cluster)) {
            // The next tick repeats an entry that the log refuses.
            _ = self.suspect();
        }
    }

    /// Takes the offsets of the source while the mirror is paused.
    pub(super) fn on_observed(&self, range: (Offset, Offset)) {
        let mut progress = self.progress.borrow_mut();
        progress.set_source(range);
        progress.confirm(self.end(), rt::now());
        progress.heard_at = rt::now();
        drop(progress);
        self.is_throttled.set(false);
        self.postpone_probe();
        self.fault.borrow_mut().take_if(|(fault, ..)| fault.kind.may_pass());
        self.record_source_end();
    }

    /// Returns whether no fetch reports the end of the source, although the source has no fault.
    pub(super) fn is_unheard(&self) -> bool {
        let is_located = self.leader.get().is_some() && (self.fault.borrow().is_none() || self.has_ended());
        is_located && self.progress.borrow().heard_at.elapsed() >= SILENCE
    }

    /// Takes the offsets of the source, which were requested at this time beside the fetches.
    pub(super) fn on_glimpsed(&self, (start, end): (Offset, Offset), at: Instant) {
        let mut progress = self.progress.borrow_mut();
        if progress.heard_at < at {
            let known = progress.source.unwrap_or((start, end));
            progress.set_source((known.0, known.1.max(end)));
            progress.confirm(self.end(), at);
            progress.heard_at = at;
        }
    }

    /// Records that the source has answered without partitions, because a quota is exceeded.
    pub(super) fn on_throttled(&self) {
        self.is_throttled.set(true);
    }

    /// Returns the highest end of the source that this leader has seen.
    pub(crate) fn source_end(&self) -> Offset {
        self.progress.borrow().highest_end
    }

    /// Lets the log record an end of the source that it has not reached, for a forced promotion.
    fn record_source_end(&self) {
        let (known, source_end) = (self.partition.mirror().standing(), self.source_end());
        let is_due = source_end > self.end().max(known.source_end) && rt::now() >= self.end_entry_at.get();
        let is_confirmed = self.end() == Offset::ZERO || matches!(self.anchor.get(), Anchor::Confirmed(_));
        let is_copy = self.partition.mirror().has_begun() || is_confirmed;
        if is_due && is_copy && self.record(CopyStanding { source_end, ..known }).is_ok() {
            self.end_entry_at.set(rt::now() + END_ENTRY_INTERVAL);
        }
    }

    /// Records a fault, and delays the next fetch.
    pub(super) fn fail(&self, fault: CopyFault) {
        if matches!(self.anchor.get(), Anchor::Refuted(_)) && fault.kind != FaultKind::Deleted {
            return;
        }
        self.interrupt();
        let mut known = self.fault.borrow_mut();
        let before = known.take().filter(|(before, ..)| before.kind == fault.kind);
        let (since, was_logged) = before.map_or((rt::now(), false), |(_, since, was_logged)| (since, was_logged));
        // The fault of a whole broker is logged once by its fetcher.
        let logs = !fault.kind.may_pass() && fault.kind != FaultKind::Denied && is_due(&fault, since);
        if logs && !was_logged {
            let (topic, partition, reason) = (&*self.topic, self.index(), &fault.reason);
            tracing::error!(topic, partition, ?reason, "a mirrored partition is stopped");
        }
        self.retry_at.set(rt::now() + if fault.kind.may_pass() { RETRY_AFTER } else { RETRY_LATER });
        *known = Some((fault, since, logs));
    }

    /// Delays the next fetch by `pause`.
    pub(super) fn postpone(&self, pause: Duration) {
        self.retry_at.set(rt::now() + pause);
    }

    /// Records that the source has answered a fetch of this partition at this time, perhaps by
    /// leaving it out.
    pub(super) fn on_heard(&self, at: Instant) {
        let (end, mut progress) = (self.end(), self.progress.borrow_mut());
        progress.heard_at = progress.heard_at.max(at);
        if matches!(self.anchor.get(), Anchor::Confirmed(_)) && self.fault.borrow().is_none() {
            progress.confirm(end, at);
            if progress.source.is_some() && !progress.is_behind(end) {
                self.gaps.borrow_mut().on_complete(at);
            }
        }
        drop(progress);
        self.is_throttled.set(false);
        if !self.expects_records() {
            self.postpone_probe();
        }
    }

    /// Takes the offsets of the source, after it has refused a fetch as out of range.
    pub(super) fn on_out_of_range(&self, fetched: Offset, (start, end): (Offset, Offset)) {
        self.progress.borrow_mut().set_source((start, end));
        if end < self.end() {
            self.fail(self.truncated(end));
        } else if start <= fetched {
            self.fail(FaultKind::Unreachable.because(format_args!("the source refuses offset {fetched}")));
        }
    }

    fn truncated(&self, source_end: Offset) -> CopyFault {
        let end = self.end();
        FaultKind::Diverged.because(format_args!("the source ends at offset {source_end}, and the copy at {end}"))
    }

    /// Stores the answer to a fetch from the offset `fetched`. Returns the size of the new batches.
    /// `is_unlimited` says that no limit of the response has cut its first batch off.
    pub(super) async fn on_answer(
        &self,
        (cluster, reader): (&ClusterShard, &SourceReader<'_>),
        fetched: Offset,
        answer: &PartitionData,
        is_unlimited: bool,
    ) -> u64 {
        // After an interruption, the first batch of this answer would be taken for the anchor.
        if self.position() != Some(fetched) {
            self.postpone(RETRY_AFTER);
            return 0;
        }
        let (start, end) = (Offset(answer.log_start_offset.max(0)), Offset(answer.high_watermark));
        if start > end || end >= OFFSET_MAX {
            self.fail(FaultKind::Damaged.because(format_args!("the source claims the offsets {start} to {end}")));
            return 0;
        }
        let records = answer.records.as_ref().map(Records::to_bytes).unwrap_or_default();
        let (mut batches, mut fault) = batches::split(&records, fetched, end);
        let end = batches.last().map_or(end, |last| end.max(last.header.next_offset()));
        self.progress.borrow_mut().set_source((start, end));
        if end >= self.end() && self.is_source_short.take() && self.position() != Some(fetched) {
            return 0;
        }
        if !batches.is_empty() {
            self.postpone_probe();
        } else if fault.is_none() && !records.is_empty() {
            if is_unlimited {
                self.fail(FaultKind::Damaged.because(format_args!("the batch at offset {fetched} is incomplete")));
            }
            return 0;
        }
        let bytes_before = self.progress.borrow().bytes;
        if fault.is_none() || !batches.is_empty() {
            let stored = match self.check_anchor(&mut batches, start, end) {
                Ok(true) => self.store((cluster, reader), &batches, start, end).await,
                checked => checked.map(drop),
            };
            fault = stored.err().or(fault);
        }
        // A broker may read the stable offset later than the records.
        let stable = Some(Offset(answer.last_stable_offset)).filter(|stable| *stable <= end);
        match fault.or_else(|| self.missed_marker(start, stable?)) {
            Some(fault) => self.fail(fault),
            None if matches!(self.anchor.get(), Anchor::Confirmed(_)) => self.recover(),
            None => {}
        }
        self.progress.borrow().bytes - bytes_before
    }

    fn recover(&self) {
        if self.fault.take().is_some_and(|(.., was_logged)| was_logged) {
            tracing::info!(topic = &*self.topic, partition = self.index(), "a mirrored partition continues");
        }
    }

    /// Returns whether the batches continue the log, and removes the anchor from them. The source
    /// has the offsets from `start` to `end`.
    fn check_anchor(&self, batches: &mut Vec<SourceBatch>, start: Offset, end: Offset) -> Result<bool, CopyFault> {
        let is_compacted = self.partition.config().cleanup_policy.compact;
        match (self.anchor.get(), batches.first().map(|first| first.header)) {
            (Anchor::Unread | Anchor::Refuted(_), _) => return Ok(false),
            // A new leader of the source may not know yet how much of its log is committed.
            (_, None) if end < self.end() => {
                self.interrupt();
                self.is_source_short.set(true);
                return Err(FaultKind::Unreachable.because(self.truncated(end).reason));
            }
            (Anchor::Unconfirmed(own), _) if start >= self.end() => self.anchor.set(Anchor::Confirmed(Some(own))),
            (Anchor::Unconfirmed(own), None)
                if is_compacted && end == self.end() && self.empty_probes.get() >= PROBES_FOR_ANCHOR =>
            {
                let is_known = self.fault.borrow().as_ref().is_some_and(|(it, ..)| it.kind == FaultKind::Diverged);
                if !is_known && self.suspect().is_ok() {
                    self.anchor.set(Anchor::Confirmed(Some(own)));
                }
            }
            (Anchor::Unconfirmed(_), None) => return Ok(false),
            (Anchor::Unconfirmed(own), Some(first)) => {
                if !batches::confirms(&first, &own, is_compacted) && !rt::planted!("trust a source that has changed") {
                    return Err(self.refute(own.last_offset()));
                }
                // Without the anchor, only a comparison shows whether the source has the same log.
                if first.base_offset >= own.next_offset().0 && self.suspect().is_err() {
                    return Ok(false);
                }
                batches.retain(|batch| batch.header.next_offset() > self.end());
                self.anchor.set(Anchor::Confirmed(Some(own)));
            }
            (Anchor::Confirmed(_), _) => {}
        }
        match batches.first().filter(|first| first.header.base_offset < self.end().0) {
            Some(_) => Err(self.refute(self.end())),
            None => Ok(true),
        }
    }

    fn refute(&self, offset: Offset) -> CopyFault {
        let fault = other_records(offset);
        self.fail(fault.clone());
        self.anchor.set(Anchor::Refuted(offset));
        fault
    }

    /// Appends batches that continue the log. Those that the log does not take are fetched again.
    async fn store(
        &self,
        (cluster, reader): (&ClusterShard, &SourceReader<'_>),
        batches: &[SourceBatch],
        start: Offset,
        end: Offset,
    ) -> Result<(), CopyFault> {
        let first = batches.first().map(|first| Offset(first.header.base_offset)).or((start == end).then_some(end));
        let resumes_at = first.map(|first| first.min(start)).filter(|offset| *offset > self.end());
        let mut stored = resumes_at.map_or(Ok(()), |offset| self.skip_to(offset));
        stored = stored.and_then(|()| self.delete_open_before(start));
        // One response shows the source at one time, so its gaps concern only earlier records.
        let held = Some(self.end()).filter(|end| *end > start.max(self.partition.proposed_start()));
        if held.is_none() {
            self.gaps.borrow_mut().on_complete(rt::now());
        }
        let (mut rest, mut expected, leader, mut unexamined) = (batches, self.end(), self.leader.get(), held);
        while let (Ok(()), Some(batch)) = (&stored, rest.first()) {
            let mut ended = EndedTransactions::default();
            let may_hide_marker = batch.follows_gap(expected) || self.has_inherited_transactions.get();
            if let Some(held) = unexamined.take_if(|_| may_hide_marker && !rt::planted!("miss a marker in a gap")) {
                let mut open = self.partition.mirror().transactions();
                open.retain(|open| open.first < held);
                ended = Box::pin(markers::find_ended(reader, open, start..expected, rest)).await?;
            }
            cluster.until_space().await;
            if let Some(slot) = self.partition.enter_backlog() {
                _ = rt::timeout(STALL_TIME_MAX, slot.until_due()).await;
            }
            if self.leader.get() != leader || !matches!(self.anchor.get(), Anchor::Confirmed(_)) || self.differs() {
                break;
            }
            stored = match self.missed_marker_before(batch, &ended, start) {
                _ if self.end() != expected => Err(AppendRefusal::NotLeader),
                Some(first) => return self.conclude(CopyExactness::MissedMarker(first)).or_else(fault_of_refusal),
                None => self.bridge(cluster, batch, &ended, held.is_some()).and_then(|()| self.append(batch)),
            };
            (rest, expected) = (&rest[1..], self.end());
            rt::yield_if_needed().await;
        }
        self.follow_start();
        stored.or_else(fault_of_refusal)
    }

    /// Returns the first offset of a transaction whose marker the source has removed before
    /// `batch`, or may have removed. The source begins at `start`.
    fn missed_marker_before(&self, batch: &SourceBatch, ended: &EndedTransactions, start: Offset) -> Option<Offset> {
        let header = &batch.header;
        // Kafka keeps the header of a producer's last marker.
        let emptied = (header.is_control() && header.records_count == 0).then_some(header.producer_id);
        let emptied = emptied.and_then(|id| self.partition.mirror().transaction_start(id));
        let expired_ms = rt::unix_ms().saturating_sub(self.partition.config().delete_retention_ms);
        let has_room = ended.removed.len() as i64 <= header.base_offset - self.end().0;
        let lost = ended.removed.iter().find(|it| !has_room || (it.since_ms <= expired_ms && it.first >= start));
        emptied.or(ended.converted).or(lost.map(|it| it.first))
    }

    /// Records what the source has removed before and within `batch`. `has_records` says that the
    /// copy has records of earlier responses.
    fn bridge(
        &self,
        cluster: &ClusterShard,
        batch: &SourceBatch,
        ended: &EndedTransactions,
        has_records: bool,
    ) -> Result<(), AppendRefusal> {
        if has_records && (batch.follows_gap(self.end()) || batch.lacks_records()) {
            let is_excused = self.gaps.borrow_mut().excuses(rt::now(), self.source_retention(cluster));
            if !is_excused || !ended.removed.is_empty() {
                self.suspect()?;
            }
        }
        // Their markers should still come. If one does not, the next one must not decide for it.
        for removed in &ended.removed {
            self.begin()?;
            self.anchor.set(Anchor::Confirmed(None));
            self.partition.mirror().abort(removed.producer_id)?;
        }
        self.has_inherited_transactions.set(false);
        Ok(())
    }

    /// Returns the source's `delete.retention.ms`, or zero if the copy does not follow it.
    fn source_retention(&self, cluster: &ClusterShard) -> Duration {
        let (state, config) = (cluster.state(), self.partition.config());
        let mirror = state.mirrors().get(self.link.mirror);
        let is_followed = mirror.is_some_and(|it| !it.definition.settings.contains_key("delete.retention.ms"))
            && state.topic_by_id(self.partition.id().topic).is_some_and(|topic| !topic.is_registry());
        let is_known = is_followed && config.cleanup_policy.compact;
        Duration::from_millis(if is_known { config.delete_retention_ms.max(0).unsigned_abs() } else { 0 })
    }

    /// Returns the end of the source, if compaction may have removed all records up to it.
    pub(super) fn unreachable_end(&self) -> Option<Offset> {
        let (probes, (start, end)) = (self.empty_probes.get(), self.progress.borrow().source?);
        let is_due = probes > 0 && probes.is_multiple_of(PROBES_FOR_END) && self.fault.borrow().is_none();
        (is_due && (start..end).contains(&self.end()) && !self.differs()).then_some(end)
    }

    /// Continues at `end`, because the source has neither a record nor an open transaction between
    /// the end of the copy and this offset.
    pub(super) fn skip_compacted_end(&self, end: Offset) {
        if self.unreachable_end() != Some(end) {
            return;
        }
        let skipped = match self.partition.mirror().open_transactions().1 {
            Some(first) => self.conclude(CopyExactness::MissedMarker(first)),
            None => self.suspect().and_then(|()| {
                self.anchor.set(Anchor::Confirmed(None));
                self.partition.mirror().fill_to(end)
            }),
        };
        self.postpone_probe();
        skipped.or_else(fault_of_refusal).unwrap_or_else(|fault| self.fail(fault));
    }

    /// Returns whether the log records that the copy differs from the source.
    fn differs(&self) -> bool {
        !matches!(self.partition.mirror().standing().exactness, CopyExactness::Exact | CopyExactness::Unchecked)
    }

    /// Lets the log record that both sides must be compared, unless they are known to differ.
    pub(crate) fn suspect(&self) -> Result<(), AppendRefusal> {
        if rt::planted!("miss a tombstone in a gap") {
            return self.begin();
        }
        self.conclude(CopyExactness::Unchecked)?;
        self.gaps.borrow_mut().on_suspected();
        self.check_at.take();
        Ok(())
    }

    /// Lets the log record the exactness of the copy. Only a recopy ends a difference.
    pub(crate) fn conclude(&self, exactness: CopyExactness) -> Result<(), AppendRefusal> {
        if self.differs() {
            return self.begin();
        }
        self.record(CopyStanding { exactness, ..self.partition.mirror().standing() })?;
        if let Some(CopyFault { reason, .. }) = messages::difference(exactness) {
            tracing::error!(topic = &*self.topic, partition = self.index(), ?reason, "a mirrored partition is stopped");
        }
        Ok(())
    }

    fn record(&self, standing: CopyStanding) -> Result<(), AppendRefusal> {
        self.begin()?;
        self.partition.mirror().set_standing(standing)
    }

    /// Returns whether the copy is unchecked, and far enough to be compared with the source.
    pub(crate) fn awaits_check(&self) -> bool {
        if self.partition.mirror().standing().exactness != CopyExactness::Unchecked {
            return false;
        }
        self.check_at.set(self.check_at.get().or(self.progress.borrow().source.map(|(_, end)| end)));
        self.leads() && self.fault.borrow().is_none() && self.check_at.get().is_some_and(|at| at <= self.end())
    }

    /// Delays the comparison until the copy has reached `end`.
    pub(crate) fn postpone_check(&self, end: Offset) {
        self.check_at.set(Some(end));
    }

    /// Returns a number that changes with each gap. A comparison counts only if it stays the same.
    pub(crate) fn gap_count(&self) -> u64 {
        self.gaps.borrow().count()
    }

    fn begin(&self) -> Result<(), AppendRefusal> {
        if self.leads() { self.partition.mirror().begin(self.link.epoch) } else { Err(AppendRefusal::NotLeader) }
    }

    fn append(&self, SourceBatch { header, bytes }: &SourceBatch) -> Result<(), AppendRefusal> {
        self.begin()?;
        let end = self.end();
        let appended = self.partition.mirror().append(*header, bytes.clone(), rt::unix_ms());
        if self.end() != end {
            self.anchor.set(Anchor::Confirmed(appended.is_ok().then_some(*header)));
        }
        appended?;
        let mut progress = self.progress.borrow_mut();
        progress.bytes += bytes.len() as u64;
        progress.last_timestamp = header.max_timestamp;
        Ok(())
    }

    /// Continues at `offset`, because the source has deleted the records before it.
    fn skip_to(&self, offset: Offset) -> Result<(), AppendRefusal> {
        self.begin()?;
        let end = self.end();
        self.anchor.set(Anchor::Confirmed(None));
        self.partition.mirror().skip_to(offset)?;
        if end > Offset::ZERO {
            tracing::warn!(
                topic = &*self.topic, partition = self.index(), from = %end, to = %offset,
                "the source has deleted records before the mirror could copy them"
            );
        }
        Ok(())
    }

    /// Deletes the records before the source's `start` if they are of open transactions. A later
    /// marker of their producer may belong to another transaction.
    fn delete_open_before(&self, start: Offset) -> Result<(), AppendRefusal> {
        let end = start.min(self.end());
        if self.partition.proposed_start() < end
            && self.partition.mirror().open_transactions().1.is_some_and(|it| it < end)
        {
            self.begin()?;
            self.partition.delete_records(end).map_err(|_| AppendRefusal::NotLeader)?;
        }
        Ok(())
    }

    /// Deletes the records that the source has deleted, if the logs are known to be the same.
    fn follow_start(&self) {
        let Some((start, _)) = self.progress.borrow().source else { return };
        let is_same = matches!(self.anchor.get(), Anchor::Confirmed(_)) && self.leader.get().is_some();
        if is_same && start <= self.end() && self.partition.proposed_start() < start && self.begin().is_ok() {
            // The next tick repeats a deletion that the log refuses.
            _ = self.partition.delete_records(start);
        }
    }

    /// Returns a fault if a transaction is open here although the source has ended it.
    fn missed_marker(&self, source_start: Offset, source_stable: Offset) -> Option<CopyFault> {
        let first = self.partition.mirror().open_transactions().1?;
        let is_complete =
            matches!(self.anchor.get(), Anchor::Confirmed(_)) && !self.progress.borrow().is_behind(self.end());
        let is_missed = is_complete && source_stable > first.max(source_start);
        messages::difference(CopyExactness::MissedMarker(first)).filter(|_| is_missed)
    }

    /// Returns a fault if the source returns no records, although it claims to have further ones.
    /// The copy does not skip them if the source may be waiting for its object store.
    fn withheld(&self) -> Option<CopyFault> {
        (self.empty_probes.get() >= PROBES_FOR_FAULT).then(|| {
            let hint = "; if compaction has removed its last records, write one more there";
            let hint = if self.partition.config().cleanup_policy.compact { hint } else { "" };
            FaultKind::Unreachable
                .because(format_args!("the source returns nothing from offset {} on{hint}", self.end()))
        })
    }

    /// Returns the figures and the fault of the copy.
    pub(crate) fn status(&self) -> CopyStatus {
        let (fault, progress) = (self.fault.borrow(), self.progress.borrow());
        let is_cut_off = fault.is_some() || self.is_throttled.get() || progress.heard_at.elapsed() >= GRACE;
        let figures = progress.status(self.end(), is_cut_off, rt::now(), rt::unix_ms());
        let due = fault.as_ref().filter(|(fault, since, _)| is_due(fault, *since)).map(|(it, ..)| it.clone());
        CopyStatus {
            is_confirmed: matches!(self.anchor.get(), Anchor::Confirmed(_)) && fault.is_none(),
            fault: due.or_else(|| self.withheld()),
            stopped_ms: fault.as_ref().map_or(0, |(_, since, _)| since.elapsed().as_millis() as u64),
            ..figures
        }
    }
}

fn other_records(offset: Offset) -> CopyFault {
    messages::difference(CopyExactness::OtherRecords(offset)).expect("this is a difference")
}

/// Returns the fault that a refusal of the log stands for. A stalled log only delays the copy.
fn fault_of_refusal(refusal: AppendRefusal) -> Result<(), CopyFault> {
    match refusal {
        AppendRefusal::DiskFull => Err(FaultKind::Local.because("the disk of the leader is full")),
        AppendRefusal::Stalled => Ok(()),
        _ => Err(FaultKind::Local.because("the leader takes no records")),
    }
}

/// Returns whether a fault that began at `since` is reported. A broker of the source that has just
/// started may not know a topic yet.
fn is_due(fault: &CopyFault, since: Instant) -> bool {
    !(fault.kind.may_pass() || fault.kind == FaultKind::Deleted) || since.elapsed() >= GRACE
}
