//! The rules for requests that depend only on the settings and the request's head.

use std::net::IpAddr;

use ailurus_admin::{Anonymous, is_local, is_same_origin};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::sasl::http::{accepts_passwords, is_cluster_open};
use axum::http::{HeaderMap, Method, StatusCode};

use crate::http::ApiError;

/// The headers by which a proxy shows that the connection's address is not the user's.
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];

/// The console's settings.
#[derive(Clone, Debug)]
pub(crate) struct Policy {
    pub(crate) is_read_only: bool,
    /// Whether a stored user gains no right that it lacks as a Kafka client.
    pub(crate) accepts_passwords: bool,
    anonymous: Anonymous,
    /// Whether a Kafka client needs no credentials. The console never admits more than that.
    is_cluster_open: bool,
    allowed_hosts: Vec<String>,
}

impl Policy {
    pub(crate) fn new(kafka: &KafkaShard) -> Self {
        let config = kafka.cluster().settings();
        let default = if config.admin_anonymous_access == "none" { "none" } else { "loopback" };
        Policy {
            is_read_only: config.console_mode == "read-only",
            accepts_passwords: accepts_passwords(kafka),
            anonymous: Anonymous::named(config.console_anonymous_access.as_deref().unwrap_or(default)),
            is_cluster_open: is_cluster_open(kafka),
            allowed_hosts: config.console_allowed_hosts.clone(),
        }
    }

    /// Checks that a request from `address` needs no credentials.
    pub(crate) fn admit_anonymous(&self, address: IpAddr, headers: &HeaderMap) -> Result<(), ApiError> {
        let is_near = address.to_canonical().is_loopback() && !PROXY_HEADERS.iter().any(|it| headers.contains_key(*it));
        let why = match self.anonymous {
            _ if !self.is_cluster_open => "sign in with a user of this cluster",
            Anonymous::None => "sign in with a user of this cluster; console.anonymous.access is none",
            Anonymous::Loopback if !is_near => "sign in, or open the console with console.anonymous.access=all",
            _ if !self.knows_host(text(headers, "host").unwrap_or_default()) => {
                "sign in, or add this host's name to console.allowed.hosts"
            }
            _ => return Ok(()),
        };
        Err(ApiError::unauthenticated(why))
    }

    /// Returns whether a stranger cannot have pointed the name in `host` at this broker.
    fn knows_host(&self, host: &str) -> bool {
        let name = host.rsplit_once(':').map_or(host, |(name, _port)| name);
        is_local(host) || self.allowed_hosts.iter().any(|allowed| allowed.eq_ignore_ascii_case(name))
    }

    /// Checks that read-only mode permits a request.
    pub(crate) fn permit(&self, method: &Method, path: &str) -> Result<(), ApiError> {
        let reads =
            method.is_safe() || (method == Method::POST && (path.ends_with("/search") || path.ends_with("/preview")));
        match self.is_read_only && !reads && path != "/api/v1/session" {
            true => Err(ApiError::new(StatusCode::FORBIDDEN, "read_only", "the console is read-only (console.mode)")),
            false => Ok(()),
        }
    }
}

/// Checks that no page of another site has made a browser send the request.
pub(crate) fn check_same_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    match is_same_origin(headers) {
        true => Ok(()),
        false => Err(ApiError::new(StatusCode::FORBIDDEN, "cross_site", "pages of other sites may not use this API")),
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    fn policy(anonymous: Anonymous, is_cluster_open: bool) -> Policy {
        Policy {
            is_read_only: true,
            accepts_passwords: true,
            anonymous,
            is_cluster_open,
            allowed_hosts: vec!["kafka.example".into()],
        }
    }

    #[test]
    fn strangers_get_no_more_than_kafka_clients_and_the_setting_allow() {
        use Anonymous::{All, Loopback};
        let (near, far) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([10, 0, 0, 1]));
        let cases: [(_, _, _, &[_], _); 9] = [
            (Loopback, true, near, &[("host", "localhost:9644")], true),
            (Loopback, true, far, &[("host", "localhost:9644")], false),
            (Loopback, true, near, &[("host", "localhost"), ("x-forwarded-for", "10.0.0.1")], false),
            (Loopback, false, near, &[("host", "localhost")], false),
            (Anonymous::None, true, near, &[("host", "localhost")], false),
            (All, true, far, &[("host", "10.0.0.2:9644")], true),
            (All, true, far, &[("host", "Kafka.Example:9644")], true),
            (All, true, far, &[("host", "evil.example:9644")], false),
            (All, false, far, &[("host", "10.0.0.2:9644")], false),
        ];
        for (anonymous, is_open, address, pairs, is_admitted) in cases {
            let admitted = policy(anonymous, is_open).admit_anonymous(address, &headers(pairs));
            assert_eq!(admitted.is_ok(), is_admitted, "{anonymous:?} {is_open} {address} {pairs:?}");
        }
    }

    #[test]
    fn requests_of_other_sites_are_refused() {
        let cases: [(&[_], _); 7] = [
            (&[], true),
            (&[("sec-fetch-site", "same-origin"), ("origin", "https://proxy.example"), ("host", "b:1")], true),
            (&[("origin", "http://b:1"), ("host", "b:1")], true),
            (&[("sec-fetch-site", "same-site"), ("origin", "http://b:2"), ("host", "b:1")], false),
            (&[("sec-fetch-site", "cross-site")], false),
            (&[("origin", "http://b:2"), ("host", "b:1")], false),
            (&[("origin", "null"), ("host", "b:1")], false),
        ];
        for (pairs, is_own) in cases {
            assert_eq!(check_same_origin(&headers(pairs)).is_ok(), is_own, "{pairs:?}");
        }
    }

    #[test]
    fn read_only_mode_goes_by_the_method_and_not_by_a_topic_s_name() {
        let permits = |method, path| policy(Anonymous::All, true).permit(&method, path).is_ok();
        assert!(permits(Method::GET, "/api/v1/topics") && permits(Method::POST, "/api/v1/topics/a/records/search"));
        assert!(permits(Method::POST, "/api/v1/session") && !permits(Method::POST, "/api/v1/topics"));
        assert!(!permits(Method::DELETE, "/api/v1/topics/search") && !permits(Method::PATCH, "/api/v1/topics/preview"));
    }
}
