//! Lets a tiered partition that is refounded continue from the store, at its offsets.
//!
//! The founder asks for the partition's list before it refounds the log. It waits for the store,
//! because it would otherwise give out offsets that uploaded records have. All partitions of a
//! shard that ask at about the same time share one search.

use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::store::{ListRequest, ReplicaStore, StoreOpener};
use ailurus_model::TopicIdPartition;
use ailurus_rt::{self as rt, ObjectStoreError};
use ailurus_tier::{OWNER_FOLDER, ObjectName, SectionCache, TierError, TierRoot};

use super::lists::{FoundList, ListSearch};
use super::manifests::catalog::ManifestCatalog;
use super::manifests::format::ManifestError;
use super::shard::{Tiering, TieringOptions};

/// Time for which a search waits for further partitions. One change may refound thousands.
const GATHER_TIME: Duration = Duration::from_millis(100);

/// The reason why a founder must wait.
#[derive(Clone, Debug, thiserror::Error)]
enum ResumptionError {
    #[error(transparent)]
    Tier(#[from] TierError),
    #[error("{0}")]
    Manifests(String),
    #[error("remote.storage.url does not name a store that this cluster owns")]
    NotOwned,
    #[error("the owner of the store has recovered or restored it since; delete the topic, and restore it again")]
    Outdated,
    #[error(
        "the object {0} may have the partition's last records, and is damaged; put it back, or move it out of the store"
    )]
    DamagedEnd(ObjectName),
}

/// The outcome of a search for one partition.
type ListAnswer = Result<Option<FoundList>, ResumptionError>;

/// The identity of a request, and its answer once a search has found it.
type PendingAnswer = (Rc<()>, Option<ListAnswer>);

/// The searches of one shard.
struct Resumption {
    tiering: Rc<Tiering>,
    /// Held during a search.
    turn: Rc<Semaphore>,
    waiting: RefCell<BTreeMap<TopicIdPartition, PendingAnswer>>,
}

/// Withdraws a request when it is dropped.
struct WaitingFounder<'a>(&'a Resumption, TopicIdPartition);

impl Drop for WaitingFounder<'_> {
    fn drop(&mut self) {
        self.0.waiting.borrow_mut().remove(&self.1);
    }
}

impl From<ObjectStoreError> for ResumptionError {
    fn from(error: ObjectStoreError) -> Self {
        ResumptionError::Tier(error.into())
    }
}

impl From<ManifestError> for ResumptionError {
    fn from(error: ManifestError) -> Self {
        ResumptionError::Manifests(error.to_string())
    }
}

/// Returns the value for `ClusterOptions::tiering`.
pub fn opener(options: TieringOptions) -> StoreOpener {
    Arc::new(move |settings| {
        let tiering = Tiering::new(&options.clone().with_access(settings.remote_storage_read_only));
        Rc::new(Resumption { tiering, turn: Semaphore::new(1), waiting: RefCell::default() })
    })
}

/// Returns the state that the [`opener`] has created on this shard, if the broker has a store.
pub(crate) fn opened(cluster: &ClusterShard) -> Option<Rc<Tiering>> {
    let store: &dyn Any = cluster.store()?;
    Some(store.downcast_ref::<Resumption>().expect("this crate has opened the store").tiering.clone())
}

impl ReplicaStore for Resumption {
    fn sections(&self) -> &Rc<SectionCache> {
        &self.tiering.cache
    }

    fn find_root(&self, request: ListRequest) -> rt::BorrowingFuture<'_, Result<Option<TierRoot>, String>> {
        Box::pin(async move {
            let activity = "the search for uploaded records, which partitions await after the loss of replicas,";
            let found = self.root(request).await.inspect_err(|error| self.tiering.note_failure(activity, error));
            found.map_err(|error| error.to_string())
        })
    }
}

impl Resumption {
    async fn root(&self, request: ListRequest) -> Result<Option<TierRoot>, ResumptionError> {
        let Some(list) = self.list(request).await? else { return Ok(None) };
        // The list of a former owner may have records that the restore has left out.
        let restored_as = request.restore_point.filter(|point| !point.is_view()).map_or(0, |point| point.refoundings);
        if list.refoundings >= request.refoundings && request.owner.is_none() {
            return Err(ResumptionError::Outdated);
        }
        let is_continued = (restored_as..request.refoundings).contains(&list.refoundings);
        if !is_continued || rt::planted!("refound a partition without its objects") {
            return Ok(None);
        }
        // The offsets of that object are unknown, and would be given out again.
        if let Some(name) = list.damaged_next.filter(|_| request.owner.is_some()) {
            return Err(ResumptionError::DamagedEnd(name));
        }
        for Range { start: from, end: to } in list.draft.gaps() {
            tracing::error!(partition = %request.partition, %from, %to, "no object in the store has these offsets");
        }
        if let Some(object) = list.unlisted.first() {
            tracing::error!(partition = %request.partition, %object, "an object with later offsets continues no list");
        }
        let _turn = match list.draft.needs_objects() {
            true => Some(self.tiering.upload_turn().await),
            false => None,
        };
        Ok(Some(list.draft.write(&self.tiering.cache, self.tiering.sizes, request.refoundings).await?))
    }

    /// Returns the list from a search that has begun after this call.
    async fn list(&self, request: ListRequest) -> ListAnswer {
        self.waiting.borrow_mut().insert(request.partition, (Rc::default(), None));
        let _waiting = WaitingFounder(self, request.partition);
        let answer = || self.waiting.borrow_mut().get_mut(&request.partition).and_then(|(_, answer)| answer.clone());
        let _turn = self.turn.acquire(1).await;
        if let Some(answer) = answer() {
            return answer;
        }
        rt::sleep(GATHER_TIME).await;
        let asking: BTreeMap<_, _> =
            self.waiting.borrow().iter().map(|(id, (token, _))| (*id, token.clone())).collect();
        let mut found = self.search(asking.keys().copied().collect(), request.owner).await;
        for (id, (token, answer)) in self.waiting.borrow_mut().iter_mut() {
            if asking.get(id).is_some_and(|asked| Rc::ptr_eq(asked, token)) {
                *answer = Some(found.as_mut().map(|lists| lists.remove(id)).map_err(|error| error.clone()));
            }
        }
        answer().expect("the search has included this partition")
    }

    async fn search(
        &self,
        partitions: BTreeSet<TopicIdPartition>,
        owner: Option<u128>,
    ) -> Result<BTreeMap<TopicIdPartition, FoundList>, ResumptionError> {
        let store = &self.tiering.store().patient();
        // Any other place would seem to have no records.
        let may_use = match owner {
            Some(owner) => store.list_all(OWNER_FOLDER).await?.contains(&format!("{OWNER_FOLDER}/{owner:032x}")),
            None => store.is_read_only(),
        };
        if !may_use {
            return Err(ResumptionError::NotOwned);
        }
        let catalog = ManifestCatalog::read_intact(store, None).await?;
        let saved = |id: &TopicIdPartition| match owner {
            Some(_) => catalog.saved_roots(*id).next(),
            None => catalog.restorable_root(*id, false),
        };
        let search = ListSearch {
            topics: Some(partitions.iter().map(|id| id.topic).collect()),
            roots: partitions.iter().filter_map(|id| Some((*id, saved(id)?))).collect(),
            follows_refoundings: owner.is_some(),
            is_wanted: &|id| partitions.contains(&id),
        };
        let found = search.run(&self.tiering.cache).await?;
        // Nothing says whose records a shared object has, so no partition waits for one.
        for object in found.damaged.iter().filter(|name| name.is_shared()) {
            tracing::error!(%object, "an object has a damaged end, so its records count only if a manifest lists them");
        }
        Ok(found.lists)
    }
}
