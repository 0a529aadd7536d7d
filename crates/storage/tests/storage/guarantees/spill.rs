//! Many slow logs share spill files, and reach their segments in large pieces.

use std::path::PathBuf;

use ailurus_storage::{Arrival, Departure};

use super::*;

const LOGS: u64 = 24;
const LEN: usize = 300;

/// Returns a tiny configuration under which tails leave the memory only when it is short, and spill
/// files stay.
fn config() -> StorageConfig {
    let roomy = StorageConfig { journal_bytes_max: 4 << 20, spill_bytes_max: 4 << 20, spill_files_max: 64, ..tiny() };
    StorageConfig { kept_bytes_max: 0, drain_idle: Duration::from_secs(3600), tail_bytes_max: 128 << 10, ..roomy }
}

pub(super) async fn create(storage: &Rc<Storage>, count: u64, config: &LogConfig) -> Vec<Rc<Log>> {
    let mut logs = Vec::new();
    for replica in 1..=count {
        logs.push(storage.create_log(id(replica), config.clone()).await.expect("it is created"));
    }
    logs
}

/// Appends one batch to each log, in each of `rounds` rounds.
pub(super) async fn write(storage: &Storage, logs: &[Rc<Log>], rounds: usize, len: usize) {
    for _ in 0..rounds {
        for part in logs.chunks(8) {
            storage.until_space().await;
            let lasts: Vec<Index> = part.iter().map(|log| append(log, len)).collect();
            for (log, last) in part.iter().zip(lasts) {
                commit(log, last).await;
            }
        }
    }
}

/// Opens the storage with logs of five batches each. The first log has several extents, and no
/// segment.
async fn with_extents(log_config: LogConfig) -> (DataDir, Rc<Storage>, Vec<Rc<Log>>) {
    let (dir, storage, _) = open_with(config()).await.expect("it opens");
    let logs = create(&storage, LOGS, &log_config).await;
    write(&storage, &logs, 5, LEN).await;
    rt::sleep(Duration::from_millis(100)).await;
    storage.flush_all().await;
    assert!(
        logs[0].segments_end().offset == Offset(0) && logs[0].drained().offset > Offset(2),
        "{:?}",
        storage.stats()
    );
    (dir, storage, logs)
}

/// Returns a machine that has lost its power with the logs of [`with_extents`].
fn crashed_with_extents() -> Sim {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async { drop(with_extents(LogConfig::keeping()).await) }).finished();
    sim.crash();
    sim
}

async fn spill_files() -> Vec<PathBuf> {
    let dir = PathBuf::from("/data/journal/0");
    let all = rt::fs::read_dir(&dir).await.expect("it is there").into_iter().map(|entry| dir.join(entry.name));
    all.filter(|path| path.extension().is_some_and(|extension| extension == "spill")).collect()
}

/// Returns the bytes per drain, and the largest size of the spill files, while 400 logs get 14 MB
/// in turns.
fn bytes_per_drain(level: FormatLevel) -> (u64, u64) {
    let measure = move || async move {
        let config = StorageConfig {
            tail_bytes_max: 2 << 20,
            drain_bytes: 128 << 10,
            kept_bytes_max: 0,
            spill_bytes_max: 32 << 20,
            ..StorageConfig::new("/data")
        };
        let _dir = DataDir::open(&config, 1).await.expect("it opens");
        let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
        storage.set_format_level(level);
        let (logs, mut file_bytes) = (create(&storage, 400, &LogConfig::keeping()).await, 0);
        for _ in 0..12 {
            write(&storage, &logs, 1, 3000).await;
            file_bytes = file_bytes.max(storage.stats().spill_file_bytes);
        }
        assert_eq!(offsets(&logs[7]).await.len(), 12);
        let drained = storage.stats().drain;
        (drained.bytes / drained.logs, file_bytes)
    };
    sim(1, DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() }).run(measure).finished()
}

#[test]
fn slow_logs_reach_their_segments_in_large_pieces() {
    let (small, none) = bytes_per_drain(FormatLevel::FIRST);
    let (large, file_bytes) = bytes_per_drain(FormatLevel::NEWEST);
    assert!(large > 4 * small, "{large} bytes per drain with spill files, and {small} without");
    assert_eq!(none, 0, "the first level has no spill files");
    assert!((8 << 20..=16 << 20).contains(&file_bytes), "{file_bytes}");
}

/// The journal could accept records faster than the drain can move them to 400 files. Once the
/// spill files had no space left, each tail would be drained by itself.
#[test]
fn producers_follow_the_emptying_of_spill_files() {
    const ROUNDS: usize = 30;
    let run = |is_planted| {
        let measure = || async {
            let (tail_bytes_max, drain_bytes, spill_bytes_max) = (1 << 20, 64 << 10, 16 << 20);
            let usual = StorageConfig { kept_bytes_max: 0, ..StorageConfig::new("/data") };
            let config = StorageConfig { tail_bytes_max, drain_bytes, spill_bytes_max, ..usual };
            let _dir = DataDir::open(&config, 1).await.expect("it opens");
            let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
            storage.set_format_level(FormatLevel::NEWEST);
            let logs = create(&storage, 400, &LogConfig::keeping()).await;
            let mut file_bytes = 0;
            for part in (0..ROUNDS).flat_map(|_| logs.chunks(100)) {
                storage.until_space().await;
                let lasts: Vec<Index> = part.iter().map(|log| append(log, 3000)).collect();
                for (log, last) in part.iter().zip(lasts) {
                    commit(log, last).await;
                }
                file_bytes = file_bytes.max(storage.stats().spill_file_bytes);
            }
            assert_eq!(offsets(&logs[7]).await.len(), ROUNDS);
            100 * file_bytes / spill_bytes_max
        };
        let mut sim = sim(1, DiskFaults { latency: Duration::from_millis(3), ..DiskFaults::default() });
        if is_planted {
            sim.plant("spill however far the drain is behind");
        }
        sim.run(measure).finished()
    };
    let (paced, unpaced) = (run(false), run(true));
    assert!(paced < 99 && unpaced >= 99, "the files use {paced} % of their space, and {unpaced} % without the limit");
}

#[test]
fn spilled_entries_are_read_searched_and_copied() {
    let test = || async {
        let (_dir, _storage, logs) = with_extents(LogConfig::keeping()).await;
        let (log, end) = (&logs[0], logs[0].end_offset());
        assert_eq!(offsets(log).await, [0, 1, 2, 3, 4]);
        assert_eq!(log.reader().read(Offset(1), end, 1, true).await.expect("it reads").next, Offset(2));
        assert!(log.reader().bytes_between(Offset(0), end) > 5 * LEN as u64 && log.size_bytes() > 5 * LEN as u64);
        assert_eq!(log.reader().find_by_time(1, end).await.expect("it reads"), Some((Offset(1), 1, TERM)));
        assert_eq!(log.reader().max_timestamp(Offset(2)).await.expect("it reads"), Some((Offset(1), 1, TERM)));
        let mut from = log.first_boundary();
        while from != log.drained() {
            let piece = log.copy_source().read_piece(from, None, 1).await.expect("it reads");
            assert_eq!(piece.frames.iter().map(|frame| frame.index).collect::<Vec<_>>(), [from.index]);
            assert_eq!(piece.ends_segment, piece.end == log.drained());
            from = piece.end;
        }
        assert_eq!(log.segments_end().offset, Offset(0), "no reader has caused a drain");
    };
    sim(1, DiskFaults::default()).run(test).finished();
}

#[test]
fn a_start_empties_the_spill_files() {
    let test = || async {
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        assert_eq!(offsets(&logs[0]).await, [0, 1, 2, 3, 4]);
        until(|| storage.stats().spill_file_bytes == 0).await;
        assert_eq!((offsets(&logs[0]).await, spill_files().await), (vec![0, 1, 2, 3, 4], vec![]));
    };
    crashed_with_extents().run(test).finished();
}

#[test]
fn another_number_of_shards_keeps_spilled_entries() {
    for step in (0..1500).step_by(50) {
        let mut sim = crashed_with_extents();
        sim.crash_after(step);
        sim.run(|| async { drop(DataDir::open(&config(), 2).await.expect("it opens")) });
        let test = || async {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            for log in create(&storage, LOGS, &LogConfig::keeping()).await {
                assert_eq!(offsets(&log).await, [0, 1, 2, 3, 4]);
            }
        };
        sim.run(test).finished();
    }
}

#[test]
fn a_log_leaves_its_shard_without_extents() {
    let test = || async {
        let (_dir, storage, logs) = with_extents(LogConfig::keeping()).await;
        let departure = Departure::begin(&storage, logs[0].clone()).await.expect("it may leave");
        assert_eq!(logs[0].segments_end().offset, Offset(5));
        drop(Arrival::prepare(&storage, departure.segments()).await.expect("the segments are complete"));
    };
    sim(1, DiskFaults::default()).run(test).finished();
}

#[test]
fn retention_deletes_spilled_records() {
    let test = || async {
        let (_dir, _storage, logs) = with_extents(LogConfig::keeping()).await;
        logs[0].set_config(LogConfig { retention_ms: Some(1), ..LogConfig::default() });
        until(|| logs[0].log_start().offset == Offset(5) && logs[0].segments_end().offset == Offset(5)).await;
        assert_eq!(offsets(&logs[1]).await, [0, 1, 2, 3, 4]);
    };
    sim(1, DiskFaults::default()).run(test).finished();
}

#[test]
fn a_damaged_extent_loses_only_its_records() {
    let test = || async {
        let path = spill_files().await.remove(0);
        let mut bytes = rt::fs::read(&path).await.expect("it is there");
        bytes[200] ^= 1;
        rt::fs::write_durably(&path, &bytes).await.expect("it is written");
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        until(|| logs.iter().all(|log| log.segments_end() == log.drained())).await;
        let damage = logs[0].repair().damage(None).await.expect("the segment is read");
        assert_eq!(damage.iter().map(|damage| damage.from..damage.to).collect::<Vec<_>>(), [Offset(0)..Offset(1)]);
        let rest = logs[0].reader().read(Offset(1), Offset(5), 1 << 20, true).await.expect("it reads");
        assert_eq!((rest.next, storage.damages().len()), (Offset(5), 1));
        assert_eq!(offsets(&logs[1]).await, [0, 1, 2, 3, 4]);
    };
    crashed_with_extents().run(test).finished();
}

#[test]
fn nothing_is_spilled_while_disk_space_is_short() {
    let test = || async {
        let free = rt::fs::free_space("/".as_ref()).await.expect("it is known");
        let config = StorageConfig { min_free_bytes: free - (3 << 20), tail_bytes_max: 1 << 20, ..config() };
        let (_dir, storage, _) = open_with(config).await.expect("it opens");
        let logs = create(&storage, 130, &LogConfig::keeping()).await;
        write(&storage, &logs, 1, LEN).await;
        until(|| storage.stats().drain.logs > 0).await;
        assert_eq!(storage.stats().drain.spilled_bytes, 0);
    };
    sim(1, DiskFaults { space: Some(1 << 30), ..DiskFaults::default() }).run(test).finished();
}

/// The process ends as soon as the spill files are removed.
#[test]
fn a_spill_file_outlasts_the_checkpoints_that_list_it() {
    for is_planted in [false, true] {
        let mut sim = crashed_with_extents();
        if is_planted {
            sim.plant("remove a spill file before its checkpoints are durable");
        }
        let empty = || async {
            // The files are too many. An erasure would flush the journal by itself.
            let config = StorageConfig { spill_files_max: 1, erase_within_min: Duration::from_secs(3600), ..config() };
            // So would checkpoints that fill a commit.
            let config = StorageConfig { write_caching_bytes_max: 1 << 20, commit_bytes_max: 1 << 20, ..config };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            until(|| storage.stats().spill_file_bytes == 0).await;
        };
        sim.run(empty).finished();
        let is_whole = || async {
            let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
            logs.iter().all(|log| log.segments_end() == log.drained())
        };
        assert_eq!(sim.run(is_whole).finished(), !is_planted);
    }
}

#[test]
fn a_damaged_extent_prevents_another_number_of_shards() {
    let test = || async {
        rt::fs::remove_file(&spill_files().await[0]).await.expect("it is there");
        let refused = DataDir::open(&config(), 2).await.err();
        assert!(matches!(refused, Some(StorageError::UnreadableSpill { found: 1, .. })), "{refused:?}");
        open_with(config()).await.expect("it opens with one shard");
    };
    crashed_with_extents().run(test).finished();
}

/// Retention could not delete the oldest of them while the log keeps spilling.
#[test]
fn spilled_records_reach_a_segment_at_the_age_at_which_it_is_closed() {
    let test = || async {
        let (_dir, _storage, logs) = with_extents(LogConfig::keeping()).await;
        logs[0].set_config(LogConfig { retention_ms: Some(1 << 50), segment_ms: 1000, ..LogConfig::default() });
        until(|| logs[0].segments_end().offset == Offset(5)).await;
    };
    sim(1, DiskFaults::default()).run(test).finished();
}
