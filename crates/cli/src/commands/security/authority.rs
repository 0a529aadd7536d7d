//! The CA of a cluster. All keys are ECDSA P-256, which every client supports, and with which a
//! broker signs a handshake about twenty times as fast as with RSA.

use std::time::Duration;

use ailurus_security::tls::{Pem, TlsIdentity};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};

use super::holder::{BROKER_UNIT, Holder};
use crate::output::error::CommandError;

const NAME_PREFIX: &str = "Ailurus CA ";
const AUTHORITY_DAYS: u16 = 3653;
const DAY: Duration = Duration::from_secs(24 * 3600);
/// A certificate is valid from this long before it is issued, because clocks differ.
const CLOCK_SKEW: Duration = Duration::from_secs(3600);

/// A key and its certificate, in PEM.
pub(super) struct Issued {
    pub(super) key: String,
    pub(super) certificate: String,
}

/// A CA with its key.
pub(super) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// The CA's certificate in PEM.
    pub(super) certificate: String,
}

impl Authority {
    /// Creates a CA. `now` is in seconds since 1970.
    pub(super) fn create(now: i64) -> Result<Authority, CommandError> {
        let key = KeyPair::generate().map_err(failed)?;
        // A truststore has two CAs while one replaces the other, so each has a name of its own.
        let tag: String = key.public_key_raw()[1..5].iter().map(|byte| format!("{byte:02x}")).collect();
        let params = of_authority(&format!("{NAME_PREFIX}{tag}"), now);
        let certificate = params.self_signed(&key).map_err(failed)?.pem();
        Ok(Authority { issuer: Issuer::new(params, key), certificate })
    }

    /// Opens a CA that [`Authority::create`] has made.
    pub(super) fn open(certificate: String, key: &str, now: i64) -> Result<Authority, CommandError> {
        let pem = |place: &str, text: &str| Pem::new(place, text.into());
        let identity =
            TlsIdentity::parse(&pem("ca.pem", &certificate), &pem("ca.key", key)).map_err(CommandError::local)?;
        identity.check_dates(now).map_err(CommandError::local)?;
        let subject = &identity.certificate().subject;
        let name = subject.strip_prefix("CN=").filter(|name| name.starts_with(NAME_PREFIX) && !name.contains(','));
        let name =
            name.ok_or_else(|| CommandError::usage(format!("`{subject}` is not a CA of `ailurus security init`")))?;
        let issuer = Issuer::new(of_authority(name, now), KeyPair::from_pem(key).map_err(failed)?);
        Ok(Authority { issuer, certificate })
    }

    /// Returns the key of the CA in PEM.
    pub(super) fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Creates a key and a certificate that is valid for `days`.
    pub(super) fn issue(&self, holder: &Holder, days: u16, now: i64) -> Result<Issued, CommandError> {
        let mut params = valid_for(days, now);
        params.extended_key_usages = vec![ClientAuth];
        if let Holder::Broker(hosts) = holder {
            params.subject_alt_names = CertificateParams::new(hosts.clone()).map_err(failed)?.subject_alt_names;
            params.extended_key_usages.push(ServerAuth);
            params.distinguished_name.push(DnType::OrganizationalUnitName, BROKER_UNIT);
        }
        params.distinguished_name.push(DnType::CommonName, holder.name());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(failed)?;
        Ok(Issued {
            certificate: params.signed_by(&key, &self.issuer).map_err(failed)?.pem(),
            key: key.serialize_pem(),
        })
    }
}

fn of_authority(name: &str, now: i64) -> CertificateParams {
    let mut params = valid_for(AUTHORITY_DAYS, now);
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// Returns the fields of a certificate without a subject.
fn valid_for(days: u16, now: i64) -> CertificateParams {
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(now.max(0) as u64);
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    (params.not_before, params.not_after) = (now - CLOCK_SKEW, now + DAY * u32::from(days));
    params
}

fn failed(error: rcgen::Error) -> CommandError {
    CommandError::local(format!("cannot create a certificate: {error}"))
}
