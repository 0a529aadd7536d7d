//! Ends an operation early, when something shows that it cannot succeed.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use crate::ClientError;

/// A future that ends an operation with its error.
pub(crate) type Obstacle<'a> = Option<Pin<Box<dyn Future<Output = ClientError> + 'a>>>;

/// Runs `work`, unless `obstacle` completes first.
pub(crate) fn unless<T>(
    mut work: Pin<&mut impl Future<Output = Result<T, ClientError>>>,
    mut obstacle: Obstacle<'_>,
) -> impl Future<Output = Result<T, ClientError>> {
    poll_fn(move |context| match obstacle.as_mut().map(|obstacle| obstacle.as_mut().poll(context)) {
        Some(Poll::Ready(error)) => Poll::Ready(Err(error)),
        _ => work.as_mut().poll(context),
    })
}
