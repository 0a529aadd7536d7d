//! The functions that derive a key from a password.

use std::num::NonZeroU32;

use md5::{Digest, Md5};
use ring::{digest, hmac, pbkdf2};
use zeroize::Zeroizing;

use super::access::{ErasedBytes, IterationBudget};
use super::ber::{BerReader, INTEGER};
use super::fault::KeystoreFault;

const PBKDF2: &str = "1.2.840.113549.1.5.12";

pub(super) static SHA1: &digest::Algorithm = &digest::SHA1_FOR_LEGACY_USE_ONLY;

/// Returns the algorithms that belong to the identifier of a hash or of its HMAC.
pub(super) fn hash_named(oid: &str) -> Result<(hmac::Algorithm, pbkdf2::Algorithm), KeystoreFault> {
    Ok(match oid {
        "1.3.14.3.2.26" | "1.2.840.113549.2.7" => (hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, pbkdf2::PBKDF2_HMAC_SHA1),
        "2.16.840.1.101.3.4.2.1" | "1.2.840.113549.2.9" => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
        "2.16.840.1.101.3.4.2.2" | "1.2.840.113549.2.10" => (hmac::HMAC_SHA384, pbkdf2::PBKDF2_HMAC_SHA384),
        "2.16.840.1.101.3.4.2.3" | "1.2.840.113549.2.11" => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        _ => return Err(KeystoreFault::Algorithm(oid.to_owned())),
    })
}

/// Returns the SHA-1 of the concatenated parts.
pub(super) fn sha1(parts: &[&[u8]]) -> ErasedBytes {
    let mut context = digest::Context::new(SHA1);
    parts.iter().for_each(|part| context.update(part));
    Zeroizing::new(context.finish().as_ref().to_vec())
}

/// Returns the MD5 of the concatenated parts.
pub(super) fn md5(parts: &[&[u8]]) -> ErasedBytes {
    Zeroizing::new(parts.iter().fold(Md5::new(), Md5::chain_update).finalize().to_vec())
}

/// The purpose of bytes that PKCS #12 derives.
#[derive(Clone, Copy)]
pub(super) enum DerivedPart {
    Key = 1,
    Iv = 2,
    MacKey = 3,
}

/// The salt and the iteration count of a derivation.
pub(super) struct SaltedIterations {
    salt: ErasedBytes,
    iterations: NonZeroU32,
}

impl SaltedIterations {
    pub(super) fn read(fields: &mut BerReader<'_>, budget: &mut IterationBudget) -> Result<Self, KeystoreFault> {
        let salt = fields.octets()?;
        let iterations = budget.spend(if fields.is_empty() { 1 } else { fields.number()? })?;
        Ok(SaltedIterations { salt, iterations })
    }

    /// Computes PBKDF1 (RFC 8018, section 5.1).
    pub(super) fn pbkdf1(&self, hash: fn(&[&[u8]]) -> ErasedBytes, password: &[u8]) -> ErasedBytes {
        (1..self.iterations.get()).fold(hash(&[password, &self.salt]), |previous, _| hash(&[&previous]))
    }

    /// Derives `len` bytes as in RFC 7292, appendix B.2.
    pub(super) fn pkcs12(
        &self,
        hash: &'static digest::Algorithm,
        password: &[u8],
        part: DerivedPart,
        len: usize,
    ) -> ErasedBytes {
        let block_len = hash.block_len();
        let mut input = Zeroizing::new(vec![part as u8; block_len]);
        for source in [&self.salt[..], password] {
            input.extend(source.iter().cycle().take(source.len().next_multiple_of(block_len)));
        }
        let mut derived = Zeroizing::new(Vec::with_capacity(len + hash.output_len()));
        while derived.len() < len {
            let first = digest::digest(hash, &input);
            let last = (1..self.iterations.get()).fold(first, |previous, _| digest::digest(hash, previous.as_ref()));
            derived.extend_from_slice(last.as_ref());
            input.chunks_mut(block_len).skip(1).for_each(|block| add_with_one(block, last.as_ref()));
        }
        derived.truncate(len);
        derived
    }
}

/// Adds 1 and the repetitions of `pattern` to the big-endian number `block`.
fn add_with_one(block: &mut [u8], pattern: &[u8]) {
    let mut carry = 1;
    for (at, byte) in block.iter_mut().enumerate().rev() {
        [carry, *byte] = (u16::from(*byte) + u16::from(pattern[at % pattern.len()]) + u16::from(carry)).to_be_bytes();
    }
}

/// The parameters of PBKDF2 (RFC 8018, appendix A.2).
pub(super) struct Pbkdf2Parameters {
    salted: SaltedIterations,
    pub(super) key_len: Option<usize>,
    algorithm: pbkdf2::Algorithm,
}

impl Pbkdf2Parameters {
    /// Reads the identifier of a derivation with its parameters.
    pub(super) fn read(reader: &mut BerReader<'_>, budget: &mut IterationBudget) -> Result<Self, KeystoreFault> {
        let (oid, mut parameters) = reader.identified()?;
        if oid != PBKDF2 {
            return Err(KeystoreFault::Algorithm(oid));
        }
        let mut fields = parameters.sequence()?;
        let salted = SaltedIterations::read(&mut fields, budget)?;
        let key_len = if fields.has(INTEGER) { Some(fields.number()? as usize) } else { None };
        let algorithm =
            if fields.is_empty() { pbkdf2::PBKDF2_HMAC_SHA1 } else { hash_named(&fields.identified()?.0)?.1 };
        Ok(Pbkdf2Parameters { salted, key_len, algorithm })
    }

    pub(super) fn derive(&self, password: &[u8], len: usize) -> ErasedBytes {
        let mut key = Zeroizing::new(vec![0; len]);
        pbkdf2::derive(self.algorithm, self.salted.iterations, &self.salted.salt, password, &mut key);
        key
    }
}
