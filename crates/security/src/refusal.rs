//! The reasons why a change of the rules is refused.

use ailurus_rt::Limit;
use serde::{Deserialize, Serialize};

/// The reason why a command changed nothing. The text is meant for the operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SecurityRefusal {
    /// The command is malformed.
    #[error("{0}")]
    Invalid(String),
    /// The command names something that does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The limit for this kind of rule is reached.
    #[error("{0}")]
    Full(String),
    /// The controller did not answer. The command may have been carried out.
    #[error("the controller is not available")]
    Unavailable,
}

impl SecurityRefusal {
    /// Logs that `limit` is reached, and returns [`SecurityRefusal::Full`].
    pub(crate) fn full(limit: Limit, why: String) -> SecurityRefusal {
        limit.reached(&why);
        SecurityRefusal::Full(why)
    }
}
