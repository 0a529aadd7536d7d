//! The rules for callers without credentials, and those that keep web pages from using the
//! listeners through a browser.
//!
//! A page of another site can make a browser send requests (CSRF). It can also point its own host
//! name at the loopback address, and then counts as the same site (DNS rebinding).

use std::net::IpAddr;

use ailurus_admin::{is_local, is_same_origin};
use hyper::HeaderMap;
use hyper::header::{HOST, ORIGIN, USER_AGENT};

use crate::error::RestError;

/// The requests of a connection that must name a local host if they have no credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostRule {
    /// The listener is on the loopback address.
    All,
    /// The listener is on all addresses, and the connection has come through the loopback address.
    Browsers,
    None,
}

impl HostRule {
    pub(super) fn new(listener: IpAddr, reached: IpAddr) -> Self {
        match [listener, reached].map(|address| address.to_canonical().is_loopback()) {
            [true, _] => HostRule::All,
            [false, true] => HostRule::Browsers,
            [false, false] => HostRule::None,
        }
    }

    /// Checks the host that a request without credentials names.
    pub(super) fn check(self, headers: &HeaderMap) -> Result<(), RestError> {
        let is_browser = || {
            headers.contains_key(ORIGIN)
                || headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
        };
        let applies = self == HostRule::All || (self == HostRule::Browsers && is_browser());
        match applies && !headers.get(HOST).is_none_or(|host| host.to_str().is_ok_and(is_local)) {
            true => {
                Err(RestError::unauthenticated("send credentials, or name this host as localhost or by its address"))
            }
            false => Ok(()),
        }
    }
}

/// Returns whether a client that has `reached` this address of the broker could also use one of the
/// `open` Kafka listeners. A process on the same machine reaches them all.
pub(super) fn reaches_open_listener(open: &[IpAddr], reached: IpAddr) -> bool {
    let reached = reached.to_canonical();
    open.iter().any(|bound| bound.is_unspecified() || bound.to_canonical() == reached || reached.is_loopback())
}

pub(super) fn check_origin(headers: &HeaderMap) -> Result<(), RestError> {
    if is_same_origin(headers) {
        Ok(())
    } else {
        Err(RestError::new(40301, "pages of other sites may not use this API"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_kafka_listener_opens_no_other_address() {
        for (open, reached, expected) in [
            ("127.0.0.1", "10.0.0.1", false),
            ("10.0.0.2", "10.0.0.1", false),
            ("10.0.0.1", "::ffff:10.0.0.1", true),
            ("10.0.0.2", "::1", true),
            ("::", "10.0.0.1", true),
        ] {
            assert_eq!(reaches_open_listener(&[open.parse().unwrap()], reached.parse().unwrap()), expected, "{open}");
        }
        assert!(!reaches_open_listener(&[], "127.0.0.1".parse().unwrap()));
    }

    #[test]
    fn a_foreign_name_is_refused_only_on_the_loopback_address() {
        let cases = [
            ("127.0.0.1", "127.0.0.1", "localhost:8081", "Mozilla/5.0", true),
            ("127.0.0.1", "127.0.0.1", "other.example:8081", "curl/8", false),
            ("::", "::ffff:127.0.0.1", "other.example:8081", "Mozilla/5.0", false),
            ("::", "::ffff:127.0.0.1", "other.example:8081", "curl/8", true),
            ("0.0.0.0", "10.0.0.1", "other.example:8081", "Mozilla/5.0", true),
        ];
        for (listener, reached, host, agent, is_admitted) in cases {
            let headers = [(HOST, host), (USER_AGENT, agent)].map(|(name, value)| (name, value.parse().unwrap()));
            let rule = HostRule::new(listener.parse().unwrap(), reached.parse().unwrap());
            assert_eq!(rule.check(&headers.into_iter().collect()).is_ok(), is_admitted, "{listener} {host} {agent}");
        }
    }
}
