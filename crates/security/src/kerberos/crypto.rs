//! The encryption types of Kerberos with AES: RFC 3962 with SHA-1, and RFC 8009 with SHA-2.
//!
//! ```text
//! encrypted message = AES-CTS(Ke, confounder | plaintext) | truncated HMAC(Ki, ...)
//! ```
//! The HMAC covers the confounder and the plaintext with SHA-1, and the ciphertext with SHA-2. `Ke`
//! and `Ki` are derived from the key and from the *usage*, a number for the kind of message. This
//! module only combines the primitives of the crates `aes`, `cts` and `ring`.

use std::fmt;
use std::num::NonZeroU32;

use aes::cipher::{BlockCipherDecrypt, BlockCipherEncrypt, InnerIvInit, KeyInit};
use aes::{Aes128, Aes256};
use cts::{CbcCs3, Decrypt, Encrypt};
use ring::{hmac, pbkdf2};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use super::error::KerberosError;

const BLOCK_BYTES: usize = 16;

/// An encryption type. The discriminant is its number in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EncryptionType {
    /// `aes128-cts-hmac-sha1-96`.
    Aes128Sha1 = 17,
    /// `aes256-cts-hmac-sha1-96`.
    Aes256Sha1 = 18,
    /// `aes128-cts-hmac-sha256-128`.
    Aes128Sha256 = 19,
    /// `aes256-cts-hmac-sha384-192`.
    Aes256Sha384 = 20,
}

impl EncryptionType {
    /// All types, with the preferred one first.
    pub const ALL: [EncryptionType; 4] = [Self::Aes256Sha1, Self::Aes128Sha1, Self::Aes256Sha384, Self::Aes128Sha256];

    /// Returns the type with this number.
    ///
    /// # Errors
    /// The type is weak or unknown.
    pub fn from_number(number: i32) -> Result<Self, KerberosError> {
        Self::ALL.into_iter().find(|etype| etype.number() == number).ok_or(match number {
            1..=4 | 8 => KerberosError::WeakEncryption("DES"),
            5..=7 | 16 => KerberosError::WeakEncryption("Triple DES"),
            23 | 24 => KerberosError::WeakEncryption("RC4 (arcfour-hmac)"),
            _ => KerberosError::UnknownEncryption(number),
        })
    }

    /// Returns the number of the type in messages and files.
    pub fn number(self) -> i32 {
        self as i32
    }

    /// Returns the registered name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Aes128Sha1 => "aes128-cts-hmac-sha1-96",
            Self::Aes256Sha1 => "aes256-cts-hmac-sha1-96",
            Self::Aes128Sha256 => "aes128-cts-hmac-sha256-128",
            Self::Aes256Sha384 => "aes256-cts-hmac-sha384-192",
        }
    }

    /// Returns the length of a key in bytes.
    pub fn key_len(self) -> usize {
        match self {
            Self::Aes128Sha1 | Self::Aes128Sha256 => 16,
            Self::Aes256Sha1 | Self::Aes256Sha384 => 32,
        }
    }

    /// Returns the number of the checksum type of [`EncryptionKey::checksum`].
    pub fn checksum_type(self) -> i32 {
        match self {
            Self::Aes128Sha1 => 15,
            Self::Aes256Sha1 => 16,
            Self::Aes128Sha256 => 19,
            Self::Aes256Sha384 => 20,
        }
    }

    fn has_sha1(self) -> bool {
        matches!(self, Self::Aes128Sha1 | Self::Aes256Sha1)
    }

    fn checksum_len(self) -> usize {
        match self {
            Self::Aes128Sha1 | Self::Aes256Sha1 => 12,
            Self::Aes128Sha256 => 16,
            Self::Aes256Sha384 => 24,
        }
    }

    fn hmac(self, key: &[u8], parts: &[&[u8]]) -> hmac::Tag {
        let algorithm = match self {
            Self::Aes128Sha1 | Self::Aes256Sha1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            Self::Aes128Sha256 => hmac::HMAC_SHA256,
            Self::Aes256Sha384 => hmac::HMAC_SHA384,
        };
        let mut context = hmac::Context::with_key(&hmac::Key::new(algorithm, key));
        parts.iter().for_each(|part| context.update(part));
        context.sign()
    }
}

/// The purpose of a derived key. The discriminant is the last byte of its label.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DerivedKeyPurpose {
    Checksum = 0x99,
    Encryption = 0xaa,
    Integrity = 0x55,
}

/// A secret key. Invariant: it has the length that its type requires.
#[derive(Clone)]
pub struct EncryptionKey {
    etype: EncryptionType,
    bytes: Zeroizing<Vec<u8>>,
}

impl EncryptionKey {
    /// Returns the key with these bytes.
    ///
    /// # Errors
    /// The length is not that of the type.
    pub fn new(etype: EncryptionType, bytes: &[u8]) -> Result<Self, KerberosError> {
        let key = (bytes.len() == etype.key_len()).then(|| EncryptionKey { etype, bytes: bytes.to_vec().into() });
        key.ok_or(KerberosError::Malformed)
    }

    /// Returns a new key. `random` must be unpredictable.
    pub fn from_random(etype: EncryptionType, random: [u8; 32]) -> Self {
        EncryptionKey { etype, bytes: random[..etype.key_len()].to_vec().into() }
    }

    /// Derives the key of a password. The time grows with `iterations`, so a shard must not call
    /// this function.
    pub fn from_password(etype: EncryptionType, password: &[u8], salt: &[u8], iterations: NonZeroU32) -> Self {
        let named_salt = [etype.name().as_bytes(), &[0], salt].concat();
        let (algorithm, salt) = match etype {
            EncryptionType::Aes128Sha1 | EncryptionType::Aes256Sha1 => (pbkdf2::PBKDF2_HMAC_SHA1, salt),
            EncryptionType::Aes128Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, &named_salt[..]),
            EncryptionType::Aes256Sha384 => (pbkdf2::PBKDF2_HMAC_SHA384, &named_salt[..]),
        };
        let mut stretched = EncryptionKey { etype, bytes: vec![0; etype.key_len()].into() };
        pbkdf2::derive(algorithm, iterations, salt, password, &mut stretched.bytes);
        EncryptionKey { etype, bytes: stretched.derive(b"kerberos", etype.key_len()) }
    }

    /// Returns the type of the key.
    pub fn etype(&self) -> EncryptionType {
        self.etype
    }

    /// Returns the secret.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Encrypts a message, and protects it against changes. `confounder` must be unpredictable.
    pub fn encrypt(&self, usage: u32, plain: &[u8], confounder: [u8; BLOCK_BYTES]) -> Vec<u8> {
        let plain = Zeroizing::new([&confounder, plain].concat());
        let mut cipher = plain.to_vec();
        aes_cts(&self.key_for(usage, DerivedKeyPurpose::Encryption), CipherDirection::Encrypt, &mut cipher);
        cipher.extend(self.integrity_tag(usage, &plain, &cipher));
        cipher
    }

    /// Decrypts the result of [`EncryptionKey::encrypt`].
    ///
    /// # Errors
    /// The message is too short, was changed, or was made with another key or usage.
    pub fn decrypt(&self, usage: u32, message: &[u8]) -> Result<Zeroizing<Vec<u8>>, KerberosError> {
        let length = message.len().checked_sub(self.etype.checksum_len()).filter(|length| *length >= BLOCK_BYTES);
        let (cipher, tag) = message.split_at(length.ok_or(KerberosError::Malformed)?);
        let mut plain = Zeroizing::new(cipher.to_vec());
        aes_cts(&self.key_for(usage, DerivedKeyPurpose::Encryption), CipherDirection::Decrypt, &mut plain);
        compare(&self.integrity_tag(usage, &plain, cipher), tag)?;
        plain.drain(..BLOCK_BYTES);
        Ok(plain)
    }

    /// Returns the keyed checksum of a message.
    pub fn checksum(&self, usage: u32, message: &[u8]) -> Vec<u8> {
        self.tag(usage, DerivedKeyPurpose::Checksum, &[message])
    }

    pub(super) fn verify_checksum(&self, usage: u32, message: &[u8], checksum: &[u8]) -> Result<(), KerberosError> {
        compare(&self.checksum(usage, message), checksum)
    }

    fn integrity_tag(&self, usage: u32, plain: &[u8], cipher: &[u8]) -> Vec<u8> {
        match self.etype.has_sha1() {
            true => self.tag(usage, DerivedKeyPurpose::Integrity, &[plain]),
            false => self.tag(usage, DerivedKeyPurpose::Integrity, &[&[0; BLOCK_BYTES], cipher]),
        }
    }

    fn tag(&self, usage: u32, purpose: DerivedKeyPurpose, parts: &[&[u8]]) -> Vec<u8> {
        self.etype.hmac(&self.key_for(usage, purpose), parts).as_ref()[..self.etype.checksum_len()].to_vec()
    }

    fn key_for(&self, usage: u32, purpose: DerivedKeyPurpose) -> Zeroizing<Vec<u8>> {
        let has_full_length = self.etype.has_sha1() || purpose == DerivedKeyPurpose::Encryption;
        let length = if has_full_length { self.etype.key_len() } else { self.etype.checksum_len() };
        self.derive(&[&usage.to_be_bytes()[..], &[purpose as u8]].concat(), length)
    }

    /// Computes `DK` of RFC 3961, or `KDF-HMAC-SHA2` of RFC 8009.
    fn derive(&self, label: &[u8], length: usize) -> Zeroizing<Vec<u8>> {
        if !self.etype.has_sha1() {
            let (counter, bits) = (1u32.to_be_bytes(), (8 * length as u32).to_be_bytes());
            return self.etype.hmac(&self.bytes, &[&counter, label, &[0], &bits]).as_ref()[..length].to_vec().into();
        }
        let (mut block, mut derived) = (Zeroizing::new(fold(label)), Zeroizing::new(vec![0; length]));
        for part in derived.chunks_mut(BLOCK_BYTES) {
            aes_cts(&self.bytes, CipherDirection::Encrypt, &mut *block);
            part.copy_from_slice(&*block);
        }
        derived
    }
}

impl fmt::Debug for EncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EncryptionKey").field("etype", &self.etype).finish_non_exhaustive()
    }
}

/// Compares two checksums in constant time.
fn compare(expected: &[u8], found: &[u8]) -> Result<(), KerberosError> {
    if expected.ct_eq(found).into() { Ok(()) } else { Err(KerberosError::Integrity) }
}

/// Stretches a public label of 1 to 8 bytes to one block: `n-fold` of RFC 3961. Copies of the label
/// are appended, each rotated by 13 more bits, until they fill whole blocks. The result is the sum
/// of these blocks in one's complement.
fn fold(label: &[u8]) -> [u8; BLOCK_BYTES] {
    let bits = 8 * label.len();
    let value = label.iter().fold(0u128, |high, low| (high << 8) | u128::from(*low));
    let (twice, mut copies, mut rotation) = ((value << bits) | value, Vec::new(), 0);
    while copies.is_empty() || !copies.len().is_multiple_of(BLOCK_BYTES) {
        copies.extend_from_slice(&(twice >> rotation).to_be_bytes()[BLOCK_BYTES - label.len()..]);
        rotation = (rotation + 13) % bits;
    }
    let add = |sum: u128, block: &[u8; BLOCK_BYTES]| {
        let (sum, has_carry) = sum.overflowing_add(u128::from_be_bytes(*block));
        sum + u128::from(has_carry)
    };
    copies.as_chunks().0.iter().fold(0, add).to_be_bytes()
}

#[derive(Clone, Copy)]
enum CipherDirection {
    Encrypt,
    Decrypt,
}

/// Applies AES in CBC mode with ciphertext stealing to at least one block. The initial vector is 0.
fn aes_cts(key: &[u8], direction: CipherDirection, data: &mut [u8]) {
    match key.len() {
        16 => with_cipher::<Aes128>(key, direction, data),
        _ => with_cipher::<Aes256>(key, direction, data),
    }
}

fn with_cipher<C>(key: &[u8], direction: CipherDirection, data: &mut [u8])
where
    C: KeyInit + BlockCipherEncrypt + BlockCipherDecrypt,
{
    let cipher = C::new_from_slice(key).expect("a key has the length of its type");
    // The crate `cts` applies the cipher twice to a single block, and RFC 3962 applies it once.
    if let Ok(block) = <&mut aes::cipher::Block<C>>::try_from(&mut *data) {
        return match direction {
            CipherDirection::Encrypt => cipher.encrypt_block(block),
            CipherDirection::Decrypt => cipher.decrypt_block(block),
        };
    }
    let mode = CbcCs3::<C>::inner_iv_init(cipher, &Default::default());
    let applied = match direction {
        CipherDirection::Encrypt => mode.encrypt(data),
        CipherDirection::Decrypt => mode.decrypt(data),
    };
    applied.expect("the data has at least one block");
}
