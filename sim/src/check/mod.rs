//! The properties that must hold after every run, one property per module.
//!
//! A check reads the [history](crate::history) of one cluster. It does not depend on the faults of
//! the run, except on whether a machine lost power.

mod acknowledged;
mod commits;
mod once;
mod order;
mod replicas;
mod stable;
mod topics;

use std::collections::BTreeMap;

use crate::history::Facts;
use crate::scenario::TopicKind;

/// The input of a check.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// The history of the cluster.
    pub facts: &'a Facts,
    /// The topics that actors wrote to, by name.
    pub topics: &'a BTreeMap<String, TopicKind>,
    /// Whether a broker of the cluster lost power or its process ended unexpectedly.
    pub crashed: bool,
}

impl Subject<'_> {
    /// Returns whether acknowledged records of the topic survive every crash.
    fn is_durable(&self, topic: &str) -> bool {
        !(self.crashed && self.topics[topic] == TopicKind::Cached)
    }
}

type Check = fn(Subject<'_>) -> Result<(), String>;

/// All checks with the names of their properties.
const CHECKS: [(&str, Check); 7] = [
    ("no acknowledged record is lost", acknowledged::check),
    ("records of idempotent producers are stored once and in order", once::check),
    ("offsets ascend without gaps", order::check),
    ("a record that was read never changes", stable::check),
    ("all replicas have the same records", replicas::check),
    ("groups continue where they committed", commits::check),
    ("topics exist until they are deleted", topics::check),
];

/// Returns a sentence for each property that does not hold.
pub fn violations(subject: Subject<'_>) -> Vec<String> {
    let found = CHECKS.iter().filter_map(|(property, check)| {
        let counterexample = check(subject).err()?;
        Some(format!("violated: {property}: {counterexample}"))
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    //! Small histories in which exactly one thing is wrong.

    use super::*;
    use crate::history::{Answer, Commit, Content, Read, RecordId, Sent, TopicPartition, TopicStep};

    fn id(number: u32) -> RecordId {
        RecordId { producer: 1, number }
    }

    fn partition(topic: &str) -> TopicPartition {
        (topic.to_owned(), 0)
    }

    /// Three records that are sent, acknowledged, read and stored in order, in a topic of each
    /// kind.
    fn sound() -> (Facts, BTreeMap<String, TopicKind>) {
        let mut facts = Facts::default();
        let kinds = [("plain", TopicKind::Plain), ("compacted", TopicKind::Compacted), ("cached", TopicKind::Cached)];
        for (place, (topic, _)) in (0..).zip(kinds) {
            let mut content = Content { start: 0, end: 3, records: Vec::new() };
            for offset in 0..3 {
                let record = id(place * 10 + offset as u32);
                let answer = Answer::Stored(Some(offset));
                let key = Some(vec![offset as u8].into());
                facts.sent.insert(record, Sent { partition: partition(topic), key, durable: true, answer });
                facts.reads.push(Read { reader: 1, partition: partition(topic), offset, record: Some(record) });
                content.records.push((offset, Some(record)));
            }
            facts.contents.insert(partition(topic), content);
        }
        let commits = vec![Commit::Asked(2), Commit::Confirmed(2), Commit::Found(Some(2), 2)];
        facts.commits.insert(("group".to_owned(), partition("plain")), commits);
        (facts, kinds.map(|(name, kind)| (name.to_owned(), kind)).into())
    }

    /// Returns the violations after `break_it` changed the correct history.
    fn found(crashed: bool, break_it: impl FnOnce(&mut Facts)) -> Vec<String> {
        let (mut facts, topics) = sound();
        break_it(&mut facts);
        violations(Subject { facts: &facts, topics: &topics, crashed })
    }

    fn content<'a>(facts: &'a mut Facts, topic: &str) -> &'a mut Content {
        facts.contents.get_mut(&partition(topic)).unwrap()
    }

    /// Checks that the violations include `property`.
    #[track_caller]
    fn violates(property: &str, break_it: impl FnOnce(&mut Facts)) {
        let found = found(false, break_it);
        assert!(found.iter().any(|violation| violation.contains(property)), "{property} is not among {found:?}");
    }

    #[test]
    fn a_correct_history_violates_no_property() {
        assert_eq!(found(false, |_| ()), [""; 0]);
    }

    #[test]
    fn a_lost_record_is_found() {
        violates("no acknowledged record is lost", |facts| {
            let content = content(facts, "plain");
            content.records.pop();
            content.end = 2;
        });
    }

    #[test]
    fn a_crash_may_lose_records_of_a_cached_topic_only() {
        let lose = |topic: &'static str| {
            move |facts: &mut Facts| {
                let content = content(facts, topic);
                content.records.pop();
                content.end = 2;
            }
        };
        assert_eq!(found(true, lose("cached")), [""; 0]);
        assert_ne!(found(false, lose("cached")), [""; 0]);
        assert_ne!(found(true, lose("plain")), [""; 0]);
    }

    #[test]
    fn compaction_may_remove_only_records_with_a_later_record_of_their_key() {
        let remove = |overwritten: bool| {
            move |facts: &mut Facts| {
                content(facts, "compacted").records.remove(0);
                if overwritten {
                    let key = facts.sent[&id(10)].key.clone();
                    facts.sent.get_mut(&id(12)).unwrap().key = key;
                }
            }
        };
        assert_eq!(found(false, remove(true)), [""; 0]);
        violates("no acknowledged record is lost", remove(false));
    }

    #[test]
    fn a_replica_that_lacks_a_record_is_found() {
        for topic in ["plain", "compacted"] {
            violates("the same records", |facts| {
                let mut replica = content(facts, topic).clone();
                replica.records.remove(1);
                facts.replicas.insert((partition(topic), 2), replica);
            });
        }
    }

    #[test]
    fn a_duplicate_is_found() {
        violates("stored once", |facts| {
            let content = content(facts, "plain");
            content.records.push((3, Some(id(0))));
            content.end = 4;
        });
    }

    #[test]
    fn records_in_another_order_are_found() {
        violates("in order", |facts| {
            let records = &mut content(facts, "plain").records;
            (records[0].1, records[1].1) = (records[1].1, records[0].1);
        });
    }

    #[test]
    fn a_gap_is_found_where_nothing_is_compacted() {
        violates("without gaps", |facts| drop(facts.reads.remove(1)));
        violates("without gaps", |facts| {
            content(facts, "plain").records.remove(1);
        });
    }

    #[test]
    fn a_record_that_changes_after_it_was_read_is_found() {
        violates("never changes", |facts| facts.reads[0].record = Some(id(99)));
        violates("never changes", |facts| facts.reads[0].record = None);
    }

    #[test]
    fn a_committed_offset_that_is_forgotten_is_found() {
        let commits = |steps: Vec<Commit>| {
            move |facts: &mut Facts| drop(facts.commits.insert(("group".to_owned(), partition("plain")), steps))
        };
        violates("where they committed", commits(vec![Commit::Confirmed(2), Commit::Found(None, 1)]));
        violates("where they committed", commits(vec![Commit::Confirmed(2), Commit::Found(Some(1), 1)]));
        violates("where they committed", commits(vec![Commit::Asked(2), Commit::Found(Some(3), 1)]));
        // The offset was confirmed only after the member had asked for it.
        assert_eq!(
            found(false, commits(vec![Commit::Asked(2), Commit::Confirmed(2), Commit::Found(None, 1)])),
            [""; 0]
        );
    }

    #[test]
    fn a_topic_that_disappears_or_reappears_is_found() {
        let topic = |step: TopicStep, partitions: Option<i32>| {
            move |facts: &mut Facts| {
                facts.steps.insert("topic".to_owned(), step);
                facts.topics.extend(partitions.map(|partitions| ("topic".to_owned(), partitions)));
            }
        };
        let created = TopicStep::Exists { partitions: 3 };
        violates("topics exist", topic(created, None));
        violates("topics exist", topic(created, Some(1)));
        violates("topics exist", topic(TopicStep::Deleted, Some(3)));
        assert_eq!(found(false, topic(created, Some(3))), [""; 0]);
        assert_eq!(found(false, topic(TopicStep::Deleting, Some(3))), [""; 0]);
    }
}
