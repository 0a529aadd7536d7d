//! The planner decides which partitions move, and why the others do not. Pure.
//!
//! It first repairs what is unsafe, and then evens out what is uneven, with the cheapest steps
//! first. It counts each move that is under way as complete. `tests/cluster/planner/*.txt` shows
//! its decisions.
//!
//! Reading order: `facts` (the input and the output), `draft` (the placement as decided so far),
//! `safety`, `leveling` (the algorithm for evenness), `evenness` (its use between brokers),
//! [`shards`] (its use within a broker), [`pace`] (the bandwidth of moves).

mod draft;
mod evenness;
mod facts;
mod leveling;
pub mod load;
pub mod pace;
pub(crate) mod replica_assignment;
mod safety;
pub mod shards;

pub use facts::{
    Absence, BalancePolicy, BlockedReason, BrokerFacts, FULL_LOAD, Facts, Fitness, PartitionFacts, PlannedMove,
    PlannedTopic, ProposedMoves, UnderWay,
};

/// Returns the moves that should begin now.
pub fn propose(facts: &Facts) -> ProposedMoves {
    let mut draft = draft::PlacementDraft::new(facts);
    safety::repair(&mut draft);
    if draft.pause().is_none() {
        evenness::even_out(&mut draft);
    }
    draft.finish()
}

/// Returns the necessary moves, including those that would have to wait for others to end.
pub fn forecast(facts: &Facts) -> ProposedMoves {
    let mut draft = draft::PlacementDraft::new(facts).without_queue();
    safety::repair(&mut draft);
    draft.finish()
}
