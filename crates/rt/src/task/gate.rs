//! Orderly shutdown of tasks: a [`Gate`] counts the tasks that are working, and a [`StopRequest`]
//! asks tasks to stop.

use ailurus_base::sync::{Notify, Watch};
use std::cell::Cell;
use std::rc::Rc;

/// A counter of the tasks that use a component. Each of these tasks holds a [`Pass`].
/// [`Gate::close`] refuses new passes and waits until all existing ones are dropped.
#[derive(Clone, Default)]
pub struct Gate(Rc<GateState>);

#[derive(Default)]
struct GateState {
    inside: Watch<usize>,
    closed: Cell<bool>,
}

/// The error of [`Gate::enter`]: the gate is closed, so the task must not start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("closed")]
pub struct Closed;

/// The permission to use the component behind a [`Gate`]. Drop it when the work is done.
pub struct Pass(Rc<GateState>);

impl Gate {
    /// Creates an open gate without passes.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a pass, unless the gate is closed.
    pub fn enter(&self) -> Result<Pass, Closed> {
        if self.0.closed.get() {
            return Err(Closed);
        }
        self.0.inside.set(self.0.inside.get() + 1);
        Ok(Pass(self.0.clone()))
    }

    /// Closes the gate and waits until all passes are dropped. May be called more than once.
    pub async fn close(&self) {
        self.0.closed.set(true);
        self.0.inside.until(|inside| inside == 0).await;
    }

    /// Gives out passes again.
    pub fn reopen(&self) {
        self.0.closed.set(false);
    }

    /// Returns whether the gate refuses passes.
    pub fn is_closed(&self) -> bool {
        self.0.closed.get()
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.0.inside.set(self.0.inside.get() - 1);
    }
}

/// A request to stop, shared by all clones on the shard.
#[derive(Clone, Default)]
pub struct StopRequest(Rc<AbortState>);

#[derive(Default)]
struct AbortState {
    requested: Cell<bool>,
    changed: Notify,
}

impl StopRequest {
    /// Creates a `StopRequest` that has not been made yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Requests the stop. This cannot be undone.
    pub fn request(&self) {
        self.0.requested.set(true);
        self.0.changed.notify_all();
    }

    /// Returns true once the stop has been requested.
    pub fn is_requested(&self) -> bool {
        self.0.requested.get()
    }

    /// Waits until the stop is requested.
    pub async fn requested(&self) {
        self.0.changed.until(|| self.is_requested().then_some(())).await;
    }
}
