//! The admin port of a broker, as commands address it: `HOST:PORT` or `https://HOST:PORT`.

use std::sync::Arc;

use ailurus_broker::listen::is_nowhere;
use ailurus_http_client::{Document, Get, GetError};
use ailurus_security::tls::rustls::ClientConfig;
use base64::Engine;

use crate::args::client_options::ClientProperties;
use crate::output::error::CommandError;

/// A broker's admin port, with the credentials for it.
pub(crate) struct AdminPort {
    /// `HOST:PORT`, without a scheme.
    pub(crate) address: String,
    tls: Option<Arc<ClientConfig>>,
    authorization: Option<String>,
}

/// Returns whether an address asks for TLS, and its `HOST:PORT`. The address of a listener on all
/// interfaces means this machine.
pub(crate) fn parse_admin_address(text: &str) -> Result<(bool, String), CommandError> {
    let secure = text.strip_prefix("https://");
    let rest = secure.or(text.strip_prefix("http://")).unwrap_or(text).trim_end_matches('/');
    let is_host = |host: &str| !host.contains(|c: char| !c.is_ascii_graphic() || "/@?#,".contains(c));
    let parts = rest.rsplit_once(':').filter(|(host, port)| is_host(host) && port.parse::<u16>().is_ok());
    let (host, port) = parts.ok_or_else(|| {
        // A password may stand before the `@`.
        let shown = text.rsplit_once('@').map_or(text.to_owned(), |(_, rest)| format!("...@{rest}"));
        CommandError::usage(format!("`{shown}` is not the address of an admin port: write HOST:PORT"))
    })?;
    let host = if host.is_empty() || is_nowhere(host.trim_matches(['[', ']'])) { "127.0.0.1" } else { host };
    Ok((secure.is_some(), format!("{host}:{port}")))
}

/// Returns the value of HTTP's header `Authorization` for the login in `options`.
pub(crate) fn authorization(options: &ClientProperties) -> Option<String> {
    let basic = options.get("sasl.username").zip(options.get("sasl.password")).map(|(user, password)| {
        format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}")))
    });
    basic.or_else(|| options.get("sasl.token").map(|token| format!("Bearer {token}")))
}

impl AdminPort {
    /// Takes the credentials and, for `https://`, the options of TLS from `options`.
    pub(crate) fn new(address: &str, options: &ClientProperties) -> Result<AdminPort, CommandError> {
        let (has_tls, address) = parse_admin_address(address)?;
        let tls = has_tls.then(|| options.tls()).transpose()?;
        Ok(AdminPort { address, tls, authorization: authorization(options) })
    }

    /// Returns the response for `path`, which may have at most `bytes_max` bytes.
    pub(crate) async fn get(&self, path: &str, bytes_max: usize) -> Result<Document, GetError> {
        // These paths need no credentials.
        let authorization = self.authorization.clone().filter(|_| !["/livez", "/readyz", "/healthz"].contains(&path));
        let url = format!("{}://{}{path}", if self.tls.is_some() { "https" } else { "http" }, self.address);
        Get { url, authorization, trusted: None }.send_with(self.tls.clone(), bytes_max).await
    }
}
