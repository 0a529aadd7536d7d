//! Recognizes the requests that a web page makes through a browser.
//!
//! A page of another site can make a browser send requests (CSRF). It can also point its own host
//! name at the loopback address, and then counts as the same site (DNS rebinding).

use std::net::IpAddr;

use hyper::HeaderMap;
use hyper::header::{ORIGIN, USER_AGENT};

/// Returns whether `host` is an IP address, a name below `localhost`, or a name without a domain.
///
/// The owner of any other name can point it at the loopback address, and then read the responses
/// through a browser on this machine (DNS rebinding).
pub(super) fn is_local(host: &str) -> bool {
    let name = without_port(host);
    let last_label = name.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    let is_address = host.starts_with('[') || name.parse::<IpAddr>().is_ok();
    is_address || !name.contains('.') || last_label.eq_ignore_ascii_case("localhost")
}

/// Returns whether no page of another site has made a browser send a request. Browsers add
/// remembered passwords by themselves, and may be on the loopback address.
pub(super) fn is_same_origin(headers: &HeaderMap) -> bool {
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

/// Returns whether a browser may have sent a request.
pub(super) fn is_browser(headers: &HeaderMap) -> bool {
    headers.contains_key(ORIGIN)
        || headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
}

/// Returns the name in the value of a header `Host`.
pub(super) fn without_port(host: &str) -> &str {
    host.rsplit_once(':').map_or(host, |(name, _port)| name)
}
