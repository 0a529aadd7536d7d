//! The root of a partition's list of objects. Each control entry of the tier has a whole root, and
//! replaces the previous one.

use ailurus_model::{Format, Offset, ReplicaId, Term, TopicIdPartition};
use bytes::{Buf, BufMut, Bytes};

use crate::row::{TierRow, are_consecutive, decode_rows, encode_rows, recount};

pub(crate) const FORMAT_VERSION: u8 = Format::Tier.only_version() as u8;
/// Leader epochs in a root. The oldest ones are forgotten beyond this number.
const EPOCHS_MAX: usize = 256;
/// The position of the number of epochs in an encoded root, and the size of each epoch.
const EPOCH_COUNT_POSITION: usize = 25;
const EPOCH_BYTES: usize = 12;
/// The bit in the number of epochs which says that the root has a [`TierCompaction`].
const HAS_COMPACTION: u16 = 1 << 15;

/// The state of compaction in a tier. Topics without compaction have the default value.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct TierCompaction {
    /// Each record before this offset was compared with all older ones.
    pub clean_below: Offset,
    /// When all tombstones that the last pass has kept may expire, or 0 if there are none.
    pub expiry_ms: i64,
    /// The number of objects that compaction has written. A cached row is valid only while this
    /// number is unchanged.
    pub steps: u64,
    /// The end of the log when the tier began. Each replica has compacted the earlier records by
    /// itself, so a value on one replica may lack its tombstone on another.
    pub diverse_below: Offset,
    /// The only replica that may upload the records before `diverse_below`.
    pub source: ReplicaId,
}

impl TierCompaction {
    fn encode(&self, out: &mut Vec<u8>) {
        for field in [self.clean_below.0, self.expiry_ms, self.diverse_below.0] {
            out.put_i64_le(field);
        }
        out.put_u64_le(self.steps);
        out.put_u64_le(self.source.0);
    }

    fn decode(bytes: &mut &[u8]) -> Option<TierCompaction> {
        let [clean_below, expiry_ms, diverse_below] = [(); 3].map(|()| bytes.try_get_i64_le().ok());
        let (clean_below, expiry_ms, diverse_below) = (Offset(clean_below?), expiry_ms?, Offset(diverse_below?));
        let (steps, source) = (bytes.try_get_u64_le().ok()?, ReplicaId(bytes.try_get_u64_le().ok()?));
        Some(TierCompaction { clean_below, expiry_ms, steps, diverse_below, source })
    }
}

/// The records of a partition that are in the object store.
///
/// Invariants: the rows are consecutive, the first one contains `start`, and the rows of shared
/// objects come last.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TierRoot {
    partition: TopicIdPartition,
    start: Offset,
    rows: Vec<TierRow>,
    /// Each leader epoch with records, and the offset of its first one.
    epochs: Vec<(Term, Offset)>,
    /// When an upload last included all stable records, or the tier began.
    pub(crate) caught_up_ms: i64,
    /// When the first of the shared rows was uploaded.
    pub(crate) shared_since_ms: i64,
    compaction: TierCompaction,
}

impl TierRoot {
    /// Returns a tier without records, whose first upload begins at `start`.
    pub fn empty(partition: TopicIdPartition, start: Offset, now_ms: i64) -> TierRoot {
        let (rows, epochs, compaction) = Default::default();
        TierRoot { partition, start, rows, epochs, caught_up_ms: now_ms, shared_since_ms: 0, compaction }
    }

    /// Returns the partition.
    pub fn partition(&self) -> TopicIdPartition {
        self.partition
    }

    /// Returns the first offset that is retained.
    pub fn start(&self) -> Offset {
        self.start
    }

    /// Returns the offset after the last uploaded record, or the start if there is none.
    pub fn end(&self) -> Offset {
        self.rows.last().map_or(self.start, |last| last.end)
    }

    /// Returns the top rows of the list.
    pub fn rows(&self) -> &[TierRow] {
        &self.rows
    }

    /// Returns the rows in objects of this partition alone, and those in shared objects.
    pub fn own_and_shared(&self) -> (&[TierRow], &[TierRow]) {
        self.rows.split_at(self.rows.partition_point(|row| !row.object().is_shared()))
    }

    /// Returns the offset from which an object of this partition alone continues the list.
    pub fn own_end(&self) -> Offset {
        self.own_and_shared().0.last().map_or(self.start, |last| last.end)
    }

    /// Returns when an upload last included all stable records, in milliseconds since 1970.
    pub fn caught_up_ms(&self) -> i64 {
        self.caught_up_ms
    }

    /// Returns the state of compaction.
    pub fn compaction(&self) -> TierCompaction {
        self.compaction
    }

    /// Returns the state of compaction in an encoded root if it has one, without decoding the rows.
    pub fn compaction_in(encoded: &[u8]) -> Option<TierCompaction> {
        let mut bytes = encoded.get(EPOCH_COUNT_POSITION..)?;
        let count = bytes.try_get_u16_le().ok().filter(|count| count & HAS_COMPACTION != 0)?;
        TierCompaction::decode(&mut bytes.get(usize::from(count & !HAS_COMPACTION) * EPOCH_BYTES..)?)
    }

    /// Returns the root with another state of compaction.
    #[must_use]
    pub fn with_compaction(self, compaction: TierCompaction) -> TierRoot {
        TierRoot { compaction, ..self }
    }

    /// Returns whether only [`TierCompaction::source`] may continue the list. Another leader begins
    /// it again, so no replica may delete a record because of this list.
    pub fn is_tentative(&self) -> bool {
        self.end() < self.compaction.diverse_below
    }

    /// Returns the root with only the given first `rows`, which end at `end`.
    pub(crate) fn shortened(&self, rows: Vec<TierRow>, end: Offset) -> TierRoot {
        let mut root = TierRoot { rows, ..self.clone() };
        assert!(root.is_valid() && root.end() == end, "{root:?} does not end at {end}");
        root.epochs.retain(|(_, first)| *first < end);
        root
    }

    /// Returns the root without its shared rows. It keeps their epochs.
    pub(crate) fn with_own_rows_only(mut self) -> TierRoot {
        self.rows.retain(|row| !row.object().is_shared());
        self
    }

    /// Returns the same list with a root in which no lost row continues across `offset`.
    #[must_use]
    pub fn with_lost_split(mut self, offset: Offset) -> TierRoot {
        let is_across = |row: &TierRow| row.is_lost() && row.base.max(self.start) < offset && offset < row.end;
        if let Some(place) = self.rows.iter().position(is_across) {
            let row = self.rows[place];
            let parts = [row.base..offset, offset..row.end].map(|offsets| row.lost(offsets, row.object(), row.height));
            self.rows.splice(place..=place, parts);
            recount(&mut self.rows[place..], row.bytes_before);
        }
        self
    }

    /// Returns the root without the records before `start`. The start never falls.
    #[must_use]
    pub fn trimmed(mut self, start: Offset) -> TierRoot {
        self.start = self.start.max(start);
        self.rows.retain(|row| row.end > self.start);
        let begun = self.epochs.partition_point(|(_, first)| *first <= self.start);
        self.epochs.drain(..begun.saturating_sub(1));
        self
    }

    /// Returns the leader epoch of the record at `offset`, if it is known.
    pub fn term_of(&self, offset: Offset) -> Option<Term> {
        self.epochs.iter().rfind(|(_, first)| *first <= offset).map(|(term, _)| *term)
    }

    /// Returns the largest known epoch that is not above `term`, or else `term`, and the offset at
    /// which the next epoch begins. Returns `None` if the tier has no later epoch.
    pub fn epoch_end(&self, term: Term) -> Option<(Term, Offset)> {
        let (known, later) = self.epochs.split_at(self.epochs.partition_point(|(known, _)| *known <= term));
        Some((known.last().map_or(term, |(known, _)| *known), later.first()?.1.max(self.start)))
    }

    /// Returns the root with other rows, which contain records of the given `epochs`.
    pub(crate) fn with_rows(&self, rows: Vec<TierRow>, epochs: &[(Term, Offset)]) -> TierRoot {
        let mut root = TierRoot { rows, ..self.clone() };
        assert!(root.is_valid() && root.end() >= self.end(), "{root:?} does not continue {self:?}");
        let latest = self.epochs.last().map(|(term, _)| *term);
        root.epochs.extend(epochs.iter().filter(|(term, _)| Some(*term) > latest));
        root.epochs.drain(..root.epochs.len().saturating_sub(EPOCHS_MAX));
        root
    }

    fn is_valid(&self) -> bool {
        are_consecutive(&self.rows)
            && self.rows.first().is_none_or(|first| (first.base..first.end).contains(&self.start))
            && self.rows.is_sorted_by_key(|row| row.object().is_shared())
    }

    /// Encodes the root for a control entry.
    pub fn encode(&self) -> Bytes {
        let mut out = vec![FORMAT_VERSION];
        for field in [self.start.0, self.caught_up_ms, self.shared_since_ms] {
            out.put_i64_le(field);
        }
        let has_compaction = self.compaction != TierCompaction::default();
        out.put_u16_le(self.epochs.len() as u16 | if has_compaction { HAS_COMPACTION } else { 0 });
        for (term, first) in &self.epochs {
            out.put_i32_le(term.0);
            out.put_i64_le(first.0);
        }
        if has_compaction {
            self.compaction.encode(&mut out);
        }
        [out, encode_rows(&self.rows)].concat().into()
    }

    /// Decodes the result of [`TierRoot::encode`]. Returns `None` for any other bytes.
    pub fn decode(partition: TopicIdPartition, mut bytes: &[u8]) -> Option<TierRoot> {
        bytes.try_get_u8().ok().filter(|version| *version == FORMAT_VERSION)?;
        let [start, caught_up_ms, shared_since_ms] = [(); 3].map(|()| bytes.try_get_i64_le().ok());
        let count = bytes.try_get_u16_le().ok()?;
        let epoch = |_| Some((Term(bytes.try_get_i32_le().ok()?), Offset(bytes.try_get_i64_le().ok()?)));
        let epochs = (0..count & !HAS_COMPACTION).map(epoch).collect::<Option<_>>()?;
        let compaction =
            if count & HAS_COMPACTION == 0 { Default::default() } else { TierCompaction::decode(&mut bytes)? };
        let (start, caught_up_ms, shared_since_ms) = (Offset(start?), caught_up_ms?, shared_since_ms?);
        let rows = decode_rows(partition, bytes)?;
        Some(TierRoot { partition, start, rows, epochs, caught_up_ms, shared_since_ms, compaction })
            .filter(TierRoot::is_valid)
    }
}
