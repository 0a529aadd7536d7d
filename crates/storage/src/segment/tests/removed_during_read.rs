//! Removes or replaces a segment at each moment of a read. The reader must report nothing about
//! the old file, and must not keep it open.

use std::time::Duration;

use ailurus_model::{Offset, Term};
use ailurus_rt::TaskClass;
use ailurus_rt::sim::{DiskFaults, Sim, SimConfig, with_disk};
use bytes::Bytes;

use super::damage::{fill, open};
use super::model::dir;
use super::together::batches;
use crate::config::LogConfig;
use crate::segment::format::frame::{FrameBody, SegmentFrame};
use crate::segment::format::name::SegmentName;
use crate::segment::{LogPosition, SegmentError, SegmentPiece, SegmentSet};

const LATENCY: Duration = Duration::from_millis(1);
/// The end of the second of the three segments of [`fill`].
const CLOSED_END: Offset = Offset(60);

/// Runs `test` with delays from zero to the time of twenty disk operations. Some operations are
/// slow, so that one task can take many steps during one step of the other.
fn at_each_moment(test: impl AsyncFn(Duration) + Copy + 'static) {
    for step in 0..320 {
        let disk =
            DiskFaults { latency: LATENCY, slow_ppm: 100_000, latency_slow: 20 * LATENCY, ..DiskFaults::default() };
        let mut sim = Sim::new(step.into(), SimConfig { shards: 1, disk, ..SimConfig::default() });
        sim.run(async move || test(step * LATENCY / 16).await).finished();
    }
}

/// Removes the closed segments, of which the first is damaged, at each moment of `read`.
fn remove_during(read: impl AsyncFn(&SegmentSet) + Copy + 'static) {
    at_each_moment(async move |delay| {
        let (checkpoint, frames) = fill().await;
        let path = dir().join(SegmentName { base: Offset(0), term: Term(1) }.log());
        with_disk(|disk| disk.flip_bit(&path, 400, 0)).expect("exists");
        let set = open(Some(&checkpoint)).await;
        let (read_set, removed) = (set.clone(), set.files().list().closed().to_vec());
        let reader = ailurus_rt::spawn(TaskClass::Fetch, async move { read(&read_set).await });
        ailurus_rt::sleep(delay).await;
        let start = frames.iter().map(|frame| frame.header().end()).find(|end| end.offset > CLOSED_END);
        set.retention().truncate_prefix(start.expect("a third segment")).await.expect("removes");
        reader.await;
        let shard = set.files().shard();
        assert_eq!(shard.damages.list(), [], "after {delay:?}");
        assert!(removed.iter().all(|segment| shard.open_file(segment.id).is_none()), "open after {delay:?}");
    });
}

#[test]
fn a_fetch_neither_reports_nor_holds_a_removed_segment() {
    remove_during(async |set| {
        let read = set.reader().read(Offset(0), CLOSED_END, 1 << 20, true).await;
        assert!(matches!(read, Ok(_) | Err(SegmentError::OutOfRange { .. })));
    });
}

#[test]
fn a_search_neither_reports_nor_holds_a_removed_segment() {
    remove_during(async |set| {
        set.time_search().find_by_time(5, Offset(0), CLOSED_END).await.expect("searches");
    });
}

#[test]
fn a_check_neither_reports_nor_holds_a_removed_segment() {
    remove_during(async |set| {
        set.checker().damage_around(Offset(0)).await.expect("checks");
    });
}

#[test]
fn the_scrubber_neither_reports_nor_holds_a_removed_segment() {
    remove_during(async |set| set.checker().scrub(set.checker().list()[0], async |_| {}).await.expect("checks"));
}

#[test]
fn compaction_is_planned_without_a_removed_segment() {
    remove_during(async |set| {
        set.set_config(LogConfig { compact: true, ..LogConfig::keeping() });
        set.compactor().compaction_pays(CLOSED_END, ailurus_rt::unix_ms()).await.expect("plans");
    });
}

#[test]
fn the_scrubber_finds_no_damage_in_a_segment_that_a_copy_takes_over() {
    at_each_moment(async |delay| {
        let set = open(None).await;
        let body = FrameBody::Control { offset: Offset(0), payload: Bytes::from_static(b"control") };
        let control = SegmentFrame { term: Term(1), index: LogPosition::START.index, body };
        set.writer().append(&[control]).await.expect("appends");
        let mut copy = set.extender().begin_extension().await.expect("begins");
        let frames = batches(set.end(), 1);
        let piece = SegmentPiece {
            end: frames[0].header().end(),
            frames,
            ends_segment: true,
            tombstones_removed_below: Offset(0),
            compacted_below: Offset(0),
        };
        copy.append(&piece).await.expect("fits");
        copy.finish().await.expect("flushes");
        set.extender().stage_extension(&copy).await.expect("stages");

        let (extended, segment) = (set.clone(), set.checker().list()[0]);
        let extension = async move { extended.extender().complete_extension(&copy).await };
        let extension = ailurus_rt::spawn(TaskClass::Fetch, extension);
        ailurus_rt::sleep(delay).await;
        set.files().shard().close_oldest();
        set.checker().scrub(segment, async |_| {}).await.expect("both files are sound");
        extension.await.expect("completes");
    });
}
