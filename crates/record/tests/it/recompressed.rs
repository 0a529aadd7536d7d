//! Batches that get another codec, and batches that decompress to a large size.

use ailurus_record::error::RecordFault;
use ailurus_record::{
    BatchBuilder, BatchHeader, Codec, Compression, ErrorKind, HEADER_LEN, Limits, RecordError, Unlimited,
    VerifiedBatch, at_once, recompress, verify, verify_in,
};
use bytes::Bytes;
use proptest::prelude::*;

use crate::hostile::resealed;
use crate::workspace::Counting;
use crate::{CODECS, codec, fill, plains, read};

fn verified(batch: Bytes) -> VerifiedBatch {
    verify(batch, &Limits::PRODUCE).expect("a batch that was just built")
}

fn as_codec(batch: &VerifiedBatch, to: Compression, len_max: usize) -> Result<VerifiedBatch, RecordError> {
    at_once(recompress(batch, to, len_max, &Unlimited)).map(|(batch, _)| batch)
}

fn of_zeros(codec: Codec, bytes: usize) -> Bytes {
    let mut builder = BatchBuilder::new().codec(codec);
    builder.push(0, Some(b"key"), Some(&vec![0; bytes]), &[]);
    builder.build()
}

/// Returns a batch of 300 kB of words, which a longer search compresses better.
fn of_words() -> VerifiedBatch {
    let (mut state, mut builder) = (1u32, BatchBuilder::new());
    let mut word = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        format!("word-{:x} ", ((state >> 24) * (state >> 16 & 255) / 200).wrapping_mul(2_654_435_761))
    };
    for time in 0..500 {
        builder.push(time, None, Some(std::iter::repeat_with(&mut word).take(40).collect::<String>().as_bytes()), &[]);
    }
    verified(builder.build())
}

proptest! {
    #[test]
    fn only_the_codec_changes(records in plains(12), from in codec(), to in codec(), level in prop::option::of(1..10)) {
        let sent = verified(fill(BatchBuilder::new().codec(from).producer(7, 3, 40).transactional(), &records));
        let stored = as_codec(&sent, Compression { codec: to, level }, usize::MAX).unwrap();
        prop_assert_eq!(&verified(stored.bytes.clone()), &stored);
        prop_assert_eq!((stored.codec, read(&stored.bytes)), (to, read(&sent.bytes)));
        let BatchHeader { batch_length, crc, attributes, .. } = sent.header;
        prop_assert_eq!(BatchHeader { batch_length, crc, attributes, ..stored.header }, sent.header);
        prop_assert_eq!(stored.header.attributes & !7, attributes & !7);
    }
}

#[test]
fn a_higher_level_compresses_better() {
    let words = of_words();
    for (codec, levels) in [(Codec::Gzip, &[1, 9][..]), (Codec::Lz4, &[9, 1, 17]), (Codec::Zstd, &[-5, 3, 19])] {
        let size = |level: &i32| {
            let stored = as_codec(&words, Compression { codec, level: Some(*level) }, usize::MAX).unwrap();
            assert!(read(&stored.bytes) == read(&words.bytes), "{codec:?} at level {level}");
            stored.bytes.len()
        };
        let sizes: Vec<usize> = levels.iter().map(size).collect();
        assert!(sizes.is_sorted_by(|lower, higher| lower > higher), "{codec:?}: {sizes:?}");
    }
}

#[test]
fn the_new_batch_may_have_exactly_the_maximum_size() {
    let words = of_words();
    for (codec, level) in CODECS.map(|codec| (codec, None)).into_iter().chain([(Codec::Lz4, Some(3))]) {
        let to = Compression { codec, level };
        let len = as_codec(&words, to, usize::MAX).unwrap().bytes.len();
        assert_eq!(as_codec(&words, to, len).unwrap().bytes.len(), len);
        for limit in [len - 1, len / 2, HEADER_LEN] {
            assert_eq!(as_codec(&words, to, limit).err(), Some(RecordError::Grown { limit }), "{to:?}");
        }
    }
}

#[test]
fn the_memory_follows_the_size_of_the_new_batch_and_other_tasks_run() {
    let sent = verified(of_zeros(Codec::Gzip, 3 << 20));
    let workspace = Counting::up_to(2 << 20);
    let as_codec = |codec| at_once(recompress(&sent, Compression::of(codec), 100 << 20, &workspace)).map(drop);
    assert_eq!(as_codec(Codec::Snappy), Ok(()));
    assert!(workspace.pauses() >= (3 << 20) / (16 << 10));
    assert!(matches!(as_codec(Codec::None), Err(RecordError::Memory { .. })));
}

#[test]
fn no_ratio_is_too_high() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let verified = at_once(verify_in(of_zeros(codec, 20 << 20), &Limits::PRODUCE, &Counting::up_to(2 << 20)));
        assert_eq!(verified.err(), None, "{codec:?}");
    }
}

#[test]
fn a_record_may_be_larger_than_the_memory() {
    // One record of 300 MiB, whose value is a frame of zeros many times.
    let plain = of_zeros(Codec::None, 0);
    let varint = |number: usize| (0..5).map(move |at| ((2 * number) >> (7 * at)) as u8 & 127 | u8::from(at < 4) << 7);
    let value_bytes = 300 << 20;
    let start: Vec<u8> = varint(value_bytes + 10).chain([0, 0, 0, 1]).chain(varint(value_bytes)).collect();
    let zeros = Codec::Zstd.compress(&vec![0; 1 << 20]).repeat(300);
    let parts = [&plain[..HEADER_LEN], &Codec::Zstd.compress(&start), &zeros, &Codec::Zstd.compress(&[0])];
    let mut bytes = parts.concat();
    bytes[22] |= Codec::Zstd.id();
    let batch = resealed(bytes);
    for limits in [Limits::PRODUCE, Limits::STORED] {
        assert_eq!(at_once(verify_in(batch.clone(), &limits, &Counting::up_to(2 << 20))).err(), None);
    }
}

#[test]
fn the_size_of_a_compressed_record_is_limited_exactly() {
    // The attributes, two deltas, the key with its length, the value's length and no headers.
    for (value_bytes, record_bytes) in [(10, 19), (54, 63), (55, 64), (1000, 1010), (100_000, 100_011)] {
        for codec in CODECS {
            let within = |record_bytes_max| {
                verify(of_zeros(codec, value_bytes), &Limits { record_bytes_max, ..Limits::PRODUCE }).err()
            };
            let refusal = RecordError::Record { index: 0, fault: RecordFault::TooLarge(record_bytes - 1) };
            assert_eq!(refusal.kind(), ErrorKind::InvalidRecord);
            assert_eq!(within(record_bytes), None, "{codec:?}");
            assert_eq!(within(record_bytes - 1), (codec != Codec::None).then_some(refusal), "{codec:?}");
        }
    }
}
