//! The consensus core: Raft for logs whose entries cover a range of indexes.
//!
//! [`Raft`] is one replica of one log. It is a state machine without I/O, clock or randomness: it
//! takes a [`RaftEvent`] and the time, and returns [`RaftAction`]s for its host, which owns the
//! log, the disk and the connections. The core knows positions and terms, never the content of
//! entries.
//!
//! Decisions:
//!
//! - An entry is a batch of records and covers as many indexes as it has records. A position is
//!   always the last index of an entry.
//! - A replica knows which of its entries are appended and which are flushed. Only flushed entries
//!   count towards a commit.
//! - Votes and terms are durable before another replica learns of them.
//! - One voter changes at a time.
//! - The leaders of all logs of a host contact their followers at the same moments. A log in which
//!   nothing happens then sends a [`MessageBody::Heartbeat`], which has no content beside the term.
//!
//! The rules (S1) to (S20) are in `docs/safety.md`. The tests in `tests/planted` break each of
//! them on purpose, in a copy of this crate or in its host.
//!
//! Reading order: `event` (the interface to the host), `message`, `terms` (the terms of a log),
//! `members`. Then the state machine: `state` (what a replica knows), `follower`, `leader`,
//! `election`, `idle`, and `step`, which gives each event to one of them.

mod election;
mod event;
mod follower;
mod idle;
mod leader;
mod members;
mod message;
mod state;
mod step;
mod terms;

pub use event::{Entries, ProtocolEntry, RaftAction, RaftEvent, RaftOptions, Restored};
pub use members::{MemberIds, MembersHistory};
pub use message::{AppendEntries, AppendResponse, LogMatch, MessageBody, RaftHardState, RaftMessage};
pub use state::Raft;
pub use terms::{EntryId, TermSpan, TermTable};
