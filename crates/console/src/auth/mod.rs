//! Decides who a request's caller is.
//!
//! `policy` has the rules that need no secrets, `sessions` remembers who has signed in, and
//! `identify` checks the identity of a request that has passed the gate.

pub(crate) mod identify;
pub(crate) mod policy;
pub(crate) mod sessions;
