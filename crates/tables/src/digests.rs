//! A shard's cache of the keys in data files, which finds replaced rows without reading a file.
//!
//! A data file never changes, so no failover, rollback or rewrite can outdate an entry. Each commit
//! visits all files of its table. A full cache therefore keeps the entries that are in use, because
//! evicting the oldest one would evict each entry before its next use.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_rt as rt;

/// The bits of a row's entry that have its position. The other 96 have the digest of its key.
const POSITION_MASK: u128 = u32::MAX as u128;
/// The memory of a file's entry besides its rows and partitions, including the path.
const FILE_BYTES: u64 = 1 << 10;
/// The memory for the offsets of one partition in a file.
const PARTITION_BYTES: u64 = 48;
/// The time without use after which an entry makes room for other ones.
pub(crate) const UNUSED_TIME_MAX: Duration = Duration::from_secs(300);

/// A hash function with a random secret, so that no producer can choose keys that collide.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct RowDigester([u64; 2]);

/// A key whose rows before an offset are replaced.
pub(crate) struct SoughtKey {
    pub digest: u128,
    pub partition: i64,
    pub replaced_before: i64,
}

/// The keys of one data file, including those of deleted rows.
pub(crate) struct FileDigests {
    pub digester: RowDigester,
    rows: Vec<u128>,
    /// The lowest and the highest offset of each partition.
    offsets: BTreeMap<i64, (i64, i64)>,
}

/// The digests of the files of all tables that a shard commits.
pub(crate) struct DigestCache {
    memory: Rc<Semaphore>,
    digester: OnceCell<RowDigester>,
    by_path: RefCell<BTreeMap<String, CachedDigests>>,
    /// Whether a file has found no room since the last eviction.
    is_short: Cell<bool>,
}

struct CachedDigests {
    digests: Arc<FileDigests>,
    table_uuid: String,
    used_at: rt::Instant,
    _memory: Units,
}

impl RowDigester {
    pub(crate) fn digest(self, partition: i64, key: &[u8]) -> u128 {
        let [high, low] = self.0.map(|secret| {
            let mut hasher = DefaultHasher::new();
            (secret, partition, key).hash(&mut hasher);
            u128::from(hasher.finish())
        });
        (high << u64::BITS | low) & !POSITION_MASK
    }
}

impl FileDigests {
    pub(crate) fn push(&mut self, position: u64, (partition, offset): (i64, i64), key: &[u8]) {
        self.rows.push(self.digester.digest(partition, key) | u128::from(position));
        let (lowest, highest) = self.offsets.entry(partition).or_insert((offset, offset));
        (*lowest, *highest) = (offset.min(*lowest), offset.max(*highest));
    }

    /// Prepares the digests for searches, after the last row.
    pub(crate) fn sorted(mut self) -> Self {
        self.rows.sort_unstable();
        self
    }

    /// Visits the positions of the rows that `keys` replace, whose digests ascend. Returns false if
    /// that depends on the offset of a single row, which only the file has.
    pub(crate) fn find_replaced(&self, mut keys: &[SoughtKey], mut visit: impl FnMut(u64)) -> bool {
        let mut rows = &self.rows[..];
        // Each list skips to the head of the other one, so the shorter one bounds the steps.
        while let Some((row, key)) = rows.first().zip(keys.first()) {
            let digest = row & !POSITION_MASK;
            if digest < key.digest {
                rows = &rows[rows.partition_point(|row| *row < key.digest)..];
            } else if key.digest < digest {
                keys = &keys[keys.partition_point(|key| key.digest < digest)..];
            } else {
                match self.offsets.get(&key.partition) {
                    Some((_, highest)) if *highest < key.replaced_before => visit((row & POSITION_MASK) as u64),
                    Some((lowest, _)) if *lowest >= key.replaced_before => {}
                    _ => return false,
                }
                rows = &rows[1..];
            }
        }
        true
    }
}

impl DigestCache {
    pub(crate) fn new(bytes: u64) -> Self {
        let (digester, by_path, is_short) = Default::default();
        DigestCache { memory: Semaphore::new(bytes), digester, by_path, is_short }
    }

    fn digester(&self) -> RowDigester {
        *self.digester.get_or_init(|| RowDigester([rt::random_u64(), rt::random_u64()]))
    }

    pub(crate) fn contains(&self, path: &str) -> bool {
        self.by_path.borrow().contains_key(path)
    }

    /// Returns the digests of a file, and notes their use.
    pub(crate) fn get(&self, path: &str) -> Option<Arc<FileDigests>> {
        self.by_path.borrow_mut().get_mut(path).map(|entry| {
            entry.used_at = rt::now();
            entry.digests.clone()
        })
    }

    /// Returns empty digests for a file with their memory, unless the cache has no room.
    pub(crate) fn reserve(&self, rows: u64, partitions_max: u64) -> Option<(FileDigests, Units)> {
        let capacity = u32::try_from(rows).ok()? as usize;
        let bytes = FILE_BYTES + rows * size_of::<u128>() as u64 + partitions_max.min(rows) * PARTITION_BYTES;
        let Some(memory) = self.memory.try_acquire(bytes) else {
            self.is_short.set(true);
            return None;
        };
        let (rows, offsets) = (Vec::with_capacity(capacity), BTreeMap::new());
        Some((FileDigests { digester: self.digester(), rows, offsets }, memory))
    }

    /// Adds the [sorted](FileDigests::sorted) digests of a file.
    pub(crate) fn insert(&self, table_uuid: &str, path: &str, digests: FileDigests, memory: Units) {
        let (digests, table_uuid) = (Arc::new(digests), table_uuid.to_owned());
        let entry = CachedDigests { digests, table_uuid, used_at: rt::now(), _memory: memory };
        self.by_path.borrow_mut().insert(path.to_owned(), entry);
    }

    /// Evicts the files of a table that a search has not `listed`. If room is short, also evicts
    /// all files that had long been unused when that search was `begun`.
    pub(crate) fn evict(&self, table_uuid: &str, listed: &BTreeSet<String>, begun: rt::Instant) {
        let is_short = self.is_short.take();
        self.by_path.borrow_mut().retain(|path, entry| {
            let is_live = entry.table_uuid != table_uuid || listed.contains(path);
            is_live && (!is_short || begun < entry.used_at + UNUSED_TIME_MAX)
        });
    }
}
