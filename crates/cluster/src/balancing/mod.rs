//! The drivers that carry out the decisions of the [planner](crate::planner).
//!
//! | module | runs on | task |
//! |---|---|---|
//! | `measuring` | each broker | collects the load of its shards, and that of other brokers |
//! | [`report`] | any broker | gives the facts to the planner |
//! | [`balancer`] | the controller | stores the proposed moves, and sets their pace |
//! | `members` | each leader | changes the members of its log, and ends moves |
//! | `cores` | each broker | sets its active shards, and spreads its replicas over them |
//! | `relocation` | each shard | hands a replica to another shard |
//!
//! `shard_state` is the state of these drivers on one shard.

pub mod balancer;
pub(crate) mod cores;
pub(crate) mod measuring;
pub(crate) mod members;
mod relocation;
pub mod report;
pub(crate) mod shard_state;
