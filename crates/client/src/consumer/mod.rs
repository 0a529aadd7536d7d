//! Reading records, alone or as a member of a group.
//!
//! `offsets` finds the place to begin, and `fetcher` reads from there. [`member`] with [`assignor`]
//! takes part in a classic group, and `consumer_member` in a group of KIP-848.

pub mod assignor;
pub(crate) mod consumer_member;
pub(crate) mod fetcher;
pub mod member;
pub(crate) mod offsets;
