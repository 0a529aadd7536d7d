//! The metrics of `rt`: the tasks, waits, connections and disk operations of each shard.

use ailurus_admin::Family;
use ailurus_rt as rt;

use super::{ShardMetrics, amounts, counters, gauges};
use crate::metrics::histogram::seconds;

/// Returns the families about the CPU of each shard, and about its waits for work.
pub(crate) fn waiting_families(shards: &[ShardMetrics]) -> Vec<Family> {
    vec![
        gauges(shards, "ailurus_shard_pinned", "1 while the shard is pinned to a CPU, otherwise 0.", |s| {
            s.reactor.is_pinned_now.into()
        }),
        counters(shards, "ailurus_parks_total", "How often the shard slept.", |s| s.reactor.parks),
        amounts(
            shards,
            "ailurus_parked_seconds_total",
            "Seconds that the shard slept because it had nothing to do.",
            |s| s.reactor.park_ns as f64 / 1e9,
        ),
        counters(
            shards,
            "ailurus_spin_hits_total",
            "Times that a shard polled for I/O before sleeping and found completed I/O.",
            |s| s.reactor.spin_hits,
        ),
        counters(
            shards,
            "ailurus_spin_misses_total",
            "Times that a shard polled for I/O before sleeping and found none.",
            |s| s.reactor.spin_misses,
        ),
    ]
}

pub(crate) fn reactor_families(shards: &[ShardMetrics]) -> Vec<Family> {
    let mut run = Family::counter("ailurus_group_run_seconds_total", "Seconds that tasks of a task class have run.");
    let mut crossings = Family::counter("ailurus_crossings_total", "Calls to other shards, by lane.");
    for (shard, stats) in shards.iter().enumerate() {
        for class in rt::TaskClass::ALL {
            let (_, nanoseconds) = stats.reactor.class(class);
            run = run.amount(&[("shard", &shard), ("group", &format!("{class:?}"))], nanoseconds as f64 / 1e9);
        }
        for (lane, calls) in ["kafka", "raft", "cluster", "admin"].iter().zip(stats.reactor.crossings) {
            crossings = crossings.count(&[("shard", &shard), ("lane", lane)], calls);
        }
    }
    vec![
        run,
        crossings,
        counters(
            shards,
            "ailurus_credit_waits_total",
            "Calls to other shards that waited because too many were in progress.",
            |s| s.reactor.credit_waits,
        ),
        counters(shards, "ailurus_stalls_total", "Tasks that used the shard's CPU for too long.", |s| s.reactor.stalls),
        gauges(shards, "ailurus_stall_worst_seconds", "The longest CPU time that a task used without yielding.", |s| {
            s.reactor.stall_worst_ns as f64 / 1e9
        }),
        counters(shards, "ailurus_pauses_total", "Times that the system did not run the shard for too long.", |s| {
            s.reactor.pauses
        }),
        gauges(shards, "ailurus_pause_worst_seconds", "The longest time that the system did not run the shard.", |s| {
            s.reactor.pause_worst_ns as f64 / 1e9
        }),
        gauges(shards, "ailurus_tasks", "Tasks that have not ended.", |s| s.reactor.tasks_now as f64),
        counters(shards, "ailurus_connections_accepted_total", "Connections accepted.", |s| s.reactor.accepted),
        counters(shards, "ailurus_accepts_failed_total", "Accepts that failed and were tried again.", |s| {
            s.reactor.accepts_failed
        }),
        gauges(shards, "ailurus_connections", "All connections, of clients and others.", |s| {
            s.reactor.connections_now as f64
        }),
        counters(shards, "ailurus_network_received_bytes_total", "Bytes received.", |s| s.reactor.bytes_received),
        counters(shards, "ailurus_network_sent_bytes_total", "Bytes sent.", |s| s.reactor.bytes_sent),
        gauges(
            shards,
            "ailurus_decompression_memory_free_bytes",
            "Memory for decompressing records that is not in use.",
            |s| s.reactor.decompression_memory_free_now as f64,
        ),
        gauges(shards, "ailurus_slab_kept_bytes", "Memory of free buffers that are kept for the next requests.", |s| {
            s.reactor.slab_kept_now as f64
        }),
    ]
}

pub(crate) fn disk_families(shards: &[ShardMetrics]) -> Vec<Family> {
    let mut operations = Family::counter(
        "ailurus_disk_operations_total",
        "Disk operations, by class and kind. A synchronous write is also a flush.",
    );
    let mut bytes = Family::counter("ailurus_disk_bytes_total", "Bytes read and written, by class and kind.");
    let mut errors = Family::counter("ailurus_disk_errors_total", "Disk operations that failed, by class.");
    let mut depth = Family::gauge("ailurus_disk_queue_depth", "Disk operations in progress or waiting, by class.");
    let mut time =
        Family::histogram("ailurus_disk_seconds", "Duration of disk operations of all shards, by class and kind.");
    for class in rt::IoClass::ALL {
        let name = class.name();
        let (mut reads, mut writes, mut flushes) = <(rt::Histogram, rt::Histogram, rt::Histogram)>::default();
        for (shard, stats) in shards.iter().enumerate() {
            let disk = stats.reactor.disk(class);
            for (kind, count) in [("read", disk.reads), ("write", disk.writes), ("flush", disk.flushes)] {
                operations = operations.count(&[("shard", &shard), ("class", &name), ("kind", &kind)], count);
            }
            for (kind, count) in [("read", disk.read_bytes), ("write", disk.write_bytes)] {
                bytes = bytes.count(&[("shard", &shard), ("class", &name), ("kind", &kind)], count);
            }
            errors = errors.count(&[("shard", &shard), ("class", &name)], disk.errors);
            depth = depth.level(&[("shard", &shard), ("class", &name)], disk.in_flight_now as f64);
            reads.merge(&disk.read_ns);
            writes.merge(&disk.write_ns);
            flushes.merge(&disk.flush_ns);
        }
        for (kind, times) in [("read", &reads), ("write", &writes), ("flush", &flushes)] {
            // Leave out empty histograms: most task classes never perform most kinds of operations.
            if times.count > 0 {
                time = time.spread(&[("class", &name), ("kind", &kind)], seconds(times));
            }
        }
    }
    vec![operations, bytes, errors, depth, time]
}
