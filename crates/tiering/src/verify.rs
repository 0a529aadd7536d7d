//! Checks the store for `ailurus storage verify`, in parts that take a few seconds each.
//!
//! The leader of a partition reads everything that its list names. Any broker compares the listing
//! of the store with the lists.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::metadata::state::Topic;
use ailurus_cluster::store::restore_point::{self, RESTORE_POINTS_FOLDER};
use ailurus_model::{Offset, ShardId, TopicIdPartition};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane, ObjectStoreError};
use ailurus_tier::{OWNER_FOLDER, ObjectName, SHARED_FOLDER, TOPICS_FOLDER, read_directory};

pub use ailurus_tier::TierVerification;

use super::manifests::catalog::ManifestCatalog;
use super::manifests::format::{MANIFESTS_FOLDER, Manifest, ManifestError, ManifestName};
use super::manifests::writer::ManifestWriter;
use super::{concerns, ownership, sweep};
use crate::shard::{Tiering, TieringShard};

/// The folders whose names are checked, in this order.
const FOLDERS: [&str; 5] = [OWNER_FOLDER, MANIFESTS_FOLDER, SHARED_FOLDER, TOPICS_FOLDER, RESTORE_POINTS_FOLDER];
/// Objects whose ends are checked at the same time.
const ENDS_AT_ONCE: usize = 16;
/// The longest upload interval that a verification waits for a missing entry of the manifests.
const SAVE_TIME_MAX: Duration = Duration::from_secs(120);
/// The pause between two searches for such an entry.
const SAVE_PAUSE: Duration = Duration::from_secs(2);
/// Time for which a verification waits for the memory of an upload.
const TURN_TIME_MAX: Duration = Duration::from_secs(10);

/// The reason why a part was not checked.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    /// The broker has no store.
    #[error("the broker has no remote.storage.url")]
    NoStore,
    /// The partition is not led here.
    #[error("the broker does not lead the partition")]
    NotLeader,
    /// The page is not one that a broker has returned.
    #[error("the page is not valid")]
    InvalidPage,
    /// The objects cannot be compared with the cluster's state.
    #[error("there is no controller")]
    NoController,
    /// The uploads of the shard do not end, for this reason.
    #[error("the uploads of the broker do not end: {0}")]
    Stuck(String),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
}

/// The result for one page of the store's listing.
#[derive(Default, Debug)]
pub struct ListingVerification {
    /// The next page, unless this was the last one.
    pub next: Option<String>,
    /// The number of objects on the page.
    pub objects: usize,
    /// The objects that no partition needs.
    pub unneeded: Vec<String>,
    /// One sentence for each damaged or foreign object.
    pub problems: Vec<String>,
}

/// Checks a part of the objects of a partition, from the offset `from` on.
///
/// # Errors
/// [`VerifyError`].
pub async fn partition(
    cluster: &TieringShard,
    id: TopicIdPartition,
    from: Offset,
) -> Result<TierVerification, VerifyError> {
    let shard = cluster.shard_of(id).ok_or(VerifyError::NotLeader)?;
    let check = async move |owner: Rc<TieringShard>| {
        let tiering = owner.tiering().cloned().ok_or(VerifyError::NoStore)?;
        let partition = owner.partition(id).filter(|partition| partition.is_leader()).ok_or(VerifyError::NotLeader)?;
        // A stop of the broker must not wait for the store.
        drop(owner);
        let turn = rt::timeout(TURN_TIME_MAX, tiering.upload_turn()).await;
        let stuck = |_| VerifyError::Stuck(tiering.recent_failure().unwrap_or_else(|| "the store is slow".to_owned()));
        let _turn = turn.map_err(stuck)?;
        let (term, mut found) = (partition.leader_epoch(), TierVerification::default());
        // A fault of the store may pass, so a part with problems is read a second time.
        for _ in 0..2 {
            let Some(root) = partition.remote().root() else { return Ok(TierVerification::default()) };
            let local_start = partition.local_start();
            found = ailurus_tier::verify(tiering.store(), &root, from, tiering.sizes.object_bytes as u64).await?;
            if partition.remote().root().as_ref() != Some(&root) {
                drop_retired(&partition, from, &mut found).await;
            }
            if found.next.is_none() && root.end() < local_start {
                found.problems.push(format!(
                    "the offsets {} to {} are in neither tier",
                    root.end(),
                    local_start.plus(-1)
                ));
            }
            if found.problems.is_empty() {
                break;
            }
        }
        // A former leader's list may name objects that were retired since.
        if !found.problems.is_empty() && !partition.remote().confirm_leadership(term).await {
            return Err(VerifyError::NotLeader);
        }
        partition.remote().note_verified(from..found.next.unwrap_or(Offset(i64::MAX)), &found.damage).await?;
        Ok(found)
    };
    cluster.shards().on_async(shard, Lane::Cluster, check).await
}

/// Removes the damage of objects that have left the list during a verification from `from` on. The
/// part ends before the first replaced object, because its replacement may lack records too.
async fn drop_retired(partition: &Partition, from: Offset, found: &mut TierVerification) {
    for damage in std::mem::take(&mut found.damage) {
        if partition.remote().may_be_replaced(&damage).await {
            found.next = Some(damage.offsets.start.max(from));
            break;
        }
        found.damage.extend((!partition.remote().is_deleted(&damage)).then_some(damage));
    }
    found.problems = found.damage.iter().map(ToString::to_string).collect();
}

/// Checks one page of the store's listing. `None` stands for the first one.
///
/// # Errors
/// [`VerifyError`].
pub async fn listing(cluster: &TieringShard, page: Option<String>) -> Result<ListingVerification, VerifyError> {
    let check = async move |first: Rc<TieringShard>| {
        let tiering = first.tiering().ok_or(VerifyError::NoStore)?;
        let (number, token) = page.as_deref().unwrap_or("0:").split_once(':').ok_or(VerifyError::InvalidPage)?;
        let number =
            number.parse::<usize>().ok().filter(|number| *number < FOLDERS.len()).ok_or(VerifyError::InvalidPage)?;
        let listing =
            tiering.store().patient().list(FOLDERS[number], Some(token.to_owned()).filter(|it| !it.is_empty())).await?;
        let mut found = match FOLDERS[number] {
            // A cluster that only reads expects another one to own the store.
            OWNER_FOLDER if tiering.store().is_read_only() => ListingVerification::default(),
            OWNER_FOLDER => owners(&first, &listing.names),
            MANIFESTS_FOLDER => {
                let mut found = manifests(tiering, &listing.names).await?;
                if listing.next.is_none() && found.problems.is_empty() {
                    found.problems = unsaved(&first, tiering).await?;
                }
                found
            }
            RESTORE_POINTS_FOLDER => {
                let others = listing.names.iter().filter(|name| restore_point::id_of(name).is_none());
                ListingVerification { problems: others.map(|name| foreign(name)).collect(), ..Default::default() }
            }
            _ => objects(&first, tiering, &listing.names).await?,
        };
        // This task outlives a request that a stop has dropped, and the other shards may be gone.
        if number + 1 == FOLDERS.len() && listing.next.is_none() && !first.is_stopping.get() {
            let unknown = concerns::of_cluster(&first).await.unknown.names.into_iter();
            found.problems.extend(
                unknown.map(|name| format!("the cluster does not know the object {name}, and never deletes it")),
            );
        }
        found.objects = listing.names.len();
        found.next = match listing.next {
            Some(token) => Some(format!("{number}:{token}")),
            None => (number + 1 < FOLDERS.len()).then(|| format!("{}:", number + 1)),
        };
        Ok(found)
    };
    cluster.shards().on_async(ShardId(0), Lane::Cluster, check).await
}

fn owners(cluster: &TieringShard, names: &[String]) -> ListingVerification {
    let owner = cluster.state().store_owner();
    let own = owner.map(|owner| ownership::name_of(owner.id));
    let others = names.iter().filter(|name| Some(*name) != own.as_ref());
    let mut problems: Vec<_> =
        others.map(|name| format!("the object {name} names another cluster as the owner; do not delete it")).collect();
    let missing = own.filter(|own| owner.is_some_and(|owner| owner.is_confirmed) && !names.contains(own));
    problems.extend(missing.map(|own| format!("the object {own} is missing, so the cluster writes nothing")));
    ListingVerification { problems, ..Default::default() }
}

async fn manifests(tiering: &Tiering, names: &[String]) -> Result<ListingVerification, VerifyError> {
    let mut found = ListingVerification::default();
    for text in names {
        let Some(name) = ManifestName::parse(text) else {
            found.problems.push(foreign(text));
            continue;
        };
        match Manifest::read(&tiering.store().patient(), name).await {
            // A newer manifest has replaced it.
            Ok(_) | Err(ManifestError::Store(ObjectStoreError::NotFound)) => {}
            Err(ManifestError::Store(error)) => return Err(error.into()),
            Err(error) => found.problems.push(error.to_string()),
        }
    }
    Ok(found)
}

/// Returns a sentence for each tiered topic that a restore would lack, in whole or in part.
async fn unsaved(cluster: &TieringShard, tiering: &Tiering) -> Result<Vec<String>, VerifyError> {
    // A topic that was just created is saved within an upload interval.
    let deadline = rt::now() + ManifestWriter::interval(cluster).min(SAVE_TIME_MAX);
    while ManifestWriter::is_needed(cluster) {
        let is_last = rt::now() > deadline;
        let catalog = match ManifestCatalog::read(tiering.store(), None).await {
            Err(ManifestError::Store(error)) => return Err(error.into()),
            Err(error) => return Ok(vec![error.to_string()]),
            Ok(catalog) => catalog,
        };
        let problems = lacking(cluster, &catalog);
        if problems.is_empty() || is_last {
            return Ok(problems);
        }
        rt::sleep(SAVE_PAUSE).await;
    }
    Ok(Vec::new())
}

fn lacking(cluster: &TieringShard, catalog: &ManifestCatalog) -> Vec<String> {
    let (state, saved) = (cluster.state(), catalog.topics());
    let is_saved = |topic: &Topic| {
        saved.contains_key(&*topic.name) && topic.iter().all(|(id, _)| matches!(catalog.root(id), Ok(Some(_))))
    };
    let lacking = state.topics().filter(|topic| cluster.topic_config(topic).remote_storage_enable && !is_saved(topic));
    lacking.map(|topic| format!("the manifests lack topic {}, or one of its partitions", topic.name)).collect()
}

async fn objects(
    cluster: &TieringShard,
    tiering: &Tiering,
    texts: &[String],
) -> Result<ListingVerification, VerifyError> {
    let names: BTreeSet<ObjectName> = texts.iter().filter_map(|text| ObjectName::parse(text)).collect();
    // Before and during a restore, the objects of the former cluster may all be needed.
    let is_swept = ManifestWriter::is_needed(cluster) && !cluster.state().is_restoring();
    let unneeded =
        if is_swept { sweep::unneeded(cluster, &names).await.ok_or(VerifyError::NoController)? } else { Vec::new() };
    let mut problems: Vec<_> =
        texts.iter().filter(|text| ObjectName::parse(text).is_none()).map(|text| foreign(text)).collect();
    let shared: Vec<_> = names.iter().filter(|name| name.is_shared() && !unneeded.contains(name)).copied().collect();
    for part in shared.chunks(ENDS_AT_ONCE) {
        let check = |&name: &ObjectName| {
            let store = tiering.store().patient();
            (name, rt::spawn(rt::TaskClass::Compaction, async move { read_directory(&store, name).await }))
        };
        for (name, task) in part.iter().map(check).collect::<Vec<_>>() {
            match task.await {
                Ok(Some(_)) | Err(ObjectStoreError::NotFound) => {}
                Ok(None) => problems.push(format!("the object {name} has a damaged end")),
                Err(error @ ObjectStoreError::Denied(_)) => problems.push(format!("the object {name}: {error}")),
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(ListingVerification {
        unneeded: unneeded.iter().map(ToString::to_string).collect(),
        problems,
        ..Default::default()
    })
}

fn foreign(name: &str) -> String {
    format!("the object {} was not written by a broker, and is never deleted", rt::log_excerpt(name))
}
