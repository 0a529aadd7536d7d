//! The connections of one shard: the tasks that accept them, and the ones that are open.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

use ailurus_rt::net::Unauthenticated;
use ailurus_rt::{self as rt, StopRequest};

use crate::connection::liveness::Liveness;

/// The connections that a shard serves.
#[derive(Default)]
pub(crate) struct Connections {
    open: RefCell<Vec<Weak<Liveness>>>,
    count: Cell<usize>,
    /// Set when the server closes all connections. No further connection is registered then.
    closing: Cell<bool>,
    /// The tasks that accept connections on this shard, one for each of its sockets.
    accepting: RefCell<Vec<(StopRequest, rt::Task<()>)>>,
    unauthenticated: Rc<Unauthenticated>,
    /// The number of connections of each listener, by its index. Only one shard counts them.
    per_listener: RefCell<BTreeMap<usize, usize>>,
    /// The task that closes idle connections.
    sweeper: Cell<Option<rt::Task<()>>>,
}

/// A connection that the shard serves. Dropping this value removes it from the shard's count.
pub(crate) struct RegisteredConnection {
    connections: Rc<Connections>,
}

impl Drop for RegisteredConnection {
    fn drop(&mut self) {
        self.connections.count.set(self.connections.count.get() - 1);
        // Removing each one at once would take quadratic time when many clients leave together.
        let mut open = self.connections.open.borrow_mut();
        if open.len() > 2 * self.connections.count.get() {
            open.retain(|liveness| liveness.strong_count() > 0);
        }
    }
}

/// A connection in the count of its listener. Dropping this value frees its place.
pub(crate) struct ListenerPlace {
    connections: Rc<Connections>,
    listener: usize,
}

impl Drop for ListenerPlace {
    fn drop(&mut self) {
        self.connections.per_listener.borrow_mut().entry(self.listener).and_modify(|count| *count -= 1);
    }
}

impl Connections {
    /// Counts a connection of the listener with this index. Returns `None` if it already has `most`
    /// connections.
    pub(crate) fn take_place(self: &Rc<Self>, listener: usize, most: usize) -> Option<ListenerPlace> {
        let mut counts = self.per_listener.borrow_mut();
        let count = counts.entry(listener).or_default();
        (*count < most).then(|| {
            *count += 1;
            ListenerPlace { connections: self.clone(), listener }
        })
    }

    /// Returns the connections that are not authenticated yet.
    pub(crate) fn unauthenticated(&self) -> &Rc<Unauthenticated> {
        &self.unauthenticated
    }

    /// Keeps the task that closes idle connections, until the server closes all of them.
    pub(crate) fn sweep_by(&self, sweeper: rt::Task<()>) {
        self.sweeper.set(Some(sweeper));
    }

    /// Starts to accept connections on this shard.
    pub(crate) fn accept<F: Future<Output = ()> + 'static>(&self, accepting: impl FnOnce(StopRequest) -> F) {
        let stop = StopRequest::new();
        let task = rt::spawn(rt::TaskClass::Kafka, accepting(stop.clone()));
        self.accepting.borrow_mut().push((stop, task));
    }

    /// Closes the listening sockets of this shard.
    pub(crate) async fn stop_accepting(&self) {
        let accepting = self.accepting.take();
        for (stop, task) in accepting {
            stop.request();
            task.await;
        }
    }

    /// Adds an admitted connection. Returns `None` if the server is closing all connections.
    pub(crate) fn register(self: &Rc<Self>, liveness: &Rc<Liveness>) -> Option<RegisteredConnection> {
        if self.closing.get() {
            return None;
        }
        self.count.set(self.count.get() + 1);
        self.open.borrow_mut().push(Rc::downgrade(liveness));
        Some(RegisteredConnection { connections: self.clone() })
    }

    /// Returns the open connections.
    pub(crate) fn open(&self) -> Vec<Rc<Liveness>> {
        self.open.borrow().iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns the number of connections whose tasks have not ended.
    pub(crate) fn count(&self) -> usize {
        self.count.get()
    }

    /// Closes all connections and drops their requests. A connection that is still being handed to
    /// this shard is refused from now on.
    pub(crate) fn close(&self) {
        self.sweeper.set(None);
        self.closing.set(true);
        for liveness in self.open() {
            liveness.send_away();
        }
    }
}
