//! Runs blocking work on a thread pool, so that it does not block a shard.

pub(crate) mod pool;

use crate::reactor::shard::Shard;
use pool::Urgency;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// Runs `f` on the small thread pool and waits for its result without blocking the shard. In
/// simulation, `f` runs inline. `f` runs to completion even if this future is dropped.
///
/// # Panics
/// Panics outside a shard. A panic of `f` is resumed in the caller.
pub async fn run_blocking<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_blocking_as(Urgency::Usual, f).await
}

/// Like [`run_blocking`], with the given urgency.
pub(crate) async fn run_blocking_as<T: Send + 'static>(urgency: Urgency, f: impl FnOnce() -> T + Send + 'static) -> T {
    let pool = Shard::with(|shard| shard.driver().is_some().then(|| shard.hub.pool.clone()));
    let Some(pool) = pool else { return f() };
    let (sender, receiver) = oneshot::channel::<Result<T, Box<dyn Any + Send>>>();
    pool.run(
        urgency,
        Box::new(move || {
            // The caller may have dropped its future. The result is then dropped here.
            _ = sender.send(catch_unwind(AssertUnwindSafe(f)));
        }),
    );
    match receiver.await.expect("a job is always run") {
        Ok(value) => value,
        Err(panic) => resume_unwind(panic),
    }
}
