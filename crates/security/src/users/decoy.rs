//! Decoys: made-up credentials for names that have none.
//!
//! A SCRAM exchange tells the client the salt and the iterations before the client has proved
//! anything. A decoy must therefore look like a real credential, and must be the same at every
//! attempt and on every broker. It is derived from the name and a secret key of the cluster. Its
//! *shape* is that of a real credential, because each tool makes salts in its own way.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::credential::{Credential, ITERATIONS, ScramHash};

/// The alphabets of salts that are text. A salt belongs to the first one that has all its bytes.
const ALPHABETS: [&[u8]; 6] = [
    b"0123456789abcdef",
    b"0123456789ABCDEF",
    BASE_36,
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ",
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+/",
    b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_",
];
const BASE_36: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// 2 to the power of 130 in base 36. The salts of Kafka's Java client are random numbers below it.
const JAVA_END: &[u8] = b"1omfro7zwmumr3umxudzyj6scg";
/// Fewer than one in a million of those numbers have fewer digits than this.
const JAVA_DIGITS_MIN: usize = 22;

/// The secret from which a cluster derives its decoys.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecoyKey(pub [u8; 32]);

impl fmt::Debug for DecoyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DecoyKey")
    }
}

/// The way in which a tool makes salts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Salt {
    /// A number below [`JAVA_END`], without leading zeros.
    Java,
    /// Random characters. `alphabet` is an index of [`ALPHABETS`].
    Text { alphabet: usize, length: usize },
    /// Random bytes.
    Bytes { length: usize },
}

impl Salt {
    fn of(salt: &[u8]) -> Salt {
        let length = salt.len();
        let is_java = length >= JAVA_DIGITS_MIN && salt[0] != b'0' && (length, salt) < (JAVA_END.len(), JAVA_END);
        match ALPHABETS.iter().position(|alphabet| salt.iter().all(|byte| alphabet.contains(byte))) {
            Some(alphabet) if is_java && ALPHABETS[alphabet] == BASE_36 => Salt::Java,
            Some(alphabet) => Salt::Text { alphabet, length },
            None => Salt::Bytes { length },
        }
    }

    /// Makes a salt from an endless series of random bytes.
    fn make(self, mut random: impl Iterator<Item = u8>) -> Vec<u8> {
        match self {
            Salt::Bytes { length } => random.take(length).collect(),
            Salt::Text { alphabet, length } => characters(ALPHABETS[alphabet], random).take(length).collect(),
            Salt::Java => loop {
                let mut digits: Vec<u8> = characters(b"01", &mut random).take(1).collect();
                digits.extend(characters(BASE_36, &mut random).take(JAVA_END.len() - 1));
                if digits[..] < *JAVA_END {
                    break digits.into_iter().skip_while(|digit| *digit == b'0').collect();
                }
            },
        }
    }
}

/// Turns random bytes into characters of `alphabet` that are all equally likely.
fn characters(alphabet: &[u8], random: impl Iterator<Item = u8>) -> impl Iterator<Item = u8> {
    let size = alphabet.len();
    random.map(usize::from).filter(move |byte| *byte < 256 - 256 % size).map(move |byte| alphabet[byte % size])
}

/// The properties of a credential that a client sees, apart from the randomness of the salt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CredentialShape {
    iterations: u32,
    salt: Salt,
}

impl CredentialShape {
    /// The shape of decoys while no user has a credential for the mechanism.
    const DEFAULT: CredentialShape =
        CredentialShape { iterations: *ITERATIONS.start(), salt: Salt::Bytes { length: 32 } };

    fn of(credential: &Credential) -> CredentialShape {
        CredentialShape { iterations: credential.iterations, salt: Salt::of(&credential.salt) }
    }

    /// Returns a number that differs between any two shapes.
    fn code(self) -> u64 {
        let (kind, length) = match self.salt {
            Salt::Java => (0, 0),
            Salt::Bytes { length } => (1, length),
            Salt::Text { alphabet, length } => (2 + alphabet, length),
        };
        (u64::from(self.iterations) << 32) | ((kind as u64) << 16) | length as u64
    }

    /// Returns the rank of this shape for the secret number of a name. The shape of the highest
    /// rank is chosen, so a new shape changes only the decoys that take it. The mixing is that of
    /// SplitMix64, which is cheap enough to rank a shape for each user in every exchange.
    fn rank(self, secret: u64) -> u64 {
        let mix = |value: u64, shift: u32, factor: u64| (value ^ (value >> shift)).wrapping_mul(factor);
        mix(mix(secret ^ self.code(), 30, 0xbf58_476d_1ce4_e5b9), 27, 0x94d0_49bb_1331_11eb)
    }

    /// Returns the salt for a name. It has nothing in common with the salts of other shapes, as
    /// after a real change of a password.
    fn salt(self, seed: &[u8]) -> Vec<u8> {
        let input = |block: u64| [self.code(), block].map(u64::to_be_bytes).concat();
        self.salt.make((0..).flat_map(|block| ScramHash::Sha512.sign(seed, &input(block)).as_ref().to_vec()))
    }
}

/// The source of a cluster's decoys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Decoys {
    /// `None` until the first user is created. Before that, there is no name to hide.
    pub(super) key: Option<DecoyKey>,
    /// The number of real credentials of each shape, indexed by [`ScramHash`].
    shapes: [BTreeMap<CredentialShape, usize>; 2],
}

impl Decoys {
    pub(super) fn count(&mut self, credential: &Credential) {
        *self.shapes[credential.hash as usize].entry(CredentialShape::of(credential)).or_default() += 1;
    }

    pub(super) fn uncount(&mut self, credential: &Credential) {
        let (shapes, shape) = (&mut self.shapes[credential.hash as usize], CredentialShape::of(credential));
        let count = shapes.get_mut(&shape).expect("every stored credential is counted");
        *count -= 1;
        if *count == 0 {
            shapes.remove(&shape);
        }
    }

    /// Returns whether any user has a credential with this function.
    pub(super) fn is_used(&self, hash: ScramHash) -> bool {
        !self.shapes[hash as usize].is_empty()
    }

    /// Returns the decoy for a name. No password is known that matches it.
    pub(super) fn of(&self, user: &str, hash: ScramHash) -> Credential {
        let input = [hash.name().as_bytes(), user.as_bytes()].concat();
        let seed = ScramHash::Sha256.sign(&self.key.unwrap_or_default().0, &input);
        let secret = u64::from_be_bytes(*seed.as_ref().first_chunk().expect("the hash has 32 bytes"));
        let shapes = self.shapes[hash as usize].keys();
        let shape = shapes.copied().max_by_key(|shape| shape.rank(secret)).unwrap_or(CredentialShape::DEFAULT);
        Credential::unmatched(hash, shape.iterations, shape.salt(seed.as_ref()))
    }
}
