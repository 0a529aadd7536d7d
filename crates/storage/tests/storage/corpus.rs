//! Tests that this version opens the data directories of all format versions there have been
//! (`testdata/data/v<n>`).
//!
//! `AILURUS_WRITE_CORPUS=1` writes the directories of the current versions again.

#![allow(missing_docs, reason = "a test")]
#![allow(clippy::disallowed_methods, reason = "testdata lies on the developer's disk, not on the simulated one")]

use std::path::{Path, PathBuf};
use std::rc::Rc;

use ailurus_model::{
    FormatLevel, Index, NodeId, Offset, OwnerEpoch, PartitionId, ReplicaId, ShardId, Term, TopicId, TopicIdPartition,
    Voter,
};
use ailurus_record::{BatchBuilder, BatchHeader};
use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_storage::{DataDir, Log, LogConfig, LogEntry, LogId, LogStart, Storage, StorageConfig, StoredHardState};
use bytes::Bytes;

/// The version of the first format level.
const VERSION: u32 = 5;

fn config() -> StorageConfig {
    StorageConfig { drain_idle: std::time::Duration::from_secs(3600), ..StorageConfig::tiny("/data") }
}

fn id(replica: u64) -> LogId {
    let topic = TopicIdPartition { topic: TopicId(7), partition: PartitionId(replica as i32) };
    LogId { replica: ReplicaId(replica), topic, owner_epoch: OwnerEpoch(0) }
}

fn append(log: &Rc<Log>, term: i32) {
    let mut builder = BatchBuilder::new().at(log.end_offset(), Term(term));
    // From version 5 on, the batch of term 2 is large, so that the journal has an aligned batch.
    let key = b"key".repeat(if term == 2 { 400 } else { 1 });
    for record in 0..2 {
        builder.push(100 + record, Some(&key), Some(format!("{} in term {term}", log.end_offset()).as_bytes()), &[]);
    }
    let bytes = builder.build();
    let header = BatchHeader::parse(&bytes).expect("it was just built");
    log.writer().append(Term(term), LogEntry::Batch { header, bytes }).expect("it is taken");
}

/// Writes a log with all kinds of journal entries, a removed log, and a released log that has no
/// new owner yet.
async fn write() {
    let _dir = DataDir::open(&config(), 1).await.expect("it opens");
    let (storage, _) = Storage::open(config(), ShardId(0)).await.expect("it opens");
    let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
    log.hooks().set_state_source(Rc::new(|_| Bytes::from_static(b"producers")));
    log.writer().save_hard_state(StoredHardState {
        term: Term(1),
        vote: Some(Voter { node: NodeId(0), replica: ReplicaId(1) }),
    });
    log.writer()
        .append(Term(1), LogEntry::Control { payload: Bytes::from_static(b"term start") })
        .expect("it is taken");
    (0..4).for_each(|_| append(&log, 1));
    storage.flush_all().await;
    log.writer().truncate_suffix(Index(5)).await.expect("nothing committed is cut");
    append(&log, 2);
    storage.flush_all().await;
    log.committed(log.frontiers().durable);
    log.writer().set_log_start(log.start_at(Offset(3))).await.expect("it is moved");
    let gone = storage.create_log(id(2), LogConfig::keeping()).await.expect("it is created");
    append(&gone, 1);
    storage.remove_log(ReplicaId(2)).await.expect("it is removed");
    let released = storage.create_log(id(3), LogConfig::keeping()).await.expect("it is created");
    (0..3).for_each(|_| append(&released, 5));
    released.writer().append(Term(5), LogEntry::Control { payload: Bytes::from_static(b"kept") }).expect("it is taken");
    storage.flush_all().await;
    released.committed(released.frontiers().durable);
    storage.release_log(ReplicaId(3)).await.expect("it is released");
    storage.shutdown().await;
}

async fn check(version: u32) {
    let _dir = DataDir::open(&config(), 1).await.expect("it opens");
    let (storage, logs) = Storage::open(config(), ShardId(0)).await.expect("it opens");
    assert_eq!(logs.len(), 1, "the others are removed and released");
    let log = &logs[0];
    assert_eq!(log.id(), id(1));
    assert_eq!(
        log.hard_state(),
        StoredHardState { term: Term(1), vote: Some(Voter { node: NodeId(0), replica: ReplicaId(1) }) }
    );
    assert_eq!(log.log_start(), LogStart { index: Index(4), offset: Offset(3), term: Term(1) });
    assert_eq!((log.end_offset(), log.last_term()), (Offset(6), Term(2)));
    assert_eq!(values(log, Offset(3)).await, ["2 in term 1", "2 in term 1", "4 in term 2", "4 in term 2"]);
    let released = storage.create_log(id(3), LogConfig::keeping()).await.expect("it is taken over");
    assert_eq!(released.id().owner_epoch, OwnerEpoch(1));
    assert_eq!(values(&released, Offset(0)).await.last().expect("it has records"), "4 in term 5");
    assert_eq!(
        released.copy_source().kept_controls(),
        Vec::from_iter((version >= 3).then_some((Index(6), "kept".into())))
    );
}

async fn values(log: &Rc<Log>, from: Offset) -> Vec<String> {
    let read = log.reader().read(from, log.end_offset(), 1 << 20, true).await.expect("it reads");
    let records = read.batches.iter().flat_map(|batch| {
        ailurus_record::records(batch, &ailurus_record::Limits::STORED).expect("it decodes").collect::<Vec<_>>()
    });
    records
        .map(|record| record.expect("it decodes").value.expect("it has a value"))
        .map(|value| String::from_utf8(value.to_vec()).expect("it is text"))
        .collect()
}

fn folder(version: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/data/v{version}"))
}

/// Returns all files below `dir` on the developer's disk, relative to `dir`.
fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).expect("the corpus is there") {
        let path = entry.expect("it can be listed").path();
        if path.is_dir() { files.extend(files_below(&path)) } else { files.push(path) }
    }
    files
}

fn sim() -> Sim {
    Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() })
}

#[test]
fn every_version_is_read() {
    if std::env::var_os("AILURUS_WRITE_CORPUS").is_some() {
        write_corpus(folder(VERSION), write);
    }
    for version in 1..=VERSION {
        let (mut sim, root) = (sim(), folder(version));
        sim.run(move || async move {
            load(&root).await;
            check(version).await;
            let marked = rt::fs::read("/data/ailurus.version".as_ref()).await.expect("it is there");
            assert_eq!(marked, format!("{VERSION}\n").as_bytes(), "earlier versions of the broker are refused");
        })
        .finished();
    }
}

/// Writes a log whose last three batches are references, and does not stop the storage.
async fn write_references(level: FormatLevel) {
    let config = StorageConfig { level_initial: level, ..config() };
    let _dir = DataDir::open(&config, 1).await.expect("it opens");
    let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
    storage.set_format_level(level);
    let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
    (0..2).for_each(|_| append(&log, 2));
    storage.flush_all().await;
    log.committed(log.frontiers().durable);
    while log.drained().offset < log.end_offset() {
        rt::sleep(std::time::Duration::from_millis(1)).await;
    }
    storage.flush_all().await;
    append(&log, 2);
    log.writer().append(Term(2), LogEntry::Control { payload: Bytes::from_static(b"between") }).expect("it is taken");
    (0..2).for_each(|_| append(&log, 2));
    storage.flush_all().await;
    assert!(storage.stats().journal.referenced_bytes > 3 * 2400);
}

#[test]
fn references_are_read() {
    check_references("testdata/references", FormatLevel::SECOND);
}

#[test]
fn a_provisional_commit_is_read() {
    check_references("testdata/provisional", FormatLevel::THIRD);
}

fn check_references(folder: &str, level: FormatLevel) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    if std::env::var_os("AILURUS_WRITE_CORPUS").is_some() {
        write_corpus(root.clone(), async move || write_references(level).await);
    }
    let check = move || async move {
        load(&root).await;
        let _dir = DataDir::open(&config(), 1).await.expect("it opens");
        let (_storage, logs) = Storage::open(config(), ShardId(0)).await.expect("it opens");
        assert_eq!((logs[0].drained().offset, logs[0].frontiers().durable), (Offset(4), Index(10)));
        let expected: Vec<String> = (4..10).map(|offset| format!("{} in term 2", offset / 2 * 2)).collect();
        assert_eq!(values(&logs[0], Offset(4)).await, expected);
    };
    sim().run(check).finished();
}

/// Writes four logs whose first two batches are in a kept file, and does not stop the storage.
async fn write_kept() {
    let config = StorageConfig {
        level_initial: FormatLevel::THIRD,
        kept_batch_bytes_max: 8 << 10,
        journal_bytes_max: 128 << 10,
        ..spilling()
    };
    let _dir = DataDir::open(&config, 1).await.expect("it opens");
    let (storage, _) = Storage::open(config, ShardId(0)).await.expect("it opens");
    storage.set_format_level(FormatLevel::THIRD);
    for replica in 1..=4 {
        let log = storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created");
        log.writer().append(Term(2), LogEntry::Control { payload: Bytes::from_static(b"start") }).expect("it is taken");
        (0..3).for_each(|_| append(&log, 2));
    }
    storage.flush_all().await;
    storage.logs().iter().for_each(|log| log.committed(Index(4)));
    // The journal's first files become kept ones when later commits push them out.
    while storage.stats().kept_file_bytes == 0 {
        storage.logs()[0].writer().save_hard_state(StoredHardState { term: Term(2), vote: None });
        rt::sleep(std::time::Duration::from_millis(10)).await;
    }
    storage.flush_all().await;
}

fn spilling() -> StorageConfig {
    StorageConfig {
        drain_bytes: 64 << 10,
        spill_tail_bytes_max: 16 << 10,
        drain_idle: std::time::Duration::from_secs(5),
        ..config()
    }
}

#[test]
fn spill_files_are_read() {
    check_extents(Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/spilled"));
}

#[test]
fn kept_files_are_read() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/kept");
    if std::env::var_os("AILURUS_WRITE_CORPUS").is_some() {
        write_corpus(root.clone(), write_kept);
    }
    assert!(files_below(&root).iter().any(|path| path.extension().is_some_and(|extension| extension == "kept")));
    check_extents(root);
}

/// Checks a directory with four logs, whose first two of three batches are in extents.
fn check_extents(root: PathBuf) {
    let check = move || async move {
        load(&root).await;
        let _dir = DataDir::open(&spilling(), 1).await.expect("it opens");
        let (_storage, logs) = Storage::open(spilling(), ShardId(0)).await.expect("it opens");
        let ends: Vec<_> = logs.iter().map(|log| (log.segments_end().offset, log.drained().offset)).collect();
        assert_eq!(ends, [(Offset(0), Offset(4)); 4]);
        for log in &logs {
            let expected: Vec<String> = (0..6).map(|offset| format!("{} in term 2", offset / 2 * 2)).collect();
            assert_eq!(values(log, Offset(0)).await, expected);
        }
    };
    sim().run(check).finished();
}

/// Copies the files below `root` to the data directory on the simulated disk.
async fn load(root: &Path) {
    // Git keeps no empty directories.
    rt::fs::create_dir_all("/data/topics".as_ref()).await.expect("it is made");
    for path in files_below(root) {
        let to = Path::new("/data").join(path.strip_prefix(root).expect("it lies below"));
        rt::fs::create_dir_all(to.parent().expect("it lies below")).await.expect("it is made");
        let bytes = std::fs::read(&path).expect("it can be read");
        rt::fs::write_durably(&to, &bytes).await.expect("it is written");
    }
}

fn write_corpus(root: PathBuf, write: impl AsyncFnOnce() + 'static) {
    let mut sim = sim();
    sim.run(|| async move {
        write().await;
        let mut dirs = vec![PathBuf::from("/data")];
        while let Some(dir) = dirs.pop() {
            for entry in rt::fs::read_dir(&dir).await.expect("it is there") {
                let path = dir.join(&entry.name);
                if entry.is_dir {
                    dirs.push(path);
                    continue;
                }
                let bytes = rt::fs::read(&path).await.expect("it can be read");
                if entry.name == "ailurus.lock" || bytes.iter().all(|byte| *byte == 0) {
                    continue;
                }
                let to = root.join(path.strip_prefix("/data").expect("it lies below"));
                std::fs::create_dir_all(to.parent().expect("it lies below")).expect("it is made");
                std::fs::write(to, bytes).expect("it is written");
            }
        }
    })
    .finished();
}
