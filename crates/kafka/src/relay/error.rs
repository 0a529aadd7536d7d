//! The error of the relay.

use ailurus_model::NodeId;
use ailurus_rpc::CallError;

/// The reason why a request has no response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RelayError {
    /// The cluster has no such node.
    #[error("{0}")]
    UnknownNode(String),
    /// The broker does not respond to this one.
    #[error("broker {0} is unreachable")]
    Unreachable(NodeId),
    /// The call to another broker has failed.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The broker would have closed a client's connection, or has no memory for the response.
    #[error("the broker has refused the request")]
    Refused,
    /// This broker has refused the request, because it may not know the state of the cluster.
    #[error("the broker reaches no majority of the brokers")]
    CutOff,
    /// This broker stops.
    #[error("the broker is stopping")]
    Stopping,
}
