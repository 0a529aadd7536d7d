//! The APIs that read and change the cluster's metadata: brokers, topics, settings and the places
//! of replicas. They read this shard's view, and send changes to the controller.

pub(crate) mod balance;
pub(crate) mod configs;
pub(crate) mod features;
pub(crate) mod health;
mod log_levels;
pub(crate) mod metadata;
pub(crate) mod quorum;
pub(crate) mod reassignments;
pub(crate) mod slow_requests;
pub(crate) mod topics;
pub(crate) mod unregister;
