//! SCRAM credentials (RFC 5802): the values that a broker stores in place of a password.

use std::fmt;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use ring::{digest, hmac, pbkdf2};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use crate::refusal::SecurityRefusal;

/// The numbers of iterations that Kafka allows. The upper bound limits the CPU time that the check
/// of one password takes.
pub const ITERATIONS: RangeInclusive<u32> = 4096..=16384;

/// Maximum length of a salt or a salted password in bytes. Known clients send at most 64.
const SALT_BYTES_MAX: usize = 256;

/// The hash function of a SCRAM mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ScramHash {
    /// The function of SCRAM-SHA-256.
    Sha256,
    /// The function of SCRAM-SHA-512.
    Sha512,
}

impl ScramHash {
    /// Both functions, in the order of their codes.
    pub const ALL: [ScramHash; 2] = [ScramHash::Sha256, ScramHash::Sha512];

    /// Returns the function with this number in Kafka's protocol.
    pub fn from_code(code: i8) -> Option<ScramHash> {
        Self::ALL.into_iter().find(|hash| hash.code() == code)
    }

    /// Returns the number of the mechanism in Kafka's protocol.
    pub fn code(self) -> i8 {
        self as i8 + 1
    }

    /// Returns the name of the mechanism.
    pub fn name(self) -> &'static str {
        match self {
            ScramHash::Sha256 => "SCRAM-SHA-256",
            ScramHash::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// Returns the salted password. This takes milliseconds, so a broker must not call it on a
    /// shard.
    ///
    /// # Panics
    /// If `iterations` is 0.
    pub fn salt_password(self, password: &str, salt: &[u8], iterations: u32) -> Zeroizing<Vec<u8>> {
        let algorithm = match self {
            ScramHash::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            ScramHash::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let iterations = NonZeroU32::new(iterations).expect("the iterations were checked");
        let mut salted = Zeroizing::new(vec![0; self.output_bytes()]);
        pbkdf2::derive(algorithm, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }

    pub(crate) fn output_bytes(self) -> usize {
        self.algorithm().digest_algorithm().output_len()
    }

    pub(crate) fn sign(self, key: &[u8], message: &[u8]) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(self.algorithm(), key), message)
    }

    pub(crate) fn digest(self, bytes: &[u8]) -> digest::Digest {
        digest::digest(self.algorithm().digest_algorithm(), bytes)
    }

    /// Returns the key whose possession a client proves.
    pub(crate) fn client_key(self, salted_password: &[u8]) -> hmac::Tag {
        self.sign(salted_password, b"Client Key")
    }

    fn algorithm(self) -> hmac::Algorithm {
        match self {
            ScramHash::Sha256 => hmac::HMAC_SHA256,
            ScramHash::Sha512 => hmac::HMAC_SHA512,
        }
    }
}

/// The credential of one user for one mechanism. It suffices to verify a client and to test
/// guesses of the password, but not to authenticate as the user.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    pub(crate) hash: ScramHash,
    pub(crate) iterations: u32,
    pub(crate) salt: Vec<u8>,
    pub(crate) stored_key: Vec<u8>,
    pub(crate) server_key: Vec<u8>,
}

impl Credential {
    /// Creates a credential from the result of [`ScramHash::salt_password`].
    pub fn new(hash: ScramHash, iterations: u32, salt: &[u8], salted_password: &[u8]) -> Credential {
        Credential {
            hash,
            iterations,
            salt: salt.to_vec(),
            stored_key: hash.digest(hash.client_key(salted_password).as_ref()).as_ref().to_vec(),
            server_key: hash.sign(salted_password, b"Server Key").as_ref().to_vec(),
        }
    }

    /// Like [`Credential::new`], for the values that a client has sent.
    ///
    /// # Errors
    /// A value is out of range.
    pub fn checked(
        hash: ScramHash,
        iterations: u32,
        salt: &[u8],
        salted_password: &[u8],
    ) -> Result<Credential, SecurityRefusal> {
        check(iterations, salt)?;
        if salted_password.is_empty() || salted_password.len() > SALT_BYTES_MAX {
            return Err(SecurityRefusal::Invalid(format!("a salted password has 1 to {SALT_BYTES_MAX} bytes")));
        }
        Ok(Credential::new(hash, iterations, salt, salted_password))
    }

    /// Creates the credential for a password. This is as slow as [`ScramHash::salt_password`].
    pub fn of_password(hash: ScramHash, iterations: u32, salt: &[u8], password: &str) -> Credential {
        Credential::new(hash, iterations, salt, &hash.salt_password(password, salt, iterations))
    }

    /// Creates a credential for which no password is known.
    pub(crate) fn unmatched(hash: ScramHash, iterations: u32, salt: Vec<u8>) -> Credential {
        let key = vec![0; hash.output_bytes()];
        Credential { hash, iterations, salt, stored_key: key.clone(), server_key: key }
    }

    /// Returns the hash function.
    pub fn hash(&self) -> ScramHash {
        self.hash
    }

    /// Returns the number of iterations of the hash function.
    pub fn iterations(&self) -> u32 {
        self.iterations
    }

    /// Returns the salt. It is no secret, because each SCRAM exchange begins with it.
    pub fn salt(&self) -> &[u8] {
        &self.salt
    }

    /// Returns the value that a password must lead to. It suffices to test guesses of the password.
    pub fn stored_key(&self) -> &[u8] {
        &self.stored_key
    }

    /// Returns whether this is the stored key, in constant time.
    pub fn has_stored_key(&self, candidate: &[u8]) -> bool {
        candidate.ct_eq(&self.stored_key).into()
    }

    /// Returns whether `client_key` belongs to this credential, in constant time.
    pub(crate) fn accepts(&self, client_key: &[u8]) -> bool {
        self.hash.digest(client_key).as_ref().ct_eq(&self.stored_key).into()
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credential")
            .field("hash", &self.hash)
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// Checks the parameters of a credential that is to be stored.
pub(super) fn check(iterations: u32, salt: &[u8]) -> Result<(), SecurityRefusal> {
    if !ITERATIONS.contains(&iterations) {
        let (least, most) = ITERATIONS.into_inner();
        return Err(SecurityRefusal::Invalid(format!("the iterations must be from {least} to {most}")));
    }
    match salt.len() > SALT_BYTES_MAX {
        true => Err(SecurityRefusal::Invalid(format!("a salt has at most {SALT_BYTES_MAX} bytes"))),
        false => Ok(()),
    }
}
