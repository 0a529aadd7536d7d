//! The events of one shard on their way to one destination.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_rt::{self as rt, Instant};
use ailurus_security::audit::{AuditEvent, AuditTicket, AuditTime, Backlog, Batch, Category};

/// The statistics of one output since the broker started.
#[derive(Clone, Copy, Debug, Default)]
pub struct OutputStats {
    /// Events that were accepted, by [`Category`].
    pub accepted: [u64; Category::ALL.len()],
    /// Events that found no memory, by [`Category`].
    pub dropped: [u64; Category::ALL.len()],
    /// Records that are durable.
    pub records: u64,
    /// The time for which the present batch has been waiting to become durable.
    pub waiting: Duration,
}

/// A backlog, and the progress of the one task that writes it.
pub(super) struct AuditOutput {
    backlog: RefCell<Backlog>,
    /// The records up to this ticket are durable.
    written: Cell<AuditTicket>,
    /// The time at which the present batch was taken. `None` while the writer is idle.
    busy_since: Cell<Option<Instant>>,
    is_closing: Cell<bool>,
    /// Notified when the writer may have work.
    work: Notify,
    /// Notified when memory was freed or a batch was written.
    progress: Notify,
    stats: RefCell<OutputStats>,
}

impl AuditOutput {
    pub(super) fn new(backlog: Backlog) -> AuditOutput {
        AuditOutput {
            backlog: RefCell::new(backlog),
            written: Cell::default(),
            busy_since: Cell::new(None),
            is_closing: Cell::new(false),
            work: Notify::new(),
            progress: Notify::new(),
            stats: RefCell::default(),
        }
    }

    /// Adds an event. Returns `None` if it is dropped.
    pub(super) fn add(&self, event: &AuditEvent<'_>) -> Option<AuditTicket> {
        let ticket = self.backlog.borrow_mut().add(event, now());
        let mut stats = self.stats.borrow_mut();
        let counts = if ticket.is_some() { &mut stats.accepted } else { &mut stats.dropped };
        counts[event.category() as usize] += 1;
        if !ticket.is_some_and(|ticket| self.has_written(ticket)) {
            self.work.notify_all();
        }
        ticket
    }

    pub(super) fn add_note(&self, kind: &'static str) {
        self.backlog.borrow_mut().add_note(kind, now());
        self.work.notify_all();
    }

    pub(super) fn has_room_for(&self, event: &AuditEvent<'_>) -> bool {
        self.backlog.borrow_mut().has_room_for(event)
    }

    pub(super) fn has_written(&self, ticket: AuditTicket) -> bool {
        ticket <= self.written.get()
    }

    /// Returns whether every event so far is in a durable record.
    pub(super) fn is_flushed(&self) -> bool {
        self.busy_since.get().is_none() && self.backlog.borrow().next_work().is_none()
    }

    /// Returns the number of events that are in no batch yet.
    pub(super) fn unreported(&self) -> u64 {
        self.backlog.borrow().unreported()
    }

    pub(super) fn set_window(&self, window: Duration) {
        if !self.is_closing.get() {
            self.backlog.borrow_mut().set_window(window);
            self.work.notify_all();
        }
    }

    /// Stops merging events, because the broker is about to stop.
    pub(super) fn flush_now(&self) {
        self.set_window(Duration::ZERO);
        self.is_closing.set(true);
    }

    /// Returns the time for which the present batch has been waiting to become durable.
    pub(super) fn waiting(&self) -> Duration {
        self.busy_since.get().map_or(Duration::ZERO, Instant::elapsed)
    }

    pub(super) fn stats(&self) -> OutputStats {
        OutputStats { waiting: self.waiting(), ..*self.stats.borrow() }
    }

    /// Waits until `condition` holds. Returns false if one batch takes longer than `patience`.
    pub(super) async fn until(&self, patience: Duration, condition: impl Fn() -> bool) -> bool {
        while !condition() {
            let left = patience.saturating_sub(self.waiting());
            if left.is_zero() {
                return false;
            }
            let _checked_above = rt::timeout(left, self.progress.notified()).await;
        }
        true
    }

    /// Waits for the next batch. The writer must report it with [`AuditOutput::on_written`].
    pub(super) async fn next_batch(&self) -> Batch {
        loop {
            let batch = self.backlog.borrow_mut().take(now());
            self.progress.notify_all();
            if let Some(batch) = batch {
                self.busy_since.set(Some(rt::now()));
                return batch;
            }
            let next = self.backlog.borrow().next_work();
            match next {
                Some(at) => _ = rt::timeout(at.saturating_sub(now().steady), self.work.notified()).await,
                None => self.work.notified().await,
            }
        }
    }

    pub(super) fn on_written(&self, batch: &Batch) {
        assert!(batch.upto >= self.written.get(), "batches are written in order");
        self.written.set(batch.upto);
        self.busy_since.set(None);
        self.stats.borrow_mut().records += batch.records.len() as u64;
        self.progress.notify_all();
    }
}

fn now() -> AuditTime {
    AuditTime { unix_ms: rt::unix_ms(), steady: rt::now() - Instant::ZERO }
}
