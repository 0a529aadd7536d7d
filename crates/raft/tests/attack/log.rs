//! The log of a simulated replica, in memory or on a disk.

use std::rc::Rc;

use ailurus_model::{Index, ReplicaId};
use ailurus_raft::{Entries, EntryId, MemberIds, MembersHistory, TermSpan, TermTable};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) id: EntryId,
    /// Identifies the content. No other entry has the same number.
    pub(crate) content: u32,
    /// The content of the entry before this one in the log of the leader that appended it. If two
    /// logs have a common entry, everything before it is therefore common as well.
    pub(crate) before: u32,
    /// The protocol has appended this entry, which is one index wide and has no offset.
    pub(crate) is_control: bool,
    /// The members that this entry sets.
    pub(crate) members: Option<Rc<MemberIds>>,
}

/// The entries of a log after those that were removed from its beginning.
///
/// A *place* is the number of entries before an entry, with those that were removed.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    removed: usize,
    removed_controls: i64,
    /// The last entry that was removed, or one that stands before all others.
    base: Entry,
    /// The members that apply at the beginning, and the index of the entry that set them.
    members: (Index, Rc<MemberIds>),
    entries: Vec<Entry>,
    /// Number of entries that fit into a message.
    per_message: usize,
}

impl Log {
    pub(crate) fn new(founders: Rc<MemberIds>, per_message: usize) -> Log {
        let base = Entry { id: TermTable::EMPTY, content: 0, before: 0, is_control: false, members: None };
        Log { removed: 0, removed_controls: 0, base, members: (Index(-1), founders), entries: Vec::new(), per_message }
    }

    /// Returns the place behind the last entry.
    pub(crate) fn end(&self) -> usize {
        self.removed + self.entries.len()
    }

    /// Returns the place of the first entry.
    pub(crate) fn start(&self) -> usize {
        self.removed
    }

    /// Returns the place behind the entries up to `last`.
    pub(crate) fn after(&self, last: Index) -> usize {
        self.removed + self.entries.partition_point(|entry| entry.id.index <= last)
    }

    /// Returns the entry at a place, unless it was removed or is not there yet.
    pub(crate) fn get(&self, place: usize) -> Option<&Entry> {
        self.entries.get(place.checked_sub(self.removed)?)
    }

    /// Returns the last index of the entry before a place.
    pub(crate) fn index_before(&self, place: usize) -> Index {
        place.checked_sub(1).and_then(|place| self.get(place)).unwrap_or(&self.base).id.index
    }

    pub(crate) fn last(&self) -> &Entry {
        self.entries.last().unwrap_or(&self.base)
    }

    /// Returns the entry with exactly this last index, or the base.
    pub(crate) fn at(&self, index: Index) -> Option<&Entry> {
        if index == self.base.id.index {
            return Some(&self.base);
        }
        let place = self.entries.binary_search_by_key(&index, |entry| entry.id.index).ok()?;
        Some(&self.entries[place])
    }

    /// Returns the number of control entries, with those that were removed.
    pub(crate) fn controls(&self) -> i64 {
        self.removed_controls + self.entries.iter().filter(|entry| entry.is_control).count() as i64
    }

    /// Returns the entries after `after` up to `last`.
    pub(crate) fn between(&self, after: Index, last: Index) -> &[Entry] {
        &self.entries[self.after(after) - self.removed..self.after(last) - self.removed]
    }

    pub(crate) fn append(&mut self, entry: Entry) {
        let last = self.last();
        assert!(entry.before == last.content && entry.id.index > last.id.index, "{entry:?} does not follow {last:?}");
        self.entries.push(entry);
    }

    pub(crate) fn truncate(&mut self, last: Index) {
        assert!(self.at(last).is_some(), "{last} is within an entry");
        self.entries.truncate(self.after(last) - self.removed);
    }

    pub(crate) fn remove_prefix(&mut self, last: Index) {
        let count = self.after(last) - self.removed;
        let removed = self.entries.drain(..count);
        for entry in removed {
            self.removed += 1;
            self.removed_controls += i64::from(entry.is_control);
            if let Some(members) = &entry.members {
                self.members = (entry.id.index, members.clone());
            }
            self.base = entry;
        }
    }

    pub(crate) fn terms(&self) -> TermTable {
        let mut terms = TermTable::new(self.base.id);
        for entry in &self.entries {
            terms.append(TermSpan { term: entry.id.term, last: entry.id.index });
        }
        terms
    }

    pub(crate) fn members(&self) -> MembersHistory {
        let mut history = MembersHistory::new(self.members.0, (*self.members.1).clone());
        for entry in &self.entries {
            if let Some(members) = &entry.members {
                history.append(entry.id.index, (**members).clone());
            }
        }
        history
    }
}

/// The entries of a log as a host offers them to the core.
pub(crate) struct Offer<'a> {
    pub(crate) log: &'a Log,
    /// A bit for each replica from which entries are held back.
    pub(crate) blocked: u64,
}

impl Entries for Offer<'_> {
    fn end_of_message(&self, after: Index) -> Index {
        let place = (self.log.after(after) + self.log.per_message).min(self.log.end()) - 1;
        self.log.get(place).expect("there is an entry after `after`").id.index
    }

    fn may_send(&self, to: ReplicaId, _after: Index) -> bool {
        self.blocked >> to.0 & 1 == 0
    }
}
