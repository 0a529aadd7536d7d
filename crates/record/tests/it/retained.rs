//! Compares the rewrite for compaction with filtering a list.

use ailurus_model::{Offset, Term};
use ailurus_record::{
    BatchBuilder, BatchHeader, Codec, Judge, Limits, RecordError, RecordFacts, Retained, Unlimited, at_once, crc_ok,
    retain, verify,
};
use proptest::prelude::*;

use crate::workspace::Counting;
use crate::{codec, fill, plains, read, windows};

/// Keeps records by offset, and checks the keys that it receives.
struct Model<'a, F> {
    keys: std::slice::Iter<'a, (i64, crate::Plain)>,
    key: Option<Vec<u8>>,
    stays: F,
}

impl<F: FnMut(i64) -> bool> Judge for Model<'_, F> {
    fn key(&mut self, piece: &[u8]) {
        self.key.get_or_insert_default().extend_from_slice(piece);
    }

    fn keeps(&mut self, record: &RecordFacts) -> bool {
        let (offset, expected) = self.keys.next().expect("no more records than there are");
        assert_eq!((record.offset.0, record.timestamp), (*offset, expected.timestamp));
        assert_eq!((record.has_key, record.has_value), (expected.key.is_some(), expected.value.is_some()));
        assert_eq!(self.key.take().unwrap_or_default(), expected.key.clone().unwrap_or_default());
        (self.stays)(record.offset.0)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn retain_removes_records_and_keeps_the_header(
        codec in codec(), records in plains(25), mask in any::<u32>(), again in any::<u32>(),
        horizon in 0..1i64 << 41, append_time in any::<bool>(), window_bytes in windows(),
    ) {
        let mut builder = BatchBuilder::new().codec(codec).at(Offset(1000), Term(2)).producer(8, 1, i32::MAX - 3);
        if append_time {
            builder = builder.log_append_time(77);
        }
        let mut bytes = fill(builder, &records);
        let before = BatchHeader::parse(&bytes).unwrap();
        let mut expected = read(&bytes);
        // Rewrite twice, because it must be possible to rewrite a rewritten batch.
        for mask in [mask, mask & again] {
            let stays = |offset: i64| mask >> (offset - 1000) & 1 == 1;
            let had_horizon = BatchHeader::parse(&bytes).unwrap().delete_horizon();
            let (before_read, noted) = (expected.clone(), horizon);
            let all = expected.iter().all(|(offset, _)| stays(*offset));
            expected.retain(|(offset, _)| stays(*offset));
            let horizon = expected.iter().any(|(_, r)| r.value.is_none()).then_some(horizon);
            let unchanged = all && !expected.is_empty() && (horizon.is_none() || had_horizon.is_some());
            let limits = Limits { window_bytes, ..Limits::STORED };
            let mut judge = Model { keys: before_read.iter(), key: None, stays };
            bytes = match at_once(retain(&bytes, &limits, &Unlimited, noted, u32::MAX, &mut judge)).unwrap() {
                Retained::Unchanged => { prop_assert!(unchanged); bytes }
                Retained::Rewritten(new) => { prop_assert!(!unchanged && !expected.is_empty()); new }
                Retained::Emptied(new) => { prop_assert!(expected.is_empty()); new }
            };
            prop_assert!(crc_ok(&bytes));
            prop_assert_eq!(read(&bytes), expected.clone());
            let after = BatchHeader::parse(&bytes).unwrap();
            prop_assert_eq!(after.last_offset(), before.last_offset());
            prop_assert_eq!(after.last_sequence(), before.last_sequence());
            prop_assert_eq!((after.base_offset, after.base_sequence), (before.base_offset, before.base_sequence));
            prop_assert_eq!((after.producer_id, after.producer_epoch), (before.producer_id, before.producer_epoch));
            prop_assert_eq!(after.partition_leader_epoch, before.partition_leader_epoch);
            prop_assert_eq!(after.timestamp_type(), before.timestamp_type());
            prop_assert_eq!(after.codec().unwrap(), if expected.is_empty() { Codec::None } else { codec });
            if !expected.is_empty() {
                prop_assert_eq!(after.delete_horizon(), had_horizon.or(horizon));
                prop_assert_eq!(after.max_timestamp, expected.iter().map(|(_, r)| r.timestamp).max().unwrap());
            }
        }
    }
}

/// Keeps every second record.
#[derive(Default)]
pub(crate) struct Alternate(bool);

impl Judge for Alternate {
    fn key(&mut self, _: &[u8]) {}

    fn keeps(&mut self, _: &RecordFacts) -> bool {
        self.0 = !self.0;
        self.0
    }
}

/// 64 MiB of records, compressed to a few hundred KB, are rewritten with the memory of one decoder
/// and one encoder, and with many pauses.
#[test]
fn a_batch_is_rewritten_in_a_fraction_of_its_decompressed_size() {
    let mut builder = BatchBuilder::new().codec(Codec::Zstd);
    for n in 0..64 * 1024u32 {
        builder.push(0, Some(&n.to_le_bytes()), Some(&[7; 1000]), &[]);
    }
    let batch = builder.build();
    let workspace = Counting::up_to(8 << 20);
    let retained =
        at_once(retain(&batch, &Limits::STORED, &workspace, 0, u32::MAX, &mut Alternate::default())).unwrap();
    let Retained::Rewritten(half) = retained else { panic!("half of the records go") };
    assert_eq!(BatchHeader::parse(&half).unwrap().records_count, 32 * 1024);
    assert!(
        workspace.asked().len() == 2 && workspace.pauses() > 2000,
        "{:?}, {}",
        workspace.asked(),
        workspace.pauses()
    );
    assert_eq!(read(&half).len(), 32 * 1024);

    let workspace = Counting::up_to(1 << 20);
    let refused = at_once(retain(&batch, &Limits::STORED, &workspace, 0, u32::MAX, &mut Alternate::default()));
    assert_eq!(refused, Err(RecordError::Memory { needed: workspace.asked()[0] }));
}

/// Repetitions at a large distance compress well only with a large window, which a rewrite does not
/// use.
#[test]
fn a_batch_grows_as_far_as_the_memory_and_its_topic_allow() {
    let mut state = 1u32;
    let noise = std::iter::repeat_with(|| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 24) as u8
    });
    let noise: Vec<u8> = noise.take(3 << 20).collect();
    let mut builder = BatchBuilder::new();
    for n in 0..12u8 {
        builder.push(0, Some(&[n]), Some(&noise), &[]);
    }
    let plain = builder.build();
    let mut bytes = plain[..ailurus_record::HEADER_LEN].to_vec();
    let mut encoder = zstd::stream::write::Encoder::new(bytes, 3).unwrap();
    encoder.window_log(24).unwrap();
    encoder.long_distance_matching(true).unwrap();
    std::io::Write::write_all(&mut encoder, &plain[ailurus_record::HEADER_LEN..]).unwrap();
    bytes = encoder.finish().unwrap();
    bytes[22] |= Codec::Zstd.id();
    let batch = crate::hostile::resealed(bytes);
    assert!(batch.len() < 4 << 20);
    verify(batch.clone(), &Limits::PRODUCE).unwrap();
    let within = |bytes| {
        let workspace = crate::workspace::Counting::up_to(bytes);
        at_once(retain(&batch, &Limits::STORED, &workspace, 0, u32::MAX, &mut Alternate::default()))
    };
    assert!(matches!(within(32 << 20), Err(RecordError::Memory { .. })));
    assert!(matches!(within(64 << 20), Ok(Retained::Rewritten(grown)) if grown.len() > 4 * batch.len()));
    let limited = at_once(retain(&batch, &Limits::STORED, &Unlimited, 0, 8 << 20, &mut Alternate::default()));
    assert!(matches!(limited, Err(RecordError::Grown { .. })));
}
