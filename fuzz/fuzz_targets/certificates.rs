//! Fuzzes the code that reads certificates: the decoder and the names, the mapping rules, and the
//! parsers of PEM, JKS and PKCS #12. The records of TLS are parsed by rustls, which has fuzzers of
//! its own.
#![no_main]

use std::sync::LazyLock;

use ailurus_security::tls::{Certificate, TlsIdentity, MappingRules, Pem, show_time};
use ailurus_security::tls::{KeystoreAccess, OpenKeystore, OpenTruststore};

static RULES: LazyLock<MappingRules> = LazyLock::new(|| {
    MappingRules::parse(r"RULE:^CN=(.*?),OU=(\w*).*$/$1@$2/L,RULE:.*/$0/U,DEFAULT").expect("valid rules")
});

/// Longer rules only make the compiler of patterns slow.
const RULES_BYTES_MAX: usize = 256;
/// More iterations only make the derivation of keys slow.
const ITERATIONS_MAX: u32 = 16;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    if let Ok(certificate) = Certificate::decode(data, "fuzz") {
        assert!(!certificate.subject.contains('\0'), "a name cannot be cut short");
        assert_eq!(RULES.apply(&certificate.subject).is_ok(), !certificate.subject.is_empty());
        show_time(certificate.not_after);
    }
    let pem = Pem::new("fuzz", data.to_vec());
    _ = TlsIdentity::parse(&pem, &pem);
    _ = ailurus_security::tls::certificates(&pem);
    // Without the password of the store, no checksum hides the entries from the fuzzer.
    for store in [None, Some("XYZZY-key")] {
        let access = KeystoreAccess::for_keys(store, Some("XYZZY-key")).with_iterations_max(ITERATIONS_MAX);
        _ = OpenTruststore::open(&pem, &access);
        if let Ok(keys) = OpenKeystore::open(&pem, None, &access) {
            let (chain, key) = keys.client_pem(&[], 0);
            TlsIdentity::parse(&chain, &key).expect("a mirror can use each key that a command accepts");
        }
    }
    if let Some((rules, subject)) = str::from_utf8(data).ok().and_then(|text| text.split_once('\n'))
        && data.len() <= RULES_BYTES_MAX
        && let Ok(rules) = MappingRules::parse(rules)
    {
        _ = rules.apply(subject);
    }
});
