//! The offsets that a consumer receives ascend. Offsets are missing only in compacted topics, and
//! after retention removed records that the consumer had not reached.
//!
//! Markers and aborted records leave gaps too. In a run with transactions, a consumer may skip
//! exactly the offsets at which its isolation level shows no record after the run.

use std::collections::BTreeMap;

use super::Subject;
use crate::history::{Content, TopicPartition};
use crate::scenario::TopicKind;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let facts = subject.facts;
    let mut latest: BTreeMap<(u32, &TopicPartition), i64> = BTreeMap::new();
    for read in &facts.reads {
        if let Some(before) = latest.insert((read.reader, &read.partition), read.offset) {
            let contents =
                if facts.committed_readers.contains(&read.reader) { &facts.committed } else { &facts.contents };
            follows(subject, &read.partition, contents.get(&read.partition), before, read.offset)
                .map_err(|gap| format!("consumer {} received {gap}", read.reader))?;
        }
    }
    for (partition, content) in facts.contents.iter().chain(&facts.committed) {
        let offsets = || content.records.iter().map(|(offset, _)| *offset);
        for (before, offset) in offsets().zip(offsets().skip(1)) {
            follows(subject, partition, Some(content), before, offset)
                .map_err(|gap| format!("after the run there is {gap}"))?;
        }
    }
    Ok(())
}

/// Checks that `offset` may follow `before` for a consumer that finds `content` after the run.
fn follows(
    subject: Subject<'_>,
    partition: &TopicPartition,
    content: Option<&Content>,
    before: i64,
    offset: i64,
) -> Result<(), String> {
    let is_durable = subject.is_durable(&partition.0);
    let is_gap_allowed = match subject.topics[&partition.0] {
        TopicKind::Compacted | TopicKind::Retained => true,
        TopicKind::Plain | TopicKind::Cached if subject.facts.transactions.is_empty() => false,
        TopicKind::Plain | TopicKind::Cached => {
            !is_durable || content.and_then(|content| content.offset_after(before)).is_none_or(|next| next >= offset)
        }
    };
    let is_cut = !is_durable && offset <= before;
    let is_next = if is_gap_allowed { offset > before } else { offset == before + 1 };
    match is_next || is_cut {
        true => Ok(()),
        false => Err(format!("offset {offset} after offset {before} of {partition:?}")),
    }
}
