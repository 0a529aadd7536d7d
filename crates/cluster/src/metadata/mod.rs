//! The desired state of the cluster, and the changes that the controller's log has for it. Pure.
//!
//! [`state`] is the whole, and [`change`] the stored form of a change. The parts of the state are
//! topics, [`brokers`] with their [`release`], [`features`], [`moves`], [`resource_configs`], the
//! [`deleted`] topics and the [`restore`]. `replica_ids` numbers new replicas.

pub mod brokers;
pub mod change;
pub mod deleted;
pub mod features;
pub mod mirrors;
pub mod moves;
pub mod release;
pub(crate) mod replica_ids;
pub mod resource_configs;
pub mod restore;
pub mod state;
