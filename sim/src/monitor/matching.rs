//! Two entries with the same index and term have the same content, and follow entries of the same
//! term. By induction, their logs are the same up to these entries.
//!
//! This rule sees durable entries in tails. The check `replicas` compares segments after the run.

use std::collections::BTreeMap;

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_replica::Inspection;
use ailurus_storage::segment::FrameBody;

#[derive(Default)]
pub(super) struct Matching {
    /// The content of each entry, and the term of the entry before it if the log still knew it.
    entries: BTreeMap<(Index, Term), (Vec<u8>, Option<Term>)>,
    /// The last entry of each replica that was compared.
    compared: BTreeMap<ReplicaId, (Index, Term)>,
}

impl Matching {
    pub(super) fn check(&mut self, replica: &Inspection<'_>) -> Result<(), String> {
        let (log, id, mut result) = (replica.log, replica.own.replica, Ok(()));
        let compared = self.compared.get(&id).filter(|(index, term)| log.term_at(*index) == Some(*term));
        log.visit_tail(compared.map_or(Index(-1), |(index, _)| *index), |frame, end| {
            // The only member of a log uses a term again if a crash has left no trace of it.
            if frame.index > log.frontiers().durable {
                return false;
            }
            let (FrameBody::Batch(bytes) | FrameBody::Control { payload: bytes, .. }) = &frame.body;
            let before = log.term_at(frame.index.plus(-1));
            let known = self.entries.entry((frame.index, frame.term)).or_insert_with(|| (bytes.to_vec(), before));
            if known.0 != bytes[..] || known.1.zip(before).is_some_and(|(one, other)| one != other) {
                result = Err(format!("has another entry at index {} of term {}", frame.index, frame.term));
            }
            self.compared.insert(id, (end.index.plus(-1), frame.term));
            result.is_ok()
        });
        result
    }
}
