//! A `read_committed` consumer receives no record of a transaction that is open or aborted.
//!
//! A transaction is open until its producer asks for the commit. It is aborted if the coordinator
//! has confirmed the abort, or if a successor had fenced the producer before it asked.

use super::Subject;
use crate::history::End;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let facts = subject.facts;
    for (reads_before, (partition, offset), record) in facts.committed_reads() {
        let Some(output) = facts.outputs.get(&record) else { continue };
        let transaction = &facts.transactions[output.transaction];
        let problem = match transaction.commit_asked_at {
            _ if transaction.confirmed == Some(End::Aborted) => "was aborted",
            _ if transaction.is_fenced => "belongs to a fenced producer",
            None => "was never committed",
            Some(asked_at) if reads_before < asked_at => "was still open",
            Some(_) => continue,
        };
        return Err(format!(
            "{record:?} was read at offset {offset} of {partition:?}, and its transaction {} {problem}",
            output.transaction
        ));
    }
    Ok(())
}
