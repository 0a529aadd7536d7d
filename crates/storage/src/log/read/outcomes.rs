//! Finds out which stored batches belong to aborted transactions.
//!
//! The outcome of a batch is that of the next marker of its producer. If the [`AbortIndex`] cannot
//! tell it, the log is read ahead until this marker.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::pin::Pin;
use std::rc::Rc;

use ailurus_model::Offset;
use ailurus_record::{BatchHeader, TransactionOutcome};
use bytes::Bytes;

use crate::error::LogReadError;
use crate::log::aborts::{AbortIndex, AbortedRange};
use crate::log::replica_log::Log;
use crate::segment::SegmentError;
use crate::segment::compaction::TransactionOutcomes;

/// Size in bytes of the batches that a search holds in memory at a time.
const STEP_BYTES: usize = 256 << 10;

/// Number of markers, about 40 bytes each, from which a [`Lookahead`] remembers no further ones.
const MARKERS_MAX: usize = 1 << 16;

/// The transactions that a consumer with `read_committed` must skip, each as the id of its producer
/// and the offset from which the batches of this producer are skipped.
pub type AbortedRuns = Vec<(i64, Offset)>;

/// The results of earlier searches. A reader that moves forward through the log therefore reads
/// each part ahead only once.
#[derive(Default, Debug)]
pub struct Lookahead {
    /// The [`Log::revision`] for which the other fields hold.
    revision: u64,
    /// The offsets whose markers are all in `markers`.
    window: Range<Offset>,
    /// The outcomes by producer and offset of the marker.
    markers: BTreeMap<(i64, Offset), TransactionOutcome>,
    /// Offsets without a marker of a producer, from searches that went on after the window was
    /// full.
    searched: BTreeMap<i64, Range<Offset>>,
}

/// The outcomes for one pass of compaction.
pub(in crate::log) struct LogOutcomes {
    log: Rc<Log>,
    index: AbortIndex,
    lookahead: Cell<Lookahead>,
}

impl TransactionOutcomes for LogOutcomes {
    fn is_aborted(&self, batch: BatchHeader) -> Pin<Box<dyn Future<Output = Result<bool, SegmentError>> + '_>> {
        Box::pin(self.look_up(batch))
    }
}

impl LogOutcomes {
    pub(in crate::log) fn new(log: &Rc<Log>, index: AbortIndex) -> Self {
        LogOutcomes { log: log.clone(), index, lookahead: Cell::default() }
    }

    async fn look_up(&self, batch: BatchHeader) -> Result<bool, SegmentError> {
        let (producer_id, base) = (batch.producer_id, Offset(batch.base_offset));
        if self.index.find(producer_id, base).is_some() {
            return Ok(true);
        }
        let (mut lookahead, range) = (self.lookahead.take(), batch.next_offset()..self.index.search_end(base));
        let is_aborted = lookahead.is_aborted(&self.log, producer_id, range).await;
        self.lookahead.set(lookahead);
        let path = || self.log.segments().dir().to_owned();
        is_aborted.or_else(|error| match error {
            // The batch is before the log start. It can supersede only other deleted records.
            LogReadError::OutOfRange => Ok(false),
            LogReadError::Offline => Err(SegmentError::Offline { path: path() }),
            LogReadError::Damaged(damage) => Err(SegmentError::Damaged(damage)),
            LogReadError::Segment(error) => Err(error),
            LogReadError::Record(error) => {
                Err(SegmentError::Corrupt { path: path(), position: 0, what: error.to_string() })
            }
        })
    }
}

impl Lookahead {
    /// Returns the aborted transactions that have one of `batches`, ordered by offset. The batches
    /// are the result of one read below the last stable offset. The result is valid only if the
    /// [`Log::revision`] is the same as before that read.
    ///
    /// A transaction of which compaction has left nothing is not returned, because a consumer that
    /// never sees the marker would skip all later records of the producer.
    ///
    /// # Errors
    /// As `LogReader::read`, for the batches between these and a marker.
    pub async fn aborted_among(
        &mut self,
        log: &Log,
        batches: &[Bytes],
        index: &AbortIndex,
    ) -> Result<AbortedRuns, LogReadError> {
        let listed = |producer_id, offset| index.find(producer_id, offset).map(|abort: &AbortedRange| abort.first);
        let (mut aborted, mut undecided, mut end) = (AbortedRuns::new(), BTreeMap::new(), Offset::ZERO);
        for batch in batches {
            let header = BatchHeader::parse(batch)?;
            let (producer_id, base) = (header.producer_id, Offset(header.base_offset));
            end = header.next_offset();
            if header.is_control() {
                let first = undecided.remove(&producer_id);
                let first = first.into_iter().chain(listed(producer_id, base)).min();
                let is_abort = |_: &Offset| TransactionOutcome::of(batch) == Some(TransactionOutcome::Abort);
                aborted.extend(first.filter(is_abort).map(|first| (producer_id, first)));
            } else if header.is_transactional() {
                undecided.entry(producer_id).or_insert(base);
            }
        }
        for (producer_id, first) in undecided {
            if let Some(first) = listed(producer_id, first) {
                aborted.push((producer_id, first));
            } else if self.is_aborted(log, producer_id, end..index.search_end(first)).await? {
                aborted.push((producer_id, first));
            }
        }
        aborted.sort_unstable_by_key(|(_, first)| *first);
        Ok(aborted)
    }

    /// Returns the number of markers and searches that are remembered.
    pub fn count(&self) -> usize {
        self.markers.len() + self.searched.len()
    }

    /// Returns whether the first marker of a producer in `range` is an abort.
    async fn is_aborted(&mut self, log: &Log, producer_id: i64, range: Range<Offset>) -> Result<bool, LogReadError> {
        if range.is_empty() {
            return Ok(false);
        }
        if self.revision != log.revision() || !(self.window.start..=self.window.end).contains(&range.start) {
            *self = Lookahead { revision: log.revision(), window: range.start..range.start, ..Lookahead::default() };
        }
        let mut known = self.markers.range((producer_id, range.start)..=(producer_id, self.window.end));
        let outcome = match known.next() {
            Some((_, outcome)) => Some(*outcome),
            None => self.search(log, producer_id, range).await?,
        };
        Ok(outcome == Some(TransactionOutcome::Abort))
    }

    /// Reads on after the window until the next marker of the producer, or the end of `range`.
    async fn search(
        &mut self,
        log: &Log,
        producer_id: i64,
        range: Range<Offset>,
    ) -> Result<Option<TransactionOutcome>, LogReadError> {
        let searched = self.searched.get(&producer_id).filter(|searched| searched.contains(&range.start));
        let mut next = searched.map_or(self.window.end, |searched| searched.end.max(self.window.end));
        let (committed, mut found) = (log.offset_after(log.last_committed()), None);
        if next < range.end {
            ailurus_rt::rare!("storage: a reader searches for the marker of a transaction");
            self.forget_before(range.start);
        }
        while found.is_none() && next < range.end {
            let read = log.reader().read(next, committed, STEP_BYTES, true).await?;
            if read.next == next {
                break;
            }
            let markers = markers_among(&read.batches)?;
            found = markers.iter().find(|((producer, _), _)| *producer == producer_id).copied();
            if next == self.window.end && self.markers.len() < MARKERS_MAX {
                self.markers.extend(markers);
                self.window.end = read.next;
            }
            next = found.map_or(read.next, |((_, offset), _)| offset);
            ailurus_rt::yield_if_needed().await;
        }
        if next > self.window.end {
            self.searched.insert(producer_id, range.start..next);
        }
        Ok(found.map(|(_, outcome)| outcome))
    }

    fn forget_before(&mut self, start: Offset) {
        self.window.start = start;
        self.markers.retain(|(_, offset), _| *offset >= start);
        self.searched.retain(|_, searched| searched.end > start);
    }
}

/// A marker's producer and offset, and its outcome.
type FoundMarker = ((i64, Offset), TransactionOutcome);

fn markers_among(batches: &[Bytes]) -> Result<Vec<FoundMarker>, LogReadError> {
    let mut markers = Vec::new();
    for batch in batches {
        let header = BatchHeader::parse(batch)?;
        markers
            .extend(TransactionOutcome::of(batch).map(|outcome| ((header.producer_id, header.last_offset()), outcome)));
    }
    Ok(markers)
}
