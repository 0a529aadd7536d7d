//! The requests between brokers and their responses, in postcard's encoding. New variants are only
//! added at the end, with the next format level. A request is never sent to a broker whose release
//! does not support its level.

use std::time::Duration;

use ailurus_model::{DirectoryId, FormatLevel, Index, NodeId, Offset, ReplicaId, Revision, Term, TopicIdPartition};
use ailurus_rpc::{CallError, Channel, Content, Peer};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::controller::command::{Command, Reply};
use crate::controller::membership;
use crate::health::delays::DelayReport;
use crate::metadata::brokers::{Address, Candidate, Founder, KnownBroker};
use crate::node::identity::Identity;
use crate::shard::status::{OwnerReport, Presence};

/// Maximum size of a response in bytes. Several requests fit into the limit of one connection.
const RESPONSE_BYTES_MAX: u32 = 512 << 10;

/// Maximum number of reports or positions in one response. Each has less than 128 bytes.
pub const ITEMS_MAX: usize = RESPONSE_BYTES_MAX as usize / 128;

/// A request to another broker. An empty response says that the broker cannot answer yet.
#[derive(Serialize, Deserialize)]
pub(crate) enum PeerRequest {
    /// Asks who the broker is. The response is a [`ProbeResponse`].
    Probe,
    /// A command, which the broker decides if it is the controller. With `forward`, it otherwise
    /// forwards the command to the controller. The response is a [`SubmitOutcome`].
    Command { command: Command, forward: bool },
    /// Asks for news since the [`StatusMark`]. The response is a [`StatusUpdate`]. Without news it
    /// is sent after a while.
    Status(Option<StatusMark>),
    /// Asks where the broker's replicas of these partitions end. The response is a list of
    /// [`ReplicaPosition`].
    Positions(Vec<TopicIdPartition>),
    /// Like [`PeerRequest::Status`], for a third broker that the sender does not reach.
    StatusOf(NodeId, Option<StatusMark>),
    /// Like [`PeerRequest::Probe`]. The sender expects the unreachable `broker` at this address. A
    /// receiver with an empty data directory can join the cluster through `seeds`.
    Invite { broker: NodeId, seeds: Vec<Address> },
    /// Asks for a `LoadReport` that is at most `age_max` old, without its first `skip` replicas.
    Load { age_max: Duration, skip: usize },
    /// Sets the bytes per second at which moves copy to the broker. The response repeats them.
    Pace(u64),
    /// Asks the broker to give its data directory the version of a format level that is about to
    /// be decided. The response is a `Result<(), String>`.
    PrepareLevel(FormatLevel),
    /// Asks which of these objects the broker's leaders of `partitions` need. The response has one
    /// `bool` for each name.
    NeededObjects { partitions: Vec<TopicIdPartition>, names: Vec<String> },
    /// Asks for the tiers of those partitions that the broker leads. The response is a
    /// `TierReport`.
    Tiers(Vec<TopicIdPartition>),
    /// Asks for the damaged objects that the broker's leaders know. The response is a list of
    /// partitions, each with a `StoreDamage`.
    StoreDamage,
    /// Asks why the broker leaves the store or some objects alone. The response is a
    /// `BrokerConcerns`.
    StoreConcerns,
    /// Asks how far the lists of those partitions have come that the broker leads. The response is
    /// a list of partitions, each with its `LedList`.
    Lists(Vec<TopicIdPartition>),
    /// Tells of the steady delays that the broker with this id observes. The response is a `bool`
    /// that says whether the receiver knows this broker.
    Delays(NodeId, DelayReport),
}

impl PeerRequest {
    /// Returns the format level from which brokers can decode the request and its response.
    fn level(&self) -> FormatLevel {
        match self {
            PeerRequest::Command { command, .. } => command.level(),
            PeerRequest::Probe
            | PeerRequest::Status(_)
            | PeerRequest::Positions(_)
            | PeerRequest::StatusOf(..)
            | PeerRequest::Invite { .. }
            | PeerRequest::Load { .. }
            | PeerRequest::Pace(_) => FormatLevel::FIRST,
            PeerRequest::PrepareLevel(_) | PeerRequest::NeededObjects { .. } | PeerRequest::Tiers(_) => {
                FormatLevel::SECOND
            }
            PeerRequest::StoreDamage | PeerRequest::StoreConcerns | PeerRequest::Lists(_) | PeerRequest::Delays(..) => {
                FormatLevel::THIRD
            }
        }
    }

    /// Returns whether the request is served. `is_member` says that the sender has presented the
    /// cluster id.
    pub(crate) fn is_allowed(&self, is_member: bool) -> bool {
        match self {
            PeerRequest::Probe | PeerRequest::Invite { .. } => true,
            PeerRequest::Command { command, .. } => command.is_of_start() || is_member && command.is_forwarded(),
            PeerRequest::Status(_)
            | PeerRequest::Positions(_)
            | PeerRequest::StatusOf(..)
            | PeerRequest::Load { .. }
            | PeerRequest::Pace(_)
            | PeerRequest::PrepareLevel(_)
            | PeerRequest::StoreDamage
            | PeerRequest::NeededObjects { .. }
            | PeerRequest::StoreConcerns
            | PeerRequest::Lists(_)
            | PeerRequest::Delays(..)
            | PeerRequest::Tiers(_) => is_member,
        }
    }
}

/// A broker's response to a probe.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProbeResponse {
    /// A random number that identifies the running process.
    pub(crate) process: u64,
    pub(crate) standing: Standing,
}

/// Whether a broker belongs to a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Standing {
    /// The broker has an empty data directory, and looks for a cluster at these seeds.
    Seeking { candidate: Candidate, seeds: Vec<Address> },
    /// The broker belongs to a cluster.
    Member(MemberBroker),
}

/// A broker that belongs to a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct MemberBroker {
    pub(crate) cluster_id: String,
    pub(crate) broker: NodeId,
    /// The brokers that founded the cluster together, if this broker is one of them.
    pub(crate) founders: Vec<Founder>,
    /// All brokers that this broker knows, including itself.
    pub(crate) known: Vec<KnownBroker>,
    pub(crate) controller: Option<NodeId>,
    /// The data directories of decommissioned brokers.
    pub(crate) removed: Vec<DirectoryId>,
}

impl MemberBroker {
    /// Returns the reason why the broker `own` must not run, if this member knows one.
    pub(crate) fn objection(&self, own: &Identity) -> Option<String> {
        let is_newer = |known: &KnownBroker| known.broker == own.node && known.replica > own.controller_replica;
        let is_replaced = self.cluster_id == own.cluster_id && self.known.iter().any(is_newer);
        let removed = self.removed.contains(&own.directory).then(|| membership::decommissioned(own.node));
        removed.or_else(|| is_replaced.then(|| membership::replaced_directory(own.node)))
    }
}

/// The result of sending a command to the controller.
#[derive(Serialize, Deserialize)]
pub(crate) enum SubmitOutcome {
    /// The command was decided. The state of this revision contains the result.
    Decided(Reply, Revision),
    /// The command has not reached the controller, and may be sent again.
    NotDelivered,
    /// The command may or may not have been carried out.
    Unknown,
}

/// How much of another broker's status is known.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StatusMark {
    pub(crate) process: u64,
    pub(crate) version: u64,
    pub(crate) presence: Presence,
}

/// The changes of a broker's status.
#[derive(Serialize, Deserialize)]
pub(crate) struct StatusUpdate {
    pub(crate) mark: StatusMark,
    pub(crate) reports: Vec<OwnerReport>,
}

/// The positions of one replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReplicaPosition {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The broker that holds the replica.
    pub broker: NodeId,
    /// The term of the last entry. The most complete replica has the greatest term and end.
    pub last_term: Term,
    /// The log start offset, which may be in the object store.
    pub start: Offset,
    /// The offset after the last record that the replica knows to be committed.
    pub committed: Offset,
    /// The log end offset.
    pub end: Offset,
    /// Whether the replica is a voter, according to its own log.
    pub is_voter: bool,
    /// The number of voters, according to the replica's log.
    pub voters: usize,
    /// The size of the log in bytes.
    pub bytes: u64,
    /// The replica id.
    pub replica: ReplicaId,
    /// The index of the last entry.
    pub last_index: Index,
    /// The number of `voters` whose brokers have a newer replica.
    pub lost_voters: usize,
    /// The number of the partition's refoundings, according to the replica's log.
    pub refoundings: u16,
}

/// Encodes a request or a response.
pub fn encode(value: &impl Serialize) -> Content {
    Content::head(postcard::to_vec(value).expect("messages are plain data"))
}

/// Sends a request, and waits at most `time_max` for its response.
pub(crate) async fn call<T: DeserializeOwned>(
    peer: &Peer,
    request: &PeerRequest,
    time_max: Duration,
) -> Result<T, CallError> {
    let level = request.level();
    if level > FormatLevel::FIRST && peer.connection().is_none_or(|connection| connection.level_max() < level) {
        return Err(CallError::Unserved);
    }
    let request = encode(request);
    // The refusals in a reply repeat names of the command.
    let bytes_max = RESPONSE_BYTES_MAX.saturating_add(u32::try_from(4 * request.bytes()).unwrap_or(u32::MAX));
    let response = peer.call(Channel::Controller, request, bytes_max, time_max).await?;
    if response.head.is_empty() {
        return Err(CallError::Unserved);
    }
    postcard::from_bytes(&response.head)
        .map_err(|error| CallError::Unanswered(format!("the response is not valid: {error:?}")))
}
