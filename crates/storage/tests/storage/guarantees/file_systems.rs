//! Tests on file systems that ignore `syncfs`, or that need space for every write.

use std::path::Path;

use super::*;

const FILLER: &str = "/filler";

fn like_fuse() -> DiskFaults {
    DiskFaults { honour_flush_all: false, ..DiskFaults::default() }
}

fn copy_on_write() -> DiskFaults {
    DiskFaults { copy_on_write: true, space: Some(1 << 20), ..DiskFaults::default() }
}

/// Lets another program take all free space.
async fn fill_disk(name: &str) {
    let free = rt::fs::free_space("/".as_ref()).await.expect("it is known");
    rt::fs::write(Path::new(name), &vec![1; free as usize]).await.expect("it fits");
}

async fn write_twenty_logs(storage: &Storage) {
    let mut logs = Vec::new();
    for replica in 1..=20 {
        logs.push(storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created"));
    }
    let lasts: Vec<Index> = logs.iter().map(|log| append(log, 100)).collect();
    for (log, last) in logs.iter().zip(lasts) {
        commit(log, last).await;
    }
}

async fn check_twenty_logs(shards: u16) {
    let _dir = DataDir::open(&tiny(), shards).await.expect("the directory opens");
    let (storage, _) = Storage::open(tiny(), ShardId(0)).await.expect("it opens");
    for replica in 1..=20 {
        let log = storage.create_log(id(replica), LogConfig::keeping()).await.expect("it opens");
        assert_eq!(offsets(&log).await, [0], "replica {replica}");
    }
}

/// Returns whether an entry is reported as written before it is durable.
fn is_written_first(faults: DiskFaults, has_waiter: bool) -> bool {
    let test = move || async move {
        let (_dir, storage, _) = open_with(StorageConfig::new("/data")).await.expect("it opens");
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        commit(&log, append(&log, 100)).await;
        rt::sleep(Duration::from_millis(100)).await;
        let last = append(&log, 100);
        if has_waiter {
            log.expect_leader_acknowledgement();
        }
        log.progress().until(|| (log.acknowledgeable_by_leader() >= last).then_some(())).await;
        log.frontiers().durable < last
    };
    sim(1, DiskFaults { latency: Duration::from_millis(1), ..faults }).run(test).finished()
}

#[test]
fn a_commit_takes_one_operation_on_ext4() {
    assert!(!is_written_first(DiskFaults::default(), false));
}

#[test]
fn a_commit_has_a_separate_flush_on_fuse_and_for_acks_1() {
    assert!(is_written_first(like_fuse(), false));
    assert!(is_written_first(DiskFaults::default(), true));
}

#[test]
fn drained_records_survive_where_syncfs_does_nothing() {
    for seed in seeds(5) {
        let mut sim = sim(seed, like_fuse());
        sim.run(|| async {
            let (_dir, storage, _) = open().await;
            write_twenty_logs(&storage).await;
            until(|| storage.stats().tail_bytes == 0).await;
            storage.flush_all().await;
        })
        .finished();
        sim.crash();
        sim.run(|| check_twenty_logs(1)).finished();
    }
}

#[test]
fn a_change_of_shards_survives_where_syncfs_does_nothing() {
    for seed in seeds(5) {
        let mut sim = sim(seed, like_fuse());
        sim.run(|| async { write_twenty_logs(&open().await.1).await }).finished();
        sim.run(|| async { drop(DataDir::open(&tiny(), 2).await.expect("the directory opens")) }).finished();
        sim.crash();
        sim.run(|| check_twenty_logs(2)).finished();
    }
}

#[test]
fn a_full_copy_on_write_disk_stops_only_the_writes() {
    stop_only_the_writes(DiskFaults { honour_flush_all: false, ..copy_on_write() });
}

/// The journal has synchronous writes there.
#[test]
fn a_full_xfs_with_shared_blocks_stops_only_the_writes() {
    stop_only_the_writes(copy_on_write());
}

fn stop_only_the_writes(faults: DiskFaults) {
    let mut sim = sim(1, faults);
    sim.run(|| async {
        let (_dir, storage, _) =
            open_with(StorageConfig { min_free_bytes: 128 << 10, ..tiny() }).await.expect("it opens");
        let own = LogConfig { internal: true, ..LogConfig::keeping() };
        let log = storage.create_log(id(1), own).await.expect("it is created");
        let large = storage.create_log(id(2), LogConfig::keeping()).await.expect("it is created");
        commit(&log, append(&log, 100)).await;
        commit(&large, append(&large, 5000)).await;
        rt::sleep(Duration::from_secs(1)).await;
        // The spare file makes space for the commit that a removal needs.
        fill_disk(FILLER).await;
        storage.remove_log(ReplicaId(2)).await.expect("it is removed");
        fill_disk("/more").await;
        let last = append(&log, 10_000);
        rt::sleep(Duration::from_secs(30)).await;
        assert!(storage.is_full() && log.frontiers().durable < last);
        assert_eq!(log.reader().read(Offset(0), Offset(1), 1000, true).await.expect("it reads").batches.len(), 1);
        rt::fs::remove_file(FILLER.as_ref()).await.expect("it is removed");
        commit(&log, last).await;
        until(|| !storage.is_full()).await;
    })
    .finished();
    sim.crash();
    sim.run(|| async { assert_eq!(offsets(&open().await.2[0]).await, [0, 1]) }).finished();
}

#[test]
fn a_start_that_cannot_write_ends_with_a_full_disk() {
    let mut sim = sim(1, copy_on_write());
    sim.run(|| async {
        let (_dir, storage, _) = open().await;
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        commit(&log, append(&log, 100)).await;
        storage.shutdown().await;
    })
    .finished();
    // Snapshots keep the space of all files that the broker deletes.
    sim.disk().set_faults(DiskFaults { space: Some(0), ..copy_on_write() });
    let vote = || async {
        let (_dir, storage, logs) = open().await;
        assert_eq!(offsets(&logs[0]).await, [0]);
        logs[0].writer().save_hard_state(StoredHardState { term: Term(2), vote: None });
        storage.flush_all().await;
    };
    assert_eq!(sim.run(vote), Outcome::Fatal(rt::Fatal::DiskFull));
    sim.disk().set_faults(copy_on_write());
    sim.run(vote).finished();
}

/// After such a flush it is not known what the disk has, so only a start can continue.
#[test]
fn a_flush_without_space_ends_with_a_full_disk() {
    for (is_of_journal, honour_flush_all) in [(true, true), (false, true), (false, false)] {
        let mut sim = sim(1, DiskFaults { flushes_lack_space: true, honour_flush_all, ..DiskFaults::default() });
        let outcome = sim.run(move || async move {
            // A spill file or a spare journal file whose flush fails is simply not used, so neither
            // may be written during the failure.
            let config = StorageConfig { spill_bytes_max: 0, journal_first_file_bytes: 32 << 10, ..tiny() };
            let (_dir, storage, _) = open_with(config).await.expect("it opens");
            write_twenty_logs(&storage).await;
            rt::sleep(Duration::from_millis(20)).await;
            rt::sim::with_disk(|disk| disk.fail_nth(DiskOp::Flush, 0));
            if is_of_journal {
                storage.logs()[0].writer().save_hard_state(StoredHardState::default());
            }
            rt::sleep(Duration::from_secs(1)).await;
        });
        assert_eq!(outcome, Outcome::Fatal(rt::Fatal::DiskFull));
        sim.crash();
        sim.run(|| check_twenty_logs(1)).finished();
    }
}
