//! The reasons why the remote tier cannot be read.

use std::ops::Range;

use ailurus_model::Offset;
use ailurus_rt::ObjectStoreError;

use crate::row::TierRow;

/// A failed read of the remote tier.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TierError {
    /// The store has not answered, or has refused the request.
    #[error(transparent)]
    Store(#[from] ObjectStoreError),
    /// An object that the list names is missing, or has other bytes than were written.
    #[error("the object {name} {what}, so the offsets {} to {} cannot be read", offsets.start, offsets.end.0 - 1)]
    Damaged {
        /// The name of the object.
        name: String,
        /// The end of a sentence about the object.
        what: &'static str,
        /// The offsets that depend on the damaged part.
        offsets: Range<Offset>,
    },
}

impl TierError {
    /// Returns the error for a row whose section cannot be used.
    pub fn damaged(row: &TierRow, what: &'static str) -> TierError {
        TierError::Damaged { name: row.object().to_string(), what, offsets: row.base..row.end }
    }
}
