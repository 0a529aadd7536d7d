//! The schemes of password-based encryption: PBES1 and PBES2 (RFC 8018), the schemes of PKCS #12
//! (RFC 7292, appendix C), and the scheme of JKS.

use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use super::access::{ErasedBytes, IterationBudget, StorePassword};
use super::ber::BerReader;
use super::cipher::FileCipher;
use super::derivation::{DerivedPart, Pbkdf2Parameters, SHA1, SaltedIterations, md5, sha1};
use super::fault::KeystoreFault;

/// Decrypts an `EncryptedPrivateKeyInfo` of PKCS #8.
pub(super) fn decrypt_key(
    encoded: &[u8],
    password: &StorePassword,
    budget: &mut IterationBudget,
) -> Result<ErasedBytes, KeystoreFault> {
    let mut fields = BerReader(encoded).sequence()?;
    PasswordScheme::read(&mut fields, budget)?.decrypt(&fields.octets()?, password)
}

/// A scheme with its parameters.
pub(super) enum PasswordScheme {
    Jks,
    /// DES, with the hash of the derivation.
    Pbes1(fn(&[&[u8]]) -> ErasedBytes, SaltedIterations),
    Pbes2 {
        derivation: Pbkdf2Parameters,
        cipher: FileCipher,
        iv: ErasedBytes,
    },
    Pkcs12(FileCipher, SaltedIterations),
}

impl PasswordScheme {
    /// Reads an `AlgorithmIdentifier`.
    pub(super) fn read(reader: &mut BerReader<'_>, budget: &mut IterationBudget) -> Result<Self, KeystoreFault> {
        let (oid, mut parameters) = reader.identified()?;
        let mut salted = || SaltedIterations::read(&mut parameters.sequence()?, budget);
        Ok(match &oid[..] {
            "1.3.6.1.4.1.42.2.17.1.1" => Self::Jks,
            "1.2.840.113549.1.5.3" => Self::Pbes1(md5, salted()?),
            "1.2.840.113549.1.5.10" => Self::Pbes1(sha1, salted()?),
            "1.2.840.113549.1.5.13" => Self::read_pbes2(parameters.sequence()?, budget)?,
            "1.2.840.113549.1.12.1.1" => Self::Pkcs12(FileCipher::RC4_128, salted()?),
            "1.2.840.113549.1.12.1.2" => Self::Pkcs12(FileCipher::RC4_40, salted()?),
            "1.2.840.113549.1.12.1.3" => Self::Pkcs12(FileCipher::DES_EDE3, salted()?),
            "1.2.840.113549.1.12.1.4" => Self::Pkcs12(FileCipher::DES_EDE2, salted()?),
            "1.2.840.113549.1.12.1.5" => Self::Pkcs12(FileCipher::RC2_128, salted()?),
            "1.2.840.113549.1.12.1.6" => Self::Pkcs12(FileCipher::RC2_40, salted()?),
            _ => return Err(KeystoreFault::Algorithm(oid)),
        })
    }

    fn read_pbes2(mut fields: BerReader<'_>, budget: &mut IterationBudget) -> Result<Self, KeystoreFault> {
        let derivation = Pbkdf2Parameters::read(&mut fields, budget)?;
        let (oid, mut parameters) = fields.identified()?;
        let cipher = match &oid[..] {
            "2.16.840.1.101.3.4.1.2" => FileCipher::AES_128,
            "2.16.840.1.101.3.4.1.22" => FileCipher::AES_192,
            "2.16.840.1.101.3.4.1.42" => FileCipher::AES_256,
            "1.2.840.113549.3.7" => FileCipher::DES_EDE3,
            "1.3.14.3.2.7" => FileCipher::DES,
            _ => return Err(KeystoreFault::Algorithm(oid)),
        };
        Ok(Self::Pbes2 { derivation, cipher, iv: parameters.octets()? })
    }

    pub(super) fn decrypt(&self, encrypted: &[u8], password: &StorePassword) -> Result<ErasedBytes, KeystoreFault> {
        let plain = match self {
            Self::Jks => decrypt_jks(encrypted, &password.utf16()),
            Self::Pbes1(hash, salted) => {
                let derived = salted.pbkdf1(*hash, password.utf8());
                FileCipher::DES.decrypt(&derived[..8], &derived[8..16], encrypted)
            }
            Self::Pbes2 { derivation, cipher, iv } => {
                cipher.decrypt(&derivation.derive(password.utf8(), cipher.key_len), iv, encrypted)
            }
            Self::Pkcs12(cipher, salted) => password.pkcs12_forms().iter().find_map(|form| {
                let key = salted.pkcs12(SHA1, form, DerivedPart::Key, cipher.key_len);
                cipher.decrypt(&key, &salted.pkcs12(SHA1, form, DerivedPart::Iv, cipher.iv_len), encrypted)
            }),
        };
        plain.ok_or_else(|| password.mismatch())
    }
}

/// Decrypts a key of JKS, which lies between a salt and a checksum. Each block of the key stream is
/// the hash of the password and the previous block.
fn decrypt_jks(mut encrypted: &[u8], password: &[u8]) -> Option<ErasedBytes> {
    let block_len = SHA1.output_len();
    let mut stream = Zeroizing::new(encrypted.split_off(..block_len)?.to_vec());
    let (key, checksum) = encrypted.split_at(encrypted.len().checked_sub(block_len)?);
    let mut plain = Zeroizing::new(Vec::with_capacity(key.len()));
    for block in key.chunks(block_len) {
        stream = sha1(&[password, &stream]);
        plain.extend(block.iter().zip(stream.iter()).map(|(byte, mask)| byte ^ mask));
    }
    bool::from(sha1(&[password, &plain]).ct_eq(checksum)).then_some(plain)
}
