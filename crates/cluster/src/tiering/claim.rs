//! Makes sure that a place in an object store belongs to exactly one cluster. Conditional writes
//! are not used, because some stores ignore the condition.
//!
//! The controller gives the cluster a random id. Unlike the cluster id, no operator can repeat it.
//! A broker writes an object with this name, and then lists the folder. If it finds only that
//! object, the claim is confirmed in the controller's log. Of two clusters that do this at the same
//! time, at least one sees the other. From then on the object must exist, which shows that a broker
//! has the right URL.

use std::time::Duration;

use ailurus_rt::{self as rt, ObjectStoreError};
use ailurus_tier::OWNER_FOLDER;
use bytes::Bytes;

use super::shard::Tiering;
use crate::controller::Unavailable;
use crate::controller::command::Command;
use crate::shard::ClusterShard;

/// Time after which a shard checks the owner again.
const CLAIM_TIME: Duration = Duration::from_secs(600);

/// The reason why the store cannot be used.
#[derive(Debug, thiserror::Error)]
enum ClaimError {
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
    #[error("there is no controller")]
    NoController,
    #[error("remote.storage.url belongs to another cluster, as the object {0} shows; choose another prefix")]
    Taken(String),
    #[error("the object {0} is missing: remote.storage.url must name the place that this cluster has used so far")]
    OtherPlace(String),
}

impl From<Unavailable> for ClaimError {
    fn from(_: Unavailable) -> Self {
        ClaimError::NoController
    }
}

/// Returns whether this shard may write to the store and delete from it.
pub(super) async fn holds(cluster: &ClusterShard, tiering: &Tiering) -> bool {
    if tiering.claimed_at.get().is_some_and(|at| at.elapsed() < CLAIM_TIME) {
        return true;
    }
    let claimed = claim(cluster, tiering).await;
    match &claimed {
        Ok(()) => tiering.claimed_at.set(Some(rt::now())),
        Err(error) => tiering.note_failure("the check of the store's owner, which all uploads await,", error),
    }
    claimed.is_ok()
}

async fn claim(cluster: &ClusterShard, tiering: &Tiering) -> Result<(), ClaimError> {
    if cluster.state().store_owner().is_none() {
        cluster.submit(Command::ClaimStore { is_confirmed: false }).await?;
    }
    let owner = cluster.state().store_owner().ok_or(ClaimError::NoController)?;
    let name = format!("{OWNER_FOLDER}/{:032x}", owner.id);
    let mut names = owners(tiering).await?;
    if owner.is_confirmed {
        return if names.contains(&name) { Ok(()) } else { Err(ClaimError::OtherPlace(name)) };
    }
    if names.is_empty() {
        tiering.store().put(name.clone(), vec![Bytes::from(cluster.cluster_id().to_owned())]).await?;
        names = owners(tiering).await?;
    }
    match names.iter().find(|other| **other != name) {
        Some(other) => Err(ClaimError::Taken(rt::log_excerpt(other).escape_debug().to_string())),
        None if names.is_empty() => Err(ClaimError::OtherPlace(name)),
        None => Ok(cluster.submit(Command::ClaimStore { is_confirmed: true }).await.map(drop)?),
    }
}

async fn owners(tiering: &Tiering) -> Result<Vec<String>, ObjectStoreError> {
    let mut listing = tiering.store().list(OWNER_FOLDER, None).await?;
    let mut names = std::mem::take(&mut listing.names);
    while listing.next.is_some() {
        listing = tiering.store().list(OWNER_FOLDER, listing.next).await?;
        names.append(&mut listing.names);
    }
    Ok(names)
}
