//! Retention of the remote tier, and the objects that a partition no longer needs.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_tier::{ObjectName, TierError, TierRoot, TierRow, TierTree};

use super::RemoteTier;
use super::entry::TierEntry;
use super::state::RemoteState;

impl RemoteTier<'_> {
    /// Deletes the records that `retention.ms` and `retention.bytes` no longer keep. Records that
    /// await their upload count towards the size only while uploads are paused.
    ///
    /// # Errors
    /// [`TierError`].
    pub async fn retain(self, now_ms: i64) -> Result<(), TierError> {
        let Ok((remote, root)) = self.readable() else { return Ok(()) };
        let is_rewritten = || self.root().is_some_and(|current| current.compaction() != root.compaction());
        match self.retain_in(remote, &root, now_ms).await {
            // The next round reads the current list.
            Err(error @ TierError::Damaged { .. }) if self.is_outdated(&error).await || is_rewritten() => Ok(()),
            result => result,
        }
    }

    async fn retain_in(self, remote: &RemoteState, root: &TierRoot, now_ms: i64) -> Result<(), TierError> {
        let config = self.partition.config();
        let Some(last) = root.rows().last().filter(|_| config.cleanup_policy.delete) else { return Ok(()) };
        let tree = TierTree::new(root, &remote.cache);
        let limit_bytes = u64::try_from(config.retention_bytes).unwrap_or(u64::MAX);
        let mut total_bytes = last.bytes_through();
        if config.remote_log_copy_disable && config.retention_bytes >= 0 {
            let on_both = tree.find_block(self.partition.local_start(), &|_| true).await?;
            // The first segment may still have records from before the local start.
            let local_bytes = self.partition.size_bytes().saturating_sub(config.segment_bytes as u64);
            total_bytes = total_bytes.max(on_both.map_or(total_bytes, |row| row.bytes_before) + local_bytes);
        }
        let excess = total_bytes.saturating_sub(limit_bytes);
        let oldest_ms = if config.retention_ms < 0 { i64::MIN } else { now_ms.saturating_sub(config.retention_ms) };
        let (mut start, held_from) = (root.start(), self.replica().log().retention().held_from());
        // A row is kept for its size if the records after it would fall below the limit.
        let is_kept = |row: &TierRow| row.is_retained(excess, oldest_ms) || row.end > held_from;
        if root.rows().first().is_some_and(|first| first.bytes_before < excess || first.oldest_ms < oldest_ms) {
            let kept = tree.find_segment(start, &is_kept).await?;
            start = kept.map_or(root.end(), |row| row.base);
            remote.deleted_bytes.set(kept.map_or((start, 0), |row| (row.base, row.bytes_before)));
        }
        if start > self.partition.log_start() && Rc::ptr_eq(&config, &self.partition.config()) {
            // The next leader repeats a deletion that this one cannot propose.
            let _ = self.partition.delete_records(start);
        }
        Ok(())
    }

    /// Returns the size of the records in the store. After DeleteRecords it may be too high,
    /// because the exact place of the start is in the store.
    pub fn bytes(self) -> u64 {
        let Some((remote, root)) = self.state().zip(self.root()) else { return 0 };
        let Some((first, last)) = root.rows().first().zip(root.rows().last()) else { return 0 };
        let (offset, deleted) = remote.deleted_bytes.get();
        let is_within = (first.base..=root.start()).contains(&offset);
        last.bytes_through().saturating_sub(if is_within {
            deleted.max(first.bytes_before)
        } else {
            first.bytes_before
        })
    }

    /// Lets the records of the schema registry before `offset` leave the disk, because the
    /// committed records from there on have its whole state.
    pub fn release_registry_before(self, offset: Offset) {
        self.state().into_iter().for_each(|remote| remote.copied_from.set(offset));
    }

    /// Deletes only the uploaded records that the schema registry has released, so that it loads
    /// without the store.
    fn evict_released(self) {
        let released = self.state().map_or(Offset::ZERO, |remote| remote.copied_from.get());
        let wanted = released.min(self.uploaded_end());
        if wanted > self.replica().proposed_start() {
            // The next leader copies the registry again if this one cannot propose the deletion.
            let _ = self.replica().truncate_prefix(wanted);
        }
    }

    /// Deletes local records that are in the store: all of them if space `is_short`, and otherwise
    /// enough to leave at most `controls_max` control entries. Records that are compacted in the
    /// store, or that the replicas have compacted differently, are always deleted.
    ///
    /// Expired records, and those beyond `controls_max`, wait for the check of their objects,
    /// unless there are twice as many entries. The copy of a damaged object always waits for its
    /// repair.
    pub fn evict_uploaded(self, is_short: bool, controls_max: usize) {
        if self.partition.config().registry_managed {
            return self.evict_released();
        }
        let (log, Some(remote)) = (self.replica().log(), self.offsets()) else { return };
        let state = TierEntry::committed(self.replica()).and_then(|tier| TierRoot::compaction_in(&tier.list));
        let passed = state.and_then(|state| self.state()?.skip_progress_at(state)).map(|it| it.passed_below);
        let compacted = state.map(|state| state.clean_below.max(state.diverse_below)).max(passed);
        let wanted = match is_short {
            true => remote.end,
            false => log.offset_halving_controls(2 * controls_max).max(compacted).unwrap_or(Offset::ZERO),
        };
        // The next leader repeats a deletion that this one cannot propose.
        let _ = self.align_starts();
        self.release_local(wanted, log.offset_halving_controls(controls_max).unwrap_or(Offset::ZERO));
    }

    /// Returns those of `names` that this partition or a restore of it may ever read, or `None` if
    /// that is not known. The names must have been in the store before the call. `restored_as` is
    /// the refounding that has restored the partition, which has lost no list.
    pub async fn needed_objects(self, names: &BTreeSet<ObjectName>, restored_as: u16) -> Option<Vec<ObjectName>> {
        // No earlier leader can list an object after this, and later ones use other names.
        self.replica().read_barrier().await.ok()?;
        let is_admitted = self.is_admitted() || !self.partition.config().remote_storage_enable;
        let remote = self.state().filter(|_| self.partition.is_leader() && is_admitted)?;
        let writing = remote.writing.get();
        let mut tiers = TierEntry::possible(self.replica());
        if !tiers.is_empty() && !ailurus_rt::planted!("delete objects that a manifest lists") {
            tiers.extend(self.saved_entries()?);
            tiers.dedup();
        }
        let roots: Vec<TierRoot> = tiers.iter().map(|tier| self.decode_root(tier)).collect();
        let shared = roots.iter().flat_map(|root| root.own_and_shared().1).map(TierRow::object);
        // A damaged object may have the only copy of its intact batches, or was just put back.
        let damaged = self.damage().into_iter().filter_map(|(damage, _)| ObjectName::parse(&damage.name));
        let mut needed: Vec<ObjectName> =
            shared.chain(damaged).chain(writing).filter(|name| names.contains(name)).collect();
        let (refoundings, start) = (ailurus_replica::refoundings(self.replica().log()), self.partition.log_start());
        let may_have_lost = refoundings > restored_as && self.partition.config().remote_storage_enable;
        for name in names.range(ObjectName::all_of(self.partition.id())) {
            let mut is_needed = may_have_lost && name.may_have_lost_records(refoundings, start);
            for root in &roots {
                is_needed = is_needed || TierTree::new(root, &remote.cache).needs(*name).await.ok()?;
            }
            needed.extend(is_needed.then_some(*name));
            ailurus_rt::yield_if_needed().await;
        }
        Some(needed)
    }
}
