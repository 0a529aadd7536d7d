//! Checks the objects of a partition, and lets records leave the disk only after their check.
//!
//! Invariant: records that can replace a damaged object stay on the disk until the damage is gone.

use std::cell::{Cell, RefMut};
use std::ops::Range;

use ailurus_model::{Offset, Term};
use ailurus_rt::ObjectStoreError;
use ailurus_tier::{SegmentPlace, TierDamage, TierError, TierRoot, TierTree, examine, is_present};

use super::RemoteTier;
use super::damage::DamageList;

/// How much of an object a check reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckDepth {
    /// Only its size, which takes one request.
    Presence,
    /// All its bytes.
    Content,
}

/// The result of the check of one segment.
#[derive(Debug)]
pub struct SegmentCheck {
    /// The first offset of the segment.
    pub base: Offset,
    /// The offset from which the next check continues.
    pub next: Offset,
    /// The number of bytes that were read from the store.
    pub read_bytes: u64,
    /// Whether the partition remembers all damage that was found.
    is_recorded: bool,
}

impl<'a> RemoteTier<'a> {
    /// Returns the damage in the store that this leader knows, by its last offset. The flag says
    /// that a repair has found no good copy.
    pub fn damage(self) -> Vec<(TierDamage, bool)> {
        let retained = |(damage, is_beyond_repair): (&TierDamage, bool)| {
            let offsets = damage.offsets.start.max(self.partition.log_start())..damage.offsets.end;
            (TierDamage { offsets, ..damage.clone() }, is_beyond_repair)
        };
        self.damage_list().map_or_else(Vec::new, |list| list.iter().map(retained).collect())
    }

    /// Remembers the damage that `error` reports, unless the error is outdated.
    pub(super) async fn note_unless_outdated(self, error: &TierError) {
        if !self.is_outdated(error).await {
            self.note_error(error);
        }
    }

    /// Remembers the damage that `error` reports. The error must not be outdated.
    pub fn note_error(self, error: &TierError) {
        if let Some(mut list) = self.damage_list() {
            list.note_error(self.partition.id(), self.partition.leader_epoch(), error);
        }
    }

    /// Remembers that a verification of `offsets` has `found` this damage. Other known damage there
    /// is checked again, because its object may have been put back.
    ///
    /// # Errors
    /// The store does not answer.
    pub async fn note_verified(self, offsets: Range<Offset>, found: &[TierDamage]) -> Result<(), ObjectStoreError> {
        let is_found = |last: &Offset| found.iter().any(|damage| damage.offsets.end == last.next());
        let known = self.damage().into_iter().map(|(damage, _)| damage.offsets.end.plus(-1));
        let doubtful: Vec<_> = known.filter(|last| offsets.contains(last) && !is_found(last)).collect();
        if let Some(mut list) = self.damage_list() {
            found.iter().for_each(|damage| _ = list.note(self.partition.id(), damage.clone()));
        }
        let mut checked_below = offsets.start;
        for last in doubtful {
            if last >= checked_below {
                checked_below = self.check(last, CheckDepth::Content).await?.map_or(offsets.end, |it| it.next);
            }
        }
        Ok(())
    }

    /// Returns an offset whose segment is due for an attempt to repair it.
    pub fn take_due_repair(self) -> Option<Offset> {
        self.damage_list()?.take_due()
    }

    /// Checks the segment that contains `offset`, or else the first one, and remembers the result.
    /// Returns `None` if the list ends before, or the partition does not lead.
    ///
    /// # Errors
    /// The store does not answer.
    pub async fn check(self, offset: Offset, depth: CheckDepth) -> Result<Option<SegmentCheck>, ObjectStoreError> {
        let Ok((remote, root)) = self.readable() else { return Ok(None) };
        let (offset, store) = (offset.max(root.start()), remote.cache.store());
        if offset >= root.end() {
            return Ok(None);
        }
        let place = SegmentPlace::find(TierTree::new(&root, &remote.cache), offset).await?;
        let row = *place.row();
        if let (CheckDepth::Presence, SegmentPlace::Found { pages, .. }) = (depth, &place)
            && is_present(store, pages.first().unwrap_or(&row)).await?
        {
            return Ok(Some(SegmentCheck { base: row.base, next: row.end, read_bytes: 0, is_recorded: true }));
        }
        let found = examine(store, &root, &place).await?;
        let mut check = SegmentCheck { base: row.base, next: row.end, read_bytes: found.read_bytes, is_recorded: true };
        // This leader or its successor may have retired the object during the read.
        if !found.damage.is_empty() && !self.confirm_leadership(self.partition.leader_epoch()).await {
            return Ok(None);
        }
        let Some(current) = self.root().filter(|root| offset < root.end()) else { return Ok(None) };
        if !found.damage.is_empty() && current != root {
            let tree = TierTree::new(&current, &remote.cache);
            if offset < current.start() || SegmentPlace::find(tree, offset).await?.row().object() != row.object() {
                return Ok(Some(SegmentCheck { next: offset, ..check }));
            }
        }
        let Some(mut list) = self.damage_list() else { return Ok(None) };
        check.is_recorded = list.replace(self.partition.id(), &(row.base..row.end), &found.damage);
        Ok(Some(check))
    }

    /// Returns the offsets that wait for the check of their objects before they leave the disk.
    pub fn awaited_checks(self) -> Option<Range<Offset>> {
        let (remote, offsets) = self.state().filter(|_| self.partition.is_leader()).zip(self.offsets())?;
        let from = self.in_this_term(&remote.checked_below).max(self.replica().proposed_start());
        Some(from..self.wanted_start(&remote.wanted_start).min(offsets.end)).filter(|awaited| !awaited.is_empty())
    }

    /// Checks the next segment whose records are about to leave the disk, and deletes them if it is
    /// sound. Returns the number of bytes that were read, or `None` if no check is possible.
    ///
    /// # Errors
    /// The store does not answer.
    pub async fn check_leaving(self, depth: CheckDepth) -> Result<Option<u64>, ObjectStoreError> {
        let (term, Some((remote, awaited))) = (self.partition.leader_epoch(), self.state().zip(self.awaited_checks()))
        else {
            return Ok(None);
        };
        let Some(check) = self.check(awaited.start, depth).await?.filter(|check| check.is_recorded) else {
            return Ok(None);
        };
        remote.checked_below.set((term, check.next));
        self.release_local(Offset::ZERO, Offset::ZERO);
        Ok(Some(check.read_bytes))
    }

    fn wanted_start(self, known: &Cell<(Term, Offset)>) -> Offset {
        self.in_this_term(known).max(self.replica().deferred_start().unwrap_or(Offset::ZERO))
    }

    fn in_this_term(self, known: &Cell<(Term, Offset)>) -> Offset {
        if known.get().0 == self.partition.leader_epoch() { known.get().1 } else { Offset::ZERO }
    }

    /// Deletes the uploaded records before `at_once` from the disks. Those before `after_check`,
    /// and those that have expired, follow as far as their objects are checked.
    pub(super) fn release_local(self, at_once: Offset, after_check: Offset) {
        let Some(offsets) = self.offsets() else { return };
        let checked = match self.state() {
            Some(remote) => {
                let wanted = self.wanted_start(&remote.wanted_start).max(after_check).min(offsets.end);
                remote.wanted_start.set((self.partition.leader_epoch(), wanted));
                wanted.min(self.in_this_term(&remote.checked_below))
            }
            // A broker without a store can check nothing.
            None => after_check,
        };
        let replica = self.replica();
        let is_news = |start: &Offset| *start > replica.proposed_start() && *start <= replica.next_offset();
        let wanted = Some(at_once.max(checked).min(offsets.end)).filter(is_news);
        if let Some(start) = wanted.map(|wanted| self.needed_for_repair().map_or(wanted, |it| it.min(wanted)))
            && is_news(&start)
        {
            // The next leader repeats a deletion that this one cannot propose.
            let _ = replica.truncate_prefix(start);
        }
    }

    /// Returns the first offset on the disk that a repair may need.
    fn needed_for_repair(self) -> Option<Offset> {
        let damage = Some(self.damage()).filter(|damage| !damage.is_empty())?;
        let root = self.root()?;
        let (from, unexpired_from) =
            (self.partition.local_start().max(self.copies_from(&root)), self.unexpired_from(&root));
        let needed = damage.iter().filter(|(damage, is_beyond_repair)| {
            damage.offsets.end > from && (damage.offsets.start >= unexpired_from || !is_beyond_repair)
        });
        needed.map(|(damage, _)| damage.offsets.start.max(from)).min()
    }

    /// Returns the offset from which any other copy of records may replace those in the list.
    /// Before it, a copy may have a value whose tombstone is gone.
    pub(super) fn copies_from(self, root: &TierRoot) -> Offset {
        let diverse_below = if root.is_tentative() { Offset::ZERO } else { root.compaction().diverse_below };
        self.unexpired_from(root).max(diverse_below)
    }

    /// Returns an offset from which compaction has removed no tombstone and no marker.
    pub(super) fn unexpired_from(self, root: &TierRoot) -> Offset {
        let known = self.state().and_then(|remote| remote.unexpired_from.get());
        known
            .filter(|(term, _)| *term == self.partition.leader_epoch())
            .map_or(root.compaction().clean_below, |(_, from)| from)
    }

    /// Returns the damage of the retained records, if this replica leads.
    pub(super) fn damage_list(self) -> Option<RefMut<'a, DamageList>> {
        let mut list = self.state().filter(|_| self.partition.is_leader())?.damage.borrow_mut();
        let retained = || self.root().map_or(Offset::ZERO..Offset::ZERO, |root| root.start()..root.end());
        list.retain(self.partition.leader_epoch(), retained);
        Some(list)
    }
}
