//! Searches the store for objects that a list does not name, or hides below a damaged page.

use std::ops::Range;

use ailurus_model::Offset;
use ailurus_replica::refoundings_before;
use ailurus_rt::ObjectStoreError;
use ailurus_tier::{ObjectName, RebuiltPage, SHARED_FOLDER, TOPICS_FOLDER, TierDamage, TierRoot, TierRow, segments_in};

use crate::Partition;
use crate::remote::state::RemoteState;

/// The results of searches in the store. The repairs of one partition that follow each other share
/// them.
#[derive(Default)]
pub struct CopySearch {
    /// The names of the partition's own objects, in order.
    own: Option<Vec<ObjectName>>,
    /// The partition's segments in shared objects.
    shared: Option<Vec<TierRow>>,
}

impl CopySearch {
    /// Returns the segments of other objects that may have the records of the `damage` in
    /// `segment`.
    pub(super) async fn find(
        &mut self,
        partition: &Partition,
        remote: &RemoteState,
        root: &TierRoot,
        segment: &TierRow,
        damage: &[(TierDamage, bool)],
    ) -> Result<Vec<TierRow>, ObjectStoreError> {
        let (store, copies_from) = (remote.cache.store(), partition.remote().copies_from(root));
        let local_from = partition.local_start().max(copies_from);
        let lacks = |damage: &TierDamage| !damage.is_readable && damage.offsets.start.max(segment.base) < local_from;
        if !damage.iter().any(|(damage, _)| lacks(damage)) {
            return Ok(Vec::new());
        }
        let (first, end) = match segment.object() {
            ObjectName::Own { base, .. } if base > root.start() => (base, segment.end),
            ObjectName::Own { .. } => (Offset::ZERO, segment.end),
            ObjectName::Shared(_) => (root.own_end(), root.end()),
        };
        let mut names = self.own_names(remote, root, first..end).await?;
        // A lost row may name a shared object that was put back.
        names.extend(damage.iter().filter_map(|(damage, _)| ObjectName::parse(&damage.name)));
        names.sort();
        names.dedup();
        let (mut copies, _) = segments_in(store, root.partition(), &names).await?;
        // This reads the end of each shared object, so it is done only once for each damage.
        let is_new = |(damage, is_beyond_repair): &(TierDamage, bool)| {
            !is_beyond_repair && lacks(damage) && damage.offsets.end > copies_from
        };
        if self.shared.is_none() && !segment.object().is_shared() && damage.iter().any(is_new) {
            let names = parsed(&store.list_all(SHARED_FOLDER).await?);
            self.shared = Some(segments_in(store, root.partition(), &names).await?.0);
        }
        copies.extend(self.shared.iter().flatten().filter(|row| row.base < end && row.end > segment.base));
        Ok(copies)
    }

    /// Finds the segments below `page`, which cannot be read.
    pub(super) async fn rebuild(
        &mut self,
        remote: &RemoteState,
        root: &TierRoot,
        page: &TierRow,
    ) -> Result<RebuiltPage, ObjectStoreError> {
        // An earlier repair may have written one of the objects.
        self.own = None;
        let mut names = self.own_names(remote, root, page.base..page.end).await?;
        names.retain(|name| name.own_refoundings() <= page.object().own_refoundings());
        let (mut segments, unread) = segments_in(remote.cache.store(), root.partition(), &names).await?;
        // An object from before a refounding may have records whose offsets were given out again.
        let refoundings_at = |row: &TierRow| root.term_of(row.end.plus(-1)).map(refoundings_before);
        segments.retain(|row| refoundings_at(row) <= row.object().own_refoundings());
        Ok(RebuiltPage::new(page, root.start(), &segments, &unread))
    }

    /// Returns the partition's own objects that begin within `offsets`.
    async fn own_names(
        &mut self,
        remote: &RemoteState,
        root: &TierRoot,
        offsets: Range<Offset>,
    ) -> Result<Vec<ObjectName>, ObjectStoreError> {
        if self.own.is_none() {
            let folder = format!("{TOPICS_FOLDER}/{:032x}/{}", root.partition().topic.0, root.partition().partition);
            self.own = Some(parsed(&remote.cache.store().list_all(&folder).await?));
        }
        let is_within = |name: &&ObjectName| matches!(name, ObjectName::Own { base, .. } if offsets.contains(base));
        Ok(self.own.iter().flatten().filter(is_within).copied().collect())
    }
}

fn parsed(texts: &[String]) -> Vec<ObjectName> {
    let mut names: Vec<_> = texts.iter().filter_map(|text| ObjectName::parse(text)).collect();
    names.sort();
    names
}
