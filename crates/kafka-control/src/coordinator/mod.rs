//! The APIs of the coordinators: finding one, classic and consumer groups, committed offsets,
//! producer ids and transactions. Share groups are in [`super::share`].

pub(crate) mod consumer_groups;
pub(crate) mod find_coordinator;
pub(crate) mod groups;
pub(crate) mod offsets;
pub(crate) mod producers;
pub(crate) mod topology_descriptions;
pub(crate) mod transactions;
