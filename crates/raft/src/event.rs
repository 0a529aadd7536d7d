//! The interface between a replica and its host: events go in, actions come out.

use ailurus_model::{Index, ReplicaId, Term};

use crate::members::{MemberIds, MembersHistory};
use crate::message::{RaftHardState, RaftMessage};
use crate::terms::TermTable;

/// Timeouts and limits. Times are in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RaftOptions {
    /// A follower that hears nothing from a leader for this long, or for up to twice as long,
    /// begins an election. A leader that hears nothing from a majority for this long steps down.
    pub election_timeout: u64,
    /// The interval at which a leader sends a message to every member.
    pub round_interval: u64,
    /// Maximum number of messages with entries that are on the way to one member.
    pub in_flight_max: usize,
    /// Whether entries are visible once a majority has them in memory. A log with `write.caching`
    /// needs this. Followers then answer before entries are durable, and once more afterwards.
    pub early_answers: bool,
}

impl RaftOptions {
    /// Returns the time of the next round. The rounds of all logs fall on the same multiples of the
    /// interval.
    pub(crate) fn round_after(&self, now: u64) -> u64 {
        (now / self.round_interval + 1) * self.round_interval
    }
}

impl Default for RaftOptions {
    fn default() -> Self {
        RaftOptions { election_timeout: 1500, round_interval: 150, in_flight_max: 16, early_answers: false }
    }
}

/// The state with which a replica starts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Restored {
    /// The stored term and vote.
    pub hard_state: RaftHardState,
    /// The terms of the log. The whole log is durable (S12).
    pub log: TermTable,
    /// The members by the index of the entry that set them.
    pub members: MembersHistory,
    /// An index up to which entries are known to be committed: at least the base of the log.
    pub committed: Index,
}

/// The host's view of the entries of its log.
pub trait Entries {
    /// Returns the last index of the last whole entry after `after` that still fits into one
    /// message. The message has at least one entry, and the log has at least one after `after`.
    fn end_of_message(&self, after: Index) -> Index;

    /// Returns whether the entries after `after` may be sent to the member `to` now. If not, the
    /// leader asks again after the next answer, round or [`RaftEvent::Unblocked`].
    fn may_send(&self, _to: ReplicaId, _after: Index) -> bool {
        true
    }
}

/// An event for a replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum RaftEvent {
    /// Time has passed.
    Time,
    /// A message of another replica has arrived. The host has checked that this replica is the
    /// receiver (S17).
    Received {
        /// The sender.
        from: ReplicaId,
        /// The message.
        message: RaftMessage,
    },
    /// The host has appended entries of clients, in the term of [`Raft::leads_in`].
    ///
    /// [`Raft::leads_in`]: crate::Raft::leads_in
    Proposed {
        /// The last index of these entries.
        last: Index,
    },
    /// The log is durable up to `last`.
    Flushed {
        /// The number of [`RaftAction::Truncate`] and [`RaftAction::Replace`] that the log had
        /// performed when the flush began (S4).
        truncations: u32,
        /// The last index.
        last: Index,
    },
    /// The state of a [`RaftAction::Save`] is durable.
    Saved(RaftHardState),
    /// [`Entries::may_send`] may permit what it has refused before.
    Unblocked,
    /// Another voter is to take over the leadership.
    Transfer {
        /// The voter.
        to: ReplicaId,
    },
    /// The members are to change.
    ChangeMembers(MemberIds),
    /// A reader needs a position at which it misses nothing that was committed before this event.
    Read {
        /// Returned with the position.
        token: u64,
    },
    /// The host has removed the entries up to `last` from the beginning of the log. They were
    /// committed.
    RemovedPrefix {
        /// The last index.
        last: Index,
    },
    /// The host has received a copy of another replica's log, because of a [`RaftAction::Copy`]
    /// there. The copy has only committed entries, and possibly none.
    ///
    /// A copy travels with the term in which the sender was when it chose the entries. Directly
    /// before this event, the host reports that term as a message with [`MessageBody::Outdated`]
    /// (S20).
    ///
    /// [`MessageBody::Outdated`]: crate::MessageBody::Outdated
    Copied {
        /// The terms of the copied entries.
        log: TermTable,
        /// The members by the index of the entry that set them.
        members: MembersHistory,
    },
}

/// An entry that the protocol itself appends.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ProtocolEntry {
    /// The first entry of a term. Earlier entries are committed together with it (S9).
    TermStart,
    /// Sets the members.
    Members(MemberIds),
}

/// A task for the host. Tasks are performed in their order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum RaftAction {
    /// Store the term and the vote, then report [`RaftEvent::Saved`].
    ///
    /// Later entries may become durable first. A later committed position, removal of a prefix or
    /// [`RaftAction::Replace`] must not (S20).
    Save(RaftHardState),
    /// Send a message, with the entries that it names.
    Send {
        /// The receiver.
        to: ReplicaId,
        /// The message.
        message: RaftMessage,
    },
    /// Remove all entries after `last`.
    Truncate {
        /// The last index that is kept.
        last: Index,
    },
    /// Append the entries after `after` of the message that was just received.
    Append {
        /// The last index that the log has already.
        after: Index,
    },
    /// Append an entry of the protocol at the end of the log, in the current term.
    AppendControl {
        /// The index of the entry.
        index: Index,
        /// The content.
        control: ProtocolEntry,
    },
    /// Replace the whole log atomically by the copy of [`RaftEvent::Copied`]. Report
    /// [`RaftEvent::Flushed`] afterwards, even if the copy has no entries.
    Replace,
    /// All entries up to this index are committed, and therefore visible.
    Committed(Index),
    /// All entries up to this index are in the memory of a majority, and therefore visible. Only
    /// leaders of logs with [`RaftOptions::early_answers`] report this. When the leadership ends,
    /// only committed entries are certain to stay.
    Visible(Index),
    /// The role, the term or the leader has changed.
    Changed {
        /// The current term.
        term: Term,
        /// The leader, if it is known.
        leader: Option<ReplicaId>,
    },
    /// A read may be answered once the entries up to `index` are applied.
    ReadAt {
        /// The token of the event.
        token: u64,
        /// The position.
        index: Index,
    },
    /// A member needs entries that were removed from the beginning of this log. The host sends it
    /// the state at the beginning of the log, and any number of committed entries, which the
    /// member's host reports with [`RaftEvent::Copied`]. The action is repeated while the member
    /// needs the copy.
    Copy {
        /// The member.
        to: ReplicaId,
    },
    /// The event cannot be performed now, or was given up.
    Refused(RaftEvent),
}
