//! Marks that other crates put into their code for the simulator. They do nothing in production.
//!
//! [`rare`] marks a path that simulated runs must reach, [`planted`] a bug that they must find, and
//! `stuck` a call that may arrive late.

pub mod planted;
pub mod rare;
pub(crate) mod stuck;
