//! Tests of a log whose entries are flushed but not committed, because too few replicas are
//! reachable.

use super::*;

/// Appends to log 1 until it refuses more. Returns the number of batches.
async fn stall(log: &Rc<Log>) -> i64 {
    loop {
        match log.writer().append(TERM, batch(log.end_offset(), 1000)) {
            Ok(last) => log.progress().until(|| (log.frontiers().durable >= last).then_some(())).await,
            Err(StorageError::Stalled) => return log.end_offset().0,
            Err(error) => panic!("{error}"),
        }
    }
}

/// Writes many times the journal's size to one log, next to `stalled` others. Returns the time that
/// it took, and the statistics.
fn busy_beside(stalled: u64) -> (Duration, ailurus_storage::StorageStats) {
    let disk = DiskFaults { latency: Duration::from_micros(100), ..DiskFaults::default() };
    sim(1, disk)
        .run(move || async move {
            let (_dir, storage, _) = open().await;
            let mut logs = Vec::new();
            for replica in 1..=stalled {
                logs.push(storage.create_log(id(replica), LogConfig::keeping()).await.expect("it is created"));
                assert!(stall(&logs[replica as usize - 1]).await > 0, "a stalled log takes some batches");
            }
            assert!(storage.stats().tail_bytes < tiny().tail_bytes_max * 3 / 4, "{:?}", storage.stats());
            let busy = storage.create_log(id(100), LogConfig::keeping()).await.expect("it is created");
            let begun = rt::now();
            for _ in 0..2000 {
                storage.until_space().await;
                let last = append(&busy, 1000);
                commit(&busy, last).await;
            }
            let result = (begun.elapsed(), storage.stats());
            let is_refused = |log: &Rc<Log>| {
                matches!(log.writer().append(TERM, batch(log.end_offset(), 10)), Err(StorageError::Stalled))
            };
            assert!(logs.iter().all(is_refused));
            for log in &logs {
                log.writer()
                    .append(TERM, LogEntry::Control { payload: Bytes::new() })
                    .expect("a new term can always begin");
                // The other replicas are back.
                commit(log, log.frontiers().appended).await;
                let last = append(log, 10);
                commit(log, last).await;
                assert_eq!(offsets(log).await, (0..log.end_offset().0).collect::<Vec<_>>());
            }
            until(|| storage.stats().tail_bytes == 0).await;
            result
        })
        .finished()
}

#[test]
fn a_log_without_commits_does_not_slow_down_the_others() {
    let (alone, _) = busy_beside(0);
    for stalled in [1, 4] {
        let (beside, stats) = busy_beside(stalled);
        assert!(beside < alone * 4 / 3, "{alone:?} alone, {beside:?} beside {stalled} stalled logs");
        // The stalled tails are written again each time the journal has reused all of its files,
        // and the journal grows so that this is rare.
        let (copied, written) = (stats.drain.carried_bytes, stats.journal.bytes);
        assert!(copied < written / 8, "{copied} of {written} bytes were copies");
    }
}
