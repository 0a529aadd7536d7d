//! Runs the schema work of one shard on the thread pool, one piece at a time. Files need the pool
//! too.

use std::rc::Rc;

use ailurus_base::sync::{Semaphore, Units, oneshot};
use ailurus_rt as rt;

/// A handle to one queue of work.
#[derive(Clone)]
pub(crate) struct SchemaWorker {
    turn: Rc<Semaphore>,
    place: Rc<Semaphore>,
}

impl SchemaWorker {
    pub(crate) fn new() -> Self {
        SchemaWorker { turn: Semaphore::new(1), place: Semaphore::new(1) }
    }

    /// Runs `work` when its turn has come. If the future is dropped, the turn lasts until `work`
    /// has ended.
    pub(crate) async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let (turn, (sender, result)) = (self.turn.acquire(1).await, oneshot::channel());
        let run = async move {
            _ = sender.send(rt::run_blocking(work).await);
            drop(turn);
        };
        rt::spawn(rt::TaskClass::Kafka, run).detach();
        result.await.expect("the task always sends")
    }

    /// Waits until the caller may keep a parsed schema between pieces of work. This limits the
    /// memory of such schemas.
    pub(crate) async fn place(&self) -> Units {
        self.place.acquire(1).await
    }
}
