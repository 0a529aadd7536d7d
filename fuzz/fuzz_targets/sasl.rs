//! Fuzzes the broker's side of SASL. The target `requests` covers the frames around the messages.
//!
//! The input is a list of events, separated by the byte 0xff. The first byte of an event says what
//! the client does, and the rest is its message. No input may panic, and only the one signed token
//! may authenticate: the fuzzer does not know any password. An input that begins with
//! `kerberos::MARK` is a message of Kerberos instead, which may contain 0xff.
#![no_main]

use std::sync::LazyLock;
use std::time::Duration;

use ailurus_fuzz::kerberos;
use ailurus_security::delegation::{
    DelegationChange, DelegationKey, DelegationToken, DelegationTokenId, DelegationTokens,
};
use ailurus_security::sasl::{
    Failure, Grant, KeySet, Mechanism, PasswordCheck, Proof, RequestKind, SaslSession, SaslStep, TokenRules,
    verify_delegation,
};
use ailurus_security::users::{Credential, ScramHash, UserChange, Users};
use ailurus_security::{self as security, SecurityState};

const TOKEN: &str = include_str!("../../crates/security/testdata/rs256.jwt").trim_ascii();

static KEYS: LazyLock<KeySet> =
    LazyLock::new(|| KeySet::parse(include_bytes!("../../crates/security/testdata/jwks.json")).expect("a key set"));

static STATE: LazyLock<SecurityState> = LazyLock::new(|| {
    let credentials = ScramHash::ALL.map(|hash| Credential::new(hash, 4096, b"salt", b"salted password"));
    let mut state = SecurityState::default();
    state.apply(&security::SecurityChange::User(UserChange::Credentials("alice".into(), credentials.into())));
    state
});

/// A key and one delegation token, whose id is 22 times `A`.
static DELEGATION: LazyLock<(DelegationKey, DelegationTokens)> = LazyLock::new(|| {
    let (key, id) = (DelegationKey::new("key"), DelegationTokenId::new([0; 16]));
    let (parties, verifiers) = (Default::default(), key.verifiers(id));
    let token = DelegationToken { id, parties, issued_ms: 0, expiry_ms: 1, max_timestamp_ms: 1, verifiers };
    let mut tokens = DelegationTokens::default();
    tokens.apply(&DelegationChange::Set(token.into()));
    (key, tokens)
});

fn verify(proof: Proof, users: &Users) -> Result<Grant, Failure> {
    match proof {
        Proof::Verified(_) => panic!("a made-up SCRAM proof is accepted"),
        Proof::Delegation(id, proof) => {
            let verified = verify_delegation(&id, &proof, &DELEGATION.1, &DELEGATION.0, 0);
            assert!(verified.is_err(), "a made-up proof for a delegation token is accepted");
            verified
        }
        // The hashing itself is left out. It would make the fuzzer a hundred times slower.
        Proof::Password { user, password } => Err(PasswordCheck::new(users, &user, &password).failure()),
        Proof::Token(token) => {
            let (audiences, subject_claim) = (vec!["kafka".into()], "sub".into());
            let rules = TokenRules {
                issuer: None,
                audiences,
                clock_skew: Duration::ZERO,
                subject_claim,
                names: Default::default(),
            };
            let (user, valid_for) = rules.verify(&token, &KEYS, 0)?;
            assert_eq!(*token, TOKEN, "a changed token is accepted");
            Ok(Grant { user, valid_for: Some(valid_for), ..Grant::default() })
        }
    }
}

/// Passes a message to the session. Returns whether it has authenticated the client.
fn take(session: &mut SaslSession, message: &[u8]) -> Result<bool, Failure> {
    let users = STATE.users();
    match session.step(message, users, Default::default(), [0; 24])? {
        SaslStep::Verify(proof) => session.succeed(&verify(proof, users)?, None, Duration::ZERO).map(|_| true),
        SaslStep::CheckTicket => {
            session.take_ticket(kerberos::accept(message)?, Ok(()), Default::default()).map(|_| false)
        }
        SaslStep::Challenge(_) | SaslStep::Acknowledged(_) => Ok(false),
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    if let [kerberos::MARK, input @ ..] = data {
        return kerberos::check(input);
    }
    let (mut session, mut is_authenticated) = (SaslSession::default(), false);
    for (action, message) in data.split(|byte| *byte == 0xff).filter_map(<[u8]>::split_first) {
        let outcome = match action % 4 {
            0 => session.handshake(&String::from_utf8_lossy(message), &Mechanism::ALL).map(|()| false),
            1 => take(&mut session, message),
            2 => session.admit(RequestKind::Versions, Duration::ZERO).map(|()| is_authenticated),
            // The key set is not from the client, but it comes over the network too.
            _ => {
                drop(KeySet::parse(message));
                continue;
            }
        };
        is_authenticated = outcome.inspect_err(|failure| drop(session.fail(*failure))) == Ok(true);
        assert_eq!(session.clone().admit(RequestKind::Other, Duration::ZERO).is_ok(), is_authenticated);
        if session.has_failed() {
            break;
        }
    }
});
