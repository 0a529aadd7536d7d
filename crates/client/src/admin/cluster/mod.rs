//! Requests that operate the cluster: its replicas, its object store and its format level.

pub mod damage;
pub(crate) mod replicas;
mod slow;
mod store;
mod upgrade;
pub mod upload;
