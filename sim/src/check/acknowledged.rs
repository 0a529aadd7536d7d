//! No acknowledged record is lost.
//!
//! A record that the broker stored at an offset is at this offset after the run, unless retention
//! removed it, or compaction removed it in favour of a later committed record with the same key.
//! Compaction also removes the records of aborted transactions.

use std::collections::BTreeMap;

use super::Subject;
use crate::history::{Answer, Content, RecordId, Sent, TopicPartition};
use crate::scenario::TopicKind;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let facts = subject.facts;
    for (id, sent) in &facts.sent {
        let Answer::Stored(offset) = sent.answer else { continue };
        let (topic, _) = &sent.partition;
        let is_transactional = facts.outputs.contains_key(id);
        let may_be_removed = is_transactional && subject.topics[topic] == TopicKind::Compacted;
        let contents = if is_transactional { &facts.contents } else { facts.committed_contents() };
        if sent.durable && subject.is_durable(topic) && !may_be_removed && !is_kept(subject, contents, *id) {
            return Err(format!("{id:?} was stored in {:?} at offset {offset:?} and is gone", sent.partition));
        }
    }
    Ok(())
}

/// Returns whether `contents` has an acknowledged record, or may have removed it.
pub(super) fn is_kept(subject: Subject<'_>, contents: &BTreeMap<TopicPartition, Content>, id: RecordId) -> bool {
    let sent = &subject.facts.sent[&id];
    let (Answer::Stored(offset), Some(content)) = (sent.answer, contents.get(&sent.partition)) else { return false };
    match (subject.topics[&sent.partition.0], offset) {
        (_, Some(offset)) if content.at(offset) == Some(id) => true,
        (TopicKind::Compacted, _) => is_overwritten(subject, content, sent, offset),
        (TopicKind::Retained, Some(offset)) => offset < content.start,
        (TopicKind::Retained, None) => true,
        (_, Some(_)) => false,
        (_, None) => content.records.iter().any(|(_, record)| *record == Some(id)),
    }
}

/// Returns whether the log still has a record with the same key, at `offset` or later.
fn is_overwritten(subject: Subject<'_>, content: &Content, sent: &Sent, offset: Option<i64>) -> bool {
    let has_key = |record: &Option<RecordId>| record.is_some_and(|record| subject.facts.sent[&record].key == sent.key);
    content.records.iter().rev().take_while(|(at, _)| Some(*at) >= offset).any(|(_, record)| has_key(record))
}
