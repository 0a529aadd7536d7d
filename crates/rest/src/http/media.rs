//! The media types of requests and responses.

use hyper::HeaderMap;
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderName};

use crate::error::RestError;

pub(crate) const JSON: &str = "application/json";
pub(crate) const OCTETS: &str = "application/octet-stream";
/// The type of the proxy's messages without records.
pub(crate) const PROXY: &str = "application/vnd.kafka.v2+json";
/// The types of the registry's messages. The first one is preferred.
const REGISTRY: [&str; 3] = ["application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", JSON];

/// Returns the types in all headers with this name, without their parameters.
fn listed(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter().map(|value| value.to_str().unwrap_or("?"));
    values.flat_map(|value| value.split(',')).map(|item| item.split(';').next().unwrap_or_default().trim())
}

/// Returns the type of a request's body, if the request names one.
pub(crate) fn of_body(headers: &HeaderMap) -> Option<&str> {
    listed(headers, CONTENT_TYPE).next()
}

/// Returns whether the client names `media_type` among the types that it accepts.
pub(crate) fn is_accepted(headers: &HeaderMap, media_type: &str) -> bool {
    listed(headers, ACCEPT).any(|accepted| accepted.eq_ignore_ascii_case(media_type))
}

/// Returns the first of `offered` that the client names, or else the first of all.
fn choose(headers: &HeaderMap, offered: &[&'static str]) -> &'static str {
    offered.iter().find(|offer| is_accepted(headers, offer)).unwrap_or(&offered[0])
}

pub(super) fn of_registry_response(headers: &HeaderMap) -> &'static str {
    choose(headers, &REGISTRY)
}

pub(super) fn of_proxy_response(path: &str, headers: &HeaderMap) -> &'static str {
    if path.starts_with("/v3/") { JSON } else { choose(headers, &[PROXY, JSON]) }
}

pub(crate) fn check_registry_body(headers: &HeaderMap) -> Result<(), RestError> {
    let is_known = |named: &str| REGISTRY.iter().chain(&[OCTETS]).any(|known| known.eq_ignore_ascii_case(named));
    if of_body(headers).is_none_or(is_known) { Ok(()) } else { Err(unsupported(REGISTRY[0])) }
}

/// Returns the error for a body of another type than `expected`.
pub(crate) fn unsupported(expected: &str) -> RestError {
    RestError::new(415, format_args!("the header Content-Type must be {expected}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(name: HeaderName, value: &str) -> HeaderMap {
        [(name, value.parse().unwrap())].into_iter().collect()
    }

    #[test]
    fn the_registry_answers_in_its_own_type_unless_only_others_are_named() {
        let cases = [
            ("*/*", REGISTRY[0]),
            ("application/json, application/vnd.schemaregistry.v1+json;q=0.9", REGISTRY[0]),
            ("Application/JSON; charset=utf-8", JSON),
        ];
        for (accepted, expected) in cases {
            assert_eq!(of_registry_response(&header(ACCEPT, accepted)), expected, "{accepted}");
        }
    }

    #[test]
    fn the_registry_refuses_the_types_of_forms() {
        for (named, is_taken) in [("application/json;charset=UTF-8", true), (OCTETS, true), ("text/plain", false)] {
            assert_eq!(check_registry_body(&header(CONTENT_TYPE, named)).is_ok(), is_taken, "{named}");
        }
    }
}
