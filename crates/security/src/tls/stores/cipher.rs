//! The ciphers with which tools encrypt stores and keys. The block ciphers use CBC.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit, StreamCipher};
use zeroize::Zeroizing;

use super::access::ErasedBytes;
use super::ber::BerReader;

/// Decrypts in place with a key and an initialization vector, and returns the plaintext's length.
type DecryptInPlace = fn(&[u8], &[u8], &mut [u8]) -> Option<usize>;

/// A cipher with the lengths of its inputs in bytes.
#[derive(Clone, Copy)]
pub(super) struct FileCipher {
    pub(super) key_len: usize,
    pub(super) iv_len: usize,
    run: DecryptInPlace,
}

impl FileCipher {
    pub(super) const AES_128: Self = Self { key_len: 16, iv_len: 16, run: chained::<aes::Aes128> };
    pub(super) const AES_192: Self = Self { key_len: 24, iv_len: 16, run: chained::<aes::Aes192> };
    pub(super) const AES_256: Self = Self { key_len: 32, iv_len: 16, run: chained::<aes::Aes256> };
    pub(super) const DES: Self = Self { key_len: 8, iv_len: 8, run: chained::<des::Des> };
    pub(super) const DES_EDE2: Self = Self { key_len: 16, iv_len: 8, run: chained::<des::TdesEde2> };
    pub(super) const DES_EDE3: Self = Self { key_len: 24, iv_len: 8, run: chained::<des::TdesEde3> };
    pub(super) const RC2_40: Self = Self { key_len: 5, iv_len: 8, run: chained::<rc2::Rc2> };
    pub(super) const RC2_128: Self = Self { key_len: 16, ..Self::RC2_40 };
    pub(super) const RC4_40: Self = Self { key_len: 5, iv_len: 0, run: streamed };
    pub(super) const RC4_128: Self = Self { key_len: 16, ..Self::RC4_40 };

    /// Returns the plaintext if it is exactly one sequence of ASN.1. The padding alone would accept
    /// one of 256 wrong keys.
    pub(super) fn decrypt(self, key: &[u8], iv: &[u8], encrypted: &[u8]) -> Option<ErasedBytes> {
        let mut bytes = Zeroizing::new(encrypted.to_vec());
        let len = (self.run)(key, iv, &mut bytes)?;
        bytes.truncate(len);
        let mut reader = BerReader(&bytes);
        (reader.sequence().is_ok() && reader.is_empty()).then_some(bytes)
    }
}

fn chained<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], bytes: &mut [u8]) -> Option<usize> {
    let decryptor = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, iv).ok()?;
    Some(decryptor.decrypt_padded::<Pkcs7>(bytes).ok()?.len())
}

fn streamed(key: &[u8], _iv: &[u8], bytes: &mut [u8]) -> Option<usize> {
    rc4::Rc4::new_from_slice(key).ok()?.apply_keystream(bytes);
    Some(bytes.len())
}
