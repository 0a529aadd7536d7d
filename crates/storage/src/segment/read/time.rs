//! Finds records by timestamp, for ListOffsets requests.

use ailurus_model::{Offset, Term};
use ailurus_record::record::{find_by_time, find_max_timestamp_within};
use ailurus_record::{BatchHeader, Limits, RecordError, RecordTime};
use ailurus_rt::{IoClass, Limit};
use bytes::Bytes;

use super::source::{LocalSource, Seek, SegmentLocation};
use crate::Background;
use crate::segment::SegmentError;
use crate::segment::format::frame::FrameHeader;

/// A record that was found by timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeFound {
    /// The offset of the record.
    pub offset: Offset,
    /// The timestamp of the record.
    pub timestamp: i64,
    /// The term in which the record was appended: Kafka's leader epoch.
    pub term: Term,
}

/// Searches the segments of one log by timestamp.
pub(crate) struct TimeSearch<'a> {
    source: &'a LocalSource,
}

impl<'a> TimeSearch<'a> {
    pub(in crate::segment) fn new(source: &'a LocalSource) -> Self {
        TimeSearch { source }
    }

    /// Returns the first readable record at or after `from`, before `below`, whose timestamp is
    /// `time` or later.
    ///
    /// # Errors
    /// As `SegmentReader::read`, but damaged ranges are skipped.
    pub(crate) async fn find_by_time(
        &self,
        time: i64,
        from: Offset,
        below: Offset,
    ) -> Result<Option<TimeFound>, SegmentError> {
        self.source.retry_if_changed(async || self.try_find_by_time(time, from, below).await).await
    }

    async fn try_find_by_time(
        &self,
        time: i64,
        from: Offset,
        below: Offset,
    ) -> Result<Option<TimeFound>, SegmentError> {
        let from = from.max(self.source.start_offset());
        let below = below.min(self.source.end().offset);
        let mut at = from;
        while at < below {
            let location = match self.locate_or_damage(at, Seek::Time(time, from)).await? {
                Some(Ok(location)) => location,
                Some(Err(end)) => {
                    at = end;
                    continue;
                }
                None => break,
            };
            at = location.end;
            if location.max_timestamp < time {
                continue;
            }
            let wanted = |header: &FrameHeader| {
                header.max_timestamp() >= time && header.end().offset > from && header.batch.is_some()
            };
            let id = location.id;
            let mut walker = self.source.walk(location, IoClass::Fetch, self.source.read_bytes().1).await?;
            while let Some(met) = walker.meet(wanted).await? {
                ailurus_rt::yield_if_needed().await;
                let Some(walked) = self.source.frame_or_note_damage(id, met) else { continue };
                let header = &walked.header;
                if header.offset >= below {
                    return Ok(None);
                }
                if !wanted(header) {
                    continue;
                }
                let found = find_by_time(&walked.payload, time, from, &Limits::STORED, &Background).await;
                let found = or_start(&walked.payload, from, found)
                    .map_err(|error| SegmentError::corrupt(walker.path(), walked.position, error.to_string()))?;
                if let Some(RecordTime { offset, timestamp }) = found {
                    return Ok((offset < below).then_some(TimeFound { offset, timestamp, term: header.term }));
                }
            }
        }
        Ok(None)
    }

    /// Returns the first record with the largest timestamp in `from..below`; `None` if no record
    /// there has a timestamp.
    ///
    /// # Errors
    /// As `SegmentReader::read`.
    pub(crate) async fn find_max_timestamp(
        &self,
        from: Offset,
        below: Offset,
    ) -> Result<Option<TimeFound>, SegmentError> {
        let bound = self.source.retry_if_changed(async || self.max_timestamp_bound(from, below).await).await?;
        if bound < 0 {
            return Ok(None);
        }
        if let Some(found) = self.find_by_time(bound, from, below).await? {
            return Ok(Some(found));
        }
        // The largest timestamps of the segments belong to records outside the range.
        let exact = self.source.retry_if_changed(async || self.max_timestamp_exact(from, below).await).await?;
        if exact < 0 { Ok(None) } else { self.find_by_time(exact, from, below).await }
    }

    /// Opens the segment at `offset`. If nothing in it can be read, returns the offset at which it
    /// ends.
    async fn locate_or_damage(
        &self,
        offset: Offset,
        seek: Seek,
    ) -> Result<Option<Result<SegmentLocation, Offset>>, SegmentError> {
        match self.source.locate(offset, seek).await {
            Err(SegmentError::Damaged(damage)) => Ok(Some(Err(damage.to))),
            other => Ok(other?.map(Ok)),
        }
    }

    async fn max_timestamp_bound(&self, from: Offset, below: Offset) -> Result<i64, SegmentError> {
        let (mut at, mut bound) = (from.max(self.source.start_offset()), -1);
        while at < below.min(self.source.end().offset) {
            match self.locate_or_damage(at, Seek::Start).await? {
                Some(Ok(location)) => {
                    bound = bound.max(location.max_timestamp);
                    at = location.end;
                }
                Some(Err(end)) => at = end,
                None => break,
            }
        }
        Ok(bound)
    }

    async fn max_timestamp_exact(&self, from: Offset, below: Offset) -> Result<i64, SegmentError> {
        let (mut at, mut max) = (from.max(self.source.start_offset()), -1);
        while at < below.min(self.source.end().offset) {
            let location = match self.locate_or_damage(at, Seek::Offset(from)).await? {
                Some(Ok(location)) => location,
                Some(Err(end)) => {
                    at = end;
                    continue;
                }
                None => break,
            };
            at = location.end;
            let id = location.id;
            let mut walker = self.source.walk(location, IoClass::Fetch, self.source.read_bytes().1).await?;
            while let Some(met) = walker.meet(|header| header.max_timestamp() > max).await? {
                ailurus_rt::yield_if_needed().await;
                let Some(walked) = self.source.frame_or_note_damage(id, met) else { continue };
                let header = &walked.header;
                let (first, end) = (header.offset, header.end().offset);
                if end <= from || header.max_timestamp() <= max {
                    continue;
                }
                if first >= below {
                    return Ok(max);
                }
                if first >= from && end <= below {
                    max = header.max_timestamp();
                    continue;
                }
                let found = find_max_timestamp_within(&walked.payload, from..below, &Limits::STORED, &Background).await;
                let found = or_start(&walked.payload, from, found)
                    .map_err(|error| SegmentError::corrupt(walker.path(), walked.position, error.to_string()))?;
                max = max.max(found.map_or(-1, |found| found.timestamp));
            }
        }
        Ok(max)
    }
}

/// Returns the result of a search in `batch`. If reading the batch takes too much memory, returns
/// its first record, or `from` if that is later: a consumer that starts there misses nothing.
pub fn or_start(
    batch: &Bytes,
    from: Offset,
    found: Result<Option<RecordTime>, RecordError>,
) -> Result<Option<RecordTime>, RecordError> {
    match found {
        Err(error @ RecordError::Memory { .. }) => {
            Limit::CompressionMemory.reached(format_args!("a search by time stops at the start of a batch: {error}"));
            let header = BatchHeader::parse(batch)?;
            let offset = from.max(Offset(header.base_offset));
            Ok(Some(RecordTime { offset, timestamp: header.max_timestamp }))
        }
        found => found,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_record::{BatchBuilder, Codec};
    use ailurus_rt::sim::{Sim, SimConfig};

    #[test]
    fn an_unreadable_batch_is_found_by_its_first_offset() {
        let search = |memory| {
            let config = SimConfig { shards: 1, memory, ..SimConfig::default() };
            let search = async || {
                let mut builder = BatchBuilder::new().at(Offset(100), Term(1)).codec(Codec::Zstd);
                (0..1000).for_each(|time| _ = builder.push(time, None, Some(&[0; 1000]), &[]));
                let batch = builder.build();
                let found = find_by_time(&batch, 500, Offset(0), &Limits::STORED, &Background).await;
                or_start(&batch, Offset(0), found).expect("it is sound").map(|found| found.offset)
            };
            Sim::new(1, config).run(search).finished()
        };
        assert_eq!(search(64 << 20), Some(Offset(600)));
        assert_eq!(search(1 << 20), Some(Offset(100)));
    }
}
