//! Log lines about clients that the broker refuses to serve.
//!
//! A refused client usually tries again at once. The first refusal is logged with its reason.
//! Repetitions from the same address for the same reason are counted and summarised once a minute.

use std::borrow::Cow;
use std::net::IpAddr;

use ailurus_rt::{LogLimit, log_excerpt};
use ailurus_wire::LENGTH_BYTES;

/// Limits the log lines about refused clients of one shard.
pub(crate) struct Refusals(LogLimit<Refusal>);

/// The client's address and the reason for the refusal.
type Refusal = (IpAddr, Cow<'static, str>);

impl Refusals {
    pub(crate) fn new() -> Self {
        Refusals(LogLimit::new(1, |key: Option<&Refusal>, repeated| match key {
            Some((host, reason)) => tracing::warn!(%host, reason = &**reason, repeated, "client refused again"),
            None => tracing::warn!(repeated, "more clients refused"),
        }))
    }

    /// Logs that a client was refused. `reason` is a clause in plain English. `client` is the
    /// client id, if it is known.
    pub(crate) fn note(&self, host: IpAddr, client: Option<&str>, reason: impl Into<Cow<'static, str>>) {
        let reason = reason.into();
        if self.0.admits((host, reason.clone())) {
            tracing::warn!(%host, client = client.map(log_excerpt), reason = &*reason, "client refused");
        }
    }
}

/// Returns the reason why a request with this length prefix is not read.
pub(crate) fn why_too_large(length: [u8; LENGTH_BYTES]) -> &'static str {
    other_protocol(length)
        .unwrap_or("a request is larger than socket.request.max.bytes or than the memory of a shard allows")
}

/// Recognizes a client of another protocol, which sends other bytes in the place of the length.
pub(crate) fn other_protocol(length: [u8; LENGTH_BYTES]) -> Option<&'static str> {
    match &length {
        // The start of a TLS record: a handshake of protocol version 3.x.
        [0x16, 0x03, ..] => Some("the client speaks TLS, and this listener does not"),
        b"GET " | b"POST" | b"HEAD" | b"PUT " => Some("the client speaks HTTP, and this is the port for Kafka clients"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_of_other_protocols_are_recognised() {
        assert!(why_too_large([0x16, 0x03, 0x01, 0x02]).contains("TLS"));
        assert!(why_too_large(*b"GET ").contains("HTTP"));
        assert!(why_too_large([0x7f, 0xff, 0xff, 0xff]).contains("socket.request.max.bytes"));
    }
}
