//! Makes sure that a place in an object store belongs to exactly one cluster. Conditional writes
//! are not used, because some stores ignore the condition.
//!
//! The controller gives the cluster a random id. Unlike the cluster id, no operator can repeat it.
//! A broker writes an object with this name, and then lists the folder. If it finds only that
//! object, the claim is confirmed in the controller's log. Of two clusters that do this at the same
//! time, at least one sees the other. From then on the object must exist, which shows that a broker
//! has the right URL.
//!
//! A restore takes a place over: it deletes the object of the former owner, and waits until that
//! cluster must have noticed, if it still runs.

use std::time::Duration;

use ailurus_rt::{self as rt, ObjectStoreError};
use ailurus_tier::OWNER_FOLDER;
use bytes::Bytes;

use super::manifests::format::{MANIFESTS_FOLDER, ManifestName};
use super::shard::Tiering;
use crate::controller::Unavailable;
use crate::controller::command::Command;
use crate::controller::restore::RestoreOrder;
use crate::shard::ClusterShard;

/// Time after a check of the owner within which a shard may begin writes.
const CLAIM_TIME: Duration = Duration::from_secs(5);

/// The reason why the store cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClaimError {
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
    #[error("there is no controller")]
    NoController,
    #[error(
        "remote.storage.url belongs to another cluster, as the object {0} shows; choose another prefix, or see `ailurus storage restore`"
    )]
    Taken(String),
    #[error("a restore of another cluster has taken over remote.storage.url, as the object {0} shows")]
    Lost(String),
    #[error("the object {0} is missing: remote.storage.url must name the place that this cluster has used so far")]
    OtherPlace(String),
}

impl From<Unavailable> for ClaimError {
    fn from(_: Unavailable) -> Self {
        ClaimError::NoController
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

/// Deletes objects. The owner is checked first, so a former owner deletes only objects that were
/// unneeded before the takeover.
pub(super) async fn delete(cluster: &ClusterShard, tiering: &Tiering, names: Vec<String>) -> Result<(), ClaimError> {
    if !names.is_empty() {
        let count = names.len() as u64;
        check(cluster, tiering).await?;
        tiering.store().delete(names).await?;
        tiering.count(|stats| stats.deletions += count);
    }
    Ok(())
}

/// Returns whether this shard may write to the store.
pub(super) async fn holds(cluster: &ClusterShard, tiering: &Tiering) -> bool {
    let _turn = tiering.claim_turn.acquire(1).await;
    if tiering.claimed_at.get().is_some_and(|at| at.elapsed() < CLAIM_TIME) {
        return true;
    }
    let activity = "the check of the store's owner, which all uploads await,";
    check(cluster, tiering).await.inspect_err(|error| tiering.note_failure(activity, error)).is_ok()
}

/// Makes this cluster the owner instead of the `former` ones. The restore must be open.
pub(super) async fn take_over(
    cluster: &ClusterShard,
    tiering: &Tiering,
    mut former: Vec<String>,
) -> Result<(), ClaimError> {
    let (name, _) = own_name(cluster).await?;
    write_name(cluster, tiering, &name).await?;
    former.retain(|other| *other != name);
    tiering.store().delete(former).await?;
    check(cluster, tiering).await
}

/// Checks that the place belongs to this cluster, and claims it if it has no owner.
pub(super) async fn check(cluster: &ClusterShard, tiering: &Tiering) -> Result<(), ClaimError> {
    let ((name, is_confirmed), asked_at) = (own_name(cluster).await?, rt::now());
    let mut names = tiering.store().list_all(OWNER_FOLDER).await?;
    if is_confirmed && !names.contains(&name) {
        return Err(other_than(&name, &names).map_or(ClaimError::OtherPlace(name), ClaimError::Lost));
    }
    if !is_confirmed {
        if names.is_empty() {
            write_name(cluster, tiering, &name).await?;
            names = tiering.store().list_all(OWNER_FOLDER).await?;
        }
        if names == [name.clone()] && cluster.state().is_restoring() {
            rt::sleep(CLAIM_TIME).await;
            // Another restore may have owned the store since this one was planned.
            let manifests = tiering.store().list_all(MANIFESTS_FOLDER).await?;
            let latest = manifests.iter().filter_map(|text| ManifestName::parse(text)).map(|it| it.generation).max();
            let generation = latest.map_or(0, |latest| latest.saturating_add(1));
            cluster.submit(Command::Restore(RestoreOrder::Begin { generation, next_producer_id: 0 })).await?;
            names = tiering.store().list_all(OWNER_FOLDER).await?;
        }
        if names != [name.clone()] {
            return Err(other_than(&name, &names).map_or(ClaimError::OtherPlace(name), ClaimError::Taken));
        }
        cluster.submit(Command::ClaimStore { is_confirmed: true }).await?;
    }
    tiering.claimed_at.set(Some(asked_at));
    Ok(())
}

/// Returns the name of the object for an owner.
pub(super) fn name_of(owner: u128) -> String {
    format!("{OWNER_FOLDER}/{owner:032x}")
}

/// Returns the name of this cluster's object, and whether its claim is confirmed.
async fn own_name(cluster: &ClusterShard) -> Result<(String, bool), ClaimError> {
    if cluster.state().store_owner().is_none() {
        cluster.submit(Command::ClaimStore { is_confirmed: false }).await?;
    }
    let owner = cluster.state().store_owner().ok_or(ClaimError::NoController)?;
    Ok((name_of(owner.id), owner.is_confirmed))
}

async fn write_name(cluster: &ClusterShard, tiering: &Tiering, name: &str) -> Result<(), ObjectStoreError> {
    tiering.store().put(name.to_owned(), vec![Bytes::from(cluster.cluster_id().to_owned())]).await
}

fn other_than(name: &str, names: &[String]) -> Option<String> {
    names.iter().find(|other| *other != name).map(|other| rt::log_excerpt(other).escape_debug().to_string())
}
