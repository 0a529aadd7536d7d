//! The secret key of a broker, and the values that follow from it for each token.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use zeroize::Zeroizing;

use super::token::{DelegationToken, DelegationTokenId, HmacVerifiers};
use crate::users::{Credential, ScramHash};

/// The iterations of SCRAM for every token: the fewest that clients accept. Stored credentials
/// depend on this number.
pub(crate) const TOKEN_ITERATIONS: u32 = 4096;

/// `delegation.token.secret.key`.
#[derive(Clone)]
pub struct DelegationKey(hmac::Key);

impl DelegationKey {
    /// Creates the key from the text of the setting.
    pub fn new(secret: &str) -> Self {
        DelegationKey(hmac::Key::new(hmac::HMAC_SHA512, secret.as_bytes()))
    }

    /// Returns the HMAC for an id, computed as in Kafka.
    pub fn sign(&self, id: DelegationTokenId) -> Zeroizing<Vec<u8>> {
        Zeroizing::new(hmac::sign(&self.0, id.to_string().as_bytes()).as_ref().to_vec())
    }

    /// Returns the HMAC of a token, or `None` if the token was created with another key.
    pub fn hmac_of(&self, token: &DelegationToken) -> Option<Zeroizing<Vec<u8>>> {
        Some(self.sign(token.id)).filter(|hmac| digest(hmac) == token.verifiers.digest)
    }

    /// Returns the verifiers of a new token. This takes milliseconds, so a broker must not call it
    /// on a shard.
    pub fn verifiers(&self, id: DelegationTokenId) -> HmacVerifiers {
        let (hmac, salt) = (self.sign(id), salt(&id.to_string()));
        let password = Zeroizing::new(hmac_text(&hmac));
        let credentials = ScramHash::ALL.map(|hash| Credential::of_password(hash, TOKEN_ITERATIONS, &salt, &password));
        HmacVerifiers { digest: digest(&hmac), credentials }
    }
}

/// Returns an HMAC in base 64, which is the password for SCRAM.
pub fn hmac_text(hmac: &[u8]) -> String {
    STANDARD.encode(hmac)
}

/// Returns the salt for the id that a client presents. It depends neither on the stored tokens nor
/// on the key, so it tells an unauthenticated client nothing about them.
pub(crate) fn salt(id: &str) -> Vec<u8> {
    digest(id.as_bytes())[..16].to_vec()
}

/// Returns the SHA-256 of `bytes`.
pub(super) fn digest(bytes: &[u8]) -> [u8; 32] {
    *ScramHash::Sha256.digest(bytes).as_ref().first_chunk().expect("SHA-256 has 32 bytes")
}
