//! The tests of this crate.

mod commits;
mod foreign;
mod model;
mod scratch;
mod snapshots;
