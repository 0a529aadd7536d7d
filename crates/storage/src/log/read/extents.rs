//! Reads the extents of a log.
//!
//! A reader takes no lock. If the log drops an extent meanwhile, its bytes may be erased, so the
//! result is discarded and the caller looks for the entries again.

use std::cmp::Reverse;
use std::ops::Range;

use ailurus_model::Offset;
use ailurus_rt::IoClass;
use bytes::Bytes;

use crate::error::LogReadError;
use crate::log::replica_log::Log;
use crate::log::spilled::ExtentSpan;
use crate::segment::{CachedBatch, FrameBody, SegmentError, SegmentFrame};
use crate::spill::{LostEntries, read_content};

/// The entries of extents and the gaps between them, in order.
type ExtentEntries = Vec<Result<SegmentFrame, Box<LostEntries>>>;

/// Reads the extents of one log.
#[derive(Clone, Copy)]
pub(crate) struct ExtentReader<'a> {
    log: &'a Log,
}

impl Log {
    /// Returns the reader of extents.
    pub(crate) fn extent_reader(&self) -> ExtentReader<'_> {
        ExtentReader { log: self }
    }
}

impl ExtentReader<'_> {
    /// Returns consecutive batches from the one that contains `from`, which is in an extent. There
    /// is at least one, unless they are all from `below` on. They may exceed `max_bytes`. Returns
    /// `None` if the log has dropped the extent.
    ///
    /// # Errors
    /// [`LogReadError::Damaged`] if the first batch is damaged, or an error of the disk.
    pub(in crate::log) async fn read(
        self,
        from: Offset,
        below: Offset,
        max_bytes: usize,
    ) -> Result<Option<Vec<CachedBatch>>, LogReadError> {
        let cached = self.log.segments().reader().cached(from, below, max_bytes);
        if cached.is_empty() { Box::pin(self.read_uncached(from, max_bytes)).await } else { Ok(Some(cached)) }
    }

    async fn read_uncached(self, from: Offset, max_bytes: usize) -> Result<Option<Vec<CachedBatch>>, LogReadError> {
        let span = {
            let spilled = &self.log.state().spilled;
            spilled.span(spilled.place_of(from), max_bytes as u64).expect("an extent has the offset")
        };
        let Some(entries) = self.entries(&span, IoClass::Fetch).await? else { return Ok(None) };
        let mut batches = Vec::new();
        for entry in entries {
            match entry {
                Ok(frame) => {
                    let (base, end) = (frame.header().offset, frame.header().end().offset);
                    if let (FrameBody::Batch(bytes), true) = (frame.body, end > from) {
                        batches.push(CachedBatch { base, end, bytes });
                    }
                }
                Err(lost) if lost.to.offset <= from.max(lost.from.offset) => {}
                Err(lost) if batches.is_empty() => return Err(self.error_of(&lost)),
                Err(_) => break,
            }
        }
        self.log.segments().reader().cache_read(batches.clone());
        Ok(Some(batches))
    }

    /// Returns the entries of `span`, or `None` if the log has dropped its first extent.
    ///
    /// # Errors
    /// [`LogReadError::Offline`], or an error of the disk.
    pub(in crate::log) async fn entries(
        self,
        span: &ExtentSpan,
        class: IoClass,
    ) -> Result<Option<ExtentEntries>, LogReadError> {
        ailurus_rt::rare!("storage: a reader reads a spill file");
        let content = read_content(self.log.id().replica, &span.extents, class).await;
        self.log.check_open_for_read()?;
        if span.extents[0].is_owned() { Ok(Some(content?.entries_from(span.base))) } else { Ok(None) }
    }

    /// Records the loss, and returns the error for a reader. If more than records is lost, the log
    /// goes offline.
    pub(in crate::log) fn error_of(self, lost: &LostEntries) -> LogReadError {
        match lost.damage() {
            Ok(damage) => {
                self.log.note_damage(&damage);
                SegmentError::Damaged(Box::new(damage)).into()
            }
            Err(error) => self.log.failed_if(error).into(),
        }
    }

    /// Like [`ExtentReader::entries`], for the sound batches, each with its largest timestamp.
    pub(in crate::log) async fn batches(self, span: &ExtentSpan) -> Result<Option<Vec<(Bytes, i64)>>, LogReadError> {
        let of = |frame: SegmentFrame| match (frame.header().max_timestamp(), frame.body) {
            (max, FrameBody::Batch(batch)) => Some((batch, max)),
            (_, FrameBody::Control { .. }) => None,
        };
        Ok(self.entries(span, IoClass::Fetch).await?.map(|all| all.into_iter().flatten().filter_map(of).collect()))
    }

    /// Returns the first extent with records in `range` that may have a timestamp of at least
    /// `timestamp`.
    pub(in crate::log) fn first_from(self, range: Range<Offset>, timestamp: i64) -> Option<ExtentSpan> {
        let spilled = &self.log.state().spilled;
        let from = spilled.place_of(range.start);
        let place = from + spilled.extents().skip(from).position(|held| held.max_timestamp >= timestamp)?;
        spilled.span(place, 0).filter(|span| span.base.offset < range.end)
    }

    /// Returns the extents with records in `range`, those with the largest timestamps first.
    pub(in crate::log) fn by_timestamp(self, range: Range<Offset>) -> Vec<ExtentSpan> {
        let spilled = &self.log.state().spilled;
        let spans = (spilled.place_of(range.start)..).map_while(|place| spilled.span(place, 0));
        let mut spans: Vec<_> = spans.take_while(|span| span.base.offset < range.end).collect();
        spans.retain(|span| span.extents[0].max_timestamp >= 0);
        spans.sort_by_key(|span| Reverse(span.extents[0].max_timestamp));
        spans
    }

    /// Checks the first extent that ends after `offset`, and records its damage. Returns its end
    /// and its bytes, or `None` if there is none.
    ///
    /// # Errors
    /// [`LogReadError::Offline`], or an error of the disk.
    pub(crate) async fn scrub_after(self, offset: Offset) -> Result<Option<(Offset, u64)>, LogReadError> {
        let Some(span) = self.first_from(offset..Offset(i64::MAX), i64::MIN) else { return Ok(None) };
        for lost in self.entries(&span, IoClass::Background).await?.into_iter().flatten().filter_map(Result::err) {
            self.error_of(&lost);
        }
        Ok(Some((span.end().offset, span.bytes())))
    }
}
