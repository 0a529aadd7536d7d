//! Finds out whether the cluster's state is older than its store, before anything is written there
//! or deleted. That is the case after a backup was put back, after a rescue that has lost changes,
//! and for a copy of a cluster that runs on.
//!
//! - In each term, the controller compares the saved cluster with its state before it saves.
//! - Each broker then reads the saved lists, once. State can go back only while a broker is down,
//!   so every later leader must have reached these lists.
//! - A leader uploads, saves and answers sweeps only after it has compared its list.
//!
//! A cluster that is behind renounces the store. It is a stranger from then on, also after a
//! restart and for older releases, and only a restore makes it the owner again. The store is not
//! changed, so the newer data directories still work.
//!
//! [`rules`] has the comparisons, and this file the tasks.

pub(crate) mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_cluster::controller::command::Command;
use ailurus_cluster::metadata::change::CONTROLLER;
use ailurus_model::{Revision, Term};
use ailurus_partition::Partition;
use ailurus_rt::{self as rt, Lane, ObjectStoreError};

use self::rules::LedList;
use super::manifests::format::{Manifest, ManifestError, SavedContent};
use super::manifests::index::{ManifestIndex, SavedList};
use super::ownership::{self, OwnershipError};
use super::{concerns, status};
use crate::shard::standing::SavedLists;
use crate::shard::{Tiering, TieringShard};

/// The time between two looks for work.
const INTERVAL: Duration = Duration::from_millis(250);
/// Time for which a broker waits for the controller's comparison. The controller alone may be cut
/// off from the store, which must not stop the uploads of other brokers.
const CONTROLLER_TIME_MAX: Duration = Duration::from_secs(30);
/// Time for which a broker writes nothing after it has read saved lists. A cluster that is behind
/// in any partition usually finds that out first, and so replaces no entry of the manifests.
const QUIET_TIME: Duration = Duration::from_secs(3);

/// Takes the store and admits this broker, and again whenever the owner or the term changes. Runs
/// on shard 0 until it is dropped.
pub(super) async fn admit_broker(cluster: Rc<TieringShard>, tiering: Rc<Tiering>) {
    let (mut index, mut scanned) = (ManifestIndex::default(), (Revision::default(), false));
    loop {
        rt::sleep(INTERVAL).await;
        let revision = cluster.state().revision();
        if scanned.0 != revision {
            scanned = (revision, uses_store(&cluster));
        }
        let is_done = ownership::confirmed_owner(&cluster)
            .filter(|owner| tiering.standing.admitted_as() == Some(*owner))
            .is_some_and(|owner| ownership::led_term(&cluster).is_none_or(|term| has_compared(&tiering, owner, term)));
        if is_done || !scanned.1 {
            index = ManifestIndex::default();
        } else if let Err(error) = admit(&cluster, &tiering, &mut index).await {
            // A restore is about to replace the former owner. Until then, health shows the refusal.
            if !(matches!(error, OwnershipError::Taken(_)) && cluster.state().is_restoring()) {
                tiering.note_failure("the check of the store's owner, which all uploads await,", &error);
            }
            tiering.pause().await;
        }
    }
}

/// Returns whether the cluster has used the store, or is about to.
fn uses_store(cluster: &TieringShard) -> bool {
    let state = cluster.state();
    state.store_owner().is_some()
        || state.topics().any(|topic| !topic.configs.is_empty() && cluster.topic_config(topic).remote_storage_enable)
}

fn has_compared(tiering: &Tiering, owner: u128, term: Term) -> bool {
    tiering.standing.compared.get() == Some((owner, term))
}

async fn admit(cluster: &TieringShard, tiering: &Tiering, index: &mut ManifestIndex) -> Result<(), OwnershipError> {
    let (owner, term) = (ownership::check(cluster, tiering).await?, ownership::led_term(cluster));
    index.refresh(tiering.store()).await?;
    if let Some(term) = term.filter(|term| !has_compared(tiering, owner, *term)) {
        if let Some(why) = compare_cluster(cluster, tiering, index, term).await? {
            return ownership::renounce(cluster, owner, &why).await;
        }
        tiering.standing.compared.set(Some((owner, term)));
    }
    if tiering.standing.admitted_as() != Some(owner) {
        let deadline = rt::now() + CONTROLLER_TIME_MAX;
        while term.is_none() && !concerns::controller_has_compared(cluster).await && rt::now() < deadline {
            if ownership::led_term(cluster).is_some() || ownership::confirmed_owner(cluster) != Some(owner) {
                return Ok(());
            }
            rt::sleep(INTERVAL).await;
        }
        let lists: SavedLists = Arc::new(index.lists().collect());
        cluster.shards().map(Lane::Cluster, move |shard: &Rc<TieringShard>| install(shard, owner, lists.clone())).await;
    }
    Ok(())
}

/// Returns why the saved cluster is ahead of the state of this broker, which leads in `term`.
async fn compare_cluster(
    cluster: &TieringShard,
    tiering: &Tiering,
    index: &ManifestIndex,
    term: Term,
) -> Result<Option<String>, OwnershipError> {
    let generation = ownership::generation(cluster);
    let Some((name, version)) = index.latest(CONTROLLER).filter(|(name, _)| name.generation >= generation) else {
        return Ok(None);
    };
    let entries = match Manifest::read(tiering.store(), name).await {
        Ok(Manifest(entries)) => entries,
        Err(ManifestError::Store(error)) => return Err(error.into()),
        Err(error) => return Err(ObjectStoreError::Unavailable(error.to_string()).into()),
    };
    // After this, no later controller can have written the entry.
    cluster.submit(Command::CatchUp).await?;
    let inherited = cluster.revision_before(term);
    let inherited =
        inherited.filter(|_| ownership::led_term(cluster) == Some(term)).ok_or(OwnershipError::NoController)?;
    if name.generation > generation {
        return Ok(Some("a restore has taken the store over".to_owned()));
    }
    Ok(entries.iter().find_map(|entry| match &entry.content {
        SavedContent::Cluster(saved, ..) if !rt::planted!("trust a state that is older than the store") => {
            rules::cluster_is_behind(&cluster.state(), (term, inherited), (version, saved))
        }
        _ => None,
    }))
}

/// Lets a shard write as `owner`, once its leaders have compared their lists with `lists`.
fn install(cluster: &TieringShard, owner: u128, lists: SavedLists) {
    let Some(tiering) = cluster.tiering() else { return };
    cluster.partitions().iter().for_each(|partition| partition.remote().set_admitted(false));
    let has_saved = lists.values().any(|saved| saved.manifest.generation >= ownership::generation(cluster));
    tiering.standing.quiet_until.set(has_saved.then(|| rt::now() + QUIET_TIME));
    tiering.standing.admitted.replace(Some((owner, lists)));
}

/// Admits the leaders of this shard, until it is dropped.
pub(super) async fn admit_leaders(cluster: Rc<TieringShard>, tiering: Rc<Tiering>) {
    loop {
        rt::sleep(INTERVAL).await;
        let Some((owner, lists)) = tiering.standing.admitted.borrow().clone() else { continue };
        let mut doubtful = BTreeMap::new();
        for partition in cluster.partitions().into_iter().filter(|partition| !partition.remote().is_admitted()) {
            let saved = lists.get(&partition.id());
            match compare_list(&cluster, &partition, saved) {
                Some(false) if tiering.standing.admitted_as() == Some(owner) => partition.remote().set_admitted(true),
                Some(true) => doubtful.extend(saved.map(|saved| (partition.id(), (partition.clone(), saved)))),
                Some(false) | None => {}
            }
            rt::yield_if_needed().await;
        }
        let mut behind = BTreeSet::new();
        for (id, (partition, saved)) in doubtful {
            // A leader that was replaced is behind its successor, and may not know it yet.
            let is_known = tiering.standing.behind.borrow().contains(&id);
            let leads = is_known || partition.replica().read_barrier().await.is_ok();
            if !leads || compare_list(&cluster, &partition, Some(saved)) != Some(true) {
                continue;
            }
            behind.insert(id);
            // A restore has taken the store over from an earlier generation, and names such topics.
            if saved.manifest.generation >= ownership::generation(&cluster)
                && ownership::confirmed_owner(&cluster) == Some(owner)
            {
                let why = format!("the store has a later state of {}", status::name_of(&cluster, id));
                if let Err(error) = ownership::renounce(&cluster, owner, &why).await {
                    tiering.note_failure("giving up the object store", &error);
                    break;
                }
            }
        }
        tiering.standing.behind.replace(behind);
    }
}

/// Returns whether a partition is behind the list that was saved before this broker was admitted,
/// or `None` unless it leads and has a list.
fn compare_list(cluster: &TieringShard, partition: &Partition, saved: Option<&SavedList>) -> Option<bool> {
    let led = LedList::of(partition)?;
    let is_behind = |saved: &SavedList| {
        if saved.manifest.generation < ownership::generation(cluster) {
            let is_restored = rules::is_restored_since(&cluster.state(), partition.id(), saved.term);
            return !is_restored && led.is_behind_former(saved.term, &saved.position);
        }
        // A term has one leader, and this one has not saved yet.
        saved.term >= led.term || led.is_behind(saved.term, &saved.position)
    };
    Some(saved.is_some_and(is_behind) && !rt::planted!("trust a state that is older than the store"))
}
