//! Where requests go: the brokers, nodes and leaders as clients see them.
//!
//! [`nodes`] has the nodes of this broker, and `brokers` those of the cluster. `partitions` finds
//! the partitions of a request, and `leader_wait` lets a response wait for their next leader.

pub mod brokers;
pub mod leader_wait;
pub mod nodes;
pub mod partitions;
