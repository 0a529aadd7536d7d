//! Share groups (KIP-932): many members consume the same partitions, and acknowledge each record.
//!
//! A *share-partition* is one partition as one share group sees it. It has two homes:
//!
//! ```text
//!   leader of the partition                         coordinator of the group
//!  +--------------------------+    claim, store,   +---------------------------------+
//!  | window: locks, counts of |    check           | members and their subscriptions |
//!  | deliveries; in memory    | -----------------> | progress of each partition      |
//!  +--------------------------+                    | in `__consumer_offsets`         |
//!     ^ ShareFetch, ShareAcknowledge               +---------------------------------+
//!                                                     ^ heartbeats, administration
//! ```
//!
//! Invariants:
//!
//! - An acknowledgement succeeds only after a progress that contains it is committed.
//! - The coordinator accepts the progress of one claim only. A new claim, a change of the start
//!   offset and a deletion each end the previous claim.
//! - No record is delivered before the first start offset is committed.
//! - Locks are not stored. After a change of the leader, acquired records are available again.
//!
//! Reading order:
//!
//! - `delivery`, `progress`: the values; `budget`: their memory
//! - `window`: the pure state machine of a share-partition
//! - `request`, `assignor`, `group`, `groups`: the pure state machine of the coordinator
//! - `service`: the coordinator's side of the calls; `link`: the leader's side
//! - `partition`: runs a window; `reader`: offers it the batches of the log; `partitions`: all
//!   share-partitions of a shard
//! - `dead_letters`: copies the records that a group gives up to its dead-letter queue
//! - `api`: the requests of members and operators to coordinators

mod api;
mod assignor;
pub(crate) mod budget;
pub(crate) mod dead_letters;
mod delivery;
mod error;
mod group;
pub(crate) mod groups;
mod link;
mod partition;
mod partitions;
pub(crate) mod progress;
mod reader;
mod request;
mod service;
#[cfg(test)]
mod tests;
mod window;

pub use assignor::ASSIGNOR;
pub use budget::{Charge, GroupBudget};
pub use delivery::{AcknowledgeType, Acknowledgement, AcquireMode, Acquired, FetchDemand, LockHolder};
pub use error::ShareError;
pub use groups::GroupProgress;
pub use partition::SharePartition;
pub use partitions::SharePartitions;
pub use progress::{DeliveryMark, ProgressRun, ShareProgress};
pub use reader::Delivery;
pub use request::{AssignedTopic, DescribedShareGroup, DescribedShareMember, ShareHeartbeat, ShareHeartbeatReply};
