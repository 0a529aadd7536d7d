//! Copies committed entries from the segments of another replica, without the journal.
//!
//! The replica that needs entries requests them in pieces, so it sets the pace. It writes the
//! pieces to a new segment file, and installs the complete file in one atomic step.
//!
//! Invariants:
//! - A log never loses an entry that it has confirmed to a leader, not even for a moment.
//! - A deleted key never returns; see `copier`.
//!
//! `source` answers requests, `copier` sends them, `catch_up` brings a follower to the leader's
//! tail, and `repair` replaces damaged segments.

pub(crate) mod catch_up;
pub(crate) mod copier;
pub(crate) mod repair;
pub(crate) mod source;
