//! Damaged objects: how they are found, and what can be saved from them.
//!
//! `examine` reads one remote segment from the store, `salvage` finds the intact batches of a
//! damaged section, and `page` replaces a page that cannot be read. A *lost row* stands for offsets
//! whose records are missing. Its section can never be read, so readers get an error, not a gap.
//! `verify` reads everything that a list names.

mod examine;
mod page;
mod salvage;
#[cfg(test)]
mod tests;
mod verify;

pub use examine::{Examination, SegmentPlace, examine, is_present};
pub use page::{RebuiltPage, segments_in};
pub use salvage::{Salvage, salvage};
pub use verify::{TierVerification, verify};
