//! Tests that ordinary events cause no warnings.

use ailurus_storage::Departure;

use super::*;
use crate::logged::warnings_of;

#[test]
fn a_log_that_leaves_its_shard_while_retention_waits_for_it_causes_no_warning() {
    let test = async || {
        let (_dir, storage, _) = open().await;
        let config = LogConfig { segment_bytes: 1 << 10, ..LogConfig::keeping() };
        let log = storage.create_log(id(1), config.clone()).await.expect("it is created");
        for _ in 0..20 {
            commit(&log, append(&log, 600)).await;
        }
        let departure = Departure::begin(&storage, log.clone()).await.expect("it may leave");
        log.set_config(LogConfig { delete: true, retention_bytes: Some(1), ..config });
        until(|| log.log_start().offset > Offset::ZERO).await;
        rt::sleep(tiny().clean_interval).await;
        let _departed = departure.leave();
        rt::sleep(tiny().clean_interval).await;
    };
    assert_eq!(warnings_of(|| sim(1, DiskFaults::default()).run(test).finished()), [""; 0]);
}

/// Opens a log with many closed segments, whose summaries are not in memory.
async fn reopen_with_segments() -> (DataDir, Rc<Storage>, Rc<Log>) {
    let (dir, storage, _) = open().await;
    let config = LogConfig { segment_bytes: 1 << 10, ..LogConfig::keeping() };
    let log = storage.create_log(id(1), config).await.expect("it is created");
    for _ in 0..60 {
        commit(&log, append(&log, 600)).await;
    }
    until(|| storage.stats().tail_bytes == 0).await;
    storage.shutdown().await;
    drop((dir, storage, log));
    let (dir, storage, mut logs) = open().await;
    (dir, storage, logs.pop().expect("the log is there"))
}

#[test]
fn segments_that_are_removed_while_retention_reads_them_cause_no_warning() {
    let test = async || {
        let (_dir, _storage, log) = reopen_with_segments().await;
        log.set_config(LogConfig { delete: true, retention_ms: Some(1), shares_start: true, ..LogConfig::keeping() });
        rt::sleep(tiny().clean_interval).await;
        log.writer().set_log_start(log.start_at(Offset(50))).await.expect("it moves");
        until(|| log.retention().take_expired() == Some(log.end_offset())).await;
    };
    let disk = DiskFaults { latency: Duration::from_millis(1), ..DiskFaults::default() };
    assert_eq!(warnings_of(|| sim(1, disk).run(test).finished()), [""; 0]);
}

#[test]
fn retention_warns_of_a_lost_segment() {
    let test = async || {
        let (_dir, _storage, log) = reopen_with_segments().await;
        let first = format!("/data/topics/{}/1-1/{:020}-1.log", TopicId(7), 0);
        rt::sim::with_disk(|disk| disk.remove_file(first)).expect("it is there");
        log.set_config(LogConfig { delete: true, retention_ms: Some(1), ..LogConfig::keeping() });
        rt::sleep(3 * tiny().clean_interval).await;
        assert_eq!(log.log_start().offset, Offset::ZERO);
    };
    let warnings = warnings_of(|| sim(1, DiskFaults::default()).run(test).finished());
    assert!(warnings.iter().any(|warning| warning.contains("retention keeps a segment")), "{warnings:?}");
}
