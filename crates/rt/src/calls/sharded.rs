//! Services with one instance per shard, and calls between the instances.

use crate::calls::crossing::{Body, CallAnswer, CallGroup, Homeward};
use crate::reactor::shard::Shard;
use crate::task::boxed::LocalBoxFuture;
use crate::task::class::TaskClass;
use crate::task::{Task, spawn_inline};
use ailurus_model::ShardId;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

pub use crate::calls::lane::Lane;

/// A service that has one instance of `S` on each shard. This handle is only a number and can be
/// sent to any thread. An `S` never leaves its shard.
pub struct Sharded<S: 'static> {
    slot: usize,
    _part: PhantomData<fn() -> S>,
}

impl<S> Clone for Sharded<S> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S> Copy for Sharded<S> {}

/// The error of [`Sharded::try_on`]: no credit was free. Contains the closure that did not run.
pub struct Overloaded<C>(pub C);

impl<C> std::fmt::Debug for Overloaded<C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Overloaded")
    }
}

impl<S: 'static> Sharded<S> {
    /// Creates one `S` on each shard, one after the other, in the order of the shards.
    pub async fn start(make: impl Fn(ShardId) -> S + Send + Sync + 'static) -> Self {
        let hub = Shard::with(|shard| shard.hub.clone());
        let slot = hub.next_slot.fetch_add(1, Ordering::Relaxed);
        let make = std::sync::Arc::new(make);
        for id in 0..hub.shards() {
            let make = make.clone();
            let place = move |shard: &Rc<Shard>| {
                let part: Rc<S> = Rc::new(make(shard.id));
                let mut services = shard.services.borrow_mut();
                if services.len() <= slot {
                    services.resize_with(slot + 1, || None);
                }
                services[slot] = Some(part);
            };
            call_inline(ShardId(id), Lane::Admin, place).await;
        }
        Sharded { slot, _part: PhantomData }
    }

    /// Returns this shard's instance.
    ///
    /// # Panics
    /// Panics outside a shard, or after `stop`.
    pub fn local(&self) -> Rc<S> {
        Shard::with(|shard| self.part(shard))
    }

    /// Returns this shard's instance, or `None` if the service was stopped on this shard.
    pub(crate) fn try_local(&self) -> Option<Rc<S>> {
        Shard::with(|shard| self.try_part(shard))
    }

    fn part(&self, shard: &Shard) -> Rc<S> {
        self.try_part(shard).expect("a service is used between its start and its stop, on the machine that started it")
    }

    fn try_part(&self, shard: &Shard) -> Option<Rc<S>> {
        let part = shard.services.borrow().get(self.slot)?.clone()?;
        part.downcast::<S>().ok()
    }

    /// Runs `f` with the instance on shard `to`, between two tasks of that shard, and returns the
    /// result of `f`.
    ///
    /// The call holds one credit of `lane` until `f` has run. If no credit is free, the call waits
    /// for one, in order. If `to` is the current shard, `f` runs immediately, within this function.
    pub fn on<R: Send + 'static>(
        &self,
        to: ShardId,
        lane: Lane,
        f: impl FnOnce(&Rc<S>) -> R + Send + 'static,
    ) -> Call<R> {
        let this = *self;
        call_inline(to, lane, move |shard| f(&this.part(shard)))
    }

    /// Like [`Sharded::on`], but returns the output of the future that `f` creates. The future is
    /// first polled inline, and then the credit is released. If the future is not ready by then, it
    /// continues as a task of the lane's class.
    pub fn on_async<R: Send + 'static, F: Future<Output = R> + 'static>(
        &self,
        to: ShardId,
        lane: Lane,
        f: impl FnOnce(Rc<S>) -> F + Send + 'static,
    ) -> Call<R> {
        let this = *self;
        let start = move |shard: &Rc<Shard>| f(this.part(shard));
        Shard::with(|shard| {
            if shard.id == to {
                return Call::here(shard, lane, Box::pin(start(shard)));
            }
            Call(Way::There(shard.crossing.call(shard, to, lane, Deferred(lane.class(), start))))
        })
    }

    /// Like [`Sharded::on_async`], for one of the calls of `group`.
    pub(super) fn on_async_in<R: Send + 'static, F: Future<Output = R> + 'static>(
        &self,
        group: &CallGroup,
        to: ShardId,
        lane: Lane,
        f: impl FnOnce(Rc<S>) -> F + Send + 'static,
    ) -> Call<R> {
        let this = *self;
        let start = move |shard: &Rc<Shard>| f(this.part(shard));
        Shard::with(|shard| {
            if shard.id == to {
                return Call::here(shard, lane, Box::pin(start(shard)));
            }
            Call(Way::There(shard.crossing.call(shard, to, lane, GroupedBody(lane.class(), group.clone(), start))))
        })
    }

    /// Like [`Sharded::on`], but returns `f` if the call would have to wait for a credit.
    /// Replication uses this for heartbeats, because a late heartbeat is worse than none.
    pub fn try_on<R: Send + 'static, C: FnOnce(&Rc<S>) -> R + Send + 'static>(
        &self,
        to: ShardId,
        lane: Lane,
        f: C,
    ) -> Result<Call<R>, Overloaded<C>> {
        if Shard::with(|shard| shard.id == to || shard.crossing.has_space(shard, to, lane)) {
            Ok(self.on(to, lane, f))
        } else {
            Err(Overloaded(f))
        }
    }

    /// Runs `f` with the instance on shard `to` when that shard is awake for another reason, or
    /// earlier. Periodic reports between idle shards therefore cost no wake-ups.
    ///
    /// Returns false, and drops `f`, if no credit is free. `f` is also dropped if the service has
    /// stopped.
    pub fn post(&self, to: ShardId, lane: Lane, f: impl FnOnce(&Rc<S>) + Send + 'static) -> bool {
        let this = *self;
        let run = move |shard: &Rc<Shard>| {
            if let Some(part) = this.try_part(shard) {
                f(&part);
            }
        };
        Shard::with(|shard| {
            if shard.id == to {
                run(shard);
            } else if shard.crossing.has_space(shard, to, lane) {
                shard.crossing.post(shard, to, lane, PostedBody(run));
            } else {
                return false;
            }
            true
        })
    }

    /// Runs `f` with every instance, concurrently. Returns the results in the order of the shards.
    pub async fn map<R: Send + 'static>(&self, lane: Lane, f: impl Fn(&Rc<S>) -> R + Clone + Send + 'static) -> Vec<R> {
        self.gather(|id| {
            let f = f.clone();
            self.on(id, lane, move |part| f(part))
        })
        .await
    }

    /// Runs `f` with every instance, concurrently, and waits for all futures. Returns the results
    /// in the order of the shards.
    pub async fn map_async<R: Send + 'static, F: Future<Output = R> + 'static>(
        &self,
        lane: Lane,
        f: impl Fn(Rc<S>) -> F + Clone + Send + 'static,
    ) -> Vec<R> {
        let (group, f) = (CallGroup::default(), &f);
        self.gather(move |id| self.on_async_in(&group, id, lane, f.clone())).await
    }

    /// Makes a call for each shard, drops `call`, and waits for the answers.
    async fn gather<R>(&self, call: impl Fn(ShardId) -> Call<R>) -> Vec<R> {
        let calls: Vec<Call<R>> = (0..crate::shard_count()).map(ShardId).map(call).collect();
        let mut answers = Vec::with_capacity(calls.len());
        for call in calls {
            answers.push(call.await);
        }
        answers
    }

    /// Drops the instance on each shard, in the reverse of the order in which they were created. An
    /// instance that is still referenced on its shard lives until the last reference is dropped.
    pub async fn stop(self) {
        let shards = crate::shard_count();
        for id in (0..shards).rev() {
            let slot = self.slot;
            call_inline(ShardId(id), Lane::Admin, move |shard| {
                let part = shard.services.borrow_mut().get_mut(slot).and_then(Option::take);
                drop(part);
            })
            .await;
        }
    }
}

/// Runs `f` on shard `to`.
pub(crate) fn call_inline<R: Send + 'static>(
    to: ShardId,
    lane: Lane,
    f: impl FnOnce(&Rc<Shard>) -> R + Send + 'static,
) -> Call<R> {
    Shard::with(|shard| {
        if shard.id == to {
            return Call(Way::Now(Some(f(shard))));
        }
        Call(Way::There(shard.crossing.call(shard, to, lane, Inline(f))))
    })
}

/// A body that answers immediately.
struct Inline<F>(F);

impl<R: 'static, F: FnOnce(&Rc<Shard>) -> R + Send + 'static> Body<R> for Inline<F> {
    fn start(self, shard: &Rc<Shard>, homeward: Homeward<R>) {
        homeward.answer((self.0)(shard));
    }
}

/// A body for which its sender does not wait.
struct PostedBody<F>(F);

impl<F: FnOnce(&Rc<Shard>) + Send + 'static> Body<()> for PostedBody<F> {
    fn start(self, shard: &Rc<Shard>, homeward: Homeward<()>) {
        (self.0)(shard);
        homeward.return_unawaited(shard);
    }
}

/// A body whose future produces the answer. The future is first polled inline, and then runs as a
/// task of the given class.
struct Deferred<F>(TaskClass, F);

impl<R, Fut, F> Body<R> for Deferred<F>
where
    R: 'static,
    Fut: Future<Output = R> + 'static,
    F: FnOnce(&Rc<Shard>) -> Fut + Send + 'static,
{
    fn start(self, shard: &Rc<Shard>, homeward: Homeward<R>) {
        let future = (self.1)(shard);
        let answer: LocalBoxFuture<()> = Box::pin(async move { homeward.answer(future.await) });
        spawn_inline(shard, self.0, answer).detach();
    }
}

/// Like [`Deferred`], for a call of a group.
struct GroupedBody<F>(TaskClass, CallGroup, F);

impl<R, Fut, F> Body<R> for GroupedBody<F>
where
    R: 'static,
    Fut: Future<Output = R> + 'static,
    F: FnOnce(&Rc<Shard>) -> Fut + Send + 'static,
{
    fn start(self, shard: &Rc<Shard>, homeward: Homeward<R>) {
        let GroupedBody(class, group, start) = self;
        let future = start(shard);
        let answer: LocalBoxFuture<()> = Box::pin(async move { homeward.answer_in(group, future.await) });
        spawn_inline(shard, class, answer).detach();
    }
}

/// The future of a call's result. Dropping it does not stop the call, but discards the result.
///
/// If the runtime stops before the call has run, this future never completes.
pub struct Call<R>(Way<R>);

enum Way<R> {
    Now(Option<R>),
    Here(Option<Task<R>>),
    There(Rc<dyn CallAnswer<R>>),
}

impl<R: 'static> Call<R> {
    /// Starts a call of a shard to itself.
    fn here(shard: &Rc<Shard>, lane: Lane, future: LocalBoxFuture<R>) -> Self {
        Call(Way::Here(Some(spawn_inline(shard, lane.class(), future))))
    }
}

impl<R> Call<R> {
    /// Returns whether this shard knows that the called work has ended.
    pub fn has_ended(&self) -> bool {
        match &self.0 {
            Way::Now(_) => true,
            Way::Here(task) => task.as_ref().is_none_or(Task::is_finished),
            Way::There(answer) => answer.is_home(),
        }
    }
}

impl<R> Unpin for Call<R> {}

impl<R> Future for Call<R> {
    type Output = R;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<R> {
        match &mut self.0 {
            Way::Now(answer) => Poll::Ready(answer.take().expect("a completed call is not polled again")),
            Way::Here(task) => Pin::new(task.as_mut().expect("only the drop takes the task")).poll(context),
            Way::There(answer) => answer.poll(context.waker()),
        }
    }
}

impl<R> Drop for Call<R> {
    fn drop(&mut self) {
        if let Way::Here(task) = &mut self.0
            && let Some(task) = task.take()
        {
            task.detach();
        }
    }
}
