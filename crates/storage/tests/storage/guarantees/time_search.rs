//! A search by time finds records wherever they are.

use super::*;

#[test]
fn records_are_found_by_time_in_segments_and_in_the_tail() {
    sim(13, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open().await;
            let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
            for _ in 0..30 {
                let last = append(&log, 300);
                commit(&log, last).await;
            }
            until(|| storage.stats().drain.logs > 0).await;
            for _ in 0..5 {
                append(&log, 300);
            }
            let end = log.end_offset();
            for wanted in 0..35 {
                let found = log.reader().find_by_time(wanted, end).await.expect("it reads");
                assert_eq!(found, Some((Offset(wanted), wanted, TERM)));
            }
            assert_eq!(log.reader().find_by_time(35, end).await.expect("it reads"), None);
            assert_eq!(log.reader().find_by_time(20, Offset(20)).await.expect("it reads"), None);
            assert_eq!(log.reader().max_timestamp(end).await.expect("it reads"), Some((Offset(34), 34, TERM)));
            assert_eq!(log.reader().max_timestamp(Offset(20)).await.expect("it reads"), Some((Offset(19), 19, TERM)));
            let mut seen = Vec::new();
            log.reader().replay(Index(28), |header, _| seen.push(header.base_offset)).await.expect("it reads");
            assert_eq!(seen, (28..35).collect::<Vec<_>>());
        })
        .finished();
}

/// A search waits for the disk while the entries that it has not searched yet are drained from the
/// tail.
#[test]
fn a_search_by_time_finds_entries_that_are_drained_meanwhile() {
    let mut sim = sim(19, DiskFaults::default());
    let config = || LogConfig { segment_bytes: 4 << 10, ..LogConfig::keeping() };
    sim.run(move || async move {
        let (_dir, storage, _) = open().await;
        let log = storage.create_log(id(1), config()).await.expect("it is created");
        for _ in 0..100 {
            storage.until_space().await;
            let last = append(&log, 1000);
            commit(&log, last).await;
        }
        until(|| storage.stats().tail_bytes == 0).await;
        storage.shutdown().await;
    })
    .finished();
    sim.disk().set_faults(DiskFaults { latency: Duration::from_millis(5), ..DiskFaults::default() });
    for newest in [false, true] {
        sim.run(move || async move {
            let (_dir, storage, logs) = open().await;
            let log = logs[0].clone();
            log.set_config(config());
            let wanted = log.end_offset();
            let last = append(&log, 300);
            commit(&log, last).await;
            let below = log.end_offset();
            // The metadata of the segments is not in memory after a restart, so the search reads
            // the header of each segment.
            let searching = log.clone();
            let search = rt::spawn(rt::TaskClass::Fetch, async move {
                match newest {
                    true => searching.reader().max_timestamp(below).await,
                    false => searching.reader().find_by_time(wanted.0, below).await,
                }
            });
            assert!(storage.stats().tail_bytes > 0, "it is not drained when the search begins");
            until(|| storage.stats().tail_bytes == 0).await;
            let found = search.await.expect("it reads");
            assert_eq!(found, Some((wanted, wanted.0, TERM)));
            storage.shutdown().await;
        })
        .finished();
    }
}
