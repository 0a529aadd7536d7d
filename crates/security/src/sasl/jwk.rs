//! A public JSON Web Key (RFC 7517), and the signatures that it verifies (RFC 7518 and 8037).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

const RSA_ALGORITHMS: [(&str, &RsaParameters); 6] = [
    ("RS256", &signature::RSA_PKCS1_2048_8192_SHA256),
    ("RS384", &signature::RSA_PKCS1_2048_8192_SHA384),
    ("RS512", &signature::RSA_PKCS1_2048_8192_SHA512),
    ("PS256", &signature::RSA_PSS_2048_8192_SHA256),
    ("PS384", &signature::RSA_PSS_2048_8192_SHA384),
    ("PS512", &signature::RSA_PSS_2048_8192_SHA512),
];

const ES256: &str = "ES256";
const ES384: &str = "ES384";
const ED_DSA: &str = "EdDSA";

/// The first byte of a point that has both coordinates (SEC 1, section 2.3.3).
const UNCOMPRESSED: u8 = 4;

/// Returns whether some kind of key verifies the algorithm with this name.
pub(super) fn is_supported(algorithm: &str) -> bool {
    [ES256, ES384, ED_DSA].contains(&algorithm) || RSA_ALGORITHMS.iter().any(|(name, _)| *name == algorithm)
}

/// A public key that allows at least one algorithm.
pub(super) struct VerificationKey {
    id: Option<String>,
    algorithms: Vec<&'static str>,
    public: PublicKey,
}

enum PublicKey {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    Curve(UnparsedPublicKey<Vec<u8>>),
}

impl VerificationKey {
    /// Reads a key. Returns `None` if it cannot verify signatures.
    pub(super) fn parse(key: &Value) -> Option<VerificationKey> {
        // Some issuers pad these values, although the standard forbids it.
        let part = |name| URL_SAFE_NO_PAD.decode(key[name].as_str()?.trim_end_matches('=')).ok();
        let point = || Some([vec![UNCOMPRESSED], part("x")?, part("y")?].concat());
        let (public, mut algorithms) = match (key["kty"].as_str()?, key["crv"].as_str()) {
            ("RSA", _) => (PublicKey::rsa(&part("n")?, part("e")?), RSA_ALGORITHMS.map(|(name, _)| name).to_vec()),
            ("EC", Some("P-256")) => (PublicKey::curve(&signature::ECDSA_P256_SHA256_FIXED, point()?), vec![ES256]),
            ("EC", Some("P-384")) => (PublicKey::curve(&signature::ECDSA_P384_SHA384_FIXED, point()?), vec![ES384]),
            ("OKP", Some("Ed25519")) => (PublicKey::curve(&signature::ED25519, part("x")?), vec![ED_DSA]),
            _ => return None,
        };
        algorithms.retain(|algorithm| key["alg"].as_str().is_none_or(|only| only == *algorithm));
        let signs = key["use"].as_str().is_none_or(|purpose| purpose == "sig") && !algorithms.is_empty();
        signs.then(|| VerificationKey { id: key["kid"].as_str().map(str::to_owned), algorithms, public })
    }

    pub(super) fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    pub(super) fn allows(&self, algorithm: &str) -> bool {
        self.algorithms.contains(&algorithm)
    }

    /// Returns whether the key allows `algorithm`, and has signed `message` with it.
    pub(super) fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        self.allows(algorithm)
            && match &self.public {
                PublicKey::Curve(key) => key.verify(message, signature).is_ok(),
                PublicKey::Rsa(key) => RSA_ALGORITHMS
                    .iter()
                    .any(|(name, parameters)| *name == algorithm && key.verify(parameters, message, signature).is_ok()),
            }
    }
}

impl PublicKey {
    /// Issuers that are written in Java often begin the modulus with a zero byte, which ring
    /// refuses.
    fn rsa(modulus: &[u8], exponent: Vec<u8>) -> PublicKey {
        let modulus = modulus.strip_prefix(&[0]).unwrap_or(modulus);
        PublicKey::Rsa(RsaPublicKeyComponents { n: modulus.to_vec(), e: exponent })
    }

    fn curve(algorithm: &'static dyn VerificationAlgorithm, point: Vec<u8>) -> PublicKey {
        PublicKey::Curve(UnparsedPublicKey::new(algorithm, point))
    }
}
