//! Tests of the producer state without transactions.

use super::*;

const END: Offset = Offset(i64::MAX);

/// Returns the state as it is after a restart, with all records committed.
fn restored(producers: &Producers) -> Producers {
    decode(&encode(producers, END)).expect("it was just encoded")
}

/// Returns the state without the batches that are no longer needed once all records are
/// committed, and without the parts that checkpoints leave out.
fn committed(producers: &Producers) -> Producers {
    let mut producers = producers.clone();
    producers.forget_refused();
    producers.forgotten_below = Offset::ZERO;
    producers.trim(END);
    producers
}

fn batch(producer_epoch: i16, first_sequence: i32, last_sequence: i32) -> ProducerBatch {
    ProducerBatch { producer_id: 7, producer_epoch, first_sequence, last_sequence, max_timestamp: 1 }
}

/// Checks and appends batches, given as (epoch, first, last), and returns each decision. Each
/// record takes one offset.
fn story(batches: &[(i16, i32, i32)]) -> Vec<String> {
    let mut producers = Producers::default();
    let mut end = Offset::ZERO;
    let mut told = Vec::new();
    for &(epoch, first, last) in batches {
        let batch = batch(epoch, first, last);
        told.push(match producers.check(&batch) {
            SequenceCheck::Next => {
                let count = (i64::from(last) - i64::from(first)).rem_euclid(1 << 31) + 1;
                let base = end;
                end = end.plus(count);
                producers.replay(&batch, Offset(end.0 - 1), base, 0);
                format!("at {base}")
            }
            SequenceCheck::Duplicate { base, .. } => format!("duplicate of {base}"),
            SequenceCheck::MayOvertake => {
                let mut told = producers.clone();
                told.refused(&batch, 0);
                assert_eq!(told.check(&batch), SequenceCheck::Next, "when it comes again");
                "sends again".to_owned()
            }
            SequenceCheck::OutOfOrder { expected } => format!("wants {expected}"),
            SequenceCheck::Fenced { current } => format!("fenced by {current}"),
        });
        assert_eq!(restored(&producers), committed(&producers));
    }
    told
}

#[test]
fn the_highest_serial_number_is_found_among_the_ids_of_all_owners() {
    use ids::ProducerOwner::{Nobody, Principal, TransactionalId};
    let mut producers = Producers::default();
    for (serial, owner) in (1..).zip([Principal(9), TransactionalId, Nobody, Principal(0)]) {
        producers.replay(
            &ProducerBatch { producer_id: owner.id(serial), ..batch(0, 0, 0) },
            Offset(serial),
            Offset(0),
            0,
        );
        assert_eq!(producers.serial_max(), Some(serial));
    }
}

#[test]
fn sequences_must_be_consecutive() {
    assert_eq!(story(&[(0, 0, 4), (0, 5, 5), (0, 7, 7), (0, 6, 6)]), ["at 0", "at 5", "wants 6", "at 6"]);
}

#[test]
fn a_repeat_among_the_last_five_is_answered_with_its_first_offset() {
    let mut batches: Vec<_> = (0..6).map(|n| (0, n, n)).collect();
    batches.extend([(0, 5, 5), (0, 1, 1), (0, 0, 0)]);
    assert_eq!(story(&batches)[6..], ["duplicate of 5", "duplicate of 1", "wants 6"]);
}

#[test]
fn a_part_of_a_remembered_batch_is_not_a_duplicate() {
    assert_eq!(story(&[(0, 0, 4), (0, 0, 3)]), ["at 0", "wants 5"]);
}

#[test]
fn a_new_epoch_starts_at_zero_and_fences_the_old() {
    assert_eq!(story(&[(0, 0, 0), (1, 3, 3), (1, 0, 0), (0, 1, 1)]), ["at 0", "wants 0", "at 1", "fenced by 1"]);
}

#[test]
fn an_unknown_producer_may_start_anywhere() {
    assert_eq!(story(&[(3, 42, 42), (3, 0, 0)]), ["sends again", "at 0"]);
}

#[test]
fn sequences_wrap_to_zero() {
    let top = i32::MAX;
    let mut producers = Producers::default();
    producers.replay(&batch(0, top, 1), Offset(2), Offset(0), 0);
    assert_eq!(producers.check(&batch(0, 2, 2)), SequenceCheck::Next);
    assert!(matches!(producers.check(&batch(0, top, 1)), SequenceCheck::Duplicate { base: Offset(0), .. }));
}

/// Returns the producers of a log that lost batches. The last remaining batch has epoch 2 and
/// sequence number 2.
fn after_loss() -> Producers {
    let mut producers = Producers::default();
    (0..3).for_each(|n| producers.replay(&batch(2, n, n), Offset(i64::from(n)), Offset(0), 0));
    assert_eq!(producers.check(&batch(2, 9, 9)), SequenceCheck::OutOfOrder { expected: 3 }, "nothing was lost");
    producers.note_loss();
    assert_eq!(restored(&producers), producers, "a checkpoint keeps it");
    producers
}

/// Sends batches of one record with epoch 2 and the given sequence numbers. Returns those that
/// were accepted.
fn send(producers: &mut Producers, sequences: impl IntoIterator<Item = i32>, now_ms: i64) -> Vec<i32> {
    let mut accepted = Vec::new();
    for sequence in sequences {
        let batch = batch(2, sequence, sequence);
        if producers.check(&batch) == SequenceCheck::Next {
            producers.replay(&batch, Offset(100 + i64::from(sequence)), Offset(0), now_ms);
            accepted.push(sequence);
        } else {
            producers.refused(&batch, now_ms);
        }
    }
    accepted
}

#[test]
fn a_producer_continues_after_lost_batches() {
    let mut producers = after_loss();
    assert_eq!(producers.check(&batch(3, 4, 4)), SequenceCheck::MayOvertake, "its first batches may be lost");
    assert!(matches!(producers.check(&batch(2, 2, 2)), SequenceCheck::Duplicate { base: Offset(2), .. }));
    assert_eq!(producers.check(&batch(2, 1, 2)), SequenceCheck::OutOfOrder { expected: 3 }, "it is behind");
    assert!(matches!(producers.check(&batch(1, 3, 3)), SequenceCheck::Fenced { current: 2 }));
    assert_eq!(send(&mut producers, 9..14, 0), [0; 0]);
    assert_eq!(send(&mut producers, 9..14, 0), [9, 10, 11, 12, 13]);
    assert!(matches!(producers.check(&batch(2, 9, 9)), SequenceCheck::Duplicate { base: Offset(109), .. }));
}

#[test]
fn a_batch_is_never_appended_before_an_older_one() {
    // The first batch was refused before the partition was open, so the partition does not know
    // of it.
    let mut producers = after_loss();
    assert_eq!(send(&mut producers, 10..14, 0), [0; 0]);
    assert_eq!(send(&mut producers, 9..14, 0), [9, 10, 11, 12, 13]);

    // The first batch is refused again because the disk is full, and the others are not.
    let mut producers = after_loss();
    assert_eq!(send(&mut producers, 10..14, 0), [0; 0]);
    producers.refused(&batch(2, 9, 9), 0);
    assert_eq!(send(&mut producers, 10..14, 0), [0; 0]);
    assert_eq!(send(&mut producers, 9..14, 0), [9, 10, 11, 12, 13]);

    // An unknown producer must also send its oldest refused batch first.
    let mut producers = Producers::default();
    producers.refused(&batch(2, 0, 0), 0);
    assert_eq!(send(&mut producers, 1..5, 0), [0; 0]);
    assert_eq!(send(&mut producers, 1..5, 0), [0; 0]);
    assert_eq!(send(&mut producers, 0..5, 0), [0, 1, 2, 3, 4]);
}

#[test]
fn a_refused_batch_that_is_not_repeated_is_forgotten() {
    let mut producers = after_loss();
    assert_eq!(send(&mut producers, 9..11, 0), [0; 0]);
    assert_eq!(send(&mut producers, 20..22, SILENCE_MS - 1), [0; 0]);
    assert_eq!(send(&mut producers, 20..22, SILENCE_MS - 1), [0; 0]);
    assert_eq!(send(&mut producers, 20..22, SILENCE_MS), [0; 0]);
    assert_eq!(send(&mut producers, 20..22, SILENCE_MS), [20, 21]);
    for id in 0..REFUSED_MAX as i64 + 10 {
        producers.refused(&ProducerBatch { producer_id: 100 + id, ..batch(0, 1, 1) }, id);
    }
    assert_eq!(producers.refused.len(), REFUSED_MAX);
    assert_eq!(producers.refused.keys().next(), Some(&110), "the oldest one was forgotten");
    producers.expire(SILENCE_MS + 20, i64::MAX);
    assert_eq!(producers.refused.keys().next(), Some(&121));
}

#[test]
fn a_sequence_is_ahead_by_less_than_half_of_the_range() {
    assert!(is_ahead(1, 0) && is_ahead(i32::MAX / 2, 0) && is_ahead(0, i32::MAX) && is_ahead(5, i32::MAX - 5));
    assert!(!is_ahead(0, 0) && !is_ahead(0, 1) && !is_ahead(i32::MAX, 0) && !is_ahead(i32::MAX - 5, 5));
}

#[test]
fn a_truncation_restores_epoch_and_sequence() {
    let mut producers = Producers::default();
    // The first two batches are committed. Then come more than are remembered, in a new epoch.
    (0..2).for_each(|n| producers.replay(&batch(0, n, n), Offset(i64::from(n)), Offset(0), 0));
    (0..7).for_each(|n| producers.replay(&batch(1, n, n), Offset(i64::from(n) + 2), Offset(2), 0));
    assert_eq!(producers.check(&batch(0, 2, 2)), SequenceCheck::Fenced { current: 1 });
    producers.truncate(Offset(2));
    assert_eq!(producers.check(&batch(0, 2, 2)), SequenceCheck::Next);
    assert_eq!(producers.check(&batch(0, 9, 9)), SequenceCheck::OutOfOrder { expected: 2 });
    assert!(matches!(producers.check(&batch(0, 0, 0)), SequenceCheck::Duplicate { base: Offset(0), .. }));
    producers.truncate(Offset(0));
    assert!(producers.is_empty(), "the producer had not written anything there");
}

/// Appends one batch of a producer at this offset and time.
fn write(producers: &mut Producers, producer_id: i64, offset: usize, now_ms: i64) {
    let batch = ProducerBatch { producer_id, ..batch(0, offset as i32, offset as i32) };
    producers.replay(&batch, Offset(offset as i64), Offset(0), now_ms);
}

#[test]
fn a_silent_producer_among_many_is_remembered_until_it_expires() {
    const DAY_MS: i64 = 24 * 3_600_000;
    let mut producers = Producers::default();
    write(&mut producers, 0, 0, 0);
    (1..25_000).for_each(|n| write(&mut producers, n as i64, n, DAY_MS - 1));
    producers.expire(DAY_MS - 1, DAY_MS);
    let repeated = ProducerBatch { producer_id: 0, ..batch(0, 0, 0) };
    assert!(matches!(producers.check(&repeated), SequenceCheck::Duplicate { base: Offset(0), .. }));
    assert_eq!(restored(&producers), committed(&producers), "the order is restored, too");
    producers.expire(DAY_MS, DAY_MS);
    assert_eq!((producers.check(&repeated), producers.by_last.len()), (SequenceCheck::Next, 24_999));
}

#[test]
fn beyond_the_limit_the_least_recent_producer_is_forgotten_and_logged() {
    let (mut producers, logged) = (Producers::default(), Limit::PartitionProducers.count());
    (0..PRODUCERS_MAX).for_each(|n| write(&mut producers, n as i64, n, 0));
    // Producer 0 is the oldest but appends again.
    write(&mut producers, 0, PRODUCERS_MAX, 0);
    assert_eq!(Limit::PartitionProducers.count(), logged);
    write(&mut producers, -1, PRODUCERS_MAX + 1, 0);
    assert!(producers.by_id.contains_key(&0) && !producers.by_id.contains_key(&1));
    assert_eq!(Limit::PartitionProducers.count(), logged + 1);
    assert_eq!(producers.by_id.len(), PRODUCERS_MAX);
}

#[test]
fn a_producer_takes_little_memory_once_its_batches_are_committed() {
    let mut producers = Producers::default();
    (0..5_000).for_each(|n| write(&mut producers, 7, n, 0));
    assert_eq!(producers.by_id[&7].batches.len(), 5_000);
    producers.trim(END);
    let batches = &producers.by_id[&7].batches;
    assert_eq!(batches.len(), BATCHES_KEPT);
    assert!(batches.capacity() <= 4 * BATCHES_KEPT, "{} places", batches.capacity());
}

#[test]
fn idle_producers_expire() {
    let mut producers = Producers::default();
    producers.replay(&batch(0, 0, 0), Offset(0), Offset(0), 1_000);
    producers.expire(1_999, 1_000);
    assert!(!producers.is_empty());
    producers.expire(2_000, 1_000);
    assert!(producers.is_empty());
}
