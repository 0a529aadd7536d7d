//! Starts and stops tiered storage on all shards, and answers the requests of other brokers.

use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::{StoreQuery, encode};
use ailurus_coordinator::Groups;
use ailurus_model::ShardId;
use ailurus_rpc::Content;
use ailurus_rt::{self as rt, Lane, Sharded};

use crate::shard::TieringShard;
use crate::{admission, compaction, concerns, damage, manifests, pending, rates};
use crate::{resumption, retention, status, sweep, upkeep, uploads};

/// Starts tiered storage on all shards. Must be called on shard 0.
pub(crate) fn start(cluster: Sharded<ClusterShard>, groups: Groups) -> rt::LocalBoxFuture<Sharded<TieringShard>> {
    Box::pin(async move {
        let shards = Sharded::start(move |_| TieringShard {
            cluster: cluster.local(),
            tiering: resumption::opened(&cluster.local()),
            handle: OnceCell::new(),
            tasks: RefCell::default(),
            is_stopping: Cell::new(false),
        })
        .await;
        let begin = move |shard: &Rc<TieringShard>| {
            assert!(shard.handle.set(shards).is_ok(), "a service starts once");
            shard.tasks.replace(spawn_tasks(shard, groups));
        };
        shards.map(Lane::Cluster, begin).await;
        cluster.local().set_store_server(Some(Rc::new(move |request| Box::pin(serve(shards.local(), request)))));
        shards
    })
}

/// Stops tiered storage, and warns if the store lacks records or offsets of this broker. Must be
/// called on shard 0, before the coordinator of groups stops.
pub(crate) fn stop(shards: Sharded<TieringShard>) -> rt::LocalBoxFuture<()> {
    Box::pin(async move {
        if let Some(lacking) = pending::left_behind(&shards.local()).await {
            tracing::warn!(
                "the broker stops before the object store has everything: {lacking}; they stay on the disk, and \
                 running brokers upload their replicas; run `ailurus storage upload` before you give up a cluster"
            );
        }
        shards.local().set_store_server(None);
        shards.local().is_stopping.set(true);
        // Dropping a handle is not enough: the tasks that a task has spawned run until its future
        // is dropped.
        let cancel = async |shard: Rc<TieringShard>| {
            for task in shard.tasks.take() {
                task.cancel().await;
            }
        };
        shards.map_async(Lane::Cluster, cancel).await;
        // The last calls of this shard's tasks may still be queued. This one arrives after them.
        shards.map(Lane::Cluster, |_| ()).await;
        shards.stop().await;
    })
}

async fn serve(shard: Rc<TieringShard>, request: StoreQuery) -> Content {
    match request {
        StoreQuery::NeededObjects { partitions, names } => {
            encode(&sweep::needs::answer(&shard, partitions, names).await)
        }
        StoreQuery::Tiers(partitions) => encode(&status::of_broker(&shard, partitions).await),
        StoreQuery::StoreDamage => encode(&damage::report::of_broker(&shard).await),
        StoreQuery::StoreConcerns => encode(&concerns::of_broker(&shard).await),
        StoreQuery::Lists(partitions) => encode(&concerns::lists_here(&shard, partitions).await),
    }
}

/// Starts the tasks of this shard, if the broker has a store.
fn spawn_tasks(shard: &Rc<TieringShard>, groups: Groups) -> Vec<rt::Task<()>> {
    let Some(tiering) = shard.tiering() else { return Vec::new() };
    let is_first = rt::this_shard() == ShardId(0);
    // These tasks change only the lists in this cluster's logs, and the rates.
    let mut tasks = vec![
        rt::spawn(rt::TaskClass::Compaction, upkeep::run(shard.cluster.clone())),
        rt::spawn(rt::TaskClass::Compaction, retention::run(shard.clone())),
    ];
    if is_first {
        tasks.push(rt::spawn(rt::TaskClass::Cluster, rates::run(shard.clone())));
    }
    if tiering.store().is_read_only() {
        return tasks;
    }
    tasks.extend([
        rt::spawn(rt::TaskClass::Compaction, admission::admit_leaders(shard.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, uploads::run(shard.cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, compaction::run(shard.cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, manifests::saving::save_roots(shard.clone())),
        rt::spawn(rt::TaskClass::Compaction, manifests::groups::run(shard.clone(), tiering.clone(), groups)),
    ]);
    tasks.extend(damage::start(shard, tiering));
    if is_first {
        tasks.push(rt::spawn(rt::TaskClass::Compaction, admission::admit_broker(shard.clone(), tiering.clone())));
        tasks.push(rt::spawn(rt::TaskClass::Compaction, sweep::run(shard.clone(), tiering.clone())));
        tasks.push(rt::spawn(
            rt::TaskClass::Compaction,
            manifests::saving::save_cluster(shard.clone(), tiering.clone()),
        ));
    }
    tasks
}
