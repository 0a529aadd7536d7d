//! The failures of work on a table, classified by the caller's next step.

use ailurus_columns::ColumnsError;
use ailurus_iceberg::IcebergError;
use ailurus_rt::ObjectStoreError;
use serde::{Deserialize, Serialize};

/// The reason why work on a table has failed. The texts are for operators, and have no secrets.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, Serialize, Deserialize)]
pub(crate) enum TableError {
    /// A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// The work must be planned again from the current table.
    #[error("the table was changed by another writer")]
    Conflict,
    /// No attempt succeeds before an operator has acted.
    #[error("{0}")]
    Stopped(String),
}

impl From<ObjectStoreError> for TableError {
    fn from(error: ObjectStoreError) -> Self {
        TableError::Unavailable(error.to_string())
    }
}

impl From<IcebergError> for TableError {
    fn from(error: IcebergError) -> Self {
        match error {
            IcebergError::Conflict(_) => TableError::Conflict,
            IcebergError::Invalid(_) | IcebergError::Unsupported(_) => TableError::Stopped(error.to_string()),
        }
    }
}

impl From<ColumnsError> for TableError {
    fn from(error: ColumnsError) -> Self {
        match error {
            // The bytes may have been damaged on their way from the store.
            ColumnsError::Damaged(_) => TableError::Unavailable(error.to_string()),
            _ => TableError::Stopped(error.to_string()),
        }
    }
}
