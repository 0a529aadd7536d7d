//! Everything that commands show to their user.
//!
//! Reading order: [`report`] prints tables and JSON, [`error`] has failures with their hints and
//! exit codes, and [`consent`] asks for confirmation. [`message`] and [`template`] are the forms of
//! a record as JSON and as text. [`unknown`] reports the gaps in a list. [`activity`] shows what a
//! slow command is waiting for.

pub(crate) mod activity;
pub(crate) mod consent;
pub(crate) mod error;
pub(crate) mod message;
pub(crate) mod report;
pub(crate) mod template;
pub(crate) mod unknown;
