//! Compares the batches that the source and the copy have for the same offsets.
//!
//! The batches must be equal, except for their leader epochs. In a compacted topic, each side may
//! have removed other records. Records at the same offset must then be equal, and the keys of the
//! others are listed for the client, which checks that later records replace them. After a
//! promotion, clients may have replaced or deleted any record that only the source still has.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use ailurus_base::crc;
use ailurus_client::AbortFilter;
use ailurus_client::admin::mirrors::{IN_MIRROR, IN_SOURCE, IS_TOMBSTONE};
use ailurus_model::Offset;
use ailurus_partition::Background;
use ailurus_record::header::CRC_START;
use ailurus_record::{Limits, Record, RecordError, read_records};
use ailurus_wire::verify_mirror::VerifyMirrorResponse;
use bytes::Bytes;

use crate::copy::batches::SourceBatch;

/// Maximum number of differences that one response describes.
const DIFFERENCES_MAX: usize = 5;
/// The sizes in bytes that are reserved for a compressed record, one after the other until it fits.
/// A small broker cannot reserve the last ones.
const RECORD_BYTES: [usize; 5] = [64 << 10, 256 << 10, 1 << 20, 4 << 20, 16 << 20];

/// A batch of one side, and whether its transaction was aborted.
pub(super) type SideBatch = (SourceBatch, bool);

/// The digests of a record.
#[derive(Clone, Copy, PartialEq, Eq)]
struct RecordDigest {
    key: Option<u64>,
    whole: u64,
    is_tombstone: bool,
}

/// The results for the part of a partition that one request covers.
pub(crate) struct Comparison {
    pub(crate) response: VerifyMirrorResponse,
    /// See [`VerifyMirrorResponse::keys`].
    pub(crate) keys: Vec<u8>,
    /// The offset of each record in `keys`.
    pub(crate) key_offsets: Vec<Offset>,
    /// The first offset at which the sides have other records.
    pub(crate) mismatch: Option<Offset>,
    is_promoted: bool,
    wants_keys: bool,
}

/// Marks the batches of the `aborted` transactions.
pub(super) fn with_outcomes(batches: Vec<SourceBatch>, mut aborted: AbortFilter) -> Vec<SideBatch> {
    let mark = |batch: SourceBatch| {
        let is_aborted = aborted.is_aborted(&batch.header);
        (batch, is_aborted)
    };
    batches.into_iter().map(mark).collect()
}

impl Comparison {
    pub(super) fn new(is_compacted: bool, is_promoted: bool, wants_keys: bool) -> Self {
        Comparison {
            response: VerifyMirrorResponse { is_compacted, ..Default::default() },
            keys: Vec::new(),
            key_offsets: Vec::new(),
            mismatch: None,
            is_promoted,
            wants_keys,
        }
    }

    /// Returns whether there is neither a difference nor a key that may turn out to be one.
    pub(super) fn finds_nothing(&self) -> bool {
        self.response.differences.is_empty() && self.keys.is_empty()
    }

    /// Records a difference.
    pub(super) fn differs(&mut self, text: String) {
        if self.response.differences.len() < DIFFERENCES_MAX {
            self.response.differences.push(text.into());
        }
    }

    /// Records that the sides have other records at `offset`.
    fn mismatches(&mut self, offset: i64, text: String) {
        self.mismatch.get_or_insert(Offset(offset));
        self.differs(text);
    }

    /// Compares the batches of the two sides for the same offsets. Either side may have erased the
    /// records before `start`.
    pub(super) async fn add(&mut self, source: Vec<SideBatch>, mirror: Vec<SideBatch>, start: Offset) {
        let mut pairs = BTreeMap::<i64, (Option<SideBatch>, Option<SideBatch>)>::new();
        for batch in source {
            self.response.batches += 1;
            self.response.size_bytes += batch.0.bytes.len() as i64;
            pairs.entry(batch.0.header.base_offset).or_default().0 = Some(batch.clone());
        }
        for batch in mirror {
            pairs.entry(batch.0.header.base_offset).or_default().1 = Some(batch.clone());
        }
        for (offset, (source, mirror)) in pairs {
            let is_equal = source.as_ref().map(content) == mirror.as_ref().map(content);
            let is_cut = offset < start.0 && !is_equal;
            let VerifyMirrorResponse { source_checksum, mirror_checksum, .. } = &mut self.response;
            for (sum, batch) in [(source_checksum, &source), (mirror_checksum, &mirror)] {
                *sum = sum.wrapping_add(batch.as_ref().filter(|_| !is_cut).map_or(0, |(batch, _)| checksum(batch)));
            }
            match (self.response.is_compacted || is_cut, is_equal, &source, &mirror) {
                (true, false, ..) => self.add_records(offset, [source, mirror], start).await,
                (true, true, ..) if self.wants_keys => self.add_records(offset, [source, mirror], start).await,
                (_, true, ..) => {}
                (.., None) => self.mismatches(offset, format!("only the source has the batch at offset {offset}")),
                (_, _, None, _) => self.mismatches(offset, format!("only the mirror has the batch at offset {offset}")),
                _ => self.mismatches(offset, format!("the batches at offset {offset} differ")),
            }
            ailurus_rt::yield_if_needed().await;
        }
    }

    async fn add_records(&mut self, base: i64, sides: [Option<SideBatch>; 2], start: Offset) {
        let mut pairs = BTreeMap::<i64, [Option<RecordDigest>; 2]>::new();
        let is_equal = sides[0].as_ref().map(content) == sides[1].as_ref().map(content);
        for (side, batch) in sides.into_iter().enumerate() {
            let Some((batch, false)) = batch.filter(|(batch, _)| !batch.header.is_control()) else { continue };
            let add = |record: Record| pairs.entry(record.offset.0).or_default()[side] = Some(digest(&record));
            if let Err(error) = visit_records(&batch.bytes, add).await {
                let text = format!("the records of the batch at offset {base} cannot be compared: {error}");
                return if is_equal { self.differs(text) } else { self.mismatches(base, text) };
            }
        }
        for (offset, pair) in pairs.split_off(&start.0) {
            let (record, sides) = match pair {
                [source, mirror]
                    if source != mirror && (!self.response.is_compacted || source.and(mirror).is_some()) =>
                {
                    self.mismatches(offset, format!("the records at offset {offset} differ"));
                    continue;
                }
                [Some(record), Some(_)] => (record, IN_SOURCE | IN_MIRROR),
                [Some(record), None] if self.is_promoted => (record, IN_SOURCE | IN_MIRROR),
                [Some(record), None] => (record, IN_SOURCE),
                [None, Some(record)] => (record, IN_MIRROR),
                [None, None] => unreachable!("each offset has a record"),
            };
            self.wants_keys |= sides != IN_SOURCE | IN_MIRROR;
            // Compaction removes all records without a key.
            if let Some(key) = record.key.filter(|_| self.wants_keys) {
                self.key_offsets.push(Offset(offset));
                self.keys.extend(key.to_be_bytes());
                self.keys.push(sides | if record.is_tombstone { IS_TOMBSTONE } else { 0 });
            }
        }
    }
}

/// Calls `visit` with each record of a batch, with some of them more than once.
async fn visit_records(batch: &Bytes, mut visit: impl FnMut(Record)) -> Result<(), RecordError> {
    let mut outcome = Ok(());
    for bytes_max in RECORD_BYTES {
        outcome = read_records(batch, &Limits::STORED, bytes_max, &Background, &mut visit).await;
        if !matches!(outcome, Err(RecordError::TooLarge { .. })) {
            break;
        }
    }
    outcome
}

/// Returns everything of a batch that both sides must have in common, beside its offset.
fn content((batch, is_aborted): &SideBatch) -> (&[u8], bool) {
    (&batch.bytes[CRC_START..], *is_aborted)
}

/// Returns a checksum of the offset and the verified CRC of a batch.
fn checksum(SourceBatch { header, .. }: &SourceBatch) -> i64 {
    let of_offset = crc::crc32c_append(header.crc, &header.base_offset.to_be_bytes());
    (u64::from(of_offset) << 32 | u64::from(header.crc)).cast_signed()
}

fn digest(record: &Record) -> RecordDigest {
    let key = record.key.as_deref().map(ailurus_security::sealed::digest);
    let mut whole = DefaultHasher::new();
    (record.timestamp, &record.key, &record.value).hash(&mut whole);
    record.headers.iter().for_each(|header| header.hash(&mut whole));
    RecordDigest { key, whole: whole.finish(), is_tombstone: record.value.is_none() }
}
