//! The conditions under which a producer's batch is acknowledged: `acks` and `min.insync.replicas`.
//!
//! The setting counts only up to the number of the partition's replicas. That number depends on the
//! moves in the cluster's state, which this crate does not know. So callers pass a function
//! `in_sync_min` that returns the effective minimum. It is called only if the setting matters.

use ailurus_model::Acks;
use ailurus_replica::Receipt;
use ailurus_rt::{self as rt, Instant};

use crate::partition::{COPIES_INTERVAL, Partition};

/// The acknowledgement that an append waits for, and its deadline.
#[derive(Clone, Copy, Debug)]
pub struct AckPolicy {
    /// The level of the acknowledgement.
    pub acks: Acks,
    /// The time after which the producer waits no longer.
    pub deadline: Option<Instant>,
}

/// A batch is in the log, but it is not known to reach `min.insync.replicas` replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NotEnoughReplicasAfterAppend;

impl Partition {
    /// Returns whether a batch with `acks` must be refused, because fewer replicas are in sync with
    /// this leader than `min.insync.replicas`.
    #[inline]
    pub fn lacks_replicas(&self, acks: Acks, in_sync_min: impl FnOnce() -> usize) -> bool {
        if acks != Acks::All {
            return false;
        }
        let (setting, in_sync) = (self.config().min_insync_replicas as usize, || self.replica().in_sync_count());
        setting > 1 && setting > in_sync() && in_sync_min() > in_sync()
    }

    /// Returns whether a batch with `acks` that a majority has acknowledged must also wait for
    /// [`Partition::until_enough_copies`].
    #[inline]
    pub fn needs_more_than_majority(&self, acks: Acks) -> bool {
        let majority = self.replica().voters_count() / 2 + 1;
        acks == Acks::All && self.config().min_insync_replicas as usize > majority
    }

    /// Waits until `min.insync.replicas` replicas have a batch that a majority has acknowledged.
    /// With `write.caching`, nothing waits for flushes, and it is enough that so many are in sync.
    ///
    /// # Errors
    /// Too few replicas are in sync, or this replica no longer leads and cannot count the copies.
    pub async fn until_enough_copies(
        &self,
        receipt: Receipt,
        in_sync_min: impl Fn() -> usize,
    ) -> Result<(), NotEnoughReplicasAfterAppend> {
        let replica = self.replica();
        while replica.copies_count(receipt) < in_sync_min() {
            let (leads, caches) = (self.is_leader(), replica.log().caches());
            if leads && self.lacks_replicas(Acks::All, &in_sync_min) || !leads && !caches {
                return Err(NotEnoughReplicasAfterAppend);
            }
            if caches {
                break;
            }
            rt::sleep(COPIES_INTERVAL).await;
        }
        Ok(())
    }
}
