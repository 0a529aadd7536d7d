//! Writes to the log of a copy in one term of its leader: batches, what the source has removed
//! between them, and whether the copy is exact.
//!
//! Invariant: a write that moves the end of the log also sets the anchor.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::mirrors::MirrorLink;
use ailurus_model::{Offset, Term};
use ailurus_partition::{AppendRefusal, CopyExactness, CopyStanding, Partition};
use ailurus_record::BatchHeader;
use ailurus_rt::{self as rt, Instant};
use ailurus_wire::Str;

use crate::copy::batches::SourceBatch;
use crate::copy::gaps::GapWatch;
use crate::copy::markers::EndedTransactions;
use crate::messages::{self, CopyFault};

/// The shortest time between two entries with an end of the source that the copy has not reached.
const END_ENTRY_INTERVAL: Duration = Duration::from_secs(2);

/// The last batch of the log.
#[derive(Clone, Copy)]
pub(super) enum Anchor {
    /// It must be read from the log.
    Unread,
    /// The source must confirm it.
    Unconfirmed(BatchHeader),
    /// The source continues it. `None` if the log ends without a batch.
    Confirmed(Option<BatchHeader>),
    /// The source has another batch at this offset. No later answer changes this.
    Refuted(Offset),
}

/// The log of one mirrored partition that this shard leads.
pub(crate) struct CopyWriter {
    partition: Rc<Partition>,
    topic: Str,
    link: MirrorLink,
    term: Term,
    pub(super) anchor: Cell<Anchor>,
    pub(super) gaps: RefCell<GapWatch>,
    /// Whether the open transactions were copied by a release that does not examine gaps.
    has_inherited_transactions: Cell<bool>,
    /// The end that an unchecked copy must reach before it is compared, once it is known.
    check_at: Cell<Option<Offset>>,
    /// The time from which the log may get another entry with the end of the source.
    end_entry_at: Cell<Instant>,
}

impl CopyWriter {
    pub(super) fn new(partition: Rc<Partition>, topic: Str, link: MirrorLink) -> CopyWriter {
        let is_inherited = partition.mirror().is_inherited() && partition.config().cleanup_policy.compact;
        CopyWriter {
            term: partition.leader_epoch(),
            partition,
            topic,
            link,
            anchor: Cell::new(Anchor::Unread),
            gaps: RefCell::default(),
            has_inherited_transactions: Cell::new(is_inherited),
            check_at: Cell::new(None),
            end_entry_at: Cell::new(Instant::ZERO),
        }
    }

    pub(super) fn index(&self) -> i32 {
        self.partition.id().partition.0
    }

    pub(super) fn end(&self) -> Offset {
        self.partition.replica().next_offset()
    }

    pub(super) fn leads(&self) -> bool {
        self.partition.is_leader() && self.partition.leader_epoch() == self.term
    }

    /// Returns whether the log records that the copy differs from the source.
    pub(super) fn differs(&self) -> bool {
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

    /// Lets the log record an end of the source that it has not reached, for a forced promotion.
    pub(super) fn record_source_end(&self, source_end: Offset) {
        let known = self.partition.mirror().standing();
        let is_due = source_end > self.end().max(known.source_end) && rt::now() >= self.end_entry_at.get();
        let is_confirmed = self.end() == Offset::ZERO || matches!(self.anchor.get(), Anchor::Confirmed(_));
        let is_copy = self.partition.mirror().has_begun() || is_confirmed;
        if is_due && is_copy && self.record(CopyStanding { source_end, ..known }).is_ok() {
            self.end_entry_at.set(rt::now() + END_ENTRY_INTERVAL);
        }
    }

    fn record(&self, standing: CopyStanding) -> Result<(), AppendRefusal> {
        self.begin()?;
        self.partition.mirror().set_standing(standing)
    }

    /// Delays the comparison until the copy has reached `end`.
    pub(crate) fn postpone_check(&self, end: Offset) {
        self.check_at.set(Some(end));
    }

    /// Returns a number that changes with each gap. A comparison counts only if it stays the same.
    pub(crate) fn gap_count(&self) -> u64 {
        self.gaps.borrow().count()
    }

    pub(super) fn begin(&self) -> Result<(), AppendRefusal> {
        if self.leads() { self.partition.mirror().begin(self.link.epoch) } else { Err(AppendRefusal::NotLeader) }
    }

    pub(super) fn append(&self, SourceBatch { header, bytes }: &SourceBatch) -> Result<(), AppendRefusal> {
        self.begin()?;
        let end = self.end();
        let appended = self.partition.mirror().append(*header, bytes.clone(), rt::unix_ms());
        if self.end() != end {
            self.anchor.set(Anchor::Confirmed(appended.is_ok().then_some(*header)));
        }
        appended
    }

    /// Continues at `offset`, because the source has deleted the records before it.
    pub(super) fn skip_to(&self, offset: Offset) -> Result<(), AppendRefusal> {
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
    pub(super) fn delete_open_before(&self, start: Offset) -> Result<(), AppendRefusal> {
        let end = start.min(self.end());
        if self.partition.proposed_start() < end
            && self.partition.mirror().open_transactions().1.is_some_and(|it| it < end)
        {
            self.begin()?;
            self.partition.delete_records(end).map_err(|_| AppendRefusal::NotLeader)?;
        }
        Ok(())
    }

    /// Returns the first offset of a transaction whose marker the source has removed before
    /// `batch`, or may have removed. The source begins at `start`.
    pub(super) fn missed_marker_before(
        &self,
        batch: &SourceBatch,
        ended: &EndedTransactions,
        start: Offset,
    ) -> Option<Offset> {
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
    pub(super) fn bridge(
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
    pub(super) fn source_retention(&self, cluster: &ClusterShard) -> Duration {
        let (state, config) = (cluster.state(), self.partition.config());
        let mirror = state.mirrors().get(self.link.mirror);
        let is_followed = mirror.is_some_and(|it| !it.definition.settings.contains_key("delete.retention.ms"))
            && state.topic_by_id(self.partition.id().topic).is_some_and(|topic| !topic.is_registry());
        let is_known = is_followed && config.cleanup_policy.compact;
        Duration::from_millis(if is_known { config.delete_retention_ms.max(0).unsigned_abs() } else { 0 })
    }

    /// Returns whether a marker may be missing between the offset `end` and `batch`.
    pub(super) fn may_lack_marker(&self, end: Offset, batch: &SourceBatch) -> bool {
        batch.follows_gap(end) || self.has_inherited_transactions.get()
    }

    /// Returns whether an unchecked copy has reached the first `source_end` since its last gap.
    pub(super) fn has_reached_check(&self, source_end: Option<Offset>) -> bool {
        self.check_at.set(self.check_at.get().or(source_end));
        self.check_at.get().is_some_and(|at| at <= self.end())
    }
}
