//! At most one replica is elected in each term.

use std::collections::BTreeMap;

use ailurus_model::{Term, Voter};
use ailurus_replica::Inspection;

/// The leader of each term.
#[derive(Default)]
pub(super) struct Leaders(BTreeMap<Term, Voter>);

impl Leaders {
    pub(super) fn check(&mut self, replica: &Inspection<'_>) -> Result<(), String> {
        let Inspection { own, term, is_elected: true, log, .. } = *replica else { return Ok(()) };
        match self.0.insert(term, own) {
            Some(other) if other != own => return Err(format!("leads in term {term}, as {other:?} did")),
            Some(_) => {}
            None => tracing::info!(log = %log.id().topic, %term, "a replica was elected"),
        }
        Ok(())
    }
}
