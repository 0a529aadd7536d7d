//! Metrics of the Kafka API. Each shard counts its own; they are added up when they are scraped.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_rt::Histogram;
use ailurus_wire::ApiKey;

/// The metrics of one shard since the broker started.
#[derive(Default)]
pub struct KafkaStats {
    /// Bytes of requests, including their length prefixes.
    pub bytes_in: Cell<u64>,
    /// Bytes of records that were returned to fetch requests.
    pub bytes_fetched: Cell<u64>,
    /// Connections closed because of the data they sent.
    pub refused_connections: Cell<u64>,
    /// Connections closed because of the `max.connections` of the broker or of a listener.
    pub turned_away: Cell<u64>,
    /// Connections closed because of `max.connections.per.ip`.
    pub turned_away_per_ip: Cell<u64>,
    /// Connections closed because of a limit for the rate of new connections.
    pub turned_away_by_rate: Cell<u64>,
    /// Connections that have moved from this shard to another one.
    pub moved_connections: Cell<u64>,
    requests: RefCell<BTreeMap<ApiKey, Histogram>>,
    handshakes: RefCell<BTreeMap<(usize, Handshake), u64>>,
}

/// The outcome of the TLS handshake and SASL of a new connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Handshake {
    /// The client is authenticated.
    Succeeded,
    /// The TLS handshake failed, or the client's certificate gives no principal.
    TlsFailed,
    /// SASL did not succeed.
    SaslFailed,
    /// `connection.authentication.timeout.ms` has passed.
    TimedOut,
    /// A newer connection has taken its place among `max.connections.unauthenticated`.
    Displaced,
    /// The client left without beginning TLS, as health checks do, or the broker is stopping.
    Abandoned,
}

impl Handshake {
    /// All outcomes.
    pub const ALL: [Handshake; 6] =
        [Self::Succeeded, Self::TlsFailed, Self::SaslFailed, Self::TimedOut, Self::Displaced, Self::Abandoned];

    /// Returns the name for metrics.
    pub fn name(self) -> &'static str {
        match self {
            Handshake::Succeeded => "succeeded",
            Handshake::TlsFailed => "tls_failed",
            Handshake::SaslFailed => "sasl_failed",
            Handshake::TimedOut => "timed_out",
            Handshake::Displaced => "displaced",
            Handshake::Abandoned => "abandoned",
        }
    }
}

impl KafkaStats {
    /// Counts a handshake of the listener with this index.
    pub(crate) fn count_handshake(&self, listener: usize, outcome: Handshake) {
        *self.handshakes.borrow_mut().entry((listener, outcome)).or_default() += 1;
    }

    /// Returns the number of handshakes with this outcome on the listener with this index.
    pub fn handshakes(&self, listener: usize, outcome: Handshake) -> u64 {
        self.handshakes.borrow().get(&(listener, outcome)).copied().unwrap_or(0)
    }

    /// Counts a request that was answered `time` after it had been read.
    pub(crate) fn count(&self, api: ApiKey, time: Duration) {
        self.requests.borrow_mut().entry(api).or_default().record(time.as_nanos() as u64);
    }

    /// Returns the number of requests per API, and the times from reading a request to its
    /// response.
    pub fn requests(&self) -> BTreeMap<ApiKey, Histogram> {
        self.requests.borrow().clone()
    }
}
