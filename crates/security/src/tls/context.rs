//! The checked TLS configuration of one listener, for one version of its files.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, ServerConfig, client::danger::ServerCertVerifier};

use super::algorithms::{Algorithms, Clock, Time};
use super::brokers::BrokerSubjects;
use super::certificate::Certificate;
use super::client;
use super::error::TlsConfigError;
use super::identity::TlsIdentity;
use super::mapping::MappingRules;
use super::trust::Trust;
use super::verify::{ClientCheck, ServerCheck, ServerNames, verify_host};

/// The expiry of a certificate is announced this many seconds before, or after three quarters of
/// its lifetime if that is later. Tools that renew certificates do so after two thirds.
const NOTICE_SECONDS: i64 = 14 * 24 * 3600;

/// `ssl.client.auth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// Clients are not asked for a certificate.
    None,
    /// A client may send a certificate, which must then be trusted.
    Requested,
    /// A client must send a trusted certificate.
    Required,
}

/// The kind of the other ends of a listener.
#[derive(Clone, Debug)]
pub enum Peers {
    /// Clients of Kafka or of HTTP.
    Clients {
        /// Whether they have certificates.
        auth: ClientAuth,
        /// `ssl.principal.mapping.rules`.
        rules: MappingRules,
        /// The hosts to which they connect.
        hosts: Vec<String>,
    },
    /// Other brokers. Both ends must have the certificate of a broker.
    Brokers {
        /// `cluster.ssl.principals`.
        subjects: String,
    },
}

/// The TLS settings of a listener, apart from its key and certificates.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The kind of the other ends.
    pub peers: Peers,
    /// `ssl.enabled.protocols`. Empty means all.
    pub protocols: Vec<String>,
    /// `ssl.cipher.suites`. Empty means all.
    pub cipher_suites: Vec<String>,
}

/// The certificate that expires first, of a chain and the trusted CA that has issued it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The subject of the certificate.
    pub subject: String,
    /// The end of its validity, in seconds since 1970.
    pub at: i64,
    /// The time from which operators are warned.
    pub notice_at: i64,
}

/// The configurations of rustls for a listener.
#[derive(Debug)]
pub struct Context {
    pub(super) server: Arc<ServerConfig>,
    /// For connections to other brokers.
    pub(super) client: Option<Arc<ClientConfig>>,
    pub(super) rules: MappingRules,
    /// The time at which the listener stops working, unless its certificates are renewed.
    pub expiry: Expiry,
    /// Likely mistakes, with which some clients can still connect.
    pub warnings: Vec<String>,
}

impl Context {
    /// Checks and combines the parts of a configuration. `trusted` is empty without a truststore.
    pub fn new(
        options: &ServerOptions,
        identity: &TlsIdentity,
        trusted: &[CertificateDer<'static>],
        clock: Clock,
    ) -> Result<Context, TlsConfigError> {
        identity.check_dates(clock() / 1000)?;
        let algorithms = Algorithms::select(&options.protocols, &options.cipher_suites)?;
        let parts = ContextInputs { identity, trust: Trust::new(trusted)?, algorithms, clock };
        parts.check_key_type()?;
        let authority = authority_of(identity, trusted);
        let expiry = expiry(identity, authority.as_ref().ok().and_then(Option::as_ref));
        match &options.peers {
            Peers::Clients { auth, rules, hosts } => {
                // The truststore is for clients, which may have another CA than the listener.
                let mut warnings = Vec::from_iter(authority.err().map(|error| error.to_string()));
                warnings.extend(hosts.iter().filter_map(|host| missing_host(identity, host)));
                warnings.extend(parts.algorithms.left_out.iter().map(|name| format!("{name} is not available")));
                let server = parts.for_clients(*auth)?;
                Ok(Context { server, client: None, rules: rules.clone(), expiry, warnings })
            }
            Peers::Brokers { subjects } => {
                authority?;
                let (server, client) = parts.for_brokers(subjects)?;
                Ok(Context { server, client: Some(client), rules: MappingRules::default(), expiry, warnings: vec![] })
            }
        }
    }
}

/// The inputs that all configurations of a context share.
struct ContextInputs<'a> {
    identity: &'a TlsIdentity,
    trust: Trust,
    algorithms: Algorithms,
    clock: Clock,
}

impl ContextInputs<'_> {
    fn check_key_type(&self) -> Result<(), TlsConfigError> {
        let key = self.identity.certified.key.algorithm();
        if self.algorithms.provider.cipher_suites.iter().any(|suite| suite.usable_for_signature_algorithm(key)) {
            return Ok(());
        }
        let reason = format!("no suite works with the {key:?} key of {}", self.identity.place);
        Err(TlsConfigError::Setting { setting: "ssl.cipher.suites", reason })
    }

    /// Returns the check of clients that must have a certificate. `setting` asks for it.
    fn client_check(&self, setting: &'static str) -> Result<ClientCheck, TlsConfigError> {
        match self.trust.subjects.is_empty() {
            true => Err(TlsConfigError::NoTruststore(setting)),
            false => Ok(ClientCheck { trust: self.trust.clone(), is_mandatory: true, subjects: None }),
        }
    }

    fn for_clients(&self, auth: ClientAuth) -> Result<Arc<ServerConfig>, TlsConfigError> {
        if auth == ClientAuth::None {
            return Ok(self.server(WebPkiClientVerifier::no_client_auth()));
        }
        let check = ClientCheck { is_mandatory: auth == ClientAuth::Required, ..self.client_check("ssl.client.auth")? };
        Ok(self.server(Arc::new(check)))
    }

    fn server(&self, check: Arc<dyn ClientCertVerifier>) -> Arc<ServerConfig> {
        let mut config =
            ServerConfig::builder_with_details(self.algorithms.provider.clone(), Arc::new(Time(self.clock)))
                .with_protocol_versions(&self.algorithms.versions)
                .expect("each version has a cipher suite")
                .with_client_cert_verifier(check)
                .with_cert_resolver(self.identity.resolver());
        config.ignore_client_order = true;
        // A resumed session would skip the check of a certificate that has expired in the meantime.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Arc::new(config)
    }

    /// Returns both configurations of a broker, after checking that they accept each other.
    fn for_brokers(&self, subjects: &str) -> Result<(Arc<ServerConfig>, Arc<ClientConfig>), TlsConfigError> {
        let subjects = BrokerSubjects::parse(subjects, &self.identity.certificate().subject)?;
        let (own, intermediates) = self.identity.certified.cert.split_first().expect("a chain is not empty");
        subjects.check(own)?;
        let of_clients = ClientCheck { subjects: Some(subjects.clone()), ..self.client_check("cluster.ssl.mode")? };
        let of_servers = ServerCheck { trust: self.trust.clone(), names: ServerNames::Brokers(subjects) };
        let (now, any_host) = (Time(self.clock).now(), ServerName::from(std::net::Ipv4Addr::LOCALHOST));
        of_clients
            .verify_client_cert(own, intermediates, now)
            .and_then(|_| of_servers.verify_server_cert(own, intermediates, &any_host, &[], now))
            .map_err(|error| TlsConfigError::UnfitForBrokers {
                place: self.identity.place.clone(),
                reason: match error {
                    rustls::Error::InvalidCertificate(CertificateError::Other(reason)) => reason.to_string(),
                    other => other.to_string(),
                },
            })?;
        let client = client::build(&self.algorithms, of_servers, Some(self.identity), self.clock);
        Ok((self.server(Arc::new(of_clients)), client))
    }
}

/// Returns the trusted CA that has issued the chain, if the chain needs one and there is a
/// truststore. Of several with the same name, it is the one that is valid for longest.
fn authority_of(
    identity: &TlsIdentity,
    trusted: &[CertificateDer<'static>],
) -> Result<Option<Certificate>, TlsConfigError> {
    let last = identity.chain.last().expect("a chain is not empty");
    let has_issued = |ca: &Certificate| identity.chain.iter().any(|issued| issued.issuer == ca.subject);
    let decoded = trusted.iter().filter_map(|der| Certificate::decode(der, "the truststore").ok());
    let needs_issuer = !last.is_self_issued() && !trusted.contains(&identity.certified.cert[0]);
    match decoded.filter(has_issued).max_by_key(|ca| ca.not_after) {
        None if !trusted.is_empty() && needs_issuer => {
            Err(TlsConfigError::Incomplete { place: identity.place.clone(), issuer: last.issuer.clone() })
        }
        found => Ok(found),
    }
}

fn expiry(identity: &TlsIdentity, authority: Option<&Certificate>) -> Expiry {
    let all = identity.chain.iter().chain(authority);
    let first = all.min_by_key(|certificate| certificate.not_after).expect("a chain is not empty");
    let notice = NOTICE_SECONDS.min((first.not_after - first.not_before) / 4);
    Expiry { subject: first.subject.clone(), at: first.not_after, notice_at: first.not_after - notice }
}

/// Returns a warning if a client that connects to `host` would refuse the certificate.
pub(super) fn missing_host(identity: &TlsIdentity, host: &str) -> Option<String> {
    if ServerName::try_from(host).is_ok_and(|name| verify_host(&identity.certified.cert[0], &name).is_ok()) {
        return None;
    }
    Some(format!(
        "the advertised host {host} is not among the subject alternative names of the certificate in {}, which are \
         [{}]; clients that verify the host will refuse it",
        identity.place,
        identity.certificate().hosts.join(", ")
    ))
}
