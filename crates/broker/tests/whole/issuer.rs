//! An issuer of short-lived tokens, for the clients and mirrors of a simulated world.

use std::cell::RefCell;
use std::time::Duration;

use ailurus_broker::{BrokerOptions, ServiceRow};
use ailurus_client::BearerEffects;
use ailurus_mirror::Mirrors;
use ailurus_rt as rt;
use ailurus_security::login::{IssuerRequest, IssuerResponse};
use ailurus_security::tls::rustls::SignatureScheme;
use ailurus_security::tls::rustls::crypto::ring::sign::any_eddsa_type;
use ailurus_settings::files::text;
use serde_json::json;

pub(crate) const URL: &str = "https://issuer.test/token";
/// The setting of a broker that accepts the tokens. [`publish_keys`] writes the file.
pub(crate) const TRUSTED: (&str, &str) = ("sasl.oauthbearer.jwks.endpoint.url", "file:/issuer-keys");
pub(crate) const LIFETIME: Duration = Duration::from_secs(4);
/// The time that each request takes.
const LATENCY: Duration = Duration::from_millis(150);

/// The example key of RFC 8037, in PKCS #8 and as a key set.
const PRIVATE_KEY: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20\
                             \x9d\x61\xb1\x9d\xef\xfd\x5a\x60\xba\x84\x4a\xf4\x92\xec\x2c\xc4\
                             \x44\x49\xc5\x69\x7b\x32\x69\x19\x70\x3b\xac\x03\x1c\xae\x7f\x60";
const KEYS: &str = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;

pub(crate) const EFFECTS: BearerEffects = BearerEffects {
    ask_issuer: |request| Box::pin(answer(request)),
    machine_keys: |_| Box::pin(async { Ok(("AKIDDUMMY".to_owned(), "dummy".to_owned(), None)) }),
    variable: |_| None,
    decode: |bytes| text::decode(bytes).map_err(|error| error.to_string()),
    warn: |_| with(|issuer| issuer.warnings += 1),
};

/// The behaviour and the counts of the issuer.
#[derive(Default)]
pub(crate) struct SimulatedIssuer {
    pub(crate) is_down: bool,
    /// Whether it issues tokens for an hour that no broker accepts.
    pub(crate) is_untrusted: bool,
    /// The number in the subject of its tokens.
    pub(crate) user: u32,
    pub(crate) issued: u32,
    pub(crate) refused: u32,
    /// The warnings of its clients.
    pub(crate) warnings: u32,
}

thread_local! {
    /// All machines of a world run on the thread of their test.
    static ISSUER: RefCell<SimulatedIssuer> = RefCell::default();
}

pub(crate) fn with<T>(access: impl FnOnce(&mut SimulatedIssuer) -> T) -> T {
    ISSUER.with_borrow_mut(access)
}

/// Makes the mirrors of a broker use this issuer in place of the real network.
pub(crate) fn attach(mut options: BrokerOptions) -> BrokerOptions {
    let row = options.services.iter_mut().find(|row| row.name == "mirror").unwrap();
    *row = ServiceRow::new("mirror", |core| Mirrors::start(core.cluster, core.groups, EFFECTS));
    options
}

pub(crate) async fn publish_keys() {
    rt::fs::write("/issuer-keys".as_ref(), KEYS.as_bytes()).await.unwrap();
}

/// Returns a token that is valid for [`LIFETIME`].
pub(crate) fn token() -> String {
    let expiry = rt::unix_ms() as f64 / 1000.0 + LIFETIME.as_secs_f64();
    let claims = json!({ "sub": format!("user{}", with(|issuer| issuer.user)), "exp": expiry });
    let signed = format!("{}.{}", base64(br#"{"alg":"EdDSA"}"#), base64(claims.to_string().as_bytes()));
    let signer = any_eddsa_type(&PRIVATE_KEY.into()).unwrap().choose_scheme(&[SignatureScheme::ED25519]).unwrap();
    format!("{signed}.{}", base64(&signer.sign(signed.as_bytes()).unwrap()))
}

async fn answer(request: IssuerRequest) -> Result<IssuerResponse, String> {
    assert_eq!(request.url, URL);
    rt::sleep(LATENCY).await;
    if with(|issuer| issuer.is_down) {
        with(|issuer| issuer.refused += 1);
        return Ok(IssuerResponse { status: 503, body: Vec::new() });
    }
    with(|issuer| issuer.issued += 1);
    let body = match with(|issuer| issuer.is_untrusted) {
        true => json!({ "access_token": "untrusted", "expires_in": 3600 }),
        false => json!({ "access_token": token(), "expires_in": LIFETIME.as_secs() }),
    };
    Ok(IssuerResponse { status: 200, body: body.to_string().into() })
}

fn base64(bytes: &[u8]) -> String {
    let digits = Vec::from_iter(('A'..='Z').chain('a'..='z').chain('0'..='9').chain(['-', '_']));
    let bit = |at: usize| bytes.get(at / 8).map_or(0, |byte| usize::from((byte >> (7 - at % 8)) & 1));
    (0..bytes.len() * 8).step_by(6).map(|at| digits[(at..at + 6).fold(0, |sum: usize, at| 2 * sum + bit(at))]).collect()
}
