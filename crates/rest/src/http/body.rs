//! Reads the body of a request into memory that was granted for it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ailurus_base::text::show_bytes;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use tokio::time::timeout;

use crate::error::RestError;
use crate::memory::{ByteBudget, ByteGrant, MEMORY_WAIT_MAX};

/// The size of a body, or of one record of a streamed body.
pub(crate) const BODY_BYTES_MAX: usize = 4 << 20;
/// The time in which a body must arrive, once it has its memory.
pub(crate) const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// The memory of a request as a multiple of its body: the body, and the batches or the Kafka
/// request that are made of it.
const COPIES: usize = 2;

/// Shows whether a [`BodyReader`] has reached the end of its body.
pub(super) struct BodyProgress {
    has_ended: Arc<AtomicBool>,
}

impl BodyProgress {
    /// Returns whether a part of the body stays unread. Only a streamed response can go on reading,
    /// and only while its reader exists.
    pub(super) fn is_abandoned(&self, is_response_streamed: bool) -> bool {
        let may_continue = is_response_streamed && Arc::strong_count(&self.has_ended) > 1;
        !may_continue && !self.has_ended.load(Ordering::Relaxed)
    }
}

/// The body of a request, with the bytes that have arrived and were not taken yet.
pub(crate) struct BodyReader {
    incoming: Incoming,
    budget: ByteBudget,
    buffer: Vec<u8>,
    grant: ByteGrant,
    has_ended: Arc<AtomicBool>,
}

impl BodyReader {
    pub(super) fn new(incoming: Incoming, budget: ByteBudget) -> Self {
        let has_ended = Arc::new(AtomicBool::new(incoming.is_end_stream()));
        BodyReader { incoming, budget, buffer: Vec::new(), grant: ByteGrant::default(), has_ended }
    }

    pub(super) fn progress(&self) -> BodyProgress {
        BodyProgress { has_ended: self.has_ended.clone() }
    }

    pub(crate) fn incoming(&self) -> &Incoming {
        &self.incoming
    }

    pub(crate) fn buffer(&self) -> &[u8] {
        &self.buffer
    }

    /// Returns the memory of the buffer in bytes.
    pub(crate) fn capacity(&self) -> usize {
        self.buffer.capacity()
    }

    /// Reads the whole body. A body that declares more than `bytes_max` is refused unread.
    pub(crate) async fn whole(mut self, bytes_max: usize) -> Result<Bytes, RestError> {
        let declared = usize::try_from(self.incoming.size_hint().lower()).unwrap_or(usize::MAX);
        check_size(declared, bytes_max)?;
        self.reserve(declared).await?;
        self.buffer.reserve_exact(declared);
        let read = async {
            while self.receive().await? {
                check_size(self.buffer.len(), bytes_max)?;
                self.reserve(self.capacity()).await?;
            }
            Ok(())
        };
        timeout(BODY_TIME_MAX, read).await.unwrap_or_else(|_| Err(too_slow()))?;
        Ok(self.take(self.buffer.len()))
    }

    /// Appends the next bytes to the buffer, at most as many as a connection reads at once. Returns
    /// false at the end of the body. Dropping the future loses no bytes.
    pub(crate) async fn receive(&mut self) -> Result<bool, RestError> {
        let frame = self.incoming.frame().await;
        self.has_ended.store(frame.is_none() || self.incoming.is_end_stream(), Ordering::Relaxed);
        let Some(frame) = frame else { return Ok(false) };
        let frame = frame.map_err(|error| RestError::new(400, format_args!("the body cannot be read: {error}")))?;
        self.buffer.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..]));
        Ok(true)
    }

    /// Waits for the memory of a body of this size.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> Result<(), RestError> {
        let granted = timeout(MEMORY_WAIT_MAX, self.budget.grow(&mut self.grant, bytes * COPIES)).await;
        granted.map_err(|_| RestError::unavailable("other requests use the memory for HTTP; try again"))
    }

    /// Takes the first bytes of the buffer. They keep their memory until they are dropped.
    pub(crate) fn take(&mut self, length: usize) -> Bytes {
        let rest = self.buffer.split_off(length);
        let taken = std::mem::replace(&mut self.buffer, rest);
        let kept_bytes = taken.capacity() * COPIES;
        std::mem::take(&mut self.grant).attach(taken.into(), kept_bytes)
    }
}

pub(crate) fn check_size(bytes: usize, bytes_max: usize) -> Result<(), RestError> {
    match bytes <= bytes_max {
        true => Ok(()),
        false => Err(RestError::new(413, format_args!("the body is larger than {}", show_bytes(bytes_max as u64)))),
    }
}

pub(crate) fn too_slow() -> RestError {
    RestError::new(408, format_args!("the body has not arrived within {} s", BODY_TIME_MAX.as_secs()))
}
