//! The usual mistakes, each with the message that it must give, and handshakes in memory.

use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue, IsCa, Issuer, KeyPair};
use rcgen::{ExtendedKeyUsagePurpose, date_time_ymd};
use rustls::{ClientConfig, ClientConnection, Connection, ServerConnection};

use super::*;

mod files;
mod kinds;
mod stores;

/// 2030-01-01, while the certificates of the tests are valid.
const NOW_MS: i64 = 1_893_456_000_000;
const DAY: i64 = 24 * 3600;

/// A certificate with its key.
struct Holder {
    params: CertificateParams,
    key: KeyPair,
    certificate: String,
}

/// Returns the fields of a certificate for the host `broker`. `subject` is `CN` or `CN/OU`.
fn params(subject: &str) -> CertificateParams {
    let mut params = CertificateParams::new(["broker".to_owned()]).unwrap();
    params.distinguished_name = DistinguishedName::new();
    let (name, unit) = subject.split_once('/').map_or((subject, None), |(name, unit)| (name, Some(unit)));
    unit.into_iter().for_each(|unit| params.distinguished_name.push(DnType::OrganizationalUnitName, unit));
    params.distinguished_name.push(DnType::CommonName, name);
    (params.not_before, params.not_after) = (date_time_ymd(2029, 1, 1), date_time_ymd(2031, 1, 1));
    params
}

fn of_ca(subject: &str) -> CertificateParams {
    let mut params = params(subject);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

impl Holder {
    fn self_signed(params: CertificateParams) -> Holder {
        let key = KeyPair::generate().unwrap();
        Holder { certificate: params.self_signed(&key).unwrap().pem(), params, key }
    }

    fn issue(&self, params: CertificateParams) -> Holder {
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &Issuer::from_params(&self.params, &self.key)).unwrap().pem();
        Holder { params, key, certificate }
    }

    fn keystore(&self) -> String {
        self.key.serialize_pem() + &self.certificate
    }

    fn identity(&self) -> TlsIdentity {
        parse(self.keystore()).unwrap()
    }

    fn trusted(&self) -> Vec<rustls::pki_types::CertificateDer<'static>> {
        certificates(&Pem::new("ca.pem", self.certificate.clone().into())).unwrap()
    }
}

fn ca() -> Holder {
    Holder::self_signed(of_ca("ca"))
}

fn parse(keystore: impl Into<Vec<u8>>) -> Result<TlsIdentity, TlsConfigError> {
    let pem = Pem::new("store", keystore.into());
    TlsIdentity::parse(&pem, &pem)
}

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

fn for_clients(auth: ClientAuth) -> ServerOptions {
    let peers = Peers::Clients { auth, rules: MappingRules::default(), hosts: words("broker") };
    ServerOptions { peers, protocols: Vec::new(), cipher_suites: Vec::new() }
}

fn for_brokers(subjects: &str) -> ServerOptions {
    ServerOptions { peers: Peers::Brokers { subjects: subjects.into() }, ..for_clients(ClientAuth::None) }
}

fn context(options: &ServerOptions, own: &Holder, ca: &Holder) -> Result<Context, TlsConfigError> {
    Context::new(options, &own.identity(), &ca.trusted(), || NOW_MS)
}

fn client(ca: &Holder, own: Option<&Holder>) -> ClientOptions {
    let identity = own.map(Holder::identity);
    ClientOptions { trusted: ca.trusted(), identity, verifies_host: true, protocols: vec![], cipher_suites: vec![] }
}

fn config(options: &ClientOptions) -> Arc<ClientConfig> {
    client_config(options, || NOW_MS).unwrap()
}

/// Performs a handshake. Returns the client's principal, or the error of the end that refuses.
fn meet(client: Arc<ClientConfig>, host: &'static str, server: &Tls) -> Result<String, String> {
    let client = ClientConnection::new(client, host.try_into().unwrap()).unwrap();
    let mut ends: [Connection; 2] = [client.into(), ServerConnection::new(server.server()).unwrap().into()];
    for from in [0, 1, 0, 1] {
        let mut records = Vec::new();
        ends[from].write_tls(&mut records).unwrap();
        let mut unread = &records[..];
        while !unread.is_empty() {
            ends[1 - from].read_tls(&mut unread).unwrap();
            let end = ["server", "client"][from];
            ends[1 - from].process_new_packets().map_err(|error| format!("{end}: {error:?}"))?;
        }
    }
    assert!(ends.iter().all(|end| !end.is_handshaking()));
    let principal = server.principal(ends[1].peer_certificates().unwrap_or_default());
    principal.map(|principal| principal.to_string()).map_err(|error| error.to_string())
}

#[track_caller]
fn assert_says<T: std::fmt::Debug>(result: Result<T, impl ToString>, part: &str) {
    let message = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(message.contains(part), "{message}");
}

#[test]
fn mistakes_in_a_keystore_are_explained() {
    let root = ca();
    let middle = root.issue(of_ca("middle"));
    let (own, other) = (middle.issue(params("own")), middle.issue(params("other")));
    let key = own.key.serialize_pem();
    let legacy =
        "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: X,0\n\nAAAA\n-----END RSA PRIVATE KEY-----";
    let cases: [(Vec<u8>, &str); 12] = [
        (b"\xfe\xed\xfe\xed\0\0\0\x02".into(), "keytool -importkeystore -srckeystore store"),
        (b"\x30\x82\x0a\x00\x02\x01\x03\x30".into(), "openssl pkcs12 -in store"),
        (own.trusted()[0].to_vec(), "openssl x509 -inform DER"),
        (own.keystore().replace("PRIVATE", "ENCRYPTED PRIVATE").into(), "openssl pkey -in store"),
        (legacy.into(), "is encrypted"),
        (own.certificate.clone().into(), "contains no private key"),
        (key.clone().into(), "contains no certificate"),
        ("-----BEGIN PRIVATE KEY----- AAAA -----END PRIVATE KEY-----".into(), "is not supported; use RSA"),
        ((key.clone() + &other.certificate).into(), "does not belong to the certificate `CN=other`"),
        ((middle.certificate.clone() + &own.keystore()).into(), "the key belongs to certificate number 2"),
        ((own.keystore() + &root.certificate).into(), "`CN=own` is followed by `CN=ca` instead of `CN=middle`"),
        ((own.keystore() + &middle.certificate[..200]).into(), "damaged or incomplete"),
    ];
    for (keystore, part) in cases {
        assert_says(parse(keystore), part);
    }
}

#[test]
fn a_keystore_may_have_lost_its_line_breaks_or_have_comments() {
    let keystore = ca().issue(params("own")).keystore();
    for text in [keystore.replace('\n', " "), keystore.replace('\n', ""), format!("Bag Attributes\r\n{keystore}")] {
        assert_eq!(parse(text).unwrap().certificate().subject, "CN=own");
    }
    // Whatever a reload sees of a file that is being written, it is not a keystore.
    for len in 0..keystore.trim_end().len() {
        assert!(parse(&keystore[..len]).is_err(), "{len} bytes");
    }
}

#[test]
fn a_certificate_must_be_valid_now_and_its_expiry_is_known() {
    let ca = ca();
    let own = ca.issue(params("own")).identity();
    assert_says(own.check_dates(NOW_MS / 1000 + 366 * DAY), "`CN=own` in store expired at 2031-01-01T00:00:00Z");
    assert_says(own.check_dates(NOW_MS / 1000 - 366 * DAY), "not valid before 2029-01-01T00:00:00Z");
    assert_says(Context::new(&for_clients(ClientAuth::None), &own, &[], || 2 * NOW_MS), "expired");
    let expiry = |first, last| {
        let mut params = params("own");
        (params.not_before, params.not_after) = (first, last);
        let found = context(&for_clients(ClientAuth::None), &ca.issue(params), &ca).unwrap().expiry;
        (found.subject, (found.at - NOW_MS / 1000) / DAY, (found.at - found.notice_at) / DAY)
    };
    assert_eq!(expiry(date_time_ymd(2030, 1, 1), date_time_ymd(2030, 1, 9)), ("CN=own".into(), 8, 2));
    assert_eq!(expiry(date_time_ymd(2030, 1, 1), date_time_ymd(2040, 1, 1)), ("CN=ca".into(), 365, 14));
}

#[test]
fn a_missing_intermediate_or_host_is_a_warning_for_clients() {
    let root = ca();
    let middle = root.issue(of_ca("middle"));
    let own = middle.issue(params("own"));
    let options = for_clients(ClientAuth::None);
    let warnings = context(&options, &own, &root).unwrap().warnings;
    assert!(warnings[0].contains("`CN=middle`, which is not in the truststore; append"), "{warnings:?}");
    assert_says(context(&for_brokers(""), &own, &root), "append the intermediate");

    let whole = parse(own.keystore() + &middle.certificate).unwrap();
    let complete = Context::new(&options, &whole, &root.trusted(), || NOW_MS).unwrap();
    assert_eq!(complete.warnings, [""; 0]);
    assert!(meet(config(&client(&root, None)), "broker", &Tls::new(complete)).is_ok());

    let peers = Peers::Clients { auth: ClientAuth::None, rules: MappingRules::default(), hosts: words("10.0.0.1") };
    let warnings = context(&ServerOptions { peers, ..options }, &own, &middle).unwrap().warnings;
    assert!(warnings[0].contains("10.0.0.1 is not among") && warnings[0].contains("[broker]"), "{warnings:?}");
}

#[test]
fn client_certificates_are_checked_as_configured() {
    let (ca, foreign) = (ca(), Holder::self_signed(of_ca("foreign")));
    let (own, alice, mallory) = (ca.issue(params("own")), ca.issue(params("alice/dev")), foreign.issue(params("m")));
    let cases = [
        (ClientAuth::None, Some(&alice), Ok("User:ANONYMOUS")),
        (ClientAuth::Requested, None, Ok("User:ANONYMOUS")),
        (ClientAuth::Requested, Some(&alice), Ok("User:CN=alice,OU=dev")),
        (ClientAuth::Requested, Some(&mallory), Err("server: InvalidCertificate(UnknownIssuer)")),
        (ClientAuth::Required, None, Err("server: NoCertificatesPresented")),
        (ClientAuth::Required, Some(&alice), Ok("User:CN=alice,OU=dev")),
        (ClientAuth::Required, Some(&mallory), Err("server: InvalidCertificate(UnknownIssuer)")),
    ];
    for (auth, holder, expected) in cases {
        for protocol in ["TLSv1.2", "TLSv1.3"] {
            let server = Tls::new(context(&for_clients(auth), &own, &ca).unwrap());
            let options = ClientOptions { protocols: words(protocol), ..client(&ca, holder) };
            let met = meet(config(&options), "broker", &server);
            assert_eq!(met.as_deref().map_err(String::as_str), expected, "{auth:?} {protocol}");
        }
    }
    let without = Context::new(&for_clients(ClientAuth::Required), &own.identity(), &[], || NOW_MS);
    assert_says(without, "ssl.client.auth needs the CAs");
}

#[test]
fn a_client_always_verifies_the_chain_and_by_default_the_host() {
    let (ca, foreign) = (ca(), Holder::self_signed(of_ca("foreign")));
    let server = Tls::new(context(&for_clients(ClientAuth::None), &ca.issue(params("own")), &ca).unwrap());
    let lenient = |ca| config(&ClientOptions { verifies_host: false, ..client(ca, None) });
    assert_says(meet(config(&client(&ca, None)), "other", &server), "client: InvalidCertificate(NotValidForName");
    assert!(meet(lenient(&ca), "other", &server).is_ok());
    assert_says(meet(lenient(&foreign), "broker", &server), "client: InvalidCertificate(UnknownIssuer)");

    server.clone().replace(context(&for_clients(ClientAuth::None), &foreign.issue(params("own")), &foreign).unwrap());
    assert!(meet(lenient(&foreign), "broker", &server).is_ok(), "all clones see a replacement");
}

#[test]
fn only_brokers_meet_on_the_port_for_brokers() {
    let ca = ca();
    let broker =
        |subjects, subject| Tls::new(context(&for_brokers(subjects), &ca.issue(params(subject)), &ca).unwrap());
    let (one, two) = (broker("CN=*,OU=brokers", "one/brokers"), broker("CN=x; User:CN=*,OU=brokers", "two/brokers"));
    assert!(meet(one.client(), "any", &two).is_ok());
    assert_says(meet(config(&client(&ca, None)), "broker", &one), "server: NoCertificatesPresented");
    for subject in ["alice", "alice/clients", "a,OU=brokers", "a/brokers2", "a\\/brokers"] {
        let holder = ca.issue(params(subject));
        assert_says(meet(config(&client(&ca, Some(&holder))), "broker", &one), "server: InvalidCertificate(Other");
        let impostor = Tls::new(context(&for_clients(ClientAuth::None), &holder, &ca).unwrap());
        assert_says(meet(one.client(), "broker", &impostor), "client: InvalidCertificate(Other");
    }
    // By default, all brokers have the same subject.
    assert!(meet(broker("", "b*").client(), "any", &broker("", "b*")).is_ok());
    assert_says(meet(broker("CN=*", "bob").client(), "any", &broker("", "b*")), "NotABroker(\"CN=bob\")");

    assert_says(context(&for_brokers("CN=x"), &ca.issue(params("own")), &ca), "`CN=own` is not that of a broker");
    let mut only_server = params("own");
    only_server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    assert_says(context(&for_brokers(""), &ca.issue(only_server), &ca), "for both serverAuth and clientAuth");
}

#[test]
fn versions_and_cipher_suites_are_limited_as_configured() {
    let ca = ca();
    let own = ca.issue(params("own"));
    let server = |protocols, suites| {
        let (protocols, cipher_suites) = (words(protocols), words(suites));
        context(&ServerOptions { protocols, cipher_suites, ..for_clients(ClientAuth::None) }, &own, &ca)
    };
    let old = config(&ClientOptions { protocols: words("TLSv1.2"), ..client(&ca, None) });
    let with_old = |context: Result<Context, TlsConfigError>| meet(old.clone(), "broker", &Tls::new(context.unwrap()));
    assert_says(with_old(server("TLSv1.3", "")), "PeerIncompatible");
    assert_says(with_old(server("", "TLS_AES_256_GCM_SHA384")), "PeerIncompatible");
    assert!(with_old(server("", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")).is_ok());
    assert_eq!(server("TLSv1.2 TLSv1.1", "").unwrap().warnings, ["TLSv1.1 is not available"]);
    assert_says(server("TLSv1", ""), "none of TLSv1 is available; choose from TLSv1.3, TLSv1.2");
    assert_says(server("TLSv1.2", "TLS_AES_128_GCM_SHA256"), "ssl.cipher.suites: none of");
    assert_says(server("", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"), "no suite works with the ECDSA key");
}

#[test]
fn subjects_are_written_as_java_writes_them() {
    let email = DnType::CustomDnType(vec![1, 2, 840, 113_549, 1, 9, 1]);
    let domain = DnType::CustomDnType(vec![0, 9, 2342, 19_200_300, 100, 1, 25]);
    let cases: [(DnType, DnValue, &str); 7] = [
        (DnType::OrganizationName, "a, b+c=\"d\"<#>;\\".into(), r#"O=a\, b\+c\=\"d\"\<\#\>\;\\"#),
        (DnType::LocalityName, "  Köln am Rhein ".into(), r"L=\ \ Köln am Rhein\ "),
        (DnType::StateOrProvinceName, "a\0b".into(), r"ST=a\00b"),
        (DnType::CountryName, DnValue::PrintableString("DE".try_into().unwrap()), "C=DE"),
        (DnType::OrganizationName, DnValue::BmpString("ü".try_into().unwrap()), "O=ü"),
        (domain, DnValue::Ia5String("net".try_into().unwrap()), "DC=net"),
        (email, DnValue::Ia5String("a@b".try_into().unwrap()), "1.2.840.113549.1.9.1=#1603614062"),
    ];
    for (kind, value, expected) in cases {
        let mut params = params("own");
        params.distinguished_name.push(kind, value);
        assert_eq!(Holder::self_signed(params).identity().certificate().subject, format!("{expected},CN=own"));
    }
}

#[test]
fn the_first_rule_that_matches_the_whole_subject_gives_the_name() {
    const SUBJECT: &str = "CN=Alice,OU=a/b,O=Firm";
    let cases = [
        ("DEFAULT", Some(SUBJECT)),
        ("RULE:^CN=(.*?),OU=.*$/$1/", Some("Alice")),
        ("RULE:^CN=(.*?),.*,O=(.*)$/$1@$2/L", Some("alice@firm")),
        (" RULE:^CN=Bob.*$/bob/ ,\n RULE:^CN=([^,]{1,9}),.*/$1/U,DEFAULT,", Some("ALICE")),
        ("RULE:CN=(Alice)/$1/", None),
        ("RULE:CN=Alice|x/a/,DEFAULT", Some(SUBJECT)),
        (r"RULE:^.*OU=a\/(b).*$/x\/$1/", Some("x/b")),
        (r"RULE:^CN=(\w+).*$/$10 $2 \$1/", Some("Alice0 $2 $1")),
        (r"RULE:^CN=(?<name>\w+)(x)?.*$/${name}$2/", Some("Alice")),
        ("RULE:.*/x/", Some("xx")),
        ("RULE:^.*$//,DEFAULT", None),
    ];
    for (rules, name) in cases {
        assert_eq!(MappingRules::parse(rules).unwrap().apply(SUBJECT).ok().as_deref(), name, "{rules}");
    }
    for wrong in ["", "default", "DEFAULTS", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:a)(b/c/", "RULE:(?=a)/b/"] {
        assert_says(MappingRules::parse(wrong), "ssl.principal.mapping.rules: ");
    }
}

#[test]
fn a_trusted_certificate_that_is_not_a_ca_vouches_only_for_itself() {
    let (ca, alice) = (ca(), Holder::self_signed(params("alice")));
    let (own, forged) = (ca.issue(params("own")), alice.issue(params("own")));
    let trusted = [ca.trusted(), alice.trusted()].concat();
    let server = |options, own: &Holder, trusted: &[_]| {
        Tls::new(Context::new(&options, &own.identity(), trusted, || NOW_MS).unwrap())
    };
    let visit = |holder: &Holder, server: &Tls| {
        meet(config(&ClientOptions { trusted: trusted.clone(), ..client(&ca, Some(holder)) }), "broker", server)
    };
    for trusted in [&trusted, &alice.trusted()] {
        let listener = server(for_clients(ClientAuth::Required), &own, trusted);
        assert_eq!(visit(&alice, &listener).unwrap(), "User:CN=alice");
        assert_says(visit(&forged, &listener), "server: InvalidCertificate(UnknownIssuer)");
    }
    let cluster = server(for_brokers(""), &own, &trusted);
    assert!(visit(&own, &cluster).is_ok());
    assert_says(visit(&forged, &cluster), "server: InvalidCertificate(UnknownIssuer)");

    assert!(visit(&own, &server(for_clients(ClientAuth::None), &alice, &[])).is_ok());
    let impostor = server(for_clients(ClientAuth::None), &forged, &[]);
    assert_says(visit(&own, &impostor), "client: InvalidCertificate(UnknownIssuer)");
}
