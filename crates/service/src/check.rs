//! The check of produced batches by a service.

use std::future::ready;

use ailurus_record::{Limits, RecordError, VerifiedBatch, Workspace};
use ailurus_rt::{self as rt, BorrowingFuture, Permit};
use bytes::Bytes;

/// The check for the batches that one request has for one topic.
pub trait BatchCheck {
    /// Verifies a batch as [`ailurus_record::verify_in`] does with [`ForProducer`], and checks its
    /// records in the same pass. Its request was `received` at this time.
    fn verify(
        &self,
        records: Bytes,
        limits: Limits,
        received: rt::Instant,
    ) -> BorrowingFuture<'_, Result<VerifiedBatch, ValidationFailure>>;
}

/// The check of a broker that lacks the service for it.
pub(crate) struct MissingCheck;

impl BatchCheck for MissingCheck {
    fn verify(
        &self,
        _: Bytes,
        _: Limits,
        _: rt::Instant,
    ) -> BorrowingFuture<'_, Result<VerifiedBatch, ValidationFailure>> {
        let reason = "the topic requires schemas, and this broker was built without the schema registry";
        Box::pin(ready(Err(ValidationFailure::Invalid(0, reason.to_owned()))))
    }
}

/// The reason why a batch is not accepted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ValidationFailure {
    /// The record at this place in the batch breaks a rule. The text says how.
    Invalid(i32, String),
    /// The records cannot be read within the limits.
    Unreadable(RecordError),
    /// The check cannot be made at present, for this reason. The producer may send the batch again.
    Unavailable(&'static str),
}

impl From<RecordError> for ValidationFailure {
    fn from(error: RecordError) -> Self {
        ValidationFailure::Unreadable(error)
    }
}

/// Provides memory and pauses for reading records while a producer waits.
pub struct ForProducer;

impl Workspace for ForProducer {
    type Permit = Permit;

    async fn memory(&self, bytes: u64) -> Option<Permit> {
        rt::decompression_memory().acquire(bytes).await
    }

    /// Other producers must not wait for such a batch.
    async fn memory_for_long(&self, bytes: u64) -> Option<Permit> {
        let memory = rt::decompression_memory();
        if bytes > memory.largest() { None } else { memory.acquire_background(bytes).await }
    }

    /// Most batches are smaller. Decompressing this much takes a fraction of a millisecond.
    #[inline]
    fn one_step_bytes_max(&self) -> u64 {
        256 << 10
    }

    async fn pause(&self) {
        rt::yield_if_needed().await;
    }
}
