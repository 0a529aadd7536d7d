//! Tests of all mechanisms and of the session.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use proptest::prelude::*;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::scram::{ScramClient, ScramServer};
use super::*;
use crate::users::{Credential, ScramHash, UserChange, Users};

const SECOND: Duration = Duration::from_secs(1);

/// The example of RFC 7677, section 3.
const CLIENT_NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const EXAMPLE: [&str; 4] = [
    "n,,n=user,r=rOprNGfwEbeRWgbNEkqO",
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
    "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
    "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
];

fn salt() -> Vec<u8> {
    STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap()
}

/// Returns users that have the password `pencil`.
fn users(names: &[&str]) -> Users {
    let credentials = ScramHash::ALL.map(|hash| Credential::of_password(hash, 4096, &salt(), "pencil"));
    let mut users = Users::default();
    names.iter().for_each(|name| users.apply(&UserChange::Credentials((*name).into(), credentials.to_vec())));
    users
}

/// Runs an exchange as a driver does. A token is accepted if it begins with `for `, and is valid
/// for a minute. Returns the lifetime of the session.
fn exchange(
    session: &mut SaslSession,
    users: &Users,
    login: &Login,
    now: Duration,
) -> Result<Option<Duration>, Failure> {
    session.handshake(login.mechanism().name(), &Mechanism::ALL)?;
    let (mut client, mut message) = ClientExchange::start(login, [1; 24]);
    let grant = loop {
        match session.step(&message, users, Default::default(), [2; 24])? {
            SaslStep::Challenge(challenge) => message = client.step(&challenge).unwrap().unwrap(),
            SaslStep::Verify(Proof::Verified(grant)) => break grant,
            SaslStep::Verify(Proof::Password { user, password }) => match PasswordCheck::new(users, &user, &password) {
                check if check.run() => break Grant { user, ..Grant::default() },
                check => return Err(check.failure()),
            },
            SaslStep::Verify(Proof::Token(token)) => match token.strip_prefix("for ") {
                Some(user) => break Grant { user: user.into(), valid_for: Some(60 * SECOND), ..Grant::default() },
                None => message = client.step(&session.fail(Failure::UnknownKey).unwrap()).unwrap().unwrap(),
            },
            SaslStep::Verify(Proof::Delegation(..)) | SaslStep::CheckTicket => return Err(Failure::Unconfirmed),
            SaslStep::Acknowledged(failure) => return Err(failure),
        }
    };
    let (_, lifetime) = session.succeed(&grant, Some(100 * SECOND), now)?;
    assert_eq!(client.step(&grant.message), Ok(None));
    Ok(lifetime)
}

#[test]
fn both_sides_of_scram_follow_the_example_of_the_rfc() {
    let [first, challenge, proof, signature] = EXAMPLE.map(|message| message.as_bytes().to_vec());
    let users = users(&["user"]);
    let (server, answer) =
        ScramServer::start(ScramHash::Sha256, &first, &users, Default::default(), SERVER_NONCE).unwrap();
    assert_eq!((answer, server.finish(&proof, &users)), (challenge.clone(), Ok(signature.clone())));
    assert_eq!(server.finish(&proof, &Users::default()), Err(Failure::UnknownUser), "removed during the exchange");
    let (replayed, _) = ScramServer::start(ScramHash::Sha256, &first, &users, Default::default(), "another").unwrap();
    assert!(matches!(replayed.finish(&proof, &users), Err(Failure::Protocol(_))));

    let (client, message) = ScramClient::start(ScramHash::Sha256, "user", CLIENT_NONCE, false);
    assert_eq!((message, client.prove(&challenge, "pencil")), (first, Ok((proof, signature))));
    let weak = EXAMPLE[1].replace("i=4096", "i=1");
    assert_eq!(client.prove(weak.as_bytes(), "pencil"), Err(ClientFailure::Iterations(1)));
    assert_eq!(client.prove(b"r=other,s=AA==,i=4096", "pencil"), Err(ClientFailure::Malformed));
    assert_eq!(scram::check_final(b"v=AA==", EXAMPLE[3].as_bytes()), Err(ClientFailure::WrongSignature));
}

#[test]
fn scram_accepts_the_variants_of_real_clients_and_no_others() {
    let (users, hash) = (users(&["user"]), ScramHash::Sha256);
    let salted = hash.salt_password("pencil", &salt(), 4096);
    let (client_key, credential) = (hash.client_key(&salted), Credential::new(hash, 4096, &salt(), &salted));
    let accepts = |header: &str, body: &str, signed: &str| {
        let first = format!("{header}{body}");
        let Ok((server, challenge)) = ScramServer::start(hash, first.as_bytes(), &users, Default::default(), "S")
        else {
            return false;
        };
        let transcript = format!("{body},{},{signed}", String::from_utf8(challenge).unwrap());
        let signature = hash.sign(&credential.stored_key, transcript.as_bytes());
        let proof: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        server.finish(format!("{signed},p={}", STANDARD.encode(proof)).as_bytes(), &users).is_ok()
    };
    let cases = [
        ("n,,", "n=user,r=C", "c=biws,r=CS", true),
        ("n,,", "n=user,r=C", "c=biws,r=CCS", true),
        ("y,,", "n=user,r=C,x=1", "c=eSws,r=CS,y=2", true),
        ("n,a=user,", "n=user,r=C", "c=bixhPXVzZXIs,r=CS", true),
        ("n,a=user,", "n=user,r=C", "c=biws,r=CS", true),
        ("n,a=root,", "n=user,r=C", "c=biws,r=CS", false),
        ("n,,", "n=user,r=C", "c=eSws,r=CS", false),
        ("n,,", "n=user,r=C", "c=biws,r=XCS", false),
        ("n,,", "n=user,r=C", "c=biws,r=C", false),
        ("p=tls-unique,,", "n=user,r=C", "c=biws,r=CS", false),
        ("n,,", "m=must,n=user,r=C", "c=biws,r=CS", false),
        ("n,,", "n=user,r=C,tokenauth=false", "c=biws,r=CS", true),
    ];
    for (header, body, signed, expected) in cases {
        assert_eq!(accepts(header, body, signed), expected, "{header}{body} {signed}");
    }
}

#[test]
fn passwords_are_checked_and_clients_cannot_tell_unknown_users() {
    let users = users(&["a=b,ü"]);
    for mechanism in [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512] {
        let attempt = |user, password| {
            exchange(&mut SaslSession::default(), &users, &Login::password(mechanism, user, password), SECOND)
        };
        assert_eq!(attempt("a=b,ü", "pencil"), Ok(Some(100 * SECOND)));
        assert_eq!(attempt("a=b,ü", "pen"), Err(Failure::WrongPassword));
        assert_eq!(attempt("b", "pencil"), Err(Failure::UnknownUser));
    }
    assert_eq!(Failure::WrongPassword.for_client(), Failure::UnknownUser.for_client());
    for message in ["", "a\0b", "\0a\0", "\0\0b", "\0a\0b\0", "root\0a\0b"] {
        assert!(plain::parse(message.as_bytes()).is_err(), "{message:?}");
    }
    let fingerprint = |user, password| PasswordCheck::new(&users, user, password).fingerprint(&[1; 32]);
    assert_ne!(fingerprint("a=b,ü", "pencil"), fingerprint("a=b,ü", "pen"));
    assert_ne!(fingerprint("a=b,ü", "pencil"), fingerprint("b", "pencil"));
}

#[test]
fn requests_are_admitted_only_between_success_and_expiry() {
    let admits = |session: &SaslSession, kind, seconds| session.clone().admit(kind, seconds * SECOND).is_ok();
    let (mut session, users) = (SaslSession::default(), Users::default());
    assert!(!admits(&session, RequestKind::Other, 0));
    let mut asking = session.clone();
    assert_eq!((0..9).filter(|_| asking.admit(RequestKind::Versions, SECOND).is_ok()).count(), 4);

    assert_eq!(exchange(&mut session, &users, &Login::token("for a"), SECOND), Ok(Some(60 * SECOND)));
    assert!(admits(&session, RequestKind::Other, 60) && !admits(&session, RequestKind::Other, 61));
    assert!(admits(&session, RequestKind::Sasl, 61));
    exchange(&mut session, &users, &Login::token("for a"), 70 * SECOND).unwrap();
    assert!(admits(&session, RequestKind::Other, 129));

    let again = |login: Login| exchange(&mut session.clone(), &users, &login, 80 * SECOND);
    assert_eq!(again(Login::token("for b")), Err(Failure::Changed("principal")));
    assert_eq!(again(Login::token("forged")), Err(Failure::UnknownKey));
    assert_eq!(again(Login::password(Mechanism::Plain, "a", "x")), Err(Failure::Changed("mechanism")));
    session.handshake("OAUTHBEARER", &Mechanism::ALL).unwrap();
    assert!(!admits(&session, RequestKind::Other, 80));

    let with_extension = b"n,a=root,\x01auth=Bearer t\x01logicalCluster=x\x01\x01";
    let mut session = SaslSession::default();
    session.handshake("OAUTHBEARER", &Mechanism::ALL).unwrap();
    assert!(matches!(
        session.step(with_extension, &users, Default::default(), [0; 24]),
        Ok(SaslStep::Verify(Proof::Token(_)))
    ));
    assert_eq!(
        session.succeed(&Grant { user: "a".into(), ..Grant::default() }, None, SECOND),
        Err(gs2::OTHER_IDENTITY)
    );
}

#[test]
fn users_are_read_from_jaas_settings() {
    let parse = |options: &str| {
        let text = format!("org.apache.kafka.common.security.plain.PlainLoginModule {options}");
        ListedUsers::parse(&text, Default::default())
    };
    let listed = parse(r#"required username="x" password="y" user_a="p;\"=" user_b-1 = 'q' user_c=r;"#).unwrap();
    let checked = [("a", "p;\"="), ("b-1", "q"), ("c", "r"), ("c", "q"), ("x", "y")].map(|(u, p)| listed.check(u, p));
    assert_eq!(checked, [Ok(()), Ok(()), Ok(()), Err(Failure::WrongPassword), Err(Failure::UnknownUser)]);
    assert!(parse("required;").unwrap().is_empty());
    for options in ["required", "user_a=p;", "required user_a;", "required user_a=\"p;", "required; Other required;"] {
        assert!(parse(options).is_err(), "{options}");
    }
    assert!(ListedUsers::parse("com.example.Ldap required;", Default::default()).is_err());
}

fn rules() -> TokenRules {
    let (issuer, audiences) = (Some("idp".into()), vec!["kafka".into(), "ailurus".into()]);
    TokenRules { issuer, audiences, clock_skew: 30 * SECOND, subject_claim: "sub".into(), names: Default::default() }
}

fn encode(value: &Value) -> String {
    URL_SAFE_NO_PAD.encode(value.to_string())
}

#[test]
fn the_claims_of_tokens_are_checked() {
    let pair = Ed25519KeyPair::from_seed_unchecked(&[3; 32]).unwrap();
    let key = json!({"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": URL_SAFE_NO_PAD.encode(pair.public_key())});
    let keys = KeySet::parse(json!({"keys": [key, {"kty": "oct", "k": "AA"}]}).to_string().as_bytes()).unwrap();
    assert_eq!(keys.count(), 1);
    let seconds_left = |rules: TokenRules, name: &str, value: Value| {
        let mut claims = json!({"sub": "alice", "iss": "idp", "aud": "kafka", "exp": 1060});
        claims[name] = value;
        let signed = format!("{}.{}", encode(&json!({"alg": "EdDSA"})), encode(&claims));
        let token = format!("{signed}.{}", URL_SAFE_NO_PAD.encode(pair.sign(signed.as_bytes())));
        rules.verify(&token, &keys, 1_000_000).ok().map(|(_, left)| left.as_secs())
    };
    let cases = [
        ("aud", json!(["other", "ailurus"]), Some(60)),
        ("aud", json!("other"), None),
        ("aud", json!(null), None),
        ("iss", json!("other"), None),
        ("iss", json!(null), None),
        ("exp", json!(990), Some(20)),
        ("exp", json!(970), None),
        ("exp", json!("2000"), None),
        ("exp", json!(1e300), Some(u64::MAX)),
        ("nbf", json!(1030), Some(60)),
        ("nbf", json!(1031), None),
        ("sub", json!(""), None),
        ("sub", json!(7), None),
    ];
    for (name, value, expected) in cases {
        assert_eq!(seconds_left(rules(), name, value.clone()), expected, "{name}: {value}");
    }
    let without_audience = || TokenRules { audiences: Vec::new(), ..rules() };
    assert_eq!(seconds_left(without_audience(), "aud", json!(null)), Some(60));
    assert_eq!(seconds_left(without_audience(), "aud", json!("kafka")), None);
}

#[test]
fn only_the_signature_of_a_known_key_is_accepted() {
    // OpenSSL has made the key and the signature. The modulus begins with a zero byte.
    let (set, token) = (include_str!("../../testdata/jwks.json"), include_str!("../../testdata/rs256.jwt").trim());
    let keys = KeySet::parse(set.as_bytes()).unwrap();
    assert_eq!(KeySet::parse(format!("\u{feff}{set}").as_bytes()).unwrap().count(), keys.count());
    assert!(KeySet::parse(b"{\0}\0").is_err_and(|error| error.contains("UTF-16")));
    let user = |token: &str| rules().verify(token, &keys, 0).map(|(user, _)| user);
    assert_eq!(user(token), Ok("alice".into()));

    let [header, claims, signature] = token.split('.').collect::<Vec<_>>()[..] else { panic!("three parts") };
    let root = encode(&json!({"sub": "root", "iss": "idp", "aud": "kafka", "exp": 1060}));
    let with_header = |header: Value| format!("{}.{claims}", encode(&header));
    let confused = with_header(json!({"alg": "HS256", "kid": "rsa"}));
    let forged = [
        format!("{header}.{root}.{signature}"),
        format!("{header}.{claims}."),
        format!("{}.", with_header(json!({"alg": "none"}))),
        format!("{confused}.{}", URL_SAFE_NO_PAD.encode(ScramHash::Sha256.sign(set.as_bytes(), confused.as_bytes()))),
        format!("{}.{signature}", with_header(json!({"alg": "ES256", "kid": "rsa"}))),
    ];
    for token in forged {
        assert!(matches!(user(&token), Err(Failure::Token(_))), "{token}");
    }
    let rotated = format!("{}.{signature}", with_header(json!({"alg": "RS256", "kid": "new"})));
    assert_eq!(user(&rotated), Err(Failure::UnknownKey));
}

#[test]
fn tokens_may_be_signed_with_each_curve_padding_and_hash() {
    // OpenSSL has made the keys and the signatures. Each token has its algorithm as its subject.
    let file = include_str!("../../testdata/algorithms.json");
    let (keys, file) = (KeySet::parse(file.as_bytes()).unwrap(), serde_json::from_str::<Value>(file).unwrap());
    let token = |algorithm: &str| file["tokens"][algorithm].as_str().unwrap();
    let user = |token: &str| rules().verify(token, &keys, 0).map(|(user, _)| user);
    let root = encode(&json!({"sub": "root", "iss": "idp", "aud": "kafka", "exp": 1060}));
    for algorithm in ["ES256", "ES384", "PS256", "PS384", "PS512", "RS384", "RS512"] {
        assert_eq!(user(token(algorithm)), Ok(algorithm.into()));
        let [header, claims, signature] = token(algorithm).split('.').collect::<Vec<_>>()[..] else { panic!() };
        let zeros = "A".repeat(signature.len());
        for forged in [format!("{header}.{root}.{signature}"), format!("{header}.{claims}.{zeros}")] {
            assert_eq!(user(&forged), Err(Failure::Token("the signature of the token is wrong")), "{forged}");
        }
    }
    // The signature is right, but the key set allows only PS256 for this key.
    assert_eq!(user(token("RS256")), Err(Failure::Token("the algorithm of the token does not fit its key")));
}

#[test]
fn debug_output_has_no_secrets() {
    let login = Login::password(Mechanism::Plain, "a", "pencil");
    assert_eq!(format!("{login:?}"), r#"Login { mechanism: Plain, user: "a", .. }"#);
    let credential = Credential::new(ScramHash::Sha256, 4096, b"salt", b"x");
    assert_eq!(format!("{credential:?}"), "Credential { hash: Sha256, iterations: 4096, .. }");
}

proptest! {
    #[test]
    fn made_up_messages_never_authenticate(
        mechanism in prop::sample::select(&Mechanism::ALL[..]),
        messages in prop::collection::vec("(n,,|n,a=|n=|,r=|c=biws|,p=|auth=Bearer |=2C|[\\x00\\x01,=.aä]){0,9}", 0..4),
    ) {
        let mut session = SaslSession::default();
        session.handshake(mechanism.name(), &Mechanism::ALL).unwrap();
        for message in messages {
            let step = session.step(message.as_bytes(), &Users::default(), Default::default(), [0; 24]);
            prop_assert!(!matches!(step, Ok(SaslStep::Verify(Proof::Verified(_)))));
            prop_assert!(session.clone().admit(RequestKind::Other, SECOND).is_err());
        }
    }
}
