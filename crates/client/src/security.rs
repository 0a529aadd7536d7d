//! The protection of a client's connections: TLS, and authentication with SASL.

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::login::BearerSource;
use ailurus_security::sasl::{ClientExchange, Login};
use ailurus_security::tls::rustls;
use ailurus_wire::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ailurus_wire::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ailurus_wire::{ErrorCode, Request, Str};

use crate::ClientError;
use crate::bearer::BearerSupply;

/// The part of a session, in percent, after which the client authenticates again (KIP-368). The
/// rest allows for the time that a request takes to reach the broker.
const SESSION_PERCENT_USED: u32 = 80;

/// The beginning of the reason why a login fails before the broker has looked at its credentials.
pub(crate) const NOT_OFFERED: &str = "this listener does not";

/// The protection of a client's connections. By default there is none.
#[derive(Clone, Debug, Default)]
pub struct Security {
    /// If set, connections use TLS.
    pub tls: Option<Arc<rustls::ClientConfig>>,
    /// If set, the client authenticates with SASL.
    pub login: Option<Login>,
    /// If set, each login takes its token from here.
    pub tokens: Option<Rc<BearerSupply>>,
}

impl Security {
    /// Returns the login for this broker, with the current token.
    pub(crate) async fn login_for(&self, host: &str, port: u16) -> Result<Option<Login>, ClientError> {
        let Some((login, tokens)) = self.login.as_ref().zip(self.tokens.as_ref()) else {
            return Ok(self.login.clone());
        };
        let failed = |why| ClientError::Authentication { peer: format!("{}:{port}", host.escape_debug()), why };
        let token = tokens.token_for(host, port).await.map_err(failed)?;
        // Such a token is valid at all clusters of its region. A local proxy may add TLS.
        let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        if matches!(tokens.source(), BearerSource::Aws(_)) && self.tls.is_none() && !is_local {
            return Err(failed("IAM needs TLS; set security.protocol=SASL_SSL".to_owned()));
        }
        Ok(Some(login.with_secret(token.expose())))
    }
}

/// A connection that carries only the requests of SASL for the moment.
pub(crate) trait SaslChannel {
    /// Returns the broker's address.
    fn peer(&self) -> &str;

    /// Sends a request and waits for the response.
    async fn ask<R: Request>(&mut self, request: &R) -> Result<R::Response, ClientError>;
}

/// Authenticates with SASL. Returns the time at which this must be repeated, if the session ends.
pub(crate) async fn log_in(channel: &mut impl SaslChannel, login: &Login) -> Result<Option<rt::Instant>, ClientError> {
    let (peer, mechanism) = (channel.peer().to_owned(), login.mechanism().name());
    let failed = |why: String| ClientError::Authentication { peer: peer.clone(), why };
    let handshake = channel.ask(&SaslHandshakeRequest { mechanism: mechanism.into() }).await?;
    why_refused(mechanism, &handshake).map_or(Ok(()), |why| Err(failed(why)))?;
    let (mut exchange, mut token) = ClientExchange::start(login, rt::secret_bytes());
    loop {
        let sent_at = rt::now();
        let response = channel.ask(&SaslAuthenticateRequest { auth_bytes: token.into() }).await?;
        let SaslAuthenticateResponse { error_code, error_message, auth_bytes, session_lifetime_ms } = response;
        if error_code.is_error() {
            return Err(failed(error_message.as_deref().unwrap_or(error_code.message()).to_owned()));
        }
        match exchange.step(&auth_bytes).map_err(|failure| failed(failure.to_string()))? {
            Some(next) => token = next,
            None => return Ok(usable_time(session_lifetime_ms).map(|time| sent_at + time)),
        }
    }
}

/// Returns the time for which a session is used. `None` means for ever.
fn usable_time(lifetime_ms: i64) -> Option<Duration> {
    // A longer session is renewed early, which does no harm.
    let lifetime_ms = u32::try_from(lifetime_ms.max(0)).unwrap_or(u32::MAX);
    (lifetime_ms > 0).then(|| Duration::from_millis(lifetime_ms.into()) * SESSION_PERCENT_USED / 100)
}

fn why_refused(mechanism: &str, response: &SaslHandshakeResponse) -> Option<String> {
    match response.error_code {
        ErrorCode::None => None,
        ErrorCode::IllegalSaslState => Some(format!("{NOT_OFFERED} use SASL")),
        ErrorCode::UnsupportedSaslMechanism => {
            Some(format!("{NOT_OFFERED} accept {mechanism}, only {}", listed(response)))
        }
        code => Some(code.message().to_owned()),
    }
}

/// Returns the mechanisms that the listener requires, or `None` if it does not use SASL. The broker
/// may close the connection afterwards.
pub(crate) async fn required_mechanisms(channel: &mut impl SaslChannel) -> Option<String> {
    let response = channel.ask(&SaslHandshakeRequest { mechanism: "NONE".into() }).await.ok()?;
    (response.error_code == ErrorCode::UnsupportedSaslMechanism).then(|| listed(&response))
}

fn listed(response: &SaslHandshakeResponse) -> String {
    response.mechanisms.iter().map(Str::as_str).collect::<Vec<_>>().join(", ")
}
