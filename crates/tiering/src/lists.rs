//! Finds the lists with which partitions continue from the store: their saved roots with the later
//! uploads, or else lists that are rebuilt from the objects.
//!
//! One search lists each folder once, and reads the directory of each shared object once, however
//! many partitions it serves. It writes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_model::{Offset, TopicId, TopicIdPartition};
use ailurus_replica::refoundings_before;
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tier::{
    ListBuilder, ListDraft, ObjectName, SHARED_FOLDER, SectionCache, TOPICS_FOLDER, TierRoot, TierRow, read_directory,
};

use super::manifests::catalog::SavedRoot;

/// Directories that one task reads at the same time.
const DIRECTORIES_AT_ONCE: usize = 16;
/// Partitions whose lists are made at the same time.
const PARTITIONS_AT_ONCE: usize = 16;

/// The partitions whose lists are wanted.
pub(super) struct ListSearch<'a> {
    /// The topics whose folders are listed, or `None` for all.
    pub(super) topics: Option<BTreeSet<TopicId>>,
    /// The saved roots of wanted partitions.
    pub(super) roots: BTreeMap<TopicIdPartition, SavedRoot>,
    /// Whether a root is also continued with uploads after later refoundings. After an open
    /// restore, these may be uploads that are to be discarded.
    pub(super) follows_refoundings: bool,
    pub(super) is_wanted: &'a dyn Fn(TopicIdPartition) -> bool,
}

/// The result of a search.
#[derive(Default)]
pub(super) struct FoundLists {
    /// The list of each wanted partition that has a saved root or an object.
    pub(super) lists: BTreeMap<TopicIdPartition, FoundList>,
    /// The number of remote segments of each topic with partitions that were not wanted.
    pub(super) others: BTreeMap<TopicId, usize>,
    /// The objects whose directories were needed, and are damaged.
    pub(super) damaged: Vec<ObjectName>,
}

/// The list of one partition.
#[derive(Clone)]
pub(super) struct FoundList {
    pub(super) draft: ListDraft,
    /// The end of the saved root, or `None` if the objects alone have decided the list.
    pub(super) saved_end: Option<Offset>,
    /// How often the partition had been refounded when it had this list.
    pub(super) refoundings: u16,
    /// The highest number of refoundings in the names of the partition's objects.
    pub(super) named_refoundings: u16,
    /// The objects with later offsets that do not continue the list.
    pub(super) unlisted: Vec<ObjectName>,
    /// An object that the list needs, and the store lacks.
    pub(super) missing: Option<ObjectName>,
    /// An object that would continue the list, but whose directory is damaged.
    pub(super) damaged_next: Option<ObjectName>,
}

/// What the listings and the shared objects show of one partition.
#[derive(Default)]
struct PartitionObjects {
    saved: Option<SavedRoot>,
    /// See [`ListSearch::follows_refoundings`].
    follows_refoundings: bool,
    /// The names of its own objects.
    own: BTreeSet<ObjectName>,
    /// The rows from the directories that were read.
    rows: Vec<TierRow>,
    damaged: Vec<ObjectName>,
    /// Whether the list was rebuilt without regard to the saved root.
    ignores_saved: bool,
}

impl ListSearch<'_> {
    /// Performs the search.
    pub(super) async fn run(self, cache: &Rc<SectionCache>) -> Result<FoundLists, ObjectStoreError> {
        let _patient = cache.load_patiently();
        let (store, mut found) = (cache.store(), FoundLists::default());
        let follows_refoundings = self.follows_refoundings;
        let with_root =
            |(id, saved)| (id, PartitionObjects { saved: Some(saved), follows_refoundings, ..Default::default() });
        let mut partitions: BTreeMap<_, _> = self.roots.into_iter().map(with_root).collect();
        let folder = |id: &TopicId| format!("{TOPICS_FOLDER}/{:032x}", id.0);
        for folder in self.topics.map_or(vec![TOPICS_FOLDER.to_owned()], |ids| ids.iter().map(folder).collect()) {
            for name in names_in(store, &folder).await? {
                let ObjectName::Own { partition, .. } = name else { continue };
                match (self.is_wanted)(partition) {
                    true => _ = partitions.entry(partition).or_default().own.insert(name),
                    false => *found.others.entry(partition.topic).or_default() += 1,
                }
            }
        }
        let shared = Rc::new(names_in(store, SHARED_FOLDER).await?);
        let mut add = |id: TopicIdPartition, row: TierRow| {
            if !(self.is_wanted)(id) {
                return *found.others.entry(id.topic).or_default() += 1;
            }
            let objects = partitions.entry(id).or_default();
            if objects.saved.as_ref().is_none_or(|saved| row.end > saved.root.own_end()) {
                objects.rows.push(row);
            }
        };
        found.damaged = read_directories(store, shared.iter().copied().collect(), &mut add).await?;
        while !partitions.is_empty() {
            let begin = |(id, objects): (TopicIdPartition, PartitionObjects)| {
                (id, rt::spawn(rt::TaskClass::Compaction, objects.into_list(id, cache.clone(), shared.clone())))
            };
            let next = std::iter::from_fn(|| partitions.pop_first()).take(PARTITIONS_AT_ONCE);
            for (id, task) in next.map(begin).collect::<Vec<_>>() {
                let (list, damaged) = task.await?;
                found.lists.insert(id, list);
                found.damaged.extend(damaged);
            }
        }
        Ok(found)
    }
}

impl PartitionObjects {
    /// Returns the list, and the partition's own objects with damaged directories.
    async fn into_list(
        mut self,
        partition: TopicIdPartition,
        cache: Rc<SectionCache>,
        shared: Rc<BTreeSet<ObjectName>>,
    ) -> Result<(FoundList, Vec<ObjectName>), ObjectStoreError> {
        let (builder, saved) = (ListBuilder { partition, cache: &cache, refoundings_before }, self.saved.take());
        let mut draft = match &saved {
            Some(saved) => self.continued(builder, saved, &shared).await?,
            None => {
                self.read_own(cache.store(), |_| !rt::planted!("rebuild a list from shared objects alone")).await?;
                builder.rebuild(None, &self.rows).await?
            }
        };
        if cache.store().is_read_only() {
            draft = draft.without_new_objects();
        }
        let appended = draft.last_term().map_or(0, refoundings_before);
        let refoundings = saved.as_ref().map_or(appended, |saved| saved.refoundings.max(appended));
        let is_next = |name: &&ObjectName| {
            matches!(name, ObjectName::Own { base, .. } if *base >= draft.own_end())
                && name.refoundings() >= refoundings
        };
        let list = FoundList {
            saved_end: saved.filter(|_| !self.ignores_saved).map(|saved| saved.root.end()),
            refoundings,
            damaged_next: self.damaged.iter().find(is_next).copied(),
            named_refoundings: self.own.iter().map(|name| name.refoundings()).max().unwrap_or(0),
            unlisted: self.rows.iter().filter(|row| row.end > draft.end()).map(TierRow::object).collect(),
            missing: self.missing(&draft, &shared),
            draft,
        };
        Ok((list, self.damaged))
    }

    /// Returns the saved root with the later uploads. The list is rebuilt if the store has changed
    /// in another way, and if that loses nothing.
    async fn continued(
        &mut self,
        builder: ListBuilder<'_>,
        SavedRoot { root, refoundings, .. }: &SavedRoot,
        shared: &BTreeSet<ObjectName>,
    ) -> Result<ListDraft, ObjectStoreError> {
        let (store, has_own_rows) = (builder.cache.store(), !root.own_and_shared().0.is_empty());
        let is_later = |base: Offset| base >= root.own_end() || !has_own_rows;
        self.read_own(store, is_later).await?;
        let latest = if self.follows_refoundings { u16::MAX } else { *refoundings };
        let rolled = builder.roll_forward(root, *refoundings..=latest, &self.rows).await?;
        let is_complete = rolled.as_ref().is_some_and(|draft| self.missing(draft, shared).is_none());
        let rolled = rolled.unwrap_or_else(|| TierRoot::clone(root).into());
        if is_complete && !root.is_tentative() {
            return Ok(rolled);
        }
        self.read_own(store, |base| !is_later(base)).await?;
        // A root from before the latest refounding says nothing about the records since.
        let is_outdated = self.follows_refoundings && self.own.iter().any(|name| name.refoundings() > *refoundings);
        let saved = (!is_outdated).then_some((root, *refoundings));
        let rebuilt = builder.rebuild(saved, &self.rows).await?;
        // The objects of a tentative list count once they complete it, as they do for its leader.
        let end_min = rolled.end().max(root.compaction().diverse_below);
        // A missing object stays in the list, so that it can be put back.
        let is_better = rebuilt.end() >= end_min && rebuilt.gaps().all(|gap| gap.start >= root.end());
        let is_used = is_better && !(store.is_read_only() && rebuilt.needs_objects());
        self.ignores_saved = is_used && is_outdated;
        Ok(if is_used { rebuilt } else { rolled })
    }

    /// Reads the directories of the own objects whose first offset `is_wanted`.
    async fn read_own(
        &mut self,
        store: &ObjectStore,
        is_wanted: impl Fn(Offset) -> bool,
    ) -> Result<(), ObjectStoreError> {
        let names = self.own.iter().filter(|name| matches!(name, ObjectName::Own { base, .. } if is_wanted(*base)));
        let damaged = read_directories(store, names.copied().collect(), &mut |_, row| self.rows.push(row)).await?;
        self.damaged.extend(damaged);
        Ok(())
    }

    fn missing(&self, draft: &ListDraft, shared: &BTreeSet<ObjectName>) -> Option<ObjectName> {
        draft.objects().find(|name| !self.own.contains(name) && !shared.contains(name))
    }
}

/// Returns the names of the objects with records in `folder`.
async fn names_in(store: &ObjectStore, folder: &str) -> Result<BTreeSet<ObjectName>, ObjectStoreError> {
    let (mut names, mut page) = (BTreeSet::new(), None);
    loop {
        let listing = store.patient().list(folder, page).await?;
        names.extend(listing.names.iter().filter_map(|name| ObjectName::parse(name)));
        page = listing.next;
        if page.is_none() {
            return Ok(names);
        }
    }
}

/// Passes each entry in the directories of `names` to `add`. Returns the damaged objects.
async fn read_directories(
    store: &ObjectStore,
    names: Vec<ObjectName>,
    add: &mut dyn FnMut(TopicIdPartition, TierRow),
) -> Result<Vec<ObjectName>, ObjectStoreError> {
    let mut damaged = Vec::new();
    for part in names.chunks(DIRECTORIES_AT_ONCE) {
        let begin = |&name: &ObjectName| {
            let store = store.patient();
            (name, rt::spawn(rt::TaskClass::Compaction, async move { read_directory(&store, name).await }))
        };
        for (name, task) in part.iter().map(begin).collect::<Vec<_>>() {
            match task.await {
                Ok(Some(directory)) => directory.into_iter().for_each(|(id, row)| add(id, row)),
                Ok(None) => damaged.push(name),
                // A running owner has deleted it.
                Err(ObjectStoreError::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(damaged)
}
