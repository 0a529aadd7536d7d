//! The timeouts and limits of replication.

use std::time::Duration;

use ailurus_raft::RaftOptions;

use crate::inspection::Inspection;

/// The timeouts and limits of all replicas of a shard.
#[derive(Clone, Debug)]
pub struct ReplicationConfig {
    /// A follower that hears nothing from a leader for this long, or for up to twice as long,
    /// begins an election.
    pub election_timeout: Duration,
    /// The interval at which leaders send a message to each member.
    pub round_interval: Duration,
    /// Maximum number of elections that the timers of a shard begin in one round. The others wait,
    /// so that those in progress end well within the election timeout.
    pub elections_max: usize,
    /// Maximum number of heartbeats that quiescent leaders send to absent members, per round and
    /// link.
    pub absent_heartbeats_max: usize,
    /// Number of active replicas on a shard beyond which its idle logs become quiescent at once.
    pub crowded_replicas: usize,
    /// Number of memos after which a link carries another pulse within a round. A shard that takes
    /// long to read these memos then still finds its quiescent logs confirmed.
    pub memos_per_pulse: usize,
    /// Bytes of entries in one message. A larger entry is sent alone.
    pub message_bytes: usize,
    /// Maximum number of unanswered messages with entries per log and follower.
    pub in_flight_max: usize,
    /// Bytes that may wait in one link. Beyond this limit, leaders leave entries in their logs.
    pub link_bytes_max: usize,
    /// Bytes of entries that a replica requests at a time when it copies segments.
    pub piece_bytes: u32,
    /// Bytes per second that the replicas of a shard may copy together.
    pub copy_bytes_per_second: u64,
    /// Maximum number of replicas of a shard that copy at the same time.
    pub copies_max: u64,
    /// Called whenever the role or a position of a replica may have changed. Only simulations set
    /// this function.
    pub inspect: Option<fn(&Inspection<'_>)>,
}

impl Default for ReplicationConfig {
    fn default() -> Self {
        ReplicationConfig {
            election_timeout: Duration::from_millis(1200),
            round_interval: Duration::from_millis(150),
            elections_max: 256,
            absent_heartbeats_max: 128,
            crowded_replicas: 1024,
            memos_per_pulse: 1024,
            message_bytes: 256 << 10,
            in_flight_max: 64,
            link_bytes_max: 2 << 20,
            piece_bytes: 1 << 20,
            copy_bytes_per_second: 100 << 20,
            copies_max: 4,
            inspect: None,
        }
    }
}

impl ReplicationConfig {
    /// Returns a configuration for tests, whose limits are reached all the time.
    pub fn tiny() -> Self {
        ReplicationConfig {
            elections_max: 4,
            absent_heartbeats_max: 4,
            crowded_replicas: 8,
            memos_per_pulse: 16,
            message_bytes: 1 << 10,
            in_flight_max: 4,
            link_bytes_max: 4 << 10,
            piece_bytes: 1 << 10,
            copies_max: 2,
            ..ReplicationConfig::default()
        }
    }

    /// Returns whether idle logs may become quiescent. The confirmation of a pulse takes two
    /// rounds, and must arrive well within half an election timeout.
    pub(crate) fn allows_quiescence(&self) -> bool {
        self.election_timeout >= 8 * self.round_interval
    }

    /// Returns the options of the consensus core.
    pub(crate) fn options(&self) -> RaftOptions {
        RaftOptions {
            election_timeout: self.election_timeout.as_millis() as u64,
            round_interval: self.round_interval.as_millis() as u64,
            in_flight_max: self.in_flight_max,
            early_answers: false,
        }
    }
}
