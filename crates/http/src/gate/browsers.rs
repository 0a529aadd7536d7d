//! Recognizes the requests that a web page makes through a browser.
//!
//! A page of another site can make a browser send requests (CSRF). It can also point its own host
//! name at the loopback address, and then counts as the same site (DNS rebinding).

use std::net::IpAddr;

use hyper::HeaderMap;
use hyper::header::{ORIGIN, USER_AGENT};

use crate::forwarded::outer_host;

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
///
/// `own_origin` is the origin that the settings name. A reverse proxy may have replaced `Host`
/// without a trace. A page then proves its origin with `X-Requested-With`: for a page of another
/// origin, a browser sends this header only if the server has allowed it, which it never does.
pub(super) fn is_same_origin(headers: &HeaderMap, own_origin: Option<&str>) -> bool {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    match (text("sec-fetch-site"), headers.contains_key("origin")) {
        (Some(site), _) => matches!(site, "same-origin" | "none"),
        // Browsers send the first header only to HTTPS and to the loopback address.
        (None, true) => {
            let Some((scheme, origin)) = text("origin").and_then(|origin| origin.split_once("://")) else {
                return false;
            };
            let is_origin = |host: &str| origin.eq_ignore_ascii_case(host);
            text("host").is_some_and(is_origin)
                || outer_host(headers, scheme == "https").as_deref().is_some_and(is_origin)
                || own_origin.zip(text("origin")).is_some_and(|(own, origin)| own.eq_ignore_ascii_case(origin))
                || text("x-requested-with").is_some_and(|value| matches!(value, "ailurus-console" | "XMLHttpRequest"))
        }
        (None, false) => true,
    }
}

/// Returns whether a request may go to a name with a domain over plain HTTP. Only there can a
/// stranger point a name at the server, because it has no certificate for that name.
pub(super) fn may_be_rebound(headers: &HeaderMap) -> bool {
    is_browser(headers) && !headers.contains_key("sec-fetch-site")
}

/// Returns the host and the port of the page that has sent a request.
pub(super) fn host_of_origin(headers: &HeaderMap) -> Option<&str> {
    Some(headers.get(ORIGIN)?.to_str().ok()?.split_once("://")?.1)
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
