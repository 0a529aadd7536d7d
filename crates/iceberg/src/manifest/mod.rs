//! Manifests and manifest lists, and the construction of a snapshot from them.

pub(crate) mod builder;
pub(crate) mod change;
pub(crate) mod entry;
mod fields;
pub(crate) mod list;
pub(crate) mod merging;
mod writer;
