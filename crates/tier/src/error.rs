//! The reasons why the remote tier cannot be read.

use std::fmt;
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

    /// Returns the damage.
    ///
    /// # Errors
    /// The failure of the store, which says nothing about its objects.
    pub fn into_damage(self) -> Result<TierDamage, ObjectStoreError> {
        match self {
            TierError::Damaged { name, what, offsets } => Ok(TierDamage { name, what, offsets, is_readable: false }),
            TierError::Store(error) => Err(error),
        }
    }
}

/// A part of an object that is missing, or has other bytes than were written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TierDamage {
    /// The name of the object.
    pub name: String,
    /// The end of a sentence about the object.
    pub what: &'static str,
    /// The offsets that depend on the damaged part. The last one belongs to the object's segment.
    pub offsets: Range<Offset>,
    /// Whether the offsets can be read nevertheless.
    pub is_readable: bool,
}

impl TierDamage {
    /// The [`TierDamage::what`] of an object whose bytes may be intact.
    pub const REFUSED: &str = "is refused by the store";

    /// Returns the damage of a row whose section cannot be used.
    pub fn unreadable(row: &TierRow, what: &'static str) -> TierDamage {
        TierDamage { name: row.object().to_string(), what, offsets: row.base..row.end, is_readable: false }
    }

    /// Returns damage in the object of `row` that no reader of its records meets.
    pub(crate) fn readable(row: &TierRow, what: &'static str) -> TierDamage {
        TierDamage { is_readable: true, ..TierDamage::unreadable(row, what) }
    }
}

impl fmt::Display for TierDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TierDamage { name, what, offsets, is_readable } = self.clone();
        match is_readable {
            true => write!(f, "the object {name} {what}, although its records can be read"),
            false => TierError::Damaged { name, what, offsets }.fmt(f),
        }
    }
}
