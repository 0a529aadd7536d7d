//! The fields of a certificate that rustls does not expose.

use std::net::IpAddr;
use std::time::Duration;

use x509_cert::Version;
use x509_cert::certificate::{CertificateInner, Profile};
use x509_cert::der::asn1::Any;
use x509_cert::der::oid::AssociatedOid;
use x509_cert::der::{DateTime, Decode, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, SubjectAltName};
use x509_cert::serial_number::SerialNumber;

use super::error::TlsConfigError;
use super::name::rfc2253;

/// All fields of a certificate.
pub(super) type CertificateFields = CertificateInner<AnySerialNumber>;

/// Like Java and webpki, this profile accepts a serial number of more than 20 bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AnySerialNumber;

impl Profile for AnySerialNumber {
    fn check_serial_number(_: &SerialNumber<Self>) -> x509_cert::der::Result<()> {
        Ok(())
    }
}

/// A decoded certificate. Decoding verifies nothing.
#[derive(Clone, Debug)]
pub struct Certificate {
    /// The subject in the form of RFC 2253.
    pub subject: String,
    /// The issuer in the form of RFC 2253.
    pub issuer: String,
    /// The start of the validity, in seconds since 1970.
    pub not_before: i64,
    /// The end of the validity, in seconds since 1970.
    pub not_after: i64,
    /// The DNS names and IP addresses among the subject alternative names.
    pub hosts: Vec<String>,
    /// The encoded SubjectPublicKeyInfo.
    pub public_key: Vec<u8>,
    /// Whether the holder may issue certificates. X.509 version 1 has no such field, and
    /// counts as a CA.
    pub is_authority: bool,
    /// The extended key usages, if the certificate restricts them. They stay encoded, because the
    /// decoder refuses OIDs with large numbers.
    pub(super) purposes: Option<Vec<Any>>,
}

impl Certificate {
    /// Decodes a certificate. `place` says in errors where it comes from.
    pub fn decode(der: &[u8], place: &str) -> Result<Certificate, TlsConfigError> {
        decode(der).map_err(|error| TlsConfigError::Undecodable { place: place.to_owned(), reason: error.to_string() })
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }
}

fn decode(der: &[u8]) -> x509_cert::der::Result<Certificate> {
    let certificate = CertificateFields::from_der(der)?;
    let fields = certificate.tbs_certificate();
    // The hosts only appear in messages, so a kind of name that cannot be decoded is no error.
    let names = fields.get_extension::<SubjectAltName>().ok().flatten().map(|(_, names)| names.0).unwrap_or_default();
    let is_marked_as_ca = fields.get_extension::<BasicConstraints>().ok().flatten().is_some_and(|(_, it)| it.ca);
    let purposes = fields.extensions().into_iter().flatten().find(|it| it.extn_id == ExtendedKeyUsage::OID);
    Ok(Certificate {
        subject: rfc2253(fields.subject()),
        issuer: rfc2253(fields.issuer()),
        not_before: fields.validity().not_before.to_unix_duration().as_secs() as i64,
        not_after: fields.validity().not_after.to_unix_duration().as_secs() as i64,
        hosts: names.iter().filter_map(host).collect(),
        public_key: fields.subject_public_key_info().to_der()?,
        is_authority: is_marked_as_ca || fields.version() == Version::V1,
        // An extension that cannot be decoded allows nothing.
        purposes: purposes.map(|it| Vec::from_der(it.extn_value.as_bytes()).unwrap_or_default()),
    })
}

fn host(name: &GeneralName) -> Option<String> {
    match name {
        GeneralName::DnsName(name) => Some(name.to_string()),
        GeneralName::IpAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes.as_bytes()).map(IpAddr::from);
            let ip = v4.or_else(|_| <[u8; 16]>::try_from(bytes.as_bytes()).map(IpAddr::from));
            ip.ok().map(|ip| ip.to_string())
        }
        _ => None,
    }
}

/// Returns a time of a certificate, in seconds since 1970, in the form of RFC 3339.
pub fn show_time(seconds: i64) -> String {
    let time = DateTime::from_unix_duration(Duration::from_secs(seconds.max(0) as u64));
    time.map_or_else(|_| seconds.to_string(), |time| time.to_string())
}
