//! A commit that a start has found incomplete never returns. Other shards, other brokers and the
//! segments rely on its absence.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ailurus_rt::sim::disk::{OpenMode, SimDisk};

use super::*;

pub(super) const BLOCK: usize = 4096;
/// A batch of this size needs several blocks of a journal file.
pub(super) const LEN: usize = 5000;

/// The file of a block, and its position there.
type Place = (PathBuf, u64);

/// Returns a configuration in which all batches are in the journal, and stay there.
pub(super) fn config() -> StorageConfig {
    StorageConfig { journal_first_file_bytes: 24 << 10, journal_file_bytes: 64 << 10, ..StorageConfig::new("/data") }
}

fn journal_blocks(disk: &mut SimDisk) -> BTreeMap<Place, Vec<u8>> {
    let mut blocks = BTreeMap::new();
    for entry in disk.read_dir("/data/journal/0").expect("it exists") {
        let path = PathBuf::from("/data/journal/0").join(&entry.name);
        let file = disk.open(&path, OpenMode::default()).expect("it was listed");
        for at in (0..entry.len).step_by(BLOCK) {
            let mut block = vec![0; BLOCK];
            disk.read_at(file, at, &mut block).expect("it reads");
            blocks.insert((path.clone(), at), block);
        }
        disk.close(file);
    }
    blocks
}

/// Cuts the power, and stores `block` at this place.
pub(super) fn crash_with(sim: &mut Sim, (path, at): &Place, block: &[u8]) {
    sim.crash();
    let mut disk = sim.disk();
    let file = disk.open(path, OpenMode::default()).expect("it exists");
    disk.write_at(file, *at, block).and_then(|()| disk.sync_data(file)).expect("the disk is sound");
    disk.close(file);
}

/// Returns a machine with a log of `count` batches, each in its own commit.
pub(super) fn with_batches(seed: u64, count: usize) -> Sim {
    let disk = DiskFaults { latency: Duration::from_millis(1), sector_bytes: 4096, ..DiskFaults::default() };
    let mut sim = sim(seed, disk);
    sim.run(move || async move {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        storage.flush_all().await;
        for _ in 0..count {
            append(&log, LEN);
            storage.flush_all().await;
        }
    })
    .finished();
    sim
}

/// Starts, and returns the sizes of the records that the start has found. Unless `kill_after` is
/// zero, the process appends a batch of `len` bytes, and is killed that much later.
pub(super) fn start_and_append(sim: &mut Sim, len: usize, kill_after: Duration) -> Vec<usize> {
    sim.run(move || async move {
        let (_dir, storage, logs) = open_with(config()).await.expect("it opens");
        let (log, mut found) = (&logs[0], Vec::new());
        for offset in 0..log.end_offset().0 {
            let read = log.reader().read(Offset(offset), log.end_offset(), 1, true).await.expect("it reads");
            found.push(bytes_of_value(&read.batches[0]));
        }
        if !kill_after.is_zero() {
            append(log, len);
            _ = rt::timeout(kill_after, storage.flush_all()).await;
        }
        found
    })
    .finished()
}

pub(super) fn count_at_start(sim: &mut Sim) -> usize {
    start_and_append(sim, 0, Duration::ZERO).len()
}

/// Commits one more batch, and returns the blocks that this has changed, except for the one with
/// the header of the commit.
pub(super) fn commit_batch(sim: &mut Sim) -> Vec<(Place, Vec<u8>)> {
    let before = journal_blocks(&mut sim.disk());
    start_and_append(sim, LEN, Duration::from_secs(1));
    let is_new = |place: &Place, block: &[u8]| before.get(place).map_or(&[0; BLOCK][..], |old| old) != block;
    let after = journal_blocks(&mut sim.disk()).into_iter();
    after.filter(|(place, block)| is_new(place, block) && !block.starts_with(b"ACMT")).collect()
}

/// A later write can supply that block: the header of the next file, or a part of a repeated batch.
#[test]
fn a_torn_commit_does_not_return_when_its_missing_block_is_written() {
    let mut positions = Vec::new();
    for count in 0..3 {
        for (place, block) in commit_batch(&mut with_batches(1, count)) {
            let mut sim = with_batches(1, count);
            commit_batch(&mut sim);
            crash_with(&mut sim, &place, &[0; BLOCK]);
            assert_eq!(count_at_start(&mut sim), count, "the commit is incomplete without {place:?}");
            crash_with(&mut sim, &place, &block);
            assert_eq!(count_at_start(&mut sim), count, "{place:?} has brought the commit back");
            positions.push(place.1);
        }
    }
    assert!(positions.contains(&0) && positions.len() > 3, "headers of files, and entries: {positions:?}");
}

#[test]
fn a_torn_commit_does_not_return_after_a_killed_start() {
    for seed in 0..300 {
        let mut sim = with_batches(seed, 2);
        let (place, block) = commit_batch(&mut sim).into_iter().find(|((_, at), _)| *at == 0).expect("a new file");
        crash_with(&mut sim, &place, &[0; BLOCK]);
        let kill_after = Duration::from_micros(seed * 200);
        sim.run(move || async move { drop(rt::timeout(kill_after, open_with(config())).await) }).finished();
        assert_eq!(count_at_start(&mut sim), 2, "seed {seed}");
        crash_with(&mut sim, &place, &block);
        assert_eq!(count_at_start(&mut sim), 2, "seed {seed}");
    }
}

#[test]
fn a_lost_header_of_a_file_with_flushed_commits_is_damage_and_the_start_changes_nothing() {
    let mut sim = with_batches(1, 2);
    let (place, block) = commit_batch(&mut sim).into_iter().find(|((_, at), _)| *at == 0).expect("a new file");
    commit_batch(&mut sim);
    crash_with(&mut sim, &place, &[0; BLOCK]);
    let opened = sim.run(|| async { open_with(config()).await.map(drop) }).finished();
    assert!(matches!(opened, Err(StorageError::Corrupt { .. })), "{opened:?}");
    crash_with(&mut sim, &place, &block);
    assert_eq!(count_at_start(&mut sim), 4);
}

#[test]
fn a_wrong_salt_revokes_no_commit() {
    let mut sim = with_batches(1, 1);
    let before = journal_blocks(&mut sim.disk());
    let start_with_other_salt = || async {
        let layout = b"shards 1\nsalt 0000000000000001\n";
        rt::fs::write_durably("/data/journal/layout".as_ref(), layout).await.expect("it is written");
        drop(Storage::scan(config(), ShardId(0)).await);
    };
    sim.run(start_with_other_salt).finished();
    let after = journal_blocks(&mut sim.disk());
    assert!(before.iter().all(|(place, block)| after[place] == *block));
}

#[test]
fn power_cuts_during_first_commits_do_not_restore_a_dropped_batch() {
    for seed in seeds(200) {
        let (mut sim, mut known, mut last_len) = (with_batches(seed, 2), vec![LEN; 2], 0);
        for len in 1..=12 {
            let found =
                start_and_append(&mut sim, LEN + len, Duration::from_micros(1000 + (seed + 7 * len as u64) % 20 * 150));
            let is_extended = found.strip_suffix(&[last_len]) == Some(&known);
            assert!(found == known || is_extended, "seed {seed}: {found:?} after {known:?} and {last_len}");
            (known, last_len) = (found, LEN + len);
            sim.crash();
        }
    }
}
