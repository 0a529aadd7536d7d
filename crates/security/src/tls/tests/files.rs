//! Keystores and truststores as people save them. Each is read, or refused by name.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;

#[test]
fn pem_is_read_in_each_encoding_and_with_any_line_ends() {
    let keystore = ca().issue(params("own")).keystore();
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        |text| text.into(),
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for (encode, mark) in encodings.into_iter().flat_map(|encode| [(encode, ""), (encode, "\u{feff}")]) {
        for end in ["\n", "\r\n", "\r", "\r\r\n"] {
            let bytes = encode(&format!("{mark}{}", keystore.replace('\n', end)));
            assert_eq!(parse(bytes).unwrap().certificate().subject, "CN=own", "{mark:?} {end:?}");
        }
    }
}

#[test]
fn other_formats_are_named_with_the_command_that_converts_them() {
    let ca = ca();
    let relabelled = |label| ca.certificate.replace("CERTIFICATE", label).into_bytes();
    let signed_data = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
    let cases: [(Vec<u8>, &str); 9] = [
        (
            STANDARD.encode(ca.keystore()).into(),
            "Base64 without BEGIN and END lines; decode it with `base64 -d -i store",
        ),
        (format!("\u{feff}{}\r\n", STANDARD.encode(&ca.trusted()[0])).into(), "base64 -d"),
        (relabelled("PKCS7"), "PKCS#7, which is not read; convert it with `openssl pkcs7 -inform PEM -in store"),
        ([b"\x30\x82\x01\x00", &signed_data[..]].concat(), "openssl pkcs7 -inform DER -in store -print_certs"),
        ([b"\x30\x80", &signed_data[..]].concat(), "openssl pkcs7 -inform DER"),
        (relabelled("TRUSTED CERTIFICATE"), "has a TRUSTED CERTIFICATE"),
        (relabelled("X509 CERTIFICATE"), "openssl x509 -in store"),
        (KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap().serialize_der(), "is binary (DER)"),
        (b"\x30\x81\x80\x02\x01\x03\x30".into(), "is a PKCS12 store"),
    ];
    for (bytes, part) in cases {
        assert_says(certificates(&Pem::new("store", bytes)), part);
    }
    assert_says(parse(relabelled("OPENSSH PRIVATE KEY")), "ssh-keygen");
    assert_says(parse(relabelled("DSA PRIVATE KEY")), "is not supported; use RSA");

    let mixed = Pem::new("store", [relabelled("TRUSTED CERTIFICATE"), relabelled("CERTIFICATE")].concat());
    assert_eq!(certificates(&mixed), Ok(ca.trusted()));
    assert_eq!(mixed.left_out(), Some(TlsConfigError::TrustedCertificate { place: "store".into() }));
    assert_eq!(Pem::new("store", ca.keystore().into()).left_out(), None);
}
