//! The error of this crate.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The reason why rows cannot be written or read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ColumnsError {
    /// One row does not fit the schema. The writer takes further rows.
    #[error("{0}")]
    Row(String),
    /// A schema cannot be used, or a file does not match it.
    #[error("{0}")]
    Schema(String),
    /// A file cannot be decoded.
    #[error("cannot read the Parquet file: {0}")]
    Damaged(String),
    /// A file cannot be encoded. The writer must be dropped.
    #[error("cannot write a Parquet file: {0}")]
    Encode(String),
}

pub(crate) type ColumnsResult<T> = Result<T, ColumnsError>;

pub(crate) fn damaged(reason: impl Display) -> ColumnsError {
    ColumnsError::Damaged(reason.to_string())
}

/// Runs `decode`, and turns a panic into an error, because `parquet` panics on some damaged files.
/// The caller must not use the state of the decoder after an error.
pub(crate) fn contained<T>(decode: impl FnOnce() -> ColumnsResult<T>) -> ColumnsResult<T> {
    catch_unwind(AssertUnwindSafe(decode)).unwrap_or_else(|_| Err(damaged("the encoding is not valid")))
}
