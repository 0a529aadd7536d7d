//! Checks the batches of a fetch response. These are pure functions.

use ailurus_model::Offset;
use ailurus_record::header::MAGIC;
use ailurus_record::{
    BatchHeader, HEADER_LEN, MarkerRecord, TransactionOutcome, clear_codec_if_empty, crc_ok, is_filler,
};
use bytes::Bytes;

use crate::messages::{CopyFault, FaultKind};

/// The position of the magic byte, which is the same in all of Kafka's message formats.
const MAGIC_AT: usize = 16;
/// Offsets from here on are refused. The fillers for a larger gap would take too long.
pub(crate) const OFFSET_MAX: Offset = Offset(1 << 50);

/// A whole batch of the source.
#[derive(Clone, Debug)]
pub(crate) struct SourceBatch {
    pub(crate) header: BatchHeader,
    pub(crate) bytes: Bytes,
}

impl SourceBatch {
    /// Returns a valid batch in the form in which reads of the copy return it, so that the two
    /// sides compare as equal.
    fn new(mut bytes: Bytes) -> Self {
        clear_codec_if_empty(&mut bytes);
        SourceBatch { header: BatchHeader::parse(&bytes).expect("the batch is valid"), bytes }
    }

    /// Returns whether the source has removed whole batches between the offset `end` and this one.
    pub(crate) fn follows_gap(&self, end: Offset) -> bool {
        self.header.base_offset > end.0 || is_filler(&self.bytes)
    }

    /// Returns whether the source has removed records from the batch.
    pub(crate) fn lacks_records(&self) -> bool {
        i64::from(self.header.records_count) < self.header.offsets_count()
    }

    /// Returns whether the batch is a marker that aborts a transaction.
    pub(crate) fn is_abort(&self) -> bool {
        MarkerRecord::of(&self.bytes).is_some_and(|marker| marker.outcome == TransactionOutcome::Abort)
    }
}

/// Returns the whole batches in `records`, which were fetched from the offset `from` of a log that
/// ends at about `end`. The list ends before the first invalid batch, whose fault is returned, too.
pub(crate) fn split(records: &Bytes, from: Offset, end: Offset) -> (Vec<SourceBatch>, Option<CopyFault>) {
    let (mut batches, mut at) = (Vec::<SourceBatch>::new(), 0);
    loop {
        let next = batches.last().map_or(from, |last| last.header.next_offset());
        let damaged = |why: &str| Some(FaultKind::Damaged.because(format_args!("the batch at offset {next} {why}")));
        let header = match next_header(&records[at..]) {
            Ok(Some(header)) => header,
            Ok(None) => break,
            Err(why) => return (batches, damaged(&why)),
        };
        // The checksum does not cover the base offset, so either of two batches may have a wrong
        // one.
        let overlaps = !batches.is_empty() && header.base_offset < next.0;
        // A broker may read its end earlier than the records, so a batch may lie beyond the end.
        // A batch after a gap must not.
        let is_beyond = header.base_offset > next.0 && header.next_offset() > end;
        if overlaps || header.base_offset < 0 || header.next_offset() <= from || is_beyond {
            batches.pop_if(|_| overlaps);
            return (batches, damaged(&format!("claims offset {}", header.base_offset)));
        }
        batches.push(SourceBatch::new(records.slice(at..at + header.size_in_bytes())));
        at += header.size_in_bytes();
    }
    // No later batch has confirmed the gap before the last one. The next response begins with it.
    if let [.., before, last] = &batches[..]
        && last.header.base_offset > before.header.next_offset().0
        && last.header.next_offset() < end
    {
        batches.pop();
    }
    (batches, None)
}

/// Returns the header of the valid batch at the start of `bytes`, or `None` if it is incomplete.
fn next_header(bytes: &[u8]) -> Result<Option<BatchHeader>, String> {
    match bytes.get(MAGIC_AT).map(|magic| *magic as i8) {
        Some(0 | 1) => return Err("has the message format of Kafka before 0.11".to_owned()),
        Some(magic) if magic != MAGIC => return Err(format!("has the unknown format {magic}")),
        _ if bytes.len() < HEADER_LEN => return Ok(None),
        _ => {}
    }
    let header = BatchHeader::parse(bytes).map_err(|error| format!("is malformed: {error}"))?;
    match bytes.get(..header.size_in_bytes()) {
        None => Ok(None),
        Some(batch) if !crc_ok(batch) => Err("does not match its checksum".to_owned()),
        Some(_) => header.codec().map(|_| Some(header)).map_err(|error| format!("is malformed: {error}")),
    }
}

/// Returns whether `first`, which the source has returned for the last offset of the batch `own`,
/// shows that the source still has the same log. Each side compacts by itself, so a compacted topic
/// may have fewer records of the batch, or none.
pub(crate) fn confirms(first: &BatchHeader, own: &BatchHeader, is_compacted: bool) -> bool {
    if first.base_offset >= own.next_offset().0 {
        return is_compacted;
    }
    let identity = |it: &BatchHeader| (it.base_offset, it.last_offset_delta, it.producer_id, it.base_sequence);
    let was_rewritten =
        |it: &BatchHeader| i64::from(it.records_count) < it.offsets_count() || it.delete_horizon().is_some();
    // Redpanda's compaction turns the batches of committed transactions into ordinary ones.
    let is_converted = is_compacted && first.is_transactional() != own.is_transactional();
    identity(first) == identity(own)
        && (first.crc == own.crc || is_converted || was_rewritten(first) || was_rewritten(own))
}

#[cfg(test)]
mod tests {
    use ailurus_model::Term;
    use ailurus_record::BatchBuilder;

    use super::*;

    fn batch(base: i64, values: &[&str]) -> Vec<u8> {
        let mut builder = BatchBuilder::new().at(Offset(base), Term(1));
        values.iter().for_each(|value| _ = builder.push(5, None, Some(value.as_bytes()), &[]));
        builder.build().to_vec()
    }

    fn outcome(parts: &[Vec<u8>], from: i64) -> (Vec<i64>, String) {
        let (batches, fault) = split(&parts.concat().into(), Offset(from), Offset(100));
        (batches.iter().map(|it| it.header.base_offset).collect(), fault.map(|it| it.reason).unwrap_or_default())
    }

    #[test]
    fn gaps_and_an_incomplete_last_batch_are_no_faults() {
        let cut = batch(30, &["d"])[..63].to_vec();
        let parts = [batch(4, &["a", "b"]), batch(20, &["c"]), batch(21, &["d"]), cut];
        assert_eq!(outcome(&parts, 5), (vec![4, 20, 21], String::new()));
    }

    #[test]
    fn a_last_batch_after_a_gap_waits_for_the_next_response() {
        assert_eq!(outcome(&[batch(4, &["a"]), batch(20, &["b"])], 4), (vec![4], String::new()));
        assert_eq!(outcome(&[batch(20, &["b"])], 5).0, [20]);
        assert_eq!(outcome(&[batch(4, &["a"]), batch(99, &["b"])], 4).0, [4, 99], "the end of the log confirms it");
    }

    #[test]
    fn batches_may_continue_beyond_the_end_that_the_response_names() {
        assert_eq!(outcome(&[batch(99, &["a"]), batch(100, &["b"])], 99), (vec![99, 100], String::new()));
    }

    #[test]
    fn the_batches_before_a_damaged_one_are_returned_with_the_reason() {
        let changed = |at: usize, byte: u8| {
            let mut bytes = batch(1, &["b"]);
            bytes[at] = byte;
            outcome(&[batch(0, &["a"]), bytes, batch(2, &["c"])], 0)
        };
        assert_eq!(changed(64, 0xff), (vec![0], "the batch at offset 1 does not match its checksum".into()));
        assert_eq!(changed(16, 1).1, "the batch at offset 1 has the message format of Kafka before 0.11");
        assert_eq!(changed(6, 1), (vec![0], "the batch at offset 1 claims offset 257".into()));
        assert_eq!(changed(7, 50).0, [0], "a wrong offset below the end shows in the next batch");
    }

    #[test]
    fn only_the_same_batch_or_its_remains_confirm_a_log() {
        let header = |base, values: &[&str]| BatchHeader::parse(&batch(base, values)).unwrap();
        let own = header(4, &["a", "b"]);
        assert!(confirms(&own, &own, false));
        assert!(confirms(&BatchHeader { records_count: 1, crc: 1, ..own }, &own, true));
        let transactional = BatchHeader { attributes: own.attributes | 0x10, crc: 1, ..own };
        assert!(confirms(&own, &transactional, true) && !confirms(&own, &transactional, false));
        assert!(confirms(&header(9, &["c"]), &own, true) && !confirms(&header(9, &["c"]), &own, false));
        assert!(!confirms(&header(4, &["a", "x"]), &own, true) && !confirms(&header(5, &["b"]), &own, true));
    }
}
