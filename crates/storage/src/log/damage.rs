//! Finds damaged records in a log's segments, and removes them on request.

use std::collections::BTreeSet;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_rt as rt;

use super::Log;
use crate::segment::{Damage, SegmentError};

impl Log {
    /// Returns the damage in the segments where readers have found some, and in the segment that
    /// holds `at`.
    ///
    /// # Errors
    /// A read error of the disk.
    pub async fn damage(self: &Rc<Self>, at: Option<Offset>) -> Result<Vec<Damage>, SegmentError> {
        let mut found = Vec::<Damage>::new();
        for offset in self.damaged_offsets(at) {
            if found.iter().all(|damage| damage.from > offset || damage.to <= offset) {
                found.extend(self.segments.checker().damage_around(offset).await?);
            }
        }
        found.sort_by_key(|damage| damage.from);
        found.dedup();
        Ok(found)
    }

    /// Removes the damage that [`Log::damage`] returns: rewrites the affected segments with all
    /// other records. Returns what was removed.
    ///
    /// # Errors
    /// [`SegmentError::Full`] if there is no disk space for the new file. After any other error the
    /// log may be offline.
    pub async fn skip_damage(self: &Rc<Self>, at: Option<Offset>) -> Result<Vec<Damage>, SegmentError> {
        let offsets = self.damaged_offsets(at);
        for offset in &offsets {
            self.segments.writer().close_segment(*offset).await?;
        }
        while let Some(last) = offsets.last()
            && !self.segments.files().is_checkpointed(*last)
        {
            self.segments.files().check_online()?;
            self.checkpoint_closed().await?;
            // Wait for a drain that is in progress.
            rt::yield_now().await;
        }
        let mut skipped = Vec::new();
        for offset in offsets {
            // Damage in a segment that was already rewritten in this loop is no longer there.
            skipped.extend(self.segments.damage_remover().skip_damage(offset).await?);
        }
        self.erase_before_start_soon();
        skipped.sort_by_key(|damage: &Damage| damage.from);
        Ok(skipped)
    }

    fn damaged_offsets(&self, at: Option<Offset>) -> BTreeSet<Offset> {
        // Only drained records are read from files, so only they can be found damaged while the
        // broker runs.
        let at = at.filter(|at| *at < self.drained().offset);
        self.shared.segments.damages.of(self.id.replica).into_iter().map(|damage| damage.from).chain(at).collect()
    }
}
