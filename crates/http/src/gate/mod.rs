//! Decides from the head of a request who its caller claims to be.
//!
//! | rule | admin | console | registry, proxy and catalog |
//! |---|---|---|---|
//! | page of another site | served | refused | refused |
//! | client certificate | counts | ignored | counts |
//! | `Authorization: Session` | unusable | a session | unusable |
//! | password | verified | only if Kafka's would be | only if Kafka's would be |
//! | no credentials: Kafka listener | irrelevant | any is open | one is open at this address |
//! | no credentials: address | by the setting | by the setting | any |
//! | loopback with a proxy's header | local | remote | irrelevant |
//! | no credentials: `Host` is checked | with `loopback` | always | on the loopback address |
//! | with `Host`: `Origin` over plain HTTP | ignored | checked | checked |
//! | `Host` that is not ASCII | checked as text | counts as missing | foreign |
//!
//! The gate sees no secrets of the cluster. [`crate::ShardCalls::verify`] checks what it returns.

mod browsers;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr};

use ailurus_security::http::Credentials;
use ailurus_security::sasl::Failure;
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HOST};

use self::browsers::{host_of_origin, is_browser, is_local, is_same_origin, may_be_rebound, without_port};
use crate::connections::HttpPeer;

/// The headers by which a proxy shows that the connection's address is not the user's.
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];

/// The address of a listener that is reached at every address of the broker.
const EVERYWHERE: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The rules of one server for its callers.
#[derive(Clone, Debug)]
pub struct HttpGate {
    serves_other_sites: bool,
    accepts_certificates: bool,
    accepts_sessions: bool,
    accepts_passwords: bool,
    /// A request without credentials must have reached one of these addresses of the broker.
    open_addresses: Vec<IpAddr>,
    anonymous: Anonymous,
    /// The headers with which a request does not count as one from the loopback address.
    remote_headers: &'static [&'static str],
    host_check: HostCheck,
    /// The names that pass the check of `Host` although they are not local.
    allowed_hosts: Vec<String>,
    /// The origin at which a reverse proxy offers the server.
    own_origin: Option<String>,
    non_ascii_host: NonAsciiHost,
}

/// The addresses from which requests need no credentials.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Anonymous {
    /// No address.
    None,
    /// The loopback addresses.
    #[default]
    Loopback,
    /// Every address.
    All,
}

/// The requests without credentials that must name a known host.
#[derive(Clone, Copy, Debug)]
enum HostCheck {
    Never,
    /// Requests that a browser sends to the loopback address.
    LocalBrowsers,
    Always,
}

/// The meaning of a header `Host` with bytes other than visible ASCII. Browsers send none.
#[derive(Clone, Copy, Debug)]
enum NonAsciiHost {
    Text,
    Missing,
    Foreign,
}

/// The identity that a request presents. It has no `Debug` output, because it contains secrets.
#[derive(Clone, PartialEq, Eq)]
pub enum PresentedIdentity {
    /// The request has no credentials, and needs none.
    Anonymous,
    /// The token of a session, which the server must look up.
    Session(String),
    /// Credentials, which the server must verify.
    Credentials(Credentials),
}

/// The reason why a caller is not admitted. Each server gives it the form of its errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpRefusal {
    /// A page of another site has made a browser send the request.
    #[error("pages of other sites may not use this API")]
    OtherSite,
    /// A password would give its user a right that the user lacks as a Kafka client.
    #[error("passwords need an authorizer, or a listener that accepts them")]
    Password,
    /// The request has no credentials, and a Kafka client would need them.
    #[error("send the credentials of a user of this cluster")]
    ClusterClosed,
    /// The request has no credentials, and every address needs them.
    #[error("send the credentials of a user of this cluster")]
    AnonymousOff,
    /// The request has no credentials, and does not come from this machine.
    #[error("send the credentials of a user of this cluster")]
    Remote,
    /// The request has no credentials, and names a host that a stranger may control.
    #[error("send credentials, or name this host as localhost or by its address")]
    ForeignHost,
    /// The request has no credentials, and comes from a page at a host that a stranger may control.
    #[error("a page at this host needs credentials, unless the listener's advertised URL names the host")]
    ForeignPage,
    /// The credentials are wrong.
    #[error("the user, the password or the token is wrong")]
    WrongCredentials,
    /// The token cannot be verified at the moment.
    #[error("{}", Failure::NoKeys)]
    NoKeys,
}

impl Anonymous {
    /// Returns the choice for a value of a setting. An unknown value opens nothing.
    pub fn named(name: &str) -> Anonymous {
        match name {
            "loopback" => Anonymous::Loopback,
            "all" => Anonymous::All,
            _ => Anonymous::None,
        }
    }
}

impl HttpGate {
    /// Returns the rules for metrics and probes. These routes only read, and show no records.
    pub fn admin(anonymous: Anonymous) -> HttpGate {
        HttpGate {
            serves_other_sites: true,
            accepts_certificates: true,
            accepts_sessions: false,
            accepts_passwords: true,
            open_addresses: vec![EVERYWHERE],
            anonymous,
            remote_headers: &[],
            host_check: if anonymous == Anonymous::All { HostCheck::Never } else { HostCheck::Always },
            allowed_hosts: Vec::new(),
            own_origin: None,
            non_ascii_host: NonAsciiHost::Text,
        }
    }

    /// Returns the rules of the console. `is_cluster_open` says whether a Kafka client needs no
    /// credentials, and `accepts_passwords` whether a stored user gains no right through HTTP.
    pub fn console(
        anonymous: Anonymous,
        allowed_hosts: Vec<String>,
        is_cluster_open: bool,
        accepts_passwords: bool,
    ) -> HttpGate {
        HttpGate {
            serves_other_sites: false,
            // The console shares the admin port, and a certificate may be meant for metrics alone.
            accepts_certificates: false,
            accepts_sessions: true,
            accepts_passwords,
            open_addresses: if is_cluster_open { vec![EVERYWHERE] } else { Vec::new() },
            anonymous,
            remote_headers: &PROXY_HEADERS,
            host_check: HostCheck::Always,
            allowed_hosts,
            own_origin: None,
            non_ascii_host: NonAsciiHost::Missing,
        }
    }

    /// Returns the rules of a listener for applications, which is bound to `listener`.
    /// `open_addresses` are those of the Kafka listeners that need no credentials.
    pub fn rest(listener: IpAddr, open_addresses: Vec<IpAddr>, accepts_passwords: bool) -> HttpGate {
        HttpGate {
            serves_other_sites: false,
            accepts_certificates: true,
            accepts_sessions: false,
            accepts_passwords,
            open_addresses,
            anonymous: Anonymous::All,
            remote_headers: &[],
            host_check: if is_loopback(listener) { HostCheck::Always } else { HostCheck::LocalBrowsers },
            allowed_hosts: Vec::new(),
            own_origin: None,
            non_ascii_host: NonAsciiHost::Foreign,
        }
    }

    /// Returns the rules for a server that a reverse proxy offers at `url`.
    #[must_use]
    pub fn advertised_at(mut self, url: &str) -> HttpGate {
        let (scheme, rest) = url.split_once("://").expect("the setting is checked to be a URL");
        let host = rest.split('/').next().unwrap_or_default();
        let host = host.strip_suffix(if scheme == "https" { ":443" } else { ":80" }).unwrap_or(host);
        self.allowed_hosts.push(without_port(host).to_owned());
        HttpGate { own_origin: Some(format!("{scheme}://{host}")), ..self }
    }

    /// Returns the identity that a request presents. The header `Authorization` takes precedence
    /// over a certificate, and a request with either is never anonymous.
    ///
    /// # Errors
    /// The rules refuse the request, whatever its credentials would prove.
    pub fn decide(&self, peer: &HttpPeer, headers: &HeaderMap) -> Result<PresentedIdentity, HttpRefusal> {
        if !self.serves_other_sites && !is_same_origin(headers, self.own_origin.as_deref()) {
            return Err(HttpRefusal::OtherSite);
        }
        let header = headers.get(AUTHORIZATION).map(|value| value.as_bytes());
        if let Some(token) = header.and_then(|value| value.strip_prefix(b"Session ")).filter(|_| self.accepts_sessions)
        {
            return Ok(PresentedIdentity::Session(String::from_utf8_lossy(token).into_owned()));
        }
        let credentials = match header {
            Some(value) => Credentials::parse(value),
            None if self.accepts_certificates => peer.certificate.clone(),
            None => Credentials::None,
        };
        match credentials {
            Credentials::None => self.admit_anonymous(peer, headers).map(|()| PresentedIdentity::Anonymous),
            Credentials::Basic(..) if !self.accepts_passwords => Err(HttpRefusal::Password),
            credentials => Ok(PresentedIdentity::Credentials(credentials)),
        }
    }

    /// Checks that a request needs no credentials, whether it has some or not.
    ///
    /// # Errors
    /// The first rule by which it needs them.
    pub fn admit_anonymous(&self, peer: &HttpPeer, headers: &HeaderMap) -> Result<(), HttpRefusal> {
        let is_near = is_loopback(peer.address) && !self.remote_headers.iter().any(|name| headers.contains_key(*name));
        let checks_host = match self.host_check {
            HostCheck::Never => false,
            HostCheck::LocalBrowsers => is_loopback(peer.reached) && is_browser(headers),
            HostCheck::Always => true,
        };
        match self.anonymous {
            _ if !self.is_open_at(peer.reached) => Err(HttpRefusal::ClusterClosed),
            Anonymous::None => Err(HttpRefusal::AnonymousOff),
            Anonymous::Loopback if !is_near => Err(HttpRefusal::Remote),
            _ if checks_host && !self.knows_host(headers) => Err(HttpRefusal::ForeignHost),
            _ if checks_host && !self.serves_other_sites && !self.knows_page(headers) => Err(HttpRefusal::ForeignPage),
            _ => Ok(()),
        }
    }

    /// Checks the name by which a browser has reached a reverse proxy that replaces `Host`.
    fn knows_page(&self, headers: &HeaderMap) -> bool {
        !may_be_rebound(headers) || host_of_origin(headers).is_none_or(|host| self.is_known(host))
    }

    fn is_known(&self, host: &str) -> bool {
        is_local(host) || self.allowed_hosts.iter().any(|allowed| allowed.eq_ignore_ascii_case(without_port(host)))
    }

    /// Returns whether a client that has `reached` this address of the broker could also reach an
    /// open address. A process on the same machine reaches them all.
    fn is_open_at(&self, reached: IpAddr) -> bool {
        let reached = reached.to_canonical();
        self.open_addresses
            .iter()
            .any(|open| open.is_unspecified() || open.to_canonical() == reached || reached.is_loopback())
    }

    /// Returns whether a stranger cannot have pointed the request's host name at this broker.
    fn knows_host(&self, headers: &HeaderMap) -> bool {
        let Some(header) = headers.get(HOST) else { return true };
        match (header.to_str(), self.non_ascii_host) {
            (Ok(host), _) => self.is_known(host),
            (Err(_), NonAsciiHost::Text) => self.is_known(&String::from_utf8_lossy(header.as_bytes())),
            (Err(_), NonAsciiHost::Missing) => true,
            (Err(_), NonAsciiHost::Foreign) => false,
        }
    }
}

fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}
