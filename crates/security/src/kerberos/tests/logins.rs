//! Tests of the acceptor with tickets that the test issues itself.

use crate::kerberos::acceptor::{AcceptedTicket, AcceptorRules, TicketAcceptor};
use crate::kerberos::crypto::{EncryptionKey, EncryptionType};
use crate::kerberos::gss::{self, GssSide, GssTokenKind, WrapKey};
use crate::kerberos::keytab::{Keytab, KeytabEntry};
use crate::kerberos::messages::{ApRequest, Authenticator, EncryptedData, usage};
use crate::kerberos::name::KerberosName;
use crate::kerberos::ticket::TicketContent;

const NOW: i64 = 1_800_000_000;
const SESSION_KEY: u8 = 200;

fn name(text: &str) -> KerberosName {
    KerberosName::parse(text, Some("R")).unwrap()
}

fn key(seed: u8) -> EncryptionKey {
    EncryptionKey::from_random(EncryptionType::Aes256Sha1, [seed; 32])
}

fn entry(principal: &str, version: u32, seed: u8) -> KeytabEntry {
    KeytabEntry { name: name(principal), version, key: key(seed) }
}

/// The inputs of a login.
struct Attempt {
    rules: AcceptorRules,
    keytab: Vec<KeytabEntry>,
    service: KeytabEntry,
    ticket: TicketContent,
    authenticator: Authenticator,
}

type Change = fn(&mut Attempt);

/// Tries a valid login after `change`. The keytab has ten versions, and two other principals.
fn attempt(change: Change) -> Result<AcceptedTicket, String> {
    let others = [entry("kafka/other", 1, 50), entry("HTTP/host", 1, 60)];
    let (client, checksum) = (name("ann"), Some(gss::request_checksum(false)));
    let mut it = Attempt {
        rules: AcceptorRules { principal: Some(name("kafka/host")), ..Default::default() },
        keytab: (1..=10).map(|version| entry("kafka/host", version.into(), version)).chain(others).collect(),
        service: entry("kafka/host", 10, 10),
        ticket: TicketContent::new(name("ann"), key(SESSION_KEY), NOW, NOW + 60),
        authenticator: Authenticator { client, checksum, time: NOW, microseconds: 0, subkey: None, sequence: None },
    };
    change(&mut it);
    let plain = it.authenticator.encode();
    let authenticator = &EncryptedData::seal(&key(SESSION_KEY), None, usage::AUTHENTICATOR, &plain, [0; 16]);
    let request = ApRequest { is_mutual: false, ticket: &it.ticket.seal(&it.service, [0; 16]), authenticator }.encode();
    let acceptor = TicketAcceptor::new(Keytab { entries: it.keytab, unusable: Vec::new() }, it.rules)?;
    acceptor.accept(&gss::frame(GssTokenKind::Request, &request), NOW, [0; 48]).map_err(|error| error.to_string())
}

/// Checks that each change leads to `User:ann`, or to an error with the given words.
fn check(cases: &[(Change, &str)]) {
    for (number, (change, expected)) in cases.iter().enumerate() {
        let user = attempt(*change).and_then(|ticket| ticket.user.map_err(|error| error.to_string()));
        let outcome = user.map_or_else(|error| error, |user| format!("User:{user}"));
        assert!(outcome.contains(expected), "case {number}: {outcome}");
    }
}

#[test]
fn times_flags_and_names_are_checked() {
    check(&[
        (|it| it.authenticator.time += 300, "User:ann"),
        (|it| it.authenticator.time += 301, "clock skew"),
        (|it| it.authenticator.time -= 301, "clock skew"),
        (|it| (it.authenticator.time, it.rules.clock_skew) = (NOW - 600, 600), "User:ann"),
        (|it| it.ticket.start += 300, "User:ann"),
        (|it| it.ticket.start += 301, "not valid yet"),
        (|it| it.ticket.end = NOW - 300, "User:ann"),
        (|it| it.ticket.end = NOW - 301, "expired"),
        (|it| it.ticket.flags = 0x0100_0000, "postdated"),
        (|it| it.ticket.flags = 0x40a5_0000, "User:ann"),
        (|it| it.ticket.key = key(0), "another key"),
        (|it| it.authenticator.client = name("ANN"), "User:ann"),
        (|it| it.authenticator.client = name("bob"), "different clients"),
        (|it| [it.ticket.client, it.authenticator.client] = ["WELLKNOWN/ANONYMOUS"; 2].map(name), "anonymous"),
        (|it| it.authenticator.checksum = None, "GSS-API"),
        (|it| it.authenticator.checksum = Some((0x8003, vec![16, 0, 0, 0])), "malformed"),
        (|it| it.rules.default_realm = Some("S".into()), "no rule"),
    ]);
}

#[test]
fn only_the_keys_of_the_broker_open_a_ticket() {
    check(&[
        (|it| it.service = entry("kafka/host", 1, 1), "User:ann"),
        (|it| it.service = entry("KAFKA/Host@r", 0xbeef_0002, 2), "User:ann"),
        (|it| it.service = entry("kafka/alias", 77, 9), "User:ann"),
        (|it| it.keytab.extend(vec![entry("kafka/host", 10, 99); 4]), "User:ann"),
        (|it| it.service = entry("kafka/host", 77, 1), "key version 77"),
        (|it| it.service = entry("kafka/host", 11, 11), "version 11 and the type aes256-cts-hmac-sha1-96"),
        (|it| it.service = entry("kafka/host", 1, 60), "no key"),
        (|it| it.service = entry("kafka/other", 1, 50), "another principal"),
        (|it| (it.service, it.rules.principal) = (entry("kafka/other", 1, 50), None), "User:ann"),
        (|it| (it.service, it.rules.principal) = (entry("HTTP/host", 1, 60), None), "another principal"),
        (|it| it.rules.principal = Some(name("kafka/typo")), "no key for kafka/typo@R; it has HTTP/host@R; it has"),
        (|it| (it.keytab[0].name, it.rules.principal) = (name("kafka/host@S"), None), "several realms"),
    ]);
}

#[test]
fn the_client_must_choose_no_security_layer_and_may_name_any_identity() {
    let key = WrapKey { key: key(SESSION_KEY), is_acceptor_subkey: false };
    for (choice, is_accepted) in
        [("\x01\0\0\0", true), ("\x01\x01\0\0bob", true), ("\x04\0\0\0", false), ("\x01", false)]
    {
        let answer = attempt(|_| {}).unwrap().exchange.step(&key.wrap(GssSide::Initiator, 0, choice.as_bytes()));
        assert_eq!(answer.ok(), is_accepted.then_some(None), "{choice:?}");
    }
}

#[test]
fn mutual_authentication_cannot_be_stripped_and_changes_the_key() {
    let mut ticket = attempt(|it| it.authenticator.checksum = Some(gss::request_checksum(true))).unwrap();
    assert_eq!(gss::unframe(&ticket.challenge).unwrap().0, GssTokenKind::Reply);
    assert!(ticket.exchange.clone().step(b"x").is_err() && ticket.exchange.step(b"").unwrap().is_some());
    for is_acceptor_subkey in [false, true] {
        let choice = WrapKey { key: key(SESSION_KEY), is_acceptor_subkey }.wrap(GssSide::Initiator, 0, &[1, 0, 0, 0]);
        assert!(ticket.exchange.clone().step(&choice).is_err());
    }
}
