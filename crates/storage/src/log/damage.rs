//! Finds damaged records in a log's segments, and removes them on request.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt as rt;

use super::replica_log::Log;
use crate::segment::{DamagedRange, SegmentError};

/// Finds and removes the damaged records of one log.
#[derive(Clone, Copy)]
pub struct DamageRepair<'a> {
    log: &'a Rc<Log>,
}

impl Log {
    /// Returns the operations on damaged records.
    pub fn repair(self: &Rc<Self>) -> DamageRepair<'_> {
        DamageRepair { log: self }
    }
}

impl<'a> DamageRepair<'a> {
    /// Returns the damage that readers have found in this log and that ends after the log start.
    pub fn known_damage(self) -> Vec<DamagedRange> {
        let mut known = self.log.shared().segments.damages.of(self.log.id().replica);
        known.retain(|damage| damage.to > self.log.log_start().offset);
        known
    }

    /// Returns the damage in the segments where readers have found some, and in the segment that
    /// holds `at`.
    ///
    /// # Errors
    /// A read error of the disk.
    pub fn damage(self, at: Option<Offset>) -> rt::BorrowingFuture<'a, Result<Vec<DamagedRange>, SegmentError>> {
        Box::pin(async move {
            let mut found = Vec::<DamagedRange>::new();
            for offset in self.damaged_offsets(at).await? {
                if found.iter().all(|damage| damage.from > offset || damage.to <= offset) {
                    found.extend(self.log.segments().checker().damage_around(offset).await?);
                }
            }
            found.sort_by_key(|damage| damage.from);
            found.dedup();
            Ok(found)
        })
    }

    /// Removes the damage that [`DamageRepair::damage`] returns: rewrites the affected segments
    /// with all other records. Returns what was removed.
    ///
    /// # Errors
    /// [`SegmentError::Full`] if there is no disk space for the new file. After any other error the
    /// log may be offline.
    pub fn skip_damage(self, at: Option<Offset>) -> rt::BorrowingFuture<'a, Result<Vec<DamagedRange>, SegmentError>> {
        Box::pin(async move {
            let offsets = self.damaged_offsets(at).await?;
            for offset in &offsets {
                self.log.early_writer().close_segment(*offset).await?;
            }
            while let Some(last) = offsets.last()
                && !self.log.segments().files().is_checkpointed(*last)
            {
                self.log.segments().files().check_online()?;
                self.log.checkpointer().checkpoint_closed().await?;
                // Wait for a drain that is in progress.
                rt::yield_now().await;
            }
            let mut skipped = Vec::new();
            for offset in offsets {
                // Damage in a segment that was already rewritten in this loop is no longer there.
                skipped.extend(self.log.segments().damage_remover().skip_damage(offset).await?);
            }
            self.log.erasure().erase_before_start_soon();
            skipped.sort_by_key(|damage: &DamagedRange| damage.from);
            Ok(skipped)
        })
    }

    /// Returns the offsets of the known damage, and `at`. Damage is examined and removed in
    /// segments, so extents with these offsets are gathered first.
    async fn damaged_offsets(self, at: Option<Offset>) -> Result<BTreeSet<Offset>, SegmentError> {
        let known = self.log.shared().segments.damages.of(self.log.id().replica);
        let at = at.filter(|at| *at < self.log.drained().offset);
        let mut offsets: BTreeSet<Offset> = known.into_iter().map(|damage| damage.from).chain(at).collect();
        if let Some(last) = offsets.last().filter(|last| **last >= self.log.segments_end().offset) {
            self.log.drainer().drain_through(*last).await?;
        }
        offsets.split_off(&self.log.segments_end().offset);
        Ok(offsets)
    }
}
