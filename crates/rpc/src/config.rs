//! The limits and the protection of the connections between brokers.

use std::time::Duration;

use ailurus_model::FormatLevel;
use ailurus_security::tls::Tls;

/// The use of TLS between brokers. Each mode works with the modes beside it, so a cluster can take
/// one step after the other. A connection that fails with TLS is never tried without it.
#[derive(Clone, Debug, Default)]
pub enum Protection {
    /// No connection has TLS.
    #[default]
    Off,
    /// The listener accepts connections with and without TLS.
    Accept(Tls),
    /// As `Accept`, and this broker opens its connections with TLS.
    Connect(Tls),
    /// All connections have TLS.
    Require(Tls),
}

impl Protection {
    /// Returns the configuration for connections that this broker opens, if they have TLS.
    pub(crate) fn outgoing(&self) -> Option<&Tls> {
        match self {
            Protection::Off | Protection::Accept(_) => None,
            Protection::Connect(tls) | Protection::Require(tls) => Some(tls),
        }
    }

    /// Returns the configuration for connections that begin with a TLS handshake.
    pub(crate) fn incoming(&self) -> Option<&Tls> {
        match self {
            Protection::Off => None,
            Protection::Accept(tls) | Protection::Connect(tls) | Protection::Require(tls) => Some(tls),
        }
    }

    /// Returns whether only authenticated brokers can connect.
    pub fn is_required(&self) -> bool {
        matches!(self, Protection::Require(_))
    }
}

/// The limits of the connections between brokers. Each shard applies them to its own connections.
#[derive(Clone, Debug)]
pub struct RpcConfig {
    /// The largest message, request or response that this broker accepts, in bytes. It must not be
    /// smaller than the largest record batch. Other brokers receive this limit when a connection
    /// opens.
    pub message_bytes_max: u32,
    /// Bytes of messages that may wait to be sent on one connection. A larger message waits until
    /// the queue is empty.
    pub queue_bytes_max: u64,
    /// Bytes that the requests of the other end of one connection, and their responses, may occupy
    /// at the same time. Other brokers receive this limit when a connection opens.
    pub calls_bytes_max: u32,
    /// The highest format level whose messages this broker reads. Other brokers receive it whenever
    /// a connection opens, because a broker may return with an older release.
    pub level_max: FormatLevel,
    /// A connection is closed if its other end confirms no data for this time.
    pub silence_max: Duration,
    /// Time limit for one attempt to open a connection, after the host name is resolved.
    pub opening_max: Duration,
    /// The longest pause between two attempts to open a connection.
    pub pause_max: Duration,
    /// Connections of other brokers that a shard accepts.
    pub accepted_max: usize,
    /// The use of TLS.
    pub protection: Protection,
}

impl Default for RpcConfig {
    fn default() -> Self {
        RpcConfig {
            message_bytes_max: 101 << 20,
            queue_bytes_max: 16 << 20,
            calls_bytes_max: 8 << 20,
            level_max: FormatLevel::NEWEST,
            silence_max: Duration::from_secs(2),
            opening_max: Duration::from_secs(2),
            pause_max: Duration::from_secs(1),
            accepted_max: 4096,
            protection: Protection::Off,
        }
    }
}
