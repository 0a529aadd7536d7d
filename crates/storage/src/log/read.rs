//! Reads a log: recent entries from its tail in memory, older ones from spill files and segments.

use ailurus_model::{Index, Offset, Term};
use ailurus_record::{BatchHeader, Limits, RecordTime, record};
use ailurus_rt::IoClass;
use bytes::Bytes;

use super::replica_log::Log;
use super::spilled::{bytes_of, first_with};
use super::state::LogState;
use crate::Background;
use crate::error::LogReadError;
use crate::segment::{FrameBody, SegmentError, SegmentFrame, or_start};
use crate::spill::{HeldExtent, read_frames};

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
                bytes += Box::pin(self.read_spilled(below, max_bytes - bytes, first, &mut read)).await?;
                // The extents were read up to the limit, and are not cached for another attempt.
                if read.next < self.log.drained().offset {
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

    /// Reads spilled batches from `read.next` on, up to `max_bytes`. Returns their size in bytes.
    async fn read_spilled(
        self,
        below: Offset,
        max_bytes: usize,
        at_least_one: bool,
        read: &mut LogRead,
    ) -> Result<usize, LogReadError> {
        self.check_range(read.next)?;
        let extents = first_with(self.log.state().spilled.extents_from(read.next), max_bytes);
        let (frames, from) = (self.spilled_frames(&extents, IoClass::Fetch).await?, read.next);
        let batches = frames.iter().filter_map(|frame| Some((batch_of(frame)?, frame.header().end().offset)));
        Ok(add_batches(batches.filter(|(_, end)| *end > from), below, max_bytes, at_least_one, read))
    }

    /// Returns the entries of `extents`. If they are damaged, the log goes offline.
    pub(super) async fn spilled_frames(
        self,
        extents: &[HeldExtent],
        class: IoClass,
    ) -> Result<Vec<SegmentFrame>, LogReadError> {
        ailurus_rt::rare!("storage: a reader reads a spill file");
        match read_frames(&self.log.shared().spill, self.log.id().replica, extents, class).await {
            Err(error @ SegmentError::Corrupt { .. }) => Err(self.log.failed_if(error).into()),
            frames => Ok(frames?),
        }
    }

    /// Records that a consumer has read the offsets `from..to`, or waits at `from` if they are
    /// equal. Drained batches stay in memory for the consumers that have not read them yet.
    pub fn note_consumer(self, from: Offset, to: Offset) {
        self.log.segments().reader().note_consumer(from, to);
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
        let spilled = if from < below { bytes_of(state.spilled.extents_from(from)) } else { 0 };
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
            while let Some(drained) = self.drained_since(searched, below) {
                if let Some(found) =
                    self.log.segments().time_search().find_by_time(timestamp, searched, drained).await?
                {
                    return Ok(Some((found.offset, found.timestamp, found.term)));
                }
                searched = drained;
            }
            self.log.check_open_for_read()?;
            for (batch, _) in self.candidates(below, |max| max >= timestamp).await? {
                let found = record::find_by_time(&batch, timestamp, start, &Limits::STORED, &Background).await;
                if let Some(found) = or_start(&batch, start, found)?
                    && found.offset < below
                {
                    return Ok(Some(with_term(&self.log.state(), found)));
                }
            }
            Ok(None)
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
            while let Some(drained) = self.drained_since(searched, below) {
                let found = self.log.segments().time_search().find_max_timestamp(searched, drained).await?;
                let found = found.map(|found| (found.offset, found.timestamp, found.term));
                best = found.filter(|found| best.is_none_or(|best| found.1 > best.1)).or(best);
                searched = drained;
            }
            self.log.check_open_for_read()?;
            let range = start..below;
            let is_whole = |batch: &Bytes| {
                BatchHeader::parse(batch)
                    .is_ok_and(|header| range.contains(&Offset(header.base_offset)) && header.next_offset() <= below)
            };
            let most = best.map_or(-1, |(_, timestamp, _)| timestamp);
            let candidates = self.candidates(below, |max| max > most).await?;
            let largest = candidates.iter().filter(|(batch, _)| is_whole(batch)).map(|(_, max)| *max).max();
            for (batch, max) in candidates {
                // In a batch that begins before the log start, the records before the log start
                // must not count.
                let found = match is_whole(&batch) {
                    true if Some(max) != largest || best.is_some_and(|best| best.1 >= max) => continue,
                    true => record::find_max_timestamp(&batch, &Limits::STORED, &Background).await,
                    false => {
                        record::find_max_timestamp_within(&batch, range.clone(), &Limits::STORED, &Background).await
                    }
                };
                let found =
                    or_start(&batch, start, found)?.filter(|found| best.is_none_or(|best| found.timestamp > best.1));
                best = found.map(|found| with_term(&self.log.state(), found)).or(best);
            }
            Ok(best)
        })
    }

    /// Returns the batches after the segments that begin before `below` and whose largest timestamp
    /// is `wanted`, each with this timestamp. `wanted` holds for all timestamps from some one on.
    async fn candidates(self, below: Offset, wanted: impl Fn(i64) -> bool) -> Result<Vec<(Bytes, i64)>, LogReadError> {
        let is_wanted = |offset, max| offset < below && max >= 0 && wanted(max);
        let (extents, in_tail): (_, Vec<_>) = {
            let state = self.log.state();
            let entries = state.tail.entries().iter().filter(|entry| is_wanted(entry.offset(), entry.max_timestamp));
            (
                state.spilled.max_timestamp().filter(|max| wanted(*max)).map(|_| state.spilled.extents().to_vec()),
                entries.filter_map(|entry| Some((entry.batch()?.clone(), entry.max_timestamp))).collect(),
            )
        };
        let Some(extents) = extents else { return Ok(in_tail) };
        let candidate = |frame: &SegmentFrame| {
            let header = Some(frame.header()).filter(|header| is_wanted(header.offset, header.max_timestamp()))?;
            Some((batch_of(frame)?.clone(), header.max_timestamp()))
        };
        Ok(self.spilled_frames(&extents, IoClass::Fetch).await?.iter().filter_map(candidate).chain(in_tail).collect())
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

fn batch_of(frame: &SegmentFrame) -> Option<&Bytes> {
    match &frame.body {
        FrameBody::Batch(batch) => Some(batch),
        FrameBody::Control { .. } => None,
    }
}

/// Adds the term to a record that was found after the segments.
fn with_term(state: &LogState, found: RecordTime) -> FoundByTime {
    (found.offset, found.timestamp, state.epochs.term_of(found.offset).unwrap_or(state.start().term))
}
