//! Asks the leaders which objects they need.
//!
//! The controller lists the store first, and then asks the leaders. A leader answers after a
//! majority has confirmed it. So an object that it neither lists nor writes can never be listed,
//! and no clock is involved. An object about which no answer arrives is kept, and so is one that
//! the latest manifests list.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::metadata::deleted::may_have_objects;
use ailurus_cluster::metadata::state::Topic;
use ailurus_cluster::store::{ITEMS_MAX, StoreQuery, call};
use ailurus_model::{NodeId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane};
use ailurus_tier::ObjectName;

/// Time limit for the answer of a broker, which may have to read from the store.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// Returns those of `names` that no partition needs, or `None` without a controller. The names must
/// have been in the store before the call. Must be called on shard 0.
pub(crate) async fn unneeded(cluster: &ClusterShard, names: &BTreeSet<ObjectName>) -> Option<Vec<ObjectName>> {
    // After this, the state has every topic for which one of these objects was written.
    if !names.is_empty() && !cluster.catch_up().await {
        return None;
    }
    Some(names.difference(&needed_in_cluster(cluster, names).await).copied().collect())
}

/// Returns those of `names` that a partition needs, or may need.
async fn needed_in_cluster(cluster: &ClusterShard, names: &BTreeSet<ObjectName>) -> BTreeSet<ObjectName> {
    let (mut by_leader, mut needed) = (BTreeMap::<Option<NodeId>, Vec<_>>::new(), BTreeSet::new());
    for partition in possible_owners(cluster, names) {
        by_leader.entry(cluster.leader(partition).map(|(leader, _)| leader)).or_default().push(partition);
    }
    for (leader, partitions) in by_leader {
        for partitions in partitions.chunks(ITEMS_MAX) {
            match ask(cluster, leader, partitions, names).await {
                Some(answer) => needed.extend(answer),
                None => needed.extend(concerning(names, partitions)),
            }
        }
    }
    needed
}

/// Returns the existing partitions that may have records in one of `names`.
fn possible_owners(cluster: &ClusterShard, names: &BTreeSet<ObjectName>) -> BTreeSet<TopicIdPartition> {
    let (state, mut owners) = (cluster.state(), BTreeSet::new());
    for name in names {
        if let ObjectName::Own { partition, .. } = name {
            owners.extend(state.partition(*partition).map(|_| *partition));
        }
    }
    if names.iter().any(|name| name.is_shared()) {
        let may_be_tiered = |topic: &&Topic| may_have_objects(&topic.configs);
        owners.extend(state.topics().filter(may_be_tiered).flat_map(Topic::iter).map(|(partition, _)| partition));
    }
    owners
}

/// Returns those of `names` in which one of `partitions` may have records.
fn concerning(names: &BTreeSet<ObjectName>, partitions: &[TopicIdPartition]) -> Vec<ObjectName> {
    let own = partitions.iter().flat_map(|partition| names.range(ObjectName::all_of(*partition)));
    own.chain(names.iter().filter(|name| name.is_shared() && !partitions.is_empty())).copied().collect()
}

async fn ask(
    cluster: &ClusterShard,
    leader: Option<NodeId>,
    partitions: &[TopicIdPartition],
    names: &BTreeSet<ObjectName>,
) -> Option<Vec<ObjectName>> {
    let texts: Vec<String> = names.iter().map(ToString::to_string).collect();
    let flags: Vec<bool> = match leader? {
        own if own == cluster.node() => {
            rt::timeout(ANSWER_TIME_MAX, answer(cluster, partitions.to_vec(), texts)).await.ok()?
        }
        other => {
            let (peer, partitions) = (cluster.reachable_peers().remove(&other)?, partitions.to_vec());
            call(&peer, StoreQuery::NeededObjects { partitions, names: texts }, ANSWER_TIME_MAX).await.ok()?
        }
    };
    (flags.len() == names.len())
        .then(|| names.iter().zip(flags).filter(|(_, flag)| *flag).map(|(name, _)| *name).collect())
}

/// Returns for each of `names` whether one of `partitions` needs it, as far as this broker knows.
/// A partition that is not led here counts as needing all names that concern it.
pub(crate) async fn answer(
    cluster: &ClusterShard,
    mut partitions: Vec<TopicIdPartition>,
    names: Vec<String>,
) -> Vec<bool> {
    let parsed: BTreeSet<ObjectName> = names.iter().filter_map(|name| ObjectName::parse(name)).collect();
    let (asked, sent) = (partitions.clone(), parsed.clone());
    let on_shard = move |local: Rc<ClusterShard>| answer_on_shard(local, asked.clone(), sent.clone());
    let (mut answered, mut needed) = (BTreeSet::new(), BTreeSet::new());
    for (partitions, names) in cluster.sharded().map_async(Lane::Cluster, on_shard).await {
        answered.extend(partitions);
        needed.extend(names);
    }
    partitions.retain(|partition| !answered.contains(partition));
    needed.extend(concerning(&parsed, &partitions));
    names.iter().map(|name| ObjectName::parse(name).is_none_or(|name| needed.contains(&name))).collect()
}

/// Returns the partitions for which this shard has an answer, and the names that they need.
async fn answer_on_shard(
    cluster: Rc<ClusterShard>,
    partitions: Vec<TopicIdPartition>,
    names: BTreeSet<ObjectName>,
) -> (Vec<TopicIdPartition>, BTreeSet<ObjectName>) {
    let names = Rc::new(names);
    // The tasks run side by side, so that the confirmations of all leaders share their messages.
    let ask = |partition: Rc<Partition>| {
        let (id, names) = (partition.id(), names.clone());
        let restored_as = cluster.state().restore_point(id).map_or(0, |point| point.refoundings);
        (
            id,
            rt::spawn(rt::TaskClass::Compaction, async move {
                partition.remote().needed_objects(&names, restored_as).await
            }),
        )
    };
    let tasks: Vec<_> = partitions.into_iter().filter_map(|partition| cluster.partition(partition)).map(ask).collect();
    // A stop of the broker must not wait for the store.
    drop(cluster);
    let (mut answered, mut needed) = (Vec::new(), BTreeSet::new());
    for (partition, task) in tasks {
        if let Some(names) = task.await {
            answered.push(partition);
            needed.extend(names);
        }
    }
    (answered, needed)
}
