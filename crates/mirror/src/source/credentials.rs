//! The credentials for a source, as the controller's log stores them.

use ailurus_client::Security;
use ailurus_rt as rt;
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_security::sealed;
use ailurus_security::tls::{self, Pem, TlsIdentity};
use ailurus_settings::{BrokerConfig, Secret};
use ailurus_wire::alter_mirror::SourceCredentials;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// Maximum size of the credentials in bytes. All authorities of an operating system have a quarter.
const BYTES_MAX: usize = 1 << 20;

/// The content of the sealed bytes.
#[derive(Serialize, Deserialize)]
struct StoredCredentials {
    tls: Option<StoredTls>,
    /// The mechanism, the user, and the password or the token.
    login: Option<(String, String, String)>,
}

#[derive(Serialize, Deserialize)]
struct StoredTls {
    /// PEM. Empty for the authorities of the machine.
    trusted: Vec<u8>,
    /// The certificate and the key as PEM.
    identity: Option<(Vec<u8>, Vec<u8>)>,
    verifies_host: bool,
    protocols: Vec<String>,
    cipher_suites: Vec<String>,
}

/// Returns the credentials of a request in their stored form.
///
/// # Errors
/// A sentence for users.
pub(crate) fn seal(given: &SourceCredentials, settings: &BrokerConfig) -> Result<Vec<u8>, String> {
    let tls = given.uses_tls.then(|| StoredTls {
        trusted: given.trusted_certificates.to_vec(),
        identity: (!given.certificate_chain.is_empty())
            .then(|| (given.certificate_chain.to_vec(), given.private_key.to_vec())),
        verifies_host: given.verifies_host,
        protocols: given.protocols.iter().map(ToString::to_string).collect(),
        cipher_suites: given.cipher_suites.iter().map(ToString::to_string).collect(),
    });
    let login = (!given.mechanism.is_empty())
        .then(|| (given.mechanism.to_string(), given.user.to_string(), given.secret.to_string()));
    let key = key(settings).filter(|_| tls.is_some() || login.is_some());
    let plain = Zeroizing::new(postcard::to_allocvec(&StoredCredentials { tls, login }).expect("it is plain data"));
    if plain.len() > BYTES_MAX {
        return Err(format!("the credentials have {} bytes, and at most {BYTES_MAX} are allowed", plain.len()));
    }
    Ok(sealed::seal(&plain, key, rt::secret_bytes()))
}

/// Returns the protection of connections that the result of [`seal`] describes.
///
/// # Errors
/// A sentence for users.
pub(super) async fn open(stored: &[u8], settings: &BrokerConfig) -> Result<Security, String> {
    let credentials = sealed::unseal(stored, key(settings)).and_then(|plain| postcard::from_bytes(&plain).ok());
    let StoredCredentials { tls, login } =
        credentials.ok_or("the credentials were stored with another mirror.secret.key than this broker has")?;
    let mut security = Security::default();
    if let Some((name, user, secret)) = login {
        let mechanism = Mechanism::from_name(&name).ok_or("the mechanism of SASL is not supported")?;
        security.login = Some(Login::password(mechanism, &user, &Zeroizing::new(secret)));
    }
    if let Some(stored) = tls {
        let options = options(stored).await.map_err(|error| error.to_string())?;
        if options.trusted.is_empty() {
            return Err("the broker's machine trusts no authority: name one with ssl.truststore.location".to_owned());
        }
        security.tls = Some(tls::client_config(&options, rt::unix_ms).map_err(|error| error.to_string())?);
    }
    Ok(security)
}

async fn options(stored: StoredTls) -> Result<tls::ClientOptions, tls::TlsConfigError> {
    let StoredTls { trusted, identity, verifies_host, protocols, cipher_suites } = stored;
    let trusted = match trusted.is_empty() {
        true => rt::run_blocking(|| rustls_native_certs::load_native_certs().certs).await,
        false => tls::certificates(&Pem::new("the truststore for the source", trusted))?,
    };
    let parse = |(chain, key)| {
        TlsIdentity::parse(&Pem::new("the certificate for the source", chain), &Pem::new("the key for the source", key))
    };
    Ok(tls::ClientOptions {
        trusted,
        identity: identity.map(parse).transpose()?,
        verifies_host,
        protocols,
        cipher_suites,
    })
}

fn key(settings: &BrokerConfig) -> Option<&str> {
    settings.mirror_secret_key.as_ref().map(Secret::expose).filter(|key| !key.is_empty())
}
