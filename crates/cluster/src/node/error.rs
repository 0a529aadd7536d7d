//! The reasons why a broker does not start.

use std::io;
use std::net::SocketAddr;

use ailurus_model::{NodeId, Offset, PartitionId};
use ailurus_storage::StorageError;

use crate::controller::ReplayError;
use crate::node::identity::IdentityError;
use crate::peers::joining::JoinRefused;

/// The reason why a broker did not start.
#[derive(Debug, thiserror::Error)]
pub enum NodeStartError {
    /// The storage could not be opened, or reported an error later.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The broker's identity could not be loaded or stored.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The controller's log could not be opened.
    #[error("the controller's log could not be opened: {0}")]
    Open(#[from] ailurus_partition::PartitionOpenError),
    /// This broker could not become the controller.
    #[error("the controller could not become the leader of its log: {0}")]
    Lead(#[from] ailurus_partition::LeadError),
    /// The controller's log could not be replayed.
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// The controller's log is missing from a data directory that contained it.
    #[error(
        "the controller's log, which lists all topics, is missing from the data directory; a part of journal/0 or \
         topics/ was removed or not copied"
    )]
    HistoryMissing,
    /// The controller's log did not accept an entry.
    #[error("the controller's log could not be written")]
    Unavailable,
    /// The broker cannot listen for other brokers on this address.
    #[error("cannot listen for other brokers on {0}: {1}")]
    Listen(SocketAddr, io::Error),
    /// The cluster does not accept this broker.
    #[error(transparent)]
    Refused(#[from] JoinRefused),
    /// The start was only to show what a rescue would do. Nothing was changed.
    #[error("the rescue of the cluster was planned and not performed")]
    RescuePlanned(RescuePlan),
}

/// The consequences if the cluster continues with the data of this broker alone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RescuePlan {
    /// The brokers that must return with empty data directories.
    pub others: Vec<NodeId>,
    /// Each partition with the name of its topic, and the offset from which its records are lost.
    /// The offset is `None` if this broker has no log of the partition, so all records are lost.
    pub partitions: Vec<(String, PartitionId, Option<Offset>)>,
}
