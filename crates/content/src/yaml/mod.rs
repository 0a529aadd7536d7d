//! The syntax of YAML. [`tree`] reads documents, [`scalar`] interprets their numbers and booleans,
//! and [`write`](mod@write) writes documents.

pub(crate) mod scalar;
pub(crate) mod tree;
pub(crate) mod write;
