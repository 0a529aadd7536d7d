//! The requests to the coordinator of a share group (KIP-932).

pub(crate) mod groups;
pub(crate) mod offsets;
