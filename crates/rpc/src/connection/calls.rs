//! Requests that have no response yet: those of this end, and those of the other end.
//!
//! Each request gets exactly one response, also if it is cancelled. A request takes its bytes and
//! those of its largest response from the limit that the other end has announced, until the
//! response arrives. Both ends therefore count the same bytes, and an end that exceeds the limit
//! violates the protocol.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_base::sync::{Semaphore, Units, oneshot};
use ailurus_rt as rt;

use crate::protocol::frame::{FrameError, Received};

/// Memory that a request takes beside its content, as an upper estimate. It limits the number of
/// requests.
const CALL_MEMORY: u64 = 1024;

/// Returns what a request takes from the limit for calls.
pub(crate) fn cost(request_bytes: usize, response_bytes_max: u32) -> u64 {
    CALL_MEMORY + request_bytes as u64 + u64::from(response_bytes_max)
}

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallOutcome {
    /// The content is the response.
    Served,
    /// No layer of the other broker serves the channel, for example because the broker starts.
    Unserved,
    /// The response is larger than the request allows.
    TooLarge,
    /// The request was cancelled.
    Cancelled,
}

impl CallOutcome {
    const ALL: [CallOutcome; 4] =
        [CallOutcome::Served, CallOutcome::Unserved, CallOutcome::TooLarge, CallOutcome::Cancelled];

    /// Returns the number in a frame.
    pub(crate) fn code(self) -> u8 {
        self as u8
    }

    /// Returns the outcome with this number in a frame.
    pub(crate) fn from_code(code: u8) -> Option<CallOutcome> {
        CallOutcome::ALL.get(usize::from(code)).copied()
    }
}

/// The requests of this end.
pub(crate) struct Calls {
    /// The free bytes of the limit that the other end has announced.
    space: Rc<Semaphore>,
    space_bytes: u64,
    open: RefCell<HashMap<u32, OpenCall>>,
    next_id: Cell<u32>,
}

/// A request without a response.
struct OpenCall {
    /// `None` if the caller no longer waits.
    caller: Option<oneshot::Sender<(CallOutcome, Received)>>,
    response_bytes_max: u32,
    _space: Units,
}

impl Calls {
    pub(crate) fn new(space_bytes: u32) -> Self {
        let space_bytes = u64::from(space_bytes);
        Calls { space: Semaphore::new(space_bytes), space_bytes, open: RefCell::default(), next_id: Cell::new(0) }
    }

    /// Waits until the other end can take a request with this cost. A request that costs more than
    /// the limit waits until it is the only one.
    pub(crate) async fn reserve(&self, cost: u64) -> Units {
        self.space.acquire(cost.min(self.space_bytes)).await
    }

    /// Registers a request. Returns its id, and the future of its response.
    pub(crate) fn begin(
        &self,
        space: Units,
        response_bytes_max: u32,
    ) -> (u32, oneshot::Receiver<(CallOutcome, Received)>) {
        let mut open = self.open.borrow_mut();
        while open.contains_key(&self.next_id.get()) {
            self.next_id.set(self.next_id.get().wrapping_add(1));
        }
        let id = self.next_id.replace(self.next_id.get().wrapping_add(1));
        let (caller, response) = oneshot::channel();
        open.insert(id, OpenCall { caller: Some(caller), response_bytes_max, _space: space });
        (id, response)
    }

    /// Notes that the caller no longer waits. Returns true if the request has no response yet.
    pub(crate) fn abandon(&self, id: u32) -> bool {
        self.open.borrow_mut().get_mut(&id).and_then(|open| open.caller.take()).is_some()
    }

    /// Passes a response to its caller. Fails if no request allows this response.
    pub(crate) fn finish(&self, id: u32, outcome: CallOutcome, response: Received) -> Result<(), FrameError> {
        let open = self.open.borrow_mut().remove(&id);
        let open = open.ok_or(FrameError::Malformed("a response belongs to no request"))?;
        if response.bytes() as u64 > u64::from(open.response_bytes_max) {
            return Err(FrameError::Malformed("a response is larger than its request allows"));
        }
        if let Some(caller) = open.caller {
            // The caller may have been dropped in this moment.
            _ = caller.send((outcome, response));
        }
        Ok(())
    }

    /// Returns whether all requests have their responses.
    pub(crate) fn is_empty(&self) -> bool {
        self.open.borrow().is_empty()
    }

    /// Fails all requests.
    pub(crate) fn clear(&self) {
        let dropped = self.open.take();
        drop(dropped);
    }
}

/// The requests of the other end that this end works on.
pub(crate) struct Served {
    /// The free bytes of the limit that this end has announced.
    space: Rc<Semaphore>,
    space_bytes: u64,
    tasks: RefCell<HashMap<u32, (rt::Task<()>, Units)>>,
}

impl Served {
    pub(crate) fn new(space_bytes: u32) -> Self {
        let space_bytes = u64::from(space_bytes);
        Served { space: Semaphore::new(space_bytes), space_bytes, tasks: RefCell::default() }
    }

    /// Returns the space for a request with this cost, or `None` if the other end has exceeded the
    /// limit.
    pub(crate) fn admit(&self, cost: u64) -> Option<Units> {
        self.space.try_acquire(cost.min(self.space_bytes))
    }

    /// Registers the task that works on a request. Returns false if the id is in use.
    pub(crate) fn begin(&self, id: u32, task: rt::Task<()>, space: Units) -> bool {
        self.tasks.borrow_mut().insert(id, (task, space)).is_none()
    }

    /// Removes a request. Returns its task and its space, or `None` if it has ended.
    pub(crate) fn end(&self, id: u32) -> Option<(rt::Task<()>, Units)> {
        self.tasks.borrow_mut().remove(&id)
    }

    /// Returns whether all requests have ended.
    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.borrow().is_empty()
    }

    /// Cancels all requests.
    pub(crate) fn clear(&self) {
        let cancelled = self.tasks.take();
        drop(cancelled);
    }
}
