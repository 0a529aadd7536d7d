//! The directories of the simulated disk: the names that the running machine sees, the names that
//! are durable, and the changes between the two, in the order in which they were made.
//!
//! Each change is atomic: after a rename, exactly one of the two names exists. If a change is lost
//! in a crash, all later changes of the same names are lost too. A file system may lose unflushed
//! changes, but it does not lose a file by forgetting that the file was renamed before its old name
//! was reused.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};

use super::dice::{CrashOdds, DiskRandom};

/// The id of a file or directory, independent of its names. Ids are never reused.
pub(super) type Ino = u64;

/// The root directory, which has no name and no parent.
pub(super) const ROOT: Ino = 0;

type EntryPath = (Ino, OsString);
type Tree = BTreeMap<Ino, BTreeMap<OsString, Ino>>;

#[derive(Clone, Debug)]
enum NameChange {
    Link { place: EntryPath, ino: Ino },
    Unlink { place: EntryPath },
    Rename { from: EntryPath, to: EntryPath },
}

impl NameChange {
    fn places(&self) -> impl Iterator<Item = &EntryPath> {
        let (one, two) = match self {
            NameChange::Link { place, .. } | NameChange::Unlink { place } => (place, None),
            NameChange::Rename { from, to } => (from, Some(to)),
        };
        std::iter::once(one).chain(two)
    }

    fn apply(&self, tree: &mut Tree) {
        match self {
            NameChange::Link { place, ino } => insert(tree, place, *ino),
            NameChange::Unlink { place } => drop(remove(tree, place)),
            NameChange::Rename { from, to } => {
                if let Some(ino) = remove(tree, from) {
                    insert(tree, to, ino);
                }
            }
        }
    }
}

fn insert(tree: &mut Tree, (dir, name): &EntryPath, ino: Ino) {
    tree.entry(*dir).or_default().insert(name.clone(), ino);
}

fn remove(tree: &mut Tree, (dir, name): &EntryPath) -> Option<Ino> {
    tree.get_mut(dir)?.remove(name)
}

#[derive(Clone, Debug, Default)]
pub(super) struct Namespace {
    live: Tree,
    durable: Tree,
    pending: Vec<(u64, NameChange)>,
}

impl Namespace {
    pub(super) fn lookup(&self, dir: Ino, name: &OsStr) -> Option<Ino> {
        self.live.get(&dir)?.get(name).copied()
    }

    /// Returns the entries of a directory, sorted by name.
    pub(super) fn entries(&self, dir: Ino) -> impl Iterator<Item = (&OsString, Ino)> {
        self.live.get(&dir).into_iter().flatten().map(|(name, ino)| (name, *ino))
    }

    pub(super) fn link(&mut self, seq: u64, place: EntryPath, ino: Ino) {
        self.change(seq, NameChange::Link { place, ino });
    }

    pub(super) fn unlink(&mut self, seq: u64, place: EntryPath) {
        self.change(seq, NameChange::Unlink { place });
    }

    pub(super) fn rename(&mut self, seq: u64, from: EntryPath, to: EntryPath) {
        self.change(seq, NameChange::Rename { from, to });
    }

    fn change(&mut self, seq: u64, change: NameChange) {
        change.apply(&mut self.live);
        self.pending.push((seq, change));
    }

    /// Makes the changes in `dir` (or in all directories, if `None`) up to `upto` durable, together
    /// with the changes on which they depend. For example, a file that was moved here from another
    /// directory must first have been created there.
    pub(super) fn flush(&mut self, dir: Option<Ino>, upto: u64) {
        let mut dirs = BTreeSet::from_iter(dir);
        let mut flushed = vec![false; self.pending.len()];
        for (at, (seq, change)) in self.pending.iter().enumerate().rev() {
            if *seq <= upto && (dir.is_none() || change.places().any(|(dir, _)| dirs.contains(dir))) {
                dirs.extend(change.places().map(|(dir, _)| *dir));
                flushed[at] = true;
            }
        }
        let durable = &mut self.durable;
        let mut at = 0..;
        self.pending.retain(|(_, change)| {
            let flush = flushed[at.next().expect("the range has no end")];
            if flush {
                change.apply(durable);
            }
            !flush
        });
    }

    /// Simulates a power failure. Each unflushed change is either kept or lost.
    pub(super) fn crash(&mut self, dice: &mut DiskRandom, odds: CrashOdds) {
        let mut lost: BTreeSet<EntryPath> = BTreeSet::new();
        for (_, change) in std::mem::take(&mut self.pending) {
            if change.places().all(|place| !lost.contains(place)) && dice.chance(odds.kept_ppm) {
                change.apply(&mut self.durable);
            } else {
                lost.extend(change.places().cloned());
            }
        }
        let reachable = self.reachable();
        self.durable.retain(|dir, _| reachable.contains(dir));
        self.live = self.durable.clone();
    }

    /// Returns all files and directories that have a live or durable name, or that an unflushed
    /// change could restore.
    pub(super) fn known(&self) -> BTreeSet<Ino> {
        let linked = self.pending.iter().filter_map(|(_, change)| match change {
            NameChange::Link { ino, .. } => Some(*ino),
            NameChange::Unlink { .. } | NameChange::Rename { .. } => None,
        });
        let named = [&self.live, &self.durable].into_iter().flat_map(|tree| tree.values().flat_map(BTreeMap::values));
        named.copied().chain(linked).chain([ROOT]).collect()
    }

    /// Returns all files and directories that can be reached from the root through durable names.
    fn reachable(&self) -> BTreeSet<Ino> {
        let mut reached = BTreeSet::from([ROOT]);
        let mut next = vec![ROOT];
        while let Some(dir) = next.pop() {
            let inside = self.durable.get(&dir).into_iter().flat_map(BTreeMap::values);
            next.extend(inside.filter(|ino| reached.insert(**ino)));
        }
        reached
    }
}
