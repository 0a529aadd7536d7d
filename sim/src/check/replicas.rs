//! After the run, each replica has the records that clients read from the leader. Replicas differ
//! only in how far retention and compaction have come.

use std::collections::BTreeMap;

use super::Subject;
use crate::history::{Content, RecordId};
use crate::scenario::TopicKind;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    for ((partition, broker), own) in &subject.facts.replicas {
        let Some(read) = subject.facts.contents.get(partition) else { continue };
        let kind = subject.topics[&partition.0];
        let start = if kind == TopicKind::Retained { own.start.max(read.start) } else { 0 };
        let start =
            subject.facts.local_starts.get(&(partition.clone(), *broker)).map_or(start, |local| start.max(*local));
        let [found, expected] = [own, read].map(|content| match kind {
            TopicKind::Compacted => {
                let mut latest = latest_of_each_key(subject, content, &subject.facts.committed_contents()[partition]);
                latest.retain(|(offset, _)| *offset >= start);
                latest
            }
            _ => content.records.iter().copied().filter(|(offset, _)| *offset >= start).collect(),
        });
        if found != expected || own.end != read.end {
            let same = found.iter().zip(&expected).take_while(|(one, other)| one == other).count();
            let (found, expected) = (found.get(same), expected.get(same));
            return Err(format!(
                "{partition:?} has {expected:?} and ends at {}, but on broker {broker} it has {found:?} and ends at {}",
                read.end, own.end
            ));
        }
    }
    Ok(())
}

/// Returns the latest record of each key. A record of a transaction counts only if it is
/// `committed`.
fn latest_of_each_key(subject: Subject<'_>, content: &Content, committed: &Content) -> Vec<(i64, Option<RecordId>)> {
    let counts = |(offset, record): &&(i64, Option<RecordId>)| {
        record.is_none_or(|id| !subject.facts.outputs.contains_key(&id) || committed.at(*offset) == Some(id))
    };
    let keyed =
        content.records.iter().filter(counts).map(|record| (record.1.map(|id| &subject.facts.sent[&id].key), *record));
    keyed.collect::<BTreeMap<_, _>>().into_values().collect()
}
