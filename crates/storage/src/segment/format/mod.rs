//! The formats of a log's files; see `docs/formats/segment.md`. These modules encode and decode,
//! and do no I/O.
//!
//! Modules in reading order:
//! - [`frame`], [`header`], [`name`]: an entry, the header of a segment file, and file names.
//! - [`index`], [`summary`]: lookup in a segment, the metadata of a segment, and the index file
//!   that stores both.
//! - [`checkpoint`]: the state of the segments that a restart needs.

pub mod checkpoint;
pub mod frame;
pub mod header;
pub mod index;
pub mod name;
pub mod summary;
