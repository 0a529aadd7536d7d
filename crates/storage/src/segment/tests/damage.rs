//! Flips a bit at each position of a file. All other records must stay readable, and it must be
//! possible to remove the damaged ones.

use std::ops::Range;
use std::rc::Rc;

use ailurus_model::{Offset, Term};
use ailurus_record::{BatchBuilder, Limits, records};
use ailurus_rt::fs;
use ailurus_rt::sim::{DiskOp, Sim, SimConfig, with_disk};
use bytes::Bytes;

use super::model::{NONE_ABORTED, REPLICA, dir, shard};
use crate::config::LogConfig;
use crate::segment::format::frame::{FRAME_HEADER_LEN, FrameBody, SegmentFrame};
use crate::segment::format::header::FILE_HEADER_LEN;
use crate::segment::format::name::SegmentName;
use crate::segment::{LogPosition, OpenAt, SegmentCheckpoint, SegmentError, SegmentSet};

/// Number of records per batch.
const WIDTH: i64 = 5;
const FRAMES: i64 = 8;
/// Every fourth frame is a control entry, which has no records.
const CONTROL: i64 = 3;

/// Positions in a frame at which a bit is flipped: each field of the frame header and of the batch
/// header, and the records.
const PLACES: [u64; 18] = [0, 3, 4, 8, 9, 12, 16, 24, 31, 32, 41, 43, 45, 47, 50, 60, 78, 90];

fn frames(from: LogPosition) -> Vec<SegmentFrame> {
    let mut frames = Vec::new();
    let mut end = from;
    for number in 0..FRAMES {
        let body = match number % 4 {
            CONTROL => FrameBody::Control { offset: end.offset, payload: Bytes::from_static(&[7; 100]) },
            _ => {
                let mut builder = BatchBuilder::new().at(end.offset, Term(1));
                for offset in end.offset.0..end.offset.0 + WIDTH {
                    builder.push(offset, Some(b"key"), Some(&offset.to_be_bytes()), &[]);
                }
                FrameBody::Batch(builder.build())
            }
        };
        frames.push(SegmentFrame { term: Term(1), index: end.index, body });
        end = frames[frames.len() - 1].header().end();
    }
    frames
}

fn config() -> LogConfig {
    LogConfig { segment_bytes: 64 << 10, ..LogConfig::keeping() }
}

pub(super) async fn open(checkpoint: Option<&SegmentCheckpoint>) -> Rc<SegmentSet> {
    open_with(config(), checkpoint).await
}

async fn open_with(config: LogConfig, checkpoint: Option<&SegmentCheckpoint>) -> Rc<SegmentSet> {
    let at = OpenAt { checkpoint, start: LogPosition::START };
    SegmentSet::open(shard(), dir(), REPLICA, config, at).await.map(Rc::new).expect("opens")
}

/// Returns the checkpoint of three segments with the same frames each, of which the last one is
/// growing, and the frames.
pub(super) async fn fill() -> (SegmentCheckpoint, Vec<SegmentFrame>) {
    let set = open(None).await;
    let mut all = Vec::new();
    for segment in 0..3 {
        let frames = frames(set.end());
        set.writer().append(&frames).await.expect("appends");
        all.extend(frames);
        if segment < 2 {
            set.writer().close_segment(Offset(set.end().offset.0 - 1)).await.expect("closes");
        }
    }
    let checkpoint = set.flusher().flush().await.expect("flushes");
    set.files().close().await;
    (checkpoint, all)
}

/// Returns the readable offsets and the damaged ranges.
async fn read_all(set: &SegmentSet) -> (Vec<i64>, Vec<Range<i64>>) {
    read_in_pieces(set, 300).await
}

async fn read_in_pieces(set: &SegmentSet, bytes: usize) -> (Vec<i64>, Vec<Range<i64>>) {
    let (mut found, mut lost) = (Vec::new(), Vec::new());
    let mut from = set.start_offset();
    while from < set.end().offset {
        from = match set.reader().read(from, Offset(i64::MAX), bytes, true).await {
            Ok(read) => {
                for record in read.batches.iter().flat_map(|batch| records(batch, &Limits::STORED).expect("readable")) {
                    let record = record.expect("readable");
                    assert_eq!(record.value.as_deref(), Some(&record.offset.0.to_be_bytes()[..]));
                    found.push(record.offset.0);
                }
                read.next
            }
            Err(SegmentError::Damaged(damage)) => {
                assert!(damage.to > from, "{damage}");
                lost.push(damage.from.0..damage.to.0);
                damage.to
            }
            Err(other) => panic!("{other}"),
        };
    }
    (found, lost)
}

/// The expected result of [`read_all`] if exactly the range `lost` is damaged.
fn all_but(end: i64, lost: Range<i64>) -> (Vec<i64>, Vec<Range<i64>>) {
    let found = (0..end).filter(|offset| !lost.contains(offset)).collect();
    (found, Some(lost).filter(|lost| !lost.is_empty()).into_iter().collect())
}

/// Checks that exactly the range `lost` is damaged, removes the damage, and checks the log again,
/// also after a restart.
async fn check(checkpoint: &SegmentCheckpoint, lost: Range<i64>, what: &str) {
    let set = open(Some(checkpoint)).await;
    let end = set.end().offset.0;
    // A large read checks the batches after its first one in a loop of its own.
    assert_eq!(read_in_pieces(&set, 1 << 20).await, all_but(end, lost.clone()), "{what}: at once");
    set.files().close().await;
    let set = open(Some(checkpoint)).await;
    assert_eq!(read_all(&set).await, all_but(end, lost.clone()), "{what}");
    // A search for a time before, inside or after the damage finds the next readable record.
    for time in [0, lost.start, lost.end, end - 1] {
        let found = set.time_search().find_by_time(time, Offset(0), Offset(end)).await.expect("searches");
        let next = (time..end).find(|offset| !lost.contains(offset));
        assert_eq!(found.map(|found| found.offset.0), next, "{what}: time {time}");
    }
    let last = set
        .time_search()
        .find_max_timestamp(Offset(0), Offset(end))
        .await
        .expect("searches")
        .map(|found| found.offset.0);
    assert_eq!(last, (0..end).rev().find(|offset| !lost.contains(offset)), "{what}");
    if lost.is_empty() {
        return set.files().close().await;
    }
    let at = Offset(lost.start);
    set.writer().close_segment(at).await.expect("closes");
    let checkpoint = set.flusher().flush().await.expect("flushes");
    set.flusher().checkpoint_durable(&checkpoint);
    let skipped = set.damage_remover().skip_damage(at).await.expect("skips");
    let skipped: Vec<_> = skipped.iter().map(|damage| damage.from.0..damage.to.0).collect();
    assert_eq!(skipped, std::slice::from_ref(&lost), "{what}");
    assert!(set.files().shard().damages.list().is_empty(), "{what}");
    let left = (all_but(end, lost).0, Vec::new());
    assert_eq!(read_all(&set).await, left, "{what}: removed");
    set.files().close().await;
    let set = open(Some(&checkpoint)).await;
    assert_eq!(read_all(&set).await, left, "{what}: after a restart");
    assert!(set.damage_remover().skip_damage(at).await.expect("looks").is_empty(), "{what}: no damage is left");
    set.files().close().await;
}

async fn remove_index_files() {
    for file in fs::read_dir(&dir()).await.expect("there") {
        let name = file.name.into_string().expect("text");
        if name.ends_with(".index") {
            fs::remove_file(&dir().join(name)).await.expect("removes");
        }
    }
}

fn turn_bit(segment: i64, frames: &[SegmentFrame], position: u64) {
    let name = SegmentName { base: frames[(segment * FRAMES) as usize].header().offset, term: Term(1) };
    assert!(with_disk(|disk| disk.flip_bit(dir().join(name.log()), position, 5)).expect("there"));
}

fn run(main: impl AsyncFnOnce() + Send + 'static) {
    let mut sim = Sim::new(1, SimConfig { shards: 1, ..SimConfig::default() });
    sim.run(move || async move { main().await }).finished();
}

#[test]
fn a_flipped_bit_damages_at_most_one_batch() {
    for segment in 0..3 {
        for number in 0..FRAMES {
            for (place, index_file) in PLACES.into_iter().flat_map(|place| [(place, true), (place, false)]) {
                run(async move || {
                    let (checkpoint, frames) = fill().await;
                    let first = (segment * FRAMES) as usize;
                    let hit = first + number as usize;
                    let before: u64 = frames[first..hit].iter().map(SegmentFrame::encoded_len).sum();
                    turn_bit(segment, &frames, FILE_HEADER_LEN as u64 + before + place);
                    if !index_file {
                        remove_index_files().await;
                    }
                    let header = frames[hit].header();
                    let what = format!("segment {segment}, frame {number}, byte {place}, index_file {index_file}");
                    check(&checkpoint, header.offset.0..header.end().offset.0, &what).await;
                });
            }
        }
    }
    assert!(PLACES.iter().all(|place| *place < FRAME_HEADER_LEN as u64 + 100));
}

#[test]
fn a_segment_without_a_header_is_readable_by_its_index_file() {
    for (segment, place, index_file) in [(0, 3, true), (1, 30, true), (0, 30, false), (1, 3, false), (2, 30, false)] {
        run(async move || {
            let (checkpoint, frames) = fill().await;
            turn_bit(segment, &frames, place);
            if !index_file {
                remove_index_files().await;
            }
            let base = frames[(segment * FRAMES) as usize].header().offset.0;
            let width = frames[FRAMES as usize].header().offset.0;
            // The seal of the growing segment is in the checkpoint.
            let lost = if index_file || segment == 2 { 0..0 } else { base..base + width };
            check(&checkpoint, lost, &format!("segment {segment}, byte {place}, index_file {index_file}")).await;
        });
    }
}

#[test]
fn a_segment_without_its_last_bytes_loses_only_the_last_batch() {
    for index_file in [true, false] {
        run(async move || {
            let (checkpoint, frames) = fill().await;
            let path = dir().join(SegmentName { base: Offset(0), term: Term(1) }.log());
            let bytes = fs::read(&path).await.expect("readable");
            fs::write(&path, &bytes[..bytes.len() - 200]).await.expect("writes");
            if !index_file {
                remove_index_files().await;
            }
            // The last frame is a control entry. The frame before it is truncated.
            let header = frames[FRAMES as usize - 2].header();
            check(&checkpoint, header.offset.0..header.end().offset.0, &format!("index_file {index_file}")).await;
        });
    }
}

/// All records have the same key, so compaction leaves only the newest record of the log.
#[test]
fn compaction_skips_a_damaged_segment_until_the_damage_is_removed() {
    run(async move || {
        let config = LogConfig { compact: true, min_cleanable_dirty_permille: 0, ..config() };
        let set = open_with(config, None).await;
        let mut all = Vec::new();
        for _ in 0..3 {
            let frames = self::frames(set.end());
            set.writer().append(&frames).await.expect("appends");
            all.extend(frames);
            set.writer().close_segment(Offset(set.end().offset.0 - 1)).await.expect("closes");
        }
        let checkpoint = set.flusher().flush().await.expect("flushes");
        set.flusher().checkpoint_durable(&checkpoint);
        turn_bit(1, &all, FILE_HEADER_LEN as u64 + 90);
        let end = set.end().offset;
        let newest = end.0 - 1;
        let first = all[FRAMES as usize].header().offset.0;
        let behind = all[2 * FRAMES as usize].header().offset.0;
        assert!(set.compactor().compact(end, &|_| None, NONE_ABORTED).await.expect("compacts").is_some());
        let left: Vec<i64> = (first + WIDTH..behind).chain([newest]).collect();
        assert_eq!(read_all(&set).await, (left, all_but(0, first..first + WIDTH).1));
        assert_eq!(set.files().shard().damages.list().len(), 1, "an operator can learn of it");
        assert!(
            set.compactor().compact(end, &|_| None, NONE_ABORTED).await.expect("looks").is_none(),
            "it is not tried again and again"
        );
        assert_eq!(set.damage_remover().skip_damage(Offset(first)).await.expect("skips").len(), 1);
        assert!(set.compactor().compact(end, &|_| None, NONE_ABORTED).await.expect("compacts").is_some());
        assert_eq!(read_all(&set).await, (vec![newest], Vec::new()));
        set.files().close().await;
    });
}

/// A tombstone deletes a value in a damaged segment, which compaction does not rewrite. Without the
/// tombstone, the value would reappear.
#[test]
fn a_tombstone_stays_while_damage_keeps_the_value_that_it_deletes() {
    run(async move || {
        let config = LogConfig { compact: true, min_cleanable_dirty_permille: 0, delete_retention_ms: 10, ..config() };
        let set = open_with(config, None).await;
        let append = async |key: &str, value: Option<&[u8]>| {
            let end = set.end();
            let mut builder = BatchBuilder::new().at(end.offset, Term(1));
            builder.push(end.offset.0, Some(key.as_bytes()), value, &[]);
            let frame = SegmentFrame { term: Term(1), index: end.index, body: FrameBody::Batch(builder.build()) };
            set.writer().append(std::slice::from_ref(&frame)).await.expect("appends");
            frame
        };
        let compact = async || {
            set.writer().close_segment(Offset(set.end().offset.0 - 1)).await.expect("closes");
            set.flusher().checkpoint_durable(&set.flusher().flush().await.expect("flushes"));
            set.compactor().compact(set.end().offset, &|_| None, NONE_ABORTED).await.expect("compacts");
            ailurus_rt::sleep(std::time::Duration::from_millis(20)).await;
        };
        let first = append("deleted", Some(b"value")).await;
        append("damaged", Some(b"value")).await;
        set.writer().close_segment(Offset(0)).await.expect("closes");
        set.flusher().flush().await.expect("flushes");
        turn_bit(0, std::slice::from_ref(&first), FILE_HEADER_LEN as u64 + first.encoded_len() + 90);
        append("deleted", None).await;
        // The first pass sets the time from which the tombstone may be removed.
        for _ in 0..3 {
            compact().await;
            append("other", Some(b"value")).await;
        }
        let tombstone = set.reader().read(Offset(2), Offset(3), 300, true).await.expect("reads");
        assert_eq!(tombstone.batches.len(), 1, "the value is still there, so the tombstone is, too");
        // After the damaged records are removed, compaction removes the value, and then the
        // tombstone.
        assert_eq!(set.damage_remover().skip_damage(Offset(1)).await.expect("skips").len(), 1);
        for _ in 0..3 {
            compact().await;
            append("other", Some(b"value")).await;
        }
        for from in [0, 2] {
            let read = set.reader().read(Offset(from), Offset(3), 300, true).await.expect("reads");
            assert_eq!(read.batches.len(), 0, "from offset {from}");
        }
        set.files().close().await;
    });
}

#[test]
fn a_single_read_error_of_the_disk_loses_no_records() {
    run(async move || {
        let (checkpoint, _) = fill().await;
        for failing in 0..8 {
            let set = open(Some(&checkpoint)).await;
            with_disk(|disk| disk.fail_nth(DiskOp::Read, failing));
            assert_eq!(read_all(&set).await, all_but(set.end().offset.0, 0..0), "read {failing} fails");
            set.files().close().await;
        }
    });
}
