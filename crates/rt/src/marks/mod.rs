//! Marks that other crates put into their code for the simulator. They do nothing in production.
//!
//! [`rare`] marks a path that simulated runs must reach, [`planted`] a bug that they must find,
//! `stuck` a call that may arrive late, and `work` what takes CPU time.

pub mod planted;
pub mod rare;
pub(crate) mod stuck;
pub(crate) mod work;
