//! Threads that are not shards, such as the admin server: how they are started, and how they call
//! services on shards.

use crate::calls::hub::Hub;
use crate::calls::sharded::{Lane, Sharded};
use crate::reactor::shard::Shard;
use crate::reactor::thread::{BACKGROUND_NICENESS, start_thread_on};
use crate::task::boxed::LocalBoxFuture;
use crate::task::spawn_inline;
use ailurus_model::ShardId;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::thread::JoinHandle;

/// A handle with which any thread can call services on all shards. Each shard has a bounded queue
/// for these calls and checks it after the queues from other shards.
#[derive(Clone)]
pub struct Outside {
    hub: Arc<Hub>,
}

/// The reason why a call from another thread was not completed. The caller should report it to its
/// client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallRefused {
    /// The queue of the shard is full.
    #[error("too many requests wait")]
    Overloaded,
    /// The runtime has stopped, or stopped before the call was completed.
    #[error("the broker is stopping")]
    Stopped,
}

impl Outside {
    /// Returns a handle to the current runtime. Call this on a shard and pass the handle to the
    /// other thread.
    ///
    /// # Panics
    /// Panics outside a shard.
    pub fn get() -> Outside {
        Outside { hub: Shard::with(|shard| shard.hub.clone()) }
    }

    /// Returns the number of shards.
    pub fn shard_count(&self) -> u16 {
        self.hub.shards()
    }

    /// Runs `f` with the instance of `service` on shard `to`, in the task class of [`Lane::Admin`].
    /// The returned call can be awaited on any executor, or waited for with [`OutsideCall::wait`].
    pub fn call<S, R: Send + 'static>(
        &self,
        service: Sharded<S>,
        to: ShardId,
        f: impl FnOnce(Rc<S>) -> LocalBoxFuture<R> + Send + 'static,
    ) -> Result<OutsideCall<R>, CallRefused> {
        let (sender, receiver) = oneshot::channel();
        let job = move |shard: &Rc<Shard>| {
            let Some(part) = service.try_local() else { return };
            let future = f(part);
            // The caller may have dropped the receiver. The answer is then not needed.
            let answer: LocalBoxFuture<()> = Box::pin(async move { _ = sender.send(future.await) });
            spawn_inline(shard, Lane::Admin.class(), answer).detach();
        };
        let inbox = self.hub.inboxes.get(usize::from(to.0)).ok_or(CallRefused::Stopped)?;
        if self.hub.phase.is_stopping() || inbox.closed.load(Ordering::Acquire) {
            return Err(CallRefused::Stopped);
        }
        inbox.outside.push(Box::new(job)).map_err(|_| CallRefused::Overloaded)?;
        inbox.wake_if_parked();
        Ok(OutsideCall(AnswerReceiver::Unpolled(Some(receiver))))
    }
}

/// Starts a thread that is not a shard. The thread may run on all CPUs of the process, even if it
/// is started on a shard that is bound to one of them.
///
/// # Errors
/// Returns the error of the operating system.
pub fn start_thread<T: Send + 'static>(
    name: &str,
    f: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    let cpus = Shard::try_with(|shard| shard.hub.cpus).flatten();
    start_thread_on(cpus, name, f)
}

/// Like [`start_thread`], for long steps of work that must not delay a shard on the same CPU. The
/// thread and those that it starts get a quarter of a CPU that a shard uses fully.
///
/// # Errors
/// Returns the error of the operating system.
pub fn start_background_thread<T: Send + 'static>(
    name: &str,
    f: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    start_thread(name, move || {
        // A sandbox may forbid the call. The thread then has the priority of the shards.
        _ = rustix::process::nice(BACKGROUND_NICENESS);
        f()
    })
}

/// The future of the result of [`Outside::call`].
pub struct OutsideCall<R>(AnswerReceiver<R>);

enum AnswerReceiver<R> {
    Unpolled(Option<oneshot::Receiver<R>>),
    Polled(oneshot::AsyncReceiver<R>),
}

impl<R> OutsideCall<R> {
    /// Blocks the current thread until the result has arrived.
    ///
    /// # Panics
    /// Panics on a shard, because a shard must never block. Also panics if the call has already
    /// been polled.
    pub fn wait(self) -> Result<R, CallRefused> {
        assert!(Shard::try_with(|_| ()).is_none(), "a shard never blocks");
        match self.0 {
            AnswerReceiver::Unpolled(Some(receiver)) => receiver.recv().map_err(|_| CallRefused::Stopped),
            _ => panic!("a call is either polled or waited for"),
        }
    }
}

impl<R> Future for OutsideCall<R> {
    type Output = Result<R, CallRefused>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let AnswerReceiver::Unpolled(receiver) = &mut self.0 {
            let receiver = receiver.take().expect("only the first poll takes the receiver");
            self.0 = AnswerReceiver::Polled(receiver.into_future());
        }
        match &mut self.0 {
            AnswerReceiver::Polled(receiver) => Pin::new(receiver).poll(context).map_err(|_| CallRefused::Stopped),
            AnswerReceiver::Unpolled(_) => unreachable!("the call was just marked as polled"),
        }
    }
}
