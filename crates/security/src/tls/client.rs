//! The configuration of the end that connects.

use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::CertificateDer;

use super::algorithms::{Algorithms, Clock, Time};
use super::error::TlsConfigError;
use super::identity::TlsIdentity;
use super::trust::Trust;
use super::verify::{ServerCheck, ServerNames};

/// The TLS settings of a client.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// The certificates of the trusted CAs.
    pub trusted: Vec<CertificateDer<'static>>,
    /// The client's key and certificate, if the server asks for them.
    pub identity: Option<TlsIdentity>,
    /// Whether the server's certificate must name the host to which the client connects.
    pub verifies_host: bool,
    /// `ssl.enabled.protocols`. Empty means all.
    pub protocols: Vec<String>,
    /// `ssl.cipher.suites`. Empty means all.
    pub cipher_suites: Vec<String>,
}

/// Returns the configuration for a client.
pub fn client_config(options: &ClientOptions, clock: Clock) -> Result<Arc<ClientConfig>, TlsConfigError> {
    if options.trusted.is_empty() {
        return Err(TlsConfigError::NoTruststore("a client"));
    }
    options.identity.iter().try_for_each(|identity| identity.check_dates(clock() / 1000))?;
    let algorithms = Algorithms::select(&options.protocols, &options.cipher_suites)?;
    let check = ServerCheck {
        trust: Trust::new(&options.trusted)?,
        names: if options.verifies_host { ServerNames::Host } else { ServerNames::Any },
    };
    Ok(build(&algorithms, check, options.identity.as_ref(), clock))
}

pub(super) fn build(
    algorithms: &Algorithms,
    check: ServerCheck,
    identity: Option<&TlsIdentity>,
    clock: Clock,
) -> Arc<ClientConfig> {
    let builder = ClientConfig::builder_with_details(algorithms.provider.clone(), Arc::new(Time(clock)))
        .with_protocol_versions(&algorithms.versions)
        .expect("each version has a cipher suite")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(check));
    let mut config = match identity {
        Some(identity) => builder.with_client_cert_resolver(identity.resolver()),
        None => builder.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    Arc::new(config)
}
