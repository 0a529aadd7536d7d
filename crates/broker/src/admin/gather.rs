//! Queries all shards from the thread of the admin HTTP server.

use std::rc::Rc;

use ailurus_admin::{Gather, Unanswered};
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Outside, Sharded};

/// Calls `ask` on all shards concurrently and passes the answers to `sum_up`, in the order of the
/// shards.
///
/// # Errors
/// [`Unanswered`] if a shard does not answer.
pub(crate) fn gather<S: 'static, R: Send + 'static, T: Send + 'static>(
    outside: Outside,
    service: Sharded<S>,
    ask: impl AsyncFn(Rc<S>) -> R + Clone + Send + 'static,
    sum_up: fn(Vec<R>) -> T,
) -> Gather<T> {
    Box::pin(async move {
        let mut calls = Vec::new();
        for shard in 0..outside.shard_count() {
            let ask = ask.clone();
            let call = outside.call(service, ShardId(shard), move |part| Box::pin(async move { ask(part).await }));
            calls.push((shard, call.map_err(|why| silent(shard, why))?));
        }
        let mut answers = Vec::new();
        for (shard, call) in calls {
            answers.push(call.await.map_err(|why| silent(shard, why))?);
        }
        Ok(sum_up(answers))
    })
}

/// Calls `ask` on the first shard only, for data that is the same on all shards.
pub(crate) fn ask_first<S: 'static, R: Send + 'static>(
    outside: Outside,
    service: Sharded<S>,
    ask: impl AsyncFn(Rc<S>) -> R + Send + 'static,
) -> Gather<R> {
    Box::pin(async move {
        let call = outside.call(service, ShardId(0), move |part| Box::pin(async move { ask(part).await }));
        call.map_err(|why| silent(0, why))?.await.map_err(|why| silent(0, why))
    })
}

fn silent(shard: u16, why: rt::CallRefused) -> Unanswered {
    Unanswered(format!("shard {shard} did not respond: {why}"))
}
