//! The URL that a client has used, as the headers of reverse proxies describe it.
//!
//! A client can send these headers itself. They therefore shape only the answer to that client, and
//! never admit it. In a chain of proxies, the first value is that of the outermost one.

use hyper::HeaderMap;
use hyper::http::uri::Authority;

/// Returns the beginning of the URLs for a client, without a slash at its end. Without a host, it
/// has only the prefix of the path. A value that cannot be a part of a URL counts as absent.
pub fn outer_url(headers: &HeaderMap, has_tls: bool) -> String {
    let has_tls = forwarded_tls(headers).unwrap_or(has_tls);
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/-._~%:@+".contains(c);
    let prefix = first(headers, "x-forwarded-prefix").filter(|prefix| prefix.chars().all(is_plain));
    let steps = prefix.into_iter().flat_map(|prefix| prefix.split('/')).filter(|step| !step.is_empty());
    let path: String = steps.flat_map(|step| ["/", step]).collect();
    match outer_host(headers, has_tls) {
        Some(host) => format!("{}://{host}{path}", if has_tls { "https" } else { "http" }),
        None => path,
    }
}

/// Returns the host that a client has used, with its port unless a proxy names the usual one.
pub(crate) fn outer_host(headers: &HeaderMap, has_tls: bool) -> Option<String> {
    let (forwarded, own) = (forwarded_host(headers), first(headers, "host").and_then(authority));
    // A proxy that keeps `Host` may not know the port that the client has used.
    let is_kept = |own: &Authority| forwarded.as_ref().is_none_or(|it| it.port().is_none() && it.host() == own.host());
    let Some(host) = forwarded.clone().filter(|_| !own.as_ref().is_some_and(is_kept)) else {
        return own.as_ref().map(Authority::to_string);
    };
    // If TLS ends further out, the proxy names the port of plain HTTP.
    let other_port = || first(headers, "x-forwarded-port")?.parse().ok().filter(|port| !(has_tls && *port == 80));
    Some(match host.port_u16().or_else(other_port) {
        None => host.to_string(),
        Some(port) if port == if has_tls { 443 } else { 80 } => host.host().to_owned(),
        Some(port) => format!("{}:{port}", host.host()),
    })
}

/// Returns the host that a proxy names as the client's.
fn forwarded_host(headers: &HeaderMap) -> Option<Authority> {
    [parameter(headers, "host"), first(headers, "x-forwarded-host")].into_iter().flatten().find_map(authority)
}

fn forwarded_tls(headers: &HeaderMap) -> Option<bool> {
    let scheme = first(headers, "x-forwarded-proto").or_else(|| parameter(headers, "proto"))?;
    Some(scheme.eq_ignore_ascii_case("https"))
}

fn authority(text: &str) -> Option<Authority> {
    text.parse().ok().filter(|_| !text.contains('@'))
}

/// Returns a parameter of the first element of the header `Forwarded` (RFC 7239).
fn parameter<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let mut pairs = first(headers, "forwarded")?.split(';').filter_map(|pair| pair.split_once('='));
    pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim().trim_matches('"'))
}

fn first<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()?.split(',').next().map(str::trim).filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderName;

    use super::*;

    /// Each line has a URL, and the headers beside `Host: inner:8082` that describe it.
    const URLS: &str = r#"
        http://inner:8082
        https://inner:8082     | x-forwarded-proto: HTTPS, http
        http://inner:8082      | x-forwarded-port: 80
        http://inner:8082      | x-forwarded-host: inner
        https://a.b            | x-forwarded-host: a.b | x-forwarded-port: 80 | x-forwarded-proto: https | forwarded: proto=http
        https://a.b            | forwarded: for="[::1]:7";Host=a.b;proto=https, host=c;proto=http
        http://[::1]:81        | forwarded: host="[::1]:81" | x-forwarded-host: c
        http://c               | forwarded: for=10.0.0.9 | x-forwarded-host: c, d
        https://a.b            | x-forwarded-host: a.b | x-forwarded-port: 443 | x-forwarded-proto: https
        http://a.b:443         | x-forwarded-host: a.b | x-forwarded-port: 443
        http://a.b:81          | x-forwarded-host: a.b:81 | x-forwarded-port: 82
        http://a.b/tools/kafka | x-forwarded-host: a.b | x-forwarded-prefix: /tools/kafka/
        http://a.b/kafka       | x-forwarded-host: a.b | x-forwarded-prefix: kafka
        http://inner:8082      | x-forwarded-host: a.b/c | x-forwarded-prefix: /a?b | x-forwarded-port: x
        http://inner:8082      | x-forwarded-host: user@a.b | x-forwarded-prefix: /"#;

    #[test]
    fn the_headers_of_proxies_make_the_url() {
        for line in URLS.lines().skip(1) {
            let mut parts = line.split('|').map(str::trim);
            let (expected, mut headers) = (parts.next().unwrap(), HeaderMap::new());
            for (name, value) in parts.chain(["host: inner:8082"]).map(|part| part.split_once(": ").unwrap()) {
                headers.insert(name.parse::<HeaderName>().unwrap(), value.parse().unwrap());
            }
            assert_eq!(outer_url(&headers, false), expected, "{line}");
        }
    }
}
