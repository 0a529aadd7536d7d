//! Unusual certificates that Kafka accepts. Each is accepted, or refused with its remedy.

use base64::Engine;
use rcgen::{CustomExtension, SigningKey};
use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_cert::der::asn1::{Any, BitString};
use x509_cert::der::{Decode, Encode, Tagged};

use super::*;
use crate::tls::certificate::CertificateFields;
use crate::tls::equivalent::{EXTENSIONS, VERSION};
use crate::tls::trust::{TlsRole, Trust};

/// Written by `chains.sh` beside it.
const CHAINS: &str = include_str!("../../../testdata/chains.txt");

const POLICIES: [u64; 4] = [2, 5, 29, 32];

/// Verifies a chain for both roles. Returns the message of a refusal.
fn verify(chain: &[CertificateDer<'static>], trusted: &[CertificateDer<'static>]) -> Result<(), String> {
    let now = UnixTime::since_unix_epoch(std::time::Duration::from_millis(NOW_MS as u64));
    let verify = |role| Trust::new(trusted).unwrap().verify(role, &chain[0], &chain[1..], now);
    verify(TlsRole::Client).and_then(|()| verify(TlsRole::Server)).map_err(|error| match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(reason)) => reason.to_string(),
        other => format!("{other:?}"),
    })
}

/// Returns the certificate with another subject, and the same signature.
fn renamed(der: &[u8]) -> CertificateDer<'static> {
    let (mut bytes, at) = (der.to_vec(), der.windows(6).position(|it| it == b"client").unwrap());
    bytes[at] = b'C';
    bytes.into()
}

fn critical(mut params: CertificateParams, oid: &[u64]) -> CertificateParams {
    // A list with the policy 1.2.3.4.
    let mut extension = CustomExtension::from_oid_content(oid, vec![0x30, 7, 0x30, 5, 6, 3, 42, 3, 4]);
    extension.set_criticality(true);
    params.custom_extensions.push(extension);
    params
}

fn changed(change: impl FnOnce(&mut CertificateParams)) -> CertificateParams {
    let mut params = params("client");
    change(&mut params);
    params
}

fn of_version_1(ca: &Holder, params: CertificateParams) -> Holder {
    let holder = ca.issue(params);
    let mut parts = Vec::<Any>::from_der(&holder.trusted()[0]).unwrap();
    let mut fields: Vec<Any> = parts[0].decode_as().unwrap();
    fields.retain(|field| ![VERSION, EXTENSIONS].contains(&field.tag()));
    let signature = ca.key.sign(&fields.to_der().unwrap()).unwrap();
    parts[0] = Any::encode_from(&fields).unwrap();
    parts[2] = Any::encode_from(&BitString::from_bytes(&signature).unwrap()).unwrap();
    let der = parts.to_der().unwrap();
    assert_eq!(CertificateFields::from_der(&der).unwrap().tbs_certificate().version(), x509_cert::Version::V1);
    let encoded = base64::engine::general_purpose::STANDARD.encode(der);
    Holder { certificate: format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n"), ..holder }
}

fn with_issuer(holder: Holder, issuer: &Holder) -> Holder {
    Holder { certificate: holder.certificate + &issuer.certificate, ..holder }
}

#[test]
fn algorithms_are_verified_or_named() {
    let refused = [
        ("pss-salt-of-40", "`CN=client` is signed with RSA-PSS and an unusual hash or length of salt"),
        ("pss-1024", "`CN=client` is signed with RSA-PSS and an unusual hash or length of salt"),
        ("rsa-sha1", "`CN=client` is signed with RSA and SHA-1, which is not supported; issue that certificate again"),
        ("rsa-1024", "the key of `CN=ca` is RSA with 1024 bits, which is not supported; issue that certificate again"),
        ("p256-sha224", "is signed with ECDSA and SHA-224"),
        ("brainpool", "the key of `CN=ca` is ECDSA brainpoolP256r1"),
        ("ed448", "is signed with Ed448"),
    ];
    let mut accepted = 0;
    for (name, text) in CHAINS.split("== ").filter_map(|section| section.split_once('\n')) {
        let all = certificates(&Pem::new(name, text.into())).unwrap();
        let (client, ca) = all.split_at(1);
        match refused.iter().find(|(of, _)| *of == name) {
            Some((_, part)) => assert_says(verify(client, ca), part),
            None => {
                assert_eq!(verify(client, ca), Ok(()), "{name}");
                assert_says(verify(&[renamed(&client[0])], ca), "BadSignature");
                accepted += 1;
            }
        }
        assert_eq!(verify(client, client), Ok(()), "{name}: in the truststore, it needs no signature");
    }
    assert_eq!(accepted, 8);
}

#[test]
fn unusual_certificates_serve_clients_servers_and_brokers() {
    let (ca, foreign) = (ca(), Holder::self_signed(of_ca("foreign")));
    let long_serial = || changed(|it| it.serial_number = Some(vec![1; 22].into()));
    let any_purpose = changed(|it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any]);
    let purposes = vec![ExtendedKeyUsagePurpose::Other(vec![2, 25, u64::MAX]), ExtendedKeyUsagePurpose::Any];
    let private_purpose = changed(|it| it.extended_key_usages = purposes);
    let middle = ca.issue(critical(critical(of_ca("middle"), &POLICIES), &[2, 5, 29, 54]));
    let mut odd_ca = of_ca("odd");
    odd_ca.serial_number = long_serial().serial_number;
    let odd_ca = Holder::self_signed(odd_ca);
    // The certificate, and the trusted one if that is not the certificate itself.
    let cases = [
        ("any purpose", ca.issue(any_purpose), Some(&ca)),
        ("critical policies", ca.issue(critical(params("client"), &POLICIES)), Some(&ca)),
        ("critical policies of an issuer", with_issuer(middle.issue(params("client")), &middle), Some(&ca)),
        ("long serial numbers", odd_ca.issue(long_serial()), Some(&odd_ca)),
        ("version 1", of_version_1(&ca, params("client")), Some(&ca)),
        ("trusted without its CA", foreign.issue(params("client")), None),
        ("trusted with a private purpose", foreign.issue(private_purpose), None),
        ("trusted and a CA", Holder::self_signed(of_ca("client")), None),
    ];
    for (name, holder, trusted) in &cases {
        let trusted = trusted.unwrap_or(holder);
        let server = Tls::new(context(&for_clients(ClientAuth::Required), holder, trusted).unwrap());
        for protocol in ["TLSv1.2", "TLSv1.3"] {
            let verifies_host = *name != "version 1";
            let options = ClientOptions { protocols: words(protocol), verifies_host, ..client(trusted, Some(holder)) };
            assert_eq!(meet(config(&options), "broker", &server).as_deref(), Ok("User:CN=client"), "{name}");
            assert!(!verifies_host || meet(config(&options), "other", &server).is_err(), "{name}");
        }
        let broker = Tls::new(context(&for_brokers(""), holder, trusted).unwrap());
        assert!(meet(broker.client(), "any", &broker).is_ok(), "{name}");

        let mut forged = holder.trusted();
        forged[0] = renamed(&forged[0]);
        assert!(verify(&forged, &trusted.trusted()).is_err(), "{name}");
    }
}

#[test]
fn an_empty_subject_is_the_user_without_a_name() {
    let ca = ca();
    let holder = ca.issue(changed(|it| it.distinguished_name = DistinguishedName::new()));
    let server = Tls::new(context(&for_clients(ClientAuth::Required), &ca.issue(params("own")), &ca).unwrap());
    assert_eq!(meet(config(&client(&ca, Some(&holder))), "broker", &server).as_deref(), Ok("User:"));
}

#[test]
fn unusual_certificates_gain_no_rights() {
    let ca = ca();
    let only_server = || changed(|it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]);
    let expired = || changed(|it| it.not_after = date_time_ymd(2029, 6, 1));
    let (old, plain) = (of_version_1(&ca, of_ca("old")), ca.issue(critical(params("plain"), &POLICIES)));
    let cases = [
        (ca.issue(critical(only_server(), &POLICIES)), "InvalidPurpose"),
        (of_version_1(&ca, expired()), "Expired"),
        (with_issuer(old.issue(params("client")), &old), "one of its issuers is not a CA"),
        (with_issuer(plain.issue(params("client")), &plain), "one of its issuers is not a CA"),
        (ca.issue(of_ca("client")), "(CA:TRUE); issue a separate certificate with it; in the truststore"),
        (ca.issue(critical(params("client"), &[2, 5, 29, 36])), "has the critical extension policyConstraints"),
        (ca.issue(critical(params("client"), &[1, 2, 3])), "without the extension, or without its critical mark"),
        (ca.issue(critical(params("a\nb"), &[1, 2, 3, 4])), r"`CN=a\nb` has the critical extension OID 1.2.3.4"),
    ];
    for (holder, part) in cases {
        assert_says(verify(&holder.trusted(), &ca.trusted()), part);
    }
    let early = changed(|it| it.not_before = date_time_ymd(2030, 6, 1));
    for (params, part) in [(only_server(), "InvalidPurpose"), (expired(), "Expired"), (early, "NotValidYet")] {
        let itself = ca.issue(params).trusted();
        assert_says(verify(&itself, &itself), part);
    }
    let (one, other) = (ca.issue(params("client")), ca.issue(params("client")));
    assert_says(verify(&other.trusted(), &one.trusted()), "UnknownIssuer");
}
