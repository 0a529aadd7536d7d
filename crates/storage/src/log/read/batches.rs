//! Reads a log: recent entries from its tail in memory, older ones from extents and segments.

use std::cmp::Reverse;
use std::ops::Range;

use ailurus_model::{Index, Offset, Term};
use ailurus_record::{BatchHeader, Limits, RecordTime, record};
use bytes::Bytes;

use crate::Background;
use crate::error::LogReadError;
use crate::log::replica_log::Log;
use crate::log::state::LogState;
use crate::segment::{SegmentError, or_start};

/// The result of a read: batches as they are stored.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogRead {
    /// Whole batches in order. The first one contains the requested offset, or follows it if
    /// compaction left a gap.
    pub batches: Vec<Bytes>,
    /// The offset at which the next read continues.
    pub next: Offset,
}

/// The offset, timestamp and term of a record that was found by its timestamp.
pub type FoundByTime = (Offset, i64, Term);

/// Reads the batches of one log.
#[derive(Clone, Copy)]
pub struct LogReader<'a> {
    log: &'a Log,
}

impl Log {
    /// Returns the reader of batches.
    pub fn reader(&self) -> LogReader<'_> {
        LogReader { log: self }
    }
}

impl<'a> LogReader<'a> {
    /// Reads whole batches, beginning with the one that contains `from`. All batches end at or
    /// before the offset `below`, and together they have at most `max_bytes`. With `at_least_one`,
    /// the first batch is returned even if it is larger. The result is empty if `from` is at or
    /// after `below`.
    ///
    /// # Errors
    /// [`LogReadError::OutOfRange`] if `from` is before the log start or after the log's end;
    /// [`LogReadError::Damaged`] if the first batch is damaged. If a later batch is damaged, the
    /// batches before it are returned without an error. Otherwise an error of the disk.
    pub async fn read(
        self,
        from: Offset,
        below: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<LogRead, LogReadError> {
        let mut read = LogRead { batches: Vec::new(), next: from };
        let mut bytes = 0;
        self.check_range(from)?;
        while read.next < below {
            let first = at_least_one && read.batches.is_empty();
            if bytes >= max_bytes && !first {
                break;
            }
            let drained = self.log.segments_end().offset;
            let before = read.next;
            if read.next < drained {
                let part =
                    self.log.segments().reader().read(read.next, below.min(drained), max_bytes - bytes, first).await;
                let part = match part {
                    // The next read begins at the damage and returns the error.
                    Err(SegmentError::Damaged(_)) if !read.batches.is_empty() => break,
                    part => part?,
                };
                bytes += part.batches.iter().map(Bytes::len).sum::<usize>();
                read.batches.extend(part.batches);
                read.next = part.next;
            } else if read.next < self.log.drained().offset {
                self.check_range(read.next)?;
                let left = max_bytes.saturating_sub(bytes);
                let found = match self.log.extent_reader().read(read.next, below, left).await {
                    Err(LogReadError::Damaged(_)) if !read.batches.is_empty() => break,
                    found => found?,
                };
                // The extents have moved to a segment, or were deleted.
                let Some(found) = found else { continue };
                bytes +=
                    add_batches(found.iter().map(|batch| (&batch.bytes, batch.end)), below, left, first, &mut read);
                // A further read from the disk would bring little that fits.
                if read.next < self.log.drained().offset && 2 * bytes >= max_bytes {
                    break;
                }
            } else {
                self.check_range(read.next)?;
                read_tail(&self.log.state(), below, max_bytes.saturating_sub(bytes), first, &mut read);
                break;
            }
            if read.next == before {
                break;
            }
        }
        Ok(read)
    }

    /// Records that a consumer has read the offsets `from..to`, or waits at `from` if they are
    /// equal. Drained batches stay in memory for the consumers that have not read them yet.
    pub fn note_consumer(self, from: Offset, to: Offset) {
        self.log.segments().reader().note_consumer(from, to, self.log.drained().offset);
    }

    /// Like [`LogReader::note_consumer`] for an upload. A large cache ignores it, because it keeps
    /// the batches for longer if no consumer has read them.
    pub fn note_upload(self, from: Offset, to: Offset) {
        if !self.log.shared().segments.cache.borrow().is_large() {
            self.note_consumer(from, to);
        }
    }

    /// Records that consumers may come for the batches before `end`, because this replica has
    /// appended them as the leader. A large cache keeps them for minutes after they were drained.
    pub fn offer_until(self, end: Offset) {
        self.log.segments().reader().offer_until(end);
    }

    /// Returns the approximate size in bytes of the batches that a read of `from..below` would
    /// find. The number may be a little too high, and closed segments count completely.
    /// This is cheap and precise enough to decide whether a fetch waits.
    pub fn bytes_between(self, from: Offset, below: Offset) -> u64 {
        let state = self.log.state();
        let drained =
            if from < state.segments_end().offset.min(below) { self.log.segments().bytes_from(from) } else { 0 };
        let spilled = if from < below.min(state.drained().offset) {
            state.spilled.bytes_from(state.spilled.place_of(from))
        } else {
            0
        };
        drained + spilled + state.tail.payload_between(from, below)
    }

    /// Returns the first readable record below `below` whose timestamp is `timestamp` or later.
    ///
    /// # Errors
    /// As [`LogReader::read`], but damaged batches are skipped.
    pub fn find_by_time(
        self,
        timestamp: i64,
        below: Offset,
    ) -> ailurus_rt::BorrowingFuture<'a, Result<Option<FoundByTime>, LogReadError>> {
        Box::pin(async move {
            self.log.check_open_for_read()?;
            let start = self.log.log_start().offset;
            let mut searched = start;
            loop {
                while let Some(drained) = self.drained_since(searched, below) {
                    let found = self.log.segments().time_search().find_by_time(timestamp, searched, drained).await?;
                    if let Some(found) = found {
                        return Ok(Some((found.offset, found.timestamp, found.term)));
                    }
                    searched = drained;
                }
                self.log.check_open_for_read()?;
                let (extents, wanted) = (self.log.extent_reader(), timestamp.max(0));
                let span = extents.first_from(searched..below, wanted);
                let batches = match &span {
                    Some(span) => extents.batches(span).await?,
                    None => Some(self.tail_batches(below, wanted)),
                };
                let Some(batches) = batches else { continue };
                for (batch, _) in batches.iter().filter(|(_, max)| *max >= wanted) {
                    let found = record::find_by_time(batch, timestamp, start, &Limits::STORED, &Background).await;
                    if let Some(found) = or_start(batch, start, found)?.filter(|found| found.offset < below) {
                        return Ok(Some(with_term(&self.log.state(), found)));
                    }
                }
                let Some(span) = span else { return Ok(None) };
                searched = span.end().offset;
            }
        })
    }

    /// Returns the first readable record below `below` that has the largest timestamp (KIP-734).
    ///
    /// # Errors
    /// As [`LogReader::read`], but damaged batches are skipped.
    pub fn max_timestamp(
        self,
        below: Offset,
    ) -> ailurus_rt::BorrowingFuture<'a, Result<Option<FoundByTime>, LogReadError>> {
        Box::pin(async move {
            self.log.check_open_for_read()?;
            let start = self.log.log_start().offset;
            let (mut searched, mut best) = (start, None::<FoundByTime>);
            'search: loop {
                while let Some(drained) = self.drained_since(searched, below) {
                    let found = self.log.segments().time_search().find_max_timestamp(searched, drained).await?;
                    best = later(best, found.map(|found| (found.offset, found.timestamp, found.term)));
                    searched = drained;
                }
                self.log.check_open_for_read()?;
                let extents = self.log.extent_reader();
                let (spans, in_tail) = (extents.by_timestamp(searched..below), self.tail_batches(below, 0));
                best = later(best, self.latest_of(in_tail, start..below).await?);
                for span in spans {
                    let most = (span.extents[0].max_timestamp, Reverse(span.base.offset));
                    if best.is_some_and(|(offset, timestamp, _)| (timestamp, Reverse(offset)) >= most) {
                        break;
                    }
                    let Some(batches) = extents.batches(&span).await? else { continue 'search };
                    best = later(best, self.latest_of(batches, start..below).await?);
                }
                return Ok(best);
            }
        })
    }

    /// Returns the first record within `range` that has the largest timestamp of the `batches`.
    /// Each batch comes with its largest timestamp.
    async fn latest_of(
        self,
        batches: Vec<(Bytes, i64)>,
        range: Range<Offset>,
    ) -> Result<Option<FoundByTime>, LogReadError> {
        let is_whole = |batch: &Bytes| {
            BatchHeader::parse(batch)
                .is_ok_and(|header| range.contains(&Offset(header.base_offset)) && header.next_offset() <= range.end)
        };
        let largest = batches.iter().filter(|(batch, _)| is_whole(batch)).map(|(_, max)| *max).max();
        let mut best = None::<FoundByTime>;
        for (batch, max) in batches.into_iter().filter(|(_, max)| *max >= largest.unwrap_or(0).max(0)) {
            // In a batch that begins before the log start, the records before the log start must
            // not count.
            let found = match is_whole(&batch) {
                _ if best.is_some_and(|best| best.1 >= max) => continue,
                true => record::find_max_timestamp(&batch, &Limits::STORED, &Background).await,
                false => record::find_max_timestamp_within(&batch, range.clone(), &Limits::STORED, &Background).await,
            };
            let found = or_start(&batch, range.start, found)?.filter(|found| range.contains(&found.offset));
            best = later(best, found.map(|found| with_term(&self.log.state(), found)));
        }
        Ok(best)
    }

    /// Returns the batches of the tail that begin before `below` and have a timestamp of at least
    /// `timestamp`, each with its largest one.
    fn tail_batches(self, below: Offset, timestamp: i64) -> Vec<(Bytes, i64)> {
        let state = self.log.state();
        let entries =
            state.tail.entries().iter().filter(|entry| entry.offset() < below && entry.max_timestamp >= timestamp);
        entries.filter_map(|entry| Some((entry.batch()?.clone(), entry.max_timestamp))).collect()
    }

    /// Calls `visit` with every batch and its header, in order, from the one that contains or
    /// follows `from` to the log's end. Returns false if damaged batches were skipped.
    ///
    /// # Errors
    /// As [`LogReader::read`], but damaged batches are skipped.
    pub async fn replay(self, from: Index, mut visit: impl FnMut(&BatchHeader, &[u8])) -> Result<bool, LogReadError> {
        /// Maximum size of the batches in memory at a time, in bytes.
        const STEP_BYTES: usize = 1 << 20;
        // There may be nothing to read, but an offline log must not be taken for an empty one.
        self.log.check_open_for_read()?;
        let start = self.log.log_start();
        let mut next = if from <= start.index { start.offset } else { self.log.offset_after(Index(from.0 - 1)) };
        let mut whole = true;
        while next < self.log.end_offset() {
            let read = match self.read(next, self.log.end_offset(), STEP_BYTES, true).await {
                Err(LogReadError::Damaged(damage)) => {
                    (whole, next) = (false, damage.to);
                    continue;
                }
                read => read?,
            };
            for batch in &read.batches {
                visit(&BatchHeader::parse(batch)?, batch);
            }
            if read.next == next {
                break;
            }
            next = read.next;
            ailurus_rt::yield_if_needed().await;
        }
        Ok(whole)
    }

    /// Returns the end of the segments, or `below` if that is earlier. Returns `None` if
    /// this is not after `searched`. Callers must ask again after each search in segments, because
    /// entries may have been drained from the tail meanwhile.
    fn drained_since(self, searched: Offset, below: Offset) -> Option<Offset> {
        Some(self.log.segments_end().offset.min(below)).filter(|drained| searched < *drained)
    }

    fn check_range(self, offset: Offset) -> Result<(), LogReadError> {
        self.log.check_open_for_read()?;
        let state = self.log.state();
        let inside = (state.start().offset..=state.end_offset).contains(&offset);
        if inside { Ok(()) } else { Err(LogReadError::OutOfRange) }
    }
}

/// Reads batches of the tail from `read.next` on, up to `max_bytes`.
fn read_tail(state: &LogState, below: Offset, max_bytes: usize, at_least_one: bool, read: &mut LogRead) {
    let entries = state.tail.entries().iter().skip(state.tail.place_of(read.next));
    let batches = entries.filter_map(|entry| Some((entry.batch()?, entry.end_offset)));
    add_batches(batches, below, max_bytes, at_least_one, read);
}

/// Adds `batches`, each with the offset after it, to `read`, up to `max_bytes`. Returns the size of
/// the added ones in bytes.
fn add_batches<'a>(
    batches: impl Iterator<Item = (&'a Bytes, Offset)>,
    below: Offset,
    max_bytes: usize,
    at_least_one: bool,
    read: &mut LogRead,
) -> usize {
    let mut bytes = 0;
    for (batch, end) in batches {
        let fits = bytes + batch.len() <= max_bytes || (at_least_one && bytes == 0);
        if end > below || !fits {
            break;
        }
        bytes += batch.len();
        read.batches.push(batch.clone());
        read.next = end;
    }
    bytes
}

/// Returns the record with the larger timestamp, or with the lower offset if both have the same.
fn later(one: Option<FoundByTime>, other: Option<FoundByTime>) -> Option<FoundByTime> {
    one.into_iter().chain(other).max_by_key(|(offset, timestamp, _)| (*timestamp, Reverse(*offset)))
}

/// Adds the term to a record that was found after the segments.
fn with_term(state: &LogState, found: RecordTime) -> FoundByTime {
    (found.offset, found.timestamp, state.epochs.term_of(found.offset).unwrap_or(state.start().term))
}
