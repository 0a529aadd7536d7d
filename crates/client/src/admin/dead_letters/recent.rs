//! The originals that were sent back last from one partition of a queue.
//!
//! A new leader repeats the copies that its predecessor has written but not recorded. The second
//! copy may arrive after the first one was sent back, so the newest entries are also stored as the
//! metadata of the committed offset.
//!
//! That text is a list of words, newest first. `@TAG` selects a partition, and sets the position to
//! 0. `N` subtracts N from the position, which gives an offset. `N+M` adds the M offsets below it.

use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;

/// Originals that are remembered during a pass.
const ENTRIES_MAX: usize = 10_000;
/// The default of `offset.metadata.max.bytes`.
const TEXT_BYTES_MAX: usize = 4096;

/// A bounded set of originals, each as the tag of its partition and its offset.
#[derive(Default)]
pub(super) struct RecentOriginals {
    newest_first: VecDeque<(Rc<str>, i64)>,
    all: BTreeSet<(Rc<str>, i64)>,
}

impl RecentOriginals {
    /// Reads a stored text. Returns `None` if another program has written it.
    pub(super) fn decode(text: &str) -> Option<Self> {
        let (mut newest_first, mut tag, mut position) = (VecDeque::new(), None::<Rc<str>>, 0_i64);
        for word in text.split_whitespace() {
            if let Some(name) = word.strip_prefix('@') {
                (tag, position) = (Some(name.into()), 0);
                continue;
            }
            let (distance, more) = word.split_once('+').unwrap_or((word, "0"));
            position = position.checked_sub(distance.parse().ok()?)?;
            for below in (0..=more.parse::<i64>().ok()?).take(ENTRIES_MAX - newest_first.len()) {
                newest_first.push_back((tag.clone()?, position.checked_sub(below).filter(|it| *it >= 0)?));
            }
        }
        Some(RecentOriginals { all: newest_first.iter().cloned().collect(), newest_first })
    }

    /// Returns the text of as many entries as fit.
    pub(super) fn encode(&self) -> String {
        let (mut text, mut previous) = (String::new(), None::<&(Rc<str>, i64)>);
        let entries = Vec::from_iter(&self.newest_first);
        for run in entries.chunk_by(|newer, older| newer.0 == older.0 && newer.1 - 1 == older.1) {
            let (tag, offset) = run[0];
            let more = if run.len() > 1 { format!("+{}", run.len() - 1) } else { String::new() };
            let words = match previous.replace(run[0]).filter(|previous| previous.0 == *tag) {
                Some((_, position)) => format!("{}{more} ", position - offset),
                None => format!("@{tag} {}{more} ", -offset),
            };
            if text.len() + words.len() > TEXT_BYTES_MAX {
                break;
            }
            text.push_str(&words);
        }
        text
    }

    pub(super) fn contains(&self, tag: &Rc<str>, offset: i64) -> bool {
        self.all.contains(&(tag.clone(), offset))
    }

    pub(super) fn insert(&mut self, tag: &Rc<str>, offset: i64) {
        if self.newest_first.len() == ENTRIES_MAX
            && let Some(oldest) = self.newest_first.pop_back()
        {
            self.all.remove(&oldest);
        }
        self.newest_first.push_front((tag.clone(), offset));
        self.all.insert((tag.clone(), offset));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(entries: impl IntoIterator<Item = (&'static str, i64)>) -> RecentOriginals {
        let mut recent = RecentOriginals::default();
        entries.into_iter().for_each(|(tag, offset)| recent.insert(&tag.into(), offset));
        recent
    }

    #[test]
    fn the_stored_text_stays_the_same() {
        let recent = of([("b/0", 0), ("a/1", 20), ("a/1", 5), ("a/1", 6), ("a/1", 7), ("a/1", 10)]);
        let text = "@a/1 -10 3+2 -13 @b/0 0 ";
        assert_eq!(recent.encode(), text);
        assert_eq!(RecentOriginals::decode(text).unwrap().newest_first, recent.newest_first);
    }

    #[test]
    fn the_oldest_entries_are_dropped() {
        let recent = of((0..=ENTRIES_MAX as i64).map(|it| ("a/0", 2 * it)));
        assert!(!recent.contains(&"a/0".into(), 0) && recent.contains(&"a/0".into(), 2));
        assert!(recent.encode().len() <= TEXT_BYTES_MAX);
        let stored = RecentOriginals::decode(&recent.encode()).unwrap().newest_first;
        assert!(stored.len() > 2000 && stored.iter().eq(recent.newest_first.iter().take(stored.len())));
    }

    #[test]
    fn foreign_texts_are_refused_or_bounded() {
        for text in ["hello", "-1", "@a 1", "@a -1+2", "@a -9223372036854775808"] {
            assert!(RecentOriginals::decode(text).is_none(), "{text}");
        }
        assert_eq!(RecentOriginals::decode("@a -99999999999+99999999999 1").unwrap().all.len(), ENTRIES_MAX);
    }
}
