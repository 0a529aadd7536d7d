//! The admission of disk operations, per shard, before they are passed to the driver.
//!
//! Produce, fetch and replication operations are not delayed here, because their number is limited
//! by the callers. Background work has at most two operations of 128 KiB (or flushes) in flight, so
//! that a flush for a producer never waits behind a compaction.

use crate::task::blocking::pool::Urgency;
use ailurus_base::sync::{Semaphore, Units};
use std::rc::Rc;

/// Maximum number of background operations in flight per shard.
const BACKGROUND_PIECES: u64 = 2;
/// Maximum size of a background operation, in bytes.
const BACKGROUND_PIECE_BYTES: usize = 128 << 10;

pub(crate) struct DiskQueue {
    background: Rc<Semaphore>,
}

impl DiskQueue {
    pub(crate) fn new() -> Self {
        DiskQueue { background: Semaphore::new(BACKGROUND_PIECES) }
    }

    /// Waits until an operation of `class` may use the disk. Returns the permit that the caller
    /// holds during the operation, if the class needs one.
    pub(crate) fn turn(&self, class: IoClass) -> impl Future<Output = Option<Units>> + use<> {
        let background = (class == IoClass::Background).then(|| self.background.clone());
        async move {
            match background {
                Some(background) => Some(background.acquire(1).await),
                None => None,
            }
        }
    }
}

/// The purpose of a disk operation, which determines its priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum IoClass {
    /// Journal writes and all other operations that a producer waits for.
    Produce,
    /// Operations that a consumer waits for.
    Fetch,
    /// Replication and metadata.
    Raft,
    /// Draining, compaction and recovery. At most two operations of up to 128 KiB are in flight per
    /// shard.
    Background,
}

impl IoClass {
    /// All classes, in the order of their numbers.
    pub const ALL: [IoClass; 4] = [IoClass::Produce, IoClass::Fetch, IoClass::Raft, IoClass::Background];

    /// Returns the lower-case name for metrics.
    pub fn name(self) -> &'static str {
        match self {
            IoClass::Produce => "produce",
            IoClass::Fetch => "fetch",
            IoClass::Raft => "raft",
            IoClass::Background => "background",
        }
    }

    /// Returns the maximum size of one operation, in bytes.
    pub(crate) fn piece_bytes(self) -> usize {
        if self == IoClass::Background { BACKGROUND_PIECE_BYTES } else { usize::MAX }
    }

    /// Returns the urgency of the class on the thread pool, which performs disk operations if
    /// io_uring is not available.
    pub(crate) fn urgency(self) -> Urgency {
        match self {
            IoClass::Produce | IoClass::Raft => Urgency::Urgent,
            IoClass::Fetch | IoClass::Background => Urgency::Usual,
        }
    }
}
