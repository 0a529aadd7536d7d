//! The results of a pass through a dead-letter queue.

use std::collections::BTreeMap;

/// Different causes that are counted by themselves. Any writer of the queue can invent more.
const CAUSES_MAX: usize = 20;
/// Unsendable dead letters that are named. The others are only counted.
const NAMED_MAX: usize = 20;

/// The records that a pass has seen.
#[derive(Clone, Debug, Default)]
pub struct LetterTally {
    /// The dead letters that were sent back, or that the pass has found no reason not to send.
    pub letters: i64,
    /// The number of `letters` from each topic.
    pub topics: BTreeMap<String, i64>,
    /// The number of `letters` with each cause.
    pub causes: BTreeMap<String, i64>,
    /// The `letters` whose original is gone, so that the copy takes its place.
    pub from_copies: i64,
    /// The `letters` that are so old that the progress of an earlier pass may have expired.
    pub maybe_repeated: i64,
    /// Further copies of records that are sent back once.
    pub duplicates: i64,
    /// Records that are no dead letters of this group.
    pub foreign: i64,
    /// The dead letters that cannot be sent back.
    pub unsendable_count: i64,
    /// The first of these.
    pub unsendable: Vec<UnsendableLetter>,
    /// The partitions of the queue in which a dead letter is [`Unsendable::Undecided`]. The pass
    /// has left it and the records after it to a later pass, and does not count them.
    pub postponed: i64,
    /// The other offsets before the end that the pass has not reached.
    pub unread: i64,
}

/// A dead letter that cannot be sent back.
#[derive(Clone, Debug)]
pub struct UnsendableLetter {
    /// The partition of the queue.
    pub partition: i32,
    /// The offset in the queue.
    pub offset: i64,
    /// The reason.
    pub reason: Unsendable,
}

/// The reason why a dead letter cannot be sent back.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unsendable {
    /// A header is missing or malformed.
    #[error("its headers do not name a topic, a partition and an offset")]
    Malformed,
    /// The partition is not among those of the group.
    #[error("its topic is gone, you may not describe it, or the group has no offset in its partition")]
    UnknownSource,
    /// The topic was created again, or the headers are forged.
    #[error("it does not belong to a record of its topic, which may have been created again")]
    Mismatch,
    /// Neither the topic nor the queue has the content.
    #[error("the original is gone, and the copy has no value")]
    Gone,
    /// Only the queue has the content, and the pass does not trust it.
    #[error("the original is gone, and copies are sent only on request")]
    OnlyCopy,
    /// Sending the record would commit what its producer has aborted.
    #[error("the original is not a committed record")]
    Aborted,
    /// The transaction of the original, or an earlier one in its partition, is open.
    #[error("an open transaction holds the original back")]
    Undecided,
    /// The original is gone, and may have been aborted after it was copied.
    #[error("the original is gone, and was not known to be committed when it was copied")]
    UnknownOutcome,
    /// The record is above this limit in bytes.
    #[error("it is larger than {} MiB; the command line sends up to 128 MiB", .0 >> 20)]
    TooLarge(usize),
    /// The topic refuses the record, with this message.
    #[error("{0}")]
    Refused(String),
}

impl LetterTally {
    /// Returns the number of the group's dead letters, without duplicates.
    pub fn waiting(&self) -> i64 {
        self.letters + self.unsendable_count
    }

    pub(super) fn add_letter(&mut self, topic: &str, cause: &str) {
        let has_place = self.causes.len() < CAUSES_MAX || self.causes.contains_key(cause);
        *self.causes.entry(if has_place { cause } else { "other causes" }.to_owned()).or_default() += 1;
        *self.topics.entry(topic.to_owned()).or_default() += 1;
        self.letters += 1;
    }

    pub(super) fn add_unsendable(&mut self, letter: UnsendableLetter) {
        self.unsendable_count += 1;
        if self.unsendable.len() < NAMED_MAX {
            self.unsendable.push(letter);
        }
    }
}
