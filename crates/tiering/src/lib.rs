//! Tiered storage: the tasks that upload the records of partitions, and delete objects again.
//!
//! Invariants:
//! - Nothing is written to the store or deleted from it before `ownership` has shown that the place
//!   belongs to this cluster, and `admission` that the cluster's state is not older than the store.
//! - An object is deleted only with evidence that this cluster has retired it, and after a delay.
//! - No task holds anything that a producer or a reader of local records waits for.
//!
//! A broker passes the [`opener`] to the cluster, because replicas need the store as they open.
//! Later it starts the service [`TieredStorage`], whose methods are in `hooks`. The settings of
//! topics and the requests between brokers are in [`ailurus_cluster::store`].
//!
//! Reading order: `lifecycle`, and `shard` with one shard's state. `upkeep`, `uploads`, `retention`
//! and `compaction` run on each shard, and `sweep` on the controller. [`manifests`] keeps the
//! cluster's state in the store, from which [`restore`] brings it back. `lists` completes the saved
//! lists from the objects, also for the `resumption` of refounded partitions. `rates` limits
//! uploads and reads. [`status`], [`pending`], [`concerns`], [`findings`] and [`verify`] answer
//! operators. [`damage`] finds and repairs damaged objects.

mod admission;
mod compaction;
pub mod concerns;
pub mod damage;
pub mod findings;
mod hooks;
mod lifecycle;
mod lists;
pub mod manifests;
mod ownership;
pub mod pending;
mod rates;
pub mod restore;
mod resumption;
mod retention;
mod shard;
pub mod status;
mod sweep;
mod upkeep;
mod uploads;
pub mod verify;

pub use ailurus_tier::ObjectSizes;
pub use hooks::TieredStorage;
pub use resumption::opener;
pub use shard::{TieringOptions, TieringShard, TieringStats};
