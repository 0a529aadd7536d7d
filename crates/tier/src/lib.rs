//! The remote tier of a partition: its records in an object store, and the list of their objects.
//!
//! The list is a tree of [`TierRow`]s. Its root is small, and is stored in the partition's own log.
//! All other nodes are stored in the objects, so memory and start time do not depend on the number
//! of objects.
//!
//! ```text
//!  root:     [ page | page | segment | segment | shared block | shared block ]
//!               |                |
//!  page:     [ segment | ... ]   |        a remote segment is one object's part of the log
//!               |                |
//!  segment:  [ block | ... ]   [ block | ... ]         a block is read with one request
//! ```
//!
//! Invariants:
//! - The rows of a node follow each other without a gap, and an upload continues exactly where the
//!   list ends, or where its shared blocks begin. Compaction replaces whole segments.
//! - A name is used once. Objects name no replica.
//! - A page is stored in the object of its last segment, so both are needed equally long.
//! - Each row has the checksum of its section. No unchecked byte is returned.
//!
//! This crate knows neither replicas nor settings. `docs/formats/tier.md` has the formats.
//!
//! Reading order: `names`, `row`, `root`, `block`; `object` writes them; `reading` and `tree` read
//! them; `plan` decides about uploads, and `compaction` about passes; `cut` ends a list at a time;
//! `position` compares lists; `unlisted` reads objects without one, and `rebuild` makes one from
//! them. `damage` checks a list, and has the parts of a repair.

mod block;
mod compaction;
mod cut;
mod damage;
mod error;
mod names;
mod object;
mod plan;
mod position;
mod reading;
mod rebuild;
mod root;
mod row;
#[cfg(test)]
mod tests;
mod tree;
mod unlisted;

pub use block::{RemoteBatch, RemoteBlock};
pub use compaction::CompactionRules;
pub use cut::TierCut;
pub use damage::{
    Examination, RebuiltPage, Salvage, SegmentPlace, TierVerification, examine, is_present, salvage, segments_in,
    verify,
};
pub use error::{TierDamage, TierError};
pub use names::{OWNER_FOLDER, ObjectName, SHARED_FOLDER, TOPICS_FOLDER};
pub use object::{ObjectSizes, RemoteSegmentBuilder, SharedObject, own_object, replacing_object};
pub use plan::{SHARED_TIME_MAX_MS, UploadFacts, UploadKind, UploadRules};
pub use position::ListPosition;
pub use reading::cache::{PatientLoads, SectionCache};
pub use reading::loan::LoanClaim;
pub use reading::quota::ByteQuota;
pub use rebuild::{ListBuilder, ListDraft};
pub use root::{TierCompaction, TierRoot};
pub use row::TierRow;
pub use tree::TierTree;
pub use unlisted::{ObjectDirectory, SegmentContainment, containment, read_directory};
