//! Boxed futures.

use std::pin::Pin;

/// A future that stays on its shard.
///
/// The body of an `async fn` is compiled again in each crate that awaits it, together with all that
/// it awaits or spawns. Large public functions off the hot paths therefore return a boxed future.
pub type LocalBoxFuture<T> = BorrowingFuture<'static, T>;

/// Like [`LocalBoxFuture`], for a future that borrows its arguments.
pub type BorrowingFuture<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;
