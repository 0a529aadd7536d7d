//! The properties that must hold after every run, one property per module.
//!
//! A check reads the [history](crate::history) of one cluster. It does not depend on the faults of
//! the run, except on whether a machine lost power.

mod acknowledged;
mod atomic;
mod commits;
mod isolated;
mod once;
mod order;
mod processed;
mod replicas;
mod schemas;
mod settled;
mod stable;
mod starts;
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
const CHECKS: [(&str, Check); 13] = [
    ("no acknowledged record is lost", acknowledged::check),
    ("records of idempotent producers are stored once and in order", once::check),
    ("offsets ascend without gaps", order::check),
    ("a record that was read never changes", stable::check),
    ("all replicas have the same records", replicas::check),
    ("groups continue where they committed", commits::check),
    ("topics exist until they are deleted", topics::check),
    ("a transaction is all or nothing", atomic::check),
    ("no record of an open or aborted transaction is read", isolated::check),
    ("each input is processed exactly once", processed::check),
    ("no last stable offset stands still", settled::check),
    ("deleted records stay deleted", starts::check),
    ("a schema keeps its id, and an id its schema", schemas::check),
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
    use crate::history::{
        Answer, Commit, Content, End, Output, Read, RecordId, Sent, TopicPartition, TopicStep, Transaction,
    };
    use crate::scenario::{INPUT, OUTPUT};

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
    fn a_log_start_that_falls_is_found() {
        let seen = |facts: &mut Facts, starts: &[i64]| drop(facts.starts.insert(partition("plain"), starts.to_vec()));
        assert_eq!(found(false, |facts| seen(facts, &[0, 0])), [""; 0]);
        violates("fell from 2 to 0", |facts| seen(facts, &[0, 2, 0]));
        violates("fell from 1 to 0", |facts| seen(facts, &[1]));
        violates("but on broker 2 at 0", |facts| {
            seen(facts, &[1]);
            let replica = content(facts, "plain").clone();
            facts.replicas.insert((partition("plain"), 2), replica);
            content(facts, "plain").start = 1;
        });
    }

    #[test]
    fn a_schema_that_is_lost_or_shares_its_id_is_found() {
        use crate::history::SchemaStep::{self, Found, Kept, Passing};
        let kept = |version, id, text: &str| Kept { subject: "s".to_owned(), version, id, text: text.to_owned() };
        let after = |step: SchemaStep| move |facts: &mut Facts| facts.schemas = vec![kept(1, 7, "a"), step];
        assert_eq!(found(false, after(Found(7, Some("a".to_owned())))), [""; 0]);
        let wrong = [
            Found(7, None),
            Found(7, Some("b".to_owned())),
            Passing(7, "b".to_owned()),
            kept(2, 8, "a"),
            kept(1, 8, "b"),
        ];
        wrong.into_iter().for_each(|step| violates("a schema keeps its id", after(step)));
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

    /// Returns the violated properties after `break_it` changed a correct history. In it, records 0
    /// and 1 are inputs. An aborted transaction copies them to records 2 and 3, and a committed one
    /// to records 4 and 5. Each record has its number as its offset.
    fn found_in_transactions(break_it: impl FnOnce(&mut Facts)) -> Vec<String> {
        let mut facts = Facts::default();
        for number in 0..6 {
            let (place, offset) = (partition(if number < 2 { INPUT } else { OUTPUT }), i64::from(number));
            let answer = Answer::Stored(Some(offset));
            facts.sent.insert(id(number), Sent { partition: place.clone(), key: None, durable: true, answer });
            facts.contents.entry(place).or_default().records.push((offset, Some(id(number))));
            if number >= 2 {
                let input = Some((partition(INPUT), offset % 2));
                facts.outputs.insert(id(number), Output { transaction: usize::from(number >= 4), input });
            }
        }
        facts.committed = facts.contents.clone();
        output(&mut facts).drain(..2);
        facts.transactions = vec![
            Transaction { commit_asked_at: None, is_fenced: false, confirmed: Some(End::Aborted) },
            Transaction { commit_asked_at: Some(0), is_fenced: false, confirmed: Some(End::Committed) },
        ];
        facts.processed.insert(partition(INPUT), 2);
        facts.committed_readers.insert(1);
        break_it(&mut facts);
        let topics = [INPUT, OUTPUT].map(|name| (name.to_owned(), TopicKind::Plain)).into();
        let subject = Subject { facts: &facts, topics: &topics, crashed: false };
        CHECKS.iter().filter(|(_, check)| check(subject).is_err()).map(|(name, _)| (*name).to_owned()).collect()
    }

    fn output(facts: &mut Facts) -> &mut Vec<(i64, Option<RecordId>)> {
        &mut facts.committed.get_mut(&partition(OUTPUT)).unwrap().records
    }

    fn read(facts: &mut Facts, reader: u32, number: u32) {
        let (offset, record) = (i64::from(number), Some(id(number)));
        facts.reads.push(Read { reader, partition: partition(OUTPUT), offset, record });
    }

    #[test]
    fn each_fault_of_a_transaction_violates_its_properties() {
        let [atomic, isolated, once, settled] = [7, 8, 9, 10].map(|place| CHECKS[place].0);
        type Case<'a> = (&'a str, &'a [&'a str], fn(&mut Facts));
        let cases: [Case<'_>; 13] = [
            ("correct", &[], |facts| read(facts, 1, 4)),
            ("read_uncommitted", &[], |facts| read(facts, 2, 2)),
            ("a commit without an answer", &[], |facts| facts.transactions[1].confirmed = None),
            ("a confirmed commit is lost", &[atomic], |facts| {
                output(facts).clear();
                facts.processed.clear();
            }),
            ("a torn commit without an answer", &[atomic, once], |facts| {
                facts.transactions[1].confirmed = None;
                output(facts).pop();
            }),
            ("an aborted record is read", &[atomic, isolated], |facts| read(facts, 1, 2)),
            ("an open transaction is read", &[isolated], |facts| {
                read(facts, 1, 4);
                facts.transactions[1].commit_asked_at = Some(1);
            }),
            ("a zombie commits", &[isolated], |facts| facts.transactions[1].is_fenced = true),
            ("two transactions copy an input", &[once], |facts| {
                facts.transactions[0] = facts.transactions[1].clone();
                facts.committed = facts.contents.clone();
            }),
            ("offsets are lost", &[once], |facts| facts.processed.clear()),
            ("an input is skipped", &[once], |facts| facts.outputs.get_mut(&id(5)).unwrap().input = None),
            ("a consumer skips a record", &[CHECKS[2].0], |facts| [2, 4].into_iter().for_each(|at| read(facts, 2, at))),
            ("a transaction hangs", &[settled], |facts| facts.unsettled.push("it hangs".to_owned())),
        ];
        for (name, expected, break_it) in cases {
            assert_eq!(found_in_transactions(break_it), expected, "{name}");
        }
    }
}
