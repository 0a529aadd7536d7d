//! Tests with the files and the replies of MIT's Kerberos, which compat/kerberos/record.py records.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;
use crate::kerberos::acceptor::{AcceptorRules, TicketAcceptor};
use crate::kerberos::crypto::{EncryptionKey, EncryptionType};
use crate::kerberos::gss::{self, GssSide, GssTokenKind, WrapKey};
use crate::kerberos::keytab::Keytab;
use crate::kerberos::messages::ApReply;
use crate::kerberos::name::KerberosName;

/// Files by their names, and replies by their requests in base64.
static RECORDED: LazyLock<BTreeMap<String, Vec<u8>>> = LazyLock::new(|| {
    #[allow(clippy::disallowed_methods, reason = "the recorder extends the file between runs")]
    let text = std::fs::read_to_string("testdata/kdc-replies.txt").unwrap();
    let pairs = text.lines().map(|line| line.split_once(' ').unwrap());
    pairs.map(|(name, value)| (name.to_owned(), STANDARD.decode(value).unwrap())).collect()
});

const REALMS: &str = "[libdefaults]\ndefault_realm = EXAMPLE.TEST\n[realms]\nEXAMPLE.TEST = {\nkdc = a\n}";

fn seed() -> MessageSeed {
    MessageSeed { now: str::from_utf8(&RECORDED["now"]).unwrap().parse().unwrap(), random: [7; 56] }
}

fn reply_to(exchange: &mut dyn KdcExchange) -> &'static [u8] {
    let request = STANDARD.encode(exchange.request(&seed()).0);
    RECORDED.get(&request).unwrap_or_else(|| panic!("no reply is recorded for {request}"))
}

fn complete(exchange: &mut dyn KdcExchange) -> Result<KerberosCredential, String> {
    loop {
        let reply = reply_to(exchange);
        if let Some(credential) = exchange.on_reply(reply)? {
            return Ok(credential);
        }
    }
}

fn keytab(name: &str) -> Keytab {
    Keytab::parse(&RECORDED[&format!("{name}.keytab")]).unwrap()
}

fn log_in(name: &str) -> Result<KerberosCredential, String> {
    complete(&mut InitialExchange::new(&keytab(name), None)?)
}

fn ticket(config: &str, granting: &KerberosCredential, host: &str) -> Result<KerberosCredential, String> {
    complete(&mut ServiceExchange::new(&read_config(&[("", config)])?, granting, "kafka", host))
}

/// Reads the first of these files. The folder `/d` has the files whose paths begin with it.
fn read_config(files: &[(&str, &str)]) -> Result<Krb5Config, String> {
    let (mut reader, mut next) = (Krb5ConfigReader::default(), Some(Krb5Include::File(files[0].0.to_owned())));
    while let Some(include) = next {
        let names = files.iter().filter_map(|(path, _)| path.strip_prefix("/d/")).map(str::to_owned);
        match include {
            Krb5Include::Folder(path) => reader.add_folder(&path, names.collect()),
            Krb5Include::File(path) => {
                reader.add_file(&path, files.iter().find(|file| file.0 == path).unwrap().1.as_bytes())?;
            }
        }
        next = reader.next_include()?;
    }
    Ok(reader.finish())
}

#[test]
fn a_keytab_of_each_type_leads_to_a_login() {
    for etype in EncryptionType::ALL {
        let ticket = ticket("", &log_in(etype.name()).unwrap(), etype.name()).unwrap();
        assert_eq!(ticket.key.etype(), etype);
        let keys = keytab(&format!("kafka_{}", etype.name()));
        let acceptor = TicketAcceptor::new(keys, AcceptorRules::default()).unwrap();
        let (mut initiator, request) = GssInitiator::start(&ticket, &seed());
        let mut accepted = acceptor.accept(&request, seed().now, [1; 48]).unwrap();
        let empty = initiator.step(&accepted.challenge).unwrap().unwrap();
        let choice = initiator.step(&accepted.exchange.step(&empty).unwrap().unwrap()).unwrap().unwrap();
        assert_eq!((accepted.exchange.step(&choice).unwrap(), initiator.step(&[]).unwrap()), (None, None));
    }
}

#[test]
fn an_account_logs_in_or_learns_the_reason() {
    for (name, part) in [
        ("rotated", "rotated@EXAMPLE.TEST"),
        ("unproven", "unproven@EXAMPLE.TEST"),
        ("outdated", "the key in the keytab is wrong or outdated (Kerberos error 24)"),
        ("retyped", "the keytab lacks the key that the KDC has for retyped@EXAMPLE.TEST"),
        ("deleted", "the KDC refuses deleted@EXAMPLE.TEST: the client is unknown (Kerberos error 6)"),
        ("locked", "disabled or locked (Kerberos error 18)"),
    ] {
        let outcome = log_in(name).map_or_else(|why| why, |granting| granting.client.to_string());
        assert!(outcome.ends_with(part), "{name}: {outcome}");
    }
    assert!(log_in("weak").err().unwrap().starts_with("has no AES key of weak@EXAMPLE.TEST"));
    let other = KerberosName::parse("a@B", None).unwrap();
    let why = InitialExchange::new(&keytab("locked"), Some(&other)).err().unwrap();
    assert_eq!(why, "has no key of a@B; its first principal is locked@EXAMPLE.TEST");
}

#[test]
fn a_service_is_found_in_another_realm() {
    let guest = log_in("guest").unwrap();
    let mapped = "[domain_realm]\nlocalhost = EXAMPLE.TEST";
    for (config, host) in [(mapped, "localhost"), (REALMS, "localhost"), ("", "referred.example.test")] {
        assert_eq!(ticket(config, &guest, host).unwrap().service.to_string(), format!("kafka/{host}@EXAMPLE.TEST"));
    }
    let why = ticket(REALMS, &guest, "other").err().unwrap();
    for realm in ["PARTNER", "EXAMPLE"] {
        assert!(why.contains(&format!("kafka/other@{realm}.TEST: the service is unknown")), "{why}");
    }
}

#[test]
fn a_reply_counts_only_for_its_request() {
    let mut exchange = InitialExchange::new(&keytab("unproven"), None).unwrap();
    let reply = reply_to(&mut exchange);
    let genuine = exchange.on_reply(reply).unwrap().unwrap();
    for index in 0..reply.len() {
        assert!(exchange.on_reply(&reply[..index]).is_err());
        let mut damaged = reply.to_vec();
        damaged[index] ^= 0x81;
        // Only the service can check the ticket itself.
        if let Ok(Some(found)) = exchange.on_reply(&damaged) {
            assert_eq!((&found.client, found.key.bytes()), (&genuine.client, genuine.key.bytes()));
        }
    }
    exchange.request(&MessageSeed { random: [8; 56], ..seed() });
    assert!(exchange.on_reply(reply).err().unwrap().contains("answers another request"));
}

#[test]
fn a_second_demand_for_a_proof_ends_the_exchange() {
    let mut exchange = InitialExchange::new(&keytab("rotated"), None).unwrap();
    let demand = reply_to(&mut exchange);
    assert!(exchange.on_reply(demand).unwrap().is_none());
    assert!(exchange.on_reply(demand).err().unwrap().contains("needs another proof"));
}

#[test]
fn the_broker_must_prove_itself_and_may_choose_the_key() {
    let (ticket, seed) = (log_in("unproven").unwrap(), seed());
    let subkey = EncryptionKey::from_random(ticket.key.etype(), [9; 32]);
    let proof = |time, key| {
        let reply = ApReply { time, microseconds: seed.microseconds(), subkey: Some(subkey.clone()), sequence: None };
        gss::frame(GssTokenKind::Reply, &reply.seal(key, [1; 16]))
    };
    let (mut initiator, request) = GssInitiator::start(&ticket, &seed);
    for wrong in [Vec::new(), request, proof(seed.now - 1, &ticket.key), proof(seed.now, &subkey)] {
        assert!(initiator.step(&wrong).is_err());
    }
    initiator.step(&proof(seed.now, &ticket.key)).unwrap();
    let key = WrapKey { key: subkey.clone(), is_acceptor_subkey: true };
    for wrong in
        [Vec::new(), key.wrap(GssSide::Acceptor, 0, &[4, 0, 1, 0]), key.wrap(GssSide::Initiator, 0, &[1, 0, 0, 0])]
    {
        assert!(initiator.step(&wrong).is_err());
    }
    let choice = initiator.step(&key.wrap(GssSide::Acceptor, 0, &[7, 0, 1, 0])).unwrap().unwrap();
    assert_eq!(key.open(GssSide::Initiator, &choice).unwrap(), [1, 0, 0, 0]);
}

#[test]
fn the_caches_of_kinit_are_read_and_their_tickets_renewed() {
    for bytes in [&RECORDED["3.cache"], &RECORDED["4.cache"]] {
        let (cache, now) = (CredentialCache::parse(bytes).unwrap(), seed().now);
        let granting = cache.granting_ticket(now).unwrap();
        assert!(granting.is_renewable() && !granting.is_due(now) && granting.is_due(now + 1800));
        let renewed = complete(&mut ServiceExchange::renewal(&Krb5Config::default(), granting)).unwrap();
        assert!(renewed.end > granting.end && renewed.is_renewable());
        assert_eq!(&ticket("", &renewed, "localhost").unwrap().client, cache.owner());
        assert!(cache.granting_ticket(granting.end).err().unwrap().contains("expired"));
        let has_service = |cache: &CredentialCache, now| cache.service_ticket("kafka", "localhost", now).is_some();
        assert!(has_service(&cache, now) && !has_service(&cache, granting.end));
        let shorter = Vec::from_iter((0..bytes.len()).filter_map(|len| CredentialCache::parse(&bytes[..len])));
        assert!(shorter.last().unwrap().granting_ticket(now).is_ok());
        assert!(!shorter.iter().any(|cache| has_service(cache, now)));
    }
    assert!(CredentialCache::parse(&RECORDED["locked.keytab"]).is_none());
}

#[test]
fn only_files_and_folders_are_caches() {
    for name in ["/a:b", "FILE:/a:b", "DIR::/a:b"] {
        assert_eq!(CacheLocation::parse(name), Ok(CacheLocation::File("/a:b")));
    }
    assert_eq!(CacheLocation::parse("DIR:/a"), Ok(CacheLocation::Collection("/a")));
    for name in ["KEYRING:persistent:1000", "KCM:"] {
        assert!(CacheLocation::parse(name).unwrap_err().contains("set KRB5CCNAME=FILE:"));
    }
}

#[test]
fn a_configuration_is_read_with_its_includes() {
    let main = "\u{feff}# comment\r\nincludedir /d/\r\n[libdefaults]\r\n default_realm = LATE\r\n; other\n\
                [realms]\n A = { # main\n\tkdc = one:89 # first\n kdc = tcp/two [::1]:90\n\
                auth_to_local_names = {\n kdc = nested\n }\n kdc* = \"[::2]\"\n }*\n\
                B =\n {\n KDC=b\n }\n PROXIED = {\n kdc = https://proxy/KdcProxy\n }\ninclude /more\n\
                [domain_realm]\n .a.test = A\n x.a.test = B\n[capaths]\n A = {\n D = B\n D = C\n B = .\n }";
    let config = read_config(&[
        ("/main", main),
        ("/d/2", "[libdefaults]\ndefault_realm = SECOND"),
        ("/d/1.conf", "[libdefaults]\ndefault_realm = A"),
        ("/d/0.rpmsave", "[libdefaults]\ndefault_realm = OLD"),
        ("/more", "[realms]\nB = {\nkdc = c\n}"),
    ])
    .unwrap();
    assert_eq!(config.libdefault("default_realm"), Some("A"));
    for (realm, part) in [
        ("A", r#"[("one", 89), ("two", 88), ("::1", 90), ("::2", 88)]"#),
        ("B", r#"[("b", 88), ("c", 88)]"#),
        ("PROXIED", "must be HOST or HOST:PORT"),
        ("C", "not looked up in DNS"),
    ] {
        assert!(format!("{:?}", config.kdcs(realm)).contains(part), "{:?}", config.kdcs(realm));
    }
    for (host, realms) in
        [("y.a.test", "A"), ("x.a.test", "B"), ("z.x.a.test", "B"), ("a.test", "C A"), ("x.b", "C A B")]
    {
        assert_eq!(config.realms_of_host(host, "C").join(" "), realms, "{host}");
    }
    for (current, target, next) in [("A", "D", "B"), ("B", "D", "C"), ("C", "D", "D"), ("A", "B", "B"), ("X", "D", "D")]
    {
        assert_eq!(config.next_realm("A", current, target), next);
    }
}

#[test]
fn a_broken_configuration_names_its_line() {
    for (text, why) in [
        ("[realms", "line 1 of /f lacks a `]`"),
        ("[realms]\nsecret", "line 2 of /f must have the form NAME = VALUE"),
        ("[realms]\n}", "line 2 of /f has a `}` without a `{`"),
        ("[realms]\n{", "line 2 of /f has a `{` without a name"),
        (&format!("[realms]\n{}", "a = {\n".repeat(99)), "line 17 of /f is nested too deeply"),
        ("include /f", "krb5.conf includes itself, or more than 1000 files"),
    ] {
        assert_eq!(read_config(&[("/f", text)]).unwrap_err(), why);
    }
}
