//! The messages of OAuth's grant for client credentials (RFC 6749, section 4.4).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::CertificateDer;
use serde_json::Value;
use zeroize::Zeroizing;

use super::token::BearerToken;

/// The error codes of RFC 6749. Other text of an issuer is not shown, because it may repeat the
/// request.
const ERROR_CODES: [&str; 9] = [
    "access_denied",
    "invalid_client",
    "invalid_grant",
    "invalid_request",
    "invalid_scope",
    "server_error",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_grant_type",
];

/// An HTTP request to a service that issues credentials.
#[derive(Default)]
pub struct IssuerRequest {
    /// The URL, which may contain a signature.
    pub url: String,
    /// The value of the header `Authorization`.
    pub authorization: Option<String>,
    /// The encoded form of a POST. Empty for a GET.
    pub form: String,
    /// The media type that the response should have.
    pub accepts: &'static str,
    /// The authorities of the server. `None` for those of the machine.
    pub trusted: Option<Vec<CertificateDer<'static>>>,
}

/// The response to an [`IssuerRequest`].
pub struct IssuerResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
}

/// The account of a client at an issuer.
pub struct IssuerClient {
    /// The issuer's token endpoint.
    pub url: String,
    pub(super) id: String,
    pub(super) secret: Zeroizing<String>,
    pub(super) scope: Option<String>,
    /// Whether the id and the secret are percent-encoded. The RFC asks for that, but Kafka's
    /// clients do not do it by default.
    pub(super) encodes_header: bool,
    pub(super) trusted: Option<Vec<CertificateDer<'static>>>,
}

impl IssuerClient {
    /// Creates an account. `trusted` replaces the certificate authorities of the machine.
    pub fn new(
        url: String,
        id: &str,
        secret: &str,
        scope: Option<String>,
        trusted: Option<Vec<CertificateDer<'static>>>,
    ) -> IssuerClient {
        IssuerClient { url, id: id.to_owned(), secret: secret.to_owned().into(), scope, encodes_header: false, trusted }
    }

    /// Returns the request for a token.
    pub fn request(&self) -> IssuerRequest {
        let pair = Zeroizing::new(match self.encodes_header {
            true => format!("{}:{}", percent_encoded(&self.id, b""), percent_encoded(&self.secret, b"")),
            false => format!("{}:{}", self.id, *self.secret),
        });
        // Kafka's clients send the scope as it is, so users encode it, or append `&audience=`.
        let kept: &[u8] = if self.encodes_header { b"" } else { b"%+&=" };
        let scope = self.scope.as_ref().map(|scope| format!("&scope={}", percent_encoded(scope, kept)));
        IssuerRequest {
            url: self.url.clone(),
            authorization: Some(format!("Basic {}", STANDARD.encode(pair.as_bytes()))),
            form: format!("grant_type=client_credentials{}", scope.unwrap_or_default()),
            accepts: "application/json",
            trusted: self.trusted.clone(),
        }
    }

    /// Returns the token in the response to a request that was sent at `unix_ms`.
    ///
    /// # Errors
    /// A sentence for users.
    pub fn token_in(response: &IssuerResponse, unix_ms: i64) -> Result<BearerToken, String> {
        if (200..300).contains(&response.status) {
            return BearerToken::of_json(&response.body, unix_ms).map_err(|why| format!("the issuer's response {why}"));
        }
        let refusal: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        Err(response.refusal("the issuer", refusal["error"].as_str().filter(|code| ERROR_CODES.contains(code))))
    }
}

impl IssuerResponse {
    pub(super) fn refusal(&self, server: &str, code: Option<&str>) -> String {
        let code = code.map(|code| format!(" ({code})")).unwrap_or_default();
        format!("{server} answers with status {}{code}", self.status)
    }
}

/// Encodes all bytes except the unreserved ones of RFC 3986, and those in `kept`.
pub fn percent_encoded(text: &str, kept: &[u8]) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) || kept.contains(&byte) {
            true => encoded.push(byte.into()),
            false => encoded += &format!("%{byte:02X}"),
        }
    }
    encoded
}
