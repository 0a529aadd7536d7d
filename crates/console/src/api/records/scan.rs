//! The search of one partition.
//!
//! A log can only be read forwards. A backward search therefore reads windows of offsets, each
//! before the previous one, and returns the matches of a window in reverse.
//!
//! Invariant: every match is either in `found` or at an offset in `position.left`, until it is
//! taken. A scan can thus forget its matches at any time, and find them again later.

use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};

use ailurus_record::Record;
use ailurus_rt as rt;

use super::cursor::ScanPosition;
use super::fetched::{ReadProgress, ReadableBatches};
use super::matcher::RecordMatcher;
use super::shown::{ShownExtent, ShownRecord};

/// The most fetches per window. The last fetch of a window reads beyond it, which is wasted.
const WINDOW_FETCHES_MAX: f64 = 4.0;
/// The largest factor between the offsets of two consecutive windows.
const WINDOW_GROWTH_MAX: f64 = 16.0;

/// The rules by which a scan keeps records of one fetch.
pub(super) struct Selection<'a> {
    pub(super) matcher: RecordMatcher<'a>,
    pub(super) extent: ShownExtent,
    pub(super) allowance: Allowance,
    /// The size that a window should have, in bytes. See [`window_bytes`].
    pub(super) window_bytes: f64,
    pub(super) deadline: rt::Instant,
}

/// The matches that a scan may hold. It may always hold one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Allowance {
    pub(super) matches: usize,
    pub(super) bytes: usize,
}

/// The records that were compared with the filter.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ScanCounts {
    pub(super) records: u64,
    /// The size of their keys and values.
    pub(super) bytes: u64,
}

/// The search of one partition.
pub(super) struct PartitionScan {
    position: ScanPosition,
    is_backwards: bool,
    /// Matches in the order of the search.
    found: HeldMatches,
    window: Option<Window>,
}

/// A window that is partly read. It ends where the offsets that are left end.
struct Window {
    start: i64,
    next: i64,
    first_ms: Option<i64>,
    bytes: u64,
    /// The latest matches, in ascending order.
    found: HeldMatches,
    has_dropped_matches: bool,
}

#[derive(Default)]
struct HeldMatches {
    records: VecDeque<ShownRecord>,
    weight: usize,
}

impl PartitionScan {
    pub(super) fn new(position: ScanPosition, is_backwards: bool) -> PartitionScan {
        PartitionScan { position, is_backwards, found: HeldMatches::default(), window: None }
    }

    /// Returns the place of this partition in the order of the search: the lowest is next. `None`
    /// if the partition is finished.
    pub(super) fn rank(&self) -> Option<i64> {
        let time = match self.found.records.front() {
            Some(next) => Some(next.timestamp_ms.unwrap_or(-1)),
            None if self.position.left.is_empty() => return None,
            None => self.position.reached_ms,
        };
        Some(time.map_or(i64::MIN, |time| if self.is_backwards { !time } else { time }))
    }

    /// Removes and returns the next match, if it has been found.
    pub(super) fn take(&mut self) -> Option<ShownRecord> {
        self.found.pop()
    }

    /// Returns the offset to fetch from, unless matches are waiting or the partition is finished.
    pub(super) fn fetch_offset(&self) -> Option<i64> {
        let ScanPosition { left, span, .. } = &self.position;
        (self.found.records.is_empty() && !left.is_empty()).then(|| match &self.window {
            Some(window) => window.next,
            None if self.is_backwards => left.start.max(left.end - span),
            None => left.start,
        })
    }

    /// Returns the end of the offsets that are left.
    pub(super) fn end(&self) -> i64 {
        self.position.left.end
    }

    pub(super) fn is_in_window(&self) -> bool {
        self.window.is_some()
    }

    /// Returns the memory that the matches take, in bytes.
    pub(super) fn weight(&self) -> usize {
        self.found.weight + self.window.as_ref().map_or(0, |window| window.found.weight)
    }

    /// Moves the end of a forward search. Returns the number of added offsets.
    pub(super) fn extend_to(&mut self, end: i64) -> u64 {
        let added = end.saturating_sub(self.position.left.end).max(0);
        self.position.left.end += added;
        added as u64
    }

    /// Gives up the offsets before `start`, which have been deleted. Returns whether any were left.
    pub(super) fn trim_to(&mut self, start: i64) -> bool {
        self.forget();
        let left = &mut self.position.left;
        let is_affected = left.start < start;
        left.start = start.clamp(left.start, left.end);
        is_affected
    }

    /// Frees the matches, and moves the position back to the first of them.
    pub(super) fn forget(&mut self) {
        if let Some(window) = self.window.take() {
            // A smaller window is more likely to be completed.
            self.position.span = ((window.next - window.start).min(self.position.span) / 2).max(1);
        }
        self.keep_within(0, 0);
    }

    /// Forgets the last matches, until the others take at most `bytes` or only `count` are left.
    pub(super) fn keep_within(&mut self, bytes: usize, count: usize) {
        while self.found.weight > bytes && self.found.records.len() > count {
            let next = self.found.records.pop_back().expect("there are more than `count` matches");
            self.found.weight -= next.weight();
            match self.is_backwards {
                true => self.position.left.end = next.offset + 1,
                false => self.position.left.start = next.offset,
            }
            self.position.reached_ms = Some(next.timestamp_ms.unwrap_or(-1));
        }
        self.found.records.shrink_to_fit();
    }

    /// Returns the position before all matches that were not taken.
    pub(super) fn into_position(mut self) -> ScanPosition {
        self.forget();
        self.position
    }

    /// Searches the batches that were fetched from [`PartitionScan::fetch_offset`].
    pub(super) async fn read(
        &mut self,
        fetched: ReadableBatches,
        selection: &Selection<'_>,
        scanned: &mut ScanCounts,
    ) -> ReadProgress {
        match self.is_backwards {
            true => self.read_window(fetched, selection, scanned).await,
            false => self.read_forwards(fetched, selection, scanned).await,
        }
    }

    async fn read_forwards(
        &mut self,
        fetched: ReadableBatches,
        selection: &Selection<'_>,
        scanned: &mut ScanCounts,
    ) -> ReadProgress {
        let (position, found) = (&mut self.position, &mut self.found);
        let offsets = position.left.clone();
        let visit = |record: &Record| {
            if !found.records.is_empty() && found.fill(selection.allowance) >= 1.0 {
                return ControlFlow::Break(());
            }
            position.reached_ms = Some(record.timestamp);
            found.extend(selection.select(position.partition, record, scanned));
            ControlFlow::Continue(())
        };
        let reading = fetched.read(offsets, selection.deadline, visit).await;
        position.left.start = reading.next;
        reading
    }

    async fn read_window(
        &mut self,
        fetched: ReadableBatches,
        selection: &Selection<'_>,
        scanned: &mut ScanCounts,
    ) -> ReadProgress {
        let Range { start: first, end } = self.position.left;
        let mut window = self.window.take().unwrap_or_else(|| {
            let start = first.max(end - self.position.span);
            // A long search would otherwise decode the beginning of this batch a second time.
            let base = fetched.base_offset().filter(|_| !matches!(selection.matcher, RecordMatcher::All));
            Window::at(base.map_or(start, |base| base.max(fetched.evaluated.start).clamp(first, start)))
        });
        let (offsets, bytes_before) = (window.next..end, scanned.bytes);
        let visit = |record: &Record| {
            window.first_ms.get_or_insert(record.timestamp);
            window.found.extend(selection.select(self.position.partition, record, scanned));
            while window.found.records.len() > 1 && window.found.fill(selection.allowance) > 1.0 {
                window.found.pop();
                window.has_dropped_matches = true;
            }
            ControlFlow::Continue(())
        };
        let reading = fetched.read(offsets, selection.deadline, visit).await;
        window.next = reading.next;
        window.bytes += (scanned.bytes - bytes_before).max(reading.stored_bytes as u64);
        match window.next < end {
            true => self.window = Some(window),
            false => self.complete(window, selection),
        }
        reading
    }

    /// Takes the matches of a window, and sizes the next one by its bytes and its matches.
    fn complete(&mut self, mut window: Window, selection: &Selection<'_>) {
        let by_bytes = window.bytes as f64 / selection.window_bytes;
        let fill = by_bytes.max(window.found.fill(selection.allowance));
        let position = &mut self.position;
        let (start, reached_ms, growth) = match window.found.records.front() {
            Some(oldest) if window.has_dropped_matches => (oldest.offset, oldest.timestamp_ms, 1.0),
            _ => (window.start, window.first_ms, fill.recip().min(WINDOW_GROWTH_MAX)),
        };
        position.span = (((position.left.end - start) as f64 * growth) as i64).max(1);
        position.left.end = start;
        position.reached_ms = reached_ms.or(position.reached_ms);
        window.found.records.make_contiguous().reverse();
        self.found = window.found;
    }
}

/// Returns the size of the next window after a fetch of `fetched_bytes`. A window that a request
/// does not complete is read again, so it is small if only few fetches fit into a request's time.
/// A part of a fetch takes as long as a whole one.
pub(super) fn window_bytes(share_bytes: usize, fetched_bytes: usize, fetches_in_time: f64) -> f64 {
    match fetches_in_time < WINDOW_FETCHES_MAX {
        true => fetched_bytes.min(share_bytes) as f64 * fetches_in_time.floor().max(1.0),
        false => share_bytes as f64 * WINDOW_FETCHES_MAX,
    }
}

impl Window {
    fn at(start: i64) -> Window {
        Window {
            start,
            next: start,
            first_ms: None,
            bytes: 0,
            found: HeldMatches::default(),
            has_dropped_matches: false,
        }
    }
}

impl HeldMatches {
    fn extend(&mut self, record: Option<ShownRecord>) {
        self.weight += record.as_ref().map_or(0, ShownRecord::weight);
        self.records.extend(record);
    }

    fn pop(&mut self) -> Option<ShownRecord> {
        self.records.pop_front().inspect(|record| self.weight -= record.weight())
    }

    /// Returns the fraction of `allowance` that is used.
    fn fill(&self, allowance: Allowance) -> f64 {
        (self.records.len() as f64 / allowance.matches as f64).max(self.weight as f64 / allowance.bytes as f64)
    }
}

impl Selection<'_> {
    /// Counts a record, and returns it if it matches.
    fn select(&self, partition: i32, record: &Record, scanned: &mut ScanCounts) -> Option<ShownRecord> {
        scanned.records += 1;
        scanned.bytes += record.key.iter().chain(&record.value).map(|bytes| bytes.len() as u64).sum::<u64>();
        self.matcher.select(partition, record, self.extent)
    }
}
