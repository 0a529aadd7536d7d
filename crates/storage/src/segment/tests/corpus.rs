//! Checks that this version reads the files of every earlier format version
//! (`testdata/segment/v<n>`).
//!
//! The files that the current version writes are compared byte for byte with its own folder.
//! `AILURUS_WRITE_CORPUS=1` writes a new folder.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use ailurus_model::{Index, Offset, Term};
use ailurus_record::{BatchBuilder, Codec};
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_rt::{DmaBuf, File, IoClass, OpenOptions, fs};
use bytes::Bytes;

use super::model::{REPLICA, dir, shard, tiny};
use crate::segment::format::checkpoint::GrowingCheckpoint;
use crate::segment::format::frame::{FrameBody, Seal, SegmentFrame};
use crate::segment::format::header::{FORMAT_VERSION, FileHeader};
use crate::segment::format::index::{INDEX_ROWS_MAX, SparseIndex};
use crate::segment::format::name::SegmentName;
use crate::segment::format::summary::{Summary, encode_index_file};
use crate::segment::{LogPosition, OpenAt, SegmentCheckpoint, SegmentSet};

fn batch(index: i64, offset: i64, term: i32, codec: Codec) -> SegmentFrame {
    let mut builder = BatchBuilder::new().at(Offset(offset), Term(term)).codec(codec).producer(9, 1, 0);
    for n in 0..3 {
        let key = format!("key {}", offset + n);
        builder.push(1_700_000_000_000 + offset + n, Some(key.as_bytes()), Some(b"value"), &[(b"header", None)]);
    }
    SegmentFrame { term: Term(term), index: Index(index), body: FrameBody::Batch(builder.build()) }
}

fn control(index: i64, offset: i64, term: i32) -> SegmentFrame {
    let body = FrameBody::Control { offset: Offset(offset), payload: Bytes::from_static(b"term start") };
    SegmentFrame { term: Term(term), index: Index(index), body }
}

/// Returns a compacted segment with a gap, a closed segment whose index file is lost, and the
/// growing segment.
fn segments() -> [(LogPosition, Option<LogPosition>, Vec<SegmentFrame>); 3] {
    let place = |index, offset, term| LogPosition { index: Index(index), offset: Offset(offset), term: Term(term) };
    [
        (
            LogPosition::START,
            Some(place(13, 12, 1)),
            vec![control(0, 0, 1), batch(1, 0, 1, Codec::None), batch(7, 6, 1, Codec::None)],
        ),
        (
            place(13, 12, 1),
            None,
            vec![batch(13, 12, 1, Codec::None), control(16, 15, 2), batch(17, 15, 2, Codec::None)],
        ),
        (
            place(20, 18, 2),
            None,
            vec![batch(20, 18, 2, Codec::None), control(23, 21, 3), batch(24, 21, 3, Codec::None)],
        ),
    ]
}

/// Returns all files as the current version writes them, by name.
fn files() -> Vec<(String, Vec<u8>)> {
    let mut files = Vec::new();
    let last = segments().len() - 1;
    for (number, (base, end, frames)) in segments().into_iter().enumerate() {
        let seal = Seal { replica: REPLICA, salt: 0x5eed_0000 + number as u64 };
        let cleaned_below = end.map_or(base.offset, |end| end.offset);
        let header = FileHeader { seal, base, created_ms: 1_700_000_000_000, cleaned_below, end };
        let (mut bytes, mut summary) = (header.encode().to_vec(), Summary::of_empty(&header));
        let mut index = SparseIndex::new(64, INDEX_ROWS_MAX);
        for frame in &frames {
            index.note(&frame.header(), summary.bytes, summary.max_timestamp);
            summary.push(&frame.header());
            frame.encode(seal, |piece| bytes.extend_from_slice(piece));
        }
        summary.end = end.unwrap_or(summary.end);
        let name = SegmentName { base: base.offset, term: frames[0].term };
        files.push((name.log(), bytes));
        if number == 0 {
            files.push((name.index(), encode_index_file(&summary, &index)));
        }
        if number == last {
            let growing = GrowingCheckpoint { name, summary, rows: index.sample(4) };
            let checkpoint = SegmentCheckpoint { end: summary.end, growing: Some(growing) };
            files.push(("checkpoint".into(), checkpoint.encode()));
        }
    }
    files
}

fn folder(version: u16) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/segment/v{version}"))
}

#[allow(clippy::disallowed_methods, reason = "a test reads its data from the source tree")]
fn stored(version: u16) -> Vec<(String, Vec<u8>)> {
    let mut files: Vec<(String, Vec<u8>)> = std::fs::read_dir(folder(version))
        .expect("the corpus is part of the source")
        .map(|entry| entry.expect("readable").path())
        .map(|path| {
            let name = path.file_name().and_then(|name| name.to_str()).expect("plain names").to_owned();
            (name, std::fs::read(path).expect("readable"))
        })
        .collect();
    files.sort();
    files
}

#[test]
#[allow(clippy::disallowed_methods, reason = "a new version's corpus is written into the source tree")]
fn the_corpus_matches_the_current_version() {
    let mut files = files();
    files.sort();
    if std::env::var_os("AILURUS_WRITE_CORPUS").is_some() {
        std::fs::create_dir_all(folder(FORMAT_VERSION)).expect("makes the folder");
        for (name, bytes) in &files {
            std::fs::write(folder(FORMAT_VERSION).join(name), bytes).expect("writes");
        }
    }
    assert!(files == stored(FORMAT_VERSION), "the format changed without a new version");
}

#[test]
fn every_version_is_read() {
    for version in 1..=FORMAT_VERSION {
        let mut sim = Sim::new(7, SimConfig { shards: 1, ..SimConfig::default() });
        sim.run(move || read_corpus(stored(version))).finished();
    }
}

async fn read_corpus(files: Vec<(String, Vec<u8>)>) {
    fs::create_dir_all(&dir()).await.expect("makes a directory");
    let mut checkpoint = None;
    for (name, bytes) in files {
        match name.as_str() {
            "checkpoint" => checkpoint = SegmentCheckpoint::decode(&bytes, REPLICA),
            _ => put(&dir().join(name), &bytes).await,
        }
    }
    let checkpoint = checkpoint.expect("a checkpoint that can be read");
    let at = OpenAt { checkpoint: Some(&checkpoint), start: LogPosition::START };
    let set = SegmentSet::open(shard(), dir(), REPLICA, tiny(), at).await.map(Rc::new).expect("opens");
    let mut entries = Vec::new();
    while let Some(next) = entries.last().map_or(Some(Index(0)), |last: &SegmentFrame| Some(last.header().end().index))
    {
        let read = set.reader().read_entries(next, set.end().index, 100).await.expect("readable");
        if read.is_empty() {
            break;
        }
        entries.extend(read);
    }
    let expected: Vec<SegmentFrame> = segments().into_iter().flat_map(|(_, _, frames)| frames).collect();
    assert!(entries == expected, "{} entries instead of {}", entries.len(), expected.len());
    let read = set.reader().read(Offset(4), Offset(100), 1 << 20, true).await.expect("readable");
    assert_eq!(read.batches.first().map(|batch| batch[7]), Some(6), "the first batch behind the gap");
    let found = set.time_search().find_by_time(1_700_000_000_016, Offset(0), Offset(100)).await.expect("readable");
    assert_eq!(found.map(|found| (found.offset, found.term)), Some((Offset(16), Term(2))));
}

async fn put(path: &Path, bytes: &[u8]) {
    let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
    let file = File::open(path, options).await.expect("makes a file");
    file.write_at(IoClass::Raft, 0, DmaBuf::from_slice(bytes)).await.0.expect("writes");
}
