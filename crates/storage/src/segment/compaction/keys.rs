//! A map from keys to their newest offsets in a part of the log, with bounded memory.
//!
//! Only a 128-bit digest of each key is stored, so that keys of any length take the same space. If
//! two keys had the same digest, a record would be lost. The digest therefore uses a secret that is
//! generated for each pass, so that clients cannot search for colliding keys. Among 2^32 keys, two
//! collide by chance once in 2^65 passes.

use std::hash::Hasher;

use ailurus_base::HashMap;
use ailurus_model::Offset;
use ailurus_record::{Limits, RecordError, RecordStream};
use bytes::Bytes;
use siphasher::sip128::{Hasher128, SipHasher24};

use crate::Background;

/// The digest of a key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct KeyDigest(u64, u64);

/// Size of a map entry in bytes: the digest, the offset, and one byte of table metadata.
const ENTRY_BYTES: u64 = 25;
/// Number of slots of the smallest table.
const SLOTS_MIN: u64 = 8;

/// The newest offset of each key.
pub struct KeyMap {
    newest: HashMap<KeyDigest, Offset>,
    capacity: usize,
    secret: u128,
}

impl KeyMap {
    /// Creates an empty map that takes at most `budget` bytes, for at most `offsets` records.
    ///
    /// The table has its final size from the start. If it grew, two tables would be in memory at
    /// the same time, and copying them would block the shard.
    pub fn new(budget: u64, offsets: u64) -> Self {
        // The number of slots of a table is a power of two, and at most 7 of 8 slots are used.
        let slots = (budget / ENTRY_BYTES).max(SLOTS_MIN);
        let capacity = (1u64 << slots.ilog2()) / 8 * 7;
        let capacity = capacity.min(offsets.max(1)) as usize;
        let newest = HashMap::with_capacity_and_hasher(capacity, Default::default());
        KeyMap { newest, capacity, secret: ailurus_rt::random_u128() }
    }

    /// Returns a digester for the keys of this map.
    pub fn digester(&self) -> KeyDigester {
        KeyDigester { hasher: self.hasher(), initial: self.hasher() }
    }

    fn hasher(&self) -> SipHasher24 {
        SipHasher24::new_with_keys(self.secret as u64, (self.secret >> 64) as u64)
    }

    /// Adds the key of a record. Records must be added in the order of their offsets. Returns false
    /// if the map is full; the pass must then end before this record.
    #[must_use]
    pub fn note(&mut self, key: KeyDigest, offset: Offset) -> bool {
        if let Some(newest) = self.newest.get_mut(&key) {
            *newest = offset;
            return true;
        }
        let has_space = self.newest.len() < self.capacity;
        if has_space {
            self.newest.insert(key, offset);
        }
        has_space
    }

    /// Adds the keys of a batch of records from offset `from` on. Returns the offset of the first
    /// record for which the map is full.
    ///
    /// # Errors
    /// The records cannot be read.
    pub async fn note_batch(&mut self, batch: &Bytes, from: Offset) -> Result<Option<Offset>, RecordError> {
        let mut records = RecordStream::open(batch, &Limits::STORED, &Background).await?;
        let mut digester = self.digester();
        while let Some(record) = records.next(&mut |piece| digester.write(piece)).await? {
            let key = digester.finish();
            if record.has_key && record.offset >= from && !self.note(key, record.offset) {
                return Ok(Some(record.offset));
            }
        }
        Ok(None)
    }

    /// Returns whether a newer record than the one at `offset` has the same key.
    pub fn supersedes(&self, key: KeyDigest, offset: Offset) -> bool {
        self.newest.get(&key).is_some_and(|newest| *newest > offset)
    }

    /// Returns the number of keys.
    pub fn count(&self) -> usize {
        self.newest.len()
    }
}

/// Computes the digests of keys whose bytes arrive in several pieces.
#[derive(Clone)]
pub struct KeyDigester {
    hasher: SipHasher24,
    initial: SipHasher24,
}

impl KeyDigester {
    /// Adds the next bytes of the key.
    pub fn write(&mut self, piece: &[u8]) {
        self.hasher.write(piece);
    }

    /// Returns the digest of all bytes since the last call.
    pub fn finish(&mut self) -> KeyDigest {
        let hash = std::mem::replace(&mut self.hasher, self.initial).finish128();
        KeyDigest(hash.h1, hash.h2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_rt::sim::{Sim, SimConfig};

    fn on_shard<F: Future<Output = ()> + 'static>(test: impl FnOnce() -> F + 'static) {
        Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() }).run(test).finished();
    }

    fn digest(map: &KeyMap, key: &str) -> KeyDigest {
        let mut digester = map.digester();
        digester.write(key.as_bytes());
        digester.finish()
    }

    #[test]
    fn the_newest_offset_of_a_key_is_kept() {
        on_shard(|| async {
            let mut map = KeyMap::new(1000, 100);
            for (key, offset) in [("a", 1), ("b", 2), ("a", 3)] {
                assert!(map.note(digest(&map, key), Offset(offset)));
            }
            let supersedes = |key, offset| map.supersedes(digest(&map, key), Offset(offset));
            assert!(supersedes("a", 1) && !supersedes("a", 3) && !supersedes("b", 2) && !supersedes("c", 0));
            assert_eq!(map.count(), 2);
        });
    }

    #[test]
    fn a_full_map_accepts_only_known_keys() {
        on_shard(|| async {
            for (budget, offsets, capacity) in [(0, 100, 7), (16 * ENTRY_BYTES, 100, 14), (1 << 20, 3, 3)] {
                let mut map = KeyMap::new(budget, offsets);
                let slots = map.newest.capacity();
                for key in 0..capacity {
                    assert!(map.note(digest(&map, &key.to_string()), Offset(key)));
                }
                assert!(!map.note(digest(&map, "new"), Offset(200)));
                assert!(map.note(digest(&map, "0"), Offset(201)));
                assert_eq!((map.count(), map.newest.capacity()), (capacity as usize, slots), "it never grows");
            }
        });
    }

    #[test]
    fn a_digest_depends_on_the_bytes_and_not_on_the_pieces() {
        on_shard(|| async {
            let map = KeyMap::new(0, 1);
            let mut digester = map.digester();
            digester.write(b"ke");
            digester.write(b"y");
            assert_eq!(digester.finish(), digest(&map, "key"));
            assert_eq!(digester.finish(), digest(&map, ""), "nothing of the key before is left");
            assert_ne!(digest(&KeyMap::new(0, 1), "key"), digest(&map, "key"), "each map has a secret of its own");
        });
    }
}
