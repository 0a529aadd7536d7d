//! Resources for reading compressed records: memory for the decoder, and pauses.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

/// Supplies a reader of records with memory, and lets other tasks run.
///
/// A reader requests memory once, before it decompresses anything, and releases the permit when it
/// is dropped. It never waits for a second permit while it holds one.
pub trait Workspace {
    /// A permit to use memory. Dropping it releases the memory.
    type Permit;

    /// Waits until `bytes` bytes of memory are available. Returns `None` if such an amount is never
    /// granted.
    fn memory(&self, bytes: u64) -> impl Future<Output = Option<Self::Permit>>;

    /// Like [`Workspace::memory`], for a batch that may take seconds to read.
    fn memory_for_long(&self, bytes: u64) -> impl Future<Output = Option<Self::Permit>> {
        self.memory(bytes)
    }

    /// Returns the maximum size, compressed and decompressed, of batches that are read in one step,
    /// without a permit and without a pause. There is never more than one such decoder on a shard
    /// at a time, and small batches never wait.
    fn one_step_bytes_max(&self) -> u64 {
        0
    }

    /// Lets other tasks run. Called between steps that each take well below a millisecond.
    fn pause(&self) -> impl Future<Output = ()>;
}

/// A workspace that grants all requests immediately and never pauses. For programs and tests in
/// which no other task waits, and for batches that the broker has built itself.
#[derive(Clone, Copy, Debug)]
pub struct Unlimited;

impl Workspace for Unlimited {
    type Permit = ();

    async fn memory(&self, _: u64) -> Option<()> {
        Some(())
    }

    async fn pause(&self) {}
}

/// Returns the result of a future that uses [`Unlimited`] and therefore never waits.
///
/// # Panics
/// If the future waits.
pub fn at_once<F: Future>(future: F) -> F::Output {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => panic!("the future waited although it has an unlimited workspace"),
    }
}
