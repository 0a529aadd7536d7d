//! A shard's share of the thread pool and of the memory for tables.
//!
//! Half of the memory is for work on existing files, an eighth for the digests of keys, and the
//! remainder for translation. A long merge therefore never keeps records from being translated.

use std::rc::Rc;

use ailurus_base::sync::{Semaphore, Units};
use ailurus_rt as rt;
use ailurus_service::{MemoryGrant, MemoryPart, MemoryRule};
use ailurus_settings::BrokerSettings;

use crate::digests::DigestCache;

/// By default, the shards share the limit of the process divided by this number.
const TABLES_PART: u64 = 5;
/// The digests of keys take the memory of a shard divided by this number.
const DIGESTS_PART: u64 = 8;
/// The least memory of a shard, in bytes.
const SHARD_BYTES_MIN: u64 = 8 << 20;
/// The most memory of one translation, in bytes. More would only delay its commit.
const TRANSLATION_BYTES_MAX: u64 = 64 << 20;

/// The part of the memory plan. Only a broker with `iceberg.storage.url` has it.
pub(crate) const MEMORY: MemoryPart = MemoryPart {
    name: "tables",
    rule: MemoryRule::Required(tables_part),
    setting: "iceberg.memory.bytes",
    default: |settings, MemoryGrant { bytes, shards, .. }| {
        settings.config().iceberg_storage_url.map(|_| bytes / shards)
    },
};

fn tables_part(settings: &BrokerSettings, limit: u64, shards: u64) -> Option<u64> {
    let config = settings.config();
    let each = match settings.chosen("iceberg.memory.bytes") {
        Some(_) => config.iceberg_memory_bytes as u64,
        None => (limit / TABLES_PART / shards).clamp(SHARD_BYTES_MIN, config.iceberg_memory_bytes as u64),
    };
    config.iceberg_storage_url.map(|_| each.saturating_mul(shards))
}

/// The thread and the memory that all tables of a shard share.
#[derive(Clone)]
pub(crate) struct WorkPool {
    pub digests: Rc<DigestCache>,
    thread: Rc<Semaphore>,
    for_jobs: Rc<Semaphore>,
    for_turns: Rc<Semaphore>,
    for_translation: Rc<Semaphore>,
    half_bytes: u64,
    translation_bytes: u64,
}

impl WorkPool {
    pub(crate) fn new(bytes: u64) -> Self {
        let (half_bytes, digest_bytes) = (bytes / 2, bytes / DIGESTS_PART);
        let (digests, translation_bytes) = (Rc::new(DigestCache::new(digest_bytes)), half_bytes - digest_bytes);
        let [for_jobs, for_turns, for_translation] =
            [half_bytes / 2, half_bytes / 2, translation_bytes].map(Semaphore::new);
        WorkPool {
            digests,
            thread: Semaphore::new(1),
            for_jobs,
            for_turns,
            for_translation,
            half_bytes,
            translation_bytes,
        }
    }

    /// Runs `job` on a background thread, after the earlier jobs of this shard.
    pub(crate) async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        let _thread = self.thread.acquire(1).await;
        rt::run_in_background(job).await
    }

    /// Returns the most bytes that one job may reserve.
    pub(crate) fn job_bytes(&self) -> u64 {
        self.half_bytes / 2
    }

    /// Waits for memory for long work on existing files. The caller has no turn of a table.
    pub(crate) async fn reserve(&self, bytes: u64) -> Units {
        self.for_jobs.acquire(bytes.min(self.job_bytes())).await
    }

    /// Waits for memory for work during the turn of a table, which must not wait for long work.
    pub(crate) async fn reserve_in_turn(&self, bytes: u64) -> Units {
        self.for_turns.acquire(bytes.min(self.job_bytes())).await
    }

    /// Waits for the memory of one translation.
    pub(crate) async fn reserve_translation(&self) -> Units {
        self.for_translation.acquire(self.translation_bytes.min(TRANSLATION_BYTES_MAX)).await
    }
}
