//! Signs URLs and requests with Amazon's Signature Version 4.

use std::time::Duration;

use jiff::Timestamp;
use ring::{digest, hmac};
use zeroize::Zeroizing;

use super::issuer::percent_encoded;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// The time for which a signed URL is valid.
pub(super) const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);

/// The access keys of an identity in AWS.
#[derive(Clone)]
pub struct AwsKeys {
    id: String,
    secret: Zeroizing<String>,
    /// Set if the keys are temporary.
    session_token: Option<Zeroizing<String>>,
}

/// A GET request for the path `/` of a service.
pub(super) struct AwsCall<'a> {
    /// The scheme, the host, and the port if there is one.
    pub(super) origin: &'a str,
    pub(super) service: &'a str,
    pub(super) region: &'a str,
    pub(super) parameters: &'a [(&'a str, &'a str)],
}

/// A request to a service other than S3, whose signature travels in headers.
pub struct AwsHttpRequest<'a> {
    /// The name of the service in signatures.
    pub service: &'a str,
    /// The region of the service.
    pub region: &'a str,
    /// The HTTP method.
    pub method: &'a str,
    /// The URL as it is sent. Its parameters are sorted, and encoded with [`percent_encoded`].
    pub url: &'a str,
    /// The body.
    pub body: &'a [u8],
}

impl AwsKeys {
    /// Creates keys. Temporary ones have a session token.
    pub fn new(id: &str, secret: &str, session_token: Option<&str>) -> AwsKeys {
        let hidden = |text: &str| Zeroizing::new(text.to_owned());
        AwsKeys { id: id.to_owned(), secret: hidden(secret), session_token: session_token.map(hidden) }
    }

    /// Returns the URL of `call`, with its signature in the query.
    pub(super) fn sign(&self, call: &AwsCall<'_>, unix_ms: i64) -> String {
        let (time, scope) = time_and_scope(unix_ms, call.region, call.service);
        let (credential, lifetime) = (format!("{}/{scope}", self.id), SIGNATURE_LIFETIME.as_secs().to_string());
        let mut parameters = call.parameters.to_vec();
        parameters.extend([
            ("X-Amz-Algorithm", ALGORITHM),
            ("X-Amz-Credential", credential.as_str()),
            ("X-Amz-Date", time.as_str()),
            ("X-Amz-Expires", lifetime.as_str()),
            ("X-Amz-SignedHeaders", "host"),
        ]);
        parameters.extend(self.session_token.as_ref().map(|token| ("X-Amz-Security-Token", token.as_str())));
        let url = format!("{}/?{}", call.origin, query(&parameters));

        parameters.sort_unstable();
        let host = call.origin.split_once("://").map_or(call.origin, |(_, host)| host);
        let canonical = format!("GET\n/\n{}\nhost:{host}\n\nhost\n{}", query(&parameters), sha256(b""));
        format!("{url}&X-Amz-Signature={}", self.signature(&time, &scope, &canonical))
    }

    /// Returns the headers that sign `request`, in addition to `Host`.
    pub fn signing_headers(&self, request: &AwsHttpRequest<'_>, unix_ms: i64) -> Vec<(&'static str, String)> {
        let (time, scope) = time_and_scope(unix_ms, request.region, request.service);
        let rest = request.url.split_once("://").map_or(request.url, |(_, rest)| rest);
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let content = sha256(request.body);
        let mut headers = vec![("x-amz-content-sha256", content.clone()), ("x-amz-date", time.clone())];
        headers.extend(self.session_token.as_ref().map(|token| ("x-amz-security-token", token.as_str().to_owned())));
        let names = headers.iter().fold("host".to_owned(), |names, (name, _)| format!("{names};{name}"));
        let lines = String::from_iter(headers.iter().map(|(name, value)| format!("{name}:{value}\n")));
        // These services encode the path a second time.
        let (method, path) = (request.method, percent_encoded(path, b"/"));
        let canonical = format!("{method}\n/{path}\n{query}\nhost:{host}\n{lines}\n{names}\n{content}");
        let (id, signature) = (&self.id, self.signature(&time, &scope, &canonical));
        let proof = format!("{ALGORITHM} Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
        headers.push(("authorization", proof));
        headers
    }

    fn signature(&self, time: &str, scope: &str, canonical: &str) -> String {
        let signed = format!("{ALGORITHM}\n{time}\n{scope}\n{}", sha256(canonical.as_bytes()));
        let first_key = Zeroizing::new(format!("AWS4{}", *self.secret).into_bytes());
        let key = scope.split('/').fold(first_key, |key, part| hmac_sha256(&key, part));
        hex(&hmac_sha256(&key, &signed))
    }
}

fn time_and_scope(unix_ms: i64, region: &str, service: &str) -> (String, String) {
    let now = Timestamp::from_millisecond(unix_ms).unwrap_or(Timestamp::MAX);
    let scope = format!("{}/{region}/{service}/aws4_request", now.strftime("%Y%m%d"));
    (now.strftime("%Y%m%dT%H%M%SZ").to_string(), scope)
}

fn query(parameters: &[(&str, &str)]) -> String {
    Vec::from_iter(parameters.iter().map(|(name, value)| format!("{name}={}", percent_encoded(value, b"")))).join("&")
}

fn hmac_sha256(key: &[u8], text: &str) -> Zeroizing<Vec<u8>> {
    Zeroizing::new(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec())
}

fn sha256(bytes: &[u8]) -> String {
    hex(digest::digest(&digest::SHA256, bytes).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
