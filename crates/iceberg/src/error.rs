//! The error of this crate.

/// The reason why a file, a request or a text was refused. Foreign text is escaped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IcebergError {
    /// The input violates the specification, or exceeds a limit.
    #[error("{0}")]
    Invalid(String),
    /// The input uses a part of the specification that this crate lacks.
    #[error("{0} is not supported")]
    Unsupported(String),
    /// The table has changed since the change was prepared. A catalog answers with status 409.
    #[error("the table has changed: {0}")]
    Conflict(String),
}

pub(crate) type IcebergResult<T> = Result<T, IcebergError>;

pub(crate) fn invalid(message: impl Into<String>) -> IcebergError {
    IcebergError::Invalid(message.into())
}
