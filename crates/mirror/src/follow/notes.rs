//! Collects the notes of a comparison with the source.

use std::collections::BTreeMap;

use ailurus_cluster::metadata::mirrors::MirrorNote;

use crate::messages::shortened;

/// Maximum number of names in one note. The others are counted.
const NAMES_MAX: usize = 5;
/// Maximum number of notes, so that the cluster's state stays small. The others are counted.
const NOTES_MAX: usize = 100;

/// Sentences, each with the topics or groups that it concerns.
#[derive(Default)]
pub(crate) struct MirrorNotes(BTreeMap<(bool, String, &'static str), Vec<String>>);

impl MirrorNotes {
    /// Adds a sentence about something that is missing.
    pub(crate) fn problem(&mut self, text: impl ToString) {
        self.0.entry((true, shortened(text.to_string()), "")).or_default();
    }

    /// Adds a sentence about a difference.
    pub(crate) fn difference(&mut self, text: impl ToString) {
        self.0.entry((false, shortened(text.to_string()), "")).or_default();
    }

    /// Adds a sentence about the topic, group or ACL `name`. `noun` says which of them it is.
    pub(crate) fn about(&mut self, noun: &'static str, name: &str, is_problem: bool, text: impl ToString) {
        self.0.entry((is_problem, shortened(text.to_string()), noun)).or_default().push(shortened(name.to_owned()));
    }

    /// Returns the first problem, except for those of topics for which `matters` returns false.
    pub(crate) fn first_problem(&self, matters: &dyn Fn(&str) -> bool) -> Option<String> {
        self.0.iter().filter(|((is_problem, ..), _)| *is_problem).find_map(|(key, names)| {
            let names: Vec<_> = names.iter().filter(|name| key.2 != "topic" || matters(name)).cloned().collect();
            (key.2.is_empty() || !names.is_empty()).then(|| note((key.clone(), names)).text)
        })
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
        let mut notes = MirrorNotes::default();
        "gfedcba".chars().for_each(|name| notes.about("topic", &name.to_string(), false, "differs"));
        notes.about("group", "g", true, "is missing");
        let texts: Vec<_> = notes.into_list().into_iter().map(|note| note.text).collect();
        assert_eq!(texts, ["group g: is missing", "topics a, b, c, d, e and 2 more: differs"]);
    }

    #[test]
    fn a_problem_is_found_for_a_topic_that_the_note_only_counts() {
        let mut notes = MirrorNotes::default();
        "abcdefg".chars().for_each(|name| notes.about("topic", &name.to_string(), true, "is missing"));
        assert_eq!(notes.first_problem(&|name| name == "g").as_deref(), Some("topic g: is missing"));
        assert_eq!(notes.first_problem(&|name| name == "x"), None);
    }
}
