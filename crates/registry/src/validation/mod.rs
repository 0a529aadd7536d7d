//! Checks that produced records carry a schema of their topic's subject, and that they decode.
//!
//! The shard that has received a batch checks it. It remembers the schemas that the registry has
//! accepted for a topic, and asks the leader of `_schemas` about others.
//!
//! Invariants:
//! - A refusal is never remembered, so a producer can use a schema as soon as it is registered.
//! - An accepted schema stays accepted while the registry does not answer.
//!
//! Reading order: `rules`: what a topic requires; `lookup`: the questions to the leader, and its
//! answers; `accepted`: the schemas that a shard remembers; `batch`: the check of a batch.

pub(crate) mod accepted;
pub(crate) mod batch;
pub(crate) mod lookup;
pub(crate) mod rules;
