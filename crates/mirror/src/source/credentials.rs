//! The credentials for a source, as the controller's log stores them.

use std::collections::BTreeMap;

use ailurus_client::Security;
use ailurus_model::FormatLevel;
use ailurus_rt as rt;
use ailurus_security::login::{BearerSource, LoginPlan, names};
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_security::sealed;
use ailurus_security::tls::{self, Pem, TlsIdentity};
use ailurus_settings::{BrokerConfig, Secret};
use ailurus_wire::alter_mirror::SourceCredentials;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::supplies::{self, SourceSupplies};

/// Maximum size of the credentials in bytes. All authorities of an operating system have a quarter.
const BYTES_MAX: usize = 1 << 20;
/// Maximum number of properties of a login.
const PROPERTIES_MAX: usize = 1000;

/// The content of the sealed bytes.
#[derive(Serialize, Deserialize)]
struct StoredCredentials {
    tls: Option<StoredTls>,
    /// The mechanism, the user, and the password or the token.
    login: Option<(String, String, String)>,
}

/// The properties of a login. They follow [`StoredCredentials`] whose mechanism is
/// [`names::LISTED_MECHANISM`].
#[derive(Serialize, Deserialize)]
struct StoredLogin {
    properties: BTreeMap<String, String>,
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

/// Returns whether the credentials of a request include a secret.
pub(crate) fn has_secret(given: &SourceCredentials) -> bool {
    let is_secret = |name: &str| name == names::PASSWORD || name == names::TOKEN || name.contains("secret");
    !given.secret.is_empty()
        || !given.private_key.is_empty()
        || given.login_properties.iter().any(|it| is_secret(&it.name))
}

/// Returns the credentials of a request in their stored form.
///
/// # Errors
/// A sentence for users.
pub(crate) fn seal(given: &SourceCredentials, settings: &BrokerConfig, level: FormatLevel) -> Result<Vec<u8>, String> {
    let tls = given.uses_tls.then(|| StoredTls {
        trusted: given.trusted_certificates.to_vec(),
        identity: (!given.certificate_chain.is_empty())
            .then(|| (given.certificate_chain.to_vec(), given.private_key.to_vec())),
        verifies_host: given.verifies_host,
        protocols: given.protocols.iter().map(ToString::to_string).collect(),
        cipher_suites: given.cipher_suites.iter().map(ToString::to_string).collect(),
    });
    let listed = listed_login(given, settings, level)?;
    let login = match listed {
        Some(_) => Some((names::LISTED_MECHANISM.to_owned(), String::new(), String::new())),
        None if given.mechanism.is_empty() => None,
        None => Some((given.mechanism.to_string(), given.user.to_string(), given.secret.to_string())),
    };
    let key = key(settings).filter(|_| tls.is_some() || login.is_some());
    let stored = StoredCredentials { tls, login };
    let plain = match listed {
        Some(listed) => postcard::to_vec(&(stored, listed)),
        None => postcard::to_vec(&stored),
    };
    let plain = Zeroizing::new(plain.expect("it is plain data"));
    if plain.len() > BYTES_MAX {
        return Err(format!("the credentials have {} bytes, and at most {BYTES_MAX} are allowed", plain.len()));
    }
    Ok(sealed::seal(&plain, key, rt::secret_bytes()))
}

/// Returns the properties to store, unless the request's mechanism, user and secret are its login.
fn listed_login(
    given: &SourceCredentials,
    settings: &BrokerConfig,
    level: FormatLevel,
) -> Result<Option<StoredLogin>, String> {
    match given.login_properties.len() {
        0 => return Ok(None),
        1..=PROPERTIES_MAX => {}
        count => return Err(format!("the login has {count} properties, and at most {PROPERTIES_MAX} are allowed")),
    }
    let mut properties =
        BTreeMap::from_iter(given.login_properties.iter().map(|it| (it.name.to_string(), it.value.to_string())));
    let plan = LoginPlan::parse(&properties).map_err(|error| error.to_string())?;
    // A file may be that of the operator's machine. The request then has its token.
    if let Some(file @ BearerSource::File(_)) = plan.source.as_ref().filter(|_| !given.secret.is_empty()) {
        if level < FormatLevel::THIRD {
            return Ok(None);
        }
        if supplies::admit(file, settings).is_err() {
            properties.insert(names::TOKEN.to_owned(), given.secret.to_string());
        }
    }
    level.allows(FormatLevel::THIRD, "a mirror with renewed tokens, IAM, Kerberos or a delegation token")?;
    Ok(Some(StoredLogin { properties }))
}

/// Returns the protection of connections that the result of [`seal`] describes.
///
/// # Errors
/// A sentence for users.
pub(super) async fn open(
    stored: &[u8],
    settings: &BrokerConfig,
    supplies: &SourceSupplies,
) -> Result<Security, String> {
    let plain = sealed::unseal(stored, key(settings));
    let plain = plain.ok_or("the credentials were stored with another mirror.secret.key than this broker has")?;
    let ((tls, plan), mut security) = (decode(&plain)?, Security::default());
    if let Some(LoginPlan { login, source, kerberos }) = plan {
        if matches!(source, Some(BearerSource::Aws(_))) && tls.as_ref().is_some_and(|tls| !tls.verifies_host) {
            return Err("IAM needs verified host names; remove ssl.endpoint.identification.algorithm".to_owned());
        }
        security.login = Some(login);
        security.tokens = source.map(|source| supplies.get(stored, source, settings)).transpose()?;
        security.tickets = kerberos.map(|identity| supplies.tickets(stored, identity, settings)).transpose()?;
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

fn decode(plain: &[u8]) -> Result<(Option<StoredTls>, Option<LoginPlan>), String> {
    let incomplete = |_| "the credentials are incomplete";
    let (StoredCredentials { tls, login }, rest) = postcard::take_from_bytes(plain).map_err(incomplete)?;
    let Some((name, user, secret)) = login else { return Ok((tls, None)) };
    let plan = if name == names::LISTED_MECHANISM {
        let StoredLogin { properties } = postcard::from_bytes(rest).map_err(incomplete)?;
        LoginPlan::parse(&properties).map_err(|error| error.to_string())?
    } else {
        // A login with GSSAPI is always a list of properties.
        let mechanism = Mechanism::from_name(&name).filter(|it| *it != Mechanism::Gssapi);
        let mechanism = mechanism.ok_or("the mechanism of SASL is not supported")?;
        LoginPlan::fixed(Login::password(mechanism, &user, &Zeroizing::new(secret)))
    };
    Ok((tls, Some(plan)))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_bytes_of_each_level_are_read() {
        let login = |plain: &[u8]| decode(plain).map(|(_, plan)| plan.unwrap().login);
        assert_eq!(login(b"\x00\x01\x05PLAIN\x01u\x01p"), Ok(Login::password(Mechanism::Plain, "u", "p")));
        let third = b"\x00\x01\x0aPROPERTIES\x00\x00\x03\
                      \x0dsasl.password\x01p\x14sasl.scram.delegated\x04true\x0dsasl.username\x01u";
        assert_eq!(login(third), Ok(Login::delegation_token(Mechanism::ScramSha512, "u", "p")));
        assert!((0..third.len()).all(|len| login(&third[..len]).is_err()));
    }
}
