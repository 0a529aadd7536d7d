//! Several attempts that run at the same time.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

/// Waits for the first of `futures` to complete, and removes it.
pub(crate) async fn take_first<F: Future>(futures: &mut Vec<Pin<Box<F>>>) -> F::Output {
    poll_fn(|context| {
        for place in 0..futures.len() {
            if let Poll::Ready(output) = futures[place].as_mut().poll(context) {
                futures.remove(place);
                return Poll::Ready(output);
            }
        }
        Poll::Pending
    })
    .await
}
