//! Runs blocking work on a thread pool, so that it does not block a shard.

pub(crate) mod pool;

use crate::calls::hub::Hub;
use crate::reactor::shard::Shard;
use pool::{Pool, Urgency};
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

/// Runs `f` on the small thread pool and waits for its result without blocking the shard. In
/// simulation, `f` runs inline. `f` runs to completion even if this future is dropped.
///
/// # Panics
/// Panics outside a shard. A panic of `f` is resumed in the caller.
pub async fn run_blocking<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_blocking_as(Urgency::Usual, f).await
}

/// Like [`run_blocking`], for long computations that touch no file. They have threads of their own,
/// which give way to a shard on the same CPU; see [`crate::RuntimeConfig::background_threads`].
pub async fn run_in_background<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(|hub| hub.background.as_ref().unwrap_or(&hub.pool), Urgency::Usual, f).await
}

/// Like [`run_blocking`], with the given urgency.
pub(crate) fn run_blocking_as<T: Send + 'static>(
    urgency: Urgency,
    f: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = T> {
    run_on(|hub| &hub.pool, urgency, f)
}

async fn run_on<T: Send + 'static>(
    pool_of: fn(&Hub) -> &Arc<Pool>,
    urgency: Urgency,
    f: impl FnOnce() -> T + Send + 'static,
) -> T {
    let pool = Shard::with(|shard| shard.driver().is_some().then(|| pool_of(&shard.hub).clone()));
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
