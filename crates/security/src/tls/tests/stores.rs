//! Stores of real tools, which `testdata/stores.sh` has written.

use super::*;

const STORE: &str = "XYZZY-store";
const KEY: &str = "XYZZY-key";
const FOREIGN: &str = "XYZZY-ä€🔑";

#[allow(clippy::disallowed_methods, reason = "a test reads its fixtures")]
fn file(name: &str) -> Pem {
    Pem::new(name, std::fs::read(format!("{}/testdata/stores/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap())
}

fn keys(file: &Pem, store: &str, key: &str) -> Result<OpenKeystore, TlsConfigError> {
    OpenKeystore::open(file, None, &KeystoreAccess::for_keys(Some(store), Some(key)))
}

fn trust(file: &Pem, password: &str) -> Result<OpenTruststore, TlsConfigError> {
    OpenTruststore::open(file, &KeystoreAccess::for_trust(Some(password)))
}

fn listener(keys: &OpenKeystore, trusted: &str) -> Tls {
    let trusted = certificates(&file(trusted)).unwrap();
    Tls::new(keys.context(&for_clients(ClientAuth::Required), &trusted, || NOW_MS).unwrap())
}

fn client_with(keys: &OpenKeystore) -> ClientOptions {
    let trusted = certificates(&file("ca.pem")).unwrap();
    let identity = Some(keys.client_identity(&trusted, NOW_MS / 1000));
    ClientOptions { trusted, identity, verifies_host: true, protocols: vec![], cipher_suites: vec![] }
}

#[test]
fn the_keystores_of_each_tool_serve_both_ends() {
    for (names, store, key) in [
        ("java8.jks java11.jks java17.jks", STORE, KEY),
        ("java8.p12 java11.p12 java17.p12 java25.p12", STORE, STORE),
        ("openssl.p12 legacy.p12 rc4.p12 no-mac.p12 plain.p12 pbmac1.p12 bouncy.p12 nss.p12", STORE, ""),
        ("empty.p12 plain.p12", "", ""),
        ("foreign.p12 foreign-bytes.p12 foreign.jks", FOREIGN, ""),
        ("pkcs8.pem pkcs8-des.pem traditional.pem traditional-des.pem", "", KEY),
    ] {
        for name in words(names) {
            let opened = keys(&file(&name), store, key).unwrap();
            let principal = meet(config(&client_with(&opened)), "localhost", &listener(&opened, "ca.pem"));
            assert_eq!((principal.as_deref(), opened.warnings.len()), (Ok("User:CN=own"), 0), "{name}");
            let (chain, key) = opened.client_pem(&[], NOW_MS / 1000);
            assert_eq!(TlsIdentity::parse(&chain, &key).unwrap().chain[1].issuer, "CN=ca", "{name}");
        }
    }
}

#[test]
fn a_truststore_has_its_trusted_entries_and_the_certificates_of_its_keys() {
    for (names, password, expected) in [
        ("trust.jks trust.p12 trust-open.p12 trust-openssl.p12 ca.pem", STORE, "CN=ca"),
        ("trust.jks trust-open.p12", "", "CN=ca"),
        ("java17.p12", STORE, "CN=own CN=ca"),
        ("java8.jks java11.p12 openssl.p12", STORE, "CN=own"),
    ] {
        for name in words(names) {
            let opened = trust(&file(&name), password).unwrap();
            let subjects = opened.certificates.iter().map(|der| Certificate::decode(der, "").unwrap().subject);
            assert_eq!(Vec::from_iter(subjects), words(expected), "{name}");
            assert_eq!(opened.warning.is_some(), expected == "CN=own", "{name}");
            assert_eq!(certificates(&Pem::new("", opened.to_pem().into())), Ok(opened.certificates));
        }
    }
}

#[test]
fn a_listener_may_have_an_empty_or_a_large_truststore() {
    let own = keys(&file("plain.p12"), "", "").unwrap();
    let empty = Pem::new("empty", [&b"\xfe\xed\xfe\xed\0\0\0\x02"[..], &[0; 24]].concat());
    let empty = OpenTruststore::open_or_empty(&empty, &KeystoreAccess::for_trust(None)).unwrap();
    let with = |auth, trusted| own.context(&for_clients(auth), trusted, || NOW_MS);
    assert!(empty.warning.is_some() && with(ClientAuth::None, &empty.certificates).is_ok());
    assert_says(with(ClientAuth::Requested, &empty.certificates), "needs the CAs");

    let client = client_with(&own);
    let other = Holder::self_signed(params(&"x".repeat(700))).trusted().remove(0);
    let large = [vec![other; 100], client.trusted.clone()].concat();
    let server = Tls::new(with(ClientAuth::Required, &large).unwrap());
    assert_eq!(meet(config(&client), "localhost", &server).unwrap(), "User:CN=own");
}

#[test]
fn each_end_finds_its_key_among_several() {
    let several = keys(&file("several.jks"), STORE, "").unwrap();
    assert!(matches!(&several.warnings[..], [dsa] if dsa.contains("is not supported")), "{several:?}");
    let (server, client) = (listener(&several, "ca.pem"), client_with(&several));
    assert_eq!(server.context().expiry.subject, "CN=own");
    assert!(server.context().warnings.iter().any(|it| it.contains("left out") && it.contains("CN=expired")));
    for key in ["RSA", "ECDSA"] {
        let cipher_suites = vec![format!("TLS_ECDHE_{key}_WITH_AES_128_GCM_SHA256")];
        let client = ClientOptions { protocols: words("TLSv1.2"), cipher_suites, ..client.clone() };
        let principal = meet(config(&client), "localhost", &server).unwrap();
        assert!(["User:CN=own", "User:CN=client"].contains(&&principal[..]), "{principal}");
    }
    let of_strangers = listener(&keys(&file("plain.p12"), "", "").unwrap(), "stranger.pem");
    assert_eq!(meet(config(&client), "localhost", &of_strangers).unwrap(), "User:CN=stranger");
    let between_brokers = |subjects| several.context(&for_brokers(subjects), &client.trusted, || NOW_MS);
    assert_eq!(between_brokers("CN=renewed").unwrap().expiry.subject, "CN=renewed");
    for unfit in ["CN=ca", "CN=expired", "CN=client"] {
        assert_says(between_brokers(unfit), "is not that of a broker");
    }
}

#[test]
fn mistakes_name_the_setting_or_the_remedy() {
    for (names, store, key, part) in [
        ("java8.jks legacy.p12 plain.p12 no-mac.p12 pbmac1.p12", KEY, KEY, "ssl.keystore.password is wrong"),
        ("java8.jks openssl.p12", "", "", "set ssl.keystore.password"),
        ("java8.jks pkcs8.pem traditional.pem", STORE, "", "set ssl.key.password"),
        ("java8.jks openssl.p12 rc4.p12 pkcs8.pem traditional.pem", STORE, FOREIGN, "ssl.key.password is wrong"),
        ("trust.jks trust.p12", STORE, "", "has no private key"),
        ("dsa.jks", STORE, "", "is not supported; use RSA"),
        ("camellia.p12", STORE, "", "the algorithm 1.2.392.200011.61.1.1.1.2,"),
        ("trust.jceks", STORE, "", "-srcstoretype JCEKS"),
        ("trust.bcfks", STORE, "", "-srcstoretype BCFKS"),
        ("slow.pem", "", KEY, "the limit of 5000000 iterations"),
    ] {
        for name in words(names) {
            let message = keys(&file(&name), store, key).unwrap_err().to_string();
            assert!(message.contains(part) && message.contains(&name) && !message.contains("XYZZY"), "{message}");
        }
    }
    assert_says(trust(&file("trust.p12"), ""), "set ssl.truststore.password");
    assert_says(trust(&file("trust.jks"), KEY), "ssl.truststore.password is wrong");
    let for_brokers = |store| {
        let access = KeystoreAccess::for_keys(Some(STORE), Some(KEY)).with_store_password("own.store", store);
        OpenKeystore::open(&file("java8.jks"), None, &access.with_key_password("own.key", None))
    };
    assert!(for_brokers(None).is_ok());
    assert_says(for_brokers(Some(KEY)), "own.store is wrong");
    assert_says(for_brokers(Some(STORE)), "set own.key");
    assert_says(check_store_type("ssl.keystore.type", "PKCS11"), "keys in hardware");
    assert_eq!(check_store_type("ssl.keystore.type", "pkcs12"), Ok(()));
}

#[test]
fn an_incomplete_or_changed_store_is_refused() {
    for name in ["java11.jks", "plain.p12", "nss.p12"] {
        let whole = file(name);
        // Fewer bytes do not tell the format.
        for len in 7..whole.bytes().len() {
            assert_says(trust(&Pem::new(name, whole.bytes()[..len].into()), ""), "damaged or incomplete");
        }
    }
    for name in ["java11.jks", "plain.p12", "pbmac1.p12"] {
        let mut bytes = file(name).bytes().to_vec();
        let host = bytes.windows(9).position(|it| it == b"localhost").unwrap();
        bytes[host] = b'v';
        assert_says(trust(&Pem::new(name, bytes), STORE), "or the file is damaged");
    }
}

#[test]
fn the_work_for_a_store_is_limited() {
    let with = |max| KeystoreAccess::for_keys(Some(STORE), None).with_iterations_max(max);
    assert!(OpenKeystore::open(&file("openssl.p12"), None, &with(3 * 2048)).is_ok());
    assert_says(OpenKeystore::open(&file("openssl.p12"), None, &with(3 * 2048 - 1)), "iterations for one file");
    let jks = |count: u32, entry: &[u8]| {
        [&b"\xfe\xed\xfe\xed\0\0\0\x01"[..], &count.to_be_bytes(), &entry.repeat(count as usize), &[0; 20]].concat()
    };
    let entry = |kind, zeros| [vec![0, 0, 0, kind], vec![0; zeros]].concat();
    for (bytes, part) in [
        (jks(0, &[]), "no trusted certificate"),
        (jks(257, &entry(1, 18)), "256 private keys"),
        (jks(20_001, &entry(2, 14)), "20000 certificates"),
        (jks(16 << 20, &[0]), "16777216 bytes"),
        ([b"\x30\x80\x02\x01\x03".to_vec(), b"\x30\x80".repeat(1 << 20)].concat(), "damaged"),
    ] {
        assert_says(trust(&Pem::new("store", bytes), ""), part);
    }
}
