//! The part of the target `sasl` that covers Kerberos.
//!
//! The first byte of an input selects a message or file, and the rest replaces it in a valid login.
//! The fuzzer cannot forge a checksum, so the inner messages are encrypted or signed for it.

use std::sync::LazyLock;

use ailurus_security::kerberos::acceptor::{AcceptedTicket, AcceptorRules, LocalNameRules, TicketAcceptor};
use ailurus_security::kerberos::client::{CredentialCache, is_unavailable};
use ailurus_security::kerberos::crypto::{EncryptionKey, EncryptionType};
use ailurus_security::kerberos::error::KerberosError;
use ailurus_security::kerberos::gss::{self, GssSide, GssTokenKind, NO_SECURITY_LAYER, WrapKey};
use ailurus_security::kerberos::keytab::{Keytab, KeytabEntry};
use ailurus_security::kerberos::messages::{ApRequest, Authenticator, EncryptedData, usage};
use ailurus_security::kerberos::name::KerberosName;
use ailurus_security::kerberos::ticket::{Ticket, TicketContent};

/// The byte before an input of the target `sasl` that is meant for [`check`].
pub const MARK: u8 = 0xfe;

const NOW: i64 = 1_800_000_000;
/// The header of a sealed wrap token with two bytes of filler.
const SEALED_HEADER: [u8; 16] = [5, 4, 2, 0xff, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

static ACCEPTOR: LazyLock<TicketAcceptor> = LazyLock::new(|| {
    let local_names = LocalNameRules::parse(&["RULE:[2:$1@$0](.*@R)s/(.)@R/$1/g/L".into(), "DEFAULT".into()]);
    let rules = AcceptorRules { local_names: local_names.expect("valid rules"), ..AcceptorRules::default() };
    TicketAcceptor::new(keytab(), rules).expect("the keytab has the service")
});

static VALID: LazyLock<AcceptedTicket> =
    LazyLock::new(|| accept(&token(&content(), &authenticator())).expect("the login is valid"));

/// Checks one input.
pub fn check(input: &[u8]) {
    let Some((selector, bytes)) = input.split_first() else { return };
    let finish = |message: &[u8]| drop(VALID.exchange.clone().step(message));
    match selector % 8 {
        0 => assert!(accept(bytes).ok().is_none_or(|it| it.replay == VALID.replay), "a changed token is a new login"),
        1 => drop(accept(&token(bytes, &authenticator()))),
        2 => assert!(accept(&token(&content(), bytes)).ok().is_none_or(|it| it.user == VALID.user), "another user"),
        3 => finish(bytes),
        4 => finish(&signed(bytes)),
        5 => finish(&[&SEALED_HEADER[..], &session_key().encrypt(GssSide::Initiator as u32, bytes, [0; 16])].concat()),
        6 => drop(Keytab::parse(bytes).map(|keytab| ACCEPTOR.with_keytab(keytab))),
        _ => drop((CredentialCache::parse(bytes), is_unavailable(bytes))),
    }
}

/// Returns an input of the target `sasl` for each selector.
pub fn seeds() -> Vec<Vec<u8>> {
    let valid = [
        token(&content(), &authenticator()),
        content(),
        authenticator(),
        signed(&NO_SECURITY_LAYER),
        NO_SECURITY_LAYER.to_vec(),
        [&NO_SECURITY_LAYER[..], &[0; 2], &SEALED_HEADER].concat(),
        keytab().encode(),
        [&[5, 4][..], &[0; 128]].concat(),
    ];
    (0..).zip(valid).map(|(selector, bytes)| [vec![MARK, selector], bytes].concat()).collect()
}

/// Checks the first token of a client.
pub fn accept(token: &[u8]) -> Result<AcceptedTicket, KerberosError> {
    ACCEPTOR.accept(token, NOW, [0; 48])
}

fn name(text: &str) -> KerberosName {
    KerberosName::parse(text, Some("R")).expect("a valid name")
}

fn keytab() -> Keytab {
    let key = EncryptionKey::from_random(EncryptionType::Aes256Sha1, [1; 32]);
    Keytab { entries: vec![KeytabEntry { name: name("kafka/host"), version: 1, key }], unusable: Vec::new() }
}

fn session_key() -> EncryptionKey {
    EncryptionKey::from_random(EncryptionType::Aes128Sha256, [2; 32])
}

fn content() -> Vec<u8> {
    TicketContent::new(name("app/host"), session_key(), NOW, NOW).encode(b"groups")
}

fn authenticator() -> Vec<u8> {
    let (client, checksum, subkey) = (name("app/host"), Some(gss::request_checksum(false)), Some(session_key()));
    Authenticator { client, checksum, time: NOW, microseconds: 1, subkey, sequence: Some(1) }.encode()
}

fn token(content: &[u8], authenticator: &[u8]) -> Vec<u8> {
    let ticket = &Ticket::seal(&keytab().entries[0], content, [0; 16]);
    let authenticator = &EncryptedData::seal(&session_key(), None, usage::AUTHENTICATOR, authenticator, [0; 16]);
    gss::frame(GssTokenKind::Request, &ApRequest { is_mutual: false, ticket, authenticator }.encode())
}

fn signed(payload: &[u8]) -> Vec<u8> {
    WrapKey { key: session_key(), is_acceptor_subkey: false }.wrap(GssSide::Initiator, 1, payload)
}
