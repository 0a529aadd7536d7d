//! The window of a share-partition: the state of each record from the start offset on. It is a pure
//! state machine, which knows neither the log nor the coordinator.
//!
//! ```text
//!                 acquire                    accept, gap
//!   Available  ------------>  Acquired  --------------------->  Complete
//!       ^                      |    |                              ^
//!       | time         failure |    | reject, or failure of the    | the dead letter
//!       |                      |    | last allowed delivery        | is committed
//!    Delayed  <----------------+    +------------------------>  Archiving
//! ```
//!
//! A *failure* is a release, the expiry of the lock, or the end of the session. A group without a
//! redelivery delay skips `Delayed`, and one without a dead-letter queue skips `Archiving`.
//!
//! Invariants:
//!
//! - The spans are consecutive and begin at the start offset. Neighbours have different states.
//! - The first span is not complete, and the last one is not [`RecordState::NEW`]. All offsets
//!   after the last span are new.
//! - No offset further than [`OFFSETS_MAX`] from the start offset is acquired.
//! - Only [`ShareWindow::archive`] changes the state of a record that is archiving.

use std::collections::BTreeMap;
use std::ops::Range;

use ailurus_model::Offset;
use ailurus_stm::Tick;

use super::delivery::{AcknowledgeType, Acknowledgement, AcquireMode, Acquired, FetchDemand, LockHolder};
use super::progress::{DeliveryMark, HeldRecord, HoldCause, OFFSETS_MAX, ProgressRun, ShareProgress};

/// Memory of one span with its part of the map, in bytes.
pub(super) const SPAN_BYTES: u64 = 80;

/// The settings of a group on which a window depends.
#[derive(Clone, Copy, Debug)]
pub(super) struct WindowConfig {
    /// `share.record.lock.duration.ms`.
    pub(super) lock_ms: u64,
    /// `share.delivery.count.limit`.
    pub(super) deliveries_max: u8,
    /// `share.partition.max.record.locks`: how far beyond the start offset new records are
    /// acquired.
    pub(super) in_flight_max: i64,
    /// `share.redelivery.delay.ms`.
    pub(super) delay_ms: u64,
    /// `share.redelivery.delay.max.ms`.
    pub(super) delay_ms_max: u64,
    /// Whether the group has a dead-letter queue.
    pub(super) has_queue: bool,
    /// Whether the group may have a queue of which this broker has not heard yet.
    pub(super) may_have_queue: bool,
}

impl WindowConfig {
    /// Returns the state of a record after its delivery number `deliveries` has failed.
    fn after_failure(self, now: Tick, deliveries: u8) -> RecordState {
        match deliveries >= self.deliveries_max {
            true => self.given_up(HoldCause::Exhausted, deliveries),
            false => self.before_delivery(now, deliveries),
        }
    }

    /// Returns the state of a record that is never delivered again, although it was not processed.
    fn given_up(self, cause: HoldCause, deliveries: u8) -> RecordState {
        if self.has_queue || self.may_have_queue {
            RecordState::Archiving { deliveries, cause }
        } else {
            RecordState::Complete
        }
    }

    /// Returns the state in which a record that has failed this often waits for its next delivery.
    fn before_delivery(self, now: Tick, deliveries: u8) -> RecordState {
        if self.delay_ms == 0 || deliveries == 0 {
            return RecordState::Available { deliveries };
        }
        let doubled = self.delay_ms.saturating_mul(2u64.saturating_pow(u32::from(deliveries) - 1));
        RecordState::Delayed { deliveries, until: now.plus_ms(doubled.min(self.delay_ms_max).max(self.delay_ms)) }
    }

    /// Returns how many records of a batch are delivered together after they have failed this
    /// often, or `None` for all. One record that crashes its consumers must not use up the attempts
    /// of its neighbours. So in the second half of the attempts, each one takes half as many
    /// records, and the last one takes a single record.
    fn suspects_max(self, batch_length: i64, deliveries: u8) -> Option<i64> {
        let halvings = deliveries.checked_sub(self.deliveries_max.div_ceil(2).max(2))? + 1;
        let is_last = deliveries + 1 >= self.deliveries_max;
        Some(if is_last { 1 } else { batch_length.checked_shr(halvings.into()).unwrap_or(0).max(1) })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RecordState {
    Available { deliveries: u8 },
    Acquired { deliveries: u8, holder: LockHolder, until: Tick },
    Delayed { deliveries: u8, until: Tick },
    Archiving { deliveries: u8, cause: HoldCause },
    Complete,
}

impl RecordState {
    const NEW: RecordState = RecordState::Available { deliveries: 0 };

    /// Returns the stored form. Locks are not stored, so a delivery in progress does not count.
    fn mark(self) -> DeliveryMark {
        match self {
            RecordState::Available { deliveries } | RecordState::Delayed { deliveries, .. } => DeliveryMark(deliveries),
            RecordState::Archiving { deliveries, cause } => DeliveryMark::archiving(cause, deliveries),
            RecordState::Acquired { deliveries, .. } => DeliveryMark(deliveries - 1),
            RecordState::Complete => DeliveryMark::COMPLETE,
        }
    }

    fn is_held_by(self, wanted: LockHolder) -> bool {
        matches!(self, RecordState::Acquired { holder, .. } if holder == wanted)
    }

    fn is_archiving(self) -> bool {
        matches!(self, RecordState::Archiving { .. })
    }

    fn expiry(self) -> Option<Tick> {
        match self {
            RecordState::Acquired { until, .. } | RecordState::Delayed { until, .. } => Some(until),
            RecordState::Available { .. } | RecordState::Archiving { .. } | RecordState::Complete => None,
        }
    }
}

/// Consecutive offsets in the same state.
#[derive(Clone, Copy, Debug)]
struct WindowSpan {
    end: Offset,
    state: RecordState,
}

/// An acknowledgement names a record whose lock its sender does not hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct NotHeld;

/// The records of a share-partition, as described in the [module documentation](self).
#[derive(Debug)]
pub(super) struct ShareWindow {
    start: Offset,
    /// The spans by their first offsets.
    spans: BTreeMap<Offset, WindowSpan>,
    /// Not later than the first expiry of a lock or a delay.
    deadline: Option<Tick>,
    /// Rises whenever [`ShareWindow::progress`] changes.
    version: u64,
    /// Number of offsets that are archiving.
    held_count: i64,
}

impl ShareWindow {
    /// Creates a window without locks. Progress beyond `log_end` is dropped: if the log has lost
    /// records, other records will get their offsets. Delays are not stored, so they begin again.
    pub(super) fn new(now: Tick, rules: WindowConfig, progress: &ShareProgress, log_end: Offset) -> Self {
        let start = progress.start.min(log_end);
        let mut window = ShareWindow { start, spans: BTreeMap::new(), deadline: None, version: 0, held_count: 0 };
        for (range, mark) in progress.ranges() {
            let state = match mark.held() {
                Some((cause, deliveries)) => RecordState::Archiving { deliveries, cause },
                None if mark == DeliveryMark::COMPLETE => RecordState::Complete,
                None => rules.before_delivery(now, mark.0),
            };
            window.update(range.start..range.end.min(log_end), |_| state);
        }
        window.version = 0;
        window
    }

    /// Returns the state to store.
    pub(super) fn progress(&self) -> ShareProgress {
        let mut runs: Vec<ProgressRun> = Vec::new();
        for (start, span) in &self.spans {
            let (length, mark) = (span.end.since(*start).unsigned_abs(), span.state.mark());
            match runs.last_mut() {
                Some(last) if last.mark == mark => last.length += length,
                _ => runs.push(ProgressRun { length, mark }),
            }
        }
        runs.pop_if(|last| last.mark == RecordState::NEW.mark());
        ShareProgress { start: self.start, runs }
    }

    /// Returns a number that rises whenever [`ShareWindow::progress`] changes. It begins at 0.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    /// Returns the time at which [`ShareWindow::expire`] must be called next.
    pub(super) fn deadline(&self) -> Option<Tick> {
        self.deadline
    }

    /// Returns the memory of the spans, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.spans.len() as u64 * SPAN_BYTES
    }

    /// Returns whether a record waits for its dead letter.
    pub(super) fn has_held(&self) -> bool {
        self.held_count > 0
    }

    /// Returns the records that wait for their dead letters, in the order of their offsets.
    pub(super) fn held(&self) -> impl Iterator<Item = HeldRecord> {
        let spans = self.spans.iter().filter_map(|(start, span)| {
            let (cause, deliveries) = span.state.mark().held()?;
            Some((start.0..span.end.0).map(move |offset| HeldRecord { offset: Offset(offset), cause, deliveries }))
        });
        spans.flatten()
    }

    /// Completes records that [`ShareWindow::held`] has returned.
    pub(super) fn archive(&mut self, records: &[HeldRecord]) {
        for run in records.chunk_by(|one, next| one.offset.next() == next.offset) {
            self.update(run[0].offset..run[0].offset.plus(run.len() as i64), |_| RecordState::Complete);
        }
    }

    /// Completes all held records.
    pub(super) fn archive_all(&mut self) {
        self.archive(&Vec::from_iter(self.held()));
    }

    /// Returns the first consecutive offsets from `from` on that may be acquired. The log may end
    /// before them.
    pub(super) fn next_available(&self, from: Offset, rules: WindowConfig) -> Option<Range<Offset>> {
        self.first_available(from..self.limit(rules)).map(|(range, _)| range)
    }

    /// Acquires the available records of a batch, and adds them to `acquired`, the records that the
    /// fetch has got from this window so far. Returns whether the next batch should be offered.
    pub(super) fn acquire(
        &mut self,
        now: Tick,
        rules: WindowConfig,
        batch: Range<Offset>,
        demand: &mut FetchDemand,
        acquired: &mut Vec<Acquired>,
    ) -> bool {
        let (limit, is_strict) = (self.limit(rules), demand.mode == AcquireMode::RecordLimit);
        if batch.start >= limit {
            return false;
        }
        let end = batch.end.min(if is_strict { limit } else { self.start.plus(OFFSETS_MAX) });
        while let Some((available, failed)) = self.first_available(batch.start..end) {
            let suspects_max = rules.suspects_max(batch.end.since(batch.start), failed);
            if (suspects_max.is_some() && !acquired.is_empty()) || (is_strict && demand.records <= 0) {
                return false;
            }
            let limits = suspects_max.into_iter().chain(is_strict.then_some(demand.records));
            let length = limits.fold(available.end.since(available.start), i64::min);
            let (offsets, deliveries) = (available.start..available.start.plus(length), failed + 1);
            let state = RecordState::Acquired { deliveries, holder: demand.holder, until: now.plus_ms(rules.lock_ms) };
            self.update(offsets.clone(), |_| state);
            demand.records -= length;
            push_acquired(acquired, Acquired { offsets, deliveries }, demand.range_length);
            if suspects_max.is_some() {
                return false;
            }
        }
        demand.records > 0
    }

    /// Completes the available offsets of a range that has nothing to deliver: a gap in the log, a
    /// control batch or an aborted batch. Returns false if the range is beyond the window's limit.
    pub(super) fn skip(&mut self, rules: WindowConfig, range: Range<Offset>) -> bool {
        let is_within = range.start < self.limit(rules);
        if is_within {
            self.update(range, |state| match state {
                RecordState::Acquired { .. } | RecordState::Archiving { .. } => state,
                _ => RecordState::Complete,
            });
        }
        is_within
    }

    /// Completes the offsets before the start of the log, unless they may still get a dead letter.
    pub(super) fn follow_log_start(&mut self, rules: WindowConfig, log_start: Offset) {
        self.update(self.start..log_start, |state| match state {
            RecordState::Acquired { .. } if rules.has_queue => state,
            RecordState::Archiving { .. } => state,
            _ => RecordState::Complete,
        });
    }

    /// Applies all acknowledgements or none. They must be in the order of their offsets, without
    /// overlaps. Offsets before the start offset are complete already, and are ignored.
    pub(super) fn acknowledge(
        &mut self,
        now: Tick,
        rules: WindowConfig,
        holder: LockHolder,
        acknowledgements: &[Acknowledgement],
    ) -> Result<(), NotHeld> {
        self.expire(now, rules);
        let ranges = || acknowledgements.iter().flat_map(Acknowledgement::ranges);
        if !ranges().all(|(range, ack_type)| self.may_acknowledge(holder, range, ack_type)) {
            return Err(NotHeld);
        }
        for (range, ack_type) in ranges() {
            self.update(range, |state| match (state, ack_type) {
                (RecordState::Acquired { deliveries, .. }, AcknowledgeType::Release) => {
                    rules.after_failure(now, deliveries)
                }
                (RecordState::Acquired { deliveries, .. }, AcknowledgeType::Reject) => {
                    rules.given_up(HoldCause::Rejected, deliveries)
                }
                (RecordState::Acquired { deliveries, .. }, AcknowledgeType::Renew) => {
                    RecordState::Acquired { deliveries, holder, until: now.plus_ms(rules.lock_ms) }
                }
                _ => RecordState::Complete,
            });
        }
        Ok(())
    }

    fn may_acknowledge(&self, holder: LockHolder, range: Range<Offset>, ack_type: AcknowledgeType) -> bool {
        let allows = |state: RecordState| {
            state.is_held_by(holder) || (ack_type, state) == (AcknowledgeType::Gap, RecordState::Complete)
        };
        range.end <= self.end() && self.spans_in(range).all(|(_, state)| allows(state))
    }

    /// Ends the locks of a session that has ended. Their deliveries count as failed, because one of
    /// the records may have crashed the member.
    pub(super) fn release(&mut self, now: Tick, rules: WindowConfig, holder: LockHolder) {
        self.update(self.start..self.end(), |state| match state {
            RecordState::Acquired { deliveries, .. } if state.is_held_by(holder) => {
                rules.after_failure(now, deliveries)
            }
            _ => state,
        });
    }

    /// Undoes an acquisition whose records were never sent.
    pub(super) fn take_back(&mut self, holder: LockHolder, offsets: Range<Offset>) {
        self.update(offsets, |state| match state {
            RecordState::Acquired { deliveries, .. } if state.is_held_by(holder) => {
                RecordState::Available { deliveries: deliveries - 1 }
            }
            _ => state,
        });
    }

    /// Ends the delays and the locks whose time has passed. The deliveries count as failed.
    pub(super) fn expire(&mut self, now: Tick, rules: WindowConfig) {
        if self.deadline.is_none_or(|deadline| deadline > now) {
            return;
        }
        self.deadline = None;
        self.update(self.start..self.end(), |state| match state {
            RecordState::Acquired { deliveries, until, .. } if until <= now => rules.after_failure(now, deliveries),
            RecordState::Delayed { deliveries, until } if until <= now => RecordState::Available { deliveries },
            _ => state,
        });
    }

    /// Returns the offset after the last span.
    fn end(&self) -> Offset {
        self.spans.last_key_value().map_or(self.start, |(_, span)| span.end)
    }

    /// Returns the offset at or after which no batch may begin to be acquired.
    fn limit(&self, rules: WindowConfig) -> Offset {
        self.end().max(self.start.plus(rules.in_flight_max)).min(self.start.plus(OFFSETS_MAX))
    }

    /// Returns the first consecutive available offsets of `range`, with their number of deliveries.
    fn first_available(&self, range: Range<Offset>) -> Option<(Range<Offset>, u8)> {
        let new = (range.start.max(self.end())..range.end, RecordState::NEW);
        self.spans_in(range).chain([new]).find_map(|(range, state)| match state {
            RecordState::Available { deliveries } if !range.is_empty() => Some((range, deliveries)),
            _ => None,
        })
    }

    /// Returns the parts of the spans that lie in `range`.
    fn spans_in(&self, range: Range<Offset>) -> impl Iterator<Item = (Range<Offset>, RecordState)> {
        let first = self.spans.range(..=range.start).next_back().map_or(self.start, |(start, _)| *start);
        let spans = self.spans.range(first..).take_while(move |(start, _)| **start < range.end);
        let parts = spans.map(move |(start, span)| (range.start.max(*start)..range.end.min(span.end), span.state));
        parts.filter(|(part, _)| !part.is_empty())
    }

    /// Changes the states of the offsets in `range`, and restores the invariants.
    fn update(&mut self, range: Range<Offset>, change: impl Fn(RecordState) -> RecordState) {
        let range = range.start.max(self.start)..range.end;
        if range.is_empty() {
            return;
        }
        if range.end > self.end() {
            self.spans.insert(self.end(), WindowSpan { end: range.end, state: RecordState::NEW });
        }
        self.split_at(range.start);
        self.split_at(range.end);
        for (start, span) in self.spans.range_mut(range.clone()) {
            let state = change(span.state);
            self.version += u64::from(state.mark() != span.state.mark());
            self.deadline = self.deadline.into_iter().chain(state.expiry()).min();
            let held_change = i64::from(state.is_archiving()) - i64::from(span.state.is_archiving());
            self.held_count += held_change * span.end.since(*start);
            span.state = state;
        }
        let starts: Vec<Offset> = self.spans.range(range.start..=range.end).map(|(start, _)| *start).collect();
        starts.into_iter().for_each(|start| self.merge_at(start));
        self.trim();
    }

    fn split_at(&mut self, at: Offset) {
        if let Some((_, span)) = self.spans.range_mut(..at).next_back().filter(|(_, span)| span.end > at) {
            let second = *span;
            span.end = at;
            self.spans.insert(at, second);
        }
    }

    /// Joins the span that begins at `at` with the one before it, if their states are equal.
    fn merge_at(&mut self, at: Offset) {
        let second = self.spans[&at];
        if let Some((_, first)) = self.spans.range_mut(..at).next_back().filter(|(_, it)| it.state == second.state) {
            first.end = second.end;
            self.spans.remove(&at);
        }
    }

    fn trim(&mut self) {
        if let Some(first) = self.spans.first_entry().filter(|first| first.get().state == RecordState::Complete) {
            self.start = first.remove().end;
        }
        if let Some(last) = self.spans.last_entry().filter(|last| last.get().state == RecordState::NEW) {
            last.remove();
        }
    }
}

/// Adds `next` to the last range if it continues this range, and the range is still short.
fn push_acquired(acquired: &mut Vec<Acquired>, next: Acquired, range_length: i64) {
    match acquired.last_mut() {
        Some(Acquired { offsets, deliveries })
            if (offsets.end, *deliveries) == (next.offsets.start, next.deliveries)
                && offsets.end.since(offsets.start) < range_length =>
        {
            offsets.end = next.offsets.end;
        }
        _ => acquired.push(next),
    }
}
