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
//!
//! `writer` appends to the log, `faults` keeps the present fault, and `probes` times the fetches of
//! a partition that gets no records.

mod faults;
mod probes;
mod writer;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::mirrors::MirrorLink;
use ailurus_model::Offset;
use ailurus_partition::{AppendRefusal, CopyExactness, Partition, ReadOutcome};
use ailurus_record::{BatchHeader, is_filler};
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::fetch::PartitionData;
use ailurus_wire::{Records, Str};

use super::batches::{self, OFFSET_MAX, SourceBatch};
use super::markers::{self, EndedTransactions};
use super::progress::CopyProgress;
use super::reader::SourceReader;
use crate::messages::{self, CopyFault, CopyStatus, FaultKind};
use faults::{FaultRecord, GRACE, RETRY_AFTER, RETRY_LATER};
use probes::ProbeSchedule;
use writer::{Anchor, CopyWriter};

/// Time for which the other partitions of a response wait for the followers of this one.
const STALL_TIME_MAX: Duration = Duration::from_millis(200);
/// Time without an answer after which the end of the source is requested separately.
pub(super) const SILENCE: Duration = Duration::from_millis(1500);

/// One mirrored partition that this shard leads.
pub(crate) struct PartitionCopy {
    pub(crate) partition: Rc<Partition>,
    pub(crate) topic: Str,
    pub(crate) link: MirrorLink,
    /// The node that leads the partition in the source, and its epoch.
    pub(super) leader: Cell<Option<(i32, i32)>>,
    progress: RefCell<CopyProgress>,
    pub(crate) writer: CopyWriter,
    faults: FaultRecord,
    pub(super) probes: ProbeSchedule,
    /// Whether the source has named an end before that of the copy. The next fetch begins at the
    /// end of the copy, which is out of range only if the source has lost records.
    is_source_short: Cell<bool>,
    /// Whether the last response has left the partition out because of a quota.
    is_throttled: Cell<bool>,
}

impl PartitionCopy {
    pub(crate) fn new(partition: Rc<Partition>, topic: Str, link: MirrorLink) -> Rc<PartitionCopy> {
        Rc::new(PartitionCopy {
            writer: CopyWriter::new(partition.clone(), topic.clone(), link),
            partition,
            topic,
            link,
            leader: Cell::new(None),
            progress: RefCell::new(CopyProgress::new(rt::now())),
            faults: FaultRecord::new(),
            probes: ProbeSchedule::new(),
            is_source_short: Cell::new(false),
            is_throttled: Cell::new(false),
        })
    }

    /// Returns whether this is the copy of `partition` in its present term.
    pub(crate) fn serves(&self, partition: &Rc<Partition>, link: MirrorLink) -> bool {
        Rc::ptr_eq(&self.partition, partition) && self.link == link && self.writer.leads()
    }

    pub(super) fn index(&self) -> i32 {
        self.writer.index()
    }

    pub(super) fn end(&self) -> Offset {
        self.writer.end()
    }

    /// Returns the offset of the next fetch, or else the time for which there should be none.
    pub(super) fn fetch_offset(&self, now: Instant) -> Result<Offset, Duration> {
        if let Some(pause) = self.faults.pause(now) {
            return Err(pause);
        }
        if self.has_ended() {
            Err(RETRY_LATER)
        } else if !self.writer.leads() {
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
        match self.writer.anchor.get() {
            Anchor::Refuted(_) | Anchor::Unread => None,
            _ if source_start >= self.end() => Some(source_start),
            Anchor::Unconfirmed(_) if !self.is_source_short.get() => Some(self.end().plus(-1)),
            Anchor::Unconfirmed(_) | Anchor::Confirmed(_) => Some(self.end()),
        }
    }

    fn expects_records(&self) -> bool {
        matches!(self.writer.anchor.get(), Anchor::Unconfirmed(_)) || self.progress.borrow().is_behind(self.end())
    }

    /// Returns whether the partition should be fetched alone.
    pub(super) fn is_stuck(&self) -> bool {
        self.expects_records() && self.probes.due_at() <= rt::now()
    }

    /// Returns whether [`PartitionCopy::read_anchor`] must precede the next fetch.
    pub(super) fn lacks_anchor(&self, now: Instant) -> bool {
        matches!(self.writer.anchor.get(), Anchor::Unread) && self.faults.pause(now).is_none()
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
                self.writer.anchor.set(header.map_or(Anchor::Confirmed(None), Anchor::Unconfirmed));
            }
            Ok(_) => self.postpone(RETRY_AFTER),
            Err(_) => self.fail(FaultKind::Local.because("the last batch of the copy cannot be read")),
        }
    }

    /// Lets the source confirm the anchor again, because it may have changed unobserved.
    fn interrupt(&self) {
        self.writer.gaps.borrow_mut().on_interrupted();
        if let Anchor::Confirmed(Some(header)) = self.writer.anchor.get() {
            self.writer.anchor.set(Anchor::Unconfirmed(header));
            self.probes.reset();
        }
    }

    /// Sets the leader in the source. Another one may have another log.
    pub(super) fn set_leader(&self, leader: Option<(i32, i32)>) {
        if self.leader.replace(leader) != leader {
            self.interrupt();
        }
        // No fetch follows that would end the fault of a source which has not known the topic.
        if leader.is_some() && self.has_ended() {
            let refuted =
                if let Anchor::Refuted(at) = self.writer.anchor.get() { Some(other_records(at)) } else { None };
            self.faults.restore(refuted);
        }
    }

    /// Returns whether only a recopy lets the partition be fetched again.
    fn has_ended(&self) -> bool {
        matches!(self.writer.anchor.get(), Anchor::Refuted(_)) || self.writer.differs()
    }

    /// Updates the rates, and makes the entries that are due.
    pub(super) fn on_tick(&self, cluster: &ClusterShard) {
        self.progress.borrow_mut().sample(self.end(), rt::now());
        self.follow_start();
        self.writer.record_source_end(self.source_end());
        if self.writer.gaps.borrow().has_relied_on_more(self.writer.source_retention(cluster)) {
            // The next tick repeats an entry that the log refuses.
            _ = self.writer.suspect();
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
        self.probes.reset();
        self.faults.clear_passing();
        self.writer.record_source_end(self.source_end());
    }

    /// Returns whether no fetch reports the end of the source, although the source has no fault.
    pub(super) fn is_unheard(&self) -> bool {
        let is_located = self.leader.get().is_some() && (self.faults.is_clear() || self.has_ended());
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

    /// Records a fault, and delays the next fetch.
    pub(super) fn fail(&self, fault: CopyFault) {
        if matches!(self.writer.anchor.get(), Anchor::Refuted(_)) && fault.kind != FaultKind::Deleted {
            return;
        }
        self.interrupt();
        if self.faults.record(&fault) {
            let (topic, partition, reason) = (&*self.topic, self.index(), &fault.reason);
            tracing::error!(topic, partition, ?reason, "a mirrored partition is stopped");
        }
    }

    /// Delays the next fetch by `pause`.
    pub(super) fn postpone(&self, pause: Duration) {
        self.faults.postpone(pause);
    }

    /// Records that the source has answered a fetch of this partition at this time, perhaps by
    /// leaving it out.
    pub(super) fn on_heard(&self, at: Instant) {
        let (end, mut progress) = (self.end(), self.progress.borrow_mut());
        progress.heard_at = progress.heard_at.max(at);
        if matches!(self.writer.anchor.get(), Anchor::Confirmed(_)) && self.faults.is_clear() {
            progress.confirm(end, at);
            if progress.source.is_some() && !progress.is_behind(end) {
                self.writer.gaps.borrow_mut().on_complete(at);
            }
        }
        drop(progress);
        self.is_throttled.set(false);
        if !self.expects_records() {
            self.probes.reset();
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
            self.probes.reset();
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
            None if matches!(self.writer.anchor.get(), Anchor::Confirmed(_)) => self.recover(),
            None => {}
        }
        self.progress.borrow().bytes - bytes_before
    }

    fn recover(&self) {
        if self.faults.clear() {
            tracing::info!(topic = &*self.topic, partition = self.index(), "a mirrored partition continues");
        }
    }

    /// Returns whether the batches continue the log, and removes the anchor from them. The source
    /// has the offsets from `start` to `end`.
    fn check_anchor(&self, batches: &mut Vec<SourceBatch>, start: Offset, end: Offset) -> Result<bool, CopyFault> {
        let is_compacted = self.partition.config().cleanup_policy.compact;
        match (self.writer.anchor.get(), batches.first().map(|first| first.header)) {
            (Anchor::Unread | Anchor::Refuted(_), _) => return Ok(false),
            // A new leader of the source may not know yet how much of its log is committed.
            (_, None) if end < self.end() => {
                self.interrupt();
                self.is_source_short.set(true);
                return Err(FaultKind::Unreachable.because(self.truncated(end).reason));
            }
            (Anchor::Unconfirmed(own), _) if start >= self.end() => {
                self.writer.anchor.set(Anchor::Confirmed(Some(own)))
            }
            (Anchor::Unconfirmed(own), None)
                if is_compacted && end == self.end() && self.probes.shows_removed_anchor() =>
            {
                let is_known = self.faults.has(FaultKind::Diverged);
                if !is_known && self.writer.suspect().is_ok() {
                    self.writer.anchor.set(Anchor::Confirmed(Some(own)));
                }
            }
            (Anchor::Unconfirmed(_), None) => return Ok(false),
            (Anchor::Unconfirmed(own), Some(first)) => {
                if !batches::confirms(&first, &own, is_compacted) && !rt::planted!("trust a source that has changed") {
                    return Err(self.refute(own.last_offset()));
                }
                // Without the anchor, only a comparison shows whether the source has the same log.
                if first.base_offset >= own.next_offset().0 && self.writer.suspect().is_err() {
                    return Ok(false);
                }
                batches.retain(|batch| batch.header.next_offset() > self.end());
                self.writer.anchor.set(Anchor::Confirmed(Some(own)));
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
        self.writer.anchor.set(Anchor::Refuted(offset));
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
        let mut stored = resumes_at.map_or(Ok(()), |offset| self.writer.skip_to(offset));
        stored = stored.and_then(|()| self.writer.delete_open_before(start));
        // One response shows the source at one time, so its gaps concern only earlier records.
        let held = Some(self.end()).filter(|end| *end > start.max(self.partition.proposed_start()));
        if held.is_none() {
            self.writer.gaps.borrow_mut().on_complete(rt::now());
        }
        let (mut rest, mut expected, leader, mut unexamined) = (batches, self.end(), self.leader.get(), held);
        while let (Ok(()), Some(batch)) = (&stored, rest.first()) {
            let mut ended = EndedTransactions::default();
            let may_hide_marker = self.writer.may_lack_marker(expected, batch);
            if let Some(held) = unexamined.take_if(|_| may_hide_marker && !rt::planted!("miss a marker in a gap")) {
                let mut open = self.partition.mirror().transactions();
                open.retain(|open| open.first < held);
                ended = Box::pin(markers::find_ended(reader, open, start..expected, rest)).await?;
            }
            cluster.until_space().await;
            if let Some(slot) = self.partition.enter_backlog() {
                _ = rt::timeout(STALL_TIME_MAX, slot.until_due()).await;
            }
            if self.leader.get() != leader
                || !matches!(self.writer.anchor.get(), Anchor::Confirmed(_))
                || self.writer.differs()
            {
                break;
            }
            stored = match self.writer.missed_marker_before(batch, &ended, start) {
                _ if self.end() != expected => Err(AppendRefusal::NotLeader),
                Some(first) => {
                    return self.writer.conclude(CopyExactness::MissedMarker(first)).or_else(fault_of_refusal);
                }
                None => self.writer.bridge(cluster, batch, &ended, held.is_some()).and_then(|()| self.append(batch)),
            };
            (rest, expected) = (&rest[1..], self.end());
            rt::yield_if_needed().await;
        }
        self.follow_start();
        stored.or_else(fault_of_refusal)
    }

    /// Returns the end of the source, if compaction may have removed all records up to it.
    pub(super) fn unreachable_end(&self) -> Option<Offset> {
        let (start, end) = self.progress.borrow().source?;
        let is_due = self.probes.is_end_doubtful() && self.faults.is_clear();
        (is_due && (start..end).contains(&self.end()) && !self.writer.differs()).then_some(end)
    }

    /// Continues at `end`, because the source has neither a record nor an open transaction between
    /// the end of the copy and this offset.
    pub(super) fn skip_compacted_end(&self, end: Offset) {
        if self.unreachable_end() != Some(end) {
            return;
        }
        let skipped = match self.partition.mirror().open_transactions().1 {
            Some(first) => self.writer.conclude(CopyExactness::MissedMarker(first)),
            None => self.writer.suspect().and_then(|()| {
                self.writer.anchor.set(Anchor::Confirmed(None));
                self.partition.mirror().fill_to(end)
            }),
        };
        self.probes.reset();
        skipped.or_else(fault_of_refusal).unwrap_or_else(|fault| self.fail(fault));
    }

    fn append(&self, batch: &SourceBatch) -> Result<(), AppendRefusal> {
        self.writer.append(batch)?;
        let mut progress = self.progress.borrow_mut();
        progress.bytes += batch.bytes.len() as u64;
        progress.last_timestamp = batch.header.max_timestamp;
        Ok(())
    }

    /// Returns whether the copy is unchecked, and far enough to be compared with the source.
    pub(crate) fn awaits_check(&self) -> bool {
        if self.partition.mirror().standing().exactness != CopyExactness::Unchecked {
            return false;
        }
        let has_reached = self.writer.has_reached_check(self.progress.borrow().source.map(|(_, end)| end));
        self.writer.leads() && self.faults.is_clear() && has_reached
    }

    /// Deletes the records that the source has deleted, if the logs are known to be the same.
    fn follow_start(&self) {
        let Some((start, _)) = self.progress.borrow().source else { return };
        let is_same = matches!(self.writer.anchor.get(), Anchor::Confirmed(_)) && self.leader.get().is_some();
        if is_same && start <= self.end() && self.partition.proposed_start() < start && self.writer.begin().is_ok() {
            // The next tick repeats a deletion that the log refuses.
            _ = self.partition.delete_records(start);
        }
    }

    /// Returns a fault if a transaction is open here although the source has ended it.
    fn missed_marker(&self, source_start: Offset, source_stable: Offset) -> Option<CopyFault> {
        let first = self.partition.mirror().open_transactions().1?;
        let is_complete =
            matches!(self.writer.anchor.get(), Anchor::Confirmed(_)) && !self.progress.borrow().is_behind(self.end());
        let is_missed = is_complete && source_stable > first.max(source_start);
        messages::difference(CopyExactness::MissedMarker(first)).filter(|_| is_missed)
    }

    /// Returns a fault if the source returns no records, although it claims to have further ones.
    /// The copy does not skip them if the source may be waiting for its object store.
    fn withheld(&self) -> Option<CopyFault> {
        self.probes.shows_fault().then(|| {
            let hint = "; if compaction has removed its last records, write one more there";
            let hint = if self.partition.config().cleanup_policy.compact { hint } else { "" };
            FaultKind::Unreachable
                .because(format_args!("the source returns nothing from offset {} on{hint}", self.end()))
        })
    }

    /// Returns the figures and the fault of the copy.
    pub(crate) fn status(&self) -> CopyStatus {
        let (is_clear, progress) = (self.faults.is_clear(), self.progress.borrow());
        let is_cut_off = !is_clear || self.is_throttled.get() || progress.heard_at.elapsed() >= GRACE;
        let figures = progress.status(self.end(), is_cut_off, rt::now(), rt::unix_ms());
        CopyStatus {
            is_confirmed: matches!(self.writer.anchor.get(), Anchor::Confirmed(_)) && is_clear,
            fault: self.faults.reported().or_else(|| self.withheld()),
            stopped_ms: self.faults.age().as_millis() as u64,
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
