//! Tests of setting the content of a data directory aside.

use std::path::Path;

use super::files::closed_segments;
use super::*;

async fn exists(path: &str) -> bool {
    rt::fs::exists(path.as_ref()).await.expect("the disk works")
}

#[test]
fn a_directory_with_a_damaged_journal_starts_empty_once_it_is_set_aside() {
    let mut sim = sim(5, DiskFaults::default());
    some_commits(&mut sim, true);
    assert!(sim.disk().flip_bit(FIRST_FILE, 4096 + 20, 3).expect("the file is there"));
    sim.run(|| async {
        rt::fs::create_dir_all("/data/lost+found".as_ref()).await.expect("it is created");
        assert!(matches!(open_with(tiny()).await, Err(StorageError::Corrupt { .. })));
        for expected in ["/data/set-aside-1", "/data/set-aside-2"] {
            assert_eq!(DataDir::set_aside(&tiny()).await.expect("it is moved"), Path::new(expected));
            let (_dir, storage, logs) = open().await;
            assert!(logs.is_empty());
            assert!(matches!(DataDir::set_aside(&tiny()).await, Err(StorageError::InUse(_))));
            storage.shutdown().await;
        }
        assert!(exists("/data/set-aside-1/journal").await && exists("/data/lost+found").await);
    })
    .finished();
}

#[test]
fn a_crash_leaves_all_of_the_old_content_or_none() {
    let mut interrupted = 0;
    for seed in seeds(4) {
        for steps in 1.. {
            let disk = DiskFaults { latency: Duration::from_micros(50), ..DiskFaults::default() };
            let mut sim = sim(seed.wrapping_mul(1000).wrapping_add(steps), disk);
            closed_segments(&mut sim);
            sim.run(|| rt::fs::write_durably("/data/node.properties".as_ref(), b"id")).finished().expect("it fits");
            sim.crash_after(steps);
            let moved = sim.run(|| async { DataDir::set_aside(&tiny()).await.expect("it is moved") });
            let is_done = matches!(moved, Outcome::Finished(_));
            interrupted += u32::from(sim.disk().find("/data/set-aside.partial").is_some());
            // The next start may crash, too.
            sim.crash_after(1 + (seed % 40 + steps * 7) % 40);
            let _ = sim.run(|| async { drop(DataDir::open(&tiny(), 1).await.expect("it opens")) });
            sim.run(move || check_all_or_none(is_done)).finished();
            if is_done {
                break;
            }
        }
    }
    assert!(interrupted > 0);
}

async fn check_all_or_none(is_done: bool) {
    let (_dir, _storage, logs) = open().await;
    assert_eq!(exists("/data/node.properties").await, !logs.is_empty());
    if let Some(log) = logs.first() {
        assert!(!is_done, "the move was reported as durable");
        return assert_eq!(offsets(log).await.len(), 30);
    }
    assert!(exists("/data/set-aside-1/node.properties").await && !exists("/data/set-aside-2").await);
    let (_dir, _storage, logs) = open_with(StorageConfig::tiny("/data/set-aside-1")).await.expect("it is complete");
    assert_eq!(offsets(&logs[0]).await.len(), 30);
}
