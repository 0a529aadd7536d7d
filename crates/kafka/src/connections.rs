//! The connections of one shard: the task that accepts them, and the ones that are open.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use ailurus_rt::{self as rt, Abort};

use crate::liveness::Liveness;

/// The connections that a shard serves.
#[derive(Default)]
pub(crate) struct Connections {
    open: RefCell<Vec<Weak<Liveness>>>,
    count: Cell<usize>,
    /// Set when the server closes all connections. No further connection is registered then.
    closing: Cell<bool>,
    /// The task that accepts connections on this shard, if the shard has a listener.
    accepting: RefCell<Option<(Abort, rt::Task<()>)>>,
    /// The task that closes idle connections.
    sweeper: Cell<Option<rt::Task<()>>>,
}

/// A connection that the shard serves. Dropping this value removes it from the shard's count.
pub(crate) struct Registered {
    connections: Rc<Connections>,
}

impl Drop for Registered {
    fn drop(&mut self) {
        self.connections.count.set(self.connections.count.get() - 1);
        self.connections.open.borrow_mut().retain(|liveness| liveness.strong_count() > 0);
    }
}

impl Connections {
    /// Keeps the task that closes idle connections, until the server closes all of them.
    pub(crate) fn sweep_by(&self, sweeper: rt::Task<()>) {
        self.sweeper.set(Some(sweeper));
    }

    /// Starts to accept connections on this shard.
    pub(crate) fn accept<F: Future<Output = ()> + 'static>(&self, accepting: impl FnOnce(Abort) -> F) {
        let stop = Abort::new();
        let task = rt::spawn(rt::TaskClass::Kafka, accepting(stop.clone()));
        let before = self.accepting.replace(Some((stop, task)));
        assert!(before.is_none(), "a shard has one listener");
    }

    /// Closes the listener of this shard, if it has one.
    pub(crate) async fn stop_accepting(&self) {
        let accepting = self.accepting.take();
        if let Some((stop, task)) = accepting {
            stop.request();
            task.await;
        }
    }

    /// Adds an admitted connection. Returns `None` if the server is closing all connections.
    pub(crate) fn register(self: &Rc<Self>, liveness: &Rc<Liveness>) -> Option<Registered> {
        if self.closing.get() {
            return None;
        }
        self.count.set(self.count.get() + 1);
        self.open.borrow_mut().push(Rc::downgrade(liveness));
        Some(Registered { connections: self.clone() })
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
            liveness.shut_down();
        }
    }
}
