//! Secrets that the cluster must be able to read again, such as the password for another cluster.
//!
//! ```text
//! 0 is keyed u8 | 1 salt, 24 bytes | 25 the secret, encrypted with AES-256-GCM | tag, 16 bytes
//! ```
//! The key is derived from the salt and the operator's key with HKDF-SHA-256. Without such a key,
//! anybody who has the bytes and this program can read the secret.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::{digest, hkdf};
use zeroize::Zeroizing;

/// Length of the salt in bytes.
const SALT_LEN: usize = 24;

/// Encrypts `secret`. `salt` must be random.
pub fn seal(secret: &[u8], key: Option<&str>, salt: [u8; SALT_LEN]) -> Vec<u8> {
    let mut body = secret.to_vec();
    derive(key, &salt).seal_in_place_append_tag(nonce(), Aad::empty(), &mut body).expect("a secret is short enough");
    [&[u8::from(key.is_some())][..], &salt, &body].concat()
}

/// Decrypts the result of [`seal`]. Returns `None` if it was sealed with another key.
pub fn unseal(sealed: &[u8], key: Option<&str>) -> Option<Zeroizing<Vec<u8>>> {
    let (is_keyed, rest) = sealed.split_first()?;
    let (salt, body) = rest.split_at_checked(SALT_LEN)?;
    let mut secret = Zeroizing::new(body.to_vec());
    let opening = derive(key.filter(|_| *is_keyed == 1), salt);
    let len = opening.open_in_place(nonce(), Aad::empty(), &mut secret).ok()?.len();
    secret.truncate(len);
    Some(secret)
}

/// Returns the first 64 bits of the SHA-256 of `bytes`.
pub fn digest(bytes: &[u8]) -> u64 {
    let whole = digest::digest(&digest::SHA256, bytes);
    u64::from_be_bytes(*whole.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}

fn derive(key: Option<&str>, salt: &[u8]) -> LessSafeKey {
    let material = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(key.unwrap_or_default().as_bytes());
    let derived = material.expand(&[b"ailurus sealed secret"], &AES_256_GCM).expect("the key is short enough");
    LessSafeKey::new(UnboundKey::from(derived))
}

/// Each key encrypts one secret, so the nonce may be constant.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_opens_only_with_the_key_that_has_sealed_it() {
        let sealed = seal(b"password", Some("key"), [7; SALT_LEN]);
        assert!(!sealed.windows(8).any(|part| part == b"password"));
        assert_eq!(unseal(&sealed, Some("key")).unwrap().as_slice(), b"password");
        assert_eq!((unseal(&sealed, Some("other")), unseal(&sealed, None)), (None, None));
        assert_eq!(unseal(&sealed[..20], Some("key")), None);
    }

    #[test]
    fn a_key_that_is_set_later_leaves_earlier_secrets_readable() {
        assert_eq!(unseal(&seal(b"password", None, [7; SALT_LEN]), Some("key")).unwrap().as_slice(), b"password");
    }
}
