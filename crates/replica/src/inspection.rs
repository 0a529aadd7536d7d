//! The state of a replica as a simulation sees it, which checks the rules of consensus.

use ailurus_model::{ReplicaId, Term, Voter};
use ailurus_storage::Log;

/// The state of a replica after an event. See [`crate::ReplicationConfig::inspect`].
pub struct Inspection<'a> {
    /// The replica.
    pub own: Voter,
    /// The replica's log, which has not failed.
    pub log: &'a Log,
    /// The latest term that the replica has seen.
    pub term: Term,
    /// Whether the replica was elected in this term and has not stepped down.
    pub is_elected: bool,
    /// The current voters in ascending order. They may not be committed yet.
    pub voters: &'a [ReplicaId],
}
