//! Checks a password against the stored SCRAM credentials of a user.

use zeroize::Zeroizing;

use super::failure::Failure;
use crate::users::{Credential, ScramHash, Users};

/// A check of one password. It can be sent to another thread. A check that fails takes as long for
/// an unknown user as for a known one.
pub struct PasswordCheck {
    password: Zeroizing<String>,
    /// One credential for each hash function in use, and whether it is real.
    candidates: Vec<(Credential, bool)>,
}

impl PasswordCheck {
    /// Prepares a check. This is fast.
    pub fn new(users: &Users, user: &str, password: &str) -> PasswordCheck {
        let candidates = users.hashes_in_use().map(|hash| users.credential_or_decoy(user, hash)).collect();
        PasswordCheck { password: Zeroizing::new(password.to_owned()), candidates }
    }

    /// Returns a value by which a driver can remember that this check has succeeded. It changes
    /// with the password and with the credentials. `key` must be secret and random.
    pub fn fingerprint(&self, key: &[u8; 32]) -> [u8; 32] {
        let mut input = Zeroizing::new(vec![self.candidates.len() as u8]);
        for (credential, _) in &self.candidates {
            input.push(credential.hash as u8);
            input.extend(&credential.stored_key);
        }
        input.extend(self.password.as_bytes());
        ScramHash::Sha256.sign(key, &input).as_ref().try_into().expect("SHA-256 has 32 bytes")
    }

    /// Returns whether the password is right. This takes milliseconds, so it must not run on a
    /// shard.
    pub fn run(&self) -> bool {
        self.candidates.iter().any(|(credential, is_real)| {
            let salted = credential.hash.salt_password(&self.password, &credential.salt, credential.iterations);
            credential.accepts(credential.hash.client_key(&salted).as_ref()) & is_real
        })
    }

    /// Returns the reason to report if the check fails.
    pub fn failure(&self) -> Failure {
        match self.candidates.iter().any(|(_, is_real)| *is_real) {
            true => Failure::WrongPassword,
            false => Failure::UnknownUser,
        }
    }
}
