//! Checks the project's rules that no compiler checks, on the whole repository.
//!
//! - [`layers`]: which crate may import which others (`layers.toml`), and which crates may use
//!   which external packages.
//! - [`cycles`]: how many files of a crate may import each other in a circle.
//! - [`sources`]: where `unsafe` is allowed, how long a file may be, how comments are written, and
//!   what must not be left in the code.
//! - [`documents`]: whether the things that the pages refer to exist.
//! - [`formats`]: whether each type that is stored or sent to other brokers has its format level.
//! - [`levels`]: whether the closed format levels from 3 on are unchanged.
//! - [`licences`]: whether the dependencies may be distributed (`deny.toml`).
#![allow(clippy::disallowed_methods, reason = "a test of the repository: its disk is the developer's")]

mod cycles;
mod documents;
mod formats;
mod imports;
mod layers;
mod levels;
mod licences;
mod repository;
mod sources;
mod structure;
mod tokens;
