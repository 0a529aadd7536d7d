//! Tasks, the units of work that a shard schedules.
//!
//! Invariants: a task is polled and dropped only on its own shard, no matter which thread wakes it.
//! Every unfinished task is in the shard's registry, so that the shard can drop all of them at
//! shutdown.
//!
//! `class` schedules the tasks, [`gate`] waits for their end, and `blocking` runs the work that no
//! task may do.

pub(crate) mod blocking;
pub(crate) mod boxed;
pub(crate) mod class;
pub mod gate;
pub(crate) mod registry;

use crate::calls::hub::{HubMessage, Inbox};
use crate::process::containment::Containment;
use crate::reactor::shard::Shard;
use crate::task::boxed::LocalBoxFuture;
use crate::task::class::TaskClass;
use async_task::Runnable;
use registry::RegistryEntry;
use std::any::Any;
use std::future::Future;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

/// A handle to a spawned task, and the future of its result. Dropping the handle cancels the task:
/// its future is dropped in the next turn.
#[must_use = "a dropped task is cancelled; detach it to let it run"]
pub struct Task<T> {
    inner: Option<async_task::Task<T>>,
    _on_its_shard: PhantomData<*const ()>,
}

impl<T> Task<T> {
    /// Lets the task continue without a handle.
    pub fn detach(mut self) {
        if let Some(task) = self.inner.take() {
            task.detach();
        }
    }

    /// Returns true if the task's result is ready.
    pub fn is_finished(&self) -> bool {
        self.inner.as_ref().is_none_or(async_task::Task::is_finished)
    }

    /// Cancels the task and waits until its future is dropped. Returns the result if the task had
    /// already finished.
    pub async fn cancel(mut self) -> Option<T> {
        match self.inner.take() {
            Some(task) => task.cancel().await,
            None => None,
        }
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let task = self.inner.as_mut().expect("an awaited task is not detached");
        Pin::new(task).poll(context)
    }
}

/// Starts `future` as a task of `class` on this shard. The task first runs in a later turn, not
/// within this call.
///
/// # Panics
/// Panics outside a shard.
pub fn spawn<T: 'static>(class: TaskClass, future: impl Future<Output = T> + 'static) -> Task<T> {
    spawn_boxed(class, Box::pin(future))
}

/// Starts a boxed future as a task. The code that runs, wakes and drops a task is compiled once for
/// each type of its future, so all boxed tasks with the same result share it.
fn spawn_boxed<T: 'static>(class: TaskClass, future: LocalBoxFuture<T>) -> Task<T> {
    Shard::with(|shard| {
        let (runnable, task) = make(shard, class, future);
        runnable.schedule();
        task
    })
}

/// Like [`spawn`], but polls the task once within this call. This saves the switches between the
/// tasks if the caller would wait for the first step anyway. The future is not boxed.
///
/// # Panics
/// Panics outside a shard.
pub fn spawn_now<T: 'static>(class: TaskClass, future: impl Future<Output = T> + 'static) -> Task<T> {
    Shard::with(|shard| spawn_inline(shard, class, future))
}

/// Starts `future` as a task and polls it once within this call.
pub(crate) fn spawn_inline<T: 'static>(
    shard: &Rc<Shard>,
    class: TaskClass,
    future: impl Future<Output = T> + 'static,
) -> Task<T> {
    let (runnable, task) = make(shard, class, future);
    runnable.run();
    task
}

fn make<T: 'static>(
    shard: &Rc<Shard>,
    class: TaskClass,
    future: impl Future<Output = T> + 'static,
) -> (Runnable, Task<T>) {
    let (entry, place) = shard.tasks.reserve();
    let future = RegisteredFuture { future: ManuallyDrop::new(future), _entry: entry };
    let inbox = shard.inbox.clone();
    let schedule = move |runnable| schedule(&inbox, class, runnable);
    // SAFETY: `future` is not `Send`, so it must be polled and dropped on this shard. Its runnable
    // goes only into the queues of this shard: `schedule` adds it to the shard's local queue if the
    // shard is current, and else to the shard's inbox. Only the shard empties its inbox, and an
    // inbox that outlives its shard leaks its contents. `schedule` is `Send + Sync + 'static`, and
    // the future is `'static`. The task handle is not `Send` (`PhantomData`), so the result stays
    // on this shard as well.
    #[allow(unsafe_code, reason = "see SAFETY")]
    let (runnable, task) = unsafe { async_task::Builder::new().spawn_unchecked(|()| future, schedule) };
    shard.tasks.fill(place, runnable.waker());
    (runnable, Task { inner: Some(task), _on_its_shard: PhantomData })
}

fn schedule(inbox: &Arc<Inbox>, class: TaskClass, runnable: Runnable) {
    let mut runnable = Some(runnable);
    Shard::try_with(|shard| {
        if Arc::ptr_eq(&shard.inbox, inbox) {
            let runnable = runnable.take().expect("the task is added to one queue");
            shard.queues.borrow_mut().push(class, runnable);
        }
    });
    if let Some(runnable) = runnable {
        inbox.push(HubMessage::Wake(class, runnable));
    }
}

struct RegisteredFuture<F> {
    future: ManuallyDrop<F>,
    _entry: RegistryEntry,
}

impl<F> Drop for RegisteredFuture<F> {
    /// Drops the future. `async_task` aborts the process if a panic leaves this function.
    fn drop(&mut self) {
        // SAFETY: the future is dropped in place, as its pinning requires, and only here.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let dropped = catch_unwind(AssertUnwindSafe(|| unsafe { ManuallyDrop::drop(&mut self.future) }));
        if let Err(payload) = dropped {
            stop_or_resume(payload);
        }
    }
}

/// Handles a panic that was caught on a shard. A contained runtime records it and begins to stop.
/// In any other runtime, the panic continues.
#[cold]
pub(crate) fn stop_or_resume(payload: Box<dyn Any + Send>) {
    let Some(containment) = Containment::current() else { resume_unwind(payload) };
    containment.record_failure(&*payload);
    Shard::try_with(|shard| shard.hub.phase.stop());
}

impl<F: Future> Future for RegisteredFuture<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        // SAFETY: this projects to the only pinned field. The field is never moved out, and
        // `Drop` drops it in place.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let future = unsafe { self.map_unchecked_mut(|this| &mut *this.future) };
        future.poll(context)
    }
}

/// Returns true if the running task has used up its time slice. The task should then call
/// `yield_now` at its next safe point.
pub fn need_preempt() -> bool {
    Shard::try_with(|shard| match &shard.machine {
        crate::reactor::shard::Machine::Real(_) => shard.now_ns() >= shard.slice_end_ns.get(),
        #[cfg(feature = "sim")]
        crate::reactor::shard::Machine::Sim(_) => shard.random.below(8) == 0,
    })
    .unwrap_or(false)
}

/// Yields to other tasks if the running task has used up its time slice. Every loop of background
/// work calls this.
pub async fn yield_if_needed() {
    if need_preempt() {
        yield_now().await;
    }
}

/// Yields until all other ready tasks of the same class have run.
pub async fn yield_now() {
    let mut yielded = false;
    std::future::poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
