//! Decides which requests need credentials. The binary verifies them.

use std::net::IpAddr;
use std::time::Duration;

use hyper::HeaderMap;

/// The time for which wrong credentials delay their response, and further checks for their address.
pub const FAILURE_DELAY: Duration = Duration::from_millis(100);

/// The addresses from which requests need no credentials: `admin.anonymous.access`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Anonymous {
    /// No address.
    None,
    /// The loopback addresses, if the request names a local host.
    #[default]
    Loopback,
    /// Every address.
    All,
}

impl Anonymous {
    /// Returns the choice for a value of the setting. An unknown value opens nothing.
    pub fn named(name: &str) -> Anonymous {
        match name {
            "loopback" => Anonymous::Loopback,
            "all" => Anonymous::All,
            _ => Anonymous::None,
        }
    }

    /// Returns whether a request from `address` with the header `Host` needs no credentials.
    pub(crate) fn admits(self, address: IpAddr, host: &str) -> bool {
        match self {
            Anonymous::None => false,
            Anonymous::Loopback => address.to_canonical().is_loopback() && is_local(host),
            Anonymous::All => true,
        }
    }
}

/// Returns whether `host` is an IP address, a name below `localhost`, or a name without a domain.
///
/// The owner of any other name can point it at the loopback address, and then read the responses
/// through a browser on this machine (DNS rebinding).
pub fn is_local(host: &str) -> bool {
    let name = host.rsplit_once(':').map_or(host, |(name, _port)| name);
    let last_label = name.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    let is_address = host.starts_with('[') || name.parse::<IpAddr>().is_ok();
    is_address || !name.contains('.') || last_label.eq_ignore_ascii_case("localhost")
}

/// Returns whether no page of another site has made a browser send a request. Browsers add
/// remembered passwords by themselves, and may be on the loopback address.
pub fn is_same_origin(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    match (text("sec-fetch-site"), headers.contains_key("origin")) {
        (Some(site), _) => matches!(site, "same-origin" | "none"),
        // Browsers send the first header only to HTTPS and to the loopback address.
        (None, true) => {
            let origin = text("origin").and_then(|origin| origin.split_once("://"));
            origin.zip(text("host")).is_some_and(|((_, origin), host)| origin.eq_ignore_ascii_case(host))
        }
        (None, false) => true,
    }
}

/// The decision about a [`crate::Visit`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The request is served.
    Granted,
    /// The credentials are missing or wrong.
    Unauthenticated,
    /// The principal lacks the right to describe the cluster.
    Forbidden,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_addresses_are_admitted_by_default() {
        let cases = [
            ("127.0.0.1", true),
            ("::1", true),
            ("::ffff:127.0.0.2", true),
            ("10.0.0.1", false),
            ("::ffff:10.0.0.1", false),
        ];
        for (address, is_admitted) in cases {
            assert_eq!(Anonymous::default().admits(address.parse().unwrap(), "localhost"), is_admitted, "{address}");
        }
    }

    #[test]
    fn a_loopback_request_must_name_a_local_host() {
        let loopback = IpAddr::from([127, 0, 0, 1]);
        for host in
            ["", "LocalHost:1", "localhost.", "a.localhost", "127.0.0.1:1", "0.0.0.0", "[::1]", "[::1]:1", "b1:1"]
        {
            assert!(Anonymous::Loopback.admits(loopback, host), "{host}");
        }
        for host in ["evil.example", "evil.example:1", "localhost.evil.example", "127.0.0.1.evil.example", "evil."] {
            assert!(!Anonymous::Loopback.admits(loopback, host) && Anonymous::All.admits(loopback, host), "{host}");
        }
    }
}
