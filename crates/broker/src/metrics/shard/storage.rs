//! The metrics of the storage: journal, segments, cache and scrubber.

use ailurus_admin::Family;

use super::{ShardMetrics, counters, gauges};

pub(crate) fn journal_families(shards: &[ShardMetrics]) -> Vec<Family> {
    vec![
        counters(shards, "ailurus_journal_commits_total", "Commits written to the journal.", |s| {
            s.storage.journal.commits
        }),
        counters(shards, "ailurus_journal_flushes_total", "Flushes of the journal.", |s| s.storage.journal.flushes),
        counters(shards, "ailurus_journal_entries_total", "Entries written to the journal.", |s| {
            s.storage.journal.entries
        }),
        counters(shards, "ailurus_journal_bytes_total", "Bytes written to the journal.", |s| s.storage.journal.bytes),
        counters(
            shards,
            "ailurus_journal_referenced_bytes_total",
            "Bytes of batches that were written only to their segments.",
            |s| s.storage.journal.referenced_bytes,
        ),
        counters(shards, "ailurus_journal_recycled_total", "Journal files that were freed for reuse.", |s| {
            s.storage.journal.recycled
        }),
        gauges(shards, "ailurus_journal_unflushed_bytes", "Bytes of entries that are not flushed.", |s| {
            s.storage.journal.unflushed_bytes as f64
        }),
        gauges(shards, "ailurus_journal_file_bytes", "Size of all journal files.", |s| {
            s.storage.journal.file_bytes as f64
        }),
        gauges(shards, "ailurus_journal_live_files", "Journal files that hold part of the journal.", |s| {
            s.storage.journal.live_files as f64
        }),
    ]
}

pub(crate) fn log_families(shards: &[ShardMetrics]) -> Vec<Family> {
    vec![
        counters(
            shards,
            "ailurus_drains_total",
            "Times that entries of a log were moved from the journal to its segment.",
            |s| s.storage.drain.logs,
        ),
        counters(shards, "ailurus_drained_bytes_total", "Bytes moved to segments.", |s| s.storage.drain.bytes),
        counters(shards, "ailurus_spilled_bytes_total", "Bytes moved to spill files.", |s| {
            s.storage.drain.spilled_bytes
        }),
        gauges(shards, "ailurus_spill_file_bytes", "Size of all spill files.", |s| s.storage.spill_file_bytes as f64),
        counters(
            shards,
            "ailurus_kept_bytes_total",
            "Bytes that have stayed in the journal file in which they were flushed.",
            |s| s.storage.drain.kept_bytes,
        ),
        gauges(
            shards,
            "ailurus_kept_bytes",
            "Bytes of records that are only in files of the journal, and not in memory.",
            |s| s.storage.kept_bytes as f64,
        ),
        gauges(
            shards,
            "ailurus_kept_file_bytes",
            "Size of the kept files that have left the journal, with their holes.",
            |s| s.storage.kept_file_bytes as f64,
        ),
        counters(shards, "ailurus_segment_flushes_total", "Flushes of single segments.", |s| s.storage.drain.flushes),
        counters(shards, "ailurus_filesystem_flushes_total", "Flushes of the whole file system for many logs.", |s| {
            s.storage.drain.fs_flushes
        }),
        counters(
            shards,
            "ailurus_carried_bytes_total",
            "Bytes copied to the newest journal file to free an old file, because they were too few for a segment.",
            |s| s.storage.drain.carried_bytes,
        ),
        counters(shards, "ailurus_cache_hits_total", "Reads that were served from the batch cache.", |s| {
            s.storage.cache.hits
        }),
        counters(shards, "ailurus_cache_misses_total", "Reads that were served from the disk.", |s| {
            s.storage.cache.misses
        }),
        gauges(shards, "ailurus_cache_bytes", "Bytes in the batch cache.", |s| s.storage.cache.bytes as f64),
        gauges(shards, "ailurus_tail_bytes", "Bytes of appends not yet moved to segments.", |s| {
            s.storage.tail_bytes as f64
        }),
        counters(
            shards,
            "ailurus_compaction_unread_batches_total",
            "Batches that compaction copied unchanged because reading them takes too much memory.",
            |s| s.storage.unread_batches,
        ),
        gauges(shards, "ailurus_logs", "Logs of this shard.", |s| s.storage.logs as f64),
        gauges(shards, "ailurus_logs_offline", "Logs whose files failed.", |s| s.storage.logs_offline as f64),
        gauges(shards, "ailurus_segment_handles", "Segment files that are open.", |s| s.storage.segment_handles as f64),
        gauges(shards, "ailurus_disk_full", "1 while appends are refused for lack of disk space.", |s| {
            s.storage.disk_full as f64
        }),
    ]
}

pub(crate) fn scrub_families(shards: &[ShardMetrics]) -> Vec<Family> {
    vec![
        counters(shards, "ailurus_scrub_passes_total", "Completed passes of the scrubber over all segments.", |s| {
            s.storage.scrub.passes
        }),
        counters(shards, "ailurus_scrub_bytes_total", "Bytes of segments that the scrubber has checked.", |s| {
            s.storage.scrub.bytes
        }),
        counters(
            shards,
            "ailurus_scrub_errors_total",
            "Times that the scrubber could not read a segment, or found damage outside of its records.",
            |s| s.storage.scrub.errors,
        ),
    ]
}
