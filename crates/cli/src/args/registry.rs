//! The schema registry of a command: that of the brokers, or any other at a URL.
//!
//! Invariant: a registry at a URL gets only the credentials that are given for it, never those for
//! the brokers, and no message shows them.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_client::admin::registry::RegistryResponse;
use ailurus_http_client::HttpSession;
use ailurus_registry_client::{Registry, RegistryFailure, RegistryTransport};
use ailurus_rt as rt;
use bytes::Bytes;
use clap::{Args, ValueHint::FilePath};

use crate::args::admin_port::authorization;
use crate::args::client_options::SecurityFlags;
use crate::output::error::CommandError;
use crate::session::Session;

/// Maximum size of a response in bytes. A list of a million subjects fits.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// The flags that select another registry than that of the brokers.
#[derive(Debug, Args)]
#[command(next_help_heading = "Schema registry")]
pub(crate) struct RegistryFlags {
    /// Use the schema registry at this address [default: that of the brokers].
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
    /// The user or API key for --registry.
    #[arg(long, value_name = "NAME", requires_all = ["registry", "registry_password_file"])]
    registry_user: Option<String>,
    /// A file with that user's password.
    #[arg(long, value_name = "FILE", value_hint = FilePath, requires = "registry_user")]
    registry_password_file: Option<String>,
    /// A file with a bearer token for --registry.
    #[arg(long, value_name = "FILE", value_hint = FilePath, requires = "registry", conflicts_with = "registry_user")]
    registry_token_file: Option<String>,
    /// The authorities of --registry, in PEM [default: those of the system].
    #[arg(long, value_name = "FILE", value_hint = FilePath, requires = "registry")]
    registry_ca: Option<String>,
    /// The client's certificate and key for --registry, in one PEM file.
    #[arg(long, value_name = "FILE", value_hint = FilePath, requires = "registry")]
    registry_cert: Option<String>,
}

/// The flags that select the registry from which schemas are copied.
#[derive(Debug, Args)]
pub(crate) struct SourceRegistryFlags {
    /// The address of the registry to copy.
    #[arg(long, value_name = "URL")]
    from: String,
    /// The user or API key for --from.
    #[arg(long, value_name = "NAME", requires = "from_password_file")]
    from_user: Option<String>,
    /// A file with that user's password.
    #[arg(long, value_name = "FILE", value_hint = FilePath, requires = "from_user")]
    from_password_file: Option<String>,
    /// A file with a bearer token for --from.
    #[arg(long, value_name = "FILE", value_hint = FilePath, conflicts_with = "from_user")]
    from_token_file: Option<String>,
    /// The authorities of --from, in PEM [default: those of the system].
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    from_ca: Option<String>,
    /// The client's certificate and key for --from, in one PEM file.
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    from_cert: Option<String>,
}

/// The flags for brokers whose meaning the flags of a registry have, in the order of those.
const LIKE_FLAGS: [&str; 5] = ["sasl-user", "sasl-password-file", "sasl-token-file", "tls-ca", "tls-cert"];

impl RegistryFlags {
    /// Returns the client of the selected registry. It connects with its first request.
    pub(crate) fn open(&self, session: &Session) -> Result<Registry, CommandError> {
        let Some(url) = &self.registry else { return Ok(Registry::of(session.client.clone())) };
        let (user, password, token) = (&self.registry_user, &self.registry_password_file, &self.registry_token_file);
        open_url(session, "--registry", url, [user, password, token, &self.registry_ca, &self.registry_cert])
    }

    /// Returns whether the flags select another registry.
    pub(crate) fn is_given(&self) -> bool {
        self.registry.is_some()
    }
}

impl SourceRegistryFlags {
    /// Like [`RegistryFlags::open`].
    pub(crate) fn open(&self, session: &Session) -> Result<Registry, CommandError> {
        let (user, password, token) = (&self.from_user, &self.from_password_file, &self.from_token_file);
        open_url(session, "--from", &self.from, [user, password, token, &self.from_ca, &self.from_cert])
    }
}

fn open_url(
    session: &Session,
    flag: &'static str,
    url: &str,
    values: [&Option<String>; 5],
) -> Result<Registry, CommandError> {
    let url = parse_url(flag, url)?;
    let given = LIKE_FLAGS.into_iter().zip(values).filter_map(|(name, value)| Some((name.to_owned(), value.clone()?)));
    let given = BTreeMap::from_iter(given);
    let has_tls = url.starts_with("https://");
    if !has_tls && given.keys().any(|name| name.starts_with("tls-")) {
        return Err(CommandError::usage(format!("{flag}-ca and {flag}-cert need an address with https://")));
    }
    let options = SecurityFlags::from_named(&given).options(|_| None)?;
    let tls = has_tls.then(|| options.tls()).transpose();
    let tls = tls.map_err(|error| error.hint(format!("{flag}-ca and {flag}-cert name files in the format PEM")))?;
    let http = HttpSession::start(url.clone(), authorization(&options), tls, RESPONSE_BYTES_MAX)
        .map_err(|error| CommandError::local(format!("cannot start a thread: {error}")))?;
    Ok(Registry::over(Rc::new(RegistryAtUrl { flag, url, http, timeout: session.client.config().timeout })))
}

/// Returns the address of a registry with its scheme, and without a slash at the end.
fn parse_url(flag: &str, text: &str) -> Result<String, CommandError> {
    // The text is never quoted, because it may contain a secret.
    if text.contains('@') {
        return Err(CommandError::usage(format!("{flag} must not contain credentials, which other users could see"))
            .hint(format!("use {flag}-user and {flag}-password-file")));
    }
    let (scheme, rest) = text.trim().split_once("://").unwrap_or(("http", text.trim()));
    let (scheme, rest) = (scheme.to_ascii_lowercase(), rest.trim_end_matches('/'));
    let authority = rest.split('/').next().unwrap_or_default();
    let port = authority.rsplit(']').next().and_then(|end| end.split_once(':')).map(|(_, port)| port);
    let is_valid = ["http", "https"].contains(&&scheme[..])
        && !authority.is_empty()
        && port.is_none_or(|port| port.parse::<u16>().is_ok())
        && !rest.contains(|c: char| !c.is_ascii_graphic() || "?#,".contains(c));
    match is_valid {
        true => Ok(format!("{scheme}://{rest}")),
        false => Err(CommandError::usage(format!("{flag} takes one address, like http://localhost:8081"))),
    }
}

/// A registry that is reached over HTTP.
struct RegistryAtUrl {
    /// The flag that has named it.
    flag: &'static str,
    url: String,
    http: HttpSession,
    timeout: Duration,
}

impl RegistryTransport for RegistryAtUrl {
    fn call<'a>(
        &'a self,
        method: &'static str,
        target: &'a str,
        body: Bytes,
    ) -> rt::BorrowingFuture<'a, Result<RegistryResponse, RegistryFailure>> {
        let RegistryAtUrl { flag, url, http, timeout } = self;
        Box::pin(async move {
            let late = |_| ClientError::Timeout { what: format!("a request to {url}"), after: *timeout, last: None };
            let answer = rt::timeout(*timeout, http.send(method, target, body)).await.map_err(late)?;
            let document = answer.map_err(|error| {
                RegistryFailure::Unreachable(format!("no schema registry responds at {url}: {error}"))
            })?;
            if document.status == 401 {
                // The body is left out, because a server may repeat the credentials in it.
                let message = format!("{url} needs valid credentials; give them with {flag}-user or {flag}-token-file");
                return Err(RegistryFailure::Refused { status: 401, code: 401, message });
            }
            Ok(RegistryResponse { status: document.status, body: document.body.into() })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_completed_or_refused_without_being_quoted() {
        for (text, expected) in [
            ("localhost:8081", Some("http://localhost:8081")),
            (" HTTPS://r.example/apis/ccompat/v7/ ", Some("https://r.example/apis/ccompat/v7")),
            ("http://[::1]:8081", Some("http://[::1]:8081")),
            ("https://ann:secret@r.example", None),
            ("ann:secret", None),
            ("http://r.example?token=secret", None),
            ("http://a:1,http://b:1", None),
            ("ftp://r.example", None),
            ("", None),
        ] {
            let parsed = parse_url("--from", text);
            assert_eq!(parsed.as_deref().ok(), expected, "{text}");
            assert!(!format!("{parsed:?}").contains("secret"), "{parsed:?}");
        }
    }
}
