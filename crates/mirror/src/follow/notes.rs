//! Collects the notes of a comparison with the source.

use std::collections::BTreeMap;

use ailurus_cluster::metadata::mirrors::MirrorNote;

use crate::messages::shortened;

/// Maximum number of names in one note. The others are counted.
const NAMES_MAX: usize = 5;
/// Maximum number of notes, so that the cluster's state stays small. The others are counted.
const NOTES_MAX: usize = 100;

/// Sentences, each with the topics or groups that it concerns.
#[derive(Clone, Default)]
pub(crate) struct Notes(BTreeMap<(bool, String, &'static str), Vec<String>>);

impl Notes {
    /// Adds a sentence about something that is missing.
    pub(crate) fn problem(&mut self, text: impl ToString) {
        self.0.entry((true, shortened(text.to_string()), "")).or_default();
    }

    /// Adds a sentence about a difference.
    pub(crate) fn difference(&mut self, text: impl ToString) {
        self.0.entry((false, shortened(text.to_string()), "")).or_default();
    }

    /// Adds a sentence about the topic or group `name`. `noun` says which of the two it is.
    pub(crate) fn about(&mut self, noun: &'static str, name: &str, is_problem: bool, text: impl ToString) {
        self.0.entry((is_problem, shortened(text.to_string()), noun)).or_default().push(shortened(name.to_owned()));
    }

    /// Returns the notes, the problems first.
    pub(crate) fn into_list(self) -> Vec<MirrorNote> {
        let mut notes: Vec<_> = self.0.into_iter().map(note).collect();
        notes.sort_by_key(|note| !note.is_problem);
        if notes.len() > NOTES_MAX {
            let text = format!("{} further notes are left out", notes.len() - NOTES_MAX);
            notes.splice(NOTES_MAX.., [MirrorNote { is_problem: false, text }]);
        }
        notes
    }
}

fn note(((is_problem, text, noun), mut names): ((bool, String, &str), Vec<String>)) -> MirrorNote {
    names.sort();
    names.dedup();
    let text = match names.len() {
        0 => text,
        1 => format!("{noun} {}: {text}", names[0]),
        2..=NAMES_MAX => format!("{noun}s {}: {text}", names.join(", ")),
        count => format!("{noun}s {} and {} more: {text}", names[..NAMES_MAX].join(", "), count - NAMES_MAX),
    };
    MirrorNote { is_problem, text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_sentence_names_all_its_topics_and_problems_come_first() {
        let mut notes = Notes::default();
        "gfedcba".chars().for_each(|name| notes.about("topic", &name.to_string(), false, "differs"));
        notes.about("group", "g", true, "is missing");
        let texts: Vec<_> = notes.into_list().into_iter().map(|note| note.text).collect();
        assert_eq!(texts, ["group g: is missing", "topics a, b, c, d, e and 2 more: differs"]);
    }
}
