//! A transaction is all or nothing.
//!
//! If its commit was confirmed, or if a `read_committed` consumer has received one of its records,
//! then such a consumer receives all of its records after the run. Retention and compaction may
//! remove records, and a crash may lose those of a topic with `write.caching`.

use std::collections::BTreeSet;

use super::Subject;
use super::acknowledged::is_kept;
use crate::history::End;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let facts = subject.facts;
    let seen = facts.committed_reads().filter_map(|(_, _, record)| facts.outputs.get(&record));
    let seen: BTreeSet<usize> = seen.map(|output| output.transaction).collect();
    for (id, output) in &facts.outputs {
        let (sent, transaction) = (&facts.sent[id], &facts.transactions[output.transaction]);
        let is_committed = transaction.confirmed == Some(End::Committed) || seen.contains(&output.transaction);
        if is_committed && subject.is_durable(&sent.partition.0) && !is_kept(subject, &facts.committed, *id) {
            return Err(format!(
                "transaction {} ({transaction:?}) is committed without {id:?} in {:?} ({:?})",
                output.transaction, sent.partition, sent.answer
            ));
        }
    }
    Ok(())
}
