//! Manifests: the objects from which a cluster is restored.
//!
//! Each entry of a manifest describes one partition, and only that partition's leader writes it. A
//! tiered partition has its root, a partition of `__consumer_offsets` has committed offsets, and
//! the controller's log has topics, settings and the rules of security. Of all entries for a
//! partition, the one with the highest version counts.
//!
//! Invariants:
//! - A manifest is deleted only after the store has a newer entry for each of its partitions that
//!   still exists, or can be restored.
//! - An object is deleted only after the entry that counts no longer needs it.
//!
//! Reading order: [`format`]; `writer` writes manifests, for `saving` and for the offsets of
//! `groups`; [`catalog`] reads them for a restore, and `index` for a running cluster.

pub mod catalog;
pub mod format;
pub(super) mod groups;
pub(super) mod index;
pub(super) mod saving;
pub(super) mod writer;
