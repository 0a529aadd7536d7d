//! The protection of a client's connections: TLS, and authentication with SASL.

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::login::BearerSource;
use ailurus_security::sasl::{ClientExchange, Login, Mechanism};
use ailurus_security::tls::rustls;
use ailurus_wire::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ailurus_wire::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ailurus_wire::{ErrorCode, Request, Str};

use crate::ClientError;
use crate::bearer::BearerSupply;
use crate::kerberos::{LentTicket, TicketSupply, message_seed};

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
    /// The tickets of a login with GSSAPI.
    pub tickets: Option<Rc<TicketSupply>>,
}

/// The secret of one login at one broker.
pub(crate) enum PreparedLogin {
    /// A password or the current token.
    Secret(Login),
    Ticket(LentTicket),
}

impl PreparedLogin {
    fn mechanism(&self) -> Mechanism {
        match self {
            PreparedLogin::Secret(login) => login.mechanism(),
            PreparedLogin::Ticket(_) => Mechanism::Gssapi,
        }
    }

    fn start(&self) -> (ClientExchange, Vec<u8>) {
        match self {
            PreparedLogin::Secret(login) => ClientExchange::start(login, rt::secret_bytes()),
            PreparedLogin::Ticket(ticket) => ClientExchange::with_ticket(&ticket.credential, &message_seed()),
        }
    }

    /// Reports the broker's refusal. The returned error is retriable if a newer ticket may help.
    fn on_refused(&self, peer: String, why: String) -> ClientError {
        match self {
            PreparedLogin::Ticket(ticket) if ticket.on_refused() => ClientError::Lost { peer, why },
            _ => ClientError::Authentication { peer, why },
        }
    }
}

impl Security {
    /// Returns the login for this broker, with the current token or ticket.
    pub(crate) async fn login_for(&self, host: &str, port: u16) -> Result<Option<PreparedLogin>, ClientError> {
        let Some(login) = &self.login else { return Ok(None) };
        let failed = |why| ClientError::Authentication { peer: format!("{}:{port}", host.escape_debug()), why };
        if login.mechanism() == Mechanism::Gssapi {
            let tickets = self.tickets.as_ref().ok_or_else(|| failed("GSSAPI needs a keytab or a cache".to_owned()))?;
            return Ok(Some(PreparedLogin::Ticket(Box::pin(tickets.ticket_for(host, port)).await.map_err(failed)?)));
        }
        let Some(tokens) = &self.tokens else { return Ok(Some(PreparedLogin::Secret(login.clone()))) };
        let token = tokens.token_for(host, port).await.map_err(failed)?;
        // Such a token is valid at all clusters of its region. A local proxy may add TLS.
        let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        if matches!(tokens.source(), BearerSource::Aws(_)) && self.tls.is_none() && !is_local {
            return Err(failed("IAM needs TLS; set security.protocol=SASL_SSL".to_owned()));
        }
        Ok(Some(PreparedLogin::Secret(login.with_secret(token.expose()))))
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
pub(crate) async fn log_in(
    channel: &mut impl SaslChannel,
    login: &PreparedLogin,
) -> Result<Option<rt::Instant>, ClientError> {
    let (peer, mechanism) = (channel.peer().to_owned(), login.mechanism().name());
    let failed = |why: String| ClientError::Authentication { peer: peer.clone(), why };
    let handshake = channel.ask(&SaslHandshakeRequest { mechanism: mechanism.into() }).await?;
    why_refused(mechanism, &handshake).map_or(Ok(()), |why| Err(failed(why)))?;
    let (mut exchange, mut token) = login.start();
    loop {
        let sent_at = rt::now();
        let response = channel.ask(&SaslAuthenticateRequest { auth_bytes: token.into() }).await?;
        let SaslAuthenticateResponse { error_code, error_message, auth_bytes, session_lifetime_ms } = response;
        if error_code.is_error() {
            return Err(login.on_refused(peer, error_message.as_deref().unwrap_or(error_code.message()).to_owned()));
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
