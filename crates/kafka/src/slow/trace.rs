//! The handle with which a running request is measured.

use std::cell::RefMut;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;

use ailurus_rt::{self as rt, Instant};

use super::log::{RunningMeasurements, SlowLog};
use super::record::Measurements;
use super::stage::Stage;
use crate::connection::client_context::ClientContext;

/// Measures one request from its first stage until [`RequestTrace::end`]. A request whose trace is
/// dropped before that counts as abandoned. Does nothing unless `slow.request.enable` is set.
#[derive(Default)]
pub(crate) struct RequestTrace(Option<ActiveTrace>);

struct ActiveTrace {
    log: Rc<SlowLog>,
    client: Rc<ClientContext>,
    measured: RunningMeasurements,
}

impl RequestTrace {
    /// Returns a trace without stages.
    pub(crate) fn new(log: &Rc<SlowLog>, client: &Rc<ClientContext>) -> Self {
        let active = || ActiveTrace { log: log.clone(), client: client.clone(), measured: log.take_spare() };
        RequestTrace(log.is_enabled().then(active))
    }

    /// Borrows the measurements, if there are any. The borrow must not be held across an await.
    #[inline]
    pub(crate) fn measured(&self) -> Option<RefMut<'_, Measurements>> {
        self.0.as_ref().map(|active| active.measured.borrow_mut())
    }

    /// Returns the current stage.
    pub(crate) fn stage(&self) -> Option<Stage> {
        self.measured()?.timeline.current()
    }

    /// Begins `stage` now.
    pub(crate) fn enter(&self, stage: Stage) {
        if let Some(mut measured) = self.measured() {
            measured.timeline.enter(stage, rt::now());
        }
    }

    /// Begins `stage` at a time that the caller has read already.
    #[inline]
    pub(crate) fn enter_at(&self, stage: Stage, at: Instant) {
        if let Some(mut measured) = self.measured() {
            measured.timeline.enter(stage, at);
        }
    }

    /// Begins a wait that the client has asked for, up to `end`.
    pub(crate) fn enter_wait(&self, at: Instant, end: Instant) {
        if let Some(mut measured) = self.measured() {
            measured.timeline.enter_wait(at, end);
        }
    }

    /// Gives the current stage another name.
    pub(crate) fn rename(&self, stage: Stage) {
        if let Some(mut measured) = self.measured() {
            measured.timeline.rename(stage);
        }
    }

    /// Notes the size of the response.
    pub(crate) fn set_response_bytes(&self, bytes: usize) {
        if let Some(mut measured) = self.measured() {
            measured.response_bytes = bytes;
        }
    }

    /// Runs `work`. If it has to wait, the request is in `stage` until `work` ends, and then
    /// returns to its earlier stage. Otherwise the clock is not read.
    pub(crate) fn waiting_in<F: Future + Unpin>(&self, stage: Stage, mut work: F) -> impl Future<Output = F::Output> {
        let mut earlier = None;
        poll_fn(move |context| {
            let poll = Pin::new(&mut work).poll(context);
            match (poll.is_pending(), earlier) {
                (true, None) => earlier = Some(self.begin_waiting(stage)),
                (false, Some(earlier)) => self.enter(earlier),
                _ => {}
            }
            poll
        })
    }

    /// Begins `stage`, and returns the stage that follows it.
    #[cold]
    fn begin_waiting(&self, stage: Stage) -> Stage {
        let earlier = self.stage().unwrap_or(Stage::Receive);
        self.enter(stage);
        earlier
    }

    /// Ends a request whose response has been delivered, or that needs none.
    pub(crate) fn end_now(mut self) {
        if let Some(active) = self.0.take() {
            active.end(rt::now(), false);
        }
    }

    /// Ends a request whose response has been sent at `at`.
    pub(crate) fn end(mut self, at: Instant) {
        if let Some(active) = self.0.take() {
            active.end(at, false);
        }
    }
}

impl ActiveTrace {
    fn end(self, at: Instant, is_abandoned: bool) {
        let ActiveTrace { log, client, mut measured } = self;
        let ended = measured.get_mut();
        if ended.api.is_some() {
            ended.timeline.end_wait(at);
            log.on_ended(ended, at, is_abandoned, || (client.principal().clone(), client.address()));
        }
        log.put_spare(measured);
    }
}

impl Drop for RequestTrace {
    #[inline]
    fn drop(&mut self) {
        if let Some(active) = self.0.take() {
            active.end(rt::now(), true);
        }
    }
}
