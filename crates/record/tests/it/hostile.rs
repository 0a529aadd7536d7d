//! Tests with invalid input: it never causes a panic, each fault has its own error, and
//! decompression stops at the limit.

use std::io::Write;

use ailurus_model::Offset;
use ailurus_record::error::RecordFault;
use ailurus_record::{
    BatchBuilder, BatchHeader, Batches, Codec, ErrorKind, HEADER_LEN, Limits, RecordError, Unlimited, at_once, crc_ok,
    find_by_time, find_max_timestamp, read_fitting_records, read_records, records, retain, verify, verify_in,
};
use bytes::Bytes;
use proptest::prelude::*;

use crate::retained::Alternate;
use crate::workspace::Counting;
use crate::{CODECS, batch, codec, plains, read};

const TINY: Limits = Limits { bytes_max: 1 << 20, ..Limits::PRODUCE };

/// Returns the bytes with a correct length field and CRC.
pub(crate) fn resealed(mut bytes: Vec<u8>) -> Bytes {
    let length = (bytes.len() - 12) as i32;
    bytes[8..12].copy_from_slice(&length.to_be_bytes());
    let crc = crc32c::crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    bytes.into()
}

fn sample(codec: Codec) -> Bytes {
    let mut builder = BatchBuilder::new().codec(codec).producer(1, 0, 0);
    for at in 0..3 {
        builder.push(10 + at, Some(b"key"), Some(&[7; 100]), &[(b"h", None), (b"i", Some(b"v"))]);
    }
    builder.build()
}

/// Returns a batch with the header of the sample, changed by `change`, and these records.
fn forged(codec: Codec, body: &[u8], change: impl FnOnce(&mut BatchHeader)) -> Bytes {
    let mut bytes = sample(codec)[..HEADER_LEN].to_vec();
    let mut header = BatchHeader::parse(&bytes).expect("a header");
    change(&mut header);
    header.write(&mut bytes);
    bytes.extend_from_slice(body);
    resealed(bytes)
}

fn changed(change: impl FnOnce(&mut BatchHeader)) -> Result<(), RecordError> {
    verify(forged(Codec::None, &sample(Codec::None)[HEADER_LEN..], change), &TINY).map(drop)
}

/// Passes these bytes to all functions that read a batch. None of them may panic.
fn read_every_way(bytes: &Bytes) {
    let _ = verify(bytes.clone(), &TINY);
    let _ = crc_ok(bytes);
    for batch in Batches::new(bytes) {
        let _ = batch.map(|(header, _)| (header.codec(), header.last_sequence(), header.next_offset()));
    }
    if let Ok(iter) = records(bytes, &TINY) {
        for record in iter.flatten() {
            record.headers.iter().for_each(drop);
        }
    }
    for window_bytes in [10, TINY.window_bytes] {
        let limits = Limits { window_bytes, ..TINY };
        // If there are several faults, it depends on the window which one is found first.
        let verified = verify(bytes.clone(), &limits).ok();
        assert_eq!(verified, verify(bytes.clone(), &TINY).ok(), "with a window of {window_bytes} bytes");
        let _ = at_once(retain(bytes, &limits, &Unlimited, 5, u32::MAX, &mut Alternate::default()));
        let _ = at_once(read_records(bytes, &limits, 100, &Unlimited, drop));
        let _ = at_once(read_fitting_records(bytes, &limits, 10, &Unlimited, drop));
        let _ = at_once(find_by_time(bytes, 11, Offset(0), &limits, &Unlimited));
        let _ = at_once(find_max_timestamp(bytes, &limits, &Unlimited));
    }
}

/// Checks that a batch with a correct CRC is refused. Random bytes are almost never valid records.
fn assert_records_are_refused(bytes: &Bytes) {
    assert!(crc_ok(bytes));
    assert_eq!(verify(bytes.clone(), &TINY).ok(), None);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn noise_is_refused(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let bytes = Bytes::from(bytes);
        prop_assert!(verify(bytes.clone(), &TINY).is_err());
        prop_assert!(!crc_ok(&bytes));
        read_every_way(&bytes);
    }

    #[test]
    fn random_bytes_after_a_header_are_an_error(codec in codec(), body in prop::collection::vec(any::<u8>(), 0..200), count in 0..20i32) {
        let bytes = forged(codec, &body, |h| { h.records_count = count; h.last_offset_delta = (count - 1).max(0) });
        assert_records_are_refused(&bytes);
        read_every_way(&bytes);
    }

    #[test]
    fn noise_inside_compressed_records_is_refused(codec in codec(), body in prop::collection::vec(any::<u8>(), 0..200), count in 1..20i32) {
        let bytes = forged(codec, &codec.compress(&body), |h| { h.records_count = count; h.last_offset_delta = count - 1 });
        assert_records_are_refused(&bytes);
        read_every_way(&bytes);
    }

    #[test]
    fn flipped_bits_are_detected_or_harmless(codec in codec(), records in plains(10), at in any::<prop::sample::Index>(), bit in 0..8u8) {
        let sent = batch(codec, &records);
        let mut bytes = sent.to_vec();
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        // The broker sets the offset and the epoch. All other bytes are covered by the CRC or
        // checked separately.
        let covered = !(0..8).contains(&at) && !(12..16).contains(&at);
        prop_assert_eq!(verify(bytes.clone().into(), &TINY).is_err(), covered);
        read_every_way(&resealed(bytes));
    }

    #[test]
    fn a_truncated_batch_is_corrupt(codec in codec(), records in plains(5), at in any::<prop::sample::Index>()) {
        let sent = batch(codec, &records);
        let cut = sent.slice(..at.index(sent.len()));
        prop_assert_eq!(verify(cut.clone(), &TINY).unwrap_err().kind(), ErrorKind::CorruptMessage);
        read_every_way(&cut);
    }
}

#[test]
fn each_invalid_batch_has_its_own_error() {
    use ErrorKind::*;
    assert_eq!(changed(|_| ()), Ok(()));
    type Change = fn(&mut BatchHeader);
    let cases: [(Change, ErrorKind); 12] = [
        (|h| h.magic = 1, InvalidRecord),
        (|h| h.magic = 3, InvalidRecord),
        (|h| h.records_count = 2, InvalidRecord),
        (|h| h.records_count = -1, InvalidRecord),
        (|h| h.last_offset_delta = 3, InvalidRecord),
        (|h| h.last_offset_delta = i32::MAX, InvalidRecord),
        (|h| h.base_sequence = -1, InvalidRecord),
        (|h| h.attributes = 0x20, InvalidRecord),
        (|h| h.attributes = 0x40, InvalidRecord),
        (|h| h.attributes = 0x08, InvalidTimestamp),
        (|h| h.attributes = 5, UnsupportedCompressionType),
        (|h| h.base_offset = i64::MAX, InvalidRecord),
    ];
    for (at, (change, kind)) in cases.into_iter().enumerate() {
        assert_eq!(changed(change).map_err(|e| e.kind()), Err(kind), "case {at}");
    }
    let two = [sample(Codec::None), sample(Codec::None)].concat();
    assert!(matches!(verify(two.into(), &TINY), Err(RecordError::NotOneBatch { .. })));
    let mut short = sample(Codec::None).to_vec();
    short[8..12].copy_from_slice(&48i32.to_be_bytes());
    assert_eq!(verify(short.into(), &TINY), Err(RecordError::BatchLength(48)));
}

/// One record for each type of fault: `(record bytes, fault)`. Each is checked without and with
/// compression.
#[test]
fn each_invalid_record_has_its_own_error() {
    use RecordFault::*;
    // Fields: length, attributes, timestamp delta, offset delta, key (none), value (none), no
    // headers. Numbers are zig-zag encoded.
    let cases: &[(&[u8], RecordFault)] = &[
        (&[], Truncated),
        (&[12, 0, 0, 0, 1], Truncated),
        (&[1, 0, 0, 0, 1, 1, 0], Length(-1)),
        (&[10, 0, 0, 0, 1, 1, 0], Size),
        (&[14, 0, 0, 0, 1, 1, 0, 0], Size),
        (&[12, 0, 0, 2, 1, 1, 0], OffsetDelta(1)),
        (&[12, 0, 0, 0, 3, 1, 0], Length(-2)),
        (&[12, 0, 0, 0, 20, 1, 0], Length(10)),
        (&[12, 0, 0, 0, 1, 1, 1], Length(-1)),
        (&[12, 0, 0, 0, 1, 1, 2], Length(1)),
        (&[16, 0, 0, 0, 1, 1, 2, 1, 1], HeaderKey),
        (&[0xff, 0xff, 0xff, 0xff, 0xff, 1], Varint),
        (&[40, 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2, 0, 1, 1, 0], Varint),
    ];
    for (body, fault) in cases {
        for codec in CODECS {
            let bytes = forged(codec, &codec.compress(body), |h| (h.records_count, h.last_offset_delta) = (1, 0));
            let error = verify(bytes, &TINY).unwrap_err();
            assert_eq!(error, RecordError::Record { index: 0, fault: *fault }, "{codec:?} {body:?}");
            assert_eq!((error.kind(), error.record_index()), (ErrorKind::InvalidRecord, Some(0)));
        }
    }
    let trailing: &[u8] = &[12, 0, 0, 0, 1, 1, 0, 9];
    for codec in CODECS {
        let bytes = forged(codec, &codec.compress(trailing), |h| (h.records_count, h.last_offset_delta) = (1, 0));
        assert_eq!(verify(bytes, &TINY).unwrap_err(), RecordError::TrailingBytes { records: 1 });
    }
}

/// Decompresses 4 MiB of zeros from a few KB, with a limit of 1 MiB.
#[test]
fn decompression_bombs_end_at_the_limit() {
    let zeros = vec![0; 4 << 20];
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let packed = codec.compress(&zeros);
        assert!(packed.len() < zeros.len() / 20);
        let error = codec.decompress(&packed, &TINY).unwrap_err();
        assert!(matches!(error, RecordError::TooLarge { .. }), "{codec:?}: {error}");
        assert_eq!(error.kind(), ErrorKind::MessageTooLarge);
        assert_eq!(codec.decompress(&packed, &Limits::PRODUCE).unwrap().len(), zeros.len());

        let mut builder = BatchBuilder::new().codec(codec);
        builder.push(0, None, Some(&zeros), &[]);
        let bytes = builder.build();
        assert!(matches!(verify(bytes.clone(), &TINY), Err(RecordError::TooLarge { .. })), "{codec:?}");
        assert!(verify(bytes, &Limits::PRODUCE).is_ok());
    }
}

/// A small batch with a large decompressed size is verified in steps, and a search by time
/// decompresses only as much as necessary.
#[test]
fn a_batch_with_a_large_decompressed_size_is_read_in_steps() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let mut builder = BatchBuilder::new().codec(codec);
        for time in 0..4096 {
            builder.push(time, None, Some(&[0; 1024]), &[]);
        }
        let bytes = builder.build();
        let workspace = Counting::up_to(8 << 20);
        at_once(verify_in(bytes.clone(), &Limits::PRODUCE, &workspace)).unwrap();
        // There is a pause every 32 KiB, and a record of 1 KiB may extend across that position.
        assert!((120..=140).contains(&workspace.pauses()), "{codec:?}: {} pauses in 4 MiB", workspace.pauses());

        let early = Limits { bytes_max: 512 << 10, ..TINY };
        let found = at_once(find_by_time(&bytes, 100, Offset(0), &early, &Unlimited)).unwrap();
        assert_eq!(found.map(|found| found.offset), Some(Offset(100)), "{codec:?}");
        let found = at_once(find_by_time(&bytes, 4000, Offset(0), &early, &Unlimited));
        assert!(matches!(found, Err(RecordError::TooLarge { .. })));
    }
}

/// A snappy block without framing that declares 2 GiB in five bytes causes no allocation.
#[test]
fn a_snappy_block_with_an_impossible_size_is_refused() {
    let header = [0xff, 0xff, 0xff, 0xff, 0x07, 0];
    assert!(matches!(Codec::Snappy.decompress(&header, &TINY), Err(RecordError::TooLarge { .. })));
    let error = Codec::Snappy.decompress(&header, &Limits { bytes_max: u64::MAX, ..TINY });
    assert!(matches!(error, Err(RecordError::Decompression { codec: Codec::Snappy, .. })), "{error:?}");
}

/// A decoder processes empty members and frames without returning a byte. It must still pause.
#[test]
fn empty_members_and_frames_do_not_block_a_shard() {
    let plain = sample(Codec::None);
    for (codec, pauses) in [(Codec::Gzip, 20), (Codec::Zstd, 1)] {
        let mut body = codec.compress(&[]).repeat(20_000);
        body.extend(codec.compress(&plain[HEADER_LEN..]));
        let bytes = forged(codec, &body, |_| ());
        let workspace = Counting::up_to(8 << 20);
        at_once(verify_in(bytes, &TINY, &workspace)).unwrap();
        assert!(workspace.pauses() >= pauses, "{codec:?}: {} pauses", workspace.pauses());
    }
}

#[test]
fn batches_of_real_clients_are_read() {
    let text: Vec<u8> = (0..300_000u32).flat_map(|n| (n / 7).to_le_bytes()).collect();
    // librdkafka sends one snappy block without framing.
    let bare = snap::raw::Encoder::new().compress_vec(&text).unwrap();
    assert_eq!(Codec::Snappy.decompress(&bare, &Limits::PRODUCE).unwrap(), text);
    // Two framed streams, one after the other.
    let framed = Codec::Snappy.compress(&text);
    assert_eq!(Codec::Snappy.decompress(&[&framed[..], &framed].concat(), &Limits::PRODUCE).unwrap(), text.repeat(2));
    // Gzip with two members.
    let member = Codec::Gzip.compress(&text);
    assert_eq!(Codec::Gzip.decompress(&[&member[..], &member].concat(), &Limits::PRODUCE).unwrap(), text.repeat(2));
    // lz4 frames of every type, including those of Java clients: independent blocks of 64 KiB,
    // without a content checksum.
    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
    for mode in [BlockMode::Independent, BlockMode::Linked] {
        for size in [BlockSize::Max64KB, BlockSize::Max256KB, BlockSize::Max1MB, BlockSize::Max4MB] {
            for checksums in [false, true] {
                let info = FrameInfo::new().block_mode(mode).block_size(size);
                let info = info.block_checksums(checksums).content_checksum(checksums);
                let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
                encoder.write_all(&text).unwrap();
                let frame = encoder.finish().unwrap();
                assert_eq!(Codec::Lz4.decompress(&frame, &Limits::PRODUCE).unwrap(), text);
            }
        }
    }
    // zstd with the highest level, which a Java producer can be configured to use.
    let packed = zstd::stream::encode_all(&text[..], 22).unwrap();
    assert_eq!(Codec::Zstd.decompress(&packed, &Limits::PRODUCE).unwrap(), text);
}

/// The forms of an lz4 block without content: uncompressed, and compressed.
const EMPTY_LZ4_BLOCKS: [&[u8]; 2] = [&[0, 0, 0, 0x80], &[1, 0, 0, 0, 0]];

/// Returns the three records of [`sample`] as an lz4 frame without its end mark.
fn lz4_blocks(size: lz4_flex::frame::BlockSize) -> Vec<u8> {
    let info = lz4_flex::frame::FrameInfo::new().block_size(size);
    let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(&sample(Codec::None)[HEADER_LEN..]).expect("memory takes the bytes");
    encoder.flush().expect("memory takes the bytes");
    encoder.into_inner()
}

/// Logs may contain these frames. Releases up to `03f02289` accept those with small blocks, and
/// `1c7a6f1d` also those with large blocks.
#[test]
fn an_lz4_frame_without_its_end_mark_is_refused_but_stays_readable() {
    use lz4_flex::frame::BlockSize::{Max4MB, Max64KB};
    let mut frames = Vec::new();
    for blocks in [lz4_blocks(Max64KB), lz4_blocks(Max4MB)] {
        assert!(Codec::Lz4.decompress(&blocks[..blocks.len() - 1], &Limits::STORED).is_err(), "a block is cut");
        let ends = [&[][..], &[0], &[0; 3], EMPTY_LZ4_BLOCKS[0], EMPTY_LZ4_BLOCKS[1]];
        frames.extend(ends.map(|end| [&blocks, end].concat()));
    }
    // In a frame of small blocks, the releases read nothing after an empty block.
    let more = [1, 0, 0, 0x80, b'x', 0, 0, 0, 0];
    frames.extend(EMPTY_LZ4_BLOCKS.map(|empty| [&lz4_blocks(Max64KB), empty, &more].concat()));
    for frame in frames {
        let bytes = forged(Codec::Lz4, &frame, |_| ());
        let refusal = verify(bytes.clone(), &Limits::PRODUCE).unwrap_err();
        assert!(matches!(refusal, RecordError::Decompression { codec: Codec::Lz4, .. }), "{frame:?}: {refusal}");
        assert_eq!(records(&bytes, &Limits::STORED).unwrap().map(Result::unwrap).count(), 3, "{frame:?}");
        assert!(verify(bytes, &Limits::STORED).is_ok(), "{frame:?}");
    }
}

#[test]
fn an_lz4_frame_may_have_empty_blocks_before_its_end_mark() {
    use lz4_flex::frame::BlockSize::{Max4MB, Max64KB};
    for blocks in [lz4_blocks(Max64KB), lz4_blocks(Max4MB)] {
        for empty in [EMPTY_LZ4_BLOCKS[0], EMPTY_LZ4_BLOCKS[1], &EMPTY_LZ4_BLOCKS.concat()] {
            let bytes = forged(Codec::Lz4, &[&blocks, empty, &[0; 4]].concat(), |_| ());
            assert_eq!(records(&bytes, &Limits::STORED).unwrap().map(Result::unwrap).count(), 3, "{empty:?}");
            assert!(verify(bytes, &Limits::PRODUCE).is_ok(), "{empty:?}");
        }
    }
}

/// Without the optional fields, the header is the one that Kafka's Java client writes.
#[test]
fn lz4_frames_of_any_size_have_the_same_header() {
    for len in [0, 1, 1000, 64 << 10, 200_000] {
        assert_eq!(Codec::Lz4.compress(&vec![7; len])[..7], [0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82], "{len} bytes");
    }
}

#[test]
fn only_a_wrong_crc_is_corrupt() {
    for codec in CODECS {
        let bytes = sample(codec);
        assert!(crc_ok(&bytes));
        assert_eq!(read(&bytes).len(), 3);
        let mut bad = bytes.to_vec();
        bad[20] ^= 1;
        assert!(matches!(verify(bad.into(), &TINY), Err(RecordError::Crc { .. })));
    }
}
