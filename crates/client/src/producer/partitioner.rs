//! Chooses the partition of records that do not name one: by key, with the same result as Kafka's
//! Java client, or in turn for records without a key.

/// Returns the partition of a key: the murmur2 hash without its sign bit, modulo `partitions`,
/// which must be at least 1. Kafka's Java producer computes the same partition, so that all records
/// with the same key are in one partition, whichever client wrote them.
pub fn by_key(key: &[u8], partitions: i32) -> i32 {
    assert!(partitions > 0, "a topic has partitions");
    (murmur2(key) & 0x7fff_ffff) as i32 % partitions
}

/// Austin Appleby's MurmurHash2 with Kafka's seed.
fn murmur2(bytes: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const MIX: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ bytes.len() as u32;
    let (words, rest) = bytes.as_chunks();
    for word in words {
        let word = u32::from_le_bytes(*word).wrapping_mul(MIX);
        hash = hash.wrapping_mul(MIX) ^ (word ^ (word >> 24)).wrapping_mul(MIX);
    }
    if !rest.is_empty() {
        let tail = rest.iter().rev().fold(0u32, |tail, byte| (tail << 8) | u32::from(*byte));
        hash = (hash ^ tail).wrapping_mul(MIX);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(MIX);
    hash ^ (hash >> 15)
}

/// Chooses partitions for records without a key: the same partition until [`Sticky::turn`], then
/// the next one.
#[derive(Debug, Default)]
pub(crate) struct Sticky {
    next: u32,
}

impl Sticky {
    /// Returns the current partition.
    pub(crate) fn now(&self, partitions: i32) -> i32 {
        assert!(partitions > 0, "a topic has partitions");
        (self.next % partitions as u32) as i32
    }

    /// Moves to the next partition. Called when a batch is full.
    pub(crate) fn turn(&mut self) {
        self.next = self.next.wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_of_kafka() {
        // The test vectors of Apache Kafka's UtilsTest.
        let cases: [(&[u8], i32); 6] = [
            (b"21", -973932308),
            (b"foobar", -790332482),
            (b"a-little-bit-long-string", -985981536),
            (b"a-little-bit-longer-string", -1486304829),
            (b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971),
            (b"abc", 479470107),
        ];
        for (key, hash) in cases {
            assert_eq!(murmur2(key) as i32, hash, "{}", String::from_utf8_lossy(key));
        }
    }

    #[test]
    fn equal_keys_use_one_partition_and_others_rotate() {
        assert_eq!(by_key(b"abc", 12), by_key(b"abc", 12));
        assert!((0..100u8).all(|key| (0..7).contains(&by_key(&[key], 7))));
        let mut sticky = Sticky::default();
        let turns: Vec<i32> = (0..4).map(|_| (sticky.now(3), sticky.turn()).0).collect();
        assert_eq!(turns, [0, 1, 2, 0]);
    }
}
