//! Erases the *garbage* of a shared file: all records that no extent has any more, or ever had.
//!
//! Long ranges of whole blocks become holes. All other garbage is overwritten with zeros, and
//! neighbours share a read and a write. So an erasure costs at most one pass over the file. A crash
//! during such a write loses nothing, because the other bytes are the same in both versions.
//! Nothing is flushed: after a start, all files count as having garbage.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, DmaBuf, File, IoClass};

use super::file::{GarbageAge, SharedFile, SpillFile};
use super::files::SpillFiles;
use super::ranges::{plan, read_ranges};
use super::read::read_table;
use crate::erasures::SharedDeadlines;
use crate::journal::Journal;
use crate::journal::format::COMMIT_HEAD_LEN;
use crate::journal::pace::DiskPace;
use crate::segment::{BLOCK, SegmentError};

/// Garbage that no deadline concerns is erased after this many times
/// [`crate::StorageConfig::drain_idle`], to free its space. Most files are removed before that.
const AGE_FACTOR: u32 = 12;
/// A file remembers at most this many erased ranges. The edges of further ones are read again.
const REMEMBERED_MAX: usize = 4096;
/// Unless space is short, a hole has at least [`crate::StorageConfig::extent_bytes`] divided by
/// this number. A shorter one and its two edges would cost more than one write of zeros.
const HOLE_SHARE: u64 = 8;
/// A slow disk rewrites this many times [`crate::StorageConfig::drain_bytes`] in a second.
const REWRITE_FACTOR: u64 = 16;
/// An erasure begins ahead of its time only if the file has lost no extent for
/// [`crate::StorageConfig::erase_within_min`] divided by this number. The partitions of a topic are
/// removed one after the other, and may leave the file unused.
const SETTLED_SHARE: u32 = 2;

/// The garbage of one file.
pub(crate) struct Garbage {
    file: GarbageFile,
    age: GarbageAge,
    /// See [`SharedFile::dropped_at`].
    dropped_at: Option<rt::Instant>,
    durable_at: u64,
    /// The spill files whose extents may have bytes in the file, each with the rows that are owned.
    users: Vec<(Rc<SpillFile>, Vec<bool>)>,
}

enum GarbageFile {
    Spill(Rc<SpillFile>),
    Kept(Rc<SharedFile>),
}

impl GarbageFile {
    fn shared(&self) -> &SharedFile {
        match self {
            GarbageFile::Spill(spill) => &spill.file,
            GarbageFile::Kept(kept) => kept,
        }
    }
}

impl Garbage {
    /// Returns whether [`Garbage::take`] would return a file.
    pub(crate) fn is_due(files: &SpillFiles, deadlines: SharedDeadlines) -> bool {
        most_urgent(files, deadlines).is_some()
    }

    /// Returns whether a file has garbage that is due, or will be.
    pub(crate) fn exists(files: &SpillFiles) -> bool {
        Garbage::is_due(files, SharedDeadlines::ALL)
    }

    /// Like [`Garbage::exists`], without the garbage whose erasure has failed.
    pub(crate) fn is_erasable(files: &SpillFiles) -> bool {
        let first = most_urgent(files, SharedDeadlines::ALL);
        first.and_then(|file| file.shared().garbage.get()).is_some_and(|age| !age.has_failed)
    }

    /// Returns the time that a slow disk may need to erase all dropped extents, if its other
    /// `shards` have as many.
    pub(crate) fn work(files: &SpillFiles, shards: u16) -> Duration {
        let mut bytes = 0;
        for_each_used(files, |file| bytes += file.shared().dropped_at.get().map_or(0, |_| file.shared().bytes.get()));
        Duration::from_millis(1000 * bytes * u64::from(shards) / (REWRITE_FACTOR * files.config.drain_bytes))
    }

    /// Returns the most urgent garbage that is due. No spill may be in progress.
    pub(crate) fn take(files: &SpillFiles, journal: &Journal, deadlines: SharedDeadlines) -> Option<Garbage> {
        let file = most_urgent(files, deadlines)?;
        let dropped_at = file.shared().dropped_at.take();
        let uses = |spill: &&Rc<SpillFile>| match &file {
            GarbageFile::Spill(own) => Rc::ptr_eq(own, spill),
            GarbageFile::Kept(kept) => spill.kept.borrow().iter().any(|other| Rc::ptr_eq(kept, other)),
        };
        let spills = files.spills.borrow();
        let users = spills.values().filter(uses).map(|spill| (spill.clone(), spill.owned.borrow().clone()));
        let users = users.filter(|(_, owned)| owned.contains(&true)).collect();
        Some(Garbage {
            age: file.shared().garbage.take()?,
            dropped_at,
            durable_at: files.durable_at(journal),
            file,
            users,
        })
    }

    /// Returns the commit before which the journal must be flushed for [`Garbage::erase`].
    pub(crate) fn durable_at(&self) -> u64 {
        self.durable_at
    }

    /// Erases the garbage, at the `pace` until the time that `hurry_at` returns.
    ///
    /// # Errors
    /// An error of the disk, or damage that hides which bytes are needed. The file then has its
    /// garbage again, behind that of the other files.
    pub(crate) async fn erase(
        self,
        files: &SpillFiles,
        pace: &DiskPace,
        hurry_at: &dyn Fn() -> Option<rt::Instant>,
    ) -> Result<(), SegmentError> {
        let file = self.file.shared();
        let erase = async {
            // Gathering needs no table, and moves damage to segments.
            let last_user = self.users.last().map_or(0, |(spill, _)| spill.file.number);
            let is_damage = |error: &SegmentError| matches!(error, SegmentError::Corrupt { .. });
            let needed = self.needed().await;
            if needed.as_ref().is_err_and(is_damage) {
                files.request_gathering(last_user);
            }
            let mut gaps = gaps_between(needed?, file.bytes.get());
            let erased: Vec<_> = gaps.iter().take(REMEMBERED_MAX).map(|gap| gap.start as u32..gap.end as u32).collect();
            let known = file.erased.take();
            gaps.retain(|gap| {
                let place = known.partition_point(|known| u64::from(known.end) < gap.end);
                known.get(place).is_none_or(|known| u64::from(known.start) > gap.start)
            });
            let hole_bytes_min = match files.is_space_short() {
                true => BLOCK,
                false => (files.config.extent_bytes / HOLE_SHARE).max(2 * BLOCK),
            };
            erase_gaps(file, &gaps, hole_bytes_min, pace, hurry_at).await?;
            file.erased.replace(erased);
            Ok(())
        };
        let failed = || Some(GarbageAge { since: rt::now(), has_failed: true, ..self.age });
        erase
            .await
            .inspect_err(|_| file.dropped_at.update(|at| at.or(self.dropped_at)))
            .inspect_err(|_| file.garbage.set(failed()))
    }

    /// Returns the ranges of the file that are no garbage.
    async fn needed(&self) -> Result<Vec<Range<u64>>, SegmentError> {
        let mut needed = Vec::new();
        for (spill, owned) in &self.users {
            let table = read_table(&spill.file, IoClass::Background).await?;
            let extents = table.rows.iter().zip(owned).filter(|(_, is_owned)| **is_owned).map(|(row, _)| row.extent);
            let GarbageFile::Kept(kept) = &self.file else {
                needed.extend(extents.map(|extent| extent.range()));
                needed.push(table.rows.last().map_or(0, |last| last.extent.range().end)..spill.file.bytes.get());
                continue;
            };
            let extents: Vec<_> = extents.collect();
            let ranges: Vec<_> = extents.iter().map(|extent| (&spill.file, extent.runs_range())).collect();
            for (extent, bytes) in extents.iter().zip(read_ranges(&ranges, IoClass::Background).await?) {
                let damaged = || SegmentError::corrupt(&spill.file.path(), extent.range().start, "runs are damaged");
                let runs = extent.decode_runs(&bytes).ok_or_else(damaged)?.into_iter();
                let runs = runs.filter(|run| table.kept.get(run.slot as usize) == Some(&kept.number));
                needed.extend(runs.map(|run| run.range()));
                rt::yield_if_needed().await;
            }
        }
        if matches!(self.file, GarbageFile::Kept(_)) {
            // After a crash the file may have its old name, and a start then reads its head.
            needed.push(0..BLOCK);
            // The head of a commit has no records, and is not worth a write.
            let is_first = |run: &&mut Range<u64>| run.start % BLOCK == COMMIT_HEAD_LEN as u64;
            needed.sort_unstable_by_key(|run| run.start);
            let mut end = 0;
            for run in &mut needed {
                if is_first(&run) && run.start == end + COMMIT_HEAD_LEN as u64 {
                    run.start = end;
                }
                end = run.end;
            }
        }
        if rt::planted!("erase the bytes of an extent") {
            needed.pop();
        }
        Ok(needed)
    }
}

/// Calls `visit` with each file that is in use. Unused files are removed instead of erased.
fn for_each_used(files: &SpillFiles, mut visit: impl FnMut(GarbageFile)) {
    let (spills, kept) = (files.spills.borrow(), files.kept.borrow());
    spills.values().filter(|spill| Rc::strong_count(spill) > 1).cloned().map(GarbageFile::Spill).for_each(&mut visit);
    kept.values().filter(|kept| Rc::strong_count(kept) > 1).cloned().map(GarbageFile::Kept).for_each(visit);
}

fn most_urgent(files: &SpillFiles, deadlines: SharedDeadlines) -> Option<GarbageFile> {
    let (is_unsure, age_max) = (files.has_unknown_extents(), files.config.drain_idle.saturating_mul(AGE_FACTOR));
    let urgency = |file: &SharedFile| {
        let age = file.garbage.get().filter(|_| !(is_unsure && file.is_found) && file.in_journal.borrow().is_none())?;
        let is_settled = |at: rt::Instant| at.elapsed() >= files.config.erase_within_min / SETTLED_SHARE;
        let is_early = age.commit < deadlines.dropped_before && file.dropped_at.get().is_some_and(is_settled);
        let has_deadline = age.commit < deadlines.before || is_early;
        let is_due = has_deadline || files.is_space_short() || age.since.elapsed() >= age_max;
        is_due.then_some((!has_deadline || age.has_failed, age.since))
    };
    let mut most = None;
    for_each_used(files, |file| {
        if let Some(urgency) = urgency(file.shared())
            && most.as_ref().is_none_or(|(other, _)| urgency < *other)
        {
            most = Some((urgency, file));
        }
    });
    most.map(|(_, file)| file)
}

/// Returns the parts of a file of `size` bytes that none of the `needed` ranges covers, in order.
fn gaps_between(mut needed: Vec<Range<u64>>, size: u64) -> Vec<Range<u64>> {
    needed.sort_unstable_by_key(|range| range.start);
    let (mut gaps, mut at) = (Vec::new(), 0);
    for range in needed.into_iter().chain(std::iter::once(size..size)) {
        gaps.extend(Some(at..range.start.min(size)).filter(|gap| !gap.is_empty()));
        at = at.max(range.end);
    }
    gaps
}

/// Returns the whole blocks of `gap`, which may be none.
fn blocks_of(gap: &Range<u64>) -> Range<u64> {
    let start = gap.start.next_multiple_of(BLOCK).min(gap.end);
    start..(gap.end / BLOCK * BLOCK).max(start)
}

async fn erase_gaps(
    shared: &SharedFile,
    gaps: &[Range<u64>],
    hole_bytes_min: u64,
    pace: &DiskPace,
    hurry_at: &dyn Fn() -> Option<rt::Instant>,
) -> Result<(), SegmentError> {
    let (file, path) = (shared.open().await?, shared.path());
    let hole_of = |gap: &Range<u64>| Some(blocks_of(gap)).filter(|blocks| blocks.end - blocks.start >= hole_bytes_min);
    let holes: Vec<_> = gaps.iter().filter_map(hole_of).collect();
    let edges_of = |gap: &Range<u64>| {
        let hole = hole_of(gap).unwrap_or(gap.end..gap.end);
        [gap.start..hole.start, hole.end..gap.end]
    };
    let edges: Vec<_> = gaps.iter().flat_map(edges_of).map(|edge| (shared, edge)).collect();
    // The holes come first, because a write may need disk space. No write then spans a hole.
    for hole in holes.iter().cloned() {
        rt::rare!("storage: a shared file gets a hole");
        let begun = rt::now();
        file.punch_hole(hole).await.map_err(SegmentError::io("write", &path))?;
        pace.rest(begun, 0, hurry_at()).await;
    }
    let is_before_hole = |edge: &Range<u64>| holes.binary_search_by_key(&edge.end, |hole| hole.start).is_ok();
    for edges in edges.chunk_by(|before, _| !is_before_hole(&before.1)) {
        for read in plan(edges) {
            let (begun, ranges) = (rt::now(), read.places.iter().map(|place| edges[*place].1.clone()));
            let written = overwrite(&file, read.blocks, ranges).await.map_err(SegmentError::io("write", &path))?;
            pace.rest(begun, written, hurry_at()).await;
        }
    }
    Ok(())
}

/// Overwrites the `ranges` within `blocks` with zeros, unless they have no other bytes. Returns the
/// number of bytes that were written.
async fn overwrite(file: &File, blocks: Range<u64>, ranges: impl Iterator<Item = Range<u64>>) -> std::io::Result<u64> {
    let mut bytes = file.read_range(IoClass::Background, blocks.clone()).await?;
    let (mut changed, len) = (None::<Range<usize>>, bytes.len());
    for range in ranges {
        let Range { start, end } =
            len.min((range.start - blocks.start) as usize)..len.min((range.end - blocks.start) as usize);
        if bytes[start..end].iter().any(|byte| *byte != 0) {
            bytes[start..end].fill(0);
            changed = Some(changed.map_or(start, |before| before.start)..end);
        }
    }
    let Some(Range { start, end }) = changed else { return Ok(0) };
    let (start, end) = (start - start % BLOCK as usize, end.next_multiple_of(BLOCK as usize));
    bytes.set_len(len.max(end));
    file.write_at(IoClass::Background, blocks.start + start as u64, DmaBuf::from_slice(&bytes[start..end])).await.0?;
    Ok((end - start) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_are_the_bytes_that_are_not_needed() {
        assert_eq!(gaps_between(vec![50..60, 10..20, 20..30, 55..58], 100), [0..10, 30..50, 60..100]);
        assert_eq!(gaps_between(vec![0..10, 90..120, 130..140], 100), std::slice::from_ref(&(10..90)));
        assert_eq!(
            [10..90, 4000..4200, 4000..9000, 4096..8192].map(|gap| blocks_of(&gap)),
            [90..90, 4096..4096, 4096..8192, 4096..8192]
        );
    }
}
