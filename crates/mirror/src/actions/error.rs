//! The reasons why an operator's request fails.

use ailurus_cluster::controller::topics::TopicRefusal;

use crate::follow::orders;
use crate::messages::{CopyFault, FaultKind};

/// The reason why an action has not taken place.
#[derive(Clone, Debug)]
pub(crate) enum MirrorActionError {
    /// No mirror has the name in the request.
    UnknownMirror,
    /// The request cannot succeed, for this reason.
    Refused(String),
    /// The source does not answer, for this reason.
    SourceUnreachable(String),
    /// The controller has not answered. The action may have taken place.
    NoController,
}

impl MirrorActionError {
    pub(super) fn refused(why: impl ToString) -> Self {
        MirrorActionError::Refused(why.to_string())
    }
}

impl From<CopyFault> for MirrorActionError {
    fn from(CopyFault { kind, reason }: CopyFault) -> Self {
        match kind {
            FaultKind::Unreachable => MirrorActionError::SourceUnreachable(reason),
            _ => MirrorActionError::Refused(format!("the source cannot be read: {reason}")),
        }
    }
}

impl From<TopicRefusal> for MirrorActionError {
    fn from(refusal: TopicRefusal) -> Self {
        match refusal {
            TopicRefusal::Unavailable => MirrorActionError::NoController,
            refusal => MirrorActionError::refused(orders::reason(&refusal)),
        }
    }
}
