//! Configuration of a shard's storage and of each log. The `settings` crate declares the settings;
//! this module holds their values.

use std::path::PathBuf;
use std::time::Duration;

use ailurus_model::FormatLevel;

/// Configuration that all logs of a shard share. [`StorageConfig::new`] gives the values for
/// production, [`StorageConfig::tiny`] those for tests.
#[derive(Clone, Debug)]
pub struct StorageConfig {
    /// The data directory, shared by all shards of the process.
    pub dir: PathBuf,
    /// The format level of a new data directory.
    pub level_initial: FormatLevel,
    /// The highest format level of a data directory that is opened.
    pub level_max: FormatLevel,
    /// Size of a journal file in bytes, except the first. A larger commit gets a file of its own
    /// size.
    pub journal_file_bytes: u64,
    /// Size of the first journal file in bytes. It is small because it is written before the first
    /// append is accepted.
    pub journal_first_file_bytes: u64,
    /// Size of the journal in bytes above which the oldest file is drained and recycled.
    pub journal_bytes_max: u64,
    /// Maximum entry bytes in one commit. Further entries go into the next commit.
    pub commit_bytes_max: u64,
    /// Maximum unflushed bytes in the journal while logs with `write.caching` acknowledge from
    /// memory. When a quarter of this limit is reached, the bytes are written and flushed at once.
    pub write_caching_bytes_max: u64,
    /// The size of a log's tail in bytes from which it uses chunks, and the maximum size of a
    /// chunk. Both are powers of two.
    pub tail_chunk_bytes: (usize, usize),
    /// Batches of at least this size in bytes are aligned in the tail, and written from there
    /// without a copy. Each of them costs up to one block of padding in the journal.
    pub aligned_bytes_min: usize,
    /// Batches of at least this size in bytes may be stored as references in the journal. Smaller
    /// ones are copied to the journal at once, which costs less than keeping track of them.
    pub referenced_bytes_min: usize,
    /// A log that has at least this many bytes of such batches in one commit writes them to its
    /// segment instead. That costs a write and a flush for this log alone.
    pub early_write_bytes_min: u64,
    /// Maximum disk space in bytes that such a log reserves at a time. ext4 limits an unwritten
    /// range to just under 128 MiB.
    pub reserved_bytes_max: u64,
    /// Undrained bytes of one log at which this log is drained. Logs with an eighth of this are
    /// drained when they have this much together.
    pub drain_bytes: u64,
    /// Undrained bytes of all logs of the shard above which [`crate::Storage::until_space`] makes
    /// producers wait.
    pub tail_bytes_max: u64,
    /// Time without appends after which a log is drained, together with the other idle logs.
    pub drain_idle: Duration,
    /// When a journal file is recycled, tails up to this size in bytes are written again at the
    /// journal's head. Larger tails are drained.
    pub carry_bytes_max: u64,
    /// Bytes of tails that are worth a spill file which refers to their batches in the journal.
    pub kept_round_bytes: u64,
    /// Batches stay in the journal only if those of a log lie together in runs of this many bytes
    /// on average. Each run costs a consumer that is behind one read.
    pub kept_run_bytes_min: u64,
    /// A log whose batches have this many bytes on average writes them early instead.
    pub kept_batch_bytes_max: u64,
    /// An extent ends when it has this many bytes of entries. It is read as a whole.
    pub extent_bytes: u64,
    /// Tails below this size in bytes may be copied to a spill file. Larger ones are worth a write
    /// of their own.
    pub spill_tail_bytes_max: u64,
    /// Fewer tails than this are drained instead of spilled.
    pub spill_logs_min: usize,
    /// Maximum size of all spill files of this shard in bytes; 0 turns spilling off.
    pub spill_bytes_max: u64,
    /// Maximum number of spill files of this shard.
    pub spill_files_max: u64,
    /// Maximum bytes of records that stay in the journal files of this shard; 0 turns this off.
    pub kept_bytes_max: u64,
    /// Size of the batch cache for reads on this shard, in bytes.
    pub cache_bytes: u64,
    /// Maximum number of open segment files on this shard.
    pub handles_max: usize,
    /// The setting `storage.min.free.bytes`. While less disk space is free, appends of clients are
    /// refused. Reads, deletions and the broker's own logs continue.
    pub min_free_bytes: u64,
    /// Maximum time between two checks of the free disk space. Other events can cause earlier
    /// checks.
    pub housekeeping_interval: Duration,
    /// Interval at which retention, overdue segments and compaction are checked.
    pub clean_interval: Duration,
    /// The lowest value of [`LogConfig::erase_within`] that applies. Records that the previous run
    /// did not erase are erased this long after the start.
    pub erase_within_min: Duration,
    /// Erasing the beginning of a segment is postponed if more than this many bytes must be copied.
    pub erase_copy_bytes: u64,
    /// Maximum memory of the key map of one compaction pass on this shard, in bytes.
    pub compaction_map_bytes: u64,
    /// Time between the beginnings of two passes of the scrubber; `None` turns it off. The first
    /// pass begins five minutes after the start, or after this time if it is shorter.
    pub scrub_interval: Option<Duration>,
    /// Maximum bytes of segments that the scrubber of this shard checks per second. At least 1.
    pub scrub_bytes_per_second: u64,
    /// Whether the journal and segments use direct I/O where the file system supports it.
    pub direct_io: bool,
    /// Whether the directory is a temporary copy whose kept files have only zeros. Their records
    /// then need no disk space, and their loss is not reported.
    pub is_hollow: bool,
}

impl StorageConfig {
    /// Returns the configuration for production, with the data directory `dir`.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        StorageConfig {
            dir: dir.into(),
            level_initial: FormatLevel::FIRST,
            level_max: FormatLevel::NEWEST,
            journal_file_bytes: 64 << 20,
            journal_first_file_bytes: 1 << 20,
            journal_bytes_max: 256 << 20,
            commit_bytes_max: 16 << 20,
            write_caching_bytes_max: 16 << 20,
            tail_chunk_bytes: (64 << 10, 1 << 20),
            aligned_bytes_min: 32 << 10,
            referenced_bytes_min: 8 << 10,
            early_write_bytes_min: 56 << 10,
            reserved_bytes_max: 127 << 20,
            drain_bytes: 4 << 20,
            tail_bytes_max: 96 << 20,
            drain_idle: Duration::from_secs(5),
            carry_bytes_max: 16 << 10,
            kept_round_bytes: 16 << 20,
            kept_run_bytes_min: 2 << 10,
            kept_batch_bytes_max: 64 << 10,
            extent_bytes: 1 << 20,
            spill_tail_bytes_max: 64 << 10,
            spill_logs_min: 128,
            spill_bytes_max: 2 << 30,
            spill_files_max: 4096,
            kept_bytes_max: 16 << 30,
            cache_bytes: 32 << 20,
            handles_max: 1024,
            min_free_bytes: 256 << 20,
            housekeeping_interval: Duration::from_secs(5),
            clean_interval: Duration::from_secs(15),
            erase_within_min: Duration::from_secs(1),
            erase_copy_bytes: 64 << 20,
            compaction_map_bytes: 16 << 20,
            scrub_interval: Some(Duration::from_secs(7 * 24 * 3600)),
            scrub_bytes_per_second: 8 << 20,
            direct_io: true,
            is_hollow: false,
        }
    }

    /// Returns the bytes of extents from which a slow log is drained instead of spilled again. A
    /// drain has all of them in memory.
    pub(crate) fn slow_log_bytes_max(&self) -> u64 {
        (self.tail_bytes_max / 8).min(1 << 20)
    }

    /// Returns a configuration for tests. Its limits are so small that files are rolled, tails are
    /// drained and journal files are recycled all the time.
    pub fn tiny(dir: impl Into<PathBuf>) -> Self {
        StorageConfig {
            journal_file_bytes: 32 << 10,
            journal_first_file_bytes: 16 << 10,
            journal_bytes_max: 96 << 10,
            commit_bytes_max: 12 << 10,
            write_caching_bytes_max: 8 << 10,
            tail_chunk_bytes: (256, 16 << 10),
            aligned_bytes_min: 2 << 10,
            referenced_bytes_min: 96,
            early_write_bytes_min: 160,
            reserved_bytes_max: 96 << 10,
            drain_bytes: 4 << 10,
            tail_bytes_max: 48 << 10,
            drain_idle: Duration::from_millis(50),
            carry_bytes_max: 512,
            kept_round_bytes: 4 << 10,
            kept_run_bytes_min: 128,
            kept_batch_bytes_max: 512,
            extent_bytes: 2 << 10,
            spill_tail_bytes_max: 4 << 10,
            spill_logs_min: 2,
            spill_bytes_max: 128 << 10,
            spill_files_max: 16,
            kept_bytes_max: 256 << 10,
            cache_bytes: 64 << 10,
            handles_max: 4,
            min_free_bytes: 0,
            housekeeping_interval: Duration::from_millis(20),
            clean_interval: Duration::from_millis(20),
            erase_within_min: Duration::from_millis(20),
            erase_copy_bytes: 2 << 10,
            compaction_map_bytes: 512,
            scrub_interval: None,
            ..StorageConfig::new(dir)
        }
    }
}

/// Configuration of one log. Fields that correspond to a Kafka topic setting name it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogConfig {
    /// `segment.bytes`.
    pub segment_bytes: u64,
    /// `segment.ms`: a segment is closed when its first record is this old, in milliseconds.
    pub segment_ms: i64,
    /// `retention.bytes`; `None` stands for Kafka's -1 (no limit).
    pub retention_bytes: Option<u64>,
    /// `retention.ms`; `None` stands for Kafka's -1 (no limit).
    pub retention_ms: Option<i64>,
    /// `file.delete.delay.ms`: the time within which deleted records leave all files.
    pub erase_within: Duration,
    /// `index.interval.bytes`.
    pub index_interval_bytes: u64,
    /// `cleanup.policy` contains `compact`.
    pub compact: bool,
    /// `cleanup.policy` contains `delete`.
    pub delete: bool,
    /// `delete.retention.ms`: how long tombstones are kept.
    pub delete_retention_ms: i64,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_compaction_lag_ms: i64,
    /// `min.cleanable.dirty.ratio`, in thousandths.
    pub min_cleanable_dirty_permille: u32,
    /// `max.message.bytes`: the maximum size of a batch that compaction rewrites.
    pub max_message_bytes: u32,
    /// `flush.messages`: once this many records are not flushed, each further append is flushed
    /// before it is acknowledged.
    pub flush_records: u64,
    /// `write.caching`: if set, appends are acknowledged before they are flushed. Ignored if
    /// `internal` is set.
    pub write_caching: Option<WriteCaching>,
    /// Whether the log belongs to the broker itself (the controller's log, `__consumer_offsets`).
    /// Such a log accepts appends even when the disk is nearly full, and acknowledges nothing
    /// before it is flushed.
    pub internal: bool,
    /// Whether the log start is shared with other replicas. Retention then only reports expired
    /// records, through `LogRetention::take_expired`.
    pub shares_start: bool,
    /// Whether records are uploaded to an object store. Retention then keeps the records after
    /// those of `LogRetention::set_uploaded`.
    pub is_uploaded: bool,
    /// Whether records are copied elsewhere before they may be removed. Retention and compaction
    /// then keep the records after those of `LogRetention::release_before`.
    pub is_held: bool,
}

/// Limits of a log with `write.caching` on how long flushes may be delayed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WriteCaching {
    /// `flush.ms`: the maximum time from an append until its write and flush begin.
    pub flush_after: Duration,
}

impl WriteCaching {
    /// Default of `flush.ms`.
    pub const FLUSH_AFTER: Duration = Duration::from_millis(100);
}

impl Default for WriteCaching {
    /// Returns the limits that apply if `flush.ms` is not set.
    fn default() -> Self {
        WriteCaching { flush_after: WriteCaching::FLUSH_AFTER }
    }
}

impl LogConfig {
    /// Returns the latest timestamp that retention believes. For a later one the time of the append
    /// counts, so that it cannot keep records on the disk that an object store has.
    pub(crate) fn trusted_until(&self, now_ms: i64) -> i64 {
        if self.is_uploaded { now_ms } else { i64::MAX }
    }

    /// Returns a configuration that never removes records, for a log whose settings are not known
    /// yet.
    pub fn keeping() -> Self {
        LogConfig { delete: false, compact: false, retention_ms: None, ..LogConfig::default() }
    }

    /// Returns whether a coordinator reads the whole log when it loads. Such a log must stay small
    /// in proportion to its live records.
    pub(crate) fn is_loaded_whole(&self) -> bool {
        self.internal && self.compact
    }
}

impl Default for LogConfig {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3_600_000,
            retention_bytes: None,
            retention_ms: Some(7 * 24 * 3_600_000),
            erase_within: Duration::from_secs(60),
            index_interval_bytes: 4096,
            compact: false,
            delete: true,
            delete_retention_ms: 24 * 3_600_000,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            min_cleanable_dirty_permille: 500,
            max_message_bytes: 1_048_588,
            flush_records: u64::MAX,
            write_caching: None,
            internal: false,
            shares_start: false,
            is_uploaded: false,
            is_held: false,
        }
    }
}
