//! Recognizes requests that a producer has given up, by their connections (ADR 0028).
//!
//! In version 1 of the transaction protocol, all transactions of a producer have the same epoch, so
//! a late request could take effect in the next one. But a client that gives a request up also
//! stops using its connection. Age alone does not reveal that connection, because the client may
//! continue on an older one, for example to another shard.

use std::collections::BTreeMap;

use ailurus_rt::Instant;

/// Number of producers whose connections one partition of groups remembers. Beyond this limit, the
/// least recently active one is forgotten.
const PRODUCERS_MAX: usize = 1000;

/// The connection and the arrival time of a request.
#[derive(Clone, Copy)]
pub(crate) struct RequestArrival {
    /// The time at which the request's connection was accepted, which also identifies it.
    pub(crate) connected_at: Instant,
    pub(crate) arrived_at: Instant,
}

/// The connection that a producer has used last.
#[derive(Clone, Copy, Default)]
pub(crate) struct CurrentConnection {
    connected_at: Option<Instant>,
    used_at: Instant,
}

impl CurrentConnection {
    /// Returns the state of a producer that may have used any connection until `time`.
    pub(crate) fn unknown_until(time: Instant) -> Self {
        CurrentConnection { connected_at: None, used_at: time }
    }

    pub(crate) fn is_known(self) -> bool {
        self.connected_at.is_some()
    }

    /// Returns whether a connection is the current one, or was opened after its latest use.
    pub(crate) fn admits(self, connected_at: Instant) -> bool {
        self.connected_at == Some(connected_at) || connected_at >= self.used_at
    }

    /// Returns whether the connection of a request is admitted, and then makes it the current one.
    pub(crate) fn follow(&mut self, arrival: RequestArrival) -> bool {
        let is_admitted = self.admits(arrival.connected_at);
        if is_admitted {
            *self = CurrentConnection { connected_at: Some(arrival.connected_at), used_at: arrival.arrived_at };
        }
        is_admitted
    }
}

/// The connections over which producers commit offsets to one partition of groups.
pub(crate) struct CommitConnections {
    /// The time at which the partition began to load.
    since: Instant,
    by_producer: BTreeMap<i64, CurrentConnection>,
}

impl CommitConnections {
    pub(crate) fn new(since: Instant) -> Self {
        CommitConnections { since, by_producer: BTreeMap::new() }
    }

    /// Returns whether a producer's first commit may have been sent before the load.
    pub(crate) fn may_precede_load(&self, producer_id: i64, connected_at: Instant) -> bool {
        connected_at < self.since && !self.by_producer.contains_key(&producer_id)
    }

    /// Calls [`CurrentConnection::follow`] for a producer.
    pub(crate) fn follow(&mut self, producer_id: i64, arrival: RequestArrival) -> bool {
        if self.by_producer.len() == PRODUCERS_MAX
            && !self.by_producer.contains_key(&producer_id)
            && let Some((&idlest, _)) = self.by_producer.iter().min_by_key(|(_, connection)| connection.used_at)
        {
            self.by_producer.remove(&idlest);
        }
        self.by_producer.entry(producer_id).or_default().follow(arrival)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn arrival(connected_ms: u64, arrived_ms: u64) -> RequestArrival {
        let [connected_at, arrived_at] = [connected_ms, arrived_ms].map(|ms| Instant::ZERO + Duration::from_millis(ms));
        RequestArrival { connected_at, arrived_at }
    }

    #[test]
    fn an_active_producer_with_the_lowest_id_is_remembered() {
        let mut connections = CommitConnections::new(Instant::ZERO);
        for other in 10..3 * PRODUCERS_MAX as u64 {
            assert!(connections.follow(0, arrival(5, other)));
            assert!(connections.follow(other as i64, arrival(other, other)));
            assert!(!connections.follow(0, arrival(1, other)));
        }
        assert_eq!(connections.by_producer.len(), PRODUCERS_MAX);
    }
}
