//! Tiered storage: the tasks that upload the records of partitions, and delete objects again.
//!
//! Invariants:
//! - Nothing is written to the store or deleted from it before `claim` has shown that the place
//!   belongs to this cluster, and `admission` that the cluster's state is not older than the store.
//! - An object is deleted only with evidence that this cluster has retired it, and after a delay.
//! - No task holds anything that a producer or a reader of local records waits for.
//!
//! `rules` checks and translates the settings of topics. `shard` is one shard's state. `upkeep`,
//! `uploads`, `retention` and `compaction` run on each shard, and `sweep` on the controller.
//! [`manifests`] keeps the cluster's state in the store, from which [`restore`] and `origin` bring
//! it back. `lists` completes the saved lists from the objects, also for the `resumption` of
//! refounded partitions. `rates` limits uploads and reads. [`status`], [`pending`], [`concerns`]
//! and [`verify`] answer operators. [`damage`] finds and repairs damaged objects.

mod admission;
mod claim;
mod compaction;
pub mod concerns;
pub mod damage;
mod lists;
pub mod manifests;
pub(crate) mod origin;
pub mod pending;
mod rates;
pub mod restore;
pub(crate) mod resumption;
mod retention;
pub(crate) mod rules;
pub(crate) mod shard;
mod standing;
pub mod status;
pub(crate) mod sweep;
mod upkeep;
mod uploads;
pub mod verify;

use std::rc::Rc;

use ailurus_rt as rt;

use crate::shard::ClusterShard;

pub use ailurus_tier::ObjectSizes;
pub use shard::{TieringOptions, TieringStats};

/// Starts the tasks of this shard, if the broker has a store.
pub(crate) fn start(cluster: &Rc<ClusterShard>) -> Vec<rt::Task<()>> {
    let Some(tiering) = cluster.tiering() else { return Vec::new() };
    // These tasks change only the lists in this cluster's logs, and the rates.
    let mut tasks = vec![
        rt::spawn(rt::TaskClass::Compaction, upkeep::run(cluster.clone())),
        rt::spawn(rt::TaskClass::Compaction, retention::run(cluster.clone())),
    ];
    if cluster.gateway().is_some() {
        tasks.push(rt::spawn(rt::TaskClass::Cluster, rates::run(cluster.clone())));
    }
    if tiering.store().is_read_only() {
        return tasks;
    }
    tasks.extend([
        rt::spawn(rt::TaskClass::Compaction, admission::admit_leaders(cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, uploads::run(cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, compaction::run(cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, manifests::saving::save_roots(cluster.clone())),
    ]);
    tasks.extend(damage::start(cluster, tiering));
    if cluster.gateway().is_some() {
        tasks.push(rt::spawn(rt::TaskClass::Compaction, admission::admit_broker(cluster.clone(), tiering.clone())));
        tasks.push(rt::spawn(rt::TaskClass::Compaction, sweep::run(cluster.clone(), tiering.clone())));
        tasks.push(rt::spawn(
            rt::TaskClass::Compaction,
            manifests::saving::save_cluster(cluster.clone(), tiering.clone()),
        ));
    }
    tasks
}
