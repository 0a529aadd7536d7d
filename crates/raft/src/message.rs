//! Messages between the replicas of one log.
//!
//! A message carries positions only. The host adds the entries that [`AppendEntries`] names.

use ailurus_model::{Index, ReplicaId, Term};

use crate::members::MemberIds;
use crate::terms::{EntryId, TermSpan};

/// A message to another replica of the same log.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RaftMessage {
    /// The sender's term. For a pre-vote, the term that the candidate would begin.
    pub term: Term,
    /// The content.
    pub body: MessageBody,
}

/// The content of a message.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum MessageBody {
    /// Asks whether the receiver would vote for the sender. Changes nothing at the receiver.
    RequestPreVote {
        /// The last entry of the sender's log.
        last: EntryId,
    },
    /// Answers [`MessageBody::RequestPreVote`]. If the answer is yes, the message has the term of
    /// the question, otherwise the sender's term.
    PreVoteResponse {
        /// Whether the sender would vote for the receiver.
        granted: bool,
    },
    /// Asks for a vote.
    RequestVote {
        /// The last entry of the sender's log.
        last: EntryId,
        /// The leader has asked the sender to take over, so the receiver may vote although it has a
        /// leader.
        transfer: bool,
    },
    /// Answers [`MessageBody::RequestVote`].
    VoteResponse {
        /// Whether the sender voted for the receiver.
        granted: bool,
    },
    /// Entries of the leader, or none.
    AppendEntries(AppendEntries),
    /// Answers [`MessageBody::AppendEntries`].
    AppendResponse(AppendResponse),
    /// The sender still leads, and nothing has changed since the receiver confirmed the whole log.
    /// The host can send such messages of many logs together, each as a short memo.
    Heartbeat,
    /// Answers [`MessageBody::Heartbeat`].
    HeartbeatResponse {
        /// Whether the whole log of the sender is committed, as the leader believes.
        complete: bool,
    },
    /// Tells a sender with an older term the current one.
    Outdated,
    /// Asks the receiver to begin an election at once.
    TimeoutNow,
}

/// Entries of the leader's log. Without entries, the message confirms that the leader still leads.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AppendEntries {
    /// The entry before the first one of this message.
    pub previous: EntryId,
    /// The terms of the entries. The host sends their content along.
    pub entries: Vec<TermSpan>,
    /// The members that entries of this message set.
    pub members: Vec<(Index, MemberIds)>,
    /// The leader's committed position when it chose the entries (S8).
    pub committed: Index,
    /// The number of the attempt to find the receiver's position. See [`AppendResponse::attempt`].
    pub attempt: u32,
    /// The number of the leader's latest round of messages to all members.
    pub round: u64,
}

/// The position of a follower.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AppendResponse {
    /// The follower's position.
    pub position: LogMatch,
    /// Copied from the message that is answered. The leader begins a new attempt whenever the
    /// follower has fewer entries than expected, and then ignores positions of older attempts.
    pub attempt: u32,
    /// Copied from the message that is answered.
    pub round: u64,
}

/// The position of a follower relative to the leader's log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum LogMatch {
    /// The follower's log agrees with the leader's up to `appended`.
    Agrees {
        /// The last entry that is known to agree. It can be lost in a crash.
        appended: Index,
        /// The last of these entries that is durable.
        flushed: Index,
    },
    /// The follower does not have the entry [`AppendEntries::previous`].
    Differs {
        /// The last entry of the follower that the leader may have.
        candidate: EntryId,
    },
}

/// The state that survives a restart, apart from the log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct RaftHardState {
    /// The largest term seen.
    pub term: Term,
    /// The replica that this replica voted for in that term.
    pub vote: Option<ReplicaId>,
}
