//! Tests the reads of a search, which are rationed while producers write.

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::Offset;
use ailurus_rt::sim::{DiskFaults, Sim, SimConfig};
use ailurus_rt::{self as rt, DmaBuf, File, IoClass, OpenOptions, TaskClass, fs};

use super::model::{REPLICA, dir, tiny};
use super::together::batches;
use crate::config::LogConfig;
use crate::segment::{LogPosition, OpenAt, SegmentLimits, SegmentSet, SegmentShard};

const LATENCY: Duration = Duration::from_millis(1);

/// Runs `test` with segments of `segment_bytes` of which nothing is in memory.
fn beside_producers(segment_bytes: u64, test: impl AsyncFnOnce(&SegmentSet) + 'static) {
    let main = async move || {
        let open = async |checkpoint| {
            let shard = SegmentShard::with(SegmentLimits { cache_bytes: 1 << 20, ..SegmentLimits::tiny() });
            let at = OpenAt { checkpoint, start: LogPosition::START };
            let config = LogConfig { segment_bytes, ..tiny() };
            SegmentSet::open(shard, dir(), REPLICA, config, at).await.map(Rc::new).expect("opens")
        };
        let set = open(None).await;
        set.writer().append(&batches(LogPosition::START, 2000)).await.expect("appends");
        let checkpoint = set.flusher().flush().await.expect("flushes");
        let set = open(Some(&checkpoint)).await;
        let _producers = ["/one", "/two"].map(|path| rt::spawn(TaskClass::Raft, write_without_pause(path)));
        rt::sleep(10 * LATENCY).await;
        test(&set).await;
        set.files().close().await;
    };
    let disk = DiskFaults { latency: LATENCY, ..DiskFaults::default() };
    Sim::new(1, SimConfig { shards: 1, disk, ..SimConfig::default() }).run(main).finished();
}

async fn write_without_pause(path: &str) {
    let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
    let file = File::open(path.as_ref(), options).await.expect("opens");
    loop {
        file.write_at(IoClass::Produce, 0, DmaBuf::from_slice(&[0; 4096])).await.0.expect("writes");
    }
}

async fn consume(set: &SegmentSet, from: Offset, max_bytes: usize) -> Offset {
    set.reader().read(from, Offset(i64::MAX), max_bytes, true).await.expect("readable").next
}

async fn search(set: &SegmentSet, from: Offset, max_bytes: usize) -> Offset {
    rt::deferring(pin!(consume(set, from, max_bytes))).await
}

#[test]
fn a_consumer_does_not_share_the_pauses_of_a_search() {
    beside_producers(8 << 10, async |set| {
        let mut from = Offset(0);
        while from < set.end().offset {
            from = search(set, from, usize::MAX).await;
            let begun = rt::now();
            from = consume(set, from, usize::MAX).await;
            assert!(begun.elapsed() < 8 * LATENCY, "{:?} before {from}", begun.elapsed());
        }
    });
}

#[test]
fn a_search_reads_little_more_than_it_asks_for() {
    let (least, _) = SegmentLimits::tiny().read_bytes;
    beside_producers(1 << 20, async move |set| {
        let read_bytes = || rt::stats().disk(IoClass::Fetch).read_bytes;
        let mut from = Offset(0);
        while from < set.end().offset {
            let before = read_bytes();
            from = search(set, from, least).await;
            assert!(read_bytes() - before <= 3 * least as u64, "{} bytes before {from}", read_bytes() - before);
        }
    });
}

#[test]
fn a_search_rebuilds_a_lost_index_at_the_full_rate() {
    beside_producers(400 << 10, async |set| {
        let name = set.files().list().closed()[0].name;
        fs::remove_file(&set.files().dir().path_of(&name.index())).await.expect("the index exists");
        let reads = || rt::stats().disk(IoClass::Fetch).reads;
        let (begun, before) = (rt::now(), reads());
        search(set, Offset(0), 1).await;
        let (time, count) = (begun.elapsed(), (reads() - before) as u32);
        assert!(count > 20, "the whole segment was read");
        // The few operations of the search itself may each pause for 20 ms.
        assert!(time < 2 * count * LATENCY + Duration::from_millis(60), "{count} reads took {time:?}");
    });
}
