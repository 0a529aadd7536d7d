//! The state in which a run with tiered topics must keep the object store, and must leave it.
//!
//! Local retention is short, so the actors and the auditor read most records from the store, and
//! all other checks apply to them.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_cluster::ClusterShard;
use ailurus_model::{Offset, PartitionId, ShardId, TopicIdPartition};
use ailurus_replica::refoundings_before;
use ailurus_rt as rt;
use ailurus_rt::sim::{SimStore, World};
use ailurus_tier::{ObjectName, TierRoot};
use ailurus_tiering::manifests::catalog::ManifestCatalog;
use ailurus_tiering::manifests::format::{Manifest, ManifestError, ManifestName};

use crate::cluster::Cluster;

/// Returns the latest entries of the manifests in `store`.
fn catalog(store: &mut SimStore) -> Result<ManifestCatalog, ManifestError> {
    let mut catalog = ManifestCatalog::default();
    for (name, bytes) in store.objects().iter().filter_map(|(text, bytes)| Some((ManifestName::parse(text)?, bytes))) {
        catalog.add(name, Manifest::decode(name, bytes)?);
    }
    Ok(catalog)
}

/// Checks that a restore at this moment would find the objects that the saved roots name.
pub fn check_restorable(store: &mut SimStore) -> Result<(), String> {
    let catalog = catalog(store).map_err(|error| error.to_string())?;
    for topic in catalog.topics().into_values().filter(|topic| topic.retention.is_some()) {
        for number in 0..topic.partitions {
            let partition = TopicIdPartition { topic: topic.id, partition: PartitionId(number as i32) };
            let saved = catalog.root(partition).map_err(|error| error.to_string())?;
            // A partition that has lost a majority may continue with an outdated list.
            let Some((root, _)) = saved.filter(|(_, version)| refoundings_before(version.term) == 0) else { continue };
            if let Some(row) = root.rows().iter().find(|row| !store.objects().contains_key(&row.object().to_string())) {
                return Err(format!("the saved list of {partition} names the missing object {}", row.object()));
            }
        }
    }
    Ok(())
}

/// Checks that all records are uploaded, that all replicas and the manifests have the same list,
/// and that the store has no object that no list needs.
pub fn check(world: &mut World, cluster: &Cluster) -> Result<(), String> {
    let (mut roots, mut refounded) = (BTreeMap::new(), BTreeMap::new());
    let catalog = catalog(&mut world.store()).map_err(|error| error.to_string())?;
    for broker in &cluster.brokers {
        let service = broker.service().ok_or("a broker does not serve")?;
        let shards = world.enter(broker.machine, ShardId(0), rt::shard_count).ok_or("a broker has ended")?;
        for shard in (0..shards).map(ShardId) {
            let found = world.enter(broker.machine, shard, || roots_of(&service.local())).ok_or("a shard has ended")?;
            for (root, refoundings) in found? {
                refounded.insert(root.partition(), (refoundings, root.start()));
                let saved = catalog.root(root.partition()).map_err(|error| error.to_string())?;
                let is_known = catalog.topics().values().any(|topic| topic.id == root.partition().topic);
                if !is_known || saved.is_none_or(|(saved, _)| saved.trimmed(root.start()) != root) {
                    return Err(format!("the manifests lack the list of {}", root.partition()));
                }
                if roots.insert(root.partition(), root.clone()).is_some_and(|other| other != root) {
                    return Err(format!("the replicas of {} have different lists", root.partition()));
                }
            }
        }
    }
    // A partition that has lost a majority keeps the objects that only its lost replicas may list.
    let is_last_copy = |name: &ObjectName| match name {
        ObjectName::Own { partition, .. } => {
            refounded.get(partition).is_some_and(|(count, start)| name.may_have_lost_records(*count, *start))
        }
        ObjectName::Shared(_) => false,
    };
    let mut names: Vec<_> = world.store().objects().keys().filter_map(|name| ObjectName::parse(name)).collect();
    names.retain(|name| !is_last_copy(name));
    no_garbage(&roots, &names)
}

/// Returns the list and the number of refoundings of each of a shard's tiered replicas, if each of
/// them has all records.
fn roots_of(cluster: &ClusterShard) -> Result<Vec<(TierRoot, u16)>, String> {
    let tiered = cluster.partitions().into_iter().filter(|partition| partition.config().remote_storage_enable);
    let complete = tiered.map(|partition| {
        let end = partition.replica().next_offset();
        let refoundings = ailurus_replica::refoundings(partition.replica().log());
        partition.remote().root().filter(|root| root.end() == end).map(|root| (root, refoundings)).ok_or_else(|| {
            format!("{} ends at {end}, and has uploaded {:?}", partition.id(), partition.remote().offsets())
        })
    });
    complete.collect()
}

/// An orphan begins where another object of its partition begins, or where the list ends. Of the
/// objects that begin at or before the start, only one has retained records.
fn no_garbage(roots: &BTreeMap<TopicIdPartition, TierRoot>, names: &[ObjectName]) -> Result<(), String> {
    let shared: BTreeSet<ObjectName> = roots.values().flat_map(TierRoot::rows).map(|row| row.object()).collect();
    let mut bases = BTreeSet::<(TopicIdPartition, Offset)>::new();
    let mut is_needed = |name: &&ObjectName| match **name {
        ObjectName::Shared(_) => shared.contains(name),
        ObjectName::Own { partition, base, .. } => roots.get(&partition).is_some_and(|root| {
            let base = base.max(root.start());
            base < root.own_end() && bases.insert((partition, base))
        }),
    };
    let unneeded: Vec<_> = names.iter().filter(|name| !is_needed(name)).map(ToString::to_string).collect();
    if unneeded.is_empty() { Ok(()) } else { Err(format!("objects are not needed: {}", unneeded.join(", "))) }
}
