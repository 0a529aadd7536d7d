//! Tests of logs that move: to another number of shards with entries that are not committed, and
//! away from a broker and back.

use std::cell::Cell;

use super::*;

/// Steps between two points at which a test crashes the machine.
const STRIDE: u64 = 3;

/// Runs `life` once for each point at which the machine can crash, and `check` after each crash.
/// Before that, `prepare` writes the files. The last round does not crash.
fn crash_everywhere<A, B, C>(
    prepare: impl Fn(&mut Sim),
    life: impl Fn() -> A + Clone + 'static,
    check: impl Fn() -> C + Clone + 'static,
) where
    A: Future<Output = B> + 'static,
    B: 'static,
    C: Future<Output = ()> + 'static,
{
    for round in 1.. {
        let mut sim = sim(round, DiskFaults { latency: Duration::from_micros(50), ..DiskFaults::default() });
        prepare(&mut sim);
        sim.crash_after(round * STRIDE);
        let finished = matches!(sim.run(life.clone()), Outcome::Finished(_));
        sim.crash();
        sim.run(check.clone()).finished();
        if finished {
            assert!(round > 10, "the machine crashed only {round} times");
            return;
        }
    }
}

/// Opens all shards. Returns the log with the replica id 1, on the last shard.
async fn open_on(shards: u16) -> (DataDir, Vec<Rc<Storage>>, Rc<Log>) {
    let dir = DataDir::open(&tiny(), shards).await.expect("the directory opens");
    let mut storages = Vec::new();
    for shard in 0..shards {
        storages.push(Storage::open(tiny(), ShardId(shard)).await.expect("it opens").0);
    }
    let owner = storages.iter().find(|storage| storage.log(ReplicaId(1)).is_some()).or(storages.last());
    let log = owner.expect("there is a shard").create_log(id(1), LogConfig::keeping()).await.expect("it is there");
    (dir, storages, log)
}

/// A change of the number of shards does not commit anything: a new leader may still replace the
/// entries that were not committed.
#[test]
fn uncommitted_entries_can_be_truncated_after_a_change_of_the_shards() {
    const COMMITTED: i64 = 8;
    const UNCOMMITTED: i64 = 12;
    let prepare = |sim: &mut Sim| {
        sim.run(|| async {
            let (_dir, storages, log) = open_on(1).await;
            for _ in 0..COMMITTED {
                let last = append(&log, 700);
                commit(&log, last).await;
            }
            until(|| storages[0].stats().drain.logs > 0).await;
            (0..UNCOMMITTED).for_each(|_| _ = append(&log, 700));
            storages[0].flush_all().await;
        })
        .finished();
        sim.crash();
    };
    let all = COMMITTED + UNCOMMITTED;
    let truncated = Rc::new(Cell::new(false));
    let in_life = truncated.clone();
    let life = move || {
        let truncated = in_life.clone();
        truncated.set(false);
        async move {
            let (_dir, storages, log) = open_on(2).await;
            assert_eq!(offsets(&log).await, (0..all).collect::<Vec<_>>());
            assert_eq!(log.frontiers().durable, log.frontiers().appended);
            log.writer().truncate_suffix(Index(COMMITTED)).await.expect("no committed entry is removed");
            truncated.set(true);
            append(&log, 10);
            storages[1].flush_all().await;
            assert_eq!(offsets(&log).await, (0..=COMMITTED).collect::<Vec<_>>());
        }
    };
    let check = move || {
        let truncated = truncated.clone();
        async move {
            for shards in [2, 3] {
                let (_dir, storages, log) = open_on(shards).await;
                let end = log.end_offset().0;
                assert_eq!(offsets(&log).await, (0..end).collect::<Vec<_>>());
                let ends =
                    if truncated.get() { vec![COMMITTED, COMMITTED + 1] } else { vec![COMMITTED, COMMITTED + 1, all] };
                assert!(ends.contains(&end), "the log ends at {end}");
                for storage in storages {
                    storage.shutdown().await;
                }
            }
        }
    };
    crash_everywhere(prepare, life, check);
}

/// Returns the id of another replica of the partition of replica 1.
fn again(replica: u64) -> LogId {
    LogId { replica: ReplicaId(replica), ..id(1) }
}

/// A replica is removed from a broker, and another replica of the same partition is placed there
/// before the removal has ended. Nothing of the first one reaches the second one.
#[test]
fn a_replica_that_returns_begins_with_an_empty_log() {
    let prepare = |sim: &mut Sim| {
        sim.run(|| async {
            let (_dir, storage, _) = open().await;
            let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
            log.writer().save_hard_state(StoredHardState {
                term: Term(9),
                vote: Some(Voter { node: NodeId(1), replica: ReplicaId(1) }),
            });
            for _ in 0..12 {
                let last = append(&log, 700);
                commit(&log, last).await;
            }
            until(|| storage.stats().drain.logs > 0).await;
        })
        .finished();
        sim.crash();
    };
    let durable = Rc::new(Cell::new(0));
    let in_life = durable.clone();
    let life = move || {
        let durable = in_life.clone();
        durable.set(0);
        async move {
            let (_dir, storage, _) = open().await;
            let removing = storage.clone();
            let removal = rt::spawn(rt::TaskClass::Cluster, async move { removing.remove_log(ReplicaId(1)).await });
            until(|| storage.log(ReplicaId(1)).is_none()).await;
            let log = storage.create_log(again(2), LogConfig::keeping()).await.expect("it is created");
            assert_eq!((log.end_offset(), log.hard_state()), (Offset(0), StoredHardState::default()));
            for _ in 0..3 {
                let last = append(&log, 700);
                commit(&log, last).await;
                durable.set(log.end_offset().0);
            }
            removal.await.expect("it is removed");
            assert!(matches!(storage.create_log(id(1), LogConfig::keeping()).await, Err(StorageError::NotHere(_))));
            assert_eq!(offsets(&log).await, [0, 1, 2]);
        }
    };
    let check = move || {
        let durable = durable.get();
        async move {
            let (_dir, storage, _) = open().await;
            // The removal may have been lost in the crash. The layer above then repeats it.
            storage.remove_log(ReplicaId(1)).await.expect("it is removed");
            let log = storage.create_log(again(2), LogConfig::keeping()).await.expect("it is there");
            assert_eq!(log.hard_state(), StoredHardState::default());
            assert!(
                (durable..=3).contains(&log.end_offset().0),
                "{durable} were durable, {} are there",
                log.end_offset()
            );
            assert_eq!(offsets(&log).await, (0..log.end_offset().0).collect::<Vec<_>>());
            let removed = format!("/data/topics/{}/1-1", TopicId(7));
            assert!(!rt::fs::exists(removed.as_ref()).await.expect("it can be seen"), "its directory is deleted");
            storage.shutdown().await;
        }
    };
    crash_everywhere(prepare, life, check);
}

/// The journal forgets a removed log when its files are recycled, but not earlier.
#[test]
fn a_replica_id_is_refused_while_the_journal_mentions_it() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open().await;
        storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        storage.remove_log(ReplicaId(1)).await.expect("it is removed");
        storage.shutdown().await;
    })
    .finished();
    sim.run(|| async {
        let (_dir, storage, _) = open().await;
        assert!(matches!(storage.create_log(id(1), LogConfig::keeping()).await, Err(StorageError::NotHere(_))));
        let busy = storage.create_log(id(2), LogConfig::keeping()).await.expect("it is created");
        files::until_recycled(&storage, &busy, 8).await;
        storage.create_log(id(1), LogConfig::keeping()).await.expect("nothing is left of the removed log");
    })
    .finished();
}

/// The start of a log that does not begin with the first entry of its partition.
const LATER: LogStart = LogStart { index: Index(107), offset: Offset(100), term: TERM };

async fn check_later_log(log: &Rc<Log>, end: i64) {
    assert_eq!((log.log_start(), log.end_offset()), (LATER, Offset(end)));
    assert_eq!((log.term_at(Index(106)), log.term_at(Index(105))), (Some(TERM), None));
    assert_eq!(log.last_of_term(TERM), Some((TERM, Index(end + 6))));
    assert_eq!(log.last_of_term(Term(0)), None);
    assert_eq!(offsets(log).await, (100..end).collect::<Vec<_>>());
    assert!(matches!(log.reader().read(Offset(99), Offset(end), 1, true).await, Err(LogReadError::OutOfRange)));
}

/// A replica that is added later does not get entries that were deleted before. Its log begins
/// where the others begin.
#[test]
fn a_log_can_begin_at_any_position() {
    let mut sim = sim(1, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open().await;
        let log = storage.create_log_at(id(1), LATER, LogConfig::keeping()).await.expect("it is created");
        check_later_log(&log, 100).await;
        for _ in 0..10 {
            let last = append(&log, 700);
            commit(&log, last).await;
        }
        until(|| storage.stats().drain.logs > 0).await;
        check_later_log(&log, 110).await;
    })
    .finished();
    sim.crash();
    sim.run(|| async { check_later_log(&open().await.2[0], 110).await }).finished();
}
