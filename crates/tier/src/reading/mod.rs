//! The memory and the rate of reads from the store.
//!
//! `cache` has the sections that were read, `streams` sizes the read-ahead of each consumer, and
//! `loan` has further memory for it. `quota` limits the rate.

pub(crate) mod cache;
pub(crate) mod loan;
pub(crate) mod quota;
pub(crate) mod streams;
