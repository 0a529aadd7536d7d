//! One delegation token, as the cluster stores it. Times are milliseconds since 1970.

use std::fmt;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use crate::capacity::NameLimit;
use crate::refusal::SecurityRefusal;
use crate::users::{self, Credential};

/// Maximum number of renewers of one token. Frameworks name one or none.
const RENEWERS_MAX: usize = 100;

/// The length that each name may have, like the principal of an ACL. Certificates have long names.
const NAME_BYTES: usize = 1024;

/// A token counts towards the limit once for each started block of this many bytes of names.
const NAME_BLOCK_BYTES: usize = 256;

/// The memory of a name besides its text, in bytes.
const NAME_OVERHEAD_BYTES: usize = 24;

/// The id of a token. It is no secret. As in Kafka, its text has 22 characters of base 64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DelegationTokenId([u8; 16]);

impl DelegationTokenId {
    /// Makes an id from random bytes. Its text begins with a letter, because command-line tools
    /// would take a dash for a flag.
    pub fn new(mut random: [u8; 16]) -> Self {
        random[0] &= 0x7f;
        DelegationTokenId(random)
    }

    /// Returns the id that has exactly this text.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok().map(DelegationTokenId)
    }
}

impl fmt::Display for DelegationTokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(self.0))
    }
}

/// The users that a token names, without `User:`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationParties {
    /// The user for whom the token acts.
    pub owner: String,
    /// The user who has created the token.
    pub requester: String,
    /// The users who may renew and expire the token, besides its owner.
    pub renewers: Vec<String>,
}

impl DelegationParties {
    /// Returns the owner, the requester and the renewers. Each of them may describe the token.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        [&self.owner, &self.requester].into_iter().chain(&self.renewers).map(String::as_str)
    }

    /// Checks the number and the form of the names.
    ///
    /// # Errors
    /// [`SecurityRefusal::Invalid`], which quotes no name.
    pub fn check(&self, names: NameLimit) -> Result<(), SecurityRefusal> {
        if self.renewers.len() > RENEWERS_MAX {
            return Err(SecurityRefusal::Invalid(format!("a delegation token has at most {RENEWERS_MAX} renewers")));
        }
        // Kafka accepts a renewer without a name, which matches nobody.
        let mut named = self.iter().filter(|name| !name.is_empty());
        named.try_for_each(|name| users::check_name(name, NameLimit(names.at_least(NAME_BYTES))))
    }

    /// Returns whether `user` may change the expiry. As in Kafka, the requester as such may not.
    pub(super) fn may_renew(&self, user: &str) -> bool {
        self.owner == user || self.renewers.iter().any(|renewer| renewer == user)
    }

    /// Returns how many times the token counts towards `max.delegation.tokens`.
    pub(super) fn weight(&self) -> usize {
        self.iter().map(|name| name.len() + NAME_OVERHEAD_BYTES).sum::<usize>().div_ceil(NAME_BLOCK_BYTES)
    }
}

/// The values by which brokers recognize an HMAC. They do not suffice to log in.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HmacVerifiers {
    /// The SHA-256 of the HMAC.
    pub(super) digest: [u8; 32],
    /// The credentials for SCRAM, indexed by [`users::ScramHash`].
    pub(crate) credentials: [Credential; 2],
}

impl fmt::Debug for HmacVerifiers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HmacVerifiers")
    }
}

/// A delegation token without its HMAC.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationToken {
    /// The id.
    pub id: DelegationTokenId,
    /// The owner, the requester and the renewers.
    pub parties: DelegationParties,
    /// The time of the creation.
    pub issued_ms: i64,
    /// The time at which the token expires unless it is renewed. At most `max_timestamp_ms`.
    pub expiry_ms: i64,
    /// The time beyond which the token cannot be renewed.
    pub max_timestamp_ms: i64,
    /// The values that are stored in place of the HMAC.
    pub verifiers: HmacVerifiers,
}

impl DelegationToken {
    /// Returns whether the token has expired.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        now_ms >= self.expiry_ms
    }

    /// Returns the time until the token expires, or `None` if it has expired.
    pub(crate) fn valid_for(&self, now_ms: i64) -> Option<Duration> {
        (!self.is_expired(now_ms)).then(|| Duration::from_millis(self.expiry_ms.abs_diff(now_ms)))
    }
}
