//! The offsets that a producer of librdkafka has announced with AddOffsetsToTxn.
//!
//! The client sends them to the group's coordinator that it has cached. If that broker has gone,
//! the client looks for the successor only when one of its connections opens or closes, which may
//! never happen. So the sweeper closes the connection of a producer whose offsets do not arrive
//! (`docs/adr/0087-the-broker-adapts-to-two-clients.md`).
//!
//! The broker has only one attempt, because the next connection does not name its producer. The
//! attempt therefore waits until the group has a coordinator that the client can use.

use std::time::Duration;

use ailurus_model::{NodeId, Term, TopicIdPartition};
use ailurus_rt::Instant;

/// Time after which offsets are overdue. librdkafka pauses for half of it after a retriable error,
/// and looks for the coordinator at most once in this time.
const OVERDUE_AFTER: Duration = Duration::from_secs(1);

/// A coordinator that keeps its role for this long is alive. A failure is noticed in half the time.
const ALIVE_AFTER: Duration = Duration::from_secs(5);

/// The latest AddOffsetsToTxn of a connection, as long as no EndTxn has followed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AwaitedOffsets {
    pub(super) transactional_id: String,
    /// The partition whose leader coordinates the group.
    pub(super) partition: TopicIdPartition,
    /// The leader of `partition`, and its term.
    pub(super) coordinator: Option<(NodeId, Term)>,
    /// The time of the request, or of the latest change of `coordinator` if that is later.
    since: Instant,
}

impl AwaitedOffsets {
    pub(crate) fn new(
        transactional_id: &str,
        partition: TopicIdPartition,
        coordinator: Option<(NodeId, Term)>,
        now: Instant,
    ) -> Self {
        AwaitedOffsets { transactional_id: transactional_id.to_owned(), partition, coordinator, since: now }
    }

    /// Notes the group's current coordinator, and returns whether the offsets should have arrived.
    pub(super) fn is_due(&mut self, coordinator: Option<(NodeId, Term)>, now: Instant) -> bool {
        if coordinator != self.coordinator {
            (self.coordinator, self.since) = (coordinator, now);
        }
        coordinator.is_some() && now - self.since >= OVERDUE_AFTER
    }

    /// Returns whether the coordinator is known to be alive without a question to it.
    pub(super) fn has_lasting_coordinator(&self, now: Instant) -> bool {
        now - self.since >= ALIVE_AFTER
    }
}

/// Returns whether the name and the version of a client's software are those of librdkafka, or of a
/// library on top of it.
pub(super) fn is_librdkafka(name: &str, version: &str) -> bool {
    name.starts_with("confluent-kafka") || name.contains("rdkafka") || version.contains("rdkafka")
}
