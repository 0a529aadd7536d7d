//! Processors copy each input exactly once.
//!
//! After the run, the committed output has one copy of each committed input before the group's
//! offset, and no other copy. The offsets of a transaction therefore count if and only if its
//! records do.

use std::collections::BTreeMap;

use super::Subject;
use crate::history::Place;
use crate::scenario::INPUT;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let facts = subject.facts;
    let mut copies: BTreeMap<&Place, Vec<usize>> = BTreeMap::new();
    let records = facts.committed.values().flat_map(|content| &content.records);
    for output in records.filter_map(|(_, record)| facts.outputs.get(record.as_ref()?)) {
        if let Some(input) = &output.input {
            copies.entry(input).or_default().push(output.transaction);
        }
    }
    for (partition, content) in facts.committed.iter().filter(|((topic, _), _)| topic == INPUT) {
        let processed = facts.processed.get(partition).copied().unwrap_or(0);
        for (offset, _) in &content.records {
            let found = copies.get(&(partition.clone(), *offset)).map_or(&[][..], Vec::as_slice);
            if found.len() != usize::from(*offset < processed) {
                return Err(format!(
                    "the group has reached offset {processed} of {partition:?}, and offset {offset} was copied by the \
                     transactions {found:?}"
                ));
            }
        }
    }
    Ok(())
}
