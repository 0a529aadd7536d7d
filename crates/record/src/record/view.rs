//! Records as borrowed slices, for a broker that looks at each record of a verified batch.

use bytes::Bytes;

use crate::codec::{Codec, Limits};
use crate::error::{RecordError, RecordFault};
use crate::header::{BatchHeader, HEADER_LEN};
use crate::layout::{RecordLayout, SliceSource, field, walk};
use crate::stream::RecordStream;
use crate::workspace::Workspace;

/// The key, the value and the headers of a record.
#[derive(Clone, Copy, Debug)]
pub struct RecordView<'a> {
    /// The key, if there is one.
    pub key: Option<&'a [u8]>,
    /// The value, if there is one.
    pub value: Option<&'a [u8]>,
    headers: &'a [u8],
}

impl<'a> RecordView<'a> {
    /// Reads the record that begins at `at`, and moves `at` behind it.
    #[inline]
    fn read(bytes: &'a [u8], at: &mut usize) -> Result<Self, RecordFault> {
        let layout = walk(&mut SliceSource::new(bytes, *at))?;
        *at = layout.whole.end;
        Ok(RecordView::new(bytes, &layout))
    }

    /// Returns the record that has `layout` in `bytes`.
    #[inline]
    pub(crate) fn new(bytes: &'a [u8], layout: &RecordLayout) -> Self {
        let slice = |range| &bytes[range];
        let (key, value) = (layout.key.clone().map(slice), layout.value.clone().map(slice));
        RecordView { key, value, headers: slice(layout.headers.clone()) }
    }

    /// Returns the value of the last header with this name, unless it is null.
    #[inline]
    pub fn last_header(&self, name: &[u8]) -> Option<&'a [u8]> {
        let (mut source, end, mut found) = (SliceSource::new(self.headers, 0), self.headers.len(), None);
        while source.position() < end {
            let (key, value) = (field(&mut source, end).ok()??, field(&mut source, end).ok()?);
            if self.headers[key] == *name {
                found = value;
            }
        }
        found.map(|value| &self.headers[value])
    }
}

/// Reads the records of a batch with any codec, one at a time.
pub struct WholeRecords<'a, W: Workspace> {
    /// `None` if the batch is uncompressed.
    stream: Option<RecordStream<'a, W>>,
    /// The uncompressed batch, or the latest record of the stream.
    bytes: Bytes,
    at: usize,
    index: i32,
    count: i32,
    record_bytes_max: usize,
}

impl<'a, W: Workspace> WholeRecords<'a, W> {
    /// Begins to read a whole batch. A compressed one gets memory from `workspace`.
    ///
    /// # Errors
    /// The batch is malformed, or there is not enough memory.
    pub async fn open(
        batch: &'a Bytes,
        limits: &Limits,
        record_bytes_max: usize,
        workspace: &'a W,
    ) -> Result<Self, RecordError> {
        let header = BatchHeader::parse(batch)?;
        let count = header.records_count;
        let stream = match header.codec()? {
            Codec::None => None,
            _ => Some(RecordStream::open_with(header, batch, limits, workspace, record_bytes_max as u64).await?),
        };
        Ok(WholeRecords { stream, bytes: batch.clone(), at: HEADER_LEN, index: 0, count, record_bytes_max })
    }

    /// Returns the next record.
    ///
    /// # Errors
    /// The record is malformed, or it is compressed and larger than `record_bytes_max`.
    pub async fn next(&mut self) -> Result<Option<RecordView<'_>>, RecordError> {
        let index = self.index;
        if index >= self.count {
            return Ok(None);
        }
        if let Some(stream) = &mut self.stream {
            let Some(record) = stream.next_whole(self.record_bytes_max).await? else { return Ok(None) };
            (self.bytes, self.at) = (record, 0);
        }
        self.index += 1;
        RecordView::read(&self.bytes, &mut self.at).map(Some).map_err(|fault| RecordError::Record { index, fault })
    }
}
