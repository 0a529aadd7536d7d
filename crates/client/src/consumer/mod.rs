//! Reading records, alone or as a member of a group.
//!
//! `offsets` finds the place to begin, and `fetcher` reads from there. `request` builds its fetches
//! and `batches` reads their responses, also for readers with their own routing and limits.
//! [`member`] with [`assignor`] takes part in a classic group, `consumer_member` in a group of
//! KIP-848, and `share_member` in a share group.

pub mod assignor;
pub(crate) mod batches;
pub(crate) mod consumer_member;
pub(crate) mod fetcher;
pub mod member;
pub(crate) mod offsets;
pub(crate) mod request;
pub(crate) mod share_member;
