//! Makes a partition's list from the directories of its objects, if a saved root is behind or lost.
//!
//! The store may have several segments for the same offsets:
//! - Abandoned uploads and shared blocks have the same records as the listed segments.
//! - Each pass of compaction leaves a version with fewer records.
//! - A refounded or restored partition may have given offsets out again. The later history counts,
//!   from its first record on.
//!
//! Only segments that compete are read, and those that show the leader epochs.
//!
//! `candidate` reads a segment, `path` chooses among segments, and `draft` is the result.

mod candidate;
mod draft;
mod path;

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::rc::Rc;

use ailurus_model::{Offset, Term, TopicIdPartition};
use ailurus_rt::ObjectStoreError;

use self::candidate::{Coverage, ListCandidate, contested};
pub use self::draft::ListDraft;
use self::draft::ListPiece;
use self::path::ListStep;
use crate::reading::cache::SectionCache;
use crate::root::TierRoot;
use crate::row::TierRow;

/// Makes lists for one partition. Its methods fail if the store does.
#[derive(Clone, Copy)]
pub struct ListBuilder<'a> {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The access to the objects.
    pub cache: &'a Rc<SectionCache>,
    /// Returns how often a partition was refounded before a term.
    pub refoundings_before: fn(Term) -> u16,
}

impl ListBuilder<'_> {
    /// Continues `root` with those `rows` that its leaders have uploaded after it. They had one of
    /// these `refoundings`. Returns `None` if these rows do not simply follow, or were compacted
    /// since.
    pub async fn roll_forward(
        self,
        root: &TierRoot,
        refoundings: RangeInclusive<u16>,
        rows: &[TierRow],
    ) -> Result<Option<ListDraft>, ObjectStoreError> {
        let (own, shared) = root.own_and_shared();
        let is_later = |row: &&TierRow| match row.object().is_shared() {
            true => row.end > root.end(),
            false if row.object().refoundings() == *refoundings.start() => row.end > root.own_end(),
            // An object within the list may be the cut of a restore that was interrupted.
            false => row.end > root.end() && refoundings.contains(&row.object().refoundings()),
        };
        let mut candidates = Vec::new();
        // The uploads for a tentative list may come from replicas with different records.
        for mut candidate in
            rows.iter().filter(is_later).filter(|_| !root.is_tentative()).copied().map(ListCandidate::new)
        {
            if self.date(&mut candidate).await? && refoundings.contains(&candidate.refoundings) {
                candidate.read(self.partition, self.cache).await?;
                candidates.push(candidate);
            }
        }
        if candidates.is_empty() {
            return Ok(Some(root.clone().into()));
        }
        if !own.is_empty() && candidates.iter().any(|candidate| candidate.row.base < root.own_end()) {
            return Ok(None);
        }
        candidates.extend(shared.iter().copied().map(ListCandidate::new));
        begin_at(&mut candidates, root.own_end());
        if contested(&candidates).into_iter().any(|place| candidates[place].records() < candidates[place].span()) {
            return Ok(None);
        }
        let steps = path::choose(root.own_end(), &candidates);
        let base = root.clone().with_own_rows_only();
        let draft = ListDraft { base, pieces: pieces(&steps, &candidates), epochs: epochs(&steps, &candidates) };
        Ok(Some(draft).filter(|draft| !draft.needs_objects()))
    }

    /// Makes a list from `rows` alone. A `saved` root, with the refoundings of its leader, gives
    /// the start and the history.
    pub async fn rebuild(
        self,
        saved: Option<(&TierRoot, u16)>,
        rows: &[TierRow],
    ) -> Result<ListDraft, ObjectStoreError> {
        let mut candidates = self.dated(rows).await?;
        if let Some((root, refoundings)) = saved {
            candidates.retain(|candidate| candidate.refoundings <= refoundings);
            end_histories_before(&mut candidates, refoundings, root.end());
        }
        begin_at(&mut candidates, saved.map_or(Offset::ZERO, |(root, _)| root.start()));
        let histories: BTreeSet<u16> = candidates.iter().map(|candidate| candidate.refoundings).collect();
        for refoundings in histories.into_iter().rev() {
            self.follow_history(&mut candidates, refoundings, saved.is_some()).await?;
        }
        for place in contested(&candidates) {
            candidates[place].read(self.partition, self.cache).await?;
        }
        let first = candidates.first().map_or(Offset::ZERO, |first| first.usable.start);
        let start = saved.map_or(first, |(root, _)| root.start());
        let steps = path::choose(start, &candidates);
        self.find_epochs(&steps, &mut candidates).await?;
        let base = TierRoot::empty(self.partition, start, ailurus_rt::unix_ms());
        Ok(ListDraft { base, pieces: pieces(&steps, &candidates), epochs: epochs(&steps, &candidates) })
    }

    /// Returns the candidates for `rows`, without shared blocks that were certainly rewritten.
    async fn dated(self, rows: &[TierRow]) -> Result<Vec<ListCandidate>, ObjectStoreError> {
        let (shared, mut candidates): (Vec<_>, Vec<_>) =
            rows.iter().copied().map(ListCandidate::new).partition(ListCandidate::is_shared);
        let latest = candidates.iter().map(|own| own.refoundings).max();
        let rewritten = Coverage::of(candidates.iter().filter(|own| Some(own.refoundings) == latest));
        for mut candidate in shared.into_iter().filter(|candidate| !rewritten.contains(&candidate.usable)) {
            if self.date(&mut candidate).await? {
                candidates.push(candidate);
            }
        }
        Ok(candidates)
    }

    /// Takes the refoundings of a shared block from its last batch, because the name of its object
    /// lacks them. Returns false if it has no batch that can be read.
    async fn date(self, candidate: &mut ListCandidate) -> Result<bool, ObjectStoreError> {
        if candidate.is_shared() {
            let Some(&(term, _)) = candidate.read(self.partition, self.cache).await?.epochs.last() else {
                return Ok(false);
            };
            candidate.refoundings = (self.refoundings_before)(term);
        }
        Ok(true)
    }

    /// Ends all earlier histories at the first record that was appended after so many
    /// `refoundings`.
    async fn follow_history(
        self,
        candidates: &mut Vec<ListCandidate>,
        refoundings: u16,
        is_saved: bool,
    ) -> Result<(), ObjectStoreError> {
        let earlier = Coverage::of(candidates.iter().filter(|it| it.refoundings < refoundings));
        let (mut first, mut end) = (earlier.end(), Offset::ZERO);
        let mut has_records = false;
        for candidate in candidates.iter_mut().filter(|it| it.refoundings == refoundings) {
            end = end.max(candidate.row.end);
            if candidate.row.base < first {
                let epochs = &candidate.read(self.partition, self.cache).await?.epochs;
                let appended = epochs.iter().find(|(term, _)| (self.refoundings_before)(*term) >= refoundings);
                has_records |= appended.is_some();
                first = appended.map_or(first, |(_, offset)| first.min(*offset));
            }
        }
        end_histories_before(candidates, refoundings, first);
        if !has_records && !is_saved && end <= earlier.end() {
            // These objects may be those of an abandoned restore, which has cut a batch or filled
            // a gap.
            let may_lack_records = |it: &ListCandidate| it.row.end == end || it.row.bytes == 0;
            candidates
                .retain(|it| !(it.refoundings == refoundings && may_lack_records(it) && earlier.contains(&it.usable)));
        }
        Ok(())
    }

    /// Reads the segments in which a leader epoch begins. Epochs only rise, so none begins between
    /// two segments with the same one.
    async fn find_epochs(self, steps: &[ListStep], candidates: &mut [ListCandidate]) -> Result<(), ObjectStoreError> {
        let sources: Vec<usize> = steps.iter().filter_map(|step| step.source).collect();
        let mut spans = Vec::from_iter(sources.len().checked_sub(1).map(|last| (0, last)));
        while let Some((left, right)) = spans.pop() {
            let from = candidates[sources[left]].read(self.partition, self.cache).await?.epochs.first().copied();
            let to = candidates[sources[right]].read(self.partition, self.cache).await?.epochs.first().copied();
            if right - left > 1 && from.zip(to).is_none_or(|(from, to)| from.0 != to.0) {
                spans.extend([(left, left.midpoint(right)), (left.midpoint(right), right)]);
            }
        }
        Ok(())
    }
}

/// Leaves out the offsets before `start`, and orders the candidates by their first offset.
fn begin_at(candidates: &mut Vec<ListCandidate>, start: Offset) {
    candidates.iter_mut().for_each(|candidate| candidate.usable.start = candidate.usable.start.max(start));
    candidates.retain(|candidate| !candidate.usable.is_empty());
    candidates.sort_by_key(|candidate| (candidate.usable.start, candidate.row.object()));
}

/// Leaves out the offsets from `end` on in the candidates with fewer `refoundings`.
fn end_histories_before(candidates: &mut Vec<ListCandidate>, refoundings: u16, end: Offset) {
    for earlier in candidates.iter_mut().filter(|candidate| candidate.refoundings < refoundings) {
        earlier.usable.end = earlier.usable.end.min(end);
    }
    candidates.retain(|candidate| !candidate.usable.is_empty());
}

fn pieces(steps: &[ListStep], candidates: &[ListCandidate]) -> Vec<ListPiece> {
    let piece = |step: &ListStep| match step.source.map(|place| candidates[place].row) {
        Some(row) if step.is_whole => ListPiece::Whole(row),
        Some(row) => ListPiece::Copied(row, step.offsets.clone()),
        None => ListPiece::Gap(step.offsets.clone()),
    };
    steps.iter().map(piece).collect()
}

/// Returns the leader epochs in those steps whose segments were read.
fn epochs(steps: &[ListStep], candidates: &[ListCandidate]) -> Vec<(Term, Offset)> {
    let mut found: Vec<(Term, Offset)> = Vec::new();
    for step in steps {
        let content = step.source.and_then(|place| candidates[place].content.as_ref());
        for (term, first) in content.iter().flat_map(|content| &content.epochs) {
            if *first < step.offsets.end && found.last().is_none_or(|(latest, _)| latest < term) {
                found.push((*term, step.offsets.start.max(*first)));
            }
        }
    }
    found
}
