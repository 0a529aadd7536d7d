//! The desired state of the cluster, and the changes that the controller's log has for it. Pure.
//!
//! [`state`] is the whole, and [`change`] the stored form of a change. The parts of the state are
//! topics, [`brokers`], [`moves`] and [`resource_configs`]. `replica_ids` numbers new replicas.

pub mod brokers;
pub mod change;
pub mod moves;
pub(crate) mod replica_ids;
pub mod resource_configs;
pub mod state;
