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

/// Number of shapes among which a decoy chooses. Each one costs a hash in every exchange. A cluster
/// has one or two shapes for each tool that creates users.
const SHAPES_MAX: usize = 16;

/// The characters of the salts that Kafka's Java client makes: a number in base 36.
const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// The secret from which a cluster derives its decoys.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecoyKey(pub [u8; 32]);

impl fmt::Debug for DecoyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DecoyKey")
    }
}

/// The properties of a credential that a client sees, apart from the randomness of the salt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Shape {
    iterations: u32,
    salt_bytes: usize,
    is_text: bool,
}

impl Shape {
    /// The shape of decoys while no user has a credential for the mechanism.
    const DEFAULT: Shape = Shape { iterations: *ITERATIONS.start(), salt_bytes: 32, is_text: false };

    fn of(credential: &Credential) -> Shape {
        let is_text = credential.salt.iter().all(|byte| DIGITS.contains(byte));
        Shape { iterations: credential.iterations, salt_bytes: credential.salt.len(), is_text }
    }

    /// Returns the rank of this shape for a name. The shape of the highest rank is chosen, so a new
    /// shape changes only the decoys that take it.
    fn rank(self, seed: &[u8]) -> impl Ord {
        let salt_bytes = (self.salt_bytes as u64).to_be_bytes();
        let input = [seed, &self.iterations.to_be_bytes(), &salt_bytes, &[self.is_text.into()]].concat();
        ScramHash::Sha256.digest(&input).as_ref().first_chunk::<8>().copied()
    }

    fn salt(self, seed: &[u8]) -> Vec<u8> {
        let blocks = (0u32..).flat_map(|block| ScramHash::Sha512.sign(seed, &block.to_be_bytes()).as_ref().to_vec());
        let digit = |byte| if self.is_text { DIGITS[usize::from(byte) % DIGITS.len()] } else { byte };
        blocks.take(self.salt_bytes).map(digit).collect()
    }
}

/// The source of a cluster's decoys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Decoys {
    /// `None` until the first user is created. Before that, there is no name to hide.
    pub(super) key: Option<DecoyKey>,
    /// The number of real credentials of each shape, indexed by [`ScramHash`].
    shapes: [BTreeMap<Shape, usize>; 2],
}

impl Decoys {
    pub(super) fn count(&mut self, credential: &Credential) {
        *self.shapes[credential.hash as usize].entry(Shape::of(credential)).or_default() += 1;
    }

    pub(super) fn uncount(&mut self, credential: &Credential) {
        let (shapes, shape) = (&mut self.shapes[credential.hash as usize], Shape::of(credential));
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
        let shapes = self.shapes[hash as usize].keys().take(SHAPES_MAX);
        let shape = shapes.copied().max_by_key(|shape| shape.rank(seed.as_ref())).unwrap_or(Shape::DEFAULT);
        let (salt, key) = (shape.salt(seed.as_ref()), vec![0; hash.output_bytes()]);
        Credential { hash, iterations: shape.iterations, salt, stored_key: key.clone(), server_key: key }
    }
}
