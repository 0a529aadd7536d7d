//! The algorithms with which signatures of certificates and handshakes are verified.
//!
//! ring verifies all that it can. The crates of RustCrypto verify the others that Java accepts and
//! CAs use: ECDSA with P-521 or with SHA-512, and RSA-PSS with the longest salt. These crates never
//! see a private key.

use std::sync::LazyLock;

use ecdsa::signature::hazmat::PrehashVerifier;
use ring::digest::{self, SHA256, SHA384, SHA512};
use rsa::sha2::{Sha256, Sha384, Sha512};
use rsa::{BoxedUint, Pss};
use rustls::SignatureScheme;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id};
use webpki::ring as of_ring;
use x509_cert::der::Decode;
use x509_cert::der::asn1::UintRef;

pub(super) type Algorithm<'a> = &'a dyn SignatureVerificationAlgorithm;

/// The sizes of RSA keys in bits that are accepted. These are the limits of ring.
pub(super) const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;

/// Returns all algorithms, and those for each scheme of a handshake in the order of preference.
pub(super) fn supported() -> WebPkiSupportedAlgorithms {
    WebPkiSupportedAlgorithms { all: &ALL, mapping: SCHEMES }
}

static ALL: LazyLock<Vec<Algorithm<'static>>> = LazyLock::new(|| {
    let only_in_certificates = [
        of_ring::RSA_PKCS1_2048_8192_SHA256_ABSENT_PARAMS,
        of_ring::RSA_PKCS1_2048_8192_SHA384_ABSENT_PARAMS,
        of_ring::RSA_PKCS1_2048_8192_SHA512_ABSENT_PARAMS,
    ];
    let in_handshakes = SCHEMES.iter().flat_map(|(_, algorithms)| algorithms.iter().copied());
    in_handshakes.chain(only_in_certificates).chain(LONG_SALTS.iter().map(|it| it as Algorithm)).collect()
});

/// In TLS 1.3, a scheme has only its first algorithm. In TLS 1.2, it leaves the curve open.
static SCHEMES: &[(SignatureScheme, &[Algorithm])] = &[
    (
        SignatureScheme::ECDSA_NISTP384_SHA384,
        &[of_ring::ECDSA_P384_SHA384, of_ring::ECDSA_P256_SHA384, &Ecdsa(Curve::P521, Hash::Sha384)],
    ),
    (
        SignatureScheme::ECDSA_NISTP256_SHA256,
        &[of_ring::ECDSA_P256_SHA256, of_ring::ECDSA_P384_SHA256, &Ecdsa(Curve::P521, Hash::Sha256)],
    ),
    (SignatureScheme::ED25519, &[of_ring::ED25519]),
    (SignatureScheme::RSA_PSS_SHA512, &[of_ring::RSA_PSS_2048_8192_SHA512_LEGACY_KEY]),
    (SignatureScheme::RSA_PSS_SHA384, &[of_ring::RSA_PSS_2048_8192_SHA384_LEGACY_KEY]),
    (SignatureScheme::RSA_PSS_SHA256, &[of_ring::RSA_PSS_2048_8192_SHA256_LEGACY_KEY]),
    (SignatureScheme::RSA_PKCS1_SHA512, &[of_ring::RSA_PKCS1_2048_8192_SHA512]),
    (SignatureScheme::RSA_PKCS1_SHA384, &[of_ring::RSA_PKCS1_2048_8192_SHA384]),
    (SignatureScheme::RSA_PKCS1_SHA256, &[of_ring::RSA_PKCS1_2048_8192_SHA256]),
    (
        SignatureScheme::ECDSA_NISTP521_SHA512,
        &[&Ecdsa(Curve::P521, Hash::Sha512), &Ecdsa(Curve::P384, Hash::Sha512), &Ecdsa(Curve::P256, Hash::Sha512)],
    ),
];

/// The identifier of RSA-PSS contains the length of the salt, so each size of key has its own.
static LONG_SALTS: LazyLock<Vec<LongSalt>> = LazyLock::new(|| {
    let of_hash = |hash| [2048, 3072, 4096, 8192].map(|bits| LongSalt::new(hash, bits));
    [Hash::Sha256, Hash::Sha384, Hash::Sha512].into_iter().flat_map(of_hash).collect()
});

#[derive(Clone, Copy, Debug)]
enum Hash {
    Sha256,
    Sha384,
    Sha512,
}

impl Hash {
    fn algorithm(self) -> &'static digest::Algorithm {
        match self {
            Hash::Sha256 => &SHA256,
            Hash::Sha384 => &SHA384,
            Hash::Sha512 => &SHA512,
        }
    }
}

#[derive(Debug)]
enum Curve {
    P256,
    P384,
    P521,
}

#[derive(Debug)]
struct Ecdsa(Curve, Hash);

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let hash = digest::digest(self.1.algorithm(), message);
        macro_rules! verify_with {
            ($curve:ident) => {
                $curve::ecdsa::VerifyingKey::from_sec1_bytes(key)
                    .and_then(|key| key.verify_prehash(hash.as_ref(), &$curve::ecdsa::Signature::from_der(signature)?))
            };
        }
        let verified = match self.0 {
            Curve::P256 => verify_with!(p256),
            Curve::P384 => verify_with!(p384),
            Curve::P521 => verify_with!(p521),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.0 {
            Curve::P256 => alg_id::ECDSA_P256,
            Curve::P384 => alg_id::ECDSA_P384,
            Curve::P521 => alg_id::ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        match self.1 {
            Hash::Sha256 => alg_id::ECDSA_SHA256,
            Hash::Sha384 => alg_id::ECDSA_SHA384,
            Hash::Sha512 => alg_id::ECDSA_SHA512,
        }
    }
}

/// RSA-PSS with the longest salt that fits into a key. This is the default of OpenSSL before 3.1.
#[derive(Debug)]
struct LongSalt {
    hash: Hash,
    salt_bytes: u16,
    id: AlgorithmIdentifier,
}

impl LongSalt {
    /// Creates the algorithm for keys of `bits`. Its identifier is never freed.
    fn new(hash: Hash, bits: u16) -> LongSalt {
        let salt_bytes = bits / 8 - hash.algorithm().output_len() as u16 - 2;
        let with_short_salt = match hash {
            Hash::Sha256 => alg_id::RSA_PSS_SHA256,
            Hash::Sha384 => alg_id::RSA_PSS_SHA384,
            Hash::Sha512 => alg_id::RSA_PSS_SHA512,
        };
        // The OID of 11 bytes, then a sequence whose last 5 bytes are the field with the length of
        // the salt. The new length needs one more byte.
        let (oid, hashes) = (&with_short_salt[..11], &with_short_salt[13..with_short_salt.len() - 5]);
        let id = [oid, &[0x30, hashes.len() as u8 + 6], hashes, &[0xa2, 4, 2, 2], &salt_bytes.to_be_bytes()].concat();
        LongSalt { hash, salt_bytes, id: AlgorithmIdentifier::from_slice(id.leak()) }
    }
}

impl SignatureVerificationAlgorithm for LongSalt {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let numbers = rsa_numbers(key).ok_or(InvalidSignature)?;
        let [modulus, exponent] = numbers.map(BoxedUint::from_be_slice_vartime);
        let key = rsa::PublicKey::new_with_size_limits(modulus, exponent, RSA_BITS).map_err(|_| InvalidSignature)?;
        let (hash, salt_bytes) = (digest::digest(self.hash.algorithm(), message), self.salt_bytes.into());
        let verified = match self.hash {
            Hash::Sha256 => key.verify(Pss::<Sha256>::new_with_salt(salt_bytes), hash.as_ref(), signature),
            Hash::Sha384 => key.verify(Pss::<Sha384>::new_with_salt(salt_bytes), hash.as_ref(), signature),
            Hash::Sha512 => key.verify(Pss::<Sha512>::new_with_salt(salt_bytes), hash.as_ref(), signature),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::RSA_ENCRYPTION
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

/// Returns the modulus and the exponent of a public RSA key, without leading zeros.
pub(super) fn rsa_numbers(key: &[u8]) -> Option<[&[u8]; 2]> {
    let numbers = Vec::<UintRef<'_>>::from_der(key).ok()?;
    let [modulus, exponent] = &numbers[..] else { return None };
    Some([modulus.as_bytes(), exponent.as_bytes()])
}
