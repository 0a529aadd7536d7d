//! Makes sure that a place in an object store belongs to exactly one cluster. Conditional writes
//! are not used, because some stores ignore the condition.
//!
//! The controller gives the cluster a random id. Unlike the cluster id, no operator can repeat it.
//! A broker writes an object with this name, and then lists the folder. If it finds only that
//! object, the ownership is confirmed in the controller's log. Of two clusters that do this at the
//! same time, at least one sees the other. From then on the object must exist, which shows that a
//! broker has the right URL. A place that has objects and no owner is never taken.
//!
//! A restore takes a place over: it deletes the object of the former owner, and waits until that
//! cluster must have noticed, if it still runs.

use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::Command;
use ailurus_cluster::controller::restore::RestoreOrder;
use ailurus_model::Term;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tier::{OWNER_FOLDER, ObjectName, SHARED_FOLDER, TOPICS_FOLDER};
use bytes::Bytes;

use super::manifests::format::{MANIFESTS_FOLDER, ManifestName};
use super::shard::Tiering;

/// Time after a check of the owner within which a shard may begin writes.
const CONTEST_TIME: Duration = Duration::from_secs(5);

/// The reason why the store cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum OwnershipError {
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
    #[error("there is no controller")]
    NoController,
    #[error("remote.storage.url belongs to another cluster, or to a later state of this one, as the object {0} shows")]
    Taken(String),
    #[error("remote.storage.url has no owner, but has objects of a cluster, such as {0}")]
    Used(String),
    #[error("a restore of another cluster has taken over remote.storage.url, as the object {0} shows")]
    Lost(String),
    #[error("the object {0} is missing: remote.storage.url must name the place that this cluster has used so far")]
    OtherPlace(String),
    #[error("the cluster has given up the store meanwhile")]
    Renounced,
}

impl OwnershipError {
    /// Returns whether the store has answered, and is not this cluster's.
    pub(super) fn is_refusal(&self) -> bool {
        matches!(
            self,
            OwnershipError::Taken(_)
                | OwnershipError::Used(_)
                | OwnershipError::Lost(_)
                | OwnershipError::OtherPlace(_)
        )
    }
}

impl From<Unavailable> for OwnershipError {
    fn from(_: Unavailable) -> Self {
        OwnershipError::NoController
    }
}

/// Writes an object, and repeats this with growing pauses for as long as it `is_wanted`. Returns
/// whether the store has it. The caller keeps its turn meanwhile, so a store that fails gets few
/// requests.
pub(super) async fn put(
    cluster: &ClusterShard,
    tiering: &Tiering,
    name: &str,
    parts: Vec<Bytes>,
    is_wanted: &dyn Fn() -> bool,
) -> bool {
    while is_wanted() {
        if holds(cluster, tiering).await {
            match tiering.write(name, parts.clone()).await {
                Ok(()) => {
                    tiering.note_write(parts.iter().map(|part| part.len() as u64).sum());
                    return true;
                }
                Err(error) => {
                    rt::rare!("tiering: a write to the store fails");
                    tiering.note_failure("a write to the object store", &error);
                }
            }
        }
        tiering.pause().await;
    }
    false
}

/// Deletes objects that the `owner` has retired. The owner is checked first, so a former owner
/// deletes only objects that were unneeded before the takeover.
pub(super) async fn delete(
    cluster: &ClusterShard,
    tiering: &Tiering,
    owner: u128,
    names: Vec<String>,
) -> Result<(), OwnershipError> {
    let count = names.len() as u64;
    check_as(cluster, tiering, owner).await?;
    tiering.store().delete(names).await?;
    tiering.count(|stats| stats.deletions += count);
    Ok(())
}

/// Returns whether this shard may write to the store.
pub(super) async fn holds(cluster: &ClusterShard, tiering: &Tiering) -> bool {
    let _turn = tiering.ownership_turn.acquire(1).await;
    let Some(owner) = admitted_owner(cluster, tiering) else { return false };
    if tiering.ownership_checked_at.get().is_some_and(|at| at.elapsed() < CONTEST_TIME) {
        return true;
    }
    let activity = "the check of the store's owner, which all uploads await,";
    check_as(cluster, tiering, owner).await.inspect_err(|error| tiering.note_failure(activity, error)).is_ok()
}

/// Returns the cluster's name as the owner, if its ownership is confirmed.
pub(super) fn confirmed_owner(cluster: &ClusterShard) -> Option<u128> {
    cluster.state().store_owner().filter(|owner| owner.is_confirmed).map(|owner| owner.id)
}

/// Returns whether the ownership is confirmed, and the store has not lost the cluster's name. An
/// open restore that another one has overtaken counts as the owner, so that it does not take the
/// store back.
pub(super) async fn is_owner(cluster: &ClusterShard, tiering: &Tiering) -> bool {
    confirmed_owner(cluster).is_some()
        && match check_patiently(cluster, tiering).await {
            Err(OwnershipError::OtherPlace(_)) => false,
            Err(OwnershipError::Lost(_)) => cluster.state().is_restoring(),
            Ok(()) | Err(_) => true,
        }
}

/// Like [`confirmed_owner`], once `admission` lets this shard write.
pub(super) fn admitted_owner(cluster: &ClusterShard, tiering: &Tiering) -> Option<u128> {
    let is_quiet = tiering.standing.quiet_until.get().is_some_and(|until| rt::now() < until);
    confirmed_owner(cluster).filter(|owner| !is_quiet && tiering.standing.admitted_as() == Some(*owner))
}

/// Returns the number of owners that the store has had before this cluster.
pub(super) fn generation(cluster: &ClusterShard) -> u32 {
    cluster.state().restore().map_or(0, |restore| restore.generation)
}

/// Returns the term of the controller's log, if this broker is the controller.
pub(super) fn led_term(cluster: &ClusterShard) -> Option<Term> {
    cluster.controller_term()
}

/// Gives up the store, unless the cluster is no longer its `owner`.
pub(super) async fn renounce(cluster: &ClusterShard, owner: u128, why: &str) -> Result<(), OwnershipError> {
    rt::rare!("tiering: a cluster renounces its store");
    cluster.submit(Command::RenounceStore(owner)).await?;
    tracing::error!(
        reason = why,
        "the cluster's state is older than its object store, so it no longer writes or deletes there; start the \
         newest data directories instead, or continue from the store with `ailurus storage restore`"
    );
    Ok(())
}

/// Makes this cluster the owner instead of the `former` ones. The restore must be open.
pub(super) async fn take_over(
    cluster: &ClusterShard,
    tiering: &Tiering,
    mut former: Vec<String>,
) -> Result<(), OwnershipError> {
    let (name, store) = (name_of(own_name(cluster).await?.0), &tiering.store().patient());
    write_name(cluster, store, &name).await?;
    former.retain(|other| *other != name);
    store.delete(former).await?;
    check_patiently(cluster, tiering).await
}

/// Checks that the place belongs to this cluster under the name `owner`.
pub(super) async fn check_as(cluster: &ClusterShard, tiering: &Tiering, owner: u128) -> Result<(), OwnershipError> {
    let is_same = confirmed_owner(cluster) == Some(owner) && check(cluster, tiering).await? == owner;
    if is_same && confirmed_owner(cluster) == Some(owner) { Ok(()) } else { Err(OwnershipError::Renounced) }
}

/// Checks that the place belongs to this cluster, and takes it if it is empty. Returns the name of
/// the owner.
pub(super) async fn check(cluster: &ClusterShard, tiering: &Tiering) -> Result<u128, OwnershipError> {
    check_with(cluster, tiering, tiering.store()).await
}

/// Like [`check`], for a restore, which must outlast a store that throttles.
pub(super) async fn check_patiently(cluster: &ClusterShard, tiering: &Tiering) -> Result<(), OwnershipError> {
    check_with(cluster, tiering, &tiering.store().patient()).await.map(drop)
}

async fn check_with(cluster: &ClusterShard, tiering: &Tiering, store: &ObjectStore) -> Result<u128, OwnershipError> {
    let checked = verify_or_take(cluster, tiering, store).await;
    match &checked {
        Ok(_) => _ = tiering.standing.refusal.take(),
        Err(refusal) if refusal.is_refusal() => _ = tiering.standing.refusal.replace(Some(refusal.to_string())),
        Err(_) => {}
    }
    checked
}

async fn verify_or_take(
    cluster: &ClusterShard,
    tiering: &Tiering,
    store: &ObjectStore,
) -> Result<u128, OwnershipError> {
    let ((owner, is_confirmed), asked_at) = (own_name(cluster).await?, rt::now());
    let name = name_of(owner);
    let mut names = store.list_all(OWNER_FOLDER).await?;
    if is_confirmed && !names.contains(&name) {
        return Err(other_than(&name, &names).map_or(OwnershipError::OtherPlace(name), OwnershipError::Lost));
    }
    if !is_confirmed {
        if names.is_empty() {
            if let Some(found) = any_object(store).await?.filter(|_| !rt::planted!("claim a store that has objects")) {
                return Err(OwnershipError::Used(found));
            }
            write_name(cluster, store, &name).await?;
            names = store.list_all(OWNER_FOLDER).await?;
        }
        if names == [name.clone()] && cluster.state().is_restoring() {
            rt::sleep(CONTEST_TIME).await;
            // Another restore may have owned the store since this one was planned.
            let manifests = store.list_all(MANIFESTS_FOLDER).await?;
            let latest = manifests.iter().filter_map(|text| ManifestName::parse(text)).map(|it| it.generation).max();
            let generation = latest.map_or(0, |latest| latest.saturating_add(1));
            cluster.submit(Command::Restore(RestoreOrder::Begin { generation, next_producer_id: 0 })).await?;
            names = store.list_all(OWNER_FOLDER).await?;
        }
        if names != [name.clone()] {
            return Err(other_than(&name, &names).map_or(OwnershipError::OtherPlace(name), OwnershipError::Taken));
        }
        cluster.submit(Command::TakeStore { is_confirmed: true }).await?;
    }
    tiering.ownership_checked_at.set(Some(asked_at));
    Ok(owner)
}

/// Returns the name of a manifest, or of an object with records, if the store has any.
async fn any_object(store: &ObjectStore) -> Result<Option<String>, ObjectStoreError> {
    let is_of_broker = |name: &String| ObjectName::parse(name).is_some() || ManifestName::parse(name).is_some();
    for folder in [MANIFESTS_FOLDER, SHARED_FOLDER, TOPICS_FOLDER] {
        let mut page = None;
        loop {
            let listing = store.list(folder, page).await?;
            if let Some(name) = listing.names.into_iter().find(is_of_broker) {
                return Ok(Some(name));
            }
            page = listing.next;
            if page.is_none() {
                break;
            }
        }
    }
    Ok(None)
}

/// Returns the name of the object for an owner.
pub(super) fn name_of(owner: u128) -> String {
    format!("{OWNER_FOLDER}/{owner:032x}")
}

/// Returns the cluster's name as an owner, and whether its ownership is confirmed.
async fn own_name(cluster: &ClusterShard) -> Result<(u128, bool), OwnershipError> {
    if cluster.state().store_owner().is_none() {
        cluster.submit(Command::TakeStore { is_confirmed: false }).await?;
    }
    let owner = cluster.state().store_owner().ok_or(OwnershipError::NoController)?;
    Ok((owner.id, owner.is_confirmed))
}

async fn write_name(cluster: &ClusterShard, store: &ObjectStore, name: &str) -> Result<(), ObjectStoreError> {
    store.put(name.to_owned(), vec![Bytes::from(cluster.cluster_id().to_owned())]).await
}

fn other_than(name: &str, names: &[String]) -> Option<String> {
    names.iter().find(|other| *other != name).map(|other| rt::log_excerpt(other).escape_debug().to_string())
}
