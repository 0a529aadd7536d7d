//! Busy logs leave their small batches in the journal file in which they were flushed.

use std::path::{Path, PathBuf};

use ailurus_storage::{Arrival, Departure};

use super::spill::create;
use super::*;

mod faults;

const LOGS: u64 = 8;
const LEN: usize = 5000;
/// Batches per log in [`with_backlogs`]. They fill several journal files.
const ROUNDS: i64 = 100;
const SECOND: Duration = Duration::from_secs(1);
const WITHIN: Duration = Duration::from_secs(8);

/// Returns the times of production, with small sizes and without a cache.
fn config() -> StorageConfig {
    StorageConfig {
        journal_first_file_bytes: 64 << 10,
        journal_file_bytes: 512 << 10,
        journal_bytes_max: 2 << 20,
        tail_bytes_max: 1 << 20,
        drain_bytes: 64 << 10,
        kept_round_bytes: 256 << 10,
        spill_tail_bytes_max: 8 << 10,
        extent_bytes: 32 << 10,
        cache_bytes: 0,
        min_free_bytes: 0,
        scrub_interval: None,
        ..StorageConfig::new("/data")
    }
}

fn log_config() -> LogConfig {
    LogConfig { erase_within: WITHIN, ..LogConfig::keeping() }
}

fn disk() -> DiskFaults {
    DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() }
}

fn run<F: Future<Output = ()> + 'static>(test: impl FnOnce() -> F + 'static) {
    sim(1, disk()).run(test).finished();
}

/// Returns the text with which the value at `offset` of a log begins and ends.
fn name(replica: u64, offset: i64) -> String {
    format!("<{replica:03} {offset:05}>")
}

fn value(replica: u64, offset: i64) -> Vec<u8> {
    let name = name(replica, offset);
    format!("{name}{}{name}", "x".repeat(LEN - 2 * name.len())).into_bytes()
}

/// Appends one batch to each log. A record has its offset as timestamp.
fn append_to_each(logs: &[Rc<Log>]) {
    for log in logs {
        let mut builder = BatchBuilder::new().at(log.end_offset(), TERM);
        builder.push(log.end_offset().0, None, Some(&value(log.id().replica.0, log.end_offset().0)), &[]);
        let bytes = builder.build();
        let header = BatchHeader::parse(&bytes).expect("it was just built");
        log.writer().append(TERM, LogEntry::Batch { header, bytes }).expect("it is taken");
    }
}

/// Appends one batch to each log, with one commit for each of `rounds` rounds.
async fn write(storage: &Storage, logs: &[Rc<Log>], rounds: i64) {
    for _ in 0..rounds {
        storage.until_space().await;
        append_to_each(logs);
        for log in logs {
            commit(log, log.frontiers().appended).await;
        }
    }
}

/// Returns the offsets of the records from the log start on, whose values are checked. Damaged ones
/// are skipped.
async fn served(log: &Rc<Log>) -> Vec<i64> {
    let (mut next, mut found) = (log.log_start().offset, Vec::new());
    while next < log.end_offset() {
        let read = match log.reader().read(next, log.end_offset(), 40_000, true).await {
            Err(LogReadError::Damaged(damage)) => {
                next = damage.to;
                continue;
            }
            read => read.expect("it reads"),
        };
        next = read.next;
        for batch in &read.batches {
            for record in ailurus_record::records(batch, &ailurus_record::Limits::STORED).expect("it decodes") {
                let record = record.expect("it decodes");
                assert!(record.value.is_some_and(|found| found == value(log.id().replica.0, record.offset.0)));
                found.push(record.offset.0);
            }
        }
    }
    found
}

async fn assert_whole(logs: &[Rc<Log>]) {
    for log in logs {
        assert_eq!(served(log).await, Vec::from_iter(0..ROUNDS), "log {}", log.id().replica);
    }
}

/// Opens the storage with logs of [`ROUNDS`] batches, most of which are in kept files.
async fn with_backlogs(config: StorageConfig) -> (DataDir, Rc<Storage>, Vec<Rc<Log>>) {
    let (dir, storage, _) = open_with(config).await.expect("it opens");
    let logs = create(&storage, LOGS, &log_config()).await;
    write(&storage, &logs, ROUNDS).await;
    rt::sleep(SECOND / 10).await;
    storage.flush_all().await;
    let stats = storage.stats();
    assert!(stats.drain.bytes == 0 && stats.kept_bytes > 3 << 20 && stats.kept_file_bytes > 1 << 20, "{stats:?}");
    (dir, storage, logs)
}

/// Returns a machine that has lost its power with the logs of [`with_backlogs`].
fn crashed_with_backlogs() -> Sim {
    let mut sim = sim(1, disk());
    sim.run(|| async { drop(with_backlogs(config()).await) }).finished();
    sim.crash();
    sim
}

async fn files_below(dir: &str) -> Vec<PathBuf> {
    let (mut dirs, mut files) = (vec![PathBuf::from(dir)], Vec::new());
    while let Some(dir) = dirs.pop() {
        for entry in rt::fs::read_dir(&dir).await.expect("it is there") {
            if entry.is_dir { dirs.push(dir.join(entry.name)) } else { files.push(dir.join(entry.name)) }
        }
    }
    files
}

async fn files_of(extension: &str) -> Vec<PathBuf> {
    let mut files = files_below("/data/journal").await;
    files.retain(|path| path.extension().is_some_and(|found| found == extension));
    files
}

/// Returns the files that contain `text`, each with its first position.
async fn find(text: &str) -> Vec<(PathBuf, u64)> {
    let mut found = Vec::new();
    for path in files_below("/data").await {
        let bytes = rt::fs::read(&path).await.unwrap_or_default();
        let position = bytes.windows(text.len()).position(|window| window[0] == b'<' && window == text.as_bytes());
        found.extend(position.map(|position| (path, position as u64)));
    }
    found
}

/// Flips a bit that is on the disk, whether or not it was flushed.
fn flip(path: &Path, position: u64) {
    rt::sim::with_disk(|disk| {
        disk.sync_fs().expect("it is flushed");
        assert!(disk.flip_bit(path, position, 0).expect("it is there"));
    });
}

fn written_bytes() -> u64 {
    rt::stats().disk.iter().map(|class| class.write_bytes).sum()
}

/// Returns the bytes on the disk per 100 bytes of records, for `count` logs at this `level`.
fn written_percent(level: FormatLevel, count: u64) -> u64 {
    let measure = move || async move {
        let config = StorageConfig { journal_file_bytes: 4 << 20, journal_bytes_max: 16 << 20, ..config() };
        let config = StorageConfig { tail_bytes_max: 8 << 20, kept_round_bytes: 1 << 20, ..config };
        let _dir = DataDir::open(&config, 1).await.expect("it opens");
        let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
        storage.set_format_level(level);
        let (logs, rounds) = (create(&storage, count, &log_config()).await, 6000 / count);
        let before = written_bytes();
        write(&storage, &logs, rounds as i64).await;
        100 * (written_bytes() - before) / (rounds * count * LEN as u64)
    };
    sim(1, disk()).run(measure).finished()
}

#[test]
fn small_batches_of_busy_logs_are_written_once() {
    let percents = [12, 200].map(|count| written_percent(FormatLevel::NEWEST, count));
    assert!(percents.iter().all(|percent| *percent <= 120), "{percents:?}");
    let before_upgrade = written_percent(FormatLevel::SECOND, 12);
    assert!(before_upgrade > 180, "level 2 has no kept files, but {before_upgrade} %");
}

#[test]
fn kept_batches_are_read_searched_and_copied() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        assert_whole(&logs).await;
        let (log, end) = (&logs[3], logs[3].end_offset());
        assert_eq!(log.reader().read(Offset(17), end, 1, true).await.expect("it reads").next, Offset(18));
        assert!(log.reader().bytes_between(Offset(50), end).abs_diff(50 * LEN as u64) < 40_000);
        let reads = || rt::stats().disk.iter().map(|class| class.read_bytes).sum::<u64>();
        let before = reads();
        assert_eq!(log.reader().find_by_time(61, end).await.expect("it reads"), Some((Offset(61), 61, TERM)));
        assert_eq!(log.reader().max_timestamp(Offset(40)).await.expect("it reads"), Some((Offset(39), 39, TERM)));
        assert!(reads() - before < 200_000, "a search reads only the extents that may have its record");
        let mut from = log.first_boundary();
        while from != log.drained() {
            let piece = log.copy_source().read_piece(from, None, 3 * LEN).await.expect("it reads");
            assert_eq!(piece.frames[0].index, from.index);
            from = piece.end;
        }
        assert_eq!(storage.stats().drain.bytes, 0, "no reader has caused a drain");
    });
}

#[test]
fn kept_batches_stay_where_they_are_after_a_crash() {
    let mut sim = crashed_with_backlogs();
    for _ in 0..2 {
        let test = || async {
            let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
            let others = [storage.create_log(id(100), log_config()).await.expect("it is created")];
            // The journal needs all of its files again.
            write(&storage, &others, 600).await;
            rt::sleep(3 * SECOND).await;
            assert_whole(&logs[..LOGS as usize]).await;
            assert_eq!(logs[0].segments_end().offset, Offset(0));
        };
        sim.run(test).finished();
        sim.crash();
    }
}

#[test]
fn retention_frees_kept_files_without_a_second_write() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        let limited = LogConfig { delete: true, retention_bytes: Some(60 * LEN as u64), ..log_config() };
        logs.iter().for_each(|log| log.set_config(limited.clone()));
        storage.set_cleaning(SECOND, 0);
        for _ in 0..10 {
            write(&storage, &logs, 60).await;
            rt::sleep(SECOND).await;
        }
        rt::sleep(2 * SECOND).await;
        let (stats, kept) = (storage.stats(), served(&logs[0]).await);
        assert!(stats.drain.bytes == 0 && stats.kept_file_bytes < 4 << 20, "{stats:?}");
        assert!((59..75).contains(&kept.len()) && kept.last() == Some(&(ROUNDS + 599)), "{kept:?}");
    });
}

#[test]
fn deleted_records_leave_kept_files_in_time() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        // The start divides an extent.
        logs[5].writer().set_log_start(logs[5].start_at(Offset(43))).await.expect("it is open");
        for replica in 1..=4 {
            storage.remove_log(ReplicaId(replica)).await.expect("it is removed");
        }
        rt::sleep(WITHIN).await;
        for text in ["<001 ", "<002 ", "<003 ", "<004 ", "<006 0000", "<006 0003", &name(6, 42)] {
            assert_eq!(find(text).await, [], "{text}");
        }
        assert_eq!(served(&logs[5]).await, Vec::from_iter(43..ROUNDS));
        assert_whole(&[logs[4].clone(), logs[6].clone(), logs[7].clone()]).await;
        let stats = storage.stats();
        assert!(stats.drain.bytes < 100_000, "the other records stay where they are: {stats:?}");
        let holes = stats.kept_file_bytes + stats.journal.file_bytes - rt::sim::with_disk(|disk| disk.used());
        assert!(holes > 1 << 20, "only {holes} bytes are free");
    });
}

/// Returns the number of writes that erase every other log from kept files with `extent_bytes`, on
/// a disk with this `latency`. Fails unless that is done in time.
fn erase_alternating_logs(extent_bytes: u64, latency: Duration) -> u64 {
    let test = move || async move {
        let (_dir, storage, _) = open_with(StorageConfig { extent_bytes, ..config() }).await.expect("it opens");
        let logs = create(&storage, LOGS, &log_config()).await;
        write(&storage, &logs, 3 * ROUNDS).await;
        for replica in [1, 3, 5, 7] {
            storage.remove_log(ReplicaId(replica)).await.expect("it is removed");
        }
        let writes = || rt::stats().disk(rt::IoClass::Background).writes;
        let before = writes();
        rt::sim::with_disk(|disk| disk.set_faults(DiskFaults { latency, ..DiskFaults::default() }));
        rt::sleep(WITHIN).await;
        let writes = writes() - before;
        rt::sim::with_disk(|disk| disk.set_faults(DiskFaults::default()));
        assert_eq!((find("<001 ").await, find("<007 ").await), (vec![], vec![]));
        assert_eq!(served(&logs[1]).await.len() as i64, 3 * ROUNDS);
        writes
    };
    sim(1, disk()).run(test).finished()
}

#[test]
fn short_gaps_share_their_writes() {
    let writes = erase_alternating_logs(1 << 20, Duration::from_millis(1));
    assert!(writes < 150, "{writes} writes for 1,200 batches");
}

/// The work takes more than half of the time for erasure.
#[test]
fn much_garbage_is_erased_in_time_on_a_slow_disk() {
    assert!(erase_alternating_logs(1 << 20, Duration::from_millis(16)) > 0);
}

/// The tails of logs with equal loads become due together.
#[test]
fn drains_give_way_to_producers() {
    run(async || {
        let config = StorageConfig { kept_bytes_max: 0, ..StorageConfig::new("/data") };
        let config = StorageConfig { drain_bytes: 512 << 10, early_write_bytes_min: u64::MAX, ..config };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let logs = create(&storage, 100, &log_config()).await;
        let written = || rt::stats().disk(rt::IoClass::Raft).write_bytes;
        let mut most = 0;
        for log in logs.chunks(5).cycle().take(20 * 30) {
            let before = written();
            write(&storage, log, 1).await;
            rt::sleep(Duration::from_millis(5)).await;
            most = most.max(written() - before);
        }
        let drained = storage.stats().drain.bytes;
        assert!(drained > 6 << 20 && most < 500_000, "{most} of {drained} bytes between two commits");
    });
}

/// Checks that an erasure among 100 logs causes no burst of writes. Meanwhile, each commit has a
/// batch for `logs_per_commit` of the logs from `first_busy` on.
fn erase_without_a_burst(first_busy: usize, logs_per_commit: usize) {
    run(async move || {
        let config = StorageConfig { kept_bytes_max: 0, ..StorageConfig::new("/data") };
        let config = StorageConfig { early_write_bytes_min: u64::MAX, ..config };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let mut logs = create(&storage, 101, &log_config()).await;
        write(&storage, &logs, 20).await;
        storage.remove_log(logs.remove(0).id().replica).await.expect("it is removed");
        let written = || rt::stats().disk(rt::IoClass::Raft).write_bytes;
        let (mut most, begun) = (0, rt::now());
        for log in logs[first_busy..].chunks(logs_per_commit).cycle().take_while(|_| begun.elapsed() < WITHIN) {
            let before = written();
            write(&storage, log, 1).await;
            rt::sleep(Duration::from_millis(5)).await;
            most = most.max(written() - before);
        }
        let drained = storage.stats().drain.bytes;
        assert!(drained > 6 << 20 && most < 800_000, "{most} of {drained} bytes between two commits");
        assert_eq!(find("<001 ").await, []);
    });
}

/// An erasure retires the journal's files, so it drains all tails.
#[test]
fn the_drain_of_an_erasure_gives_way_to_producers() {
    erase_without_a_burst(0, 2);
}

/// The busy logs are the last ones of the round.
#[test]
fn tails_that_grow_during_a_drain_cause_no_burst_at_its_end() {
    erase_without_a_burst(40, 4);
}

#[test]
fn deleted_records_leave_the_spill_files_of_slow_logs_in_time() {
    run(async || {
        let config = StorageConfig { kept_bytes_max: 0, spill_logs_min: 2, spill_tail_bytes_max: 64 << 10, ..config() };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let logs = create(&storage, 40, &log_config()).await;
        write(&storage, &logs, 8).await;
        rt::sleep(SECOND).await;
        assert!(find("<002 ").await.iter().any(|(path, _)| path.extension().is_some_and(|found| found == "spill")));
        storage.remove_log(ReplicaId(2)).await.expect("it is removed");
        logs[2].writer().set_log_start(logs[2].start_at(Offset(1))).await.expect("it is open");
        rt::sleep(WITHIN).await;
        assert_eq!((find("<002 ").await, find(&name(3, 0)).await), (vec![], vec![]));
        assert_eq!((served(&logs[2]).await, served(&logs[0]).await), (Vec::from_iter(1..8), Vec::from_iter(0..8)));
    });
}

/// A kept file also has copies of the records of logs that are drained.
#[test]
fn records_of_other_logs_leave_kept_files_in_time() {
    run(async || {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let logs = create(&storage, LOGS, &log_config()).await;
        logs[2].set_config(LogConfig { compact: true, ..log_config() });
        write(&storage, &logs, ROUNDS).await;
        assert!(logs[2].segments_end().offset > Offset(0) && storage.stats().kept_file_bytes > 0);
        logs[2].writer().set_log_start(logs[2].start_at(Offset(ROUNDS))).await.expect("it is open");
        rt::sleep(WITHIN).await;
        assert_eq!(find("<003 ").await, []);
        assert_whole(&logs[3..]).await;
    });
}

#[test]
fn a_start_completes_the_erasure_in_kept_files() {
    let mut sim = crashed_with_backlogs();
    let remove = || async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        storage.remove_log(ReplicaId(2)).await.expect("it is removed");
        assert_ne!(find("<002 ").await, []);
    };
    sim.run(remove).finished();
    sim.crash();
    let test = || async {
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        rt::sleep(3 * SECOND).await;
        assert_eq!(find("<002 ").await, []);
        assert_whole(&logs).await;
    };
    sim.run(test).finished();
}

#[test]
fn a_quiet_shard_gathers_its_extents() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        rt::sleep(280 * SECOND).await;
        assert_eq!(storage.stats().drain.bytes, 0);
        until(|| logs.iter().all(|log| log.segments_end().offset == Offset(ROUNDS))).await;
        until(|| storage.stats().kept_file_bytes + storage.stats().spill_file_bytes == 0).await;
        assert_eq!((files_of("kept").await, files_of("spill").await), (vec![], vec![]));
        assert_whole(&logs).await;
    });
}

/// The journal accepts records faster than they can be gathered.
#[test]
fn producers_follow_the_gathering_at_the_limit() {
    const LIMIT: u64 = 4 << 20;
    let most_kept = |is_planted| {
        let measure = || async {
            let (_dir, storage, _) =
                open_with(StorageConfig { kept_bytes_max: LIMIT, ..config() }).await.expect("it opens");
            let (logs, mut most) = (create(&storage, 20, &log_config()).await, 0);
            for _ in 0..150 {
                write(&storage, &logs, 1).await;
                most = most.max(storage.stats().kept_bytes);
            }
            assert_eq!(served(&logs[7]).await.len(), 150);
            most
        };
        let mut sim = sim(1, disk());
        if is_planted {
            sim.plant("spill however far the drain is behind");
        }
        sim.run(measure).finished()
    };
    let (paced, unpaced, bound) = (most_kept(false), most_kept(true), LIMIT + config().tail_bytes_max);
    assert!(paced <= bound && unpaced > bound, "{paced} bytes are kept, and {unpaced} without the limit");
}

#[test]
fn a_log_that_becomes_compacted_is_gathered_alone() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        logs[0].set_config(LogConfig { compact: true, ..log_config() });
        write(&storage, &logs, ROUNDS).await;
        until(|| logs[0].drained().offset == Offset(2 * ROUNDS) && !logs[0].has_backlog()).await;
        // Extents that are too few for a backlog wait for the next drain, like those of a slow log.
        write(&storage, &logs[..1], 1).await;
        until(|| logs[0].segments_end().offset == Offset(2 * ROUNDS + 1)).await;
        assert_eq!(logs[1].segments_end().offset, Offset(0));
    });
}

#[test]
fn a_busy_log_keeps_its_batches_while_slow_logs_fill_the_memory() {
    run(async || {
        let config = StorageConfig { spill_logs_min: 16, spill_tail_bytes_max: 16 << 10, ..config() };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let logs = create(&storage, 400, &log_config()).await;
        write(&storage, &logs[..1], ROUNDS).await;
        for slow in (0..20).flat_map(|_| logs[1..].chunks(40)) {
            slow.iter().for_each(|log| _ = append(log, 200));
            write(&storage, &logs[..1], 4).await;
            slow.iter().for_each(|log| log.committed(log.frontiers().durable));
        }
        let (stats, busy_bytes) = (storage.stats().drain, 900 * LEN as u64);
        assert!(stats.kept_bytes > busy_bytes * 3 / 4 && stats.spilled_bytes > 1 << 20, "{stats:?}");
        assert_eq!(served(&logs[0]).await.len(), 900);
    });
}

/// The log start of a follower lies at the end of one of the leader's extents, and inside its own.
#[test]
fn a_start_that_keeps_moving_drops_divided_extents_as_a_whole() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        logs[0].set_config(LogConfig { shares_start: true, ..log_config() });
        for offset in [1, 11, 21, 31, 41] {
            assert_eq!(storage.stats().drain.bytes, 0);
            logs[0].writer().set_log_start(logs[0].start_at(Offset(offset))).await.expect("it is open");
            rt::sleep(WITHIN / 4).await;
        }
        rt::sleep(WITHIN * 3 / 4).await;
        assert_eq!((find(&name(1, 40)).await, find("<001 0003").await), (vec![], vec![]));
    });
}

#[test]
fn a_copy_of_extents_ends_its_segments() {
    run(async || {
        let (_dir, _storage, logs) = with_backlogs(config()).await;
        logs[0].set_config(LogConfig { segment_bytes: 100_000, ..log_config() });
        let (mut from, mut ends) = (logs[0].first_boundary(), 0);
        while from != logs[0].drained() {
            let piece = logs[0].copy_source().read_piece(from, None, 3 * LEN).await.expect("it reads");
            (from, ends) = (piece.end, ends + u32::from(piece.ends_segment));
        }
        assert!((4..=6).contains(&ends), "{ends}");
    });
}

#[test]
fn a_full_disk_gets_the_space_of_a_deleted_log_back() {
    run(async || {
        // With this minimum, no erasure begins ahead of its time.
        let (_dir, storage, logs) = with_backlogs(StorageConfig { erase_within_min: WITHIN, ..config() }).await;
        let faults = |space| DiskFaults { space, copy_on_write: true, ..disk() };
        storage.remove_log(ReplicaId(2)).await.expect("it is removed");
        storage.remove_log(ReplicaId(3)).await.expect("it is removed");
        rt::sleep(WITHIN / 4).await;
        // The journal has space for its commits again only after the first holes.
        rt::sim::with_disk(|disk| disk.set_faults(faults(Some(disk.used()))));
        until(|| rt::sim::with_disk(|disk| disk.free()) > 200_000).await;
        assert_whole(&logs[3..]).await;
    });
}

#[test]
fn a_log_leaves_its_shard_without_its_backlog() {
    run(async || {
        let (_dir, storage, logs) = with_backlogs(config()).await;
        let departure = Departure::begin(&storage, logs[0].clone()).await.expect("it may leave");
        assert_eq!(logs[0].segments_end().offset, Offset(ROUNDS));
        drop(Arrival::prepare(&storage, departure.segments()).await.expect("the segments are complete"));
        storage.release_log(ReplicaId(2)).await.expect("it is released");
        assert_whole(&[storage.create_log(id(2), log_config()).await.expect("it is taken over")]).await;
    });
}

#[test]
fn a_relocated_tail_holds_no_memory_of_its_former_shard() {
    run(async || {
        let config = StorageConfig { tail_chunk_bytes: (4 << 10, 64 << 10), ..config() };
        let _dir = DataDir::open(&config, 2).await.expect("it opens");
        let (from, _) = Storage::open(config.clone(), ShardId(0)).await.expect("it opens");
        let (to, _) = Storage::open(config, ShardId(1)).await.expect("it opens");
        let logs = create(&from, 1, &log_config()).await;
        let departure = Departure::begin(&from, logs[0].clone()).await.expect("it may leave");
        let arrival = Arrival::prepare(&to, departure.segments()).await.expect("the segments are complete");
        append_to_each(&logs);
        departure.until_flushed().await;
        let first_batch = async |log: &Rc<Log>| {
            log.reader().read(Offset(0), Offset(1), 1, true).await.expect("it reads").batches[0].clone()
        };
        let before = first_batch(&logs[0]).await;
        let former = rt::memory::dma::chunk_around(&before).expect("the batch is in a chunk");
        let log = arrival.complete(&to, departure.leave().0);
        let after = first_batch(&log).await;
        assert!(after == before && !former.contains(&after.as_ptr().addr()));
        let own = rt::memory::dma::chunk_around(&after).expect("the batch is in a chunk");
        assert!(to.stats().tail_bytes >= own.len() as u64, "{:?}", to.stats());
    });
}

#[test]
fn a_limit_of_zero_empties_the_files() {
    for off in [StorageConfig { kept_bytes_max: 0, ..config() }, StorageConfig { spill_bytes_max: 0, ..config() }] {
        let test = || async {
            let (_dir, storage, logs) = open_with(off).await.expect("it opens");
            // The logs still have their backlogs when they get further records.
            write(&storage, &logs, ROUNDS).await;
            until(|| storage.stats().kept_file_bytes + storage.stats().spill_file_bytes == 0).await;
            assert_eq!((files_of("kept").await, files_of("spill").await), (vec![], vec![]));
            assert_eq!((storage.stats().kept_bytes, storage.stats().drain.kept_bytes), (0, 0));
            for log in &logs {
                assert_eq!(served(log).await, Vec::from_iter(0..2 * ROUNDS));
            }
        };
        crashed_with_backlogs().run(test).finished();
    }
}

#[test]
fn another_number_of_shards_keeps_kept_batches() {
    for step in [200, 900, 2500] {
        let mut sim = crashed_with_backlogs();
        sim.crash_after(step);
        sim.run(|| async { drop(DataDir::open(&config(), 2).await.expect("it opens")) });
        let test = || async {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            assert_whole(&create(&storage, LOGS, &log_config()).await).await;
        };
        sim.run(test).finished();
    }
}

#[test]
fn damage_in_a_kept_file_loses_only_its_records() {
    run(async || {
        let scrubbed = StorageConfig { scrub_interval: Some(10 * SECOND), ..config() };
        let (_dir, storage, logs) = with_backlogs(scrubbed).await;
        let (path, position) = find(&name(3, 20)).await.remove(0);
        flip(&path, position);
        until(|| !storage.damages().is_empty()).await;
        let ranges: Vec<_> = storage.damages().iter().map(|(_, damage)| (damage.from.0, damage.to.0)).collect();
        let others: Vec<i64> = (0..ROUNDS).filter(|offset| *offset != 20).collect();
        assert_eq!((ranges, served(&logs[2]).await), (vec![(20, 21)], others.clone()));
        let skipped = logs[2].repair().skip_damage(None).await.expect("it is skipped");
        assert_eq!(skipped.iter().map(|damage| (damage.from.0, damage.to.0)).collect::<Vec<_>>(), [(20, 21)]);
        assert_eq!((storage.damages(), served(&logs[2]).await), (vec![], others));
        assert_whole(&logs[3..]).await;
    });
}

#[test]
fn a_damaged_table_takes_its_logs_offline_and_deletes_nothing() {
    let mut sim = crashed_with_backlogs();
    let flip_table = async || {
        let path = files_of("spill").await.remove(2);
        flip(&path, rt::fs::read(&path).await.expect("it is there").len() as u64 - 100);
    };
    let damaged = move || async move {
        flip_table().await;
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        assert!(logs.iter().all(|log| log.failed()) && storage.take_offline().len() == logs.len());
        let others = [storage.create_log(id(100), log_config()).await.expect("it is created")];
        write(&storage, &others, 600).await;
        storage.remove_log(ReplicaId(100)).await.expect("it is removed");
        rt::sleep(100 * SECOND).await;
    };
    sim.run(damaged).finished();
    let repaired = move || async move {
        flip_table().await;
        assert_whole(&open_with(config()).await.expect("it opens").2).await;
    };
    sim.run(repaired).finished();
}

/// Returns the bytes of zeros that a new journal writes in a quarter of a second.
fn zeros_at_first(has_producers: bool) -> u64 {
    let measure = move || async move {
        let config = StorageConfig { journal_first_file_bytes: 8 << 20, ..StorageConfig::new("/data") };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        // The first commit takes the first file, and the journal prepares the next one.
        let mut logs = create(&storage, 1, &log_config()).await;
        storage.flush_all().await;
        let zeros = || rt::stats().disk(rt::IoClass::Background).write_bytes;
        let (before, begun) = (zeros(), rt::now());
        logs.retain(|_| has_producers);
        while begun.elapsed() < SECOND / 4 {
            write(&storage, &logs, 1).await;
            rt::sleep(Duration::from_millis(1)).await;
        }
        zeros() - before
    };
    sim(1, disk()).run(measure).finished()
}

#[test]
fn zeros_for_the_journal_give_way_to_producers() {
    let (alone, beside) = (zeros_at_first(false), zeros_at_first(true));
    assert!(alone > 15 << 20 && (1 << 20..4 << 20).contains(&beside), "{alone} alone, {beside} beside producers");
}
